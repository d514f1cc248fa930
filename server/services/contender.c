#include "server/services/contender.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/txn.h"
#include "base/memory.h"
#include "server/services/service.h"
#include "server/services/turn_away.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { DEFAULT_TTL = 60 };

/* The contenders of one I/O loop. */
struct contenders {
    LIST_HEAD(, contender) all;
    bool is_stopping;
};

static struct contenders *contenders_of(struct loop *loop)
{
    static const char key;
    return loop_local(loop, &key, sizeof(struct contenders));
}

/* ---- life cycle ---- */

void contender_append_key(struct buf *out, struct bytes name, int64_t lease)
{
    buf_append_bytes(out, name);
    /* Like Go, print a negative number with a minus sign. */
    buf_printf(out, lease < 0 ? "/-%" PRIx64 : "/%" PRIx64, lease < 0 ? -(uint64_t)lease : (uint64_t)lease);
}

struct contender *contender_new(struct grpc_call *call, struct bytes name, int64_t lease)
{
    struct contender *contender = mem_zalloc(1, sizeof(*contender));
    struct buf prefix = {0};
    contender->call = call;
    contender->arena = grpc_call_arena(call);
    contender->lease = lease;
    buf_append_bytes(&prefix, name);
    buf_append_byte(&prefix, '/');
    contender->prefix = arena_copy(contender->arena, buf_bytes(&prefix));
    contender->prefix_end = key_prefix_end(contender->prefix, contender->arena);
    buf_deinit(&prefix);
    etcdserverpb__response_header__init(&contender->header);
    LIST_INSERT_HEAD(&contenders_of(grpc_call_loop(call))->all, contender, of_loop);
    grpc_call_set_context(call, contender);
    return contender;
}

void contender_on_writable(struct grpc_call *call)
{
    struct contender *contender = grpc_call_context(call);
    if (contender->inner != NULL) grpc_local_call_continue(contender->inner);
}

void contender_on_cancel(struct grpc_call *call)
{
    struct contender *contender = grpc_call_context(call);
    if (contender == NULL) return;
    contender_stop(contender);
    if (contender->lost != NULL) contender->lost(contender, true);
}

void contender_on_close(struct grpc_call *call)
{
    struct contender *contender = grpc_call_context(call);
    if (contender == NULL) return;
    contender->call = NULL;
    contender_stop(contender);
    LIST_REMOVE(contender, of_loop);
    buf_deinit(&contender->answer);
    grpc_call_set_context(call, NULL);
    free(contender);
}

/* ---- the client's call ---- */

void contender_fail(struct contender *contender, struct bytes text)
{
    enum api_error error = api_error_by_text(text);
    bool only_observes = service_method_of(contender->call)->id == API_METHOD_OBSERVE;
    /* If this member is unfit or stopping, pass that error on, so that the client retries at another member.
     * A waiter's key stays for that retry, as after a crash. */
    if (error == API_ERROR_UNFIT && only_observes)
        turn_away(contender->call);
    else if (error == API_ERROR_UNFIT || error == API_ERROR_STOPPED)
        service_refuse(contender->call, error);
    else if (api_error_is_of_rule(error))
        grpc_call_finish(contender->call, api_error_code(error), text);
    else if (contender->fails_silently)
        grpc_call_finish(contender->call, GRPC_OK, BYTES_EMPTY);
    else
        grpc_call_finish(contender->call, GRPC_UNKNOWN, text);
}

void contender_fail_with(struct contender *contender, enum api_error error)
{
    contender_fail(contender, bytes_from_string(api_error_text(error)));
}

void contender_reply(struct contender *contender, const ProtobufCMessage *response)
{
    grpc_call_reply(contender->call, message_blob(response));
}

void contender_send(struct contender *contender, const ProtobufCMessage *response)
{
    struct blob *message = message_blob(response);
    size_t waiting = grpc_call_send_blob(contender->call, message);
    if (waiting >= GRPC_SEND_HIGH && contender->inner != NULL) grpc_local_call_stop(contender->inner);
}

/* ---- local calls ---- */

static void release_inner(struct contender *contender)
{
    struct grpc_call *inner = contender->inner;
    contender->inner = NULL;
    if (inner != NULL) grpc_call_unref(inner);
}

void contender_stop(struct contender *contender)
{
    struct grpc_call *inner = contender->inner;
    contender->inner = NULL;
    if (inner == NULL) return;
    grpc_local_call_cancel(inner);
    grpc_call_unref(inner);
}

static void fail_waiting(struct contender *contender, struct bytes text)
{
    if (contender->lost != NULL) contender->lost(contender, false);
    contender_fail(contender, text);
}

