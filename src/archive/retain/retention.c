#include "archive/retain/retention.h"

#include "archive/retain/gone_series.h"
#include "archive/retain/redundant_backups.h"
#include "archive/retain/replaced_cluster.h"
#include "archive/ship/ship_queue.h"
#include "base/array.h"
#include "base/error_combine.h"
#include "base/moment.h"
#include "base/text.h"
#include "fs/files.h"
#include "member/backup.h"

#include <assert.h>
#include <stdlib.h>

/* A unit of removal is one generation: a base, and its changes up to the next base or the end of the series. */
struct unit {
    const struct archive_series *series;
    /* the base that follows; NULL if this is the last unit of its series */
    const struct series_file *next_base;
    struct series_file *files; /* the unit's files, in the order of removal */
    size_t count;
    uint64_t bytes;
    int64_t from, until; /* the wall-clock times that the unit can restore */
    int64_t end_steady;  /* the steady time at which its series ends */
    enum retention_extent extent;
    bool is_own;
};

/* The series in the directory, divided into the units that could be removed. */
struct survey {
    const struct writer_config *place;
    const struct retention_policy *policy;
    struct arena *arena;
    bool has_spared; /* some series must be kept, and so was not divided into units */
    /* The writer's series; its id is 0 if there is none yet. */
    struct archive_series own;
    struct changes_mark tail;
    struct changes_position position; /* the cluster's current position */
    struct unit *units;               /* oldest first, with those of the writer's own series last */
    size_t count;
};

/* ---- dividing the archive into removable units ---- */

static struct unit *add_unit(struct survey *survey, struct unit unit)
{
    ARRAY_ADD_IN(survey->arena, survey->units, survey->count, unit);
    return &survey->units[survey->count - 1];
}

static void add_file(struct survey *survey, struct unit *unit, const struct series_file *file)
{
    if (file->path == NULL) return;
    ARRAY_ADD_IN(survey->arena, unit->files, unit->count, *file);
    unit->bytes += series_size_of(survey->place->fs, file, 1);
}

/* Whether a change file ends before `base`, and so can be removed with the previous base. Always false for
 * the file that holds the tail. */
static bool ends_before(struct survey *survey, const struct archive_series *series, struct series_file *file,
                        const struct series_file *base, const struct changes_mark *tail)
{
    struct series_end end = {0};
    if (series_compare(file->position, file->steady, base->position, base->steady) >= 0) return false;
    if (file->end.revision == INT64_MAX) error_free(series_read_end(survey->place->fs, series, file, &end));
    if (file->end.revision != INT64_MAX)
        end.mark = (struct changes_mark){file->end, .steady = file->end_steady};
    return end.mark.steady != 0 &&
           series_compare(end.mark.position, end.mark.steady, base->position, base->steady) < 0 &&
           series_compare_marks(&end.mark, tail) < 0;
}

/* Divides a series into units. Their files are ordered so that the series stays usable if a crash interrupts
 * a removal: an older unit loses its base first, and the last unit its newest changes first. */
static void add_units(struct survey *survey, const struct archive_series *series,
                      const struct changes_mark *end, struct unit kind)
{
    bool *is_taken = arena_zalloc(survey->arena, series->change_count + 1);
    kind.series = series;
    kind.end_steady = end->steady;

    for (const struct series_file *base = series->bases; base + 1 < series->bases + series->base_count;
         base++) {
        struct unit *unit = add_unit(survey, kind);
        unit->next_base = base + 1;
        unit->from = base->time;
        unit->until = base[1].time;
        add_file(survey, unit, base);
        for (size_t i = 0; i < series->change_count; i++) {
            if (is_taken[i] || !ends_before(survey, series, &series->changes[i], base + 1, end)) continue;
            is_taken[i] = true;
            add_file(survey, unit, &series->changes[i]);
        }
    }

    struct unit *rest = add_unit(survey, kind);
    rest->from = series->base_count > 0 ? series->bases[series->base_count - 1].time : end->time;
    rest->until = end->time;
    if (rest->is_own) rest->extent = RETENTION_NEWEST;
    for (size_t i = series->change_count; i-- > 0;)
        if (!is_taken[i]) add_file(survey, rest, &series->changes[i]);
    if (series->base_count > 0) add_file(survey, rest, &series->bases[series->base_count - 1]);
}

static bool has_own_series_as_successor(const struct survey *survey, const struct archive_series *series,
                                        int64_t end_steady)
{
    const struct series_link *link = series_link_to(&survey->own, series);
    return link != NULL && end_steady <= link->steady;
}

