/* txn_caution: explains two things that the server never reports about a line of a transaction: why it
 * refuses the line, and why a comparison has another result than a person would expect. The editor shows this
 * before sending, and the txn command afterwards. A line is passed as either `compare` or `operation`, with
 * the other one NULL. There is no I/O here. */
#ifndef SHELL_COMMANDS_TXN_CAUTION_H
#define SHELL_COMMANDS_TXN_CAUTION_H

#include "client/access.h"
#include "shell/transfer/record.h"

/* The keys that a line names, with `end` as in a RangeRequest. */
struct access_range txn_caution_keys(const Etcdserverpb__Compare *compare,
                                     const Etcdserverpb__RequestOp *operation);
/* Returns something like "web may not write /a", or NULL if the line is allowed or that is unknown. `access` may be
 * NULL. */
const char *txn_caution_denial(const struct access *access, const Etcdserverpb__Compare *compare,
                               const Etcdserverpb__RequestOp *operation, struct arena *arena);
/* If a person would expect the opposite result from comparing `record` (NULL for a missing key), returns an
 * explanation. Otherwise returns NULL. */
const char *txn_caution_unexpected_result(const Etcdserverpb__Compare *compare, const struct record *record);

#endif
