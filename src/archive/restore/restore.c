#include "archive/restore/restore.h"

#include "archive/format/rows.h"
#include "archive/format/series_reader.h"
#include "archive/restore/restore_plan.h"
#include "archive/restore/time_evidence.h"
#include "base/error_combine.h"
#include "base/escape.h"
#include "base/number.h"
#include "fs/files.h"
#include "fs/path_list.h"
#include "lease/lessor.h"
#include "member/restore.h"
#include "member/snapshot_file.h"
#include "mvcc/store.h"

#include <assert.h>
#include <inttypes.h>

enum {
    BATCH_BYTES = 16 << 20,
    COMPACTION_ROWS = 10000,
    FALLBACK_LEASE_TTL = 60, /* seconds, for a lease whose grant the archive has missed */
};

struct restoring {
    const struct archive_restore *restore;
    struct arena *arena;
    struct archive_restored *restored;
    struct restore_plan plan;
    struct backend *backend;
    struct series_reader reader;
    uint64_t recreated_leases;
    bool has_shrunk;
    bool has_checksum;   /* the replay has yet to reach the position of the cluster's recorded hash */
    bool is_compacted;   /* nothing was replayed since the keys were last read and compacted */
    struct error *error; /* set by a callback that cannot return it */
};

const char *archive_find_note(const struct archive_notes *notes, unsigned kinds)
{
    for (size_t i = 0; i < notes->count; i++)
        if ((notes->kinds[i] & kinds) != 0) return notes->texts[i];
    return NULL;
}

struct error *archive_report_progress(const struct archive_progress *progress, enum archive_step step,
                                      uint64_t done, uint64_t total)
{
    if (progress->goes_on == NULL || progress->goes_on(progress->context, step, done, total)) return NULL;
    return error_new(ERROR_CANCELED, "it was canceled");
}

/* ---- compacting, and comparing hashes ---- */

/* Creates a key's lease if the database lacks it. Otherwise the key would never expire. */
static void ensure_lease_exists(void *context, int64_t lease, struct bytes key)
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
    lessor_encode_row(&row, lease, FALLBACK_LEASE_TTL, 0);
    backend_put(restoring->backend, BUCKET_LEASE, bytes_of(id, sizeof(id)), buf_bytes(&row));
    buf_deinit(&row);
    restoring->recreated_leases++;
}

static struct error *compact(struct restoring *restoring, struct mvcc_store *store)
{
    int64_t finished;
    while (mvcc_compact_pending(store)) {
        TRY(mvcc_compact_step(store, COMPACTION_ROWS, &finished));
        TRY(backend_commit_active(restoring->backend));
        TRY(archive_report_progress(&restoring->restore->progress, ARCHIVE_COMPACTING, 0, 0));
    }
    return backend_commit_active(restoring->backend);
}

static void compare(struct restoring *restoring, uint32_t hash)
{
    const struct changes_checksum *checksum = &restoring->plan.at.checksum;
    if (hash == checksum->hash)
        restoring->restored->agreed = checksum->position.revision;
    else
        restore_plan_note(&restoring->restored->notes, restoring->arena,
                          ARCHIVE_DOUBT_DAMAGE | ARCHIVE_DOUBT_HASH,
                          "at revision %" PRId64
                          ", the data in %s differs from what the cluster had: its hash is %08" PRIx32
                          ", not %08" PRIx32,
                          checksum->position.revision, restoring->plan.series->path, hash, checksum->hash);
}

/* Compares the store's HashKV with the one that a client recorded, if both have the same compacted
 * revision. */
static struct error *compare_hash_kv(struct restoring *restoring, struct mvcc_store *store)
{
    const struct changes_position seen = restoring->plan.at.checksum.position;
    struct mvcc_hash_job *job;
    struct mvcc_hash hash;
    struct error *error = NULL;
    if (seen.revision == 0 || mvcc_hash_begin(store, seen.revision, &job) != MVCC_OK) return NULL;
    for (bool done = false; error == NULL && !done;) error = mvcc_hash_step(job, COMPACTION_ROWS, &done);
    mvcc_hash_finish(job, error == NULL ? &hash : NULL);
    if (error == NULL && (hash.compact_revision > 0 ? (uint64_t)hash.compact_revision : 0) == seen.index &&
        seen.revision > hash.compact_revision)
        compare(restoring, hash.hash);
    return error;
}

/* Counts the keys that clients can see. This skips the empty key that a restore leaves when it bumps the
 * revision. */
