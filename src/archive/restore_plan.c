#include "archive/restore_plan.h"

#include "archive/rows.h"
#include "base/duration.h"
#include "base/moment.h"
#include "member/backup.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* Two series whose times of one revision differ by more than this have different histories. */
#define CLOCK_TOLERANCE MINUTE

/* A writer that has missed an election is in doubt for a few seconds. That is worth a note, but no refusal. */
#define DOUBT_MAX (10 * SECOND)

enum { SERIES_SHOWN = 8 };

/* ---- stock ---- */

static void *grown(struct arena *arena, const void *items, size_t count, size_t more, size_t size)
{
    void *larger = arena_alloc(arena, (count + more + 1) * size);
    if (count > 0) memcpy(larger, items, count * size);
    return larger;
}

static struct error *add_series(struct restore_stock *stock, const char *directory)
{
    struct archive_series *all;
    size_t count;
    TRY(series_list(stock->fs, directory, stock->arena, &all, &count));
    stock->series = grown(stock->arena, stock->series, stock->count, count, sizeof(*stock->series));
    stock->ends = grown(stock->arena, stock->ends, stock->count, count, sizeof(*stock->ends));
    for (size_t i = 0; i < count; i++) {
        struct changes_mark *end = &stock->ends[stock->count];
        TRY(series_list_files(stock->fs, stock->arena, &all[i]));
        TRY(series_find_end(stock->fs, &all[i], end));
        const struct series_file *base = all[i].base_count == 0 ? NULL : &all[i].bases[all[i].base_count - 1];
        if (base != NULL && changes_compare(base->position, end->position) > 0)
            *end = (struct changes_mark){base->position, base->time, 0};
        if (end->position.revision > 0) stock->series[stock->count++] = all[i];
    }
    return NULL;
}

static struct error *add_backups(struct restore_stock *stock, const char *directory)
{
    char **names;
    size_t count;
    struct error *error = fs_list(stock->fs, directory, &names, &count);
    if (error != NULL && error->system == ENOTDIR)
        return error_wrap(error, "an archive is a directory; name a snapshot file without --from");
    if (error != NULL) return error;
    stock->backups = grown(stock->arena, stock->backups, stock->backup_count, count, sizeof(*stock->backups));
    for (size_t i = 0; i < count; i++) {
        int64_t seconds = backup_time(names[i]);
        if (seconds > 0 && seconds < INT64_MAX / SECOND)
            stock->backups[stock->backup_count++] = (struct series_file){
                .path = arena_printf(stock->arena, "%s/%s", directory, names[i]),
                .time = seconds * SECOND,
            };
    }
    fs_names_free(names, count);
    return NULL;
}

static int compare_times(const void *first, const void *second)
{
    const struct series_file *a = first, *b = second;
    return (a->time > b->time) - (a->time < b->time);
}

struct error *restore_plan_take_stock(const struct archive_place *place, struct arena *arena,
                                      struct restore_stock *stock)
{
    *stock = (struct restore_stock){.fs = place->fs, .arena = arena};
    for (size_t i = 0; i < place->count; i++) {
        TRY(add_backups(stock, place->directories[i]));
        TRY(add_series(stock, place->directories[i]));
    }
    if (stock->count == 0 && stock->backup_count == 0)
        return error_new(
            ERROR_NOT_FOUND,
            "%s has no archive: name the --backup-dir of a member, or the directory of \"etcdctl "
            "backup follow\"",
            place->count > 0 ? place->directories[0] : "");
    qsort(stock->backups, stock->backup_count, sizeof(*stock->backups), compare_times);
    return NULL;
}

void restore_plan_drop_base(struct restore_stock *stock, const struct restore_plan *plan)
{
    struct archive_series *series =
        plan->series == NULL ? NULL : &stock->series[plan->series - stock->series];
    struct series_file *bases = series == NULL ? stock->backups : series->bases;
    size_t *count = series == NULL ? &stock->backup_count : &series->base_count;
    --*count;
    memmove(plan->base, plan->base + 1, (size_t)(bases + *count - plan->base) * sizeof(*bases));
}

/* ---- one series ---- */

/* Whether the entry belongs to the target's past, given the position before it. */
static bool is_included(struct archive_target target, struct changes_position before,
                        const struct changes_entry *entry)
{
    if (target.time != 0) return entry->time <= target.time;
    if (target.revision == 0 || before.revision < target.revision) return true;
    return changes_is_partial(before) && entry->position.revision <= target.revision;
}

struct trial {
    struct series_replay replay;
    struct archive_target target;
    uint64_t entries;
    struct changes_entry next; /* the first after the target */
};

static bool try_entry(void *context, const struct changes_entry *entry)
{
    struct trial *trial = context;
    if (!is_included(trial->target, trial->replay.at.position, entry)) {
        trial->next = *entry;
        return false;
    }
    trial->entries++;
    return true;
}

