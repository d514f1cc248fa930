/* Messages that a follower receives, and how any member handles its leader's messages (Raft paper, 5.2, 5.3
 * and 7). */
#include "raft/confchange.h"
#include "raft/core.h"
#include "raft/message.h"
#include "raft/note.h"

#include <assert.h>

/* ---- Entries ---- */

static void acknowledge(struct raft *raft, uint64_t leader, uint64_t index)
{
    raft_history_acknowledge(raft, index);
    raft_send(raft, (struct raft_message){.to = leader, .type = RAFT_APP_RESP, .index = index});
}

void raft_acknowledge_committed(struct raft *raft, uint64_t index)
{
    assert(index <= raft->log.committed);
    if (raft->role == RAFT_FOLLOWER && raft->lead != RAFT_NONE) acknowledge(raft, raft->lead, index);
}

static void reject_append(struct raft *raft, const struct raft_message *message)
{
    note_debug(raft->logger,
               HEX " [logterm: " DEC ", index: " DEC "] rejected MsgApp [logterm: " DEC ", index: " DEC
                   "] from " HEX,
               raft->id, raft_log_term_or_zero(&raft->log, message->index), message->index, message->log_term,
               message->index, message->from);
    /* The hint skips entries that cannot match, because their terms are higher than the leader's term at that
     * point ("the protocol can be optimized to reduce the number of rejected AppendEntries RPCs", Raft paper,
     * 5.3). The leader does the same with the hint's term, so each round trip skips a whole term on both
     * sides. */
    uint64_t last = raft_log_last_index(&raft->log), trusted = raft_history_trusted(raft);
    if (trusted < last) last = trusted;
    uint64_t hint_term;
    uint64_t hint = raft_log_find_conflict_by_term(&raft->log, message->index < last ? message->index : last,
                                                   message->log_term, &hint_term);
    raft_send(raft, (struct raft_message){.to = message->from,
                                          .type = RAFT_APP_RESP,
                                          .index = message->index,
                                          .reject = true,
                                          .reject_hint = hint,
                                          .log_term = hint_term});
}

/* See shortcuts.c. */
static bool is_notice(const struct raft *raft, const struct raft_message *append)
{
    return raft->config.shortcuts && append->reject && append->entries.count == 0;
}

static enum raft_result handle_append(struct raft *raft, const struct raft_message *message)
{
    if (message->index > raft_history_trusted(raft)) {
        reject_append(raft, message);
        return RAFT_OK;
    }
    if (message->index < raft->log.committed) {
        /* The message is late, or the leader does not know how much this member has. Tell it which entries
         * are committed here. */
        acknowledge(raft, message->from, raft->log.committed);
        return RAFT_OK;
    }
    uint64_t last_new = 0;
    switch (raft_log_maybe_append(&raft->log, message->index, message->log_term, message->entries.items,
                                  message->entries.count, message->commit, &last_new)) {
    case RAFT_APPEND_OK:
        if (!is_notice(raft, message)) acknowledge(raft, message->from, last_new);
        return RAFT_OK;
    case RAFT_APPEND_MISMATCH:
        reject_append(raft, message);
        return RAFT_OK;
    case RAFT_APPEND_CONFLICT:
        break;
    }
    return raft_refuse_message(raft, message, "entries conflict with committed ones or are not contiguous");
}

static enum raft_result handle_heartbeat(struct raft *raft, const struct raft_message *message)
{
    if (raft_shortcuts_hear(raft, message)) return RAFT_OK;
    raft_log_commit_to(&raft->log, raft_history_commit(raft, message->commit));
    raft_send(raft, (struct raft_message){.to = message->from,
                                          .type = RAFT_HEARTBEAT_RESP,
                                          .context = blob_ref(message->context)});
    return RAFT_OK;
}

/* ---- Snapshots ---- */

static bool names_member(const struct raft_ids *ids, uint64_t id)
{
    for (size_t i = 0; i < ids->count; i++) {
        if (ids->items[i] == id) return true;
    }
    return false;
}

