/* stream_event: a change of a key as a watch stream (stream.h) stores it, and a bounded queue of such events. Events
 * are reference counted, because several queues share them. */
#ifndef TUI_DATA_STREAM_EVENT_H
#define TUI_DATA_STREAM_EVENT_H

#include "base/moment.h"
#include "tools/triage/units.h"
#include "tools/value/value.h"
#include "tui/data/filter.h"
#include "tui/data/key_version.h"
#include "tui/data/watch_feed.h"

enum {
    STREAM_EVENTS_MAX = 2000,           /* the most events in one queue */
    STREAM_BYTES_MAX = 4 * 1024 * 1024, /* the most bytes of keys and values in one queue */
    STREAM_VALUE_MAX = 16 * 1024,       /* longer values are cut, unless decoding needs all of them */
};

enum stream_kind {
    STREAM_CREATED,     /* put of a new key */
    STREAM_CHANGED,     /* put of an existing key */
    STREAM_DELETED,     /* deleted by a request, as far as is known */
    STREAM_LEASE_ENDED, /* deleted because its lease expired or was revoked */
    STREAM_GONE,        /* deleted or expired: the event predates the stream, and its lease has ended */
    STREAM_GAP,         /* not an event: history before this revision was compacted */
};

/* When a key with a lease is deleted, the cluster is asked once whether the lease has ended. */
enum lease_check { LEASE_CHECK_DONE, LEASE_CHECK_DUE, LEASE_CHECK_SENT };

struct stream_event {
    unsigned references;
    enum stream_kind kind;
    struct position at, end; /* the event's position, and the position right after it */
    int64_t wall;            /* time of arrival; 0: it was read from the history */
    int64_t lease;
    struct buf key;
    /* The key after and before the event, with values cut at STREAM_VALUE_MAX. before.mod_revision is 0 if the key is
     * new or its earlier version is unknown. */
    struct key_version after, before;
    size_t after_size, before_size;
    struct buf summary; /* one line that describes an encoded value or its changes */
    struct buf change;  /* for the filter: a plain value as its row shows it, with arrows from old to new */
    struct buf author;  /* who has made the change; empty: not known */
    bool is_summarized, is_timed;
    enum lease_check lease_check;
    uint64_t filter_number; /* identifies the filter for which `passes` was computed */
    bool passes;
};

/* Creates an event with one reference, which the caller releases. */
struct stream_event *stream_event_new(struct position at, const Mvccpb__Event *from, int64_t wall)
    __attribute__((returns_nonnull, warn_unused_result));
/* Like stream_event_new, for a STREAM_GAP marker. */
struct stream_event *stream_event_new_gap(struct position from, struct position to)
    __attribute__((returns_nonnull, warn_unused_result));
void stream_event_release(struct stream_event *event);

bool stream_event_is_put(const struct stream_event *event);
bool stream_event_is_cut(const struct stream_event *event);
/* Whether all that a row shows of the event passes the filter. `from` has the uncut values, and may be NULL. A gap always
 * passes. */
bool stream_event_passes(const struct stream_event *event, const Mvccpb__Event *from,
                         const struct filter *filter, const struct value_options *options);
/* Fills event->summary or event->change, once. The view calls this for visible events only, because most are never seen. */
void stream_event_summarize(struct stream_event *event, const struct value_options *options,
                            const char *arrow);
/* Formats the event's time for an eight-column cell: the time of day, or only the date if the day differs
 * from `now`. */
struct moment_text stream_event_time(const struct stream_event *event, int64_t now);
/* The size of the value that was put; "" for other events. */
struct unit_text stream_event_size(const struct stream_event *event);
/* Returns the name shown for the kind, such as "put", "new", "delete" or "lease ended". */
const char *stream_kind_name(enum stream_kind kind);

/* ---- Queues ---- */

/* A ring buffer of the events from `begin` to `end`, except those that its owner has filtered out. The queue does
 * not enforce its limits: the owner must drop events when it is full. Zero-initialised is empty. */
struct event_queue {
    struct stream_event *ring[2 * STREAM_EVENTS_MAX];
    size_t first, count, bytes;
    struct position begin, end;
};

/* Empties the queue, and moves both of its ends to `at`. */
void event_queue_reset(struct event_queue *queue, struct position at);
bool event_queue_is_full(const struct event_queue *queue);
struct stream_event *event_queue_at(const struct event_queue *queue, size_t index);
/* The number of events before the position. */
size_t event_queue_find(const struct event_queue *queue, struct position at);

/* Adding or dropping an event moves the queue's `begin` or `end` with it. The queue holds its own references. */

void event_queue_append(struct event_queue *queue, struct stream_event *event);
void event_queue_prepend(struct event_queue *queue, struct stream_event *event);
void event_queue_drop_first(struct event_queue *queue);
void event_queue_drop_last(struct event_queue *queue);

#endif
