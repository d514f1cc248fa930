/* Internals of the peer transport.
 *
 *   peer.c            the members and their URLs; distributes messages and passes received ones to the node
 *   peer_stream.c     writers (their GETs to us) and readers (our GETs to them)
 *   peer_liveness.c   whether the process of a leader whose streams have broken still runs
 *   peer_pipeline.c   POST /raft
 *   peer_prober.c     round-trip times and versions of the other members
 *   peer_conditions.c the state of each link; exchanges reports of troubles
 *   peer_trust.c      which CAs the certificates of the other members need
 *   peer_rules.c      exchanges the operator's rules
 *   peer_forward.c    requests that only the leader can answer
 *   peer_renewals.c   renews many leases for another member
 *   peer_round.c      sends the same request to all members
 *   peer_quorum_check.c  who answers and keeps up with the log, before a change of members
 *   peer_hash.c       hashes of the other members' data
 *   peer_schedule.c      which member may defragment or back up now
 *   peer_data_loss_check.c       what the other members know of this one's past
 *   peer_rivals.c     other clusters that claim this member
 *   peer_snapshot_send.c, peer_snapshot_receive.c
 *                     POST /raft/snapshot
 *   peer_handlers.c   requests that the peer ports serve
 *   peer_codec.c      the format of messages in streams
 */
#ifndef SERVER_PEER_PEER_INTERNAL_H
#define SERVER_PEER_PEER_INTERNAL_H

#include "base/duration.h"
#include "base/list.h"
#include "http/http1.h"
#include "net/backoff.h"
#include "server/peer/peer.h"
#include "server/peer/peer_codec.h"
#include "tls/trust.h"

enum {
    PEER_ID_SIZE = 17,
    PEER_WRITER_QUEUE_MAX = 4096, /* messages waiting for a stream */
    PEER_PIPELINE_QUEUE_MAX = 64, /* messages waiting for a POST */
    PEER_PIPELINE_POSTS = 4,      /* concurrent POSTs to an active member */
    PEER_RECEIVE_MAX = 4096,      /* received messages waiting for the node, per member */
    PEER_FORWARD_CLIENTS = 256,   /* connections to the leader for forwarded requests */
    PEER_RENEWALS_MAX = 1024,     /* leases in one POST */
    PEER_RENEW_AGAIN = -1,        /* instead of a TTL: the leader could not renew this lease now */
    PEER_REMOTES_MAX = 64,        /* members known only by their URLs */
    PEER_HEADERS_MAX = 8,
    PEER_VERSION_SIZE = 40,
};

/* Total bytes of received entries that may wait for the node. */
#define PEER_RECEIVE_BYTES_MAX ((size_t)512 << 20)
#define PEER_MEMBERS_BODY_MAX  ((size_t)4 << 20)
/* Not in etcd. In a response to GET /members: the revision at which the cluster was founded, in hex. */
#define PEER_ORIGIN_HEADER   "x-etcd-origin-revision"
#define PEER_SCHEDULE_PATH   "/members/turns"      /* not in etcd, which answers 404 */
#define PEER_CONDITIONS_PATH "/members/conditions" /* not in etcd either */
#define PEER_PROMOTE_PATH    "/members/promote/"   /* followed by the ID in decimal */
/* Not in etcd. A member that serves this path says so with the header, in the response that opens a stream. */
#define PEER_RENEWALS_PATH   "/leases/renewals"
#define PEER_RENEWALS_HEADER "x-lease-renewals"
/* Not in etcd. In the response that opens a stream: the member's election timeout, in milliseconds and in
 * hex. */
#define PEER_ELECTION_HEADER "x-election-timeout"
/* Not in etcd. In the response that opens a stream: the member accepts messages of the type
 * RAFT_NODE_REPORT. */
#define PEER_REPORTS_HEADER "x-node-reports"
/* Not in etcd. In requests that have the cluster ID, and in their responses: node_metrics.founding, in hex. */
#define PEER_FOUNDING_HEADER "x-cluster-founding"
#define PEER_RIVAL_ERROR     "the cluster was founded twice"
/* Not in etcd. The header, in the response that opens a stream, says that the member serves PEER_RULES_PATH.
 * Its value is "0" if the member has no rules to send. */
