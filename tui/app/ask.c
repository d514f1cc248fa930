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

static struct client_call_options within(int64_t seconds)
{
    return (struct client_call_options){.deadline = client_now() + seconds * SECOND, .is_automatic = true};
}

/* The part of the answer that all calls have in common. */
static struct key_answer answer_to(const struct inquiry *inquiry, const struct client_reply *reply)
{
    struct key_answer answer = {.id = inquiry->id, .kind = inquiry->asked_for, .now = clock_monotonic()};
    if (!inquiry->asker->closed) collector_note_reply(inquiry->asker->collector, inquiry->rpc, reply);
    if (reply->error == NULL) return answer;

    answer.error = failure_words(reply->error);
    answer.code = reply->error->code;
    answer.is_refused = client_error_is_refusal(reply->error);
    answer.is_compacted = reply->error->known == API_ERROR_COMPACTED;
    return answer;
}

/* ---- Keys ---- */

static void on_keys(void *context, struct client_reply *reply)
{
    struct inquiry *inquiry = context;
    struct asker *asker = inquiry->asker;
    struct key_answer answer = answer_to(inquiry, reply);
    const Etcdserverpb__RangeResponse *response = (const void *)reply->response;
    if (response != NULL) {
        answer.kvs = response->kvs;
        answer.kv_count = response->n_kvs;
        answer.more = response->more;
        answer.count = response->count;
        answer.revision = response->header == NULL ? 0 : response->header->revision;
    }
    inquiry_free(inquiry);
    if (!asker->closed) asker->handler.on_answer(asker->handler.context, &answer);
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
    struct inquiry *inquiry = inquiry_new(asker, request);
    struct client_call_options options = within(ASK_KEYS_TIMEOUT_SECONDS);
    inquiry->rpc = CLIENT_RANGE;
    client_call(asker->client, inquiry->rpc, &range.base, &options, on_keys, inquiry);
}

static void on_lease(void *context, struct client_reply *reply)
{
    struct inquiry *inquiry = context;
    struct asker *asker = inquiry->asker;
    struct key_answer answer = answer_to(inquiry, reply);
    const Etcdserverpb__LeaseTimeToLiveResponse *response = (const void *)reply->response;
    if (response != NULL) {
        answer.lease = response->id;
        answer.left = response->ttl;
        answer.granted = response->grantedttl;
        answer.keys = response->keys;
        answer.key_count = response->n_keys;
    }
    inquiry_free(inquiry);
    if (!asker->closed) asker->handler.on_answer(asker->handler.context, &answer);
}

static void ask_lease(struct asker *asker, const struct key_request *request)
{
    Etcdserverpb__LeaseTimeToLiveRequest lease = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    struct inquiry *inquiry = inquiry_new(asker, request);
    struct client_call_options options = within(COLLECT_TIMEOUT_SECONDS);
    lease.id = request->lease;
    lease.keys = true;
    inquiry->rpc = CLIENT_LEASE_TIME_TO_LIVE;
    client_call(asker->client, inquiry->rpc, &lease.base, &options, on_lease, inquiry);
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

static void on_auth(void *context, struct client_reply *reply)
{
    struct inquiry *inquiry = context;
    struct asker *asker = inquiry->asker;
    struct key_answer answer = answer_to(inquiry, reply);
    struct buf name = inquiry->body;
    inquiry->body = (struct buf){0};
    answer.name = buf_bytes(&name);
    answer.message = reply->response;
    inquiry_free(inquiry);
    if (!asker->closed) asker->handler.on_answer(asker->handler.context, &answer);
    buf_deinit(&name);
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
    struct client_call_options options = within(COLLECT_TIMEOUT_SECONDS);
    inquiry->rpc = rows[request->kind].rpc;
    buf_append_bytes(&inquiry->body, request->key);
    user.name = role.role = (char *)(uintptr_t)buf_string(&inquiry->body);
    if (request->kind == KEY_REQUEST_AUTH)
        auth_status_ask(asker->client, options.deadline, on_auth, inquiry);
    else
        client_call(asker->client, inquiry->rpc, rows[request->kind].message, &options, on_auth, inquiry);
}

static void on_call(void *context, struct client_reply *reply)
{
    struct inquiry *inquiry = context;
    struct asker *asker = inquiry->asker;
    struct key_answer answer = answer_to(inquiry, reply);
    answer.member = inquiry->member;
    answer.message = reply->response;
    inquiry_free(inquiry);
    if (!asker->closed) asker->handler.on_answer(asker->handler.context, &answer);
}

static void ask_call(struct asker *asker, const struct key_request *request)
{
    const struct model_member *member = model_member_by_serial(asker->model, request->member);
    enum { LONG_CALL_SECONDS = 120 };
    if (member == NULL && request->member != 0) return;
    struct inquiry *inquiry = inquiry_new(asker, request);
    struct client_call_options options = within(member != NULL ? COLLECT_TIMEOUT_SECONDS : LONG_CALL_SECONDS);
    inquiry->member = request->member;
    options.endpoint = member != NULL ? member->endpoint : NULL;
    inquiry->rpc = (enum client_rpc)request->method;
    client_call(asker->client, inquiry->rpc, request->message, &options, on_call, inquiry);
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
