#include "archive/restore.h"

#include "archive/restore_plan.h"
#include "archive/rows.h"
#include "base/duration.h"
#include "base/moment.h"
#include "base/wire.h"
#include "lease/lessor.h"
#include "member/snapshot_file.h"
#include "mvcc/store.h"

#include <inttypes.h>

enum {
    BATCH_BYTES = 16 << 20,
    COMPACTION_ROWS = 10000,
    UNKNOWN_TTL = 60, /* seconds, for a lease that came and went unseen */
};

struct restoring {
    const struct archive_restore *restore;
    struct arena *arena;
    struct archive_restored *restored;
    struct restore_plan plan;
    struct backend *backend;
    struct series_replay replay;
    uint64_t made_leases;
    struct error *error; /* of a callback */
};

static void add_note(struct archive_restored *restored, const char *note)
{
    if (restored->note_count < ARCHIVE_NOTES_MAX) restored->notes[restored->note_count++] = note;
}

static struct error *report(const struct restoring *restoring, enum archive_step step, uint64_t done,
                            uint64_t total)
{
    const struct archive_progress *progress = &restoring->restore->progress;
    if (progress->goes_on == NULL || progress->goes_on(progress->context, step, done, total)) return NULL;
    return error_new(ERROR_CANCELED, "it was canceled");
}

/* ---- replaying ---- */

static bool collect_key(void *context, struct bytes key, struct bytes value)
{
    (void)value;
    wire_bytes_field(context, 1, key);
    return true;
}

static struct error *clear_bucket(struct backend *backend, enum backend_bucket bucket)
{
    struct buf keys = {0};
    struct error *error = backend_scan(backend, bucket, BYTES_EMPTY, BYTES_EMPTY, collect_key, &keys);
    struct wire_reader reader = wire_reader_of(buf_bytes(&keys));
    for (struct wire_field key; wire_next(&reader, &key);) backend_delete(backend, bucket, key.bytes);
    buf_deinit(&keys);
    return error;
}

/* A client learns of a compaction late, so its base may have a later one. */
static struct error *raise_compaction(struct backend *backend, struct bytes revision)
{
    struct bytes before;
    bool found;
    TRY(backend_get(backend, BUCKET_META, MVCC_META_SCHEDULED, &found, &before));
    if (!found || bytes_compare(revision, before) > 0)
        backend_put(backend, BUCKET_META, MVCC_META_SCHEDULED, revision);
    return NULL;
}

static struct error *apply_entry(struct restoring *restoring, const struct changes_entry *entry)
{
    struct backend *backend = restoring->backend;
    bool has_new_keys = entry->position.revision > restoring->replay.at.position.revision;
    struct bytes rest = entry->operations;
    for (struct changes_operation operation; changes_next_operation(&rest, &operation);) {
        if (operation.kind == CHANGES_CLEAR) {
            TRY(clear_bucket(backend, operation.bucket));
        } else if (operation.kind == CHANGES_DELETE) {
            backend_delete(backend, operation.bucket, operation.key);
        } else if (operation.bucket == BUCKET_META) {
            if (!restoring->restore->keeps_history) TRY(raise_compaction(backend, operation.value));
        } else if (operation.bucket != BUCKET_KEY || has_new_keys) {
            backend_put(backend, operation.bucket, operation.key, operation.value);
        }
    }
    restoring->restored->entries++;
    /* A batch sorts the rows of leases and users by insertion, so it must not have very many. */
    if (backend_pending_bytes(backend) < BATCH_BYTES &&
        backend_pending_operations(backend) < BATCH_BYTES / 512)
        return NULL;
    TRY(backend_commit_active(backend));
    backend_forget_pages(backend);
    return report(restoring, ARCHIVE_REPLAYING, restoring->replay.bytes, restoring->plan.bytes);
}

/* The series may have grown since the plan was made. */
static bool take_entry(void *context, const struct changes_entry *entry)
{
    struct restoring *restoring = context;
    if (restoring->restored->entries == restoring->plan.entries) return false;
    restoring->error = apply_entry(restoring, entry);
    return restoring->error == NULL;
}

static struct error *replay_changes(struct restoring *restoring)
{
    const struct restore_plan *plan = &restoring->plan;
    if (plan->entries == 0) return NULL;
    TRY(report(restoring, ARCHIVE_REPLAYING, 0, plan->bytes));
    restoring->replay =
        (struct series_replay){restoring->restore->place.fs, plan->series, take_entry, .context = restoring};
    struct error *error = series_replay_run(&restoring->replay, plan->base);
    bool is_complete = restoring->restored->entries == plan->entries &&
                       restoring->replay.at.position.revision == plan->at.position.revision;
    if (restoring->error == NULL && !is_complete)
        return error != NULL
                   ? error
                   : error_new(ERROR_UNAVAILABLE, "%s has changed meanwhile: try again", plan->series->path);
    error_free(error);
    return restoring->error != NULL ? restoring->error : backend_commit_active(restoring->backend);
}

