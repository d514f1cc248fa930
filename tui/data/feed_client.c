#include "tui/data/feed_client.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"
#include "client/times.h"

#include <stdlib.h>

/* Handling events may take EVENT_TIME_BUDGET out of each PERIOD. The remaining time is for the keyboard and the screen. */
#define EVENT_TIME_BUDGET (8 * MILLISECOND)
#define PERIOD            (25 * MILLISECOND)
/* The delay before a broken watch is opened again. */
#define RETRY_DELAY     (500 * MILLISECOND)
#define REQUEST_TIMEOUT (5 * SECOND)
/* A feed that is catching up counts as unconfirmed after this long without a response. */
#define SILENCE_TIMEOUT (10 * SECOND)

/* After this many watches in a row report an older revision than the feed has seen, the cluster is assumed to have
 * been restored. A single such watch may only mean that its member lags. */
enum { LAGGING_WATCHES_MAX = 6 };

/* Each lane has a client of its own, because the flow-control window and the limit for a message are its settings. */
enum lane {
    LANE_WHOLE,
    LANE_NARROW, /* little is sent in vain when the watch is stopped */
    LANE_CAPPED, /* likewise, and a large message is refused by its header */
    LANE_COUNT
};

/* A watch from the present may begin with a batch of revisions, which on etcd 3.5 covers 100 ms. With large values, that
 * would use up the budget of many seconds. So a sample tries again, and takes a large message only if it gets no other. */
enum { CAPPED_MESSAGE_BYTES = 256 << 10, CAPPED_TRIES = 4 };

/* The watch of one feed. After the feed is dropped, this lives on until the client has released the watch. */
struct subscription {
    struct feed_client *feeds;
    struct feed *feed;          /* NULL once the feed has been dropped */
    struct client_watch *watch; /* NULL while waiting to start the next watch */
    bool asks_for_start;        /* a request of `inquiry` is in flight, to find the start revision */
    struct times_inquiry inquiry;
    bool is_canceled;   /* the server has canceled the watch */
    int64_t compacted;  /* the compact revision, if a compaction canceled the watch */
    unsigned lags;      /* watches in a row that were given up because the member was behind the feed */
    enum lane lane;     /* of the present watch */
    unsigned oversized; /* messages that the capped lane has refused */
    struct loop_timer retry, silence;
    LIST_ENTRY(subscription) all;
};

struct feed_client {
    struct loop *loop;
    const struct client_options *options;
    feed_denial_fn *explain;
    struct client *clients[LANE_COUNT]; /* each is NULL until a watch may need it */
    LIST_HEAD(, subscription) all;
    void (*on_change)(void *context);
    void *context;
    struct loop_timer period;
    int64_t spent;        /* time spent on events in the current period */
    bool is_reconnecting; /* the client is being replaced */
};

static enum lane lane_of(const struct feed *feed, unsigned oversized)
{
    if (!feed->is_sample) return LANE_WHOLE;
    return feed->next.revision == 0 && oversized < CAPPED_TRIES ? LANE_CAPPED : LANE_NARROW;
}

static void subscription_free(struct subscription *subscription)
{
    loop_timer_clear(subscription->feeds->loop, &subscription->retry);
    loop_timer_clear(subscription->feeds->loop, &subscription->silence);
    times_inquiry_deinit(&subscription->inquiry);
    LIST_REMOVE(subscription, all);
    free(subscription);
}

static void start_after(struct subscription *subscription, int64_t pause)
{
    loop_timer_set(subscription->feeds->loop, &subscription->retry, clock_monotonic() + pause);
}

/* ---- Limiting the time spent on events ---- */

static void on_period(struct loop *loop, struct loop_timer *timer)
{
    struct feed_client *feeds = CONTAINER(timer, struct feed_client, period);
    struct subscription *subscription;
    (void)loop;
    feeds->spent = 0;
    LIST_FOREACH (subscription, &feeds->all, all)
        if (subscription->watch != NULL) client_watch_resume(subscription->watch);
}

