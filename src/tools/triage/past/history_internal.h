/* The state that the steps of history.h share: the events read from logs, the downtimes and timed facts concluded
 * from them, and queries over both by time. */
#ifndef TOOLS_TRIAGE_PAST_HISTORY_INTERNAL_H
#define TOOLS_TRIAGE_PAST_HISTORY_INTERNAL_H

#include "base/array.h"
#include "base/duration.h"
#include "tools/triage/each.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/past/attribution.h"
#include "tools/triage/past/history.h"
#include "tools/triage/past/timeline.h"

enum { HISTORY_OPEN_EVENTS = 1024, HISTORY_TOPICS = 16381, ANY_MEMBER = FACTS_SUBJECTS };

enum { FIRST_TERM = 2 }; /* the term in which a new cluster elects its first leader */

#define START_DURATION_MAX   MINUTE        /* how long it may take to start all members by hand */
#define RESTART_DURATION_MAX (20 * SECOND) /* the longest absence that an ordinary restart explains */

/* Sorts a list by time. Its items must begin with a struct span. */
#define SORT_BY_SPAN(list) history_sort((list).items, (list).count, sizeof(*(list).items))

struct span_list {
    struct span *items;
    size_t count;
};

/* A fact with a time span. Its subjects are indexes into writers.members. */
struct timed_fact {
    struct span span;
    struct fact fact;
    enum fact_kind context;    /* a second fact, which selects the catalogue's row; or F_NONE */
    const struct event *event; /* the event that shows the fact; NULL for a fact from a recorder */
    /* For a fact from a recorder: the row and the texts of its finding at that time. */
    const struct row *row;
    const char *title, *cause, *advice, *evidence;
    bool names_client, is_contradicted;
    bool has_ended;      /* the member was seen to be back */
    bool lacks_evidence; /* the log that could refute the fact is missing, so it is a guess */
    bool may_be_routine; /* a start or a stop beyond the edge of a log would explain the fact */
};

/* A time in which a member's process did not run, or was starting. */
struct absence {
    struct span span;
    size_t member;
    enum fact_kind kind, context; /* the fact kinds for the resulting timed_fact */
    int64_t silence;              /* after an unlogged end: the time from the last line to the next start */
    bool has_ended;
    const struct event *event;
};

struct history {
    struct arena *arena;
    struct span wanted, seen;
    /* the times that each member's logs and recorder cover; sorted, without overlaps */
    struct span_list covered[FACTS_SUBJECTS];
    /* when each member was in the cluster; begin is 0, and end INT64_MAX, if not seen */
    struct span listed[FACTS_SUBJECTS];
    int64_t votes_from[FACTS_SUBJECTS];
    int64_t collected; /* when the sources were collected; 0 if unknown */
    struct classifier *classifier;
    struct writers writers;
    uint64_t expected_id;
    const char *expected_name;
    struct timeline timeline; /* its notes and counts are filled in while reading */

    struct event_list {
        struct event *items;
        size_t count;
    } events[EVENT_KINDS];        /* sorted by their beginning once the history is closed */
    int64_t longest[EVENT_KINDS]; /* the longest duration of an event, which bounds searches by time */
    size_t event_count, events_dropped;
    /* a hash table of indexes of the events into which a new line may be merged */
    uint32_t open[HISTORY_OPEN_EVENTS];
    int64_t last_said[HISTORY_TOPICS]; /* when each unknown error was last logged, indexed by its `topic` */
    size_t loose_lines;
    bool has_member_lines, has_models, lacks_year, is_closed;

    struct absence_list {
        struct absence *items;
        size_t count;
    } absences[FACTS_SUBJECTS]; /* sorted by time, without overlaps */
    struct {
        struct timed_fact *items;
        size_t count;
    } facts;
    size_t *ongoing; /* the indexes of the recorded facts that the next model may extend */
    size_t ongoing_count;
};

