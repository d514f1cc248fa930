#include "archive/write/series_trail.h"

#include "base/error_combine.h"
#include "fs/files.h"

#include <inttypes.h>
#include <stdlib.h>

#define NOTE_HEAD "series "
#define NOTE_TEXT                                                                                            \
    "This directory has lost that series of etcd's backup archive. If its volume is not mounted, mount\n"    \
    "it. If the loss was intended, delete this file.\n"

enum { NOTE_SIZE_MAX = 4096 };

/* ---- the memory ---- */

/* Returns SERIES_TRAIL_MAX if the series is not in the memory. */
static size_t index_of(const struct series_memory *memory, uint64_t id)
{
    size_t i = 0;
    while (i < SERIES_TRAIL_MAX && memory->ids[i] != id) i++;
    return id == 0 ? SERIES_TRAIL_MAX : i;
}

void series_trail_forget(struct series_trail *trail, uint64_t id)
{
    uint64_t *ids = trail->memory.ids;
    for (size_t i = index_of(&trail->memory, id); i < SERIES_TRAIL_MAX; i++)
        ids[i] = i + 1 < SERIES_TRAIL_MAX ? ids[i + 1] : 0;
    if (id != trail->expected) return;

    trail->expected = 0;
    trail->is_missing = trail->has_returned = false;
}

void series_trail_enter(struct series_trail *trail, const struct archive_series *series)
{
    uint64_t *ids = trail->memory.ids;
    size_t index = index_of(&trail->memory, series->id);
    bool is_known = index < SERIES_TRAIL_MAX;
    trail->has_returned = is_known && index > 0 && series->id != trail->expected;

    for (size_t i = is_known ? index : SERIES_TRAIL_MAX - 1; i > 0; i--) ids[i] = ids[i - 1];
    ids[0] = trail->expected = series->id;
    trail->up_to_date = 0;
    trail->is_missing = false;
}

void series_trail_note_up_to_date(struct series_trail *trail)
{
    trail->up_to_date = trail->expected;
    if (!trail->has_returned || metric_gauge_read(&trail->health->has_lost_series) != 0) return;

    /* A series that was missing already at the start has not been counted as a gap. */
    uint64_t open = metric_read(&trail->health->gaps) - metric_read(&trail->health->filled_gaps);
    metric_add(&trail->health->filled_gaps, trail->unfilled_gaps < open ? trail->unfilled_gaps : open);
    trail->unfilled_gaps = 0;
    trail->has_returned = false;
    trail->tell(trail->context, ARCHIVE_GAP_FILLED, NULL);
}

/* ---- the note ---- */

static const char *note_path(const struct series_trail *trail, struct arena *arena)
{
    return arena_printf(arena, "%s/" SERIES_TRAIL_NOTE, trail->place->directory);
}

/* Sets *lost to the series that the note names, or to 0 if it is damaged. ERROR_NOT_FOUND: there is no note. */
static struct error *read_note(const struct series_trail *trail, const char *path, uint64_t *lost)
{
    struct buf content = {0};
    struct error *error = fs_read_file(trail->place->fs, path, NOTE_SIZE_MAX, &content);
    bool is_named = error == NULL && bytes_starts_with(buf_bytes(&content), BYTES_LITERAL(NOTE_HEAD));
    *lost = is_named ? strtoull(buf_string(&content) + strlen(NOTE_HEAD), NULL, 16) : 0;
    buf_deinit(&content);
    return error;
}

static bool is_listed(uint64_t id, const struct archive_series *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (all[i].id == id) return true;
    return false;
}

static void set_warning(struct series_trail *trail, const char *path, bool is_lost)
{
    bool was_lost = metric_gauge_read(&trail->health->has_lost_series) != 0;
    metric_set(&trail->health->has_lost_series, is_lost);
    if (is_lost != was_lost)
        trail->tell(trail->context, is_lost ? ARCHIVE_SERIES_LOST : ARCHIVE_LOSS_ENDED, path);
}

/* The warning stays as it is while the note cannot be read. */
static void look_at_note(struct series_trail *trail, const struct archive_series *all, size_t count,
                         struct arena *arena)
{
    const char *path = note_path(trail, arena);
    uint64_t lost;
    struct error *error = read_note(trail, path, &lost);
    bool is_back = is_listed(lost, all, count);
    if (is_back) error_free(fs_remove(trail->place->fs, path));
    if (error == NULL || error_is(error, ERROR_NOT_FOUND))
        set_warning(trail, path, error == NULL && !is_back);
    error_free(error);
}

/* An earlier note stays, because the loss that it names is not over. */
static struct error *write_note(const struct series_trail *trail, const char *path, struct arena *arena)
{
    uint64_t lost;
    error_free(read_note(trail, path, &lost));
    if (lost != 0) return NULL;

    const char *text = arena_printf(arena, NOTE_HEAD "%" PRIx64 "\n" NOTE_TEXT, trail->expected);
    TRY(fs_write_file(trail->place->fs, path, FS_CREATE | FS_TRUNCATE, bytes_from_string(text)));
    return fs_sync_directory(trail->place->fs, trail->place->directory);
}

struct error *series_trail_note_loss(struct series_trail *trail)
{
    if (!trail->is_missing || retention_has_given_up(trail->place)) return NULL;

    struct arena *arena = arena_new();
    const char *path = note_path(trail, arena);
    struct error *error = write_note(trail, path, arena);
    if (error == NULL) {
        set_warning(trail, path, true);
        trail->is_missing = false;
        trail->unfilled_gaps++;
    }
    arena_free(arena);
    return error;
}

/* ---- choosing ---- */

/* A folder without files is not enough: it may be about to be removed, or to be filled by a copy. */
static bool can_continue(const struct series_trail *trail, struct archive_series series, struct arena *arena)
{
    if (index_of(&trail->memory, series.id) == SERIES_TRAIL_MAX) return false;
    if (series.id == trail->up_to_date) return true;

    bool is_readable = call_succeeds(series_list_files(trail->place->fs, arena, &series));
    return !is_readable || series.change_count > 0;
}

const struct archive_series *series_trail_look(struct series_trail *trail, const struct archive_series *all,
                                               size_t count)
{
    struct arena *arena = arena_new();
    const struct archive_series *chosen = NULL;
    look_at_note(trail, all, count, arena);
    trail->is_missing = trail->expected != 0;

    for (const struct archive_series *series = all; series < all + count; series++) {
        if (series->cluster != trail->place->cluster || series->is_from_api != trail->place->is_from_api)
            continue;
        trail->is_missing = false;
        if (!can_continue(trail, *series, arena)) continue;
        if (chosen != NULL && chosen->id != trail->up_to_date) break;
        if (chosen != NULL) series_trail_forget(trail, chosen->id);
        chosen = series;
    }
    arena_free(arena);
    return chosen;
}
