/* peers: this member's connections to the other members, with etcd's peer protocol.
 *
 *     node thread ──peers_send──▶ ┌ peers (one loop) ──────────────────────────────┐
 *                                 │ writer  message stream   the body of their GET │ ──▶
 *                                 │ writer  msgapp stream    the body of their GET │ ──▶  other
 *                                 │ pipeline, snapshots      our POSTs             │ ──▶  members
 *     node thread ◀─engine_post── │ readers                  our GETs to them      │ ◀──
 *                                 │ handlers                 their POSTs to us     │ ◀──
 *                                 └────────────────────────────────────────────────┘
 *
 * A message uses the stream of its kind if the other member has opened one; otherwise it is sent as a POST.
 * If the queue is full or the connection is broken, the message is dropped, and the node is told that the
 * member is unreachable; raft sends important messages again. Lost connections are retried indefinitely,
 * after pauses that start at 100 ms.
 *
 * The list of members comes from the applied state (peers_set_membership). Until it arrives, all requests get
 * 404, which tells the other members to retry. A member that is not in the list yet, but whose URLs are
 * known, is called a remote; this happens while either of the two members is joining. Remotes receive their
 * messages as POSTs. A removed member gets 410 and then shuts down.
 *
 * Threads: everything runs on `loop`, except for functions marked "any thread".
 */
#ifndef SERVER_PEER_PEER_H
#define SERVER_PEER_PEER_H

#include "base/metrics.h"
#include "cluster/corruption.h"
#include "cluster/schedule.h"
#include "http/http.h"
#include "server/engine/engine.h"

struct peers;
struct rpc;
struct rules;

struct tls;

/* The other member's role in a connection: it has accepted the connection, or opened it. */
enum peer_role { PEER_AS_SERVER, PEER_AS_CLIENT, PEER_ROLES };

struct peers_config {
    struct loop *loop;
    uint64_t member_id;
    uint64_t cluster_id;
    int64_t origin;      /* the revision at which the cluster was founded (node_recovery.origin) */
    const char *version; /* for X-Server-Version, as X.Y.Z; borrowed */
    /* the highest version to which this member would raise the cluster (node_version_limit) */
    struct version version_limit;
    const struct cluster_urls *own_urls;       /* our advertised peer URLs; borrowed */
    const struct transport_security *security; /* for https URLs; NULL: those are unreachable */
    const struct tls *tls[PEER_ROLES];         /* TLS settings that verify a peer in each role; may be NULL */
    const char *local_address;                 /* numeric source address; NULL: chosen by the system */
    int64_t dial_timeout;                      /* nanoseconds */
    int64_t request_timeout;                   /* nanoseconds for a whole request */
    int64_t election_timeout;                  /* nanoseconds; told to the other members */
    int64_t read_timeout, write_timeout;       /* nanoseconds without progress before a stream is closed */
    const struct token_provider *tokens;       /* identifies users by tokens forwarded from other members */
    struct rules *rules;                       /* the traffic rules, which members exchange; may be NULL */
    const struct logger *logger;
    struct fs *fs; /* for received databases */
    const char *snap_directory;
    bool pass_over_v2_keys; /* accept received databases with v2 keys; otherwise they are refused */
    bool may_be_stray;      /* the member started empty, and its options do not say that it is to be alone */
    struct snap_metrics *snap_metrics;
    uint64_t (*now)(void *context); /* a clock in nanoseconds, for timing writes */
    /* Called once, when another member reports that this one was removed from the cluster. */
    void (*on_removed)(void *context);
    /* Called when node_metrics.founding or peers_are_contested has changed; may be NULL. */
    void (*on_standing)(void *context);
    void *context;
};

