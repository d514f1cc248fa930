/* Identifies the user of a request and checks its permissions.
 *
 * The caller passes on what the request showed (struct node_identity). The node looks up the user when the
 * request is proposed or served, because applied entries add and remove tokens. As in etcd, permissions are
 * checked at three points:
 *
 *     submitted   operations that only administrators, or only known users, may request. If these wait for a
 *                 ReadIndex round, they are checked again after it: the users may have been out of date
 *     served      reads: whether the user may read these keys, in the state that is read
 *     applied     writes: whether the user may change these keys. Every member checks this (apply.c) for the
 *                 user and auth revision in the entry's header. A transaction is also checked before it is
 *                 proposed (propose.c)
 *
 * A watch is checked when it is created, and again whenever a right may have gone. From then on only its user counts,
 * not the token, which may expire. If the check fails, the whole stream ends: clients resume the watches of a broken
 * stream, and log in for that, but they give up a watch that is canceled.
 *
 * A simple token contains the index of the entry that created it. A member that has not applied this entry
 * does not know the token yet. The request then waits until the entry is applied, or until it is clear that
 * it does not exist.
 *
 * Lease expiry, health checks and automatic compaction run as root, without a token that could be stolen.
 */
#include "node/authorize.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/log_code.h"

#include <stdlib.h>

struct node_token_refusals {
    uint64_t count;  /* tokens refused since the last warning */
    int64_t warn_at; /* the earliest time for the next warning */
};

struct node_authorization {
    TAILQ_HEAD(, node_held_watch) held_watches; /* their user is unknown until more entries are applied */
    size_t held_watch_count;
    struct node_token_refusals token_refusals[AUTH_TOKEN_FAULTS];
};

void node_authorization_init(struct node *node)
{
    node->authorization = arena_zalloc(node->parts, sizeof(*node->authorization));
    TAILQ_INIT(&node->authorization->held_watches);
}

enum { WATCH_REQUESTS_WAITING_MAX = 1024 };

/* How long to wait for an entry that is not known to be committed. This gives a follower time to learn of
 * it. */
#define TOKEN_PATIENCE SECOND

/* ---- identification ---- */

static struct auth_identity as_root(const struct node *node)
{
    return (struct auth_identity){.user = BYTES_LITERAL("root"), .revision = auth_revision(node->auth)};
}

struct auth_identity node_root_identity(const struct node *node)
{
    return auth_is_enabled(node->auth) ? as_root(node) : (struct auth_identity){0};
}

static enum api_error identify(struct node *node, const struct node_identity *shown,
                               struct auth_identity *identity)
{
    *identity = (struct auth_identity){0};
    if (!auth_is_enabled(node->auth)) return API_OK;
    switch (shown->kind) {
    case NODE_IDENTITY_NONE:
        return API_OK;
    case NODE_IDENTITY_TOKEN:
        if (!auth_tokens_use(node->tokens, shown->text, node->now, &identity->user))
            return API_ERROR_INVALID_AUTH_TOKEN;
        identity->revision = auth_revision(node->auth);
        return API_OK;
    case NODE_IDENTITY_CLAIMS:
        *identity = (struct auth_identity){.user = shown->text, .revision = shown->revision};
        return API_OK;
    case NODE_IDENTITY_CERTIFICATE:
        *identity = (struct auth_identity){.user = shown->text, .revision = auth_revision(node->auth)};
        return API_OK;
    case NODE_IDENTITY_REFUSED:
        break;
    }
    return API_ERROR_INVALID_AUTH_TOKEN;
}

/* Anybody can send tokens, so each reason is logged only once a minute. The token is a secret even if it is refused. */
static void warn_of_token(struct node *node, const struct node_identity *shown)
{
    uint64_t index;
    enum auth_token_fault fault = shown->fault;
    if (shown->kind == NODE_IDENTITY_TOKEN)
        fault = shown->text.size > 0 && auth_token_index(shown->text, &index) ? AUTH_TOKEN_UNKNOWN
                                                                              : AUTH_TOKEN_NOT_SIMPLE;

    struct node_token_refusals *refusals = &node->authorization->token_refusals[fault];
    refusals->count++;
    if (node->now < refusals->warn_at) return;

    log_warn(node->logger, "invalid auth token", LOG_STRING("error", auth_token_fault_text(fault)),
             LOG_UINT("refused-since-last-warning", refusals->count), LOG_CODE(REFUSED_CALL));
    *refusals = (struct node_token_refusals){.warn_at = node->now + MINUTE};
}

enum api_error node_identify(struct node *node, const struct node_identity *shown,
                             struct auth_identity *identity)
{
    enum api_error error = identify(node, shown, identity);
    if (error != API_OK) warn_of_token(node, shown);
    return error;
}

