/* raft: one member of a Raft cluster, as a state machine that does no I/O.
 *
 * It implements the protocol of "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout;
 * "the Raft paper") and of Ongaro's dissertation, and behaves like etcd's Raft library: pre-vote,
 * check-quorum, joint consensus, learners, linearizable reads by ReadIndex, flow control, and asynchronous
 * storage writes.
 *
 * A `struct raft` is one member. The caller drives it: it reports ticks, proposals and messages from peers.
 * The member answers with a `struct raft_ready`, which lists what the caller must save, send and apply. The
 * caller does that and then calls raft_advance():
 *
 *     for (;;) {
 *         ... raft_tick(), raft_propose(), raft_step_from_peer() ...
 *         while (raft_has_ready(raft)) {
 *             struct raft_ready ready;
 *             raft_take_ready(raft, &ready);
 *             save hard_state, entries and snapshot; sync if must_sync
 *                 (storing entry i discards stored entries >= i);
 *             send messages;
 *             apply the snapshot, then committed_entries
 *                 (calling raft_apply_conf_change for conf changes);
 *             raft_advance(raft);
 *             raft_ready_deinit(&ready);
 *         }
 *     }
 *
 * Order of saving and sending. A leader may send its messages before its own write is durable, because its
 * own acknowledgement of an entry is counted only at raft_advance (Raft dissertation, 10.2.1). Every other
 * member must save first.
 *
 * Asynchronous storage writes. With `async_storage_writes` all messages of a ready may be sent at once, and
 * raft_advance is not called. The data to save comes as a RAFT_STORAGE_APPEND message to RAFT_APPEND_THREAD,
 * the entries to apply as a RAFT_STORAGE_APPLY message to RAFT_APPLY_THREAD. Each thread processes its
 * messages in order. When the data is durable or applied, the thread delivers the message's `responses`: to
 * peers, or to this member with raft_step().
 *
 * A snapshot may be stored while older committed entries are still waiting to be applied. Skip the entries at
 * or below the snapshot's index.
 *
 * Ownership. Entry data, contexts and snapshot data are reference-counted blobs, so copying entries, messages
 * and readies copies no bytes. A struct returned by this module (`struct raft_ready`, or the copy that
 * raft_message_copy makes) owns what it points to, may move to another thread, and is released by its _deinit
 * function. Arguments are borrowed: the member takes its own references to what it keeps. Zero-initialised
 * structs are empty and valid.
 *
 * Units: time is counted in ticks. Ids are nonzero. Randomness: election timeouts are drawn from the seed in
 * the configuration. Threads: only one thread at a time may use a `struct raft`. Errors: misuse by the caller
 * fails an assertion; a bad message from a peer is refused with a result.
 */
#ifndef RAFT_RAFT_H
#define RAFT_RAFT_H

#include "base/blob.h"
#include "base/error.h"
#include "base/log.h"

/* ---- Constants ---- */

enum {
    RAFT_MEMBERS_MAX = 256, /* limit for one configuration: voters (old and new) and learners */
};

#define RAFT_NONE          ((uint64_t)0)    /* no member */
#define RAFT_APPEND_THREAD UINT64_MAX       /* address of the thread that writes the log */
#define RAFT_APPLY_THREAD  (UINT64_MAX - 1) /* address of the thread that applies entries */
#define RAFT_NO_LIMIT      UINT64_MAX
#define RAFT_POSITION_MAX  ((uint64_t)INT64_MAX) /* highest term and index accepted from a peer */

/* The result of stepping a message or of reading from storage. raft_result_text() returns etcd's text for
 * it. */
