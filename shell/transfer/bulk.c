#include "shell/transfer/bulk.h"

#include "api/message.h"
#include "api/txn.h"
#include "base/array.h"
#include "base/duration.h"
#include "shell/base/shell.h"

#include <time.h>

#define PAUSE_FIRST (20 * MILLISECOND)
#define PAUSE_MAX   (500 * MILLISECOND)
/* How long a rate-limited call is retried. After a large response, the server refuses a client until its rate
 * allowance has made up for that response. */
#define WAIT_MAX (600 * SECOND)

enum { LOOKUPS_MAX = 128, LOOKUP_ATTEMPTS = 20 };

bool bulk_is_too_large(const struct client_error *error)
{
    if (error == NULL) return false;
    return error->known == API_ERROR_RANGE_TOO_LARGE || error->known == API_ERROR_TOO_MANY_OPS ||
           error->known == API_ERROR_REQUEST_TOO_LARGE ||
           (error->code == GRPC_RESOURCE_EXHAUSTED && strstr(error->message, "larger than max") != NULL);
}

bool bulk_is_uncertain(const struct client_error *error)
{
    return error != NULL && (error->code == GRPC_UNAVAILABLE || error->code == GRPC_DEADLINE_EXCEEDED);
}

bool bulk_pause(struct bulk_client bulk, int64_t nanoseconds)
{
    int64_t end = client_now() + nanoseconds;
    while (client_now() < end && !blocking_is_interrupted(bulk.client))
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_FIRST}, NULL);
    return !blocking_is_interrupted(bulk.client);
}

struct error *bulk_error(struct client_error *error)
{
    return client_error_convert(error, bulk_is_uncertain(error) ? ERROR_UNAVAILABLE : ERROR_OTHER);
}

/* ---- Calls ---- */

/* Appends one response of the stream to the whole response. */
static void add_part(Etcdserverpb__RangeResponse *whole, const Etcdserverpb__RangeResponse *part,
                     struct arena *arena)
{
    for (size_t i = 0; i < part->n_kvs; i++)
        ARRAY_ADD_IN(arena, whole->kvs, whole->n_kvs,
                     (Mvccpb__KeyValue *)message_copy(&part->kvs[i]->base, arena));
    if (part->header != NULL)
        whole->header = (Etcdserverpb__ResponseHeader *)message_copy(&part->header->base, arena);
    whole->more = part->more;
    whole->count = part->count;
}

struct client_error *bulk_stream(struct bulk_client bulk, const Etcdserverpb__RangeRequest *request,
                                 struct arena *arena, Etcdserverpb__RangeResponse **response)
{
    const struct client_call_options options = {.deadline = client_deadline_after(bulk.timeout)};
    *response = (Etcdserverpb__RangeResponse *)message_new(&etcdserverpb__range_response__descriptor, arena);
    struct blocking_inbox *inbox = blocking_inbox_new(bulk.client);
    struct client_error *error = NULL;

