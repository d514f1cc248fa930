/* Unary methods that the node answers, and the limits of their answers (api/response_size.h).
 *
 *     read, list   node ─▶ size ─▶ rate ─▶ room ─▶ answer
 *     write        room ─▶ size ─▶ node ─▶ rate ─▶ answer
 *
 * A read can be repeated, so it is checked after the node has run it. It is refused if its answer is too large
 * ("size") or the client is far over its rate limit ("rate"). If the connection lacks buffer space ("room"), the
 * answer is dropped and the read is repeated later.
 *
 * A write must have the same effect on every member, whatever that member's limits, and must be answered once it is
 * applied. So it is checked in advance: it waits for buffer space, and a read-only trial measures what it would
 * return. Afterwards the answer can only be delayed.
 */
#include "server/services/service.h"

#include "api/response_size.h"
#include "base/container.h"
#include "server/engine/rpc.h"
#include "server/rules/rate_limit.h"
#include "server/rules/rules.h"

enum {
    SMALL_ANSWER_BYTES_MAX = 4096, /* answers of up to this many bytes are sent even over the rate limit */
    KEY_BYTES_MAX = 2 << 20        /* the largest key and value that the default --max-request-bytes allows */
};

/* The state of a unary call, in the call's arena. It holds a reference to the call while `asking` or `delay` is set. */
struct unary {
    struct rpc rpc; /* must be first: call_observer reads the call's context as a struct rpc */
    struct grpc_call *call;
    enum api_method_id method;
    enum response_kind kind;
    struct rpc *asking;            /* the request pending at the node: `rpc`, the trial or NULL */
    struct rate_limit *rate_limit; /* NULL: the call is not limited */
    uint64_t trial_work;           /* the trial's read work, which is charged only if the write fails */
    struct loop_timer delay;       /* armed while the rate limit delays the answer of a write */
};

static const struct service_context *context_of(const struct unary *unary)
{
    return grpc_call_server_context(unary->call);
}

static bool has_failed(const struct node_request *request)
{
    return request->error != API_OK || request->error_text != NULL;
}

static void ask(struct unary *unary, struct rpc *rpc, void (*done)(struct rpc *rpc))
{
    rpc->request.identity.origin.ticket = unary->rate_limit;
    rpc->loop = grpc_call_loop(grpc_call_ref(unary->call));
    rpc->done = done;
    rpc->context = unary;
    unary->asking = rpc;
    rpc_start(rpc, context_of(unary)->engine);
}

static void drop_response(struct node_request *request)
{
    blob_unref(request->response);
    request->response = NULL;
    blob_list_deinit(&request->response_rest);
}

static void fail(const struct unary *unary, const struct node_request *request)
{
    if (unary->rate_limit != NULL) rate_limit_count_refusal(unary->rate_limit, request->error);
    service_fail(unary->call, request);
}

/* ---- the answer ---- */

/* Sends the response and finishes the call. The call takes a new reference to request->response, and takes
 * over the references in request->response_rest. */
static void reply(struct grpc_call *call, struct node_request *request)
{
    struct blob_list *rest = &request->response_rest;
    if (rest->count == 0) {
        grpc_call_reply(call, blob_ref(request->response));
        return;
    }
    struct grpc_part *parts = arena_alloc(grpc_call_arena(call), (rest->count + 1) * sizeof(*parts));
    parts[0] = grpc_part_of_blob(blob_ref(request->response));
    for (size_t i = 0; i < rest->count; i++) parts[i + 1] = grpc_part_of_blob(rest->items[i]);
    grpc_call_send(call, parts, rest->count + 1);
    grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
    rest->count = 0;
}

/* Whether a list response exceeds --max-range-bytes or --max-range-keys. The node checks ranges itself. Lists
 * are checked here because they may come from the leader instead of the local node. */
static bool is_too_long_a_list(const struct unary *unary)
{
    const struct service_context *context = context_of(unary);
    struct bytes answer = blob_bytes(unary->rpc.request.response);
    return unary->kind == RESPONSE_OF_LIST &&
           rules_refuse_answer(context->rules, response_list_length(unary->method, answer), answer.size);
}

/* Charges the request to the client's rate limit, or turns its result into a refusal. Returns how long to delay the
 * answer. */
static int64_t charge_or_refuse(struct unary *unary)
{
    struct node_request *request = &unary->rpc.request;
    if (request->error == API_ERROR_RATE_LIMITED) return 0;
    if (!has_failed(request) && is_too_long_a_list(unary)) request->error = API_ERROR_LIST_TOO_LARGE;
    if (has_failed(request)) request->read_work += unary->trial_work;
    bool is_large = !has_failed(request) && node_response_size(request) > SMALL_ANSWER_BYTES_MAX &&
                    grpc_call_is_live(unary->call);
    int64_t delay = rate_limit_charge_request(unary->rate_limit, request,
                                              is_large ? CHARGE_UNLESS_DEEP_IN_DEBT : CHARGE_ALWAYS);
    if (delay == 0 || !response_is_repeatable(unary->kind)) return delay;
    rate_limit_refuse(unary->rate_limit, request);
    return 0;
}

static void on_answer(struct rpc *rpc)
{
    struct unary *unary = rpc->context;
    struct grpc_call *call = unary->call;
    struct node_request *request = &rpc->request;
    unary->asking = NULL;

    int64_t delay = unary->rate_limit == NULL ? 0 : charge_or_refuse(unary);
    budget_set(&request->memory, delay > 0 ? node_response_size(request) : 0);
    if (delay > 0) {
        metric_add(&engine_node_metrics(rpc->engine)->waited[WAIT_ADMISSION], (uint64_t)delay);
        loop_timer_set(rpc->loop, &unary->delay, clock_monotonic() + delay);
        return;
    }

    if (has_failed(request))
        fail(unary, request);
    else if (response_is_repeatable(unary->kind) && grpc_call_is_live(call) &&
             !grpc_call_has_room(call, node_response_size(request)))
        grpc_call_wait_for_room(call);
    else
        reply(call, request);
    drop_response(request); /* not earlier: the call's statistics read the response */
    grpc_call_unref(call);
}

