/* stream: the events of one watch: the most recent ones, their rate, and the state of the watch.
 *
 * follow.h passes responses in; the watches view and the stream view read them. There is no I/O here. Memory
 * is bounded: the oldest events are dropped first. Events are numbered from 0 for the life of the stream, so
 * that a position remains valid while more arrive. */
#ifndef TUI_DATA_STREAM_H
#define TUI_DATA_STREAM_H

#include "base/buf.h"
#include "triage/ring.h"
#include "tui/data/deleted_keys.h"
#include "value/value.h"

#include "rpc.pb-c.h"

enum {
    STREAM_EVENTS_MAX = 2000,
    STREAM_BYTES_MAX = 4 * 1024 * 1024, /* of the stored keys and values */
    STREAM_VALUE_MAX = 16 * 1024,       /* of one stored value, unless all of it is needed to decode it */
};

enum stream_kind {
    STREAM_CREATED,     /* put of a new key */
    STREAM_CHANGED,     /* put of an existing key */
    STREAM_DELETED,     /* deleted by a request, as far as is known */
    STREAM_LEASE_ENDED, /* deleted because its lease expired or was revoked */
    STREAM_GONE,        /* either of the two: it happened before the stream began, and the lease has ended */
    STREAM_GAP,         /* not an event: history before this revision was compacted before it was read */
};

/* When a key with a lease is deleted, the cluster is asked once whether the lease has ended. */
enum stream_doubt { STREAM_SURE, STREAM_DOUBTED, STREAM_ASKED };

struct stream_event {
    enum stream_kind kind;
    int64_t wall;     /* time of arrival; 0: it happened before the stream was created */
    int64_t made;     /* for those: the time that a member has told; 0: none has */
    int64_t revision; /* revision of the change */
    int64_t version, lease;
    struct buf key, value, before; /* values are cut at STREAM_VALUE_MAX */
    size_t value_size, before_size;
    struct buf summary; /* of a value that has to be decoded: its changes, or its label */
    bool is_summarized;
    bool has_before;
    enum stream_doubt doubt;
};

enum stream_state { STREAM_OPENING, STREAM_LIVE, STREAM_ENDED };

/* The part of the events that the stream view shows. */
struct stream_window {
    uint64_t selected; /* number of the selected event */
    bool holds;        /* the selection stays in place instead of following the newest event */
    uint64_t paused;   /* events with this number or a higher one are not shown yet; 0: not paused */
};

struct stream {
    /* The watched range, set by the creator. */
    struct buf key, range_end;
    int64_t start_revision;      /* 0: from the current revision */
    int64_t start_time;          /* if not 0, start_revision has yet to be found: the first after this time */
    struct value_options values; /* for summaries and the file */

    enum stream_state state;
    char *why;                                     /* for ENDED: the reason */
    int64_t revision;                              /* all events up to this revision have arrived */
    int64_t born_revision;                         /* the cluster's revision when the watch was created */
    int64_t born_wall;                             /* and the time */
    struct stream_event events[STREAM_EVENTS_MAX]; /* a ring: event n is at n % STREAM_EVENTS_MAX */
    uint64_t first, next;                          /* events first to next - 1 are in memory */
    uint64_t timed;                                /* the times of earlier events were asked for */
    size_t bytes, doubts; /* doubts: upper bound for the events with an unconfirmed lease */
    uint64_t counted;     /* number of events at the last stream_tick */
    struct ring rates;    /* events per second */
    struct stream_window window;
    bool lists_deleted; /* set by the creator: `deleted` is filled */
    struct deleted_keys deleted;
    char *file;     /* path of the file that it is saved to, or NULL */
    int file_error; /* the errno with which saving has stopped, or 0 */
    bool file_error_is_told;
    void *follower; /* the watch that fills it; see follow.h */
};

/* The user's own streams, in the order of their creation. */
enum { STREAMS_MAX = 32 };
struct stream_list {
    struct stream *items[STREAMS_MAX];
    size_t count, selected;
};

struct stream *stream_new(struct bytes key, struct bytes range_end, int64_t start_revision)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void stream_free(struct stream *stream);
/* Writes "KEY", "KEY..." for a prefix, or "KEY to END". */
void stream_name(const struct stream *stream, struct buf *out);

void stream_take(struct stream *stream, const Etcdserverpb__WatchResponse *response, int64_t wall);
void stream_end(struct stream *stream, const char *why);
/* Events up to `revision` are no longer available; the watch continues after them. */
void stream_gap(struct stream *stream, int64_t revision);
/* Call this at each refresh, with the seconds since the previous one. */
void stream_tick(struct stream *stream, double seconds);

/* The event with this number; NULL if it is no longer in memory. */
const struct stream_event *stream_at(const struct stream *stream, uint64_t number);
/* Makes the summary of an event in memory, unless it has one. Most events of a busy stream are never seen, so
 * this is left to the view. */
void stream_summarize(struct stream *stream, uint64_t number, const char *arrow);
/* "PUT", "NEW", "DELETE", "LEASE ENDED" ... */
const char *stream_kind_name(enum stream_kind kind);

/* Sets the revisions whose times are wanted next, and returns their number. Pass the answers to stream_time_told. */
size_t stream_next_times(struct stream *stream, int64_t revisions[STREAM_EVENTS_MAX], uint64_t *first);
void stream_time_told(struct stream *stream, uint64_t number, int64_t time);

/* A lease whose end would explain deletions; 0: none. Pass the answer to stream_lease_told. */
int64_t stream_next_lease(struct stream *stream);
void stream_lease_told(struct stream *stream, int64_t lease, bool has_ended);

#endif
