/* Locks and elections based on keys, compatible with the "concurrency" package of etcd's client library. */
#include "client/recipe.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/response.h"
#include "api/txn.h"
#include "base/duration.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

enum { DEFAULT_TTL = 60 };

/* ---- small requests ---- */

/* Returns an error that was detected here, not by a server. It prints as its text only. */
static struct client_error *recipe_error(enum api_error known)
{
    struct client_error *error = client_error_from_text(api_error_text(known));
    error->code = api_error_code(known);
    return error;
}

static struct client_error *call(struct blocking_client *blocking, enum client_rpc rpc,
                                 const ProtobufCMessage *request, struct arena *arena, void *response)
{
    return blocking_call(blocking, rpc, request, NULL, arena, response);
}

static Etcdserverpb__RangeRequest get_request(struct bytes key)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(key);
    return request;
}

/* Finds the oldest key under `prefix`. */
static Etcdserverpb__RangeRequest oldest_request(struct bytes prefix, struct arena *arena)
{
    Etcdserverpb__RangeRequest request = get_request(prefix);
    request.range_end = message_binary(key_prefix_end(prefix, arena));
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    request.limit = 1;
    return request;
}

/* ---- sessions ---- */

struct recipe_session {
    struct blocking_client *blocking;
    struct blocking_inbox *inbox;
    int64_t lease, ttl;
};

struct client_error *recipe_session_new(struct blocking_client *blocking, int64_t ttl,
                                        struct recipe_session **result)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl <= 0 ? DEFAULT_TTL : ttl;
    struct arena *arena = arena_new();
    const Etcdserverpb__LeaseGrantResponse *response = NULL;
    struct client_error *error = call(blocking, CLIENT_LEASE_GRANT, &request.base, arena, &response);
    if (error == NULL) {
        struct recipe_session *session = (struct recipe_session *)mem_zalloc(1, sizeof(*session));
        session->blocking = blocking;
        session->lease = response->id;
        session->ttl = response->ttl;
        session->inbox = blocking_inbox_new(blocking);
        blocking_keep_alive(session->inbox, session->lease, session);
        *result = session;
    }
    arena_free(arena);
    return error;
}

void recipe_session_free(struct recipe_session *session)
{
    if (session == NULL) return;
    blocking_inbox_free(session->inbox);
    free(session);
}

/* Changes a key of the session. It gives up after the TTL, because the lease may then have taken the key away. */
static struct client_error *call_within_ttl(const struct recipe_session *session, enum client_rpc rpc,
                                            const ProtobufCMessage *request, struct arena *arena,
                                            void *response)
{
    const struct client_call_options options = {.deadline = client_deadline_after(session->ttl * SECOND)};
    return blocking_call(session->blocking, rpc, request, &options, arena, response);
}

/* ---- waiting for older keys ---- */

void recipe_hold_deinit(struct recipe_hold *hold)
{
    free(hold->name);
    buf_deinit(&hold->key);
    *hold = (struct recipe_hold){0};
}

static struct bytes prefix_of(const char *name, struct arena *arena)
{
    return bytes_from_string(arena_printf(arena, "%s/", name));
}

