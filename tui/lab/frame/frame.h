/* frame: the visible state of the laboratory's cluster at one moment, as plain data without pointers.
 *
 * The simulated cluster (stage.h) or real processes (live.h) fill it in. Other modules draw it (draw.h), evaluate
 * conditions on it (condition.h) and explain its messages (narration.h). Members are S1 to S7 on the screen and 0 to 6
 * here. Indexes leave out the entries that enum lab_log hides. Times are nanoseconds of simulated time. */
#ifndef TUI_LAB_FRAME_FRAME_H
#define TUI_LAB_FRAME_FRAME_H

#include "tui/lab/frame/outcome.h"

enum {
    LAB_MEMBERS_MAX = 7,
    LAB_NOBODY = -1,
    LAB_ENTRIES_MAX = 48, /* visible entries of each log, beginning with lab_frame.first_entry */
    LAB_EARLIER_MAX = 32, /* terms that are remembered from before the visible entries */
    LAB_MESSAGES_MAX = 48,
    LAB_OLDER_MAX = 200, /* committed entries that are remembered beyond the logs */
    LAB_KEYS_MAX = 32,
    LAB_NOTES_MAX = 24,
    LAB_FLAWS_MAX = 12,
    LAB_BATCH_MAX = 16,    /* most entries per message in the paper's model */
    LAB_CALLS_MAX = 50,    /* recent client requests; the help of the conditions quotes this number */
    LAB_COMMANDS_MAX = 40, /* different commands that a tally can count */
    LAB_TEXT = 32,         /* length of a key, a value or an entry */
    LAB_ANSWER = 256,      /* length of a note, with room for any action and its answer */
};

enum lab_behaviour {
    LAB_ETCD,  /* the members run the server's code */
    LAB_PAPER, /* the members do what figure 2 of the Raft paper says */
};

/* The settings of the Raft paper's model, which the user can change during a run. */
struct lab_settings {
    int64_t timeout_min, timeout_max; /* the range of the election timeout */
    int64_t heartbeat;
    int64_t latency, jitter;   /* a message takes `latency`, and a random time below `jitter` more */
    bool has_no_op;            /* a new leader adds an empty entry (§8) */
    bool has_empty_heartbeats; /* missing entries follow the reply to a heartbeat, instead of going with it */
    bool
        backtracks_fast; /* a refusal says where the conflict begins, so that nextIndex skips a term (§5.3) */
    bool has_serials;    /* clients number their commands (§8) */
    bool steps_down_early; /* a leader steps down as soon as it has logged a configuration without itself */
    bool is_without_raft;  /* every member applies writes at once, and sends the others a copy */
};

enum lab_flaw_kind {
#define FLAW(name) LAB_FLAW_##name,
#include "tui/lab/frame/impossible_states.def"
#undef FLAW
};

/* A reason why a state cannot occur (state_analysis.h). */
struct lab_flaw {
    enum lab_flaw_kind kind;
    int member, other;
    uint64_t index, term; /* index 0: the flaw is not about a particular entry */
};

/* Whether the logs show etcd's bookkeeping entries. */
enum lab_log {
    LAB_LOG_FULL,  /* all entries: the initial members, their names, the cluster's version */
    LAB_LOG_PLAIN, /* no bookkeeping: entry 1 is the first that a leader adds */
    LAB_LOG_PAPER, /* as in the paper's figures: the initial configuration is entry 1, of term 1 */
};

/* Departures from the usual meaning of commands and conditions, which a saved run may rely on. */
enum lab_quirk {
    LAB_QUIRK_SOFT_TIMEOUTS,   /* a heartbeat can undo the command `timeout` */
    LAB_QUIRK_OUTSIDERS_FIRST, /* `follower` and `down` do not pass over members that are outside the cluster */
    LAB_QUIRK_SHORT_SIGHT, /* conditions see only the last three requests, and the beginning of a long entry */
    LAB_QUIRK_FIRST_FOLLOWER, /* `follower` is the first one, not any, in `alone` and as the second member of `cut` */
    LAB_QUIRK_LENIENT_RULES, /* homework that tolerates it passes with a rule off */
    LAB_QUIRKS,
};

