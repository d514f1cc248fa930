#include "tui/app/ask.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "client/auth_status.h"
#include "http/http1.h"
#include "tools/triage/collect/failure.h"

#include <assert.h>
#include <stdlib.h>

/* One request to the cluster. */
struct inquiry {
    struct asker *asker;
    uint64_t id;     /* id of the request */
    uint64_t member; /* the serial of the one that is asked */
    enum key_request_kind asked_for;
    enum client_rpc rpc;
    struct buf body; /* for users and roles: the name */
};

struct asker {
    struct client *client;
    struct model *model;
    struct collector *collector;
    struct ask_handler handler;
    size_t under_way;
    bool closed;
};

struct asker *asker_new(struct client *client, struct model *model, struct collector *collector,
                        const struct ask_handler *handler)
{
    struct asker *asker = mem_zalloc(1, sizeof(*asker));
    asker->client = client;
    asker->model = model;
    asker->collector = collector;
    asker->handler = *handler;
    return asker;
}

void asker_close(struct asker *asker)
{
    asker->closed = true;
}

void asker_free(struct asker *asker)
{
    if (asker == NULL) return;
    assert(asker->closed && asker->under_way == 0);
    free(asker);
}

static struct inquiry *inquiry_new(struct asker *asker, const struct key_request *request)
{
    struct inquiry *inquiry = mem_zalloc(1, sizeof(*inquiry));
    inquiry->asker = asker;
    inquiry->id = request->id;
    inquiry->asked_for = request->kind;
    asker->under_way++;
    return inquiry;
}

static void inquiry_free(struct inquiry *inquiry)
{
    inquiry->asker->under_way--;
    buf_deinit(&inquiry->body);
    free(inquiry);
}

/* Copies the fields of a Range or LeaseTimeToLive response into the answer. Other responses are passed on whole. */
static void unpack_response(struct key_answer *answer, const ProtobufCMessage *response)
{
    if (answer->kind >= KEY_REQUEST_CALL) {
        answer->message = response;
    } else if (answer->kind == KEY_REQUEST_LEASE) {
        const Etcdserverpb__LeaseTimeToLiveResponse *lease = (const void *)response;
        answer->lease = lease->id;
        answer->left = lease->ttl;
        answer->granted = lease->grantedttl;
        answer->keys = lease->keys;
        answer->key_count = lease->n_keys;
    } else {
        const Etcdserverpb__RangeResponse *range = (const void *)response;
        answer->kvs = range->kvs;
        answer->kv_count = range->n_kvs;
        answer->more = range->more;
        answer->count = range->count;
        answer->revision = range->header == NULL ? 0 : range->header->revision;
    }
}

static void on_reply(void *context, struct client_reply *reply)
{
    struct inquiry *inquiry = context;
    struct asker *asker = inquiry->asker;
    struct key_answer answer = {.id = inquiry->id,
                                .kind = inquiry->asked_for,
                                .now = clock_monotonic(),
                                .member = inquiry->member,
                                .name = buf_bytes(&inquiry->body)};
    if (!asker->closed) collector_note_reply(asker->collector, inquiry->rpc, reply);

    if (reply->response != NULL) unpack_response(&answer, reply->response);
    if (reply->error != NULL) {
        answer.error = failure_words(reply->error);
        answer.code = reply->error->code;
        answer.is_refused = client_error_is_refusal(reply->error);
        answer.is_compacted = reply->error->known == API_ERROR_COMPACTED;
    }

    if (!asker->closed) asker->handler.on_answer(asker->handler.context, &answer);
    inquiry_free(inquiry);
}

/* Starts the call at `endpoint`, or at any member if that is NULL. */
static void call(struct inquiry *inquiry, enum client_rpc rpc, const ProtobufCMessage *message,
                 int64_t timeout_seconds, const char *endpoint)
{
    const struct client_call_options options = {.deadline = client_now() + timeout_seconds * SECOND,
                                                .is_automatic = true,
                                                .endpoint = endpoint};
    inquiry->rpc = rpc;
    if (inquiry->asked_for == KEY_REQUEST_AUTH)
        auth_status_ask(inquiry->asker->client, options.deadline, on_reply, inquiry);
    else
        client_call(inquiry->asker->client, rpc, message, &options, on_reply, inquiry);
}

