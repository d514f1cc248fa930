/* Enforces caps, the traffic rules that stop data from growing. A request is refused if the current usage plus
 * what the request may add exceeds the cap. How the usage is found depends on the cap:
 *
 *     with a prefix   the store is counted once, then every applied change is added, from whichever member
 *     without one     each member measures what the clients hold through it (accounting/ledger.h), and tells
 *                     the other members
 *     connections     each member has as many slots as the cap allows
 *
 * What admitted requests may add is reserved until they are answered. A member does not see the reservations of
 * the other members, so it reserves only a part of the free room at a time, and makes further requests wait. */
#include "server/rules/rules_internal.h"

#include "accounting/ledger.h"
#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/container.h"
#include "mvcc/store.h"
#include "server/accounting/accounting.h"
#include "server/engine/rpc.h"

#include <assert.h>
#include <stdlib.h>

#include "usage.pb-c.h"

#define RECHECK_DELAY (5 * MILLISECOND)
/* the minimum time between measurements for requests, because each visits all clients */
#define MEASURE_INTERVAL (20 * MILLISECOND)
/* A member's reported usage is ignored after this time, because a silent member cannot report deletions. */
#define SHARE_LIFETIME (10 * SECOND)

/* Kubernetes marks an object for deletion by updating it. So even at a full cap, a request may grow existing
 * keys by up to MARK_BYTES_MAX, until the cap is exceeded by 1/MARKS_PART_OF_CAP. */
enum { MARK_BYTES_MAX = 512, MARKS_PART_OF_CAP = 16 };

static void set_counted(struct cap *cap)
{
    if (!cap->is_counted) cap->first_bytes = cap->used.of[RULE_BYTES];
    cap->is_counted = true;
}

/* ---- measuring the usage under a prefix ---- */

/* A Usage request that counts the bytes under a prefix; the node reads them in slices. This struct goes from
 * the node's thread to the main loop, and back. */
struct prefix_count {
    struct arena *arena;
    struct rules *rules;
    uint64_t serial;
    Cetcdpb__UsageRequest request;
    const Cetcdpb__UsageResponse *response; /* NULL: the count has failed, and will be retried */
    struct loop_task start;
    struct rpc rpc;
    struct engine_task finish;
};

static void finish_count(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct prefix_count *count = CONTAINER(task, struct prefix_count, finish);
    struct active_rule *active = rules_find(count->rules, count->serial);
    (void)engine;
    (void)node;
    if (active != NULL && active->cap.count == count) {
        active->cap.count = NULL;
        if (count->response != NULL) {
            active->cap.used.of[RULE_BYTES] += (int64_t)count->response->total->bytes;
            set_counted(&active->cap);
        }
    }
    arena_free(count->arena);
}

static void on_counted(struct rpc *rpc)
{
    struct prefix_count *count = CONTAINER(rpc, struct prefix_count, rpc);
    if (rpc_code(&rpc->request) == GRPC_OK)
        count->response = (void *)message_unpack(&cetcdpb__usage_response__descriptor,
                                                 blob_bytes(rpc->request.response), count->arena, NULL);
    blob_unref(rpc->request.response);
    if (count->rules->is_stopped)
        arena_free(count->arena);
    else
        engine_post(count->rules->engine, &count->finish);
}

static void start_count(struct loop *loop, struct loop_task *task)
{
    struct prefix_count *count = CONTAINER(task, struct prefix_count, start);
    count->rpc =
        (struct rpc){.request = {.operation = NODE_USAGE, .message = &count->request, .internal = true},
                     .loop = loop,
                     .done = on_counted};
    if (count->rules->is_stopped)
        arena_free(count->arena);
    else
        rpc_start(&count->rpc, count->rules->engine);
}

static void count_bytes(struct rules *rules, struct active_rule *active)
{
    struct arena *arena = arena_new();
    struct prefix_count *count = arena_alloc(arena, sizeof(*count));
    *count = (struct prefix_count){.arena = arena,
                                   .rules = rules,
                                   .serial = active->serial,
                                   .request = CETCDPB__USAGE_REQUEST__INIT,
                                   .start.run = start_count,
                                   .finish.run = finish_count};
    count->request.prefix = message_binary(arena_copy(arena, message_bytes(active->rule->prefix)));
    count->request.depth = 1;
    count->request.revision = active->cap.revision;
    count->request.serializable = true;

    active->cap.count = count;
    loop_post(rules->config.loop, &count->start);
}