/* The safety properties of figure 3 in the Raft paper, and linearizability. */
enum lab_property {
    LAB_ELECTION_SAFETY,
    LAB_APPEND_ONLY,
    LAB_LOG_MATCHING,
    LAB_COMPLETENESS,
    LAB_STATE_MACHINE,
    LAB_LINEARIZABILITY,
    LAB_PROGRESS, /* checked only by the command `progress`, and shown only if it fails */
    LAB_PROPERTIES,
    LAB_SAFETY_PROPERTIES = LAB_PROGRESS,
};

enum lab_doubt {
    LAB_NO_DOUBT,
#define DOUBT(name) LAB_DOUBT_##name,
#include "tui/lab/frame/doubts.def"
#undef DOUBT
};

/* What the check of a property has found. The property holds only if it is neither broken nor in doubt. */
struct lab_violation {
    bool is_broken;
    enum lab_doubt doubt; /* why the property cannot be judged; LAB_NO_DOUBT if it is broken */
    int member, other;
    uint64_t term, index;
    char key[LAB_TEXT];
};

enum lab_call_state {
    LAB_CALL_WAITS,
    LAB_CALL_OK,
    LAB_CALL_VALUE, /* a get has read `value` */
    LAB_CALL_NO_KEY,
    LAB_CALL_TIMEOUT,
    LAB_CALL_STOPPED, /* the member went down */
    LAB_CALL_FAILED,
    LAB_CALL_NO_LEADER,
};

/* Checksums of a complete key and value. They distinguish texts that are truncated to the same beginning. */
struct lab_checksums {
    uint32_t key, value;
};

/* A request of a client. */
struct lab_call {
    int member;
    enum lab_call_state state;
    char asked[2 * LAB_TEXT], value[LAB_TEXT];
    struct lab_checksums checksums; /* set only for a put */
};

enum lab_life {
    LAB_UP,
    LAB_FROZEN, /* paused: messages to it wait */
    LAB_DOWN,
    LAB_REMOVED, /* permanently removed from the cluster */
};

struct lab_entry {
    uint64_t term;                  /* 0: the member does not have this entry */
    char text[LAB_TEXT];            /* a short form of the content, such as "x=1" */
    bool is_committed;              /* committed as §5.3 defines it, though no member may know yet */
    bool is_known_committed;        /* some member's commit index has reached it */
    struct lab_checksums checksums; /* set only for a put */
};

struct lab_key {
    char key[LAB_TEXT], value[LAB_TEXT];
    struct lab_checksums checksums;
};

struct lab_member {
    enum lab_life life;
    bool is_fenced; /* stopped for good, because its data contradicts what its peers know */
    /* The role in the newest applied configuration. With neither set, the member is not part of the cluster. */
    bool is_learner, is_voter;
    bool is_outside;    /* a running peer has applied this member's removal */
    bool is_leaving;    /* a request to remove the member is pending */
    bool is_prompted;   /* the member has not yet acted on a request or on the command `timeout` */
    bool is_timing_out; /* the member has not yet acted on the command `timeout` */
    enum raft_role role;
    uint64_t term;
    int vote, leader;                      /* votedFor and the known leader, or LAB_NOBODY */
    int transfer_to;                       /* the target of a leadership transfer, or LAB_NOBODY */
    int64_t waits, has_waited;             /* length and elapsed part of the election or heartbeat timer */
    enum raft_vote votes[LAB_MEMBERS_MAX]; /* the answers that a candidate has received */
    /* who the voters are in the member's own configuration, which may be out of date */
    bool voters[LAB_MEMBERS_MAX];
    unsigned quorums[2]; /* bit sets: [0] voters, [1] old voters of a joint change; 0: unknown or none */
    uint64_t first, last, last_term, commit, applied;
    uint64_t stored_term; /* etcd only: the term on the disk of a member that is down */
    int stored_vote;      /* etcd only: the vote on that disk */
    uint64_t stored;      /* index of the last entry on the member's disk */
    struct {
        uint64_t match, next;
    } progress[LAB_MEMBERS_MAX]; /* a leader's view of the other members */
    struct lab_entry entries[LAB_ENTRIES_MAX];
    struct {
        uint64_t first, term;
    } earlier[LAB_EARLIER_MAX]; /* where the terms before `entries` begin, newest first; term 0: not known */
    struct lab_key keys[LAB_KEYS_MAX]; /* the first keys of the member's key space */
    size_t key_count;                  /* the number of all keys, which may exceed LAB_KEYS_MAX */
};

