#include "tui/lab/stage/decision.h"

/* A message that raft has handled, with raft's state before and after. */
struct step {
    const struct decision *seen;
    const struct raft *before, *raft;
    const struct raft_message *message;
    const struct raft_message *reply; /* the first message sent back to the sender; NULL: none */
    struct lab_outcome *outcome;
};

void decision_begin(struct decision *decision, const struct raft *raft, const struct raft_message *message)
{
    const struct raft_progress *sender = raft_members_find(&raft->members, message->from);
    *decision = (struct decision){
        .before = *raft,
        .last = raft_log_last_index(&raft->log),
        .last_term = raft_log_last_term(&raft->log),
        .previous_term = raft_term_at(raft, message->index),
        .match = sender == NULL ? 0 : sender->match,
        .next = sender == NULL ? 0 : sender->next,
        .has_counted = raft_vote_from(raft, message->from) != RAFT_VOTE_MISSING,
    };
    for (size_t i = 0; message->type == RAFT_APP && i < message->entries.count && decision->conflict == 0;
         i++) {
        const struct raft_entry *entry = &message->entries.items[i];
        uint64_t own = raft_term_at(raft, entry->index);
        if (own != 0 && own != entry->term) decision->conflict = entry->index;
    }
}

static const struct raft_message *first_message_to(const struct raft_messages *messages, size_t from,
                                                   uint64_t to)
{
    for (size_t i = from; i < messages->count; i++)
        if (messages->items[i].to == to) return &messages->items[i];
    return NULL;
}

static bool has_sent(const struct step *step)
{
    return step->raft->messages.count > step->before->messages.count;
}

static bool has_committed(const struct step *step)
{
    return step->raft->log.committed > step->before->log.committed;
}

static void set_outcome_entry(const struct step *step, uint64_t index)
{
    step->outcome->index = index;
    step->outcome->index_term = raft_term_at(step->raft, index);
}

/* Records the entry at `index` in the outcome, with the number of voters and how many of them have that
 * entry. */
static void count_copies(const struct step *step, uint64_t index)
{
    const struct raft_members *members = &step->raft->members;
    set_outcome_entry(step, index);
    for (size_t i = 0; i < members->count; i++) {
        if (!raft_members_is_voter(members, members->items[i].id)) continue;
        step->outcome->voters++;
        step->outcome->count += members->items[i].match >= index;
    }
}

/* ---- verdicts for election messages ---- */

static enum lab_verdict verdict_of_vote_request(const struct step *step)
{
    if (step->reply == NULL) return LAB_HEARS_LEADER;
    if (!step->reply->reject) {
        if (step->message->type == RAFT_PRE_VOTE) return LAB_WOULD_VOTE;
        return step->before->vote == step->message->from && !step->outcome->raises_term ? LAB_VOTES_AGAIN
                                                                                        : LAB_VOTES;
    }
    if (!step->seen->compared_logs) return step->raft->vote != RAFT_NONE ? LAB_HAS_VOTED : LAB_HAS_LEADER;
    set_outcome_entry(step, step->seen->last);
    return LAB_HAS_NEWER_LOG;
}

static enum lab_verdict verdict_of_vote(const struct step *step)
{
    const struct decision *seen = step->seen;
    uint64_t voters[RAFT_MEMBERS_MAX];
    if (!seen->has_polled) return step->raft->role == RAFT_LEADER ? LAB_LEADS_ALREADY : LAB_DOES_NOT_ASK;
    step->outcome->count = seen->votes;
    step->outcome->voters = (unsigned)raft_members_voters(&step->raft->members, voters);
    if (seen->poll == RAFT_VOTE_WON) return step->raft->role == RAFT_LEADER ? LAB_WINS : LAB_WINS_PRE_VOTE;
    if (seen->poll == RAFT_VOTE_LOST) return LAB_LOSES;
    if (seen->has_counted) return LAB_COUNTED_BEFORE;
    return step->message->reject ? LAB_COUNTS_NO : LAB_COUNTS_YES;
}

/* ---- verdicts for log replication messages ---- */

static enum lab_verdict verdict_of_append(const struct step *step)
{
    const struct decision *seen = step->seen;
    set_outcome_entry(step, step->raft->log.committed);
    if (!seen->checked_previous) return LAB_IS_AHEAD;
    if (step->reply->reject) {
        set_outcome_entry(step, step->message->index);
        return seen->previous_term == 0 ? LAB_LACKS_PREVIOUS : LAB_HAS_OTHER_PREVIOUS;
    }
    if (seen->conflict != 0) {
        set_outcome_entry(step, seen->conflict);
        return LAB_REPLACES;
    }
    if (raft_log_last_index(&step->raft->log) > seen->last) return LAB_APPENDS;
    return has_committed(step) ? LAB_LEARNS_COMMIT : LAB_NOTHING_NEW;
}