    blocking_stream(inbox, CLIENT_RANGE_STREAM, &request->base, &options, NULL);
    for (bool more = true; more;) {
        struct blocking_event event;
        if (blocking_next(inbox, 0, &event) == BLOCKING_INTERRUPTED) {
            error = client_error_canceled();
            break;
        }
        more = event.kind == CLIENT_EVENT_MESSAGE;
        const Etcdserverpb__RangeStreamResponse *part =
            (const Etcdserverpb__RangeStreamResponse *)event.response;
        if (more && part->range_response != NULL) add_part(*response, part->range_response, arena);
        if (!more) {
            error = event.error;
            event.error = NULL;
        }
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    return error;
}

struct client_error *bulk_call(struct bulk_client bulk, enum client_rpc rpc, const ProtobufCMessage *request,
                               struct arena *arena, void *response)
{
    int64_t end = client_now() + WAIT_MAX;
    for (int64_t pause = PAUSE_FIRST;; pause = 2 * pause < PAUSE_MAX ? 2 * pause : PAUSE_MAX) {
        const struct client_call_options options = {.deadline = client_deadline_after(bulk.timeout)};
        struct client_error *error =
            rpc == CLIENT_RANGE_STREAM
                ? bulk_stream(bulk, (const Etcdserverpb__RangeRequest *)request, arena, response)
                : blocking_call(bulk.client, rpc, request, &options, arena, response);
        if (bulk.shell != NULL) shell_note_denial(bulk.shell, rpc, request, error);

        bool waits = client_error_is(error, API_ERROR_RATE_LIMITED) ||
                     client_error_is(error, API_ERROR_TOO_MANY_REQUESTS);
        if (!waits || client_now() > end) return error;
        client_error_free(error);
        if (!bulk_pause(bulk, pause)) return client_error_canceled();
    }
}

struct client_error *bulk_range(struct bulk_client bulk, Etcdserverpb__RangeRequest *request,
                                struct arena *arena, Etcdserverpb__RangeResponse **response)
{
    struct client_error *error = bulk_call(bulk, CLIENT_RANGE, &request->base, arena, response);
    while (bulk_is_too_large(error) && request->limit > 1) {
        client_error_free(error);
        request->limit /= 2;
        error = bulk_call(bulk, CLIENT_RANGE, &request->base, arena, response);
    }
    if (!client_error_is(error, API_ERROR_RANGE_TOO_LARGE)) return error;
    /* A single value exceeds the limit on a response's size. Use RangeStream, which has no such limit. */
    client_error_free(error);
    return bulk_call(bulk, CLIENT_RANGE_STREAM, &request->base, arena, response);
}

/* ---- Looking up a list of keys in batches ---- */

/* Reads the keys in one call. found[i] stays NULL if keys[i] does not exist. */
static struct client_error *read_keys(struct bulk_client bulk, const struct bytes *keys, size_t count,
                                      int64_t revision, struct arena *arena, const Mvccpb__KeyValue **found)
{
    struct txn_builder txn = txn_builder_in(arena);
    for (size_t i = 0; i < count; i++) txn_get(&txn, TXN_THEN, keys[i])->revision = revision;
    if (count == 1) {
        Etcdserverpb__RangeResponse *range;
        struct client_error *error = bulk_range(bulk, txn.request.success[0]->request_range, arena, &range);
        if (error == NULL && range->n_kvs > 0) found[0] = range->kvs[0];
        return error;
    }

    const Etcdserverpb__TxnResponse *response;
    struct client_error *error = bulk_call(bulk, CLIENT_TXN, &txn.request.base, arena, &response);
    for (size_t i = 0; error == NULL && i < count; i++) found[i] = txn_first_kv(response, i);
    return error;
}

struct client_error *bulk_look_up(struct bulk_client bulk, const struct bytes *keys, size_t count,
                                  int64_t revision, bulk_found_fn *found, void *context)
{
    struct arena *arena = arena_new();
    struct client_error *error = NULL;
    size_t most = LOOKUPS_MAX;
    int attempts = 0;

    for (size_t at = 0; at < count && error == NULL;) {
        size_t size = count - at < most ? count - at : most;
        const Mvccpb__KeyValue *kvs[LOOKUPS_MAX] = {NULL};
        arena_reset(arena);
        error = read_keys(bulk, keys + at, size, revision, arena, kvs);
        bool shrinks = bulk_is_too_large(error) && size > 1;
        /* Retry with a smaller batch if it was too large. Also retry if the member was unavailable, which the
         * client library does not do, because it cannot know that this transaction is read-only. */
        if (shrinks || (error != NULL && error->code == GRPC_UNAVAILABLE && ++attempts < LOOKUP_ATTEMPTS)) {
            client_error_free(error);
            if (shrinks) most = size / 2;
            error = shrinks || bulk_pause(bulk, attempts * PAUSE_FIRST) ? NULL : client_error_canceled();
            continue;
        }
        for (size_t i = 0; i < size && error == NULL; i++) {
            const struct record record = kvs[i] != NULL ? record_of(kvs[i]) : (struct record){0};
            found(context, at + i, kvs[i] != NULL ? &record : NULL);
        }
        at += size;
        attempts = 0;
    }
    arena_free(arena);
    return error;
}
