/* node: one member's replicated state machine, deterministic and free of I/O.
 *
 * The node owns raft, the applied state (keys, leases, members, alarms), the watches and the pending
 * requests. The caller feeds it inputs and collects its outputs. The node never blocks, reads no clock
 * and starts no thread. The same code runs in `etcd` with real disks and sockets, in the simulator, and
 * in etcdtop's laboratory.
 *
 *   inputs   node_tick (time), node_submit / node_cancel (requests), node_watch_* (watch streams),
 *            node_message (peers), node_log_persisted, node_backend_committed, node_fetched,
 *            node_installed (disks)
 *   outputs  node_collect fills a struct node_ready: what to write to the log, send, commit and answer
 *
 * The caller, whether server or simulator, runs this loop:
 *
 *     pass in all inputs that have arrived; node_run(node); node_collect(node, &ready);
 *     start the work in `ready`; pass in each completion as an input.
 *
 * Order: log writes must be made in the order in which they were handed out, and their completions reported
 * in that order. At most one backend batch is outstanding. Replies may be delivered in any order.
 *
 * Threads: one thread runs the node and makes all calls, unless a function says otherwise. Time: `now` is in
 * nanoseconds of a monotonic clock. It is set by node_tick and stays the same until the next call. Wall-clock
 * milliseconds are only used to make request and lease ids unique.
 *
 * The path of a request:
 *
 *     a write   submit ─▶ its turn ─▶ propose ─▶ log write ∥ peers ─▶ committed ─▶ applied to mvcc and the
 *               active batch ─▶ reply
 *     a read    submit ─▶ one ReadIndex round for all waiting reads ─▶ applied up to that index ─▶
 *               served, in slices if large, and after a fetch if its pages are not cached ─▶ reply
 *
 * The path of a snapshot from the leader to a member that needs entries older than the leader's log:
 *
 *     leader    raft asks for a snapshot ─▶ held ─▶ the backend is sealed, which fixes its index ─▶
 *               committed ─▶ node_ready.snapshots ─▶ (caller: reader, image sent) ─▶ node_snapshot_reported
 *     follower  (caller: image durable as <index>.snap.db) ─▶ node_message ─▶ log write with the snapshot ─▶
 *               node_log_persisted ─▶ node_ready.install ─▶ (caller: backend_install, node_state_open) ─▶
 *               node_installed
 *
 * While a snapshot is being installed, raft continues to vote, append and answer heartbeats. Everything that
 * reads or changes the applied state waits.
 *
 * A member whose database is damaged or differs from the others', or whose disk hangs, is unfit (fitness.h). It sends its
 * clients away, and takes part in raft as before. If need be, it gets another database by the same path (repair.c).
 *
 * Long work. An entry is applied in one piece, and may delete a million keys. The node does not try to foresee
 * that. It lends raft to the caller for every entry, and for every read that is not done in slices. If a run
 * takes long, the caller lets a second thread stand in, so that heartbeats, votes and appends go on:
 *
 *     the node       node_run ─▶ lend_raft ─▶ the work ───────────────────────────────▶ reclaim_raft ─▶ returns
 *     the stand-in                 node_stand_in_begin ─▶ inputs for raft ─▶ node_stand_in_end, repeatedly
 *
 * Neither changes what the other uses, so the result is the same as if one had come after the other. That
 * is how the simulator runs them.
 */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include "api/errors.h"
#include "api/wait.h"
#include "auth/tokens.h"
#include "backend/backend.h"
#include "base/blob.h"
#include "base/budget.h"
#include "base/error.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mailbox.h"
#include "base/metrics.h"
#include "cluster/cluster.h"
#include "node/admission.h"
#include "node/fitness.h"
#include "raft/raft.h"

struct arena;
struct auth_store;
struct backend;
struct buf;
struct cluster;
struct watch_stream;
struct backend_batch;
struct mvcc_stored_keys;
struct node;
struct node_guard;
struct node_log_write;
struct node_observer;

/* ---- requests ---- */

/* The operations that a request can ask for: operations.def. */
enum node_operation {
#define OPERATION(id, ...) NODE_##id,
#include "node/operations.def"
#undef OPERATION
    NODE_OPERATION_COUNT,
};

/* The user that a request claims to come from. Used only while authentication is enabled. */
enum node_identity_kind {
    NODE_IDENTITY_NONE,
    NODE_IDENTITY_TOKEN, /* `text` is a simple token, which the node looks up */
    /* A verified signed token: user `text`, valid for auth revision `revision`. */
    NODE_IDENTITY_CLAIMS,
    NODE_IDENTITY_CERTIFICATE, /* a verified certificate: `text` is its common name */
    NODE_IDENTITY_REFUSED,     /* the token is invalid */
};

/* Where a request comes from. Clients and their connections are queued fairly (queuing.c). All zero: from no client. */
struct node_origin {
    void *connection, *stream;
    uint32_t client; /* the same for all connections of one program, whichever user they log in as */
    struct budget_account *responses; /* NULL: their memory is not limited */
    void *ticket;                     /* what the guard keeps for the call; may be NULL */
    unsigned method;                  /* enum api_method_id */
    bool is_accounted;                /* its time counts in node_metrics.waited */
    int64_t began;                    /* when its call began; 0: it is one of a stream's requests */
    struct bytes agent;               /* what the client calls itself */
};