/* Creates the peer transport. Any thread may call this, before the loop runs. */
struct peers *peers_new(const struct peers_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Sets the receiver of incoming messages. Call it before the loop runs. */
void peers_set_engine(struct peers *peers, struct engine *engine);
/* Adds a remote: a member with known URLs that is not in the member list yet. It gets answers to its
 * messages, at the newest URLs, but we open no streams to it. Call it before the loop runs, or on it. */
void peers_add_remote(struct peers *peers, uint64_t id, const struct cluster_urls *urls);
/* Adds a member of the cluster that this member is joining. Opens our streams to it at once, because it may
 * take long to connect to a member that was not running until now. */
void peers_join(struct peers *peers, uint64_t id, const struct cluster_urls *urls);
/* Ends all connections and requests. Afterwards engine_post is not called, and new messages are dropped. */
void peers_close(struct peers *peers);
/* Whether helper threads still use a database. If so, keep running the loop after peers_close. */
bool peers_are_busy(const struct peers *peers);
/* The peers must be closed and not busy, and the loop must have ended. NULL is allowed. */
void peers_free(struct peers *peers);

/* Sends a list of struct node_peer_message, oldest first, and takes ownership of it. Any thread. */
void peers_send(struct peers *peers, struct mail *messages);
/* Implements engine_config.on_snapshot. Any thread. */
void peers_send_snapshot(struct peers *peers, struct node_peer_message *message,
                         const struct backend_reader *reader);
/* Updates the member list. The cluster is copied. Any thread. */
void peers_set_membership(struct peers *peers, const struct cluster *cluster);
/* Whether this member's cluster seems to have been founded by mistake, in the place of another one that is calling.
 * The node is told so, too. Any thread. */
bool peers_are_contested(const struct peers *peers);
/* Whether the member list is known, and lacks this id. */
bool peers_lack_member(const struct peers *peers, uint64_t id);

/* Forwards a request that only the leader can answer (node_request.for_leader). The request must belong to a
 * struct rpc. It is retried, here or at a new leader, until it has a result; the engine's on_reply is not
 * called for it.
 *
 * If the request instead needs a roll call (a check of which members are reachable, before a membership
 * change), makes that check and submits the request again. Node thread. */
void peers_ask(struct peers *peers, struct node_request *request);

/* Requests the HashKV at `revision` from all other members. `done` receives one answer per member within the
 * request timeout; they are borrowed. It may run before this function returns. Loop thread. */
typedef void peers_hashes_done(void *context, const struct corruption_answer *answers, size_t count);
void peers_ask_hashes(struct peers *peers, int64_t revision, peers_hashes_done *done, void *context);

/* Sends the leader's scheduling question to all other members (cluster/schedule.h). `done` receives one
 * borrowed answer per member, at the latest at the deadline. It may run before this function returns. */
typedef void peers_schedule_done(void *context, const struct schedule_answer *answers, size_t count);
void peers_ask_schedule(struct peers *peers, const struct schedule_question *question, int64_t deadline,
                        peers_schedule_done *done, void *context);
/* Sets the function that answers the leader's scheduling questions. It returns false to refuse an answer.
 * Call this before the loop runs. */
typedef bool peers_schedule_hear(void *context, const struct schedule_question *question,
                                 struct schedule_answer *answer);
void peers_set_schedule(struct peers *peers, peers_schedule_hear *hear, void *context);

/* Sends this member's report (server/conditions/conditions.h) to the peer URLs, which are separated by commas, and
 * waits a moment for it to arrive. Only for a process that is about to end. Any thread. */
void peers_send_final_report(const char *urls, const struct transport_security *security,
                             uint64_t cluster_id);

/* The routes for the servers of the peer ports, which must run on the same loop. */
const struct http_router *peers_router(const struct peers *peers);

enum { PEER_SENT, PEER_RECEIVED };

struct peer_snapshot_metrics {
    metric_counter successes, failures;
    metric_gauge in_flight;
    struct metric_histogram duration; /* of successful transfers */
};

/* The values of the network_peer_* and network_snapshot_* metrics for one member. */
struct peer_metrics {
    uint64_t id;
    metric_counter sent_bytes, received_bytes, sent_failures, received_failures, disconnects;
    metric_gauge active;
    metric_gauge known; /* 1 while the peer is in the member list */
    metric_gauge clock; /* the peer's wall clock minus our monotonic clock, in nanoseconds; 0: unknown */
    struct metric_histogram round_trip;
    struct peer_snapshot_metrics snapshots[2]; /* indexed by PEER_SENT and PEER_RECEIVED */
};
/* Calls `visit` for every member that was ever known, in no particular order. Any thread. */
void peers_visit_metrics(struct peers *peers, void (*visit)(void *context, struct peer_metrics *metrics),
                         void *context);

#endif