/* Watches the key from `revision` on until it is deleted. */
static struct client_error *wait_for_deletion(struct blocking_client *blocking, struct bytes key,
                                              int64_t revision)
{
    struct blocking_inbox *inbox = blocking_inbox_new(blocking);
    struct client_watch_options options = {.key = key,
                                           .start_revision = revision,
                                           .no_put = true,
                                           .waits_for_leader = true};
    struct client_error *error = NULL;
    bool gone = false;
    blocking_watch(inbox, &options, NULL);
    while (!gone && error == NULL) {
        struct blocking_event event;
        if (blocking_next(inbox, 0, &event) != BLOCKING_EVENT) {
            error = client_error_canceled();
            break;
        }
        if (event.kind == CLIENT_EVENT_END) {
            error = event.error != NULL ? client_error_copy(event.error)
                                        : client_error_from_text("lost watcher waiting for delete");
        } else {
            const Etcdserverpb__WatchResponse *response = (const Etcdserverpb__WatchResponse *)event.response;
            for (size_t i = 0; i < response->n_events; i++)
                gone = gone || response->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
        }
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    return error;
}

/* Waits until no key under the prefix has a create revision lower than `before`. */
static struct client_error *wait_for_older(struct blocking_client *blocking, struct bytes prefix,
                                           int64_t before)
{
    for (;;) {
        struct arena *arena = arena_new();
        Etcdserverpb__RangeRequest request = oldest_request(prefix, arena);
        request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND; /* newest of the older keys */
        request.max_create_revision = before - 1;
        const Etcdserverpb__RangeResponse *response = NULL;
        struct client_error *error = call(blocking, CLIENT_RANGE, &request.base, arena, &response);
        bool none = error == NULL && response->n_kvs == 0;
        if (error == NULL && !none)
            error = wait_for_deletion(blocking, message_bytes(response->kvs[0]->key),
                                      response_header(&response->base)->revision);
        arena_free(arena);
        if (error != NULL || none) return error;
    }
}

/* Creates the key NAME/LEASE with `value` unless it exists. Sets *first if it is the oldest key, and
 * *value_differs if it exists with another value. */
static struct client_error *register_key(struct recipe_session *session, struct bytes value,
                                         struct recipe_hold *hold, bool *first, bool *value_differs)
{
    struct arena *arena = arena_new();
    struct bytes key = buf_bytes(&hold->key);
    Etcdserverpb__RangeRequest oldest = oldest_request(prefix_of(hold->name, arena), arena);
    struct txn_builder txn = txn_builder_in(arena);
    txn_if_created_at(&txn, key, 0);
    txn_put(&txn, TXN_THEN, key, value, session->lease);
    txn_add(&txn, TXN_THEN, &oldest.base);
    txn_get(&txn, TXN_ELSE, key);
    txn_add(&txn, TXN_ELSE, &oldest.base);

    const Etcdserverpb__TxnResponse *response = NULL;
    struct client_error *error = call(session->blocking, CLIENT_TXN, &txn.request.base, arena, &response);
    if (error == NULL) {
        const Mvccpb__KeyValue *own = response->succeeded ? NULL : txn_first_kv(response, 0);
        const Mvccpb__KeyValue *owner = txn_first_kv(response, 1);
        hold->header_revision = response_header(&response->base)->revision;
        hold->revision = own == NULL ? hold->header_revision : own->create_revision;
        *first = owner == NULL || owner->create_revision == hold->revision;
        *value_differs = own != NULL && !bytes_equal(message_bytes(own->value), value);
    }
    arena_free(arena);
    return error;
}

static void set_hold_name(struct recipe_session *session, const char *name, struct recipe_hold *hold)
{
    recipe_hold_deinit(hold);
    hold->name = mem_strdup(name);
    hold->lease = session->lease;
    hold->ttl = session->ttl;
    /* Like etcd, print the lease ID as a signed number. */
    const char *sign = session->lease < 0 ? "-" : "";
    uint64_t magnitude = session->lease < 0 ? 0 - (uint64_t)session->lease : (uint64_t)session->lease;
    buf_printf(&hold->key, "%s/%s%" PRIx64, name, sign, magnitude);
}

/* After the wait, checks that our key still exists. */
static struct client_error *confirm(struct recipe_session *session, struct recipe_hold *hold)
{
    struct arena *arena = arena_new();
    Etcdserverpb__RangeRequest get = get_request(buf_bytes(&hold->key));
    const Etcdserverpb__RangeResponse *response = NULL;
    struct client_error *error = call(session->blocking, CLIENT_RANGE, &get.base, arena, &response);
    if (error == NULL && response->n_kvs == 0) error = recipe_error(API_ERROR_SESSION_EXPIRED);
    if (error == NULL) hold->header_revision = response_header(&response->base)->revision;
    arena_free(arena);
    return error;
}

static struct client_error *wait_for_turn(struct recipe_session *session, const struct recipe_hold *hold)
{
    struct arena *arena = arena_new();
    struct client_error *error =
        wait_for_older(session->blocking, prefix_of(hold->name, arena), hold->revision);
    arena_free(arena);
    return error;
}

struct client_error *recipe_lock(struct recipe_session *session, const char *name, struct recipe_hold *hold)
{
    bool first = false, differs = false;
    set_hold_name(session, name, hold);
    struct client_error *error = register_key(session, BYTES_EMPTY, hold, &first, &differs);
    if (error != NULL || first) return error;
    error = wait_for_turn(session, hold);
    if (error == NULL) error = confirm(session, hold);
    if (error != NULL) client_error_free(recipe_unlock(session, hold));
    return error;
}

struct client_error *recipe_unlock(struct recipe_session *session, struct recipe_hold *hold)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = message_binary(buf_bytes(&hold->key));
    struct arena *arena = arena_new();
    const Etcdserverpb__DeleteRangeResponse *response = NULL;
    blocking_hold_interrupts(session->blocking);
    struct client_error *error =
        call_within_ttl(session, CLIENT_DELETE_RANGE, &request.base, arena, &response);
    blocking_release_interrupts(session->blocking);
    hold->was_deleted = error == NULL && response->deleted == 0;
    arena_free(arena);
    return error;
}

