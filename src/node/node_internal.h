/* The internals of src/node: for each file, its own state and the functions that it offers the others; at the end,
 * struct node, which they all share. No product code outside src/node may include this header.
 *
 *   node.c      time, the order of work in node_run, node_collect, the stop
 *   request.c   requests come in, wait in queues, and leave with their replies
 *   ready.c     what raft has ready: its state and its messages
 *   queuing.c   where requests wait when clients ask for too much
 *   cost.c      what a request costs
 *   propose.c   writes on their way into the log: quota, encoding, waiters, timeouts
 *   version_gate.c      keeps entries out of the log that a member's release could not apply
 *   apply.c     committed entries: dispatch by kind, effects, answers
 *   stand_in.c  keeps raft going during long work
 *   short_requests.c     which work is known to be short
 *   read.c      reads and local calls (status, leases): which wait for what, and serving them
 *   read_rounds.c    the ReadIndex rounds that make reads linearizable
 *   jobs.c      reads of the database: single keys at once; ranges, transactions and hashes in slices
 *   page_fetch.c     reads that wait for pages from the disk, while the node goes on
 *   persist.c   raft's storage messages, sealing the backend
 *   log_memory.c     how much of the log stays in memory
 *   compaction.c     removes compacted revisions
 *   expiry.c    revokes expired leases
 *   snapshot.c  snapshots: saved, sent and received
 *   fence.c     messages from peers, and whether this member may take part
 *   healing.c   how a member that has lost a part of its log comes to take part again
 *   fitness.c   whether this member may answer from its data
 *   reports.c   what members tell each other about that
 *   comparison.c     whether their data are equal
 *   repair.c    how an unfit member gets another database
 *   members.c   configuration changes, publishing this member
 *   peers.c     the connections to other members, and their releases; a leader that is gone
 *   versions.c  the cluster version and the version of the database schema
 *   member_change.c  MemberAdd, MemberRemove and so on, on their way into the log
 *   offline.c   requests to a node that only reads stored data
 *   operation.c      the table of operations
 *   orders.c    operator commands: MoveLeader, Downgrade
 *   alarms.c    alarms
 *   authorize.c      identifies users and checks their permissions
 *   authentication.c users, roles and logins: the effects of their entries
 *   watching.c  watch requests
 *   recover.c   node_new, and the state built from a backend
 *   status.c    node_status and the gauges
 *   observe.c   durations, for metrics, warnings and the observer
 *   waits.c     what the time of requests is spent on
 *   trace.c     where slow requests spent their time
 */
#ifndef NODE_NODE_INTERNAL_H
#define NODE_NODE_INTERNAL_H

#include "auth/check.h"
#include "auth/store.h"
#include "auth/tokens.h"
#include "backend/backend.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/duration.h"
#include "base/rng.h"
#include "cluster/cluster.h"
#include "lease/lessor.h"
#include "mvcc/kv.h"
#include "mvcc/kv_check.h"
#include "node/guard.h"
#include "node/hook_points.h"
#include "node/node.h"
#include "node/observer.h"
#include "node/version_gate.h"
#include "raft/memory_storage.h"
#include "watch/watch.h"

#include <protobuf-c/protobuf-c.h>

enum {
    NODE_APPLY_GAP_MAX = 5000, /* proposals are refused if committed - applied exceeds this */
    NODE_READ_ASKS_MAX = 64,   /* unanswered requests for a read index that are remembered */
    NODE_ALARMS_MAX = 1024,
    NODE_SNAPSHOTS_MAX = 16, /* RAFT_SNAP messages that may wait */
    NODE_VERSION_SIZE = 40,  /* buffer size for a version as text */
};

/* The fields of InternalRaftRequest. */
enum node_field {
    NODE_FIELD_NONE = 0,
    NODE_FIELD_V2 = 2,
    NODE_FIELD_RANGE = 3, /* logged by etcd 3.0 */
    NODE_FIELD_HEADER = 100,
#define ENTRY(id, field, ...) NODE_FIELD_##id = field,
#include "node/entries.def"
#undef ENTRY
};

struct alarm {
    uint64_t member_id;
    int type; /* Etcdserverpb__AlarmType */
};

/* A first-in first-out queue of outputs. */
struct node_outbox {
    struct mail *oldest;
    struct mail **end;
};

/* Waiting RAFT_SNAP messages, oldest first. */
struct node_held_snapshots {
    struct node_peer_message *items[NODE_SNAPSHOTS_MAX];
    size_t count;
};

struct node_state {
    struct lessor *lessor;
    struct mvcc_store *store;
    struct cluster *cluster;
    struct auth_store *auth;
    struct alarm alarms[NODE_ALARMS_MAX];
    size_t alarm_count;
};

/* A RAFT_STORAGE_APPLY message that is being applied; `next` is the position of its next entry. */
struct node_apply_batch {
    struct raft_message message;
    size_t next;
    int64_t handed_at; /* by raft */
    STAILQ_ENTRY(node_apply_batch) link;
};

/* The parts of an InternalRaftRequest that can be found without unpacking it. */
struct node_entry_view {
    uint64_t id;
    struct auth_identity identity;
    uint32_t field;       /* field number of the request; 0: unknown */
    struct bytes message; /* the encoded request */
    bool is_header_last;  /* see node_gate_grant_order */
};

/* The input and output of applying one entry. */
struct node_application {
    const struct raft_entry *entry;
    struct node_entry_view view;
    struct node_request *waiter; /* the request to answer; NULL: none on this member */
    const void *message;         /* decoded; NULL if the function reads the encoded message */
    struct buf *response;        /* NULL if nobody waits for it */
    enum api_error status;
    int64_t lease;   /* that was granted or revoked; 0: none */
    uint64_t events; /* for watchers */
};

/* What the accounts of waiting time know about the log and raft. INT64_MAX stands for no such time. */
struct node_pipeline {
    int64_t synced_from, synced_at; /* the log's latest sync */
    int64_t syncing_since;          /* the one that is under way */
    int64_t handed_at;              /* when raft handed out the entries that are being applied */
};

struct node_held_watch;

/* ---- guard.c ---- */
/* Returns false if the request was refused, or waits until node_guard_release dispatches it again. */
bool node_guard_passes(struct node *node, struct node_request *request);
void node_guard_release(struct node *node);
int64_t node_guard_wake_at(const struct node *node);