/* Checks whether a watch response reports a canceled watch. If so, reports the failure and returns true. */
static bool watch_is_refused(struct contender *contender, const Etcdserverpb__WatchResponse *response)
{
    static const char lost[] = "lost watcher waiting for delete";
    if (!response->canceled) return false;
    struct bytes text =
        response->compact_revision != 0
            ? bytes_from_string(api_error_text(API_ERROR_COMPACTED))
            : bytes_from_string(*response->cancel_reason != '\0' ? response->cancel_reason : lost);
    contender_stop(contender);
    fail_waiting(contender, text);
    return true;
}

static void pass_response(struct contender *contender, struct bytes message)
{
    struct arena *arena = arena_new();
    const ProtobufCMessage *response = message_unpack(contender->response, message, arena, NULL);
    assert(response != NULL); /* the response comes from our own services */
    if (!contender->is_watch || !watch_is_refused(contender, (const void *)response))
        contender->next(contender, response);
    arena_free(arena);
}

static void on_inner_message(void *context, struct bytes message)
{
    struct contender *contender = context;
    if (contender->is_watch) {
        pass_response(contender, message);
    } else {
        buf_clear(&contender->answer);
        buf_append_bytes(&contender->answer, message);
    }
}

static void on_inner_finish(void *context, enum grpc_code code, struct bytes text)
{
    struct contender *contender = context;
    release_inner(contender);
    if (code == GRPC_UNAVAILABLE && contender->is_watch && api_error_by_text(text) == API_OK) {
        /* The member has ended the watch stream. The client must repeat its call, with a new login. */
        if (contender->lost != NULL) contender->lost(contender, false);
        grpc_call_finish(contender->call, code, text);
        return;
    }
    if (code != GRPC_OK || contender->is_watch) {
        fail_waiting(contender, text);
        return;
    }
    struct buf answer = contender->answer;
    contender->answer = (struct buf){0};
    pass_response(contender, buf_bytes(&answer));
    buf_deinit(&answer);
}

static const struct grpc_local_handler inner_handler = {
    .on_message = on_inner_message,
    .on_finish = on_inner_finish,
};

static void call_method(struct contender *contender, const char *path, struct bytes request,
                        const ProtobufCMessageDescriptor *response, contender_next *next)
{
    assert(contender->inner == NULL);
    contender->response = response;
    contender->next = next;
    contender->is_watch = response == &etcdserverpb__watch_response__descriptor;
    struct grpc_call *inner = grpc_local_call_for(contender->call, path, &inner_handler, contender);
    if (grpc_call_is_live(inner)) {
        contender->inner = grpc_call_ref(inner);
        bool is_watch = contender->is_watch;
        grpc_local_call_message(inner, request);
        if (!is_watch) grpc_local_call_half_close(inner);
    }
    grpc_call_unref(inner);
}

static void call_with(struct contender *contender, const char *path, const ProtobufCMessage *request,
                      const ProtobufCMessageDescriptor *response, contender_next *next)
{
    struct buf bytes = {0};
    message_pack(&bytes, request);
    call_method(contender, path, buf_bytes(&bytes), response, next);
    buf_deinit(&bytes);
}

void contender_range(struct contender *contender, const Etcdserverpb__RangeRequest *request,
                     contender_next *next)
{
    call_with(contender, "/etcdserverpb.KV/Range", &request->base, &etcdserverpb__range_response__descriptor,
              next);
}

void contender_txn(struct contender *contender, const Etcdserverpb__TxnRequest *request, contender_next *next)
{
    call_with(contender, "/etcdserverpb.KV/Txn", &request->base, &etcdserverpb__txn_response__descriptor,
              next);
}

void contender_delete(struct contender *contender, struct bytes key, contender_next *next)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = message_binary(key);
    call_with(contender, "/etcdserverpb.KV/DeleteRange", &request.base,
              &etcdserverpb__delete_range_response__descriptor, next);
}

void contender_watch(struct contender *contender, struct bytes key, struct bytes range_end, int64_t revision,
                     contender_next *next)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.key = message_binary(key);
    create.range_end = message_binary(range_end);
    create.start_revision = revision;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    call_with(contender, "/etcdserverpb.Watch/Watch", &request.base,
              &etcdserverpb__watch_response__descriptor, next);
}

/* ---- deleting the key ---- */