/* ---- elections ---- */

/* Performs an operation only if our key has not been replaced since it was created. Sets *done
 * accordingly. */
static struct client_error *change_if_ours(struct recipe_session *session, const struct recipe_hold *hold,
                                           ProtobufCMessage *operation, bool *done)
{
    struct arena *arena = arena_new();
    struct txn_builder txn = txn_builder_in(arena);
    txn_if_created_at(&txn, buf_bytes(&hold->key), hold->revision);
    txn_add(&txn, TXN_THEN, operation);

    const Etcdserverpb__TxnResponse *response = NULL;
    struct client_error *error = call_within_ttl(session, CLIENT_TXN, &txn.request.base, arena, &response);
    *done = error == NULL && response->succeeded;
    arena_free(arena);
    return error;
}

struct client_error *recipe_proclaim(struct recipe_session *session, struct recipe_hold *hold,
                                     struct bytes value)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = message_binary(buf_bytes(&hold->key));
    put.value = message_binary(value);
    put.lease = session->lease;
    bool done = false;
    struct client_error *error = change_if_ours(session, hold, &put.base, &done);
    if (error == NULL && !done) error = recipe_error(API_ERROR_ELECTION_NOT_LEADER);
    return error;
}

struct client_error *recipe_resign(struct recipe_session *session, struct recipe_hold *hold)
{
    Etcdserverpb__DeleteRangeRequest delete = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    delete.key = message_binary(buf_bytes(&hold->key));
    bool done = false;
    blocking_hold_interrupts(session->blocking);
    struct client_error *error = change_if_ours(session, hold, &delete.base, &done);
    blocking_release_interrupts(session->blocking);
    return error;
}

struct client_error *recipe_campaign(struct recipe_session *session, const char *name, struct bytes value,
                                     struct recipe_hold *hold)
{
    bool first = false, differs = false;
    set_hold_name(session, name, hold);
    struct client_error *error = register_key(session, value, hold, &first, &differs);
    if (error != NULL) return error;
    if (differs) error = recipe_proclaim(session, hold, value);
    if (error == NULL && !first) error = wait_for_turn(session, hold);
    if (error != NULL) client_error_free(recipe_resign(session, hold));
    return error;
}

struct client_error *recipe_leader(struct blocking_client *blocking, const char *name, struct arena *arena,
                                   Etcdserverpb__RangeResponse **response)
{
    Etcdserverpb__RangeRequest request = oldest_request(prefix_of(name, arena), arena);
    struct client_error *error = call(blocking, CLIENT_RANGE, &request.base, arena, response);
    if (error == NULL && (*response)->n_kvs == 0) error = recipe_error(API_ERROR_ELECTION_NO_LEADER);
    return error;
}

/* ---- observing an election ---- */

struct observation {
    struct blocking_client *blocking;
    recipe_observe_fn *changed;
    void *context;
    bool stop;
};

/* Converts a key from a watch to the range response that etcdctl prints. */
static void report_leader(struct observation *observation, Etcdserverpb__ResponseHeader *header,
                          Mvccpb__KeyValue *kv)
{
    Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    response.header = header;
    response.n_kvs = 1;
    response.kvs = &kv;
    response.count = 1;
    observation->stop = !observation->changed(observation->context, &response);
}

