#include "archive/restore/fork.h"

#include "archive/format/point.h"
#include "archive/format/rows.h"
#include "base/moment.h"

#include <assert.h>
#include <inttypes.h>

enum { FORKS_MAX = 8 };

/* What probe_file has read from a change file, up to any damage. */
struct probe {
    int64_t revision; /* input: the revision whose digest is wanted */
    uint32_t digest;
    struct changes_mark start, end;
};

static bool visit_block(void *context, struct bytes entries, const struct changes_mark *mark)
{
    struct probe *probe = context;
    if (probe->start.position.revision == 0) probe->start = *mark;
    for (struct changes_entry entry; changes_next_entry(&entries, &entry);)
        if (entry.position.revision == probe->revision && entry.last_row_key.size > 0)
            probe->digest = changes_digest(entry.last_row_key, entry.last_row_value);
    if (mark->position.revision == probe->revision && probe->digest == 0) probe->digest = mark->digest;
    probe->end = *mark;
    return true;
}

static struct probe probe_file(struct fs *fs, const struct archive_series *series, size_t i, int64_t revision)
{
    struct probe probe = {.revision = revision};
    error_free(
        series_read_file(fs, series, &series->changes[i], &(struct changes_file){0}, visit_block, &probe));
    return probe;
}

static int64_t end_revision_of(struct fs *fs, const struct archive_series *series, size_t i)
{
    int64_t named = series->changes[i].end.revision;
    return named != INT64_MAX ? named : probe_file(fs, series, i, 0).end.position.revision;
}

static bool find_fork(struct fs *fs, const struct archive_series *series, size_t files[2])
{
    int64_t reach = 0;
    for (size_t i = 0; i < series->change_count; i++) {
        int64_t end = end_revision_of(fs, series, i), both = end < reach ? end : reach;
        files[1] = i;
        if (both > series->changes[i].position.revision &&
            changes_digests_differ(probe_file(fs, series, files[0], both).digest,
                                   probe_file(fs, series, i, both).digest))
            return true;
        if (end <= reach) continue;
        reach = end;
        files[0] = i;
    }
    return false;
}

/* Follows the chain of files that starts at changes[first], and sets is_in[] for each. Returns the chain's
 * last mark. */
static struct changes_mark follow_branch(struct fs *fs, const struct archive_series *series, size_t first,
                                         bool *is_in)
{
    struct changes_mark end = probe_file(fs, series, first, 0).end;
    is_in[first] = true;
    for (size_t i = first + 1; i < series->change_count; i++) {
        if (changes_compare(series->changes[i].position, end.position) != 0) continue;
        struct probe next = probe_file(fs, series, i, 0);
        if (next.end.time == 0 || changes_digests_differ(next.start.digest, end.digest)) continue;
        is_in[i] = true;
        end = next.end;
    }
    return end;
}

static bool is_base_of_branch(struct fs *fs, const struct archive_series *series,
                              const struct series_file *base, const bool *is_in)
{
    struct changes_mark mark = {0};
    int64_t revision = base->position.revision;
    if (base->path != NULL) error_free(rows_read_file_mark(fs, base->path, &mark));
    for (size_t i = 0; i < series->change_count && mark.digest != 0; i++)
        if (is_in[i] && series->changes[i].position.revision < revision &&
            revision <= series->changes[i].end.revision &&
            probe_file(fs, series, i, revision).digest == mark.digest)
            return true;
    return false;
}

static void drop_branch(struct fs *fs, struct archive_series *series, const bool *goes, const bool *stays)
{
    size_t kept = 0;
    for (size_t i = 0; i < series->base_count; i++)
        if (!is_base_of_branch(fs, series, &series->bases[i], goes) ||
            is_base_of_branch(fs, series, &series->bases[i], stays))
            series->bases[kept++] = series->bases[i];
    series->base_count = kept;
    kept = 0;
    for (size_t i = 0; i < series->change_count; i++)
        if (!goes[i] || stays[i]) series->changes[kept++] = series->changes[i];
    series->change_count = kept;
}

static struct series_file *copy_of(const struct series_file *files, size_t count, struct arena *arena)
{
    return memcpy(arena_alloc(arena, (count + 1) * sizeof(*files)), files, count * sizeof(*files));
}

const char *fork_split(struct fs *fs, struct archive_series *series, struct archive_series *other,
                       struct arena *arena)
{
    const char *text = NULL;
    size_t files[2] = {0};
    for (int round = 0; round < FORKS_MAX && find_fork(fs, series, files); round++) {
        assert(files[0] < files[1] && files[1] < series->change_count);
        bool *is_in[2];
        struct changes_mark ends[2];
        for (int k = 0; k < 2; k++) {
            is_in[k] = arena_zalloc(arena, series->change_count);
            ends[k] = follow_branch(fs, series, files[k], is_in[k]);
        }
        int last = ends[1].time > ends[0].time;
        *other = *series;
        other->is_abandoned = true;
        other->bases = copy_of(series->bases, series->base_count, arena);
        other->changes = copy_of(series->changes, series->change_count, arena);
        drop_branch(fs, other, is_in[last], is_in[!last]);
        text = arena_printf(arena,
                            "two copies of a host have continued this series, as after a rollback. The one "
                            "that was written last "
                            "ends at %s; the other at %s, with revision %" PRId64 " and --point %s",
                            moment_text(ends[last].time).text, moment_text(ends[!last].time).text,
                            ends[!last].position.revision,
                            point_text(series_point(other, ends[!last].position)).text);
        drop_branch(fs, series, is_in[!last], is_in[last]);
    }
    return text;
}
