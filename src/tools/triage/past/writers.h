/* writers: finds out which member wrote which lines.
 *
 * A writer is a stretch of one file that comes from one member. Most lines do not name their member, and a file may
 * have several, so writers are matched with members only after everything is read: by the IDs and names in their lines,
 * then by the names of their hosts and folders, and then by their neighbours, such as the other files of a rotated log. */
#ifndef TOOLS_TRIAGE_PAST_WRITERS_H
#define TOOLS_TRIAGE_PAST_WRITERS_H

#include "base/arena.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/past/event.h"

enum { WRITERS_MAX = 4096, WRITERS_URLS_MAX = 256 };

/* No text is NULL. */
struct writer {
    const char *file, *origin;
    uint64_t id;          /* 0: not known */
    const char *name;     /* "": not known */
    int64_t first, last;  /* of the member's own lines; 0: there are only those of other programs */
    int64_t before_pause; /* the last line that was followed by a pause; 0: none was */
    int64_t shift;        /* corrects its time zone */
    bool has_lines;       /* of the member, perhaps without times */
    bool lacks_zone;
    bool is_etcd;         /* as some line shows. Other programs log in the same format */
    bool is_left_out;     /* it is taken for such a program */
    bool has_information; /* lines below the level of a warning, such as those of a start */
    bool
        is_mixed; /* its lines alternate with those of other members, so only those with an ID are surely its own */
    bool is_continuous; /* the member is known to have run from `first` to `last` */
    bool is_starting;   /* it has begun a run, and has not told its ID in it yet */
    size_t member;
};

struct past_member {
    uint64_t id;         /* 0: not known */
    const char *name;    /* or else its host, its file or its ID */
    int64_t first, last; /* of all its writers */
    bool has_lines;
    bool is_complete; /* its starts and stops can be seen, so that a quiet log means that it ran */
};

/* Zero-initialised with an arena, it is empty. */
struct writers {
    struct arena *arena;
    struct writer all[WRITERS_MAX];
    size_t count, current;
    bool is_full; /* writers or members beyond the limits were left out */
    /* The members' peer URLs, which connect the IDs in the member list with the names in --initial-cluster. */
    struct peer_url {
        const char *url, *name;
        uint64_t id;
    } urls[WRITERS_URLS_MAX];
    size_t url_count;
    struct past_member members[MODEL_MEMBERS_MAX];
    size_t member_count;
    struct buf field;
};

/* Returns the line's writer; NULL beyond the limit. Sets the event's names_writer. */
struct writer *writers_read(struct writers *writers, const struct log_line *line, enum event_clue clue,
                            struct event *event);
/* Adds a writer whose member is known. */
void writers_add(struct writers *writers, struct writer writer);
/* The ID of the only member that has the address from which the line says that a connection came; otherwise 0. */
uint64_t writers_caller(struct writers *writers, const struct log_line *line);

/* Gives each writer its member. Call it once, after the last line. */
void writers_match(struct writers *writers);
/* After that, returns the member with this ID, and adds it if it is new. FACTS_CLUSTER for 0, and beyond the limit. */
size_t writers_member(struct writers *writers, uint64_t id);

#endif
