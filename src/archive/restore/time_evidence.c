#include "archive/restore/time_evidence.h"

#include "archive/format/series_reader.h"
#include "base/number.h"

#include <stdlib.h>

/* A revision whose time is wanted. */
struct wanted {
    int64_t revision;
    uint32_t digest;
    size_t place;                /* the revision's index in the caller's list */
    struct time_period recorded; /* the period that the series being read has for it */
};

struct scan {
    struct series_reader reader;
    struct time_record record;
    struct series_evidence evidence;
    struct wanted *wanted, *wanted_end; /* sorted by revision; `wanted` is the next one to be read */

    struct time_reading base; /* a base's reading, held back until the next reading; revision 0: none */
    /* The previous mark and its file. `break_at` is the index of the first reading with a break since that
     * mark, or 0. */
    struct changes_mark mark;
    const struct series_file *mark_file;
    /* `mark` has the time at which it was written, unlike the marks of a writer that is catching up */
    bool is_mark_live;
    /* how far the marks' times have fallen behind the steady clock since the last provably live mark */
    int64_t lag;
    size_t break_at;
};

/* ---- collecting the clock readings of a series ---- */

/* Adds the pending reading of a base, with its time capped at `next_time`. A base's time is read after the
 * base is made, so the next entries may predate it. */
static void add_base(struct scan *scan, int64_t next_time)
{
    if (scan->base.revision == 0) return;
    scan->base.at.earliest = scan->base.at.latest = min_int64(scan->base.at.latest, next_time);
    time_record_add(&scan->record, scan->base);
    scan->base.revision = 0;
}

static void add_reading(struct scan *scan, struct changes_position position, struct time_period at,
                        bool is_change)
{
    struct time_record *record = &scan->record;
    add_base(scan, at.latest);
    bool is_break = time_is_break(record->readings[record->count - 1].at.latest, at.latest);
    time_record_add(record, (struct time_reading){position.revision, position.index, at,
                                                  is_break ? TIME_AFTER_PAUSE : TIME_FOLLOWS,
                                                  .is_change = is_change});
    if (is_break && scan->break_at == 0) scan->break_at = record->count - 1;
}

static void note_wanted(struct scan *scan, const struct changes_entry *entry)
{
    for (; scan->wanted != scan->wanted_end && scan->wanted->revision <= entry->position.revision;
         scan->wanted++)
        if (scan->wanted->revision == entry->position.revision &&
            !changes_digests_differ(scan->wanted->digest,
                                    changes_digest(entry->last_row_key, entry->last_row_value)))
            scan->wanted->recorded = (struct time_period){entry->earliest, entry->time};
}

static bool visit_entry(void *context, const struct changes_entry *entry)
{
    struct scan *scan = context;
    const struct changes_position before = scan->reader.at.position;
    bool is_change = changes_affects_restore(entry);
    if (changes_compare(entry->position, before) > 0)
        add_reading(scan, entry->position,
                    (struct time_period){is_change ? entry->earliest : entry->time, entry->time}, is_change);
    if (entry->position.revision > before.revision) note_wanted(scan, entry);
    if (changes_is_backfilled(entry) && entry->time <= scan->record.focus)
        scan->evidence.filled_in = entry->position;
    return true;
}

/* Adds a mark's reading, and classifies a jump of the time before it. A writer begins a new file when it
 * starts, so within one file the steady clock can tell a step of the wall clock from a pause. A repeated mark
 * (changes_repeats) carries this over into the next file. */
static void visit_mark(void *context, const struct changes_mark *mark)
{
    struct scan *scan = context;
    if (scan->mark_file != NULL && changes_repeats(&scan->mark, mark)) {
        scan->mark_file = scan->reader.file;
        return;
    }

    bool has_own_time = mark->time != scan->reader.at.time;
    add_reading(scan, mark->position, (struct time_period){mark->time, mark->time}, false);

    int64_t elapsed = mark->steady - scan->mark.steady, shown = mark->time - scan->mark.time;
    bool has_run_on = scan->reader.file == scan->mark_file && mark->steady > scan->mark.steady &&
                      elapsed < TIME_READING_GAP_MAX;
    if (has_run_on && scan->is_mark_live && scan->break_at != 0) {
        struct time_reading *after = &scan->record.readings[scan->break_at];
        after->link = TIME_AFTER_STEP;
        after->elapsed = after->at.latest - after[-1].at.latest - (shown - elapsed);
    }

    /* Decide whether this mark is live. A mark that has the time of its last entry is a little late, by a
     * varying amount, so allow some lag. */
    bool proves_live = has_own_time || (has_run_on && shown > elapsed / 2 && shown < 2 * elapsed);
    bool may_stay_live =
        !proves_live && has_run_on && scan->is_mark_live && llabs(shown) < TIME_READING_GAP_MAX;
    scan->lag = may_stay_live ? scan->lag + elapsed - shown : 0;
    scan->is_mark_live = !changes_is_partial(mark->position) &&
                         (proves_live || (may_stay_live && llabs(scan->lag) <= TIME_PRECISION));
    scan->mark = *mark;
    scan->mark_file = scan->reader.file;
    scan->break_at = 0;
}

