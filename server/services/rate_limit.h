/* rate_limit: limits how much each client may read and write (--max-client-bytes-per-second), and counts refused
 * requests for each client. A client is identified by its user, otherwise by the common name in its
 * certificate, otherwise by its address. Only the node knows the user of a token, so the node asks whether a
 * request is admitted (struct node_rate_limit).
 *
 * Every client has an allowance of one second's limit, which refills continuously. Costs are subtracted from
 * it, and it may become negative. So a large request succeeds, but the client has to wait before the next one:
 *
 *     in debt        new requests are refused, and streams wait before their next part
 *     deep in debt   (by more than one second's limit) the large answers of requests that were admitted
 *                    together wait or are refused, too
 *
 * Calls with small answers that do not touch keys are not limited (api/response_size.h), so that clients can log in and
 * keep their leases, and operators can repair the member. Any thread may use `struct rate_limiter`.
 */
#ifndef SERVER_SERVICES_RATE_LIMIT_H
#define SERVER_SERVICES_RATE_LIMIT_H

#include "base/metrics_writer.h"
#include "grpc/grpc_server.h"
#include "node/node.h"

struct rate_limiter;

/* Creates the limiter. With bytes_per_second 0 it only counts the requests that other limits refuse. */
struct rate_limiter *rate_limiter_new(uint64_t bytes_per_second)
    __attribute__((returns_nonnull, warn_unused_result));
/* `limiter` may be NULL. */
void rate_limiter_free(struct rate_limiter *limiter);

void rate_limiter_write_metrics(struct metrics_writer *writer, struct rate_limiter *limiter);

/* ---- the limit as it applies to one call ---- */

enum { RATE_LIMIT_NAME_SIZE = 128 };

/* The rate limit of one call. Only the thread that currently has the request may use it. It may outlive the call. */
struct rate_limit {
    struct node_rate_limit node;       /* for node_request.rate_limit */
    struct rate_limiter *limiter;      /* NULL: clients are not limited */
    char client[RATE_LIMIT_NAME_SIZE]; /* "user alice", "certificate alice", "address 10.0.0.7" */
    size_t request_size;               /* bytes of the request, to be added to the first charge */
    int64_t prepaid;                   /* charged at admission, and deducted from the first charge */
    bool is_refusable, is_admitted;
};

/* Initializes the rate limit of a call. `limiter` may be NULL. The internal calls of Lock and Election are
 * always admitted, because those services must be able to delete their keys. */
void rate_limit_init(struct rate_limit *rate_limit, struct rate_limiter *limiter,
                     const struct grpc_call *call, size_t request_size);
/* Returns the value for node_request.rate_limit. */
struct node_rate_limit *rate_limit_for_node(struct rate_limit *rate_limit);
void rate_limit_name_user(struct rate_limit *rate_limit, struct bytes user);

enum charge_terms { CHARGE_ALWAYS, CHARGE_UNLESS_DEEP_IN_DEBT, CHARGE_UNLESS_IN_DEBT };

/* Charges the bytes to the client and returns 0. If the client has more debt than `terms` permit, charges
 * nothing and returns how long to wait before retrying. */
int64_t rate_limit_charge(struct rate_limit *rate_limit, uint64_t bytes, enum charge_terms terms);
/* Like rate_limit_charge, for the work and the response of a request that the node has finished. */
int64_t rate_limit_charge_request(struct rate_limit *rate_limit, const struct node_request *request,
                                  enum charge_terms terms);
/* Counts the error in the client's metrics if a rate or size limit caused it. */
void rate_limit_count_refusal(const struct rate_limit *rate_limit, enum api_error error);

#endif