static void ask_range(struct asker *asker, const struct key_request *request)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(request->key);
    range.range_end = message_binary(request->range_end);
    range.limit = request->limit;
    range.revision = request->revision;
    range.keys_only = request->kind == KEY_REQUEST_LIST && !request->with_values;
    range.count_only = request->kind == KEY_REQUEST_COUNT;
    /* Without a leader, the member's own data is the best available. */
    range.serializable = asker->model->leader == 0;
    call(inquiry_new(asker, request), CLIENT_RANGE, &range.base, ASK_KEYS_TIMEOUT_SECONDS, NULL);
}

static void ask_lease(struct asker *asker, const struct key_request *request)
{
    Etcdserverpb__LeaseTimeToLiveRequest lease = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    lease.id = request->lease;
    lease.keys = true;
    call(inquiry_new(asker, request), CLIENT_LEASE_TIME_TO_LIVE, &lease.base, COLLECT_TIMEOUT_SECONDS, NULL);
}

static void on_page_done(struct http1_client_request *request, const struct error *error)
{
    struct inquiry *inquiry = http1_client_request_context(request);
    struct asker *asker = inquiry->asker;
    struct key_answer answer = {.id = inquiry->id, .kind = inquiry->asked_for, .now = clock_monotonic()};
    answer.page = http1_client_request_body(request);
    answer.error = error != NULL                                 ? error->text
                   : http1_client_request_status(request) != 200 ? "the page was not found"
                                                                 : NULL;
    if (!asker->closed) asker->handler.on_answer(asker->handler.context, &answer);
    inquiry_free(inquiry);
}

static void ask_page(struct asker *asker, const struct key_request *request)
{
    static const struct http1_client_handler handler = {.on_done = on_page_done};
    const struct model_member *member = model_member_by_serial(asker->model, request->member);
    if (member == NULL) return;
    struct inquiry *inquiry = inquiry_new(asker, request);
    const char *target = request->kind == KEY_REQUEST_RAFT ? "/debug/vars" : "/metrics";
    if (!collector_get(asker->collector, member, target, &handler, inquiry)) inquiry_free(inquiry);
}

static void ask_auth(struct asker *asker, const struct key_request *request)
{
    Etcdserverpb__AuthUserListRequest users = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    Etcdserverpb__AuthRoleListRequest roles = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    Etcdserverpb__AuthUserGetRequest user = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    Etcdserverpb__AuthRoleGetRequest role = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    const struct {
        enum client_rpc rpc;
        const ProtobufCMessage *message;
    } rows[] = {
        [KEY_REQUEST_AUTH] = {CLIENT_AUTH_STATUS, NULL},
        [KEY_REQUEST_USERS] = {CLIENT_USER_LIST, &users.base},
        [KEY_REQUEST_ROLES] = {CLIENT_ROLE_LIST, &roles.base},
        [KEY_REQUEST_USER] = {CLIENT_USER_GET, &user.base},
        [KEY_REQUEST_ROLE] = {CLIENT_ROLE_GET, &role.base},
    };
    struct inquiry *inquiry = inquiry_new(asker, request);
    buf_append_bytes(&inquiry->body, request->key);
    user.name = role.role = (char *)(uintptr_t)buf_string(&inquiry->body);
    call(inquiry, rows[request->kind].rpc, rows[request->kind].message, COLLECT_TIMEOUT_SECONDS, NULL);
}

static void ask_call(struct asker *asker, const struct key_request *request)
{
    const struct model_member *member = model_member_by_serial(asker->model, request->member);
    enum { LONG_CALL_SECONDS = 120 };
    if (member == NULL && request->member != 0) return;
    struct inquiry *inquiry = inquiry_new(asker, request);
    inquiry->member = request->member;
    call(inquiry, (enum client_rpc)request->method, request->message,
         member != NULL ? COLLECT_TIMEOUT_SECONDS : LONG_CALL_SECONDS,
         member != NULL ? member->endpoint : NULL);
}

void asker_ask(struct asker *asker, const struct key_request *request)
{
    if (request->kind == KEY_REQUEST_LEASE)
        ask_lease(asker, request);
    else if (request->kind == KEY_REQUEST_CALL)
        ask_call(asker, request);
    else if (request->kind == KEY_REQUEST_METRICS || request->kind == KEY_REQUEST_RAFT)
        ask_page(asker, request);
    else if (request->kind >= KEY_REQUEST_AUTH)
        ask_auth(asker, request);
    else
        ask_range(asker, request);
}
