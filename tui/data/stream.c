#include "tui/data/stream.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tools/triage/units.h"
#include "tui/data/stream_file.h"

#include <stdlib.h>
#include <sys/param.h>

/* The rates of the prefixes are estimated from the samples of this much time. */
#define PREFIX_PERIOD (5 * SECOND)

struct stream *stream_new(struct bytes key, struct bytes range_end, int64_t start_revision)
{
    struct stream *stream = mem_zalloc(1, sizeof(*stream));
    buf_append_bytes(&stream->key, key);
    buf_append_bytes(&stream->range_end, range_end);
    stream->start_revision = start_revision;
    return stream;
}

static void stop(struct stream *stream)
{
    watch_feed_stop(&stream->feed);
    stream_window_deinit(&stream->window);
    stream_prefixes_clear(&stream->prefixes);
    event_queue_reset(&stream->recent, (struct position){0, 0});
}

void stream_free(struct stream *stream)
{
    if (stream == NULL) return;
    stream_file_close(stream);
    stop(stream);
    buf_deinit(&stream->key);
    buf_deinit(&stream->range_end);
    free(stream);
}

void stream_name(const struct stream *stream, struct buf *out)
{
    struct bytes key = buf_bytes(&stream->key), end = buf_bytes(&stream->range_end);
    bool is_prefix = key_is_prefix_range(key, end);
    if (key.size == 0 || bytes_equal(key, KEY_OPEN_END)) {
        buf_append_string(out, "all keys");
        return;
    }
    buf_append_bytes(out, key);
    if (is_prefix) buf_append_string(out, "...");
    bool is_one_key = end.size == key.size + 1 && end.data[key.size] == 0 && bytes_starts_with(end, key);
    if (is_prefix || is_one_key || end.size == 0) return;
    buf_append_string(out, key_is_open_end(end) ? " and behind" : " to ");
    if (!key_is_open_end(end)) buf_append_bytes(out, end);
}

size_t stream_list_find(const struct stream_list *list, uint64_t serial)
{
    size_t at = 0;
    while (at < list->count && list->items[at]->serial != serial) at++;
    return at;
}

const char *stream_state_name(const struct stream *stream)
{
    if (watch_feed_has_failed(&stream->feed)) return "ended";
    bool awaits_sample = stream->feed.state == FEED_OPENING && stream->sampler.shows_part;
    if (stream->feed.state == FEED_BROKEN || (stream->feed.state == FEED_OPENING && !awaits_sample))
        return "opening";
    return stream->window.is_paused ? "paused" : "live";
}

bool stream_is_held(const struct stream *stream)
{
    return stream->window.is_paused || stream->window.is_pinned;
}

bool stream_shows_sample(const struct stream *stream)
{
    return stream->sampler.is_sampling && !stream_is_held(stream);
}

/* ---- Incoming events ---- */

/* Whether the cluster has not reached the stream's start revision yet. The window stays empty until it has. */
static bool is_in_future(const struct stream *stream)
{
    return stream->feed.state == FEED_LIVE && stream->count == 0 &&
           stream->start_revision > stream->feed.seen + 1;
}

static void estimate_prefixes(struct stream *stream)
{
    const struct event_queue *recent = &stream->recent;
    if (recent->count == 0) return;
    stream_prefixes_update(&stream->prefixes, recent,
                           MAX(event_queue_at(recent, recent->count - 1)->wall - PREFIX_PERIOD, 0));
}

/* Takes over the sampler's state after it may have changed. The prefixes outlast the samples while they have the
 * cursor. */
static void note_sampling(struct stream *stream)
{
    stream->window.follows_samples = stream->sampler.is_sampling;
    if (!stream->sampler.shows_part && !stream->prefixes.is_chosen)
        stream_prefixes_clear(&stream->prefixes);
    else if (stream->sampler.shows_part && stream->sampler.is_cut)
        estimate_prefixes(stream);
}

static void on_progress(struct feed *feed)
{
    struct stream *stream = CONTAINER(feed, struct stream, feed);
    if (is_in_future(stream)) return;
    if (!stream->sampler.awaits_sample) {
        if (stream->recent.end.revision == 0) stream->recent.begin = feed->next;
        stream->recent.end = feed->next;
        stream_window_update(&stream->window);
    }
    if (stream->budget != NULL) {
        watch_sampler_progress(&stream->sampler);
        note_sampling(stream);
    }

    if (stream->file == NULL) return;
    stream->file_error = stream_file_flush(stream);
    stream->file_error_is_reported = false;
}

