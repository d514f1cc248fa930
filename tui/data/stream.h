/* stream: a watch that is open in etcdtop.
 *
 * A feed (watch_feed.h) delivers the events. The stream stores the newest ones, measures their rate, and can
 * save them to a file. Its window (stream_window.h) holds the events on the screen, which may be older. The
 * only I/O is in stream_file.h.
 *
 * A stream that the user has asked for misses nothing. An automatic stream watches only while it is on the
 * screen, and within a budget (watch_sampler.h), so its recent events may be a sample. When the user holds the stream
 * still, the window replaces the sample with the complete history. */
#ifndef TUI_DATA_STREAM_H
#define TUI_DATA_STREAM_H

#include "tui/data/stream_prefixes.h"
#include "tui/data/stream_window.h"
#include "tui/data/watch_sampler.h"

#include <stdio.h>

struct stream {
    /* The stream's creator sets these fields before stream_start. */
    struct buf key, range_end;
    int64_t start_revision;      /* 0: from the current revision */
    int64_t start_time;          /* if not 0, from the first revision after this time */
    struct value_options values; /* how values are decoded for summaries, the filter and the file */
    struct watch_budget *budget; /* limits an automatic stream; NULL if the user asked for the stream */
    uint64_t serial;             /* unique id of the stream */
    uint64_t followed_from;      /* the serial of the stream that Esc returns to; 0: none */

    struct feed feed;
    struct watch_sampler sampler;    /* all zero unless there is a budget */
    struct stream_prefixes prefixes; /* empty unless events are left out, or one is chosen */
    struct position whole_from;      /* the recent events have no holes from here on */
    struct event_queue recent;       /* the newest events of the feed, without regard to the filter */
    struct stream_window window;
    uint64_t count, counted; /* events so far, and at the last stream_tick */
    uint64_t paused_count;   /* `count` when the window was paused */
    double rate;             /* events per second, between the last two calls of stream_tick */
    unsigned live_ticks;     /* calls of stream_tick in a row that found one watch live, up to 2 */
    uint64_t ticked_stops;   /* feed.stops at the last one */

    FILE *file; /* NULL unless the stream is being saved */
    char *file_name;
    int file_error; /* the errno with which saving has stopped, or 0 */
    bool file_error_is_reported;
};

/* The open streams, in the order of their creation. */
enum { STREAMS_MAX = 32 };
struct stream_list {
    struct stream *items[STREAMS_MAX];
    size_t count, selected;
    uint64_t last_serial;
    struct watch_budget budget; /* the automatic streams share it */
    uint64_t generation;        /* the access.generation for which the automatic streams were opened */
};

/* Returns the stream's index, or list->count if it has been closed. */
size_t stream_list_find(const struct stream_list *list, uint64_t serial);

struct stream *stream_new(struct bytes key, struct bytes range_end, int64_t start_revision)
    __attribute__((returns_nonnull, warn_unused_result));
/* Starts watching. An automatic stream waits for stream_pace instead. `source` is borrowed. */
void stream_start(struct stream *stream, const struct feed_source *source);
/* Stops or resumes an automatic stream. Call this after each watch_budget_tick. */
void stream_pace(struct stream *stream, bool is_seen);
/* Turns an automatic stream into one that the user has asked for, which no budget limits. */
void stream_make_explicit(struct stream *stream);
/* If the window shows a sample, replaces it with the complete history around the selected event. */
void stream_make_whole(struct stream *stream);
/* Whether the user has paused the stream, or has selected an event that is to stay on the screen. */
bool stream_is_held(const struct stream *stream);
/* Whether the window follows samples, and so leaves out changes. */
bool stream_shows_sample(const struct stream *stream);
/* Restarts those of the stream's watches that have failed. */
void stream_retry(struct stream *stream);
/* Accepts NULL. */
void stream_free(struct stream *stream);
/* Writes "KEY", "KEY..." for a prefix, or "KEY to END". */
void stream_name(const struct stream *stream, struct buf *out);
/* "live", "opening", "paused" or "ended". */
const char *stream_state_name(const struct stream *stream);
/* Call this at each refresh, with the seconds since the previous one. */
void stream_tick(struct stream *stream, double seconds);
/* Returns the changes per second, or -1 if no whole period has been measured that describes the newest rows. */
double stream_rate(const struct stream *stream);
void stream_pause(struct stream *stream, bool paused);
/* How complete the stream's window is, and which revisions it covers. */
struct completeness stream_completeness(const struct stream *stream);

/* Returns the lease of a deleted key, or 0 if none needs checking. The caller asks the cluster whether the lease
 * has ended, and passes the answer to stream_set_lease_state. */
int64_t stream_next_lease(struct stream *stream);
void stream_set_lease_state(struct stream *stream, int64_t lease, bool has_ended);

#endif