struct node_identity {
    enum node_identity_kind kind;
    enum auth_token_fault fault; /* with NODE_IDENTITY_REFUSED */
    struct bytes text;
    uint64_t revision;
    struct bytes token; /* the token itself, for forwarding the request to the leader */
    struct node_origin origin;
};

/* A large range can be read in parts, with a request for each part. The limits of a range's size do not apply
 * to parts, and only the first part contains the total number of keys. */
enum node_part { NODE_WHOLE, NODE_FIRST_PART, NODE_LATER_PART };

/* A connection stays up for seconds after its member has frozen or was cut off. So with node_config.calls_roll,
 * a change of members that needs other members comes back as NODE_ROLL_CALL_WANTED, which is no result. The
 * caller finds out who answers now, sets `verdict` and NODE_ROLL_CALL_DONE, and submits the request again. */
struct node_roll_call {
    enum { NODE_ROLL_CALL_NONE, NODE_ROLL_CALL_WANTED, NODE_ROLL_CALL_DONE } state;
    enum cluster_change_kind kind;
    uint64_t member;
    enum api_error verdict; /* of cluster_check_strict, if only those that have answered are connected */
};

/* What a request is going to cost (cost.c). */
struct node_demand {
    uint32_t kind;        /* a hash of its operation and the folder of its keys */
    uint32_t work;        /* nanoseconds of a fast member */
    uint32_t answer_keys; /* at most */
};

/* One request. The caller allocates it and lends it to the node from node_submit until it comes back in
 * node_ready.replies, exactly once, with `error` or `response` set. Until then `message`, `raw` and the
 * memory they point to must not change. */
struct node_request {
    /* The node links replies with it. The caller may use it while the node does not have the request. */
    struct mail mail;

    enum node_operation operation;
    const void *message; /* the decoded protobuf-c message */
    struct bytes raw;    /* its canonical encoding (api/canonical.h), which is copied into the log entry */
    bool internal;       /* from the server itself (health checks); has root's permissions */
    struct node_identity identity; /* borrowed, like the message */
    enum node_part part;           /* for ranges */
    bool is_trial;    /* a transaction of the ranges in a write, which may be more than max_txn_operations */
    bool runs_copies; /* the caller takes `copies`, which spares the node most of the work of a large range */

    enum api_error error; /* API_OK: response is valid */
    /* If not NULL, the static text of an error. If `error` is API_OK, its code is Unknown. */
    const char *error_text;
    struct blob *response; /* the encoded response message; the caller releases it */
    /* The rest of a large response to a read. The caller releases it too. */
    struct blob_list response_rest;
    struct backend_copy *copies; /* the response is complete only after backend_copies_run */
    bool was_proposed;           /* so it may take effect in spite of an error */
    bool for_leader;             /* set with an error: only the leader can answer, so ask `leader` */
    uint64_t leader;             /* 0: there is no leader */
    uint64_t auth_revision;      /* revision of users and roles when the request was answered */
    struct node_roll_call roll_call;
    struct budget_claim memory; /* of the response, in origin.responses; the caller releases it */

    /* For slow-request warnings and statistics. */
    int64_t submitted_at;    /* nanoseconds, set by node_submit */
    int64_t accounted_until; /* in node_metrics.waited; 0 before it is first submitted */
    uint64_t response_count; /* keys of a range, or ranges of a read-only transaction */
    uint64_t read_work;      /* rows read; a large one counts as several (mvcc_row_work) */

    /* Private to the node while it has the request. */
    struct {
        /* The earliest time at which it may have reached this member; INT64_MAX: it keeps no lease alive. */
        int64_t arrived;
        uint64_t began;  /* when reading, or applying a compaction, began; by config.now */
        uint64_t id;     /* the proposal's id (InternalRaftRequest.header.ID); key of the table of waiters */
        uint64_t worked; /* for how long the node has worked on it, by config.now */
        uint64_t first_worked_at, working_since; /* 0: never; not now */
        int64_t lease;                           /* LeaseGrant: the chosen id */
        int64_t revision;    /* reads: the revision at which it is answered; Compact: the one it waits for */
        uint64_t batch;      /* the request waits until this many batches are committed; 0: not set yet */
        uint64_t member;     /* MemberAdd: the chosen id */
        uint64_t term;       /* writes: in which raft took the proposal; 0: it has not yet */
        uint64_t epoch;      /* writes: in which epoch of that term */
        struct blob *entry;  /* writes: the proposal, if it can enter the log only with that term */
        uint64_t round;      /* reads: any round from this one on confirms it */
        int64_t asked_at;    /* reads: when its round began */
        uint64_t read_index; /* reads: the entry that must be applied first; 0: none */
        uint64_t auth_revision; /* reads: revision of the users and roles that allowed it; 0: not checked */
        void *job;              /* a range, transaction or hash that is read in slices */
        struct node_miss {
            struct bolt_extent extent;   /* the first part of the database that it lacks; count 0: none */
            struct bolt_extents extents; /* all that it lacks, if it gets them in turns */
            size_t fetched;              /* how many of these have come */
            struct node_fetch *fetch;    /* that it waits for; NULL: it waits for its turn */
            unsigned fetches;            /* how often it has been set aside */
            bool is_passing;             /* see backend_fetch */
        } missed;
        uint64_t quantum_end;      /* a large range stays first until it has done this much work */
        int64_t page_time;         /* for how long it has waited for fetches */
        enum wait wait;            /* reads: WAIT_QUORUM, _APPLY or _PAGES; otherwise it waits for its turn */
        int64_t held_until;        /* when the guard is asked again; 0: it has not let the request wait */
        void *guarded;             /* belongs to the guard */
        struct node_demand demand; /* set once it is needed */
        struct admission_ticket ticket; /* reads use only its item */
        struct node_turn *turn;         /* writes: later ones to its keys wait for it (write_order.h) */
        int64_t queued_for;             /* writes: the timeout starts again when they are proposed */
        uint64_t response_bytes;        /* the size of its response, if `sizing` is NODE_SIZING_DONE */
        enum node_sizing { NODE_SIZING_NONE, NODE_SIZING_PENDING, NODE_SIZING_DONE } sizing;
        bool is_write;
        bool registered;                  /* it is in the table of waiters */
        bool answered;                    /* it is being returned to the caller */
        bool applied;                     /* its log entry was applied */
        struct node_request_queue *queue; /* the queue that it waits in */
        TAILQ_ENTRY(node_request) link;
        UT_hash_handle waiter;
    } node;
};
TAILQ_HEAD(node_request_queue, node_request);

