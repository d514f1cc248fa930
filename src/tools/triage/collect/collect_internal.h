/* What the files of the collector (collect.h) share. collect.c runs the rounds; each collect_*.c has one job, which its
 * first line states. */
#ifndef TOOLS_TRIAGE_COLLECT_COLLECT_INTERNAL_H
#define TOOLS_TRIAGE_COLLECT_COLLECT_INTERNAL_H

#include "base/duration.h"
#include "base/list.h"
#include "tools/triage/collect/collect.h"
#include "tools/triage/collect/own_stalls.h"

/* The interval between checks of the login, and of the user's permissions if no metrics show their changes. */
#define ACCESS_PERIOD (30 * SECOND)

#define DEFAULT_CALL_TIMEOUT (COLLECT_TIMEOUT_SECONDS * SECOND)
/* The usage query sums up the space used under each prefix. It scans every version of every key, so it runs
 * only once per USAGE_PERIOD. A one-shot diagnosis (model.is_glance) waits USAGE_GLANCE_TIMEOUT for the answer. */
#define USAGE_PERIOD         (60 * SECOND)
#define USAGE_GLANCE_TIMEOUT (10 * SECOND)

struct endpoint;

/* One request in flight. */
struct question {
    struct collector *collector;
    enum answer_kind kind;
    uint64_t serial; /* serial of the member asked; 0: any member */
    int64_t started;
    struct delay delay;        /* how long this program itself has stalled since `started` */
    int64_t revision;          /* ANSWER_HASH: the revision hashed */
    struct client_call *call;  /* NULL for ANSWER_METRICS */
    struct http1_client *http; /* the connection of a certificate probe; owned */
    struct buf cancel_reason;  /* ANSWER_STATUS: why we canceled it; empty: we did not */
    /* the classification of cancel_reason, or of the error that led to a TLS probe */
    enum model_trouble trouble;
    bool was_plain;  /* ANSWER_METRICS: the request that failed before the TLS probe was sent without TLS */
    bool is_waiting; /* ANSWER_METRICS: the member answered that it is not serving yet (net/early_probe.h) */
    bool is_keyless; /* ANSWER_READ: the test read fetches the member list instead of a key */
    bool is_over;    /* the request has ended */
    /* ANSWER_METRICS: certificate dates and clock offset as metrics lines; during a TLS probe, the first
     * error */
    struct buf connection;
    LIST_ENTRY(question) all;
};

struct collector {
    struct loop *loop;
    struct client *client;
    struct model *model;
    struct collect_handler handler;
    LIST_HEAD(, question) questions;
    LIST_HEAD(, scraper) scrapers;
    int64_t round_begun;
    struct loop_timer metrics_timer, delay_timer, probe_timer;
    struct delay_meter delays;
    int64_t leases_asked, access_asked, advertised_asked, hash_asked, usage_asked;
    struct client_watch *watch; /* a brief watch on all keys that samples writes, or NULL */
    struct traffic traffic;     /* the writes that this watch has seen */
    int64_t looked_at;          /* the revision at the last watch; no new one starts until it changes */
    bool is_logging_in, login_was_slow;
    int64_t login_begun;
    uint64_t tokens_refused;  /* the last value of client_tokens_refused */
    unsigned rounds_refused;  /* bit i: a token was refused i rounds ago */
    struct tls *probe_tls;    /* for probing whether a port speaks TLS; or NULL */
    struct tls *trusting_tls; /* for reading the certificates of peer ports; or NULL */
    struct learning {         /* the query that updates model.access */
        bool is_running, has_failed;
        bool is_wanted; /* an unexpected refusal calls for a query */
        bool is_urgent; /* the user has asked for a reload */
        bool
            found_no_change; /* only a refusal or failure caused the last query, and it has shown no change */
        bool has_resent_password; /* a refused password has had its one automatic retry */
        int64_t begun;
        /* a dummy request that keeps the round open while test reads are postponed; otherwise NULL */
        struct question *hold;
        struct loop_timer patience;
    } learning;
    bool health_is_refused; /* the user may not read "health", the default key of test reads */
    bool closed;
};

/* ---- collect_time.c ---- */

/* Returns the deadline for a request that starts now. */
int64_t collector_deadline(const struct collector *collector);
/* How long a new connection may take. */
int64_t collector_connect_timeout(const struct collector *collector);
/* Samples this program's own stalls. Stops the timer while no request is open, so that an idle dashboard does
 * not keep waking up. */
void collector_on_delay_timer(struct loop *loop, struct loop_timer *timer);
/* Whether the failure is a timeout that this program's own stalls may have caused. */
bool collector_is_own_timeout(struct collector *collector, const struct question *question,
                              struct model_failure failure);

/* ---- collect_question.c ---- */

/* Opens a question. Its owner ends it with question_free, which may call the handler's on_round. */
struct question *question_new(struct collector *collector, enum answer_kind kind, uint64_t serial);
void question_free(struct question *question);
/* Returns the open request of this kind to this member, or NULL. There is never more than one. */
struct question *question_find(const struct collector *collector, enum answer_kind kind, uint64_t serial);
/* Whether any status or test read is still open. */
bool collector_waits_for_status(const struct collector *collector);
/* Passes the answer to the handler and the model, after filling in its kind, member and times. */
void question_deliver(struct collector *collector, const struct question *question, struct answer answer);
/* Delivers a failure, unless this program's own stalls explain it. */
void question_fail(struct collector *collector, const struct question *question,
                   struct model_failure failure);
