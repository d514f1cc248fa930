/* footprint: what a request does, as far as rules care.
 *
 * `request` is any decoded request, a WatchCreateRequest, or NULL. Which branch of a transaction will run is not known
 * before the log, so both count, at any depth. All functions are pure. */
#ifndef RULES_FOOTPRINT_H
#define RULES_FOOTPRINT_H

#include "rules/rule.h"

/* Whether it is the read with which `endpoint health` tries a member. */
bool footprint_is_health_check(const void *request);

enum { FOOTPRINT_READS = 1, FOOTPRINT_ADDS = 2, FOOTPRINT_DELETES = 4 };

/* What the request does under the rule's prefix, as bits. Without a prefix, leases count, too. */
unsigned footprint_access(const Cetcdpb__Rule *rule, const void *request);

struct footprint {
    int64_t of[RULE_MEASURES];
};

/* The bytes of a live key and its value; 0: there is none. */
typedef int64_t footprint_size_fn(void *context, struct bytes key);

/* The most bytes, keys and leases that the request can add under the rule's prefix. */
struct footprint footprint_growth(const Cetcdpb__Rule *rule, const void *request, footprint_size_fn *size_of,
                                  void *context);

#endif
