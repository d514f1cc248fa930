/* Decides whether this member may answer from its data. Whoever finds a cause, the result is one state, "unfit":
 *
 *     damaged    anybody has read something else than was written (backend_damage)   ─▶ repair.c ─▶ fit
 *     diverged   a majority agrees on other data (comparison.c)                      ─▶ repair.c ─▶ fit
 *     hung       the database makes no progress, but another member's does           ─▶ it goes on ─▶ fit
 *
 * An unfit member fails its requests, ends its watch streams, and hands over the leadership. Its log is sound, so it
 * still votes and acknowledges entries. It even campaigns, though after all others: if it has the longest log, nobody
 * else can be elected until it has passed that on.
 */
#include "node/node_internal.h"

#include "base/digest.h"
#include "base/error_combine.h"
#include "base/log_code.h"

#include <assert.h>
#include <sys/param.h>

/* In election timeouts */
enum {
    HUNG_ELECTIONS = 5,     /* a database hangs after this long, if another member's needs less than one */
    CAMPAIGN_ELECTIONS = 4, /* an unfit member campaigns after this long, and a fit one within two */
};

const char *node_fitness_name(enum node_fitness fitness)
{
    static const char *const names[NODE_FITNESSES] = {
        [NODE_FIT] = "fit", [NODE_HUNG] = "hung", [NODE_DAMAGED] = "damaged", [NODE_DIVERGED] = "diverged"};
    return names[fitness];
}

/* ---- changes of the state ---- */

static void set_fitness(struct node *node, enum node_fitness fitness)
{
    node->condition.fitness = fitness;
    metric_set(&node->metrics.fitness, fitness);
    node_hurry_reports(node);
    node->more = true;
}

static void log_unfit(const struct node *node, enum node_fitness cause, const char *evidence)
{
    log_error(node->logger, "this member is unfit, and has stopped serving clients",
              LOG_STRING("cause", node_fitness_name(cause)), LOG_STRING("error", evidence),
              LOG_STRING("path", backend_path(node->backend)),
              LOG_HEX("local-member-id", node->config.member_id), LOG_CODE(UNFIT));
}

void node_become_unfit(struct node *node, enum node_fitness cause, const char *evidence)
{
    assert(cause != NODE_FIT && !node_needs_repair(node));
    log_unfit(node, cause, evidence);
    if (node_is_fit(node)) node->condition.unfit_since = node->now;
    set_fitness(node, cause);
    node_fail_requests(node);
    node_drop_held_watches(node, NULL);
    watch_hub_abort_streams(node->watches);
    node->leave_again_at = node->now;
    if (!node_needs_repair(node)) return;

    backend_condemn(node->backend, evidence);
    if (cause == NODE_DIVERGED) {
        node_set_mark(node, NODE_MARK_DIVERGED, true);
        metric_add(&node->metrics.divergences, 1);
    }
    node_repair_begin(node);
}

void node_become_fit(struct node *node)
{
    assert(!node_is_fit(node));
    if (node_needs_repair(node)) node_set_mark(node, NODE_MARK_DIVERGED, false);
    set_fitness(node, NODE_FIT);
    uint32_t ticks = node->config.election_ticks;
    raft_set_randomized_election_timeout(node->raft, ticks + (uint32_t)rng_below(&node->rng, ticks));
    /* If nobody has taken over, no lease could be renewed meanwhile. */
    if (node->soft.role == RAFT_LEADER && node->applied_term == node->term)
        lessor_promote(node->lessor, node_election_timeout(node), node->now);
    log_info(node->logger, "this member is fit again", LOG_HEX("local-member-id", node->config.member_id),
             LOG_DURATION("took", node->now - node->condition.unfit_since), LOG_CODE(FIT));
}

struct error *node_notice_damage(struct node *node, struct error *error)
{
    if (node->config.is_offline || node_backend_is_away(node)) return error;
    const char *damage = backend_damage(node->backend);
    if (damage == NULL) return error;
    if (!node_needs_repair(node)) node_become_unfit(node, NODE_DAMAGED, damage);
    return error_ignore(ERROR_CORRUPT, error);
}

/* ---- a database that hangs ---- */

uint64_t node_database_ticks(const struct node *node)
{
    const struct node_condition *condition = &node->condition;
    return MAX(MAX(condition->commit_ticks, condition->last_commit_ticks), condition->fetch_ticks);
}

