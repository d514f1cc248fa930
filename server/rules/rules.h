/* rules: stores the operator's traffic rules, and enforces them at this member. doc/rules.md describes them for users.
 *
 *     etcdctl ─▶ rules_answer ─┐               ┌─▶ the file (main thread), the other members (peer loop)
 *     members ─▶ rules_merge_update ───┴─▶ rulebook ───┴─▶ the active rules ─▶ node/guard.h, for every request
 *
 * A rule acts as soon as it is in memory, so neither a disk nor another member can hold it up. The flags --max-range-*
 * and --max-client-bytes-per-second are built-in rules, which are not sent to other members.
 */
#ifndef SERVER_RULES_RULES_H
#define SERVER_RULES_RULES_H

#include "api/method.h"
#include "node/guard.h"
#include "rules/consent.h"
#include "rules/rule.h"

struct accounting;
struct engine;
struct member;
struct loop;
struct options;
struct overrides;
struct rules;

/* All pointers are borrowed. */
struct rules_config {
    struct loop *loop; /* the main thread's loop */
    struct accounting *accounting;
    const struct logger *logger;
    uint64_t max_range_keys, max_range_bytes, max_client_bytes_per_second; /* 0: no limit */
    const struct options *options;
    void (*on_change)(void *context); /* called on the main thread when the overrides may have changed */
    void *context;
};

/* ---- main thread ---- */

struct rules *rules_new(const struct rules_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Returns the callbacks to put in node_config.guard. */
const struct node_guard *rules_guard(struct rules *rules) __attribute__((returns_nonnull));
/* Reads member/rules, or warns that it cannot. Call it before the engine and the peers start. `member` is borrowed. */
void rules_start(struct rules *rules, struct engine *engine, const struct member *member);
/* Saves the last change. Call it after clients and peers are closed, and before the engine stops. */
void rules_stop(struct rules *rules);
/* Frees the rules. The engine must have stopped, and the loops must have run their last tasks. */
void rules_free(struct rules *rules);

/* ---- node thread ---- */

/* An administrator's request of the service cetcdpb.Rules. */
struct rules_request {
    enum api_method_id method;
    const void *message;
    /* whether a change is final or provisional; CONSENT_REFUSED: the method changes nothing */
    enum consent consent;
    struct auth_state basis; /* the state of users and roles under which the request was authorized */
};

/* Carries out a request, and appends the response without its header. */
struct error *rules_answer(struct rules *rules, struct node *node, const struct rules_request *request,
                           struct buf *response) __attribute__((warn_unused_result));

/* ---- any thread ---- */

/* Returns the overrides of settings, which are stored and replicated together with the rules. */
struct overrides *rules_overrides(const struct rules *rules) __attribute__((returns_nonnull));
/* Whether there is any rule. Takes no lock. */
bool rules_are_active(const struct rules *rules);
/* Returns the most keys or bytes (`measure`) allowed in one answer, or RULE_UNLIMITED. */
uint64_t rules_answer_limit(const struct rules *rules, enum rule_measure measure);
/* Whether an answer of this size exceeds rules_answer_limit. If so, counts a refusal. */
bool rules_refuse_answer(struct rules *rules, uint64_t keys, uint64_t bytes);

/* Whether there has ever been a rule or an override. */
bool rules_were_ever_set(struct rules *rules);
/* Fills in the update for other members: the rules and overrides, and this member's share of each cap's
 * usage. */
void rules_write_update(struct rules *rules, Cetcdpb__RuleNews *news, struct arena *arena);
/* Merges a peer's update. */
struct error *rules_merge_update(struct rules *rules, const Cetcdpb__RuleNews *news)
    __attribute__((warn_unused_result));

#endif
