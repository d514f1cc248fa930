/* Shared by the files of this folder.
 *
 *   rules.c        the life cycle, and the active rules as they follow the registers
 *   exchange.c     what operators and other members ask and are told
 *   rules_file.c   DATA-DIR/member/rules
 *   verdict.c      the node's guard: whom a rule applies to; blocks
 *   rate_limit.c   throttles, and the state of each call
 *   caps.c         caps
 *
 * Only the node's thread changes the list of active rules. It holds the lock for that, and the other threads hold it to
 * read the list. The peer loop takes the lock, too, so nobody may wait for a disk with it.
 */
#ifndef SERVER_RULES_RULES_INTERNAL_H
#define SERVER_RULES_RULES_INTERNAL_H

#include "member/member.h"
#include "rules/bucket.h"
#include "rules/footprint.h"
#include "rules/register_names.h"
#include "rules/rulebook.h"
#include "server/accounting/connections.h"
#include "server/engine/engine.h"
#include "server/rules/auth_query.h"
#include "server/rules/rate_limit.h"
#include "server/rules/rules.h"
#include "server/settings/overrides.h"

#include <pthread.h>

/* The bytes, keys and leases that the clients under a cap hold through one member. */
struct cap_share {
    uint64_t member_id;
    int64_t heard_at;
    struct footprint held;
};

/* The usage that is measured against one cap. Node thread. */
struct cap {
    struct footprint used;    /* usage in the whole cluster; connections count only this member's */
    struct footprint pending; /* reserved for admitted requests that are not answered yet */
    int64_t measured_at;
    int64_t first_bytes;    /* the bytes in `used` when they were first counted */
    struct cap_slot *slots; /* the connections that may stay open */

    /* Only for a cap with a prefix. */
    int64_t revision;           /* the revision up to which `used` includes all changes */
    struct prefix_count *count; /* a count of bytes under way, to be added to `used`; or NULL */
    bool is_counted;
};

struct active_rule {
    struct arena *arena; /* holds this struct */
    const Cetcdpb__Rule *rule;
    uint64_t serial; /* an id for references that may outlive the rule */
    struct register_edit edit;
    struct node_verdict refusal;
    metric_counter refused, delayed;
    struct cap cap;
    struct {
        uint64_t refused, delayed;
        int64_t at;
        _Atomic int64_t refused_at; /* when a log line last reported new refusals; 0: never */
    } logged;                       /* the counters and time of the last log line about this rule's effects */

    /* Guarded by the lock. */
    struct bucket requests, bytes;
    struct bucket spared; /* allowance for the requests that the rule may delay but never refuses */
    struct footprint own_share;
    struct cap_share shares[CLUSTER_MEMBERS_MAX]; /* the other members' shares of a cap's usage */
};

struct rules_file {
    const struct member *member;
    char *path;
    uv_work_t work;
    bool is_writing;
    int64_t retry_at;
    struct buf content;  /* the encoded rulebook that is being written */
    uint64_t version;    /* the rulebook's version in `content` */
    struct error *error; /* the result of the write */

    /* Guarded by the lock. */
    uint64_t saved_version;
    struct error *problem;
};

struct rules {
    struct rules_config config;
    struct node_guard guard;
    struct engine *engine;
    struct overrides *overrides;
    struct active_rule *client_rate, *answer_limits[RULE_MEASURES]; /* the built-in rules, or NULL */
    size_t built_in_count; /* the built-in rules come first in `active` */
    atomic_bool are_active;
    metric_counter refused_for_size, refused_for_rate; /* by the built-in rules */

    pthread_mutex_t lock;
    struct rulebook book;
    struct active_rule **active;
    size_t count;
    LIST_HEAD(, rate_limit) streams;
    struct allowance *allowances; /* each client's allowance under client_rate */

    /* Node thread. */
    uint64_t active_version, last_serial;
    size_t unknown_count; /* rules from a later release, which are not enforced */
    char **texts;         /* error texts of refusals; requests and logs point to them */
    size_t text_count;
    struct engine_task refresh;
    atomic_bool is_refresh_posted;

