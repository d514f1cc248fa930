#include "server/services/message_budget.h"

#include "base/container.h"

/* The number of messages that an I/O loop has handled in its current iteration (turn), and its queue of
 * waiting streams. */
struct message_budget {
    TAILQ_HEAD(, message_budget_waiter) waiting;
    struct loop_deferred work;
    int64_t turn; /* the time of the turn in which `count` messages were handled */
    size_t count;
};

static void run_waiting(struct loop *loop, struct loop_deferred *work);

static struct message_budget *budget_of(struct loop *loop)
{
    static const char key;
    struct message_budget *budget = loop_local(loop, &key, sizeof(*budget));
    if (budget->work.run == NULL) TAILQ_INIT(&budget->waiting);
    budget->work.run = run_waiting;
    return budget;
}

bool message_budget_spend(struct loop *loop)
{
    struct message_budget *budget = budget_of(loop);
    int64_t turn = loop_now(loop);
    if (turn != budget->turn) budget->count = 0;
    budget->turn = turn;
    return ++budget->count <= MESSAGE_BUDGET;
}

void message_budget_add(struct loop *loop, size_t count)
{
    budget_of(loop)->count += count;
}

size_t message_budget_reserve(struct loop *loop, size_t wanted)
{
    enum { RESERVED_MAX = MESSAGE_BUDGET / 4 };
    size_t reserved = wanted < RESERVED_MAX ? wanted : RESERVED_MAX;
    message_budget_add(loop, reserved);
    return reserved;
}

/* Resumes waiting streams with a fresh budget, so that new messages cannot starve them. */
static void run_waiting(struct loop *loop, struct loop_deferred *work)
{
    struct message_budget *budget = CONTAINER(work, struct message_budget, work);
    struct message_budget_waiter *waiter;
    budget->turn = loop_now(loop);
    budget->count = 0;
    while (budget->count < MESSAGE_BUDGET && (waiter = TAILQ_FIRST(&budget->waiting)) != NULL) {
        message_budget_cancel(waiter);
        budget->count++; /* so that this loop ends even if each stream just requeues itself */
        waiter->run(waiter);
    }
    if (!TAILQ_EMPTY(&budget->waiting)) loop_defer_to_next_turn(loop, work);
}

void message_budget_wait(struct loop *loop, struct message_budget_waiter *waiter)
{
    if (waiter->waits != NULL) return;
    waiter->waits = budget_of(loop);
    TAILQ_INSERT_TAIL(&waiter->waits->waiting, waiter, link);
    loop_defer_to_next_turn(loop, &waiter->waits->work);
}

void message_budget_cancel(struct message_budget_waiter *waiter)
{
    if (waiter->waits == NULL) return;
    TAILQ_REMOVE(&waiter->waits->waiting, waiter, link);
    waiter->waits = NULL;
}
