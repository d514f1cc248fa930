/* The node thread's half of the accounting. It records finished requests, applied entries and messages from
 * the I/O loops (struct note) in the per-client statistics (the ledger), the slow log and the audit log. */
#include "base/number.h"
#include "server/accounting/accounting_internal.h"

#include "accounting/summary.h"
#include "api/message.h"
#include "cluster/cluster.h"
#include "lease/lessor.h"
#include "mvcc/store.h"
#include "node/guard.h"
#include "server/engine/rpc.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

#define BESIDE_THE_NODE "beside the node"

/* ---- identifying the caller ---- */

static void change_connection_caller(struct accounting *accounting, struct connection *connection,
                                     struct bytes user, struct bytes agent)
{
    struct caller_names names = connection->names->names;
    names.user = user;
    names.agent = agent;
    if (connection->account == NULL)
        connection->account = ledger_connect(accounting->ledger, &names, connection);
    else
        ledger_rename(accounting->ledger, connection->account, &names);

    connection->caller = ledger_caller(connection->account);
    user = connection->caller->names.user;
    buf_clear(&connection->token);

    pthread_mutex_lock(&accounting->users);
    bytes_copy(connection->user, user);
    connection->user_size = user.size;
    pthread_mutex_unlock(&accounting->users);
}

/* Updates the connection's user and agent if they have changed. `agent` must be truncated already (caller_truncate_name). */
static inline void set_connection_caller(struct accounting *accounting, struct connection *connection,
                                         struct bytes user, struct bytes agent)
{
    const struct caller *known = connection->caller;
    if (known == NULL || !bytes_equal(known->names.user, caller_truncate_name(user)) ||
        !bytes_equal(known->names.agent, agent))
        change_connection_caller(accounting, connection, user, agent);
}

static struct bytes latest_user(const struct connection *connection)
{
    return connection->caller == NULL ? BYTES_EMPTY : connection->caller->names.user;
}

static void set_caller_from_user(struct accounting *accounting, struct connection *connection,
                                 const struct node_identity *identity, struct bytes user, struct bytes agent)
{
    set_connection_caller(accounting, connection, user, agent);
    if (identity->kind != NODE_IDENTITY_TOKEN || user.size == 0) return;
    buf_clear(&connection->token);
    buf_append_bytes(&connection->token, identity->text);
}

/* Sets the connection's user from a request's identity. The last token is cached, which saves a lookup and still
 * gives the user if the request itself has invalidated the token. */
static inline void set_caller_from_identity(struct accounting *accounting, struct node *node,
                                            struct connection *connection,
                                            const struct node_identity *identity, struct bytes agent)
{
    if (identity->kind == NODE_IDENTITY_NONE)
        set_connection_caller(accounting, connection, BYTES_EMPTY, agent);
    else if (connection->token.size > 0 && bytes_equal(identity->text, buf_bytes(&connection->token)))
        set_connection_caller(accounting, connection, latest_user(connection), agent);
    else
        set_caller_from_user(accounting, connection, identity, node_user(node, identity), agent);
}

/* Returns the account of the request's connection, or NULL if the server made the request itself. */
static struct ledger_connection *account_of(struct accounting *accounting, struct node *node,
                                            const struct node_identity *identity)
{
    struct connection *connection = identity->origin.connection;
    if (connection == NULL) return NULL;
    set_caller_from_identity(accounting, node, connection, identity, identity->origin.agent);
    return connection->account;
}

static void name_caller(void *context, struct node *node, const struct node_request *request, struct buf *out)
{
    const struct ledger_connection *account = account_of(context, node, &request->identity);
    if (account == NULL) return;
    struct arena *arena = arena_new();
    summary_write_caller(out, caller_to_message(ledger_caller(account), arena));
    arena_free(arena);
}

/* ---- the keys of a request ---- */

struct keys {
    bool exist;
    struct bytes key, range_end;
};

#define KEYS_OF(message)                                                                                     \
    ((struct keys){true, message_bytes((message)->key), message_bytes((message)->range_end)})

static struct keys keys_of_put(const Etcdserverpb__PutRequest *put)
{
    return (struct keys){.exist = true, .key = message_bytes(put->key)};
}

