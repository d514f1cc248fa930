/* paper_engine: runs the laboratory's members as models of the Raft paper (paper/server.h) on a simulated network. This
 * header is private to paper_engine.c (events), paper_clients.c (requests) and paper_edit.c (the user's edits). */
#ifndef TUI_LAB_STAGE_PAPER_ENGINE_H
#define TUI_LAB_STAGE_PAPER_ENGINE_H

#include "tui/lab/frame/state_inference.h"
#include "tui/lab/paper/state_machine.h"
#include "tui/lab/stage/stage_internal.h"

/* The delay between a user's action and the member's reaction, which makes the reaction a separate event. */
#define PAPER_REACTION_DELAY MILLISECOND

struct paper_member {
    struct paper_server server;
    struct paper_machine machine;
    enum lab_life life;
    int64_t frozen_at;
    int64_t forced_timeout_at;   /* when the command `timeout` takes effect; 0: it was not given */
    struct paper_message *inbox; /* messages that arrived while the member was frozen */
    size_t inbox_count;
};

/* A request of a client. */
struct paper_call {
    struct paper_command *command;
    const char *asked;
    size_t member;
    int64_t arrives; /* when the request reaches the member; 0: it has arrived */
    int64_t expires;
    uint64_t index; /* the log index at which the member appended the request; 0: none yet */
    bool is_local;  /* a serializable read */
    bool is_over, has_lost_reply;
    size_t checked; /* the number from safety_call, or SAFETY_UNCHECKED */
};

struct paper_cluster {
    struct paper_environment world;
    struct paper_member members[LAB_MEMBERS_MAX];
    size_t count;
    struct paper_config config; /* the newest committed configuration */
    uint64_t config_index;      /* the log index of `config`; 0: no change is committed */
    uint64_t events;
    uint32_t trace;
    struct paper_call *calls; /* all requests so far; stage.call_count is their number */
    size_t first_waiting;     /* the index of the oldest unfinished call */
    size_t requests;          /* the number of client writes so far, not counting retries */
    bool loses_reply;         /* the next reply to a client is dropped */
    struct lab_given given;   /* which variables the user has typed */
    bool has_lost_data;       /* a disk was damaged, so terms and votes must no longer be inferred */
    bool is_typed;            /* no event has run since the user typed a state */
    struct lab_flaw flaws[LAB_FLAWS_MAX];
    size_t flaw_count;
    struct {
        bool is_awaited;
        int64_t since;
        /* the term of the leader that got the `progress` command's put; 0: no put is pending */
        uint64_t term;
        size_t first_call;
    } progress;
};

static inline struct paper_server *server_of(const struct stage *stage, size_t member)
{
    return &stage->paper->members[member].server;
}

/* ---- paper_engine.c ---- */

/* Logs and applies the command at once on this server alone. This is used while Raft is switched off. */
void paper_apply_alone(struct paper_server *server, const struct paper_command *command);

/* ---- paper_clients.c ---- */

/* Returns the next time at which a call arrives or expires, and sets *number to that call. INT64_MAX: none waits. */
int64_t paper_next_call(const struct stage *stage, size_t *number);
void paper_run_call(struct stage *stage, size_t number);
/* The callback paper_environment.apply: applies an entry and answers its client. */
void paper_on_apply(void *context, int member, uint64_t index);
/* Drives the `progress` command after each event: sends a put to each new leader, and again after a failed
 * put. Reports a violation if none has succeeded by the deadline. */
void paper_pursue_progress(struct stage *stage);
/* Fails the unanswered calls to a member that is down, with "server stopped". */
void paper_end_calls(struct stage *stage, size_t member);

/* These implement struct stage_engine (engine.h). */
void paper_request(struct stage *stage, size_t member, const struct lab_request *request, size_t checked);
struct error *paper_add_learner(struct stage *stage, size_t leader);
struct error *paper_promote(struct stage *stage, size_t leader, size_t member);
struct error *paper_remove(struct stage *stage, size_t leader, size_t member);
struct error *paper_joint(struct stage *stage, size_t leader, unsigned voters);

#endif