enum raft_result {
    RAFT_OK = 0,
    /* No leader, leadership transfer in progress, not a member, or too much uncommitted. */
    RAFT_PROPOSAL_DROPPED,
    RAFT_STEP_LOCAL_MESSAGE,  /* a peer sent a message of a local type */
    RAFT_STEP_PEER_NOT_FOUND, /* a response from a node that is not in the configuration */
    RAFT_INVALID_MESSAGE,     /* malformed or contradictory; it was ignored, and the reason logged */
    /* This member has lost entries that it had acknowledged to the leader. It must stop, or get a floor. */
    RAFT_LOG_LOST,
    /* This member and the leader have committed different entries at the same index. It must stop. */
    RAFT_LOG_DIVERGED,
    RAFT_COMPACTED,                        /* storage: the index is before the first entry */
    RAFT_UNAVAILABLE,                      /* storage: the index is after the last entry, or cannot be read */
    RAFT_SNAPSHOT_OUT_OF_DATE,             /* storage: it already has a newer snapshot */
    RAFT_SNAPSHOT_TEMPORARILY_UNAVAILABLE, /* storage: ask again later */
};

const char *raft_result_text(enum raft_result result);

/* ---- Log entries ---- */

enum raft_entry_type {
    RAFT_ENTRY_NORMAL = 0,
    RAFT_ENTRY_CONF_CHANGE = 1,    /* data is a ConfChange */
    RAFT_ENTRY_CONF_CHANGE_V2 = 2, /* data is a ConfChangeV2; no data: leave the joint configuration */
};

struct raft_entry {
    enum raft_entry_type type;
    uint64_t term;
    uint64_t index;
    struct blob *data; /* counted reference; NULL: none */
};

/* The end of a log. */
struct raft_position {
    uint64_t term, index;
};

/* The order in which voters compare logs (Raft paper, 5.4.1). */
static inline bool raft_position_is_before(struct raft_position a, struct raft_position b)
{
    return a.term < b.term || (a.term == b.term && a.index < b.index);
}

/* An array of entries that holds a reference to the data of each. Appending and dropping from the front are
 * O(1). */
struct raft_entries {
    struct raft_entry *items;
    size_t count;
    size_t head;     /* free slots before items */
    size_t capacity; /* slots in total */
};

void raft_entries_deinit(struct raft_entries *entries);
/* Appends copies of the entries and takes new references to their data. */
void raft_entries_append(struct raft_entries *entries, const struct raft_entry *items, size_t count);
/* Appends one entry and takes over the caller's reference to its data. */
void raft_entries_append_owned(struct raft_entries *entries, struct raft_entry entry);
void raft_entries_drop_front(struct raft_entries *entries, size_t count);
/* Keeps the first `count` entries. */
void raft_entries_truncate(struct raft_entries *entries, size_t count);
/* The size of the entry as a raftpb.Entry that omits absent fields. All size limits count these bytes. */
uint64_t raft_entry_encoded_size(const struct raft_entry *entry);
/* The number of leading entries that fit in `max` encoded bytes; at least 1 if there are any entries. */
size_t raft_entries_limit(const struct raft_entry *items, size_t count, uint64_t max);
uint64_t raft_entries_encoded_size(const struct raft_entry *items, size_t count);
/* Counts the data only. */
uint64_t raft_entries_payload_size(const struct raft_entry *items, size_t count);

/* ---- Ids, configuration state, hard state, snapshots ---- */

/* A list of ids. In most places it is a set, sorted in ascending order. */
struct raft_ids {
    uint64_t *items;
    size_t count;
    size_t capacity;
};

void raft_ids_deinit(struct raft_ids *ids);
void raft_ids_append(struct raft_ids *ids, uint64_t id);              /* appends at the end */
void raft_ids_insert(struct raft_ids *ids, uint64_t id);              /* for sets; no effect if present */
void raft_ids_remove(struct raft_ids *ids, uint64_t id);              /* for sets; no effect if absent */
bool raft_ids_contain(const struct raft_ids *ids, uint64_t id);       /* for sets */
void raft_ids_copy(struct raft_ids *to, const struct raft_ids *from); /* `to` must be initialised */
void raft_ids_sort(struct raft_ids *ids);
bool raft_ids_equal(const struct raft_ids *a, const struct raft_ids *b);

/* A configuration in the form that snapshots and write-ahead logs store. */
struct raft_conf_state {
    struct raft_ids voters; /* in a joint configuration: the incoming voters */
    struct raft_ids learners;
    struct raft_ids voters_outgoing; /* not empty: the configuration is joint */
    /* Outgoing voters that become learners when the joint configuration is left. */
    struct raft_ids learners_next;
    bool auto_leave;
};

