#include "node/healing.h"

#include "base/digest.h"
#include "base/error_combine.h"
#include "base/log_code.h"
#include "node/authorize.h"
#include "node/comparison.h"
#include "node/gossip.h"
#include "node/relist.h"
#include "node/repair.h"
#include "node/snapshot.h"
#include "node/stall.h"

#include <assert.h>

#define WARNING_INTERVAL (30 * SECOND)

enum {
    CAMPAIGN_ELECTIONS = 4
}; /* election timeouts until a member without MAY_LEAD campaigns; other members need at most two */

struct node_healing {
    int64_t fault_since;
    /* the data's index when the damage was found; a peer that never gets so far is no donor */
    uint64_t fault_index;
    int64_t donor_seen_at;
    int64_t warn_at; /* when to warn again that the data are degraded; 0: this file has not been degraded */
    bool campaigns_late;
};

void node_healing_init(struct node *node)
{
    node->healing = arena_zalloc(node->parts, sizeof(*node->healing));
    fitness_init(&node->fitness);
    /* The backend may be a placeholder for a damaged database. The node's first run begins the repair. */
    if (backend_damage(node->backend) != NULL && !node->config.is_offline)
        fitness_enter(&node->fitness, FITNESS_DATA_BROKEN);
}

void node_log_unfit(const struct node *node, const char *evidence)
{
    log_error(node->logger, "this member is unfit, and has stopped serving clients",
              LOG_STRING("cause", node_fitness_name(fitness_cause(&node->fitness))),
              LOG_STRING("error", evidence), LOG_STRING("path", backend_path(node->backend)),
              LOG_HEX("local-member-id", node->config.member_id), LOG_CODE(UNFIT));
}

void node_log_fit(const struct node *node, int64_t unfit_since)
{
    log_info(node->logger, "this member is fit again", LOG_HEX("local-member-id", node->config.member_id),
             LOG_DURATION("took", node->now - unfit_since), LOG_CODE(FIT));
}

/* Withdraw only if a majority of the voters serves clients. Otherwise the cluster would be down if this
 * member were dead, so its ports stay open: operators can ask it what is wrong, and no probe gets it
 * restarted. */
bool node_withdraws(struct node *node)
{
    bool has_nothing_to_offer = !node_may(node, node->config.withdraws_when_hung ? MAY_SERVE : MAY_APPLY);
    return has_nothing_to_offer && node_majority_serves(node);
}

/* ---- the state of the data ---- */

/* Fails all requests and watches, and begins the repair. */
static void give_up_data(struct node *node, enum fitness_state state, const char *evidence)
{
    assert(node_is(node, FITNESS_REPAIR_NONE));
    fitness_enter(&node->fitness, state);
    node->healing->fault_since = node->healing->donor_seen_at = node->now;
    node->more = true;
    node_log_unfit(node, evidence);
    node_fail_requests(node);
    node_drop_held_watches(node, NULL);
    watch_hub_abort_streams(node->watches);
    backend_tolerate_damage(node->backend, false);
    node_repair_begin(node);
}

static void use_data_again(struct node *node, enum fitness_state state)
{
    assert(node_needs_repair(node));
    fitness_enter(&node->fitness, state);
    node->more = true;
    /* If this member has stayed the leader, nobody could renew a lease while it was unfit, so extend the
     * leases. */
    if (node->soft.role == RAFT_LEADER && node->applied_term == node->term)
        lessor_promote(node->lessor, node_election_timeout(node), node->now);
    node_log_fit(node, node->healing->fault_since);
}

void node_data_broken(struct node *node, const char *evidence)
{
    if (node_is(node, FITNESS_REPAIR_NONE))
        give_up_data(node, FITNESS_DATA_BROKEN, evidence);
    else if (node_is(node, FITNESS_DATA_DAMAGED))
        fitness_enter(&node->fitness, FITNESS_DATA_BROKEN);
    backend_condemn(node->backend, evidence);
}

void node_data_repaired(struct node *node)
{
    use_data_again(node, FITNESS_DATA_SOUND);
}

static void go_on_degraded(struct node *node, const char *damage)
{
    fitness_enter(&node->fitness, FITNESS_DATA_DEGRADED);
    backend_tolerate_damage(node->backend, true);
    node_hurry_reports(node);
    if (node->now < node->healing->warn_at) return;
    node->healing->warn_at = node->now + WARNING_INTERVAL;
    log_error(
        node->logger, "the database is damaged, and no other member offers a copy; serving what is intact",
        LOG_STRING("error", damage), LOG_STRING("path", backend_path(node->backend)),
        LOG_STRING(
            "advice",
            "it may not start again. Start the other members, if any, or try \"etcdctl defrag\". Otherwise "
            "export "
            "what you need, stop it, and run \"etcdutl doctor\" on its data directory and your backups"));
}

/* Cancels the repair and goes on degraded if no peer has offered a database for an election timeout. The peer
 * that seemed sound may have met damage at the same moment, or need a snapshot from this member. */