/* Passes the responses of a watch to `react` until that returns true or the watch ends. */
static struct client_error *
follow(struct observation *observation, const struct client_watch_options *options,
       bool (*react)(struct observation *observation, void *context, Etcdserverpb__WatchResponse *response),
       void *context)
{
    struct blocking_inbox *inbox = blocking_inbox_new(observation->blocking);
    struct client_error *error = NULL;
    bool enough = false;
    blocking_watch(inbox, options, NULL);
    while (!enough && error == NULL) {
        struct blocking_event event;
        if (blocking_next(inbox, 0, &event) != BLOCKING_EVENT) {
            error = client_error_canceled();
            break;
        }
        if (event.kind == CLIENT_EVENT_END)
            error = event.error != NULL ? client_error_copy(event.error) : client_error_canceled();
        else
            enough = react(observation, context, (Etcdserverpb__WatchResponse *)event.response);
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    return error;
}

struct leader_key {
    struct buf key;
    int64_t revision; /* where a watch of the key must start */
};

/* A response may have several revisions, and each value is reported with its own. */
static void report_event(struct observation *observation, Etcdserverpb__ResponseHeader *header,
                         Mvccpb__KeyValue *kv)
{
    if (header != NULL) header->revision = kv->mod_revision;
    report_leader(observation, header, kv);
}

/* Without a leader: the first put under the prefix is the new leader. */
static bool on_first_put(struct observation *observation, void *context,
                         Etcdserverpb__WatchResponse *response)
{
    struct leader_key *leader = (struct leader_key *)context;
    for (size_t i = 0; i < response->n_events; i++) {
        Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (response->events[i]->type != MVCCPB__EVENT__EVENT_TYPE__PUT || kv == NULL) continue;
        buf_append_bytes(&leader->key, message_bytes(kv->key));
        leader->revision = kv->mod_revision + 1;
        report_event(observation, response->header, kv);
        return true;
    }
    return false;
}

/* With a leader: reports each new value, and returns true when the key is deleted. */
static bool on_leader_change(struct observation *observation, void *context,
                             Etcdserverpb__WatchResponse *response)
{
    (void)context;
    for (size_t i = 0; i < response->n_events; i++) {
        if (response->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) return true;
        if (response->events[i]->kv != NULL)
            report_event(observation, response->header, response->events[i]->kv);
        if (observation->stop) return true;
    }
    return false;
}

/* Follows one leader from its election to its end. */
static struct client_error *observe_leader(struct observation *observation, const char *name)
{
    struct arena *arena = arena_new();
    struct leader_key leader = {0};
    struct bytes prefix = prefix_of(name, arena);
    Etcdserverpb__RangeRequest request = oldest_request(prefix, arena);
    Etcdserverpb__RangeResponse *response = NULL;
    struct client_error *error = call(observation->blocking, CLIENT_RANGE, &request.base, arena, &response);
    if (error == NULL && response->n_kvs > 0) {
        buf_append_bytes(&leader.key, message_bytes(response->kvs[0]->key));
        leader.revision = response_header(&response->base)->revision + 1;
        observation->stop = !observation->changed(observation->context, response);
    } else if (error == NULL) {
        struct client_watch_options options = {.key = prefix,
                                               .range_end = key_prefix_end(prefix, arena),
                                               .start_revision =
                                                   response_header(&response->base)->revision + 1,
                                               .no_delete = true,
                                               .waits_for_leader = true};
        error = follow(observation, &options, on_first_put, &leader);
    }
    if (error == NULL && !observation->stop) {
        struct client_watch_options options = {.key = buf_bytes(&leader.key),
                                               .start_revision = leader.revision,
                                               .waits_for_leader = true};
        error = follow(observation, &options, on_leader_change, NULL);
    }
    buf_deinit(&leader.key);
    arena_free(arena);
    return error;
}

struct client_error *recipe_observe(struct blocking_client *blocking, const char *name,
                                    recipe_observe_fn *changed, void *context)
{
    struct observation observation = {.blocking = blocking, .changed = changed, .context = context};
    struct client_error *error = NULL;
    while (error == NULL && !observation.stop) error = observe_leader(&observation, name);
    return error;
}