void raft_conf_state_deinit(struct raft_conf_state *state);
void raft_conf_state_copy(struct raft_conf_state *to, const struct raft_conf_state *from);
/* Ignores the order of ids within the lists. */
bool raft_conf_state_equivalent(const struct raft_conf_state *a, const struct raft_conf_state *b);

/* The state, besides the log, that must survive a crash (Raft paper, figure 2). */
struct raft_hard_state {
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
};

static inline bool raft_hard_state_is_empty(struct raft_hard_state state)
{
    return state.term == 0 && state.vote == 0 && state.commit == 0;
}
static inline bool raft_hard_state_equal(struct raft_hard_state a, struct raft_hard_state b)
{
    return a.term == b.term && a.vote == b.vote && a.commit == b.commit;
}

enum raft_role {
    RAFT_FOLLOWER,
    RAFT_CANDIDATE,
    RAFT_LEADER,
    RAFT_PRE_CANDIDATE,
};

struct raft_soft_state {
    uint64_t lead;
    enum raft_role role;
};

struct raft_snapshot {
    struct blob *data; /* NULL: none */
    struct raft_conf_state conf_state;
    uint64_t index; /* 0: no snapshot */
    uint64_t term;
};

void raft_snapshot_deinit(struct raft_snapshot *snapshot);
/* `to` must be initialised; its old content is released. Both share the data. */
void raft_snapshot_copy(struct raft_snapshot *to, const struct raft_snapshot *from);

/* ---- Messages ---- */

/* The kinds of messages, with the numbers of raftpb.MessageType. "local" ones never travel between members;
 * "leader" and "candidate" say who sends the message. */
enum raft_message_type {
    RAFT_HUP = 0,                  /* local: an election timeout has passed, so start an election */
    RAFT_BEAT = 1,                 /* local: a heartbeat interval has passed, so send heartbeats */
    RAFT_PROP = 2,                 /* asks the leader to append entries; followers forward it */
    RAFT_APP = 3,                  /* leader: append these entries (AppendEntries in the Raft paper) */
    RAFT_APP_RESP = 4,             /* accepts the entries up to `index`, or rejects them */
    RAFT_VOTE = 5,                 /* candidate: asks for a vote (RequestVote in the Raft paper) */
    RAFT_VOTE_RESP = 6,            /* grants or rejects the vote */
    RAFT_SNAP = 7,                 /* leader: replace your log by this snapshot */
    RAFT_HEARTBEAT = 8,            /* leader: still leading; also carries the commit index */
    RAFT_HEARTBEAT_RESP = 9,       /* answers a heartbeat and confirms its leader for reads */
    RAFT_UNREACHABLE = 10,         /* local: the last message to `from` was not delivered */
    RAFT_SNAP_STATUS = 11,         /* local: the snapshot for `from` was sent, or that failed */
    RAFT_CHECK_QUORUM = 12,        /* local: step down unless a quorum was active lately */
    RAFT_TRANSFER_LEADER = 13,     /* asks the leader to hand over to `from` */
    RAFT_TIMEOUT_NOW = 14,         /* leader: start an election at once and take over */
    RAFT_READ_INDEX = 15,          /* asks the leader from which index reads are linearizable */
    RAFT_READ_INDEX_RESP = 16,     /* answers with that index */
    RAFT_PRE_VOTE = 17,            /* asks whether a vote would be granted */
    RAFT_PRE_VOTE_RESP = 18,       /* answers a pre-vote; this does not bind the voter */
    RAFT_STORAGE_APPEND = 19,      /* local: save these entries, hard state and snapshot */
    RAFT_STORAGE_APPEND_RESP = 20, /* local: they are durable */
    RAFT_STORAGE_APPLY = 21,       /* local: apply these committed entries */
    RAFT_STORAGE_APPLY_RESP = 22,  /* local: they are applied */
    RAFT_FORGET_LEADER = 23,       /* makes a follower forget its leader, so that it can vote */
    RAFT_MESSAGE_TYPES,
    /* Not in etcd, and not for raft: it travels with raft's messages from node to node (node/gossip.c). */
    RAFT_NODE_REPORT = 2000,
};