/* The bytes of all parts of the response; 0 if there is none. */
static inline size_t node_response_size(const struct node_request *request)
{
    return request->response == NULL ? 0 : request->response->size + request->response_rest.size;
}

/* Operators still need to see who an unfit member is, and what ails it. */
static inline bool node_answers_while_unfit(enum node_operation operation)
{
    return operation == NODE_STATUS || operation == NODE_MEMBER_LIST;
}

/* ---- setup ---- */

struct node_limits {
    uint64_t max_request_bytes; /* larger proposals are refused; default 1.5 MiB */
    uint64_t max_txn_operations;
    uint64_t max_response_bytes;   /* the largest message that gRPC delivers (response_limit.h) */
    uint64_t quota_bytes;          /* limit for the backend's size; 0: none */
    uint64_t log_memory_bytes;     /* usual limit of the in-memory log (log_memory.c) */
    uint64_t absent_log_bytes;     /* the most that a large database raises it to for an absent member */
    uint64_t replicated_log_bytes; /* the same at a leader, for entries that all members have */
    uint64_t log_backlog_bytes;    /* entries are refused while the log holds this much more than that */
    uint64_t snapshot_bytes;       /* applied bytes between two snapshots on disk, beside snapshot_count */
    struct admission_limits admission;
    uint64_t log_compact_step;  /* applied entries between two compactions of the in-memory log */
    uint64_t max_message_bytes; /* size of the entries in one message to a peer; 0: one entry per message */
    uint64_t backend_memory_bytes; /* applying pauses while uncommitted batches hold more than this */
    size_t batch_bytes;       /* a larger batch is committed early, so that its memory is soon used again */
    uint64_t compaction_rows; /* rows examined per batch */
    int64_t compaction_pause; /* nanoseconds between batches */
    uint64_t range_slice;     /* keys read per run; a large one counts as several (mvcc_row_work) */
    int64_t residency_time; /* nanoseconds for which a page is believed to stay in the page cache, at least */
    uint64_t watch_window_bytes; /* a watch stream with more undelivered bytes than this is not sent more */
    uint64_t watch_memory_bytes; /* for the undelivered events of all streams; 0: no limit */
};

/* The defaults of etcd 3.6, for limits that etcd has. */
struct node_limits node_limits_default(void);

