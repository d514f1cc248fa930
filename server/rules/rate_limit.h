/* rate_limit: the traffic rules' state for one call: who makes the call, and which throttles are charged for its
 * answers. Put it into node_origin.ticket. The node checks every request against the rules; a call needs this state
 * only if its answers can be large, or if it is a stream that a blocking rule must end.
 *
 * A throttle that an operator has set has one allowance (rules/bucket.h), shared by all clients that it matches. The
 * built-in throttle has an allowance for each client, which is identified by its user, otherwise by its certificate,
 * otherwise by its address. An allowance that is overdrawn is "in debt":
 *
 *     in debt        new requests wait, or the built-in throttle refuses them; streams wait before their next part
 *     deep in debt   (by more than a second) new requests are refused; the large answers of requests that were
 *                    admitted together wait or are refused, too
 *
 * An answer that comes in parts is as large as their sum. Once that exceeds the size from which a throttle applies, the
 * earlier parts are charged, too. On a stream of requests, such as a watch, each answer stands alone.
 *
 * Bytes are not counted for calls with small answers that do not touch keys (api/response_size.h), so that clients can
 * log in and keep their leases. Call all functions on the call's loop.
 */
#ifndef SERVER_RULES_RATE_LIMIT_H
#define SERVER_RULES_RATE_LIMIT_H

#include "accounting/caller.h"
#include "base/metrics_writer.h"
#include "grpc/grpc_server.h"
#include "node/node.h"

struct rules;

enum { RATE_LIMIT_NAME_SIZE = 128, RATE_LIMIT_THROTTLES_MAX = 8 };

struct rate_limit {
    struct rules *rules;
    bool is_refusable; /* the built-in throttle may refuse this call */
    /* a watch stream's watchers; the stream's owner sets this; node thread */
    const struct watch_stream *watches;

    /* The rest is private. These fields are used by the thread that has the request. */
    size_t request_size;
    uint64_t prepaid;  /* charged to the built-in throttle at admission, and deducted from the first charge */
    uint64_t answered; /* the bytes of the earlier parts of an answer that is streamed */
    bool is_admitted, is_named, is_dashboard;
    uint64_t slowed_by; /* the serial of the rule that has caused the last delay */

    /* Guarded by the rules' lock: */
    /* the client's name, such as "user alice", "certificate alice" or "address 10.0.0.7" */
    char client[RATE_LIMIT_NAME_SIZE];
    uint8_t user[CALLER_TEXT_MAX];
    size_t user_size;
    /* Serials of the throttles that are charged for the answers. Any further throttles count only the
     * request. */
    uint64_t throttles[RATE_LIMIT_THROTTLES_MAX];

    /* Set only for a stream of requests. */
    struct grpc_call *call;
    struct loop *loop;
    const struct connection *connection;
    struct stream_end *end;
    _Atomic(int64_t) watch_wait;
    LIST_ENTRY(rate_limit) link;
};

/* Initializes the state for a call. The built-in throttle never refuses the internal calls of Lock and
 * Election. */
void rate_limit_init(struct rate_limit *rate_limit, struct rules *rules, const struct grpc_call *call,
                     size_t request_size);
/* Like rate_limit_init, for a stream of requests. Until rate_limit_close_stream, a new blocking rule that
 * matches the stream finishes the call. */
void rate_limit_open_stream(struct rate_limit *rate_limit, struct rules *rules, struct grpc_call *call);
/* Unregisters the stream. It can still be charged afterwards. */
void rate_limit_close_stream(struct rate_limit *rate_limit);

enum charge_terms { CHARGE_ALWAYS, CHARGE_UNLESS_DEEP_IN_DEBT, CHARGE_UNLESS_IN_DEBT };

/* Charges the bytes and returns 0. If there is more debt than `terms` permit, charges nothing and returns how long to
 * wait before retrying. */
int64_t rate_limit_charge(struct rate_limit *rate_limit, uint64_t bytes, enum charge_terms terms);
/* Like rate_limit_charge, for the work and the response of a request that the node has finished. */
int64_t rate_limit_charge_request(struct rate_limit *rate_limit, const struct node_request *request,
                                  enum charge_terms terms);
/* Sets the request's error to that of the throttle which caused the last delay. May also be called on the
 * node's thread. */
void rate_limit_refuse(struct rate_limit *rate_limit, struct node_request *request);
/* Returns how long a throttle wants this watch stream to create no further watcher, and resets that wait to
 * 0. */
int64_t rate_limit_take_watch_wait(struct rate_limit *rate_limit);

/* Counts the error in the client's metrics if a built-in rule has caused it. */
void rate_limit_count_refusal(const struct rate_limit *rate_limit, enum api_error error);
/* Writes the counts of requests that built-in rules have refused. Any thread. */
void rate_limit_write_metrics(struct metrics_writer *writer, struct rules *rules);

#endif
