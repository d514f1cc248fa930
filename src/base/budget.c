#include "base/budget.h"

#include "base/container.h"

#include <sys/param.h>

void budget_open(struct budget_account *account, struct budget *budget, uint64_t client)
{
    *account = (struct budget_account){.budget = budget, .client = &budget->clients[client % BUDGET_CLIENTS]};
}

/* Rounds down to a multiple of BUDGET_ALLOWANCE. Only this amount counts for the client, so most claims write
 * to nothing that threads share. */
static size_t round_to_allowance(size_t held)
{
    return held - held % BUDGET_ALLOWANCE;
}

/* Adds `change` bytes to the account, its client and the total; a negative change wraps around. Each level
 * passes on how its own count has changed, so the sums come out right in whatever order the threads get
 * there. */
static void add(struct budget_account *account, size_t change)
{
    size_t before = atomic_fetch_add(&account->held, change);
    size_t from = round_to_allowance(before), to = round_to_allowance(before + change);
    if (from == to) return;
    atomic_fetch_add(&account->budget->held, to - from);

    size_t third = account->budget->limit / 3, half = account->budget->limit / 2;
    change = MIN(to, third) - MIN(from, third);
    before = atomic_fetch_add(&account->client->held, change);
    atomic_fetch_add(&account->budget->all.held, MIN(before + change, half) - MIN(before, half));
}

static bool fits_in_allowance(const struct budget_account *account, size_t size)
{
    return account->held + size < BUDGET_ALLOWANCE;
}

bool budget_covers(const struct budget_claim *claim, size_t size)
{
    size_t slack = MAX(claim->size / 8, MIN(claim->size, claim->account->budget->limit));
    return size <= claim->size + slack;
}

/* A claim may be an estimate that exceeds `largest`. It must not wait forever. */
bool budget_can_hold(const struct budget *budget, size_t more)
{
    size_t largest = budget->largest;
    return largest == 0 || budget->held + MIN(more, largest) <= 2 * budget->limit + largest;
}

static bool has_room(const struct budget_account *account, size_t size)
{
    size_t limit = account->budget->limit, client = account->client->held, all = account->budget->all.held;
    bool fits_reserve = size <= limit / 4;
    if (!fits_reserve && !budget_can_hold(account->budget, size)) return false;
    if (account->held + client + all < limit) return true;

    /* Otherwise, a client that holds nothing may use the reserve. Claims granted by the test above add up to
     * less than 1.5 times the limit, so they cannot take it. */
    return client == 0 && fits_reserve && all < limit + limit / 2 + limit / 8;
}

/* Updates the counters and the queue of accounts after the claim has left its account's fair queue. */
static void end_wait(struct budget_claim *claim)
{
    struct budget_account *account = claim->account;
    account->client->waiting--;
    account->budget->all.waiting--;
    if (account->waiting.count == 0) {
        TAILQ_REMOVE(&claim->queue->accounts, account, link);
        claim->queue->count--;
    }
    claim->queue = NULL;
}

void budget_set(struct budget_claim *claim, size_t size)
{
    if (claim->account == NULL) return;
    if (claim->queue != NULL) {
        fair_queue_remove(&claim->account->waiting, &claim->item);
        end_wait(claim);
        claim->size = 0;
    }
    if (size != claim->size) add(claim->account, size - claim->size);
    claim->size = size;
}

bool budget_is_small(const struct budget_account *account, size_t size)
{
    return account->small != NULL && size <= MAX(account->small->budget->limit / 32, BUDGET_ALLOWANCE);
}

void budget_choose(struct budget_claim *claim, struct budget_account *account, size_t size)
{
    budget_set(claim, 0);
    claim->account = account != NULL && budget_is_small(account, size) ? account->small : account;
}

bool budget_claim(struct budget_queue *queue, struct budget_claim *claim, size_t size, uint64_t kind)
{
    struct budget_account *account = claim->account;
    budget_set(claim, 0);
    claim->size = size;
    if ((account->waiting.count == 0 && fits_in_allowance(account, size)) ||
        (account->client->waiting == 0 && has_room(account, size))) {
        add(account, size);
        return true;
    }

    if (account->waiting.count == 0) {
        if (queue->count++ == 0) TAILQ_INIT(&queue->accounts);
        TAILQ_INSERT_TAIL(&queue->accounts, account, link);
    }
    fair_queue_put(&account->waiting, &claim->item, &kind, 1, (uint32_t)(1 + size / 1024));
    claim->queue = queue;
    account->client->waiting++;
    account->budget->all.waiting++;
    return false;
}

/* Grants and returns the account's next waiting claim, and moves the account to the end of the queue. Returns
 * NULL if there is no room for that claim. */
static struct budget_claim *grant_next(struct budget_queue *queue, struct budget_account *account)
{
    struct budget_claim *claim = CONTAINER(fair_queue_first(&account->waiting), struct budget_claim, item);
    if (!fits_in_allowance(account, claim->size) && !has_room(account, claim->size)) {
        if (fits_in_allowance(account, 0)) account->client->shortage++;
        if (account->client->held == 0) account->budget->all.shortage++;
        return NULL;
    }

    TAILQ_REMOVE(&queue->accounts, account, link);
    TAILQ_INSERT_TAIL(&queue->accounts, account, link);
    fair_queue_take(&account->waiting);
    end_wait(claim);
    add(account, claim->size);
    return claim;
}

void budget_grant(struct budget_queue *queue, void (*granted)(void *context, struct budget_claim *claim),
                  void *context)
{
    /* the last account found without room; those before it have none either */
    struct budget_account *passed = NULL;
    struct budget_account *account;
    while ((account = passed == NULL ? TAILQ_FIRST(&queue->accounts) : TAILQ_NEXT(passed, link)) != NULL) {
        struct budget_claim *claim = grant_next(queue, account);
        if (claim == NULL)
            passed = account;
        else
            granted(context, claim);
    }
}

unsigned budget_shortage(const struct budget_account *account)
{
    return account->client->shortage + account->budget->all.shortage;
}

size_t budget_held(const struct budget *budget)
{
    return budget->held;
}