struct lab_message {
    uint64_t number;
    int from, to;
    enum raft_message_type type;
    bool reject;
    enum lab_behaviour behaviour;
    bool is_routine; /* a heartbeat or reply that tells its receiver nothing new */
    uint64_t term, log_term, index, commit;
    size_t entries;                         /* number of entries after `index` */
    char text[LAB_TEXT];                    /* the content of the last entry */
    uint64_t terms[LAB_BATCH_MAX];          /* the terms of the first entries */
    uint64_t conflict_index, conflict_term; /* of a refusal with fast backtracking; else 0 */
    int64_t sent_at, arrives;
    int row; /* the screen row, constant during the flight */
    struct lab_outcome outcome;
    uint64_t receiver_term; /* the receiver's term now; it may rise before the arrival */
};

enum lab_note_kind {
#define NOTE(name) LAB_NOTE_##name,
#include "tui/lab/frame/notes.def"
#undef NOTE
    LAB_NOTE_BROKEN, /* `property` is violated */
    LAB_NOTE_MISTAKE, /* without `rule`, the member first differs from a correct one, whose variable would be `text` */
};

struct lab_note {
    int64_t at;
    int64_t delay; /* for LAB_NOTE_ACTION: how long the action takes to reach the member, or 0 */
    uint64_t event;
    enum lab_note_kind kind;
    int member, peer;
    uint64_t term, index;
    enum raft_message_type type;
    enum lab_property property;
    enum lab_rule rule;
    enum lab_verdict verdict; /* for LAB_NOTE_NO_VOTE: the reason */
    int other;                /* the member that the reason names */
    struct lab_call call;     /* for LAB_NOTE_ANSWER: the request, if it is known */
    char text[LAB_ANSWER];
};

/* Counts the user's actions by command, since `begin` or else since the start. */
struct lab_tally {
    bool has_begun;
    int64_t since;
    size_t kinds;
    struct {
        char command[LAB_TEXT];
        unsigned count;
    } used[LAB_COMMANDS_MAX];
};

struct lab_frame {
    bool is_live; /* real processes, whose timers, messages and progress are unknown */
    int64_t now;
    uint64_t event, seed;
    size_t members;
    struct lab_member member[LAB_MEMBERS_MAX];
    bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX]; /* cut[from][to]: the link loses all messages */
    bool has_slow_link, has_fast_link;          /* `slow` has set a delay above or below the default */
    bool pre_vote, check_quorum;
    bool holds_timers;       /* elections begin only on command */
    unsigned quirks;         /* a bit for each enum lab_quirk */
    bool one_by_one;         /* each message carries only one entry */
    uint64_t snapshot_count; /* entries between snapshots; 0: etcd's default */
    bool is_joint;
    enum lab_behaviour behaviour;
    struct lab_settings settings;
    /* a bit for each rule of figure 2 (enum lab_step) that was applied when a member last acted */
    unsigned fired;
    int fired_by;                         /* the member that applied the rules in `fired` */
    struct lab_flaw flaws[LAB_FLAWS_MAX]; /* why Raft cannot reach the state that the user typed */
    size_t flaw_count;
    bool is_typed;      /* the user has typed this state, and nothing has happened since */
    bool was_corrupted; /* a rule was off, or a disk or a matchIndex was corrupted */
    enum lab_log log;
    unsigned rules_off; /* a bit for each enum lab_rule */
    bool is_checked;    /* the safety properties are checked in this run */
    struct lab_violation violations[LAB_PROPERTIES];
    struct lab_call calls[LAB_CALLS_MAX]; /* client requests, newest first */
    size_t call_count;
    struct lab_tally tally;
    uint64_t first_entry;                  /* index of entries[0] for every member */
    uint64_t committed;                    /* the last entry that is committed by §5.3 */
    uint64_t known_committed;              /* the highest commit index that any member has had */
    struct lab_entry older[LAB_OLDER_MAX]; /* committed entries before first_entry, or in a snapshot */
    size_t older_count;
    struct lab_message messages[LAB_MESSAGES_MAX]; /* the messages in flight, sorted by arrival */
    size_t message_count;                          /* number of all messages in flight */
    struct lab_note notes[LAB_NOTES_MAX];          /* recent events, newest first */
    size_t note_count;
    uint64_t notes_in_all;
    struct lab_note last_event;
    struct lab_note mistake; /* the step that `find` has marked, once it has happened; or LAB_NOTE_NONE */
    /* the latest answer to a client within the last LAB_NOTES_MAX changes; or LAB_NOTE_NONE */
    struct lab_note last_answer;
    uint64_t trace; /* digest of all events */
};