struct raft_message;

struct raft_messages {
    struct raft_message *items;
    size_t count;
    size_t capacity;
};

struct raft_message {
    enum raft_message_type type;
    bool reject;
    uint64_t to;
    uint64_t from;
    uint64_t term;
    uint64_t log_term; /* term of the entry at `index` */
    uint64_t index;
    uint64_t commit;
    uint64_t vote;        /* RAFT_STORAGE_APPEND; for heartbeats see shortcuts.c */
    uint64_t reject_hint; /* RAFT_APP_RESP: where the leader should continue; for heartbeats as above */
    struct raft_entries entries;
    struct raft_snapshot *snapshot; /* owned; NULL: none */
    struct blob *context;           /* counted reference; NULL: none */
    struct raft_messages responses; /* storage messages only: deliver these when the work is done */
};

void raft_message_deinit(struct raft_message *message);
/* `to` must be initialised; its old content is released. Both share the data. */
void raft_message_copy(struct raft_message *to, const struct raft_message *from);
/* Moves the message out and leaves an empty one behind. */
struct raft_message raft_message_take(struct raft_message *message);
void raft_messages_deinit(struct raft_messages *messages);
/* Appends the message and takes ownership of it. */
void raft_messages_append(struct raft_messages *messages, struct raft_message message);
/* RAFT_APP, RAFT_HEARTBEAT and RAFT_SNAP. */
static inline bool raft_message_type_is_from_leader(enum raft_message_type type)
{
    return type == RAFT_APP || type == RAFT_HEARTBEAT || type == RAFT_SNAP;
}
/* Local messages never travel between members. Responses are accepted only from members of the
 * configuration. */
bool raft_message_type_is_local(enum raft_message_type type);
bool raft_message_type_is_response(enum raft_message_type type);
static inline bool raft_id_is_storage_thread(uint64_t id)
{
    return id == RAFT_APPEND_THREAD || id == RAFT_APPLY_THREAD;
}

/* ---- Configuration changes ---- */

enum raft_conf_change_type {
    RAFT_CONF_CHANGE_ADD_NODE = 0,
    RAFT_CONF_CHANGE_REMOVE_NODE = 1,
    RAFT_CONF_CHANGE_UPDATE_NODE = 2,
    RAFT_CONF_CHANGE_ADD_LEARNER_NODE = 3,
};

enum raft_conf_change_transition {
    RAFT_TRANSITION_AUTO = 0,           /* joint only if there are several changes; left automatically */
    RAFT_TRANSITION_JOINT_IMPLICIT = 1, /* joint; left automatically */
    RAFT_TRANSITION_JOINT_EXPLICIT = 2, /* joint until an empty change is proposed */
};

struct raft_conf_change_single {
    enum raft_conf_change_type type;
    uint64_t node_id;
};

/* A single change, in etcd's older format. `context` is borrowed from the decoded bytes. */
struct raft_conf_change {
    uint64_t id; /* chosen by the application; raft ignores it */
    enum raft_conf_change_type type;
    uint64_t node_id;
    struct bytes context; /* data == NULL: none */
};

struct raft_conf_change_v2 {
    enum raft_conf_change_transition transition;
    struct raft_conf_change_single *changes; /* owned; release with free() or raft_conf_change_v2_deinit */
    size_t count;
    struct bytes context; /* borrowed, as above */
};

void raft_conf_change_v2_deinit(struct raft_conf_change_v2 *change);
void raft_conf_change_v2_from_v1(struct raft_conf_change_v2 *to, const struct raft_conf_change *from);
/* Decodes the data of a conf change entry of either format. `change` borrows its context from the entry. */
struct error *raft_conf_change_from_entry(struct raft_conf_change_v2 *change, const struct raft_entry *entry)
    __attribute__((warn_unused_result));

/* ---- Storage ---- */

/* The interface through which a member reads the stable part of the log. The caller writes to storage itself.
 * `raft_memory_storage` (raft/memory_storage.h) implements it: the durable log is replayed into it at
 * start. */
struct raft_storage;

