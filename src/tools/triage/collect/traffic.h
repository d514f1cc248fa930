/* traffic: finds the most written keys and prefixes, counted during a short watch on all keys.
 *
 * The tables are small. When one is full, a new key replaces the row with the fewest bytes, so keys that are
 * written a lot stay, and the rest appears only in the sums.
 */
#ifndef TOOLS_TRIAGE_COLLECT_TRAFFIC_H
#define TOOLS_TRIAGE_COLLECT_TRAFFIC_H

#include "base/bytes.h"

#include <stdint.h>

enum { TRAFFIC_ROWS_MAX = 48, TRAFFIC_KEY_MAX = 120 };

struct traffic_row {
    uint8_t key[TRAFFIC_KEY_MAX]; /* the key or prefix, truncated to fit */
    size_t key_size;
    double writes, bytes;
};

/* The writes counted during one measurement. A zeroed struct is empty. */
struct traffic {
    int64_t begun, ended; /* monotonic; ended 0: not measured yet */
    double writes, bytes;
    struct traffic_row keys[TRAFFIC_ROWS_MAX], prefixes[TRAFFIC_ROWS_MAX];
    size_t key_count, prefix_count;
};

/* Counts a write to the key and to its prefix, which ends at the last '/'. A key without '/' is its own prefix. */
void traffic_add(struct traffic *traffic, struct bytes key, size_t value_size);
/* Like traffic_add, for many writes. Unless `is_whole`, `key` is only a prefix and counts only as such. */
void traffic_add_sum(struct traffic *traffic, struct bytes key, bool is_whole, double writes, double bytes);
/* The row with the most bytes; NULL if nothing was written. */
const struct traffic_row *traffic_most(const struct traffic_row *rows, size_t count);
/* Lists at most `wanted` rows, those with the most bytes first. Returns their number. */
size_t traffic_top(const struct traffic_row *rows, size_t count, const struct traffic_row **top,
                   size_t wanted);
/* How long the measurement took, in seconds. */
double traffic_seconds(const struct traffic *traffic);
struct bytes traffic_row_key(const struct traffic_row *row);
/* Writes the key into `out`, with dots for unprintable bytes, and returns `out`. */
const char *traffic_row_text(const struct traffic_row *row, char out[TRAFFIC_KEY_MAX + 1]);

#endif
