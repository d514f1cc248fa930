#include "archive/write/series_manager.h"

#include "archive/restore/trial_restore.h"
#include "archive/retain/replaced_cluster.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/number.h"
#include "fs/space.h"

#include <assert.h>
#include <stdlib.h>

#define RETENTION_INTERVAL_MAX MINUTE
#define BASE_PAUSE_MIN         (5 * SECOND)
#define BASE_PAUSE_MAX         (10 * MINUTE)
#define STUCK_AFTER            (5 * SECOND)
#define TRIAL_INTERVAL         DAY
/* A trial restore waits this long after a new base, until the base's hash has been recorded. */
#define TRIAL_AFTER_BASE (2 * SECOND)
/* The longest delay before the first trial restore, and before retrying an incomplete trial. The delay keeps
 * trials out of a busy startup. */
#define TRIAL_DELAY_MAX (10 * MINUTE)

/* A new base is due after 1/GENERATIONS_PER_AGE of the retention's age, or when the changes take
 * 1/GENERATIONS_PER_SIZE of the size limit. A change file is finished at 1/FILES_PER_SIZE of that limit. */
enum { GENERATIONS_PER_AGE = 2, GENERATIONS_PER_SIZE = 4, FILES_PER_SIZE = 16, FILE_SIZE_MIN = 4096 };

/* The fields *_base identify a base by its steady time. The other times are readings of the monotonic clock. */
struct series_manager {
    struct series_manager_config config;
    int64_t stuck_since; /* since when space has been short; 0: there is room */
    int64_t base_at, base_pause;
    struct error *base_error;
    struct managed_series {
        struct retention_state state;
        uint64_t limit;                /* the archive's size limit, from the policy or the free space */
        uint64_t written_at_retention; /* writer->written when retention last ran */
        int64_t next_retention_at, next_trial_at, proved_at;
        struct trial_restore *trial;
        uint64_t counted_bytes; /* writer->written when `counted_base` was first seen */
        int64_t counted_base, tried_base, proved_base, failed_base;
        bool is_restorable, is_base_needed, has_marked_replaced;
    } series;
};

static void tell(const struct series_manager *manager, enum archive_event event, const char *text)
{
    manager->config.tell(manager->config.context, event, text);
}

/* ---- space ---- */

static void report_loss(struct series_manager *manager, const struct retention_loss *loss)
{
    struct buf text = {0};
    if (loss->backups > 0) tell(manager, ARCHIVE_BACKUPS_REMOVED, "other files have the same data");
    if (loss->from == 0) return;
    manager->series.next_retention_at = 0;
    metric_add(&manager->config.health->yields, 1);
    metric_add(&manager->config.health->unshipped_losses, loss->unshipped);
    retention_describe_loss(loss, &text);
    tell(manager, loss->unshipped > 0 ? ARCHIVE_LOST_UNSHIPPED : ARCHIVE_POINTS_REMOVED, buf_string(&text));
    buf_deinit(&text);
}

/* Makes room for `size` bytes by removing old files. If the write `is_vital`, even the current series may be removed. */
static struct error *require_room(struct series_manager *manager, const struct writer *writer,
                                  const struct series_manager_view *view, uint64_t size, bool is_vital)
{
    const struct writer_config *place = manager->config.place;
    struct retention_loss loss = {0};
    struct error *error = space_require(place->fs, place->directory, size, view->reserve);
    if (error != NULL && view->is_in_doubt) return error;

    struct retention_need need = {place,
                                  writer,
                                  &view->position,
                                  &manager->config.policy,
                                  size + view->reserve,
                                  .extent = RETENTION_OLD};
    bool has_room = error == NULL || retention_make_room(&need, &loss);
    if (is_vital && (has_room || manager->stuck_since == 0))
        manager->stuck_since = has_room ? 0 : view->clock;
    bool is_stuck = view->clock - manager->stuck_since >= STUCK_AFTER || !manager->series.is_restorable;
    if (is_vital && !has_room && is_stuck && need.writer != NULL) {
        /* Ask for room for a whole new series: its base, and some changes too. */
        need.bytes = view->reserve + view->database + view->database / GENERATIONS_PER_SIZE;
        need.extent = RETENTION_NEWEST;
        retention_make_room(&need, &loss);
    }

    report_loss(manager, &loss);
    if (!has_room) return retention_advise(&loss, error);
    error_free(error);
    return NULL;
}

struct error *series_manager_make_room_for_changes(struct series_manager *manager,
                                                   const struct writer *writer,
                                                   const struct series_manager_view *view, uint64_t size)
{
    return require_room(manager, writer, view, size, true);
}

struct error *series_manager_make_room_for_base(struct series_manager *manager, const struct writer *writer,
                                                const struct series_manager_view *view)
{
    return require_room(manager, writer, view, view->database, !manager->series.is_restorable);
}

