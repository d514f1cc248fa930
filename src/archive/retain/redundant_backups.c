#include "archive/retain/redundant_backups.h"

#include "archive/format/backup_base.h"
#include "archive/format/rows.h"
#include "member/backup.h"

/* The backups of the writer's cluster, oldest first. */
static size_t list_own_backups(const struct writer_config *place, struct arena *arena,
                               struct redundant_backup **backups)
{
    struct fs_listing all;
    size_t count = 0;
    error_free(backup_list(place->fs, place->directory, arena, &all));
    *backups = arena_zalloc(arena, (all.count + 1) * sizeof(**backups));

    for (size_t i = 0; i < all.count; i++) {
        const char *path = all.paths[i];
        if (!backup_has_member(place->fs, path, place->id)) continue;

        struct redundant_backup *backup = &(*backups)[count++];
        backup->path = path;
        backup->bytes = fs_size_or_zero(place->fs, path);
        error_free(rows_read_file_mark(place->fs, path, &backup->mark));
    }

    return count;
}

static bool have_same_data(struct fs *fs, const struct redundant_backup *a, const struct redundant_backup *b)
{
    if (a->mark.position.revision != b->mark.position.revision || a->mark.digest != b->mark.digest)
        return false;

    struct rows_sums first, second;
    return call_succeeds(rows_read_file_sums(fs, a->path, &first)) &&
           call_succeeds(rows_read_file_sums(fs, b->path, &second)) && first.whole == second.whole;
}

bool redundant_backups_remove_duplicate(const struct writer_config *place)
{
    struct arena *arena = arena_new();
    struct redundant_backup *backups;
    size_t count = list_own_backups(place, arena, &backups);
    bool exists = true;

    for (size_t i = 1; i < count && exists; i++) {
        if (!have_same_data(place->fs, &backups[i - 1], &backups[i])) continue;

        struct error *damage = snapshot_file_verify_uncached(place->fs, backups[i].path);
        if (damage == NULL || error_is(damage, ERROR_CORRUPT)) {
            const struct redundant_backup *spare = &backups[damage == NULL ? i - 1 : i];
            backup_remove(place->fs, spare->path);
            if (!call_succeeds(fs_exists(place->fs, spare->path, &exists))) exists = true;
        }
        error_free(damage);
    }

    arena_free(arena);
    return !exists;
}

size_t redundant_backups_list_covered(const struct writer_config *place, const struct archive_series *series,
                                      struct arena *arena, struct redundant_backup **backups)
{
    size_t count = list_own_backups(place, arena, backups), covered = 0;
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
