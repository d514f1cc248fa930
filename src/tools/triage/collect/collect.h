/* collect: polls the cluster and fills the model.
 *
 * Everything is asynchronous on one loop, so a slow or dead member does not delay the others. Each round asks
 * every member for its status, its metrics, its conditions and its heaviest clients, and makes a linearizable
 * read there. One member is asked for the member list and (less often) the leases. Each such request is
 * called a "question"; one that is still open from the previous round is not sent again. No key is written.
 * Between the rounds, it sends the probes that the vital signs need (probes.h).
 *
 * Time during which this program itself did not get to run (own_stalls.h) is subtracted from all round trips.
 * A timeout that such a stall explains is ignored, and the question is sent again with a longer timeout.
 *
 * The collector keeps model.access, the user's permissions, up to date, and asks only for what they allow. A
 * question that is refused anyway is not sent again (client_call_options.is_automatic) until users or roles
 * change. */
#ifndef TOOLS_TRIAGE_COLLECT_COLLECT_H
#define TOOLS_TRIAGE_COLLECT_COLLECT_H

#include "client/client.h"
#include "net/loop.h"
#include "tools/triage/collect/answer.h"

enum { COLLECT_TIMEOUT_SECONDS = 2 };

struct collector;
struct flag_set;
struct http1_client_handler;

struct collect_handler {
    void *context;
    void (*on_round)(void *context); /* called when all requests of a round have ended; may be NULL */
    /* Called before the answer is applied to the model, so that it can be recorded; may be NULL. */
    void (*on_answer)(void *context, const struct answer *answer);
};

/* Builds the model_intent from etcdctl's global options. The result borrows strings from `flags`. */
struct model_intent collect_intent(const struct flag_set *flags);
/* How long a member may take to accept a connection, and to answer. */
int64_t collect_dial_timeout(const struct model_intent *intent);
int64_t collect_call_timeout(const struct model_intent *intent);

/* Borrows loop, client and model until collector_free. */
struct collector *collector_new(struct loop *loop, struct client *client, struct model *model,
                                const struct collect_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the collector, which may be NULL. Call it after client_free, which ends all open requests. Calls no
 * handler. */
void collector_free(struct collector *collector);
/* Stops all updates of the model and all calls of the handler. Call it before client_free. */
void collector_close(struct collector *collector);

void collector_round(struct collector *collector);
/* Takes extra samples between two rounds: makes the test reads, and repeats requests for metrics pages that a
 * load balancer has routed to the wrong member. */
void collector_read(struct collector *collector);
/* Requests the member list, the leases and the user's permissions now, and allows refused calls to be sent
 * again. Call it on a reload, and after a user's command that may have changed these. */
void collector_ask_lists(struct collector *collector);
/* Records the reply to a call that somebody else has made with the collector's client. It is left out of the cluster's
 * load and failures, and a refusal makes the collector check the user's access. */
void collector_note_reply(struct collector *collector, enum client_rpc rpc, const struct client_reply *reply);
/* A monotonic clock that stands still while this program is kept from running. It also updates model.slack. */
int64_t collector_clock(struct collector *collector);
/* Subtracts `waited`, a time that the caller has just spent blocked on something else, from the collector's
 * clock. Neither a member nor a lack of CPU is then blamed for that time. */
void collector_excuse(struct collector *collector, int64_t waited);
/* Returns the value for model.login that these client options imply. */
enum model_login collect_login(const struct client_options *options);
/* Whether any request is still unanswered. */
bool collector_is_busy(const struct collector *collector);
/* Whether any request that was sent by the monotonic time `until` is still unanswered. `only_surveys`
 * considers only the requests for the member list, the reports, the hashes and the usage. */
bool collector_awaits(const struct collector *collector, int64_t until, bool only_surveys);
/* Sends a GET of `target`, such as "/metrics", over the connection that polls the member's metrics. For
 * `handler`, see http/http1.h. Returns false if the member has no address. */
bool collector_get(struct collector *collector, const struct model_member *member, const char *target,
                   const struct http1_client_handler *handler, void *context);

#endif
