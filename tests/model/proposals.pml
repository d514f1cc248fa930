/* Repeated proposals (src/raft/shortcuts.c, src/node/propose.c). A client gives one write to the member PROPOSER, which
 * proposes it again when it knows that the last attempt has failed.
 *
 * Must hold: the write is committed at most once.
 *
 * Proposals and the heartbeats that tell of epochs can arrive at any later time, or never. A proposal arrives at most
 * once. Each leader begins at most EPOCHS new epochs. A restart of the proposer ends the request, so it is left out.
 */
#include "raft.pml"

#define P PROPOSER

/* ---- the network ---- */

/* A proposal is a number: 0 if it is not bound, and otherwise its term and epoch. */
#define bound(term, epoch) ((term) * (EPOCHS + 1) + (epoch))
#define term_in(proposal) ((proposal) / (EPOCHS + 1))
#define KINDS bound(TERMS + 1, 0)
byte on_the_way[KINDS]; /* how many of each; two are enough to commit the write twice */

/* ---- leaders ---- */

/* For each term: the present epoch. And for each epoch, the last index when it began. */
byte epoch[TERMS + 1], epoch_after[KINDS];

/* What a leader holds during a transfer of leadership. */
bit is_held;
byte holder, held;

inline handle_proposal(x, proposal) {
    if
#ifdef LATE_PROPOSAL_APPENDED
    :: can_propose(x) -> add(x, MARKED + m[x].term)
#else
    :: can_propose(x) && (proposal == 0 || proposal == bound(m[x].term, epoch[m[x].term])) -> add(x, MARKED + m[x].term)
#endif
    :: else
    fi
}

#define can_receive(x, proposal) (leads(x) && on_the_way[proposal] > 0 && (proposal == 0 || term_in(proposal) == m[x].term))
inline receive(proposal) {
#ifdef PROPOSAL_DELIVERED_TWICE
    skip
#else
    on_the_way[proposal]--
#endif
}

inline drop_held() {
    is_held = 0;
    holder = 0;
    held = 0
}

/* ---- the proposer ---- */

mtype = { GATHERED, BOUND, NOT_REPEATED };
mtype request = GATHERED;
byte attempt;           /* while BOUND: the term and epoch of the last one */
byte offer;             /* the term and epoch that it has heard of; 0: none */
byte applied, applied_term = 1;

inline set_request(state, proposal) {
    request = state;
    attempt = proposal
}

inline flush() {
    if
    :: leads(P) -> handle_proposal(P, 0); set_request(BOUND, bound(m[P].term, 0))
    :: !leads(P) && offer != 0 -> on_the_way[offer] = min(on_the_way[offer] + 1, 2); set_request(BOUND, offer)
    :: else -> on_the_way[0]++; set_request(NOT_REPEATED, 0)
    fi
}

inline repeat_if(condition) {
    if
    :: request == BOUND && (condition) -> set_request(GATHERED, 0)
    :: else
    fi
}

/* It may know of any committed entry that it has, whoever has told it. */
#define can_apply (request != NOT_REPEATED && applied < chosen_count && holds(P, applied + 1))
inline apply() {
    applied++;
    if
    :: chosen[applied] >= MARKED -> set_request(NOT_REPEATED, 0) /* the client gets its answer */
    :: else
    fi;
    repeat_if(term_of(chosen[applied]) > applied_term && term_in(attempt) < term_of(chosen[applied]));
    applied_term = term_of(chosen[applied])
}

#define can_install_snapshot(leader) \
    (request != NOT_REPEATED && can_reach(leader, P) && m[leader].commit > applied && !holds(P, m[leader].commit))
inline install_snapshot(leader) {
    become_follower(P, m[leader].term);
    truncate(P, 0);
    for (k : 1 .. m[leader].commit) { add(P, m[leader].log[k]) }
    applied = m[P].last;
    applied_term = term_at(P, applied);
#ifndef PROPOSAL_REPEATED_AFTER_SNAPSHOT
    if
    :: request == BOUND -> set_request(NOT_REPEATED, 0)
    :: else
    fi
#endif
}