/* Whether the first entry after the target may in truth have been before it. */
static bool is_in_doubt(const struct trial *trial, int64_t end)
{
    const struct changes_entry *next = &trial->next;
    return trial->target.time != 0 && trial->replay.is_stopped && next->earliest < trial->target.time &&
           !moment_is_precise(next->earliest, next->time, end);
}

static struct error *refuse_doubt(const struct trial *trial)
{
    return error_new(
        ERROR_NOT_FOUND,
        "the writer of %s was not following the cluster at %s, and got the changes after revision "
        "%" PRId64 " only at %s: add the directory of another member, or use --rev",
        trial->replay.series->path, moment_text(trial->target.time).text, trial->replay.at.position.revision,
        moment_text(trial->next.time).text);
}

/* Only the end of the whole archive can be lag. Any other is the beginning of a gap. */
static bool is_within_lag(const struct restore_stock *stock, int64_t end, int64_t time)
{
    for (size_t i = 0; i < stock->count; i++)
        if (stock->ends[i].time >= time) return false;
    return time <= end + RESTORE_PLAN_LAG_TOLERANCE;
}

/* Leaves plan->series NULL if the series ends too early. */
static struct error *try_base(const struct restore_stock *stock, size_t index, struct series_file *base,
                              struct archive_target target, struct restore_plan *plan)
{
    const struct archive_series *series = &stock->series[index];
    struct trial trial = {{stock->fs, series, try_entry, .context = &trial}, .target = target};
    struct error *error = series_replay_run(&trial.replay, base);
    const struct changes_mark *at = &trial.replay.at;
    bool is_reached = trial.replay.is_stopped || (target.time != 0 && at->time >= target.time) ||
                      (target.revision != 0 && at->position.revision >= target.revision);
    const char *damage = NULL;
    if (error != NULL && !is_reached) {
        error = error_wrap(error, "the changes can be read only up to revision %" PRId64 " at %s",
                           at->position.revision, moment_text(at->time).text);
        if (!target.stops_at_damage) return error;
        damage = arena_printf(stock->arena, "%s", error->text);
    }
    error_free(error);
    if (!is_reached &&
        (target.revision != 0 || (target.time != 0 && !is_within_lag(stock, at->time, target.time))))
        return NULL;
    bool is_doubted = is_in_doubt(&trial, stock->ends[index].time);
    if (is_doubted && trial.next.time - trial.next.earliest > DOUBT_MAX) return refuse_doubt(&trial);
    *plan = (struct restore_plan){
        .series = series,
        .base = base,
        .at = *at,
        .bytes = trial.replay.bytes,
        .entries = trial.entries,
        .damage = damage,
        .is_partial = changes_is_partial(at->position),
        .doubt_until = is_doubted ? trial.next.time : 0,
        .is_beyond_end = !is_reached && target.time != 0,
    };
    struct changes_mark own = {0}; /* without a change of keys, only the base tells its history from others */
    if ((target.revision != 0 || target.time != 0) && base->path != NULL &&
        base->position.revision == at->position.revision) {
        error_free(rows_read_file_mark(stock->fs, base->path, &own)); /* the restore names damage */
        plan->at.digest = own.digest;
    }
    return NULL;
}

/* A base that has the target's revision may have later changes of leases and users, so the one before it is
 * tried first. */
static struct error *try_series(const struct restore_stock *stock, size_t index, struct archive_target target,
                                struct restore_plan *plan)
{
    const struct archive_series *series = &stock->series[index];
    struct series_file *base = series->bases, *end = base + series->base_count;
    struct error *error = NULL;
    *plan = (struct restore_plan){0};
    while (base < end && (target.time == 0 || base->time <= target.time) &&
           (target.revision == 0 || base->position.revision < target.revision))
        base++;
    if (base > series->bases) error = try_base(stock, index, base - 1, target, plan);
    if (plan->series != NULL || base == end || base->position.revision != target.revision) return error;
    error_free(error);
    return try_base(stock, index, base, target, plan);
}

/* ---- all series ---- */

static int64_t end_time(const struct restore_stock *stock, const struct archive_series *series)
{
    return stock->ends[series - stock->series].time;
}

static int64_t start_time(const struct archive_series *series)
{
    return series->change_count > 0 ? series->changes[0].time : series->created;
}

static bool overlap(const struct restore_stock *stock, const struct archive_series *a,
                    const struct archive_series *b)
{
    return start_time(a) < end_time(stock, b) && start_time(b) < end_time(stock, a);
}

static bool are_rivals(const struct restore_stock *stock, struct archive_target target,
                       const struct restore_plan *a, const struct restore_plan *b)
{
    bool are_contemporary = overlap(stock, a->series, b->series);
    if (a->series->cluster != b->series->cluster && are_contemporary) return true;
    if (target.revision == 0 || a->at.digest == 0 || b->at.digest == 0) return false;
    return a->at.digest != b->at.digest ||
           (!are_contemporary && llabs(a->at.time - b->at.time) > CLOCK_TOLERANCE &&
            a->series->cluster != b->series->cluster);
}

