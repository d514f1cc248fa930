#include "archive/restore/verify.h"

#include "archive/format/rows.h"
#include "archive/format/series_reader.h"
#include "archive/restore/inventory.h"
#include "archive/restore/time_evidence.h"
#include "base/array.h"
#include "bolt/bolt.h"
#include "fs/files.h"
#include "member/restore.h"
#include "member/snapshot_file.h"
#include "mvcc/store.h"

#include <inttypes.h>
#include <stdlib.h>

struct verification {
    struct inventory inventory;
    const struct archive_progress *progress;
    struct archive_report *report;
    uint64_t done, total; /* the progress, in bytes */
    /* These describe the series that is being read. */
    struct series_reader reader;
    uint32_t *digests; /* the digest of each base */
    size_t next_base;  /* the first base that the reader has not passed */
    const char *flaw;
    struct archive_revisions *partial;
    size_t partial_count;
};

/* Returns true if `error` is NULL. Otherwise records it as a problem, frees it and returns false. A missing
 * file is not recorded, since retention may just have removed it. */
static bool succeeds_or_report(struct verification *verification, struct error *error)
{
    struct archive_report *report = verification->report;
    struct arena *arena = verification->inventory.arena;
    if (error == NULL) return true;
    bool is_new = !error_is(error, ERROR_NOT_FOUND);
    for (size_t i = 0; i < report->problem_count; i++)
        is_new = is_new && strcmp(report->problems[i], error->text) != 0;
    if (is_new)
        ARRAY_ADD_IN(arena, report->problems, report->problem_count, arena_strdup(arena, error->text));
    error_free(error);
    return false;
}

static struct error *count_file(struct verification *verification, const struct series_file *file,
                                size_t *count)
{
    uint64_t done = verification->done;
    ++*count;
    verification->done += series_size_of(verification->inventory.fs, file, 1);
    return archive_report_progress(verification->progress, ARCHIVE_VERIFYING, done, verification->total);
}

/* ---- single files ---- */

static struct error *read_snapshot(struct fs *fs, const char *path, struct changes_mark *mark)
{
    struct error *error = member_verify_snapshot(fs, path, false);
    if (error == NULL) error = rows_read_file_mark(fs, path, mark);
    return error == NULL ? NULL : error_wrap(error, "%s", path);
}

static struct error *read_base(struct fs *fs, const struct series_file *base, uint32_t *digest)
{
    struct changes_mark mark;
    TRY(read_snapshot(fs, base->path, &mark));
    *digest = mark.digest;
    if (mark.position.revision == base->position.revision) return NULL;
    return error_new(ERROR_CORRUPT, "%s has revision %" PRId64, base->path, mark.position.revision);
}

/* Verifies each file of the series, and drops damaged bases from the inventory. */
static struct error *read_files(struct verification *verification, struct archive_series *series)
{
    struct fs *fs = verification->inventory.fs;
    verification->digests =
        arena_zalloc(verification->inventory.arena,
                     (series->base_count + verification->inventory.backup_count + 1) * sizeof(uint32_t));
    for (size_t i = 0; i < series->base_count;) {
        const struct series_file *base = &series->bases[i];
        if (base->path != NULL && !base->is_full_backup)
            TRY(count_file(verification, base, &verification->report->bases));
        if (base->path == NULL ||
            succeeds_or_report(verification, read_base(fs, base, &verification->digests[i])))
            i++;
        else
            inventory_drop(&verification->inventory, base);
    }

    for (size_t i = 0; i < series->change_count; i++) {
        TRY(count_file(verification, &series->changes[i], &verification->report->change_files));
        if (!series_is_leftover(series, i))
            succeeds_or_report(verification, series_check_file(fs, series, &series->changes[i]));
    }
    return NULL;
}

/* Verifies a loose snapshot. A missing SHA-256 is accepted, because the file may be a plain copy of a
 * member's database. */
static struct error *read_loose(struct fs *fs, const struct archive_loose *loose)
{
    if (loose->problem != NULL) return error_new(ERROR_CORRUPT, "%s", loose->problem);
    struct error *error =
        member_verify_snapshot(fs, loose->path, !snapshot_file_has_digest(fs_size_or_zero(fs, loose->path)));
    return error == NULL ? NULL : error_wrap(error, "%s", loose->path);
}

static struct error *check_loose(struct verification *verification)
{
    const struct inventory *inventory = &verification->inventory;
    struct archive_report *report = verification->report;
    struct buf passed = {0};
    struct error *error = NULL;
    report->loose = inventory->loose;

