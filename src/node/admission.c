#include "node/admission.h"

#include "base/array.h"
#include "base/container.h"
#include "base/memory.h"
#include "base/number.h"

#include <assert.h>
#include <stdlib.h>

/* The way by which a write was admitted. Only the shared lane counts toward admission_limits. */
enum lane {
    LANE_NONE,
    LANE_SHARED,
    /* One write at a time whose work alone exceeds the backlog's limit. It is counted apart, so that it does
     * not shut out other writes. */
    LANE_OVERSIZE,
    LANE_EXPRESS, /* a few cheap writes that pass the queue, because no other write of their flow waits */
    LANE_RESTRICTED, /* the large writes that are admitted while the database lags; it is as wide as the express lane */
    LANES,
};

enum { EXPRESS_SHARE = 8 }; /* the express lane holds 1/EXPRESS_SHARE of the backlog's limit */
/* a write is small if the memory for uncommitted writes has room for this many like it */
enum { SMALL_WRITES = 4096 };
enum { ROW_OVERHEAD = 512 }; /* roughly, the bytes that an uncommitted write takes in addition to its own */

struct proposal {
    uint64_t id;
    uint32_t work;
    enum lane lane;
};

struct admission {
    struct admission_limits limits;
    struct fair_queue waiting;
    /* writes that wait for a database commit; in `waiting`, they would block the queue */
    struct fair_queue held_back;
    TAILQ_HEAD(, admission_ticket) held_back_list; /* the same writes, in the order in which they came */
    struct proposal *proposals;                    /* those from `first` to `end` are in flight */
    size_t first, end, capacity;
    int64_t in_flight[LANES]; /* per lane, the total work of the proposals in flight */
    int64_t backlog;
    uint64_t uncommitted, uncommitted_limit; /* bytes of applied writes that wait for a database commit */
};

static void check_counters(const struct admission *admission)
{
    int64_t sum = 0;
    for (enum lane lane = 0; lane < LANES; lane++) {
        assert(admission->in_flight[lane] >= 0);
        sum += admission->in_flight[lane];
    }
    assert((sum > 0) == admission_has_in_flight(admission));
    assert(admission->backlog >= 0 && admission->backlog <= admission->in_flight[LANE_SHARED]);
    assert(admission->in_flight[LANE_SHARED] <= admission->limits.in_flight);
}

struct admission *admission_new(struct admission_limits limits)
{
    assert(limits.backlog >= 0 && limits.backlog <= limits.in_flight);
    struct admission *admission = mem_zalloc(1, sizeof(*admission));
    admission->limits = limits;
    TAILQ_INIT(&admission->held_back_list);
    return admission;
}

void admission_free(struct admission *admission)
{
    if (admission == NULL) return;
    assert(admission_waiting(admission) == 0);
    free(admission->proposals);
    free(admission);
}

/* ---- writes ---- */

static bool fits_in_flight(const struct admission *admission, uint32_t work)
{
    return admission->in_flight[LANE_SHARED] + work <= admission->limits.in_flight;
}

bool admission_database_lags(const struct admission *admission)
{
    return admission->uncommitted > admission->uncommitted_limit / 3;
}

static int64_t express_limit(const struct admission *admission)
{
    return admission->limits.backlog / EXPRESS_SHARE;
}

/* Whether the database lags, and this write is not one of the small ones, which go on as usual. */
static bool is_restricted(const struct admission *admission, const struct admission_ticket *ticket)
{
    uint64_t needed = ((uint64_t)ticket->bytes + ROW_OVERHEAD) * SMALL_WRITES;
    bool is_small = ticket->work <= express_limit(admission) &&
                    admission->uncommitted + needed <= admission->uncommitted_limit;
    return admission_database_lags(admission) && !is_small && !ticket->is_released;
}