/* ---- health ---- */

static const struct series_file *newest_base(const struct writer *writer)
{
    assert(writer->series.base_count > 0);
    return &writer->series.bases[writer->series.base_count - 1];
}

static void update_health(struct series_manager *manager, const struct writer *writer)
{
    struct archive_health *health = manager->config.health;
    const struct archive_series *series = writer == NULL ? NULL : &writer->series;
    size_t first = series == NULL ? 0 : series_first_whole_base(series);
    while (series != NULL && first < series->base_count &&
           series->bases[first].steady <= manager->series.failed_base)
        first++;
    manager->series.is_restorable = series != NULL && first < series->base_count;
    metric_set(&health->first_time, manager->series.is_restorable ? series->bases[first].time : 0);
    metric_set(&health->is_writing, writer != NULL && writer->has_tail);
    if (manager->series.is_restorable && !writer->is_tail_torn &&
        writer->tail.position.revision >= metric_gauge_read(&health->last_revision))
        return;
    metric_set(&health->is_restorable, false);
    metric_set(&health->last_time, 0);
    metric_set(&health->last_revision, 0);
}

void series_manager_note_tail(struct series_manager *manager, const struct writer *writer, int64_t clock)
{
    struct archive_health *health = manager->config.health;
    if (writer->is_tail_torn) return;
    if (!manager->series.is_restorable) return;
    metric_set(&health->fresh_at, clock);
    metric_set(&health->last_time, writer->tail.time);
    metric_set(&health->last_revision, writer->tail.position.revision);
    metric_set(&health->is_restorable, true);
}

/* ---- trial restores ---- */

static int64_t trial_delay(const struct series_manager *manager)
{
    return min_int64(manager->config.policy.age / 10, TRIAL_DELAY_MAX);
}

static void end_trial(struct series_manager *manager, const struct series_manager_view *view)
{
    struct managed_series *series = &manager->series;
    struct error *error;
    if (series->trial == NULL || !trial_restore_take_result(series->trial, &error)) return;

    series->trial = NULL;
    series->next_retention_at = 0;
    series->next_trial_at = view->clock + trial_delay(manager);
    if (error == NULL) {
        series->proved_base = series->tried_base;
        series->proved_at = view->clock;
        manager->base_pause = 0;
        metric_set(&manager->config.health->proved_at, view->time);
        tell(manager, ARCHIVE_TRIAL_PASSED, NULL);
    } else if (error_is(error, ERROR_CORRUPT)) {
        series->failed_base = series->tried_base;
        series->proved_base = 0;
        tell(manager, ARCHIVE_TRIAL_FAILED, error->text);
    } else {
        tell(manager, ARCHIVE_TRIAL_POSTPONED, error->text);
    }

    if (error == NULL || error_is(error, ERROR_CORRUPT))
        metric_set(&manager->config.health->has_failed_trial, error != NULL);
    error_free(error);
}

static void begin_trial(struct series_manager *manager, struct writer *writer,
                        const struct series_manager_view *view)
{
    assert(writer->has_tail);
    struct managed_series *series = &manager->series;
    if (series->next_trial_at == 0) {
        series_remove_temporary_files(writer->config.fs, &writer->series);
        series->next_trial_at = view->clock + trial_delay(manager);
    }
    if (series->trial != NULL || !series->is_restorable || view->clock < series->next_trial_at ||
        (newest_base(writer)->steady == series->proved_base &&
         view->clock - series->proved_at < TRIAL_INTERVAL))
        return;
    uint64_t size = series->state.base_bytes + series->state.new_bytes + view->database;
    struct error *error = space_require(writer->config.fs, writer->series.path, size, view->reserve);
    series->tried_base = newest_base(writer)->steady;
    series->trial = trial_restore_begin(
        &(const struct trial_restore_config){writer->config.fs, writer->series.path,
                                             error == NULL ? writer_part_path(writer) : NULL, view->reserve,
                                             manager->config.has_inline_trials});
    error_free(error);
}

/* ---- retention and bases ---- */

