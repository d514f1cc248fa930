/* suspect: finds who causes a load, and the narrowest rule that would end it.
 *
 * A suspect is one client or, if no client stands out, a group. A Kubernetes API server or a proxy speaks for others, so
 * a rule for it always has a prefix. Lists come from accounting/summary.h. Pure; results are in `arena`. */
#ifndef TOOLS_TRIAGE_SUSPECT_H
#define TOOLS_TRIAGE_SUSPECT_H

#include "accounting/measure.h"
#include "rules/rule.h"

#define SUSPECT_SHARE 0.4 /* of a load; less is not blamed */

struct suspect {
    /* NULL: nobody. A group has the sum of its loads, no id, and only the names that all its clients share. */
    const Cetcdpb__Client *client;
    size_t count; /* of clients */
};

/* Returns the first that has SUSPECT_SHARE of the measure and at least `least`: a client, all API servers, all clients
 * of one host, or all with one user or certificate. `list` may be NULL. */
struct suspect suspect_find(const Cetcdpb__ClientListResponse *list, enum measure_id id, double least,
                            struct arena *arena);
/* All clients as one group, which only a rule for a prefix can hold back. */
struct suspect suspect_all(const Cetcdpb__ClientListResponse *list, struct arena *arena);
/* "alice at 10.0.0.7 (grpc-go)", or "a group of 3: alice". */
const char *suspect_name(struct suspect suspect, struct arena *arena) __attribute__((returns_nonnull));

/* Returns a rule that ends the client's load by this measure. NULL if the load is too small to matter, or every rule
 * would hit a whole API server or proxy. `quota_used` is the share of the quota that the database takes; 0: unknown. */
Cetcdpb__Rule *suspect_rule(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                            enum measure_id id, double quota_used, struct arena *arena);
/* Like suspect_rule, for an operator who has chosen the client: by its most striking measure, however small. */
Cetcdpb__Rule *suspect_chosen_rule(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                                   struct arena *arena);
/* The same for a prefix, whoever uses it. */
Cetcdpb__Rule *suspect_prefix_rule(const Cetcdpb__RequestKind *kind, struct arena *arena);
bool suspect_is_under(const Cetcdpb__Client *client, const Cetcdpb__Rule *rule);
/* Counts the listed clients that the rule applies to, without dashboards and those that have left. */
size_t suspect_count_under(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Rule *rule);
/* The words that follow `etcdctl rule`. */
const char *suspect_rule_text(const Cetcdpb__Rule *rule, struct arena *arena)
    __attribute__((returns_nonnull));

#endif
