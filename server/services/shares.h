/* shares: limits how much each client may read and write (--max-client-bytes-per-second), and counts refused
 * requests for each client. A client is identified by its user, otherwise by the common name in its
 * certificate, otherwise by its address. Only the node knows the user of a token, so the node asks whether a
 * request is admitted (struct node_share).
 *
 * Every client has an allowance of one second's limit, which refills continuously. Costs are subtracted from
 * it, and it may become negative. So a large request succeeds, but the client has to wait before the next one:
 *
 *     in debt        new requests are refused, and streams wait before their next part
 *     deep in debt   (by more than one second's limit) the large answers of requests that were admitted
 *                    together wait or are refused, too
 *
 * Calls with small answers that do not touch keys have no share (api/answer.h), so that clients can log in and
 * keep their leases, and operators can repair the member. Any thread may use `struct shares`.
 */
#ifndef SERVER_SERVICES_SHARES_H
#define SERVER_SERVICES_SHARES_H

#include "base/metrics_writer.h"
#include "grpc/grpc_server.h"
#include "node/node.h"

struct shares;

/* bytes_per_second 0: no limit, but requests that were refused because of other limits are counted. */
struct shares *shares_new(uint64_t bytes_per_second) __attribute__((returns_nonnull, warn_unused_result));
/* NULL is allowed. */
void shares_free(struct shares *shares);

void shares_write_metrics(struct metrics_writer *writer, struct shares *shares);

/* ---- the share from which one call pays ---- */

enum { SHARE_NAME_SIZE = 128 };

/* It belongs to the thread that has the call's request, and may outlive the call. */
struct share {
    struct node_share node;       /* for node_request.share */
    struct shares *shares;        /* NULL: clients are not limited */
    char client[SHARE_NAME_SIZE]; /* "user alice", "certificate alice", "address 10.0.0.7" */
    size_t request_size;          /* not paid yet, or only in advance */
    int64_t prepaid;              /* at admission; it is set off against the first cost */
    bool is_refusable, is_admitted;
};

/* `shares` may be NULL. Calls that a Lock or Election call makes are always admitted, because these have to
 * delete their keys. */
void share_init(struct share *share, struct shares *shares, const struct grpc_call *call,
                size_t request_size);
/* Returns the value for node_request.share. */
struct node_share *share_for_node(struct share *share);
void share_name_user(struct share *share, struct bytes user);

enum share_terms { SHARE_ALWAYS, SHARE_UNLESS_DEEP_IN_DEBT, SHARE_UNLESS_IN_DEBT };

/* Subtracts the bytes and returns 0, or returns the time after which to ask again. */
int64_t share_pay(struct share *share, uint64_t bytes, enum share_terms terms);
/* The same for the work and the answer of a request that the node has returned. */
int64_t share_pay_request(struct share *share, const struct node_request *request, enum share_terms terms);
/* Counts the error in the metrics, if it is that of a limit. */
void share_count_refusal(const struct share *share, enum api_error error);

#endif