static struct error *apply_retention(struct series_manager *manager, struct writer *writer,
                                     const struct series_manager_view *view)
{
    const struct retention_policy *policy = &manager->config.policy;
    struct managed_series *series = &manager->series;
    uint64_t free = UINT64_MAX;
    if (view->clock < series->next_retention_at &&
        writer->written - series->written_at_retention <= series->limit / FILES_PER_SIZE)
        return NULL;
    series->next_retention_at = view->clock + min_int64(policy->age / 10, RETENTION_INTERVAL_MAX);
    series->written_at_retention = writer->written;
    if (writer->has_tail && policy->awaits_shipping) writer_finish_earlier_series(writer);
    if (writer->has_tail && series->is_restorable && !series->has_marked_replaced) {
        replaced_cluster_mark(writer);
        series->has_marked_replaced = true;
    }

    bool may_remove =
        writer->has_tail && !view->is_in_doubt && series->is_restorable && series->trial == NULL;
    struct error *error =
        retention_apply(writer, may_remove ? policy : NULL, series->proved_base, &series->state);
    error_free(fs_space(writer->config.fs, writer->config.directory, &free));
    uint64_t spare = free > view->reserve ? free - view->reserve : 0, bytes = series->state.bytes;
    series->limit =
        bytes < policy->bytes_max && spare < policy->bytes_max - bytes ? bytes + spare : policy->bytes_max;
    writer->file_size =
        series->limit / FILES_PER_SIZE > FILE_SIZE_MIN ? series->limit / FILES_PER_SIZE : FILE_SIZE_MIN;
    metric_set(&manager->config.health->bytes, (int64_t)bytes);
    struct error *second = writer_refresh(writer, view->clock); /* forget the removed files */
    return error_first(error == NULL ? NULL : error_wrap(error, "remove old files"), second);
}

/* Whether a new base is due. The uncompressed size of the changes counts too, because it determines the
 * replay time. */
static bool needs_base(struct series_manager *manager, const struct writer *writer,
                       const struct series_manager_view *view)
{
    const struct retention_policy *policy = &manager->config.policy;
    struct managed_series *series = &manager->series;
    if (!series->is_restorable) return true;
    if (series->counted_base != newest_base(writer)->steady) series->counted_bytes = writer->written;
    series->counted_base = newest_base(writer)->steady;
    return !view->is_in_doubt &&
           (writer->steady - series->counted_base >= policy->age / GENERATIONS_PER_AGE ||
            writer->written - series->counted_bytes >= policy->bytes_max / GENERATIONS_PER_SIZE ||
            series->state.new_bytes > series->limit / GENERATIONS_PER_SIZE);
}

struct error *series_manager_step(struct series_manager *manager, struct writer *writer,
                                  const struct series_manager_view *view)
{
    end_trial(manager, view);
    update_health(manager, writer);
    /* Ignore a failure: the orphan is still readable as an open file. */
    if (writer->has_tail) error_free(writer_finish_orphan(writer));
    struct error *error = apply_retention(manager, writer, view);
    update_health(manager, writer);
    if (writer->has_tail) begin_trial(manager, writer, view);
    manager->series.is_base_needed = writer->has_tail && needs_base(manager, writer, view);
    if (error != NULL || manager->base_error == NULL || !manager->series.is_base_needed) return error;
    return error_new(manager->base_error->kind, "%s", manager->base_error->text);
}

bool series_manager_is_base_due(const struct series_manager *manager, const struct series_manager_view *view,
                                bool is_wanted)
{
    const struct managed_series *series = &manager->series;
    return (is_wanted || series->is_base_needed) && view->clock >= manager->base_at && series->trial == NULL;
}

/* Backs off after a failure. A failed trial restore counts too, so that a lasting fault does not cause base
 * after base. An attempt that was refused for lack of space cost nothing, and is retried soon. */
void series_manager_end_base(struct series_manager *manager, const struct series_manager_view *view,
                             struct error *error)
{
    struct managed_series *series = &manager->series;
    bool is_failure = error != NULL || series->failed_base > series->proved_base;
    manager->base_pause =
        !is_failure
            ? 0
            : min_int64(manager->base_pause == 0 ? BASE_PAUSE_MIN : 2 * manager->base_pause, BASE_PAUSE_MAX);
    if (error_is(error, ERROR_NO_SPACE) && error->system == 0) manager->base_pause = BASE_PAUSE_MIN;
    manager->base_at = view->clock + manager->base_pause;
    error_free(manager->base_error);
    manager->base_error = error == NULL ? NULL : error_wrap(error, "make a base");
    series->next_retention_at = 0;
    series->is_base_needed = false;
    if (error == NULL)
        series->next_trial_at = view->clock + min_int64(TRIAL_AFTER_BASE, trial_delay(manager));
}

/* ---- start and end ---- */

struct series_manager *series_manager_new(const struct series_manager_config *config)
{
    struct series_manager *manager = mem_zalloc(1, sizeof(*manager));
    manager->config = *config;
    return manager;
}

void series_manager_forget_series(struct series_manager *manager)
{
    trial_restore_abandon(manager->series.trial);
    /* restart the wait before removing a whole series: a restore may now need the old one */
    manager->stuck_since = 0;
    manager->series = (struct managed_series){0};
    update_health(manager, NULL);
}

void series_manager_keep_former(struct series_manager *manager, bool keeps_former)
{
    manager->config.policy.keeps_former = keeps_former;
}

void series_manager_free(struct series_manager *manager)
{
    trial_restore_abandon(manager->series.trial);
    error_free(manager->base_error);
    free(manager);
}