/* ---- request.c ---- */
/* Carries out a request whose user is known. */
void node_dispatch(struct node *node, struct node_request *request);
void node_outbox_put(struct node_outbox *outbox, struct mail *mail);
struct mail *node_outbox_take(struct node_outbox *outbox);
/* Clears the results and the private fields of a request that is being submitted. */
void node_reset_request(struct node_request *request, int64_t now);
/* Returns a request to the caller, with an error or, for API_OK, with the response in node->scratch. */
void node_reply(struct node *node, struct node_request *request, enum api_error error);
/* Returns it with this response and takes over the reference. */
void node_reply_blob(struct node *node, struct node_request *request, struct blob *response);
void node_reply_text(struct node *node, struct node_request *request, const char *text);
void node_init_request_queues(struct node *node);
void node_queue_put(struct node_request_queue *queue, struct node_request *request);
void node_queue_remove(struct node_request *request);
/* Returns `error`. If there is one, it has interrupted the work on this request, which node_fail_requests must find. */
struct error *node_strand(struct node *node, struct node_request *request, struct error *error)
    __attribute__((warn_unused_result));
/* Answers all waiting requests with API_ERROR_STOPPED, which leaves open whether they have an effect. */
void node_fail_requests(struct node *node);
/* Appends all requests of `from`. */
void node_queue_move_all(struct node_request_queue *from, struct node_request_queue *to);
struct kv_header node_kv_header(const struct node *node);
void node_set_applied_term(struct node *node, uint64_t term); /* which all headers show */
/* Puts a response header with the current revision into node->scratch. */
void node_begin_response(struct node *node);

/* ---- ready.c ---- */
void node_take_ready(struct node *node);
/* Hands out a message that is no RAFT_SNAP, and takes ownership of it. */
void node_send(struct node *node, struct raft_message message);
/* The two halves of taking a ready. The stand-in does the second, and leaves the first for later. */
void node_take_states(struct node *node, const struct raft_ready *ready);
void node_route_messages(struct node *node, struct raft_messages *messages);

/* ---- expiry.c ---- */
struct node_expiry {
    int64_t next_at;        /* when to look for expired leases again */
    uint64_t revoked_until; /* the last index of a full portion of revocations; 0: no more have expired */
};

/* For the leader only. */
void node_maintain_leases(struct node *node);
/* Whether a full portion of revocations has been applied, so that the next one is due. */
bool node_has_revoked_portion(const struct node *node);

/* ---- compaction.c ---- */
struct node_compaction {
    struct node_request_queue requests; /* physical compactions that wait until the rows are removed */
    size_t rows;                        /* rows visited in the current batch */
    uint64_t began;                     /* the start, by node_clock; 0: no compaction is running */
    int64_t next_at;                    /* when the next batch may begin */
};

bool node_can_compact(const struct node *node);
struct error *node_compact_some(struct node *node) __attribute__((warn_unused_result));
void node_answer_compactions(struct node *node);

/* ---- status.c ---- */
void node_update_gauges(struct node *node);

/* ---- cost.c ---- */
enum { NODE_COST_MAX = 1000 * 1000 * 1000, NODE_COST_KINDS = 1024 };

struct node_costs {
    struct node_kind_cost {
        uint32_t events;
        uint32_t bytes_per_key; /* of its answer; 0: unknown */
    } kinds[NODE_COST_KINDS];   /* the last write of each kind, modulo their number */
};

struct node_demand node_demand_of(const struct node *node, const struct node_request *request);
/* Its work in units of mvcc_row_work. */
uint64_t node_demand_rows(struct node_demand demand);
/* The same for the compares of a transaction, which are not done in slices. */
uint64_t node_compare_rows(const struct node *node, const Etcdserverpb__TxnRequest *txn);
/* The bytes that a write will return, and its whole cost. */
uint64_t node_expected_answer(const struct node *node, struct node_demand demand);
uint32_t node_write_cost(const struct node *node, struct node_demand demand);
/* For each request that was applied. */
void node_measure_entry(struct node *node, const struct node_application *application);

/* ---- queuing.c ---- */
struct node_queuing {
    struct node_request_queue writes, reads; /* in the order in which they were queued */
    struct admission *admission;             /* orders the writes */
    struct fair_queue read_order;
    int64_t idle_since;  /* the time before it was spent on applying, or has been reported to `admission` */
    int64_t progress_at; /* when a proposal was last applied, or became the only one in flight */

    struct node_request_queue writes_without_memory, reads_without_memory;
    struct budget_queue claims; /* of those */
    int64_t poll_at;
};

/* Passes the request to node_propose, now or when it is its turn. */
void node_admit_write(struct node *node, struct node_request *request);
/* Returns true if any has had its turn. */
bool node_admit_waiting_writes(struct node *node);
/* Returns false if the read must not be served now, and waits in queuing.reads. */
bool node_admit_read(struct node *node, struct node_request *request);
/* NULL: nobody waits. node_take_next_read removes this request from the queue. */
struct node_request *node_next_read(const struct node *node);
void node_take_next_read(struct node *node);
/* Whether a response of about this size may be built. If not, drop what there is of it: the request waits for memory, and
 * then starts over. */
bool node_reserve_answer(struct node *node, struct node_request *request, uint64_t size)
    __attribute__((warn_unused_result));
/* For each request that is answered. */
void node_queuing_end(struct node *node, struct node_request *request);
/* For each applied entry, whichever member has proposed it. */
void node_queuing_applied(struct node *node, uint64_t id);
/* This run has spent so many nanoseconds on applying entries. */
void node_queuing_worked(struct node *node, int64_t time);
void node_queuing_run(struct node *node);
int64_t node_queuing_wake_at(const struct node *node);

/* ---- propose.c ---- */
/* For resending proposals that were lost with a leader or a connection (raft/shortcuts.c). */
struct node_resend {
    uint64_t oldest_epoch; /* no waiting proposal that is bound to this term has an earlier epoch */
    int64_t fail_at;       /* when writes that may have been lost with a former leader fail; 0: none */
};

void node_propose(struct node *node, struct node_request *request);
/* Whether so much waits to be applied, or for a leader, that node_propose refuses this request. */
bool node_refuses_proposals(const struct node *node, const struct node_request *request);
/* Proposes a request of the node itself, which nobody waits for: `message` becomes field `field` of an
 * InternalRaftRequest. It has root's permissions. Returns its id. */
uint64_t node_propose_internal(struct node *node, uint32_t field, struct bytes message);
void node_propose_checkpoint(struct node *node, int64_t lease, int64_t remaining);
/* Proposes the checkpoints that the lessor has due. */
void node_propose_due_checkpoints(struct node *node);
bool node_has_room(struct node *node, uint64_t cost);
uint64_t node_next_id(struct node *node);
/* Adds the request to the table of waiters, and to `queue`, until the entry with this id is applied. */
void node_register_waiter(struct node *node, struct node_request *request, uint64_t id,
                          struct node_request_queue *queue);