/* Whether another series must stay because a restore may need it (retention.h). A series that has grown alongside the
 * writer's may lead to any later position. A client does not know the raft index at which its series ended, but the
 * cluster's present index still reveals a bumped revision. */
static bool is_spared(const struct survey *survey, const struct archive_series *series,
                      const struct changes_mark *end)
{
    const struct archive_series *own = &survey->own;
    int64_t grace = survey->policy != NULL ? retention_grace(survey->policy) : RETENTION_GRACE_PERIOD;
    bool is_young = own->id == 0 || survey->tail.steady - own->created < grace;
    bool is_before = !series->is_from_api && own->change_count > 0 &&
                     has_own_series_as_successor(survey, series, end->steady);
    const struct changes_position last = {end->position.revision,
                                          series->is_from_api ? 0 : end->position.index};
    const struct series_link *link = series_link_to(own, series);
    bool leads_here = series->cluster == survey->place->cluster && !survey->place->may_follow_restore &&
                      !(link != NULL ? link->is_other_history : survey->place->has_other_history) &&
                      changes_may_precede(last, is_before ? own->changes[0].position : survey->position);
    /* A series with only changes counts as data too, because a full backup may stand in for its missing
     * base. */
    bool has_data =
        series->base_count > 0 ||
        (series->change_count > 0 && changes_compare(series->changes[0].position, end->position) < 0);
    return has_data && (end->position.revision > survey->position.revision || (is_young && !leads_here));
}

/* Whether the writer's cluster has replaced the cluster of `series`. It has not if that cluster's newest series still
 * grows. */
static bool is_predecessor(const struct survey *survey, const struct archive_series *series,
                           const struct archive_series *all, size_t count)
{
    assert(all <= series && series < all + count);
    struct fs *fs = survey->place->fs;
    while (all[count - 1].cluster != series->cluster) count--;

    struct archive_series newest = all[count - 1];
    struct changes_mark end = {0};
    error_free(series_list_files(fs, survey->arena, &newest));
    error_free(series_find_end(fs, &newest, &end));
    return replaced_cluster_is_marked(fs, &newest, end.steady, survey->place->cluster);
}

static struct error *add_other_series(struct survey *survey, struct archive_series *series)
{
    assert(series->id != survey->own.id && series->is_from_api == survey->place->is_from_api);
    struct changes_mark end;
    TRY(series_list_files(survey->place->fs, survey->arena, series));
    TRY(series_find_end(survey->place->fs, series, &end));

    bool is_same_lineage =
        series->cluster == survey->place->cluster ||
        replaced_cluster_is_marked(survey->place->fs, series, end.steady, survey->place->cluster);
    if (is_same_lineage && !is_spared(survey, series, &end))
        add_units(survey, series, &end, (struct unit){.extent = RETENTION_OLD});
    else
        survey->has_spared = true;
    return NULL;
}

static struct error *make_survey(struct survey *survey, const struct writer *writer, uint64_t series,
                                 const struct changes_position *position)
{
    const struct writer_config *place = survey->place;
    struct archive_series *all, *own = &survey->own;
    size_t count;
    TRY(series_list(place->fs, place->directory, survey->arena, &all, &count));

    for (size_t i = 0; i < count; i++)
        if (all[i].id == series && all[i].cluster == place->cluster) *own = all[i];
    if (writer != NULL) *own = writer->series;
    if (own->id != 0) TRY(series_list_files(place->fs, survey->arena, own));
    if (writer != NULL) survey->tail = writer->tail;
    if (writer == NULL) TRY(series_find_end(place->fs, own, &survey->tail));
    survey->position = position != NULL ? *position : survey->tail.position;

    bool keeps_former = survey->policy != NULL && survey->policy->keeps_former;
    for (size_t i = 0; i < count; i++) {
        if (all[i].id == own->id) continue;
        if (keeps_former || all[i].is_from_api != place->is_from_api ||
            (all[i].cluster != place->cluster && !is_predecessor(survey, &all[i], all, count)))
            survey->has_spared = true;
        else
            error_free(add_other_series(survey, &all[i])); /* an unreadable series is kept */
    }
    if (own->id != 0) add_units(survey, own, &survey->tail, (struct unit){.is_own = true});
    return NULL;
}

/* ---- removing units for their age or size ---- */

/* Counts the unit's files that wait to be shipped. Skips old open files of the writer's own series, which are
 * damaged or have a finished copy. */
