#include "archive/retain/replaced_cluster.h"

#include "fs/files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MARKER_PREFIX_FORMAT "restored-as-%" PRIx64 "-"

/* Returns the steady time in the series' marker for `cluster`, or 0 if there is no marker. */
static int64_t read_marker(struct fs *fs, const struct archive_series *series, uint64_t cluster)
{
    char start[64], **names;
    size_t count, size = (size_t)snprintf(start, sizeof(start), MARKER_PREFIX_FORMAT, cluster);
    int64_t steady = 0;

    error_free(fs_list(fs, series->path, &names, &count));
    for (size_t i = 0; i < count && steady == 0; i++)
        if (strncmp(names[i], start, size) == 0) steady = strtoll(names[i] + size, NULL, 10);
    fs_names_free(names, count);
    return steady;
}

bool replaced_cluster_is_marked(struct fs *fs, const struct archive_series *series, int64_t end_steady,
                                uint64_t cluster)
{
    return end_steady != 0 && end_steady <= read_marker(fs, series, cluster);
}

static bool was_replaced(const struct writer_config *place, const struct archive_series *series)
{
    for (size_t i = 0; i < series->change_count; i++)
        for (size_t k = 0; k < place->replaced_count; k++)
            if (series->changes[i].writer == place->replaced[k]) return true;
    return false;
}

/* Marks `series` as replaced by the writer's cluster. An existing marker is never replaced, because only the
 * cluster's first series directly followed the restore. */
static void write_marker(const struct writer *writer, const struct archive_series *series,
                         struct arena *arena)
{
    const struct writer_config *place = &writer->config;
    const struct series_link *link = series_link_to(&writer->series, series);
    if (link == NULL || series->cluster == place->cluster ||
        read_marker(place->fs, series, place->cluster) != 0)
        return;

    const char *path = arena_printf(arena, "%s/" MARKER_PREFIX_FORMAT "%" PRId64, series->path,
                                    place->cluster, link->steady);
    error_free(fs_create_file(place->fs, path));
}

void replaced_cluster_mark(const struct writer *writer)
{
    struct fs *fs = writer->config.fs;
    if (writer->config.replaced_count == 0) return;

    struct arena *arena = arena_new();
    struct archive_series *all;
    size_t count;
    error_free(series_list(fs, writer->config.directory, arena, &all, &count));
    struct changes_mark *ends = arena_zalloc(arena, (count + 1) * sizeof(*ends));
    for (size_t i = 0; i < count; i++) {
        error_free(series_list_files(fs, arena, &all[i]));
        error_free(series_find_end(fs, &all[i], &ends[i]));
    }

    for (size_t source = 0; source < count; source++) {
        if (!was_replaced(&writer->config, &all[source])) continue;
        for (size_t i = 0; i < count; i++)
            if (all[i].cluster == all[source].cluster ||
                replaced_cluster_is_marked(fs, &all[i], ends[i].steady, all[source].cluster))
                write_marker(writer, &all[i], arena);
    }
    arena_free(arena);
}