struct node_request *node_take_waiter(struct node *node, uint64_t id);
/* Removes a registered waiter. Returns true if its entry never reached raft and will not be proposed. */
bool node_withdraw(struct node *node, struct node_request *request);
/* Whether proposals must wait: there is no leader, or this leader is transferring its leadership. */
bool node_cannot_propose(const struct node *node);
/* Passes the collected proposals to raft. */
void node_flush_proposals(struct node *node);
void node_expire_proposals(struct node *node);
/* The first entry of a later term was applied, so proposals that were bound to earlier ones are lost. Proposes them
 * again. */
void node_repeat_proposals(struct node *node);
/* The same for those of earlier epochs, once the log is applied up to the beginning of the present one. */
void node_repeat_late_proposals(struct node *node);
/* Fails all writes that wait, and never uses their ids or the following ones again. */
void node_abandon_proposals(struct node *node);
/* Entries were skipped, so any proposal may have been applied. */
void node_doubt_proposals(struct node *node);

/* ---- apply.c ---- */
/* Returns false if the entry is malformed. */
bool node_view_entry(struct bytes entry, struct node_entry_view *view);
struct error *node_apply_some(struct node *node) __attribute__((warn_unused_result));
/* Answers a request that changes nothing as if it had been logged. */
struct error *node_apply_unlogged(struct node *node, struct node_request *request)
    __attribute__((warn_unused_result));
bool node_alarm_active(const struct node *node, int type);
/* The error with which an active alarm refuses an entry that costs this much of the quota, or API_OK. */
enum api_error node_alarm_refusal(const struct node *node, enum node_apply_kind kind, uint64_t cost);

/* ---- stand_in.c ---- */
struct node_stand_in {
    struct raft *raft;             /* set while raft is lent */
    struct node_pipeline pipeline; /* a copy for the node to read while raft is lent */
    bool is_in_step;
    STAILQ_HEAD(, node_deferred_ready) deferred; /* raft's state changes, for the next node_tick */
    /* Requests that are submitted before `until` may have waited since `since`, because of a long run. */
    struct node_stall_allowance {
        int64_t since, until;
        int64_t since_until; /* a long run that begins earlier does not change `since` */
    } allowance;
};

/* Between these two calls, do not use raft, the log, snapshots, or the outboxes of log and peers, and do not change the cluster. Afterwards
 * raft may be ahead of node->soft, term and committed, if node->run_is_long is set. */
void node_lend_raft(struct node *node);
void node_reclaim_raft(struct node *node);
/* Processes what the stand-in has deferred. For node_tick, before it sets the time. */
void node_end_long_run(struct node *node, int64_t now);
void node_drop_deferred_readies(struct node *node);
/* For node_request.node.arrived. */
int64_t node_arrival(const struct node *node);

/* ---- short_requests.c ---- */
/* If these return false, the work is left to the next run. */
bool node_may_apply(const struct node *node, const struct raft_entry *entry);
bool node_may_serve(const struct node *node, const struct node_request *request);

/* ---- operation.c ---- */
/* Who may submit a request. */
enum node_submitter {
    NODE_BY_ANYONE, /* anyone, even without logging in */
    NODE_BY_USER,
    NODE_BY_ADMIN,
    NODE_BY_ADMIN_TO_CHANGE, /* users may list alarms, only administrators may change them */
};

/* A row of operations.def. */
struct node_operation_row {
    void (*submit)(struct node *node, struct node_request *request);
    enum node_submitter submitter;
    /* Checks the user's permission when the request is served. NULL: this is checked on submission or
     * when the entry is applied. */
    enum api_error (*check)(const struct auth_check *check, const struct node_request *request);
    enum node_field field; /* the request's field in InternalRaftRequest */
    size_t kind;           /* enum node_apply_kind of that entry; NODE_APPLY_KINDS: none */
};
const struct node_operation_row *node_operation_row(enum node_operation operation)
    __attribute__((returns_nonnull));

/* ---- authorize.c ---- */
struct node_token_refusals {
    uint64_t count;  /* tokens refused since the last warning */
    int64_t warn_at; /* the earliest time for the next warning */
};

/* Root while authentication is enabled; otherwise nobody. */
struct auth_identity node_root_identity(const struct node *node);
/* Finds the user from the identity that a request shows; nobody while authentication is disabled. May return
 * API_ERROR_INVALID_AUTH_TOKEN. The name is borrowed until the next entry is applied. */
enum api_error node_identify(struct node *node, const struct node_identity *shown,
                             struct auth_identity *identity);
enum api_error node_identify_request(struct node *node, const struct node_request *request,
                                     struct auth_identity *identity);
/* The check on submission. */
enum api_error node_authorize(struct node *node, const struct node_request *request);
/* The checks before a read is served and, because a long read may take several runs, before it is
 * answered. */
enum api_error node_authorize_read(struct node *node, struct node_request *request);
enum api_error node_authorize_answer(const struct node *node, const struct node_request *request);
/* Returns NULL, or the reason for refusing the watch. */
const char *node_authorize_watch(struct node *node, const struct node_identity *shown, struct bytes key,
                                 struct bytes range_end);
/* These return true if the user is not known yet. The request then waits. */
bool node_hold_request(struct node *node, struct node_request *request);
bool node_hold_watch(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                     const ProtobufCMessage *request);
/* Of one stream, or of all streams if NULL. */
void node_drop_held_watches(struct node *node, const struct watch_stream *stream);
/* Continues requests that need not wait any longer. */
void node_release_held(struct node *node);

/* ---- authentication.c ---- */
/* For the last column of entries.def. */
struct version node_release_for_user_add(struct bytes message);
struct version node_release_for_password(struct bytes message);
struct version node_release_for_permission(struct bytes message);
void node_serve_password(struct node *node, struct node_request *request);
typedef struct error *node_apply_function(struct node *node, struct node_application *application);
/* The functions named in entries.def. */
node_apply_function node_apply_auth_enable, node_apply_auth_disable, node_apply_auth_status,
    node_apply_authenticate, node_apply_user_add, node_apply_user_delete, node_apply_user_get,
    node_apply_user_change_password, node_apply_user_grant_role, node_apply_user_revoke_role,
    node_apply_user_list, node_apply_role_add, node_apply_role_delete, node_apply_role_get,
    node_apply_role_list, node_apply_role_grant_permission, node_apply_role_revoke_permission;

/* ---- watching.c ---- */
/* Handles a watch request whose user is known. */
void node_watch_run(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                    const void *watch_request);

/* ---- read.c ---- */
void node_read_submit(struct node *node, struct node_request *request);
/* All renewals that have arrived before this time are served. Leases that expire later must not end yet. */
int64_t node_renewed_until(const struct node *node);
struct error *node_read_serve(struct node *node) __attribute__((warn_unused_result));
/* Answers any request to an unfit member at once. */
void node_read_serve_unfit(struct node *node, struct node_request *request);
struct error *node_serve_settled(struct node *node) __attribute__((warn_unused_result));

