#include "shell/base/broadcast.h"

#include "api/response.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/thread.h"
#include "shell/base/members.h"

#include <inttypes.h>
#include <pthread.h>

struct call {
    struct blocking_client *client;
    enum client_rpc rpc;
    const ProtobufCMessage *request;
    struct client_call_options options;
    struct arena *arena;
    ProtobufCMessage *response;
    struct client_error *error;
    pthread_t thread;
    bool has_thread;
};

static void *make_call(void *context)
{
    struct call *call = context;
    call->error =
        blocking_call(call->client, call->rpc, call->request, &call->options, call->arena, &call->response);
    return NULL;
}

static void make_calls(struct broadcast *broadcast, struct call *calls, size_t count, int64_t timeout)
{
    for (size_t i = 0; i < count; i++) {
        calls[i].client = broadcast->client;
        calls[i].options.deadline = client_deadline_after(timeout);
        calls[i].arena = arena_new();
        calls[i].has_thread = thread_start(&calls[i].thread, "broadcast", make_call, &calls[i]) == 0;
        if (!calls[i].has_thread) make_call(&calls[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (calls[i].has_thread) pthread_join(calls[i].thread, NULL);
        arena_adopt(broadcast->arena, calls[i].arena);
    }
}

static bool has_answered(const struct broadcast *broadcast, uint64_t member)
{
    for (size_t i = 0; i < broadcast->count; i++)
        if (response_header(broadcast->responses[i])->member_id == member) return true;
    return false;
}

static bool has_failed(const struct broadcast *broadcast, const char *endpoint)
{
    for (size_t i = 0; i < broadcast->failure_count; i++)
        if (strcmp(url_without_scheme(broadcast->failures[i].endpoint), url_without_scheme(endpoint)) == 0)
            return true;
    return false;
}

/* Records a call's response or failure. `member` is the id that must have answered, or 0 for any. */
static void record_result(struct broadcast *broadcast, const struct call *call, uint64_t member)
{
    struct broadcast_failure failure = {.endpoint = call->options.endpoint, .code = GRPC_UNAVAILABLE};
    if (call->error != NULL) {
        failure.code = call->error->code;
        failure.text = client_error_take_text(call->error, broadcast->arena);
        ARRAY_ADD_IN(broadcast->arena, broadcast->failures, broadcast->failure_count, failure);
        return;
    }

    const Etcdserverpb__ResponseHeader *header = response_header(call->response);
    if (member != 0 && (header->member_id != member ||
                        header->cluster_id != response_header(&broadcast->members->base)->cluster_id)) {
        failure.text =
            arena_printf(broadcast->arena, "%s advertises this address, but another member answers there",
                         broadcast_member_name(broadcast, member, broadcast->arena));
        ARRAY_ADD_IN(broadcast->arena, broadcast->failures, broadcast->failure_count, failure);
    } else if (!has_answered(broadcast, header->member_id)) {
        size_t count = broadcast->count;
        ARRAY_ADD_IN(broadcast->arena, broadcast->responses, count, call->response);
        ARRAY_ADD_IN(broadcast->arena, broadcast->endpoints, broadcast->count, call->options.endpoint);
    }
}

static struct call call_of(const struct broadcast_options *options, const char *endpoint)
{
    return (struct call){.rpc = options->rpc,
                         .request = options->request,
                         .options = {.endpoint = endpoint, .fails_fast = true}};
}

static void ask_given(const struct broadcast_options *options, struct broadcast *broadcast)
{
    size_t count = blocking_endpoint_count(broadcast->client);
    struct call *calls = arena_alloc(broadcast->arena, (count + 1) * sizeof(*calls));
    for (size_t i = 0; i < count; i++) calls[i] = call_of(options, blocking_endpoint(broadcast->client, i));
    calls[count] = (struct call){.rpc = CLIENT_MEMBER_LIST, .request = EMPTY_REQUEST};
    make_calls(broadcast, calls, count + 1, options->timeout);
    for (size_t i = 0; i < count; i++) record_result(broadcast, &calls[i], 0);
    if (calls[count].error == NULL) {
        broadcast->members = (const void *)calls[count].response;
    } else if (broadcast->failure_count > 0 || options->only_given) {
        client_error_free(calls[count].error);
    } else {
        calls[count].options.endpoint = "the other members";
        record_result(broadcast, &calls[count], 0);
    }
}

static void ask_others(const struct broadcast_options *options, struct broadcast *broadcast)
{
    struct call *calls = arena_alloc(broadcast->arena, broadcast->members->n_members * sizeof(*calls));
    uint64_t *ids = arena_alloc(broadcast->arena, broadcast->members->n_members * sizeof(*ids));
    size_t count = 0;
    for (size_t i = 0; i < broadcast->members->n_members; i++) {
        const Etcdserverpb__Member *member = broadcast->members->members[i];
        if (member->n_clienturls == 0 || has_answered(broadcast, member->id) ||
            has_failed(broadcast, member->clienturls[0]))
            continue;
        ids[count] = member->id;
        calls[count++] = call_of(options, member->clienturls[0]);
    }
    make_calls(broadcast, calls, count, options->timeout);
    for (size_t i = 0; i < count; i++) record_result(broadcast, &calls[i], ids[i]);
}

struct broadcast broadcast_call(struct blocking_client *client, const struct broadcast_options *options,
                                struct arena *arena)
{
    struct broadcast broadcast = {.client = client, .arena = arena};
    ask_given(options, &broadcast);
    enum grpc_code code = broadcast.count == 0 ? broadcast.failures[0].code : GRPC_OK;
    bool is_futile = code == GRPC_PERMISSION_DENIED ||
                     (code == GRPC_UNIMPLEMENTED && !options->continues_if_unimplemented);
    if (broadcast.members != NULL && !options->only_given && !is_futile) ask_others(options, &broadcast);
    return broadcast;
}

const char *broadcast_explain(const struct broadcast_failure *failure, const char *too_old)
{
    if (failure->code == GRPC_PERMISSION_DENIED)
        return "etcdserver: permission denied: this needs the root role";
    return failure->code == GRPC_UNIMPLEMENTED ? too_old : failure->text;
}

const char *broadcast_member_name(const struct broadcast *broadcast, uint64_t id, struct arena *arena)
{
    const Etcdserverpb__Member *member = members_with_id(broadcast->members, id);
    return member != NULL && member->name[0] != 0 ? member->name : arena_printf(arena, "%" PRIx64, id);
}
