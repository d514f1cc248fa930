#include "tui/data/stream_event.h"

#include "api/message.h"
#include "base/memory.h"
#include "client/times.h"
#include "shell/present/value_text.h"
#include "tui/data/diff.h"
#include "tui/data/value_paint.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { RING_SLOTS = 2 * STREAM_EVENTS_MAX };

static size_t store_version(struct key_version *to, const Mvccpb__KeyValue *kv)
{
    bool may_cut =
        kv->value.len > STREAM_VALUE_MAX && value_is_plain(message_bytes(kv->key), message_bytes(kv->value));
    key_version_set(to, kv, may_cut ? STREAM_VALUE_MAX : SIZE_MAX);
    return kv->value.len;
}

static struct stream_event *allocate(enum stream_kind kind, struct position at, struct position end)
{
    return mem_dup(&(struct stream_event){.references = 1, .kind = kind, .at = at, .end = end},
                   sizeof(struct stream_event));
}

struct stream_event *stream_event_new(struct position at, const Mvccpb__Event *from, int64_t wall)
{
    bool is_put = from->type == MVCCPB__EVENT__EVENT_TYPE__PUT;
    enum stream_kind kind = !is_put                  ? STREAM_DELETED
                            : from->kv->version == 1 ? STREAM_CREATED
                                                     : STREAM_CHANGED;
    struct stream_event *event = allocate(kind, at, (struct position){at.revision, at.event + 1});
    buf_append_bytes(&event->key, message_bytes(from->kv->key));
    event->after_size = store_version(&event->after, from->kv);
    if (from->prev_kv != NULL) event->before_size = store_version(&event->before, from->prev_kv);

    event->wall = wall;
    event->after.made = (struct time_period){wall, wall};
    event->is_timed = wall != 0;
    event->lease = is_put ? event->after.lease : event->before.lease;
    event->lease_check = !is_put && event->lease != 0 ? LEASE_CHECK_DUE : LEASE_CHECK_DONE;
    return event;
}

struct stream_event *stream_event_new_gap(struct position from, struct position to)
{
    struct stream_event *event = allocate(STREAM_GAP, from, to);
    event->after.mod_revision = to.revision;
    return event;
}

void stream_event_release(struct stream_event *event)
{
    if (--event->references > 0) return;
    buf_deinit(&event->key);
    buf_deinit(&event->after.value);
    buf_deinit(&event->before.value);
    buf_deinit(&event->summary);
    buf_deinit(&event->change);
    buf_deinit(&event->author);
    free(event);
}

bool stream_event_is_put(const struct stream_event *event)
{
    return event->kind == STREAM_CREATED || event->kind == STREAM_CHANGED;
}

bool stream_event_is_cut(const struct stream_event *event)
{
    return event->after_size > event->after.value.size || event->before_size > event->before.value.size;
}

/* Writes the text of the row's cells other than kind and value, one per line, for the filter to search. */
static void write_cells(const struct stream_event *event, struct buf *out)
{
    int64_t revision = event->after.mod_revision;
    value_format_line(buf_bytes(&event->key), out);
    buf_printf(out, "\n%s\n%" PRId64 "\n%s\n", units_grouped(revision).text, revision,
               stream_event_size(event).text);
    /* The row shows either the time of day or the date, depending on the current day, so write both. */
    buf_printf(out, "%s\n%s\n", stream_event_time(event, event->after.made.latest).text,
               stream_event_time(event, 1).text);
    buf_append_bytes(out, buf_bytes(&event->author));
    buf_append_byte(out, '\n');
    buf_append_bytes(out, buf_bytes(&event->summary));
    buf_append_bytes(out, buf_bytes(&event->change));
}

static void write_value(const struct stream_event *event, const struct key_version *version,
                        const Mvccpb__KeyValue *whole, const struct value_options *options, struct buf *out)
{
    if (version->version == 0) return;
    value_searched_text(buf_bytes(&event->key),
                        whole != NULL ? message_bytes(whole->value) : buf_bytes(&version->value),
                        version->mod_revision, options, out);
}

bool stream_event_passes(const struct stream_event *event, const Mvccpb__Event *from,
                         const struct filter *filter, const struct value_options *options)
{
    if (filter == NULL || event->kind == STREAM_GAP) return true;
    struct buf cells = {0}, before = {0}, after = {0};
    write_cells(event, &cells);
    write_value(event, &event->before, from != NULL ? from->prev_kv : NULL, options, &before);
    write_value(event, &event->after, from != NULL ? from->kv : NULL, options, &after);

    /* A deletion may still turn out to be the end of a lease, so try each kind that the event may get. */
    enum stream_kind last = event->lease_check == LEASE_CHECK_DONE ? event->kind : STREAM_GONE;
    bool passes = false;
    for (enum stream_kind kind = event->kind; kind <= last && !passes; kind++) {
        const struct bytes fields[] = {buf_bytes(&event->key), bytes_from_string(stream_kind_name(kind)),
                                       buf_bytes(&cells), buf_bytes(&before), buf_bytes(&after)};
        passes = filter_passes_fields(filter, fields, sizeof(fields) / sizeof(fields[0]));
    }
    buf_deinit(&cells);
    buf_deinit(&before);
    buf_deinit(&after);
    return passes;
}

