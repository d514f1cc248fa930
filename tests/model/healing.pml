/* Healing (src/node/rejoin.c, src/raft/log_loss.c). A member is rolled back in small steps, at any time and any number
 * of times: it loses its last entry, its vote or a term, or gets back an entry that another member still has. At most
 * LOSSES members of VICTIMS are in that state at once. Each may notice at any time, or never. Until then, the messages
 * with which it would break a promise of its other self are dropped, as in tests/sim/mistakes.h.
 *
 * Must hold: all of raft.pml. And unless ONLY_SAFETY is set: from every state in which all losses have been noticed,
 * healing ends if nothing more goes wrong.
 *
 * With LOSSES above 1, entries and terms that no log has any more are excused. So is an entry that was committed only
 * through a later one which is gone: nobody can tell it from one that was never committed (Raft paper, figure 8).
 *
 * With REPAIRS (src/node/repair.c), it is the database of a member of VICTIMS that is damaged, at any time and any number
 * of times, and its log stays. Any leader may donate, or behave as etcd does. Must hold too: a fit member's database
 * has only committed entries that its log has, and never goes back. And one fit member is enough for a repair,
 * if the two are a majority.
 */
#ifdef ONLY_SAFETY
#define ROUNDS 0
#elif defined(REPAIRS)
#define ROUNDS 2 /* elections in repair_from */
#else
#define ROUNDS 5 /* of heal_all */
#endif
#define ROOM (ENTRIES + TERMS - 1 + ROUNDS) /* every new leader appends its empty entry */
#ifndef VICTIMS
#define VICTIMS EVERYBODY
#endif
#include "raft.pml"

#define for_all(x) for (x : 0 .. VOTERS - 1)
#define counts(test, x) (x < VOTERS && test(x % VOTERS))
#define count(test) (test(0) + test(1) + counts(test, 2) + counts(test, 3) + counts(test, 4))

hidden byte n, p, q, round, chief;

/* ---- the state of rejoin.c ---- */

#define SOUND 0
#define ASKING 1
#define CATCHING_UP 2

typedef Healing {
    byte stage;
    byte floor;                     /* while it catches up */
    byte shown, term, furthest;     /* who has campaigned, and the highest term and position among them */
    byte first_term;                /* of the first answer to a question */
    byte asked, index, confirmed    /* the question that a leader is confirming, if `confirmed` is not empty */
}
Healing h[VOTERS];

#define is_healing(x) (h[x].stage != SOUND)
#define asks(x) (h[x].stage == ASKING)
#define others(x) (EVERYBODY - only(x))

inline drop_question(x) {
    h[x].asked = 0;
    h[x].index = 0;
    h[x].confirmed = 0
}

inline enter(x, new_stage) {
    h[x].stage = new_stage;
    h[x].floor = 0;
    h[x].shown = 0;
    h[x].term = 0;
    h[x].furthest = 0;
    h[x].first_term = 0;
    drop_question(x)
}

/* ---- losses ---- */

/* How far a member's other self has got, until the member has healed or got as far again. */
byte promised_ballot[VOTERS], promised_end[VOTERS];

#define ballot_of(term, has_voted) (2 * (term) + (has_voted))
#define ballot(x) ballot_of(m[x].term, m[x].has_voted)
#define has_lost(x) (promised_ballot[x] != 0)
#define is_unaware(x) (has_lost(x) && !is_healing(x))
#define may_answer(x, term) (!is_unaware(x) || ballot_of(term, 1) >= promised_ballot[x])
#define may_vote_in(x, term) (!is_unaware(x) || ballot_of(term, 1) > promised_ballot[x])
#define may_support(x, candidate) (may_vote_in(x, m[candidate].term) && (!is_unaware(x) || end(candidate) >= promised_end[x]))