#define PEER_RULES_PATH   "/members/rules"
#define PEER_RULES_HEADER "x-rules"
/* Not in etcd. In the request that tests a link, the first header has the sender's ID in hex, and the second
 * asks the receiver to test the link in the other direction. */
#define PEER_TEST_HEADER      "x-link-test"
#define PEER_TEST_BACK_HEADER "x-link-test-back"
/* How long a lease request that another member has forwarded may wait here. The sender then retries it. */
#define PEER_LEASE_WAIT_MAX SECOND
/* How long to accept messages from a removed member. It may have been the leader and still be handing
 * over. */
#define PEER_LEAVING       (500 * MILLISECOND)
#define PEER_RETRY         (100 * MILLISECOND) /* first pause before reconnecting */
#define PEER_RETRY_LONGEST SECOND
/* When a member contacts us, we replace our own connection to that member if it has been silent for this
 * long. */
#define PEER_SILENT (250 * MILLISECOND)
/* This member counts as reached by the others for this long after a request to its peer port. They probe
 * every member at least twice in this time. */
#define PEER_REACHED_WITHIN  (15 * SECOND)
#define PEER_ALIVE_INTERVAL  (5 * SECOND / 3)
#define PEER_REPORT_INTERVAL (50 * MILLISECOND)

/* Waiting messages, oldest first. */
struct peer_queue {
    struct mail *oldest;
    struct mail **end;
    size_t count;
};

/* A stream that the other member has opened with a GET, for sending to it. */
struct peer_writer {
    struct peer *peer;
    enum peer_stream stream;
    struct http_exchange *exchange; /* NULL: not open */
    uint64_t founding;              /* the member's, when it opened the stream */
    struct peer_codec codec;
    struct peer_queue queue;
};

/* A stream that we have opened with a GET, for receiving from the member. */
struct peer_reader {
    struct peer *peer;
    enum peer_stream stream;
    struct http1_client *client; /* NULL: waiting for the next attempt */
    struct http1_client_request *request;
    size_t url; /* index of the URL that the client uses */
    struct peer_codec codec;
    struct loop_timer retry;
    struct backoff backoff;
    uint64_t founding; /* the member's, when it accepted the stream */
    int64_t attached_at, heard_at;
    bool attached;
    bool waits_for_member; /* no attempt is planned until the member becomes active */
    bool was_attached;     /* the previous attempt had opened the stream, so this is the first reconnection */
    bool is_replaced;      /* the connection is being replaced; the member itself is fine */
    char *why;             /* reason, if we closed the connection */
};

struct peer_post {
    struct peer *peer;
    struct http1_client *client;
    struct http1_client_request *request; /* NULL: ready for the next message */
    size_t url;                           /* index of the URL that the client uses */
};

/* A header of our responses to /version: the highest version to which this member, as leader, would raise the
 * cluster (node_peer_version_limit). */
#define PEER_VERSION_LIMIT_HEADER "x-cluster-version-limit"
/* A header of our responses to /version: this member sorts permissions in etcd's order.
 * Without it, 0.8.0 would log grants in another order. */
#define PEER_PERMISSION_ORDER_HEADER "x-permission-order"

struct peer_prober {
    struct peer *peer;
    struct http1_client *client;
    struct http1_client_request *request;
    struct loop_timer next;
    struct backoff backoff; /* spaces out the probes while the peer's version is unknown */
    size_t url;
    int64_t asked_at;
    int64_t smoothed; /* smoothed round-trip time in nanoseconds */
    bool has_logged_drift;
    bool has_moved;                  /* `client` still connects to a former URL of the peer */
    char failure[256];               /* why the last round of probing failed; empty: it succeeded */
    char version[PEER_VERSION_SIZE]; /* the peer's server version; "": unknown */
    struct version version_limit;    /* PEER_VERSION_LIMIT_HEADER of the last response; zero: it had none */
};