static enum lab_verdict verdict_of_acknowledgement(const struct step *step)
{
    const struct raft_progress *sender = raft_members_find(&step->raft->members, step->message->from);
    if (step->raft->role != RAFT_LEADER) return LAB_DOES_NOT_LEAD;
    if (step->message->reject) return step->reply != NULL ? LAB_GOES_BACK : LAB_KNEW_THAT;
    if (has_committed(step)) {
        count_copies(step, step->raft->log.committed);
        return LAB_COMMITS;
    }
    if (sender->match == step->seen->match) return LAB_KNEW_THAT;
    if (step->message->index <= step->raft->log.committed) return LAB_COMMITTED_BEFORE;
    if (!raft_members_is_voter(&step->raft->members, step->message->from)) return LAB_COPY_OF_LEARNER;
    count_copies(step, step->seen->not_committed != 0 ? step->seen->not_committed : step->message->index);
    bool is_old = step->outcome->index_term != step->raft->term && !step->seen->counts_old_terms;
    return is_old ? LAB_OLD_TERM : LAB_TOO_FEW_COPIES;
}

static enum lab_verdict verdict_of_snapshot(const struct step *step)
{
    return has_committed(step) && step->raft->log.unstable.has_snapshot ? LAB_INSTALLS
                                                                        : LAB_NEEDS_NO_SNAPSHOT;
}

/* ---- verdicts for heartbeats and client requests ---- */

static enum lab_verdict verdict_of_heartbeat(const struct step *step)
{
    if (step->raft->role == RAFT_LEADER) return LAB_NO_EFFECT;
    if (step->before->lead != step->message->from || step->outcome->raises_term) return LAB_FINDS_LEADER;
    set_outcome_entry(step, step->raft->log.committed);
    if (has_committed(step)) return LAB_LEARNS_COMMIT;
    return blob_bytes(step->message->context).size > 0 ? LAB_CONFIRMS_LEADER : LAB_WAITS_ANEW;
}

static enum lab_verdict verdict_of_heartbeat_reply(const struct step *step)
{
    if (step->raft->role != RAFT_LEADER) return LAB_DOES_NOT_LEAD;
    if (step->raft->read_only.confirmed > step->before->read_only.confirmed) return LAB_READ_CONFIRMED;
    return step->reply != NULL ? LAB_SENDS_MISSING : LAB_IS_FOLLOWED;
}

static enum lab_verdict verdict_of_request(const struct step *step)
{
    if (step->raft->role != RAFT_LEADER) return has_sent(step) ? LAB_FORWARDS : LAB_DROPS_REQUEST;
    set_outcome_entry(step, raft_log_last_index(&step->raft->log));
    if (step->outcome->index > step->seen->last) return LAB_TAKES_REQUEST;
    if (step->message->type == RAFT_PROP) return LAB_DROPS_REQUEST;
    if (step->raft->pending_reads.count > step->before->pending_reads.count) return LAB_READ_WAITS;
    return step->raft->read_only.count > step->before->read_only.count ? LAB_READ_ASKS : LAB_READ_ANSWERED;
}

static enum lab_verdict verdict_of_message(const struct step *step)
{
    const struct raft_message *message = step->message;
    if (message->term != 0 && message->term < step->before->term)
        return step->reply == NULL ? LAB_STALE : LAB_STALE_ANSWERED;
    if (step->outcome->raises_term && message->type != RAFT_READ_INDEX_RESP &&
        raft_message_type_is_response(message->type))
        return LAB_ONLY_TERM;

    switch (message->type) {
    case RAFT_VOTE:
    case RAFT_PRE_VOTE:
        return verdict_of_vote_request(step);
    case RAFT_VOTE_RESP:
    case RAFT_PRE_VOTE_RESP:
        return verdict_of_vote(step);
    case RAFT_APP:
        return step->reply == NULL ? LAB_NO_EFFECT : verdict_of_append(step);
    case RAFT_APP_RESP:
        return verdict_of_acknowledgement(step);
    case RAFT_SNAP:
        return verdict_of_snapshot(step);
    case RAFT_HEARTBEAT:
        return verdict_of_heartbeat(step);
    case RAFT_HEARTBEAT_RESP:
        return verdict_of_heartbeat_reply(step);
    case RAFT_PROP:
    case RAFT_READ_INDEX:
        return verdict_of_request(step);
    case RAFT_READ_INDEX_RESP:
        return step->raft->read_states.count > step->before->read_states.count ? LAB_MAY_READ : LAB_NO_EFFECT;
    case RAFT_TIMEOUT_NOW:
        return step->raft->role == RAFT_CANDIDATE && step->raft->term > step->before->term ? LAB_TAKES_OVER
                                                                                           : LAB_NO_EFFECT;
    default:
        return LAB_NO_EFFECT;
    }
}

