#include "accounting/measure.h"

#include "base/duration.h"

const struct measure measures[MEASURES] = {
    [MEASURE_CALLS] = {"calls", "CALLS/s", MEASURE_COUNT, true, COST_CALLS},
    [MEASURE_IN] = {"in", "IN/s", MEASURE_BYTES, true, COST_BYTES_IN},
    [MEASURE_OUT] = {"out", "OUT/s", MEASURE_BYTES, true, COST_BYTES_OUT},
    [MEASURE_TIME] = {"time", "NODE", MEASURE_FRACTION, true, COST_NODE_TIME},
    [MEASURE_ERRORS] = {"errors", "ERR/s", MEASURE_COUNT, true, COST_ERRORS},
    [MEASURE_WATCHERS] = {"watchers", "WATCH", MEASURE_COUNT, false, LOAD_WATCHERS},
    [MEASURE_BACKLOG] = {"backlog", "BACKLOG", MEASURE_BYTES, false, LOAD_BACKLOG_BYTES},
    [MEASURE_BEHIND] = {"behind", "BEHIND", MEASURE_COUNT, false, LOAD_BACKLOG_REVISIONS},
    [MEASURE_LEASES] = {"leases", "LEASES", MEASURE_COUNT, false, LOAD_LEASES},
    [MEASURE_GRANTS] = {"grants", "GRANT/s", MEASURE_COUNT, true, COST_LEASE_GRANTS},
    [MEASURE_WRITES] = {"writes", NULL, MEASURE_COUNT, true, COST_WRITES},
    [MEASURE_COMPACTIONS] = {"compactions", NULL, MEASURE_COUNT, true, COST_COMPACTIONS},
    [MEASURE_CONNECTIONS] = {"connects", NULL, MEASURE_COUNT, true, COST_CONNECTIONS},
    [MEASURE_ADMISSION] = {"admission", NULL, MEASURE_FRACTION, true, COST_ADMISSION_TIME},
    [MEASURE_PAGES] = {"pages", NULL, MEASURE_FRACTION, true, COST_PAGE_TIME},
    [MEASURE_LIVE] = {"live", NULL, MEASURE_BYTES, false, LOAD_LIVE_BYTES},
    [MEASURE_HISTORY] = {"history", NULL, MEASURE_BYTES, false, LOAD_HISTORY_BYTES},
    [MEASURE_KEYS] = {"keys", NULL, MEASURE_COUNT, false, LOAD_KEYS},
    [MEASURE_STORED] = {"stored", NULL, MEASURE_BYTES, true, COST_STORED_BYTES},
    [MEASURE_OPEN_CONNECTIONS] = {"conns", NULL, MEASURE_COUNT, false, LOAD_CONNECTIONS},
};

double measure_of(const Cetcdpb__Load *load, enum measure_id id)
{
    const struct measure *measure = &measures[id];
    struct load values = load_of_message(load);
    if (!measure->is_rate) return (double)values.now.of[measure->index];
    return (double)values.per_minute.of[measure->index] /
           (measure->unit == MEASURE_FRACTION ? (double)MINUTE : 60);
}