/* What is known about the connections to a member, for reports. Times are monotonic. */
struct peer_link {
    int64_t begun, measured_at;
    int64_t heard_at; /* when the peer's last message or keepalive arrived */
    /* The peer's URLs have changed, and no report has arrived at the new ones yet. Open streams outlast such
     * a change, so only sending a report tests the new URLs. */
    bool has_moved;
    char move_error[200];
    char dial_error[200], send_error[100]; /* the latest errors of the message stream's reader and writer */
    struct peer_socket {
        uint32_t packets, packets_lost; /* the kernel's counters at the last sample */
        int64_t answered_at;            /* when the socket was last seen not retransmitting */
    } sockets[PEER_STREAMS];            /* one for each writer's stream */
    double packets, packets_lost;       /* counts that decay over time */
    struct http1_client *client;        /* sends our reports */
    bool has_failed;                    /* the last report did not arrive */
    int64_t report_sent_at,
        round_trip; /* when the last report was sent, and its round-trip time; 0: unknown */
    struct peer_handshake {
        struct http1_client *client; /* the connection of the link test under way, or NULL */
        int64_t begun, tested_at;    /* when the latest test began, and when the latest finished test began */
        char error[200];             /* why the latest finished test failed; empty: it succeeded */
        bool is_owed;                /* the peer has asked for a test */
    } handshake;
};

struct peer_view_query {
    struct http1_client *client; /* the connection of the pending GET /members; NULL: none */
    size_t url;
    int64_t origin;
    size_t failures; /* consecutive failed requests */
    int64_t first_failure_at;
};

struct peer_liveness {
    enum { PEER_LIVENESS_UNKNOWN, PEER_LIVENESS_POSSIBLE, PEER_LIVENESS_DEAD } state;
    char *address;
    struct transport_connect *dialing;
    struct transport *transport;
    int64_t opened_at;
    bool last_was_brief; /* the previous connection closed right after it was opened */
};

/* One of the other members. */
struct peer {
    struct peers *peers;
    LIST_ENTRY(peer) link;
    uint64_t id;
    char id_text[PEER_ID_SIZE];
    struct cluster_urls urls; /* sorted */
    size_t url;               /* index of the URL that streams and pipeline use */
    struct peer_writer writers[PEER_STREAMS];
    struct peer_reader readers[PEER_STREAMS];
    struct peer_queue posts_waiting;
    struct backoff posts_backoff;
    int64_t posts_after; /* send no POST before this time, because the last one failed */
    struct peer_post posts[PEER_PIPELINE_POSTS];
    struct peer_prober prober;
    struct peer_view_query view_query;
    struct peer_liveness liveness;
    struct peer_link link_state;
    struct peer_certificates {
        struct trust_peer last[PEER_ROLES]; /* the peer's certificate on the newest stream or link test */
        /* the peer has shown one certificate in both roles, so its server certificate stands for both */
        bool is_same_in_both_roles;
        int64_t connected_at; /* when a stream was last seen open */
    } certificates;
    struct {
        bool are_supported, has_failed;
        struct http1_client *client;
    } rules;
    /* connections for forwarded requests; the lowest free slot is used first */
    struct http1_client *forward_clients[PEER_FORWARD_CLIENTS];
    bool accepts_batched_renewals; /* the peer serves PEER_RENEWALS_PATH */
    bool is_remote;                /* a remote (see peer.h), until it appears in the member list */
    bool has_streams;
    bool rejects;         /* a stream from the peer has ended, and the peer has rejected the next one */
    int64_t active_since; /* when the peer became active; 0: it is inactive */
    int64_t reported_at;  /* when the node was last told that the peer is unreachable */
    int64_t rival_at;     /* when the peer last showed another founding; 0: never */
    size_t receiving;     /* messages that the node has not processed yet */
    uint64_t reports_without_index; /* in a row; they reveal a release that is too old */
    struct peer_metrics *metrics;
    struct loop_timer leaving; /* set once the member has been removed */
    bool closing;
};

/* An item of the list of all peers' metrics. Never freed while the process runs, because other threads read
 * it. */
struct peer_metrics_entry {
    struct peer_metrics metrics;
    struct peer_metrics_entry *next;
};

TAILQ_HEAD(forward_queue, forward);

struct peer_rivals {
    int64_t started_at;
    int64_t called_at; /* when a caller last asked for a stream; 0: never */
    char caller[256];  /* its peer URLs */
    int64_t log_at;    /* when to repeat the error; 0: none stands */
    uint64_t founding; /* at the last review */
    char founding_text[PEER_ID_SIZE];
    atomic_bool is_contested;
};

