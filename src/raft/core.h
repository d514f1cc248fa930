/* core: the internals of a member. Only the files of this folder and white-box tests include this header.
 *
 *     raft.c            creation, roles, timers, handling of terms, configuration switches
 *     election.c        campaigns and votes
 *     replication.c     messages that a leader sends
 *     step_leader.c, step_candidate.c, step_follower.c   messages received in each role
 *     validate.c        checks on messages from peers
 *     log_loss.c         whether a leader's messages fit this member's past
 *     shortcuts.c       what a leader and one follower can decide between them
 *     rawnode.c         the application's calls: proposals, Ready, Advance
 *     status.c          inspection
 */
#ifndef RAFT_CORE_H
#define RAFT_CORE_H

#include "base/rng.h"
#include "raft/log.h"
#include "raft/members.h"
#include "raft/quorum.h"
#include "raft/read_only.h"

enum raft_campaign_kind {
    RAFT_CAMPAIGN_PRE_ELECTION,
    RAFT_CAMPAIGN_ELECTION,
    /* Started at the leader's request: no pre-vote, and voters ignore the leader's lease. */
    RAFT_CAMPAIGN_TRANSFER,
};

/* What the leader of one term can know of this member's log. */
struct raft_history {
    uint64_t term;         /* the last one in which this member can have acknowledged anything */
    uint64_t acknowledged; /* no higher index can have been acknowledged in that term */
    uint64_t matched;      /* up to here, the log is known to equal that of the term's leader */
    uint64_t claimed;      /* the leader says that it does up to here */
};

/* In the present term. */
struct raft_shortcuts {
    bool are_offered;          /* follower: by its leader */
    bool offers_fast_election; /* follower: its leader does */
    bool gives_way;            /* it has granted a pre-vote since its last turn to campaign */
    uint64_t leader_has;       /* the highest index that the leader has announced */
    struct raft_epoch epoch;   /* follower: the latest that it has heard of */
    uint64_t awaited;          /* leader: the last entry from a bound proposal */
    struct raft_messages held; /* leader: the proposals of others that came during a transfer */
    uint64_t held_bytes;
};

struct raft {
    struct raft_config config; /* as given, with default limits filled in */
    const struct logger *logger;
    uint64_t id;

    /* Persistent state (Raft paper, figure 2); the commit index is in the log. */
    uint64_t term;
    uint64_t vote;
    struct raft_log log;
    struct raft_history history;
    struct raft_position floor; /* raft_set_floor */
    uint64_t anchor; /* with a floor: the entry that a leader has yet to send again (log_loss.c); 0: none */

    enum raft_role role;
    uint64_t lead;
    bool is_learner;
    struct raft_members members;
    struct raft_ids votes_granted;
    struct raft_ids votes_rejected;
    struct raft_shortcuts shortcuts;

    /* Leader only */
    uint64_t lead_transferee;
    /* Any entry up to this index may be a conf change. No other one is accepted before it is applied. */
    uint64_t pending_conf_index;
    uint64_t uncommitted_size; /* payload bytes */
    struct raft_read_only read_only;
    /* Reads that wait until this leader has committed an entry of its term. */
    struct raft_messages pending_reads;

    uint32_t election_elapsed; /* ticks */
    uint32_t heartbeat_elapsed;
    uint32_t randomized_election_timeout;
    struct rng rng;

    /* To go out with the next ready */
    struct raft_messages messages;
    /* Promises: sent only after the entries and state they refer to are durable. */
    struct raft_messages messages_after_append;
    struct raft_read_states read_states;

    /* What the previous ready told the application */
    struct raft_soft_state previous_soft_state;
    struct raft_hard_state previous_hard_state;
    /* Messages that raft_advance steps; unused with async_storage_writes. */
    struct raft_messages steps_on_advance;
};

/* ---- raft.c ---- */

/* Processes a message whose origin was checked. */
enum raft_result raft_step_message(struct raft *raft, const struct raft_message *message);
/* Queues a message and takes ownership of it. Fills in `from` and `term`. */
void raft_send(struct raft *raft, struct raft_message message);
void raft_become_follower(struct raft *raft, uint64_t term, uint64_t lead);
void raft_become_pre_candidate(struct raft *raft);
void raft_become_candidate(struct raft *raft);
void raft_become_leader(struct raft *raft);
/* Sets term and index of the entries and appends them. Returns false, and does nothing, if that would exceed
 * the limit on uncommitted entries. */
bool raft_append_entries(struct raft *raft, struct raft_entries *entries);
/* Advances the commit index to the highest index that a quorum has. */
bool raft_maybe_commit(struct raft *raft);
/* Makes `members` the current configuration and takes over its content. */
void raft_switch_members(struct raft *raft, struct raft_members *members);
struct raft_hard_state raft_hard_state_now(const struct raft *raft);
struct raft_soft_state raft_soft_state_now(const struct raft *raft);
/* Whether this member may campaign: it must be a voter, must have reached its floor, and must not be waiting for a
 * snapshot to be stored. */
bool raft_is_promotable(const struct raft *raft);
void raft_add_read_state(struct raft *raft, uint64_t index, struct blob *context);

