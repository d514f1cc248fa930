/* stream_window: the part of a range's history that the user is looking at.
 *
 *     compacted │ ───────── only on the server ─────────────────────── │ recent events │ ◀─ the stream's feed
 *                    ◀─ older ─┤ all matches from begin to end ├─ newer ─▶
 *
 * The window holds every event between its two ends that passes the filter, and no others. It is bounded, so it
 * gives up events at one end to take more at the other, but never the selected one. What it lacks it takes from the
 * stream's recent events if it can, and else from the server. A watch only runs forwards, so older events are read in
 * spans, which grow while they have too few matches. There is no I/O here. */
#ifndef TUI_DATA_STREAM_WINDOW_H
#define TUI_DATA_STREAM_WINDOW_H

#include "tui/data/stream_event.h"

struct stream_window {
    struct event_queue events;
    size_t selected, top, height; /* rows */
    bool is_pinned;               /* the selection stays in place instead of following the newest event */
    bool is_paused;
    struct position paused_at;

    const struct event_queue *recent;
    const struct value_options *values;
    struct filter *filter;
    struct buf filter_text;
    uint64_t filter_number;

    int64_t origin; /* the earliest revision that the user has asked for; 0: the stream has not begun */
    int64_t oldest; /* the server has no earlier one, as far as is known */

    struct feed newer, older;
    struct event_queue span; /* what `older` has found so far */
    int64_t span_revisions;
    size_t rows_wanted;   /* above the first one */
    size_t rows_to_climb; /* by which the selection moves up when they come */
    bool may_pass_origin;
};

/* Reads the same range from the same source as `feed`. All arguments are borrowed. */
void stream_window_init(struct stream_window *window, const struct feed *feed,
                        const struct event_queue *recent, const struct value_options *values);
void stream_window_deinit(struct stream_window *window);

/* ---- For the stream ---- */

/* Decides whether a new event passes the filter, while its values are still whole. */
void stream_window_apply_filter(const struct stream_window *window, struct stream_event *event,
                                const Mvccpb__Event *from);
/* Call this whenever the recent events have changed. */
void stream_window_update(struct stream_window *window);
void stream_window_pause(struct stream_window *window, bool paused);
void stream_window_retry(struct stream_window *window);
struct completeness stream_window_completeness(const struct stream_window *window);

/* ---- For the view ---- */

/* A new filter searches backwards from the newest event, as far as the origin. */
void stream_window_show(struct stream_window *window, const char *filter, size_t height);
/* Negative: up. Above the first row it goes further into the past. On the newest event, it follows. */
void stream_window_move(struct stream_window *window, long rows);
/* Goes to the origin, and from there to the beginning of the history. */
void stream_window_go_to_start(struct stream_window *window);
void stream_window_go_to_end(struct stream_window *window);
/* NULL if there is none. */
struct stream_event *stream_window_selected(const struct stream_window *window);

#endif