static void add(struct stream *stream, struct stream_event *event, const Mvccpb__Event *from)
{
    if (stream->file != NULL)
        stream_file_write(stream, event, from != NULL ? message_bytes(from->kv->value) : BYTES_EMPTY);
    stream_window_apply_filter(&stream->window, event, from);
    while (event_queue_is_full(&stream->recent)) event_queue_drop_first(&stream->recent);
    event_queue_append(&stream->recent, event);
    stream_event_release(event);
    stream_window_update(&stream->window);
}

/* A window that follows the newest event keeps its rows across the hole. One that is held must stay complete, so it
 * gets no recent events from before the hole, and reads from the server what it needs. */
static void on_skip(struct watch_sampler *sampler, struct position to)
{
    struct stream *stream = CONTAINER(sampler, struct stream, sampler);
    struct stream_window *window = &stream->window;
    if (stream->recent.end.revision == 0) return;
    /* The changes between the last sample and the pause belong before the pause. Later holes do not move it. */
    bool has_pause_in_hole = window->is_paused && !position_is_before(window->paused_at, stream->recent.end);
    if (has_pause_in_hole && window->is_pinned) window->paused_at = to;

    stream->whole_from = stream->recent.end = to;
    if (stream_is_held(stream))
        event_queue_reset(&stream->recent, to);
    else
        window->has_holes = true;
}

static void on_event(struct feed *feed, struct position at, const Mvccpb__Event *from, int64_t wall)
{
    struct stream *stream = CONTAINER(feed, struct stream, feed);
    if (stream->budget != NULL) watch_sampler_count(&stream->sampler, from);
    if (stream->recent.end.revision == 0) stream->recent.begin.revision = feed->first;
    stream->count++;
    add(stream, stream_event_new(at, from, at.revision > feed->present ? wall : 0), from);
}

static void on_gap(struct feed *feed, struct position from)
{
    struct stream *stream = CONTAINER(feed, struct stream, feed);
    if (stream->recent.end.revision == 0) stream->recent.begin = from;
    stream->window.oldest = feed->compacted;
    add(stream, stream_event_new_gap(from, feed->next), NULL);
    on_progress(feed);
}

void stream_start(struct stream *stream, const struct feed_source *source)
{
    static const struct feed_reader reader = {on_event, on_gap, on_progress};
    stream->feed = (struct feed){.key = buf_bytes(&stream->key),
                                 .range_end = buf_bytes(&stream->range_end),
                                 .reader = &reader,
                                 .source = source,
                                 .start_time = stream->start_time};
    stream_window_init(&stream->window, &stream->feed, &stream->recent, &stream->values);
    if (stream->budget == NULL)
        watch_feed_start(&stream->feed, (struct position){stream->start_revision, 0});
    else
        stream->sampler = (struct watch_sampler){&stream->feed, stream->budget, .on_skip = on_skip};
}

void stream_pace(struct stream *stream, bool is_seen)
{
    if (stream->budget == NULL) return;
    watch_sampler_pace(&stream->sampler, is_seen);
    note_sampling(stream);
}

void stream_make_whole(struct stream *stream)
{
    struct event_queue *recent = &stream->recent;
    if (!stream->window.has_holes) return;
    while (recent->count > 0 && position_is_before(event_queue_at(recent, 0)->at, stream->whole_from))
        event_queue_drop_first(recent);
    if (position_is_before(recent->begin, stream->whole_from)) recent->begin = stream->whole_from;
    stream_window_close_holes(&stream->window);
}

void stream_make_explicit(struct stream *stream)
{
    if (stream->budget == NULL) return;
    if (stream->feed.state == FEED_IDLE || stream->sampler.is_sampling) {
        struct position from = stream->sampler.end, present = {stream->budget->revision + 1, 0};
        if (position_is_before(from, present)) {
            from = present;
            on_skip(&stream->sampler, from);
        }
        stream->feed.omits_previous = stream->feed.is_sample = false;
        watch_feed_start(&stream->feed, from);
    }

    stream->budget = NULL;
    stream->sampler = (struct watch_sampler){0};
    note_sampling(stream);
    stream_make_whole(stream);
}