    for (size_t i = 0; i < inventory->loose_count && error == NULL; i++) {
        const struct inventory_loose loose = inventory->loose[i];
        if (loose.found.member != NULL) continue;
        struct error *damage = read_loose(inventory->fs, &loose.found);
        if (damage != NULL && inventory->count + inventory->backup_count > 0) {
            archive_describe_passed_over(&passed, loose.file.path, damage->text);
            error_free(damage);
            continue;
        }
        if (succeeds_or_report(verification, damage)) inventory->loose[report->loose_count++] = loose;
        verification->total += series_size_of(inventory->fs, &loose.file, 1);
        error = count_file(verification, &loose.file, &report->backups);
    }
    report->passed = arena_take_text(inventory->arena, &passed);
    return error;
}

/* ---- finding the restorable spans of a series ---- */

static bool has_valid_rows(const struct changes_entry *entry)
{
    struct bytes rest = entry->operations;
    struct mvcc_key_value row;
    for (struct changes_operation operation; changes_next_operation(&rest, &operation);)
        if (operation.bucket == BUCKET_KEY &&
            (!mvcc_key_value_parse(operation.value, &row) || row.key.size == 0))
            return false;
    return true;
}

static void add_partial(struct verification *verification, int64_t revision)
{
    size_t count = verification->partial_count;
    if (count > 0 && verification->partial[count - 1].last + 1 >= revision) {
        verification->partial[count - 1].last = revision;
        return;
    }
    const struct archive_revisions range = {revision, revision};
    ARRAY_ADD_IN(verification->inventory.arena, verification->partial, verification->partial_count, range);
}

static bool check_entry(void *context, const struct changes_entry *entry)
{
    struct verification *verification = context;
    const struct series_reader *reader = &verification->reader;
    const struct archive_series *series = reader->series;
    for (size_t *i = &verification->next_base;
         *i < series->base_count && series->bases[*i].position.revision <= reader->at.position.revision; ++*i)
        if (changes_digests_differ(verification->digests[*i], reader->at.digest))
            verification->flaw = "the changes do not match the base snapshot";
    if (!has_valid_rows(entry)) verification->flaw = "a key is malformed";
    /* Record a revision as partial only when the next one begins, because an entry of the same revision may
     * still complete it. */
    if (changes_is_partial(reader->at.position) && entry->position.revision > reader->at.position.revision)
        add_partial(verification, reader->at.position.revision);
    verification->report->entries++;
    return verification->flaw == NULL;
}

/* Reads from bases[first] as far as possible, and reports that span. Returns the index of the first base
 * after it. */
static size_t find_span(struct verification *verification, const struct archive_series *series, size_t first)
{
    const struct changes_mark *at = &verification->reader.at;
    const struct series_file *base = &series->bases[first];
    verification->reader =
        (struct series_reader){verification->inventory.fs, series, check_entry, .context = verification};
    verification->next_base = first + 1;
    verification->flaw = NULL;
    verification->partial = NULL;
    verification->partial_count = 0;
    succeeds_or_report(verification, series_reader_run(&verification->reader, base));
    if (verification->reader.foreign_file != NULL)
        succeeds_or_report(verification,
                           error_new(ERROR_CORRUPT,
                                     "%s has a different history from the other files in its directory",
                                     verification->reader.foreign_file));
    if (verification->flaw != NULL)
        succeeds_or_report(verification, error_new(ERROR_CORRUPT, "%s: %s near revision %" PRId64,
                                                   series->path, verification->flaw, at->position.revision));

    if (changes_is_partial(at->position)) add_partial(verification, at->position.revision);
    const struct archive_span span = {
        .folder = series->path,
        .cluster = series->cluster,
        .first_revision = base->position.revision,
        .last_revision = at->position.revision,
        .first_time = base->time,
        .last_time = at->time,
        .partial = verification->partial,
        .partial_count = verification->partial_count,
    };
    ARRAY_ADD_IN(verification->inventory.arena, verification->report->spans, verification->report->span_count,
                 span);
    return series_reader_next_base(&verification->reader, first);
}

static struct error *check_series(struct verification *verification, struct archive_series *series)
{
    bool had_base = series->base_count > 0;
    TRY(read_files(verification, series));
    if (!had_base)
        succeeds_or_report(verification,
                           error_new(ERROR_CORRUPT,
                                     "%s has no base snapshot: it is still being written, or was removed",
                                     series->path));
    for (size_t base = 0; base < series->base_count;) base = find_span(verification, series, base);
    return NULL;
}

