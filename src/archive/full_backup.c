#include "archive/full_backup.h"

#include "archive/shipping.h"

static bool is_unshipped(const struct backup_place *place, const char *path)
{
    return !shipping_is_done(place->fs, place->directory, path);
}

/* A restore with other addresses or another token makes another cluster, whose series only the operator can judge. */
static struct error *name_strangers(const struct full_backup *backup, struct error *error)
{
    struct arena *arena = arena_new();
    struct archive_series *all;
    size_t count;
    error_free(series_list(backup->place.fs, backup->place.directory, arena, &all, &count));
    while (count > 0 && all[count - 1].cluster == backup->cluster && !all[count - 1].is_from_api) count--;
    if (count > 0)
        error = error_wrap(error,
                           "%s is of another cluster or writer, so it does not give way; remove it if it is "
                           "no longer needed",
                           all[count - 1].path);
    arena_free(arena);
    return error;
}

struct error *full_backup_make(const struct full_backup *backup, const struct snapshot_source *source,
                               int64_t now, struct backup_made *made, struct retention_loss *loss)
{
    struct backup_place place = backup->place;
    const struct writer_config archive = {place.fs, place.directory, .cluster = backup->cluster};
    const struct retention_policy policy = {RETENTION_SECOND_TRY, .awaits_shipping = backup->awaits_shipping};
    struct retention_need need = {&archive, .policy = &policy,
                                  .bytes = backup_room(source->size) + place.reserve};
    place.stays = backup->awaits_shipping ? is_unshipped : NULL;
    if (!retention_make_room(&need, loss)) {
        if (backup->awaits_shipping) loss->unshipped += backup_remove_staying(&place, need.bytes);
        need.extent = RETENTION_ALL;
        retention_make_room(&need, loss);
    }
    struct error *error = backup_make(&place, source, now, made);
    return error_is(error, ERROR_NO_SPACE) ? name_strangers(backup, error) : error;
}