/* A transaction is attributed to the keys of its first operation, or else to those of its first comparison. */
static struct keys keys_of_txn(const Etcdserverpb__TxnRequest *txn)
{
    const Etcdserverpb__RequestOp *first = txn->n_success > 0   ? txn->success[0]
                                           : txn->n_failure > 0 ? txn->failure[0]
                                                                : NULL;
    switch (first == NULL ? ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET : first->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return KEYS_OF(first->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return keys_of_put(first->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return KEYS_OF(first->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return keys_of_txn(first->request_txn);
    default:
        return txn->n_compare > 0 ? KEYS_OF(txn->compare[0]) : (struct keys){0};
    }
}

static struct keys keys_of(const struct node_request *request)
{
    switch (request->operation) {
    case NODE_RANGE:
        return KEYS_OF((const Etcdserverpb__RangeRequest *)request->message);
    case NODE_PUT:
        return keys_of_put(request->message);
    case NODE_DELETE_RANGE:
        return KEYS_OF((const Etcdserverpb__DeleteRangeRequest *)request->message);
    case NODE_TXN:
        return keys_of_txn(request->message);
    default:
        return (struct keys){0};
    }
}

static struct kind kind_of(enum api_method_id method, const struct keys *keys)
{
    return keys->exist ? kind_of_keys(method, keys->key, keys->range_end) : (struct kind){.method = method};
}

/* ---- requests ---- */

/* Charges the time of a TLS handshake or a login to the connection. `node` is NULL once the node has stopped. */
static void charge_handshake_or_login(struct node *node, struct connection *connection, int64_t took,
                                      bool has_connected)
{
    ledger_charge(connection->account, COST_ADMISSION_TIME, (uint64_t)took);
    ledger_charge(connection->account, COST_CONNECTIONS, has_connected);
    if (node == NULL || caller_is_dashboard(connection->caller->names.agent)) return;
    struct node_metrics *metrics = node_metrics(node);
    metric_add(&metrics->waited[WAIT_ADMISSION], (uint64_t)took);
    metric_add(has_connected ? &metrics->accounted_connections : &metrics->accounted_calls, 1);
}

/* Charges a call. The connection's handshake is charged with its first call, because only then is the user known. */
static inline void count(struct accounting *accounting, struct node *node, struct connection *connection,
                         const struct kind *kind, const struct common_cost *cost)
{
    ledger_count(accounting->ledger, connection->account, kind, cost);
    if (connection->is_counted) return;
    connection->is_counted = true;
    charge_handshake_or_login(node, connection, connection->handshake_time, true);
}

/* Whether this status proves that the request had no effect. After a timeout, for example, a write may still be
 * applied. */
static bool is_refusal(enum grpc_code code)
{
    return code != GRPC_OK && code != GRPC_CANCELED && code != GRPC_DEADLINE_EXCEEDED &&
           code != GRPC_UNAVAILABLE;
}

/* Whether a traffic rule caused this error. The rule counts such refusals, so they do not count as errors of
 * the client. */
static bool is_rule_refusal(struct bytes error)
{
    return api_error_is_of_rule(api_error_by_text(error));
}

static void remember_pending_author(struct accounting *accounting, uint64_t proposal,
                                    enum api_method_id method, struct caller *caller)
{
    struct pending_author *place = &accounting->pending_authors[proposal % PENDING_AUTHORS_MAX];
    caller_unref(place->caller);
    *place = (struct pending_author){.proposal = proposal, .method = method, .caller = caller_ref(caller)};
}

static const char *consensus_step_name(const struct node_outcome *outcome)
{
    const Etcdserverpb__RangeRequest *range = outcome->request->message;
    if (outcome->proposal != 0) return "raft commit";
    return outcome->request->operation == NODE_RANGE && range->serializable ? "behind other reads"
                                                                            : "raft read index";
}

static void log_slow(struct accounting *accounting, const struct node_outcome *outcome, int64_t arrived,
                     struct slow_request *slow)
{
    int64_t ended = outcome->ended, submitted = clamp_int64(outcome->request->submitted_at, arrived, ended);
    int64_t began = outcome->began == 0 ? ended : clamp_int64(outcome->began, submitted, ended);
    slow->ended = ended;
    slow->took = ended - arrived;
    slow->node_time = clamp_int64(outcome->worked, 0, ended - began);

    bool has_hashed = slow->method == API_METHOD_USER_ADD || slow->method == API_METHOD_USER_CHANGE_PASSWORD;
    slow->steps[0] = (struct slow_step){has_hashed ? BESIDE_THE_NODE : "queue", submitted - arrived};
    slow->steps[1] = (struct slow_step){consensus_step_name(outcome), began - submitted};
    slow->steps[2] = (struct slow_step){outcome->proposal != 0 ? "apply" : "read", slow->node_time};
    slow->steps[3] = (struct slow_step){"disk or other requests", ended - began - slow->node_time};
    slow_log_add(accounting->slow_log, slow);
}

static struct bytes encode(struct accounting *accounting, const ProtobufCMessage *message)
{
    buf_clear(&accounting->scratch);
    if (message != NULL) message_pack(&accounting->scratch, message);
    return buf_bytes(&accounting->scratch);
}

/* Audits a request for which no log entry was applied: a read or a refused request. Of a streamed range, only
 * the first part is audited. */
static void audit_request(struct accounting *accounting, const struct node_outcome *outcome,
                          const struct caller *caller, const char *error)
{
    const struct node_request *request = outcome->request;
    const Cetcdpb__ClientKillRequest *kill = request->message;
    enum api_method_id method = request->identity.origin.method;
    bool is_trial = request->is_trial || (method == API_METHOD_CLIENT_KILL && kill->dry_run);
    if (error != NULL ? !is_refusal(rpc_code(request)) : is_trial || request->part == NODE_LATER_PART) return;

    bool needs_encoding =
        request->raw.size == 0 && audit_wants(accounting->audit, error ? AUDIT_REFUSAL : AUDIT_READ);
    audit_add(accounting->audit,
              &(struct audit_record){
                  .method = method,
                  .caller = caller,
                  .request = needs_encoding ? encode(accounting, request->message) : request->raw,
                  .error = error == NULL ? BYTES_EMPTY : bytes_from_string(error),
                  .revision = outcome->revision,
              });
}

static void on_outcome(void *context, struct node *node, const struct node_outcome *outcome)
{
    struct accounting *accounting = context;
    const struct node_request *request = outcome->request;
    const struct node_origin *origin = &request->identity.origin;
    ledger_advance(accounting->ledger, outcome->ended);
    struct ledger_connection *account = account_of(accounting, node, &request->identity);
    if (account == NULL || accounting_ends_on_loop(origin->method)) return;

    bool has_failed = (request->error != API_OK || request->error_text != NULL) && !request->for_leader;
    const struct keys keys = keys_of(request);
    const struct kind kind = kind_of(origin->method, &keys);
    const struct common_cost cost = {{
        [COST_CALLS] = !request->is_trial && request->part != NODE_LATER_PART,
        [COST_BYTES_IN] = request->raw.size,
        [COST_BYTES_OUT] = request->is_trial ? 0 : node_response_size(request),
        [COST_NODE_TIME] = (uint64_t)outcome->worked,
        [COST_ERRORS] = has_failed && !api_error_is_of_rule(request->error),
        [COST_WRITES] = outcome->proposal != 0,
    }};
    count(accounting, node, origin->connection, &kind, &cost);
    if (request->operation == NODE_LEASE_GRANT && !has_failed) ledger_charge(account, COST_LEASE_GRANTS, 1);
    if (request->operation == NODE_COMPACT && !has_failed) ledger_charge(account, COST_COMPACTIONS, 1);
    if (outcome->page_time > 0) ledger_charge(account, COST_PAGE_TIME, (uint64_t)outcome->page_time);

    if (outcome->proposal != 0 && !outcome->is_applied)
        remember_pending_author(accounting, outcome->proposal, origin->method, ledger_caller(account));

    int64_t arrived = origin->began != 0 ? origin->began : request->submitted_at;
    if (slow_log_wants(accounting->slow_log, outcome->ended, outcome->ended - arrived, outcome->worked))
        log_slow(accounting, outcome, arrived,
                 &(struct slow_request){.method = origin->method,
                                        .key = keys.key,
                                        .range_end = keys.range_end,
                                        .caller = ledger_caller(account),
                                        .bytes_in = cost.of[COST_BYTES_IN],
                                        .bytes_out = cost.of[COST_BYTES_OUT],
                                        .error = has_failed ? rpc_text(request) : NULL});

    if (accounting->audit != NULL && !outcome->is_applied && !request->for_leader)
        audit_request(accounting, outcome, ledger_caller(account), has_failed ? rpc_text(request) : NULL);
}

/* ---- applied log entries ---- */

static void on_expiry(void *context, uint64_t proposal)
{
    remember_pending_author(context, proposal, API_METHOD_LEASE_REVOKE, NULL);
}

/* Finds the call that caused an applied entry. Returns false if there is no known call, for example because
 * another member proposed the entry, or this member proposed it internally. */
static bool find_author(struct accounting *accounting, const struct node_effect *effect,
                        struct pending_author *author)
{
    const struct node_request *request = effect->request;
    if (request == NULL) {
        struct pending_author *place = &accounting->pending_authors[effect->proposal % PENDING_AUTHORS_MAX];
        if (effect->proposal == 0 || place->proposal != effect->proposal) return false;
        *author = *place;
        place->proposal = 0;
        return true;
    }

    const struct node_origin *origin = &request->identity.origin;
    struct connection *connection = origin->connection;
    *author = (struct pending_author){.method = API_METHOD_COMPACT};
    if (connection == NULL) return effect->kind == NODE_APPLY_COMPACTION;
    if (accounting_ends_on_loop(origin->method)) return false;
    set_caller_from_user(accounting, connection, &request->identity, effect->user, origin->agent);
    *author = (struct pending_author){.method = origin->method, .caller = connection->caller};
    if (effect->kind == NODE_APPLY_LEASE_GRANT && effect->lease != 0)
        ledger_lease_granted(accounting->ledger, connection->account, effect->lease);
    return true;
}

/* Returns the method whose calls propose this kind of entry, or API_METHOD_COUNT if there is none. */
static enum api_method_id method_of_entry(enum node_apply_kind kind)
{
    /* The table below maps each node operation to the API method of the same name. These operations have no
     * such method and propose no entry, so they get dummy constants. */
    enum { API_METHOD_SETTLE, API_METHOD_BACK_UP, API_METHOD_ASK_OBSERVER, API_METHOD_AUTH_PASSWORD };
    enum { NODE_APPLY_NONE = NODE_APPLY_KINDS };
    static const struct {
        unsigned entry, method;
    } operations[NODE_OPERATION_COUNT] = {
#define OPERATION(id, submit, submitter, check, entry) {NODE_APPLY_##entry, API_METHOD_##id},
#include "node/operations.def"
#undef OPERATION
    };

    for (size_t i = 0; i < NODE_OPERATION_COUNT; i++)
        if (operations[i].entry == kind) return operations[i].method;
    return API_METHOD_COUNT;
}

static void audit_effect(struct audit *audit, const struct node_effect *effect, enum api_method_id method,
                         const struct caller *caller)
{
    audit_add(audit,
              &(struct audit_record){
                  .method = method,
                  .caller = caller,
                  .request = effect->encoded,
                  .error = effect->status == API_OK ? BYTES_EMPTY
                                                    : bytes_from_string(api_error_text(effect->status)),
                  .revision = effect->revision,
                  .lease = effect->lease,
                  .changes = effect->changes,
                  .change_count = effect->change_count,
              });
}

/* Audits a change that this member proposed but whose call it no longer knows, for example after a restart.
 * The audit line names only the user, because the log entry holds nothing else about the client. */
static void audit_without_author(struct audit *audit, const struct node_effect *effect)
{
    enum api_method_id method = method_of_entry(effect->kind);
    if (method == API_METHOD_COUNT) return;
    enum api_audit rule = api_method(method)->audit;
    if (rule == API_AUDIT_REFUSALS || rule == API_AUDIT_READ) return;

    struct caller *caller = caller_new(&(struct caller_names){.user = effect->user});
    audit_effect(audit, effect, method, caller);
    caller_unref(caller);
}

/* Audits an alarm entry, unless it is an automatic repeat of the previous alarm. When a write exceeds the
 * quota, the member proposes a NOSPACE alarm instead of the write, so that write is audited here as
 * refused. */
static void audit_alarm(struct accounting *accounting, const struct node_effect *effect,
                        const struct pending_author *author, bool is_due)
{
    bool is_news = !bytes_equal(effect->encoded, buf_bytes(&accounting->last_alarm));
    bool is_asked = author != NULL && author->method == API_METHOD_ALARM;
    buf_clear(&accounting->last_alarm);
    buf_append_bytes(&accounting->last_alarm, effect->encoded);
    if (is_asked || (is_due && is_news))
        audit_effect(accounting->audit, effect, API_METHOD_ALARM, is_asked ? author->caller : NULL);
    if (author == NULL || is_asked) return;
    audit_add(accounting->audit,
              &(struct audit_record){.method = author->method,
                                     .caller = author->caller,
                                     .request = effect->request != NULL ? effect->request->raw : BYTES_EMPTY,
                                     .error = bytes_from_string(api_error_text(API_ERROR_NO_SPACE)),
                                     .revision = effect->revision});
}

static void on_effect(void *context, struct node *node, const struct node_effect *effect)
{
    struct accounting *accounting = context;
    struct pending_author author;
    ledger_advance(accounting->ledger, effect->at);
    if (effect->kind == NODE_APPLY_COMPACTION)
        ledger_compacted(accounting->ledger, mvcc_compact_revision(node_store(node)));
    if (effect->kind == NODE_APPLY_LEASE_REVOKE) ledger_lease_ended(accounting->ledger, effect->lease);

    bool has_author = find_author(accounting, effect, &author);
    ledger_changed(accounting->ledger, has_author ? author.caller : NULL, effect->changes,
                   effect->change_count);
    /* Do not record root as the author of a revocation: expired leases are revoked in root's name too. */
    bool may_be_expiry =
        effect->kind == NODE_APPLY_LEASE_REVOKE && bytes_equal(effect->user, BYTES_LITERAL("root"));
    if (effect->change_count > 0 && has_author)
        authors_add(accounting->authors, effect->revision, author.caller);
    else if (effect->change_count > 0 && !may_be_expiry)
        authors_add_user(accounting->authors, effect->revision, effect->user);
    if (effect->kind == NODE_APPLY_TXN || (effect->kind != NODE_APPLY_PUT && accounting->locks.keys != NULL))
        client_waits_apply_changes(accounting, effect, has_author ? author.caller : NULL);

    if (accounting->audit == NULL) return;
    bool is_due = audit_note_entry(accounting->audit, effect->proposal, effect->index, effect->revision) !=
                  AUDIT_NOT_DUE;
    if (effect->kind == NODE_APPLY_ALARM)
        audit_alarm(accounting, effect, has_author ? &author : NULL, is_due);
    else if (has_author)
        audit_effect(accounting->audit, effect, author.method, author.caller);
    else if (is_due)
        audit_without_author(accounting->audit, effect);
}

/* Audits membership changes that were proposed before the last restart. Newer ones are audited when their calls end,
 * because only the call knows the client. */
static void on_member_change(void *context, uint64_t proposal, uint64_t index,
                             const struct cluster_change *change)
{
    struct accounting *accounting = context;
    if (accounting->audit == NULL ||
        audit_note_entry(accounting->audit, proposal, index, 0) != AUDIT_DUE_FROM_BEFORE)
        return;

    const struct cluster_member *member = &change->member;
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    Etcdserverpb__MemberUpdateRequest update = ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    bool adds = change->kind == CLUSTER_ADD || change->kind == CLUSTER_ADD_LEARNER;
    add.islearner = change->kind == CLUSTER_ADD_LEARNER;
    add.peerurls = update.peerurls = member->peer_urls.items;
    add.n_peerurls = member->peer_urls.count;
    update.n_peerurls = change->kind == CLUSTER_UPDATE ? member->peer_urls.count : 0;
    update.id = member->id; /* `update` also serves for remove and promote, which have only an id */

    audit_add(accounting->audit,
              &(struct audit_record){.method = adds                             ? API_METHOD_MEMBER_ADD
                                               : change->kind == CLUSTER_UPDATE ? API_METHOD_MEMBER_UPDATE
                                               : change->kind == CLUSTER_REMOVE ? API_METHOD_MEMBER_REMOVE
                                                                                : API_METHOD_MEMBER_PROMOTE,
                                     .request = encode(accounting, adds ? &add.base : &update.base)});
}

static bool has_lease(void *node, int64_t id)
{
    return lessor_exists(node_lessor(node), id);
}

static void on_position(void *context, struct node *node, const struct node_position *position)
{
    struct accounting *accounting = context;
    if (position->event == NODE_INSTALLED) {
        ledger_check_leases(accounting->ledger, has_lease, node);
        ledger_forget_keys(accounting->ledger);
    }
    if (position->event != NODE_STOPPING) client_waits_find_locks(accounting, node);
    if (accounting->audit != NULL) audit_note_position(accounting->audit, position);
}

/* ---- watches ---- */

static void on_watch_request(void *context, struct node *node, const struct node_identity *identity,
                             const void *watch_request, const char *refusal)
{
    struct accounting *accounting = context;
    struct accounting_stream *stream = identity->origin.stream;
    const Etcdserverpb__WatchRequest *request = watch_request;
    ledger_advance(accounting->ledger, node_now(node));
    struct ledger_connection *account = account_of(accounting, node, identity);
    if (account == NULL) return;

    bool creates = request->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    const struct keys keys = creates ? KEYS_OF(request->create_request) : (struct keys){0};
    const struct kind kind = kind_of(API_METHOD_WATCH, &keys);
    const struct common_cost cost = {{
        [COST_CALLS] = 1,
        [COST_BYTES_IN] = keys.key.size + keys.range_end.size,
        [COST_ERRORS] = refusal != NULL && !is_rule_refusal(bytes_from_string(refusal)),
    }};
    count(accounting, node, identity->origin.connection, &kind, &cost);

    if (stream->account == NULL)
        stream->account = ledger_stream_open(accounting->ledger, account, stream->watches);
    if (creates && refusal == NULL) ledger_stream_watches(accounting->ledger, stream->account, &kind);

    if (creates && audit_wants(accounting->audit, refusal == NULL ? AUDIT_READ : AUDIT_REFUSAL))
        audit_add(accounting->audit, &(struct audit_record){
                                         .method = API_METHOD_WATCH,
                                         .caller = ledger_caller(account),
                                         .request = encode(accounting, &request->base),
                                         .error = refusal == NULL ? BYTES_EMPTY : bytes_from_string(refusal),
                                     });
}

void accounting_stream_sent(struct accounting_stream *stream, const struct watch_message *message)
{
    if (stream->account == NULL) return;
    /* Only past events need a clock reading. For a live event, applying its entry has just advanced the
     * ledger's clock. */
    if (message->is_history) ledger_advance(stream->accounting->ledger, clock_monotonic());
    if (message->is_compacted) ledger_stream_failed(stream->accounting->ledger, stream->account);
    ledger_stream_sent(stream->accounting->ledger, stream->account, message->size);
}

void accounting_stream_close(struct accounting_stream *stream)
{
    if (stream->account != NULL) ledger_stream_close(stream->accounting->ledger, stream->account);
    stream->account = NULL;
}

/* ---- notes from the I/O loops ---- */

static void free_connection(struct accounting *accounting, struct connection *connection)
{
    if (connection->account != NULL) ledger_disconnect(accounting->ledger, connection->account);
    caller_unref(connection->names);
    buf_deinit(&connection->token);
    free(connection);
}

bool accounting_end_is_refusal(const struct accounting_end *end)
{
    return is_refusal(end->code) ||
           bytes_equal(end->text, bytes_from_string(api_error_text(API_ERROR_UNHEALTHY)));
}

/* Audits a finished call that an I/O loop has reported. A call that timed out is marked as unconfirmed,
 * because a defragmentation or membership change may still complete. */
static void audit_end(struct audit *audit, const struct accounting_end *end, const struct caller *caller)
{
    bool is_refused = accounting_end_is_refusal(end);
    if (!is_refused && end->identity == NULL) return;
    audit_add(audit, &(struct audit_record){.method = end->method,
                                            .caller = caller,
                                            .request = end->request,
                                            .error = end->text,
                                            .is_unconfirmed = !is_refused && end->code != GRPC_OK});
}

/* Charges a login to the user that it names, as the traffic rules do. The connection's user is cleared
 * afterwards, because a login does not prove who makes the later calls. */
static void count_login(struct accounting *accounting, struct node *node, const struct note *note,
                        const struct common_cost *cost)
{
    struct connection *connection = note->connection;
    struct bytes user = node_login_name(note->end.request);
    /* Record only the names of existing users: an unknown name may be a password typed in the wrong place. */
    if (node != NULL && node_has_user(node, user))
        set_connection_caller(accounting, connection, user, note->agent);
    count(accounting, node, connection, &(struct kind){.method = note->end.method}, cost);
    charge_handshake_or_login(node, connection, note->ended - note->began, false);
    set_connection_caller(accounting, connection, BYTES_EMPTY, note->agent);
}

void accounting_apply_note(struct accounting *accounting, struct node *node, const struct note *note)
{
    struct connection *connection = note->connection;
    const struct accounting_end *end = &note->end;
    if (note->is_last) {
        free_connection(accounting, connection);
        return;
    }

    ledger_advance(accounting->ledger, note->ended);
    if (end->identity != NULL && node != NULL)
        set_caller_from_identity(accounting, node, connection, end->identity, note->agent);
    else
        set_connection_caller(accounting, connection, latest_user(connection), note->agent);
    if (connection->is_placeholder) return;

    bool is_stream_closed = end->code == GRPC_CANCELED && api_method(end->method)->kind != GRPC_UNARY;
    const struct common_cost cost = {{
        [COST_CALLS] = 1,
        [COST_BYTES_IN] = note->bytes_in,
        [COST_BYTES_OUT] = note->bytes_out,
        [COST_ERRORS] = end->code != GRPC_OK && !is_stream_closed && !is_rule_refusal(end->text),
    }};
    if (end->method == API_METHOD_AUTHENTICATE)
        count_login(accounting, node, note, &cost);
    else
        count(accounting, node, connection, &(struct kind){.method = end->method}, &cost);
    struct caller *caller = connection->caller;

    /* Keep calls without an identity out of the slow log: they were refused at once, or block by design, like
     * Lock. */
    if (end->identity != NULL)
        slow_log_add(accounting->slow_log,
                     &(struct slow_request){.method = end->method,
                                            .caller = caller,
                                            .ended = note->ended,
                                            .took = note->ended - note->began,
                                            .bytes_in = note->bytes_in,
                                            .bytes_out = note->bytes_out,
                                            .error = end->code == GRPC_OK ? NULL : grpc_code_name(end->code),
                                            .steps = {{BESIDE_THE_NODE, note->ended - note->began}}});
    if (accounting->audit != NULL) audit_end(accounting->audit, end, caller);
}

/* ---- answering the calls of the cetcdpb.Clients service ---- */

struct kill_context {
    const Cetcdpb__ClientKillRequest *request;
    const struct connection *asker;
    Cetcdpb__ClientKillResponse *response;
};

static void kill_connection(void *context, void *owner)
{
    struct kill_context *kill_context = context;
    struct connection *connection = owner;
    if (connection == kill_context->asker || atomic_load(&connection->is_killed)) return;
    kill_context->response->connections++;
    if (!kill_context->request->dry_run) connection_kill(connection);
}

/* Returns the caller if it is etcdtop, otherwise NULL. This serves to omit etcdtop's own polling from the
 * lists sent to it. A client cannot hide by posing as etcdtop, because all other clients still see it. */
static const struct caller *caller_if_etcdtop(struct accounting *accounting, struct node *node,
                                              const struct node_request *request)
{
    const struct ledger_connection *account = account_of(accounting, node, &request->identity);
    bool is_etcdtop = account != NULL && caller_is_dashboard(ledger_caller(account)->names.agent);
    return is_etcdtop ? ledger_caller(account) : NULL;
}

static void list_lease_states(const struct lessor *lessor, const Cetcdpb__ClientListRequest *request,
                              int64_t now, struct arena *arena, Cetcdpb__ClientListResponse *response)
{
    if (lessor == NULL || !lessor_is_primary(lessor)) return;
    response->leases = arena_alloc(arena, SUMMARY_LEASE_STATES_MAX * sizeof(void *));

    for (size_t i = 0; i < request->n_leases && i < SUMMARY_LEASE_STATES_MAX; i++) {
        Cetcdpb__LeaseState *state = (void *)message_new(&cetcdpb__lease_state__descriptor, arena);
        struct lessor_lease lease;
        response->leases[response->n_leases++] = state;
        state->id = request->leases[i];
        if (!lessor_look_up(lessor, state->id, now, &lease)) continue;

        state->ttl = lease.ttl;
        state->idle_seconds = max_int64(0, lease.ttl - lease.seconds_left - 1);
        state->never_renewed = lease.is_never_renewed;
        state->keys = lease.key_count;
    }
}

static void answer(void *context, struct node *node, const struct node_request *request, struct buf *out)
{
    struct accounting *accounting = context;
    const struct node_origin *origin = &request->identity.origin;
    struct arena *arena = arena_new();
    void *response = message_new(api_method(origin->method)->response, arena);
    int64_t now = clock_monotonic();
    ledger_advance(accounting->ledger, now);

    const struct caller *left_out = caller_if_etcdtop(accounting, node, request);
    const Cetcdpb__ClientListRequest *list = request->message;
    if (origin->method == API_METHOD_CLIENT_LIST && list->n_leases > 0) {
        size_t count = list->n_leases < SUMMARY_LEASE_STATES_MAX ? list->n_leases : SUMMARY_LEASE_STATES_MAX;
        list_lease_states(node_lessor(node), list, now, arena, response);
        ledger_list_grantees(accounting->ledger, list->leases, count, arena, response);
    } else if (origin->method == API_METHOD_CLIENT_LIST && list->trust) {
        trust_report_write(accounting, arena, response);
    } else if (origin->method == API_METHOD_CLIENT_LIST) {
        ledger_list(accounting->ledger, request->message, left_out, arena, response);
        locks_list(&accounting->locks, now, arena, response);
    } else if (origin->method == API_METHOD_SLOW_LOG) {
        slow_log_list(accounting->slow_log, request->message, left_out, now, clock_wall(), arena, response);
    } else if (origin->method == API_METHOD_AUTHORS) {
        authors_list(accounting->authors, request->message, arena, response);
    } else if (origin->method == API_METHOD_CLIENT_KILL) {
        struct kill_context kill_context = {.request = request->message,
                                            .asker = origin->connection,
                                            .response = response};
        kill_context.response->client = ledger_match(accounting->ledger, kill_context.request->target,
                                                     kill_connection, &kill_context, arena);
    }

    message_pack(out, response);
    arena_free(arena);
}

Cetcdpb__ClientListResponse *accounting_heaviest(struct accounting *accounting, size_t count,
                                                 struct arena *arena)
{
    Cetcdpb__ClientListResponse *response =
        (void *)message_new(&cetcdpb__client_list_response__descriptor, arena);
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    int64_t now = clock_monotonic();
    request.limit = count;

    ledger_advance(accounting->ledger, now);
    ledger_list(accounting->ledger, &request, NULL, arena, response);
    locks_list(&accounting->locks, now, arena, response);
    return response;
}

/* ---- life cycle ---- */

struct accounting *accounting_new(uint64_t member_id, struct audit *audit)
{
    struct accounting *accounting = mem_zalloc(1, sizeof(*accounting));
    accounting->observer = (struct node_observer){
        .on_outcome = on_outcome,
        .on_effect = on_effect,
        .on_expiry = on_expiry,
        .on_watch_request = on_watch_request,
        .on_member_change = on_member_change,
        .on_position = on_position,
        .on_tick = client_waits_on_tick,
        .answer = answer,
        .name_caller = name_caller,
        .context = accounting,
    };

    pthread_mutex_init(&accounting->users, NULL);
    accounting->ledger = ledger_new(member_id);
    accounting->slow_log = slow_log_new(member_id);
    accounting->authors = authors_new();
    accounting->pending_authors = mem_zalloc(PENDING_AUTHORS_MAX, sizeof(*accounting->pending_authors));
    accounting->audit = audit;
    return accounting;
}

void accounting_free(struct accounting *accounting)
{
    accounting_free_loops(accounting);
    for (size_t i = 0; i < PENDING_AUTHORS_MAX; i++) caller_unref(accounting->pending_authors[i].caller);
    free(accounting->pending_authors);
    locks_clear(&accounting->locks);
    authors_free(accounting->authors);
    slow_log_free(accounting->slow_log);
    ledger_free(accounting->ledger);
    buf_deinit(&accounting->scratch);
    buf_deinit(&accounting->last_alarm);
    pthread_mutex_destroy(&accounting->users);
    free(accounting);
}

const struct node_observer *accounting_observer(struct accounting *accounting)
{
    return &accounting->observer;
}

struct ledger *accounting_ledger(struct accounting *accounting)
{
    return accounting->ledger;
}
