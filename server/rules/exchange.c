/* Answers operators' requests about traffic rules and settings, and exchanges the rules with other
 * members. */
#include "server/rules/rules_internal.h"

#include "api/message.h"
#include "base/array.h"

#include <assert.h>

/* The most rules that an operator can set, because every request is compared with every rule. Members that
 * cannot reach each other may together accept more. */
enum { RULES_MAX = 100 };

static char *register_name(const char *name, struct arena *arena)
{
    return arena_printf(arena, REGISTER_OF_RULE "%s", name);
}

/* ---- operators' requests; the lock is held ---- */

static struct error *check_not_built_in(const struct rules *rules, const char *name)
{
    for (size_t i = 0; i < rules->built_in_count; i++)
        if (strcmp(rules->active[i]->rule->name, name) == 0)
            return error_new(ERROR_INVALID,
                             "this rule is the member's flag --%s; change that, and restart it", name);
    return NULL;
}

static struct error *set_rule(struct rules *rules, struct registers *registers,
                              const Cetcdpb__RuleSetRequest *request, struct arena *arena)
{
    struct buf encoded = {0};
    const Cetcdpb__Rule *rule = request->rule;
    if (rule == NULL) return error_new(ERROR_INVALID, "the request has no rule");
    TRY(rule_check(rule));
    TRY(check_not_built_in(rules, rule->name));
    const char *name = register_name(rule->name, arena);
    if (registers_find(registers, name) == NULL && rules->count - rules->built_in_count >= RULES_MAX)
        return error_new(
            ERROR_LIMIT,
            "there are %d rules already; remove one, or join several by a network or a shorter prefix",
            RULES_MAX);

    message_pack(&encoded, &rule->base);
    registers_set(registers, name, arena_take_bytes(arena, &encoded), request->milliseconds,
                  clock_monotonic());
    return NULL;
}

static struct error *remove_rule(struct rules *rules, struct registers *registers,
                                 const Cetcdpb__RuleRemoveRequest *request, struct arena *arena)
{
    const char *name = register_name(request->name, arena);
    if (registers_find(registers, name) == NULL) {
        TRY(check_not_built_in(rules, request->name));
        return error_new(ERROR_NOT_FOUND, "there is no rule of this name; `rule list` shows the names");
    }
    registers_remove(registers, name);
    return NULL;
}

static uint64_t database_size(const struct rules *rules)
{
    return (uint64_t)metric_gauge_read(&engine_node_metrics(rules->engine)->db_size);
}

static struct error *edit(struct rules *rules, struct registers *registers,
                          const struct rules_request *request, struct arena *arena)
{
    const void *message = request->message;
    switch (request->method) {
    case API_METHOD_RULE_SET:
        return set_rule(rules, registers, message, arena);
    case API_METHOD_RULE_REMOVE:
        return remove_rule(rules, registers, message, arena);
    default:
        assert(request->method == API_METHOD_SETTING_SET);
        return overrides_set(rules->overrides, message, database_size(rules), registers, arena);
    }
}

/* Merges the rules that etcdctl has carried here from another member. */
static struct error *merge(struct rulebook *book, const struct rules_request *request, int64_t now)
{
    const Cetcdpb__Registers *news = ((const Cetcdpb__RuleMergeRequest *)request->message)->registers;
    if (request->consent == CONSENT_FINAL) return rulebook_hear(book, news, now);
    const Cetcdpb__Registers *checked = rulebook_checked_part(news);
    return checked == NULL ? NULL
                           : registers_merge(rulebook_provisional(book, request->basis, now), checked, now);
}

static struct error *change(struct rules *rules, const struct rules_request *request, struct arena *arena)
{
    struct rulebook *book = &rules->book;
    int64_t now = clock_monotonic();
    if (request->method == API_METHOD_RULE_MERGE) return merge(book, request, now);
    if (request->consent == CONSENT_FINAL) return edit(rules, &book->shared, request, arena);
    return edit(rules, rulebook_provisional(book, request->basis, now), request, arena);
}

static Cetcdpb__RuleStatus *status_of(const struct rules *rules, struct active_rule *active,
                                      struct arena *arena)
{
    Cetcdpb__RuleStatus *status = (void *)message_new(&cetcdpb__rule_status__descriptor, arena);
    const struct register_value *value =
        registers_find(rulebook_in_force(&rules->book), register_name(active->rule->name, arena));
    status->rule = (void *)message_copy(&active->rule->base, arena);
    int64_t refused_at = atomic_load(&active->logged.refused_at);
    status->refuses = refused_at != 0 && clock_monotonic() - refused_at < MINUTE;
    status->refused = metric_read(&active->refused);
    status->delayed = metric_read(&active->delayed);
    if (value != NULL)
        status->milliseconds_left = registers_milliseconds_left(value->expires_at, clock_monotonic());

    for (enum rule_measure measure = 0; active->cap.is_counted && measure < RULE_MEASURES; measure++)
        if (rule_limits(active->rule, measure))
            rule_add_amount(&status->used, &status->n_used, measure, (uint64_t)active->cap.used.of[measure],
                            arena);
    return status;
}