static void charge_budget(struct subscription *subscription, int64_t began)
{
    struct feed_client *feeds = subscription->feeds;
    int64_t now = clock_monotonic();
    feeds->spent += now - began;
    if (!loop_timer_is_set(&feeds->period)) loop_timer_set(feeds->loop, &feeds->period, now + PERIOD);
    if (feeds->spent >= EVENT_TIME_BUDGET) client_watch_pause(subscription->watch);
}

/* ---- Watching ---- */

static bool is_transient(const struct subscription *subscription, const struct client_error *error)
{
    if (error == NULL || subscription->feeds->is_reconnecting) return true;
    if (error->local && subscription->lags > 0) return true;
    return !subscription->is_canceled && (error->code == GRPC_UNAVAILABLE || error->code == GRPC_INTERNAL);
}

static void end_denied(const struct feed_client *feeds, struct feed *feed)
{
    struct arena *arena = arena_new();
    const char *hint = feeds->explain(feeds->context, feed, arena);
    watch_feed_end(feed, FEED_REFUSED,
                   hint != NULL ? arena_printf(arena, "permission denied: %s", hint)
                                : api_error_text(API_ERROR_PERMISSION_DENIED));
    arena_free(arena);
}

/* A sample that has no event yet may as well begin later. */
static void retry_oversized(struct subscription *subscription)
{
    struct feed *feed = subscription->feed;
    if (feed->sent.revision == 0) feed->next = (struct position){0, 0};
    subscription->oversized++;
    feed->state = FEED_OPENING;
    start_after(subscription, 0);
}

/* Handles the end of a watch: schedules a new one, or ends the feed if the error is permanent. */
static void handle_end(struct subscription *subscription, const struct client_error *error)
{
    struct feed *feed = subscription->feed;
    if (subscription->compacted > feed->next.revision) {
        start_after(subscription, 0);
        watch_feed_skip(feed, subscription->compacted);
    } else if (subscription->lags == LAGGING_WATCHES_MAX) {
        watch_feed_end(feed, FEED_REWOUND, "the revision has gone back, as after a restore");
    } else if (subscription->lane == LANE_CAPPED && error != NULL && error->code == GRPC_RESOURCE_EXHAUSTED) {
        retry_oversized(subscription);
    } else if (is_transient(subscription, error)) {
        start_after(subscription, RETRY_DELAY);
        watch_feed_break(feed);
    } else if (client_error_is(error, API_ERROR_PERMISSION_DENIED)) {
        end_denied(subscription->feeds, feed);
    } else {
        watch_feed_end(feed, client_error_is_refusal(error) ? FEED_REFUSED : FEED_ENDED,
                       error->known != API_OK ? api_error_text(error->known) : error->message);
    }
}

static void on_event(void *context, struct client_event *event)
{
    struct subscription *subscription = context;
    struct feed_client *feeds = subscription->feeds;
    const Etcdserverpb__WatchResponse *response = (const void *)event->response;
    if (event->kind == CLIENT_EVENT_END) subscription->watch = NULL;
    if (subscription->feed == NULL) {
        if (subscription->watch == NULL) subscription_free(subscription);
        return;
    }

    if (event->kind == CLIENT_EVENT_END) {
        handle_end(subscription, event->error);
    } else if (response->canceled) {
        subscription->is_canceled = true;
        subscription->compacted = response->compact_revision;
    } else if (response->created && response->header != NULL &&
               response->header->revision < subscription->feed->seen) {
        subscription->lags++;
        client_watch_cancel(subscription->watch);
    } else {
        int64_t began = clock_monotonic();
        subscription->lags = 0;
        loop_timer_set(feeds->loop, &subscription->silence, began + SILENCE_TIMEOUT);
        watch_feed_handle_response(subscription->feed, response, clock_wall());
        charge_budget(subscription, began);
    }
    feeds->on_change(feeds->context);
}

