/* present_usage: prints the result of `du`. The response is a Cetcdpb__UsageResponse. */
#ifndef SHELL_PRESENT_PRESENT_USAGE_H
#define SHELL_PRESENT_PRESENT_USAGE_H

#include "shell/present/printer.h"

struct usage_detail {
    struct bytes prefix;
    uint64_t least; /* the minimum size in bytes for a prefix to get its own row */
    size_t rows;    /* the row limit; further prefixes are summed in one row */
    bool knows_history, knows_growth;
};

extern const struct presentation present_usage;

#endif
