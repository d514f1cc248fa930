/* message_budget: keeps the turns of a loop short while many streams have much to do.
 *
 * Thousands of watchers may be created at the same moment, or receive the same event. In a single turn of the
 * loop, their messages would delay all other requests by many milliseconds. So each turn handles a limited
 * number of messages. The streams that have more wait in a queue, and continue in the next turns, while new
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

/* Counts a message that the loop handles in this turn. Returns false if the turn has handled enough: the
 * caller leaves this message, or the following ones, to a later turn with message_budget_wait. */
bool message_budget_take(struct loop *loop);
/* For a stream that only gets its messages after `run` has returned: counts up to `wanted` in advance, and
 * returns how many. Otherwise all waiting streams would run, each for one message and one write. */
size_t message_budget_reserve(struct loop *loop, size_t wanted) __attribute__((warn_unused_result));
/* Calls run in one of the next turns. Does nothing if the stream already waits. */
void message_budget_wait(struct loop *loop, struct message_budget_waiter *waiter);
/* Removes the stream from the queue, if it is queued. */
void message_budget_cancel(struct message_budget_waiter *waiter);

#endif