static int64_t count_keys(const struct mvcc_store *store, struct bytes prefix)
{
    struct arena *arena = arena_new();
    struct bytes end = key_prefix_end(prefix, arena);
    const struct mvcc_span span = {prefix, end, key_is_open_end(end)};
    uint64_t keys = mvcc_index_count(mvcc_index(store), &span, mvcc_revision(store));
    arena_free(arena);
    return (int64_t)keys;
}

/* Recounts the usage under the cap's prefix if needed: the first time, after a failed count, and if the
 * running totals no longer match the store, as after a database was received. */
static void measure_prefix(struct rules *rules, struct node *node, struct active_rule *active)
{
    struct cap *cap = &active->cap;
    int64_t revision = mvcc_revision(node_store(node));
    int64_t keys = count_keys(node_store(node), message_bytes(active->rule->prefix));
    bool is_on_track = cap->revision == revision && cap->used.of[RULE_KEYS] == keys;
    if (is_on_track && (cap->is_counted || cap->count != NULL)) return;

    cap->revision = revision;
    cap->used = (struct footprint){.of[RULE_KEYS] = keys};
    cap->is_counted = !rule_limits(active->rule, RULE_BYTES);
    if (!cap->is_counted) count_bytes(rules, active);
}

/* Adds the effect of one change to the cap's usage. A transaction can change a key more than once, so only
 * the key's last change counts, compared with the previous revision. */
static void add_change(struct node *node, struct active_rule *active, const struct mvcc_change *change)
{
    const struct mvcc_store *store = node_store(node);
    int64_t revision = change->revision.main;
    struct mvcc_entry entry;
    struct mvcc_key_value put = {0};
    bool exists = mvcc_find(store, change->key, revision, &entry);
    if (exists ? entry.modified.sub != change->revision.sub : !change->deleted) return;

    int64_t *used = active->cap.used.of;
    used[RULE_KEYS] += exists - mvcc_find(store, change->key, revision - 1, &entry);
    if (!rule_limits(active->rule, RULE_BYTES)) return;
    if (exists) mvcc_key_value_parse(blob_bytes(change->key_value), &put);
    used[RULE_BYTES] +=
        (int64_t)(put.key.size + put.value.size) - node_key_size(node, change->key, revision - 1);
}

bool caps_reads_previous(void *context, struct bytes key)
{
    const struct rules *rules = context;
    for (size_t i = rules->built_in_count; i < rules->count; i++) {
        const struct active_rule *active = rules->active[i];
        if (active->cap.revision != 0 && rule_limits(active->rule, RULE_BYTES) &&
            (key.size == 0 || rule_matches_range(active->rule, key, BYTES_EMPTY)))
            return true;
    }
    return false;
}

void caps_on_changes(void *context, struct node *node, const struct mvcc_change *changes, size_t count)
{
    const struct rules *rules = context;
    for (size_t i = rules->built_in_count; i < rules->count; i++) {
        struct active_rule *active = rules->active[i];
        if (active->cap.revision == 0 || active->cap.revision + 1 != mvcc_revision(node_store(node)))
            continue;
        active->cap.revision++;
        for (size_t k = 0; k < count; k++)
            if (rule_matches_range(active->rule, changes[k].key, BYTES_EMPTY))
                add_change(node, active, &changes[k]);
    }
}

/* ---- measuring the usage of clients ---- */

static bool matches_caller(void *context, const struct caller *caller)
{
    const struct active_rule *active = context;
    const struct caller_names *names = &caller->names;
    return rule_matches_client(active->rule,
                               &(struct rule_client){names->user, names->certificate, names->host});
}

static void measure_clients(struct rules *rules, struct active_rule *active)
{
    struct ledger_held held =
        ledger_held(accounting_ledger(rules->config.accounting), matches_caller, active, BYTES_EMPTY);
    struct cap *cap = &active->cap;
    cap->used = (struct footprint){{[RULE_BYTES] = (int64_t)held.bytes,
                                    [RULE_KEYS] = (int64_t)held.keys,
                                    [RULE_LEASES] = (int64_t)held.leases}};

    pthread_mutex_lock(&rules->lock);
    active->own_share = cap->used;
    for (const struct cap_share *share = active->shares; share < active->shares + CLUSTER_MEMBERS_MAX;
         share++)
        for (size_t i = 0; i < RULE_MEASURES && cap->measured_at - share->heard_at < SHARE_LIFETIME; i++)
            cap->used.of[i] = min_int64(cap->used.of[i] + share->held.of[i], RULE_UNLIMITED);
    pthread_mutex_unlock(&rules->lock);
    set_counted(cap);
}

/* ---- caps on connections ---- */