/* Replaces the log and the configuration by the snapshot if the snapshot is ahead of the log. Returns false
 * if it is not. Takes over `members`, the snapshot's configuration, if it returns true. */
static bool restore(struct raft *raft, const struct raft_snapshot *snapshot, struct raft_members *members)
{
    const struct raft_conf_state *conf_state = &snapshot->conf_state;
    if (snapshot->index <= raft->log.committed) return false;
    assert(raft->role == RAFT_FOLLOWER);
    if (!names_member(&conf_state->voters, raft->id) && !names_member(&conf_state->learners, raft->id) &&
        !names_member(&conf_state->voters_outgoing, raft->id)) {
        note_warn(raft->logger,
                  HEX " attempted to restore snapshot but it is not in the ConfState; should never happen",
                  raft->id);
        return false;
    }
    uint64_t last = raft_log_last_index(&raft->log);
    if (raft_log_matches(&raft->log, snapshot->index, snapshot->term)) {
        /* The log already contains everything in the snapshot, so only the commit index moves (Raft paper, 7:
         * "retain log entries following it"). */
        note_info(raft->logger,
                  HEX " [commit: " DEC ", lastindex: " DEC ", lastterm: " DEC
                      "] fast-forwarded commit to snapshot [index: " DEC ", term: " DEC "]",
                  raft->id, raft->log.committed, last, raft_log_last_term(&raft->log), snapshot->index,
                  snapshot->term);
        raft_log_commit_to(&raft->log, snapshot->index);
        return false;
    }
    raft_log_restore(&raft->log, snapshot);
    raft->votes_granted.count = 0;
    raft->votes_rejected.count = 0;
    raft_switch_members(raft, members);
    note_info(raft->logger,
              HEX " [commit: " DEC ", lastindex: " DEC ", lastterm: " DEC "] restored snapshot [index: " DEC
                  ", term: " DEC "]",
              raft->id, raft->log.committed, raft_log_last_index(&raft->log), raft_log_last_term(&raft->log),
              snapshot->index, snapshot->term);
    return true;
}

static enum raft_result handle_snapshot(struct raft *raft, const struct raft_message *message)
{
    const struct raft_snapshot *snapshot = message->snapshot;
    if (snapshot == NULL) return raft_refuse_message(raft, message, "it has no snapshot");
    struct raft_members members = {0};
    struct error *error =
        raft_confchange_restore(&raft->members, snapshot->index, &snapshot->conf_state, &members);
    if (error != NULL) {
        enum raft_result refused = raft_refuse_message(raft, message, error->text);
        error_free(error);
        raft_members_deinit(&members);
        return refused;
    }
    bool restored = restore(raft, snapshot, &members);
    raft_members_deinit(&members);
    note_info(raft->logger, HEX " [commit: " DEC "] %s snapshot [index: " DEC ", term: " DEC "]", raft->id,
              raft->log.committed, restored ? "restored" : "ignored", snapshot->index, snapshot->term);
    acknowledge(raft, message->from, restored ? raft_log_last_index(&raft->log) : raft->log.committed);
    return RAFT_OK;
}

struct error *raft_restore_conf_state(struct raft *raft, uint64_t index, const struct raft_conf_state *state)
{
    assert(index <= raft->log.committed);
    /* A later snapshot has brought its own. And nobody campaigns before it has applied all committed changes. */
    if (raft_log_first_index(&raft->log) > index + 1 || raft->role != RAFT_FOLLOWER) return NULL;

    struct raft_members members = {0};
    struct error *error =
        raft_confchange_restore(&raft->members, raft_log_last_index(&raft->log), state, &members);
    if (error == NULL) raft_switch_members(raft, &members);
    raft_members_deinit(&members);
    return error;
}

