/* Detects that this member has lost a part of its log, or has the log of another cluster. Raft is safe only while
 * every member remembers its term, its vote and its log (Raft paper, figure 2). A member whose disk was emptied or
 * rolled back does not, and cannot tell by itself. But a leader's messages obey two rules:
 *
 * - The commit index of a heartbeat is never beyond what this member has acknowledged to that leader. An
 *   acknowledgement is sent only when its term and entries are durable.
 * - An entry that the leader has committed equals the entry that this member has committed at that index.
 *
 * A message that breaks the first rule proves RAFT_LOG_LOST, one that breaks the second RAFT_LOG_DIVERGED.
 *
 * The anchor. A cluster that was founded or restored twice has the same ids and terms both times, so a log of the
 * first looks like an old copy of the second. Only the data of their entries differ. So a healing member
 * (raft_set_floor) picks one of its committed entries, the anchor. It takes no new entry until the leader has resent
 * the anchor for comparison, or has sent a snapshot.
 *
 * The veto. A candidate that lacks a committed entry can win only with the vote of a member that has forgotten that
 * entry without knowing. So a voter that has the entry reports its commit index in its response, and the candidate
 * gives up. That is a race, but the election takes two round trips and two syncs longer. It needs `shortcuts` on both
 * sides; etcd ignores it.
 */
#include "raft/core.h"
#include "raft/note.h"

#include <sys/param.h>

void raft_history_init(struct raft *raft)
{
    uint64_t last = raft_log_last_index(&raft->log);
    /* If the log ends with an entry of the current term, all of it is known to match the leader's log.
     * Otherwise only the committed entries are. */
    bool follows = raft_log_last_term(&raft->log) == raft->term;
    raft->history = (struct raft_history){.term = raft->term,
                                          .acknowledged = last,
                                          .matched = follows ? last : raft->log.committed};
}

void raft_history_acknowledge(struct raft *raft, uint64_t index)
{
    struct raft_history *history = &raft->history;
    raft->anchor = 0;
    if (history->term != raft->term) *history = (struct raft_history){.term = raft->term};
    if (history->acknowledged < index) history->acknowledged = index;
    if (history->matched < index) history->matched = index;
}

/* Returns the index of the last committed normal entry that has data; 0: none is in memory. */
static uint64_t find_anchor(const struct raft *raft)
{
    bool found = false;
    uint64_t index = raft->log.committed + 1;
    while (!found && index > raft_log_first_index(&raft->log)) {
        struct raft_entries one = {0};
        index--;
        found = raft_log_slice(&raft->log, index, index + 1, RAFT_NO_LIMIT, &one) == RAFT_OK &&
                one.items[0].type == RAFT_ENTRY_NORMAL && blob_bytes(one.items[0].data).size > 0;
        raft_entries_deinit(&one);
    }
    return found ? index : 0;
}

uint64_t raft_history_trusted(const struct raft *raft)
{
    /* An anchor entry that was compacted away cannot be compared any more. */
    return raft->anchor >= raft_log_first_index(&raft->log) ? raft->anchor - 1 : RAFT_NO_LIMIT;
}

void raft_set_floor(struct raft *raft, uint64_t term, struct raft_position floor)
{
    raft_become_follower(raft, term > raft->term ? term : raft->term, RAFT_NONE);
    if (raft->vote == RAFT_NONE && raft->term != 0) raft->vote = raft->id;
    raft->floor = floor;
    raft->anchor = find_anchor(raft);
}

void raft_remove_floor(struct raft *raft)
{
    raft->floor = (struct raft_position){0};
    raft->anchor = 0;
}

static struct raft_position end_of_log(const struct raft *raft)
{
    return (struct raft_position){raft_log_last_term(&raft->log), raft_log_last_index(&raft->log)};
}

bool raft_history_is_below_floor(const struct raft *raft)
{
    return raft_position_is_before(end_of_log(raft), raft->floor);
}

/* Limits a heartbeat's commit index to the entries that an append has shown to match. An old copy of the log may be
 * long enough, and still hold entries that the leader has replaced since. */
uint64_t raft_history_commit(const struct raft *raft, uint64_t commit)
{
    return raft->config.checks_history ? MIN(commit, raft->history.matched) : commit;
}

static enum raft_result check_heartbeat(struct raft *raft, const struct raft_message *message)
{
    struct raft_history *history = &raft->history;
    uint64_t last = raft_log_last_index(&raft->log), most = last;
    bool is_stale = message->term < raft->term;
    /* A member below its floor already knows of its loss, so a former leader's heartbeat adds nothing. */
    if (is_stale && (!raft->config.checks_history || raft_history_is_below_floor(raft))) return RAFT_OK;

    if (raft->config.checks_history && !is_stale)
        most = message->term == history->term ? history->acknowledged : 0;
    if (message->commit > MIN(most, last)) {
        note_error(raft->logger,
                   HEX " tocommit(" DEC ") is out of range [lastIndex(" DEC
                       ")]. Was the raft log corrupted, truncated, or lost?",
                   raft->id, message->commit, MIN(most, last));
        return RAFT_LOG_LOST;
    }

    if (message->term == history->term && history->claimed < message->commit)
        history->claimed = message->commit;
    return RAFT_OK;
}