static void read_series(struct scan *scan, struct fs *fs, const struct archive_series *series)
{
    struct series_reader *reader = &scan->reader;
    *reader = (struct series_reader){fs, series, visit_entry, visit_mark, .context = scan};
    for (size_t i = 0; i < series->base_count; i = series_reader_next_base(reader, i)) {
        const struct series_file *base = &series->bases[i];
        scan->base = (struct time_reading){base->position.revision,
                                           base->position.index,
                                           {base->time, base->time},
                                           .link = i == 0 ? TIME_FOLLOWS : TIME_AFTER_LOSS};
        scan->mark_file = NULL;
        struct error *error = series_reader_run(reader, base);
        add_base(scan, INT64_MAX);

        bool matters = error != NULL && reader->at.time < scan->record.focus;
        error_free(matters ? scan->evidence.damage : error);
        if (matters) scan->evidence.damage = error;
        if (matters) scan->evidence.readable = reader->at;
    }
    scan->evidence.resolver = time_resolver_new(&scan->record, series);
}

struct series_evidence time_evidence_of_series(struct fs *fs, const struct archive_series *series,
                                               int64_t focus)
{
    struct scan scan = {.record.focus = focus};
    read_series(&scan, fs, series);
    return scan.evidence;
}

static int compare_wanted(const void *a, const void *b)
{
    return compare_int64(((const struct wanted *)a)->revision, ((const struct wanted *)b)->revision);
}

void time_evidence_date_revisions(const struct inventory *inventory, const int64_t *revisions,
                                  const uint32_t *digests, size_t count, struct time_period *periods)
{
    struct wanted *all = arena_alloc(inventory->arena, (count + 1) * sizeof(*all));
    for (size_t i = 0; i < count; i++) {
        all[i] = (struct wanted){revisions[i], digests[i], .place = i};
        periods[i] = (struct time_period){0};
    }
    qsort(all, count, sizeof(*all), compare_wanted);

    for (size_t i = 0; i < inventory->count; i++) {
        struct scan scan = {.wanted = all, .wanted_end = all + count};
        read_series(&scan, inventory->fs, &inventory->series[i]);
        for (struct wanted *one = all; one < all + count; one++) {
            const struct time_period made =
                time_resolver_date(scan.evidence.resolver, one->revision, one->recorded);
            periods[one->place] = time_period_join(periods[one->place], made);
            one->recorded = (struct time_period){0};
        }
        time_resolver_free(scan.evidence.resolver);
        error_free(scan.evidence.damage);
    }
}

/* ---- bounding a time by snapshot files ---- */

/* Joins a snapshot file into the answer, as one bound. A file never gives an exact answer, because the time
 * in its name or its date may be a second off. */
static void add_snapshot(const struct series_file *file, struct time_answer *answer)
{
    if (file->position.revision == 0 || file->time == 0) return;
    const struct time_bound bound = {file->position.revision, file->position.index, file->time, NULL};
    *answer = time_answer_join(*answer, time_answer_from_bound(bound, answer->time));
}

struct time_answer time_evidence_of_snapshots(const struct inventory *inventory, int64_t time)
{
    struct time_answer answer = {.time = time};
    for (size_t i = 0; i < inventory->backup_count; i++) add_snapshot(&inventory->backups[i], &answer);
    for (size_t i = 0; i < inventory->named_count; i++) add_snapshot(&inventory->named_files[i], &answer);

    /* Use loose snapshots only as lower bounds. Copying a file gives it a new date, so the state may be older
     * than its date. */
    for (const struct inventory_loose *loose = inventory->loose;
         loose < inventory->loose + inventory->loose_count; loose++)
        if (loose->found.member == NULL && !loose->is_dropped && loose->file.time <= time)
            add_snapshot(&loose->file, &answer);
    return answer;
}