/* Whether the note echoes a command of the user, instead of reporting what a member has done. */
static inline bool lab_is_command(const struct lab_note *note)
{
    return note->kind == LAB_NOTE_ACTION || note->kind == LAB_NOTE_SETTING;
}

/* Tests one bit in a set of members, rules or steps. */
static inline bool lab_has(unsigned set, int member)
{
    return (set >> member & 1) != 0;
}

static inline unsigned lab_count(unsigned set)
{
    return (unsigned)__builtin_popcount(set);
}

/* Whether `set` is a majority of quorums[0], and during a joint change also of quorums[1]. */
static inline bool lab_is_majority(const unsigned quorums[2], unsigned set)
{
    return 2 * lab_count(set & quorums[0]) > lab_count(quorums[0]) &&
           (quorums[1] == 0 || 2 * lab_count(set & quorums[1]) > lab_count(quorums[1]));
}

/* The number of messages in flight that the frame contains. */
static inline size_t lab_messages_shown(const struct lab_frame *frame)
{
    return frame->message_count < LAB_MESSAGES_MAX ? frame->message_count : LAB_MESSAGES_MAX;
}

/* How long the member still waits before it starts an election; negative: no timer runs. */
static inline int64_t lab_time_left(const struct lab_frame *frame, const struct lab_member *member)
{
    bool runs =
        !frame->holds_timers && !member->is_learner && member->role != RAFT_LEADER && member->waits > 0;
    return runs ? member->waits - member->has_waited : INT32_MIN;
}

/* Whether the candidate counts this member's vote. For real processes, the candidate's own configuration is
 * unknown, so the cluster's is used. */
static inline bool lab_counts_vote(const struct lab_frame *frame, const struct lab_member *candidate,
                                   size_t voter)
{
    return frame->is_live ? frame->member[voter].is_voter : candidate->voters[voter];
}

static inline size_t lab_voter_count(const struct lab_frame *frame)
{
    size_t count = 0;
    for (size_t i = 0; i < frame->members; i++) count += frame->member[i].is_voter;
    return count;
}

static inline bool lab_is_cut_both_ways(const struct lab_frame *frame, size_t a, size_t b)
{
    return frame->cut[a][b] && frame->cut[b][a];
}

/* Whether the member can neither send to any other, nor hear any. */
static inline bool lab_is_alone(const struct lab_frame *frame, size_t member)
{
    for (size_t i = 0; i < frame->members; i++)
        if (i != member && !lab_is_cut_both_ways(frame, member, i)) return false;
    return true;
}

/* Whether messages pass in both directions. */
static inline bool lab_are_linked(const struct lab_frame *frame, size_t a, size_t b)
{
    return a == b || (!frame->cut[a][b] && !frame->cut[b][a]);
}

static inline bool lab_is_safe(const struct lab_frame *frame)
{
    for (size_t i = 0; i < LAB_PROPERTIES; i++)
        if (frame->violations[i].is_broken) return false;
    return true;
}

#endif
