/* timeline: groups the facts of a history (history.h) into episodes. An episode is a root cause, which is a fact
 * that nothing else explains, with all its effects.
 *
 * The catalogue says which facts can explain which, as in a live diagnosis. Here an effect must also fit the time of
 * its cause, so a problem that lasts for days does not absorb an unrelated incident in its middle.
 */
#ifndef TOOLS_TRIAGE_PAST_TIMELINE_H
#define TOOLS_TRIAGE_PAST_TIMELINE_H

#include "tools/triage/finding.h"
#include "tools/triage/past/history.h"

enum { TIMELINE_STEPS_MAX = 24, TIMELINE_EPISODES_MAX = 1000 };

/* The facts of one kind and member in an episode. */
struct episode_step {
    struct span span;
    const char *text;
    uint64_t count;           /* the number of lines or occurrences */
    const char *file, *quote; /* the log line that shows the step; both "" for a recorder's samples */
    uint64_t line;            /* 0: not known */
    bool is_cause;
};

/* A root cause with its effects. The texts are never NULL, and may quote untrusted input. */
struct episode {
    /* of the whole episode, and of its cause; times are at most 0 if the log has none */
    struct span span, cause_span;
    const char *code; /* the code of the cause's row in the catalogue */
    const char *title, *cause;
    const char *advice;           /* one step on each line */
    bool is_advice_for_later;     /* the advice applies only if the problem happens again */
    enum model_severity severity; /* MODEL_ALERT: calls failed. Above MODEL_NOTE, it is an incident */
    Cetcdpb__Resource resource;
    uint64_t members; /* the members at fault; bit i is timeline.members[i] */
    uint64_t others;  /* for link faults, the other ends; if there is only one, either end may be at fault */
    bool is_guess;
    bool is_symptom; /* nothing points to a cause */
    bool goes_on;    /* the episode lasts until the sources end, or its cause was due to recur then */
    /* The impact on clients. */
    uint64_t failing, absent;   /* the members at which calls failed, and those that were down */
    uint64_t missing;           /* other voters that were already down when calls began to fail */
    bool has_failures, is_calm; /* is_calm: no call failed or was slow during the episode, for any reason */
    int64_t failed_for;
    double longest_wait; /* seconds; 0: no slow call is known */
    bool has_waits, has_election;
    const struct episode_step *steps; /* sorted by time */
    size_t step_count;
};

struct timeline_member {
    const char *name; /* the member's name or, if that is unknown, its host, file or ID */
    uint64_t id;      /* 0: not known */
    struct span seen; /* the span of the member's own lines; all zeros if none has a time */
    bool has_lines;
    bool is_complete; /* the log shows starts and stops, so silence in it means that the member ran */
};

/* A period that one member's log and recorder do not cover, although other members' sources do. */
struct timeline_gap {
    struct span span;
    size_t member;
};

struct timeline_reading {
    uint64_t files, lines, unknown;
    size_t problems;    /* files that were not read whole */
    bool is_over_limit; /* some logs, members or events were left out */
};

struct timeline {
    const struct history *history;
    struct span span; /* the wanted span, clipped to `seen`; end < begin if they do not overlap */
    struct span seen;
    bool has_seen; /* the sources cover some of the wanted span; if not, an empty timeline proves nothing */
    const struct episode *episodes;       /* the worst first */
    size_t episode_count, incident_count; /* incident_count is not limited to TIMELINE_EPISODES_MAX */
    int64_t failed_for;                   /* the total time during which calls failed */
    const struct timeline_member *members;
    size_t member_count;
    struct timeline_gap *gaps;
    size_t gap_count;
    const char **notes;
    size_t note_count;
    struct timeline_reading reading;
};

/* Builds the timeline. Call it once. The result lives as long as the history. */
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
void timeline_chart_lane(const struct timeline *timeline, size_t member, struct span span,
                         enum timeline_state *cells, size_t count);

#endif