static uint64_t count_keys(const struct mvcc_store *store)
{
    const struct mvcc_span named = {.from = BYTES_LITERAL("\0"), .open = true};
    return mvcc_index_count(mvcc_index(store), &named, mvcc_revision(store));
}

/* Reads all keys as a member would, and carries out the compaction. */
static struct error *load_and_compact(struct restoring *restoring)
{
    const struct mvcc_options options = {.leases = {.context = restoring, .attach = ensure_lease_exists}};
    const struct archive_series *series = restoring->plan.series;
    struct mvcc_store *store;
    if (restoring->is_compacted) return NULL;
    TRY(backend_commit_active(restoring->backend));
    TRY(archive_report_progress(&restoring->restore->progress, ARCHIVE_COMPACTING, 0, 0));
    TRY(mvcc_open(restoring->backend, &options, &store));
    struct error *error = restoring->error != NULL ? restoring->error : compact(restoring, store);
    restoring->error = NULL;
    if (error == NULL && series != NULL && series->is_from_api) error = compare_hash_kv(restoring, store);
    restoring->has_shrunk = restoring->has_shrunk || mvcc_compacted_rows(store) > 0;
    restoring->is_compacted = true;
    restoring->restored->keys = count_keys(store);
    mvcc_close(store);
    return error;
}

static struct error *read_sums(struct restoring *restoring, struct rows_sums *sums)
{
    struct backend_reader reader;
    TRY(backend_commit_active(restoring->backend));
    TRY(backend_read_begin(restoring->backend, &reader));
    struct error *error = rows_read_sums(&reader, sums);
    backend_read_end(&reader);
    return error;
}

/* Called when the replay reaches the position of the hash that a member recorded. Compares the data with that
 * hash, unless the writer missed the entries around that position. */
static struct error *verify_recorded_hash(struct restoring *restoring, struct changes_position at,
                                          bool is_missed)
{
    assert(restoring->has_checksum && !restoring->plan.series->is_from_api);
    struct rows_sums sums;
    restoring->has_checksum = false;
    if (is_missed || changes_is_partial(at) || at.revision != restoring->plan.at.checksum.position.revision)
        return NULL;
    TRY(read_sums(restoring, &sums));
    if (sums.is_compacting) TRY(load_and_compact(restoring));
    if (sums.is_compacting) TRY(read_sums(restoring, &sums));
    compare(restoring, sums.shared);
    return NULL;
}

/* ---- replaying ---- */

/* Sets the scheduled compaction, but never lowers it. A client learns of compactions late, so its base may
 * already have a later one. */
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
    assert(restoring->restored->entries < restoring->plan.entries);
    struct backend *backend = restoring->backend;
    bool has_new_keys = entry->position.revision > restoring->reader.at.position.revision;
    struct bytes rest = entry->operations;
    const struct changes_position at = restoring->reader.at.position,
                                  seen = restoring->plan.at.checksum.position;
    if (restoring->has_checksum && changes_compare(entry->position, seen) > 0)
        TRY(verify_recorded_hash(restoring, at,
                                 changes_is_backfilled(entry) && changes_compare(at, seen) < 0));
    restoring->is_compacted = false;

    for (struct changes_operation operation; changes_next_operation(&rest, &operation);) {
        if (operation.kind == CHANGES_CLEAR) {
            TRY(member_clear_bucket(backend, operation.bucket));
        } else if (operation.kind == CHANGES_DELETE) {
            backend_delete(backend, operation.bucket, operation.key);
        } else if (operation.bucket == BUCKET_META) {
            if (restoring->restore->purpose != ARCHIVE_FOR_READING)
                TRY(raise_compaction(backend, operation.value));
        } else if (operation.bucket != BUCKET_KEY || has_new_keys) {
            backend_put(backend, operation.bucket, operation.key, operation.value);
        }
    }
    restoring->restored->entries++;

    /* Commit when the batch has many bytes or many operations. The latter matters because the batch
     * insertion-sorts lease and user rows. */
    if (backend_pending_bytes(backend) < BATCH_BYTES &&
        backend_pending_operations(backend) < BATCH_BYTES / 512)
        return NULL;
    TRY(backend_commit_active(backend));
    backend_forget_pages(backend);
    return archive_report_progress(&restoring->restore->progress, ARCHIVE_REPLAYING, restoring->reader.bytes,
                                   restoring->plan.bytes);
}

/* Applies one entry. Stops after the planned number, because the series may have grown since the plan was
 * made. */
