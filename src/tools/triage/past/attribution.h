/* attribution: finds out which member wrote which lines.
 *
 * A writer is a stretch of one file that comes from one member. Most lines do not name their member, and a file may
 * have several, so writers are matched with members only after everything is read: by the IDs and names in their lines,
 * then by the names of their hosts and folders, and then by their neighbours, such as the other files of a rotated log. */
#ifndef TOOLS_TRIAGE_PAST_ATTRIBUTION_H
#define TOOLS_TRIAGE_PAST_ATTRIBUTION_H

#include "base/arena.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/past/event.h"
#include "tools/triage/past/timeline.h"

enum { WRITERS_MAX = 4096, WRITERS_URLS_MAX = 256 };

/* Whether a member's release logs its alarms. etcd stopped doing so with 3.6. */
enum alarm_logging { ALARMS_MAYBE_LOGGED, ALARMS_LOGGED, ALARMS_NOT_LOGGED };

/* A stretch of one file that comes from one member. No string is NULL. */
struct writer {
    const char *file, *origin;
    uint64_t id;      /* the member's ID; 0: not known */
    const char *name; /* the member's name; "": not known */
    /* times of the member's first and last line; 0 if all lines are from other programs */
    int64_t first, last;
    int64_t before_pause; /* time of the last line before the latest gap of a second or more; 0 if none */
    int64_t shift;        /* added to the times to correct the time zone */
    bool has_lines;       /* there are lines of the member itself, perhaps without times */
    bool lacks_zone;
    bool is_etcd;         /* some line proves that etcd wrote it; other programs use the same format */
    bool is_left_out;     /* the writer is taken to be another program */
    bool has_information; /* the log includes the info level, at which starts are logged */
    bool is_mixed;        /* the file interleaves members, so only lines with an ID can be attributed */
    bool is_continuous;   /* the member is known to have run from `first` to `last` */
    bool is_starting;     /* a run has begun, but has not logged its ID yet */
    bool has_fields;      /* some line is structured, which those of etcd 3.4 are not by default */
    enum alarm_logging alarms;
    size_t member;
};

/* All writers and their members. To begin, zero it and set `arena`. */
struct writers {
    struct arena *arena;
    struct writer items[WRITERS_MAX];
    size_t count, current;
    bool is_full; /* writers or members beyond the limits were left out */
    /* The members' peer URLs, which connect the IDs in the member list with the names in --initial-cluster. */
    struct peer_url {
        const char *url, *name;
        uint64_t id;
    } urls[WRITERS_URLS_MAX];
    size_t url_count;
    struct timeline_member members[MODEL_MEMBERS_MAX];
    size_t member_count;
    struct buf field;
};

/* Returns the line's writer; NULL beyond the limit. Sets the event's names_writer. */
struct writer *attribution_read(struct writers *writers, const struct log_line *line, enum event_clue clue,
                                struct event *event);
/* Adds a writer whose member is known. */
void attribution_add(struct writers *writers, struct writer writer);
/* Returns the ID of the member from whose address the line's connection came; 0 unless exactly one matches. */
uint64_t attribution_caller(struct writers *writers, const struct log_line *line);

/* Gives each writer its member. Call it once, after the last line. */
void attribution_match(struct writers *writers);
/* Returns the index of the member with this ID, and adds the member if it is new. Returns FACTS_CLUSTER for
 * the ID 0, or if the table is full. Call it after attribution_match. */
size_t attribution_member(struct writers *writers, uint64_t id);

#endif
