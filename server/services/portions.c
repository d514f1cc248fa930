#include "server/services/portions.h"

#include "base/container.h"

/* Of one loop. */
struct portions {
    TAILQ_HEAD(, portion) waiting;
    struct loop_deferred work;
    int64_t turn; /* the time of the turn in which `count` messages were handled */
    size_t count;
};

static void run_waiting(struct loop *loop, struct loop_deferred *work);

static struct portions *portions_of(struct loop *loop)
{
    static const char key;
    struct portions *portions = loop_local(loop, &key, sizeof(*portions));
    if (portions->work.run == NULL) TAILQ_INIT(&portions->waiting);
    portions->work.run = run_waiting;
    return portions;
}

bool portion_count(struct loop *loop)
{
    struct portions *portions = portions_of(loop);
    int64_t turn = loop_now(loop);
    if (turn != portions->turn) portions->count = 0;
    portions->turn = turn;
    return ++portions->count <= PORTION_MESSAGES;
}

size_t portion_reserve(struct loop *loop, size_t wanted)
{
    enum { RESERVED_MAX = PORTION_MESSAGES / 4 };
    size_t reserved = wanted < RESERVED_MAX ? wanted : RESERVED_MAX;
    portions_of(loop)->count += reserved;
    return reserved;
}

/* New messages have been counted before, and do not reduce the share of those that wait. */
static void run_waiting(struct loop *loop, struct loop_deferred *work)
{
    struct portions *portions = CONTAINER(work, struct portions, work);
    struct portion *portion;
    portions->turn = loop_now(loop);
    portions->count = 0;
    while (portions->count < PORTION_MESSAGES && (portion = TAILQ_FIRST(&portions->waiting)) != NULL) {
        portion_cancel(portion);
        portions->count++; /* ends the loop even if the portion only waits again */
        portion->run(portion);
    }
    if (!TAILQ_EMPTY(&portions->waiting)) loop_defer_to_next_turn(loop, work);
}

void portion_wait(struct loop *loop, struct portion *portion)
{
    if (portion->waits != NULL) return;
    portion->waits = portions_of(loop);
    TAILQ_INSERT_TAIL(&portion->waits->waiting, portion, link);
    loop_defer_to_next_turn(loop, &portion->waits->work);
}

void portion_cancel(struct portion *portion)
{
    if (portion->waits == NULL) return;
    TAILQ_REMOVE(&portion->waits->waiting, portion, link);
    portion->waits = NULL;
}