static size_t count_unshipped(const struct survey *survey, const struct unit *unit)
{
    size_t count = 0;
    for (size_t i = 0; survey->policy->awaits_shipping && i < unit->count; i++)
        count += (unit->files[i].kind != SERIES_OPEN || !unit->is_own) &&
                 !ship_queue_is_shipped(survey->place->fs, survey->place->directory, unit->files[i].path);
    return count;
}

/* Assigns the full backups of a replaced cluster to the writer's cluster. They outlive their series, and then
 * expire like the writer's own backups. */
static void hand_over_backups(const struct writer_config *place, const struct archive_series *series)
{
    if (series->change_count > 0)
        backup_hand_over(place->fs, place->directory, series->changes[0].writer, place->id);
}

/* Removes the unit's files. A missing file is no error, because another writer may be removing them too. */
static struct error *remove_unit(struct survey *survey, const struct unit *unit)
{
    assert(unit->is_own || !survey->policy->keeps_former);
    struct fs *fs = survey->place->fs;
    const struct archive_series *series = unit->series;
    if (unit->next_base == NULL && series->cluster != survey->place->cluster && !series->is_from_api)
        hand_over_backups(survey->place, series);
    if (unit->next_base == NULL) gone_series_add(survey->place, series);

    for (size_t i = 0; i < unit->count; i++) {
        struct fs_file *file;
        struct error *error = fs_open(fs, unit->files[i].path, FS_WRITE, &file);
        if (error == NULL) error = fs_remove_large(fs, unit->files[i].path, file);
        TRY(error_ignore(ERROR_NOT_FOUND, error));
    }
    return unit->next_base == NULL ? fs_remove_tree(fs, unit->series->path) : NULL;
}

/* Whether the unit is older than the policy's age. A series that has grown alongside the writer's is a copy
 * from another member, so its own end must be that old, too. */
static bool has_expired(const struct survey *survey, const struct unit *unit)
{
    assert(survey->own.base_count > 0);
    int64_t limit = survey->tail.steady - survey->policy->age;
    if (unit->is_own) return unit->next_base->steady <= limit;
    return survey->own.bases[0].steady <= limit &&
           (unit->end_steady <= limit || has_own_series_as_successor(survey, unit->series, unit->end_steady));
}

static struct error *remove_old(struct survey *survey, int64_t proved, uint64_t *bytes)
{
    /* Once a unit is kept, the later units of its series are kept too. */
    const struct archive_series *staying = NULL;
    for (const struct unit *unit = survey->units; unit < survey->units + survey->count; unit++) {
        if (unit->extent != RETENTION_OLD || unit->series == staying) continue;
        bool is_replaced = proved != 0 && (!unit->is_own || unit->next_base->steady <= proved);
        if (!is_replaced || (!has_expired(survey, unit) && *bytes <= survey->policy->bytes_max) ||
            count_unshipped(survey, unit) > 0) {
            staying = unit->series;
            continue;
        }
        assert(!unit->is_own || unit->next_base != NULL); /* the newest generation never expires */
        TRY(remove_unit(survey, unit));
        *bytes -= unit->bytes;
    }
    return NULL;
}

static struct error *apply(struct survey *survey, const struct writer *writer, int64_t proved,
                           struct retention_state *state)
{
    const struct archive_series *own = &survey->own;
    TRY(make_survey(survey, writer, 0, NULL));
    *state = (struct retention_state){0};
    for (size_t i = 0; i < survey->count; i++) state->bytes += survey->units[i].bytes;
    if (own->base_count == 0) return NULL;
    const struct series_file *base = &own->bases[own->base_count - 1];
    state->base_bytes = series_size_of(survey->place->fs, base, 1);
    for (const struct series_file *file = own->changes; file < own->changes + own->change_count; file++)
        if (changes_compare(file->position, base->position) >= 0)
            state->new_bytes += series_size_of(survey->place->fs, file, 1);
    return survey->policy == NULL ? NULL : remove_old(survey, proved, &state->bytes);
}

struct error *retention_apply(const struct writer *writer, const struct retention_policy *policy,
                              int64_t proved, struct retention_state *state)
{
    struct survey survey = {.place = &writer->config, .policy = policy, .arena = arena_new()};
    struct error *error = apply(&survey, writer, proved, state);
    arena_free(survey.arena);
    return error;
}

/* ---- removing units for lack of space ---- */

