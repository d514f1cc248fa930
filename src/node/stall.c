#include "node/stall.h"

#include "api/method.h"
#include "base/duration.h"
#include "node/gossip.h"
#include "node/healing.h"
#include "node/lost_files.h"
#include "node/page_fetch.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/queuing.h"
#include "node/snapshot.h"

#include <sys/param.h>

enum {
    STALL_ELECTIONS = 3, /* election timeouts without progress, after which another member should lead */
    COMMIT_TIMEOUTS = 2, /* request timeouts after which a database commit is not expected to end soon */
};

/* The processor time after which a single run is taken for an endless loop. */
#define RUN_TIME_MAX (300 * SECOND)

/* How long something has made no progress. Ticks are counted instead of time, so that a paused process does not blame
 * its disk. */
struct standstill {
    uint64_t ticks;
    uint64_t previous; /* length of the previous standstill, so that one finished sync does not end a stall */
};

struct node_stall {
    uint64_t applied, batches; /* node->applied and node->batches_committed at the last tick */

    struct standstill log, commit, fetch; /* log writes, database commits and page fetches */
    uint64_t stand_in_ticks;              /* ticks that the node's current long run has lasted */

    struct run_time {
        int64_t first, latest;
    } run_time; /* the processor time of the long run's thread, as the stand-in has seen it; 0: not yet */

    struct {
        uint64_t commit, fetch, run;
    } idle;                   /* ticks since the commit, any fetch and the long run last got further */
    uint64_t commit_progress; /* backend_commit_progress at the last tick */

    struct standstill
        apply;            /* the next entry waits for a disk, and with it all writes and linearizable reads */
    uint64_t write_ticks; /* ticks of the current commit since a write was first held back for it */
    uint64_t read_ticks;  /* ticks since a client began to wait for a fetch, or since that last got a block */
    /* remaining ticks for which a call's timeout still counts as a sign of a hang */
    uint64_t timed_out_ticks;
    uint64_t held_back_ticks; /* remaining ticks for which node_holds_writes_back is true */

    bool has_warned; /* the current commit was logged as taking too long */
    int64_t hung_since;
};

void node_stall_init(struct node *node)
{
    node->stall = arena_zalloc(node->parts, sizeof(*node->stall));
}

static void count_tick(struct standstill *standstill, bool lasts)
{
    if (lasts)
        standstill->ticks++;
    else
        *standstill = (struct standstill){.previous = standstill->ticks};
}

static uint64_t recent_standstill_ticks(struct standstill standstill)
{
    return MAX(standstill.ticks, standstill.previous);
}

static uint64_t stall_ticks(const struct node *node)
{
    return (uint64_t)STALL_ELECTIONS * node->config.election_ticks;
}

static uint64_t timeout_ticks(const struct node *node)
{
    return (uint64_t)howmany(node->request_timeout, node->config.tick);
}

static uint64_t long_commit_ticks(const struct node *node)
{
    return COMMIT_TIMEOUTS * timeout_ticks(node);
}

/* Ticks without progress after which the disk counts as hung. That is at least an election timeout after the
 * stall began, because other members that have stalled as well need a moment to report it. */
static uint64_t hang_ticks(const struct node *node)
{
    return MAX(timeout_ticks(node), stall_ticks(node) + node->config.election_ticks);
}

static bool disk_is_frozen(const struct node *node)
{
    const struct node_stall *stall = node->stall;
    uint64_t database = MAX(stall->idle.commit, MAX(stall->idle.fetch, stall->idle.run));
    return MAX(stall->log.ticks, database) >= hang_ticks(node);
}

/* ---- the other members ---- */

static bool log_hangs(const struct node *node)
{
    return node->config.repairs &&
           node_log_waits(node) >= (STALL_ELECTIONS - 1) * node_election_timeout(node);
}

bool node_is_held_up(const struct node *node)
{
    return !node_is(node, FITNESS_DISK_SOUND) || node_is(node, FITNESS_FILES_GONE) || log_hangs(node);
}

bool node_holds_writes_back(const struct node *node)
{
    return node->stall->held_back_ticks > 0;
}

static bool only_holds_writes_back(const struct node *node)
{
    const struct node_stall *stall = node->stall;
    uint64_t other_waits =
        MAX(recent_standstill_ticks(stall->apply), MAX(stall->read_ticks, stall->stand_in_ticks));
    return node_holds_writes_back(node) && node_may(node, MAY_APPLY) && !log_hangs(node) &&
           other_waits < stall_ticks(node);
}

static bool another_takes_all_writes(struct node *node)
{
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++)
        if (node_peer_serves(node, peer) && !peer->report.holds_writes_back) return true;
    return false;
}

