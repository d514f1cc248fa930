/* stage_internal: the state of the simulated cluster (stage.h), shared by the files of this folder. */
#ifndef TUI_LAB_STAGE_STAGE_INTERNAL_H
#define TUI_LAB_STAGE_STAGE_INTERNAL_H

#include "base/arena.h"
#include "base/duration.h"
#include "sim/sim_cluster.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/frame/notes.h"
#include "tui/lab/stage/engine.h"
#include "tui/lab/stage/hooks.h"
#include "tui/lab/stage/joint.h"
#include "tui/lab/stage/safety.h"
#include "tui/lab/stage/stage.h"
#include "tui/lab/words/words.h"

#include <sys/queue.h>

enum { STAGE_FLIGHTS_MAX = 512, STAGE_ROWS_MAX = 32 };

/* The set of events at which stepping stops. It is a bitmap, to keep checkpoints small. */
struct stage_stops {
    uint8_t *bits;
    size_t size, count;
    uint64_t last;
};

/* A message in flight. It is tracked so that it stays in the same row of the screen until it arrives. */
struct stage_flight {
    uint64_t number;
    size_t left, right; /* the sender and the receiver, the lower number first */
    int row;
    bool is_routine;
};

/* A client that waits for an answer. */
struct stage_call;

/* The rules of figure 2 that a member has followed in one event. */
struct stage_steps {
    int member;
    unsigned steps;
};

struct stage {
    const struct stage_engine *engine;
    struct sim_cluster *cluster; /* NULL with the paper engine */
    struct paper_cluster *paper; /* NULL with the etcd engine */
    struct sim_network *network;
    int64_t latency, jitter; /* the delay and jitter of links that `slow` has not changed */
    /* [from][to]: `slow` has given the link a delay without jitter */
    bool has_exact_delay[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX];
    struct stage_steps firing; /* the rules applied in the current event */
    struct stage_steps fired;  /* the rules that the screen shows as applied */
    struct stage_options options;
    struct node_limits limits; /* the nodes' limits, kept for members that are added later */
    struct hooks hooks;
    struct joint_history joints;
    struct safety *safety;     /* the checker; NULL for an external run */
    unsigned noted_violations; /* a bit for each property whose violation has a note */
    struct lab_tally tally;
    /* how long the current action takes to reach its member; goes into the action's note */
    int64_t action_delay;
    LIST_HEAD(, stage_call) calls;              /* unanswered requests to etcd, newest first */
    struct lab_call shown_calls[LAB_CALLS_MAX]; /* call n is at n % LAB_CALLS_MAX */
    size_t call_count;
    /* a rule was off or data was lost, so one index may be committed with two different entries */
    bool may_commit_twice;
    bool is_fenced[LAB_MEMBERS_MAX];
    bool is_asked[LAB_MEMBERS_MAX]; /* the member has not run since it received a request */
    unsigned numbers;   /* the last number put into x; a put without a value writes the next number */
    bool wants_to_join; /* a member was added and waits for its start */
    struct stage_member known[LAB_MEMBERS_MAX]; /* the state after the last event, to detect changes */
    struct lab_member disks[LAB_MEMBERS_MAX];   /* what members that are down have stored */
    uint64_t disk_first_index[LAB_MEMBERS_MAX]; /* the log index of disks[i].entries[0] */
    uint64_t committed;
    struct lab_entry committed_entries[LAB_OLDER_MAX]; /* entry n is at n % LAB_OLDER_MAX */
    struct stage_flight flights[STAGE_FLIGHTS_MAX];
    size_t flight_count;
    uint64_t newest_flight;
    struct lab_notes notes;
    /* Replies to clients in the current event. They are held here so that they follow their cause in `notes`. */
    struct lab_notes answers;
    struct lab_note last_event, mistake;
    bool has_delivered;
    struct lab_outcome outcome; /* what became of the message that was just delivered or dropped */
    bool is_notable;            /* the current event is worth stopping at (see stage_step_highlight) */
    bool has_arrival;           /* the current event delivers a message that is not routine */
    struct stage_stops stops, highlights;
    int64_t highlight_ends; /* events up to this time belong to the last highlight */
};

struct lab_note *stage_note(struct stage *stage, enum lab_note_kind kind, size_t member);
/* Fails unless the member runs. `if_down` is the error text for a member that could be restarted. */
STAGE_ACTION struct error *stage_check_up(const struct stage *stage, size_t member, enum lab_text if_down);
bool stage_is_in_flight(const struct stage *stage, uint64_t number);
/* Returns the tracking record of the message with this number, or NULL if it is not in flight. */
const struct stage_flight *stage_flight(const struct stage *stage, uint64_t number);
/* Called after each event: records changes in the notes. Returns whether something visible has changed. */
bool stage_detect_changes(struct stage *stage);
/* Makes the current state the baseline for detecting changes: runs the safety checks on it, but adds no
 * notes. Call safety_restart first. */
void stage_reset_baseline(struct stage *stage, bool is_all_typed);
void stage_note_arrival(struct stage *stage, enum lab_note_kind kind, int from, int to,
                        enum raft_message_type type);
/* Adds a note if the message was a vote request and stage->outcome says that it was refused. */
void stage_note_refusal(struct stage *stage, int from, int to, enum raft_message_type type, uint64_t term);
void stage_note_steps(struct stage *stage, int member, unsigned steps);
/* Returns the number of etcd's initial log entries that the display hides (enum lab_log). */
uint64_t stage_hidden_entries(const struct stage *stage);

/* Finds the running leader with the highest term; fails if there is none. */
STAGE_ACTION struct error *stage_find_leader(const struct stage *stage, size_t *leader);
void stage_show_call(struct stage *stage, size_t number, size_t member, const char *asked);
/* Records the reply to a client. `answer` is the value that was read, or an English text. It is never translated,
 * because conditions match it. */
void stage_show_answer(struct stage *stage, size_t number, size_t member, const char *asked,
                       enum lab_call_state state, const char *answer);

#endif
