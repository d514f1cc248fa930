#include "tui/data/stream_window.h"

#include "base/container.h"
#include "tools/triage/units.h"

enum {
    ROWS_AHEAD = STREAM_EVENTS_MAX / 4, /* rows that are read ahead at a time, in either direction */
    BYTES_AHEAD = STREAM_BYTES_MAX / 2,
    SPAN_FIRST = 1000, /* revisions in the first span of older events; etcd's watch batch size */
    SPAN_GROWTH = 4,
};

static struct position start_of(int64_t revision)
{
    return (struct position){revision, 0};
}

static struct position earlier_of(struct position a, struct position b)
{
    return position_is_before(a, b) ? a : b;
}

/* The newest position that the window may include. */
static struct position limit_of(const struct stream_window *window)
{
    return window->is_paused ? window->paused_at : window->recent->end;
}

static bool is_at_limit(const struct stream_window *window)
{
    return !position_is_before(window->events.end, limit_of(window));
}

/* The oldest position at which the window looks for events. */
static struct position floor_of(const struct stream_window *window)
{
    return start_of(window->may_pass_origin || window->origin < window->oldest ? window->oldest
                                                                               : window->origin);
}

static size_t rows_below(const struct stream_window *window)
{
    return window->events.count == 0 ? 0 : window->events.count - 1 - window->selected;
}

static void keep_selection_visible(struct stream_window *window)
{
    size_t count = window->events.count, height = window->height;
    if (!window->is_pinned || window->selected >= count) window->selected = count == 0 ? 0 : count - 1;
    if (window->top + height > count) window->top = count > height ? count - height : 0;
    if (window->top > window->selected) window->top = window->selected;
    if (window->top + height <= window->selected) window->top = window->selected + 1 - height;
}

static void stop_older(struct stream_window *window)
{
    watch_feed_stop(&window->older);
    event_queue_reset(&window->span, start_of(0));
    window->rows_wanted = window->rows_to_climb = 0;
    window->may_pass_origin = false;
}

static void start_over(struct stream_window *window, struct position at, bool is_pinned)
{
    stop_older(window);
    watch_feed_stop(&window->newer);
    event_queue_reset(&window->events, at);
    window->selected = window->top = 0;
    window->is_pinned = is_pinned;
    window->span_revisions = SPAN_FIRST;
    window->rows_wanted = is_pinned ? 0 : window->height;
}

/* Empties the window except for its selected event, and loads the events around that. */
static void start_over_at_selection(struct stream_window *window)
{
    struct stream_event *picked = window->is_pinned ? stream_window_selected(window) : NULL;
    if (picked == NULL) {
        start_over(window, limit_of(window), false);
        return;
    }
    picked->references++;
    start_over(window, picked->at, true);
    event_queue_append(&window->events, picked);
    stream_event_release(picked);
    window->rows_wanted = window->height;
}

static bool may_read_history(const struct stream_window *window)
{
    bool is_asked = window->is_pinned || window->is_paused || window->may_pass_origin;
    return !window->has_holes && (is_asked || !window->follows_samples);
}

/* ---- The filter ---- */

void stream_window_apply_filter(const struct stream_window *window, struct stream_event *event,
                                const Mvccpb__Event *from)
{
    event->passes = stream_event_passes(event, from, window->filter, window->values);
    event->filter_number = window->filter_number;
}

/* Tests the event against a changed filter. Returns false if its value was cut, so that it must be fetched again. */
static bool reapply_filter(const struct stream_window *window, struct stream_event *event)
{
    if (event->filter_number == window->filter_number) return true;
    if (window->filter != NULL && stream_event_is_cut(event) && may_read_history(window)) return false;
    stream_window_apply_filter(window, event, NULL);
    return true;
}

/* ---- Newer events ---- */

/* Whether the oldest row may be dropped to make room for a newer one. A visible row is dropped only if the
 * selection is on the last row. */
static bool may_drop_first(const struct stream_window *window)
{
    if (rows_below(window) == 0) return window->selected > 0;
    return window->top > 0 && rows_below(window) < ROWS_AHEAD;
}

