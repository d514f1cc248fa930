/* load: the work that a client, a connection or a kind of request causes on a member. It holds the fields of
 * cetcdpb.Load in arrays, so that adding, comparing and sorting need no code for each measure. */
#ifndef ACCOUNTING_LOAD_H
#define ACCOUNTING_LOAD_H

#include "base/arena.h"

#include "clients.pb-c.h"

/* The counters that a request adds to. */
enum cost_measure {
    COST_CALLS,
    COST_BYTES_IN,
    COST_BYTES_OUT,
    COST_NODE_TIME, /* nanoseconds that the node spent on the requests */
    COST_ERRORS,
    COST_WRITES,
    COST_COMMON, /* the number of counters above, which most calls add to; few calls add to those below */
    COST_LEASE_GRANTS = COST_COMMON,
    COST_COMPACTIONS,
    COST_CONNECTIONS,
    COST_ADMISSION_TIME,
    COST_PAGE_TIME,
    COST_STORED_BYTES,
    COST_CREATED_BYTES, /* the part of COST_STORED_BYTES that went into new keys */
    COST_MEASURES,
};

struct cost {
    uint64_t of[COST_MEASURES];
};

struct common_cost {
    uint64_t of[COST_COMMON];
};

/* The gauges: amounts that are held at the moment. */
enum load_gauge {
    LOAD_WATCHERS,
    LOAD_SLOW_WATCHERS,
    LOAD_BACKLOG_BYTES,
    LOAD_BACKLOG_REVISIONS, /* how far the slowest watcher lags; a maximum, not a sum */
    LOAD_LEASES,
    LOAD_AWAITED_REVISION, /* the highest revision that a watcher waits for */
    LOAD_LIVE_BYTES,
    LOAD_KEYS,
    LOAD_HISTORY_BYTES,
    LOAD_CONNECTIONS,
    LOAD_GAUGES,
};

struct gauges {
    uint64_t of[LOAD_GAUGES];
};

struct load {
    struct cost total, per_minute;
    struct gauges now;
};

void cost_add(struct cost *sum, const struct cost *cost);
void gauges_add(struct gauges *sum, const struct gauges *gauges);
void load_add(struct load *sum, const struct load *load);

/* Returns a weight from 0 to 1 for ranking: the largest share that `part` has of any measure of `all`. So the
 * client that reads most and the client with the most leases both rank high. A large share of a tiny amount
 * counts little. Lifetime totals only break ties between idle parts. */
double load_weight(const struct load *part, const struct load *all);

/* An item with its sort key, for weighed_sort. */
struct weighed {
    double weight;
    void *item;
    size_t position; /* the index before sorting, which weighed_sort sets to keep the sort stable */
};
/* Sorts by descending weight. The sort is stable. */
void weighed_sort(struct weighed *items, size_t count);

/* Converts a Load message. A NULL message, or a missing part of one, counts as zero. */
struct load load_of_message(const Cetcdpb__Load *message);
Cetcdpb__Load *load_to_message(const struct load *load, struct arena *arena) __attribute__((returns_nonnull));

#endif