struct node_config {
    uint64_t member_id;
    uint64_t cluster_id;
    int64_t tick; /* nanoseconds per raft tick (--heartbeat-interval) */
    unsigned election_ticks;
    bool pre_vote;
    bool is_offline;      /* it only reads stored data: see node_submit_offline */
    bool no_check_quorum; /* for the laboratory, to show why leaders check their quorum */
    /* Saves waiting in ways that the Raft paper does not have: raft_config.shortcuts, overlapping rounds of reads,
     * requests that are repeated for a new leader, and fewer log writes and wake-ups. */
    bool shortcuts;
    bool
        fast_election; /* with shortcuts: node_peer_gone has an effect, here and at this member's followers */
    /* For the simulator: as etcd does, it renews leases without asking a majority, and publishes itself before it
     * has stored anything. */
    bool imitates_etcd;
    bool repairs; /* it replaces a damaged or diverged database, and turns calls away if its disk hangs */
    bool withdraws_when_hung; /* see node_ready.withdraws; otherwise only if its data are wrong */
    bool
        tolerates_divergence; /* it only warns if its data differ, because one of etcd's checks is in charge */
    const char *disk;         /* names the device of the database, for warnings; may be NULL */
    bool asks_peer_views;     /* the caller attends to node_needs_peer_view; otherwise it is never true */
    uint64_t snapshot_count;  /* applied entries between two snapshots on disk */
    uint64_t catch_up_entries;       /* applied entries kept in memory for slow followers */
    int64_t backend_batch_interval;  /* nanoseconds */
    uint64_t backend_batch_limit;    /* operations */
    uint64_t small_batch_bytes;      /* batches that take less memory are further apart on average, */
    int64_t small_batch_delay;       /* by so many nanoseconds */
    int64_t watch_progress_interval; /* nanoseconds */
    /* How often the leader writes the remaining time of leases to the log, in nanoseconds, so that a new
     * leader does not extend them to their full time again; 0: never. The remaining time is also stored in
     * the lease's row if the cluster version is at least 3.6 or lease_checkpoint_persist is set. */
    int64_t lease_checkpoint_interval;
    bool lease_checkpoint_persist;
    struct node_limits limits;
    const char *name; /* published to the cluster together with the client URLs */
    const char *const *client_urls;
    size_t client_url_count;
    const char *version; /* reported to clients and members, such as "3.6.14" */
    /* The latest version of a cluster, and of the data, that this member accepts; NULL: `version`. */
    const char *latest_version;
    /* The leader does not raise the cluster version above this ("3.5" or "3.5.0"), so that members of that
     * version can still join or take over the data directories. If NULL, a new cluster uses the version of
     * its members, and an existing cluster keeps its version, but a version before 3.4 is raised to 3.4. */
    const char *max_cluster_version;
    bool priority_requests; /* accept lease revocations even when applying lags too far for other writes */
    /* After a restart, shorten the wait for a leader as soon as other members are connected. */
    bool initial_tick_advance;
    size_t max_learners;              /* 0: 1; CLUSTER_NO_LEARNERS: none */
    int64_t downgrade_check_interval; /* nanoseconds; 0: the normal interval */
    bool pass_over_v2_keys;     /* ignore entries written through the v2 API; otherwise they are an error */
    bool strict_reconfig_check; /* refuse membership changes that would lose the quorum */
    int64_t quota_grace; /* how long after a connection node_set_quota may still bring the cluster's quota */
    bool calls_roll;     /* the caller attends to node_request.roll_call; otherwise none is wanted */
    cluster_sha1 *sha1;  /* computes the ids of new members */
    bool simple_tokens;  /* the node issues simple tokens; otherwise the caller issues signed ones */
    int64_t token_ttl;   /* nanoseconds until an unused simple token expires */
    /* Appends the bcrypt hash of a password to `hash`. It is needed for entries of members older than
     * 3.5, which log passwords in plain text. The salt is the same on every member. If NULL, such
     * users get no usable password. */
    void (*hash_password)(struct bytes password, const uint8_t salt[16], struct buf *hash);
    uint64_t seed;
    const struct logger *logger;
    /* A clock for metrics and warnings, in nanoseconds. No decision depends on it. NULL:
     * durations are not measured. */
    uint64_t (*now)(void *context);
    void *now_context;
    int64_t slow_apply;             /* warn if applying or reading takes longer, in nanoseconds; 0: never */
    const struct node_guard *guard; /* borrowed; NULL: all requests go on */
    const struct node_observer *observer; /* borrowed; NULL: none. It needs `now`. */
    /* Called around work that may take long; both NULL: nobody stands in. reclaim_raft waits until the stand-in
     * is between two steps. It returns true if the run has taken long, and must do so if the stand-in took a step
     * in it. The node then applies no further entry in this run. */
    void (*lend_raft)(void *context);
    bool (*reclaim_raft)(void *context);
    void *stand_in_context;
};

/* What a member must remember about its database, because the file does not show it (comparison.c). */
enum node_mark {
    NODE_MARK_DIVERGED,
    NODE_MARK_COPIED,   /* it is another member's, and the rest have not confirmed it yet */
    NODE_MARK_AGREED,   /* it has once equaled the others', and has had checksums ever since */
    NODE_MARK_DISPUTED, /* it has differed from another member's, and was not confirmed since */
    NODE_MARKS,
};

/* A cluster's founding tells it from others with the same ids (founding.h). Members send each other these numbers, and
 * save them. Any higher one is a founding. */
enum {
    NODE_FOUNDING_UNTOLD, /* it is not committed yet, or the member's program knows of no foundings */
    NODE_FOUNDING_MISSED, /* the member's log begins later */
    NODE_FOUNDING_EARLY,  /* stands for the founding of a cluster whose members have all missed it */
};

static inline bool node_founding_is_known(uint64_t founding)
{
    return founding >= NODE_FOUNDING_EARLY;
}

/* The state found on disk. node_new takes over its content. */
struct node_recovery {
    struct backend *backend; /* open; the node uses its node side, the caller keeps ownership */
    /* Snapshot, hard state and entries as read from the WAL. The node takes ownership. */
    struct raft_memory_storage *log;
    uint64_t snapshot_index;       /* index of the newest snapshot on disk; 0: none */
    struct mvcc_stored_keys *keys; /* NULL: the node reads them from the backend */
    int64_t origin;                /* the revision with which it founded its cluster; 0: unknown */
    uint64_t founding;             /* the last node_metrics.founding that was saved */
    bool is_fenced;                /* until it has healed: its last NODE_FENCE_RAISE was not lifted */
    bool marks[NODE_MARKS];        /* as its log writes have left them */
    /* It is new, and has heard from the others under a program that publishes a member before its first entry. */
    bool may_be_published;
};