bool node_can_be_succeeded(struct node *node)
{
    if (only_holds_writes_back(node)) return another_takes_all_writes(node);
    return !log_hangs(node) || node_majority_serves(node);
}

/* Whether clients would fare better at another member. One serving peer is enough, as long as this member's
 * log still counts toward the quorum. */
static bool another_serves(struct node *node)
{
    return node_serving_peers(node) > 0 && node_can_be_succeeded(node);
}

/* ---- measuring how long disks and calls make no progress ---- */

static bool disk_is_slow(const struct node *node)
{
    const struct node_stall *stall = node->stall;
    return MAX(MAX(recent_standstill_ticks(stall->log), recent_standstill_ticks(stall->commit)),
               recent_standstill_ticks(stall->fetch)) >= stall_ticks(node);
}

/* A call whose client has given up counts, too. */
static bool is_timeout(enum api_error error)
{
    enum grpc_code code = api_error_code(error);
    return error != API_ERROR_UNFIT &&
           (code == GRPC_UNAVAILABLE || code == GRPC_DEADLINE_EXCEEDED || code == GRPC_CANCELED);
}

/* Whether this is a client's request for keys. Only those count: maintenance, such as a physical compaction
 * or a snapshot, is meant to wait for the disk. */
static bool is_for_keys(const struct node_request *request)
{
    enum node_operation operation = request->operation;
    return !request->internal && (operation == NODE_RANGE || operation == NODE_PUT ||
                                  operation == NODE_DELETE_RANGE || operation == NODE_TXN);
}

void node_stall_answered(struct node *node, const struct node_request *request)
{
    if (request->error == API_OK || !is_timeout(request->error) || !is_for_keys(request)) return;
    bool has_waited = node->now - request->submitted_at >= STALL_ELECTIONS * node_election_timeout(node);
    if (has_waited && disk_is_slow(node)) node->stall->timed_out_ticks = timeout_ticks(node);
}

static void time_disks(struct node *node)
{
    struct node_stall *stall = node->stall;
    bool is_committing = node->batches_committed < node->batches_sealed;
    count_tick(&stall->log, node_log_waits(node) >= node->config.tick);
    count_tick(&stall->commit, is_committing && stall->batches == node->batches_committed);
    stall->batches = node->batches_committed;

    uint64_t progress = backend_commit_progress(node->backend);
    bool is_idle = stall->commit.ticks > 0 && progress == stall->commit_progress;
    stall->idle.commit = is_idle ? stall->idle.commit + 1 : 0;
    stall->commit_progress = progress;
}

/* Of several fetches, the slowest counts. */
static void time_fetches(struct node *node)
{
    struct node_stall *stall = node->stall;
    struct node_fetch_times times = node_time_fetches(node);
    if (times.longest <= stall->fetch.ticks) stall->fetch.previous = stall->fetch.ticks;
    stall->fetch.ticks = times.longest;
    stall->read_ticks = times.awaited;
    stall->idle.fetch = times.idle;
    node_expire_writes_without_pages(node);
}

static bool lacks_entries(const struct node *node)
{
    return node->applied < MAX(node->committed, node->read_index);
}

static void time_applying(struct node *node)
{
    struct node_stall *stall = node->stall;
    /* Also count as behind if log writes hang while a majority serves: a member that has not acknowledged its
     * last entries may not even learn what the majority commits. */
    bool is_left_behind = stall->log.ticks > 0 && node_majority_serves(node);
    bool is_behind = lacks_entries(node) || is_left_behind;
    if (node->applied != stall->applied || !is_behind || node_needs_repair(node)) {
        count_tick(&stall->apply, false);
        stall->applied = node->applied;
    } else if (!node_is_installing(node)) {
        bool waits_for_log =
            node->applied >= raft_memory_storage_last_index(node->log) && node_log_waits(node) > 0;
        stall->apply.ticks += waits_for_log || is_left_behind || node_backend_is_behind(node) ||
                              node_scan_waits(node, NODE_SCAN_ENTRY);
    }
}

/* Updates how long held-back writes have waited for the current commit. The count goes on after their clients
 * have given up, because the next call would fare no better. If the commit has long been stuck, its whole
 * duration counts at once, so that no client has to wait for its timeout first. */
static void time_calls(struct node *node)
{
    struct node_stall *stall = node->stall;
    uint64_t commit = stall->commit.ticks;
    if (stall->write_ticks > 0 || node_held_back_writes(node) > 0)
        stall->write_ticks = commit >= long_commit_ticks(node) ? commit : MIN(stall->write_ticks + 1, commit);

    if (stall->timed_out_ticks > 0)
        stall->timed_out_ticks = disk_is_slow(node) ? stall->timed_out_ticks - 1 : 0;
}

