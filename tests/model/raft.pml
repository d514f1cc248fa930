/* The Raft of the paper, as steps from which each model makes its own loop. test_models.py sets the bounds: VOTERS,
 * the highest term (TERMS), the last index at which a client's write is appended (ENTRIES), and perhaps who may
 * campaign (CANDIDATES, a bit for each member).
 *
 * There is a process for each pair of members: `a` acts, alone or on `b`. It has no state of its own. A request and its
 * answer are one step, and a message that is lost is a step that is not taken. A leader may count an acknowledgement
 * any time later. A model keeps a message in a variable if its delay is what the code has to cope with.
 *
 * At first member 0 leads in term 1, and all have its entry 0. Terms and votes are durable at once. So are entries,
 * unless the model defines SLOW_DISK.
 */
#define alone (a == b)
#define once (a + b == 0) /* for a step that is no member's */

#ifndef CANDIDATES
#define CANDIDATES EVERYBODY
#endif
#ifndef ROOM
#define ROOM ENTRIES /* in the arrays */
#endif

/* Sets of members. */
#define only(x) (1 << (x))
#define has(set, x) ((set) >> (x) & 1)
#define EVERYBODY (only(VOTERS) - 1)
#define is_majority(set) (2 * (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3) + has(set, 4)) > VOTERS)

#define min(x, y) ((x) < (y) -> (x) : (y))
#define max(x, y) ((x) > (y) -> (x) : (y))

/* A state that the search must reach, or a model that can do nothing would pass. Spin does not report what it has missed
 * inside a d_step. */
#define goal(name, condition) atomic { once && (condition) -> printf(name) }

/* An entry is its term, plus MARKED if it is the one that the model is about. */
#define MARKED 16
#define term_of(entry) ((entry) % MARKED)

#define FOLLOWER 0
#define CANDIDATE 1
#define LEADER 2

typedef Member {
    byte term = 1;
    bit has_voted = 1;
    byte role;
    byte log[ROOM + 1];
    byte last, stored;  /* indexes: in memory, and on the disk */
    byte votes;         /* of a candidate */
    byte commit;        /* of a leader, and 0 until it has committed an entry of its term */
    byte match[VOTERS]  /* of a leader */
}
Member m[VOTERS];

/* What no member knows: the entries that anyone has committed, in which terms, and the terms that have had a leader. */
byte chosen[ROOM + 1], chosen_in[ROOM + 1], chosen_count;
short led = only(1);

hidden byte i, j, k, set;

#define leads(x) (m[x].role == LEADER)
#define term_at(x, index) term_of(m[x].log[index])
#define position(term, index) ((term) * 16 + (index))
#define end(x) position(term_at(x, m[x].last), m[x].last)
#define holds(x, index) (m[x].log[index] == chosen[index])
#define knows_commit(x) (leads(x) && term_at(x, m[x].commit) == m[x].term)

inline found_cluster() {
    for (i : 0 .. VOTERS - 1) { m[i].log[0] = 1 }
    m[0].role = LEADER;
    for (i : 0 .. VOTERS * VOTERS - 1) { run pair(i / VOTERS, i % VOTERS) }
    i = 0
}

/* ---- what must hold ---- */

inline check_leaders_have_all() {
    for (i : 0 .. VOTERS - 1) {
        for (j : 1 .. chosen_count) { assert(!leads(i) || m[i].term < chosen_in[j] || holds(i, j)) }
    }
    skip
}

/* Member x takes its log up to this index as committed. */
inline commit_to(x, index) {
    for (j : 1 .. index) {
        if
        :: j <= chosen_count -> assert(holds(x, j))
        :: else -> chosen_count = j; chosen[j] = m[x].log[j]; chosen_in[j] = m[x].term
        fi
    }
    check_leaders_have_all()
}

/* ---- the log ---- */

inline truncate(x, index) {
    for (i : index + 1 .. ROOM) { m[x].log[i] = 0 }
    m[x].last = index;
    m[x].stored = min(m[x].stored, index)
}

/* The disk of x catches up, and x acknowledges that. */
inline store(x) {
    m[x].stored = m[x].last;
    for (i : 0 .. VOTERS - 1) {
        if
        :: leads(i) && m[i].term == m[x].term && term_at(x, m[x].last) == m[x].term ->
            m[i].match[x] = max(m[i].match[x], m[x].last)
        :: else
        fi
    }
    skip
}

inline add(x, entry) {
    m[x].last++;
    m[x].log[m[x].last] = entry;
#ifndef SLOW_DISK
    store(x)
#endif
}

#define can_propose(x) (leads(x) && m[x].last < ENTRIES)

/* ---- roles ---- */

/* With its own term, this is also what a restart or a timeout does to a leader or a candidate. */
inline become_follower(x, new_term) {
    m[x].has_voted = m[x].has_voted && m[x].term == new_term;
    m[x].term = new_term;
    m[x].role = FOLLOWER;
    m[x].votes = 0;
    m[x].commit = 0;
    for (i : 0 .. VOTERS - 1) { m[x].match[i] = 0 }
    skip
}

#define can_campaign(x) (has(CANDIDATES, x) && !leads(x) && m[x].term < TERMS && m[x].stored == m[x].last)
inline campaign(x) {
    k = m[x].term + 1;
    become_follower(x, k);
    m[x].role = CANDIDATE;
    m[x].has_voted = 1;
    m[x].votes = only(x)
}

#define can_vote(x, candidate) (m[candidate].role == CANDIDATE && end(x) <= end(candidate) && \
    (m[x].term < m[candidate].term || m[x].term == m[candidate].term && !m[x].has_voted))
inline vote(x, candidate) {
    become_follower(x, m[candidate].term);
    m[x].has_voted = 1;
    store(x);
    m[candidate].votes = m[candidate].votes | only(x);
    if
    :: is_majority(m[candidate].votes) ->
        assert(!has(led, m[candidate].term));
        led = led | only(m[candidate].term);
        m[candidate].role = LEADER;
        m[candidate].votes = 0;
        check_leaders_have_all();
        if
        :: m[candidate].last < ROOM -> add(candidate, m[candidate].term)
        :: else
        fi
    :: else
    fi
}

/* ---- replication ---- */

#define can_reach(leader, x) (leads(leader) && leader != x && m[x].term <= m[leader].term)

#define can_append(leader, x) (can_reach(leader, x) && (end(x) != end(leader) || m[x].term < m[leader].term))

/* Gives x the first entry that it lacks. What x has acknowledged is never sent again. */
inline append(leader, x) {
    become_follower(x, m[leader].term);
    k = 1;
    do
    :: k <= m[leader].last && m[x].log[k] == m[leader].log[k] -> k++
    :: else -> break
    od;
    if
    :: k <= m[leader].last && k > m[leader].match[x] -> truncate(x, k - 1); add(x, m[leader].log[k])
    :: else
    fi
}

/* Commits the next entry of the leader's term, if a majority has it. */
#define can_commit(leader) (leads(leader) && m[leader].commit < m[leader].last)
inline advance_commit(leader) {
    k = m[leader].commit + 1;
    do
    :: k < m[leader].last && term_at(leader, k) != m[leader].term -> k++
    :: else -> break
    od;
    set = 0;
    for (i : 0 .. VOTERS - 1) { set = set | (m[leader].match[i] >= k) << i }
    if
    :: is_majority(set) -> m[leader].commit = k; commit_to(leader, k)
    :: else
    fi
}