/* ---- read_rounds.c ---- */
struct node_rounds {
    uint64_t latest; /* the number of the latest ReadIndex round */
    struct node_read_ask {
        uint64_t id, round;
        int64_t at;
    } asks[NODE_READ_ASKS_MAX]; /* unanswered ReadIndex requests, oldest first */
    size_t ask_count;
    int64_t retry_at;
    /* The duration of the shortest round in this period and in the one before; 0: there was none. */
    int64_t shortest, shortest_before, period_end;
};

/* Starts ReadIndex rounds, repeats them and times them out. */
void node_read_advance(struct node *node);
void node_read_state(struct node *node, const struct raft_read_state *state);
void node_read_leader_changed(struct node *node);
/* When node_read_advance can begin the next round without an input; INT64_MAX: never. */
int64_t node_read_wake_at(const struct node *node);

/* ---- jobs.c ---- */
struct node_jobs {
    struct node_request_queue queue;     /* the first job runs next */
    struct node_request *quantum_holder; /* a job that keeps its turn while it waits for a fetch, or NULL */
    bool were_postponed;                 /* the last run left the jobs to the next one */
    struct blob_list garbage;            /* pieces of cancelled ranges, which are freed a few per run */
    uint64_t read_work;                  /* work done for reads in this run, in units of mvcc_row_work */
};

/* Serves a range, a read-only transaction or a hash, or begins to. */
struct error *node_job_begin(struct node *node, struct node_request *request)
    __attribute__((warn_unused_result));
/* Frees the job of a request that is not in the queue of jobs. */
void node_job_abandon(struct node *node, struct node_request *request);
/* Continues a job after a fetch. */
void node_job_resume(struct node *node, struct node_request *request);
/* Gives the jobs their share of this run. */
struct error *node_jobs_run(struct node *node) __attribute__((warn_unused_result));
/* Jobs refer to the applied state. Before it is replaced, this makes them start again. */
void node_jobs_restart(struct node *node);
bool node_may_read_more(const struct node *node);

/* ---- page_fetch.c ---- */
/* Work of the node itself that reads many rows. */
enum node_scan { NODE_SCAN_COMPACTION, NODE_SCAN_WATCHERS, NODE_SCANS };

/* Which pages are in the page cache, and who waits for the others. */
struct node_cache {
    struct bolt_residency residency;
    int64_t residency_until;
    struct node_fetch fetch;                  /* the fetch in progress; count 0: none */
    struct node_request_queue reads_missed;   /* reads that wait for the next fetch */
    struct node_request_queue reads_fetching; /* reads that wait for the current fetch */
    struct node_scan_wait {
        struct bolt_extent missed; /* count 0: the scan does not wait */
        bool is_fetching;
    } scans[NODE_SCANS];
};

/* Between these two calls, reads of the backend fail instead of waiting for the disk. node_cached_end takes
 * their result. If it is that failure, it sets *missed and returns NULL; otherwise missed->count becomes 0. */
void node_cached_begin(struct node *node);
struct error *node_cached_end(struct node *node, struct error *error, struct bolt_extent *missed)
    __attribute__((warn_unused_result));
/* If the request has missed a page, this lets it wait and returns true. Afterwards its job continues, or it is
 * served again. */
bool node_waits_for_fetch(struct node *node, struct node_request *request);
bool node_scan_waits(const struct node *node, enum node_scan scan);
/* Returns NULL if there is nothing to fetch, or the previous fetch is not done. */
const struct node_fetch *node_next_fetch(struct node *node);

/* ---- persist.c ---- */
/* The progress of writes to the log's disk. */
struct node_disk {
    size_t writes_pending;          /* writes that were handed out and are not yet durable */
    int64_t progress_at;            /* when a write last became durable, or was handed to the idle disk */
    int64_t synced_from, synced_at; /* the latest sync: when its oldest write was handed out, and its end */
    int64_t commit_write_at;        /* when the commit index gets a write of its own; 0: it is written */
    /* A RAFT_STORAGE_APPEND with only a commit index, which waits for the pending writes; term 0: none. */
    struct raft_message commit_append;
};

void node_storage_append(struct node *node, struct raft_message *message);
void node_storage_apply(struct node *node, struct raft_message *message);
void node_deliver(struct node *node, struct raft_messages *responses);
void node_write_commit_when_due(struct node *node);
/* When the time has come for the active batch. */
int64_t node_seal_time(const struct node *node);
void node_seal_when_due(struct node *node);
/* Whether too much is uncommitted to apply more entries. */
bool node_backend_is_behind(const struct node *node);
/* Whether everything that was applied at the first call for this request is committed. If not, the
 * node seals a batch soon. */
bool node_is_settled(struct node *node, struct node_request *request);
void node_write_log(struct node *node, struct node_log_write *write);
/* How long the disk of the log has finished no write, in nanoseconds; 0: none is waiting. */
int64_t node_log_waits(const struct node *node);
/* Unlike the fields that it comes from, this may be read while raft is lent. */
struct node_pipeline node_pipeline(const struct node *node);
/* Hands over the leadership if the disk of the log hangs while other members go on. A leader would have to
 * keep all entries in memory; a follower is sent only as many as it confirms. */
void node_leave_hung_disk(struct node *node);

/* ---- log_memory.c ---- */
struct node_log_memory {
    uint64_t compacted_at;  /* the applied index at the last compaction of the in-memory log */
    uint64_t slowest_index; /* the slowest member's last entry at that compaction */
    bool has_surplus;       /* entries are left for the next run to drop */
    int64_t kept_until;     /* until when the log is kept for a member that has received a snapshot */
};

void node_compact_log(struct node *node);
/* Keeps the log for a while, because a member has received a snapshot and will ask for the next entries. */
void node_keep_log(struct node *node);
/* Whether so many entries wait to be committed or applied that no client may add more. */
bool node_log_is_full(const struct node *node);
/* Whether the message must be dropped, because it brings more entries than this member can hold. */
bool node_log_refuses(const struct node *node, const struct raft_message *message);
/* Hands over the leadership if other members go on proposing although the log is full. */
void node_leave_overfull_log(struct node *node);

