#include "tui/data/last_deletion.h"

#include "api/message.h"
#include "api/time_message.h"
#include "base/container.h"

static void on_event(struct feed *feed, struct position at, const Mvccpb__Event *event, int64_t wall)
{
    struct last_deletion *last = CONTAINER(feed, struct last_deletion, feed);
    struct bytes key = message_bytes(event->kv->key);
    (void)wall;
    if (!filter_passes(last->filter, key)) return;

    last->has_others |= last->revision != 0 && !bytes_equal(key, buf_bytes(&last->key));
    buf_clear(&last->key);
    buf_append_bytes(&last->key, key);
    if (at.revision != last->revision) last->made = (struct time_period){0};
    last->revision = at.revision;
}

bool last_deletion_is_about(const struct last_deletion *last, struct bytes path, const char *filter)
{
    return last->feed.state != FEED_IDLE && bytes_equal(buf_bytes(&last->start), path) &&
           bytes_equal(buf_bytes(&last->filter_text), bytes_from_string(filter));
}

void last_deletion_search(struct last_deletion *last, const struct feed_source *source, struct bytes path,
                          const char *filter)
{
    static const struct feed_reader reader = {.on_event = on_event};
    if (last_deletion_is_about(last, path, filter)) return;

    last_deletion_clear(last);
    buf_append_bytes(&last->start, path);
    if (filter[0] != 0) key_request_prefix_end(path, &last->end);
    buf_append_string(&last->filter_text, filter);
    last->filter = filter_new(filter);
    last->feed = (struct feed){.key = buf_bytes(&last->start),
                               .range_end = buf_bytes(&last->end),
                               .reader = &reader,
                               .source = source,
                               .omits_previous = true,
                               .omits_puts = true};
    watch_feed_start(&last->feed, (struct position){1, 0});
}

void last_deletion_clear(struct last_deletion *last)
{
    watch_feed_stop(&last->feed);
    buf_deinit(&last->key);
    buf_deinit(&last->start);
    buf_deinit(&last->end);
    buf_deinit(&last->filter_text);
    filter_free(last->filter);
    *last = (struct last_deletion){.revision = 0};
}

bool last_deletion_next(struct last_deletion *last, struct key_request *request)
{
    if (last->awaits_time || last->timed_revision == last->revision) return false;
    last->awaits_time = true;
    last->timed_revision = last->revision;
    *request = key_request_times((uint64_t)last->revision, &last->times_request, &last->timed_revision, 1);
    return true;
}

void last_deletion_answer(struct last_deletion *last, const struct key_answer *answer)
{
    last->awaits_time = false;
    if (answer->message != NULL && answer->id == (uint64_t)last->revision)
        last->made = time_message_period((const void *)answer->message, 0);
}