struct cap_slot {
    /* the connection's identity; never dereferenced, because the connection may be gone */
    const void *connection;
    bool is_taken; /* the current review has found the connection still open */
    UT_hash_handle hh;
};

static struct cap_slot *slot_of(const struct cap *cap, const void *connection)
{
    struct cap_slot *slot;
    const void *identity = connection_identity(connection);
    HASH_FIND_PTR(cap->slots, &identity, slot);
    return slot;
}

/* Returns the connection's slot under the cap, giving it a free one if needed. Returns NULL if none is
 * free. */
static struct cap_slot *acquire_slot(struct active_rule *active, const void *connection)
{
    struct cap_slot *slot = slot_of(&active->cap, connection);
    if (slot != NULL || HASH_COUNT(active->cap.slots) >= rule_limit(active->rule, RULE_CONNECTIONS))
        return slot;
    slot = mem_zalloc(1, sizeof(*slot));
    slot->connection = connection_identity(connection);
    HASH_ADD_PTR(active->cap.slots, connection, slot);
    return slot;
}

static void free_empty_slots(struct cap *cap)
{
    struct cap_slot *slot, *next;
    HASH_ITER (hh, cap->slots, slot, next) {
        if (slot->is_taken) {
            slot->is_taken = false;
            continue;
        }
        HASH_DEL(cap->slots, slot);
        free(slot);
    }
}

struct slot_review {
    struct node *node;
    struct active_rule *active;
};

static bool may_stay(void *context, const struct connection *connection, const struct caller *caller)
{
    const struct slot_review *slot_review = context;
    struct active_rule *active = slot_review->active;
    if (caller_is_dashboard(caller->names.agent) &&
        node_is_administrator(slot_review->node, caller->names.user))
        return true;

    /* A connection's user is known only once a request was answered, but the connection gets its slot before
     * that. Until then, assume the rule's user. */
    struct cap_slot *slot = slot_of(&active->cap, connection);
    struct rule_client client = {caller->names.user, caller->names.certificate, caller->names.host};
    if (slot != NULL && client.user.size == 0) client.user = bytes_from_string(active->rule->user);
    if (!rule_matches_client(active->rule, &client)) return true;

    active->cap.used.of[RULE_CONNECTIONS]++;
    slot = acquire_slot(active, connection);
    if (slot != NULL) slot->is_taken = true;
    return slot != NULL || active->rule->observe;
}

void caps_measure(struct rules *rules, struct node *node, struct active_rule *active)
{
    active->cap.measured_at = clock_monotonic();
    if (active->rule->prefix.len > 0)
        measure_prefix(rules, node, active);
    else
        measure_clients(rules, active);

    if (!rule_limits(active->rule, RULE_CONNECTIONS)) return;
    connections_review(rules->config.accounting, may_stay, &(struct slot_review){node, active});
    free_empty_slots(&active->cap);
}

void caps_deinit(struct cap *cap)
{
    free_empty_slots(cap);
    assert(cap->slots == NULL);
}

/* ---- admitting requests ---- */

/* The growth that a request has reserved under one cap. node_request.node.guarded points to a list of
 * these. */
struct reservation {
    struct reservation *next;
    uint64_t serial;
    struct footprint growth;
};

enum fit { FITS, FITS_NOT_YET, FITS_NOT };

struct sizing {
    struct node *node;
    bool needs_bytes;
    bool lacks_page;
};

/* Returns the current size of a key and its value, or 0 if it does not exist. If the cap does not limit
 * bytes, any existing key counts as 1, so that no row has to be read. Sets lacks_page if the row is not in
 * memory. */
static int64_t stored_key_size(void *context, struct bytes key)
{
    struct sizing *sizing = context;
    struct mvcc_entry entry;
    if (!sizing->needs_bytes) return mvcc_find(node_store(sizing->node), key, INT64_MAX, &entry);
    if (node_key_is_cached(sizing->node, key)) return node_key_size(sizing->node, key, INT64_MAX);
    sizing->lacks_page = true;
    return 0;
}

static int64_t room_for(const struct active_rule *active, const struct footprint *growth,
                        enum rule_measure measure)
{
    int64_t limit = rule_limit(active->rule, measure);
    if (measure == RULE_BYTES && growth->of[RULE_KEYS] == 0 && growth->of[RULE_BYTES] <= MARK_BYTES_MAX) {
        limit = max_int64(limit, active->cap.first_bytes);
        limit += limit / MARKS_PART_OF_CAP;
    }
    return limit - active->cap.used.of[measure];
}

