/* timeline: a history told as episodes. An episode is a fact that nothing else explains, with all that followed from it.
 *
 * The catalogue reads each fact and says what it can explain, as it does for the present. Here an effect must also fall
 * into the time of its cause. So a trouble that goes on for days does not swallow the incident in its middle. */
#ifndef TOOLS_TRIAGE_PAST_TIMELINE_H
#define TOOLS_TRIAGE_PAST_TIMELINE_H

#include "tools/triage/finding.h"
#include "tools/triage/past/history.h"

enum { TIMELINE_STEPS_MAX = 24, TIMELINE_EPISODES_MAX = 1000 };

/* The facts of one kind and member in an episode. */
struct episode_step {
    struct span span;
    const char *text;
    uint64_t count;           /* of lines, or of times */
    const char *file, *quote; /* of the line that shows it; both "" for a recorder's numbers */
    uint64_t line;            /* 0: not known */
    bool is_cause;
};

/* Its texts may hold what others have written, and are never NULL. */
struct episode {
    struct span span, cause_span; /* times are at most 0 if the log has none */
    const char *code;             /* of its row in the catalogue */
    const char *title, *cause, *advice;
    enum model_severity severity; /* MODEL_ALERT: calls failed. Above MODEL_NOTE, it is an incident */
    Cetcdpb__Resource resource;
    uint64_t members; /* at fault; bit i is the timeline's member i */
    uint64_t
        others; /* the other ends, if it is about links. If that is one member, the fault may be at either end */
    bool is_guess;
    bool is_symptom; /* nothing points to a cause */
    bool goes_on;    /* to the end of what was seen */
    /* What clients felt. */
    uint64_t failing, absent; /* the members at which calls failed, and those that were down */
    bool has_failures;
    int64_t failed_for;
    double longest_wait; /* seconds; 0: no slow call is known */
    bool has_waits, has_election;
    const struct episode_step *steps; /* in order */
    size_t step_count;
};

struct timeline_member {
    const char *name;
    uint64_t id;      /* 0: not known */
    struct span seen; /* all zeros: there is no time of its own */
    bool has_lines;
};

/* A time of which a member's log and recorder are missing, although others were seen. */
struct timeline_gap {
    struct span span;
    size_t member;
};

struct timeline_reading {
    uint64_t files, lines, unknown;
    size_t problems; /* files that were not read whole */
};

struct timeline {
    const struct history *history;
    struct span
        span; /* what was wanted, as far as anything was seen; it ends before it begins if nothing was */
    struct span seen;
    bool has_seen; /* anything of the wanted span; otherwise no episode does not mean no incident */
    const struct episode *episodes;       /* the worst first */
    size_t episode_count, incident_count; /* the second also counts those beyond TIMELINE_EPISODES_MAX */
    int64_t failed_for;                   /* in all */
    struct timeline_member members[MODEL_MEMBERS_MAX];
    size_t member_count;
    const struct timeline_gap *gaps;
    size_t gap_count;
    const char *const *notes;
    size_t note_count;
    struct timeline_reading reading;
};

/* Call it once. The result lives as long as the history. */
const struct timeline *timeline_of(struct history *history) __attribute__((returns_nonnull));

/* What a member did, in rising order of importance. */
enum timeline_state {
    TIMELINE_UNSEEN,
    TIMELINE_RUNS,
    TIMELINE_LEADS,
    TIMELINE_NO_LEADER,
    TIMELINE_FAULT,
    TIMELINE_DOWN
};

/* Divides the span into `count` cells, and gives each the member's most important state in it. */
void timeline_lane(const struct timeline *timeline, size_t member, struct span span,
                   enum timeline_state *cells, size_t count);

#endif
