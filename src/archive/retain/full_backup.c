#include "archive/retain/full_backup.h"

#include "archive/ship/ship_queue.h"

static bool is_unshipped(const struct backup_place *place, const char *path)
{
    return !ship_queue_is_shipped(place->fs, place->directory, path);
}

struct error *full_backup_make(const struct full_backup *backup, const struct snapshot_source *source,
                               int64_t now, struct backup_made *made, struct retention_loss *loss)
{
    struct backup_place place = backup->place;
    const struct writer_config archive = {place.fs, place.directory, backup->cluster, .id = backup->member};
    const struct retention_policy policy = {RETENTION_GRACE_PERIOD,
                                            .awaits_shipping = backup->awaits_shipping,
                                            .keeps_former = place.former_until != 0};
    struct retention_need need = {&archive, .position = &backup->position, .policy = &policy,
                                  .series = backup->series,
                                  .bytes = backup_space_needed(source->size) + place.reserve};
    place.stays = backup->awaits_shipping ? is_unshipped : NULL;
    if (!retention_make_room(&need, loss)) {
        if (backup->awaits_shipping) loss->unshipped += backup_remove_staying(&place, need.bytes);
        need.extent = RETENTION_NEWEST;
        retention_make_room(&need, loss);
    }
    return retention_advise(loss, backup_make(&place, source, now, made));
}
