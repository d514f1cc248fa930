#include "server/services/contest.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/txn.h"
#include "base/memory.h"
#include "server/services/service.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { DEFAULT_TTL = 60 };

/* Of one loop. */
struct contests {
    LIST_HEAD(, contest) all;
    bool is_stopping;
};

static struct contests *contests_of(struct loop *loop)
{
    static const char key;
    return loop_local(loop, &key, sizeof(struct contests));
}

/* ---- life cycle ---- */

void contest_append_key(struct buf *out, struct bytes name, int64_t lease)
{
    buf_append_bytes(out, name);
    /* Like Go, print a negative number with a minus sign. */
    buf_printf(out, lease < 0 ? "/-%" PRIx64 : "/%" PRIx64, lease < 0 ? -(uint64_t)lease : (uint64_t)lease);
}

struct contest *contest_new(struct grpc_call *call, struct bytes name, int64_t lease)
{
    struct contest *contest = mem_zalloc(1, sizeof(*contest));
    struct buf prefix = {0};
    contest->call = call;
    contest->arena = grpc_call_arena(call);
    contest->lease = lease;
    buf_append_bytes(&prefix, name);
    buf_append_byte(&prefix, '/');
    contest->prefix = arena_copy(contest->arena, buf_bytes(&prefix));
    contest->prefix_end = key_prefix_end(contest->prefix, contest->arena);
    buf_deinit(&prefix);
    etcdserverpb__response_header__init(&contest->header);
    LIST_INSERT_HEAD(&contests_of(grpc_call_loop(call))->all, contest, of_loop);
    grpc_call_set_context(call, contest);
    return contest;
}

void contest_on_writable(struct grpc_call *call)
{
    struct contest *contest = grpc_call_context(call);
    if (contest->inner != NULL) grpc_local_call_continue(contest->inner);
}

void contest_on_cancel(struct grpc_call *call)
{
    struct contest *contest = grpc_call_context(call);
    if (contest == NULL) return;
    contest_stop(contest);
    if (contest->lost != NULL) contest->lost(contest, true);
}

void contest_on_close(struct grpc_call *call)
{
    struct contest *contest = grpc_call_context(call);
    if (contest == NULL) return;
    contest->call = NULL;
    contest_stop(contest);
    LIST_REMOVE(contest, of_loop);
    buf_deinit(&contest->answer);
    grpc_call_set_context(call, NULL);
    free(contest);
}

/* ---- the client's call ---- */

void contest_fail(struct contest *contest, struct bytes text)
{
    enum api_error error = api_error_by_text(text);
    /* Another member can go on with it. A waiter's key stays for that, as after a crash. */
    if (error == API_ERROR_UNFIT || error == API_ERROR_STOPPED)
        service_refuse(contest->call, error);
    else if (api_error_is_of_rule(error))
        grpc_call_finish(contest->call, api_error_code(error), text);
    else if (contest->fails_silently)
        grpc_call_finish(contest->call, GRPC_OK, BYTES_EMPTY);
    else
        grpc_call_finish(contest->call, GRPC_UNKNOWN, text);
}

void contest_fail_with(struct contest *contest, enum api_error error)
{
    contest_fail(contest, bytes_from_string(api_error_text(error)));
}

void contest_reply(struct contest *contest, const ProtobufCMessage *response)
{
    grpc_call_reply(contest->call, message_blob(response));
}

void contest_send(struct contest *contest, const ProtobufCMessage *response)
{
    struct blob *message = message_blob(response);
    size_t waiting = grpc_call_send_blob(contest->call, message);
    if (waiting >= GRPC_SEND_HIGH && contest->inner != NULL) grpc_local_call_stop(contest->inner);
}

/* ---- local calls ---- */

static void release_inner(struct contest *contest)
{
    struct grpc_call *inner = contest->inner;
    contest->inner = NULL;
    if (inner != NULL) grpc_call_unref(inner);
}

void contest_stop(struct contest *contest)
{
    struct grpc_call *inner = contest->inner;
    contest->inner = NULL;
    if (inner == NULL) return;
    grpc_local_call_cancel(inner);
    grpc_call_unref(inner);
}

static void fail_waiting(struct contest *contest, struct bytes text)
{
    if (contest->lost != NULL) contest->lost(contest, false);
    contest_fail(contest, text);
}