/* A time in a series is never earlier than the change. So of two that have a time, the further one is right. */
static bool is_better(const struct restore_stock *stock, struct archive_target target,
                      const struct restore_plan *a, const struct restore_plan *b)
{
    if (a->is_beyond_end != b->is_beyond_end) return b->is_beyond_end;
    if (target.revision == 0 && !overlap(stock, a->series, b->series))
        return end_time(stock, a->series) > end_time(stock, b->series);
    if (a->at.position.revision != b->at.position.revision)
        return a->at.position.revision > b->at.position.revision;
    if (a->is_partial != b->is_partial) return b->is_partial;
    if ((a->doubt_until == 0) != (b->doubt_until == 0)) return a->doubt_until == 0;
    if (a->series->is_from_api != b->series->is_from_api) return b->series->is_from_api;
    int order = changes_compare(a->at.position, b->at.position);
    return target.revision != 0 ? order < 0 : order > 0;
}

static struct error *refuse_rivals(const struct restore_plan *a, const struct restore_plan *b)
{
    return error_new(ERROR_INVALID,
                     "two histories have this moment; name the folder of one instead of the directory:\n"
                     "  %s: cluster %" PRIx64 ", revision %" PRId64 " at %s\n"
                     "  %s: cluster %" PRIx64 ", revision %" PRId64 " at %s",
                     a->series->path, a->series->cluster, a->at.position.revision,
                     moment_text(a->at.time).text, b->series->path, b->series->cluster,
                     b->at.position.revision, moment_text(b->at.time).text);
}

static void describe_stock(struct buf *text, const struct restore_stock *stock, struct archive_target target)
{
    size_t shown = 0;
    for (size_t i = stock->count; i-- > 0 && shown < SERIES_SHOWN;) {
        const struct series_file *base = stock->series[i].bases;
        if (stock->series[i].base_count == 0) continue;
        buf_printf(text, "%s\n  revisions %" PRId64 " to %" PRId64 ", from %s to %s",
                   shown++ == 0 ? "; it has" : "", base->position.revision, stock->ends[i].position.revision,
                   moment_text(base->time).text, moment_text(stock->ends[i].time).text);
    }
    if (shown > 0) buf_append_string(text, "\nWithout a time or a revision, you get its last state.");
    for (size_t i = stock->backup_count; i-- > 0;) {
        if (target.time != 0 && stock->backups[i].time > target.time) continue;
        buf_printf(text, "\nThe last full backup%s is %s.", target.time != 0 ? " before that time" : "",
                   stock->backups[i].path);
        break;
    }
}

static struct error *refuse_target(const struct restore_stock *stock, struct archive_target target)
{
    struct buf text = {0};
    if (target.time != 0)
        buf_printf(&text, "the archive does not have the moment %s", moment_text(target.time).text);
    else if (target.revision != 0)
        buf_printf(&text, "the archive does not have revision %" PRId64, target.revision);
    else
        buf_append_string(&text, "the archive has no base to begin with");
    describe_stock(&text, stock, target);
    struct error *error = error_new(ERROR_NOT_FOUND, "%s", buf_string(&text));
    buf_deinit(&text);
    return error;
}

/* An older series must not pass for the last state because the newest is damaged. */
static bool hides_failure(const struct restore_stock *stock, const struct restore_plan *plan,
                          const struct archive_series *failed)
{
    return end_time(stock, failed) > plan->at.time &&
           (!overlap(stock, failed, plan->series) ||
            stock->ends[failed - stock->series].position.revision > plan->at.position.revision);
}

struct error *restore_plan_choose(const struct restore_stock *stock, struct archive_target target,
                                  struct restore_plan *plan)
{
    bool is_last = target.revision == 0 && target.time == 0;
    struct restore_plan *plans = arena_alloc(stock->arena, (stock->count + 1) * sizeof(*plans)), *best = NULL;
    const struct archive_series *failed = NULL;
    struct error *failure = NULL;
    for (size_t i = 0; i < stock->count; i++) {
        struct error *error = try_series(stock, i, target, &plans[i]);
        if (error != NULL && (failed == NULL || stock->ends[i].time > end_time(stock, failed))) {
            error_free(failure);
            failure = error;
            failed = &stock->series[i];
        } else {
            error_free(error);
        }
        if (plans[i].series != NULL && (best == NULL || is_better(stock, target, &plans[i], best)))
            best = &plans[i];
    }
    if (failure != NULL && (best == NULL || (is_last && hides_failure(stock, best, failed)))) return failure;
    error_free(failure);
    for (size_t i = 0; best != NULL && i < stock->count; i++)
        if (plans[i].series != NULL && are_rivals(stock, target, best, &plans[i]))
            return refuse_rivals(best, &plans[i]);
    if (best == NULL && (!is_last || stock->backup_count == 0)) return refuse_target(stock, target);
    struct series_file *backup = best != NULL ? NULL : &stock->backups[stock->backup_count - 1];
    *plan = best != NULL ? *best : (struct restore_plan){.base = backup, .at.time = backup->time};
    return NULL;
}
