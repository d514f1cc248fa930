#include "member/buckets.h"

struct error *buckets_open(const struct backend_reader *reader, enum backend_bucket name,
                           struct bolt_bucket *bucket)
{
    bool found;
    TRY(bolt_bucket(reader->tx, bytes_from_string(backend_bucket_name(name)), bucket, &found));
    return found ? NULL : error_new(ERROR_CORRUPT, "the bucket %s is missing", backend_bucket_name(name));
}

struct error *buckets_visit(const struct backend_reader *reader, enum backend_bucket name,
                            void (*visit)(void *context, struct bytes key, struct bytes value), void *context)
{
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    TRY(buckets_open(reader, name, &bucket));
    bolt_cursor_init(&cursor, &bucket);

    TRY(bolt_cursor_first(&cursor));
    while (cursor.valid) {
        visit(context, cursor.key, cursor.value);
        TRY(bolt_cursor_next(&cursor));
    }
    return NULL;
}

struct error *buckets_read_file(struct fs *fs, const char *path,
                                struct error *(*read)(const struct backend_reader *reader, void *job),
                                void *job)
{
    const struct bolt_options options = {.read_only = true};
    struct backend_reader reader = {0};
    struct bolt *bolt;
    TRY(bolt_open(fs, path, &options, &bolt));
    struct error *error = bolt_begin_read(bolt, &reader.tx);
    if (error == NULL) error = read(&reader, job);
    bolt_end_read(reader.tx);
    error_free(bolt_close(bolt));
    return error;
}
