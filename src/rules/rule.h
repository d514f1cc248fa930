/* rule: parses, checks and prints traffic rules (proto/rules.proto), and decides which requests they match. An example:
 *
 *     cap address:10.0.0.0/8 prefix:/reports/ --bytes=50MB --keys=1000
 *
 * The server and the tools share these functions. All are pure. */
#ifndef RULES_RULE_H
#define RULES_RULE_H

#include "api/method.h"
#include "base/arena.h"
#include "base/error.h"

#include "rules.pb-c.h"

#define RULE_BLOCK         CETCDPB__RULE__ACTION__BLOCK
#define RULE_THROTTLE      CETCDPB__RULE__ACTION__THROTTLE
#define RULE_CAP           CETCDPB__RULE__ACTION__CAP
#define RULE_LIMIT_ANSWERS CETCDPB__RULE__ACTION__LIMIT_ANSWERS

/* What a rule can limit. The values equal those of Amount.Measure in proto/rules.proto. */
enum rule_measure { RULE_REQUESTS, RULE_BYTES, RULE_KEYS, RULE_LEASES, RULE_CONNECTIONS, RULE_MEASURES };

/* Greater than any limit, yet small enough that arithmetic on it does not overflow. */
#define RULE_UNLIMITED (INT64_MAX / 64)

/* Return names such as "block" and "bytes", or "unknown" for a value from a later release. */
const char *rule_action_name(Cetcdpb__Rule__Action action) __attribute__((returns_nonnull));
const char *rule_measure_name(enum rule_measure measure) __attribute__((returns_nonnull));

/* ---- building a rule ---- */

Cetcdpb__Rule *rule_new(Cetcdpb__Rule__Action action, struct arena *arena) __attribute__((returns_nonnull));
/* Adds user:NAME, cert:NAME, address:IP[/BITS], address:unix:PATH or prefix:KEY. */
struct error *rule_parse_target(Cetcdpb__Rule *rule, struct bytes word, struct arena *arena)
    __attribute__((warn_unused_result));
/* Adds a limit such as "100", or for bytes also "1.5GB" and "64MiB". */
struct error *rule_parse_limit(Cetcdpb__Rule *rule, enum rule_measure measure, const char *text,
                               struct arena *arena) __attribute__((warn_unused_result));
/* Appends to a repeated field of amounts, which only this function may have filled. */
void rule_add_amount(Cetcdpb__Amount ***amounts, size_t *count, enum rule_measure measure, uint64_t amount,
                     struct arena *arena);
/* A name such as "cap-3f9a1c07". It stays the same if only the amounts, `observe` or the reason change. */
char *rule_default_name(const Cetcdpb__Rule *rule, struct arena *arena) __attribute__((returns_nonnull));
/* Whether an operator may set this rule. */
struct error *rule_check(const Cetcdpb__Rule *rule) __attribute__((warn_unused_result));

/* ---- reading a rule, which need not have passed rule_check ---- */

/* The amount of this measure, at most RULE_UNLIMITED; `otherwise` if the list has none. */
int64_t rule_find_amount(Cetcdpb__Amount *const *amounts, size_t count, enum rule_measure measure,
                         int64_t otherwise);

static inline int64_t rule_limit(const Cetcdpb__Rule *rule, enum rule_measure measure)
{
    return rule_find_amount(rule->limits, rule->n_limits, measure, RULE_UNLIMITED);
}

static inline bool rule_limits(const Cetcdpb__Rule *rule, enum rule_measure measure)
{
    return rule_limit(rule, measure) != RULE_UNLIMITED;
}

/* Appends the words that follow `etcdctl rule`, without name and reason. They are safe for a shell and a terminal. */
void rule_write(struct buf *out, const Cetcdpb__Rule *rule);
/* Like rule_write, but returns a string. */
const char *rule_text(const Cetcdpb__Rule *rule, struct arena *arena) __attribute__((returns_nonnull));

/* The client that makes a request. Fields that do not apply to it are empty. */
struct rule_client {
    struct bytes user, certificate;
    struct bytes host; /* "10.0.0.7", "[::1]" or "unix:PATH" */
};

/* Whether the rule targets a user, a certificate or an address, rather than only a prefix. */
bool rule_names_client(const Cetcdpb__Rule *rule);
bool rule_matches_client(const Cetcdpb__Rule *rule, const struct rule_client *client);
/* Whether the rule applies to this method. A rule for a method also covers its streamed form: one for Range
 * covers RangeStream. NULL, an unknown method, matches only rules without a method. */
bool rule_matches_method(const Cetcdpb__Rule *rule, const struct api_method *method);
/* Whether any key of the range (api/keys.h) has the rule's prefix. */
bool rule_matches_range(const Cetcdpb__Rule *rule, struct bytes key, struct bytes range_end);

#endif