static inline struct span span_of(const struct event *event)
{
    return (struct span){event->begin, event->end};
}

/* Ends the input: assigns the events to members and sorts them. Further calls do nothing. */
void history_close(struct history *history);
int history_compare_events(const void *first, const void *second);
void history_sort(void *items, size_t count, size_t item_size);
/* Sorts the spans, joins those that are at most `gap` apart, and returns their total length. */
int64_t history_unite(struct span_list *spans, int64_t gap);

/* Returns the first event that `member` logged about `peer` between `begin` and `end`, or NULL. ANY_MEMBER matches
 * all members. */
const struct event *history_first(const struct history *history, enum event_kind kind, size_t member,
                                  size_t peer, int64_t begin, int64_t end);
/* Like history_first, but returns the last such event. */
const struct event *history_last(const struct history *history, enum event_kind kind, size_t member,
                                 size_t peer, int64_t begin, int64_t end);
/* Whether `member` logged an event of this kind between `begin` and `end`. */
bool history_has(const struct history *history, enum event_kind kind, size_t member, int64_t begin,
                 int64_t end);
/* Returns how long a failure to reach a peer lasted; one that is logged only once lasts until the peer is up. */
struct span history_outage(const struct history *history, const struct event *event);
/* Whether the member's starts and stops are visible, so that a quiet log means that it ran. */
bool history_is_complete(const struct history *history, size_t member);
/* Whether the event was logged while its member was starting, before it first served clients. Also true if
 * the log begins too late to rule that out. */
bool history_is_of_start(const struct history *history, const struct event *event);
/* Whether a failure to reach a peer is only a normal part of starting: it lies between the member's start and
 * `up`, its first contact with that peer soon afterwards. `up` may be NULL. */
bool history_awaits_peer(const struct history *history, const struct event *event, const struct event *up);
/* Adds a fact about the event's member, with the event's numbers and quote. The caller may change the result until
 * the next fact is added. */
struct timed_fact *history_conclude(struct history *history, enum fact_kind kind, const struct event *event,
                                    struct span span) __attribute__((returns_nonnull));

/* These conclude facts from the events. Call them in this order. */
void downtime_conclude(struct history *history);
void leaders_conclude(struct history *history);
void link_faults_conclude(struct history *history);
void warnings_conclude(struct history *history);

/* Fills in history->covered, and the `seen` spans of the history and of each member. Call it after
 * attribution_match. */
void coverage_find(struct history *history);
/* Returns the time up to which the member's logs and recorder continue from `time` without a gap; at least
 * `time`. ANY_MEMBER stands for all members whose logs are complete. */
int64_t coverage_reach(const struct history *history, size_t member, int64_t time);
/* Whether the member's own complete log covers the middle of the span. The member then ran at that time,
 * unless an absence says otherwise. */
bool coverage_includes(const struct history *history, size_t member, struct span span);
/* Sets the fact's has_ended, lacks_evidence and may_be_routine. */
void coverage_qualify_fact(const struct history *history, struct timed_fact *timed);
/* Fills in all of the timeline but its episodes. */
void coverage_describe(struct history *history, struct timeline *timeline);

/* Returns how long the member was down within the span, with each absence widened by `margin` at both ends. Negative
 * if no absence touches the span. */
int64_t downtime_within(const struct history *history, size_t member, struct span span, int64_t margin);
/* Returns the set of voters that were down at this time. */
uint64_t downtime_voters(const struct history *history, int64_t time);
/* Returns for how long from the start of the span too many voters were down for a quorum; -1 if there was a
 * quorum. */
int64_t downtime_of_quorum(const struct history *history, struct span span);
/* Whether a rejected connection came from a peer. Before 3.6, etcd does not log the port. */
bool link_faults_is_of_peer(const struct history *history, const struct event *rejection);
/* Returns the last leader elected by this time, or FACTS_CLUSTER if none is known. */
size_t leaders_at(const struct history *history, int64_t time);

#endif