/* Updates the state behind node_holds_writes_back. That becomes true an election timeout before a stall can
 * begin, and stays true for an election timeout afterwards, because members whose disks hang together do not
 * stall and recover at quite the same moment. */
static void time_holding_back(struct node *node)
{
    struct node_stall *stall = node->stall;
    uint64_t margin = node->config.election_ticks;
    uint64_t enough = node_database_lags(node) ? stall_ticks(node) : long_commit_ticks(node);
    if (node->config.repairs && recent_standstill_ticks(stall->commit) + margin >= enough)
        stall->held_back_ticks = margin;
    else if (stall->held_back_ticks > 0)
        stall->held_back_ticks--;
}

/* Warns of a database commit that does not finish. Clients may not notice that for a long time, but snapshots
 * and backups wait, and memory fills. */
static void warn_of_long_commit(struct node *node)
{
    struct node_stall *stall = node->stall;
    uint64_t ticks = stall->commit.ticks;
    bool is_long = ticks >= long_commit_ticks(node);
    if (is_long && ticks % timeout_ticks(node) == 0)
        log_warn(node->logger, "the disk does not finish a commit of the database",
                 LOG_STRING("path", backend_path(node->backend)),
                 LOG_DURATION("without-progress", (int64_t)ticks * node->config.tick));
    if (!is_long && stall->has_warned) log_info(node->logger, "the database is being committed again");
    stall->has_warned = is_long;
}

/* ---- deciding whether the disk is sound, stalled or hung ---- */

static enum fitness_state next_state(struct node *node, uint64_t ticks)
{
    if (!node->config.repairs || ticks < stall_ticks(node)) return FITNESS_DISK_SOUND;
    if (node_is(node, FITNESS_DISK_SOUND)) return FITNESS_DISK_STALLED;

    bool hangs = node_is(node, FITNESS_DISK_HUNG) || ticks >= hang_ticks(node);
    return hangs && another_serves(node) ? FITNESS_DISK_HUNG : FITNESS_DISK_STALLED;
}

/* Updates the disk's state and its metrics. `ticks` is how long calls have made no progress. A disk that is
 * only slow makes the member unfit while calls time out, but does not set needs_restart, because a restart
 * would not help. */
static void judge(struct node *node, uint64_t ticks, const char *evidence)
{
    bool was_hung = node_is(node, FITNESS_DISK_HUNG);
    enum fitness_state state = next_state(node, node->stall->timed_out_ticks > 0 ? hang_ticks(node) : ticks);
    bool disk_hangs = node->config.repairs && MAX(ticks, node->stall->log.ticks) >= hang_ticks(node);
    metric_set(&node->metrics.disk_hangs, disk_hangs);
    fitness_enter(&node->fitness, state);

    bool is_frozen = disk_hangs && state == FITNESS_DISK_HUNG && disk_is_frozen(node);
    bool applies_nothing = node_stall_blocks_writes(node) || node_stall_blocks_node(node);
    metric_set(&node->metrics.needs_restart, is_frozen && node_majority_serves(node));
    metric_set(&node->metrics.watches_hang, is_frozen && applies_nothing);
    if (node_is(node, FITNESS_DISK_HUNG) && !was_hung) {
        node->stall->hung_since = node->now;
        node_log_unfit(node, evidence);
    } else if (was_hung && node_may(node, MAY_SERVE)) {
        node_log_fit(node, node->stall->hung_since);
    }
}

/* ---- turning calls away ---- */

static bool calls_would_time_out(const struct node *node, uint64_t ticks)
{
    return node_is(node, FITNESS_DISK_HUNG) && ticks >= hang_ticks(node);
}

bool node_stall_blocks_writes(const struct node *node)
{
    return calls_would_time_out(node, node->stall->apply.ticks);
}

bool node_stall_blocks_node(const struct node *node)
{
    return calls_would_time_out(node, node->stall->stand_in_ticks);
}

static void turn_away_from(struct node *node, enum node_queue queue)
{
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[queue]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (!request->internal) node_abandon(node, request, API_ERROR_UNFIT);
    }
}

static void turn_away_held_back(struct node *node)
{
    struct node_request *request = TAILQ_FIRST(&node->queues[QUEUE_FAIR_WRITES]), *next;
    for (; request != NULL && node_held_back_writes(node) > 0; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->node.ticket.is_held_back) node_abandon(node, request, API_ERROR_UNFIT);
    }
}

static void turn_away_snapshots(struct node *node)
{
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[QUEUE_SETTLING]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->identity.origin.method == API_METHOD_SNAPSHOT)
            node_abandon(node, request, API_ERROR_UNFIT);
    }
}