/* ---- snapshot.c ---- */
/* Saves a snapshot if enough entries were applied since the last one. */
void node_snapshot_when_due(struct node *node);
/* For node_ready.snapshot_file, when the sealed batch is handed out. */
const struct raft_snapshot *node_snapshot_file(struct node *node);
/* The snapshot with this index is on disk, both its file and its WAL record. */
void node_snapshot_saved(struct node *node, uint64_t index);
/* Takes a RAFT_SNAP message from raft. */
void node_snapshot_hold(struct node *node, struct node_peer_message *message);
/* Whether a snapshot waits and the backend holds exactly the applied entries. */
bool node_snapshot_wants_seal(const struct node *node);
/* The backend was sealed; the sealed batch was committed. */
void node_snapshot_sealed(struct node *node);
void node_snapshot_committed(struct node *node);
void node_snapshot_forget_all(struct node *node);
bool node_is_sending_snapshot(const struct node *node);
/* Raft has accepted this snapshot; its log write is durable. */
void node_snapshot_taken(struct node *node, const struct raft_snapshot *snapshot);
void node_snapshot_durable(struct node *node, const struct raft_snapshot *snapshot);
/* True from node_snapshot_taken until node_installed. Meanwhile nothing is applied, read or committed. */
bool node_is_installing(const struct node *node);
/* True from handing out node_ready.install until node_installed. Meanwhile the caller owns
 * the backend's node side. */
bool node_backend_is_away(const struct node *node);
uint64_t node_backend_size(const struct node *node);
/* The last entry whose effects the data have. After a restart or a repair, the applied index is lower for a while. */
uint64_t node_data_index(const struct node *node);
void node_install_when_due(struct node *node);
/* Installs the database that was received for an entry of the log, which stays as it is. Does nothing while a batch
 * is in flight. */
void node_install_beside_log(struct node *node, uint64_t index);

/* ---- recover.c ---- */
/* Makes `state` the node's state and leaves the previous one in it (at first, an empty one). */
void node_exchange_state(struct node *node, struct node_state *state);
/* How long a request may take, in nanoseconds. */
int64_t node_request_timeout(const struct node_config *config);

/* ---- fence.c ---- */
struct node_fence {
    struct error *reason;           /* why the member must stop; NULL: it takes part */
    int64_t origin;                 /* as in node_recovery */
    bool may_be_published;          /* as in node_recovery */
    struct raft_ids agreeing_peers; /* peers whose view does not contradict this member's data */
    struct raft_messages held;      /* messages that wait for their sender's view */
    struct raft_ids ignored;        /* members that were removed before this one started */
};

/* Call this once raft exists. */
void node_fence_init(struct node *node, const struct node_recovery *recovery);
void node_fence_deinit(struct node *node);
/* Returns ERROR_FENCED, with the reason, if the member must take no part. */
struct error *node_check_fence(const struct node *node) __attribute__((warn_unused_result));

/* ---- healing.c ---- */
/* What another member has said since this one began to heal. */
struct node_healing_peer {
    uint64_t id;
    struct raft_ids voters; /* the voters that the peer lists; empty: unknown */
    bool is_unasked;        /* the peer was unreachable, so its messages may come from a copy */
    bool has_campaigned;    /* `term` and `end` are from its latest vote request */
    uint64_t term;
    struct raft_position end;
};

struct node_healing {
    enum { NODE_SOUND, NODE_RAISING_FENCE, NODE_ASKING, NODE_CATCHING_UP } stage;
    bool has_just_begun; /* healing began after the last run */
    int64_t announce_at, timeout_at;
    /* NODE_ASKING */
    uint64_t leader;     /* the sender of the latest heartbeat; 0: none came since the last question */
    uint64_t first_term; /* the term of the first answer; 0: there was none */
    uint64_t questions, earlier_questions; /* ReadIndex requests: in all, and before this stage */
    int64_t ask_at;
    struct node_healing_peer *peers;
    size_t peer_count;
    /* NODE_CATCHING_UP */
    struct raft_position floor;
};

/* Makes the leader of `term` stand for re-election, after which it knows nothing about the logs of the others. */
void node_demand_reelection(struct node *node, uint64_t leader, uint64_t term);
/* The member has found that it has lost what `evidence` says. */
void node_healing_begin(struct node *node, const char *evidence);
/* For a member that was healing when it stopped. Call this once raft exists. */
void node_healing_resume(struct node *node);
void node_healing_deinit(struct node *node);
/* Whether it does not know yet what it may have promised. Then messages go to node_healing_hear, and not to raft. */
bool node_healing_asks(const struct node *node);
void node_healing_hear(struct node *node, const struct raft_message *message);
void node_healing_learn_view(struct node *node, uint64_t id, const struct node_peer_view *view);
/* The part of beginning that the stand-in cannot do. */
void node_healing_start_over(struct node *node);
/* A write with NODE_FENCE_RAISE is durable. */
void node_healing_fenced(struct node *node);
/* Sends the questions that are due, and lifts the fence. Raft must have nothing ready. */
void node_heal(struct node *node);

/* ---- fitness.c ---- */
struct node_condition {
    enum node_fitness fitness;
    int64_t unfit_since;
    /* Ticks are counted instead of time, so that a paused process does not blame its disk. */
    uint64_t commit_ticks, last_commit_ticks, fetch_ticks;
    uint64_t stand_in_ticks; /* of the current long run; belongs to the stand-in */
    uint64_t outpaced_ticks; /* for which another database has kept up while this one is stuck */
};

static inline bool node_fitness_needs_repair(enum node_fitness fitness)
{
    return fitness == NODE_DAMAGED || fitness == NODE_DIVERGED;
}

void node_become_unfit(struct node *node, enum node_fitness cause, const char *evidence);
void node_become_fit(struct node *node);
/* Makes the member unfit if anybody has found damage in the backend. Then `error`, which may be NULL, is dealt with if
 * it is ERROR_CORRUPT; any other one is returned. */
struct error *node_notice_damage(struct node *node, struct error *error) __attribute__((warn_unused_result));
/* For how many ticks the database has kept this member waiting: now, or in its last commit. */
uint64_t node_database_ticks(const struct node *node);
/* For each tick of raft, in node_tick and in the stand-in. */
void node_fitness_tick(struct node *node);
void node_fitness_stand_in_tick(struct node *node);
/* For the end of each run that was not long. */
struct error *node_fitness_run(struct node *node) __attribute__((warn_unused_result));

/* ---- comparison.c ---- */
enum { NODE_DIGESTS = 11, NODE_RECENT_DIGESTS = 64 };

/* The digest of a member's data after the entry at `index`; 0: none. */
struct node_digest {
    uint64_t index, value;
};

struct node_comparison {
    struct node_digest reported[NODE_DIGESTS];      /* [n]: at the last index that is a multiple of 4^n */
    struct node_digest recent[NODE_RECENT_DIGESTS]; /* each at its index modulo their number */
    uint64_t outvoted_at; /* a majority agrees on other data at this index; 0: not so */
    bool is_due;
    int64_t warn_at;
};