/* Builds the applied state from the backend and raft from the log. Entries up to the backend's consistent
 * index are not applied again. Fails if log and backend contradict each other; the error names both
 * indexes. */
struct error *node_new(const struct node_config *config, struct node_recovery *recovery, int64_t now,
                       uint64_t wall_ms, struct node **node) __attribute__((warn_unused_result));
/* Frees what node_new took over, but not the backend. All requests must have been returned: call
 * node_stop and node_collect first. */
void node_free(struct node *node);

/* The in-memory state built from a backend: key index, leases, members, alarms, users. */
struct node_state;
/* Builds the state from the backend's node side. This may take long. It needs no node, and may run on
 * any thread that has exclusive use of the node side. Fails if the backend contains something that
 * this member cannot serve. Frees `keys`; if that is NULL, they are read from the backend. */
struct error *node_state_open(const struct node_config *config, struct backend *backend,
                              struct mvcc_stored_keys *keys, struct node_state **state)
    __attribute__((warn_unused_result));
/* May be called on any thread. Accepts NULL. */
void node_state_free(struct node_state *state);

/* ---- inputs ---- */

/* Tells the node that time has passed. `now` never decreases. A call causes at most one raft tick, however
 * late it comes, so that a paused process does not conclude that the leader was silent for many ticks. With
 * shortcuts, a follower that has just heard its leader may sleep through one tick, and then counts two. */
void node_tick(struct node *node, int64_t now, uint64_t wall_ms);
void node_submit(struct node *node, struct node_request *request);
/* node_submit for an offline node, which gets no ticks or messages, and hands out neither log writes nor batches. It
 * applies the committed entries of its log in memory, and answers reads as root. Other requests come back with
 * API_ERROR_PERMISSION_DENIED. An error is fatal, as that of node_run, and the request does not come back. */
struct error *node_submit_offline(struct node *node, struct node_request *request)
    __attribute__((warn_unused_result));
/* The client has given up. The request comes back soon with API_ERROR_CANCELED, unless it was just answered.
 * If raft does not have it yet, because there is no leader, it is not carried out. A proposal that was
 * already made may still be applied. */
void node_cancel(struct node *node, struct node_request *request);

/* The user that an identity stands for now; empty if there is none. Borrowed until the next call. */
struct bytes node_user(struct node *node, const struct node_identity *identity);

struct watch_stream *node_watch_open(struct node *node, void *owner);
/* Handles one etcdserverpb WatchRequest of the stream. Request and identity are borrowed for the call. As in
 * etcd, permissions are checked when a watch is created and not again. */
void node_watch_request(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                        const void *watch_request);
/* `bytes` (watch_message.size) of earlier messages were sent to the client, so the stream may receive
 * more. */
void node_watch_delivered(struct node *node, struct watch_stream *stream, size_t bytes);
/* Closes the stream. No further message for its owner will be collected. */
void node_watch_close(struct node *node, struct watch_stream *stream);

/* Processes a message from a peer, which is borrowed. An invalid message returns an error and changes
 * nothing. Before a RAFT_SNAP is passed in, its database must be complete, checked (member_check_image) and
 * durable under its final name (snap_receive_database). Raft may ignore the snapshot; the file is then
 * removed with other old ones. */
struct error *node_message(struct node *node, const struct raft_message *message)
    __attribute__((warn_unused_result));

/* What another member knows of this one's past. */
struct node_peer_view {
    bool is_unasked;                      /* it cannot be reached at its address, and the rest is empty */
    bool has_started;                     /* it lists this member as published */
    int64_t origin;                       /* its own node_recovery.origin */
    uint64_t voters[CLUSTER_MEMBERS_MAX]; /* as it lists them */
    size_t voter_count;                   /* 0: unknown */
};
/* Whether messages from this member wait until it has been asked. That is so while this member's log has no
 * entry from a leader: its directory may have been emptied. It is also so if it was restored from a snapshot
 * (fence.c), or is finding out what it has lost (rejoin.c). Call this after passing in that member's messages. */
bool node_needs_peer_view(const struct node *node, uint64_t id);
/* Its answer; NULL: there was none. Without an entry from a leader, its waiting messages are then dropped. */
void node_learn_peer_view(struct node *node, uint64_t id, const struct node_peer_view *view);

/* Whether this member has found that it forgot what it had promised, and has not made up for that yet. Meanwhile, pass
 * messages in and out only if the others reach this very process at the member's address: a copy must neither heal nor
 * speak for the member. */
bool node_is_rejoining(const struct node *node);
/* False while it joins or catches up after a start. Its data may then be from before `auth enable`. */
bool node_knows_its_users(const struct node *node);
/* The release that a member reports, which may be this one; zero: unknown. */
struct version node_release_of(const struct node *node, uint64_t id);

/* A message to this member was not delivered. Entries are sent to it one message at a
 * time until it answers again. */
void node_peer_unreachable(struct node *node, uint64_t id);
/* This member's process seems to have ended. If it leads and has offered the fast election, another one is elected
 * without waiting for the timeout. A false report costs an election at most, and none while a majority still hears
 * the leader. */
