/* stage: the laboratory's simulated cluster: its members (engine.h), network and clients, and a list of notes about
 * what has happened. The caller runs it event by event, and applies the user's actions, such as a crash, in between.
 *
 * An action returns an error if it makes no sense, so no input of a user can fail an assertion. The server's own
 * assertions can still fail; a session survives that (guard.h).
 *
 * The same seed and the same actions after the same events give the same run. A process has one stage at a time, which
 * lives in a region of memory (region.h). Enter that region for the actions. */
#ifndef TUI_LAB_STAGE_STAGE_H
#define TUI_LAB_STAGE_STAGE_H

#include "base/error.h"
#include "tui/lab/frame/arguments.h"

struct stage;
struct sim_cluster;
struct sim_event;
struct typed_state;

/* A cluster that another program controls (tests/sim/sim_lab.c). It can be observed but not changed. It lives
 * as long as the process. */
struct stage_external_run {
    uint64_t seed;
    /* Starts the run and returns its cluster. The run then reports its events through stage_on_event and
     * stage_note_text. */
    struct sim_cluster *(*begin)(void *context, struct stage *stage);
    /* Runs to the next event. Returns false at the end of the run. */
    bool (*step)(void *context);
    void *context;
};

enum { STAGE_OUTCOMES = 1 << 16 };

/* The outcome of each message of a timeline, by message number. The table lies outside the stage and survives a rewind,
 * so a message in flight can be explained from a run that has seen it arrive. Zero-initialised is empty. */
struct stage_outcomes {
    uint64_t timeline; /* increment this when the timeline changes, to invalidate all items */
    struct {
        uint64_t timeline, number;
        struct lab_outcome outcome;
    } items[STAGE_OUTCOMES];
};

struct stage_options {
    uint64_t seed;
    size_t members;
    bool pre_vote, check_quorum; /* etcd's default is true for both */
    uint64_t snapshot_count;     /* entries between snapshots; 0: etcd's default */
    bool one_by_one;             /* each message contains only one entry */
    bool holds_timers;           /* elections begin only by stage_time_out */
    unsigned quirks;             /* a bit for each enum lab_quirk */
    enum lab_behaviour behaviour;
    enum lab_log log;
    const struct stage_external_run *external; /* if not NULL, the options above are ignored */
    struct stage_outcomes *outcomes;           /* where to record the outcomes of messages; may be NULL */
    /* Called before each event, to repeat the actions of a recorded session. */
    void (*before_event)(void *context);
    void *context;
};

/* Creates a cluster whose members are up and have received nothing. It replaces the previous stage in the region. */
struct error *stage_new(const struct stage_options *options, struct stage **stage)
    __attribute__((warn_unused_result));
/* Points the hooks at this stage. Call it after loading the region, and with NULL when the stage is discarded. */
void stage_use(struct stage *stage);

/* ---- advancing time ---- */

uint64_t stage_event(const struct stage *stage);
/* Runs the next event, if there is one by `until`. Time advances only by events, so an event's number identifies the
 * state of a run. *is_new (may be NULL) is set if something visible has changed. */
bool stage_next(struct stage *stage, int64_t until, bool *is_new);
/* Runs to the next event that changes something visible. Returns false if there are no more events. */
bool stage_step(struct stage *stage);
/* Runs to the next highlight: a change or a message other than a heartbeat, with its immediate consequences. */
bool stage_step_highlight(struct stage *stage);
/* Runs the remaining events of the current highlight, if any. */
void stage_finish_highlight(struct stage *stage);
/* Runs to the arrival of the next message. */
bool stage_step_message(struct stage *stage);
/* Runs to the next change of a role, a term or a commit index. */
bool stage_step_change(struct stage *stage);
/* Whether no message is in flight. */
bool stage_is_quiet(const struct stage *stage);
int64_t stage_now(const struct stage *stage);
void stage_observe(const struct stage *stage, struct lab_frame *frame);
/* Returns a note by its number from 0, even if it is too old for a frame. LAB_NOTE_NONE: it was discarded. */
struct lab_note stage_note_at(const struct stage *stage, uint64_t number);
/* Returns the event to rewind to in order to undo `count` calls of stage_step, or of stage_step_highlight if
 * `by_highlights` is set. Returns 0 at the start of the run. */
uint64_t stage_stop_before(const struct stage *stage, size_t count, bool by_highlights);

/* A summary of a member's raft state, much cheaper to read than a frame. Unlike a frame's, its log indexes
 * count the initial entries that the display hides (enum lab_log). */
struct stage_member {
    bool is_up, is_joint;
    enum raft_role role;
    int vote, leader;
    unsigned quorums[2]; /* as in struct lab_member */
    uint64_t term, first, last, last_term, stored, commit, applied;
};
const struct stage_member *stage_member(const struct stage *stage, size_t member);
/* Whether no safety property has been violated. */
bool stage_is_safe(const struct stage *stage);

/* ---- the user's actions on members, links and messages ---- */

#define STAGE_ACTION __attribute__((warn_unused_result))