static void on_silence(struct loop *loop, struct loop_timer *timer)
{
    struct subscription *subscription = CONTAINER(timer, struct subscription, silence);
    (void)loop;
    if (subscription->feed == NULL || subscription->feed->state != FEED_CATCHING_UP) return;
    subscription->feed->state = FEED_UNCONFIRMED;
    subscription->feeds->on_change(subscription->feeds->context);
}

/* Ends a feed whose start time matches no exact revision. The reason must fit on one line, so it only
 * suggests revisions to start from. */
static void end_without_start(struct feed *feed, const struct time_answer *answer)
{
    struct buf why = {0};
    buf_append_string(&why, "no revision is known for that time: use --rev");
    if (answer->lower.revision != 0 && answer->upper.revision != 0)
        buf_printf(&why, "=%lld or --rev=%lld", (long long)answer->lower.revision + 1,
                   (long long)answer->upper.revision + 1);
    watch_feed_end(feed, FEED_ENDED, buf_string(&why));
    buf_deinit(&why);
}

static client_reply_fn on_start_revision;

/* Sends the next request of the search for the start revision. Returns false if the search needs no more. */
static bool ask_for_start(struct subscription *subscription)
{
    struct times_call call;
    if (!times_inquiry_next(&subscription->inquiry, &call)) return false;
    subscription->asks_for_start = true;
    client_call(subscription->feeds->clients[subscription->lane], call.rpc, call.request, &call.options,
                on_start_revision, subscription);
    return true;
}

static void on_start_revision(void *context, struct client_reply *reply)
{
    struct subscription *subscription = context;
    struct feed *feed = subscription->feed;
    subscription->asks_for_start = false;
    if (feed == NULL) {
        subscription_free(subscription);
        return;
    }

    times_inquiry_handle_response(&subscription->inquiry, reply->response, reply->error);
    if (!subscription->feeds->is_reconnecting && ask_for_start(subscription)) return;

    const struct time_answer answer = subscription->inquiry.answer;
    int64_t revision = time_answer_is_exact(&answer) ? answer.lower.revision : 0;
    if (revision != 0) {
        feed->start_time = 0;
        feed->next.revision = revision + 1;
    }
    if (revision != 0 || subscription->feeds->is_reconnecting)
        start_after(subscription, 0);
    else
        end_without_start(feed, &answer);
    subscription->feeds->on_change(subscription->feeds->context);
}

static void on_retry(struct loop *loop, struct loop_timer *timer)
{
    struct subscription *subscription = CONTAINER(timer, struct subscription, retry);
    const struct feed *feed = subscription->feed;
    subscription->lane = lane_of(feed, subscription->oversized);
    struct client *client = subscription->feeds->clients[subscription->lane];
    (void)loop;
    if (feed->start_time != 0) {
        times_inquiry_deinit(&subscription->inquiry);
        subscription->inquiry =
            times_inquiry_start((struct moment){.time = feed->start_time}, 0, REQUEST_TIMEOUT);
        for (size_t i = 0; i < client_endpoint_count(client); i++)
            times_inquiry_add_endpoint(&subscription->inquiry, client_endpoint(client, i));
        ask_for_start(subscription);
        return;
    }

    const struct client_watch_options options = {.key = feed->key,
                                                 .range_end = feed->range_end,
                                                 .start_revision = feed->next.revision,
                                                 .prev_kv = !feed->omits_previous,
                                                 .no_put = feed->omits_puts,
                                                 .fragment = true,
                                                 .created_notify = true,
                                                 .ends_with_stream = true,
                                                 .waits_for_leader = true,
                                                 .keeps_fragments = true,
                                                 .reports_catch_up = !feed->omits_puts};
    subscription->is_canceled = false;
    subscription->compacted = 0;
    subscription->watch = client_watch_start(client, &options, on_event, subscription);
}