void node_peer_gone(struct node *node, uint64_t id);
/* This member's election timeout; 0: it does not tell. In a fast election, shorter timeouts come first. */
void node_peer_election_timeout(struct node *node, uint64_t id, int64_t timeout);
/* Whether this member takes messages of the type RAFT_NODE_REPORT. Call it whenever a new connection has told. */
void node_peer_takes_reports(struct node *node, uint64_t id, bool takes_reports);
/* This member's node_metrics.founding. Call it whenever a new connection has told. */
void node_peer_founding(struct node *node, uint64_t id, uint64_t founding);
/* A connection to this member has been up since this time; 0: there is no connection. */
void node_peer_active(struct node *node, uint64_t id, int64_t since);
/* This member's messages arrive on a new connection, so earlier ones may have been lost. */
void node_peer_reconnected(struct node *node, uint64_t id);
/* Reports whether a message of node_ready.snapshots was sent. Call this exactly once for each of them. */
void node_snapshot_reported(struct node *node, uint64_t id, bool success);
/* The server version that another member reports; NULL: unknown. The leader derives the
 * cluster version from these. */
void node_peer_version(struct node *node, uint64_t id, const char *version);
/* The highest version to which that member, as the leader, would raise an existing cluster. Zero: it reports
 * none, and so is the original etcd. */
void node_peer_version_limit(struct node *node, uint64_t id, struct version limit);
/* Whether that member, when it connected, may have had an override of the quota to pass on. */
void node_peer_has_overrides(struct node *node, uint64_t id, bool has);
/* This member's limit, for a value of node_config.max_cluster_version. */
struct version node_version_limit(const char *max_cluster_version);

/* The oldest log write that was handed out is durable now. */
void node_log_persisted(struct node *node, struct node_log_write *write);
/* backend_commit has returned, without an error or with ERROR_CORRUPT. Gives it back to the backend. */
struct error *node_backend_committed(struct node *node, struct backend_batch *batch)
    __attribute__((warn_unused_result));
/* backend_fetch has returned for one of node_ready.fetches. */
void node_fetched(struct node *node, struct node_fetch *fetch);
/* backend_defragment has replaced the backend's file. Moves reads to the new file. */
struct error *node_backend_replaced(struct node *node) __attribute__((warn_unused_result));
/* The work of node_ready.install is done and `state` was built from the new backend. The node takes that
 * state and leaves its previous one in `state`. Free it on another thread, because that takes long. */
void node_installed(struct node *node, struct node_state *state);
/* That work has failed with this ERROR_CORRUPT, which is borrowed. The member needs yet another database. */
void node_install_failed(struct node *node, const struct error *error);
/* The work of node_ready.rebuild is done. If it has failed with ERROR_CORRUPT, the node begins again. */
void node_rebuilt(struct node *node, bool success);
/* Has a snapshot saved at this index or a later one. Call it repeatedly: until the index is applied, each call
 * proposes an entry without an effect. */
void node_save_snapshot_from(struct node *node, uint64_t index);
/* Tells whether the log or the database is no longer where a restart would look for it (lost_files.h). */
void node_set_files_gone(struct node *node, bool are_gone);
/* Tells whether this member's cluster seems to have been founded by mistake, in the place of another. Meanwhile, clients
 * get API_ERROR_UNFIT for all but logins and diagnosis. */
void node_set_contested(struct node *node, bool is_contested);
/* Changes node_config.tolerates_divergence. */
void node_tolerate_divergence(struct node *node, bool tolerates);
/* Changes node_limits.quota_bytes. Members may differ in it: it decides whether a write is proposed and how it is
 * answered, but never what an entry does. */
void node_set_quota(struct node *node, uint64_t bytes);

/* The result of node_hand_over. */
enum node_hand_over {
    NODE_HANDING_OVER, /* another member will lead soon, or this one continues after an election timeout */
    NODE_HAND_OVER_NOT_LEADER,
    NODE_HAND_OVER_ALONE,  /* there is no other voter */
    NODE_HAND_OVER_NOBODY, /* no other voter was heard from recently */
};
/* Call this before an orderly shutdown. A leader transfers leadership to the voter that has been connected
 * for the longest time, unless its log is far behind. */
enum node_hand_over node_hand_over(struct node *node);

/* Answers all waiting requests, and any new ones, with API_ERROR_STOPPED. */
void node_stop(struct node *node);

/* Does the work that is due: raft's readies, applying, one slice each of large ranges, compaction
 * and watches that catch up. After an error the member must stop and send nothing. ERROR_FENCED
 * says that its data belong to another history than its cluster's: pass that to marker_fence (member/marker_files.h).
 * ERROR_CORRUPT says that they are damaged, and that no other member can replace them. */
struct error *node_run(struct node *node) __attribute__((warn_unused_result));
/* The same, for a thread that the stand-in would need, because it writes the log or talks to peers. Work that
 * may take long is left to node_run, and node_ready.more is set. */
struct error *node_run_briefly(struct node *node) __attribute__((warn_unused_result));

/* ---- outputs ---- */

/* One write to the log: entries and hard state. Make the writes durable in order, and pass each one
 * to node_log_persisted, which frees it. If `must_sync` is false, the write may become durable
 * together with the next one. */
