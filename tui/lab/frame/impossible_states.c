/* Checks whether a cluster state that the user has typed is impossible in Raft. Each reason, such as two leaders in one
 * term, is called a flaw. state_analysis.h declares these functions. */
#include "base/array.h"
#include "tui/lab/frame/log_compare.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/words/words.h"

struct findings {
    const struct lab_frame *frame;
    struct lab_flaw *flaws;
    size_t count;
};

static void report(struct findings *findings, enum lab_flaw_kind kind, int member, int other, uint64_t index,
                   uint64_t term)
{
    for (size_t i = 0; i < findings->count; i++) {
        const struct lab_flaw *known = &findings->flaws[i];
        if (known->kind == kind &&
            (known->member == member || (kind == LAB_FLAW_NOT_ELECTED && known->term == term)))
            return;
    }
    if (findings->count < LAB_FLAWS_MAX)
        findings->flaws[findings->count++] = (struct lab_flaw){kind, member, other, index, term};
}

/* ---- one member ---- */

static void check_member(struct findings *findings, int number)
{
    const struct lab_member *member = &findings->frame->member[number];
    for (uint64_t index = findings->frame->first_entry; index <= member->last; index++) {
        uint64_t term = log_term(findings->frame, number, index);
        if (term == 0)
            report(findings, LAB_FLAW_GAP, number, number, index, term);
        else if (term < log_term(findings->frame, number, index - 1))
            report(findings, LAB_FLAW_TERM_FALLS, number, number, index, term);
        else if (term > member->term)
            report(findings, LAB_FLAW_TERM_BEHIND_LOG, number, number, index, term);
    }

    if (member->term == 0 && (member->role != RAFT_FOLLOWER || !may_have_voted_for(member, LAB_NOBODY)))
        report(findings, LAB_FLAW_TERM_ZERO, number, number, 0, 0);
    else if (member->role != RAFT_FOLLOWER && member->vote != number)
        report(findings, LAB_FLAW_OWN_VOTE, number, number, 0, member->term);
    else if (member->role == RAFT_CANDIDATE && member->last_term == member->term)
        report(findings, LAB_FLAW_CANDIDATE_HAS_ENTRY, number, number, member->last, member->term);
    if (member->commit > member->last) report(findings, LAB_FLAW_COMMIT_BEYOND_LOG, number, number, 0, 0);
}

/* ---- two members ---- */

/* Reports a flaw if two logs have entries of the same term after they diverge. That is impossible, because all
 * entries of a term come from one leader's log. */
static bool check_fork(struct findings *findings, int one, int other)
{
    const struct lab_frame *frame = findings->frame;
    uint64_t fork = log_shared(frame, one, other) + 1;
    if (fork < frame->first_entry) return true;

    for (uint64_t index = fork; index <= frame->member[one].last; index++) {
        uint64_t term = log_term(frame, one, index);
        if (term == 0 || term != log_term(frame, other, index)) continue;
        report(findings, LAB_FLAW_LOGS_DIFFER, one, other, index, term);
        return false;
    }

    for (uint64_t index = fork; index <= frame->member[one].last; index++)
        for (uint64_t there = fork; there <= frame->member[other].last; there++) {
            uint64_t term = log_term(frame, one, index);
            if (term == 0 || term != log_term(frame, other, there)) continue;
            report(findings, LAB_FLAW_TERM_FORKS, one, other, index, term);
            return false;
        }
    return true;
}

static void check_against_leader(struct findings *findings, int number, int leader)
{
    const struct lab_member *member = &findings->frame->member[number];
    uint64_t term = findings->frame->member[leader].term;
    if (number > leader && member->role == RAFT_LEADER && member->term == term)
        report(findings, LAB_FLAW_TWO_LEADERS, number, leader, 0, term);

    for (uint64_t index = log_shared(findings->frame, number, leader) + 1; index <= member->last; index++)
        if (term > 0 && log_term(findings->frame, number, index) == term &&
            log_term(findings->frame, leader, index) != term)
            report(findings, LAB_FLAW_LEADER_LACKS, number, leader, index, term);
}

