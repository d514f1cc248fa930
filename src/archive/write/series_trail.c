#include "archive/write/series_trail.h"

#include "archive/retain/gone_series.h"
#include "base/error_combine.h"
#include "fs/files.h"

#include <inttypes.h>
#include <stdlib.h>

#define NOTE_HEAD "series "
#define NOTE_TEXT                                                                                            \
    "This directory has lost that series of etcd's backup archive. If its volume is not mounted, mount\n"    \
    "it. If the loss was intended, delete this file.\n"

enum { NOTE_SIZE_MAX = 4096 };

/* ---- updating the list of remembered series ---- */

/* Returns the index of `id` in memory->ids, or SERIES_TRAIL_MAX if it is not there. */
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
    if (id == trail->unfilled) trail->unfilled = 0;
}

static bool is_warning_on(const struct series_trail *trail)
{
    return metric_gauge_read(&trail->health->has_lost_series) != 0;
}

static uint64_t open_gaps(const struct series_trail *trail)
{
    return metric_read(&trail->health->gaps) - metric_read(&trail->health->filled_gaps);
}

void series_trail_enter(struct series_trail *trail, const struct archive_series *series)
{
    uint64_t *ids = trail->memory.ids;
    size_t index = index_of(&trail->memory, series->id);
    for (size_t i = index < SERIES_TRAIL_MAX ? index : SERIES_TRAIL_MAX - 1; i > 0; i--) ids[i] = ids[i - 1];
    ids[0] = series->id;
    trail->up_to_date = 0;
    if (!is_warning_on(trail)) trail->memory.expected = series->id;
}

void series_trail_note_up_to_date(struct series_trail *trail)
{
    trail->up_to_date = trail->memory.ids[0];
    if (trail->unfilled == 0 || trail->unfilled != trail->up_to_date || is_warning_on(trail) ||
        trail->owes_note)
        return;

    metric_add(&trail->health->filled_gaps, open_gaps(trail) - trail->other_gaps);
    trail->unfilled = 0;
    trail->tell(trail->context, ARCHIVE_GAP_FILLED, NULL);
}

/* ---- detecting and noting lost series ---- */

/* What one listing has found in the directory: the series, and the note file about a lost series. */
struct sight {
    const struct archive_series *all;
    size_t count;
    const char *note_path;
    bool has_note;
    uint64_t noted; /* the series that the note names; 0: there is no note, or it is damaged */
};

static const char *note_path(const struct series_trail *trail, struct arena *arena)
{
    return arena_printf(arena, "%s/" SERIES_LOST_NOTE, trail->place->directory);
}

static bool is_lost(const struct series_trail *trail, const struct sight *sight, uint64_t id)
{
    for (size_t i = 0; i < sight->count; i++)
        if (sight->all[i].id == id) return false;
    return id != 0 && !gone_series_has(trail->place, id);
}

/* Reads the note, and removes it if its series is back. */
static struct error *read_note(const struct series_trail *trail, struct sight *sight)
{
    struct buf content = {0};
    struct error *error = fs_read_file(trail->place->fs, sight->note_path, NOTE_SIZE_MAX, &content);
    bool is_named = error == NULL && bytes_starts_with(buf_bytes(&content), BYTES_LITERAL(NOTE_HEAD));
    uint64_t noted = is_named ? strtoull(buf_string(&content) + strlen(NOTE_HEAD), NULL, 16) : 0;
    buf_deinit(&content);
    if (noted != 0 && !is_lost(trail, sight, noted))
        return error_ignore(ERROR_NOT_FOUND, fs_remove(trail->place->fs, sight->note_path));

    sight->has_note = error == NULL;
    sight->noted = noted;
    return error_ignore(ERROR_NOT_FOUND, error);
}

static struct error *write_note(const struct series_trail *trail, const char *path, struct arena *arena)
{
    const char *text = arena_printf(arena, NOTE_HEAD "%" PRIx64 "\n" NOTE_TEXT, trail->memory.expected);
    TRY(fs_write_file(trail->place->fs, path, FS_CREATE | FS_TRUNCATE, bytes_from_string(text)));
    return fs_sync_directory(trail->place->fs, trail->place->directory);
}

/* Updates memory.expected. A writer begins a substitute for a lost series only after the note file has been
 * written. So if the substitute is there and the note is not, the operator has deleted the note to accept the
 * loss. */
static void update_expected(struct series_trail *trail, const struct sight *sight)
{
    struct series_memory *memory = &trail->memory;
    uint64_t written = memory->ids[0];
    bool has_written = written != 0 && !is_lost(trail, sight, written);
    if (is_lost(trail, sight, memory->expected)) {
        if (sight->has_note || !has_written) return;
        series_trail_forget(trail, memory->expected);
    }
    if (has_written) memory->expected = written;
    if (sight->noted != 0) memory->expected = sight->noted;
}

static void set_warning(struct series_trail *trail, const char *path, bool is_on)
{
    if (is_on == is_warning_on(trail)) return;
    metric_set(&trail->health->has_lost_series, is_on);
    trail->tell(trail->context, is_on ? ARCHIVE_SERIES_LOST : ARCHIVE_LOSS_ENDED, path);
}

static void look_for_loss(struct series_trail *trail, const struct sight *sight)
{
    update_expected(trail, sight);
    bool has_loss = is_lost(trail, sight, trail->memory.expected);
    if (has_loss && trail->unfilled != trail->memory.expected) {
        trail->unfilled = trail->memory.expected;
        trail->other_gaps = open_gaps(trail);
    }
    trail->owes_note = has_loss && !sight->has_note;
    set_warning(trail, sight->note_path, sight->has_note);
}

struct error *series_trail_note_loss(struct series_trail *trail)
{
    if (!trail->owes_note) return NULL;

    struct arena *arena = arena_new();
    const char *path = note_path(trail, arena);
    struct error *error = write_note(trail, path, arena);
    if (error == NULL) set_warning(trail, path, true);
    arena_free(arena);
    return error;
}

/* ---- choosing the series to continue ---- */

/* Whether the series is in the trail and can be continued. A folder without change files does not count: it
 * may be about to be removed, or to be filled by a copy. */
static bool can_continue(const struct series_trail *trail, struct archive_series series, struct arena *arena)
{
    if (index_of(&trail->memory, series.id) == SERIES_TRAIL_MAX) return false;
    if (series.id == trail->up_to_date) return true;

    bool is_readable = call_succeeds(series_list_files(trail->place->fs, arena, &series));
    return !is_readable || series.change_count > 0;
}

static const struct archive_series *choose(struct series_trail *trail, const struct sight *sight,
                                           struct arena *arena)
{
    const struct archive_series *chosen = NULL;
    for (const struct archive_series *series = sight->all; series < sight->all + sight->count; series++) {
        if (series->cluster != trail->place->cluster || series->is_from_api != trail->place->is_from_api ||
            !can_continue(trail, *series, arena))
            continue;
        if (chosen != NULL && chosen->id != trail->up_to_date) break;
        if (chosen != NULL) series_trail_forget(trail, chosen->id);
        chosen = series;
    }
    return chosen;
}

struct error *series_trail_choose(struct series_trail *trail, const struct archive_series *all, size_t count,
                                  const struct archive_series **chosen)
{
    struct arena *arena = arena_new();
    struct sight sight = {all, count, .note_path = note_path(trail, arena)};
    struct error *error = read_note(trail, &sight);
    if (error == NULL) look_for_loss(trail, &sight);
    *chosen = error == NULL ? choose(trail, &sight, arena) : NULL;
    arena_free(arena);
    return error;
}