/* ---- election.c ---- */

void raft_hup(struct raft *raft, enum raft_campaign_kind kind);
void raft_start_campaign(struct raft *raft, enum raft_campaign_kind kind);
/* Handles RAFT_VOTE and RAFT_PRE_VOTE after the check of their term. */
void raft_handle_vote_request(struct raft *raft, const struct raft_message *message);
/* Records a vote response and counts the votes. */
enum raft_vote_result raft_poll(struct raft *raft, const struct raft_message *response);
enum raft_message_type raft_vote_response_type(enum raft_message_type request);
bool raft_is_transfer_campaign(const struct raft_message *request);

/* ---- replication.c ---- */

/* Sends entries, or a snapshot if the entries are compacted, unless flow control holds the peer back. Sends
 * an empty RAFT_APP only if send_if_empty. Returns whether anything was sent. */
bool raft_maybe_send_append(struct raft *raft, struct raft_progress *progress, bool send_if_empty);
void raft_broadcast_append(struct raft *raft);
/* The same, when only the commit index has moved. */
void raft_send_commit(struct raft *raft, struct raft_progress *progress);
void raft_broadcast_commit(struct raft *raft);
/* `is_periodic`: it is only due by the clock, and no read waits for it. */
void raft_broadcast_heartbeat(struct raft *raft, bool is_periodic);

/* ---- step_*.c ---- */

enum raft_result raft_step_leader(struct raft *raft, const struct raft_message *message);
enum raft_result raft_step_candidate(struct raft *raft, const struct raft_message *message);
enum raft_result raft_step_follower(struct raft *raft, const struct raft_message *message);
/* Handles RAFT_APP, RAFT_HEARTBEAT and RAFT_SNAP from the leader of the current term. */
enum raft_result raft_handle_leader_message(struct raft *raft, const struct raft_message *message);

/* ---- log_loss.c ---- */

/* Call this once term and log are loaded. */
void raft_history_init(struct raft *raft);
/* This member tells the current leader that its log matches up to `index`. */
void raft_history_acknowledge(struct raft *raft, uint64_t index);
/* Examines a peer's message before it is stepped. Unless the result is RAFT_OK, it must not be. */
enum raft_result raft_history_check(struct raft *raft, const struct raft_message *message);
bool raft_history_is_below_floor(const struct raft *raft);
/* The highest index after which a leader may go on without having sent the anchor. */
uint64_t raft_history_trusted(const struct raft *raft);
/* How much of a heartbeat's commit index may be believed. */
uint64_t raft_history_commit(const struct raft *raft, uint64_t commit);

/* ---- shortcuts.c ---- */

/* Leader: whether this request for a read index needs no round of heartbeats. */
bool raft_shortcuts_confirm(const struct raft *raft, const struct raft_message *request);
/* Leader: no member knows of a committed entry beyond this index. */
uint64_t raft_shortcuts_read_index(const struct raft *raft);
/* Leader: it has appended this proposal, or received this request for a read index. */
void raft_shortcuts_note_received(struct raft *raft, const struct raft_message *message);
/* Leader: the member has answered a heartbeat. */
void raft_shortcuts_answered(const struct raft *raft, struct raft_progress *progress);
/* Leader: a periodic heartbeat is due. Returns true if the appends since the last one replace it. */
bool raft_shortcuts_spare_heartbeat(const struct raft *raft, struct raft_progress *progress);
/* Leader: adds the offer and the member's epoch to a heartbeat. */
void raft_shortcuts_offer(struct raft *raft, struct raft_progress *progress, struct raft_message *heartbeat);
/* Leader: whether this proposal is of an epoch that has ended, and must be dropped. */
bool raft_shortcuts_is_late(struct raft *raft, const struct raft_message *proposal);
/* Leader: keeps a proposal that comes during a transfer of leadership. Returns false if it must be dropped. */
bool raft_shortcuts_hold(struct raft *raft, const struct raft_message *proposal);
/* Leader: it keeps its place after all, and appends what it has held. */
void raft_shortcuts_release(struct raft *raft);
/* Leader: its own disk has the log up to `stored`. */
void raft_shortcuts_announce(struct raft *raft, uint64_t stored);
/* Adds the term to this proposal or request for a read index, if it can be bound. */
void raft_shortcuts_bind(const struct raft *raft, struct raft_message *message);
/* Follower: returns true if the heartbeat is an announcement, which needs nothing else. */
bool raft_shortcuts_hear(struct raft *raft, const struct raft_message *heartbeat);
/* This member has granted a pre-vote. */
void raft_shortcuts_give_way(struct raft *raft, uint64_t candidate);
/* More of the log is on this member's disk. */
void raft_shortcuts_commit(struct raft *raft);

/* ---- validate.c ---- */

/* Returns why no correct member would send this message, or NULL if the message is valid. */
const char *raft_peer_message_fault(const struct raft *raft, const struct raft_message *message);
/* Logs the fault and returns RAFT_INVALID_MESSAGE. */
enum raft_result raft_refuse_message(const struct raft *raft, const struct raft_message *message,
                                     const char *fault);

#endif