struct raft_storage_vtable {
    /* conf_state is initialised; the function fills it. */
    void (*initial_state)(struct raft_storage *storage, struct raft_hard_state *hard_state,
                          struct raft_conf_state *conf_state);
    /* Appends the entries [low, high) to `entries`, cut off at max_size as raft_entries_limit does. May
     * return RAFT_COMPACTED or RAFT_UNAVAILABLE. */
    enum raft_result (*entries)(struct raft_storage *storage, uint64_t low, uint64_t high, uint64_t max_size,
                                struct raft_entries *entries);
    /* Valid for indexes in [first - 1, last]; others return RAFT_COMPACTED or RAFT_UNAVAILABLE. */
    enum raft_result (*term)(struct raft_storage *storage, uint64_t index, uint64_t *term);
    uint64_t (*first_index)(struct raft_storage *storage);
    uint64_t (*last_index)(struct raft_storage *storage); /* first - 1 if there are no entries */
    /* Copies the latest snapshot into an initialised struct. On RAFT_SNAPSHOT_TEMPORARILY_UNAVAILABLE raft
     * tries again later. */
    enum raft_result (*snapshot)(struct raft_storage *storage, struct raft_snapshot *snapshot);
};

struct raft_storage {
    const struct raft_storage_vtable *vtable;
};

/* ---- The member ---- */

enum raft_read_only_option {
    RAFT_READ_ONLY_SAFE,        /* reads wait until a round of heartbeats confirms the leader */
    RAFT_READ_ONLY_LEASE_BASED, /* reads rely on bounded clock drift; requires check_quorum */
};

struct raft_config {
    uint64_t id;                  /* neither RAFT_NONE nor a storage thread */
    uint32_t election_tick;       /* > heartbeat_tick; election timeouts are random, from 1 to 2 times this */
    uint32_t heartbeat_tick;      /* > 0 */
    struct raft_storage *storage; /* borrowed until raft_free */
    uint64_t applied;             /* last index applied before a restart; 0: unknown */
    bool async_storage_writes;
    uint64_t max_size_per_message; /* encoded bytes of entries in one RAFT_APP; 0: one entry per message */
    /* Limit for committed entries that were handed out but not yet applied, in encoded bytes; 0:
     * max_size_per_message. */
    uint64_t max_committed_size_per_ready;
    uint64_t max_uncommitted_entries_size; /* payload bytes in the leader's log; 0: no limit */
    uint64_t max_inflight_messages;        /* > 0; unacknowledged RAFT_APPs per peer */
    /* Unacknowledged payload bytes per peer; 0: no limit, else at least max_size_per_message. */
    uint64_t max_inflight_bytes;
    bool check_quorum; /* a leader steps down if no quorum answers for an election timeout */
    bool pre_vote;     /* ask for votes before raising the term (Raft dissertation, 9.6) */
    enum raft_read_only_option read_only_option;
    bool disable_proposal_forwarding;
    bool disable_conf_change_validation;
    bool step_down_on_removal; /* a leader steps down when it applies its own removal or demotion */
    /* Repeat an unanswered probe once per tick, and not for each heartbeat response as etcd does. Each read
     * sends a heartbeat, so a slow member would be sent the same entries hundreds of times. */
    bool pace_probes;
    /* Compare what leaders say with what this member has acknowledged and committed (log_loss.c). Without
     * this, as in etcd, a loss is noticed only if the log ends before the leader's commit index. */
    bool checks_history;
    /* Save round trips between members that both have this, and bind proposals to a term (shortcuts.c). A read
     * index may then never be committed: ask again when the term changes. */
    bool shortcuts;
    bool fast_election; /* with shortcuts: offer it as leader, and take the offer as follower */
    uint64_t seed;
    const struct logger *logger; /* borrowed; NULL: no logging. Messages have no fields */
};

struct raft;

/* Creates a member: a new one if `storage` is empty, else one that continues from the stored state. Fails if
 * the configuration is invalid or the stored state contradicts itself. */
struct error *raft_new(struct raft **raft, const struct raft_config *config)
    __attribute__((warn_unused_result));
void raft_free(struct raft *raft); /* accepts NULL */

struct raft_peer {
    uint64_t id;
    struct bytes context; /* becomes the context of the ConfChange entry */
};