/* Checks whether a watch response reports a canceled watch. If so, reports the failure and returns true. */
static bool watch_is_refused(struct contest *contest, const Etcdserverpb__WatchResponse *response)
{
    static const char lost[] = "lost watcher waiting for delete";
    if (!response->canceled) return false;
    struct bytes text =
        response->compact_revision != 0
            ? bytes_from_string(api_error_text(API_ERROR_COMPACTED))
            : bytes_from_string(*response->cancel_reason != '\0' ? response->cancel_reason : lost);
    contest_stop(contest);
    fail_waiting(contest, text);
    return true;
}

static void pass_response(struct contest *contest, struct bytes message)
{
    struct arena *arena = arena_new();
    const ProtobufCMessage *response = message_unpack(contest->response, message, arena, NULL);
    assert(response != NULL); /* it comes from our own services */
    if (!contest->is_watch || !watch_is_refused(contest, (const void *)response))
        contest->next(contest, response);
    arena_free(arena);
}

static void on_inner_message(void *context, struct bytes message)
{
    struct contest *contest = context;
    if (contest->is_watch) {
        pass_response(contest, message);
    } else {
        buf_clear(&contest->answer);
        buf_append_bytes(&contest->answer, message);
    }
}

static void on_inner_finish(void *context, enum grpc_code code, struct bytes text)
{
    struct contest *contest = context;
    release_inner(contest);
    if (code != GRPC_OK || contest->is_watch) {
        fail_waiting(contest, text);
        return;
    }
    struct buf answer = contest->answer;
    contest->answer = (struct buf){0};
    pass_response(contest, buf_bytes(&answer));
    buf_deinit(&answer);
}

static const struct grpc_local_handler inner_handler = {
    .on_message = on_inner_message,
    .on_finish = on_inner_finish,
};

static void call_method(struct contest *contest, const char *path, struct bytes request,
                        const ProtobufCMessageDescriptor *response, contest_next *next)
{
    assert(contest->inner == NULL);
    contest->response = response;
    contest->next = next;
    contest->is_watch = response == &etcdserverpb__watch_response__descriptor;
    struct grpc_call *inner = grpc_local_call_for(contest->call, path, &inner_handler, contest);
    if (grpc_call_is_live(inner)) {
        contest->inner = grpc_call_ref(inner);
        bool is_watch = contest->is_watch;
        grpc_local_call_message(inner, request);
        if (!is_watch) grpc_local_call_half_close(inner);
    }
    grpc_call_unref(inner);
}

static void call_with(struct contest *contest, const char *path, const ProtobufCMessage *request,
                      const ProtobufCMessageDescriptor *response, contest_next *next)
{
    struct buf bytes = {0};
    message_pack(&bytes, request);
    call_method(contest, path, buf_bytes(&bytes), response, next);
    buf_deinit(&bytes);
}

void contest_range(struct contest *contest, const Etcdserverpb__RangeRequest *request, contest_next *next)
{
    call_with(contest, "/etcdserverpb.KV/Range", &request->base, &etcdserverpb__range_response__descriptor,
              next);
}

void contest_txn(struct contest *contest, const Etcdserverpb__TxnRequest *request, contest_next *next)
{
    call_with(contest, "/etcdserverpb.KV/Txn", &request->base, &etcdserverpb__txn_response__descriptor, next);
}

void contest_delete(struct contest *contest, struct bytes key, contest_next *next)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = message_binary(key);
    call_with(contest, "/etcdserverpb.KV/DeleteRange", &request.base,
              &etcdserverpb__delete_range_response__descriptor, next);
}

void contest_watch(struct contest *contest, struct bytes key, struct bytes range_end, int64_t revision,
                   contest_next *next)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.key = message_binary(key);
    create.range_end = message_binary(range_end);
    create.start_revision = revision;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    call_with(contest, "/etcdserverpb.Watch/Watch", &request.base, &etcdserverpb__watch_response__descriptor,
              next);
}

/* ---- deleting the key ---- */

/* Appends a transaction that deletes the key, but only if it is still the one that this contest created. */
static void append_delete_own(struct buf *out, struct contest *contest, bool spares_oldest)
{
    struct txn_builder deletion = txn_builder_in(contest->arena);
    txn_if_created_at(&deletion, contest->key, contest->revision);
    txn_delete(&deletion, TXN_THEN, contest->key);

    struct txn_builder unless_oldest = txn_builder_in(contest->arena);
    Etcdserverpb__Compare *is_oldest =
        txn_if_created_at(&unless_oldest, contest->prefix, contest->revision - 1);
    is_oldest->result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    is_oldest->range_end = message_binary(contest->prefix_end);
    txn_add(&unless_oldest, TXN_ELSE, &deletion.request.base);
    message_pack(out, spares_oldest ? &unless_oldest.request.base : &deletion.request.base);
}