void node_set_mark(struct node *node, enum node_mark mark, bool is_set);
/* For each applied entry. */
void node_record_digest(struct node *node);
void node_compare(struct node *node);
/* Whether a running member serves other data, and no majority confirms this one's. */
bool node_is_disputed(struct node *node);
/* The data were replaced. */
void node_forget_digests(struct node *node);

/* ---- reports.c ---- */
struct node_report {
    enum node_fitness fitness;
    bool wants_database, has_database; /* for its repair: from the leader; received, and not yet installed */
    bool wants_answer;
    bool is_copy;
    uint64_t index; /* of the last entry in its data */
    uint64_t database_ticks;
    struct node_digest digests[NODE_DIGESTS];
};

void node_report_encode(const struct node_report *report, struct buf *out);
/* Skips fields that it does not know. */
bool node_report_decode(struct bytes encoded, struct node_report *report);

struct node_reporting {
    int64_t next_at;
    int64_t hurry_until;
};

/* For a while, this member reports at every tick, and asks the others to answer. */
void node_hurry_reports(struct node *node);
void node_report_when_due(struct node *node);
void node_hear_report(struct node *node, const struct raft_message *message);
/* This member's report if it is at most so many election timeouts old; otherwise NULL. */
const struct node_report *node_fresh_report(struct node *node, uint64_t id, int64_t elections);
bool node_peer_is_unfit(struct node *node, uint64_t id);

/* ---- repair.c ---- */
struct node_repair {
    int64_t ask_at, warn_at;
    int64_t hopeless_since;        /* all other voters need a repair, too; 0: not so */
    struct raft_position received; /* of the database that waits to be installed; index 0: none */
    uint64_t count;                /* repairs that each began within an hour of the one before */
    int64_t last_at;

    /* From a leader that takes no reports */
    uint64_t feigns_after;   /* the log is said to be empty to the leaders of later terms; 0: to none */
    uint64_t taken, rebuilt; /* of their entries, the last that was accepted, and the last that was applied */
    struct node_rebuild next, handed; /* for node_ready.rebuild */
    size_t next_bytes;

    int64_t donate_at; /* at the leader: the earliest time to send its database again */
};

void node_repair_begin(struct node *node);
/* Another database was installed, by whichever path. */
void node_repair_end(struct node *node);
void node_repair_deinit(struct node *node);
bool node_wants_database(const struct node *node);
/* Returns true if the message is dealt with, and not for raft. */
bool node_repair_intercepts(struct node *node, const struct raft_message *message);
/* Raft has had this RAFT_SNAP. */
void node_repair_hear_snapshot(struct node *node, const struct raft_message *message);
/* Returns ERROR_CORRUPT if no other member has a database to give. */
struct error *node_repair_run(struct node *node) __attribute__((warn_unused_result));
const struct node_rebuild *node_next_rebuild(struct node *node);
/* For a fit leader: sends its database to a member that wants it. */
void node_donate(struct node *node);

/* ---- members.c ---- */
/* Whether `id` is a voter, and not this member. */
bool node_is_other_voter(const struct node *node, uint64_t id);
/* Applies the form in which members of 3.4 and 3.5 log cluster versions and member attributes. */
struct error *node_apply_v2_request(struct node *node, const struct raft_entry *entry)
    __attribute__((warn_unused_result));
void node_set_attributes(struct node *node, const struct raft_entry *entry, uint64_t id, const char *name,
                         const struct cluster_urls *client_urls);
void node_member_list(struct node *node, struct node_request *request);
/* Appends the members as fields of a response. */
void node_write_members(struct node *node, struct buf *out, uint32_t field);

/* ---- member_change.c ---- */
void node_change_members(struct node *node, struct node_request *request);
/* Proposes the change after its ReadIndex round. */
void node_propose_member_change(struct node *node, struct node_request *request);
bool node_is_member_change(const struct node_request *request);
/* Starts again with the changes that waited for a leader. */
void node_release_member_changes(struct node *node);
bool node_has_good_urls(const Etcdserverpb__MemberAddRequest *request);
void node_answer_member_change(struct node *node, struct node_request *request);

/* ---- peers.c ---- */
/* Room for all members, and for as many that are not known as members yet. */
enum { NODE_PEERS_MAX = 2 * CLUSTER_MEMBERS_MAX };

/* What is known about another member's process. */
struct node_peer {
    uint64_t id;
    struct version version;       /* zero: unknown */
    struct version last_version;  /* the last one that was known */
    struct version version_limit; /* see node_peer_version_limit; zero: it has none */
    bool sorts_like_etcd;         /* a cetcd that knows AUTH_ORDER_ETCD */
    int64_t active_since;         /* time since which a connection is up; 0: none */
    bool has_no_overrides;        /* it has said so since it connected */
    bool is_lost;                 /* there was a connection, and now there is none */
    int64_t heartbeat_at;         /* when the last heartbeat was sent to it */
    int64_t election_timeout;     /* 0: unknown */
    int64_t counts_until; /* it counts as active, although a quorum check has made raft forget its answers */
    enum { NODE_REPORTS_UNKNOWN, NODE_REPORTS_TAKEN, NODE_REPORTS_NOT_TAKEN } reports;
    struct node_report report;                                             /* its latest */
    int64_t reported_at;                                                   /* 0: never */
    enum { NODE_DATA_UNKNOWN, NODE_DATA_EQUAL, NODE_DATA_DIFFERENT } data; /* compared with this member's */
};

/* The fast election after the leader's process has exited. */
struct node_failover {
    struct node_campaigns {
        uint64_t term;         /* the term of the lost leader */
        int64_t delay, period; /* the time before this member's first campaign, and between two */
        int64_t next, end;     /* when to campaign next (0: never), and when to stop */
    } campaigns;
    int64_t expects_leader_until; /* an election timeout after the leader has gone */
};

/* Campaigns if the leader has gone and it is this member's turn. */
void node_campaign_when_due(struct node *node);
/* Call this before raft's tick, which may be a quorum check. */
void node_remember_active_peers(struct node *node);
/* NULL: nothing was reported about this id. */
struct node_peer *node_find_peer(struct node *node, uint64_t id);
/* NULL: there is no room. */
struct node_peer *node_find_or_add_peer(struct node *node, uint64_t id);
/* How long a connection to this member has been up, in nanoseconds; -1: there is none. `context` is the
 * node. */
int64_t node_connected_for(void *context, uint64_t id);

