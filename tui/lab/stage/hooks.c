#include "tui/lab/stage/hooks.h"

#include "cluster/cluster.h"
#include "node/hook_points.h"
#include "tui/lab/stage/decision.h"
#include "tui/lab/stage/joint.h"
#include "tui/lab/stage/linker_wrap.h"

HOOK(raft_step_from_peer);
HOOK(raft_handle_vote_request);
HOOK(raft_log_is_up_to_date);
HOOK(raft_poll);
HOOK(raft_new);
HOOK(raft_log_maybe_append);
HOOK(raft_log_maybe_commit);
HOOK(raft_joint_vote);
HOOK(raft_joint_committed);
HOOK(raft_step_leader);
HOOK(raft_tick);
HOOK(node_publish);
HOOK(node_agree_on_version);
HOOK(node_learn_peer_view);
HOOK(node_apply_conf_change);
HOOK(cluster_replay_entry);

static struct hooks *hooks;
static struct decision *decision; /* observations on the message that raft is handling; NULL: none */

void hooks_use(struct hooks *used)
{
    hooks = used;
    decision = NULL;
}

static bool is_off(enum lab_rule rule)
{
    return hooks != NULL && (hooks->rules_off >> rule & 1) != 0;
}

/* Records that a rule which is switched off would have changed the outcome. */
static void record_missed_rule(enum lab_rule rule)
{
    if (decision != NULL) decision->rules_missed |= 1u << rule;
}

enum raft_result hook_raft_step_from_peer(struct raft *raft, const struct raft_message *message)
{
    if (hooks == NULL) return real_raft_step_from_peer(raft, message);
    struct decision seen;
    uint64_t other;
    decision_begin(&seen, raft, message);
    seen.counts_old_terms = is_off(LAB_RULE_OWN_TERM);
    decision = &seen;
    enum raft_result result = real_raft_step_from_peer(raft, message);
    decision = NULL;
    struct lab_outcome outcome = decision_end(&seen, raft, message, result, &other);
    hooks->on_outcome(hooks->context, message, &outcome, other);
    return result;
}

/* ---- votes ---- */

/* With the rule one-vote off, a member may vote again in the same term, unless it has voted for itself. */
void hook_raft_handle_vote_request(struct raft *raft, const struct raft_message *message)
{
    uint64_t vote = raft->vote;
    bool is_second = vote != RAFT_NONE && vote != message->from && vote != raft->id;
    if (is_off(LAB_RULE_ONE_VOTE) && is_second && message->type == RAFT_VOTE) {
        record_missed_rule(LAB_RULE_ONE_VOTE);
        raft->vote = message->from;
        size_t sent = raft->messages_after_append.count;
        real_raft_handle_vote_request(raft, message);
        if (raft->messages_after_append.items[sent].reject) raft->vote = vote;
    } else {
        real_raft_handle_vote_request(raft, message);
    }
}

bool hook_raft_log_is_up_to_date(const struct raft_log *log, uint64_t term, uint64_t index)
{
    bool is_up_to_date = real_raft_log_is_up_to_date(log, term, index);
    if (decision != NULL) decision->compared_logs = true;
    if (is_up_to_date || !is_off(LAB_RULE_UP_TO_DATE)) return is_up_to_date;
    record_missed_rule(LAB_RULE_UP_TO_DATE);
    return true;
}

enum raft_vote_result hook_raft_poll(struct raft *raft, const struct raft_message *response)
{
    enum raft_vote_result result = real_raft_poll(raft, response);
    if (decision == NULL) return result;
    decision->has_polled = true;
    decision->poll = result;
    for (size_t i = 0; i < raft->votes_granted.count; i++)
        decision->votes += raft_members_is_voter(&raft->members, raft->votes_granted.items[i]);
    return result;
}

struct error *hook_raft_new(struct raft **raft, const struct raft_config *config)
{
    TRY(real_raft_new(raft, config));
    if (is_off(LAB_RULE_VOTE_ON_DISK)) (*raft)->vote = RAFT_NONE;
    return NULL;
}