static void write_change(struct stream_event *event, const char *arrow)
{
    struct bytes before = buf_bytes(&event->before.value), after = buf_bytes(&event->after.value);
    while (before.size + after.size > 0) {
        struct diff_change change = diff_next(&before, &after);
        buf_append_bytes(&event->change, change.same);
        if (change.before.size + change.after.size == 0) return;
        buf_append_bytes(&event->change, change.before);
        buf_append_string(&event->change, arrow);
        buf_append_bytes(&event->change, change.after);
    }
}

void stream_event_summarize(struct stream_event *event, const struct value_options *options,
                            const char *arrow)
{
    if (event->is_summarized) return;
    struct bytes key = buf_bytes(&event->key);
    struct value *before = value_decode(key, buf_bytes(&event->before.value), 0, options);
    struct value *after = value_decode(key, buf_bytes(&event->after.value), 0, options);
    if (!stream_event_is_put(event)) {
        if (!value_is_as_stored(before)) value_write_label(before, &event->summary);
    } else if (!value_is_as_stored(before) || !value_is_as_stored(after)) {
        value_write_summary(before, after, arrow, &event->summary);
    } else if (event->before.version > 0) {
        write_change(event, arrow);
    }
    value_free(before);
    value_free(after);
    event->is_summarized = true;
}

struct moment_text stream_event_time(const struct stream_event *event, int64_t now)
{
    if (event->wall != 0) return moment_brief(event->wall, event->wall);
    struct moment_text text = times_period_text(event->after.made, now);
    if (text.text[0] == 0) return (struct moment_text){"earlier"};

    /* For an exact time on another day, show only the date. */
    if (time_period_moment(event->after.made) == 0 || strchr(text.text, ' ') == NULL) return text;
    memmove(text.text, text.text + strlen("20"), strlen("26-01-02"));
    text.text[strlen("26-01-02")] = 0;
    return text;
}

struct unit_text stream_event_size(const struct stream_event *event)
{
    return stream_event_is_put(event) ? units_bytes((double)event->after_size) : (struct unit_text){""};
}

const char *stream_kind_name(enum stream_kind kind)
{
    static const char *const names[] = {[STREAM_CREATED] = "new",    [STREAM_CHANGED] = "put",
                                        [STREAM_DELETED] = "delete", [STREAM_LEASE_ENDED] = "lease ended",
                                        [STREAM_GONE] = "gone",      [STREAM_GAP] = "gap"};
    return names[kind];
}

/* ---- Queues ---- */

static size_t size_of(const struct stream_event *event)
{
    return event->key.size + event->after.value.size + event->before.value.size;
}

void event_queue_reset(struct event_queue *queue, struct position at)
{
    while (queue->count > 0) event_queue_drop_last(queue);
    queue->begin = queue->end = at;
}

bool event_queue_is_full(const struct event_queue *queue)
{
    return queue->count >= STREAM_EVENTS_MAX || queue->bytes >= STREAM_BYTES_MAX;
}

struct stream_event *event_queue_at(const struct event_queue *queue, size_t index)
{
    assert(index < queue->count);
    return queue->ring[(queue->first + index) % RING_SLOTS];
}

size_t event_queue_find(const struct event_queue *queue, struct position at)
{
    size_t low = 0, high = queue->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (position_is_before(event_queue_at(queue, middle)->at, at))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void fill_slot(struct event_queue *queue, size_t index, struct stream_event *event)
{
    assert(queue->count < RING_SLOTS);
    queue->ring[(queue->first + index) % RING_SLOTS] = event;
    queue->count++;
    queue->bytes += size_of(event);
    event->references++;
}

void event_queue_append(struct event_queue *queue, struct stream_event *event)
{
    fill_slot(queue, queue->count, event);
    queue->end = event->end;
}

void event_queue_prepend(struct event_queue *queue, struct stream_event *event)
{
    queue->first = (queue->first + RING_SLOTS - 1) % RING_SLOTS;
    fill_slot(queue, 0, event);
    queue->begin = event->at;
}

static void release_slot(struct event_queue *queue, struct stream_event *event)
{
    queue->count--;
    queue->bytes -= size_of(event);
    stream_event_release(event);
}

void event_queue_drop_first(struct event_queue *queue)
{
    struct stream_event *event = event_queue_at(queue, 0);
    queue->begin = event->end;
    queue->first = (queue->first + 1) % RING_SLOTS;
    release_slot(queue, event);
}

void event_queue_drop_last(struct event_queue *queue)
{
    struct stream_event *event = event_queue_at(queue, queue->count - 1);
    queue->end = event->at;
    release_slot(queue, event);
}
