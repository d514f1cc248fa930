/* txn_caution: explains what the server does with a line of a transaction but never says: why it refuses the line, or
 * why a comparison comes out otherwise than it reads. The editor shows this before sending, and the txn command
 * afterwards. A line is a comparison or an operation; the other argument is NULL. There is no I/O here. */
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
/* Returns why a reader would expect the opposite result for this record (NULL: no such key), or NULL. */
const char *txn_caution_unexpected_result(const Etcdserverpb__Compare *compare, const struct record *record);

#endif