/* ---- entries ---- */

/* With the rule `previous-entry` off, the consistency check accepts any prevLogTerm. Entries that would leave
 * a gap are still refused.
 *
 * With the rule `keep-entries` off, the log is truncated after the message's last entry, by writing that
 * entry again. A WAL has no other way to delete entries, so a message without entries truncates nothing. */
enum raft_append_result hook_raft_log_maybe_append(struct raft_log *log, uint64_t index, uint64_t term,
                                                   const struct raft_entry *items, size_t count,
                                                   uint64_t commit, uint64_t *last_new)
{
    uint64_t own = is_off(LAB_RULE_PREVIOUS_ENTRY) ? raft_log_term_or_zero(log, index) : 0;
    if (decision != NULL) decision->checked_previous = true;
    if (own != 0 && own != term) {
        record_missed_rule(LAB_RULE_PREVIOUS_ENTRY);
        term = own;
    }

    bool has_all = count > 0 && raft_log_matches(log, index, term) &&
                   raft_log_matches(log, index + count, items[count - 1].term);
    if (is_off(LAB_RULE_KEEP_ENTRIES) && has_all && raft_log_last_index(log) > index + count) {
        record_missed_rule(LAB_RULE_KEEP_ENTRIES);
        raft_log_append(log, &items[count - 1], 1);
    }
    return real_raft_log_maybe_append(log, index, term, items, count, commit, last_new);
}

bool hook_raft_log_maybe_commit(struct raft_log *log, uint64_t index, uint64_t term)
{
    if (real_raft_log_maybe_commit(log, index, term)) return true;
    if (hooks == NULL || index <= log->committed) return false;
    if (!is_off(LAB_RULE_OWN_TERM)) {
        if (decision != NULL) decision->not_committed = index;
        return false;
    }
    record_missed_rule(LAB_RULE_OWN_TERM);
    return real_raft_log_maybe_commit(log, index, raft_log_term_or_zero(log, index));
}

/* ---- quorums: with the rule `majority` off, one voter short of a majority is enough ---- */

static size_t weakened_quorum(const struct raft_conf_state *config)
{
    return config->voters.count > 1 ? config->voters.count / 2 : 1;
}

enum raft_vote_result hook_raft_joint_vote(const struct raft_conf_state *config, raft_vote_of *vote_of,
                                           const void *context)
{
    enum raft_vote_result result = real_raft_joint_vote(config, vote_of, context);
    size_t votes = 0;
    if (result == RAFT_VOTE_WON || !is_off(LAB_RULE_MAJORITY)) return result;
    for (size_t i = 0; i < config->voters.count; i++)
        votes += vote_of(context, config->voters.items[i]) == RAFT_VOTE_YES;
    if (votes < weakened_quorum(config)) return result;
    record_missed_rule(LAB_RULE_MAJORITY);
    return RAFT_VOTE_WON;
}

uint64_t hook_raft_joint_committed(const struct raft_conf_state *config, raft_acked_index *acked,
                                   const void *context)
{
    uint64_t by_majority = real_raft_joint_committed(config, acked, context), highest = by_majority;
    for (size_t i = 0; is_off(LAB_RULE_MAJORITY) && i < config->voters.count; i++) {
        uint64_t index = acked(context, config->voters.items[i]);
        size_t copies = 0;
        for (size_t k = 0; k < config->voters.count; k++)
            copies += acked(context, config->voters.items[k]) >= index;
        if (copies >= weakened_quorum(config) && index > highest) highest = index;
    }
    if (highest > by_majority) record_missed_rule(LAB_RULE_MAJORITY);
    return highest;
}

/* ---- reads and membership changes, whose rules are switched off through raft's own settings ---- */

/* Whether a proposal may skip raft's check for a pending membership change. This needs the rule `one-change`
 * off. In a joint configuration, only the proposal that leaves the configuration may skip the check, because
 * raft cannot apply any other change there. */