static bool make_room_below(struct stream_window *window)
{
    while (event_queue_is_full(&window->events) && may_drop_first(window)) {
        stop_older(window);
        event_queue_drop_first(&window->events);
        window->selected--;
        if (window->top > 0) window->top--;
    }
    return !event_queue_is_full(&window->events) || rows_below(window) == 0;
}

/* Extends the window over the next event, and stores it if it passes. Returns false if the window is full. */
static bool add_newer(struct stream_window *window, struct stream_event *event)
{
    if (event->passes && !make_room_below(window)) return false;
    if (event->passes) event_queue_append(&window->events, event);
    window->events.end = event->end;
    keep_selection_visible(window);
    return true;
}

/* Extends the window from a queue that has all events between its ends. Returns false if the next event must come from
 * elsewhere. */
static bool add_newer_from(struct stream_window *window, const struct event_queue *queue)
{
    struct position limit = earlier_of(limit_of(window), queue->end);
    if (position_is_before(window->events.end, queue->begin) ||
        !position_is_before(window->events.end, limit))
        return false;
    size_t i = event_queue_find(queue, window->events.end);
    /* If the window ends inside a compaction gap of the queue, that cannot extend it. This happens when the window read a
     * part of the gap before the compaction. */
    if (i > 0 && position_is_before(window->events.end, event_queue_at(queue, i - 1)->end)) return false;

    for (size_t until = event_queue_find(queue, limit); i < until; i++) {
        if (!reapply_filter(window, event_queue_at(queue, i))) return false;
        if (!add_newer(window, event_queue_at(queue, i))) return true;
    }
    window->events.end = limit;
    return true;
}

static void grow_down(struct stream_window *window)
{
    (void)add_newer_from(window, &window->unfiltered);
    if (is_at_limit(window) || add_newer_from(window, window->recent)) {
        watch_feed_stop(&window->newer);
    } else if (!window->is_pinned) {
        start_over(window, limit_of(window), false);
    } else if (window->newer.state == FEED_IDLE && rows_below(window) < window->height &&
               make_room_below(window)) {
        watch_feed_start(&window->newer, window->events.end);
    }
}

/* Adds an event from the feed `newer`, unless the recent events have supplied it in the meantime. */
static void handle_newer_event(struct stream_window *window, struct stream_event *event)
{
    if (!position_is_before(event->at, limit_of(window)))
        window->events.end = limit_of(window);
    else if (!position_is_before(event->at, window->events.end) && !add_newer(window, event))
        watch_feed_stop(&window->newer);
    stream_event_release(event);
    stream_window_update(window);
}

static void on_newer_event(struct feed *feed, struct position at, const Mvccpb__Event *from, int64_t wall)
{
    struct stream_window *window = CONTAINER(feed, struct stream_window, newer);
    struct stream_event *event = stream_event_new(at, from, 0);
    (void)wall;
    stream_window_apply_filter(window, event, from);
    handle_newer_event(window, event);
}

static void on_newer_gap(struct feed *feed, struct position from)
{
    struct stream_window *window = CONTAINER(feed, struct stream_window, newer);
    struct position end = window->events.end, to = earlier_of(feed->next, limit_of(window));
    (void)from;
    window->oldest = feed->compacted;
    if (!position_is_before(end, to)) return;

    /* End the gap where the recent events begin, because they may still hold revisions that the server has
     * compacted. Revisions that are missing after the recent events get another gap. */
    if (position_is_before(end, window->recent->begin)) to = earlier_of(to, window->recent->begin);
    watch_feed_stop(feed);
    struct stream_event *gap = stream_event_new_gap(end, to);
    stream_window_apply_filter(window, gap, NULL);
    handle_newer_event(window, gap);
}

static void on_newer_progress(struct feed *feed)
{
    struct stream_window *window = CONTAINER(feed, struct stream_window, newer);
    if (position_is_before(window->events.end, feed->next))
        window->events.end = earlier_of(feed->next, limit_of(window));
    stream_window_update(window);
}

/* ---- Older events ---- */

