/* The node's guard, which checks each request against the blocks, then the throttles, then the caps.
 *
 * The noisy neighbor may be root, or share the operator's address, so nobody is exempt for who they are. Only
 * an administrator's maintenance requests are never refused, and if they come from our tools they are not
 * even delayed. The tools are recognized by their user agent. Anybody can send that, but it counts only for
 * administrators, who could just as well remove the rule. */
#include "server/rules/rules_internal.h"

#include "watch/watch_inspect.h"

static const Cetcdpb__Rule everything = CETCDPB__RULE__INIT;

bool verdict_applies(const Cetcdpb__Rule *rule, const struct attempt *attempt)
{
    if (!rule_matches_client(rule, &attempt->client)) return false;
    if (!rule_matches_method(rule, api_method(attempt->origin->method))) return false;
    if (rule->prefix.len == 0 && !rule->writes) return true;
    /* an anonymous caller must not use up the prefix's allowance */
    if (rule->prefix.len > 0 && attempt->is_nobody) return false;
    unsigned access = footprint_access(rule, attempt->message);
    return rule->writes ? (access & (FOOTPRINT_ADDS | FOOTPRINT_DELETES)) != 0 : access != 0;
}

bool verdict_is_small(const Cetcdpb__Rule *rule, const struct attempt *attempt)
{
    if (rule->larger_than == 0) return false;
    return attempt->message == NULL ||
           protobuf_c_message_get_packed_size(attempt->message) <= rule->larger_than;
}

bool verdict_refuses(struct active_rule *active)
{
    metric_add(&active->refused, 1);
    return !active->rule->observe;
}

/* ---- requests ---- */

/* Records the call's user at its first request. A stream keeps that user, even if the token expires or the
 * user is deleted. */
static void name_call(struct node *node, const struct node_identity *identity)
{
    struct rate_limit *rate_limit = identity->origin.ticket;
    if (rate_limit == NULL || rate_limit->is_named) return;
    struct bytes user = caller_truncate_name(node_user(node, identity));
    rate_limit->is_named = true;
    rate_limit->is_dashboard =
        caller_is_dashboard(identity->origin.agent) && node_is_administrator(node, user);
    if (user.size > 0) rate_limit_name_user(rate_limit, user);
}

/* Whether this is an internal call of Lock or Election that deletes a key. No rule may stop that, or the next
 * waiter would have to wait for a lease to expire. */
static bool deletes_lock_key(const struct attempt *attempt)
{
    const struct rate_limit *rate_limit = attempt->origin->ticket;
    if (rate_limit == NULL || rate_limit->is_refusable) return false;
    return (footprint_access(&everything, attempt->message) & FOOTPRINT_DELETES) != 0;
}

/* Fills in who makes the attempt. Returns false if the attempt is exempt from all rules. */
static bool identify(struct attempt *attempt, const struct node_identity *identity)
{
    const struct node_origin *origin = attempt->origin = &identity->origin;
    const struct caller_names *names = connection_names(origin->connection);
    bool logs_in = attempt->request != NULL && attempt->request->operation == NODE_AUTH_PASSWORD;
    struct bytes user = logs_in ? node_login_name(attempt->request->raw) : node_user(attempt->node, identity);
    attempt->client = (struct rule_client){caller_truncate_name(user), names->certificate, names->host};
    if (deletes_lock_key(attempt)) return false;

    if (!node_is_administrator(attempt->node, user)) {
        attempt->is_nobody = user.size == 0;
        /* Exempt a request with a bad token, which the node refuses at once. The token may be an
         * administrator's, who logs in again after that error. */
        return logs_in || !attempt->is_nobody || identity->kind == NODE_IDENTITY_NONE;
    }

    bool is_maintenance = !api_method_has(api_method(origin->method), API_OF_APPLICATIONS);
    attempt->is_spared = is_maintenance || footprint_is_health_check(attempt->message);
    if (caller_is_dashboard(origin->agent))
        return !attempt->is_spared && footprint_access(&everything, attempt->message) != FOOTPRINT_READS;
    return !attempt->is_spared || !bytes_starts_with(origin->agent, BYTES_LITERAL("etcdctl/"));
}

static struct node_verdict judge(struct rules *rules, struct attempt *attempt,
                                 const struct node_identity *identity)
{
    struct node_verdict verdict = {0};
    if (!identify(attempt, identity)) return verdict;
    for (size_t i = rules->built_in_count; i < rules->count && !attempt->is_spared; i++) {
        struct active_rule *active = rules->active[i];
        if (active->rule->action != RULE_BLOCK || (active->rule->observe && attempt->has_waited)) continue;
        if (verdict_applies(active->rule, attempt) && verdict_refuses(active)) return active->refusal;
    }

    if (!attempt->has_waited) verdict = rate_limit_check(rules, attempt);
    bool goes_on = verdict.error == API_OK && verdict.wait == 0;
    return goes_on && !attempt->is_spared ? caps_check(rules, attempt) : verdict;
}