static void list(const struct rules *rules, struct buf *out, struct arena *arena)
{
    Cetcdpb__RulesResponse response = CETCDPB__RULES_RESPONSE__INIT;
    for (size_t i = 0; i < rules->count; i++)
        ARRAY_ADD_IN(arena, response.rules, response.n_rules, status_of(rules, rules->active[i], arena));
    response.registers = rulebook_tell(&rules->book, clock_monotonic(), arena);
    response.takes_narrow_rules = true;
    response.unsaved = rules->file.saved_version != rulebook_version(&rules->book);
    response.is_provisional = rules->book.has_provisional;
    response.lacks_leader = !auth_query_has_leader(rules->engine);

    if (rules->file.problem != NULL)
        response.problem = rules->file.problem->text;
    else if (rules->unknown_count > 0)
        response.problem =
            arena_strdup(arena, "it does not enforce the rules of a later release; upgrade it");
    else if (response.is_provisional)
        response.problem =
            arena_strdup(arena, "its latest changes are provisional until it reaches a quorum");
    message_pack(out, &response.base);
}

/* Appends the list of settings to the encoded response in `out`. Does not need the lock. */
static struct error *list_settings(const struct rules *rules, const Cetcdpb__SettingListRequest *request,
                                   struct buf *out, struct arena *arena)
{
    Cetcdpb__RulesResponse response = CETCDPB__RULES_RESPONSE__INIT;
    TRY(overrides_list(rules->overrides, request, database_size(rules), &response, arena));
    message_pack(out, &response.base);
    return NULL;
}

struct error *rules_answer(struct rules *rules, struct node *node, const struct rules_request *request,
                           struct buf *response)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    if (request->consent == CONSENT_FINAL) rules_settle(rules, request->basis);
    if (request->consent != CONSENT_REFUSED) {
        pthread_mutex_lock(&rules->lock);
        error = change(rules, request, arena);
        pthread_mutex_unlock(&rules->lock);
    }
    rules_refresh(rules, node);

    if (error == NULL) {
        pthread_mutex_lock(&rules->lock);
        list(rules, response, arena);
        pthread_mutex_unlock(&rules->lock);
        if (request->method == API_METHOD_SETTING_SET)
            error = list_settings(rules, &(Cetcdpb__SettingListRequest){0}, response, arena);
        if (request->method == API_METHOD_SETTING_LIST)
            error = list_settings(rules, request->message, response, arena);
    }
    arena_free(arena);
    return error;
}

/* ---- exchanging rules and cap usage with other members ---- */

static Cetcdpb__Share *share_of(const struct active_rule *active, struct arena *arena)
{
    Cetcdpb__Share *share = (void *)message_new(&cetcdpb__share__descriptor, arena);
    share->rule = register_edit_to_message(active->edit, arena);
    for (enum rule_measure measure = RULE_BYTES; measure <= RULE_LEASES; measure++)
        rule_add_amount(&share->held, &share->n_held, measure, (uint64_t)active->own_share.of[measure],
                        arena);
    return share;
}

void rules_write_update(struct rules *rules, Cetcdpb__RuleNews *news, struct arena *arena)
{
    pthread_mutex_lock(&rules->lock);
    news->registers = rulebook_tell(&rules->book, clock_monotonic(), arena);
    for (size_t i = 0; i < rules->count; i++)
        if (rules->active[i]->rule->action == RULE_CAP && rules->active[i]->rule->prefix.len == 0)
            ARRAY_ADD_IN(arena, news->shares, news->n_shares, share_of(rules->active[i], arena));
    pthread_mutex_unlock(&rules->lock);
}

bool rules_were_ever_set(struct rules *rules)
{
    pthread_mutex_lock(&rules->lock);
    bool has_news = rules->book.shared.seen_count > 0;
    pthread_mutex_unlock(&rules->lock);
    return has_news;
}

/* Returns the slot that holds this member's share of a cap's usage. A new member takes over the slot of the
 * member that has been silent longest. */
static struct cap_share *share_slot_of(struct active_rule *active, uint64_t member_id)
{
    struct cap_share *oldest = active->shares;
    for (struct cap_share *share = active->shares; share < active->shares + CLUSTER_MEMBERS_MAX; share++) {
        if (share->member_id == member_id) return share;
        if (share->heard_at < oldest->heard_at) oldest = share;
    }
    return oldest;
}

static void store_peer_share(struct rules *rules, uint64_t member_id, const Cetcdpb__Share *share)
{
    if (share->rule == NULL) return;
    struct active_rule *active =
        rules_find_edit(rules, (struct register_edit){share->rule->writer, share->rule->number});
    if (active == NULL) return;

    struct cap_share *place = share_slot_of(active, member_id);
    *place = (struct cap_share){.member_id = member_id, .heard_at = clock_monotonic()};
    for (enum rule_measure measure = RULE_BYTES; measure <= RULE_LEASES; measure++)
        place->held.of[measure] = rule_find_amount(share->held, share->n_held, measure, 0);
}

struct error *rules_merge_update(struct rules *rules, const Cetcdpb__RuleNews *news)
{
    pthread_mutex_lock(&rules->lock);
    uint64_t version = rulebook_version(&rules->book);
    struct error *error = rulebook_hear(&rules->book, news->registers, clock_monotonic());
    bool has_changed = rulebook_version(&rules->book) != version;
    for (size_t i = 0; error == NULL && i < news->n_shares; i++)
        store_peer_share(rules, news->member_id, news->shares[i]);
    pthread_mutex_unlock(&rules->lock);

    if (has_changed) rules_wake(rules);
    return error;
}
