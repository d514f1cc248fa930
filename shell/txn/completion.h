/* completion: Tab completion in a transaction's comparison or operation.
 *
 * It completes targets, operators, operations, options, keys and leases. Where a value begins, it inserts the key's
 * current value. There is no I/O here:
 *
 *     completion = txn_completion_new(part, before);
 *     while (txn_completion_next_read(completion, access, &read))
 *         txn_completion_handle_response(completion, response or NULL);
 *     txn_completion_finish(completion, &completed, &choices);
 */
#ifndef SHELL_TXN_COMPLETION_H
#define SHELL_TXN_COMPLETION_H

#include "shell/base/read.h"
#include "shell/commands/txn_text.h"

struct access;
struct txn_completion;

/* Starts a completion for a line in the transaction's section `part`. `before` is the line up to the cursor,
 * and is copied. */
struct txn_completion *txn_completion_new(enum line_part_name part, struct bytes before)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void txn_completion_free(struct txn_completion *completion);

/* Fills in the next read that the completion needs, or returns false if there is none. The request points
 * into the completion. It lists only keys that `access` allows; NULL allows all. */
bool txn_completion_next_read(struct txn_completion *completion, const struct access *access,
                              struct shell_read *read);
void txn_completion_handle_response(struct txn_completion *completion, const ProtobufCMessage *response);
/* Writes the new text for the line up to the cursor to `completed`. Writes the candidates, or why there are
 * none, to `choices`. */
void txn_completion_finish(struct txn_completion *completion, struct buf *completed, struct buf *choices);

#endif
