/* budget: shares a limited amount of memory between clients and their connections.
 *
 * Whoever needs memory for a connection makes a claim, which is granted at once or waits. A connection has room while
 *
 *     what it holds + what its client holds + what all clients hold < the limit
 *
 * So one connection gets a third of the limit and one client half, and the less somebody holds, the more surely there
 * is room for them. (Network switches share their buffers like this: Choudhury and Hahne's dynamic thresholds.)
 * Four more rules keep everybody going:
 *
 *   - Where there is room, a claim of any size is granted. So even one that exceeds the limit gets through.
 *   - However large that last claim was, a connection counts against the other connections for a third of the limit at
 *     most, and a client against the other clients for half.
 *   - The first BUDGET_ALLOWANCE bytes of a connection are free.
 *   - Beyond the limit, there is a reserve for each client that holds nothing: one claim of up to a quarter of the
 *     limit. So slow readers of huge lists do not keep others from ordinary ones.
 *
 * A huge claim still stops its own connection for as long as it lasts. So a connection may have a second account, in a
 * budget that is only for small claims.
 *
 * Nobody is woken when memory is released. While claims wait, call budget_grant every BUDGET_POLL.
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
    atomic_uint waiting;  /* claims */
    atomic_uint shortage; /* see budget_shortage */
};

struct budget {
    size_t limit;
    atomic_size_t held; /* see budget_held */
    struct budget_share all, clients[BUDGET_CLIENTS];
};

/* What one connection holds. It must outlive its claims. */
struct budget_account {
    struct budget *budget;
    struct budget_share *client;
    struct budget_account *small; /* may be set by the owner: see budget_choose */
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
    struct budget_account *account; /* to be set by the owner */
    size_t size;                    /* that it holds, or waits for */
    struct budget_queue *queue;     /* NULL: it does not wait */
    struct fair_item item;
};

void budget_open(struct budget_account *account, struct budget *budget, uint64_t client);

/* Whether a claim of this size belongs in account->small. */
bool budget_is_small(const struct budget_account *account, size_t size);
/* Releases the claim, and sets its account to `account`, which may be NULL, or to account->small. */
void budget_choose(struct budget_claim *claim, struct budget_account *account, size_t size);
/* Replaces what the claim holds by `size` bytes. Returns false if it holds nothing now, and waits. Within an account,
 * the kinds of claims take turns. */
bool budget_claim(struct budget_queue *queue, struct budget_claim *claim, size_t size, uint64_t kind)
    __attribute__((warn_unused_result));
/* The same for memory that is in use already, so it cannot wait. Size 0 releases or withdraws the claim.
 * Without an account, it does nothing. */
void budget_set(struct budget_claim *claim, size_t size);
/* Grants the waiting claims for which there is room. `granted` must not make or withdraw claims. */
void budget_grant(struct budget_queue *queue, void (*granted)(void *context, struct budget_claim *claim),
                  void *context);

/* A number that changes whenever this account may have kept a connection waiting that holds nothing: one of the same
 * client, or of a client that holds nothing either. */
unsigned budget_shortage(const struct budget_account *account);
/* What all connections hold, without the parts that do not fill a BUDGET_ALLOWANCE. */
size_t budget_held(const struct budget *budget);

#endif
