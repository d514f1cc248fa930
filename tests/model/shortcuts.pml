/* Follower commit and follower read (src/raft/shortcuts.c, src/node/read_rounds.c), with disks that lag and members
 * that crash.
 *
 * Must hold: what any member has committed stays committed (raft.pml), and a read gets an index that covers all that
 * any member had committed when the read began.
 *
 * The leader may announce more than the code does: to all, whether a follower waits or not, and from its first entry
 * on. One request for a read index is followed, which may be sent at any time.
 */
#define SLOW_DISK
#include "raft.pml"

#ifdef TWO_OF_MANY_VOTERS_DECIDE
#define TWO_DECIDE true
#else
#define TWO_DECIDE (VOTERS <= 3)
#endif

/* ---- follower commit ---- */

/* For each term. It can arrive at any later time, even when its sender has crashed. */
byte announced[TERMS + 1], announcer[TERMS + 1];

#ifdef ANNOUNCED_BEFORE_THE_DISK
#define leader_has(x) m[x].last
#else
#define leader_has(x) m[x].stored
#endif

#ifdef FOLLOWER_COMMITS_BEFORE_ITS_DISK
#define both_have(x) min(m[x].last, announced[m[x].term])
#else
#define both_have(x) min(m[x].stored, announced[m[x].term])
#endif

#define can_announce(x) (TWO_DECIDE && leads(x) && leader_has(x) > max(announced[m[x].term], m[x].commit))
#define can_commit_as_follower(x) (x != announcer[m[x].term] && term_at(x, both_have(x)) == m[x].term)

/* ---- reads ---- */

#ifdef READ_IGNORES_ANNOUNCED
#define read_index(x) m[x].commit
#else
#define read_index(x) max(m[x].commit, announced[m[x].term])
#endif

mtype = { UNSENT, SENT, TAKEN, ANSWERED };
mtype request = UNSENT;
byte bound_to;      /* while SENT: the follower's term, or 0 for a request that may be passed on */
byte taker;         /* while TAKEN: the leader */
byte confirmed;     /* while TAKEN: who has answered its heartbeat */
byte index;         /* from TAKEN on */
byte must_see[2];   /* for the reads of the request's round, and of the round that began last */

inline send_request(its_term) {
    request = SENT;
    bound_to = its_term;
    must_see[0] = chosen_count;
    must_see[1] = chosen_count
}

inline take_request(x) {
    index = read_index(x);
    if
    :: TWO_DECIDE && bound_to == m[x].term -> request = ANSWERED
    :: else -> request = TAKEN; taker = x; confirmed = only(x)
    fi;
    bound_to = 0
}

inline end_request(state) {
    request = state;
    taker = 0;
    confirmed = 0
}

inline forget_request() {
    end_request(UNSENT);
    index = 0;
    must_see[0] = 0;
    must_see[1] = 0
}

/* After every step that may change a role or complete a round. */
inline attend_to_request() {
    if
    :: request == TAKEN && !leads(taker) -> forget_request()
    :: request == TAKEN && leads(taker) && is_majority(confirmed) && index <= m[taker].commit -> end_request(ANSWERED)
    :: else
    fi;
    if
    :: request == ANSWERED ->
#ifdef ROUND_CONFIRMS_LATER_READS
        assert(index >= must_see[1]);
#endif
        assert(index >= must_see[0]);
        forget_request()
    :: else
    fi
}

proctype pair(byte a; byte b) {
    do
    :: d_step { alone && can_campaign(a) -> campaign(a) }
    :: d_step { can_vote(b, a) -> vote(b, a); attend_to_request() }
    :: d_step { alone && can_propose(a) -> add(a, m[a].term) }
    :: d_step { alone && m[a].stored < m[a].last -> store(a) }
    :: d_step { alone && can_commit(a) -> advance_commit(a); attend_to_request() }
    :: d_step { alone -> become_follower(a, m[a].term); truncate(a, m[a].stored); attend_to_request() } /* a crash */
    :: d_step {
        can_reach(a, b) -> append(a, b);
#ifdef FOLLOWER_COMMITS_WHAT_IT_HAS
        k = min(k, m[a].last);
#else
        k = min(k, m[a].commit);
#endif
        commit_to(b, k);
        attend_to_request()
    }

    :: d_step { alone && can_announce(a) -> announced[m[a].term] = leader_has(a); announcer[m[a].term] = a }
    :: d_step { alone && can_commit_as_follower(a) -> k = both_have(a); commit_to(a, k); skip }

    :: d_step { once && request == UNSENT -> send_request(0) }
    :: d_step { request == UNSENT && can_reach(a, b) && m[b].term == m[a].term -> send_request(m[b].term) }
#ifdef ROUND_CONFIRMS_LATER_READS
    :: d_step { once && request != UNSENT -> must_see[1] = chosen_count }
#endif
    :: d_step {
        alone && request == SENT && knows_commit(a) && (bound_to == 0 || bound_to == m[a].term) ->
        take_request(a);
        attend_to_request()
    }
    :: d_step {
        request == TAKEN && taker == a && can_reach(a, b) ->
        become_follower(b, m[a].term);
        confirmed = confirmed | only(b);
        attend_to_request()
    }

    :: goal("a later leader confirms a read", request == TAKEN && m[taker].term == TERMS && must_see[0] > 0)
#if VOTERS <= 3
    :: goal("a follower commits before its leader", leads(0) && m[0].commit < chosen_count && led == only(1))
    :: goal("a bound read waits for a deposed leader", bound_to == 1 && leads(0) && chosen_in[1] > 1)
#endif
    od
}

init { atomic { found_cluster() } }