/* Compares all logs, leaders first. A log that contradicts an accepted one is reported, and not compared further. */
static void check_pairs(struct findings *findings)
{
    const struct lab_frame *frame = findings->frame;
    unsigned blamed = 0, accepted = 0;
    for (size_t i = 0; i < findings->count; i++)
        if (findings->flaws[i].kind <= LAB_FLAW_TERM_FALLS) blamed |= 1u << findings->flaws[i].member;

    for (int turn = 0; turn < 2 * (int)frame->members; turn++) {
        int member = turn % (int)frame->members;
        bool leads = frame->member[member].role == RAFT_LEADER, fits = !lab_has(blamed, member);
        if (leads != (turn < (int)frame->members)) continue;

        for (int other = 0; other < (int)frame->members; other++) {
            if (fits && lab_has(accepted, other)) fits = check_fork(findings, member, other);
            if (leads) check_against_leader(findings, other, member);
        }
        if (fits) accepted |= 1u << member;
    }
}

/* ---- majorities ---- */

static bool has_majority_after(const struct lab_frame *frame, int member, uint64_t term)
{
    unsigned later = 0;
    for (int i = 0; i < (int)frame->members; i++) later |= (unsigned)(frame->member[i].term > term) << i;
    return lab_is_majority(frame->member[member].quorums, later);
}

/* Whether the member could have received the entry at `index` from a leader of a term after `term`. That
 * leader still has the entry, unless yet another leader has followed. */
static bool could_get_later(const struct lab_frame *frame, int member, uint64_t index, uint64_t term)
{
    if (frame->member[member].term <= term || !has_majority_after(frame, member, term)) return false;
    if (has_majority_after(frame, member, term + 1)) return true;

    for (int i = 0; i < (int)frame->members; i++)
        if (i != member && frame->member[i].term > term && log_shared(frame, member, i) >= index) return true;
    return false;
}

/* Whether `winner` could have won the election of `term` with a log that ended at `end`. A member that is now
 * in a later term may have voted for anybody. */
static bool could_be_elected(const struct lab_frame *frame, int winner, struct log_end end, uint64_t term)
{
    unsigned votes = 0;
    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *voter = &frame->member[i];
        if (voter->term < term || (voter->term == term && !may_have_voted_for(voter, winner))) continue;

        struct log_end own = log_end_before(frame, i, term);
        if (!log_is_ahead(own, end) || could_get_later(frame, i, own.index, term)) votes |= 1u << i;
    }

    bool still_asks = frame->member[winner].role == RAFT_CANDIDATE && frame->member[winner].term == term;
    return !still_asks && lab_has(votes, winner) && lab_is_majority(frame->member[winner].quorums, votes);
}

/* Whether another member could have won the candidate's term, and so changed logs since the votes were
 * cast. */
static bool could_have_lost(const struct lab_frame *frame, int candidate)
{
    uint64_t term = frame->member[candidate].term;
    for (int i = 0; i < (int)frame->members && frame->member[candidate].role != RAFT_LEADER; i++) {
        struct log_end any = {term, 0},
                       end = frame->member[i].term > term ? any : log_end_before(frame, i, term);
        if (i != candidate && could_be_elected(frame, i, end, term)) return true;
    }
    return false;
}

static void check_vote(struct findings *findings, int number)
{
    const struct lab_frame *frame = findings->frame;
    const struct lab_member *voter = &frame->member[number];
    if (may_have_voted_for(voter, LAB_NOBODY) || voter->term == 0) return;

    const struct lab_member *candidate = &frame->member[voter->vote];
    if (candidate->term > voter->term) return;
    if (candidate->term < voter->term || !may_have_voted_for(candidate, voter->vote))
        report(findings, LAB_FLAW_NO_CANDIDATE, number, voter->vote, 0, voter->term);
    else if (log_is_ahead(log_end_before(frame, number, voter->term),
                          log_end_before(frame, voter->vote, voter->term)) &&
             !could_have_lost(frame, voter->vote))
        report(findings, LAB_FLAW_VOTE_FOR_OLDER, number, voter->vote, 0, voter->term);
}

/* Whether too many voters must have refused the leader that wrote this entry. Each earlier leader that wrote at the
 * same index was a different member with a newer log, unless a leader with another log has overwritten it since. */
static bool has_too_many_forks(const struct lab_frame *frame, int member, uint64_t index)
{
    unsigned refusals = 0, forks = 0;
    for (int i = 0; i < (int)frame->members; i++)
        if (frame->member[i].last >= index && log_term(frame, i, index) < log_term(frame, member, index) &&
            log_shared(frame, member, i) == index - 1)
            forks |= 1u << i;

    for (uint64_t term = log_term(frame, member, index) - 1; term > 0 && forks != 0; term--) {
        bool wrote_here = false, had_that_log = index == 1;
        for (int i = 0; i < (int)frame->members; i++) {
            if (!lab_has(forks, i)) continue;
            wrote_here |= log_term(frame, i, index) == term;
            had_that_log = had_that_log || log_end_before(frame, i, term + 1).term == term;
        }
        if (!had_that_log) break;
        refusals += wrote_here;
    }
    return refusals > 0 && 2 * refusals >= lab_count(frame->member[member].quorums[0]);
}