/* ---- finishing ---- */

/* A key whose lease is unknown would never expire. */
static void require_lease(void *context, int64_t lease, struct bytes key)
{
    struct restoring *restoring = context;
    struct bytes value;
    struct buf row = {0};
    uint8_t id[8];
    bool found = true;
    (void)key;
    be64_put(id, (uint64_t)lease);
    if (restoring->error == NULL)
        restoring->error =
            backend_get(restoring->backend, BUCKET_LEASE, bytes_of(id, sizeof(id)), &found, &value);
    if (found || restoring->error != NULL) return;
    lessor_encode_row(&row, lease, UNKNOWN_TTL, 0);
    backend_put(restoring->backend, BUCKET_LEASE, bytes_of(id, sizeof(id)), buf_bytes(&row));
    buf_deinit(&row);
    restoring->made_leases++;
}

static struct error *compact(struct restoring *restoring, struct mvcc_store *store)
{
    int64_t finished;
    while (mvcc_compact_pending(store)) {
        TRY(mvcc_compact_step(store, COMPACTION_ROWS, &finished));
        TRY(backend_commit_active(restoring->backend));
        TRY(report(restoring, ARCHIVE_COMPACTING, 0, 0));
    }
    return backend_commit_active(restoring->backend);
}

/* Hours of changes that were compacted away would otherwise fill the quota of the restored member. */
static struct error *finish(struct restoring *restoring)
{
    const struct mvcc_options options = {.leases = {.context = restoring, .attach = require_lease}};
    struct mvcc_store *store;
    bool is_fatal;
    TRY(report(restoring, ARCHIVE_COMPACTING, 0, 0));
    TRY(mvcc_open(restoring->backend, &options, &store));
    struct error *error = restoring->error != NULL ? restoring->error : compact(restoring, store);
    bool has_shrunk = mvcc_compacted_rows(store) > 0;
    mvcc_close(store);
    return error == NULL && has_shrunk ? backend_defragment(restoring->backend, &is_fatal) : error;
}

static struct error *sync_output(const struct archive_restore *restore)
{
    struct fs_file *file;
    TRY(fs_open(restore->place.fs, restore->output, FS_WRITE, &file));
    struct error *error = fs_file_sync(file);
    error_free(fs_file_close(file));
    return error;
}

/* ---- the whole ---- */

/* After ERROR_CORRUPT, another base may do. */
static struct error *open_base(struct restoring *restoring)
{
    const struct archive_restore *restore = restoring->restore;
    const struct series_file *base = restoring->plan.base;
    const struct backend_options options = {.no_sync = true, .initial_map_size = 1 << 30};
    struct changes_mark mark;
    TRY(report(restoring, ARCHIVE_COPYING, 0, 0));
    error_free(fs_remove(restore->place.fs, restore->output));
    if (base->path != NULL) TRY(snapshot_file_copy(restore->place.fs, base->path, restore->output, false));
    TRY(backend_open(restore->place.fs, restore->output, &options, &restoring->backend));
    TRY(rows_read_file_mark(restore->place.fs, restore->output, &mark));
    int64_t revision = mark.position.revision;
    if (restoring->plan.series == NULL) restoring->plan.at.position.revision = revision;
    if (restoring->plan.series == NULL || revision == base->position.revision) return NULL;
    return error_new(ERROR_CORRUPT, "it has revision %" PRId64 ", which is not the one in its name",
                     revision);
}

static struct error *close_backend(struct restoring *restoring, struct error *error)
{
    struct error *second = restoring->backend == NULL ? NULL : backend_close(restoring->backend);
    restoring->backend = NULL;
    if (error == NULL) return second;
    error_free(second);
    return error;
}

static struct error *open_best_base(struct restoring *restoring, struct restore_stock *stock)
{
    for (const char *damage = NULL;; restore_plan_drop_base(stock, &restoring->plan)) {
        struct error *error = restore_plan_choose(stock, restoring->restore->target, &restoring->plan);
        if (error != NULL && damage != NULL) {
            error->kind = ERROR_CORRUPT;
            return error_wrap(error, "%s; without it", damage);
        }
        if (error != NULL) return error;
        error = open_base(restoring);
        if (!error_is(error, ERROR_CORRUPT)) return error;
        damage =
            arena_printf(restoring->arena, "%s is damaged (%s)", restoring->plan.base->path, error->text);
        add_note(restoring->restored, arena_printf(restoring->arena, "%s, so another base was used", damage));
        restoring->restored->is_damaged = true;
        error_free(close_backend(restoring, error));
    }
}

