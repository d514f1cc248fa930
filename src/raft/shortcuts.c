/* Extensions to the Raft paper that save round trips and messages, enabled by raft_config.shortcuts. None of them
 * depends on a clock.
 *
 * The offer. A leader with shortcuts repeats its term in the log_term of its heartbeats, which etcd ignores. A
 * follower uses the extensions below only after seeing this offer in the current term. The leader uses them only with
 * followers that have done so.
 *
 * The fast election. Followers that see their leader's process end need not wait for an election timeout
 * (node/peers.c). They may be mistaken, so this is only for a leader that confirms every answer with a majority. The
 * offer says that it does, unless `reject` is set in the same heartbeat.
 *
 * Bound messages. A follower's own proposals and requests for a read index carry its term, so only the leader of
 * that term takes them, and nobody passes them on. They have their own type on the wire (codec.h), so this holds
 * even if that leader has been restarted as an etcd. A bound proposal therefore enters the log with that term or not at
 * all. Terms never decrease along the log, so its fate is known once an entry of a later term is committed.
 *
 * Epochs. A proposal may also be lost with a connection while the term goes on. So the leader counts epochs for each
 * follower, and begins a new one when the connection is back. Its heartbeats carry the number in `reject_hint`, and in
 * `vote` the last index of its log when that epoch began. A bound proposal carries the number plus one in `index`, and
 * is appended only in that epoch. So its fate is known once the log is committed up to the beginning of a later one.
 * Earlier releases send 0 in all three fields, and repeat nothing within a term.
 *
 * Notices. An append without entries that only brings a new commit index has `reject` set, and needs no answer unless
 * it is refused. etcd and earlier releases ignore that field, and answer. A lost acknowledgement is made up for after
 * the next heartbeat, whose answer causes an ordinary append.
 *
 * Spared heartbeats. An append resets a follower's election timer, and its answer counts for the leader's quorum
 * check. So a follower that has acknowledged new entries since the last heartbeat was due, and lacks none, does not
 * get the next one. It still gets every fifth heartbeat, because some fields travel only in heartbeats.
 *
 * With at most three voters, the leader and one follower are a majority. Then two round trips become one:
 *
 * Reads. A bound request says what the answer to a heartbeat would say: at a time after the read began, the follower
 * had not voted in a later term. Neither has the leader. So no later leader existed when the read began.
 *
 * Writes. The leader announces the last index that is durable on its disk, in the `index` of a heartbeat that needs
 * no answer. An entry of the leader's term that the follower's disk has, too, is on a majority, and so it is
 * committed (Raft paper, 5.4.2). The follower may answer its client before the leader knows that. Therefore a read
 * must wait for all that was announced, not only for the leader's commit index. An announced entry may still be lost
 * with its leader, so only a follower that asks again after a change of term is given an index that is not committed.
 * A follower gets no notice of an index that was announced to it.
 *
 * Changes of members take effect when they are applied. While one may be pending, the leader announces nothing, so
 * the voters that it has counted are those that decide about every announced entry.
 */
#include "raft/core.h"

enum { HELD_BYTES_MAX = 64 << 20, SPARED_BEATS_MAX = 4 };

static bool is_majority_with(const struct raft *raft, uint64_t follower)
{
    const struct raft_ids *voters = &raft->members.config.voters;
    if (raft_members_is_joint(&raft->members) || raft->pending_conf_index > raft->log.applied) return false;
    return voters->count <= 3 && raft_ids_contain(voters, raft->id) && raft_ids_contain(voters, follower);
}

/* ---- the leader's side of the shortcuts ---- */

void raft_report_reconnected(struct raft *raft, uint64_t id)
{
    struct raft_progress *progress = raft_members_find(&raft->members, id);
    if (raft->role != RAFT_LEADER || progress == NULL) return;
    progress->has_reconnected = true;
    /* The follower may be a new process, which has missed the announcements, or an etcd, which ignores them. */
    progress->takes_shortcuts = false;
    progress->announced = 0;
}

