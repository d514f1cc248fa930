/* server: one server as figure 2 of the Raft paper describes it, with the membership changes of §6 and the
 * snapshots of figure 13. The mistakes that it makes without a rule are listed in frame/rules.def.
 *
 * It is a model for teaching, and no part of etcd. It has no disk: what the figure calls persistent survives
 * paper_server_start. Its variables may be set to anything between calls, so that a class can begin with any state.
 * Servers are numbered from 0, and sets of them are bits. Nothing is freed: it lives in the stage's memory. */
#ifndef TUI_LAB_PAPER_SERVER_H
#define TUI_LAB_PAPER_SERVER_H

#include "base/rng.h"
#include "tui/lab/frame/frame.h"

struct paper_config {
    unsigned quorums[2]; /* bit sets: [0] the voters; [1] the old voters during a joint change, otherwise 0 */
    unsigned learners;
};

enum paper_operation { PAPER_NOTHING, PAPER_PUT, PAPER_GET, PAPER_INCREMENT, PAPER_CONFIGURE };

/* The content of a log entry. All servers' copies of the entry point to the same command. */
struct paper_command {
    enum paper_operation operation;
    const char *key, *value;
    struct paper_config config;
    size_t call;       /* the number of the client call that sent the command, from 1; 0: none */
    uint64_t typed_at; /* the log index at which the user typed the entry in; 0: not typed in */
    size_t request;    /* a number that a write shares with its retries, from 1; 0: none */
    bool has_serial;   /* servers may use `request` to detect a retry */
    char text[LAB_TEXT];
    struct lab_checksums checksums;
};

struct paper_entry {
    uint64_t term;
    const struct paper_command *command;
};

/* A snapshot of the state after `index`. The model stores it as a linked list of the entries up to that
 * index. */
struct paper_snapshot {
    uint64_t index;
    struct paper_entry entry;
    const struct paper_snapshot *earlier; /* the snapshot at index - 1; NULL at index 1 */
};

/* An RPC request or reply. A reply repeats the request's `index` and `count`, because the paper assumes that the
 * caller knows which request is being answered. */
struct paper_message {
    enum raft_message_type type; /* RAFT_VOTE, RAFT_APP, their replies, or RAFT_SNAP */
    int from, to;
    uint64_t term;
    uint64_t index, log_term; /* prevLogIndex and prevLogTerm, or lastLogIndex and lastLogTerm */
    uint64_t leader_commit;
    size_t count;
    struct paper_entry entries[LAB_BATCH_MAX];
    const struct paper_snapshot *snapshot;
    bool success; /* the paper's `success` or `voteGranted` */
    uint64_t request_term;
    /* With fast backtracking, a refusal has the term of the follower's entry at prevLogIndex, and the first index of
     * that term. If the log is too short, it has the term 0 and the index after the end. Otherwise both are 0. */
    uint64_t conflict_term, conflict_index;
};

/* What the servers of a cluster share. */
struct paper_environment {
    int64_t now;
    struct rng rng;
    struct lab_settings settings;
    unsigned rules_off;      /* a bit for each enum lab_rule */
    size_t batch;            /* the most entries in a message */
    uint64_t snapshot_count; /* entries between automatic snapshots; 0: there are none */
    struct paper_config initial_config;
    void (*send)(void *context, const struct paper_message *message);
    /* applies an entry; at index 1, the state machine starts empty */
    void (*apply)(void *context, int server, uint64_t index);
    void *context;
};

struct paper_server {
    struct paper_environment *world;
    int id;

    /* Persistent state, which survives a crash. */
    uint64_t current_term;
    int voted_for;           /* a server, or LAB_NOBODY */
    struct paper_entry *log; /* the entry with log index i is log[i - 1] */
    uint64_t last;
    /* NULL: none. Entries that the snapshot covers stay in `log`, but are not sent or shown */
    const struct paper_snapshot *snapshot;

    /* Volatile state, which a crash resets. */
    uint64_t commit_index, last_applied;
    uint64_t next_index[LAB_MEMBERS_MAX], match_index[LAB_MEMBERS_MAX];
    enum raft_role role;
    int leader;                /* the known leader, or LAB_NOBODY */
    unsigned granted, refused; /* bit sets of the servers that granted or refused this candidate their vote */
    int64_t timer_began, timer_ends;

    struct lab_outcome outcome; /* what the server did at its last timeout, message or proposal */
};

/* Starts or restarts the server as a follower. */
void paper_server_start(struct paper_server *server);

/* ---- events ---- */

/* Fires the election or heartbeat timer. Call this at timer_ends. */
void paper_server_time_out(struct paper_server *server);
void paper_server_receive(struct paper_server *server, const struct paper_message *message);
/* Appends a command and replicates it. The server must be a leader. */
void paper_server_propose(struct paper_server *server, const struct paper_command *command);
/* Sends the vote requests of a server that the user has made a candidate. */
void paper_server_ask_for_votes(struct paper_server *server);

/* Returns whether `rule` is switched off, and if so, records it in the outcome's `rules_missed`. Call this
 * only where the rule would change what the server does. */
bool paper_breaks_rule(struct paper_server *server, enum lab_rule rule);

/* ---- reading the state ---- */

/* Returns the term of the entry at `index`, or 0 if the log has no such entry. */
uint64_t paper_server_term_at(const struct paper_server *server, uint64_t index);
/* Returns lastIncludedIndex, or 0. */
uint64_t paper_server_snapshot_index(const struct paper_server *server);
/* The newest configuration among the entries up to `index`. */
const struct paper_config *paper_server_config(const struct paper_server *server, uint64_t index);
/* Whether the server's newest configuration is joint, or not known to be committed. */
bool paper_server_is_changing(const struct paper_server *server);
bool paper_server_may_campaign(const struct paper_server *server);

/* ---- editing the state; these send no messages ---- */

void paper_server_append(struct paper_server *server, struct paper_entry entry);
/* Deletes the entries after `last`, even from the snapshot. */
void paper_server_truncate(struct paper_server *server, uint64_t last);
/* Replaces the applied entries by a snapshot. */
void paper_server_compact(struct paper_server *server);
void paper_server_set_role(struct paper_server *server, enum raft_role role);
void paper_server_reset_timer(struct paper_server *server);
void paper_server_apply(struct paper_server *server);

static inline unsigned paper_voters(const struct paper_config *config)
{
    return config->quorums[0] | config->quorums[1];
}

#endif
