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
#define PEER_ORIGIN_HEADER     "x-etcd-origin-revision" /* of a response to GET /members, in hex; not in etcd */
#define PEER_SCHEDULE_PATH     "/members/turns"         /* not in etcd, which answers 404 */
#define PEER_CONDITIONS_PATH   "/members/conditions"    /* the same */
#define PEER_PROMOTE_PATH      "/members/promote/"      /* followed by the ID in decimal */
/* Not in etcd. A member that serves this path says so with the header, in the response that opens a stream. */
#define PEER_RENEWALS_PATH   "/leases/renewals"
#define PEER_RENEWALS_HEADER "x-lease-renewals"
/* Not in etcd. In the same response: the member's election timeout, in milliseconds and in hex. */
#define PEER_ELECTION_HEADER "x-election-timeout"
/* Not in etcd. In the same response: the member takes messages of the type RAFT_NODE_REPORT. */
#define PEER_REPORTS_HEADER "x-node-reports"
/* Not in etcd. In the same response: the member serves this path. The value "0" says that it has nothing to send. */
#define PEER_RULES_PATH   "/members/rules"
#define PEER_RULES_HEADER "x-rules"
/* Not in etcd. In the request that tests a link: the sender's ID in hex, and its wish for a test in return. */
#define PEER_TEST_HEADER      "x-link-test"
#define PEER_TEST_BACK_HEADER "x-link-test-back"
/* How long another member's question about a lease may wait here. The sender repeats it. */
#define PEER_LEASE_WAIT_MAX SECOND
/* How long to accept messages from a removed member. It may have been the leader and still be handing
 * over. */
#define PEER_LEAVING       (500 * MILLISECOND)
#define PEER_RETRY         (100 * MILLISECOND) /* first pause before reconnecting */
#define PEER_RETRY_LONGEST SECOND
/* If a connection has been silent for this time when the member connects to us, we replace it. */
#define PEER_SILENT (250 * MILLISECOND)
/* The others probe every member at least twice in this time. */
#define PEER_REACHED         (15 * SECOND)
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
    int64_t attached_at, heard_at;
    bool attached;
    bool waits_for_member; /* no attempt is planned until the member becomes active */
    bool was_attached;     /* the attempt under way is the first since then */
    bool is_replaced;      /* the connection is being replaced; the member itself is fine */
    char *why;             /* reason, if we closed the connection */
};

struct peer_post {
    struct peer *peer;
    struct http1_client *client;
    struct http1_client_request *request; /* NULL: ready for the next message */
    size_t url;                           /* index of the URL that the client uses */
};

/* In our responses to /version: see node_peer_version_limit. */
#define PEER_VERSION_LIMIT_HEADER "x-cluster-version-limit"
/* Likewise, for node_peer_sorts_like_etcd. */
#define PEER_PERMISSION_ORDER_HEADER "x-permission-order"

struct peer_prober {
    struct peer *peer;
    struct http1_client *client;
    struct http1_client_request *request;
    struct loop_timer next;
    struct backoff backoff; /* used while the version is unknown */
    size_t url;
    int64_t asked_at;
    int64_t smoothed; /* smoothed round-trip time in nanoseconds */
    bool told_drift;
    bool has_moved;                  /* `client` has an old address */
    char failure[256];               /* why the last round failed; empty: it did not */
    char version[PEER_VERSION_SIZE]; /* "": unknown */
    struct version version_limit;    /* from the last response; zero: it had none */
    bool sorts_like_etcd;
};

/* What is known about the connections to a member, for reports. Times are monotonic. */
struct peer_link {
    int64_t begun, measured_at;
    int64_t heard_at; /* when its last message or keepalive arrived */
    /* Open streams outlast a change of the peer's URLs, so until the new ones have worked, reports try them. */
    bool has_moved;
    char move_error[200];
    char dial_error[200], send_error[100]; /* the last ones of the reader and the writer of messages */
    struct peer_socket {
        uint32_t packets, packets_lost; /* the kernel's counters at the last look */
        int64_t answered_at;            /* the last look at which it was not retransmitting */
    } sockets[PEER_STREAMS];            /* of the writers */
    double packets, packets_lost;       /* older ones count less */
    struct http1_client *client;        /* sends our reports */
    bool has_failed;                    /* the last report did not arrive */
    int64_t told_at, round_trip;        /* of the last report; 0: unknown */
    struct peer_handshake {
        struct http1_client *client; /* of the test under way, or NULL */
        int64_t begun, tested_at;    /* when the last test began, and the last one that has ended */
        char error[200];             /* of that one; empty: it has worked */
        bool is_owed;                /* the peer has asked for a test */
    } handshake;
};