    /* Main thread. */
    struct rules_file file;
    struct loop_timer tick;
    struct loop_task wake;
    atomic_bool is_wake_posted;
    bool is_stopped;
    struct auth_query query; /* checks the users, to settle provisional and inherited changes */
    bool is_querying;
};

/* A request that is being checked against the rules, and who makes it. */
struct attempt {
    struct node *node;
    const void *message;
    struct node_request *request; /* NULL: the attempt creates a watcher, which cannot wait in the node */
    const struct node_origin *origin;
    struct rule_client client;
    bool has_waited;
    bool is_spared; /* an administrator's maintenance: it may be delayed, but not refused */
    bool is_nobody; /* authentication is on, but the caller has not logged in */
};

/* ---- rules.c ---- */

/* Updates the active rules from the rulebook, and measures the usage of each cap. Node thread. */
void rules_refresh(struct rules *rules, struct node *node);
/* Makes the main thread apply and save a change of the rulebook. Any thread. */
void rules_wake(struct rules *rules);
/* Confirms or drops the provisional changes, given the current users and roles (rulebook_settle). Any thread,
 * without the lock. */
void rules_settle(struct rules *rules, struct auth_state current);
/* Both return NULL if the rule is gone. */
struct active_rule *rules_find(const struct rules *rules, uint64_t serial);
struct active_rule *rules_find_edit(const struct rules *rules, struct register_edit edit);

/* ---- rules_file.c: main thread ---- */

void rules_file_load(struct rules *rules, const struct member *member);
/* Begins to write the file if that is due. Returns whether it is up to date. */
bool rules_file_save(struct rules *rules);
void rules_file_close(struct rules *rules);

/* ---- verdict.c: node thread ---- */

struct node_guard verdict_guard(struct rules *rules);
bool verdict_applies(const Cetcdpb__Rule *rule, const struct attempt *attempt);
/* Whether the request is exempt from the rule because it is no larger than rule->larger_than. A throttle may
 * still hold back a large answer. */
bool verdict_is_small(const Cetcdpb__Rule *rule, const struct attempt *attempt);
/* Counts a refusal. Returns false if the rule only observes. */
bool verdict_refuses(struct active_rule *active);
/* Applies a new rule to the open streams: ends the streams that it blocks, and attaches it to those that it
 * throttles. The lock is held. */
void verdict_review_streams(struct rules *rules, struct active_rule *active);

/* ---- rate_limit.c: node thread ---- */

void rate_limit_name_user(struct rate_limit *rate_limit, struct bytes user);
/* Applies all throttles. If none refuses, the request is charged. */
struct node_verdict rate_limit_check(struct rules *rules, const struct attempt *attempt);
/* Applies the built-in throttle to a new request. Returns false to refuse it; otherwise the request is
 * charged. */
bool rate_limit_admits(struct rate_limit *rate_limit);
bool rate_limit_allows_next_part(struct rate_limit *rate_limit, uint64_t bytes_so_far);
/* The caller of the next two functions must hold the lock. */
void rate_limit_attach_throttle(struct rate_limit *rate_limit, const struct active_rule *throttle);
void rate_limit_end_stream(struct rate_limit *stream, enum grpc_code code, const char *text);
void rate_limit_free_clients(struct rules *rules);

/* ---- caps.c: node thread ---- */

void caps_measure(struct rules *rules, struct node *node, struct active_rule *active);
/* Applies all caps. If the request is admitted, what it may add is reserved until caps_on_leave. */
struct node_verdict caps_check(struct rules *rules, const struct attempt *attempt);
void caps_on_leave(void *context, struct node *node, const struct node_request *request);
bool caps_reads_previous(void *context, struct bytes key);
void caps_on_changes(void *context, struct node *node, const struct mvcc_change *changes, size_t count);
void caps_deinit(struct cap *cap);

#endif
