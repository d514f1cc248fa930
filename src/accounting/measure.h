/* measure: the columns in which etcdctl and etcdtop show a client's load, such as calls or bytes per second. One table
 * gives each its name for sorting, its title, its unit and its place in a struct load. */
#ifndef ACCOUNTING_MEASURE_H
#define ACCOUNTING_MEASURE_H

#include "accounting/load.h"

enum measure_id {
    MEASURE_CALLS,
    MEASURE_IN,
    MEASURE_OUT,
    MEASURE_TIME,
    MEASURE_ERRORS,
    MEASURE_WATCHERS,
    MEASURE_BACKLOG,
    MEASURE_BEHIND,
    MEASURE_LEASES,
    MEASURE_GRANTS,
    MEASURES_IN_TABLES, /* the following have a column in few tables, or in none */
    MEASURE_WRITES = MEASURES_IN_TABLES,
    MEASURE_COMPACTIONS,
    MEASURE_CONNECTIONS,
    MEASURE_ADMISSION,
    MEASURE_PAGES,
    MEASURE_LIVE,
    MEASURE_HISTORY,
    MEASURE_KEYS,
    MEASURE_STORED,
    MEASURE_OPEN_CONNECTIONS,
    MEASURES,
};

struct measure {
    const char *name;  /* for choosing the sort order, such as "out" */
    const char *title; /* the column heading, such as "OUT/s" */
    enum measure_unit { MEASURE_COUNT, MEASURE_BYTES, MEASURE_FRACTION } unit;
    bool is_rate;
    /* where the value is in a struct load: an enum cost_measure if `is_rate`, else an enum load_gauge */
    size_t index;
};

extern const struct measure measures[MEASURES];

/* Reads one measure from a load, which may be NULL. Rates are per second, and times are fractions of a second. */
double measure_of(const Cetcdpb__Load *load, enum measure_id id);

#endif
