/* What all files of src/node share: struct node, and the functions of the files below, which own no state. Each part
 * that does (parts.def) has a header of its own. No product code outside src/node may include any of these.
 *
 *   node.c      time, the order of work in node_run, node_collect, the stop
 *   request.c   requests come in, wait in queues, and leave with their replies
 *   ready.c     what raft has ready: its state and its messages
 *   version_gate.c      keeps entries out of the log that a member's release could not apply
 *   apply.c     committed entries: dispatch by kind, effects, answers
 *   short_requests.c     which work is known to be short
 *   read.c      reads and local calls (status, leases): which wait for what, and serving them
 *   members.c   configuration changes, publishing this member
 *   member_change.c  MemberAdd, MemberRemove and so on, on their way into the log
 *   offline.c   requests to a node that only reads stored data
 *   operation.c      the table of operations
 *   orders.c    operator commands: MoveLeader, Downgrade
 *   alarms.c    alarms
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
    NODE_ALARMS_MAX = 1024,
    NODE_VERSION_SIZE = 40, /* buffer size for a version as text */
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

/* Where requests wait. The parts of the node pass them to each other through these queues. */
enum node_queue {
    QUEUE_PROPOSED,        /* all waiters with a timeout, oldest first */
    QUEUE_MEMBER_CHANGES,  /* waiters without a timeout */
    QUEUE_CHANGES_HELD,    /* not proposed yet because there is no leader */
    QUEUE_COMPACTIONS,     /* physical ones, until the rows are removed */
    QUEUE_PASSWORDS,       /* applied changes of passwords, until the backend is committed */
    QUEUE_READS_WAITING,   /* for the next ReadIndex round */
    QUEUE_READS_ASKED,     /* part of a round that is under way, oldest first */
    QUEUE_READS_CONFIRMED, /* until their read_index is applied; ordered by it */
    QUEUE_READS_LOCAL,     /* serializable reads and local calls: served in the next run */
    QUEUE_SETTLING,        /* hashes and snapshots, until the backend is committed */
    QUEUE_JOBS,            /* the first one runs next */
    QUEUE_PAGES_MISSED,    /* reads and writes, until their next turn */
    QUEUE_PAGES_FETCHING,  /* until their fetch has ended */
    QUEUE_TRANSFERS,       /* until another member leads */
    QUEUE_UNIDENTIFIED,    /* their user is unknown until more entries are applied */
    QUEUE_FAIR_WRITES,     /* until they are admitted, oldest first */
    QUEUE_FAIR_READS,
    QUEUE_WRITES_WITHOUT_MEMORY, /* until their responses fit the budget */
    QUEUE_READS_WITHOUT_MEMORY,
    QUEUE_GUARDED,       /* the guard lets them wait */
    QUEUE_WRITES_BEHIND, /* an earlier write of their connection to the same keys is not proposed yet */
    QUEUE_WRITES_DUE, /* it is now, so they go on in the next run; node_fail_requests needs this queue last */
    NODE_QUEUES,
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
    bool is_header_last;  /* a grant with this layout was applied with AUTH_ORDER_STABLE */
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
void node_queue_put(struct node_request_queue *queue, struct node_request *request);
void node_queue_remove(struct node_request *request);
/* Returns `error`. If there is one, it has interrupted the work on this request, which node_fail_requests must find. */
struct error *node_strand(struct node *node, struct node_request *request, struct error *error)
    __attribute__((warn_unused_result));
/* The same for a read. If it has met damage, it fails alone, and this returns NULL. */
struct error *node_strand_read(struct node *node, struct node_request *request, struct error *error)
    __attribute__((warn_unused_result));
/* Answers a request with this error, wherever it waits. */
void node_abandon(struct node *node, struct node_request *request, enum api_error error);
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

/* ---- status.c ---- */
void node_update_gauges(struct node *node);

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
/* The error with which an alarm or a lack of permission would refuse this entry now, or API_OK. It reads no row. */
enum api_error node_entry_refusal(const struct node *node, uint32_t field, const void *message,
                                  const struct auth_identity *identity);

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

/* ---- authentication.c ---- */
/* For the last column of entries.def. */
struct version node_release_for_user_add(struct bytes message);
struct version node_release_for_password(struct bytes message);
/* Whether the request sets a password in a log that etcd 3.4 may read. */
bool node_sets_password_for_3_4(const struct node *node, const struct node_request *request);
/* The field to append to such a request. It is in node->scratch. */
struct bytes node_password_placeholder(struct node *node, const struct node_request *request);
/* Answers such requests once etcd 3.4 would skip their entries, because the database has them. */
void node_answer_passwords(struct node *node);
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
/* Moves the responses of the watch hub to their outbox. */
void node_take_watch_messages(struct node *node);
/* Handles a watch request whose user is known. */
void node_watch_run(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                    const void *watch_request);

/* ---- read.c ---- */
void node_read_submit(struct node *node, struct node_request *request);
/* For a queued request that is about to fail. A lease renewal still takes effect, because its client was alive. Only the
 * promise to that client would have needed a majority. */
void node_read_give_up(struct node *node, struct node_request *request);
/* All renewals that have arrived before this time are served. Leases that expire later must not end yet. */
int64_t node_renewed_until(const struct node *node);
struct error *node_read_serve(struct node *node) __attribute__((warn_unused_result));
/* Answers any request to an unfit member at once. */
void node_read_serve_unfit(struct node *node, struct node_request *request);
struct error *node_serve_settled(struct node *node) __attribute__((warn_unused_result));

/* ---- recover.c ---- */
/* Makes `state` the node's state and leaves the previous one in it (at first, an empty one). */
void node_exchange_state(struct node *node, struct node_state *state);
/* How long a request may take, in nanoseconds. */
int64_t node_request_timeout(const struct node_config *config);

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
    struct raft_soft_state soft;
    uint64_t term;
    uint64_t committed;
    uint64_t applied;
    uint64_t applied_term;
    uint64_t snapshot_index; /* of the newest snapshot on disk */
    int64_t leader_since;    /* when the current leader became known */
    int64_t leave_again_at;  /* when to hand over the leadership again if nobody took it */
    STAILQ_HEAD(, node_apply_batch) apply_queue;

