/* collect: asks the cluster and fills the model.
 *
 * Everything is asynchronous on one loop, so a slow or dead member delays nobody. Each round asks every
 * member for its status, its metrics, its conditions and its heaviest clients, and makes a linearizable read there. One member is
 * asked for the member list and (less often) the leases. A question still open from the previous round is not
 * asked again. No key is written.
 *
 * The time for which this program is kept from running (own_stalls.h) is taken off all round trips. A timeout that it
 * explains is dropped, and the question is asked again with more time.
 *
 * It keeps model.access current, and asks only for what that allows. What is refused all the same is not sent again
 * (client_call_options.is_automatic) until users or roles change.
 */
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
    void (*on_round)(void *context); /* the round has no open question left; may be NULL */
    /* Called before the answer is applied to the model, so that it can be recorded; may be NULL. */
    void (*on_answer)(void *context, const struct answer *answer);
};

/* Reads etcdctl's global options. The result borrows from them. */
struct model_intent collect_intent(const struct flag_set *flags);
/* How long a member may take to accept a connection, and to answer. */
int64_t collect_dial_timeout(const struct model_intent *intent);
int64_t collect_call_timeout(const struct model_intent *intent);

/* Borrows loop, client and model until collector_free. */
struct collector *collector_new(struct loop *loop, struct client *client, struct model *model,
                                const struct collect_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Call it after client_free, which ends all open questions. Calls no handler. NULL is allowed. */
void collector_free(struct collector *collector);
/* Call it before client_free: from now on neither the model nor the handler hears of anything. */
void collector_close(struct collector *collector);

void collector_round(struct collector *collector);
/* For more samples between two rounds: makes the reads, and asks again for pages that a load balancer has sent to
 * another member. */
void collector_read(struct collector *collector);
/* Asks for the members, the leases and the user's access now, and lets refused calls try again. For after a command,
 * which may have changed them, and for a reload. */
void collector_ask_lists(struct collector *collector);
/* Records the reply to a call that somebody else has made with the collector's client. It is left out of the cluster's
 * load and failures, and a refusal makes the collector check the user's access. */
void collector_note_reply(struct collector *collector, enum client_rpc rpc, const struct client_reply *reply);
/* A monotonic clock that stands still while this program is kept from running. It also updates model.slack. */
int64_t collector_clock(struct collector *collector);
/* Excludes a time that the caller has just spent waiting for something else, so that neither a member nor a lack of CPU
 * is blamed for it. */
void collector_excuse(struct collector *collector, int64_t waited);
/* For model.login. */
enum model_login collect_login(const struct client_options *options);
/* Whether any question is still open. */
bool collector_is_busy(const struct collector *collector);
/* The same for those asked until this monotonic time. Surveys are the member list, the reports, the hashes and the usage. */
bool collector_awaits(const struct collector *collector, int64_t until, bool only_surveys);
/* Asks a member for a page of its HTTP server ("/metrics"), over the connection that the rounds use
 * (http/http1.h). Returns false if the member has no address. */
bool collector_get(struct collector *collector, const struct model_member *member, const char *target,
                   const struct http1_client_handler *handler, void *context);

#endif
