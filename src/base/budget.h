/* budget: shares a limited amount of memory between clients and their connections.
 *
 * Code that needs memory for a connection makes a claim, which is granted at once or waits. A connection has room while
 *
 *     what it holds + what its client holds + what all clients hold < the limit
 *
 * So one connection gets a third of the limit and one client half, and the less a client holds, the more surely there
 * is room for it. (Network switches share their buffers like this: Choudhury and Hahne's dynamic thresholds.)
 * Four more rules prevent starvation:
 *
 *   - Where there is room, a claim of any size is granted. So even one that exceeds the limit gets through.
 *   - However large that last claim was, a connection counts against the other connections for a third of the limit at
 *     most, and a client against the other clients for half.
 *   - The first BUDGET_ALLOWANCE bytes of a connection are free.
 *   - Beyond the limit, there is a reserve for each client that holds nothing: one claim of up to a quarter of the
 *     limit. So slow readers of huge lists do not keep other clients from reading ordinary lists.
 *
 * Those rules alone would admit several huge claims at once. So a claim that is too large for the reserve also waits
 * while it would take all claims together beyond the ceiling: twice the limit, plus `largest`.
 *
 * A huge claim still stops its own connection for as long as it lasts. So a connection may have a second account, in a
 * budget that is only for small claims.
 *
 * Releasing memory wakes no waiting claim. While claims wait, call budget_grant every BUDGET_POLL.
 *
 * Threads share a budget without a lock. One thread makes all the claims of an account, with the same budget_queue. A
 * granted claim may move to another thread. Zero-initialised budgets, queues and claims are valid.
 */
#ifndef BASE_BUDGET_H
#define BASE_BUDGET_H

#include "base/duration.h"
#include "base/fair_queue.h"

#include <stdatomic.h>

#define BUDGET_POLL (5 * MILLISECOND)

enum {
    BUDGET_ALLOWANCE = 64 * 1024,
    BUDGET_CLIENTS = 4096, /* clients whose numbers are equal modulo this count as one */
};

struct budget_share {
    atomic_size_t held;
    atomic_uint waiting;  /* the number of claims that wait for memory */
    atomic_uint shortage; /* counts refusals of those that hold nothing; see budget_shortage */
};

struct budget {
    size_t limit;
    atomic_size_t held; /* the bytes that all connections hold; see budget_held */
    struct budget_share all, clients[BUDGET_CLIENTS];
    size_t largest; /* the largest claim that the process has memory for; 0: there is no ceiling */
};

/* The memory that one connection holds. The account must outlive its claims. */
struct budget_account {
    struct budget *budget;
    struct budget_share *client;
    /* an optional second account for small claims, set by the owner; see budget_choose */
    struct budget_account *small;
    atomic_size_t held;
    struct fair_queue waiting;
    TAILQ_ENTRY(budget_account) link;
};

/* The accounts of one thread that have waiting claims. They take turns. */
struct budget_queue {
    TAILQ_HEAD(, budget_account) accounts;
    size_t count;
};

struct budget_claim {
    struct budget_account *account; /* the account to charge; set by the claim's owner */
    size_t size;                    /* the bytes that the claim holds, or waits for */
    struct budget_queue *queue;     /* the queue in which the claim waits; NULL if it does not wait */
    struct fair_item item;
};

void budget_open(struct budget_account *account, struct budget *budget, uint64_t client);

/* Whether a claim of this size belongs in account->small. */
bool budget_is_small(const struct budget_account *account, size_t size);
/* Releases the claim, and chooses its account for a new claim of `size` bytes: account->small if
 * budget_is_small, and otherwise `account`, which may be NULL. */
void budget_choose(struct budget_claim *claim, struct budget_account *account, size_t size);
/* Releases what the claim holds, and claims `size` bytes instead. Returns false if there is no room; the
 * claim then holds nothing, and waits in `queue`. Within an account, waiting claims of different `kind` take
 * turns. */
bool budget_claim(struct budget_queue *queue, struct budget_claim *claim, size_t size, uint64_t kind)
    __attribute__((warn_unused_result));
/* Like budget_claim, for memory that is already in use, so the claim never waits. Size 0 releases or
 * withdraws the claim. Does nothing if the claim has no account. */
void budget_set(struct budget_claim *claim, size_t size);
/* Whether `size` bytes are close enough to what the claim holds that they may be used without a new claim. The claim
 * must have an account. */
bool budget_covers(const struct budget_claim *claim, size_t size);
/* Whether the budget would stay below its ceiling if `more` bytes were added. */
bool budget_can_hold(const struct budget *budget, size_t more);
/* Grants the waiting claims for which there is room. `granted` must not make or withdraw claims. */
void budget_grant(struct budget_queue *queue, void (*granted)(void *context, struct budget_claim *claim),
                  void *context);

/* Returns a counter that changes whenever this account may have made a connection wait that holds nothing
 * itself: a connection of the same client, or of a client that holds nothing either. */
unsigned budget_shortage(const struct budget_account *account);
/* Returns the bytes that all connections hold, each rounded down to a multiple of BUDGET_ALLOWANCE. */
size_t budget_held(const struct budget *budget);

#endif