    /* Long work */
    bool run_is_brief; /* node_run_briefly */
    bool replays;      /* node_replay_entry, whose caller can wait for the disk */
    bool run_is_long;  /* reclaim_raft has said so since the last node_tick */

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
    struct node_peer *peers; /* room for NODE_PEERS_MAX */
    size_t peer_count;
    int64_t started_at;     /* time of the first tick */
    bool may_advance_ticks; /* the wait for a leader may still be shortened */
    struct alarm alarms[NODE_ALARMS_MAX];
    size_t alarm_count;
    struct arena *arena; /* for the entry that is being applied; reset after each one */
    struct buf scratch;  /* for encoding responses and entries */

    /* Writes */
    uint64_t next_id;
    bool publishing; /* this member's attributes were proposed */
    int64_t publish_retry;
    bool published;
    struct raft_position recovered; /* the end of the log at startup, or after rejoining */

    int64_t guarded_until; /* when the first request of QUEUE_GUARDED is due */

    /* Reads */
    struct blob_list garbage; /* pieces of cancelled ranges, which are freed a few per run */
    uint64_t read_work;       /* work done for reads in this run, in units of mvcc_row_work */
    uint64_t read_index;      /* highest index of the confirmed reads */
    struct node_read_round {
        int64_t asked_at, confirmed_at;
        uint64_t index, applied; /* read_index, and the applied index when it was confirmed */
        bool waits;              /* reads wait for `index` to be applied; this is the oldest such round */
    } read_round;

    /* Backend */
    uint64_t sealed_index;                      /* consistent index of the sealed batch */
    uint64_t backend_durable;                   /* consistent index that is known to be committed */
    uint64_t batches_sealed, batches_committed; /* number so far */
    bool seal_now;

    struct arena *parts;
#define PART(name) struct node_##name *name;
#include "node/parts.def"
#undef PART

    struct fitness fitness;
    struct node_request_queue queues[NODE_QUEUES];
    struct node_outbox replies, watch_messages, log_writes, peer_messages, snapshot_messages;
    bool more;
    bool stopped;
    bool removed;
    struct node_metrics metrics;
};

#define PART(name) void node_##name##_init(struct node *node);
#include "node/parts.def"
#undef PART

static inline bool node_is(const struct node *node, enum fitness_state state)
{
    return fitness_is(&node->fitness, state);
}

static inline bool node_may(const struct node *node, enum fitness_right right)
{
    return fitness_allows(&node->fitness, right);
}

/* If so, the applied state may hold half an entry. Nothing more is applied to it or committed. */
static inline bool node_needs_repair(const struct node *node)
{
    return !node_may(node, MAY_APPLY);
}

static inline int64_t node_election_timeout(const struct node *node)
{
    return node->config.tick * node->config.election_ticks;
}

#endif