/* Whether clients would be better off elsewhere. A member that does not report is assumed to be, but only once this
 * one has had to stop applying entries. */
static bool another_keeps_up(struct node *node)
{
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (!node_is_other_voter(node, peer->id) || peer->active_since == 0) continue;
        if (peer->reports == NODE_REPORTS_NOT_TAKEN && node_backend_is_behind(node)) return true;

        const struct node_report *report = node_fresh_report(node, peer->id, 1);
        if (report != NULL && report->fitness == NODE_FIT &&
            report->database_ticks < node->config.election_ticks)
            return true;
    }
    return false;
}

void node_fitness_tick(struct node *node)
{
    struct node_condition *condition = &node->condition;
    condition->stand_in_ticks = 0;
    condition->commit_ticks += node->sealed != NULL;
    condition->fetch_ticks += node->cache.fetch.count > 0;
    if (node_needs_repair(node) || node_backend_is_away(node)) return;

    /* A slow commit that follows a slow one is the same hang. */
    bool goes_on = condition->fitness == NODE_HUNG && node->sealed != NULL;
    uint64_t ticks =
        goes_on ? node_database_ticks(node) : MAX(condition->commit_ticks, condition->fetch_ticks);
    uint64_t elections = ticks / node->config.election_ticks;
    bool is_stuck = elections >= HUNG_ELECTIONS - 1;
    if (is_stuck) node_hurry_reports(node);

    /* A hang that all members share does not end for all in the same moment. */
    condition->outpaced_ticks = is_stuck && another_keeps_up(node) ? condition->outpaced_ticks + 1 : 0;
    bool hangs = condition->outpaced_ticks >= node->config.election_ticks;
    if (hangs && node_is_fit(node))
        node_become_unfit(node, NODE_HUNG, "the disk does not finish a read or write of the database");
    else if (!hangs && !node_is_fit(node))
        node_become_fit(node);
}

/* An entry that reads a page may hang within the run. The node can then do nothing, but the gauge turns new calls away,
 * until the end of the run sets it again. */
void node_fitness_stand_in_tick(struct node *node)
{
    uint64_t ticks = ++node->condition.stand_in_ticks, election = node->config.election_ticks;
    if (ticks < HUNG_ELECTIONS * election || ticks % election != 0) return;

    uint64_t furthest = RAFT_NONE, index = node->applied;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        bool is_ahead = peer->report.fitness == NODE_FIT && peer->report.index > index;
        if (!is_ahead || !node_is_other_voter(node, peer->id)) continue;
        furthest = peer->id;
        index = peer->report.index;
    }
    if (furthest == RAFT_NONE) return;

    if (metric_gauge_read(&node->metrics.fitness) == NODE_FIT)
        log_unfit(node, NODE_HUNG, "it does not finish an entry or a read, while other members go on");
    metric_set(&node->metrics.fitness, NODE_HUNG);
    if (raft_status(node->raft).soft_state.role == RAFT_LEADER) raft_transfer_leader(node->raft, furthest);
}

/* ---- what is due in a run ---- */

static void avoid_leading(struct node *node)
{
    struct raft_status status = raft_status(node->raft);
    uint32_t ticks = node->config.election_ticks;
    uint64_t spread = digest_of_pair(node->config.seed, status.hard_state.term) % ticks;
    raft_set_randomized_election_timeout(node->raft, CAMPAIGN_ELECTIONS * ticks + (uint32_t)spread);

    if (status.soft_state.role != RAFT_LEADER || node->now < node->leave_again_at) return;
    if (node_hand_over(node) == NODE_HANDING_OVER)
        node->leave_again_at = node->now + 2 * node_election_timeout(node);
}

struct error *node_fitness_run(struct node *node)
{
    if (node->stopped || node->config.is_offline) return NULL;
    if (!node_needs_repair(node) && !node_is_installing(node)) node_compare(node);
    if (node_needs_repair(node)) TRY(node_repair_run(node));

    if (!node_is_fit(node)) {
        avoid_leading(node);
        node_hurry_reports(node);
        node->more = node->more || raft_has_ready(node->raft);
    } else if (node->soft.role == RAFT_LEADER) {
        node_donate(node);
    }
    node_report_when_due(node);
    return NULL;
}