/* ---- versions.c ---- */
struct node_versions {
    int64_t check_at; /* when the leader checks the cluster version again */
    /* The version from which a cancelled downgrade began, if all members still run it; otherwise zero. */
    struct version returns_to;
    struct version schema; /* last known schema version of the database; zero: unknown */
    uint64_t schema_batch; /* if not 0, a lower version is stored, and counts once this batch is committed */
    /* A snapshot must cover this index, because an etcd of the cluster's version may fail to replay up to it. */
    uint64_t newer_index;
    uint64_t v2_index;         /* last entry with a request of the v2 API that was applied or skipped */
    uint64_t bare_v2_index;    /* last v2 request that is not inside an InternalRaftRequest */
    uint64_t after_3_4_index;  /* last entry that etcd 3.4 cannot apply */
    uint64_t unreadable_index; /* an etcd that may join the cluster cannot read the log up to here */
};

void node_format_version(char text[NODE_VERSION_SIZE], struct version version);
/* The storage version in the bucket meta, as snapshots report it; "" up to 3.5, which does not store one. */
char *node_stored_version(struct node *node, char text[NODE_VERSION_SIZE]);
/* The same, but without a stored version it is derived from the rest of the database. */
char *node_storage_version(struct node *node, char text[NODE_VERSION_SIZE]);
void node_follow_cluster_version(struct node *node);
/* Remembers an entry with a request of the v2 API, which etcd 3.7 cannot read. */
void node_note_v2_entry(struct node *node, const struct raft_entry *entry);
/* Remembers any other entry, if some etcd cannot apply it. */
void node_note_entry(struct node *node, const struct node_entry_view *view, uint64_t index);
/* The same after a change of members. etcd 3.4 and 3.5 would refuse a second learner when they replay it. */
void node_note_member_change(struct node *node, uint64_t index);
/* Another release might apply this entry differently. So it is not replayed, and whoever lacks it gets a snapshot. */
void node_cover_entry(struct node *node, uint64_t index);
/* The cluster version. Returns false until the leader has heard from all members of a new cluster. */
bool node_settled_version(const struct node *node, struct version *version);
/* Whether a member that has just connected is about to report a release that may matter to the gate. */
bool node_awaits_releases(const struct node *node);
/* Returns why the members could not finish a downgrade to this version, or API_OK. */
enum api_error node_check_downgrade_members(struct node *node, struct version target);
/* Whether this member presents itself as the given release or a later one. */
bool node_is_release(const struct node *node, struct version release);
/* Whether this member supports clusters and data of this version. */
bool node_accepts_version(const struct node *node, struct version version);
/* Fails if it does not. */
struct error *node_check_cluster_version(const struct node *node, struct version version)
    __attribute__((warn_unused_result));
/* Applies the entry at `index`, which sets the cluster version. */
struct error *node_set_cluster_version(struct node *node, struct version version, uint64_t index)
    __attribute__((warn_unused_result));
/* The same for an entry that was applied before the restart. */
void node_note_version_entry(struct node *node, struct version version, uint64_t index);
/* At startup: logs why the cluster version is lower than this release, and how to raise it. */
void node_log_version(struct node *node);
/* The leader's part in agreeing on a cluster version. */
void node_check_version_soon(struct node *node);              /* a downgrade began or ended: check sooner */
void node_downgrade_changes(struct node *node, bool enabled); /* call before the change is stored */

/* ---- orders.c ---- */
void node_move_leader(struct node *node, struct node_request *request);
void node_answer_transfers(struct node *node);
/* Whether the request is well-formed. Checked before permissions. */
enum api_error node_check_downgrade_request(const Etcdserverpb__DowngradeRequest *request);
/* VALIDATE and ENABLE wait for a ReadIndex round first. */
void node_downgrade(struct node *node, struct node_request *request);
void node_begin_downgrade_response(struct node *node);

/* ---- alarms.c ---- */
struct error *node_alarms_recover(struct backend *backend, const struct logger *logger,
                                  struct node_state *state) __attribute__((warn_unused_result));
/* Applies an AlarmRequest. Appends the alarms to `response`, which is NULL if nobody waits. */
void node_alarm_apply(struct node *node, const Etcdserverpb__AlarmRequest *request, struct buf *response);
/* Proposes an alarm of this type for this member and returns the proposal's id. */
uint64_t node_alarm_raise(struct node *node, int type);
uint64_t node_alarm_no_space(struct node *node); /* also logs it */
void node_show_alarms(struct node *node);        /* updates the metrics */

/* ---- observe.c ---- */

/* An entry that was applied, or a read that was served. */
struct node_observation {
    const struct node_request *request; /* the answered request; NULL: it came from another member */
    struct metric_histogram *histogram; /* NULL: none */
    uint64_t began;                     /* node_clock() */
    const char *prefix;                 /* "", "read-only range ", "read-only txn " */
    const char *field_name;             /* entries: field name in InternalRaftRequest; NULL: a read */
    uint64_t id;                        /* entries only */
    const ProtobufCMessage *message;    /* the request */
    size_t response_size;
    uint64_t response_count;
    bool counts_keys;
    enum api_error status;
};

/* Returns 0 if nothing is measured. */
uint64_t node_clock(const struct node *node);
void node_observe_answer(struct node *node, struct node_request *request);
/* The time between these two calls is the request's. Its answer ends that time, too. */
void node_work_begin(struct node_request *request, uint64_t now);
void node_work_end(const struct node *node, struct node_request *request);
/* Answers NODE_ASK_OBSERVER. */
void node_observe_position(struct node *node, enum node_position_event event);
void node_ask_observer(struct node *node, struct node_request *request);
void node_observe(struct node *node, const struct node_observation *observation);
/* A leader is sending a heartbeat to this member. Warns if it is late. */
void node_observe_heartbeat(struct node *node, uint64_t to);
void node_init_histograms(struct node_metrics *metrics);

/* ---- waits.c ---- */

/* A read changes hands. */
void node_wait_for(struct node *node, struct node_request *request, enum wait wait);
void node_account_end(struct node *node, struct node_request *request, int64_t now);
/* For each tick of raft. */
void node_account_waiting(struct node *node);

/* ---- trace.c: where slow requests spent their time ---- */

/* Requests that take longer are traced. etcd has no option for this. */
#define NODE_TRACE_THRESHOLD (100 * MILLISECOND)
static inline bool node_is_traced(int64_t began, uint64_t now)
{
    return now > (uint64_t)began + (uint64_t)NODE_TRACE_THRESHOLD;
}

/* Traces observation->request, which was slow and whose answer was known at `now` (by node_clock). The answer
 * to a transaction must be in node->scratch. */
void node_trace_observation(struct node *node, const struct node_observation *observation, uint64_t now);
/* The request ends without an answer, because the client gave up or it timed out. etcd traces this for
 * reads. */
void node_trace_given_up(struct node *node, const struct node_request *request);
/* A physical compaction that may have been slow is finished. request->node.began: when it was applied. */
void node_trace_compaction(struct node *node, const struct node_request *request);
/* node->read_round, which was slow, can be served now. */
void node_trace_read_round(struct node *node);

/* ---- the node ---- */

