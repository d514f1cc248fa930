/* A backtracking search. An unassigned variable has a wildcard value that passes every check: LAB_ANYBODY for a vote,
 * FAR_FUTURE for a term. So no later choice can cure a flaw, and the search can prune at once. */
#include "tui/lab/frame/state_inference.h"

#include "base/array.h"
#include "tui/lab/frame/log_compare.h"
#include "tui/lab/frame/state_analysis.h"

enum { FAR_FUTURE = 1 << 30, CHECKS_MAX = 4000, VALUES_MAX = 128 };

struct choice {
    enum { TERM, TERM_OF_OTHERS, VOTE } kind;
    int member;
};

struct values {
    int items[VALUES_MAX];
    size_t count;
};

struct inference {
    struct lab_frame *frame;
    int members;
    struct lab_given given;
    struct {
        enum raft_role role;
        int vote;
    } typed[LAB_MEMBERS_MAX];
    unsigned others;    /* a bit for each follower with neither term nor vote given */
    bool have_moved_on; /* assume that `others` have seen elections that left no entry */
    struct choice choices[2 * LAB_MEMBERS_MAX + 1];
    size_t count, checks;
    bool has_backtracked, is_cut_short;
};

static int higher(int one, uint64_t other)
{
    return one > (int)other ? one : (int)other;
}

static int highest_in_log(const struct lab_frame *frame, int member)
{
    int term = 0;
    for (uint64_t index = 1; index <= frame->member[member].last; index++)
        term = higher(term, log_term(frame, member, index));
    return term;
}

static int newest_term(const struct lab_frame *frame, bool needs_leader)
{
    int term = 0;
    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        term = higher(term, (uint64_t)highest_in_log(frame, i));
        if (member->term != FAR_FUTURE && (!needs_leader || member->role == RAFT_LEADER))
            term = higher(term, member->term);
    }
    return term;
}

/* ---- the values to try, in order ---- */

static void offer(struct values *values, int value)
{
    for (size_t i = 0; i < values->count; i++)
        if (values->items[i] == value) return;
    if (values->count < VALUES_MAX) values->items[values->count++] = value;
}

static void offer_terms(const struct inference *search, int member, struct values *values)
{
    const struct lab_frame *frame = search->frame;
    int least = highest_in_log(frame, member), newest = newest_term(frame, true);
    offer(values, newest + (search->typed[member].role == RAFT_CANDIDATE));
    if (lab_electability_of(frame, (size_t)member).can_win) offer(values, newest + 1);
    offer(values, least);

    /* Try only terms close to a known one; those further away would all give the same result. */
    for (int distance = 0; distance <= search->members; distance++)
        for (int i = 0; i < search->members; i++)
            for (uint64_t index = 0, last = frame->member[i].last; index <= last + 1; index++) {
                int term = distance + (int)(index > last ? frame->member[i].term : log_term(frame, i, index));
                if (term >= least && term < FAR_FUTURE) offer(values, term);
            }
}

/* The leader of the term, or else the member with most of its entries, or else LAB_NOBODY. */
static int likely_winner(const struct lab_frame *frame, uint64_t term)
{
    int winner = LAB_NOBODY;
    for (int i = 0; i < (int)frame->members && term > 0; i++) {
        const struct lab_member *member = &frame->member[i];
        if (member->term == term && member->role == RAFT_LEADER) return i;
        if (member->term == term && !may_have_voted_for(member, i)) continue;
        if (member->last_term == term && (winner == LAB_NOBODY || member->last > frame->member[winner].last))
            winner = i;
    }
    return winner;
}

static void offer_votes(const struct inference *search, int member, struct values *values)
{
    const struct lab_frame *frame = search->frame;
    uint64_t term = frame->member[member].term;
    int winner =
        search->have_moved_on && lab_has(search->others, member) ? member : likely_winner(frame, term);
    if (winner != LAB_NOBODY &&
        !log_is_ahead(log_end_before(frame, member, term), log_end_before(frame, winner, term)))
        offer(values, winner);

    for (int vote = LAB_NOBODY; vote < search->members; vote++) offer(values, vote);
}

static struct values values_of(struct inference *search, struct choice choice)
{
    struct values values = {.count = 0};
    if (choice.kind == TERM)
        offer_terms(search, choice.member, &values);
    else if (choice.kind == VOTE)
        offer_votes(search, choice.member, &values);
    else if (search->have_moved_on)
        /* as if one more leader had been elected, and then a vote had split */
        offer(&values, newest_term(search->frame, false) + 2);
    else
        offer(&values, newest_term(search->frame, true));

    search->is_cut_short |= values.count == VALUES_MAX;
    return values;
}

/* ---- trying a value ---- */

static void set_term(struct inference *search, int number, int term)
{
    struct lab_member *member = &search->frame->member[number];
    member->term = (uint64_t)term;
    member->role = term == FAR_FUTURE ? RAFT_FOLLOWER : search->typed[number].role;
    member->vote = term == FAR_FUTURE ? LAB_ANYBODY : search->typed[number].vote;
}

static void choose(struct inference *search, struct choice choice, int value)
{
    struct lab_member *members = search->frame->member;
    if (choice.kind == TERM) set_term(search, choice.member, value);
    if (choice.kind == VOTE) members[choice.member].vote = value;

    for (int i = 0; i < search->members && choice.kind == TERM_OF_OTHERS; i++) {
        int term = value;
        for (int voter = 0; voter < search->members; voter++)
            if (members[voter].vote == i) term = higher(term, members[voter].term);
        if (lab_has(search->others, i)) set_term(search, i, term);
    }
}

