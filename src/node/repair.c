/* Gets another database for a member whose own is damaged or has diverged. Its log stays as it is, so it forgets no
 * promise and needs no fence. The damaged file stays too, until the new one has arrived and passed its checks.
 *
 * The new database must have applied at least as many entries as the old one. It is installed once the log contains
 * the database's last entry. The directory then looks as after a crash, and the entries up to that one are skipped in
 * the same way. If the log lacks that entry, raft takes the snapshot as it does for any member that has fallen behind.
 *
 * A leader that accepts reports (gossip.c) sends its database when asked. Any other leader, such as etcd, does so only
 * for a member that lacks old entries. So this member feigns an empty log:
 *
 *     it has the leader re-elected, which forgets what the member has ─▶ it rejects appends ─┬─▶ a snapshot arrives
 *                                    the leader still has entry 1: a database is built from what it sends ◀─┘
 *
 * Claiming a shorter log is always safe. Votes still go by the real log. tests/model/healing.pml has the model.
 */
#include "node/repair.h"

#include "base/log_code.h"
#include "node/gossip.h"
#include "node/healing.h"
#include "node/peers.h"
#include "node/rejoin.h"
#include "node/snapshot.h"

#include <assert.h>
#include <sys/param.h>

struct node_repair {
    int64_t ask_at, warn_at;
    int64_t hopeless_since;        /* since when all other voters need a repair, too; 0: they do not */
    struct raft_position received; /* the last entry of the database that waits to be installed */
    uint64_t count;                /* repairs that each began within an hour of the one before */
    int64_t last_at;

    /* For a repair from a leader that accepts no reports, such as etcd. */
    uint64_t feigns_after; /* the member claims an empty log to the leaders of terms after this one */
    /* of the entries that the leader resends: the last accepted, and the last applied */
    uint64_t taken, rebuilt;
    /* entries for node_ready.rebuild: being collected, and handed to the caller */
    struct node_rebuild next, handed;
    size_t next_bytes;

    int64_t donate_at; /* at the leader: the earliest time to send its database again */
};

void node_repair_init(struct node *node)
{
    node->repair = arena_zalloc(node->parts, sizeof(*node->repair));
}

enum {
    /* repairs in a row that begin at once; further ones wait for 1 s, 2 s, 4 s and so on */
    PROMPT_REPAIRS = 3,
    DOUBLINGS_MAX = 9,
    RETRY_ELECTIONS = 2, /* election timeouts until a step is repeated */
};

static int64_t retry_time(const struct node *node)
{
    return node->now + RETRY_ELECTIONS * node_election_timeout(node);
}

static const char *disk_of(const struct node *node)
{
    return node->config.disk != NULL ? node->config.disk : "unknown";
}

/* ---- beginning and ending a repair ---- */

static void stop_feigning(struct node *node)
{
    struct node_repair *repair = node->repair;
    if (node_is(node, FITNESS_REPAIR_FEIGNING)) fitness_enter(&node->fitness, FITNESS_REPAIR_WAITING);
    raft_entries_deinit(&repair->next.entries);
    repair->next = (struct node_rebuild){0};
    repair->taken = repair->rebuilt = repair->next_bytes = 0;
}

static void receive(struct node *node, struct raft_position position)
{
    node->repair->received = position;
    fitness_enter(&node->fitness, FITNESS_REPAIR_RECEIVED);
}

void node_repair_deinit(struct node *node)
{
    raft_entries_deinit(&node->repair->next.entries);
    raft_entries_deinit(&node->repair->handed.entries);
}

void node_repair_begin(struct node *node)
{
    struct node_repair *repair = node->repair;
    repair->count = node->now - repair->last_at < HOUR ? repair->count + 1 : 1;
    repair->last_at = repair->ask_at = node->now;
    stop_feigning(node);
    fitness_enter(&node->fitness, FITNESS_REPAIR_WAITING);
    repair->hopeless_since = 0;
    if (repair->count > PROMPT_REPAIRS) {
        int64_t pause = SECOND << MIN(repair->count - PROMPT_REPAIRS - 1, DOUBLINGS_MAX);
        repair->ask_at += pause;
        log_error(node->logger,
                  "this member's database is damaged again and again; replace its disk or memory",
                  LOG_STRING("disk", disk_of(node)), LOG_STRING("path", backend_path(node->backend)),
                  LOG_UINT("times", repair->count), LOG_DURATION("next-attempt-in", pause));
    }
    repair->warn_at = node->config.repairs ? repair->ask_at + node->request_timeout : node->now;
}

void node_repair_cancel(struct node *node)
{
    stop_feigning(node);
    fitness_enter(&node->fitness, FITNESS_REPAIR_NONE);
}