static bool visit_entry(void *context, const struct changes_entry *entry)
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
    TRY(archive_report_progress(&restoring->restore->progress, ARCHIVE_REPLAYING, 0, plan->bytes));
    restoring->reader =
        (struct series_reader){restoring->restore->place.fs, plan->series, visit_entry, .context = restoring};
    struct error *error = series_reader_run(&restoring->reader, plan->base);
    bool is_complete = restoring->restored->entries == plan->entries &&
                       restoring->reader.at.position.revision == plan->at.position.revision;
    if (restoring->error == NULL && !is_complete)
        return error != NULL ? error
                             : error_new(ERROR_UNAVAILABLE, "%s has changed in the meantime: try again",
                                         plan->series->path);
    error_free(error);
    return restoring->error != NULL ? restoring->error : backend_commit_active(restoring->backend);
}

/* ---- finishing ---- */

static struct error *finish(struct restoring *restoring)
{
    assert(restoring->restore->purpose != ARCHIVE_FOR_READING);
    const struct restore_plan *plan = &restoring->plan;
    struct archive_restored *restored = restoring->restored;
    struct rows_sums sums;
    if (restoring->has_checksum) TRY(verify_recorded_hash(restoring, plan->at.position, false));
    TRY(load_and_compact(restoring));
    TRY(read_sums(restoring, &sums));
    restored->point.has_check = true;
    restored->point.check = sums.whole;
    restored->leases = sums.leases;
    restored->users = sums.users;
    if (restoring->recreated_leases > 0)
        restore_plan_note(&restored->notes, restoring->arena, ARCHIVE_DOUBT_NON_KEY_DATA,
                          "the TTL of %" PRIu64 " leases is unknown and was set to %d s",
                          restoring->recreated_leases, FALLBACK_LEASE_TTL);
    return NULL;
}

/* ---- running a restore ---- */

/* Start with a small mmap. With a large one, the file grows in steps that may not fit on a small volume. */
static const struct backend_options output_options = {.no_sync = true, .initial_map_size = 1 << 15};

/* Copies the plan's base snapshot to the output and opens it. After ERROR_CORRUPT, the caller may try another base. */
static struct error *open_base(struct restoring *restoring)
{
    assert(restoring->backend == NULL);
    const struct archive_restore *restore = restoring->restore;
    const struct series_file *base = restoring->plan.base;
    struct changes_mark mark;
    TRY(archive_report_progress(&restoring->restore->progress, ARCHIVE_COPYING, 0, 0));
    error_free(fs_remove(restore->place.fs, restore->output));
    bool skips_digest = restoring->plan.is_loose && restore->target.accepts_unhashed &&
                        !snapshot_file_has_digest(fs_size_or_zero(restore->place.fs, base->path));
    if (base->path != NULL)
        TRY(snapshot_file_copy(restore->place.fs, base->path, restore->output, skips_digest));
    TRY(backend_open(restore->place.fs, restore->output, &output_options, &restoring->backend));
    TRY(rows_read_file_mark(restore->place.fs, restore->output, &mark));
    if (mark.position.revision == base->position.revision) return NULL;
    return error_new(ERROR_CORRUPT, "it has revision %" PRId64 ", which is not the one in its name",
                     mark.position.revision);
}

static struct error *close_backend(struct restoring *restoring, struct error *error)
{
    return restoring->backend == NULL ? error : error_first(error, backend_close(restoring->backend));
}

static void describe_result(const struct restore_plan *plan, struct archive_restored *restored)
{
    assert(plan->base != NULL);
    assert(plan->series != NULL || plan->entries == 0);
    const struct archive_series *series = plan->series;
    *restored = (struct archive_restored){
        .point = series_point(series, plan->at.position),
        .revision = plan->at.position.revision,
        .time = plan->at.time,
        .index = series != NULL && !series->is_from_api ? plan->at.position.index : 0,
        .digest = plan->at.digest,
        .series = series != NULL ? series->path : NULL,
        .is_loose = plan->is_loose,
        .base = plan->base->path,
        .notes = plan->notes,
        .rivals = plan->rivals,
        .passed = plan->passed,
    };
}

