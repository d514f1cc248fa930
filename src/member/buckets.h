/* buckets: reads the buckets of a database directly, without a store. The database may be a snapshot file. */
#ifndef MEMBER_BUCKETS_H
#define MEMBER_BUCKETS_H

#include "backend/backend.h"
#include "bolt/bolt.h"

/* Runs `read` on the database in a snapshot file. */
struct error *buckets_read_file(struct fs *fs, const char *path,
                                struct error *(*read)(const struct backend_reader *reader, void *job),
                                void *job) __attribute__((warn_unused_result));
/* Returns ERROR_CORRUPT if the bucket is missing. */
struct error *buckets_open(const struct backend_reader *reader, enum backend_bucket name,
                           struct bolt_bucket *bucket) __attribute__((warn_unused_result));
/* Visits all rows of a bucket in order. */
struct error *buckets_visit(const struct backend_reader *reader, enum backend_bucket name,
                            void (*visit)(void *context, struct bytes key, struct bytes value), void *context)
    __attribute__((warn_unused_result));

#endif