STAGE_ACTION struct error *stage_crash(struct stage *stage, size_t member);
/* Starts a member that is down, or resumes a frozen member. */
STAGE_ACTION struct error *stage_restart(struct stage *stage, size_t member);
/* Starts the member again with an empty disk. */
STAGE_ACTION struct error *stage_wipe(struct stage *stage, size_t member);
STAGE_ACTION struct error *stage_freeze(struct stage *stage, size_t member);
/* Makes the member start an election at its next tick. */
STAGE_ACTION struct error *stage_time_out(struct stage *stage, size_t member);
/* Cuts the links that the groups select, or restores them if `cut` is false. */
void stage_cut(struct stage *stage, struct lab_groups groups, bool cut);
void stage_heal(struct stage *stage);
/* Sets the delay of the links that `groups` selects. The usual random jitter is added, unless `is_exact` is
 * set. */
void stage_slow(struct stage *stage, struct lab_groups groups, int64_t delay, bool is_exact);
STAGE_ACTION struct error *stage_drop(struct stage *stage, uint64_t message);
void stage_drop_all(struct stage *stage);
STAGE_ACTION struct error *stage_duplicate(struct stage *stage, uint64_t message);
STAGE_ACTION struct error *stage_delay(struct stage *stage, uint64_t message, int64_t time);
/* Switches the safeguard `name`, which is "pre-vote" or "check-quorum". This needs the etcd engine. It affects members
 * that start later, or all members before the first event. */
void stage_set_safeguard(struct stage *stage, const char *name, bool on);
/* Switches a rule of Raft on or off for all members at once. */
void stage_set_rule(struct stage *stage, enum lab_rule rule, bool on);

/* ---- client requests; each answer is recorded as a note ---- */

/* Sends a put or a get. A put without a value writes the next number of a counter. */
STAGE_ACTION struct error *stage_request(struct stage *stage, size_t member, struct lab_request request);
/* Transfers the leadership. This needs the etcd engine. */
STAGE_ACTION struct error *stage_transfer(struct stage *stage, size_t to);
/* Asks the leader to add a learner, which is started at once. */
STAGE_ACTION struct error *stage_add_learner(struct stage *stage);
STAGE_ACTION struct error *stage_promote(struct stage *stage, size_t member);
STAGE_ACTION struct error *stage_remove(struct stage *stage, size_t member);
/* Asks the leader to make the members in this bit set the voters, in one joint change. */
STAGE_ACTION struct error *stage_joint(struct stage *stage, unsigned voters);
/* Compacts the key space; revision 0 is the current one. This needs the etcd engine. */
STAGE_ACTION struct error *stage_compact(struct stage *stage, int64_t revision);

/* Marks the start of homework: actions and time are counted from here. A second call fails. */
STAGE_ACTION struct error *stage_begin(struct stage *stage);
uint64_t stage_note_count(const struct stage *stage);
/* Adds a note for a completed action, and counts the action. `notes_before` is stage_note_count from before the
 * action. The note is inserted there, ahead of the notes about the action's effects. */
void stage_note_action(struct stage *stage, const char *text, uint64_t notes_before);

/* Adds a note that the member has just made a mistake because `rule` is off. `variables` lists the values
 * that a correct member would have, or is "". */
void stage_note_mistake(struct stage *stage, size_t member, enum lab_rule rule, const char *variables);

/* ---- actions that need the paper engine ---- */

/* Overwrites a member's state, even with one that Raft cannot reach. Before the first event, the terms and votes that
 * were never typed are chosen to fit the logs. */
STAGE_ACTION struct error *stage_set_state(struct stage *stage, const struct typed_state *typed);

/* Replaces the entries that the member has applied by a snapshot. */
STAGE_ACTION struct error *stage_snapshot(struct stage *stage, size_t member);
/* Lets the election timers run, and starts a client that sends a put. If no put succeeds in time, the
 * property LAB_PROGRESS is violated. */
STAGE_ACTION struct error *stage_ask_for_progress(struct stage *stage);
bool stage_awaits_progress(const struct stage *stage);

enum stage_variable { STAGE_NEXT_INDEX, STAGE_MATCH_INDEX, STAGE_TERM, STAGE_VOTE, STAGE_LOG };
STAGE_ACTION struct error *stage_corrupt_progress(struct stage *stage, size_t leader, size_t follower,
                                                  enum stage_variable variable, uint64_t index);
/* Makes the member lose its term, its vote or its last entries. A running member restarts. */
STAGE_ACTION struct error *stage_corrupt_disk(struct stage *stage, size_t member,
                                              enum stage_variable variable, uint64_t entries);

struct lab_settings stage_settings(const struct stage *stage);
STAGE_ACTION struct error *stage_set_settings(struct stage *stage, const struct lab_settings *settings);
/* Stops or releases the election timers, and resets them all. */
void stage_hold_timers(struct stage *stage, bool holds);

STAGE_ACTION struct error *stage_increment(struct stage *stage, size_t member, const char *key);
/* Makes the client of the last write stop waiting and send that write again. */
STAGE_ACTION struct error *stage_retry(struct stage *stage, size_t member);
/* Drops the next reply to a client. */
void stage_drop_reply(struct stage *stage);

/* ---- callbacks for an external run ---- */

void stage_on_event(void *stage, const struct sim_event *event);
void stage_note_text(struct stage *stage, const char *text); /* Adds a note with this text. */

#endif