static struct node_verdict check(void *context, struct node *node, struct node_request *request,
                                 bool has_waited)
{
    struct rules *rules = context;
    struct rate_limit *rate_limit = request->identity.origin.ticket;
    name_call(node, &request->identity);
    if (rate_limit != NULL && !rate_limit_admits(rate_limit) && verdict_refuses(rules->client_rate))
        return rules->client_rate->refusal;

    /* A login is judged once, before its password is compared. */
    if (rules->count == rules->built_in_count || request->operation == NODE_AUTHENTICATE)
        return (struct node_verdict){0};
    struct attempt attempt = {.node = node,
                              .message = request->message,
                              .request = request,
                              .has_waited = has_waited};
    return judge(rules, &attempt, &request->identity);
}

static const char *check_watch(void *context, struct node *node, const struct node_identity *identity,
                               const void *request)
{
    struct rules *rules = context;
    name_call(node, identity);
    if (rules->count == rules->built_in_count) return NULL;
    return judge(rules, &(struct attempt){.node = node, .message = request}, identity).text;
}

/* ---- answers ---- */

uint64_t rules_answer_limit(const struct rules *rules, enum rule_measure measure)
{
    const struct active_rule *active = rules->answer_limits[measure];
    return (uint64_t)(active == NULL ? RULE_UNLIMITED : rule_limit(active->rule, measure));
}

bool rules_refuse_answer(struct rules *rules, uint64_t keys, uint64_t bytes)
{
    if (keys > rules_answer_limit(rules, RULE_KEYS)) return verdict_refuses(rules->answer_limits[RULE_KEYS]);
    return bytes > rules_answer_limit(rules, RULE_BYTES) && verdict_refuses(rules->answer_limits[RULE_BYTES]);
}

static enum api_error check_answer(void *context, struct node_request *request, uint64_t keys, uint64_t bytes,
                                   bool is_complete)
{
    struct rate_limit *rate_limit = request->identity.origin.ticket;
    if (rules_refuse_answer(context, keys, bytes)) return API_ERROR_RANGE_TOO_LARGE;
    if (is_complete || rate_limit == NULL || rate_limit_allows_next_part(rate_limit, bytes)) return API_OK;
    rate_limit_refuse(rate_limit, request);
    return request->error;
}

struct node_guard verdict_guard(struct rules *rules)
{
    return (struct node_guard){.check = check,
                               .check_watch = check_watch,
                               .check_answer = check_answer,
                               .on_leave = caps_on_leave,
                               .on_changes = caps_on_changes,
                               .reads_previous = caps_reads_previous,
                               .context = rules};
}

/* ---- open streams ---- */

struct search {
    const Cetcdpb__Rule *rule;
    bool is_found;
};

static bool search_watcher(void *context, const struct watch_watcher *watcher)
{
    struct search *search = context;
    search->is_found = rule_matches_range(search->rule, watcher->key, watcher->range_end);
    return !search->is_found;
}

static bool applies_to_stream(const Cetcdpb__Rule *rule, const struct rate_limit *stream)
{
    if (stream->connection == NULL) return false;
    const struct caller_names *names = connection_names(stream->connection);
    const struct rule_client client = {bytes_of(stream->user, stream->user_size), names->certificate,
                                       names->host};
    if (stream->is_dashboard || !rule_matches_client(rule, &client)) return false;

    struct search search = {.rule = rule, .is_found = rule->prefix.len == 0};
    if (!search.is_found && stream->watches != NULL)
        watch_stream_visit(stream->watches, search_watcher, &search);
    return search.is_found;
}

void verdict_review_streams(struct rules *rules, struct active_rule *active)
{
    const Cetcdpb__Rule *rule = active->rule;
    struct rate_limit *stream;
    if (rule->action == RULE_CAP || rule->writes || !rule_matches_method(rule, api_method(API_METHOD_WATCH)))
        return;

    /* For a rule with a prefix, end streams with Unavailable: clients then create their watchers again, and
     * so keep those outside the prefix. */
    enum grpc_code code = rule->prefix.len > 0 ? GRPC_UNAVAILABLE : api_error_code(active->refusal.error);
    LIST_FOREACH (stream, &rules->streams, link) {
        if (!applies_to_stream(rule, stream)) continue;
        if (rule->action == RULE_THROTTLE)
            rate_limit_attach_throttle(stream, active);
        else if (verdict_refuses(active))
            rate_limit_end_stream(stream, code, active->refusal.text);
    }
}