void raft_shortcuts_offer(struct raft *raft, struct raft_progress *progress, struct raft_message *heartbeat)
{
    if (!raft->config.shortcuts) return;
    /* Without a pause between epochs, a connection that keeps breaking could make every proposal miss its epoch. */
    if (progress->has_reconnected && progress->epoch_pause == 0) {
        progress->epoch.number++;
        progress->epoch.after = raft_log_last_index(&raft->log);
        progress->epoch_pause = raft->config.election_tick;
        progress->has_reconnected = false;
    }

    heartbeat->log_term = raft->term;
    heartbeat->reject = !raft->config.fast_election;
    heartbeat->reject_hint = progress->epoch.number;
    heartbeat->vote = progress->epoch.after;
}

/* Allows heartbeats to this follower to be skipped. The follower may then hear nothing for two heartbeat
 * intervals, so this is done only if that is a small part of its election timeout. */
void raft_shortcuts_answered(const struct raft *raft, struct raft_progress *progress)
{
    bool has_margin = raft->config.election_tick >= 10 * raft->config.heartbeat_tick;
    if (raft->config.shortcuts && has_margin) progress->beats_to_spare = SPARED_BEATS_MAX;
}

bool raft_shortcuts_spare_heartbeat(const struct raft *raft, struct raft_progress *progress)
{
    bool keeps_up = progress->state == RAFT_REPLICATE && progress->match > progress->match_at_beat &&
                    progress->match == raft_log_last_index(&raft->log);
    bool is_spared = keeps_up && progress->beats_to_spare > 0 && progress->recent_active &&
                     !progress->has_reconnected && raft->read_only.count == 0;
    progress->match_at_beat = progress->match;
    progress->beats_to_spare = is_spared ? progress->beats_to_spare - 1 : 0;
    return is_spared;
}

bool raft_shortcuts_is_late(struct raft *raft, const struct raft_message *proposal)
{
    if (proposal->term == 0 || proposal->index == 0) return false;
    const struct raft_progress *progress = raft_members_find(&raft->members, proposal->from);
    return progress == NULL || proposal->index != progress->epoch.number + 1;
}

bool raft_shortcuts_confirm(const struct raft *raft, const struct raft_message *request)
{
    /* Check the term, because the request may have waited in pending_reads since an earlier one. */
    return request->term == raft->term && is_majority_with(raft, request->from);
}

uint64_t raft_shortcuts_read_index(const struct raft *raft)
{
    uint64_t announced = raft->shortcuts.leader_has;
    return announced > raft->log.committed ? announced : raft->log.committed;
}

void raft_shortcuts_note_received(struct raft *raft, const struct raft_message *message)
{
    struct raft_progress *progress = raft_members_find(&raft->members, message->from);
    if (message->term == 0 || progress == NULL) return;
    progress->takes_shortcuts = true;
    if (message->type == RAFT_PROP) raft->shortcuts.awaited = raft_log_last_index(&raft->log);
}

/* Tells followers how much of the log is on the leader's disk. That costs messages and delays reads, so it is done
 * only for entries that a follower has proposed. */
void raft_shortcuts_announce(struct raft *raft, uint64_t stored)
{
    uint64_t index = stored < raft->shortcuts.awaited ? stored : raft->shortcuts.awaited;
    if (index <= raft_shortcuts_read_index(raft)) return;
    for (size_t i = 0; i < raft->members.count; i++) {
        struct raft_progress *progress = &raft->members.items[i];
        if (progress->id == raft->id || !progress->takes_shortcuts || !is_majority_with(raft, progress->id))
            continue;
        raft->shortcuts.leader_has = progress->announced = index;
        raft_send(raft, (struct raft_message){.to = progress->id,
                                              .type = RAFT_HEARTBEAT,
                                              .log_term = raft->term,
                                              .index = index});
    }
}

/* Holds a forwarded proposal during a leadership transfer. A failed transfer begins no new term, so the follower
 * would never resend a dropped proposal. */