#define can_lose(x) (has(VICTIMS, x) && (has_lost(x) || count(has_lost) < LOSSES))
inline roll_back(x) {
    promised_ballot[x] = max(promised_ballot[x], ballot(x));
    promised_end[x] = max(promised_end[x], end(x));
    become_follower(x, m[x].term);
    enter(x, SOUND)
}

inline forget_what_nobody_holds() {
    k = 0;
    set = only(1);
    for_all(q) {
        for (n : 1 .. m[q].last) {
            set = set | only(term_at(q, n));
            k = (holds(q, n) && chosen_in[n] == term_at(q, n) -> max(k, n) : k)
        }
    }
    for (n : k + 1 .. chosen_count) { chosen[n] = 0; chosen_in[n] = 0 }
    chosen_count = k;
    led = led & set
}

inline lose_entry(x) {
    roll_back(x);
    k = m[x].last - 1;
    truncate(x, k);
#if LOSSES > 1
    forget_what_nobody_holds()
#endif
}

/* The vote, or without one the term. */
#define can_lose_ballot(x) (can_lose(x) && m[x].term > 1 && (m[x].has_voted || m[x].term > term_at(x, m[x].last)))
inline lose_ballot(x) {
    roll_back(x);
    m[x].term = m[x].term - !m[x].has_voted;
    m[x].has_voted = !m[x].has_voted
}

/* An old copy may have entries that were replaced since. */
#define can_get_back(x, y) (is_unaware(x) && m[y].last > m[x].last && m[y].log[m[x].last] == m[x].log[m[x].last] && \
    term_at(y, m[x].last + 1) <= m[x].term && position(term_at(y, m[x].last + 1), m[x].last + 1) < promised_end[x])
inline get_back(x, y) {
    roll_back(x);
    m[x].last++;
    m[x].stored++;
    m[x].log[m[x].last] = m[y].log[m[x].last]
}

/* ---- the two proofs ---- */

inline lift_fence(x) {
    enter(x, SOUND);
    promised_ballot[x] = 0;
    promised_end[x] = 0
}

inline begin(x) {
    become_follower(x, m[x].term);
    m[x].has_voted = 1;
    enter(x, ASKING)
}

inline catch_up(x, its_term, its_floor) {
    k = max(its_term, m[x].term);
    become_follower(x, k);
    m[x].has_voted = 1;
    k = its_floor;
    enter(x, CATCHING_UP);
    h[x].floor = k
}

/* The first proof: a read index from a leader that was elected after the first answer. */
#define can_ask(x, leader) (asks(x) && h[x].confirmed == 0 && knows_commit(leader))
inline ask(x, leader) {
#ifdef HEALING_TRUSTS_ANY_LEADER
    catch_up(x, m[leader].term, position(m[leader].term, m[leader].commit))
#else
    h[x].asked = leader;
    h[x].index = m[leader].commit;
    h[x].confirmed = only(leader)
#endif
}

#ifdef HEALING_KEEPS_THE_LEADER
#define must_be_elected_anew(leader, x) (m[leader].match[x] > 0)
#else
#define must_be_elected_anew(leader, x) (h[x].first_term == 0 || m[leader].term <= h[x].first_term)
#endif

/* The request for an election needs no step here: a leader may step down and campaign at any time. */
#define can_confirm(y, x) (h[x].confirmed != 0 && can_reach(h[x].asked, y) && !asks(y) && may_answer(y, m[h[x].asked].term))
inline confirm(y, x) {
    n = h[x].asked;
    become_follower(y, m[n].term);
    h[x].confirmed = h[x].confirmed | only(y);
    if
    :: !is_majority(h[x].confirmed)
    :: is_majority(h[x].confirmed) && must_be_elected_anew(n, x) ->
        h[x].first_term = (h[x].first_term == 0 -> m[n].term : h[x].first_term);
        drop_question(x)
    :: else -> catch_up(x, m[n].term, position(m[n].term, h[x].index))
    fi
}