enum raft_result raft_handle_leader_message(struct raft *raft, const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_APP:
        return handle_append(raft, message);
    case RAFT_HEARTBEAT:
        return handle_heartbeat(raft, message);
    default:
        assert(message->type == RAFT_SNAP);
        return handle_snapshot(raft, message);
    }
}

/* ---- Forwarding, and everything else ---- */

static enum raft_result forward_to_leader(struct raft *raft, const struct raft_message *message)
{
    /* Forwarded messages carry no term. A message with a term was not meant to be forwarded. */
    if (message->term != 0)
        return raft_refuse_message(raft, message, "it carries a term and cannot be forwarded");
    struct raft_message forwarded = {0};
    raft_message_copy(&forwarded, message);
    forwarded.to = raft->lead;
    raft_send(raft, forwarded);
    return RAFT_OK;
}

static enum raft_result handle_proposal(struct raft *raft, const struct raft_message *message)
{
    if (raft->lead == RAFT_NONE) {
        RAFT_NOTE(raft->logger, LOG_INFO, NO_LEADER, HEX " no leader at term " DEC "; dropping proposal",
                  raft->id, raft->term);
        return RAFT_PROPOSAL_DROPPED;
    }
    if (raft->config.disable_proposal_forwarding) {
        note_info(raft->logger, HEX " not forwarding to leader " HEX " at term " DEC "; dropping proposal",
                  raft->id, raft->lead, raft->term);
        return RAFT_PROPOSAL_DROPPED;
    }
    return forward_to_leader(raft, message);
}

static void handle_forget_leader(struct raft *raft)
{
    if (raft->config.read_only_option == RAFT_READ_ONLY_LEASE_BASED) {
        /* The leader serves reads because no other member can be elected during its lease. */
        note_error(raft->logger, "ignoring MsgForgetLeader due to ReadOnlyLeaseBased");
        return;
    }
    if (raft->lead == RAFT_NONE) return;
    note_info(raft->logger, HEX " forgetting leader " HEX " at term " DEC, raft->id, raft->lead, raft->term);
    raft->lead = RAFT_NONE;
}

enum raft_result raft_step_follower(struct raft *raft, const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_PROP:
        return handle_proposal(raft, message);
    case RAFT_APP:
    case RAFT_HEARTBEAT:
    case RAFT_SNAP:
        raft->election_elapsed = 0;
        raft->lead = message->from;
        return raft_handle_leader_message(raft, message);
    case RAFT_TRANSFER_LEADER:
    case RAFT_READ_INDEX:
        if (raft->lead == RAFT_NONE) {
            RAFT_NOTE(raft->logger, LOG_INFO, NO_LEADER, HEX " no leader at term " DEC "; dropping %s",
                      raft->id, raft->term,
                      message->type == RAFT_READ_INDEX ? "index reading msg" : "leader transfer msg");
            return RAFT_OK;
        }
        return forward_to_leader(raft, message);
    case RAFT_FORGET_LEADER:
        handle_forget_leader(raft);
        return RAFT_OK;
    case RAFT_TIMEOUT_NOW:
        RAFT_NOTE(raft->logger, LOG_INFO, TRANSFER,
                  HEX " [term " DEC "] received MsgTimeoutNow from " HEX
                      " and starts an election to get leadership.",
                  raft->id, raft->term, message->from);
        /* Skip the pre-vote even if it is configured: the leader itself asked to be replaced (Raft
         * dissertation, 3.10). */
        raft_hup(raft, RAFT_CAMPAIGN_TRANSFER);
        return RAFT_OK;
    case RAFT_READ_INDEX_RESP:
        if (message->entries.count != 1) {
            note_error(raft->logger,
                       HEX " invalid format of MsgReadIndexResp from " HEX ", entries count: %zu", raft->id,
                       message->from, message->entries.count);
            return RAFT_OK;
        }
        raft_add_read_state(raft, message->index, message->entries.items[0].data);
        return RAFT_OK;
    default:
        return RAFT_OK;
    }
}