static void on_delay_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    on_answer(&CONTAINER(timer, struct unary, delay)->rpc);
}

/* ---- measuring a write's response with a trial read ---- */

/* Whether a write's response could exceed the size limits, so that a trial read must measure it. A single key is
 * always allowed. */
static bool needs_trial(const struct unary *unary)
{
    if (unary->kind != RESPONSE_OF_WRITE || unary->rate_limit == NULL) return false;
    uint64_t keys = response_max_keys(unary->method, unary->rpc.request.message);
    uint64_t bytes = keys < UINT32_MAX ? keys * KEY_BYTES_MAX : RULE_UNLIMITED;
    const struct rules *rules = context_of(unary)->rules;
    return keys > 1 &&
           (keys > rules_answer_limit(rules, RULE_KEYS) || bytes > rules_answer_limit(rules, RULE_BYTES));
}

/* Whether a transaction would exceed --max-range-bytes by reading values that it puts itself. The trial
 * cannot measure these reads, because it writes nothing. Reading back up to the request's own size is always
 * allowed. */
static bool reads_back_too_much(const struct unary *unary)
{
    const struct node_request *request = &unary->rpc.request;
    uint64_t bytes = response_read_back_bytes(unary->method, request->message);
    return bytes > request->raw.size && rules_refuse_answer(context_of(unary)->rules, 0, bytes);
}

/* Submits or refuses a write after its trial read. Most errors of the trial are ignored, so that the write
 * itself reports errors in the same order as etcd. But a bad revision refuses the write: the write might skip
 * the nested branch that failed, and return a response whose size was never measured. */
static void on_trial(struct rpc *trial)
{
    struct unary *unary = trial->context;
    struct node_request *request = &trial->request;
    enum grpc_code code = rpc_code(request);
    unary->asking = NULL;
    unary->trial_work = request->read_work;
    drop_response(request);

    if (request->error == API_ERROR_RANGE_TOO_LARGE) request->error = API_ERROR_WRITE_ANSWER_TOO_LARGE;
    bool is_refused =
        code == GRPC_RESOURCE_EXHAUSTED || code == GRPC_UNAVAILABLE || code == GRPC_OUT_OF_RANGE;
    if (grpc_call_is_live(unary->call) && !is_refused) {
        ask(unary, &unary->rpc, on_answer);
    } else {
        if (request->error != API_ERROR_RATE_LIMITED)
            rate_limit_charge_request(unary->rate_limit, request, CHARGE_ALWAYS);
        fail(unary, request);
    }
    grpc_call_unref(unary->call);
}

static void begin_trial(struct unary *unary)
{
    struct arena *arena = grpc_call_arena(unary->call);
    struct rpc *trial = arena_zalloc(arena, sizeof(*trial));
    trial->request.operation = NODE_TXN;
    trial->request.message = response_trial_txn(unary->method, unary->rpc.request.message, arena);
    trial->request.identity = unary->rpc.request.identity;
    trial->request.is_trial = true;
    ask(unary, trial, on_trial);
}

/* ---- the call ---- */

/* Submits the request or its trial. This also runs when a call that waited for buffer space may continue. */
void service_unary_begin(struct grpc_call *call)
{
    struct unary *unary = grpc_call_context(call);
    unary->rpc.request.read_work = 0;
    if (!needs_trial(unary)) {
        ask(unary, &unary->rpc, on_answer);
    } else if (reads_back_too_much(unary)) {
        unary->rpc.request.error = API_ERROR_WRITE_ANSWER_TOO_LARGE;
        rate_limit_charge_request(unary->rate_limit, &unary->rpc.request, CHARGE_ALWAYS);
        fail(unary, &unary->rpc.request);
    } else {
        begin_trial(unary);
    }
}

void service_unary_start(struct grpc_call *call, const void *message, struct bytes raw)
{
    const struct service_method *method = service_method_of(call);
    const struct service_context *context = grpc_call_server_context(call);
    struct arena *arena = grpc_call_arena(call);
    struct unary *unary = arena_zalloc(arena, sizeof(*unary));
    unary->call = call;
    unary->method = method->id;
    unary->kind = response_kind_of(method->id, message);
    unary->delay.run = on_delay_over;
    unary->rpc.request.operation = method->operation;
    unary->rpc.request.message = message;
    unary->rpc.request.raw = raw;
    service_identify(call, arena, &unary->rpc.request.identity);

    if (rules_are_active(context->rules) && unary->kind != RESPONSE_SMALL) {
        unary->rate_limit = arena_alloc(arena, sizeof(*unary->rate_limit));
        rate_limit_init(unary->rate_limit, context->rules, call, raw.size);
    }

    grpc_call_set_context(call, unary);
    if (unary->kind != RESPONSE_OF_WRITE ||
        grpc_call_reserve_room(call, response_bytes_to_reserve(method->id, message)))
        service_unary_begin(call);
}

/* The client has disconnected, so the node can drop the request. */
void service_unary_cancel(struct grpc_call *call)
{
    struct unary *unary = grpc_call_context(call);
    if (unary == NULL) return;
    if (unary->asking != NULL && !unary->asking->delivered) rpc_cancel(unary->asking);
    if (loop_timer_is_set(&unary->delay)) loop_timer_set(unary->rpc.loop, &unary->delay, clock_monotonic());
}
