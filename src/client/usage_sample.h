/* usage_sample: estimates how much of an original etcd's database is live data, and how much is not, from a sample.
 *
 * Each request reads a few keys, and its count tells how many lie between the places that were read. The next one
 * divides the unread range that may hold the most, at a boundary of prefixes. So a small key space is read whole, and a
 * large one in all its major prefixes.
 *
 * A sample can miss a few huge values, and a key's size says nothing about its old versions. So history is only what
 * was read at old revisions of the sampled keys, or what the unread keys could not hold even at the largest size of a
 * request.
 *
 * The reads are serializable, so they need no quorum. There is no I/O here, and the caller may stop at any time:
 *
 *     while ((range = usage_sample_next(sample)) != NULL) usage_sample_add(sample, the answer to range);
 *     usage = usage_sample_result(sample);
 */
#ifndef CLIENT_USAGE_SAMPLE_H
#define CLIENT_USAGE_SAMPLE_H

#include "api/usage.h"

#include "rpc.pb-c.h"

/* The limits of a sample. It also reads no more than a quarter of the database, unless that is tiny. The last page may
 * exceed the limit on bytes. */
enum {
    USAGE_SAMPLE_BYTES_MAX = 16 * 1024 * 1024,
    USAGE_SAMPLE_REQUESTS_MAX = 8192,
    USAGE_SAMPLE_PAGE_KEYS = 32
};

struct usage_sample;

/* `in_use` is the size of the database without its free pages. `compacted` is the revision of the last compaction, or
 * INT64_MAX if that is unknown. */
struct usage_sample *usage_sample_new(uint64_t in_use, int64_t compacted)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void usage_sample_free(struct usage_sample *sample);
/* Returns the next request, valid until usage_sample_add gets its answer; NULL if all keys are read, or a
 * limit is reached. */
const Etcdserverpb__RangeRequest *usage_sample_next(struct usage_sample *sample);
void usage_sample_add(struct usage_sample *sample, const Etcdserverpb__RangeResponse *page);
/* Sets `bytes` and `history_bytes` to what each takes in the file, with its overhead. The rest of `in_use` is
 * unexplained. Before the first page, both are 0. */
struct usage usage_sample_result(const struct usage_sample *sample);

#endif