static void check_elections(struct findings *findings, int number)
{
    const struct lab_frame *frame = findings->frame;
    const struct lab_member *member = &frame->member[number];
    if (member->role == RAFT_LEADER &&
        !could_be_elected(frame, number, log_end_before(frame, number, member->term), member->term))
        report(findings, LAB_FLAW_NOT_ELECTED, number, number, 0, member->term);

    for (uint64_t index = 1; index <= member->last; index++) {
        uint64_t term = log_term(frame, number, index);
        struct log_end before = log_end_at(frame, number, index - 1);
        if (term == before.term) continue;

        bool has_winner = false;
        for (int i = 0; i < (int)frame->members && !has_winner; i++)
            has_winner = could_be_elected(frame, i, before, term);
        if (has_too_many_forks(frame, number, index))
            report(findings, LAB_FLAW_TOO_MANY_FORKS, number, number, index, term);
        else if (!has_winner)
            report(findings, LAB_FLAW_NOT_ELECTED, number, number, index, term);
    }
}

/* Whether the leader that wrote this entry could have committed it. A majority must have the entry. If that
 * leader still leads, its commitIndex must also cover the entry. */
static bool could_be_committed(const struct lab_frame *frame, int holder, uint64_t index)
{
    uint64_t term = log_term(frame, holder, index);
    unsigned copies = 0;
    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (member->role == RAFT_LEADER && member->term == term && member->commit < index) return false;
        copies |= (unsigned)(log_term(frame, i, index) == term) << i;
    }
    return lab_is_majority(frame->member[holder].quorums, copies);
}

bool lab_has_committer(const struct lab_frame *frame, int member)
{
    uint64_t commit = frame->member[member].commit;
    for (int i = 0; i < (int)frame->members && commit > 0; i++) {
        if (log_term(frame, i, commit) != log_term(frame, member, commit)) continue;
        for (uint64_t index = commit; index <= frame->member[i].last; index++)
            if (log_term(frame, i, index) <= frame->member[member].term &&
                could_be_committed(frame, i, index))
                return true;
    }
    return commit == 0;
}

static void check_commits(struct findings *findings)
{
    const struct lab_frame *frame = findings->frame;
    struct lab_safe safe = lab_safe_entries(frame);
    for (int i = 0; i < (int)frame->members; i++)
        if (!safe.is_uncertain && frame->member[i].commit > safe.up_to[i])
            report(findings, LAB_FLAW_COMMIT_UNSAFE, i, safe.rival[i], safe.up_to[i] + 1, 0);
        else if (!lab_has_committer(frame, i))
            report(findings, LAB_FLAW_NO_COMMITTER, i, i, frame->member[i].commit, 0);
}

size_t lab_find_flaws(const struct lab_frame *frame, struct lab_flaw flaws[LAB_FLAWS_MAX])
{
    struct findings findings = {.frame = frame, .flaws = flaws};
    bool has_commits = false, knows_past = frame->first_entry == 1;
    for (int i = 0; i < (int)frame->members; i++) {
        check_member(&findings, i);
        has_commits |= frame->member[i].commit > 0;
        for (uint64_t k = 0; k < LAB_ENTRIES_MAX && k < frame->member[i].last; k++)
            knows_past &= strcmp(frame->member[i].entries[k].text, "joint") != 0;
    }
    check_pairs(&findings);

    /* Skip the remaining checks if flaws were found, which they would only repeat less clearly. Also skip them
     * unless the logs are complete and the voters never changed. */
    if (findings.count > 0 || !knows_past) return findings.count;
    for (int i = 0; i < (int)frame->members; i++) {
        check_vote(&findings, i);
        check_elections(&findings, i);
    }
    if (has_commits) check_commits(&findings);
    return findings.count;
}

void lab_flaw_text(const struct lab_flaw *flaw, struct buf *out)
{
    static const enum lab_text texts[] = {
#define FLAW(name) SAY_FLAW_##name,
#include "tui/lab/frame/impossible_states.def"
#undef FLAW
    };
    const struct lab_value values[] = {{"member", lab_name(flaw->member)},
                                       {"other", lab_name(flaw->other)},
                                       {"index", LAB_NUMBER(flaw->index)},
                                       {"term", LAB_NUMBER(flaw->term)}};
    lab_fill(out, lab_text(texts[flaw->kind]), values, ARRAY_COUNT(values));
}
