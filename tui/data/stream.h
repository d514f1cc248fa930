/* stream: a watch that the user has opened in etcdtop.
 *
 * A feed (watch_feed.h) delivers the events. The stream stores the newest ones, measures their rate, and can save them to a
 * file. Its window (stream_window.h) holds the events on the screen, which may be older. The only I/O is in
 * stream_file.h. */
#ifndef TUI_DATA_STREAM_H
#define TUI_DATA_STREAM_H

#include "tools/triage/ring.h"
#include "tui/data/stream_window.h"

#include <stdio.h>

struct stream {
    /* The stream's creator sets these fields before stream_start. */
    struct buf key, range_end;
    int64_t start_revision;      /* 0: from the current revision */
    int64_t start_time;          /* if not 0, from the first revision after this time */
    struct value_options values; /* how values are decoded for summaries, the filter and the file */

    struct feed feed;
    struct event_queue recent; /* the newest events of the feed, without regard to the filter */
    struct stream_window window;
    uint64_t count, counted; /* events so far, and at the last stream_tick */
    uint64_t paused_count;   /* `count` when the window was paused */
    struct ring rates;       /* events per second */

    FILE *file; /* NULL unless the stream is being saved */
    char *file_name;
    int file_error; /* the errno with which saving has stopped, or 0 */
    bool file_error_is_reported;
};

/* The user's own streams, in the order of their creation. */
enum { STREAMS_MAX = 32 };
struct stream_list {
    struct stream *items[STREAMS_MAX];
    size_t count, selected;
};

struct stream *stream_new(struct bytes key, struct bytes range_end, int64_t start_revision)
    __attribute__((returns_nonnull, warn_unused_result));
/* Starts watching. `source` is borrowed. */
void stream_start(struct stream *stream, const struct feed_source *source);
/* Restarts those of the stream's watches that have failed. */
void stream_retry(struct stream *stream);
/* Accepts NULL. */
void stream_free(struct stream *stream);
/* Writes "KEY", "KEY..." for a prefix, or "KEY to END". */
void stream_name(const struct stream *stream, struct buf *out);
/* Call this at each refresh, with the seconds since the previous one. */
void stream_tick(struct stream *stream, double seconds);
void stream_pause(struct stream *stream, bool paused);
/* How complete the stream's window is, and which revisions it covers. */
struct completeness stream_completeness(const struct stream *stream);

/* Returns the lease of a deleted key, or 0 if none needs checking. The caller asks the cluster whether the lease
 * has ended, and passes the answer to stream_take_lease_state. */
int64_t stream_next_lease(struct stream *stream);
void stream_take_lease_state(struct stream *stream, int64_t lease, bool has_ended);

#endif
