/* clients: tracks the cluster's heaviest clients. Each cetcd member accounts for its own clients. The model keeps
 * each member's last list, and sums the lists at every refresh. */
#ifndef TOOLS_TRIAGE_COLLECT_CLIENTS_H
#define TOOLS_TRIAGE_COLLECT_CLIENTS_H

#include "base/arena.h"

#include "clients.pb-c.h"
#include "rules.pb-c.h"

/* How many of its heaviest clients each member is asked for in a round. The second number is for diagnosing
 * slow calls, which needs the light clients, too. */
enum { CLIENTS_ASKED = 16, CLIENTS_ASKED_IN_TROUBLE = 1000 };

struct model;
struct model_member;

/* Client statistics, summed over the members that have answered (accounting/summary.h). A sum is NULL if no
 * member has answered. */
struct model_clients {
    const Cetcdpb__ClientListResponse *now, *before; /* the sums at the last two refreshes */
    struct arena *now_arena, *before_arena;
    /* The traffic rules that any member has, with their counters summed over all members; allocated in
     * now_arena. */
    Cetcdpb__RuleStatus *rules;
    size_t rule_count;
    bool supports_rules; /* a member has listed its rules, even if it has none */
};

void clients_apply(struct model *model, uint64_t serial, const Cetcdpb__ClientListResponse *response,
                   int64_t now);
void clients_apply_rules(struct model *model, uint64_t serial, const Cetcdpb__RulesResponse *response);
/* Returns the members that answer and are not known to enforce the rule. Bit i stands for model->members[i]. */
uint64_t clients_not_enforcing(const struct model *model, const Cetcdpb__Rule *rule);
/* Returns the bytes per second that the member sends to etcdtop and diagnose; 0 if it does not report them. */
double clients_sent_to_dashboards(const struct model_member *member);
/* Returns how many calls the operator's rules have delayed at the member; NAN if it has not listed them. */
double clients_delayed(const struct model_member *member);
/* Recomputes model->clients. model_derive calls it. */
void clients_derive(struct model *model);

#endif