static void unassign(struct inference *search, struct choice choice)
{
    choose(search, choice, choice.kind == VOTE ? LAB_ANYBODY : FAR_FUTURE);
}

/* Sets the commit indexes that the user left out. A leader gets the lowest that explains the typed ones; other
 * members get 0. */
static void derive_commits(struct inference *search)
{
    struct lab_frame *frame = search->frame;
    for (int i = 0; i < search->members; i++)
        if (!lab_has(search->given.commits, i)) frame->member[i].commit = 0;

    for (int i = 0; i < search->members; i++)
        for (int k = 0; k < search->members && frame->member[i].commit > 0; k++) {
            struct lab_member *leader = &frame->member[k];
            if (leader->role != RAFT_LEADER || lab_has(search->given.commits, k)) continue;

            uint64_t before = leader->commit;
            while (leader->commit < leader->last && !lab_has_committer(frame, i)) leader->commit++;
            if (!lab_has_committer(frame, i)) leader->commit = before;
        }
}

/* Scores the flaws of the state; 0: it has none. Flaws within logs hide further ones, so they weigh more. */
static size_t weigh_flaws(struct inference *search)
{
    struct lab_flaw flaws[LAB_FLAWS_MAX];
    search->checks++;
    derive_commits(search);
    size_t count = lab_find_flaws(search->frame, flaws);
    return count > 0 && flaws[0].kind < LAB_FLAW_NO_CANDIDATE ? count + LAB_FLAWS_MAX : count;
}

/* Assigns the first value whose weigh_flaws score is at most `enough`, or else the best value. Returns its score. */
static size_t choose_best(struct inference *search, struct choice choice, size_t enough)
{
    struct values values = values_of(search, choice);
    size_t least = SIZE_MAX, best = 0;
    for (size_t i = 0; i < values.count && least > enough; i++) {
        choose(search, choice, values.items[i]);
        size_t weight = weigh_flaws(search);
        if (weight >= least) continue;
        least = weight;
        best = i;
    }
    choose(search, choice, values.items[best]);
    return least;
}

/* ---- the search ---- */

/* Whether a later variable of the same kind (term or vote) would cause a flaw with every possible value. */
static bool is_dead_end(struct inference *search, size_t next)
{
    for (size_t i = next + 1; i < search->count && search->choices[i].kind == search->choices[next].kind;
         i++) {
        size_t weight = choose_best(search, search->choices[i], 0);
        unassign(search, search->choices[i]);
        if (weight > 0) return true;
    }
    return false;
}

static bool solve(struct inference *search, size_t next)
{
    search->is_cut_short |= search->checks >= CHECKS_MAX;
    if (search->checks >= CHECKS_MAX || weigh_flaws(search) > 0) return false;
    if (next == search->count) return true;
    if (search->has_backtracked && is_dead_end(search, next)) return false;

    struct choice choice = search->choices[next];
    struct values values = values_of(search, choice);
    for (size_t i = 0; i < values.count; i++) {
        choose(search, choice, values.items[i]);
        if (solve(search, next + 1)) return true;
    }

    unassign(search, choice);
    search->has_backtracked = true;
    return false;
}

static void list_choices(struct inference *search)
{
    static const enum raft_role roles[] = {RAFT_LEADER, RAFT_CANDIDATE, RAFT_FOLLOWER};
    for (size_t k = 0; k < ARRAY_COUNT(roles); k++)
        for (int i = 0; i < search->members; i++)
            if (search->typed[i].role == roles[k] && !lab_has(search->given.terms | search->others, i))
                search->choices[search->count++] = (struct choice){TERM, i};

    search->choices[search->count++] = (struct choice){TERM_OF_OTHERS, 0};
    for (int i = 0; i < search->members; i++)
        if (search->typed[i].vote == LAB_ANYBODY) search->choices[search->count++] = (struct choice){VOTE, i};
}

bool lab_infer_state(struct lab_frame *frame, struct lab_given given)
{
    struct inference search = {.frame = frame, .members = (int)frame->members, .given = given};
    for (int i = 0; i < search.members; i++) {
        const struct lab_member *member = &frame->member[i];
        search.typed[i].role = member->role;
        search.typed[i].vote = member->role == RAFT_FOLLOWER ? LAB_ANYBODY : i;
        if (lab_has(given.votes, i)) search.typed[i].vote = member->vote;
        if (search.typed[i].vote == LAB_ANYBODY && !lab_has(given.terms, i)) search.others |= 1u << i;
        set_term(&search, i, lab_has(given.terms, i) ? (int)member->term : FAR_FUTURE);
    }
    list_choices(&search);
    if (solve(&search, 0)) return true;

    if (search.others != 0) {
        search.have_moved_on = true;
        search.is_cut_short = false;
        search.checks = 0;
        if (solve(&search, 0)) return true;
    }

    bool is_decided = !search.is_cut_short;
    search.have_moved_on = false;
    for (size_t i = 0; i < search.count; i++) choose_best(&search, search.choices[i], weigh_flaws(&search));
    derive_commits(&search);
    return is_decided;
}