static void keep_waiting_for_donor(struct node *node)
{
    struct node_healing *healing = node->healing;
    if (node_has_donor(node, healing->fault_index) || node_is(node, FITNESS_REPAIR_RECEIVED) ||
        node_is_installing(node))
        healing->donor_seen_at = node->now;
    if (node->now - healing->donor_seen_at < node_election_timeout(node)) return;
    node_repair_cancel(node);
    use_data_again(node, FITNESS_DATA_DEGRADED);
}

struct error *node_survive_damage(const struct node *node, struct error *error)
{
    bool is_damage = error != NULL && !node->config.is_offline && backend_damage(node->backend) != NULL;
    return is_damage ? error_ignore(ERROR_CORRUPT, error) : error;
}

/* Updates the data's state from `damage`, the backend's description of its damage, or NULL. Only for data
 * that are in use and not half changed. */
static void follow_damage(struct node *node, const char *damage)
{
    struct node_healing *healing = node->healing;
    bool is_degraded = node_is(node, FITNESS_DATA_DEGRADED);
    if (damage == NULL) { /* a repair or a defragmentation may have replaced the file */
        if (is_degraded) fitness_enter(&node->fitness, FITNESS_DATA_SOUND);
        if (healing->warn_at != 0) log_info(node->logger, "the database is no longer damaged");
        healing->warn_at = 0;
        return;
    }

    if (!is_degraded) healing->fault_index = node_data_index(node);
    /* When damage is first found, accept a donor at any index, because the peers' last reports are old. */
    if (node_has_donor(node, is_degraded ? healing->fault_index : 0))
        give_up_data(node, FITNESS_DATA_DAMAGED, damage);
    else
        go_on_degraded(node, damage);
}

struct error *node_notice_damage(struct node *node, struct error *error)
{
    if (node->config.is_offline || node_backend_is_away(node)) return error;
    const char *damage = backend_damage(node->backend);
    bool has_started_broken = node_is(node, FITNESS_DATA_BROKEN) && node_is(node, FITNESS_REPAIR_NONE);
    if (damage != NULL && (error != NULL || has_started_broken))
        node_data_broken(node, damage);
    else if (node_may(node, MAY_APPLY))
        follow_damage(node, damage);
    return node_survive_damage(node, error);
}

static void compare_data(struct node *node)
{
    char evidence[NODE_EVIDENCE_SIZE];
    enum fitness_state state = node_compare(node, evidence);
    if (state == FITNESS_DATA_DIVERGED) {
        node_set_mark(node, NODE_MARK_DIVERGED, true);
        metric_add(&node->metrics.divergences, 1);
        node_void_watches(node);
        give_up_data(node, state, evidence);
        backend_condemn(node->backend, evidence);
    } else if (!node_is(node, state) && !node_is(node, FITNESS_DATA_DEGRADED)) {
        fitness_enter(&node->fitness, state);
    }
}

/* ---- leadership ---- */

static void avoid_leading(struct node *node)
{
    struct raft_status status = raft_status(node->raft);
    uint32_t ticks = node->config.election_ticks;
    uint64_t spread = digest_of_pair(node->config.seed, status.hard_state.term) % ticks;
    raft_set_randomized_election_timeout(node->raft, CAMPAIGN_ELECTIONS * ticks + (uint32_t)spread);
    node->healing->campaigns_late = true;
    node_hurry_reports(node);

    if (status.soft_state.role != RAFT_LEADER || status.lead_transferee != RAFT_NONE ||
        node->now < node->leave_again_at)
        return;
    if (node_can_be_succeeded(node) && node_hand_over(node) == NODE_HANDING_OVER)
        node->leave_again_at = node->now + 2 * node_election_timeout(node);
    node->more = node->more || raft_has_ready(node->raft);
}

static void campaign_as_usual(struct node *node)
{
    uint32_t ticks = node->config.election_ticks;
    raft_set_randomized_election_timeout(node->raft, ticks + (uint32_t)rng_below(&node->rng, ticks));
    node->healing->campaigns_late = false;
}

struct error *node_healing_run(struct node *node)
{
    if (node->stopped || node->config.is_offline) return NULL;
    if (node_may(node, MAY_APPLY) && !node_is_installing(node)) compare_data(node);
    if (node_is(node, FITNESS_DATA_DAMAGED)) keep_waiting_for_donor(node);
    if (!node_is(node, FITNESS_REPAIR_NONE)) TRY(node_repair_run(node));

    if (!node_may(node, MAY_LEAD) &&
        node_may(node, MAY_VOTE)) /* without a vote, raft does not campaign at all */
        avoid_leading(node);
    else if (node->healing->campaigns_late)
        campaign_as_usual(node);
    if (node->soft.role == RAFT_LEADER && node_may(node, MAY_DONATE)) node_donate(node);
    node_report_when_due(node);
    return NULL;
}
