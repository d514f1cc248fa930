#include "accounting/meter.h"

#include "base/duration.h"

static size_t ring_index(int64_t second)
{
    return (uint64_t)second % METER_SECONDS;
}

static int64_t window_start(int64_t second)
{
    return second - (METER_SECONDS - 1);
}

static const struct cost *total_at_start_of(const struct meter *meter, int64_t second)
{
    return second > meter->second ? &meter->total : &meter->at_start[ring_index(second)];
}

void meter_advance(struct meter *meter, int64_t second)
{
    for (int64_t s = second; s > meter->second && s >= window_start(second); s--)
        meter->at_start[ring_index(s)] = meter->total;
    if (second > meter->second) meter->second = second;
}

void meter_merge(struct meter *sum, const struct meter *meter)
{
    meter_advance(sum, meter->second);
    for (int64_t s = window_start(sum->second); s <= sum->second; s++)
        cost_add(&sum->at_start[ring_index(s)], total_at_start_of(meter, s));
    cost_add(&sum->total, &meter->total);
    gauges_add(&sum->now, &meter->now);
}

struct load meter_load(const struct meter *meter, int64_t now)
{
    struct load load = {.total = meter->total, .now = meter->now};
    int64_t since = window_start(now / SECOND);
    const struct cost *before = total_at_start_of(meter, since);
    double to_minute = (double)MINUTE / (double)(now - since * SECOND);
    for (size_t i = 0; i < COST_MEASURES; i++)
        load.per_minute.of[i] = (uint64_t)((double)(meter->total.of[i] - before->of[i]) * to_minute);
    return load;
}
