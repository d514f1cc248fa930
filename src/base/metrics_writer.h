/* metrics_writer: writes metrics in Prometheus' text format, or in its protobuf format: MetricFamily
 * messages, each preceded by its size. It collects families and writes them sorted by name. Only one thread
 * at a time may use a writer. */
#ifndef BASE_METRICS_WRITER_H
#define BASE_METRICS_WRITER_H

#include "base/buf.h"
#include "base/metrics.h"

enum { METRICS_FAMILIES_MAX = 512 };

struct metrics_family {
    const char *name, *type;
    size_t from, to; /* the offsets of the family's output in metrics_writer.text */
    size_t samples;  /* the offset of the family's first sample */
};

/* Zero-initialised means empty. Names are borrowed. */
struct metrics_writer {
    bool is_protobuf;
    int64_t created; /* when the counters began, for protobuf; nanoseconds since 1970; 0: not written */
    struct buf text;
    struct metrics_family families[METRICS_FAMILIES_MAX];
    size_t count;
};

/* Begins a family with HELP and TYPE. The following samples belong to it. A family without
 * samples is omitted. */
void metrics_begin(struct metrics_writer *writer, const char *name, const char *type, const char *help);
/* Appends a label's value and escapes what Prometheus wants escaped. If the value is not valid UTF-8, its
 * bytes above 127 are replaced by "?". */
void metrics_append_label(struct buf *labels, const char *value);
/* Adds a sample to the current family. `labels` are without braces; NULL: none. */
void metrics_sample(struct metrics_writer *writer, const char *labels, double value);
/* Adds a histogram with its buckets, sum and count to the current family. Its values in nanoseconds are
 * divided by `unit`: 1e9 for seconds, 1e6 for milliseconds. */
void metrics_histogram(struct metrics_writer *writer, const char *labels, struct metric_histogram *histogram,
                       double unit);
/* Adds a histogram with arbitrary bounds: counts[i] samples are at most bounds[i] (not cumulative), and
 * counts[bound_count] are larger. */
void metrics_buckets(struct metrics_writer *writer, const char *labels, const double *bounds,
                     const uint64_t *counts, size_t bound_count, double sum);
/* Adds a summary without quantiles to the current family. */
void metrics_summary(struct metrics_writer *writer, uint64_t count, double sum);
/* Adds a family with a single sample. */
void metrics_single(struct metrics_writer *writer, const char *name, const char *type, const char *help,
                    double value);
/* Appends all families to `out` and empties the writer. */
void metrics_finish(struct metrics_writer *writer, struct buf *out);

/* Formats a number like Go: the shortest text that is parsed as the same value, with an exponent from 1e+06
 * on and below 1e-04. */
void metrics_number(struct buf *out, double value);

#endif
