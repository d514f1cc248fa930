/* footprint: what a request reads, adds and deletes, for matching it against traffic rules.
 *
 * `request` is any decoded request, a WatchCreateRequest, or NULL. Which branch of a transaction will run is
 * not known until it is applied, so both count, at any depth. All functions are pure. */
#ifndef RULES_FOOTPRINT_H
#define RULES_FOOTPRINT_H

#include "rules/rule.h"

/* Whether the request is the read of the key "health", with which `endpoint health` tests a member. */
bool footprint_is_health_check(const void *request);

enum { FOOTPRINT_READS = 1, FOOTPRINT_ADDS = 2, FOOTPRINT_DELETES = 4 };

/* What the request does under the rule's prefix, as FOOTPRINT_ bits. For a rule without a prefix, granting
 * and revoking leases count, too. */
unsigned footprint_access(const Cetcdpb__Rule *rule, const void *request);

struct footprint {
    int64_t of[RULE_MEASURES];
};

/* Returns the size in bytes of a live key plus its value; 0: the key does not exist. */
typedef int64_t footprint_size_fn(void *context, struct bytes key);

/* The most bytes, keys and leases that the request can add under the rule's prefix. */
struct footprint footprint_growth(const Cetcdpb__Rule *rule, const void *request, footprint_size_fn *size_of,
                                  void *context);

#endif
