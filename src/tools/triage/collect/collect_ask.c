/* Decides what the collector asks each member, and the cluster as a whole, over gRPC. */
#include "tools/triage/collect/collect_internal.h"

#include "api/message.h"
#include "base/cstring.h"

#include <string.h>

#define ADVERTISED_PERIOD (10 * SECOND)
/* Hashing reads the whole key space, so it is rare and skipped for large databases. */
#define HASH_PERIOD    (60 * SECOND)
#define HASH_BYTES_MAX (64 * 1024 * 1024)

static const Etcdserverpb__StatusRequest status_request = ETCDSERVERPB__STATUS_REQUEST__INIT;
static const Etcdserverpb__MemberListRequest list_request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;

void collector_ask_read(struct collector *collector, const struct model_member *member)
{
    const struct access *access = &collector->model->access;
    if (!model_member_is_ours(collector->model, member) || member->is_learner ||
        collector->learning.hold != NULL)
        return;

    if (access->is_limited ? access->range_count > 0 : !collector->health_is_refused) {
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        request.key = message_binary(access->is_limited ? access->ranges[0].key : BYTES_LITERAL("health"));
        request.count_only = true;
        question_send(collector, ANSWER_READ, member->serial, member->endpoint, CLIENT_RANGE, &request.base);
    } else if (!string_starts_with(member->version, "3.4.")) {
        /* The user may read no key, so read the member list linearizably instead, which works since etcd
         * 3.5. */
        Etcdserverpb__MemberListRequest request = list_request;
        request.linearizable = true;
        question_send(collector, ANSWER_READ, member->serial, member->endpoint, CLIENT_MEMBER_LIST,
                      &request.base);
    }
}

/* Requests the member's report, and the reports that it has received from members that do not answer us. */
static void ask_conditions(struct collector *collector, const struct model_member *member)
{
    const struct model *model = collector->model;
    uint64_t others[MODEL_MEMBERS_MAX];
    Cetcdpb__ConditionsRequest request = CETCDPB__CONDITIONS_REQUEST__INIT;
    request.others = others;
    EACH_ROW (other, model)
        if (other->listed && !(other->status.good && other->conditions.good))
            others[request.n_others++] = other->id;
    question_send(collector, ANSWER_CONDITIONS, member->serial, member->endpoint, CLIENT_CONDITIONS,
                  &request.base);
}

void collector_ask_rules(struct collector *collector, const struct model_member *member)
{
    if (!member->clients.good) return;
    Cetcdpb__RuleListRequest request = CETCDPB__RULE_LIST_REQUEST__INIT;
    question_send(collector, ANSWER_RULES, member->serial, member->endpoint, CLIENT_RULE_LIST, &request.base);
}

void collector_ask_details(struct collector *collector, const struct model_member *member)
{
    collector_ask_read(collector, member);
    if (member->status.good && model_member_is_foreign(collector->model, member))
        question_send(collector, ANSWER_FOREIGN_MEMBERS, member->serial, member->endpoint, CLIENT_MEMBER_LIST,
                      &list_request.base);
    if (!model_member_is_ours(collector->model, member) || model_member_is_original(member)) return;

    ask_conditions(collector, member);
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    request.limit =
        collector->model->is_glance || member->experience.is_bad ? CLIENTS_ASKED_IN_TROUBLE : CLIENTS_ASKED;
    question_send(collector, ANSWER_CLIENTS, member->serial, member->endpoint, CLIENT_CLIENT_LIST,
                  &request.base);
}

/* Returns the endpoint to ask about the whole cluster: preferably a voter of this cluster that knows a
 * leader, or else any of its members that answers. NULL if none answers. */
static const char *cluster_endpoint(const struct model *model)
{
    const struct model_member *best = NULL;
    if (model_waits_for_endpoints(model)) return NULL;
    EACH_ROW (member, model) {
        if (!model_member_is_ours(model, member)) continue;
        if (best == NULL || best->is_learner ||
            (best->leader == 0 && member->leader != 0 && !member->is_learner))
            best = member;
    }
    return best == NULL ? NULL : best->endpoint;
}

/* Returns whether the period is over, and if so starts the next one. */
static bool is_due(int64_t *asked, int64_t period)
{
    int64_t now = clock_monotonic();
    if (*asked != 0 && now - *asked < period) return false;
    *asked = now;
    return true;
}

static void ask_lists(struct collector *collector, const char *endpoint)
{
    question_send(collector, ANSWER_MEMBERS, 0, endpoint, CLIENT_MEMBER_LIST, &list_request.base);
    if (question_find(collector, ANSWER_LEASES, 0) != NULL ||
        !is_due(&collector->leases_asked, collector->model->lease_list.period))
        return;
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    question_send(collector, ANSWER_LEASES, 0, endpoint, CLIENT_LEASE_LEASES, &request.base);
}

/* Tests our login with a serializable read of one key, which is cheap. The status does not show a missing
 * login, because releases before 3.6 return it without one. */
