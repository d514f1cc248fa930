/* Computes the CRC-32C of the whole database for the Hash RPC, a few rows per step, in one read transaction. */
#include "backend/backend_internal.h"
#include "base/crc32c.h"
#include "base/memory.h"

#include <stdlib.h>

enum { SLICE_BYTES = 256 << 10 };

struct backend_hash_job {
    struct backend *backend;
    struct backend_reader reader;
    enum backend_bucket bucket;
    struct bytes last_key; /* the last key hashed in this bucket; empty: none yet */
    uint32_t hash;
    uint64_t work;
};

static void enter_bucket(struct backend_hash_job *job, enum backend_bucket bucket)
{
    job->bucket = bucket;
    job->last_key = BYTES_EMPTY;
    if (bucket == BUCKET_COUNT) return;
    const char *name = backend_bucket_name(bucket);
    job->hash = crc32c(job->hash, name, strlen(name));
}

struct error *backend_hash_begin(struct backend *backend, struct backend_hash_job **job)
{
    struct backend_hash_job begun = {.backend = backend};
    TRY(backend_read_begin(backend, &begun.reader));
    enter_bucket(&begun, 0);
    *job = mem_dup(&begun, sizeof(begun));
    return NULL;
}

static bool is_hashed(enum backend_bucket bucket, struct bytes key)
{
    if (bucket != BUCKET_META) return true;
    return !bytes_equal(key, META_CONSISTENT_INDEX) && !bytes_equal(key, META_TERM) &&
           !bytes_equal(key, META_STORAGE_VERSION);
}

static struct error *hash_rows(struct backend_hash_job *job, size_t max_rows)
{
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    TRY(backend_open_bucket(job->reader.tx, job->bucket, &bucket));
    bolt_cursor_init(&cursor, &bucket);
    TRY(bolt_cursor_seek(&cursor, job->last_key));
    if (job->last_key.size > 0) TRY(bolt_cursor_next(&cursor));

    for (size_t bytes = 0; cursor.valid && max_rows > 0 && bytes < SLICE_BYTES; max_rows--) {
        if (is_hashed(job->bucket, cursor.key)) {
            job->hash = crc32c(job->hash, cursor.key.data, cursor.key.size);
            job->hash = crc32c(job->hash, cursor.value.data, cursor.value.size);
        }
        bytes += cursor.value.size;
        job->last_key = cursor.key;
        TRY(bolt_cursor_next(&cursor));
    }

    if (!cursor.valid) enter_bucket(job, job->bucket + 1);
    return NULL;
}

struct error *backend_hash_step(struct backend_hash_job *job, size_t max_rows, bool *done)
{
    bolt_set_residency(job->reader.tx, job->backend->residency);
    struct error *error = hash_rows(job, max_rows);
    job->work += max_rows;
    *done = job->bucket == BUCKET_COUNT;
    return error == NULL ? NULL : error_wrap(error, "hash backend");
}

uint64_t backend_hash_work(const struct backend_hash_job *job)
{
    return job->work;
}

uint32_t backend_hash_finish(struct backend_hash_job *job)
{
    uint32_t hash = job->hash;
    backend_read_end(&job->reader);
    free(job);
    return hash;
}
