#include "tui/data/watch_budget.h"

#include "base/duration.h"

#include <sys/param.h>

/* The overdraft lets sampling go on after the one large event that has used up the credit. */
enum { BURST_BYTES = 768 << 10, OVERDRAFT_BYTES = 256 << 10 };

static int64_t largest_database(const struct model *model)
{
    int64_t size = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_fresh) size = MAX(size, model->members[i]->db_in_use);
    return size;
}

static int64_t newest_status(const struct model *model)
{
    int64_t answered = 0;
    for (size_t i = 0; i < model->member_count; i++)
        answered = MAX(answered, model->members[i]->status.answered);
    return answered;
}

static void measure(struct watch_budget *budget, const struct model *model)
{
    int64_t size = largest_database(model);
    double seconds = (double)MAX(model->now - budget->measured, MILLISECOND) / SECOND;
    budget->knows_rate = budget->revision > 0 && model->revision > 0;
    budget->rate = budget->growth = 0;
    if (budget->knows_rate) budget->rate = (double)MAX(model->revision - budget->revision, 0) / seconds;
    if (budget->knows_rate && budget->size > 0)
        budget->growth = (double)MAX(size - budget->size, 0) / seconds;

    budget->measured = model->now;
    budget->revision = model->revision;
    if (size > 0) budget->size = size;
}

void watch_budget_tick(struct watch_budget *budget, const struct model *model)
{
    /* While the members' answers are late, the revision stands still, and a busy cluster would look calm. */
    int64_t answered = newest_status(model);
    bool is_late = answered != 0 && answered == budget->answered && model->revision == budget->revision;
    if (!is_late) measure(budget, model);

    budget->answered = answered;
    budget->seconds = (double)MAX(model->now - budget->ticked, MILLISECOND) / SECOND;
    budget->ticked = model->now;
    budget->credit = MIN(budget->credit + budget->seconds * WATCH_BUDGET_BYTES, BURST_BYTES);
}

void watch_budget_charge(struct watch_budget *budget, size_t bytes)
{
    /* The overhead makes no debt, or one deletion of many keys would stop the samples for a long time. */
    budget->credit -= (double)bytes + (budget->credit > 0 ? WATCH_BUDGET_OVERHEAD : 0);
}

bool watch_budget_would_overdraw(const struct watch_budget *budget, double bytes)
{
    return budget->credit - bytes < -OVERDRAFT_BYTES;
}