/* Whether only a commit of the database can make room for this write. */
static bool needs_commit(const struct admission *admission, const struct admission_ticket *ticket)
{
    bool is_memory_short = admission->uncommitted > admission->uncommitted_limit / 3 * 2;
    return is_restricted(admission, ticket) && (is_memory_short || ticket->work > express_limit(admission));
}

static bool fits_narrow_lane(const struct admission *admission, enum lane lane, uint32_t work)
{
    return admission->in_flight[lane] + work <= express_limit(admission);
}

static enum lane lane_for_first(const struct admission *admission, const struct admission_ticket *ticket)
{
    uint32_t work = ticket->work;
    if (needs_commit(admission, ticket)) return LANE_NONE;
    if (is_restricted(admission, ticket))
        return fits_narrow_lane(admission, LANE_RESTRICTED, work) ? LANE_RESTRICTED : LANE_NONE;

    if (work > admission->limits.backlog && admission->in_flight[LANE_OVERSIZE] == 0) return LANE_OVERSIZE;
    bool has_room = admission->backlog < admission->limits.backlog && fits_in_flight(admission, work);
    return has_room ? LANE_SHARED : LANE_NONE;
}

static struct fair_queue *queue_of(struct admission *admission, const struct admission_ticket *ticket)
{
    return ticket->is_held_back ? &admission->held_back : &admission->waiting;
}

static void put(struct admission *admission, struct admission_ticket *ticket, uint32_t cost)
{
    ticket->is_held_back = needs_commit(admission, ticket);
    if (ticket->is_held_back) TAILQ_INSERT_TAIL(&admission->held_back_list, ticket, link);
    fair_queue_put(queue_of(admission, ticket), &ticket->item, ticket->flow.path, ADMISSION_LEVELS, cost);
}

static void move(struct admission *admission, struct admission_ticket *ticket)
{
    admission_withdraw(admission, ticket);
    put(admission, ticket, ticket->work);
}

static struct admission_ticket *first_of(const struct fair_queue *queue)
{
    return queue->count == 0 ? NULL : CONTAINER(fair_queue_first(queue), struct admission_ticket, item);
}

/* `queue` is `waiting` or `held_back`. Moves the writes at its front to the other of the two, for as long as
 * needs_commit says that they belong there. */
static void reclassify_front(struct admission *admission, const struct fair_queue *queue)
{
    struct admission_ticket *ticket;
    while ((ticket = first_of(queue)) != NULL && ticket->is_held_back != needs_commit(admission, ticket))
        move(admission, ticket);
}

bool admission_admit_at_once(struct admission *admission, struct admission_ticket *ticket)
{
    if (admission->waiting.count > 0) return false;
    ticket->lane = (uint8_t)lane_for_first(admission, ticket);
    return ticket->lane != LANE_NONE;
}

bool admission_queue(struct admission *admission, struct admission_ticket *ticket, struct admission_flow flow)
{
    /* The first write that has to queue usually belongs to the flood that caused the backlog, and that flood
     * must not fill the express lane. This guess is not made while the database lags, because the flood may
     * then be at another member. */
    bool is_of_flood = admission->waiting.count == 0 && !admission_database_lags(admission);
    ticket->flow = flow;
    put(admission, ticket, ticket->work);
    bool fits = !is_restricted(admission, ticket) && fits_narrow_lane(admission, LANE_EXPRESS, ticket->work);
    if (is_of_flood || !fits || !fair_item_is_first_in_flow(&ticket->item)) return false;

    admission_withdraw(admission, ticket);
    ticket->lane = LANE_EXPRESS;
    return true;
}

void admission_requeue(struct admission *admission, struct admission_ticket *ticket,
                       struct admission_flow flow)
{
    ticket->flow = flow;
    put(admission, ticket, 1);
}

struct admission_ticket *admission_first(struct admission *admission)
{
    reclassify_front(admission, &admission->held_back);
    reclassify_front(admission, &admission->waiting);
    return first_of(&admission->waiting);
}