struct peer_view_query {
    struct http1_client *client; /* NULL: no question is under way */
    size_t url;
    int64_t origin;
    size_t failures; /* in a row */
    int64_t first_failure_at;
};

struct peer_liveness {
    enum { PEER_LIVENESS_UNKNOWN, PEER_LIVENESS_POSSIBLE, PEER_LIVENESS_DEAD } state;
    char *address;
    struct transport_connect *dialing;
    struct transport *transport;
    int64_t opened_at;
    bool last_was_brief; /* the connection before this one has closed at once */
};

/* One of the other members. */
struct peer {
    struct peers *peers;
    LIST_ENTRY(peer) link;
    uint64_t id;
    char id_text[PEER_ID_SIZE];
    struct cluster_urls urls; /* sorted */
    size_t url;               /* the one that streams and pipeline use */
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
        struct trust_peer last[PEER_ROLES]; /* on the newest stream or test of the link */
        bool are_one;         /* it has shown the same in both roles, so that of its port tells both */
        int64_t connected_at; /* when a stream was last seen open */
    } certificates;
    struct {
        bool are_taken, has_failed;
        bool are_doubted; /* its last update was doubted, which has been logged */
        struct http1_client *client;
    } rules;
    struct http1_client *forward_clients[PEER_FORWARD_CLIENTS]; /* filled from the start */
    bool takes_renewals;                                        /* it serves PEER_RENEWALS_PATH */
    bool is_remote; /* a remote (see peer.h), until it appears in the member list */
    bool has_streams;
    bool rejects;         /* a stream from it has ended, and it has rejected the next one */
    int64_t active_since; /* 0: inactive */
    int64_t reported_at;  /* time of the last report to the node that it is unreachable */
    size_t receiving;     /* messages that the node has not processed yet */
    struct peer_metrics *metrics;
    struct loop_timer leaving; /* set once the member has been removed */
    bool closing;
};

/* Never freed while the process runs, because other threads read it. */
struct peer_metrics_entry {
    struct peer_metrics metrics;
    struct peer_metrics_entry *next;
};

TAILQ_HEAD(forward_queue, forward);

struct peers {
    struct peers_config config;
    const struct logger *logger;
    struct engine *engine;
    struct http_router router;
    LIST_HEAD(, peer) list;
    struct forward_queue forwards_waiting, forwards_pausing; /* for a connection; before the next attempt */
    uint64_t forwards_leader;                                /* the member to which requests are forwarded */
    LIST_HEAD(, peer_round) rounds;
    peers_schedule_hear *hear_schedule; /* NULL: not set */
    void *schedule_context;
    LIST_HEAD(, peer_sending) sendings;
    LIST_HEAD(, peer_receiving) receivings;
    size_t helpers;          /* number of running helper jobs */
    struct cluster *cluster; /* NULL: unknown */
    char cluster_id_text[PEER_ID_SIZE], member_id_text[PEER_ID_SIZE];
    char *own_urls_text;
    struct version version;
    struct buf scratch;
    struct rng rng; /* for the jitter of retries */

    /* Filled by other threads. */
    struct mailbox outgoing, memberships, questions, recalls, snapshots;
    struct loop_task wake;
    atomic_bool woken; /* `wake` has been posted */

    /* For the node. */
    struct peer_batch *batch;
    struct loop_deferred hand_in;
    size_t receiving_bytes;

    struct loop_timer alive, conditions;
    _Atomic(struct peer_metrics_entry *) metrics;
    int64_t reached_at; /* when a peer port last got a request; 0: never */
    bool closed;
    bool told_removed;
};

/* ---- peer.c ---- */

struct peer *peers_find(const struct peers *peers, uint64_t id);
bool peers_member_is_healing(const struct peers *peers); /* node_is_rejoining */
/* Whether this member is healing, and nobody connects to it. It may then be a copy of a member that runs elsewhere. So
 * it exchanges no messages, and does not take the streams away from that one. */