static enum fit fit_as_measured(struct active_rule *active, const struct attempt *attempt,
                                const struct footprint *growth)
{
    if (rule_limits(active->rule, RULE_CONNECTIONS) &&
        acquire_slot(active, attempt->origin->connection) == NULL)
        return FITS_NOT;

    /* Reserve at most 1/parts of the free room. The other members may still use their part of an earlier,
     * larger room, so the parts of all members add up to only about half. */
    int64_t parts = max_int64(1, 2 * (int64_t)cluster_member_count(node_cluster(attempt->node)) - 1);
    enum fit fit = FITS;
    for (enum rule_measure measure = 0; measure < RULE_MEASURES; measure++) {
        int64_t wanted = growth->of[measure], pending = active->cap.pending.of[measure];
        if (wanted == 0 || !rule_limits(active->rule, measure)) continue;
        if (!active->cap.is_counted) return FITS_NOT_YET;
        int64_t room = room_for(active, growth, measure);
        if (wanted > room) return FITS_NOT;
        if (pending > 0 && pending + wanted > room / parts) fit = FITS_NOT_YET;
    }
    return fit;
}

/* Decides whether the growth fits under the cap. A client that has just freed space must be able to use it,
 * so a request that can wait is refused only by a measurement taken after it began. */
static enum fit fit_of(struct rules *rules, struct active_rule *active, const struct attempt *attempt,
                       const struct footprint *growth)
{
    if (active->rule->prefix.len > 0) measure_prefix(rules, attempt->node, active);
    enum fit fit = fit_as_measured(active, attempt, growth);
    if (fit != FITS_NOT || active->rule->prefix.len > 0) return fit;

    if (clock_monotonic() - active->cap.measured_at >= MEASURE_INTERVAL) {
        caps_measure(rules, attempt->node, active);
        return fit_as_measured(active, attempt, growth);
    }
    bool can_wait = attempt->request != NULL && !active->rule->observe;
    return can_wait && active->cap.measured_at < attempt->request->submitted_at ? FITS_NOT_YET : FITS_NOT;
}

static void reserve(struct active_rule *active, struct node_request *request, const struct footprint *growth)
{
    const struct reservation reservation = {request->node.guarded, active->serial, *growth};
    request->node.guarded = mem_dup(&reservation, sizeof(reservation));
    for (size_t i = 0; i < RULE_MEASURES; i++) active->cap.pending.of[i] += growth->of[i];
}

static void release(const struct rules *rules, struct reservation *reservation, bool is_used)
{
    for (struct reservation *next; reservation != NULL; reservation = next) {
        struct active_rule *active = rules_find(rules, reservation->serial);
        for (size_t i = 0; active != NULL && i < RULE_MEASURES; i++) {
            active->cap.pending.of[i] -= reservation->growth.of[i];
            assert(active->cap.pending.of[i] >= 0);
            /* Count the growth as used until the next measurement. A cap with a prefix has counted the change
             * already. */
            if (is_used && active->rule->prefix.len == 0) active->cap.used.of[i] += reservation->growth.of[i];
        }
        next = reservation->next;
        free(reservation);
    }
}

struct node_verdict caps_check(struct rules *rules, const struct attempt *attempt)
{
    struct node_request *request = attempt->request;
    for (size_t i = rules->built_in_count; i < rules->count; i++) {
        struct active_rule *active = rules->active[i];
        if (active->rule->action != RULE_CAP || !verdict_applies(active->rule, attempt) ||
            verdict_is_small(active->rule, attempt))
            continue;
        struct sizing sizing = {attempt->node, .needs_bytes = rule_limits(active->rule, RULE_BYTES)};
        const struct footprint growth =
            footprint_growth(active->rule, attempt->message, stored_key_size, &sizing);
        enum fit fit = sizing.lacks_page ? FITS_NOT_YET : fit_of(rules, active, attempt, &growth);
        if (fit == FITS_NOT) verdict_refuses(active);
        if (fit == FITS || active->rule->observe) {
            if (request != NULL && growth.of[RULE_BYTES] + growth.of[RULE_LEASES] > 0)
                reserve(active, request, &growth);
            continue;
        }

        if (request != NULL) {
            release(rules, request->node.guarded, false);
            request->node.guarded = NULL;
        }
        return fit == FITS_NOT
                   ? active->refusal
                   : (struct node_verdict){.wait = RECHECK_DELAY, .lacks_page = sizing.lacks_page};
    }
    return (struct node_verdict){0};
}

void caps_on_leave(void *context, struct node *node, const struct node_request *request)
{
    (void)node;
    release(context, request->node.guarded, true);
}