/* Carries out the plan. Sets *flaw if its base snapshot is damaged. */
static struct error *attempt(struct restoring *restoring, const char **flaw)
{
    const struct archive_restore *restore = restoring->restore;
    const struct restore_plan *plan = &restoring->plan;
    const struct changes_position seen = plan->at.checksum.position;
    struct error *error = open_base(restoring);
    if (error_is(error, ERROR_CORRUPT))
        *flaw = arena_printf(restoring->arena, "%s is damaged (%s)", plan->base->path, error->text);
    if (error != NULL) return error;
    describe_result(plan, restoring->restored);
    restoring->has_checksum =
        restore->purpose != ARCHIVE_FOR_READING && plan->series != NULL && !plan->series->is_from_api &&
        changes_compare(seen, plan->base->position) >= 0 && changes_compare(seen, plan->at.position) <= 0;
    TRY(replay_changes(restoring));
    return restore->purpose == ARCHIVE_FOR_READING ? NULL : finish(restoring);
}

/* Defragments and syncs a database for a member. The space of compacted changes would otherwise count against its quota. */
static struct error *prepare_for_member(struct restoring *restoring)
{
    bool is_fatal;
    if (restoring->restore->purpose != ARCHIVE_FOR_MEMBER) return NULL;
    if (restoring->has_shrunk) TRY(backend_defragment(restoring->backend, &is_fatal));
    return fs_sync_file(restoring->restore->place.fs, restoring->restore->output);
}

/* Plans and runs the restore. Retries with another base if the base is damaged, or the result does not match
 * the point's hash. */
static struct error *run(const struct archive_restore *restore, struct inventory *inventory,
                         struct archive_restored *restored)
{
    const struct archive_point *point = &restore->target.point;
    const char *damage = NULL;
    struct changes_position wanted = {0}; /* the position that the first attempt aimed at */
    for (bool has_differed = false;;) {
        struct restoring restoring = {.restore = restore, .arena = inventory->arena, .restored = restored};
        const char *flaw = NULL;
        struct error *error = restore_plan_choose(inventory, restore->target, &restoring.plan);
        restored->rivals = restoring.plan.rivals;
        restored->bounds = restoring.plan.bounds;
        if (damage == NULL) wanted = restoring.plan.at.position;
        if (error != NULL && has_differed) {
            error_free(error);
            return error_new(ERROR_NOT_FOUND,
                             "these files do not reproduce the state at point %s: use the same files as for "
                             "the first restore",
                             point_text(*point).text);
        }
        if (error != NULL && damage != NULL) error->kind = ERROR_CORRUPT;
        if (error != NULL) return damage != NULL ? error_wrap(error, "%s; without it", damage) : error;
        error = attempt(&restoring, &flaw);
        bool differs = error == NULL && point->has_check && restored->point.has_check &&
                       restored->point.check != point->check;
        bool is_other_state = changes_compare(wanted, restoring.plan.at.position) != 0;
        if (error == NULL && !differs && damage != NULL)
            restore_plan_note(&restored->notes, inventory->arena,
                              ARCHIVE_DOUBT_DAMAGE | (is_other_state ? ARCHIVE_DOUBT_CHOICE : 0),
                              "%s, so another base snapshot was used", damage);
        error = close_backend(&restoring, error != NULL || differs ? error : prepare_for_member(&restoring));
        if (flaw == NULL && !differs) return error;
        error_free(error);
        has_differed = has_differed || differs;
        if (flaw != NULL) damage = flaw;
        inventory_drop(inventory, restoring.plan.base);
    }
}

static struct error *read_compacted(const struct backend_reader *reader, void *compacted)
{
    return rows_read_mark(reader, &(struct changes_mark){0}, compacted);
}

static struct archive_extent extent_of(const struct inventory *inventory)
{
    struct archive_extent extent = {.origin = -1};
    const struct archive_series *highest = NULL;
    for (size_t i = 0; i < inventory->count; i++) {
        if (inventory->ends[i].position.revision > extent.revision) highest = &inventory->series[i];
        extent.revision = max_int64(extent.revision, inventory->ends[i].position.revision);
        extent.time = max_int64(extent.time, inventory->ends[i].time);
    }
    if (highest != NULL && highest->base_count > 0) extent.origin = 0;
    if (extent.origin == 0 && highest->bases[0].path != NULL)
        error_free(buckets_read_file(inventory->fs, highest->bases[0].path, read_compacted, &extent.origin));

    for (size_t i = 0; i < inventory->backup_count; i++)
        extent.revision = max_int64(extent.revision, inventory->backups[i].position.revision);
    for (size_t i = 0; i < inventory->loose_count; i++)
        extent.revision = max_int64(extent.revision, inventory->loose[i].file.position.revision);
    for (size_t i = 0; i < inventory->named_count; i++)
        extent.revision = max_int64(extent.revision, inventory->named[i].revision);
    return extent;
}