struct node_log_write {
    struct mail mail; /* links node_ready.log_writes, oldest first; afterwards free for the caller */
    struct raft_hard_state hard_state; /* all zero: unchanged */
    struct raft_entry *entries;        /* each holds a reference to its data */
    size_t entry_count;
    bool must_sync;
    /* If not NULL, save this snapshot's .snap file first and its WAL record next. Once the whole write is
     * durable, release older files. `data` is what members of 3.4 to 3.6 expect in the file. */
    struct raft_snapshot *snapshot;
    bool has_snapshot_file; /* it was saved as node_ready.snapshot_file, so only the record is left */
    /* What node_recovery.is_fenced says at the next start. It changes after all earlier writes are durable. */
    enum { NODE_FENCE_SAME, NODE_FENCE_RAISE, NODE_FENCE_LIFT } fence;
    enum { NODE_MARK_SAME, NODE_MARK_SET, NODE_MARK_CLEAR } marks[NODE_MARKS];
    void *state; /* private to the node, like the next */
    int64_t handed_at;
};

struct node_peer_message {
    struct mail mail;
    struct raft_message message; /* owned: release with raft_message_deinit and free */
};

/* Parts of the database that are needed, and are not in the page cache. */
enum { NODE_FETCHES = 16 }; /* at a time */
struct node_fetch {
    struct mail mail;
    size_t number; /* below NODE_FETCHES; no other running fetch has the same */
    struct backend_fetch pages;
};

/* Entries from which a database is built, because the leader sends its whole log instead of its database. Entry 1
 * begins a new one. With entry `last` it is complete, and counts as the database received for that index. */
struct node_rebuild {
    struct raft_entries entries;
    uint64_t last;
};

struct node_ready {
    struct mail *replies;        /* struct node_request, linked by .mail */
    struct mail *watch_messages; /* struct watch_message */
    struct mail *log_writes;     /* struct node_log_write */
    struct mail *peer_messages;  /* struct node_peer_message, without RAFT_SNAP */
    /* struct node_peer_message, each with a RAFT_SNAP. For each one, begin a backend reader before passing on
     * `batch`; its index (backend_reader_index) equals the message's. Send the message and the reader's
     * image, then call node_snapshot_reported. */
    struct mail *snapshots;
    struct backend_batch *batch; /* commit it, then call node_backend_committed; NULL: none */
    /* Only together with `batch`. If not NULL, save its .snap file between these two steps, so that the log
     * does not have to wait for the file. Copy it before the next call to the node. */
    const struct raft_snapshot *snapshot_file;
    /* struct node_fetch. Pass each to backend_fetch and then to node_fetched, without letting it wait for the others. */
    struct mail *fetches;
    /* If not 0, replace the backend by the database received for this index: call backend_install,
     * node_state_open and node_installed. Until then the caller owns the backend's node side, and no batch is
     * outstanding. Any failure but that for node_install_failed is fatal. */
    uint64_t install;
    /* If not NULL, pass it to member_rebuild (member/repair.h) and then call node_rebuilt. Until then it stays valid, and
 * no other one is handed out. */
    const struct node_rebuild *rebuild;
    bool more;               /* work is left: take inputs and call node_run again soon */
    int64_t wake_at;         /* call node_tick and node_run no later than this */
    bool published;          /* ready for clients: the cluster knows the member's name */
    bool withdraws;          /* clients must find it as they would a dead member, and turn to the others */
    bool removed;            /* the member was removed from the cluster and must stop for good */
    bool membership_changed; /* node_cluster has changed since the last node_collect */
};

void node_collect(struct node *node, struct node_ready *ready);

/* ---- standing in: on another thread, while raft is lent ---- */

/* Begins a step, and tells raft the time. Until its end, only node_message (without RAFT_SNAP),
 * node_needs_peer_view, node_learn_peer_view, node_log_persisted and node_stand_in_refers may be called. Other inputs wait
 * for the next node_tick. */
void node_stand_in_begin(struct node *node, int64_t now);
/* Within a step: reports the processor time that the thread of the long run has used since it was created. */
void node_stand_in_observe_run(struct node *node, int64_t processor_time);
/* Returns true if the request is answered: with for_leader if it renews a lease, because the leader may not have this long
 * work and would let the lease expire; with API_ERROR_UNFIT once the work counts as hung. Otherwise it is unchanged. */
bool node_stand_in_refers(struct node *node, struct node_request *request, int64_t now);
/* Sets only log_writes, peer_messages, withdraws and wake_at, which is the time for the next step. Returns ERROR_FENCED as
 * node_run does, and then has no outputs. */
struct error *node_stand_in_end(struct node *node, struct node_ready *ready)
    __attribute__((warn_unused_result));

/* ---- inspection: status RPC, metrics, laboratory, tests ---- */

/* Members, removed ids and versions, as applied. Borrowed until the next node_run; cluster_copy makes a
 * copy. */
const struct cluster *node_cluster(const struct node *node);