struct peers {
    struct peers_config config;
    const struct logger *logger;
    struct engine *engine;
    struct http_router router;
    LIST_HEAD(, peer) list;
    /* Forwarded requests that wait for a connection, and those that wait for their next attempt. */
    struct forward_queue forwards_waiting, forwards_pausing;
    uint64_t forwards_leader; /* the member to which requests are forwarded */
    LIST_HEAD(, peer_round) rounds;
    peers_schedule_hear *hear_schedule; /* answers scheduling questions; NULL: not set */
    void *schedule_context;
    LIST_HEAD(, peer_sending) sendings;
    LIST_HEAD(, peer_receiving) receivings;
    size_t helpers;          /* number of running helper jobs */
    struct cluster *cluster; /* the member list; NULL: not known yet */
    char cluster_id_text[PEER_ID_SIZE], member_id_text[PEER_ID_SIZE];
    char *own_urls_text;
    struct version version;
    struct buf scratch;
    struct rng rng; /* for the jitter of retries */

    /* Filled by other threads. */
    struct mailbox outgoing, memberships, questions, recalls, snapshots;
    struct loop_task wake;
    atomic_bool woken; /* `wake` has been posted */

    /* Received messages that are collected for the node. */
    struct peer_batch *batch;
    struct loop_deferred hand_in;
    size_t receiving_bytes;

    struct loop_timer alive, conditions;
    _Atomic(struct peer_metrics_entry *) metrics;
    int64_t reached_at; /* when a peer port last got a request; 0: never */
    struct peer_rivals rivals;
    bool closed;
    bool told_removed;
};

/* ---- peer.c ---- */

struct peer *peers_find(const struct peers *peers, uint64_t id);
/* whether this member is rejoining after it lost data (node_is_rejoining) */
bool peers_member_is_healing(const struct peers *peers);
/* Whether this member is rejoining after it lost data, and no peer connects to it. It may then be a copy of a
 * member that runs elsewhere, so it must neither exchange messages nor take the streams away from the
 * original. */
bool peers_must_stay_silent(const struct peers *peers);
/* Passes a message from `peer` to the node, or drops it if too many are waiting. Takes ownership. */
void peer_receive(struct peer *peer, struct raft_message *message);
/* Tells the node that the peer's messages now arrive on a new stream, so earlier ones may be lost. Even a
 * peer that stayed active may have written proposals into a connection that we abandoned while dialing. */
void peer_report_new_stream(struct peer *peer);
/* Whether the peer has been removed from the cluster. Its open streams are still used for PEER_LEAVING. */
bool peer_was_removed(const struct peer *peer);
void peer_became_active(struct peer *peer, const char *why);
void peer_became_inactive(struct peer *peer, const char *why);
/* Tells the node that the peer is unreachable, at most once per PEER_REPORT_INTERVAL. */
void peer_report_unreachable(struct peer *peer);
/* Tells the node that the peer's process seems to have ended. The node first gets the messages already
 * received. */
void peer_report_gone(struct peer *peer);
/* Tells the node what the peer announced when it opened a stream. An election timeout of 0 is unknown. */
void peer_report_greeting(struct peer *peer, int64_t election_timeout, bool takes_reports, bool has_overrides,
                          uint64_t founding);
void peers_report_contest(struct peers *peers, bool is_contested);
void peers_report_snapshot(struct peers *peers, uint64_t id, bool success);
/* tells the node the peer's version; NULL: unknown */
void peer_report_version(struct peer *peer, const char *version);
/* A URL has failed. Switches to the next one, unless that has already happened. */
void peer_url_failed(struct peer *peer, size_t url);
/* Both return a client for a URL, or NULL if the URL is unusable. peer_client_for does not need a member. */
struct http1_client *peer_client_for(struct loop *loop, const char *url,
                                     const struct transport_security *security, int64_t connect_timeout);
struct http1_client *peer_client(struct peer *peer, size_t url);
/* Fills in the headers for a request to `peer` and returns their number. */
size_t peer_headers(const struct peer *peer, struct http_header headers[PEER_HEADERS_MAX]);
/* Stops this member if a response from `peer` says that it was removed from the cluster. */
void peer_check_for_removal(struct peer *peer, int status, const struct http_header *headers, size_t count);
/* Wakes the loop after something was put into a mailbox. Any thread. */
void peers_wake(struct peers *peers);