static void ask_access(struct collector *collector, const char *endpoint)
{
    const struct model_fetch *access = &collector->model->key_read;
    bool has_failed = !access->good && access->trouble != MODEL_LOGIN && access->trouble != MODEL_FORBIDDEN;
    if (question_find(collector, ANSWER_ACCESS, 0) != NULL || collector->learning.is_running ||
        collector_keeps_losing_tokens(collector) ||
        !(is_due(&collector->access_asked, ACCESS_PERIOD) || (has_failed && access->failures == 1)))
        return;

    /* If the known permissions make a refusal certain, record the refusal without sending the request. */
    enum access_kind kind = collector->model->access.kind;
    if (kind == ACCESS_BY_ROLES || kind == ACCESS_NO_LOGIN) {
        const struct model_failure forbidden = {MODEL_FORBIDDEN, api_error_text(API_ERROR_PERMISSION_DENIED)},
                                   no_login = {MODEL_LOGIN, api_error_text(API_ERROR_USER_EMPTY)};
        question_fail(collector, &(struct question){.kind = ANSWER_ACCESS, .started = clock_monotonic()},
                      kind == ACCESS_NO_LOGIN ? no_login : forbidden);
        return;
    }

    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(BYTES_LITERAL("\0"));
    request.serializable = request.keys_only = true;
    question_send(collector, ANSWER_ACCESS, 0, endpoint, CLIENT_RANGE, &request.base);
}

/* Checks where the extra endpoints (model_alias) lead: each new one at once, and all of them if `is_time` is
 * set. */
static void ask_aliases(struct collector *collector, bool is_time)
{
    const struct model *model = collector->model;
    EACH_OF (alias, model->aliases, model->alias_count) {
        if (alias->is_checked && !is_time) continue;
        question_send(collector, ANSWER_ALIAS, alias->serial, alias->endpoint, CLIENT_MEMBER_LIST,
                      &list_request.base);
    }
}

void collector_ask_advertised(struct collector *collector)
{
    struct model *model = collector->model;
    if (model->member_list.answered == 0) return;
    bool is_time = is_due(&collector->advertised_asked, ADVERTISED_PERIOD);
    ask_aliases(collector, is_time);
    EACH_ROW (member, model) {
        if (!((is_time && model_member_is_ours(model, member)) || model_member_may_have_moved(member)) ||
            member->client_url[0] == 0 || strncasecmp(member->client_url, "unix", 4) == 0 ||
            model_same_endpoint(member->endpoint, member->client_url))
            continue;
        question_send(collector, ANSWER_ADVERTISED, member->serial, member->client_url, CLIENT_STATUS,
                      &status_request.base);
    }
}

/* The newest revision that all members have; 0 if a member is missing or too large to hash. */
static int64_t common_revision(const struct model *model)
{
    int64_t least = 0;
    EACH_ROW (member, model) {
        if (!member->listed) continue;
        if (!model_member_is_ours(model, member) || member->db_in_use > HASH_BYTES_MAX) return 0;
        if (least == 0 || member->revision < least) least = member->revision;
    }
    return least;
}

void collector_ask_hashes(struct collector *collector)
{
    struct model *model = collector->model;
    int64_t revision = common_revision(model);
    size_t hashed = 0, listed = 0;
    EACH_ROW (member, model) {
        listed += member->listed;
        hashed += member->listed && member->hash.revision > 0;
    }
    /* A member that is new or has come back is compared sooner. */
    int64_t period = hashed > 0 && hashed < listed ? HASH_PERIOD / 4 : HASH_PERIOD;
    if (revision == 0 || model->access.is_limited || model->member_count < 2 ||
        !is_due(&collector->hash_asked, period))
        return;
    EACH_ROW (member, model) {
        if (!member->listed) continue;
        Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
        request.revision = revision;
        struct question *question = question_send(collector, ANSWER_HASH, member->serial, member->endpoint,
                                                  CLIENT_HASH_KV, &request.base);
        if (question != NULL) question->revision = revision;
    }
}

void collector_ask_usage(struct collector *collector)
{
    enum { DIRECTORIES = 1000 };
    const struct model *model = collector->model;
    const struct model_member *asked = NULL;
    int best = 0;
    EACH_ROW (member, model) {
        int rank = 1 + (member->id != model->leader) + 2 * !model_member_is_original(member);
        if (!member->is_up || member->is_learner || !model_member_is_ours(model, member) || rank <= best)
            continue;
        asked = member;
        best = rank;
    }
    if (asked == NULL || !model->wants_usage || model->access.is_limited ||
        !is_due(&collector->usage_asked, USAGE_PERIOD))
        return;

    if (model_member_is_original(asked)) {
        collector_sample(collector, asked, question_on_reply,
                         question_new(collector, ANSWER_USAGE, asked->serial));
        return;
    }
    Cetcdpb__UsageRequest request = CETCDPB__USAGE_REQUEST__INIT;
    request.directories = DIRECTORIES;
    request.keys = 1;
    request.serializable = true;
    question_send(collector, ANSWER_USAGE, asked->serial, asked->endpoint, CLIENT_USAGE, &request.base);
}

void collector_ask_cluster(struct collector *collector)
{
    const char *endpoint = cluster_endpoint(collector->model);
    if (endpoint == NULL) return;
    ask_lists(collector, endpoint);
    ask_access(collector, endpoint);
    collector_start_traffic_watch(collector);
}

void collector_ask_lists(struct collector *collector)
{
    const char *endpoint = cluster_endpoint(collector->model);
    collector->leases_asked = 0;
    collector->learning.is_urgent = true;
    collector_learn_access(collector);
    if (endpoint != NULL) ask_lists(collector, endpoint);
}

void collector_ask_member(struct collector *collector, const struct model_member *member)
{
    if (member->endpoint[0] == 0) return;
    question_send(collector, ANSWER_STATUS, member->serial, member->endpoint, CLIENT_STATUS,
                  &status_request.base);
    collector_ask_details(collector, member);
    /* If the member did not answer last time, request its metrics at once: that request shows the reason
     * sooner than the status does. */
    if (!member->is_foreign && !member->status.good) collector_ask_metrics(collector, member);
}

void collector_ask_new_members(struct collector *collector)
{
    struct model *model = collector->model;
    EACH_ROW (member, model)
        if (!member->status.asked) collector_ask_member(collector, member);
}