void node_repair_end(struct node *node)
{
    node_repair_cancel(node);
    metric_add(&node->metrics.repairs, 1);
    log_warn(node->logger, "this member has replaced its database by the leader's",
             LOG_STRING("cause", node_fitness_name(fitness_cause(&node->fitness))),
             LOG_STRING("disk", disk_of(node)), LOG_STRING("path", backend_path(node->backend)),
             LOG_UINT("index", node_data_index(node)),
             LOG_STRING("advice", "check the disk and the memory of its host"), LOG_CODE(FIT));
    node_data_repaired(node);
}

bool node_wants_database(const struct node *node)
{
    if (!node_needs_repair(node) || !node->config.repairs || node->now < node->repair->ask_at) return false;
    return !node_is(node, FITNESS_REPAIR_RECEIVED) && !node_is_installing(node) && !node_is_rejoining(node);
}

/* ---- getting the database from a leader that accepts reports ---- */

void node_donate(struct node *node)
{
    /* After sending a snapshot, pause before the next: the receiver needs a moment to report that it has the
     * database. */
    if (node_is_sending_snapshot(node)) node->repair->donate_at = retry_time(node);
    if (node->now < node->repair->donate_at) return;

    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (!peer->report.wants_database || node_fresh_report(node, peer->id, 1) == NULL) continue;
        if (peer->report.index > node->applied) continue;

        struct node_peer_message *out = mem_zalloc(1, sizeof(*out));
        out->message = (struct raft_message){.type = RAFT_SNAP,
                                             .from = node->config.member_id,
                                             .to = peer->id,
                                             .term = node->term,
                                             .snapshot = mem_zalloc(1, sizeof(struct raft_snapshot))};
        node_snapshot_hold(node, out);
        node->repair->donate_at = retry_time(node);
        node->more = true;
    }
}

void node_repair_hear_snapshot(struct node *node, const struct raft_message *message)
{
    const struct raft_snapshot *snapshot = message->snapshot;
    struct raft_status status = raft_status(node->raft);
    if (node_is(node, FITNESS_REPAIR_NONE) || message->term != status.hard_state.term) return;

    stop_feigning(node); /* raft's answer to the snapshot has told the leader the real log position */
    if (snapshot->index >= node_data_index(node) && snapshot->index <= status.hard_state.commit)
        receive(node, (struct raft_position){snapshot->term, snapshot->index});
}

/* ---- getting the database from any other leader, by feigning an empty log ---- */

static void feign_empty_log(struct node *node)
{
    struct node_repair *repair = node->repair;
    const struct node_peer *leader = node_find_peer(node, node->soft.lead);
    if (node->soft.lead == RAFT_NONE || node->soft.role == RAFT_LEADER) return;
    if (leader != NULL && leader->reports == NODE_REPORTS_TAKEN && leader->active_since != 0) {
        stop_feigning(node);
        return;
    }
    /* Do not wait for ever to learn whether the leader accepts reports. It may never say so: it may have
     * joined, or moved, in an entry that this member has not applied. */
    bool is_known = leader != NULL && leader->reports == NODE_REPORTS_NOT_TAKEN;
    if (!is_known && node->now - node->leader_since < RETRY_ELECTIONS * node_election_timeout(node)) return;

    bool is_reelected = node_is(node, FITNESS_REPAIR_FEIGNING) && node->term > repair->feigns_after;
    if (is_reelected || node->committed == 0 || repair->handed.entries.count > 0) return;

    fitness_enter(&node->fitness, FITNESS_REPAIR_FEIGNING);
    repair->feigns_after = node->term;
    repair->next.last = node->committed;
    repair->ask_at = retry_time(node);
    node_demand_reelection(node, node->soft.lead, node->term);
}

static void collect_entries(struct node *node, const struct raft_entries *entries)
{
    struct node_repair *repair = node->repair;
    for (size_t i = 0; i < entries->count && repair->taken < repair->next.last; i++) {
        struct raft_entry entry = entries->items[i];
        if (entry.index != repair->taken + 1 || repair->next_bytes > node->config.limits.log_backlog_bytes)
            continue;
        entry.data = blob_ref(entry.data);
        raft_entries_append_owned(&repair->next.entries, entry);
        repair->next_bytes += sizeof(entry) + blob_bytes(entry.data).size;
        repair->taken++;
    }
}

/* Only entries that were committed before this leader's term are taken, so their terms need no check. */
bool node_repair_intercepts(struct node *node, const struct raft_message *message)
{
    struct node_repair *repair = node->repair;
    if (!node_is(node, FITNESS_REPAIR_FEIGNING) || message->type != RAFT_APP ||
        message->term <= repair->feigns_after)
        return false;
    struct raft_status status = raft_status(node->raft);
    if (message->term != status.hard_state.term || message->from != status.soft_state.lead) return true;

    collect_entries(node, &message->entries);
    if (repair->rebuilt < repair->taken) return true; /* node_rebuilt acknowledges these entries later */
    if (message->index <= repair->rebuilt)
        raft_acknowledge_committed(node->raft, repair->rebuilt);
    else
        node_send(node, (struct raft_message){.type = RAFT_APP_RESP,
                                              .from = status.id,
                                              .to = message->from,
                                              .term = message->term,
                                              .index = message->index,
                                              .reject = true,
                                              .reject_hint = repair->rebuilt});
    return true;
}

