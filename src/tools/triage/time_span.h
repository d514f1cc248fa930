/* time_span: a period of wall-clock time, in nanoseconds since 1970. Both ends belong to the span. */
#ifndef TOOLS_TRIAGE_TIME_SPAN_H
#define TOOLS_TRIAGE_TIME_SPAN_H

#include "base/number.h"

struct span {
    int64_t begin, end;
};

static inline int64_t span_length(struct span span)
{
    return span.end - span.begin;
}

/* Returns the length of the overlap, which is negative if the spans are apart. */
static inline int64_t span_overlap(struct span a, struct span b)
{
    return min_int64(a.end, b.end) - max_int64(a.begin, b.begin);
}

/* Returns the shortest span that contains both spans. */
static inline struct span span_join(struct span a, struct span b)
{
    return (struct span){min_int64(a.begin, b.begin), max_int64(a.end, b.end)};
}

#endif