bool raft_shortcuts_hold(struct raft *raft, const struct raft_message *proposal)
{
    struct raft_shortcuts *shortcuts = &raft->shortcuts;
    struct raft_message copy = {0};
    if (!raft->config.shortcuts || proposal->from == raft->id || shortcuts->held_bytes > HELD_BYTES_MAX)
        return false;
    raft_message_copy(&copy, proposal);
    raft_messages_append(&shortcuts->held, copy);
    shortcuts->held_bytes += sizeof(copy) + raft_entries_encoded_size(copy.entries.items, copy.entries.count);
    return true;
}

void raft_shortcuts_release(struct raft *raft)
{
    struct raft_messages held = raft->shortcuts.held;
    raft->shortcuts.held = (struct raft_messages){0};
    raft->shortcuts.held_bytes = 0;
    for (size_t i = 0; i < held.count; i++) (void)raft_step_leader(raft, &held.items[i]);
    raft_messages_deinit(&held);
}

/* ---- the follower's side of the shortcuts ---- */

void raft_shortcuts_bind(const struct raft *raft, struct raft_message *message)
{
    bool is_own = message->from == raft->id && message->entries.count > 0;
    /* Membership changes are not bound to a term, because nothing would resend a lost one. */
    if (!raft->shortcuts.are_offered || !is_own || message->entries.items[0].type != RAFT_ENTRY_NORMAL)
        return;
    message->term = raft->term;
    if (message->type == RAFT_PROP) message->index = raft->shortcuts.epoch.number + 1;
}

bool raft_shortcuts_hear(struct raft *raft, const struct raft_message *heartbeat)
{
    if (!raft->config.shortcuts || heartbeat->log_term != raft->term) return false;
    raft->shortcuts.are_offered = true;
    if (heartbeat->reject_hint > raft->shortcuts.epoch.number)
        raft->shortcuts.epoch = (struct raft_epoch){heartbeat->reject_hint, heartbeat->vote};
    if (heartbeat->index == 0) {
        raft->shortcuts.offers_fast_election = !heartbeat->reject;
        return false;
    }
    if (heartbeat->index > raft->shortcuts.leader_has) raft->shortcuts.leader_has = heartbeat->index;
    raft_shortcuts_commit(raft);
    return true;
}

void raft_shortcuts_commit(struct raft *raft)
{
    uint64_t stored = raft->log.unstable.offset - 1, announced = raft->shortcuts.leader_has;
    if (raft->role != RAFT_FOLLOWER || announced <= raft->log.committed) return;
    (void)raft_log_maybe_commit(&raft->log, stored < announced ? stored : announced, raft->term);
}

bool raft_binds_proposals(const struct raft *raft)
{
    return raft->role == RAFT_LEADER || raft->shortcuts.are_offered;
}

struct raft_epoch raft_epoch(const struct raft *raft)
{
    return raft->shortcuts.epoch;
}

/* ---- elections ----
 *
 * Two members that grant each other a pre-vote both become candidates, and split the vote. That is likely when all
 * learn at once that their leader is gone. So one of them gives way. */

bool raft_may_elect_fast(const struct raft *raft)
{
    return raft->config.fast_election && raft->config.pre_vote && raft->role == RAFT_FOLLOWER &&
           raft->shortcuts.offers_fast_election;
}

void raft_shortcuts_give_way(struct raft *raft, uint64_t candidate)
{
    if (!raft->config.shortcuts) return;
    if (raft->role == RAFT_PRE_CANDIDATE && candidate < raft->id)
        raft_become_follower(raft, raft->term, RAFT_NONE);
    raft->shortcuts.gives_way = raft->role == RAFT_FOLLOWER;
}

void raft_campaign_in_turn(struct raft *raft)
{
    if (raft->shortcuts.gives_way)
        raft->shortcuts.gives_way = false;
    else
        (void)raft_campaign(raft);
}