const struct node_rebuild *node_next_rebuild(struct node *node)
{
    struct node_repair *repair = node->repair;
    if (repair->next.entries.count == 0 || repair->handed.entries.count > 0 || node->stopped) return NULL;
    repair->handed = repair->next;
    repair->next.entries = (struct raft_entries){0};
    repair->next_bytes = 0;
    return &repair->handed;
}

void node_rebuilt(struct node *node, bool success)
{
    struct node_repair *repair = node->repair;
    assert(repair->handed.entries.count > 0);
    const struct raft_entry *entry = &repair->handed.entries.items[repair->handed.entries.count - 1];
    struct raft_position end = {entry->term, entry->index};
    raft_entries_deinit(&repair->handed.entries);
    repair->handed = (struct node_rebuild){0};
    if (!node_is(node, FITNESS_REPAIR_FEIGNING)) return; /* the database comes another way */

    if (!success) {
        node_repair_begin(node);
    } else if (end.index == repair->next.last) {
        stop_feigning(node);
        receive(node, end);
    } else {
        repair->rebuilt = end.index;
        raft_acknowledge_committed(node->raft, end.index);
    }
}

/* ---- periodic work: installing, giving up, and warning ---- */

/* Whether some other voter may still have a sound database. A silent voter counts: it may come back with
 * sound data, and would then need this member's vote. */
static bool may_have_donor(struct node *node)
{
    bool is_listed = cluster_local_member(node->cluster) != NULL;
    bool has_unlisted_leader =
        node->soft.lead != RAFT_NONE && cluster_member(node->cluster, node->soft.lead) == NULL;
    if (!is_listed || has_unlisted_leader) return true;

    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        uint64_t id = cluster_member_at(node->cluster, i)->id;
        if (!node_is_other_voter(node, id)) continue;
        const struct node_report *report = node_fresh_report(node, id, 2 * RETRY_ELECTIONS);
        if (report == NULL || !node_report_needs_repair(report) || report->has_database) return true;
    }
    return false;
}

/* Returns ERROR_CORRUPT if no other voter has a sound database. Waits a moment first, so that the other
 * members hear this member's report and stop, too. */
static struct error *require_donor(struct node *node)
{
    struct node_repair *repair = node->repair;
    if (node_is(node, FITNESS_DATA_DAMAGED) || may_have_donor(node)) {
        repair->hopeless_since = 0;
        return NULL;
    }
    if (repair->hopeless_since == 0) repair->hopeless_since = node->now;
    bool has_waited = node->now - repair->hopeless_since >= RETRY_ELECTIONS * node_election_timeout(node);
    if (!has_waited && cluster_member_count(node->cluster) > 1) return NULL;
    return error_new(
        ERROR_CORRUPT, "the database %s is damaged (%s), and no other voter has a sound copy%s",
        backend_path(node->backend),
        backend_damage(node->backend) != NULL ? backend_damage(node->backend) : "see above",
        cluster_member_count(node->cluster) > 1
            ? ", so bring the data directories of all members together, and examine them in one command"
            : "");
}

static void warn_of_waiting(struct node *node)
{
    bool has_leader = node->soft.lead != RAFT_NONE && node->soft.role != RAFT_LEADER;
    const char *reason = "the leader has not sent its database yet";
    const char *advice =
        "wait if the database is large; otherwise see the logs of this member and of the leader";
    if (!node->config.repairs) {
        reason = "--self-heal is off";
        advice = "restart it with --self-heal=true";
    } else if (!has_leader || !node_has_donor(node, 0)) {
        reason = "no member with sound data leads";
        advice = "start the other members. If they are lost, stop this one and run \"etcdutl doctor\" on its "
                 "data directory";
    }
    log_warn(node->logger, "this member is still unfit", LOG_STRING("reason", reason),
             LOG_STRING("advice", advice));
    node->repair->warn_at = node->now + MINUTE;
}

static bool log_has_durably(const struct node *node, struct raft_position position)
{
    const struct raft_memory_storage *log = node->log;
    if (position.index > raft_memory_storage_last_index(log)) return false;
    if (position.index <= log->compacted_index) return true;
    return log->entries.items[position.index - log->compacted_index - 1].term == position.term;
}

struct error *node_repair_run(struct node *node)
{
    struct node_repair *repair = node->repair;
    if (node_is_installing(node)) return NULL;
    if (node_is(node, FITNESS_REPAIR_RECEIVED)) {
        if (log_has_durably(node, repair->received)) node_install_beside_log(node, repair->received.index);
        return NULL;
    }

    TRY(require_donor(node));
    if (node_wants_database(node)) feign_empty_log(node);
    if (node->now >= repair->warn_at) warn_of_waiting(node);
    return NULL;
}
