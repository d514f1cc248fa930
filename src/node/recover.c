/* Builds a node from the data on disk.
 *
 * The backend holds the state up to its consistent index. The log holds the entries after the newest
 * snapshot. raft starts as if nothing after the snapshot were applied and hands out every committed entry
 * again. Entries up to the consistent index have no effect then (apply.c).
 */
#include "node/node_internal.h"

#include "backend/backend.h"
#include "base/duration.h"
#include "node/comparison.h"
#include "node/fence.h"
#include "node/founding.h"
#include "node/rejoin.h"
#include "node/replay.h"
#include "node/versions.h"

#include <assert.h>
#include <stdlib.h>

enum { MAX_INFLIGHT_MESSAGES = 512, MAX_INFLIGHT_BYTES = 32 << 20, MAX_APPLYING_BYTES = 64 << 20 };

/* Request ids consist of 16 bits of the member id, 40 bits of milliseconds and an 8-bit counter. They stay
 * unique after a restart, because the clock advances faster than ids are used. */
static uint64_t first_id(uint64_t member_id, uint64_t wall_ms)
{
    return (member_id & 0xffff) << 48 | (wall_ms & ((UINT64_C(1) << 40) - 1)) << 8;
}

static struct error *check_indexes(const struct node *node, uint64_t snapshot_index)
{
    uint64_t consistent = backend_consistent_index(node->backend);
    uint64_t last = raft_memory_storage_last_index(node->log);
    if (consistent > last)
        return error_new(
            ERROR_CORRUPT,
            "the backend holds entries up to index %llu, but the log ends at %llu: entries were lost, "
            "and new ones would be mistaken for them",
            (unsigned long long)consistent, (unsigned long long)last);
    if (consistent < snapshot_index && consistent > 0)
        return error_new(ERROR_CORRUPT,
                         "database file (index %llu) does not match with snapshot (index %llu)",
                         (unsigned long long)consistent, (unsigned long long)snapshot_index);
    return NULL;
}

/* Refuses data of a later release, which may contain something that this release does not understand. */
static struct error *check_versions(struct node *node)
{
    struct version found;
    char text[NODE_VERSION_SIZE];
    if (cluster_version(node->cluster, &found)) TRY(node_check_cluster_version(node, found));
    node_stored_version(node, text);
    if (text[0] == '\0') return NULL;
    if (!version_parse(bytes_from_string(text), &found))
        return error_new(ERROR_CORRUPT, "the database has an invalid storage version: \"%s\"", text);
    if (!node_accepts_version(node, found))
        return error_new(ERROR_INVALID,
                         "validating schema failed: version \"%s\" is not supported: this is %s, and the "
                         "database was written by a later etcd",
                         text, node->config.version);
    return NULL;
}

/* ---- the state ---- */

int64_t node_request_timeout(const struct node_config *config)
{
    return 5 * SECOND + 2 * config->tick * config->election_ticks;
}

/* Loads leases before keys, because keys attach themselves to their leases. */
static struct error *load_state(const struct node_config *config, struct backend *backend,
                                struct mvcc_stored_keys *keys, struct node_state *state)
{
    struct lessor_options leases = {
        .min_ttl = lessor_min_ttl(config->election_ticks, config->tick),
        .retry = node_request_timeout(config),
        .checkpoint_interval = config->lease_checkpoint_interval,
        .logger = config->logger,
    };
    struct cluster_options cluster = {
        .local_id = config->member_id,
        .cluster_id = config->cluster_id,
        .max_learners = config->max_learners,
        .logger = config->logger,
    };
    TRY(lessor_open(backend, &leases, &state->lessor));
    struct mvcc_options store = {.leases = lessor_leases(state->lessor),
                                 .keys = keys,
                                 .logger = config->logger};
    TRY(mvcc_open(backend, &store, &state->store));
    log_info(config->logger, "kvstore restored", LOG_INT("current-rev", mvcc_revision(state->store)));
    state->cluster = cluster_new(&cluster);
    TRY(cluster_load(state->cluster, backend));
    TRY(node_alarms_recover(backend, config->logger, state));
    TRY(auth_store_open(backend, config->logger, &state->auth));
    backend_forget_pages(backend); /* the index is built; from now on values are read one at a time */
    return NULL;
}