void stream_retry(struct stream *stream)
{
    if (stream->feed.state == FEED_REWOUND) {
        stop(stream);
        stream->start_revision = stream->start_time = 0;
        stream_start(stream, stream->feed.source);
    }
    if (watch_feed_has_failed(&stream->feed)) watch_feed_start(&stream->feed, stream->feed.next);
    stream_window_retry(&stream->window);
}

void stream_tick(struct stream *stream, double seconds)
{
    if (seconds <= 0) return;
    stream->rate = (double)(stream->count - stream->counted) / seconds;
    stream->counted = stream->count;
    if (stream->feed.stops != stream->ticked_stops) stream->live_ticks = 0;
    stream->live_ticks = stream->feed.state == FEED_LIVE ? MIN(stream->live_ticks + 1, 2) : 0;
    stream->ticked_stops = stream->feed.stops;
    if (stream->prefixes.is_chosen && !stream->sampler.shows_part) estimate_prefixes(stream);
}

double stream_rate(const struct stream *stream)
{
    /* A period in which the watch was stopped counts too few events, and one in which it caught up too many. */
    bool is_measured = stream->live_ticks == 2 && stream->feed.stops == stream->ticked_stops;
    bool has_woken = stream->rate == 0 && stream->count > stream->counted;
    return is_measured && !has_woken ? stream->rate : -1;
}

void stream_pause(struct stream *stream, bool paused)
{
    stream->paused_count = stream->count;
    if (stream->sampler.is_sampling) {
        /* Pin the selection, because the changes after it are about to be filled in. */
        stream->window.is_pinned = paused;
        stream->window.has_holes |= paused;
    }
    stream_window_pause(&stream->window, paused);
    if (paused) stream_make_whole(stream);
}

struct completeness stream_completeness(const struct stream *stream)
{
    bool is_between_samples = stream->sampler.is_sampling && stream->feed.state <= FEED_OPENING;
    struct completeness feed =
        is_between_samples ? completeness_complete() : watch_feed_completeness(&stream->feed);
    if (stream_shows_sample(stream))
        return completeness_worse(feed, completeness_within(
                                            "a sample; Space shows every change around this point"));
    if (stream->window.has_holes)
        return completeness_worse(
            feed, completeness_within("complete from revision %s; Space fills in the earlier ones",
                                      units_grouped(stream->whole_from.revision).text));
    if (is_in_future(stream))
        return completeness_within("waiting for revision %s", units_grouped(stream->start_revision).text);
    return completeness_worse(feed, stream_window_completeness(&stream->window));
}

/* ---- Telling the end of a lease from a deletion ---- */

/* Returns the event `number` places from the end, counting through the recent events and then through the window.
 * Returns NULL if there are no more. */
static struct stream_event *event_from_end(const struct stream *stream, size_t number)
{
    const struct event_queue *recent = &stream->recent, *shown = &stream->window.events;
    if (number < recent->count) return event_queue_at(recent, recent->count - 1 - number);
    number -= recent->count;
    return number < shown->count ? event_queue_at(shown, shown->count - 1 - number) : NULL;
}

int64_t stream_next_lease(struct stream *stream)
{
    int64_t lease = 0;
    struct stream_event *event;
    for (size_t i = 0; (event = event_from_end(stream, i)) != NULL; i++) {
        if (event->lease_check != LEASE_CHECK_DUE || (lease != 0 && event->lease != lease)) continue;
        lease = event->lease;
        event->lease_check = LEASE_CHECK_SENT;
    }
    return lease;
}

void stream_set_lease_state(struct stream *stream, int64_t lease, bool has_ended)
{
    /* A lease that ends deletes all its keys in one revision. So of the events with this lease, only those of the
     * newest revision can be its end. */
    int64_t last = 0;
    struct stream_event *event;
    for (size_t i = 0; (event = event_from_end(stream, i)) != NULL; i++) {
        if (event->lease != lease) continue;
        if (last == 0) last = event->at.revision;
        if (event->lease_check != LEASE_CHECK_SENT) continue;
        event->lease_check = LEASE_CHECK_DONE;
        if (has_ended && event->at.revision == last)
            event->kind = event->wall == 0 ? STREAM_GONE : STREAM_LEASE_ENDED;
    }
}
