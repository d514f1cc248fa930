#include "member/divergence.h"

#include "base/escape.h"
#include "bolt/bolt.h"
#include "fs/files.h"
#include "mvcc/store.h"

#include <stdlib.h>

#define KEYS_SUFFIX BACKEND_DIVERGED_SUFFIX ".keys"

enum { LIST_BYTES = 16 << 10, FILE_MAX = 16 << 20 };

/* The rows of one database, in the order of their revisions. */
struct history {
    struct bolt *bolt;
    struct bolt_tx *tx;
    struct bolt_cursor row;
    int64_t scheduled, finished; /* revisions of the last scheduled and the last finished compaction */
};

static char *path_of(const struct member *member, const char *suffix)
{
    char *database = fs_follow_links(member->wal_options.fs, member->directory.database);
    char *path = mem_printf("%s%s", database, suffix);
    free(database);
    return path;
}

static int64_t revision_of(struct bytes row_key)
{
    struct mvcc_revision revision;
    return mvcc_row_key_parse(row_key, &revision, NULL) ? revision.main : 0;
}

static struct error *open_bucket(const struct history *history, enum backend_bucket which,
                                 struct bolt_bucket *bucket)
{
    bool found;
    TRY(bolt_bucket(history->tx, bytes_from_string(backend_bucket_name(which)), bucket, &found));
    return found ? NULL : error_new(ERROR_CORRUPT, "the bucket %s is missing", backend_bucket_name(which));
}

static struct error *open_history(const struct member *member, const char *suffix, struct history *history)
{
    char *path = path_of(member, suffix);
    struct error *error = bolt_open(member->wal_options.fs, path,
                                    &(const struct bolt_options){.read_only = true}, &history->bolt);
    free(path);
    if (error != NULL) return error;
    TRY(bolt_begin_read(history->bolt, &history->tx));

    struct bolt_bucket bucket;
    struct bytes value;
    bool found;
    TRY(open_bucket(history, BUCKET_META, &bucket));
    TRY(bolt_get(&bucket, MVCC_META_SCHEDULED, &value, &found));
    if (found) history->scheduled = revision_of(value);
    TRY(bolt_get(&bucket, MVCC_META_FINISHED, &value, &found));
    if (found) history->finished = revision_of(value);

    TRY(open_bucket(history, BUCKET_KEY, &bucket));
    bolt_cursor_init(&history->row, &bucket);
    return bolt_cursor_first(&history->row);
}

static void close_history(struct history *history)
{
    bolt_end_read(history->tx);
    error_free(bolt_close(history->bolt));
}

/* Adds the row's key to the list, unless it is there already. The list has one key per line, and begins and
 * ends with a newline. */
static void add_key(struct buf *list, struct bytes row)
{
    struct mvcc_key_value parsed;
    struct buf line = {0};
    if (!mvcc_key_value_parse(row, &parsed)) return;
    buf_append_byte(&line, '\n');
    escape_line(&line, parsed.key);
    buf_append_byte(&line, '\n');
    if (bytes_find(buf_bytes(list), buf_bytes(&line)) == NULL)
        buf_append_bytes(list, bytes_of(line.data + 1, line.size - 1));
    buf_deinit(&line);
}

/* Steps over a row of `own` that `other` lacks, and lists its key as a difference, unless the row may be
 * missing only because `other` has been compacted further. */
static struct error *skip_unmatched_row(struct history *own, const struct history *other, struct buf *list)
{
    if (revision_of(own->row.key) > other->scheduled || own->finished >= other->scheduled)
        add_key(list, own->row.value);
    return bolt_cursor_next(&own->row);
}

/* Lists the keys whose rows differ. Stops at the end of the old history, since later rows of the new one are
 * just later writes. */
static struct error *list_differences(struct history *old, struct history *new, struct buf *list)
{
    while (old->row.valid && list->size < LIST_BYTES) {
        int order = new->row.valid ? bytes_compare(old->row.key, new->row.key) : -1;
        if (order != 0) {
            TRY(order < 0 ? skip_unmatched_row(old, new, list) : skip_unmatched_row(new, old, list));
            continue;
        }
        if (!bytes_equal(old->row.value, new->row.value)) {
            add_key(list, old->row.value);
            add_key(list, new->row.value);
        }
        TRY(bolt_cursor_next(&old->row));
        TRY(bolt_cursor_next(&new->row));
    }
    return NULL;
}

struct error *divergence_list_keys(const struct member *member)
{
    struct history old = {0}, new = {0};
    struct buf list = {0};
    char *path = path_of(member, KEYS_SUFFIX);
    buf_append_byte(&list, '\n');
    struct error *error = open_history(member, BACKEND_DIVERGED_SUFFIX, &old);
    if (error == NULL) error = open_history(member, "", &new);
    if (error == NULL) error = list_differences(&old, &new, &list);
    if (error == NULL)
        error = fs_write_file(member->wal_options.fs, path, FS_CREATE | FS_TRUNCATE,
                              bytes_of(list.data + 1, list.size - 1));

    close_history(&old);
    close_history(&new);
    buf_deinit(&list);
    free(path);
    return error;
}

bool divergence_describe(const struct member *member, struct buf *out)
{
    char *kept = path_of(member, BACKEND_DIVERGED_SUFFIX);
    bool exists = false;
    error_free(fs_exists(member->wal_options.fs, kept, &exists));
    if (exists) buf_append_string(out, kept);
    free(kept);
    if (!exists) return false;

    struct buf list = {0};
    char *path = path_of(member, KEYS_SUFFIX);
    error_free(fs_read_file(member->wal_options.fs, path, FILE_MAX, &list));
    for (struct bytes rest = buf_bytes(&list); rest.size > 0;) {
        buf_append_string(out, rest.size == list.size ? "; keys that differ: " : ", ");
        buf_append_bytes(out, bytes_split(&rest, '\n'));
    }
    buf_deinit(&list);
    free(path);
    return true;
}