enum api_error node_identify_request(struct node *node, const struct node_request *request,
                                     struct auth_identity *identity)
{
    if (!request->internal) return node_identify(node, &request->identity, identity);
    *identity = node_root_identity(node);
    return API_OK;
}

struct bytes node_user(struct node *node, const struct node_identity *identity)
{
    struct auth_identity found;
    return identify(node, identity, &found) == API_OK ? found.user : BYTES_EMPTY;
}

/* ---- checks on submission ---- */

static bool takes_administrator(const struct node_request *request, enum node_submitter submitter)
{
    const Etcdserverpb__AlarmRequest *alarm = request->message;
    if (submitter != NODE_BY_ADMIN_TO_CHANGE) return submitter == NODE_BY_ADMIN;
    return alarm->action != ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
}

enum api_error node_authorize(struct node *node, const struct node_request *request)
{
    struct auth_identity identity;
    enum node_submitter submitter = node_operation_row(request->operation)->submitter;
    /* etcd also checks the addresses before the permissions. */
    if (request->operation == NODE_MEMBER_ADD && !node_has_good_urls(request->message))
        return API_ERROR_MEMBER_BAD_URLS;
    if (submitter == NODE_BY_ANYONE || !auth_is_enabled(node->auth)) return API_OK;
    enum api_error error = node_identify_request(node, request, &identity);
    if (error != API_OK) return error;
    return takes_administrator(request, submitter) ? auth_check_admin(node->auth, &identity)
                                                   : auth_check_user(node->auth, &identity);
}

/* ---- checks before serving and answering ---- */

/* A read must be answered with the same revision of users and roles that allowed it. etcd exempts leases and members. */
static bool is_stale(const struct node *node, const struct node_request *request)
{
    bool is_exempt = request->operation == NODE_LEASE_KEEP_ALIVE ||
                     request->operation == NODE_LEASE_TIME_TO_LIVE ||
                     request->operation == NODE_LEASE_LEASES || request->operation == NODE_MEMBER_LIST;
    uint64_t revision = request->node.auth_revision;
    return !is_exempt && revision != 0 && revision != auth_revision(node->auth);
}

enum api_error node_authorize_read(struct node *node, struct node_request *request)
{
    struct auth_identity identity;
    const struct node_operation_row *row = node_operation_row(request->operation);
    request->node.auth_revision = 0;
    if (!auth_is_enabled(node->auth)) return API_OK;
    if (row->check == NULL) return request->node.read_index != 0 ? node_authorize(node, request) : API_OK;
    enum api_error error = node_identify_request(node, request, &identity);
    if (error != API_OK) return error;
    const struct auth_check check = {.store = node->auth, .lessor = node->lessor, .identity = &identity};
    error = row->check(&check, request);
    request->node.auth_revision = identity.revision;
    return error == API_OK && is_stale(node, request) ? API_ERROR_AUTH_OLD_REVISION : error;
}

enum api_error node_authorize_answer(const struct node *node, const struct node_request *request)
{
    return is_stale(node, request) ? API_ERROR_AUTH_OLD_REVISION : API_OK;
}

/* ---- watches ---- */

/* Watch responses carry errors as text, and etcd includes the status code in it. */
const char *node_authorize_watch(struct node *node, struct watch_stream *stream,
                                 const struct node_identity *shown, struct bytes key, struct bytes range_end)
{
    struct auth_identity identity;
    enum api_error error = node_identify(node, shown, &identity);
    /* A certificate names its user even before authentication is enabled. */
    struct bytes user = shown->kind == NODE_IDENTITY_CERTIFICATE ? shown->text : identity.user;
    if (user.size > 0) watch_stream_set_user(stream, user);

    if (error == API_OK) error = auth_check_keys(node->auth, &identity, AUTH_READ, key, range_end);
    switch (error) {
    case API_OK:
        return NULL;
    case API_ERROR_INVALID_AUTH_TOKEN:
        return "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    case API_ERROR_AUTH_OLD_REVISION:
        return "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old";
    case API_ERROR_USER_EMPTY:
        return "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    default:
        return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    }
}

struct recheck {
    struct auth_store *present;
    const struct auth_store *former;
};

/* A snapshot does not show whether a user was deleted and the name given to somebody else. But the password's hash is
 * then another. */
static bool may_be_another_user(const struct recheck *recheck, struct bytes name)
{
    if (recheck->former == NULL || auth_revision(recheck->former) == auth_revision(recheck->present))
        return false;
    const struct auth_user *before = auth_find_user(recheck->former, name);
    const struct auth_user *after = auth_find_user(recheck->present, name);
    return before != NULL && after != NULL && !bytes_equal(before->password, after->password);
}

