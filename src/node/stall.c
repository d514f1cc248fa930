#include "node/stall.h"

#include "node/gossip.h"
#include "node/healing.h"
#include "node/page_fetch.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/snapshot.h"

#include <sys/param.h>

enum {
    STALL_ELECTIONS = 3, /* election timeouts until another member should lead */
    /* Request timeouts until watchers alone are a reason to withdraw. Their events are only late, and some clients
     * never resume a watch. */
    WATCH_TIMEOUTS = 3,
    COMMIT_TIMEOUTS = 2, /* request timeouts until a commit is worth a warning */
};

/* Ticks are counted instead of time, so that a paused process does not blame its disk. */
struct node_stall {
    uint64_t applied, batches; /* at the last tick */
    uint64_t apply_ticks;      /* for which the next entry has waited for a disk */
    uint64_t
        last_apply_ticks; /* the same of the one before, so that one finished sync does not end a stall */
    uint64_t commit_ticks;
    uint64_t fetch_ticks;
    uint64_t stand_in_ticks; /* of the current long run */
    bool holds_up_clients;   /* at some time during this stall */
    bool has_warned;         /* of the current commit */
    int64_t hung_since;
};

void node_stall_init(struct node *node)
{
    node->stall = arena_zalloc(node->parts, sizeof(*node->stall));
}

void node_stall_fetched(struct node *node)
{
    node->stall->fetch_ticks = 0;
}

static bool log_hangs(const struct node *node)
{
    return node->config.repairs &&
           node_log_waits(node) >= (STALL_ELECTIONS - 1) * node_election_timeout(node);
}

bool node_is_held_up(const struct node *node)
{
    return !node_is(node, FITNESS_DISK_SOUND) || log_hangs(node);
}

bool node_can_be_succeeded(struct node *node)
{
    return !log_hangs(node) || node_majority_serves(node);
}

static uint64_t request_timeouts(const struct node *node, uint64_t ticks)
{
    return ticks * (uint64_t)node->config.tick / (uint64_t)node->request_timeout;
}

static bool is_stall(const struct node *node, uint64_t ticks)
{
    return node->config.repairs && ticks >= STALL_ELECTIONS * node->config.election_ticks;
}

static enum fitness_state next_state(struct node *node, uint64_t ticks)
{
    if (!is_stall(node, ticks)) return FITNESS_DISK_SOUND;
    if (node_is(node, FITNESS_DISK_SOUND)) return FITNESS_DISK_STALLED;

    /* If others have stalled as well, they need a moment to report it. */
    bool is_long = request_timeouts(node, ticks) > 0 && is_stall(node, ticks - node->config.election_ticks);
    bool hangs = node_is(node, FITNESS_DISK_HUNG) || (is_long && node->stall->holds_up_clients);
    return hangs && node_majority_serves(node) ? FITNESS_DISK_HUNG : FITNESS_DISK_STALLED;
}

static void judge(struct node *node, uint64_t ticks, const char *evidence)
{
    bool was_hung = node_is(node, FITNESS_DISK_HUNG);
    fitness_enter(&node->fitness, next_state(node, ticks));
    if (node_is(node, FITNESS_DISK_HUNG) && !was_hung) {
        node->stall->hung_since = node->now;
        node_log_unfit(node, evidence);
    } else if (was_hung && node_may(node, MAY_SERVE)) {
        node_log_fit(node, node->stall->hung_since);
    }
}

static void time_applying(struct node *node)
{
    struct node_stall *stall = node->stall;
    if (node->applied != stall->applied || node->applied >= MAX(node->committed, node->read_index) ||
        node_needs_repair(node)) {
        stall->last_apply_ticks = stall->apply_ticks;
        stall->apply_ticks = 0;
        stall->applied = node->applied;
    } else if (!node_is_installing(node)) {
        bool waits_for_log =
            node->applied >= raft_memory_storage_last_index(node->log) && node_log_waits(node) > 0;
        stall->apply_ticks += waits_for_log || node_backend_is_behind(node);
    }
}

/* No client may notice it for a long time, but snapshots and backups wait, and memory fills. */
static void warn_of_long_commit(struct node *node)
{
    struct node_stall *stall = node->stall;
    bool is_same =
        stall->batches == node->batches_committed && node->batches_committed < node->batches_sealed;
    stall->batches = node->batches_committed;
    stall->commit_ticks = is_same ? stall->commit_ticks + 1 : 0;
    uint64_t timeouts = request_timeouts(node, stall->commit_ticks);
    if (timeouts >= COMMIT_TIMEOUTS && timeouts > request_timeouts(node, stall->commit_ticks - 1))
        log_warn(node->logger, "the disk does not finish a commit of the database",
                 LOG_STRING("path", backend_path(node->backend)),
                 LOG_DURATION("without-progress", (int64_t)stall->commit_ticks * node->config.tick));
    if (!is_same && stall->has_warned) log_info(node->logger, "the database is being committed again");
    stall->has_warned = timeouts >= COMMIT_TIMEOUTS;
}

static bool has_client_in(const struct node *node, enum node_queue queue)
{
    const struct node_request *request;
    TAILQ_FOREACH (request, &node->queues[queue], node.link)
        if (!request->internal) return true;
    return false;
}

static bool clients_wait_for_entries(const struct node *node, uint64_t ticks)
{
    struct watch_stats watches;
    watch_hub_stats(node->watches, &watches);
    return has_client_in(node, QUEUE_PROPOSED) || has_client_in(node, QUEUE_FAIR_WRITES) ||
           has_client_in(node, QUEUE_READS_CONFIRMED) ||
           (watches.watchers > 0 && request_timeouts(node, ticks) >= WATCH_TIMEOUTS);
}

void node_stall_tick(struct node *node)
{
    struct node_stall *stall = node->stall;
    stall->stand_in_ticks = 0;
    stall->fetch_ticks += node_is_fetching(node);
    time_applying(node);
    warn_of_long_commit(node);
    if (log_hangs(node)) node_hurry_reports(node);

    uint64_t apply_ticks = MAX(stall->apply_ticks, stall->last_apply_ticks);
    if (node_is(node, FITNESS_DISK_SOUND)) stall->holds_up_clients = false;
    if (is_stall(node, apply_ticks)) stall->holds_up_clients |= clients_wait_for_entries(node, apply_ticks);
    if (is_stall(node, stall->fetch_ticks))
        stall->holds_up_clients |=
            has_client_in(node, QUEUE_READS_MISSED) || has_client_in(node, QUEUE_READS_FETCHING);
    judge(node, MAX(apply_ticks, stall->fetch_ticks),
          "requests time out, because the disk of the WAL or the database does not finish its work");
}

/* An entry that reads a page may hang within the run. Then the node answers nobody, and cannot hand over by itself. */
void node_stall_stand_in_tick(struct node *node)
{
    uint64_t ticks = ++node->stall->stand_in_ticks;
    if (!is_stall(node, ticks) || ticks % node->config.election_ticks != 0) return;
    node->stall->holds_up_clients = true;
    judge(node, ticks, "it does not finish an entry or a read, while other members go on");
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        struct raft_status status = raft_status(node->raft);
        if (status.soft_state.role == RAFT_LEADER && status.lead_transferee == RAFT_NONE &&
            node_peer_serves(node, peer))
            raft_transfer_leader(node->raft, peer->id);
    }
}
