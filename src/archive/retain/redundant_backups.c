#include "archive/retain/redundant_backups.h"

#include "archive/format/backup_base.h"
#include "archive/format/rows.h"
#include "member/backup.h"

/* The backups of the writer's cluster, oldest first. */
static size_t list_own(const struct writer_config *place, struct arena *arena,
                       struct redundant_backup **backups)
{
    char **names;
    size_t name_count, count = 0;
    error_free(fs_list(place->fs, place->directory, &names, &name_count));
    *backups = arena_zalloc(arena, (name_count + 1) * sizeof(**backups));

    for (size_t i = 0; i < name_count; i++) {
        const char *path = arena_printf(arena, "%s/%s", place->directory, names[i]);
        if (backup_time(names[i]) == 0 || !backup_has_member(place->fs, path, place->id)) continue;

        struct redundant_backup *backup = &(*backups)[count++];
        backup->path = path;
        backup->name = strrchr(path, '/') + 1;
        backup->bytes = series_size_of(place->fs, &(const struct series_file){.path = path}, 1);
        error_free(rows_read_file_mark(place->fs, path, &backup->mark));
    }

    fs_names_free(names, name_count);
    return count;
}

static bool are_twins(struct fs *fs, const struct redundant_backup *a, const struct redundant_backup *b)
{
    if (a->mark.position.revision != b->mark.position.revision || a->mark.digest != b->mark.digest)
        return false;

    struct rows_sums first, second;
    struct error *error = rows_read_file_sums(fs, a->path, &first);
    if (error == NULL) error = rows_read_file_sums(fs, b->path, &second);
    bool are_equal = error == NULL && first.whole == second.whole;
    error_free(error);
    return are_equal;
}

bool redundant_backups_remove_duplicate(const struct writer_config *place)
{
    struct arena *arena = arena_new();
    struct redundant_backup *backups;
    size_t count = list_own(place, arena, &backups);
    bool exists = true;

    for (size_t i = 1; i < count && exists; i++) {
        if (!are_twins(place->fs, &backups[i - 1], &backups[i])) continue;

        struct error *damage = snapshot_file_verify(place->fs, backups[i].path, false);
        if (damage == NULL || error_is(damage, ERROR_CORRUPT)) {
            const struct redundant_backup *spare = &backups[damage == NULL ? i - 1 : i];
            backup_remove(place->fs, place->directory, spare->name);
            struct error *error = fs_exists(place->fs, spare->path, &exists);
            exists = exists || error != NULL;
            error_free(error);
        }
        error_free(damage);
    }

    arena_free(arena);
    return !exists;
}

size_t redundant_backups_list_covered(const struct writer_config *place, const struct archive_series *series,
                                      struct arena *arena, struct redundant_backup **backups)
{
    size_t count = list_own(place, arena, backups), covered = 0;
    if (series_first_whole_base(series) == series->base_count) return 0;

    for (size_t i = 0; i + 1 < count; i++) {
        const struct redundant_backup *backup = &(*backups)[i];
        const struct series_file file = {backup->path, .position = backup->mark.position,
                                         .digest = backup->mark.digest};
        if (changes_compare(file.position, series->bases[series->base_count - 1].position) >= 0 &&
            backup_base_is_covered(place->fs, series, &file, arena))
            (*backups)[covered++] = *backup;
    }
    return covered;
}
