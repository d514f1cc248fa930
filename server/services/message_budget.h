/* message_budget: keeps each iteration (turn) of an event loop short while many streams are busy.
 *
 * Thousands of watchers may be created at the same moment, or receive the same event. In a single turn of the
 * loop, their messages would delay all other requests by many milliseconds. So each turn handles a limited
 * number of messages. Streams with messages left over wait in a queue, and continue in the next turns, while new
 * requests are served in between.
 */
#ifndef SERVER_SERVICES_MESSAGE_BUDGET_H
#define SERVER_SERVICES_MESSAGE_BUDGET_H

#include "base/list.h"
#include "net/loop.h"

#include <stdbool.h>

/* A stream's place in the queue. Embed it in the stream's struct, and set only `run`. */
struct message_budget_waiter {
    void (*run)(struct message_budget_waiter *waiter);
    struct message_budget *waits; /* NULL: the stream is not queued */
    TAILQ_ENTRY(message_budget_waiter) link;
};

enum { MESSAGE_BUDGET = 128 };

/* Counts one message against the budget of this loop iteration. Returns false if the budget is used up. The
 * caller should then defer its remaining messages with message_budget_wait. */
bool message_budget_spend(struct loop *loop);
/* Counts further work that has been done in this iteration. */
void message_budget_add(struct loop *loop, size_t count);
/* Reserves budget for up to `wanted` messages, and returns the number reserved. Use it for a stream whose
 * messages arrive only after its `run` callback has returned. Without a reservation, all waiting streams
 * would be resumed at once, and each would handle just one message per write. */
size_t message_budget_reserve(struct loop *loop, size_t wanted) __attribute__((warn_unused_result));
/* Queues the stream, so that a later loop iteration calls waiter->run. Does nothing if it is already
 * queued. */
void message_budget_wait(struct loop *loop, struct message_budget_waiter *waiter);
/* Removes the stream from the queue, if it is queued. */
void message_budget_cancel(struct message_budget_waiter *waiter);

#endif