/* Adds an event at the top of the window. Returns false if the window is full. */
static bool add_older(struct stream_window *window, struct stream_event *event)
{
    struct event_queue *events = &window->events;
    size_t kept_below = window->rows_to_climb > 0 ? 0 : window->height;
    while (event_queue_is_full(events) && rows_below(window) > kept_below) {
        watch_feed_stop(&window->newer);
        event_queue_drop_last(events);
    }
    if (event_queue_is_full(events) && (window->rows_to_climb == 0 || window->selected > 0)) return false;

    event_queue_prepend(events, event);
    window->selected++;
    window->top++;
    if (window->rows_wanted > 0) window->rows_wanted--;
    if (window->rows_to_climb > 0) {
        window->rows_to_climb--;
        window->selected--;
        window->is_pinned = true;
    }
    keep_selection_visible(window);
    return true;
}

/* Extends the window upwards with the queue's events that come right before it. */
static void add_older_from(struct stream_window *window, const struct event_queue *queue)
{
    struct event_queue *events = &window->events;
    if (!position_is_before(queue->begin, events->begin)) return;
    size_t taken = 0;
    for (size_t i = event_queue_find(queue, events->begin); i-- > 0;) {
        struct stream_event *event = event_queue_at(queue, i);
        if (!reapply_filter(window, event) || (taken >= ROWS_AHEAD && window->rows_wanted == 0)) return;
        if (event->passes && !add_older(window, event)) {
            window->rows_wanted = 0;
            return;
        }
        taken += event->passes;
        events->begin = event->at;
    }
    events->begin = queue->begin;
}

static void grow_up(struct stream_window *window)
{
    if (window->older.state != FEED_IDLE || window->rows_wanted == 0) return;
    add_older_from(window, window->recent);
    if (window->rows_wanted > 0 && !position_is_before(window->unfiltered.end, window->events.begin))
        add_older_from(window, &window->unfiltered);
    struct position begin = window->events.begin, floor = floor_of(window);
    if (window->rows_wanted == 0 || !position_is_before(floor, begin) || !may_read_history(window)) {
        stop_older(window);
        return;
    }

    int64_t from = begin.revision - window->span_revisions;
    event_queue_reset(&window->span, from < floor.revision ? floor : start_of(from));
    watch_feed_start(&window->older, window->span.begin);
}

/* Adds the buffered older events to the window once their feed has reached the window's start. Adding them sooner
 * would leave a hole. */
static void on_older_progress(struct feed *feed)
{
    struct stream_window *window = CONTAINER(feed, struct stream_window, older);
    if (position_is_before(feed->next, window->events.begin)) return;
    watch_feed_stop(feed);
    int64_t covered = window->events.begin.revision - window->span.begin.revision;
    window->span_revisions = window->span.count < window->height ? covered * SPAN_GROWTH : covered;
    if (window->span_revisions < 1) window->span_revisions = 1;

    add_older_from(window, &window->span);
    if (window->events.begin.revision < window->origin) window->origin = window->events.begin.revision;
    event_queue_reset(&window->span, start_of(0));
    if (window->rows_wanted == 0) stop_older(window);
    stream_window_update(window);
}

static void on_older_event(struct feed *feed, struct position at, const Mvccpb__Event *from, int64_t wall)
{
    struct stream_window *window = CONTAINER(feed, struct stream_window, older);
    struct event_queue *span = &window->span;
    (void)wall;
    if (position_is_before(at, window->events.begin)) {
        struct stream_event *event = stream_event_new(at, from, 0);
        stream_window_apply_filter(window, event, from);
        while (event->passes && (span->count >= ROWS_AHEAD || span->bytes >= BYTES_AHEAD))
            event_queue_drop_first(span);
        if (event->passes) event_queue_append(span, event);
        stream_event_release(event);
    }
    on_older_progress(feed);
}

static void on_older_gap(struct feed *feed, struct position from)
{
    struct stream_window *window = CONTAINER(feed, struct stream_window, older);
    (void)from;
    window->oldest = feed->compacted;
    event_queue_reset(&window->span, feed->next);
    on_older_progress(feed);
}

/* ---- For the stream ---- */