static struct error *open_state(const struct node_config *config, struct backend *backend,
                                struct mvcc_stored_keys *keys, struct node_state **state)
{
    struct node_state *opened = mem_zalloc(1, sizeof(*opened));
    struct bolt_residency residency = {.waits = true}; /* read only the pages that are needed */
    backend_set_residency(backend, &residency);
    struct error *error = load_state(config, backend, keys, opened);
    backend_set_residency(backend, NULL);
    bolt_residency_clear(&residency);
    if (error != NULL) {
        node_state_free(opened);
        return error_wrap(error, "database %s", backend_path(backend));
    }
    *state = opened;
    return NULL;
}

struct error *node_state_open(const struct node_config *config, struct backend *backend,
                              struct mvcc_stored_keys *keys, struct node_state **state)
{
    struct error *error = open_state(config, backend, keys, state);
    mvcc_stored_keys_free(keys);
    return error;
}

void node_state_free(struct node_state *state)
{
    if (state == NULL) return;
    lessor_close(state->lessor);
    cluster_free(state->cluster);
    mvcc_close(state->store);
    auth_store_close(state->auth);
    free(state);
}

void node_exchange_state(struct node *node, struct node_state *state)
{
    struct node_state former = {.lessor = node->lessor,
                                .store = node->store,
                                .cluster = node->cluster,
                                .auth = node->auth};
    node->lessor = state->lessor;
    node->store = state->store;
    node->cluster = state->cluster;
    node->auth = state->auth;
    memcpy(node->alarms, state->alarms, state->alarm_count * sizeof(state->alarms[0]));
    node->alarm_count = state->alarm_count;
    kv_init(&node->kv, node->store);
    node->membership_changed = true;
    *state = former;
}

static struct error *build_state(struct node *node, struct mvcc_stored_keys *keys)
{
    struct node_state *state = NULL;
    TRY(open_state(&node->config, node->backend, keys, &state));
    node_exchange_state(node, state);
    node_state_free(state);
    node->may_advance_ticks = node->config.initial_tick_advance;
    struct watch_options watches = {
        .window_bytes = node->config.limits.watch_window_bytes,
        .memory_bytes = (size_t)node->config.limits.watch_memory_bytes,
        .fragment_bytes = node->config.limits.max_request_bytes + 512 * 1024,
        .progress_interval = node->config.watch_progress_interval,
        .compacted_interval = node->config.is_offline ? 0 : 10 * MILLISECOND, /* its time stands still */
        .seed = rng_next(&node->rng),
    };
    node->watches = watch_hub_new(node->store, &watches);
    return NULL;
}

/* ---- raft ---- */

/* Applied entries are committed, even if the commit index was not written to disk in time. Members added
 * by these entries already count for the quorum. If one of them needs a snapshot before it can help to
 * commit anything, it would never get one: snapshots are sent only after all entries in the backend are
 * applied here. */
static void raise_commit_index(struct node *node)
{
    uint64_t consistent = backend_consistent_index(node->backend);
    if (node->log->hard_state.commit < consistent) node->log->hard_state.commit = consistent;
}