struct node_status {
    uint64_t leader;
    uint64_t term;
    uint64_t committed;
    uint64_t applied;
    bool is_learner;
    uint64_t backend_size;
    uint64_t backend_size_in_use;
    int64_t revision;
    int64_t compact_revision;
    uint64_t keys;
    uint64_t watchers;
    uint64_t slow_watchers;
    uint64_t watch_streams;
    uint64_t watch_events; /* events sent so far, counted once per watcher */
    uint64_t leases;
    uint64_t proposals_pending;
    uint64_t log_writes_pending;
    bool has_fence; /* the member is rejoining, and the file that says so is durable */
    enum node_fitness fitness;
    bool has_agreed; /* its data count when members outvote one another */
    bool alarm_nospace;
    bool alarm_corrupt;
    bool auth_enabled;
    uint64_t auth_revision;
};
void node_status(const struct node *node, struct node_status *status);

/* The kinds of log entries: entries.def. */
enum node_apply_kind {
#define ENTRY(id, ...) NODE_APPLY_##id,
#include "node/entries.def"
#undef ENTRY
    NODE_APPLY_KINDS,
};
/* The name in etcd's metrics, such as "AuthUserAdd". */
const char *node_apply_name(enum node_apply_kind kind) __attribute__((returns_nonnull));

/* Durations are measured for each kind of log entry, and for these. */
enum { NODE_ANSWER_RANGE = NODE_APPLY_KINDS, NODE_ANSWER_READONLY_TXN, NODE_ANSWER_KINDS };
const char *node_answer_name(size_t kind) __attribute__((returns_nonnull));

enum { NODE_ALARMS_SHOWN = 16 };

/* Updated by the node; any thread may read them. */
struct node_metrics {
    metric_counter puts, deletes, ranges, txns;
    metric_counter proposals_failed, leader_changes, slow_applies, read_indexes_failed, slow_read_indexes;
    metric_counter leases_granted, leases_revoked, leases_renewed, leases_expired;
    metric_counter events;
    metric_counter cache_misses; /* reads that had to wait for a fetch */
    metric_gauge has_leader, is_leader, is_learner, proposals_committed, proposals_applied, proposals_pending;
    /* It has a leader, or one has just gone. Clients that require a leader are not turned away before an election
     * timeout has passed, as with etcd: those of the dead leader arrive at just this moment. */
    metric_gauge expects_leader;
    metric_gauge founding; /* see NODE_FOUNDING_UNTOLD */
    metric_gauge leader, term, keys, watchers, slow_watchers, watch_streams, pending_events, revision,
        compact_revision;
    metric_gauge put_bytes, db_compaction_last, db_size, db_size_in_use, open_read_transactions, leases;
    metric_gauge alarm_nospace, alarm_corrupt, published; /* first two: number of members with this alarm */
    metric_counter alarm_members[2][NODE_ALARMS_SHOWN];   /* ids of these members: [0] NOSPACE, [1] CORRUPT */
    metric_counter learner_promotes, learner_promote_failures[API_ERROR_COUNT];
    metric_counter heartbeat_send_failures;
    metric_gauge applying_snapshot;
    metric_counter repairs, divergences;
    metric_gauge queued_writes, queued_reads; /* that wait for their turn */
    metric_gauge saved_snapshot; /* index of the newest one that is durable and recorded in the log */
    /* Nanoseconds since the log's disk last finished a write, while others wait; 0: none waits. */
    metric_gauge log_waits;
    metric_gauge stored_index;  /* of the last committed entry that is durable here */
    metric_gauge disk_hangs;    /* writes would time out on it, even if no other member does better */
    metric_gauge needs_restart; /* its disk makes no progress, and the cluster can do without it */
    metric_gauge watches_hang;  /* no event can come until the disk moves again, and another member serves */
    metric_gauge auth_enabled, auth_revision;
    metric_gauge applied_term;                     /* for the headers of responses */
    metric_gauge cluster_version, storage_version; /* 1000 * major + minor; 0: undecided or unknown */
    /* Nanoseconds (waits.c). The observer adds what clients hold up, and any thread may add to WAIT_ADMISSION. */
    metric_counter waited[WAIT_OTHER], accounted_calls, accounted_connections;
    metric_counter compacted_keys;
    struct metric_histogram apply[NODE_APPLY_KINDS][2]; /* [0]: failed, [1]: succeeded */
    struct metric_histogram range[2];
    struct metric_histogram answers[NODE_ANSWER_KINDS][2]; /* from request to response; [1]: successful */
    struct metric_histogram hash, hash_revision;
    struct metric_histogram lease_ttl;                          /* of granted leases */
    struct metric_histogram compaction_pause, compaction_total; /* per slice; in total */
};
struct node_metrics *node_metrics(struct node *node);
/* Any thread may read it. */
const struct fitness *node_fitness(const struct node *node);
/* For how many pages an entry or a slice of watchers has waited in spite of its dry run. The simulator checks that
 * there are none. */
uint64_t node_unforeseen_pages(const struct node *node);

/* The mvcc store, users and roles, and the raft member. Only for inspection by tests, checkers, the
 * laboratory and /debug/vars. */
struct mvcc_store *node_store(struct node *node);
const struct auth_store *node_auth(const struct node *node);
const struct raft *node_raft(const struct node *node);
/* Sets the election timeout, in raft ticks, until the member's role or term changes. For the laboratory. */
void node_set_election_timeout(struct node *node, uint32_t ticks);

#endif