/* Whether this member's entry at `index` is known to have a term other than `term`. For a compacted entry only an
 * upper bound is known, since terms never decrease along a log. */
static bool has_other_term(const struct raft *raft, uint64_t index, uint64_t term)
{
    uint64_t own, first = raft_log_first_index(&raft->log);
    if (index + 1 < first) return term > raft_log_term_or_zero(&raft->log, first - 1);
    return raft_log_term(&raft->log, index, &own) == RAFT_OK && own != term;
}

/* Whether this member's entry at the same index has other data. Terms are not enough to compare: clusters that began
 * alike and then diverged use the same term numbers. */
static bool has_other_data(const struct raft *raft, const struct raft_entry *entry)
{
    struct raft_entries own = {0};
    bool differs =
        raft_log_slice(&raft->log, entry->index, entry->index + 1, RAFT_NO_LIMIT, &own) == RAFT_OK &&
        entry->type == RAFT_ENTRY_NORMAL &&
        !bytes_equal(blob_bytes(own.items[0].data), blob_bytes(entry->data));
    raft_entries_deinit(&own);
    return differs;
}

/* The first index up to `limit` at which the append contradicts this member's log; 0: none. */
static uint64_t find_contradiction(const struct raft *raft, const struct raft_message *append, uint64_t limit)
{
    if (append->index > limit) return 0;
    if (has_other_term(raft, append->index, append->log_term)) return append->index;
    for (size_t i = 0; i < append->entries.count && append->entries.items[i].index <= limit; i++) {
        const struct raft_entry *entry = &append->entries.items[i];
        if (has_other_term(raft, entry->index, entry->term) || has_other_data(raft, entry))
            return entry->index;
    }
    return 0;
}

static enum raft_result report_divergence(const struct raft *raft, const struct raft_message *message,
                                          uint64_t index)
{
    note_error(raft->logger,
               HEX " entry " DEC " of " HEX " conflict with committed entry [committed(" DEC ")]", raft->id,
               index, message->from, raft->log.committed);
    return RAFT_LOG_DIVERGED;
}

static enum raft_result check_append(const struct raft *raft, const struct raft_message *message)
{
    uint64_t committed = raft->log.committed;
    uint64_t claimed = message->term == raft->history.term ? raft->history.claimed : 0;
    uint64_t index = find_contradiction(raft, message, claimed > committed ? claimed : committed);
    if (index == 0) return RAFT_OK;
    if (index > committed) return RAFT_LOG_LOST;
    if (index <= message->commit) return report_divergence(raft, message, index);
    /* Only refuse the message. The conflict does not prove that the logs diverged: after a crash, a member may know
     * of entries that were committed in a term that it has not stored, and so take a deposed leader for the current
     * one. */
    return raft_refuse_message(raft, message, "its entries conflict with committed ones");
}

static enum raft_result check_snapshot(const struct raft *raft, const struct raft_message *message)
{
    const struct raft_snapshot *snapshot = message->snapshot;
    if (snapshot->index > raft->log.committed || !has_other_term(raft, snapshot->index, snapshot->term))
        return RAFT_OK;
    return report_divergence(raft, message, snapshot->index);
}

static void veto(struct raft *raft, const struct raft_message *request)
{
    struct raft_position theirs = {request->log_term, request->index};
    if (request->index >= raft->log.committed || !raft_position_is_before(theirs, end_of_log(raft))) return;
    raft_send(raft, (struct raft_message){.to = request->from,
                                          .type = RAFT_PRE_VOTE_RESP,
                                          .term = raft->term,
                                          .commit = raft->log.committed,
                                          .reject = true});
}

/* Ends this member's campaign if a voter has committed entries that it lacks. The response's term is ignored,
 * because the real election may have begun since the pre-vote. */
static void hear_veto(struct raft *raft, const struct raft_message *response)
{
    bool campaigns = raft->role == RAFT_PRE_CANDIDATE || raft->role == RAFT_CANDIDATE;
    if (!campaigns || response->commit <= raft_log_last_index(&raft->log) ||
        !raft_members_is_voter(&raft->members, response->from))
        return;
    note_info(raft->logger, HEX " ends its campaign: " HEX " has committed up to entry " DEC, raft->id,
              response->from, response->commit);
    raft_become_follower(raft, raft->term, RAFT_NONE);
}

enum raft_result raft_history_check(struct raft *raft, const struct raft_message *message)
{
    if (raft->config.shortcuts && (message->type == RAFT_PRE_VOTE || message->type == RAFT_VOTE))
        veto(raft, message);
    if (raft->config.shortcuts && message->type == RAFT_PRE_VOTE_RESP) hear_veto(raft, message);

    if (!raft_message_type_is_from_leader(message->type)) return RAFT_OK;
    enum raft_result result = message->type == RAFT_HEARTBEAT ? check_heartbeat(raft, message) : RAFT_OK;
    if (result != RAFT_OK || !raft->config.checks_history || message->term < raft->term) return result;
    if (message->term == raft->term && raft->lead != RAFT_NONE && raft->lead != message->from)
        return raft_refuse_message(raft, message, "this term has another leader");
    if (message->type == RAFT_APP) return check_append(raft, message);
    return message->type == RAFT_SNAP ? check_snapshot(raft, message) : RAFT_OK;
}
