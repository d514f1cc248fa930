/* watch_budget: limits the load of watches that etcdtop opens by itself, so that they cost the cluster next to nothing.
 *
 * The budget holds the bytes that such watches may still receive, and knows how fast the cluster is written to. Each
 * watch has a sampler (watch_sampler.h) that keeps it within the budget. There is no I/O here. */
#ifndef TUI_DATA_WATCH_BUDGET_H
#define TUI_DATA_WATCH_BUDGET_H

#include "tools/triage/collect/model.h"

enum {
    WATCH_BUDGET_RANGES = 16,       /* the most watches at a time */
    WATCH_BUDGET_REVISIONS = 100,   /* per second */
    WATCH_BUDGET_BYTES = 128 << 10, /* per second */
    WATCH_BUDGET_OVERHEAD = 256,    /* the bytes that an event costs beside its key and values */
};

/* Zero-initialised is valid. */
struct watch_budget {
    int64_t ticked, revision; /* the time and the cluster's revision at the last refresh */
    int64_t size;             /* the bytes in use in the largest database, when that was last known */
    double seconds;           /* between the last two refreshes */
    int64_t answered;         /* the time of the newest status that a member has sent */
    int64_t measured;         /* the time of the last refresh that had a new status */
    bool knows_rate;          /* two such refreshes have reported a revision */
    double rate, growth;      /* revisions, and bytes of the database, per second; 0 unless knows_rate */
    double credit;            /* bytes that may still arrive; negative: a debt */
};

/* Call this at each refresh, also while nothing is watched. */
void watch_budget_tick(struct watch_budget *budget, const struct model *model);
/* Charges an event whose key and values have this size. */
void watch_budget_charge(struct watch_budget *budget, size_t bytes);
/* Whether the debt, with these bytes on top, is so large that not even a sample may be taken. */
bool watch_budget_would_overdraw(const struct watch_budget *budget, double bytes);

#endif