void peer_queue_put(struct peer_queue *queue, struct mail *mail);
struct node_peer_message *peer_queue_take(struct peer_queue *queue); /* returns NULL if the queue is empty */
void peer_queue_drop(struct peer_queue *queue);
void peer_message_free(struct node_peer_message *message);

/* ---- peer_stream.c ---- */

void peer_streams_init(struct peer *peer);
void peer_streams_start(struct peer *peer);
/* The member has become active: opens the stream that has waited for that. */
void peer_streams_resume(struct peer *peer);
/* The member has connected to us, so retry our own connections to it at once. */
void peer_streams_retry_now(struct peer *peer);
/* The member has sent a message in a POST, so it has no stream to us. Replaces one that only we believe open. */
void peer_streams_replace_stale(struct peer *peer);
void peer_streams_stop(struct peer *peer);
/* Queues the message. Returns false if the member has not opened this stream. */
bool peer_writer_put(struct peer_writer *writer, struct node_peer_message *message);
/* Sends waiting messages as long as the connection accepts them. */
void peer_writer_pump(struct peer_writer *writer);
/* The other member has opened the stream: responds, and closes an older stream. */
void peer_writer_attach(struct peer_writer *writer, struct http_exchange *exchange);
void peer_writer_closed(struct http_exchange *exchange);
void peer_writer_writable(struct http_exchange *exchange);
/* Sends keepalives and closes dead connections. */
void peer_streams_tick(struct peer *peer, int64_t now);

/* Tells the node if the member's streams, its peer port and its client port all say that its process has ended. */
void peer_streams_report_if_dead(struct peer *peer);

/* ---- peer_liveness.c ---- */

/* Begins to find out whether the member's process runs, unless that is under way. Calls peer_streams_report_if_dead
 * when the state has become PEER_LIVENESS_DEAD, perhaps before it returns. */
void peer_liveness_check(struct peer *peer);
/* Stops the check, and forgets its result. */
void peer_liveness_stop(struct peer *peer);

/* ---- peer_pipeline.c ---- */

void peer_pipeline_init(struct peer *peer);
void peer_pipeline_put(struct peer *peer, struct node_peer_message *message);
void peer_pipeline_stop(struct peer *peer);

/* ---- peer_prober.c ---- */

void peer_prober_init(struct peer *peer);
void peer_prober_start(struct peer *peer);
/* The member is reachable: if its version is unknown, requests it at once. */
void peer_prober_probe_now(struct peer *peer);
/* Makes the member's version unknown, because it may come back as another release. */
void peer_prober_forget(struct peer *peer);
/* Tells the prober that the member has new URLs. */
void peer_prober_moved(struct peer *peer);
void peer_prober_stop(struct peer *peer);
/* Parses the response to GET /version and appends the two versions. Returns false if it is malformed or the
 * server's version is invalid. */
bool peer_parse_versions(struct bytes body, struct buf *server, struct buf *cluster);

/* ---- peer_conditions.c ---- */

extern const struct http_handler peer_conditions_handler;
/* Schedules a measurement of all links soon, and regularly from then on. Call it when a link has changed. */
void peer_conditions_measure_soon(struct peers *peers);
void peer_conditions_stop(struct peer *peer);

/* ---- peer_trust.c ---- */

/* These record the certificate that the peer has shown on a new stream, or in a test of the link. */
void peer_trust_note_stream(struct peer *peer, enum peer_role role, struct transport *transport);
void peer_trust_note_test(struct peer *peer, enum peer_role role, struct transport *transport);
/* Records the sender's certificate if a GET /raft/probing is a peer's test of the link. Call it for each such
 * request. */
void peer_trust_on_test(struct peers *peers, struct http_exchange *exchange);
/* Whether the peer's last certificate in this role needs a CA that was removed from the CA file. The peer may
 * have renewed that certificate since. */
bool peer_trust_needs_removed_ca(const struct peer *peer, enum peer_role role);
/* Tells TLS which certificates the peers use. Call it once a second, and soon after a stream has opened or
 * closed. */
void peer_trust_update(struct peers *peers, int64_t now);
void peer_trust_forget(struct peer *peer);

/* ---- peer_rules.c ---- */

extern const struct http_handler peer_rules_handler;
void peer_rules_send(struct peers *peers, struct arena *arena);
void peer_rules_stop(struct peer *peer);

/* ---- peer_forward.c ---- */

