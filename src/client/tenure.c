#include "client/tenure.h"

#include "api/message.h"
#include "api/response.h"
#include "base/duration.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    ROUNDS_PER_TTL = 10,
    RENEWALS_MAX = 2 * ROUNDS_PER_TTL, /* each call ends within one TTL */
    /* This fraction of the TTL is left unused, for clocks that run at different rates and for a busy host. */
    SAFETY_DIVISOR = 20,
};

#define GRACE_MAX SECOND

struct tenure {
    struct blocking_client *blocking;
    struct blocking_inbox *inbox;
    const struct recipe_hold *hold;
    enum tenure_state state;
    int64_t ttl; /* in nanoseconds */
    /* The lease cannot expire before this time. While starting, this is what the first renewal would prove. */
    int64_t expiry;
    int64_t next_round;            /* of calls */
    struct blocking_source *watch; /* NULL after it has ended */
    /* When each open renewal was sent; 0: unused. The address of its element is the tag of a renewal. */
    int64_t sent[RENEWALS_MAX];
};

static bool is_over(const struct tenure *tenure)
{
    return tenure->state != TENURE_STARTING && tenure->state != TENURE_HELD;
}

/* ---- calls ---- */

static void watch_key(struct tenure *tenure, int64_t seen_revision)
{
    const struct client_watch_options options = {.key = buf_bytes(&tenure->hold->key),
                                                 .start_revision = seen_revision + 1,
                                                 .no_put = true,
                                                 .waits_for_leader = true};
    tenure->watch = blocking_watch(tenure->inbox, &options, NULL);
}

static void reconnect(void *context, struct client *client)
{
    (void)context;
    client_connect_now(client);
}

static void send_round(struct tenure *tenure)
{
    int64_t now = client_now();
    const struct client_call_options options = {.deadline = now + tenure->ttl, .require_leader = true};
    tenure->next_round = now + tenure->ttl / ROUNDS_PER_TTL;
    /* The client's own pauses between attempts to connect soon outlast a lease. */
    blocking_run(tenure->blocking, reconnect, NULL);

    size_t slot = 0;
    while (slot < RENEWALS_MAX && tenure->sent[slot] != 0) slot++;
    if (slot == RENEWALS_MAX) return;
    tenure->sent[slot] = now;
    blocking_post_renewal(tenure->inbox, tenure->hold->lease, &options, &tenure->sent[slot]);
    if (tenure->state == TENURE_STARTING) return; /* the key was read a moment ago */

    Etcdserverpb__RangeRequest read = ETCDSERVERPB__RANGE_REQUEST__INIT;
    read.key = message_binary(buf_bytes(&tenure->hold->key));
    read.keys_only = true;
    blocking_post(tenure->inbox, CLIENT_RANGE, &read.base, &options, NULL);
}

/* ---- answers ---- */

static void on_renewal(struct tenure *tenure, const struct blocking_event *event)
{
    int64_t *sent = event->tag;
    if (event->kind == CLIENT_EVENT_END) {
        *sent = 0;
        if (event->error != NULL && event->error->code == GRPC_NOT_FOUND) tenure->state = TENURE_LEASE_ENDED;
        return;
    }

    if (*sent + tenure->ttl > tenure->expiry) tenure->expiry = *sent + tenure->ttl;
    /* After a slow answer, there is too little time left to begin any work. */
    if (tenure->expiry - client_now() > tenure->ttl / 2) tenure->state = TENURE_HELD;
}

static void on_watch(struct tenure *tenure, const struct blocking_event *event)
{
    if (event->kind == CLIENT_EVENT_END)
        tenure->watch = NULL;
    else if (((const Etcdserverpb__WatchResponse *)event->response)->n_events > 0)
        tenure->state = TENURE_KEY_DELETED;
}

static void on_read(struct tenure *tenure, const struct blocking_event *event)
{
    if (event->kind == CLIENT_EVENT_END) return;
    const Etcdserverpb__RangeResponse *range = (const Etcdserverpb__RangeResponse *)event->response;
    if (range->n_kvs == 0 || range->kvs[0]->create_revision != tenure->hold->revision)
        tenure->state = TENURE_KEY_DELETED;
    else if (tenure->watch == NULL)
        watch_key(tenure, response_header(event->response)->revision);
}

/* ---- public functions ---- */

struct tenure *tenure_new(struct blocking_client *blocking, const struct recipe_hold *hold)
{
    struct tenure *tenure = mem_zalloc(1, sizeof(*tenure));
    *tenure = (struct tenure){.blocking = blocking,
                              .inbox = blocking_inbox_new(blocking),
                              .hold = hold,
                              .ttl = hold->ttl * SECOND,
                              .expiry = client_now() + hold->ttl * SECOND};
    send_round(tenure);
    watch_key(tenure, hold->header_revision);
    return tenure;
}

void tenure_free(struct tenure *tenure)
{
    blocking_inbox_free(tenure->inbox);
    free(tenure);
}

enum tenure_state tenure_update(struct tenure *tenure, bool waits)
{
    struct blocking_event event;
    for (int64_t until = waits ? tenure_next_update(tenure) : client_now();
         !is_over(tenure) && blocking_next(tenure->inbox, until, &event) == BLOCKING_EVENT;
         until = client_now()) {
        if (event.tag != NULL)
            on_renewal(tenure, &event);
        else if (event.source == tenure->watch)
            on_watch(tenure, &event);
        else
            on_read(tenure, &event);
        blocking_event_deinit(&event);
    }

    if (!is_over(tenure) && client_now() >= tenure_deadline(tenure)) tenure->state = TENURE_UNCONFIRMED;
    if (!is_over(tenure) && client_now() >= tenure->next_round) send_round(tenure);
    return tenure->state;
}

int64_t tenure_next_update(const struct tenure *tenure)
{
    bool ends_first = !is_over(tenure) && tenure_deadline(tenure) < tenure->next_round;
    return ends_first ? tenure_deadline(tenure) : tenure->next_round;
}

int tenure_descriptor(const struct tenure *tenure)
{
    return blocking_inbox_descriptor(tenure->inbox);
}

int64_t tenure_deadline(const struct tenure *tenure)
{
    return tenure->expiry - tenure->ttl / SAFETY_DIVISOR - tenure_grace(tenure);
}

int64_t tenure_grace(const struct tenure *tenure)
{
    int64_t round = tenure->ttl / ROUNDS_PER_TTL;
    return round < GRACE_MAX ? round : GRACE_MAX;
}
