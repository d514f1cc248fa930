/* metric_outliers: reduces every metric of a /metrics page to one number, in order to find outliers.
 *
 * A metric's labels are summed up. Its level is the value of a gauge, the rate of a counter, or the mean of what a
 * histogram has observed. The names are kept once, in a table of the calling thread.
 */
#ifndef TOOLS_TRIAGE_COLLECT_METRIC_OUTLIERS_H
#define TOOLS_TRIAGE_COLLECT_METRIC_OUTLIERS_H

#include "tools/triage/collect/metrics_text.h"

enum { SERIES_MAX = 320 }; /* further names are ignored */

/* The values of one metrics page, indexed like the table of names. NAN if the page lacks that metric. */
struct series {
    double values[SERIES_MAX];
    float counts[SERIES_MAX]; /* the number of observations, for histograms */
};

struct series_reader {
    struct series *series;
    size_t index; /* the metric that is being read, or SERIES_MAX */
};

void metric_outliers_begin(struct series_reader *reader, struct series *series);
/* `comments` is the text between the previous sample and this one. */
void metric_outliers_take(struct series_reader *reader, struct bytes comments,
                          const struct metrics_line *line);

struct series_levels {
    float levels[SERIES_MAX];
    int64_t at; /* monotonic; 0 if there are no levels yet */
};

/* All zeros is empty. */
struct series_history {
    struct series_levels now;
    struct series_levels earlier, next; /* `next` becomes `earlier` after half a minute */
};

/* Computes the levels between two pages that are `span` apart. */
void metric_outliers_history_add(struct series_history *history, const struct series *before,
                                 const struct series *now, int64_t span, int64_t at);

struct series_outlier {
    const char *name;
    const char *unit; /* "/s" for a rate, else "" */
    double level, usual;
    double score; /* how unusual the level is, from 0 to 2 */
};

/* Returns the metric that differs most from the nearest of the `usual` levels. Its name is NULL if none stands out. */
struct series_outlier metric_outliers_find(const struct series_levels *levels,
                                           const struct series_levels *const *usual, size_t usual_count);

#endif
