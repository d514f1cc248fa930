/* meter: adds up costs, and computes their recent rate without a timer. For that it remembers the total at
 * the start of each of the last few seconds up to its last use. Zero-initialised means unused. Times must not
 * decrease. */
#ifndef ACCOUNTING_METER_H
#define ACCOUNTING_METER_H

#include "accounting/load.h"

enum { METER_SECONDS = 4 };

struct meter {
    int64_t second; /* the second in which the meter was last used */
    struct cost total;
    struct cost at_start[METER_SECONDS]; /* the total when second s began, at s % METER_SECONDS */
    struct gauges now;                   /* current gauges, set by the meter's owner */
};

void meter_advance(struct meter *meter, int64_t second);

static inline void meter_add(struct meter *meter, int64_t second, const struct common_cost *cost)
{
    if (meter->second != second) meter_advance(meter, second);
#pragma GCC unroll 8
    for (size_t i = 0; i < COST_COMMON; i++) meter->total.of[i] += cost->of[i];
}

/* Adds the totals, the recent history and the gauges of `meter` to `sum`. */
void meter_merge(struct meter *sum, const struct meter *meter);
/* Returns the totals, gauges and recent rates. `now` is in nanoseconds. */
struct load meter_load(const struct meter *meter, int64_t now);

#endif
