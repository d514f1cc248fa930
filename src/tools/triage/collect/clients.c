#include "tools/triage/collect/clients.h"

#include "accounting/caller.h"
#include "accounting/summary.h"
#include "api/message.h"
#include "base/array.h"
#include "tools/triage/collect/model.h"

#include <math.h>

void clients_apply(struct model *model, uint64_t serial, const Cetcdpb__ClientListResponse *response,
                   int64_t now)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL || model_member_is_foreign(model, member)) return;
    model_answered(&member->clients, now);
    arena_free(member->clients_arena);
    member->clients_arena = arena_new();
    member->last_clients = (const void *)message_copy(&response->base, member->clients_arena);
}

void clients_apply_rules(struct model *model, uint64_t serial, const Cetcdpb__RulesResponse *response)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL || model_member_is_foreign(model, member)) return;
    arena_free(member->rules_arena);
    member->rules_arena = arena_new();
    member->rules = (const void *)message_copy(&response->base, member->rules_arena);
}

static bool enforces(const struct model_member *member, const Cetcdpb__Rule *rule)
{
    EACH_LISTED (status, member->rules, rules) {
        const Cetcdpb__Rule *own = status->rule;
        if (own != NULL && strcmp(own->name, rule->name) == 0) return own->observe == rule->observe;
    }
    return false;
}

uint64_t clients_not_enforcing(const struct model *model, const Cetcdpb__Rule *rule)
{
    uint64_t members = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up && !enforces(model->members[i], rule)) members |= UINT64_C(1) << i;
    return members;
}

static void add_rule(struct model_clients *clients, const Cetcdpb__RuleStatus *status)
{
    if (status->rule == NULL || status->rule->built_in) return;
    EACH_OF (known, clients->rules, clients->rule_count) {
        if (strcmp(known->rule->name, status->rule->name) != 0) continue;
        known->refused += status->refused;
        known->refuses |= status->refuses;
        known->delayed += status->delayed;
        return;
    }
    const Cetcdpb__RuleStatus *copy = (void *)message_copy(&status->base, clients->now_arena);
    ARRAY_ADD_IN(clients->now_arena, clients->rules, clients->rule_count, *copy);
}

static void derive_rules(struct model *model)
{
    EACH_ROW (member, model) {
        /* the member may come back as a release that has no rules */
        if (!member->is_up) member->rules = NULL;
        if (member->rules == NULL) continue;
        model->clients.supports_rules = true;
        EACH_LISTED (status, member->rules, rules) add_rule(&model->clients, status);
    }
}

double clients_sent_to_dashboards(const struct model_member *member)
{
    uint64_t per_minute = 0;
    EACH_LISTED (client, member->last_clients, clients)
        if (client->caller != NULL && caller_is_dashboard(bytes_from_string(client->caller->agent)))
            per_minute += load_of_message(client->load).per_minute.of[COST_BYTES_OUT];
    return (double)per_minute / 60;
}

double clients_delayed(const struct model_member *member)
{
    double calls = member->rules == NULL ? NAN : 0;
    EACH_LISTED (status, member->rules, rules)
        if (status->rule != NULL && !status->rule->built_in && !status->rule->observe)
            calls += (double)status->delayed;
    return calls;
}

void clients_derive(struct model *model)
{
    struct model_clients *clients = &model->clients;
    Cetcdpb__ClientListResponse *answers[MODEL_MEMBERS_MAX];
    size_t count = 0;
    arena_free(clients->before_arena);
    *clients = (struct model_clients){.before = clients->now,
                                      .before_arena = clients->now_arena,
                                      .now_arena = arena_new()};
    EACH_ROW (member, model)
        if (member->last_clients != NULL && member->is_up && model_is_fresh(model, &member->clients))
            answers[count++] = (void *)message_copy(&member->last_clients->base, clients->now_arena);
    if (count > 0) clients->now = summary_of_clients(answers, count, clients->now_arena);
    derive_rules(model);
}