/* The second proof. A request for a pre-vote promises nothing, so even that of an unaware member arrives. */
#ifdef HEALING_ASKS_ONLY_SOME
#define have_all_shown(x) is_majority(h[x].shown | only(x))
#else
#define have_all_shown(x) (h[x].shown == others(x))
#endif

#define can_show(y, x) (asks(x) && y != x && m[y].role == FOLLOWER)
inline show_log(y, x) {
    h[x].shown = h[x].shown | only(y);
    h[x].term = max(h[x].term, m[y].term);
    h[x].furthest = max(h[x].furthest, end(y));
    if
    :: have_all_shown(x) -> h[x].furthest = max(h[x].furthest, end(x)); catch_up(x, h[x].term, h[x].furthest)
    :: else
    fi
}

#ifdef HEALING_VOTES_BELOW_FLOOR
#define grants(x, candidate) (can_vote(x, candidate) && !asks(x))
#else
#define grants(x, candidate) (can_vote(x, candidate) && !asks(x) && end(candidate) >= h[x].floor)
#endif

/* After every step. */
inline react() {
    for (n : 0 .. VOTERS - 1) {
        if
        :: h[n].stage == CATCHING_UP && end(n) >= h[n].floor -> lift_fence(n)
        :: is_unaware(n) && ballot(n) >= promised_ballot[n] && end(n) >= promised_end[n] -> lift_fence(n)
        :: h[n].confirmed != 0 && !leads(h[n].asked) -> drop_question(n)
        :: else
        fi
    }
    skip
}

/* ---- healing ends ---- */


inline elect(candidate) {
    campaign(candidate);
    for_all(q) {
        if
        :: grants(q, candidate) -> vote(q, candidate)
        :: else
        fi
    }
    skip
}

/* A leader stays while a majority answers it and nobody tells it of a later term. All others time out. */
inline find_leader() {
    chief = VOTERS;
    for_all(p) {
        set = 0;
        k = 0;
        for_all(q) {
            set = set | !asks(q) << q;
            k = (asks(q) -> k : max(k, m[q].term))
        }
        if
        :: leads(p) && is_majority(set) && k == m[p].term -> chief = p
        :: else -> k = (asks(p) -> m[p].term : k); become_follower(p, k)
        fi
    }
    react()
}

/* One that is still below its floor loses its patience, here and in the next round. */
inline round_without_leader() {
    for_all(p) {
#ifndef HEALING_KEEPS_ITS_FLOOR
        if
        :: h[p].stage == CATCHING_UP -> begin(p)
        :: else
        fi;
#endif
        for_all(q) {
            if
            :: can_show(q, p) -> show_log(q, p)
            :: else
            fi
        }
    }
    find_leader();
    for_all(p) { chief = (!is_healing(p) && (chief == VOTERS || end(p) > end(chief)) -> p : chief) }
    if
    :: chief < VOTERS -> elect(chief)
    :: else
    fi
}

inline round_with_leader() {
    for_all(p) {
        do
        :: can_reach(chief, p) && !asks(p) && m[chief].match[p] <= m[p].last && end(p) != end(chief) -> append(chief, p)
        :: else -> break
        od;
        if
        :: can_reach(chief, p) && !asks(p) && m[chief].match[p] > m[p].last -> begin(p)
#ifndef HEALING_KEEPS_ITS_FLOOR
        :: h[p].stage == CATCHING_UP && end(p) < h[p].floor && term_at(p, m[p].last) == m[p].term -> begin(p)
#endif
        :: else
        fi
    }
    for (p : 1 .. m[chief].last - m[chief].commit) { advance_commit(chief) }
    for_all(p) {
        if
        :: can_ask(p, chief) -> ask(p, chief)
        :: else
        fi;
        for_all(q) {
            if
            :: can_confirm(q, p) -> confirm(q, p)
            :: else
            fi
        }
    }
    for_all(p) {
        if
        :: asks(p) && knows_commit(chief) && must_be_elected_anew(chief, p) -> elect(chief)
        :: else
        fi
    }
    skip
}