static struct error *open_client(const struct feed_client *feeds, enum lane lane, const struct route *route,
                                 struct client **client)
{
    struct client_options options = *feeds->options;
    options.endpoints = route->endpoints;
    options.endpoint_count = route->serving;
    if (lane != LANE_WHOLE) options.stream_window = FEED_SAMPLE_WINDOW;
    if (lane == LANE_CAPPED) options.max_receive_bytes = CAPPED_MESSAGE_BYTES;
    return client_new(feeds->loop, &options, client);
}

/* Replaces the whole client, because a watch stays on its connection even if the member hangs or is cut off. */
static void reroute(struct feed_client *feeds, enum lane lane, const struct route *route)
{
    struct client *client;
    if (feeds->clients[lane] == NULL || route->refusal != NULL) return;
    struct error *error = open_client(feeds, lane, route, &client);
    /* If the certificate files are gone, keep the old client, which has read them. */
    if (error != NULL) {
        error_free(error);
        client_set_endpoints(feeds->clients[lane], route->endpoints, route->serving);
        return;
    }
    feeds->is_reconnecting = true;
    client_free(feeds->clients[lane]);
    feeds->is_reconnecting = false;
    feeds->clients[lane] = client;
}

void feed_client_set_route(struct feed_client *feeds, const struct route *route)
{
    for (enum lane lane = 0; lane < LANE_COUNT; lane++) reroute(feeds, lane, route);
}

void feed_client_add(struct feed_client *feeds, struct feed *feed, const struct route *route)
{
    /* A feed in the capped lane may have to go on in the narrow one. */
    for (enum lane lane = feed->is_sample ? LANE_NARROW : LANE_WHOLE; lane <= lane_of(feed, 0); lane++) {
        if (feeds->clients[lane] != NULL) continue;
        struct error *error = route->refusal != NULL ? error_new(ERROR_INVALID, "%s", route->refusal)
                                                     : open_client(feeds, lane, route, &feeds->clients[lane]);
        if (error != NULL) {
            watch_feed_end(feed, FEED_ENDED, error->text);
            error_free(error);
            return;
        }
    }

    struct subscription *subscription = mem_zalloc(1, sizeof(*subscription));
    subscription->feeds = feeds;
    subscription->feed = feed;
    subscription->retry.run = on_retry;
    subscription->silence.run = on_silence;
    feed->watch = subscription;
    LIST_INSERT_HEAD(&feeds->all, subscription, all);
    start_after(subscription, 0);
}

void feed_client_drop(struct feed *feed)
{
    struct subscription *subscription = feed->watch;
    feed->watch = NULL;
    subscription->feed = NULL;
    if (subscription->watch != NULL)
        client_watch_cancel(subscription->watch);
    else if (!subscription->asks_for_start)
        subscription_free(subscription);
}

struct feed_client *feed_client_new(struct loop *loop, const struct client_options *options,
                                    feed_denial_fn *explain, void (*on_change)(void *context), void *context)
{
    struct feed_client *feeds = mem_zalloc(1, sizeof(*feeds));
    feeds->loop = loop;
    feeds->options = options;
    feeds->explain = explain;
    feeds->on_change = on_change;
    feeds->context = context;
    feeds->period.run = on_period;
    LIST_INIT(&feeds->all);
    return feeds;
}

void feed_client_free(struct feed_client *feeds)
{
    if (feeds == NULL) return;
    loop_timer_clear(feeds->loop, &feeds->period);
    for (struct subscription *subscription = LIST_FIRST(&feeds->all), *next; subscription != NULL;
         subscription = next) {
        next = LIST_NEXT(subscription, all);
        if (subscription->feed != NULL) feed_client_drop(subscription->feed);
    }
    for (enum lane lane = 0; lane < LANE_COUNT; lane++) client_free(feeds->clients[lane]);
    free(feeds);
}
