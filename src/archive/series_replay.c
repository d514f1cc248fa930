#include "archive/series_replay.h"

#include <inttypes.h>

struct reading {
    struct series_replay *replay;
    const char *flaw; /* of an entry, although the checksum of its block is right; NULL: none */
};

static void advance(struct series_replay *replay, struct changes_position position, int64_t time)
{
    if (changes_compare(position, replay->at.position) >= 0) {
        replay->at.position = position;
        if (time > replay->at.time) replay->at.time = time;
    }
    if (!changes_is_partial(position) && changes_compare(position, replay->whole) > 0)
        replay->whole = position;
}

static bool is_seen(const struct series_replay *replay, struct changes_position position)
{
    return changes_compare(position, changes_is_partial(position) ? replay->at.position : replay->whole) <= 0;
}

static bool take_entry(struct reading *reading, const struct changes_entry *entry)
{
    struct series_replay *replay = reading->replay;
    int64_t step = entry->position.revision - replay->at.position.revision;
    if (step > 1 || (step == 1 && entry->last_row_key.size == 0)) {
        reading->flaw = "a revision is missing";
        return false;
    }
    replay->is_stopped = replay->visit != NULL && !replay->visit(replay->context, entry);
    if (replay->is_stopped) return false;
    if (step == 1) replay->at.digest = changes_digest(entry->last_row_key, entry->last_row_value);
    replay->bytes += entry->operations.size;
    advance(replay, entry->position, entry->time);
    return true;
}

static bool take_block(void *context, struct bytes entries, const struct changes_mark *mark)
{
    struct reading *reading = context;
    struct series_replay *replay = reading->replay;
    struct changes_entry entry;
    if (changes_compare(mark->position, replay->whole) < 0) return true;
    while (changes_next_entry(&entries, &entry))
        if (!is_seen(replay, entry.position) && !take_entry(reading, &entry)) return false;
    if (entries.size > 0) reading->flaw = "an entry is malformed";
    if (mark->position.revision > replay->at.position.revision) reading->flaw = "a revision is missing";
    if (reading->flaw == NULL) advance(replay, mark->position, mark->time);
    return reading->flaw == NULL;
}

static struct error *read_file(struct series_replay *replay, const struct series_file *file)
{
    struct reading reading = {.replay = replay};
    struct changes_file at = {0};
    TRY(series_read_file(replay->fs, replay->series, file, &at, take_block, &reading));
    if (reading.flaw == NULL) return NULL;
    return error_new(ERROR_CORRUPT, "%s: %s before byte %" PRIu64, file->path, reading.flaw, at.offset);
}

struct error *series_replay_run(struct series_replay *replay, const struct series_file *base)
{
    const struct archive_series *series = replay->series;
    struct error *damage = NULL; /* it does not matter if a later file leads on */
    replay->at = (struct changes_mark){base->position, base->time, 0};
    replay->whole = base->position;
    replay->bytes = 0;
    replay->is_stopped = false;
    for (size_t i = 0; i < series->change_count && !replay->is_stopped; i++) {
        const struct series_file *file = &series->changes[i];
        struct changes_mark before = replay->at;
        if (changes_compare(file->position, before.position) > 0)
            return damage != NULL
                       ? damage
                       : error_new(ERROR_CORRUPT, "a file is missing or cut short before %s", file->path);
        if (series_is_superseded(series, i, replay->whole)) continue;
        struct error *error = read_file(replay, file);
        if (error != NULL || replay->is_stopped || series_compare_marks(&replay->at, &before) > 0) {
            error_free(damage);
            damage = error;
        }
    }
    return damage;
}