struct node {
    struct node_config config;
    const struct logger *logger;
    struct logger raft_logger; /* the same logger, named "raft" */
    struct log_quota traces;
    struct rng rng;

    /* Time */
    int64_t now;
    uint64_t wall_ms;
    int64_t next_tick;
    int64_t request_timeout;

    /* Raft and its in-memory log */
    struct raft *raft;
    struct raft_memory_storage *log;
    uint64_t stable_index, stable_term; /* last entry reported to raft as durable */
    uint64_t stable_at;                 /* the term in which it was reported */
    struct raft_soft_state soft;
    uint64_t term;
    uint64_t committed;
    uint64_t applied;
    uint64_t applied_term;
    int64_t leader_since;   /* when the current leader became known */
    int64_t leave_again_at; /* when to hand over the leadership again if nobody took it */
    STAILQ_HEAD(, node_apply_batch) apply_queue;

    /* Long work */
    bool run_is_brief; /* node_run_briefly */
    bool run_is_long;  /* reclaim_raft has said so since the last node_tick */

    /* Snapshots saved by this member */
    uint64_t snapshot_index; /* index of the newest one on disk */
    uint64_t applied_bytes;  /* size of the entries that were applied since the last one was begun */
    /* Being saved; it waits until the backend is committed up to its index. index 0: none. */
    struct raft_snapshot snapshot;
    uint64_t snapshot_wanted; /* see node_save_snapshot_from */
    bool snapshot_has_file;   /* it was handed out as node_ready.snapshot_file */
    bool snapshot_written;    /* it was handed out in a log write */
    /* Snapshots sent to other members */
    struct node_held_snapshots snapshots_held;   /* waiting for the backend to be sealed */
    struct node_held_snapshots snapshots_sealed; /* waiting for the sealed batch to be committed */
    size_t snapshots_sending;                    /* handed out and not yet reported */
    /* A snapshot received from the leader: raft has accepted it, its log write is
     * durable, it is being installed */
    uint64_t received_index;
    uint64_t durable_index, durable_term;
    uint64_t install_index, install_term; /* 0: none */
    bool install_collected;
    bool install_keeps_log;               /* see node_install_beside_log */
    uint64_t away_size, away_size_in_use; /* the backend's size before it was replaced */

    /* Applied state */
    struct backend *backend;
    struct mvcc_store *store;
    struct kv kv;
    struct lessor *lessor;
    struct cluster *cluster;
    struct watch_hub *watches;
    struct auth_store *auth;
    struct auth_tokens *tokens;
    bool membership_changed; /* since node_collect */
    struct node_peer peers[NODE_PEERS_MAX];
    size_t peer_count;
    int64_t started_at;     /* time of the first tick */
    bool may_advance_ticks; /* the wait for a leader may still be shortened */
    struct alarm alarms[NODE_ALARMS_MAX];
    size_t alarm_count;
    struct arena *arena; /* for the entry that is being applied; reset after each one */
    struct buf scratch;  /* for encoding responses and entries */

    /* Writes */
    uint64_t next_id;
    struct node_proposal {
        uint64_t id;
        struct blob *entry;
        struct node_request *request; /* NULL: the node's own */
    } * proposals;                    /* collected for the next node_run, in order of their ids */
    size_t proposal_count, proposal_capacity;
    struct node_request *waiters;             /* hash table by node.id */
    struct node_request_queue proposed;       /* all waiters with a timeout, oldest first */
    struct node_request_queue member_changes; /* waiters without a timeout */
    struct node_request_queue changes_held;   /* not proposed yet because there is no leader */
    struct node_request_queue transfers;      /* waiting for another member to become leader */
    bool publishing;                          /* this member's attributes were proposed */
    int64_t publish_retry;
    bool published;
    struct raft_position recovered; /* the end of the log at startup, or after healing */

    /* Requests whose user is unknown until more entries are applied */
    struct node_request_queue unidentified;
    TAILQ_HEAD(, node_held_watch) held_watches;
    size_t held_watch_count;

    struct node_request_queue guarded; /* requests that the guard lets wait */
    int64_t guarded_until;             /* when the first of them is due */

    /* Reads */
    struct node_request_queue reads_local;   /* serializable reads and local calls: served in the next run */
    struct node_request_queue reads_waiting; /* waiting for the next ReadIndex round */
    struct node_request_queue reads_asked;   /* part of a round that is under way, oldest first */
    struct node_request_queue reads_confirmed; /* waiting until their read_index is applied; ordered by it */
    uint64_t read_index;                       /* highest index of the confirmed reads */
    struct node_read_round {
        int64_t asked_at, confirmed_at;
        uint64_t index, applied; /* read_index, and the applied index when it was confirmed */
        bool waits;              /* reads wait for `index` to be applied; this is the oldest such round */
    } read_round;
    struct node_request_queue settling; /* hashes and snapshots that wait until the backend is committed */

    /* Backend */
    struct backend_batch *sealed; /* handed out by node_collect and not yet committed; at most one exists */
    bool batch_collected;
    uint64_t sealed_index;                      /* consistent index of the sealed batch */
    uint64_t backend_durable;                   /* consistent index that is known to be committed */
    uint64_t batches_sealed, batches_committed; /* number so far */
    bool seal_now;
    int64_t seal_at, small_seal_at; /* the earliest times for the next batch, and for a small one */

    /* The state of single modules. Each struct is defined above, with the functions of its file. */
    struct node_fence fence;
    struct node_healing healing;
    struct node_condition condition;
    struct node_comparison comparison;
    bool marks[NODE_MARKS];
    struct node_reporting reporting;
    struct node_repair repair;
    struct node_stand_in stand_in;
    struct node_failover failover;
    struct node_versions versions;
    struct node_queuing queuing;
    struct node_costs costs;
    struct node_resend resend;
    struct node_rounds rounds;
    struct node_jobs jobs;
    struct node_cache cache;
    struct node_disk disk;
    struct node_log_memory log_memory;
    struct node_compaction compaction;
    struct node_expiry expiry;
    struct node_token_refusals token_refusals[AUTH_TOKEN_FAULTS];

    struct node_outbox replies, watch_messages, log_writes, peer_messages, snapshots;
    bool more;
    bool stopped;
    bool removed;
    struct node_metrics metrics;
};

static inline bool node_is_fit(const struct node *node)
{
    return node->condition.fitness == NODE_FIT;
}

/* If so, the applied state may hold half an entry. Nothing more is applied to it or committed. */
static inline bool node_needs_repair(const struct node *node)
{
    return node_fitness_needs_repair(node->condition.fitness);
}

static inline int64_t node_election_timeout(const struct node *node)
{
    return node->config.tick * node->config.election_ticks;
}

#endif
