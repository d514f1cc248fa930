/* histogram: a scraped Prometheus histogram, and what it observed between two scrapes. */
#ifndef TOOLS_TRIAGE_COLLECT_HISTOGRAM_H
#define TOOLS_TRIAGE_COLLECT_HISTOGRAM_H

#include <stddef.h>

enum { HISTOGRAM_BUCKETS_MAX = 40 };

/* Cumulative counts by upper bound, ascending; the last bound is usually +Inf. All zeros is empty. */
struct histogram {
    double bounds[HISTOGRAM_BUCKETS_MAX];
    double counts[HISTOGRAM_BUCKETS_MAX];
    size_t size;
};

/* Adds `count` to the bucket with this upper bound, so that a metric's different label sets are summed.
 * Ignores NAN values, and buckets beyond HISTOGRAM_BUCKETS_MAX. */
void histogram_add(struct histogram *histogram, double bound, double count);
/* The number of observations between the two scrapes. If a counter went backwards it was reset, and all of
 * `now` counts as new. `before` may be NULL. */
double histogram_observed(const struct histogram *before, const struct histogram *now);
/* The number of observations between the two scrapes that are certain to be above `limit`. */
double histogram_above(const struct histogram *before, const struct histogram *now, double limit);
/* The quantile (0 to 1) of the observations between the two scrapes, interpolated within its bucket as
 * Prometheus does. A quantile above the last finite bound is reported as that bound. NAN if there were no
 * observations. */
double histogram_quantile(const struct histogram *before, const struct histogram *now, double quantile);
/* The bounds of the bucket that holds this quantile of the observations between the two scrapes. NAN if there were
 * none. */
struct histogram_bucket {
    double low, high;
} histogram_bucket_of(const struct histogram *before, const struct histogram *now, double quantile);

static inline struct histogram_bucket histogram_median_bucket(const struct histogram *before,
                                                              const struct histogram *now)
{
    return histogram_bucket_of(before, now, 0.5);
}

#endif