/* Appends a transaction that deletes the key, but only if it is still the one that this contender created. */
static void append_delete_own(struct buf *out, struct contender *contender, bool spares_oldest)
{
    struct txn_builder deletion = txn_builder_in(contender->arena);
    txn_if_created_at(&deletion, contender->key, contender->revision);
    txn_delete(&deletion, TXN_THEN, contender->key);

    struct txn_builder unless_oldest = txn_builder_in(contender->arena);
    Etcdserverpb__Compare *is_oldest =
        txn_if_created_at(&unless_oldest, contender->prefix, contender->revision - 1);
    is_oldest->result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    is_oldest->range_end = message_binary(contender->prefix_end);
    txn_add(&unless_oldest, TXN_ELSE, &deletion.request.base);
    message_pack(out, spares_oldest ? &unless_oldest.request.base : &deletion.request.base);
}

void contender_delete_own(struct contender *contender, contender_next *next)
{
    struct buf bytes = {0};
    append_delete_own(&bytes, contender, false);
    call_method(contender, "/etcdserverpb.KV/Txn", buf_bytes(&bytes), &etcdserverpb__txn_response__descriptor,
                next);
    buf_deinit(&bytes);
}

static void on_key_withdrawn(struct contender *contender, const void *response)
{
    (void)response;
    service_refuse(contender->call, API_ERROR_STOPPED);
}

static void leave(struct contender *contender)
{
    contender_stop(contender);
    contender->lost = NULL;
    contender_delete_own(contender, on_key_withdrawn);
}

void contenders_leave(struct loop *loop)
{
    struct contenders *contenders = contenders_of(loop);
    contenders->is_stopping = true;
    for (struct contender *contender = LIST_FIRST(&contenders->all), *next; contender != NULL;
         contender = next) {
        next = LIST_NEXT(contender, of_loop);
        if (contender->lost != NULL && grpc_call_is_live(contender->call)) leave(contender);
    }
}

void contender_delete_in_background(struct contender *contender)
{
    const struct service_context *context = grpc_call_server_context(contender->call);
    struct buf bytes = {0};
    append_delete_own(&bytes, contender,
                      metric_gauge_read(&engine_node_metrics(context->engine)->has_leader) == 0);
    struct grpc_call *behind =
        grpc_local_call_for(contender->call, "/etcdserverpb.KV/Txn", &grpc_local_ignore, NULL);
    grpc_local_call_message(behind, buf_bytes(&bytes));
    grpc_local_call_half_close(behind);
    grpc_call_unref(behind);
    buf_deinit(&bytes);
}

/* ---- queuing for a lock or an election ---- */

void contender_request_oldest(struct contender *contender, Etcdserverpb__RangeRequest *request)
{
    etcdserverpb__range_request__init(request);
    request->key = message_binary(contender->prefix);
    request->range_end = message_binary(contender->prefix_end);
    request->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    request->limit = 1;
}

static void set_key(struct contender *contender)
{
    struct buf key = {0};
    contender_append_key(&key, bytes_of(contender->prefix.data, contender->prefix.size - 1),
                         contender->lease);
    contender->key = arena_take_bytes(contender->arena, &key);
}

static void on_lease_granted(struct contender *contender, const void *response)
{
    contender->lease = ((const Etcdserverpb__LeaseGrantResponse *)response)->id;
    set_key(contender);
    contender->begun(contender, NULL);
}

void contender_begin(struct contender *contender, contender_next *next)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    contender->begun = next;
    if (contender->lease != 0) {
        set_key(contender);
        next(contender, NULL);
        return;
    }
    request.ttl = DEFAULT_TTL;
    call_with(contender, "/etcdserverpb.Lease/LeaseGrant", &request.base,
              &etcdserverpb__lease_grant_response__descriptor, on_lease_granted);
}

static void on_older_key_event(struct contender *contender, const void *response)
{
    const Etcdserverpb__WatchResponse *watch = response;
    for (size_t i = 0; i < watch->n_events; i++) {
        if (watch->events[i]->type != MVCCPB__EVENT__EVENT_TYPE__DELETE) continue;
        contender_stop(contender);
        contender_wait(contender);
        return;
    }
}

static void on_older_found(struct contender *contender, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    if (range->n_kvs == 0) {
        Etcdserverpb__RangeRequest own = ETCDSERVERPB__RANGE_REQUEST__INIT;
        own.key = message_binary(contender->key);
        contender_range(contender, &own, contender->won);
    } else if (contenders_of(grpc_call_loop(contender->call))->is_stopping) {
        leave(contender);
    } else {
        contender_watch(contender, message_bytes(range->kvs[0]->key), BYTES_EMPTY, range->header->revision,
                        on_older_key_event);
    }
}

/* Waits only for the newest of the older keys, so that each deletion wakes one waiter. */
void contender_wait(struct contender *contender)
{
    Etcdserverpb__RangeRequest request;
    contender_request_oldest(contender, &request);
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request.max_create_revision = contender->revision - 1;
    contender_range(contender, &request, on_older_found);
}