/* One schedule without faults, and without bounds on terms. The search does not go on from its end. */
bit has_ended;
inline heal_all() {
    for (round : 1 .. ROUNDS) {
        find_leader();
        if
        :: count(is_healing) == 0 -> break
        :: count(is_healing) > 0 && chief == VOTERS -> round_without_leader()
        :: else -> round_with_leader()
        fi
    }
    react();
    assert(count(is_healing) == 0);
    has_ended = 1
}

/* ---- a database that is replaced beside the log ---- */

#ifdef REPAIRS
typedef Repair {
    byte applied;                       /* the index of its database */
    bit is_unfit;
    bit has_received;
    byte received;                      /* the index of a database that waits for the log */
    byte feigns_after, last, rebuilt    /* the term in which it began to feign, and the entries that it wants and has */
}
Repair r[VOTERS];

#define unfit(x) r[x].is_unfit
#define wants_database(x) (unfit(x) && !r[x].has_received)
#define has_committed(x, index) ((index) == 0 || (index) <= chosen_count && holds(x, index))
#define can_apply(x) (!unfit(x) && has_committed(x, r[x].applied + 1))
#define intercepts(x, leader) (r[x].feigns_after != 0 && m[leader].term > r[x].feigns_after)

/* Also after a restart, or if the received file is damaged. */
inline begin_repair(x) {
    r[x].is_unfit = 1;
    r[x].has_received = 0;
    r[x].received = 0;
    r[x].feigns_after = 0;
    r[x].last = 0;
    r[x].rebuilt = 0
}

inline receive(x, index) {
    k = index;
    begin_repair(x);
    r[x].has_received = 1;
    r[x].received = k
}

/* This covers etcd's snapshot, too. Where raft would take a snapshot in place of entries, appends stand for that. */
#define can_donate(leader, x) (can_reach(leader, x) && wants_database(x) && !unfit(leader) && r[leader].applied >= r[x].applied)

#ifdef REPAIR_AHEAD_OF_THE_LOG
#define can_install(x) r[x].has_received
#else
#define can_install(x) (r[x].has_received && has_committed(x, r[x].received))
#endif
inline install(x) {
    assert(r[x].received >= r[x].applied);
    for (n : 1 .. r[x].received) { assert(has_committed(x, n)) }
    r[x].applied = r[x].received;
    begin_repair(x);
    r[x].is_unfit = 0
}

/* The demand for a new election needs no step, as above. */
#define can_feign(x) (wants_database(x) && r[x].feigns_after == 0 && m[x].role == FOLLOWER && has_committed(x, 1))
inline feign(x) {
    r[x].feigns_after = m[x].term;
#ifdef REPAIR_TAKES_UNCOMMITTED
    r[x].last = m[x].last
#else
    for (n : 1 .. m[x].last) { r[x].last = (has_committed(x, n) -> n : r[x].last) }
    skip
#endif
}

/* The entry goes into the new database, not into the log, and is acknowledged without a look at its term. */
#define can_rebuild(leader, x) (can_reach(leader, x) && intercepts(x, leader) && m[leader].match[x] <= r[x].rebuilt)
inline rebuild(leader, x) {
    become_follower(x, m[leader].term);
    r[x].rebuilt++;
    assert(has_committed(leader, r[x].rebuilt) && holds(x, r[x].rebuilt));
    m[leader].match[x] = r[x].rebuilt;
    if
    :: r[x].rebuilt == r[x].last -> receive(x, r[x].last)
    :: else
    fi
}

inline lead_pair(leader, x) {
    k = max(m[leader].term, m[x].term);
    become_follower(leader, k);
    campaign(leader);
    assert(can_vote(x, leader));
    vote(x, leader);
    do
    :: can_append(leader, x) -> append(leader, x)
    :: else -> break
    od;
    advance_commit(leader)
}

