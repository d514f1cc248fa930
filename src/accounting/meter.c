#include "accounting/meter.h"

#include "base/duration.h"

static size_t place_of(int64_t second)
{
    return (uint64_t)second % METER_SECONDS;
}

static int64_t oldest_before(int64_t second)
{
    return second - (METER_SECONDS - 1);
}

static const struct cost *at_start_of(const struct meter *meter, int64_t second)
{
    return second > meter->second ? &meter->total : &meter->at_start[place_of(second)];
}

void meter_advance(struct meter *meter, int64_t second)
{
    for (int64_t s = second; s > meter->second && s >= oldest_before(second); s--)
        meter->at_start[place_of(s)] = meter->total;
    if (second > meter->second) meter->second = second;
}

void meter_merge(struct meter *sum, const struct meter *meter)
{
    meter_advance(sum, meter->second);
    for (int64_t s = oldest_before(sum->second); s <= sum->second; s++)
        cost_add(&sum->at_start[place_of(s)], at_start_of(meter, s));
    cost_add(&sum->total, &meter->total);
    gauges_add(&sum->now, &meter->now);
}

struct load meter_load(const struct meter *meter, int64_t now)
{
    struct load load = {.total = meter->total, .now = meter->now};
    int64_t since = oldest_before(now / SECOND);
    const struct cost *before = at_start_of(meter, since);
    double to_minute = (double)MINUTE / (double)(now - since * SECOND);
    for (size_t i = 0; i < COST_MEASURES; i++)
        load.per_minute.of[i] = (uint64_t)((double)(meter->total.of[i] - before->of[i]) * to_minute);
    return load;
}
