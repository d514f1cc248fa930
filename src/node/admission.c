#include "node/admission.h"

#include "base/array.h"
#include "base/container.h"
#include "base/memory.h"
#include "base/number.h"

#include <assert.h>
#include <stdlib.h>

/* Only the shared lane counts toward the limits. */
enum lane {
    LANE_NONE,
    LANE_SHARED,
    LANE_OVERSIZE, /* one write that exceeds the backlog's limit by itself, so that it does not shut out the others */
    LANE_EXPRESS, /* a few cheap writes that pass the queue, because their flows have no others waiting */
    LANES,
};

enum { EXPRESS_SHARE = 8 }; /* the express lane holds this fraction of the backlog's limit */

struct proposal {
    uint64_t id;
    uint32_t work;
    enum lane lane;
};

struct admission {
    struct admission_limits limits;
    struct fair_queue waiting;
    struct proposal *proposals; /* those from `first` to `end` are in flight */
    size_t first, end, capacity;
    int64_t in_flight[LANES]; /* the sums of their work */
    int64_t backlog;
    bool database_lags;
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
    return admission;
}

void admission_free(struct admission *admission)
{
    if (admission == NULL) return;
    assert(admission->waiting.count == 0);
    free(admission->proposals);
    free(admission);
}

/* ---- writes ---- */

static bool fits_in_flight(const struct admission *admission, uint32_t work)
{
    return admission->in_flight[LANE_SHARED] + work <= admission->limits.in_flight;
}

static enum lane lane_for_first(const struct admission *admission, uint32_t work)
{
    if (admission->database_lags) return LANE_NONE;
    if (work > admission->limits.backlog && admission->in_flight[LANE_OVERSIZE] == 0) return LANE_OVERSIZE;
    bool has_room = admission->backlog < admission->limits.backlog && fits_in_flight(admission, work);
    return has_room ? LANE_SHARED : LANE_NONE;
}

bool admission_admit_at_once(struct admission *admission, struct admission_ticket *ticket)
{
    if (admission->waiting.count > 0) return false;
    ticket->lane = (uint8_t)lane_for_first(admission, ticket->work);
    return ticket->lane != LANE_NONE;
}

bool admission_queue(struct admission *admission, struct admission_ticket *ticket, struct admission_flow flow)
{
    /* The write that begins a queue is usually one of the flood, which must not fill the express lane. But a database
     * also lags because of a flood at another member. */
    bool is_of_flood = admission->waiting.count == 0 && !admission->database_lags;
    fair_queue_put(&admission->waiting, &ticket->item, flow.path, ADMISSION_LEVELS, ticket->work);
    bool fits =
        admission->in_flight[LANE_EXPRESS] + ticket->work <= admission->limits.backlog / EXPRESS_SHARE;
    if (is_of_flood || !fits || !fair_item_leads(&ticket->item)) return false;

    admission_withdraw(admission, ticket);
    ticket->lane = LANE_EXPRESS;
    return true;
}

void admission_requeue(struct admission *admission, struct admission_ticket *ticket,
                       struct admission_flow flow)
{
    fair_queue_put(&admission->waiting, &ticket->item, flow.path, ADMISSION_LEVELS, 1);
}

struct admission_ticket *admission_first(const struct admission *admission)
{
    if (admission->waiting.count == 0) return NULL;
    return CONTAINER(fair_queue_first(&admission->waiting), struct admission_ticket, item);
}

bool admission_admit_first(struct admission *admission)
{
    struct admission_ticket *ticket = admission_first(admission);
    assert(ticket != NULL);
    ticket->lane = (uint8_t)lane_for_first(admission, ticket->work);
    if (ticket->lane == LANE_NONE) return false;
    fair_queue_take(&admission->waiting);
    return true;
}

void admission_withdraw(struct admission *admission, struct admission_ticket *ticket)
{
    fair_queue_remove(&admission->waiting, &ticket->item);
}

size_t admission_waiting(const struct admission *admission)
{
    return admission->waiting.count;
}

/* ---- what the member has done ---- */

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

void admission_set_database_lags(struct admission *admission, bool lags)
{
    admission->database_lags = lags;
}

/* It waits until half of the limit is free, so that writes are admitted in batches. */
int64_t admission_retry_after(const struct admission *admission)
{
    const struct admission_ticket *first = admission_first(admission);
    if (first == NULL || admission->database_lags || !fits_in_flight(admission, first->work))
        return INT64_MAX;
    int64_t excess = admission->backlog - admission->limits.backlog / 2;
    return excess > 0 ? excess : INT64_MAX;
}