void stream_window_init(struct stream_window *window, const struct feed *feed,
                        const struct event_queue *recent, const struct value_options *values)
{
    static const struct feed_reader newer = {on_newer_event, on_newer_gap, on_newer_progress},
                                    older = {on_older_event, on_older_gap, on_older_progress};
    memset(window, 0, sizeof(*window));
    window->newer = window->older =
        (struct feed){.key = feed->key, .range_end = feed->range_end, .source = feed->source};
    window->newer.reader = &newer;
    window->older.reader = &older;
    window->recent = recent;
    window->values = values;
    window->height = 1;
    window->filter_number = 1;
    window->oldest = 1;
}

void stream_window_deinit(struct stream_window *window)
{
    start_over(window, start_of(0), true);
    event_queue_reset(&window->unfiltered, start_of(0));
    filter_free(window->filter);
    buf_deinit(&window->filter_text);
}

void stream_window_update(struct stream_window *window)
{
    if (window->recent->end.revision == 0) return;
    if (window->origin == 0) {
        window->origin = window->recent->begin.revision;
        window->paused_at = window->recent->begin;
        start_over(window, window->recent->begin, false);
    }
    grow_down(window);
    grow_up(window);
}

void stream_window_pause(struct stream_window *window, bool paused)
{
    window->is_paused = paused;
    window->paused_at = window->recent->end;
    stream_window_update(window);
}

void stream_window_close_holes(struct stream_window *window)
{
    window->has_holes = false;
    event_queue_reset(&window->unfiltered, start_of(0));
    if (window->origin == 0) return;
    start_over_at_selection(window);
    if (window->filter == NULL) {
        /* Read no more than fills the screen, because the values may be large. */
        window->span_revisions = (int64_t)window->height;
        window->may_pass_origin = true;
    }
    stream_window_update(window);
}

void stream_window_retry(struct stream_window *window)
{
    if (watch_feed_has_failed(&window->newer)) watch_feed_stop(&window->newer);
    if (watch_feed_has_failed(&window->older)) watch_feed_stop(&window->older);
    stream_window_update(window);
}

/* Writes a text such as "3 matches in revisions 4,574 to 6,574". The range leaves out compacted revisions at
 * its start. */
static void write_coverage(const struct stream_window *window, struct buf *out)
{
    const struct event_queue *events = &window->events;
    struct position begin = events->begin;
    size_t count = 0, gaps = 0;
    for (size_t i = 0; i < events->count; i++) {
        const struct stream_event *event = event_queue_at(events, i);
        count += event->kind != STREAM_GAP;
        if (event->kind != STREAM_GAP) continue;
        if (count == 0)
            begin = event->end;
        else
            gaps++;
    }

    int64_t last = events->end.revision - (events->end.event == 0);
    buf_printf(out, "%s %s%s ", units_grouped((int64_t)count).text,
               window->filter != NULL ? "match" : "event",
               count == 1               ? ""
               : window->filter != NULL ? "es"
                                        : "s");
    if (last < begin.revision)
        buf_printf(out, "after revision %s", units_grouped(begin.revision - 1).text);
    else
        buf_printf(out, "in revisions %s to %s", units_grouped(begin.revision).text,
                   units_grouped(last).text);
    if (gaps > 0) buf_append_string(out, ", with a gap");

    if (window->is_paused && count == 0 && position_is_before(window->paused_at, window->recent->end)) {
        buf_append_string(out, "; z goes on to later ones");
        return;
    }
    bool has_later = !is_at_limit(window);
    if (position_is_before(start_of(window->oldest), events->begin) &&
        !position_is_before(events->begin, begin))
        buf_append_string(out, has_later ? "; scroll up or down for more" : "; scroll up for earlier ones");
    else if (has_later)
        buf_append_string(out, "; scroll down for later ones");
    else if (begin.revision > 1)
        buf_append_string(out, "; earlier ones are compacted");
    else if (gaps == 0)
        buf_append_string(out, ", the whole history");
}

