/* watch_budget: limits the load of watches that etcdtop opens by itself, so that they cost the cluster next to nothing.
 *
 * Such watches run only while writes are few and small. After a burst they rest for a while. There is no I/O here. */
#ifndef TUI_DATA_WATCH_BUDGET_H
#define TUI_DATA_WATCH_BUDGET_H

#include "tools/triage/collect/model.h"

#include "kv.pb-c.h"

enum {
    WATCH_BUDGET_PAST = 16,   /* a watch starts this many revisions before the present */
    WATCH_BUDGET_RANGES = 16, /* the most watches at a time */
};

/* Zero-initialised is valid. */
struct watch_budget {
    int64_t ticked, revision; /* the time and the cluster's revision at the last refresh */
    int64_t size;             /* the bytes in use in the largest database, when that was last known */
    bool knows_rate;          /* two refreshes have reported a revision, so the write rate is known */
    int64_t rests_until;
    int64_t started_at; /* the revision after which values are charged */
    double credit;      /* bytes that may still arrive */
};

/* Call this at each refresh, also while nothing is watched. */
void watch_budget_tick(struct watch_budget *budget, const struct model *model);
/* Whether the budget is used up. The watches must be stopped for as long as it is. */
bool watch_budget_is_spent(const struct watch_budget *budget);
/* Returns the revision at which a watch may begin. That is a little in the past, so that a quiet cluster
 * shows something. With `was_suspended` it is the present, so that the burst that stopped the watch is not
 * fetched again. */
int64_t watch_budget_start(struct watch_budget *budget, const struct model *model, bool was_suspended);
/* Call this after watch_budget_start. Returns whether the watch may begin at the earlier `revision` instead,
 * because the credit covers what was written since. `size` is what budget->size was at that revision: the
 * database's growth reveals large values before they are fetched. */
bool watch_budget_catch_up(struct watch_budget *budget, int64_t revision, int64_t size);
void watch_budget_charge(struct watch_budget *budget, const Mvccpb__Event *event);

#endif