static bool may_overlap(const struct raft *raft, const struct raft_message *message)
{
    if (!is_off(LAB_RULE_ONE_CHANGE) || message->type != RAFT_PROP) return false;
    bool leaves = message->entries.count == 1 && message->entries.items[0].type == RAFT_ENTRY_CONF_CHANGE_V2;
    return joint_is_active_after_apply(raft) == leaves;
}

enum raft_result hook_raft_step_leader(struct raft *raft, const struct raft_message *message)
{
    if (hooks == NULL) return real_raft_step_leader(raft, message);
    bool trusts_itself = is_off(LAB_RULE_CONFIRM_READ) && message->type == RAFT_READ_INDEX;
    size_t waiting = raft->pending_reads.count;
    if (message->type == RAFT_PROP && message->entries.count == 1)
        joint_fill_leave_entry(&message->entries.items[0]);
    raft->config.read_only_option = trusts_itself ? RAFT_READ_ONLY_LEASE_BASED : RAFT_READ_ONLY_SAFE;
    raft->config.disable_conf_change_validation = may_overlap(raft, message);
    enum raft_result result = real_raft_step_leader(raft, message);
    if (trusts_itself && raft->pending_reads.count == waiting) record_missed_rule(LAB_RULE_CONFIRM_READ);
    return result;
}

struct error *hook_node_apply_conf_change(struct node *node, const struct raft_entry *entry)
{
    bool is_joint = hooks != NULL && entry->type == RAFT_ENTRY_CONF_CHANGE_V2;
    TRY(is_joint ? joint_apply(node_mutable_raft(node), entry) : real_node_apply_conf_change(node, entry));
    if (hooks != NULL) joint_remember(hooks->joints, node_mutable_raft(node), entry);
    return NULL;
}

struct error *hook_cluster_replay_entry(struct cluster_replay *replay, const struct raft_entry *entry)
{
    bool is_joint = hooks != NULL && entry->type == RAFT_ENTRY_CONF_CHANGE_V2;
    return is_joint ? NULL : real_cluster_replay_entry(replay, entry);
}

/* ---- controlled timers, and logs without etcd's bookkeeping entries ---- */

bool hooks_is_timing_out(const struct raft *raft)
{
    return raft->role == RAFT_FOLLOWER && raft->randomized_election_timeout < raft->config.election_tick;
}

/* Ticks raft. After the command `timeout`, makes the election timer expire even if a heartbeat has reset it since.
 * While timers are held, keeps the timer from expiring by itself. */
void hook_raft_tick(struct raft *raft)
{
    if (hooks != NULL && hooks->insists_on_timeouts && hooks_is_timing_out(raft))
        raft_set_randomized_election_timeout(raft, raft->election_elapsed + 1);
    real_raft_tick(raft);
    if (hooks != NULL && hooks->holds_timers) raft_set_randomized_election_timeout(raft, UINT32_MAX);
}

void hook_node_publish(struct node *node)
{
    if (hooks == NULL || !hooks->is_without_bookkeeping) {
        real_node_publish(node);
    } else if (node_has_past(node)) {
        raft_ids_insert(&hooks->started, node_member_id(node));
        raft_ids_remove(&hooks->wiped, node_member_id(node));
    }
}

void hook_node_agree_on_version(struct node *node)
{
    if (hooks == NULL || !hooks->is_without_bookkeeping) real_node_agree_on_version(node);
}

/* Peers normally know from a member's published name that it has run before. Without bookkeeping entries, this hook
 * supplies that fact, so that the loss of a disk is still detected. */
void hook_node_learn_peer_view(struct node *node, uint64_t id, const struct node_peer_view *view)
{
    struct node_peer_view told = view != NULL ? *view : (struct node_peer_view){0};
    if (hooks != NULL && raft_ids_contain(&hooks->started, node_member_id(node)) &&
        !raft_ids_contain(&hooks->wiped, id))
        told.has_started = true;
    real_node_learn_peer_view(node, id, view != NULL ? &told : NULL);
}