struct completeness stream_window_completeness(const struct stream_window *window)
{
    const struct feed *feed = window->older.state != FEED_IDLE ? &window->older : &window->newer;
    if (watch_feed_has_failed(feed) || feed->state == FEED_BROKEN || feed->state == FEED_UNCONFIRMED)
        return watch_feed_completeness(feed);
    if (feed->state != FEED_IDLE) {
        bool is_older = feed == &window->older;
        int64_t from = feed->state == FEED_OPENING ? feed->next.revision : feed->first;
        int64_t to = is_older ? window->events.begin.revision : limit_of(window).revision;
        return completeness_reading((double)(feed->next.revision - from) / (double)(to + 1 - from),
                                    "revisions %s to %s", units_grouped(from).text, units_grouped(to).text);
    }

    struct buf text = {0};
    write_coverage(window, &text);
    struct completeness completeness = completeness_within("%s", buf_string(&text));
    buf_deinit(&text);
    return completeness;
}

/* ---- For the view ---- */

static void keep_unfiltered(struct stream_window *window)
{
    event_queue_reset(&window->unfiltered, window->events.begin);
    for (size_t i = 0; i < window->events.count; i++)
        event_queue_append(&window->unfiltered, event_queue_at(&window->events, i));
    window->unfiltered.end = window->events.end;
}

void stream_window_show(struct stream_window *window, const char *filter, size_t height)
{
    window->height = height == 0 ? 1 : height;
    if (!bytes_equal(buf_bytes(&window->filter_text), bytes_from_string(filter))) {
        if (window->filter == NULL) keep_unfiltered(window);
        buf_clear(&window->filter_text);
        buf_append_string(&window->filter_text, filter);
        filter_free(window->filter);
        window->filter = filter_new(filter);
        window->filter_number++;

        if (window->filter == NULL)
            start_over_at_selection(window);
        else
            start_over(window, limit_of(window), false);
    }
    keep_selection_visible(window);
    stream_window_update(window);
}

/* Cancels the fetch of older events that scrolling up has started. If the screen is not full, the search for rows
 * to fill it continues. */
static void cancel_scroll_up(struct stream_window *window)
{
    if (!window->may_pass_origin) return;
    stop_older(window);
    if (window->events.count < window->height) window->rows_wanted = window->height - window->events.count;
}

void stream_window_move(struct stream_window *window, long rows)
{
    size_t distance = (size_t)(rows < 0 ? -rows : rows);
    if (rows < 0 && distance > window->selected) {
        window->rows_wanted = window->rows_to_climb = distance - window->selected;
        window->may_pass_origin = true;
        window->selected = 0;
    } else {
        cancel_scroll_up(window);
        window->selected = rows < 0 ? window->selected - distance : window->selected + distance;
    }

    bool climbs_into_holes = rows < 0 && window->has_holes;
    window->is_pinned =
        window->selected + 1 < window->events.count || !is_at_limit(window) || climbs_into_holes;
    keep_selection_visible(window);
    stream_window_update(window);
}

void stream_window_go_to_start(struct stream_window *window)
{
    if (window->origin == 0) return;
    bool has_origin = !position_is_before(start_of(window->origin), window->events.begin);
    if (has_origin && window->selected == 0 && window->oldest < window->origin)
        window->origin = window->oldest;

    if (position_is_before(start_of(window->origin), window->events.begin))
        start_over(window, start_of(window->origin), true);
    stream_window_move(window, -(long)window->selected);
}

void stream_window_go_to_end(struct stream_window *window)
{
    cancel_scroll_up(window);
    window->is_pinned = false;
    keep_selection_visible(window);
    stream_window_update(window);
}

void stream_window_go_to(struct stream_window *window, struct position at, size_t top)
{
    if (window->origin == 0) return;
    if (position_is_before(at, window->events.begin) || !position_is_before(at, window->events.end))
        start_over(window, at, true);
    window->selected = event_queue_find(&window->events, at);
    window->top = top;
    window->is_pinned = true;
    keep_selection_visible(window);
    stream_window_update(window);
}

struct stream_event *stream_window_visible(const struct stream_window *window, size_t row)
{
    if (row >= window->height || window->top + row >= window->events.count) return NULL;
    return event_queue_at(&window->events, window->top + row);
}

struct stream_event *stream_window_selected(const struct stream_window *window)
{
    return window->events.count == 0 ? NULL : event_queue_at(&window->events, window->selected);
}
