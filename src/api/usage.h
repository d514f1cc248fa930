/* usage: sums up keys by directory, for cetcdpb.Space/Usage (proto/usage.proto).
 *
 * A member feeds the tally from its store (mvcc/usage_job.h). For an original etcd, a client feeds it with the
 * keys that it reads. Keys come in key order, so a directory is complete when the first key outside of it
 * arrives. Only the largest directories and keys are kept: the sums are exact, and memory does not grow with
 * the number of keys.
 */
#ifndef API_USAGE_H
#define API_USAGE_H

#include "base/arena.h"

#include "usage.pb-c.h"

enum {
    USAGE_DEPTH_MAX = 32,
    USAGE_ROWS_MAX = 10000, /* the most directories, and the most keys, in a response */
    USAGE_PATH_MAX = 4096,  /* a longer key is truncated, and a longer prefix does not count as a directory */
};

/* The numbers of a cetcdpb.Usage. */
struct usage {
    uint64_t keys, bytes, value_bytes;
    uint64_t history, history_bytes;
    uint64_t bytes_before;
};

struct usage usage_of(const Cetcdpb__Usage *message);
void usage_add(struct usage *sum, const struct usage *part);
void usage_subtract(struct usage *sum, const struct usage *part);
/* Returns the bytes in the database, including history. */
static inline uint64_t usage_size(const struct usage *usage)
{
    return usage->bytes + usage->history_bytes;
}
static inline int64_t usage_growth(const struct usage *usage)
{
    return (int64_t)(usage->bytes - usage->bytes_before);
}

struct usage_tally;

/* Starts a tally with the options and limits of the request, to which it keeps no pointer. */
struct usage_tally *usage_tally_new(const Cetcdpb__UsageRequest *request)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void usage_tally_free(struct usage_tally *tally);
/* Adds a key, which must begin with the request's prefix and come after the previous one. */
void usage_tally_add(struct usage_tally *tally, struct bytes key, const struct usage *usage);
/* Builds the response in `arena`, without `header` and `since`, and frees the tally. */
Cetcdpb__UsageResponse *usage_tally_finish(struct usage_tally *tally, struct arena *arena);

/* ---- dividing a response into rows that do not overlap ---- */

struct usage_share {
    struct bytes path; /* the directory, relative to the request's prefix; borrowed from the response */
    bool is_rest;      /* the row excludes subdirectories that have rows of their own */
    struct usage usage;
};

/* Splits the total into rows: one for each innermost directory of at least `least` bytes, and one for the
 * remainder of each enclosing directory. Returns the rows in `arena`, the largest first. */
struct usage_share *usage_shares(const Cetcdpb__UsageResponse *response, uint64_t least, struct arena *arena,
                                 size_t *count);

#endif
