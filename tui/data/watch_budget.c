#include "tui/data/watch_budget.h"

#include "base/duration.h"

#include <sys/param.h>

enum {
    REVISIONS_PER_SECOND = 100,
    BYTES_PER_SECOND = 128 << 10,
    BURST_BYTES = 1 << 20,
    EVENT_OVERHEAD = 256
};

#define SUSPEND_TIME (15 * SECOND)

static void note_size(struct watch_budget *budget, const struct model *model)
{
    int64_t size = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_fresh) size = MAX(size, model->members[i]->db_in_use);
    if (size > 0) budget->size = size;
}

void watch_budget_tick(struct watch_budget *budget, const struct model *model)
{
    double seconds = (double)(model->now - budget->ticked) / SECOND,
           revisions = (double)(model->revision - budget->revision);
    budget->knows_rate = budget->revision > 0 && model->revision > 0;
    budget->ticked = model->now;
    budget->revision = model->revision;
    note_size(budget, model);
    budget->credit = MIN(budget->credit + seconds * BYTES_PER_SECOND, BURST_BYTES);
    if (budget->knows_rate && revisions > REVISIONS_PER_SECOND * MAX(seconds, 1))
        budget->rests_until = budget->ticked + SUSPEND_TIME;
}

bool watch_budget_is_spent(const struct watch_budget *budget)
{
    return budget->ticked < budget->rests_until;
}

int64_t watch_budget_start(struct watch_budget *budget, const struct model *model, bool was_suspended)
{
    budget->started_at = model->revision;
    return MAX(model->revision + 1 - (was_suspended ? 0 : WATCH_BUDGET_PAST), 1);
}

bool watch_budget_catch_up(struct watch_budget *budget, int64_t revision, int64_t size)
{
    /* Count the growth twice, because an event carries both the new and the previous value. */
    int64_t cost = (budget->revision + 1 - revision) * EVENT_OVERHEAD + 2 * MAX(budget->size - size, 0);
    if ((double)cost > budget->credit) return false;
    budget->started_at = revision - 1;
    return true;
}

void watch_budget_charge(struct watch_budget *budget, const Mvccpb__Event *event)
{
    size_t values = event->kv->value.len + (event->prev_kv != NULL ? event->prev_kv->value.len : 0);
    budget->credit -= (double)(EVENT_OVERHEAD + event->kv->key.len);
    if (event->kv->mod_revision > budget->started_at) budget->credit -= (double)values;
    if (budget->credit < 0) budget->rests_until = budget->ticked + SUSPEND_TIME;
}
