#include "tui/app/requester.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "client/access_query.h"
#include "client/auth_status.h"
#include "http/http1.h"
#include "tools/triage/collect/failure.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* A request that has been sent and not answered yet. */
struct pending {
    struct requester *requester;
    uint64_t id;     /* id of the request */
    uint64_t member; /* for KEY_REQUEST_CALL: the serial of the member that was asked */
    enum key_request_kind kind;
    enum client_rpc rpc;
    int64_t sent_at;
    struct buf name;                  /* the user or role that the request is about */
    Etcdserverpb__RangeRequest range; /* if that is the request; `key` and `range_end` hold its keys */
    struct buf key, range_end;
    bool may_lack_leases;     /* the request is a keys-only range, whose response may omit the leases */
    bool is_for_leases;       /* the request repeats a keys-only range, to get the leases */
    struct key_answer listed; /* the answer to the first range, without its keys */
};

struct requester {
    struct client *client;
    struct model *model;
    struct collector *collector;
    struct requester_handler handler;
    size_t pending_count;
    bool closed;
};

struct requester *requester_new(struct client *client, struct model *model, struct collector *collector,
                                const struct requester_handler *handler)
{
    struct requester *requester = mem_zalloc(1, sizeof(*requester));
    requester->client = client;
    requester->model = model;
    requester->collector = collector;
    requester->handler = *handler;
    return requester;
}

void requester_close(struct requester *requester)
{
    requester->closed = true;
}

void requester_free(struct requester *requester)
{
    if (requester == NULL) return;
    assert(requester->closed && requester->pending_count == 0);
    free(requester);
}

static struct pending *pending_new(struct requester *requester, const struct key_request *request)
{
    struct pending *pending = mem_zalloc(1, sizeof(*pending));
    pending->requester = requester;
    pending->id = request->id;
    pending->kind = request->kind;
    requester->pending_count++;
    return pending;
}

static void pending_free(struct pending *pending)
{
    pending->requester->pending_count--;
    buf_deinit(&pending->name);
    buf_deinit(&pending->key);
    buf_deinit(&pending->range_end);
    free(pending);
}

/* Passes the answer to the handler, and frees the request. */
static void deliver(struct pending *pending, struct key_answer answer)
{
    const struct requester *requester = pending->requester;
    answer.id = pending->id;
    answer.kind = pending->kind;
    answer.now = clock_monotonic();

    const struct requester_handler *handler = &requester->handler;
    bool is_offered = !requester->closed && answer.is_compacted && pending->range.revision != 0;
    bool is_taken = is_offered && handler->on_compacted(handler->context, &pending->range, &answer);
    if (!requester->closed && !is_taken) handler->on_answer(handler->context, &answer);
    pending_free(pending);
}

/* Copies the fields of a Range or LeaseTimeToLive response into the answer. Other responses are passed on whole. */
static void unpack_response(struct key_answer *answer, enum key_request_kind kind,
                            const ProtobufCMessage *response)
{
    if (kind >= KEY_REQUEST_CALL) {
        answer->message = response;
    } else if (kind == KEY_REQUEST_LEASE) {
        const Etcdserverpb__LeaseTimeToLiveResponse *lease = (const void *)response;
        answer->lease = lease->id;
        answer->left = lease->ttl;
        answer->granted = lease->grantedttl;
        answer->term = lease->header == NULL ? 0 : lease->header->raft_term;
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

static bool ask_for_leases(struct pending *pending, const struct key_answer *answer);

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(message_bytes((*(Mvccpb__KeyValue *const *)a)->key),
                         message_bytes((*(Mvccpb__KeyValue *const *)b)->key));
}

/* Delivers the keys of the repeated range, which now have their leases, as the answer to the original
 * request. */
static void deliver_with_leases(struct pending *pending, const struct key_answer *answer)
{
    Mvccpb__KeyValue **sorted = mem_zalloc(answer->kv_count + 1, sizeof(Mvccpb__KeyValue *));
    for (size_t i = 0; i < answer->kv_count; i++) sorted[i] = answer->kvs[i];
    qsort(sorted, answer->kv_count, sizeof(Mvccpb__KeyValue *), compare_keys);

    pending->listed.kvs = sorted;
    pending->listed.kv_count = answer->kv_count;
    deliver(pending, pending->listed);
    free(sorted);
}

static void on_reply(void *context, struct client_reply *reply)
{
    struct pending *pending = context;
    struct requester *requester = pending->requester;
    struct key_answer answer = {.member = pending->member, .name = buf_bytes(&pending->name)};
    answer.took = client_now() - pending->sent_at;
    if (!requester->closed) collector_note_reply(requester->collector, pending->rpc, reply);

    if (reply->response != NULL) unpack_response(&answer, pending->kind, reply->response);
    if (reply->error != NULL) {
        answer.error = failure_words(reply->error);
        answer.code = reply->error->code;
        answer.is_refused = client_error_is_refusal(reply->error);
        answer.is_compacted = reply->error->known == API_ERROR_COMPACTED;
    }

    if (pending->is_for_leases && answer.error == NULL)
        deliver_with_leases(pending, &answer);
    else if (!ask_for_leases(pending, &answer))
        deliver(pending, answer);
}

/* Starts the call at `endpoint`, or at any member if that is NULL. */
static void call(struct pending *pending, enum client_rpc rpc, const ProtobufCMessage *message,
                 int64_t timeout_seconds, const char *endpoint)
{
    const struct client_call_options options = {.deadline = client_now() + timeout_seconds * SECOND,
                                                .is_automatic = true,
                                                .endpoint = endpoint};
    pending->rpc = rpc;
    pending->sent_at = client_now();
    if (pending->kind == KEY_REQUEST_AUTH)
        auth_status_ask(pending->requester->client, options.deadline, on_reply, pending);
    else
        client_call(pending->requester->client, rpc, message, &options, on_reply, pending);
}

/* Whether a member may leave the leases out of a range without values, as etcd does from 3.7 on. */
static bool omits_leases(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        bool may_be_original = member->metrics.answered == 0 || model_member_is_original(member);
        if (may_be_original && strverscmp(member->version, "3.7") >= 0) return true;
    }
    return false;
}