#ifdef PROPOSAL_REPEATED_AT_RECONNECTION
#define has_applied_earlier_epochs true
#else
#define has_applied_earlier_epochs (applied >= epoch_after[offer])
#endif

/* What can have no effect any more would only multiply the states. */
inline forget_the_past() {
    for (k : bound(1, 0) .. KINDS - 1) {
        set = 0;
        for (i : 0 .. VOTERS - 1) { set = set || leads(i) && m[i].term == term_in(k) }
        on_the_way[k] = (set -> on_the_way[k] : 0);
        set = request != NOT_REPEATED && (set || m[P].term <= term_in(k));
        epoch_after[k] = (set -> epoch_after[k] : 0)
    }
    if
    :: request == NOT_REPEATED -> offer = 0; applied = 0; applied_term = 0
    :: else
    fi
}

/* After every step. */
inline react() {
    offer = (term_in(offer) == m[P].term -> offer : 0);
    if
    :: is_held && !leads(holder) -> drop_held()
    :: else
    fi;
    repeat_if(term_in(attempt) == m[P].term && attempt < offer && has_applied_earlier_epochs);
#ifdef PROPOSAL_REPEATED_AT_ELECTION
    repeat_if(term_in(attempt) < m[P].term && has(led, m[P].term));
#endif
    forget_the_past();
    set = 0;
    for (i : 1 .. chosen_count) { set = set + chosen[i] / MARKED }
    assert(set <= 1)
}

/* The processes double as a choice among proposals and epochs. */
#define any_proposal (b == 0 -> 0 : bound(m[a].term, b - 1))
#define any_epoch bound(m[P].term, b)
#if EPOCHS + 2 > VOTERS
#error "there are too few processes to choose among so many epochs"
#endif

proctype pair(byte a; byte b) {
    do
    :: d_step { alone && can_campaign(a) -> campaign(a); react() }
    :: d_step { can_vote(b, a) -> vote(b, a); react() }
    :: d_step { alone && leads(a) -> become_follower(a, m[a].term); react() }
    :: d_step { alone && can_propose(a) && m[a].last < OTHER_WRITES -> add(a, m[a].term) }
    :: d_step { can_append(a, b) -> append(a, b); react() }
    :: d_step { alone && can_commit(a) -> advance_commit(a); react() }

    :: d_step { once && request == GATHERED && has(led, m[P].term) -> flush(); react() }
    :: d_step { once && can_apply -> apply(); react() }
    :: d_step { b == P && can_install_snapshot(a) -> install_snapshot(a); react() }
    :: d_step { /* a heartbeat */
        a == P && m[P].role == FOLLOWER && has(led, m[P].term) && b <= epoch[m[P].term] && any_epoch > offer ->
        offer = any_epoch;
        react()
    }
    :: d_step { once && offer != 0 -> offer = 0 } /* it has given up its leader for a while */

    :: d_step { /* the connection is back */
        alone && leads(a) && a != P && epoch[m[a].term] < EPOCHS ->
        epoch[m[a].term]++;
        epoch_after[bound(m[a].term, epoch[m[a].term])] = m[a].last;
        react()
    }
    :: d_step { b <= EPOCHS + 1 && can_receive(a, any_proposal) -> receive(any_proposal); handle_proposal(a, any_proposal) }
    :: d_step {
        b <= EPOCHS + 1 && can_receive(a, any_proposal) && !is_held ->
        receive(any_proposal);
        is_held = 1;
        holder = a;
        held = any_proposal
    }
    :: d_step { /* the transfer has failed */
        once && is_held -> handle_proposal(holder, held);
#ifndef HELD_PROPOSALS_KEPT
        drop_held()
#endif
    }

    :: goal("committed after a repetition in the same term", on_the_way[bound(1, 0)] > 0 && chosen[1] == MARKED + 1)
    :: goal("committed after a repetition in a later term", on_the_way[bound(1, 0)] > 0 && chosen[2] == MARKED + 2)
    od
}

init { atomic { found_cluster() } }
