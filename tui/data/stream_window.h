/* stream_window: the part of a range's history that the user is looking at.
 *
 *     compacted │ ───────── only on the server ─────────────────────── │ recent events │ ◀─ the stream's feed
 *                    ◀─ older ─┤ all matches from begin to end ├─ newer ─▶
 *
 * The window holds exactly those events between its two ends that pass the filter. Its size is bounded, so it drops
 * events at one end to add more at the other, but it never drops the selected event. Missing events come from the
 * stream's recent events if possible, and otherwise from the server. A watch only runs forwards, so older events
 * are read in spans of revisions. If a span has too few matches, the next one is larger. There is no I/O here.
 *
 * The exception is a window that follows the samples of a busy stream: it has holes, until stream_window_close_holes. */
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
    bool follows_samples; /* set by the stream: nothing is read from the server unless the user asks for it */
    bool has_holes; /* set by the stream: events are missing from the recent events, and so from the window */

    const struct event_queue *recent;
    const struct value_options *values;
    struct filter *filter;
    struct buf filter_text;
    uint64_t filter_number;
    /* The window's events from before a filter was set. They are kept because they have times and authors,
     * which events read again from the server would lack. */
    struct event_queue unfiltered;

    int64_t origin; /* the earliest revision that the user has asked for; 0: the stream has not begun */
    int64_t oldest; /* the oldest revision that the server is believed to have */

    struct feed newer, older;
    struct event_queue span; /* buffers the events of the `older` feed until they reach the window */
    int64_t span_revisions;  /* how many revisions the next span covers */
    size_t rows_wanted;      /* how many older rows are still to be fetched */
    size_t rows_to_climb;    /* how far the selection moves up as those rows arrive */
    bool may_pass_origin;    /* the user has scrolled above the first row, so older revisions are read */
};

/* Initialises a window with the key range and the source of `feed`. All arguments are borrowed. */
void stream_window_init(struct stream_window *window, const struct feed *feed,
                        const struct event_queue *recent, const struct value_options *values);
void stream_window_deinit(struct stream_window *window);

/* ---- For the stream ---- */

/* Sets event->passes for a new event, while `from` still has the uncut values. */
void stream_window_apply_filter(const struct stream_window *window, struct stream_event *event,
                                const Mvccpb__Event *from);
/* Call this whenever the recent events have changed. */
void stream_window_update(struct stream_window *window);
void stream_window_pause(struct stream_window *window, bool paused);
/* Reads the events around the selected one again. The recent events must have no holes any more. */
void stream_window_close_holes(struct stream_window *window);
void stream_window_retry(struct stream_window *window);
struct completeness stream_window_completeness(const struct stream_window *window);

/* ---- For the view ---- */

/* Sets the window's filter and height. A new filter searches backwards from the newest event, as far as `origin`. */
void stream_window_show(struct stream_window *window, const char *filter, size_t height);
/* Moves the selection; negative is up. Moving above the first row fetches older events. On the newest event, the
 * selection starts to follow new events. */
void stream_window_move(struct stream_window *window, long rows);
/* Goes to the stream's first event or, if it is already there, to the oldest event that the server has. */
void stream_window_go_to_start(struct stream_window *window);
void stream_window_go_to_end(struct stream_window *window);
/* Selects the event at this position, reading it again if it has left the window, and holds the selection there. */
void stream_window_go_to(struct stream_window *window, struct position at, size_t top);
/* The event on this visible row, or NULL. */
struct stream_event *stream_window_visible(const struct stream_window *window, size_t row);
/* The selected event, or NULL if the window is empty. */
struct stream_event *stream_window_selected(const struct stream_window *window);

#endif