static struct error *build_raft(struct node *node)
{
    struct raft_config config = {
        .id = node->config.member_id,
        .election_tick = node->config.election_ticks,
        .heartbeat_tick = 1,
        .storage = &node->log->storage,
        .async_storage_writes = true,
        .max_size_per_message = node->config.limits.max_message_bytes,
        .max_committed_size_per_ready = MAX_APPLYING_BYTES,
        .max_inflight_messages = MAX_INFLIGHT_MESSAGES,
        .max_inflight_bytes = MAX_INFLIGHT_BYTES,
        .check_quorum = !node->config.no_check_quorum,
        .pre_vote = node->config.pre_vote,
        .pace_probes = true,
        .checks_history = true,
        .shortcuts = node->config.shortcuts,
        .fast_election = node->config.fast_election,
        .seed = rng_next(&node->rng),
        .logger = &node->raft_logger,
    };
    /* The configuration at the backend's index (member/membership.h). If it is empty, the log will add
     * the members. */
    if (cluster_member_count(node->cluster) > 0) {
        cluster_conf_state(node->cluster, &node->log->snapshot.conf_state);
        node->removed = cluster_is_removed(node->cluster, node->config.member_id);
    }
    raise_commit_index(node);
    TRY(raft_new(&node->raft, &config));
    struct raft_status status = raft_status(node->raft);
    node->term = status.hard_state.term;
    node->committed = status.hard_state.commit;
    node->applied = status.applied;
    node_set_applied_term(node, node->log->compacted_term); /* raft starts after the snapshot */
    return NULL;
}

static void init_parts(struct node *node)
{
    for (enum node_queue i = 0; i < NODE_QUEUES; i++) TAILQ_INIT(&node->queues[i]);
    STAILQ_INIT(&node->apply_queue);
    node->parts = arena_new();
#define PART(name) node_##name##_init(node);
#include "node/parts.def"
#undef PART
}

/* Takes over the log. */
static struct node *allocate(const struct node_config *config, struct node_recovery *recovery, int64_t now,
                             uint64_t wall_ms)
{
    assert(config->tick > 0 && config->election_ticks > 1 && config->snapshot_count > 0);
    struct node *node = mem_zalloc(1, sizeof(*node));
    node->config = *config;
    node->logger = config->logger;
    node->raft_logger = *config->logger;
    node->raft_logger.name = "raft";
    node->now = now;
    node->wall_ms = wall_ms;
    node->next_tick = now + config->tick;
    node->request_timeout = node_request_timeout(config);
    node->backend = recovery->backend;
    node->log = recovery->log;
    recovery->log = NULL;
    node->recovered.index = raft_memory_storage_last_index(node->log);
    node->recovered.term = raft_memory_storage_last_term(node->log);
    node->arena = arena_new();
    node->tokens = auth_tokens_new(config->token_ttl);
    node->snapshot_index = recovery->snapshot_index;
    node->next_id = first_id(config->member_id, wall_ms);
    node->backend_durable = backend_consistent_index(node->backend);
    rng_init(&node->rng, config->seed);
    init_parts(node);
    node_init_histograms(&node->metrics);
    return node;
}

struct error *node_new(const struct node_config *config, struct node_recovery *recovery, int64_t now,
                       uint64_t wall_ms, struct node **result)
{
    struct node *node = allocate(config, recovery, now, wall_ms);
    struct error *error = check_indexes(node, recovery->snapshot_index);
    if (error == NULL) error = build_state(node, recovery->keys);
    mvcc_stored_keys_free(recovery->keys);
    recovery->keys = NULL;
    if (error == NULL) error = check_versions(node);
    if (error == NULL) error = build_raft(node);
    if (error != NULL) {
        node_free(node);
        return error;
    }
    node_fence_recover(node, recovery);
    node_founding_recover(node, recovery);
    if (recovery->is_fenced) node_rejoin_resume(node);
    node_recover_marks(node, recovery);
    node_log_version(node);
    node_observe_position(node, NODE_STARTED);
    *result = node;
    return NULL;
}

struct error *node_replay_new(const struct node_config *config, struct backend *backend, struct node **result)
{
    struct node_recovery recovery = {.backend = backend, .log = mem_alloc(sizeof(*recovery.log))};
    raft_memory_storage_init(recovery.log);
    struct node *node = allocate(config, &recovery, 0, 0);
    struct error *error = build_state(node, NULL);
    if (error == NULL) error = check_versions(node);
    if (error != NULL) node_free(node);
    *result = error == NULL ? node : NULL;
    return error;
}