/* Returns how many more bytes must be freed. If the free space is unknown, it returns 0. */
static uint64_t missing_bytes(const struct retention_need *need)
{
    uint64_t free;
    if (!call_succeeds(fs_space(need->place->fs, need->place->directory, &free)) || free >= need->bytes)
        return 0;
    free += backup_unfinished_bytes(need->place->fs, need->place->directory);
    return free >= need->bytes ? 0 : need->bytes - free;
}

/* Estimates the space that removing the unit frees. Files take whole blocks. */
static uint64_t bytes_freed_by(const struct unit *unit)
{
    return unit->bytes + unit->count * 4096;
}

static void remove_unit_for_space(struct survey *survey, const struct unit *unit, struct retention_loss *loss)
{
    if (loss->from == 0 || unit->from < loss->from) loss->from = unit->from;
    if (unit->until > loss->until) loss->until = unit->until;
    loss->bytes += unit->bytes;
    loss->span += unit->until > unit->from ? unit->until - unit->from : 0;
    loss->unshipped += count_unshipped(survey, unit);
    error_free(remove_unit(survey, unit));
}

static uint64_t bytes_freeable(const struct survey *survey, enum retention_extent extent)
{
    uint64_t room = 0;
    for (size_t i = 0; i < survey->count; i++)
        if (survey->units[i].extent <= extent) room += bytes_freed_by(&survey->units[i]);
    return room;
}

static bool has_sound_base(const struct survey *survey)
{
    assert(survey->own.base_count > 0);
    const char *path = survey->own.bases[survey->own.base_count - 1].path;
    return call_succeeds(path == NULL ? NULL : snapshot_file_verify_uncached(survey->place->fs, path));
}

/* Removes full backups that the newest generation can restore, if that frees enough space to keep that
 * generation. */
static void remove_covered_backups(struct survey *survey, const struct retention_need *need,
                                   struct retention_loss *loss)
{
    assert(need->extent == RETENTION_NEWEST);
    const struct writer_config *place = need->place;
    uint64_t old = bytes_freeable(survey, RETENTION_OLD), room = old;
    if (survey->own.id == 0 || need->policy->keeps_former || missing_bytes(need) <= old) return;

    struct redundant_backup *backups;
    size_t count = redundant_backups_list_covered(place, &survey->own, survey->arena, &backups);
    for (size_t i = 0; i < count; i++) room += backups[i].bytes;
    if (count == 0 || room < missing_bytes(need) || !has_sound_base(survey)) return;

    for (size_t i = 0; i < count && missing_bytes(need) > old; i++) {
        loss->backups++;
        backup_remove(place->fs, backups[i].path);
    }
}

bool retention_make_room(const struct retention_need *need, struct retention_loss *loss)
{
    while (missing_bytes(need) > 0 && redundant_backups_remove_duplicate(need->place)) loss->backups++;
    if (missing_bytes(need) == 0) return true;

    struct survey survey = {need->place, need->policy, .arena = arena_new()};
    error_free(make_survey(&survey, need->writer, need->series, need->position));
    for (const struct unit *unit = survey.units; unit < survey.units + survey.count; unit++)
        if (unit->next_base == NULL) series_remove_temporary_files(need->place->fs, unit->series);
    if (need->extent == RETENTION_NEWEST) remove_covered_backups(&survey, need, loss);

    uint64_t lack = missing_bytes(need);
    bool is_enough = bytes_freeable(&survey, need->extent) >= lack;
    for (size_t i = 0; is_enough && i < survey.count && lack > 0; i++) {
        if (survey.units[i].extent > need->extent) continue;
        remove_unit_for_space(&survey, &survey.units[i], loss);
        lack = missing_bytes(need);
    }

    loss->has_spared = lack > 0 && survey.has_spared;
    arena_free(survey.arena);
    return lack == 0;
}

struct error *retention_advise(const struct retention_loss *loss, struct error *error)
{
    if (!loss->has_spared || !error_is(error, ERROR_NO_SPACE)) return error;
    return error_wrap(error, "the files of another cluster or an earlier history are never deleted for "
                             "space; `etcdutl snapshot verify` lists their folders, which you can move away");
}

void retention_describe_loss(const struct retention_loss *loss, struct buf *out)
{
    text_humanize_bytes(out, loss->bytes);
    buf_append_string(out, " were removed, and the archive's window shrank by ");
    text_go_duration(out, (loss->span + SECOND / 2) / SECOND * SECOND);
    buf_printf(out, ": it lost the restore points between %s and %s", moment_text(loss->from).text,
               moment_text(loss->until).text);
}