static void note_later_data(const struct restore_stock *stock, const struct restore_plan *plan,
                            struct archive_restored *restored)
{
    const struct series_file *backup =
        stock->backup_count == 0 ? NULL : &stock->backups[stock->backup_count - 1];
    if (backup != NULL && backup->time > plan->at.time + RESTORE_PLAN_LAG_TOLERANCE)
        add_note(restored, arena_printf(stock->arena, "the full backup %s is newer", backup->path));
    for (size_t i = stock->count; i-- > 0;) {
        if (stock->ends[i].position.revision <= restored->revision || &stock->series[i] == plan->series)
            continue;
        add_note(restored,
                 arena_printf(stock->arena, "%s reaches revision %" PRId64 ", at %s", stock->series[i].path,
                              stock->ends[i].position.revision, moment_text(stock->ends[i].time).text));
        break;
    }
}

static void describe(const struct restore_stock *stock, struct archive_target target,
                     const struct restore_plan *plan, struct archive_restored *restored)
{
    restored->revision = plan->at.position.revision;
    restored->time = target.time != 0 && !plan->is_beyond_end ? target.time : plan->at.time;
    restored->base = plan->base->path;
    restored->series = plan->series != NULL ? plan->series->path : NULL;
    restored->digest = plan->at.digest;
    if (plan->series != NULL && !plan->series->is_from_api) restored->index = plan->at.position.index;
    if (plan->damage != NULL) add_note(restored, plan->damage);
    restored->is_damaged = restored->is_damaged || plan->damage != NULL;
    if (target.revision == 0 && target.time == 0) note_later_data(stock, plan, restored);
    if (plan->is_beyond_end)
        add_note(restored, arena_printf(stock->arena, "the archive ends just before that time, at %s",
                                        moment_text(plan->at.time).text));
    if (plan->doubt_until != 0)
        add_note(restored, arena_printf(stock->arena,
                                        "the writer of the archive was out of touch until %s, so changes of "
                                        "the last seconds before that time may be missing",
                                        moment_text(plan->doubt_until).text));
    if (plan->is_partial)
        add_note(restored, "the keys are exact, but leases, users and the compaction are those of an earlier "
                           "moment: the writer of the archive was interrupted then");
    if (plan->series != NULL && plan->series->is_from_api && plan->entries > 0)
        add_note(restored,
                 arena_printf(stock->arena,
                              "the keys are exact; users are those of %s, and leases may be a few seconds "
                              "off: a client has written this archive",
                              moment_text(plan->base->time).text));
}

static struct error *run(struct restoring *restoring)
{
    const struct archive_restore *restore = restoring->restore;
    struct restore_stock stock;
    TRY(restore_plan_take_stock(&restore->place, restoring->arena, &stock));
    TRY(open_best_base(restoring, &stock));
    TRY(replay_changes(restoring));
    describe(&stock, restore->target, &restoring->plan, restoring->restored);
    if (restore->keeps_history) return NULL;
    TRY(finish(restoring));
    if (restoring->made_leases > 0)
        add_note(restoring->restored,
                 arena_printf(restoring->arena,
                              "the time to live of %" PRIu64 " leases is not known, and was set to %d s",
                              restoring->made_leases, UNKNOWN_TTL));
    return sync_output(restore);
}

struct error *archive_restore(const struct archive_restore *restore, struct arena *arena,
                              struct archive_restored *restored)
{
    struct restoring restoring = {.restore = restore, .arena = arena, .restored = restored};
    *restored = (struct archive_restored){0};
    struct error *error = close_backend(&restoring, run(&restoring));
    if (error != NULL) error_free(fs_remove(restore->place.fs, restore->output));
    return error;
}

struct error *archive_locate(const struct archive_place *place, struct archive_target target,
                             struct arena *arena, struct archive_restored *restored)
{
    struct restore_stock stock;
    struct restore_plan plan;
    *restored = (struct archive_restored){0};
    TRY(restore_plan_take_stock(place, arena, &stock));
    TRY(restore_plan_choose(&stock, target, &plan));
    describe(&stock, target, &plan, restored);
    return NULL;
}

bool archive_is_directory(struct fs *fs, const char *path)
{
    struct arena *arena = arena_new();
    struct restore_stock stock;
    struct error *error = restore_plan_take_stock(&(const struct archive_place){fs, &path, 1}, arena, &stock);
    bool is_archive = error == NULL || stock.count > 0 || error_is(error, ERROR_INVALID);
    error_free(error);
    arena_free(arena);
    return is_archive;
}
