/* suspect: finds who causes a load: one client or, if no client stands out, a group.
 *
 * Lists come from accounting/summary.h. Pure; results are in `arena`. */
#ifndef TOOLS_TRIAGE_SUSPECT_H
#define TOOLS_TRIAGE_SUSPECT_H

#include "accounting/measure.h"
#include "rules/rule.h"

#define SUSPECT_SHARE 0.4 /* the smallest share of a load for which a client or group is blamed */

struct suspect {
    /* NULL if nobody stands out. A group is one merged client, with the sum of the loads, no id, and only the
     * names that all its clients share. */
    const Cetcdpb__Client *client;
    size_t count; /* how many clients `client` stands for */
};

/* Finds who causes at least SUSPECT_SHARE of the load `id`, and at least `least` in absolute terms. Tries, in
 * this order: a single client, all API servers, all clients of one host, all clients with one user or
 * certificate, and all clients that use the same keys. `list` may be NULL. */
struct suspect suspect_find(const Cetcdpb__ClientListResponse *list, enum measure_id id, double least,
                            struct arena *arena);
/* All clients as one group. */
struct suspect suspect_all(const Cetcdpb__ClientListResponse *list, struct arena *arena);
/* "alice at 10.0.0.7 (grpc-go)", or "a group of 3: alice". */
const char *suspect_name(struct suspect suspect, struct arena *arena) __attribute__((returns_nonnull));

/* Returns the connection that causes most of the client's load by this measure, or NULL. */
const Cetcdpb__Connection *suspect_main_connection(const Cetcdpb__Client *client, enum measure_id id);
bool suspect_is_dashboard(const Cetcdpb__Client *client);
/* Whether the client is a Kubernetes API server or a proxy, and so makes requests on behalf of others. */
bool suspect_is_intermediary(const Cetcdpb__Client *client);
/* Whether the traffic rule matches both the client's identity and a prefix that the client uses. */
bool suspect_matches_rule(const Cetcdpb__Client *client, const Cetcdpb__Rule *rule);
/* Returns the share of the recent writes that the rule may apply to. `list` may be NULL. */
double suspect_share_of_writes(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Rule *rule);

#endif