void contest_delete_own(struct contest *contest, contest_next *next)
{
    struct buf bytes = {0};
    append_delete_own(&bytes, contest, false);
    call_method(contest, "/etcdserverpb.KV/Txn", buf_bytes(&bytes), &etcdserverpb__txn_response__descriptor,
                next);
    buf_deinit(&bytes);
}

static void has_left(struct contest *contest, const void *response)
{
    (void)response;
    service_refuse(contest->call, API_ERROR_STOPPED);
}

static void leave(struct contest *contest)
{
    contest_stop(contest);
    contest->lost = NULL;
    contest_delete_own(contest, has_left);
}

void contests_leave(struct loop *loop)
{
    struct contests *contests = contests_of(loop);
    contests->is_stopping = true;
    for (struct contest *contest = LIST_FIRST(&contests->all), *next; contest != NULL; contest = next) {
        next = LIST_NEXT(contest, of_loop);
        if (contest->lost != NULL && grpc_call_is_live(contest->call)) leave(contest);
    }
}

void contest_delete_behind(struct contest *contest)
{
    const struct service_context *context = grpc_call_server_context(contest->call);
    struct buf bytes = {0};
    append_delete_own(&bytes, contest,
                      metric_gauge_read(&engine_node_metrics(context->engine)->has_leader) == 0);
    struct grpc_call *behind =
        grpc_local_call_for(contest->call, "/etcdserverpb.KV/Txn", &grpc_local_ignore, NULL);
    grpc_local_call_message(behind, buf_bytes(&bytes));
    grpc_local_call_half_close(behind);
    grpc_call_unref(behind);
    buf_deinit(&bytes);
}

/* ---- the recipe ---- */

void contest_oldest(struct contest *contest, Etcdserverpb__RangeRequest *request)
{
    etcdserverpb__range_request__init(request);
    request->key = message_binary(contest->prefix);
    request->range_end = message_binary(contest->prefix_end);
    request->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    request->limit = 1;
}

static void set_key(struct contest *contest)
{
    struct buf key = {0};
    contest_append_key(&key, bytes_of(contest->prefix.data, contest->prefix.size - 1), contest->lease);
    contest->key = arena_take_bytes(contest->arena, &key);
}

static void granted(struct contest *contest, const void *response)
{
    contest->lease = ((const Etcdserverpb__LeaseGrantResponse *)response)->id;
    set_key(contest);
    contest->begun(contest, NULL);
}

void contest_begin(struct contest *contest, contest_next *next)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    contest->begun = next;
    if (contest->lease != 0) {
        set_key(contest);
        next(contest, NULL);
        return;
    }
    request.ttl = DEFAULT_TTL;
    call_with(contest, "/etcdserverpb.Lease/LeaseGrant", &request.base,
              &etcdserverpb__lease_grant_response__descriptor, granted);
}

static void watched(struct contest *contest, const void *response)
{
    const Etcdserverpb__WatchResponse *watch = response;
    for (size_t i = 0; i < watch->n_events; i++) {
        if (watch->events[i]->type != MVCCPB__EVENT__EVENT_TYPE__DELETE) continue;
        contest_stop(contest);
        contest_wait(contest);
        return;
    }
}

static void on_older_found(struct contest *contest, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    if (range->n_kvs == 0) {
        Etcdserverpb__RangeRequest own = ETCDSERVERPB__RANGE_REQUEST__INIT;
        own.key = message_binary(contest->key);
        contest_range(contest, &own, contest->won);
    } else if (contests_of(grpc_call_loop(contest->call))->is_stopping) {
        leave(contest);
    } else {
        contest_watch(contest, message_bytes(range->kvs[0]->key), BYTES_EMPTY, range->header->revision,
                      watched);
    }
}

/* Waits only for the newest of the older keys, so that each deletion wakes one waiter. */
void contest_wait(struct contest *contest)
{
    Etcdserverpb__RangeRequest request;
    contest_oldest(contest, &request);
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request.max_create_revision = contest->revision - 1;
    contest_range(contest, &request, on_older_found);
}
