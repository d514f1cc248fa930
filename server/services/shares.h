/* shares: limits how much each client may read and write (--max-client-bytes-per-second), and counts refused
 * requests for each client. A client is identified by its user, otherwise by the common name in its
 * certificate, otherwise by its address.
 *
 * Every client has an allowance of one second's limit, which refills continuously. The cost of a request is
 * subtracted when it is done, and the allowance may become negative. Requests are refused until it is
 * positive again. So a large request succeeds, but the client has to wait before the next one. Only the KV
 * service is limited, except for Compact, so that clients can log in and keep their leases, and operators can
 * repair the member.
 */
#ifndef SERVER_SERVICES_SHARES_H
#define SERVER_SERVICES_SHARES_H

#include "base/metrics_writer.h"
#include "net/grpc_server.h"
#include "node/node.h"

struct shares;

/* bytes_per_second 0: no limit, but requests that were refused because of other limits are counted. */
struct shares *shares_new(uint64_t bytes_per_second) __attribute__((returns_nonnull, warn_unused_result));
/* NULL is allowed. */
void shares_free(struct shares *shares);

/* Whether the client may make this call now. Calls that a Lock or Election call makes are always allowed,
 * because these have to delete their keys. Any thread may call this function. */
bool shares_admit(struct shares *shares, struct grpc_call *call, const struct node_identity *identity);
/* For a call that was admitted and reads in parts. Returns 0 if it may read the next one now, and otherwise
 * the time after which it should ask again. */
int64_t shares_delay(struct shares *shares, struct grpc_call *call, const struct node_identity *identity);
/* Subtracts the cost of a finished request. */
void shares_charge(struct shares *shares, struct grpc_call *call, const struct node_request *request);

void shares_write_metrics(struct metrics_writer *writer, struct shares *shares);

#endif
