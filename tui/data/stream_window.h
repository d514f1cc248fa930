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
    /* The selected row, the first visible row, and the number of visible rows. */
    size_t selected, top, height;
    bool is_pinned; /* the selection stays in place instead of following the newest event */
    bool is_paused;
    struct position paused_at;

    const struct event_queue *recent;
    const struct value_options *values;
    struct filter *filter;
    struct buf filter_text;
    uint64_t filter_number;

    int64_t origin; /* the earliest revision that the user has asked for; 0: the stream has not begun */
    int64_t oldest; /* the oldest revision that the server is believed to have */

    struct feed newer, older;
    struct event_queue span; /* events that the feed `older` has read, until they join the window */
    int64_t span_revisions;
    size_t rows_wanted;   /* how many older rows are still to be fetched */
    size_t rows_to_climb; /* how far the selection moves up as those rows arrive */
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

/* Sets the window's filter and height. A new filter searches backwards from the newest event, as far as `origin`. */
void stream_window_show(struct stream_window *window, const char *filter, size_t height);
/* Moves the selection; negative is up. Moving above the first row fetches older events, and selecting the newest event
 * follows new ones. */
void stream_window_move(struct stream_window *window, long rows);
/* Goes to the stream's first event or, if it is already there, to the oldest event that the server has. */
void stream_window_go_to_start(struct stream_window *window);
void stream_window_go_to_end(struct stream_window *window);
/* The selected event, or NULL if the window is empty. */
struct stream_event *stream_window_selected(const struct stream_window *window);

#endif