bool peers_must_stay_silent(const struct peers *peers);
/* Passes a message from `peer` to the node, or drops it if too many are waiting. Takes ownership. */
void peer_receive(struct peer *peer, struct raft_message *message);
/* Even a peer that stayed active may have written proposals into a dial that we gave up. */
void peer_report_new_stream(struct peer *peer);
/* Whether it has been removed from the cluster. Its open streams are still used for PEER_LEAVING. */
bool peer_is_leaving(const struct peer *peer);
void peer_became_active(struct peer *peer, const char *why);
void peer_became_inactive(struct peer *peer, const char *why);
/* Tells the node, but not more often than every PEER_REPORT_INTERVAL. */
void peer_report_unreachable(struct peer *peer);
/* Tells the node, after the messages that were received. */
void peer_report_gone(struct peer *peer);
/* Tells the node what the peer announced when it opened a stream. An election timeout of 0 is unknown. */
void peer_report_greeting(struct peer *peer, int64_t election_timeout, bool takes_reports,
                          bool has_overrides);
void peers_report_snapshot(struct peers *peers, uint64_t id, bool success);
void peer_report_version(struct peer *peer, const char *version); /* NULL: unknown */
/* A URL has failed. Switches to the next one, unless that has already happened. */
void peer_url_failed(struct peer *peer, size_t url);
/* Both return a client for a URL, or NULL if the URL is unusable. peer_client_for does not need a member. */
struct http1_client *peer_client_for(struct loop *loop, const char *url,
                                     const struct transport_security *security, int64_t connect_timeout);
struct http1_client *peer_client(struct peer *peer, size_t url);
/* Fills in the headers for a request to `peer` and returns their number. */
size_t peer_headers(const struct peer *peer, struct http_header headers[PEER_HEADERS_MAX]);
void peers_were_removed(struct peers *peers, uint64_t by);
/* Wakes the loop after something was put into a mailbox. Any thread. */
void peers_wake(struct peers *peers);

void peer_queue_put(struct peer_queue *queue, struct mail *mail);
struct node_peer_message *peer_queue_take(struct peer_queue *queue); /* NULL: empty */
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
/* Forgets the result. */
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
/* The member has new URLs. */
void peer_prober_moved(struct peer *peer);
void peer_prober_stop(struct peer *peer);
/* Parses the response to GET /version and appends the two versions. Returns false if it is malformed or the
 * server's version is invalid. */
bool peer_parse_versions(struct bytes body, struct buf *server, struct buf *cluster);

/* ---- peer_conditions.c ---- */

extern const struct http_handler peer_conditions_handler;
/* A link has changed: measures all soon, and from then on regularly. */
void peer_conditions_measure_soon(struct peers *peers);
void peer_conditions_stop(struct peer *peer);

/* ---- peer_trust.c ---- */

/* These note the certificate that the peer has shown on a new stream, or in a test of the link. */
void peer_trust_note_stream(struct peer *peer, enum peer_role role, struct transport *transport);
void peer_trust_note_test(struct peer *peer, enum peer_role role, struct transport *transport);
/* Call it for each GET /raft/probing, which may be a peer's test of the link. */
void peer_trust_on_test(struct peers *peers, struct http_exchange *exchange);
/* Whether its last certificate in this role needs a CA that has left the file. It may have renewed that since. */
bool peer_trust_needs_removed_ca(const struct peer *peer, enum peer_role role);
/* Call it once a second, and soon after a stream has opened or closed. */
void peer_trust_update(struct peers *peers, int64_t now);
void peer_trust_forget(struct peer *peer);

/* ---- peer_rules.c ---- */

extern const struct http_handler peer_rules_handler;
void peer_rules_send(struct peers *peers, struct arena *arena);
void peer_rules_stop(struct peer *peer);

/* ---- peer_forward.c ---- */

/* Queues a request for the leader from peers_ask. */
void peer_forward(struct peers *peers, struct node_request *request);
/* Sends queued requests while there are connections for them. Takes back those at a former leader. */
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

/* For the request of a struct rpc. If that is canceled, it returns when the roll call has ended. */
void peer_roll_call(struct peers *peers, struct node_request *request);

/* ---- peer_schedule.c ---- */

void peer_serve_schedule(struct http_exchange *exchange, struct peers *peers);

/* ---- peer_data_loss_check.c ---- */

/* Asks the member, unless that is under way, and passes the answer to node_learn_peer_view. */
void peer_view_ask(struct peer *peer);
void peer_view_stop(struct peer *peer);
/* The origin in a response to GET /members; 0: it has none. */
int64_t peer_view_origin(const struct http_header *headers, size_t count);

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