/* Repeats a keys-only range if the member may have omitted the leases. Such a member does report leases when
 * it has to sort by value. That order would change which keys fall within the limit, so the second request
 * covers just the keys already listed, at the same revision. Returns false if no second request is needed. */
static bool ask_for_leases(struct pending *pending, const struct key_answer *answer)
{
    const struct requester *requester = pending->requester;
    if (!pending->may_lack_leases || answer->kv_count == 0 || requester->closed ||
        !omits_leases(requester->model))
        return false;
    pending->is_for_leases = true;
    pending->listed =
        (struct key_answer){.more = answer->more, .count = answer->count, .revision = answer->revision};

    struct buf end = {0};
    buf_append_bytes(&end, message_bytes(answer->kvs[answer->kv_count - 1]->key));
    buf_append_byte(&end, 0);
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = answer->kvs[0]->key;
    if (answer->kv_count > 1) range.range_end = message_binary(buf_bytes(&end));
    range.revision = pending->range.revision != 0 ? pending->range.revision : answer->revision;
    range.keys_only = true;
    range.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    range.serializable = requester->model->leader == 0;
    call(pending, CLIENT_RANGE, &range.base, REQUESTER_RANGE_TIMEOUT_SECONDS, NULL);
    buf_deinit(&end);
    return true;
}

static void send_range(struct requester *requester, const struct key_request *request)
{
    struct pending *pending = pending_new(requester, request);
    buf_append_bytes(&pending->key, request->key);
    buf_append_bytes(&pending->range_end, request->range_end);

    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(buf_bytes(&pending->key));
    range.range_end = message_binary(buf_bytes(&pending->range_end));
    range.limit = request->limit;
    range.revision = request->revision;
    range.keys_only = request->kind == KEY_REQUEST_LIST && !request->with_values;
    range.count_only = request->kind == KEY_REQUEST_COUNT;
    /* Without a leader a linearizable read would fail, so read the member's local data. */
    range.serializable = requester->model->leader == 0;

    pending->range = range;
    pending->may_lack_leases = range.keys_only;
    call(pending, CLIENT_RANGE, &range.base, REQUESTER_RANGE_TIMEOUT_SECONDS, NULL);
}

static void send_lease(struct requester *requester, const struct key_request *request)
{
    Etcdserverpb__LeaseTimeToLiveRequest lease = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    lease.id = request->lease;
    lease.keys = true;
    call(pending_new(requester, request), CLIENT_LEASE_TIME_TO_LIVE, &lease.base, COLLECT_TIMEOUT_SECONDS,
         NULL);
}

static void on_page_done(struct http1_client_request *request, const struct error *error)
{
    struct pending *pending = http1_client_request_context(request);
    struct key_answer answer = {.page = http1_client_request_body(request)};
    answer.error = error != NULL                                 ? error->text
                   : http1_client_request_status(request) != 200 ? "the page was not found"
                                                                 : NULL;
    deliver(pending, answer);
}

static void send_page(struct requester *requester, const struct key_request *request)
{
    static const struct http1_client_handler handler = {.on_done = on_page_done};
    const struct model_member *member = model_member_by_serial(requester->model, request->member);
    struct pending *pending = pending_new(requester, request);
    const char *target = request->kind == KEY_REQUEST_RAFT ? "/debug/vars" : "/metrics";
    if (member == NULL || !collector_get(requester->collector, member, target, &handler, pending))
        deliver(pending, (struct key_answer){.error = "the member has no address"});
}

static void send_auth(struct requester *requester, const struct key_request *request)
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
    struct pending *pending = pending_new(requester, request);
    buf_append_bytes(&pending->name, request->key);
    user.name = role.role = (char *)(uintptr_t)buf_string(&pending->name);
    call(pending, rows[request->kind].rpc, rows[request->kind].message, COLLECT_TIMEOUT_SECONDS, NULL);
}

static void send_call(struct requester *requester, const struct key_request *request)
{
    const struct model_member *member = model_member_by_serial(requester->model, request->member);
    enum { LONG_CALL_SECONDS = 120 };
    if (member == NULL && request->member != 0) return;
    struct pending *pending = pending_new(requester, request);
    pending->member = request->member;
    call(pending, (enum client_rpc)request->method, request->message,
         member != NULL ? COLLECT_TIMEOUT_SECONDS : LONG_CALL_SECONDS,
         member != NULL ? member->endpoint : NULL);
}

static void on_access(void *pending, const struct access *learnt)
{
    deliver(pending, (struct key_answer){.access = learnt});
}

void requester_send(struct requester *requester, const struct key_request *request)
{
    if (request->kind == KEY_REQUEST_LEASE)
        send_lease(requester, request);
    else if (request->kind == KEY_REQUEST_ACCESS)
        access_query_for_writes(requester->client, client_deadline_after(COLLECT_TIMEOUT_SECONDS * SECOND),
                                on_access, pending_new(requester, request));
    else if (request->kind == KEY_REQUEST_CALL)
        send_call(requester, request);
    else if (request->kind == KEY_REQUEST_METRICS || request->kind == KEY_REQUEST_RAFT)
        send_page(requester, request);
    else if (request->kind >= KEY_REQUEST_AUTH)
        send_auth(requester, request);
    else
        send_range(requester, request);
}