/* One schedule in which all others are down. With the longer log, the unfit member leads first and then hands over. */
inline repair_from(donor, x) {
    begin_repair(x);
#ifndef UNFIT_NEVER_LEADS
    if
    :: end(x) > end(donor) -> lead_pair(x, donor)
    :: else
    fi;
#endif
    lead_pair(donor, x);
    r[donor].applied = m[donor].commit;
    assert(can_donate(donor, x));
    receive(x, r[donor].applied);
    assert(can_install(x));
    install(x);
    has_ended = 1
}
#else
#define intercepts(x, leader) false
#endif

proctype pair(byte a; byte b) provided (!has_ended) {
    do
    :: d_step { alone && can_campaign(a) && !is_healing(a) && may_vote_in(a, m[a].term + 1) -> campaign(a); react() }
    :: d_step { grants(b, a) && may_support(b, a) && may_support(a, a) -> vote(b, a); react() }
    :: d_step { alone && m[a].role != FOLLOWER -> become_follower(a, m[a].term); react() }
    :: d_step { alone && can_propose(a) -> add(a, m[a].term) }
    :: d_step { can_append(a, b) && !asks(b) && !intercepts(b, a) && may_answer(b, m[a].term) -> append(a, b); react() }
    :: d_step { alone && can_commit(a) -> advance_commit(a) }

#ifdef REPAIRS
    :: d_step { alone && can_apply(a) -> r[a].applied++ }
    :: d_step { alone && has(VICTIMS, a) && (unfit(a) || count(unfit) == 0) -> begin_repair(a) }
    :: d_step { can_donate(a, b) -> become_follower(b, m[a].term); receive(b, r[a].applied) }
    :: d_step { alone && can_feign(a) -> feign(a) }
    :: d_step { can_rebuild(a, b) -> rebuild(a, b) }
    :: d_step { alone && can_install(a) -> install(a) }
    :: d_step { unfit(b) && !unfit(a) && is_majority(only(a) | only(b)) -> repair_from(a, b) }
#ifdef REPAIR_VOTES_BY_FEIGNED_LOG
    :: d_step { r[b].feigns_after != 0 && m[a].role == CANDIDATE && m[b].term < m[a].term -> vote(b, a) }
#endif

    :: goal("an unfit member leads", unfit(1) && leads(1))
    :: goal("a database waits for the log", r[1].has_received && !can_install(1))
    :: goal("a database is half rebuilt", r[1].rebuilt > 0)
#else
    :: d_step { alone && can_lose(a) && m[a].last > 0 -> lose_entry(a); react() }
    :: d_step { alone && can_lose_ballot(a) -> lose_ballot(a); react() }
    :: d_step { can_get_back(a, b) -> get_back(a, b); react() }
#ifdef LOST_LOG_ONLY_LOGGED
    :: d_step { alone && is_unaware(a) -> lift_fence(a) }
#else
    :: d_step { alone && is_unaware(a) -> begin(a); react() } /* it notices */
#endif
#ifdef HEALING_FORGOTTEN_BY_RESTART
    :: d_step { alone && is_healing(a) -> lift_fence(a) }
#else
    :: d_step { alone && is_healing(a) -> begin(a) } /* a restart */
#endif
    :: d_step { can_ask(a, b) -> ask(a, b); react() }
    :: d_step { can_confirm(b, a) -> confirm(b, a); react() }
    :: d_step { can_show(b, a) -> show_log(b, a); react() }

#ifndef ONLY_SAFETY
    :: d_step { once && count(is_healing) > 0 && count(is_unaware) == 0 -> heal_all() }
#endif

#if VOTERS > 2
    :: goal("a member catches up with a leader", h[1].stage == CATCHING_UP && leads(0) && h[1].floor == end(0))
#endif
    :: goal("a member catches up without one", h[1].stage == CATCHING_UP && count(leads) == 0)
    :: goal("as many ask as may have lost something", count(asks) == LOSSES)
#endif
    od
}

init { atomic { found_cluster() } }