struct archive_extent archive_measure(const struct archive_place *place)
{
    struct arena *arena = arena_new();
    struct inventory inventory;
    struct archive_extent extent = {0};
    if (call_succeeds(inventory_read(place, arena, &inventory))) extent = extent_of(&inventory);
    arena_free(arena);
    return extent;
}

int64_t archive_recorded_time(const struct archive_place *place)
{
    const struct archive_place filed = {place->fs, place->directories, .count = place->count};
    struct arena *arena = arena_new();
    struct inventory inventory;
    int64_t time = 0;
    if (call_succeeds(inventory_read(&filed, arena, &inventory))) {
        time = extent_of(&inventory).time;
        for (size_t i = 0; i < inventory.backup_count; i++) time = max_int64(time, inventory.backups[i].time);
    }
    arena_free(arena);
    return time;
}

bool archive_is_dated_before(int64_t modified, int64_t time)
{
    return modified != 0 && modified + RESTORE_PLAN_CLOCK_TOLERANCE < time;
}

/* If the files that were left out of `place` as too costly may fix the error, adds them, frees the error and
 * returns true. */
static bool widen_place_after_error(struct error *error, struct archive_place *place)
{
    bool may_help =
        place->widen != NULL && (error_is(error, ERROR_NOT_FOUND) || error_is(error, ERROR_CORRUPT));
    if (!may_help || !call_succeeds(place->widen(place->context, place))) return false;
    error_free(error);
    return true;
}

struct error *archive_restore(const struct archive_restore *restore, struct arena *arena,
                              struct archive_restored *restored)
{
    struct inventory inventory;
    *restored = (struct archive_restored){0};
    struct error *error = inventory_read(&restore->place, arena, &inventory);
    if (error == NULL) error = run(restore, &inventory, restored);
    if (error == NULL) restored->extent = extent_of(&inventory);
    restored->extent.revision = max_int64(restored->extent.revision, restored->revision);
    if (error != NULL) error_free(fs_remove(restore->place.fs, restore->output));

    struct archive_restore wider = *restore;
    return widen_place_after_error(error, &wider.place) ? archive_restore(&wider, arena, restored) : error;
}

struct error *archive_finish_copied_database(struct fs *fs, const char *database, struct arena *arena,
                                             struct archive_restored *restored)
{
    const struct archive_restore restore = {.place.fs = fs, .output = database};
    const struct series_file file = {0};
    struct restoring restoring = {&restore, arena, restored, .plan.base = &file};
    TRY(rows_read_file_mark(fs, database, &restoring.plan.at));
    describe_result(&restoring.plan, restored);
    restored->extent.revision = restored->revision;

    TRY(backend_open(fs, database, &output_options, &restoring.backend));
    struct error *error = finish(&restoring);
    return close_backend(&restoring, error != NULL ? error : prepare_for_member(&restoring));
}

struct error *archive_locate(const struct archive_place *place, struct archive_target target,
                             struct arena *arena, struct archive_restored *restored)
{
    struct inventory inventory;
    struct restore_plan plan;
    *restored = (struct archive_restored){0};
    TRY(inventory_read(place, arena, &inventory));
    struct archive_place wider = *place;
    struct error *error = restore_plan_choose(&inventory, target, &plan);
    if (target.revision == 0 && widen_place_after_error(error, &wider))
        return archive_locate(&wider, target, arena, restored);
    restored->bounds = plan.bounds;
    TRY(error);
    describe_result(&plan, restored);
    restored->entries = plan.entries;
    return NULL;
}

void archive_date_revisions(const struct archive_place *place, const int64_t *revisions,
                            const uint32_t *digests, size_t count, struct time_period *periods)
{
    struct arena *arena = arena_new();
    struct inventory inventory;
    if (!call_succeeds(inventory_read(place, arena, &inventory)))
        inventory = (struct inventory){.arena = arena};
    time_evidence_date_revisions(&inventory, revisions, digests, count, periods);
    arena_free(arena);
}

/* ---- directories ---- */

struct archive_place archive_place_of(struct fs *fs, const char *list, struct arena *arena)
{
    const struct path_list directories = path_list_split(fs, list, arena);
    return (struct archive_place){fs, directories.paths, .count = directories.count};
}

void archive_describe_passed_over(struct buf *out, const char *path, const char *reason)
{
    buf_append_string(out, "Passed over ");
    escape_line(out, bytes_from_string(path));
    buf_append_string(out, ": ");
    escape_line(out, bytes_from_string(reason));
    buf_append_byte(out, '\n');
}