/* Queues a request for the leader from peers_ask. */
void peer_forward(struct peers *peers, struct node_request *request);
/* Sends queued requests while there are connections for them. Takes back the requests that were sent to a
 * former leader. */
void peer_forward_send(struct peers *peers);
/* The client has disconnected: cancels the request if it is still pending. */
void peer_forward_recall(struct rpc *rpc);
void peer_forward_stop(struct peer *peer);
/* Completes all pending requests, because the server is stopping. */
void peer_forward_close(struct peers *peers);
/* Extracts field 1 of a LeaseInternalRequest or LeaseInternalResponse, which contains the actual message. */
bool peer_forward_unwrap(struct bytes message, struct bytes *inner);

/* ---- peer_renewals.c ---- */

extern const struct http_handler peer_renewals_handler;

/* ---- peer_round.c ---- */

/* A request to all members, and the functions that handle the responses. */
struct peer_round_kind {
    const char *target;
    /* Handles the response of one member. Status 0 means that the member did not respond at all. Otherwise,
     * returning false tries its next URL. */
    bool (*handle_answer)(void *context, uint64_t member_id, int status, struct bytes body);
    void (*done)(void *context); /* all members are done; may run before peer_round_begin returns */
};

/* Sends the request to all members. The body is copied. */
void peer_round_begin(struct peers *peers, const struct peer_round_kind *kind, struct bytes body,
                      int64_t deadline, void *context);
/* Ends all pending rounds; members without a response count as silent. peers->closed must be set. */
void peer_rounds_close(struct peers *peers);

/* ---- peer_quorum_check.c ---- */

/* Checks which members are reachable and up to date for a membership change, then submits the change again.
 * The request must belong to a struct rpc. If the rpc is canceled, it still completes only after the
 * check. */
void peer_roll_call(struct peers *peers, struct node_request *request);

/* ---- peer_schedule.c ---- */

void peer_serve_schedule(struct http_exchange *exchange, struct peers *peers);

/* ---- peer_data_loss_check.c ---- */

/* Asks the peer whether this member has run before, unless that request is under way, and passes the answer
 * to node_learn_peer_view. */
void peer_view_ask(struct peer *peer);
void peer_view_stop(struct peer *peer);
/* Returns the cluster's founding revision (PEER_ORIGIN_HEADER) from a response to GET /members, or 0 if it
 * has none. */
int64_t peer_view_origin(const struct http_header *headers, size_t count);

/* ---- peer_rivals.c ---- */

/* The value of PEER_FOUNDING_HEADER for this peer. It is valid until the next call. */
const char *peer_founding_text(const struct peer *peer);
/* These read that header, from a response and from a request. */
uint64_t peer_founding_in(const struct http_header *headers, size_t count);
uint64_t peer_founding_of_request(const struct http_exchange *exchange);
/* Whether nothing may be exchanged with the peer on a connection on which it has told this founding. */
bool peer_is_rival(const struct peer *peer, uint64_t founding);
/* Call these after refusing a rival, and a stream for another cluster ID. */
void peer_rivals_hear_rival(struct peer *peer);
void peer_rivals_hear_caller(struct peers *peers, const struct http_exchange *exchange);
/* Decides whether this member is contested, and reports it. Call it regularly, and when the member list changes. */
void peer_rivals_review(struct peers *peers);

/* ---- peer_snapshot_send.c ---- */

/* Sends a snapshot that peers_send_snapshot has put into the mailbox. */
void peer_sending_begin(struct peers *peers, struct mail *mail);
void peer_sendings_stop(struct peer *peer);

/* ---- peer_snapshot_receive.c ---- */

/* Starts receiving a snapshot. The request's headers have been checked. The next three functions are the
 * callbacks of its handler. */
void peer_receiving_begin(struct peers *peers, struct peer *from, struct http_exchange *exchange);
void peer_receiving_body(struct http_exchange *exchange, struct bytes piece);
void peer_receiving_end(struct http_exchange *exchange);
void peer_receiving_stalled(struct http_exchange *exchange);
void peer_receiving_closed(struct http_exchange *exchange);
void peer_receivings_stop(struct peers *peers);
void peer_receivings_free(struct peers *peers);

/* ---- peer_handlers.c ---- */

void peer_handlers_router(struct http_router *router, struct peers *peers);

#endif