/* Whether members have rejected our token in two rounds in a row. */
bool collector_keeps_losing_tokens(const struct collector *collector);
/* Ends the question `context` with this reply. */
void question_on_reply(void *context, struct client_reply *reply);
/* Sends a question, unless the same one is still open; then it returns NULL. */
struct question *question_send(struct collector *collector, enum answer_kind kind, uint64_t serial,
                               const char *endpoint, enum client_rpc method, const ProtobufCMessage *request);
/* Cancels the member's open status request, and makes it fail with `failure`. Used when the failure is
 * already known, since the request would otherwise wait for its deadline and then give a less precise
 * error. */
void collector_cancel_status(struct collector *collector, uint64_t serial, struct model_failure failure);

/* ---- collect_ask.c ---- */

/* Sends a test read: a linearizable read that takes the same path as any client's read, but returns no data.
 * Skips learners, which refuse such reads. */
void collector_ask_read(struct collector *collector, const struct model_member *member);
/* Requests the member's traffic rules, but only if the request for its clients has succeeded. Both need the
 * same role, so this avoids a second refusal. */
void collector_ask_rules(struct collector *collector, const struct model_member *member);
/* Sends the test read, and the requests that only cetcd answers. Asks a foreign etcd for its members. */
void collector_ask_details(struct collector *collector, const struct model_member *member);
/* Where the user's endpoint differs from the URL that the member advertises, checks that the advertised URL
 * leads to the same member. Skips Unix sockets, whose paths depend on the working directory and the
 * container. */
void collector_ask_advertised(struct collector *collector);
/* Has all members hash the same revision, if that is due. */
void collector_ask_hashes(struct collector *collector);
/* Asks one member what fills the database. Prefers a cetcd member, which knows exactly, to an original etcd,
 * which must be sampled. Among equals, prefers a follower to the leader. */
void collector_ask_usage(struct collector *collector);
/* Asks one member for the cluster-wide data: the member list, the leases, our access and the written keys. */
void collector_ask_cluster(struct collector *collector);
/* Sends the requests of a round to one member. */
void collector_ask_member(struct collector *collector, const struct model_member *member);
/* Asks the members that the member list has just added. */
void collector_ask_new_members(struct collector *collector);

/* ---- collect_metrics.c ---- */

/* Returns an HTTP client that takes the same route to the endpoint as gRPC does. `security` is NULL for plain text. */
struct http1_client *collector_connect(const struct collector *collector, const struct endpoint *endpoint,
                                       const struct transport_security *security, const char *server_name);
/* Requests /version, which shows how a port takes a new connection. The question is the request's context. */
void collector_ask_version(struct question *question, struct http1_client *http,
                           const struct http1_client_handler *handler);
/* Requests the member's metrics, unless that request is still open. */
void collector_ask_metrics(struct collector *collector, const struct model_member *member);
/* Requests the metrics of those members whose metrics were not requested in this round. */
void collector_ask_all_metrics(struct collector *collector);
void collector_on_metrics_timer(struct loop *loop, struct loop_timer *timer);
/* Closes the metrics connections to members that have left the model, and those that are due to be
 * reopened. */
void collector_drop_scrapers(struct collector *collector);
void collector_close_scrapers(struct collector *collector);
/* Asks again over a new connection if a load balancer has led the last one to another member. */
void collector_redirect_metrics(struct collector *collector, const struct model_member *member);

/* ---- collect_probe.c ---- */

/* Sends the probes that are due. */
void collector_on_probe_timer(struct loop *loop, struct loop_timer *timer);

/* ---- collect_traffic.c ---- */

/* Ends the sampling of writes that the previous round began, if any, and passes its result to the model. */
void collector_finish_traffic(struct collector *collector);
/* Starts a brief watch on all keys, to sample the writes. Does nothing while some endpoints belong to another
 * cluster, because the client may pick any endpoint for a watch. */
void collector_start_traffic_watch(struct collector *collector);

/* ---- collect_access.c ---- */

/* Starts a query of the user's permissions, if there is a reason to. */
void collector_learn_access(struct collector *collector);
/* Checks any reply for a refusal that suggests changed permissions. `is_of_keys` marks the reply to a Range. */
void collector_note_refusal(struct collector *collector, const struct client_reply *reply, bool is_of_keys);

/* ---- collect_sample.c ---- */

/* Estimates from a sample what fills the member's database. `done` gets a UsageResponse with only the total, which is
 * empty if nothing could be read. */
void collector_sample(struct collector *collector, const struct model_member *member, client_reply_fn *done,
                      void *context);

/* ---- collect.c ---- */

/* Postpones the test reads while the permissions are being queried, but only briefly. */
void collector_hold_reads(struct collector *collector);
/* Lets the postponed test reads go ahead. */
void collector_release_reads(struct collector *collector);

#endif