/* Writes the first configuration of a new cluster to the log, as committed entries of term 1. All initial
 * members must call it with the same peers in the same order. Fails if the storage is not empty or there are
 * no peers. */
struct error *raft_bootstrap(struct raft *raft, const struct raft_peer *peers, size_t count)
    __attribute__((warn_unused_result));

void raft_tick(struct raft *raft);
/* Starts an election now. */
enum raft_result raft_campaign(struct raft *raft);
/* Whether this member follows a leader that may be replaced before an election timeout has passed. Any other leader
 * may rely on that time, as etcd does when it renews leases. */
bool raft_may_elect_fast(const struct raft *raft);
/* For members that campaign one after the other. One that has just granted a pre-vote skips its turn. */
void raft_campaign_in_turn(struct raft *raft);
/* Proposes `count` (> 0) normal entries with this data, in order and in one batch. Takes its own
 * references. */
enum raft_result raft_propose(struct raft *raft, struct blob *const *data, size_t count);
/* Whether what raft_propose takes now can enter the log only with the present term. Otherwise it may be passed on
 * to any later leader. */
bool raft_binds_proposals(const struct raft *raft);
/* Bound proposals also belong to an epoch of their term. Those of earlier epochs are in the log up to `after`, or never
 * will be. */
struct raft_epoch {
    uint64_t number;
    uint64_t after;
};
/* The epoch of what raft_propose takes now. */
struct raft_epoch raft_epoch(const struct raft *raft);
enum raft_result raft_propose_conf_change(struct raft *raft, const struct raft_conf_change *change);
enum raft_result raft_propose_conf_change_v2(struct raft *raft, const struct raft_conf_change_v2 *change);
/* Every member must call this when it applies a conf change entry. If the application refuses the change, do
 * not call it, or call it with node ids 0. `state` may be NULL; otherwise it must be initialised and receives
 * the new configuration. On error nothing changes. */
struct error *raft_apply_conf_change(struct raft *raft, const struct raft_conf_change_v2 *change,
                                     struct raft_conf_state *state) __attribute__((warn_unused_result));

/* Processes a message that arrived from another member, after checking all of it. */
enum raft_result raft_step_from_peer(struct raft *raft, const struct raft_message *message);
/* Whether a peer's message passes those of these checks that do not depend on the log. */
bool raft_accepts_message(const struct raft *raft, const struct raft_message *message);
/* Processes a message from the caller's own storage threads, or one that this member sent to itself. The
 * latter returns RAFT_STEP_PEER_NOT_FOUND if this member has been removed in the meantime; that is
 * harmless. */
enum raft_result raft_step(struct raft *raft, const struct raft_message *message);

void raft_report_unreachable(struct raft *raft, uint64_t id);
/* A connection to this member was lost, perhaps with proposals in it, and there is one again. */
void raft_report_reconnected(struct raft *raft, uint64_t id);
/* The caller must report the outcome of every RAFT_SNAP that it was given to send. */
void raft_report_snapshot(struct raft *raft, uint64_t id, bool success);
/* For a member that has forgotten promises. It becomes a follower without a leader, in `term` unless its own is
 * higher, and has no vote left in that term. Until its log reaches `floor` it does not campaign, and votes only for a
 * log that does. The floor is not stored. */
void raft_set_floor(struct raft *raft, uint64_t term, struct raft_position floor);
void raft_remove_floor(struct raft *raft);

/* For a follower that replaces its applied state while it keeps its log. */

/* Tells the leader that this member has the entries up to `index`, which must be committed. */
void raft_acknowledge_committed(struct raft *raft, uint64_t index);
/* Takes the configuration of a state at `index`, whose changes will therefore not be applied. */
struct error *raft_restore_conf_state(struct raft *raft, uint64_t index, const struct raft_conf_state *state)
    __attribute__((warn_unused_result));
void raft_transfer_leader(struct raft *raft, uint64_t transferee);
enum raft_result raft_forget_leader(struct raft *raft);
/* Asks for an index from which reads are linearizable (Raft dissertation, 6.4). The answer is a
 * raft_read_state with the same context in a later ready. It may never come, if there is no leader or
 * messages are lost: then ask again with a new context. */
