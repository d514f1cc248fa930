#include "archive/retention.h"

/* A generation ends at this share of the age, or when its changes take this share of the size. So the archive
 * has at most three bases unless it is limited by size. */
enum { GENERATIONS_PER_AGE = 2, GENERATIONS_PER_SIZE = 4 };

struct survey {
    struct fs *fs;
    struct arena *arena;
    const struct writer *writer;
    struct archive_series *series; /* those that count, oldest first, and the writer's last */
    int64_t *ends;                 /* their last times */
    size_t count;
    uint64_t bytes;
};

/* Another writer may be removing the same files. */
static struct error *unless_gone(struct error *error)
{
    if (!error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return NULL;
}

static struct error *add_series(struct survey *survey, struct archive_series series)
{
    struct changes_mark end = survey->writer->tail;
    TRY(series_list_files(survey->fs, survey->arena, &series));
    if (series.id != survey->writer->series.id) TRY(series_find_end(survey->fs, &series, &end));
    if (end.position.revision > survey->writer->tail.position.revision) return NULL;
    survey->bytes += series_size_of(survey->fs, series.bases, series.base_count) +
                     series_size_of(survey->fs, series.changes, series.change_count);
    survey->ends[survey->count] = end.time > series.created ? end.time : series.created;
    survey->series[survey->count++] = series;
    return NULL;
}

static struct error *make_survey(struct survey *survey)
{
    const struct archive_series *own = &survey->writer->series;
    struct archive_series *all;
    size_t count;
    TRY(series_list(survey->fs, survey->writer->config.directory, survey->arena, &all, &count));
    survey->series = arena_alloc(survey->arena, (count + 1) * sizeof(*survey->series));
    survey->ends = arena_alloc(survey->arena, (count + 1) * sizeof(*survey->ends));
    for (size_t i = 0; i < count; i++)
        if (all[i].cluster == own->cluster && all[i].is_from_api == own->is_from_api && all[i].id != own->id)
            error_free(add_series(survey, all[i])); /* what cannot be read stays */
    return add_series(survey, *own);
}

static struct error *remove_file(struct survey *survey, const struct series_file *file)
{
    uint64_t size = series_size_of(survey->fs, file, 1);
    struct fs_file *opened;
    if (file->path == NULL) return NULL;
    struct error *error = fs_open(survey->fs, file->path, FS_WRITE, &opened);
    if (error == NULL) error = fs_remove_large(survey->fs, file->path, opened);
    survey->bytes -= size < survey->bytes ? size : survey->bytes;
    return unless_gone(error);
}

/* The last file stays, because it holds the tail. */
static struct error *remove_changes_before(struct survey *survey, struct archive_series *series,
                                           struct changes_position position)
{
    size_t kept = 0;
    for (size_t i = 0; i < series->change_count; i++) {
        const struct series_file *file = &series->changes[i];
        struct series_end end = {0};
        bool goes = series_is_superseded(series, i, position);
        if (!goes && i + 1 < series->change_count && changes_compare(file->position, position) < 0) {
            TRY(series_read_end(survey->fs, series, file, &end));
            goes = changes_compare(end.mark.position, position) < 0;
        }
        if (goes)
            TRY(remove_file(survey, file));
        else
            series->changes[kept++] = *file;
    }
    series->change_count = kept;
    return NULL;
}

static struct error *remove_generation(struct survey *survey, struct archive_series *series)
{
    TRY(remove_changes_before(survey, series, series->bases[1].position));
    TRY(remove_file(survey, &series->bases[0]));
    series->bases++;
    series->base_count--;
    return NULL;
}

static struct error *remove_series(struct survey *survey, const struct archive_series *series)
{
    for (size_t i = series->change_count; i-- > 0;) TRY(remove_file(survey, &series->changes[i]));
    for (size_t i = 0; i < series->base_count; i++) TRY(remove_file(survey, &series->bases[i]));
    return fs_remove_tree(survey->fs, series->path);
}

static struct error *remove_old(struct survey *survey, const struct retention_policy *policy, int64_t now)
{
    for (size_t i = 0; i < survey->count; i++) {
        struct archive_series *series = &survey->series[i];
        while (series->base_count > 1 &&
               (series->bases[1].time <= now - policy->age || survey->bytes > policy->bytes_max))
            TRY(remove_generation(survey, series));
        if (i + 1 < survey->count &&
            (survey->ends[i] <= now - policy->age || survey->bytes > policy->bytes_max))
            TRY(remove_series(survey, series));
    }
    return NULL;
}

static bool is_base_due(struct fs *fs, const struct archive_series *series,
                        const struct retention_policy *policy, int64_t now)
{
    const struct series_file *base = &series->bases[series->base_count - 1];
    size_t first = 0;
    while (first < series->change_count &&
           changes_compare(series->changes[first].position, base->position) < 0)
        first++;
    return now - base->time >= policy->age / GENERATIONS_PER_AGE ||
           series_size_of(fs, series->changes + first, series->change_count - first) >=
               policy->bytes_max / GENERATIONS_PER_SIZE;
}

static struct error *apply(struct survey *survey, const struct retention_policy *policy, int64_t now,
                           struct retention_state *state)
{
    TRY(make_survey(survey));
    const struct archive_series *own = &survey->series[survey->count - 1];
    bool has_base = own->base_count > 0;
    struct error *error = has_base && policy != NULL ? remove_old(survey, policy, now) : NULL;
    *state = (struct retention_state){
        .since = has_base ? own->bases[0].time : 0,
        .bytes = survey->bytes,
        .is_base_due = !has_base || (policy != NULL && is_base_due(survey->fs, own, policy, now)),
    };
    return error;
}

struct error *retention_apply(const struct writer *writer, const struct retention_policy *policy, int64_t now,
                              struct retention_state *state)
{
    struct survey survey = {.fs = writer->config.fs, .arena = arena_new(), .writer = writer};
    struct error *error = apply(&survey, policy, now, state);
    arena_free(survey.arena);
    return error;
}