static bool may_watch(void *context, struct bytes user, struct bytes key, struct bytes range_end)
{
    const struct recheck *recheck = context;
    const struct auth_identity identity = {.user = user, .revision = auth_revision(recheck->present)};
    return auth_check_keys(recheck->present, &identity, AUTH_READ, key, range_end) == API_OK &&
           !may_be_another_user(recheck, user);
}

void node_recheck_watches(struct node *node, const struct auth_store *former)
{
    struct recheck recheck = {.present = node->auth, .former = former};
    if (auth_is_enabled(node->auth)) watch_hub_revoke(node->watches, may_watch, &recheck);
}

/* ---- waiting for the token's entry ---- */

/* A token contains the index of the entry before the one that created it, or in etcd 3.4's form, of that entry. */
static bool must_wait(const struct node *node, const struct node_identity *shown, int64_t since)
{
    uint64_t before;
    struct bytes user;
    if (shown->kind != NODE_IDENTITY_TOKEN || !auth_is_enabled(node->auth)) return false;
    if (!auth_token_index(shown->text, &before) || before < node->applied) return false;
    if (auth_tokens_use(node->tokens, shown->text, node->now, &user)) return false;
    return node->now - since < (before < node->committed ? node->request_timeout : TOKEN_PATIENCE);
}

bool node_hold_request(struct node *node, struct node_request *request)
{
    /* A login has no user yet, whatever token it shows. */
    bool logs_in = request->operation == NODE_AUTH_PASSWORD || request->operation == NODE_AUTHENTICATE;
    if (request->internal || logs_in || !must_wait(node, &request->identity, request->submitted_at))
        return false;
    node_queue_put(&node->queues[QUEUE_UNIDENTIFIED], request);
    return true;
}

/* A copy of a watch request that waits because its user is not known yet. Later requests on the same stream
 * wait behind it. */
struct node_held_watch {
    struct watch_stream *stream;
    struct arena *arena;
    struct node_identity identity;
    const void *request;
    int64_t since;
    TAILQ_ENTRY(node_held_watch) link;
};

static bool is_held(const struct node *node, const struct watch_stream *stream)
{
    const struct node_held_watch *held;
    TAILQ_FOREACH (held, &node->authorization->held_watches, link)
        if (held->stream == stream) return true;
    return false;
}

bool node_hold_watch(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                     const ProtobufCMessage *request)
{
    /* If too many requests wait, the next one is refused like an unknown token. */
    if (node->authorization->held_watch_count >= WATCH_REQUESTS_WAITING_MAX) return false;
    if (!is_held(node, stream) && !must_wait(node, identity, node->now)) return false;
    struct arena *arena = arena_new();
    struct node_held_watch *held = arena_zalloc(arena, sizeof(*held));
    *held = (struct node_held_watch){
        .stream = stream,
        .arena = arena,
        .identity = {.kind = identity->kind,
                     .text = arena_copy(arena, identity->text),
                     .origin = identity->origin},
        .request = message_copy(request, arena),
        .since = node->now,
    };
    held->identity.origin.agent = arena_copy(arena, identity->origin.agent);
    TAILQ_INSERT_TAIL(&node->authorization->held_watches, held, link);
    node->authorization->held_watch_count++;
    return true;
}

static void drop_held(struct node *node, struct node_held_watch *held)
{
    TAILQ_REMOVE(&node->authorization->held_watches, held, link);
    node->authorization->held_watch_count--;
    arena_free(held->arena);
}

void node_drop_held_watches(struct node *node, const struct watch_stream *stream)
{
    struct node_held_watch *held, *next;
    for (held = TAILQ_FIRST(&node->authorization->held_watches); held != NULL; held = next) {
        next = TAILQ_NEXT(held, link);
        if (stream == NULL || held->stream == stream) drop_held(node, held);
    }
}

/* Requests on one stream show the same token and are in order of arrival, so once the first need not wait,
 * neither need the others. */
static void release_watches(struct node *node)
{
    struct node_held_watch *held, *next;
    for (held = TAILQ_FIRST(&node->authorization->held_watches); held != NULL; held = next) {
        next = TAILQ_NEXT(held, link);
        if (must_wait(node, &held->identity, held->since)) continue;
        node_watch_run(node, held->stream, &held->identity, held->request);
        drop_held(node, held);
    }
}

void node_release_held(struct node *node)
{
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[QUEUE_UNIDENTIFIED]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (must_wait(node, &request->identity, request->submitted_at)) continue;
        node_queue_remove(request);
        node_dispatch(node, request);
        node->more = true; /* this run has already passed its proposals to raft */
    }
    release_watches(node);
}
