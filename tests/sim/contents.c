#include "tests/sim/contents.h"

#include "backend/backend.h"
#include "base/error_combine.h"
#include "mvcc/revision.h"
#include "mvcc/store.h"
#include "tests/sim/answer.h"

enum { KEYS_MAX = 256, MAP_SIZE = 1 << 20 };

/* The newest row of each key, sorted by key. The rows point into the file. */
struct contents {
    struct mvcc_key_value keys[KEYS_MAX];
    bool is_deleted[KEYS_MAX];
    size_t count;
    bool is_wrong;
};

static size_t find(const struct contents *contents, struct bytes name, bool *found)
{
    size_t at = 0;
    while (at < contents->count && bytes_compare(contents->keys[at].key, name) < 0) at++;
    *found = at < contents->count && bytes_equal(contents->keys[at].key, name);
    return at;
}

static bool take_row(void *context, struct bytes row, struct bytes value)
{
    struct contents *contents = context;
    struct mvcc_key_value key_value;
    struct mvcc_revision revision;
    bool is_deleted, found;
    contents->is_wrong =
        !mvcc_row_key_parse(row, &revision, &is_deleted) || !mvcc_key_value_parse(value, &key_value);
    if (contents->is_wrong) return false;

    size_t at = find(contents, key_value.key, &found);
    if (!found) {
        contents->is_wrong = contents->count == KEYS_MAX;
        if (contents->is_wrong) return false;
        memmove(&contents->keys[at + 1], &contents->keys[at],
                (contents->count - at) * sizeof(contents->keys[0]));
        memmove(&contents->is_deleted[at + 1], &contents->is_deleted[at], contents->count - at);
        contents->count++;
    }

    contents->keys[at] = key_value;
    contents->is_deleted[at] = is_deleted;
    return true;
}

static void write_keys(const struct contents *contents, struct buf *out)
{
    int64_t living = 0;
    for (size_t i = 0; i < contents->count; i++) living += !contents->is_deleted[i];
    sim_answer_range(out, 0, living, false);
    for (size_t i = 0; i < contents->count; i++) {
        const struct mvcc_key_value *key = &contents->keys[i];
        if (contents->is_deleted[i]) continue;
        buf_append_byte(out, ' ');
        sim_answer_key(out, &(const struct sim_shown){.key = key->key,
                                                      .modified = key->modified,
                                                      .created = key->created,
                                                      .version = key->version,
                                                      .lease = key->lease,
                                                      .value = key->value});
    }
}

struct error *sim_contents_read(struct fs *fs, const char *path, uint64_t *index, struct buf *out)
{
    const struct backend_options options = {.read_only = true,
                                            .initial_map_size = MAP_SIZE,
                                            .logger = &log_discard};
    struct contents contents = {0};
    struct backend *backend;
    TRY(backend_open(fs, path, &options, &backend));

    *index = backend_consistent_index(backend);
    struct error *error = backend_scan(backend, BUCKET_KEY, BYTES_EMPTY, BYTES_EMPTY, take_row, &contents);
    if (error == NULL && contents.is_wrong) error = error_new(ERROR_CORRUPT, "a row is invalid");
    if (error == NULL) write_keys(&contents, out);
    return error_first(error, backend_close(backend));
}