/* ---- finding periods whose times have no exact revision ---- */

struct dating {
    struct verification *verification;
    struct time_resolver **resolvers; /* one resolver for each series */
    size_t current;
};

static bool is_dated_elsewhere(const struct dating *dating, int64_t time)
{
    const struct inventory *inventory = &dating->verification->inventory;
    for (size_t i = 0; i < inventory->count; i++)
        if (i != dating->current &&
            inventory->series[i].cluster == inventory->series[dating->current].cluster &&
            time_resolve(dating->resolvers[i], time).doubt == TIME_EXACT)
            return true;
    return false;
}

static void add_undated(void *context, const struct time_answer *bounds)
{
    const struct dating *dating = context;
    const struct inventory *inventory = &dating->verification->inventory;
    struct archive_report *report = dating->verification->report;
    int64_t from = bounds->lower.time, until = bounds->upper.time;
    if (is_dated_elsewhere(dating, from + 1) && is_dated_elsewhere(dating, from + (until - from) / 2) &&
        is_dated_elsewhere(dating, until - 1))
        return;
    const struct archive_undated undated = {inventory->series[dating->current].path, *bounds};
    ARRAY_ADD_IN(inventory->arena, report->undated, report->undated_count, undated);
}

static void find_undated(struct verification *verification)
{
    const struct inventory *inventory = &verification->inventory;
    struct dating dating = {verification, .resolvers = arena_alloc(inventory->arena,
                                                                   (inventory->count + 1) * sizeof(void *))};
    for (size_t i = 0; i < inventory->count; i++) {
        const struct series_evidence evidence =
            time_evidence_of_series(inventory->fs, &inventory->series[i], 0);
        dating.resolvers[i] = evidence.resolver;
        error_free(evidence.damage);
    }
    for (; dating.current < inventory->count; dating.current++)
        time_resolver_visit_doubts(dating.resolvers[dating.current], add_undated, &dating);
    for (size_t i = 0; i < inventory->count; i++) time_resolver_free(dating.resolvers[i]);
}

/* ---- the whole archive ---- */

static int compare_spans(const void *first, const void *second)
{
    const struct archive_span *a = first, *b = second;
    if (a->cluster != b->cluster) return a->cluster < b->cluster ? -1 : 1;
    return (a->first_time > b->first_time) - (a->first_time < b->first_time);
}

static void find_gaps(struct archive_report *report)
{
    if (report->span_count == 0) return;
    qsort(report->spans, report->span_count, sizeof(*report->spans), compare_spans);
    const struct archive_span *furthest = report->spans;
    for (struct archive_span *span = report->spans; span < report->spans + report->span_count; span++) {
        if (span->cluster == furthest->cluster && span->first_time > furthest->last_time) {
            span->gap_after_revision = furthest->last_revision;
            span->gap_after_time = furthest->last_time;
        }
        if (span->cluster != furthest->cluster || span->last_time > furthest->last_time) furthest = span;
    }
}

struct error *archive_verify(const struct archive_place *place, const struct archive_progress *progress,
                             struct arena *arena, struct archive_report *report)
{
    struct verification verification = {.progress = progress, .report = report};
    const struct inventory *inventory = &verification.inventory;
    struct changes_mark mark;
    *report = (struct archive_report){0};
    TRY(inventory_read(place, arena, &verification.inventory));
    verification.total = series_size_of(inventory->fs, inventory->backups, inventory->backup_count);

    for (const struct archive_series *series = inventory->series;
         series < inventory->series + inventory->count; series++) {
        verification.total += series_size_of(inventory->fs, series->bases, series->base_count) +
                              series_size_of(inventory->fs, series->changes, series->change_count);
    }

    for (size_t i = 0; i < inventory->backup_count; i++) {
        TRY(count_file(&verification, &inventory->backups[i], &report->backups));
        succeeds_or_report(&verification, read_snapshot(inventory->fs, inventory->backups[i].path, &mark));
    }
    TRY(check_loose(&verification));
    report->named = inventory->named;
    report->named_count = inventory->named_count;
    for (size_t i = 0; i < inventory->named_count; i++)
        succeeds_or_report(&verification, read_snapshot(inventory->fs, inventory->named[i].path, &mark));
    for (size_t i = 0; i < inventory->count; i++) TRY(check_series(&verification, &inventory->series[i]));
    find_gaps(report);
    find_undated(&verification);
    return NULL;
}