bool admission_admit_first(struct admission *admission)
{
    struct admission_ticket *ticket = first_of(&admission->waiting);
    assert(ticket != NULL);
    ticket->lane = (uint8_t)lane_for_first(admission, ticket);
    if (ticket->lane == LANE_NONE) return false;
    fair_queue_take(&admission->waiting);
    return true;
}

void admission_withdraw(struct admission *admission, struct admission_ticket *ticket)
{
    fair_queue_remove(queue_of(admission, ticket), &ticket->item);
    if (ticket->is_held_back) TAILQ_REMOVE(&admission->held_back_list, ticket, link);
    ticket->is_held_back = false;
}

size_t admission_waiting(const struct admission *admission)
{
    return admission->waiting.count + admission->held_back.count;
}

size_t admission_held_back(const struct admission *admission)
{
    return admission->held_back.count;
}

/* ---- the member's progress ---- */

void admission_proposed(struct admission *admission, const struct admission_ticket *ticket, uint64_t id)
{
    assert(ticket->lane != LANE_NONE && ticket->work > 0);
    if (admission->first > admission->end / 2) {
        admission->end -= admission->first;
        memmove(admission->proposals, admission->proposals + admission->first,
                admission->end * sizeof(*admission->proposals));
        admission->first = 0;
    }
    ARRAY_RESERVE(admission->proposals, admission->capacity, admission->end + 1);
    admission->proposals[admission->end++] = (struct proposal){id, ticket->work, ticket->lane};

    admission->in_flight[ticket->lane] += ticket->work;
    if (ticket->lane == LANE_SHARED) admission->backlog += ticket->work;
    check_counters(admission);
}

void admission_settled(struct admission *admission, uint64_t id)
{
    while (admission_has_in_flight(admission) && admission->proposals[admission->first].id <= id) {
        const struct proposal *proposal = &admission->proposals[admission->first++];
        admission->in_flight[proposal->lane] -= proposal->work;
    }
    admission->backlog = min_int64(admission->backlog, admission->in_flight[LANE_SHARED]);
    check_counters(admission);
}

bool admission_has_in_flight(const struct admission *admission)
{
    return admission->first < admission->end;
}

void admission_idled(struct admission *admission, int64_t time)
{
    assert(time >= 0);
    admission->backlog = max_int64(admission->backlog - time, 0);
}

void admission_set_uncommitted(struct admission *admission, uint64_t bytes, uint64_t limit)
{
    admission->uncommitted = bytes;
    admission->uncommitted_limit = limit;
}

/* Other writes may keep the database lagging for ever. So each commit releases about one backlog's worth of
 * held-back writes, even if needs_commit still holds for them. The rest keep their places. */
void admission_committed(struct admission *admission)
{
    struct admission_ticket *ticket, *next;
    for (ticket = TAILQ_FIRST(&admission->held_back_list); ticket != NULL; ticket = next) {
        next = TAILQ_NEXT(ticket, link);
        if (!needs_commit(admission, ticket)) move(admission, ticket);
    }

    int64_t released = 0;
    while ((ticket = first_of(&admission->held_back)) != NULL && released <= admission->limits.backlog) {
        fair_queue_take(&admission->held_back);
        TAILQ_REMOVE(&admission->held_back_list, ticket, link);
        ticket->is_released = true;
        put(admission, ticket, ticket->work);
        released += ticket->work;
    }
}

/* Retry only when the backlog has fallen to half of its limit, so that writes are admitted in batches. */
int64_t admission_retry_after(const struct admission *admission)
{
    const struct admission_ticket *first = first_of(&admission->waiting);
    if (first == NULL || is_restricted(admission, first) || !fits_in_flight(admission, first->work))
        return INT64_MAX;
    int64_t excess = admission->backlog - admission->limits.backlog / 2;
    return excess > 0 ? excess : INT64_MAX;
}