void node_stall_turn_away(struct node *node)
{
    const struct node_stall *stall = node->stall;
    if (calls_would_time_out(node, stall->idle.commit)) turn_away_snapshots(node);
    if (calls_would_time_out(node, stall->write_ticks)) turn_away_held_back(node);
    if (node_stall_blocks_writes(node)) {
        turn_away_from(node, QUEUE_FAIR_WRITES);
        turn_away_from(node, QUEUE_WRITES_WITHOUT_MEMORY);
    }
    if (node_is_left_behind(node) || (node_stall_blocks_writes(node) && lacks_entries(node))) {
        turn_away_from(node, QUEUE_READS_WAITING);
        turn_away_from(node, QUEUE_READS_CONFIRMED);
        turn_away_from(node, QUEUE_UNIDENTIFIED);
    }
    if (calls_would_time_out(node, stall->read_ticks)) {
        turn_away_from(node, QUEUE_PAGES_MISSED);
        turn_away_from(node, QUEUE_PAGES_FETCHING);
    }
}

/* Aborts watches that a hung disk holds up. A watcher has no timeout, and cannot tell a member that waits for
 * a page from one that has no events. */
static void turn_away_watchers(struct node *node)
{
    bool entry_waits = node_stall_blocks_writes(node) && node_scan_waits(node, NODE_SCAN_ENTRY);
    if (node_is_left_behind(node) || (entry_waits && node->stall->idle.fetch >= hang_ticks(node)))
        watch_hub_abort_streams(node->watches);
    else if (calls_would_time_out(node, node->stall->read_ticks))
        watch_hub_abort_fetching(node->watches);
}

/* ---- ticks ---- */

void node_stall_tick(struct node *node)
{
    struct node_stall *stall = node->stall;
    time_disks(node);
    time_fetches(node);
    time_applying(node);
    time_calls(node);
    time_holding_back(node);
    warn_of_long_commit(node);
    if (log_hangs(node) || node_holds_writes_back(node)) node_hurry_reports(node);

    uint64_t ticks = MAX(recent_standstill_ticks(stall->apply), MAX(stall->write_ticks, stall->read_ticks));
    judge(node, ticks,
          "requests time out, because the disk of the WAL or the database does not finish its work");
    turn_away_watchers(node);
}

/* Whether the long run spends its time on the processor. One that waits for page after page uses hardly any. */
static bool run_computes(const struct node *node)
{
    enum { LEAST_SHARE = 20 }; /* a twentieth of the time, because the host may be busy */
    const struct node_stall *stall = node->stall;
    int64_t elapsed = (int64_t)stall->stand_in_ticks * node->config.tick;
    int64_t used = stall->run_time.latest - stall->run_time.first;
    return stall->idle.run < stall_ticks(node) && used >= elapsed / LEAST_SHARE;
}

/* The node's run itself may hang, on a page that was evicted at the last moment. The node then answers nobody
 * and cannot hand over its leadership, so the stand-in thread judges the disk and hands over for it. A run that
 * computes gives up the leadership, too, but its member is not hung: calls wait for it. */
void node_stall_stand_in_tick(struct node *node)
{
    uint64_t ticks = ++node->stall->stand_in_ticks;
    node->stall->idle.run++;
    if (!node->config.repairs || ticks < stall_ticks(node)) return;
    judge(node, run_computes(node) ? stall_ticks(node) : ticks,
          "it does not finish an entry or a read, while other members go on");

    if (ticks % node->config.election_ticks != 0) return;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        struct raft_status status = raft_status(node->raft);
        if (status.soft_state.role == RAFT_LEADER && status.lead_transferee == RAFT_NONE &&
            node_peer_serves(node, peer))
            raft_transfer_leader(node->raft, peer->id);
    }
}

/* A run waits for the disk only in page faults, where its thread sleeps until the read is complete. So a run that uses
 * the processor is getting further, unless it has used more than any entry or read should need. */
void node_stand_in_observe_run(struct node *node, int64_t processor_time)
{
    struct run_time *time = &node->stall->run_time;
    if (time->first == 0) time->first = processor_time;
    bool is_endless = processor_time - time->first >= RUN_TIME_MAX;
    if (processor_time > time->latest && !is_endless) node->stall->idle.run = 0;
    time->latest = processor_time;
}

void node_stall_end_long_run(struct node *node)
{
    node->stall->run_time = (struct run_time){0};
    if (node->stall->stand_in_ticks == 0) return;
    node->stall->stand_in_ticks = node->stall->idle.run = 0;
    node_stall_tick(node);
}
