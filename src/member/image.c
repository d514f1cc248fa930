#include "member/image.h"

#include "backend/backend.h"
#include "base/error_combine.h"
#include "bolt/bolt.h"
#include "member/membership.h"
#include "mvcc/revision.h"

struct error *member_check_image(struct fs *fs, const char *path, const struct raft_snapshot *snapshot,
                                 bool pass_over_v2_keys, const struct logger *logger)
{
    const struct membership_sources sources = {.snapshot = snapshot, .logger = logger};
    const struct backend_options options = {.verify_later = true, .logger = logger};
    struct backend *backend = NULL;
    TRY(backend_check_image(fs, path, snapshot->index));
    TRY(membership_check_v2_keys(&sources, 0, pass_over_v2_keys));
    TRY(backend_open(fs, path, &options, &backend));
    struct error *error = membership_correct(backend, &sources);
    if (error == NULL) error = backend_commit_active(backend);
    error = error_first(error, backend_close(backend));
    return error == NULL ? NULL : error_wrap(error, "received database %s", path);
}

struct error *member_newest_revision(struct backend *backend, int64_t *newest)
{
    struct backend_reader reader;
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    bool found = false;
    *newest = 1;
    TRY(backend_read_begin(backend, &reader));
    struct error *error =
        bolt_bucket(reader.tx, bytes_from_string(backend_bucket_name(BUCKET_KEY)), &bucket, &found);
    if (error == NULL && found) {
        bolt_cursor_init(&cursor, &bucket);
        error = bolt_cursor_last(&cursor);
        if (error == NULL && cursor.valid && cursor.key.size >= MVCC_REVISION_SIZE)
            *newest = (int64_t)be64_get(cursor.key.data);
    }
    backend_read_end(&reader);
    return error;
}
