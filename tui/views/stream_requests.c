/* Asks the cluster for details that a watch event lacks: who made the change, when, and whether the key's
 * lease has ended. It also asks whether a filter is a prefix of keys. */
#include "tui/views/stream_internal.h"

#include "accounting/summary.h"
#include "api/keys.h"
#include "api/time_message.h"

enum { TIMES_REQUEST_ID = 1 << 30, PROBE_REQUEST_ID };

static struct stream_view *view_of(struct view *view)
{
    return (struct stream_view *)view;
}

void stream_view_find_authors(struct stream_view *own)
{
    void *responses[MODEL_MEMBERS_MAX];
    size_t count = member_poll_responses(&own->authors, responses);
    Cetcdpb__AuthorsRequest *asked = &own->authors_request;
    cetcdpb__authors_request__init(asked);
    asked->revisions = own->revisions;

    for (const struct stream_table *table = own->tables; table < own->tables + own->table_count; table++) {
        struct stream_event *event;
        for (size_t row = 0; (event = stream_window_visible(&table->stream->window, row)) != NULL; row++) {
            struct buf author = {0};
            if (event->kind == STREAM_GAP) continue;
            /* Overwrite any earlier author, because the members respond one by one, and a later response may
             * know more. */
            if (summary_write_author(&author, (void *)responses, count, event->at.revision)) {
                buf_deinit(&event->author);
                event->author = author;
            }
            if (asked->n_revisions < STREAM_REVISIONS_PER_REQUEST)
                own->revisions[asked->n_revisions++] = event->at.revision;
        }
    }
}

static void collect_untimed(struct stream_view *own, const struct event_queue *events, size_t from,
                            size_t count)
{
    for (size_t i = from;
         i < from + count && i < events->count && own->timed_count < STREAM_REVISIONS_PER_REQUEST; i++) {
        struct stream_event *event = event_queue_at(events, i);
        if (event->is_timed) continue;
        event->is_timed = true;
        event->references++;
        own->timed_revisions[own->timed_count] = event->after.mod_revision;
        own->timed[own->timed_count++] = event;
    }
}

/* Requests the missing timestamps of the visible events, and of the recent events in case the stream is saved. */
static bool ask_for_times(struct stream_view *own, struct key_request *request)
{
    if (own->timed_count > 0) return false;
    for (size_t i = 0; i < own->streams->count; i++) {
        const struct stream *stream = own->streams->items[i];
        collect_untimed(own, &stream->window.events, stream->window.top, stream->window.height);
        if (stream->feed.state == FEED_LIVE) collect_untimed(own, &stream->recent, 0, stream->recent.count);
    }
    *request =
        key_request_times(TIMES_REQUEST_ID, &own->times_request, own->timed_revisions, own->timed_count);
    return own->timed_count > 0;
}

/* Stores the fetched times, and releases the events. `response` is NULL after a failure, as with upstream etcd. */
static void store_times(struct stream_view *own, const Cetcdpb__RevisionTimesResponse *response)
{
    for (size_t i = 0; i < own->timed_count; i++) {
        if (response != NULL) own->timed[i]->after.made = time_message_period(response, i);
        stream_event_release(own->timed[i]);
    }
    own->timed_count = 0;
}

/* Whether filtering the selected stream cannot show the changes under this prefix: the stream is a sample, or it
 * watches other keys and has no match. */
static bool misses_prefix(const struct view *view, struct bytes prefix)
{
    const struct stream *stream = stream_view_stream(view);
    if (stream == NULL) return false;
    bool is_watched = key_in_range(prefix, buf_bytes(&stream->key), buf_bytes(&stream->range_end));
    return stream_shows_sample(stream) || (!is_watched && stream->window.events.count == 0);
}

/* Once a filter is entered, asks whether any key begins with it, if the stream would miss such keys. */
static bool probe_filter(struct stream_view *own, struct key_request *request)
{
    if (!own->is_filter_new || !app_may_ask(own->view.app, &own->view)) return false;
    own->is_filter_new = false;
    if (!misses_prefix(&own->view, bytes_from_string(own->view.filter))) return false;

    buf_clear(&own->probed_prefix);
    buf_clear(&own->probed_end);
    buf_append_string(&own->probed_prefix, own->view.filter);
    key_request_prefix_end(buf_bytes(&own->probed_prefix), &own->probed_end);
    *request = (struct key_request){PROBE_REQUEST_ID, KEY_REQUEST_COUNT, buf_bytes(&own->probed_prefix),
                                    .range_end = buf_bytes(&own->probed_end)};
    return true;
}

/* Replaces a filter that is a prefix of keys with a stream of that prefix, unless the user has gone on meanwhile. */
static void follow_probed_prefix(struct stream_view *own, const struct key_answer *answer)
{
    struct app *app = own->view.app;
    struct bytes prefix = buf_bytes(&own->probed_prefix);
    bool is_current =
        app_may_ask(app, &own->view) && bytes_equal(prefix, bytes_from_string(own->view.filter));
    if (answer->error != NULL || answer->count == 0 || !is_current) return;
    if (!misses_prefix(&own->view, prefix)) return;
    view_set_filter(&own->view, "");
    app_message(app, MODEL_NOTE, "following all changes under %s", buf_string(&own->probed_prefix));
    stream_view_follow(&own->view, prefix, buf_bytes(&own->probed_end));
}

bool stream_view_next_request(struct view *view, struct key_request *request)
{
    const struct stream_list *streams = view_of(view)->streams;
    enum { LEASES_ASKED_MAX = 32 };
    for (size_t i = 0; i < streams->count && view_of(view)->leases_asked < LEASES_ASKED_MAX; i++) {
        int64_t lease = stream_next_lease(streams->items[i]);
        if (lease == 0) continue;
        view_of(view)->leases_asked++;
        *request = (struct key_request){.kind = KEY_REQUEST_LEASE, .lease = lease};
        return true;
    }
    if (probe_filter(view_of(view), request) || ask_for_times(view_of(view), request)) return true;
    const Cetcdpb__AuthorsRequest *asked = &view_of(view)->authors_request;
    return asked->n_revisions > 0 &&
           member_poll_next(&view_of(view)->authors, API_METHOD_AUTHORS, &asked->base, request);
}

void stream_view_answer(struct view *view, const struct key_answer *answer)
{
    const struct stream_list *streams = view_of(view)->streams;
    if (answer->kind == KEY_REQUEST_LEASE)
        view_of(view)->leases_asked--;
    else if (answer->kind == KEY_REQUEST_COUNT)
        follow_probed_prefix(view_of(view), answer);
    else if (answer->id == TIMES_REQUEST_ID)
        store_times(view_of(view), (const void *)answer->message);
    else
        member_poll_answer(&view_of(view)->authors, answer);
    if (answer->kind != KEY_REQUEST_LEASE || answer->error != NULL) return;
    for (size_t i = 0; i < streams->count; i++)
        stream_set_lease_state(streams->items[i], answer->lease, answer->left < 0);
}

void stream_view_drop_requests(struct stream_view *own)
{
    member_poll_clear(&own->authors);
    store_times(own, NULL);
    buf_deinit(&own->probed_prefix);
    buf_deinit(&own->probed_end);
}
