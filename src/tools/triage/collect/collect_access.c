/* Keeps model.access current, and decides when refused calls may try again. */
#include "tools/triage/collect/collect_internal.h"

#include "client/access_query.h"
#include "tools/triage/collect/failure.h"

#include <math.h>

/* The minimum pause between two queries of the user's permissions. It is longer after a failed query. */
#define ACCESS_QUERY_PAUSE (2 * SECOND)
#define FAILED_QUERY_PAUSE (5 * SECOND)

static void retry_refused(struct collector *collector)
{
    client_forget_refusals(collector->client);
    collector->health_is_refused = false;
    if (!collector->model->key_read.good) collector->access_asked = 0;
    if (!collector->model->lease_list.good) collector->leases_asked = 0;
}

static void on_access_result(void *context, const struct access *learnt)
{
    struct collector *collector = context;
    bool was_known = collector->model->access.is_known;
    collector->learning.is_running = false;
    collector->learning.has_failed = learnt->kind == ACCESS_UNDETERMINED;
    if (!collector->closed && access_update(&collector->model->access, learnt) && was_known) {
        collector->learning.found_no_change = false;
        collector->access_asked = 0;
        if (!access_needs_login(learnt)) retry_refused(collector);
    }
    collector_release_reads(collector);
}

/* Picks the member to ask for the user's permissions, or NULL. The member must answer, if only with a refusal. One
 * that knows a leader is preferred. */
static const struct model_member *member_to_learn_from(const struct model *model)
{
    const struct model_member *best = NULL;
    EACH_ROW (member, model) {
        bool refuses = !member->status.good && failure_is_refusal(member->status.trouble);
        if (member->is_learner || !(refuses || model_member_is_ours(model, member))) continue;
        if (best == NULL || (member->status.good && (!best->status.good || best->leader == 0))) best = member;
    }
    return best;
}

/* Whether to avoid resending a refused password, since members report repeated login failures. The password is
 * retried only once, and not in response to the auth change that invalidated it. */
static bool holds_back_password(struct collector *collector)
{
    struct learning *learning = &collector->learning;
    if (collector->model->access.kind != ACCESS_LOGIN_REFUSED || learning->is_urgent) return false;
    if (clock_monotonic() - learning->begun < ACCESS_QUERY_PAUSE)
        collector->model->auth_may_have_changed = false;
    return learning->has_resent_password;
}

/* The permission query may write to the raft log, so it runs only when needed. It runs periodically only if the
 * metrics do not show auth changes. */
void collector_learn_access(struct collector *collector)
{
    struct model *model = collector->model;
    struct learning *learning = &collector->learning;
    const struct model_member *member = member_to_learn_from(model);
    if (learning->is_running || holds_back_password(collector)) return;
    if (member == NULL) {
        if (!model_waits_for_endpoints(model)) access_update(&model->access, &(struct access){0});
        return;
    }

    int64_t now = clock_monotonic(), age = now - learning->begun;
    bool is_first = learning->begun == 0 || !model->access.is_known;
    /* Tolerate a short gap in the metrics: the next scrape will show any auth change soon enough. */
    bool has_metrics = member->metrics.good ||
                       (member->metrics.answered != 0 && now - member->metrics.answered < ACCESS_PERIOD);
    bool sees_changes = has_metrics && !isnan(model_scrape(member, 0)->auth_revision);
    bool has_paused = age >= (learning->has_failed ? FAILED_QUERY_PAUSE : ACCESS_QUERY_PAUSE);
    bool may_differ = is_first || learning->is_urgent || (has_paused && model->auth_may_have_changed) ||
                      (!sees_changes && age >= ACCESS_PERIOD);
    /* A simple token does not reveal its user's name, so retrying a failed query would not help. */
    bool is_nameless = model->access.user == NULL && collector->health_is_refused;
    /* Rate-limit queries that find no change. A member that refuses every token would otherwise trigger them
     * endlessly, since no permission explains its refusals. */
    bool is_wanted = learning->is_wanted && (has_paused || !learning->found_no_change);
    if (!may_differ && !is_wanted && !(has_paused && learning->has_failed && !is_nameless)) return;

    if (may_differ) model->auth_may_have_changed = false;
    if (may_differ && learning->begun != 0) retry_refused(collector);
    learning->has_resent_password = model->access.kind == ACCESS_LOGIN_REFUSED && !learning->is_urgent;
    learning->is_wanted = learning->is_urgent = false;
    learning->found_no_change = !may_differ;
    learning->is_running = true;
    learning->begun = now;
    if (!learning->has_failed) collector_hold_reads(collector);
    access_query(collector->client, member->endpoint, collector_deadline(collector), on_access_result,
                 collector);
}

/* A refusal that the known permissions do not explain triggers a new query. A reply without an endpoint comes from
 * the client's cache of refusals, and is ignored. */
void collector_note_refusal(struct collector *collector, const struct client_reply *reply, bool is_of_keys)
{
    struct learning *learning = &collector->learning;
    if (reply->endpoint == NULL || !client_error_is_refusal(reply->error) || learning->is_running ||
        learning->has_failed || access_needs_login(&collector->model->access))
        return;
    learning->is_wanted |= is_of_keys || client_error_is_of_login(reply->error);
}

void collector_note_reply(struct collector *collector, enum client_rpc rpc, const struct client_reply *reply)
{
    struct model *model = collector->model;
    const Etcdserverpb__RangeResponse *range = rpc == CLIENT_RANGE ? (const void *)reply->response : NULL;
    struct model_own *own = range != NULL ? model_own_at(model, range->header) : NULL;
    if (own != NULL) own->ranges++;
    if (own != NULL) own->served = model->now;
    if (own != NULL) own->range_bytes += protobuf_c_message_get_packed_size(&range->base);
    if (reply->error == NULL || reply->error->local || reply->endpoint == NULL) return;

    EACH_ROW (member, model) {
        if (rpc != CLIENT_RANGE || strcmp(member->endpoint, reply->endpoint) != 0) continue;
        member->own.ranges++;
        member->own.refusals++;
    }
    collector_note_refusal(collector, reply, rpc == CLIENT_RANGE);
    if (collector->learning.is_wanted) collector_learn_access(collector);
}