/* Returns a bit for each rule in figure 2 of the Raft paper that raft has applied to the message. */
static unsigned steps_of(const struct step *step)
{
    static const unsigned of_verdict[LAB_VERDICTS] = {
        [LAB_VOTES] = 1u << LAB_STEP_DECIDE_VOTE,
        [LAB_VOTES_AGAIN] = 1u << LAB_STEP_DECIDE_VOTE,
        [LAB_HAS_VOTED] = 1u << LAB_STEP_DECIDE_VOTE,
        [LAB_HAS_NEWER_LOG] = 1u << LAB_STEP_DECIDE_VOTE,
        [LAB_WINS] = 1u << LAB_STEP_WIN,
        [LAB_LACKS_PREVIOUS] = 1u << LAB_STEP_MISMATCH,
        [LAB_HAS_OTHER_PREVIOUS] = 1u << LAB_STEP_MISMATCH,
        [LAB_APPENDS] = 1u << LAB_STEP_APPEND,
        [LAB_REPLACES] = 1u << LAB_STEP_TRUNCATE | 1u << LAB_STEP_APPEND,
        [LAB_GOES_BACK] = 1u << LAB_STEP_BACK_UP,
        [LAB_COMMITS] = 1u << LAB_STEP_ADVANCE,
        [LAB_COMMITTED_BEFORE] = 1u << LAB_STEP_ADVANCE,
        [LAB_OLD_TERM] = 1u << LAB_STEP_ADVANCE,
        [LAB_TOO_FEW_COPIES] = 1u << LAB_STEP_ADVANCE,
        [LAB_TAKES_REQUEST] = 1u << LAB_STEP_TAKE_COMMAND,
        [LAB_STALE_ANSWERED] = 1u << LAB_STEP_STALE_APPEND,
    };
    unsigned steps = step->message->type == RAFT_PRE_VOTE ? 0 : of_verdict[step->outcome->verdict];

    if (step->outcome->raises_term) steps |= 1u << LAB_STEP_NEWER_TERM;
    if (step->before->role == RAFT_CANDIDATE && step->raft->lead == step->message->from)
        steps |= 1u << LAB_STEP_YIELD;
    if (has_committed(step))
        steps |= 1u << (step->raft->role == RAFT_LEADER ? LAB_STEP_COMMIT : LAB_STEP_LEARN_COMMIT);
    return steps;
}

static bool is_from_second_leader(const struct raft *raft, const struct raft_message *message)
{
    return raft_message_type_is_from_leader(message->type) && message->term == raft->term &&
           raft->lead != RAFT_NONE && raft->lead != message->from;
}

struct lab_outcome decision_end(const struct decision *decision, const struct raft *raft,
                                const struct raft_message *message, enum raft_result result, uint64_t *other)
{
    const struct raft *before = &decision->before;
    bool has_won_pre_vote = decision->has_polled && decision->poll == RAFT_VOTE_WON;
    uint64_t voters[RAFT_MEMBERS_MAX];
    struct lab_outcome outcome = {
        .raises_term = message->term > before->term && raft->term > before->term && !has_won_pre_vote,
        .was = before->role,
        .is_joint = raft_members_is_joint(&raft->members),
        .has_learners = raft_members_voters(&raft->members, voters) < raft->members.count,
        .rules_missed = decision->rules_missed,
        .term = before->term,
    };

    struct step step = {
        .seen = decision, .before = before, .raft = raft, .message = message, .outcome = &outcome};
    step.reply =
        first_message_to(&raft->messages_after_append, before->messages_after_append.count, message->from);
    if (step.reply == NULL)
        step.reply = first_message_to(&raft->messages, before->messages.count, message->from);

    if (result == RAFT_LOG_LOST || result == RAFT_LOG_DIVERGED)
        outcome.verdict = LAB_FENCES;
    else if (result == RAFT_STEP_PEER_NOT_FOUND)
        outcome.verdict = LAB_FROM_STRANGER;
    else if (result == RAFT_OK || result == RAFT_PROPOSAL_DROPPED)
        outcome.verdict = verdict_of_message(&step);
    else
        outcome.verdict = is_from_second_leader(before, message) ? LAB_SECOND_LEADER : LAB_CONTRADICTS;
    outcome.fired = steps_of(&step);

    /* If another rule has stopped the message, do not blame the outcome on a rule that is switched off. */
    bool is_refused = step.reply != NULL && step.reply->reject;
    if (is_refused || outcome.verdict == LAB_CONTRADICTS || outcome.verdict == LAB_SECOND_LEADER ||
        outcome.verdict == LAB_OLD_TERM || outcome.verdict == LAB_COPY_OF_LEARNER)
        outcome.rules_missed = 0;
    *other = outcome.verdict == LAB_HAS_VOTED || (outcome.rules_missed >> LAB_RULE_ONE_VOTE & 1)
                 ? before->vote
                 : before->lead;
    return outcome;
}