void raft_read_index(struct raft *raft, struct blob *context);

struct raft_read_state {
    uint64_t index; /* read once `applied` has reached this index */
    struct blob *context;
};

struct raft_read_states {
    struct raft_read_state *items;
    size_t count;
    size_t capacity;
};

/* The work that the caller has to do now. */
struct raft_ready {
    bool has_soft_state; /* the leader or the role changed */
    struct raft_soft_state soft_state;
    bool has_hard_state; /* save it */
    struct raft_hard_state hard_state;
    bool must_sync; /* entries and hard state must be durable before the next step */
    struct raft_read_states read_states;
    struct raft_entries entries;    /* save them */
    struct raft_snapshot *snapshot; /* save and apply it; NULL: none */
    struct raft_entries committed_entries;
    struct raft_messages messages; /* send them; raft_message_take moves them out */
};

void raft_ready_deinit(struct raft_ready *ready);

bool raft_has_ready(const struct raft *raft);
/* Fills *ready, which need not be initialised. Without async_storage_writes, call raft_advance before taking
 * the next one. */
void raft_take_ready(struct raft *raft, struct raft_ready *ready);
/* Reports that the last ready was saved and applied. Not for async_storage_writes. */
void raft_advance(struct raft *raft);

/* ---- Inspection ---- */

struct raft_status {
    uint64_t id;
    struct raft_hard_state hard_state;
    struct raft_soft_state soft_state;
    uint64_t applied;
    uint64_t first_index;
    uint64_t last_index;
    uint64_t last_term;
    uint64_t stored_index; /* entries up to this index are durable on this member */
    uint64_t lead_transferee;
    bool is_learner;
    bool checks_quorum;
    uint32_t election_elapsed; /* ticks since the last message from the leader, or since the election began */
    uint32_t heartbeat_elapsed; /* leader only: ticks since the last heartbeat */
    uint32_t randomized_election_timeout;
    uint64_t uncommitted_size;
    uint64_t pending_reads;
};

enum raft_progress_state {
    RAFT_PROBE,     /* the matching index is unknown: one RAFT_APP at a time */
    RAFT_REPLICATE, /* RAFT_APPs are streamed without waiting for answers */
    RAFT_SNAPSHOT,  /* waiting for a snapshot to arrive */
};

/* What a leader knows about a member. On other members these values are out of date. */
struct raft_progress_status {
    uint64_t id;
    enum raft_progress_state state;
    uint64_t match; /* highest index known to match the leader's log */
    uint64_t next;  /* index of the next entry to send */
    uint64_t sent_commit;
    uint64_t pending_snapshot;
    uint64_t inflight_messages;
    uint64_t inflight_bytes;
    bool inflight_full;
    bool is_learner;
    bool recent_active;
    bool paused;
    bool voter; /* a voter of the current or the outgoing configuration */
};

struct raft_status raft_status(const struct raft *raft);

enum raft_vote {
    RAFT_VOTE_MISSING,
    RAFT_VOTE_NO,
    RAFT_VOTE_YES,
};
/* The vote that this candidate received from voter `id`. */
enum raft_vote raft_vote_from(const struct raft *raft, uint64_t id);
/* Members are numbered in ascending order of their ids; position < raft_progress_count(). */
size_t raft_progress_count(const struct raft *raft);
struct raft_progress_status raft_progress_at(const struct raft *raft, size_t position);
/* Copies the current configuration; `state` must be initialised. */
void raft_conf_state_now(const struct raft *raft, struct raft_conf_state *state);
/* The term of the entry at `index`; 0 if unknown. */
uint64_t raft_term_at(const struct raft *raft, uint64_t index);
/* Reads the entries [low, high), up to max_size encoded bytes, for display and checks. */
enum raft_result raft_entries_between(const struct raft *raft, uint64_t low, uint64_t high, uint64_t max_size,
                                      struct raft_entries *entries);
/* Replaces the random election timeout until the role or term changes. For tests and the laboratory. ticks >
 * 0. */
void raft_set_randomized_election_timeout(struct raft *raft, uint32_t ticks);

#endif
