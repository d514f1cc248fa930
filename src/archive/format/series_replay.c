#include "archive/format/series_replay.h"

#include "archive/format/rows.h"

#include <assert.h>
#include <inttypes.h>

struct reading {
    struct series_replay *replay;
    const struct series_file *file;
    const char *flaw; /* what is wrong in a block whose checksum is right, or NULL */
};

static void advance(struct series_replay *replay, struct changes_position position, int64_t time)
{
    if (changes_compare(position, replay->at.position) >= 0) {
        replay->at.position = position;
        replay->at.time = time;
    }
    if (!changes_is_partial(position) && changes_compare(position, replay->whole) > 0)
        replay->whole = position;
    assert(changes_compare(replay->whole, replay->at.position) <= 0);
}

static bool is_seen(const struct series_replay *replay, struct changes_position position)
{
    return changes_compare(position, changes_is_partial(position) ? replay->at.position : replay->whole) <= 0;
}

static bool is_same_history(struct reading *reading, int64_t revision, uint32_t digest)
{
    const struct changes_mark *at = &reading->replay->at;
    if (revision != at->position.revision || !changes_digests_differ(digest, at->digest)) return true;
    reading->flaw = "it has a different history from the other files in its directory";
    reading->replay->foreign_file = reading->file->path;
    return false;
}

static bool take_entry(struct reading *reading, const struct changes_entry *entry)
{
    struct series_replay *replay = reading->replay;
    int64_t step = entry->position.revision - replay->at.position.revision;
    uint32_t digest = step < 0 || entry->last_row_key.size == 0
                          ? 0
                          : changes_digest(entry->last_row_key, entry->last_row_value);
    if (!is_same_history(reading, entry->position.revision, digest)) return false;
    if (is_seen(replay, entry->position)) return true;
    if (step > 1 || (step == 1 && entry->last_row_key.size == 0)) {
        reading->flaw = "a revision is missing";
        return false;
    }
    replay->is_stopped = replay->visit != NULL && !replay->visit(replay->context, entry);
    if (replay->is_stopped) return false;
    if (step == 1) replay->at.digest = digest;
    replay->bytes += entry->operations.size;
    advance(replay, entry->position, entry->time);
    return true;
}

static void take_mark(struct series_replay *replay, const struct changes_mark *mark)
{
    int order = changes_compare(mark->position, replay->at.position);
    if (order < 0 || mark->time == 0 || (order == 0 && mark->steady <= replay->at.steady)) return;
    if (replay->visit_mark != NULL) replay->visit_mark(replay->context, mark);
    advance(replay, mark->position, mark->time);
    replay->at.steady = mark->steady;
    replay->at.checksum = mark->checksum;
}

static bool take_block(void *context, struct bytes entries, const struct changes_mark *mark)
{
    struct reading *reading = context;
    struct series_replay *replay = reading->replay;
    struct changes_entry entry;
    if (mark->position.revision < replay->whole.revision) return true;
    while (changes_next_entry(&entries, &entry))
        if (!take_entry(reading, &entry)) return false;
    if (entries.size > 0) reading->flaw = "an entry is malformed";
    if (mark->position.revision > replay->at.position.revision) reading->flaw = "a revision is missing";
    if (reading->flaw != NULL || !is_same_history(reading, mark->position.revision, mark->digest))
        return false;
    take_mark(replay, mark);
    return true;
}

static struct error *read_file(struct series_replay *replay, const struct series_file *file)
{
    struct reading reading = {.replay = replay, .file = file};
    struct changes_file at = {0};
    replay->file = file;
    struct error *error = series_read_file(replay->fs, replay->series, file, &at, take_block, &reading);
    if (reading.flaw == NULL && !replay->is_stopped) return error;
    error_free(error);
    if (replay->is_stopped) return NULL;
    return error_new(ERROR_CORRUPT, "%s: %s, before byte %" PRIu64, file->path, reading.flaw, at.offset);
}

static void begin(struct series_replay *replay, const struct series_file *base)
{
    struct changes_mark own = {0};
    /* Ignore errors here: the restore reports a damaged base. */
    if (base->path != NULL) error_free(rows_read_file_mark(replay->fs, base->path, &own));
    replay->at = (struct changes_mark){base->position, base->time, own.digest, .steady = base->steady};
    replay->whole = base->position;
    replay->bytes = 0;
    replay->is_stopped = false;
    replay->foreign_file = NULL;
}

struct error *series_replay_run(struct series_replay *replay, const struct series_file *base)
{
    assert(base->kind == SERIES_BASE);
    const struct archive_series *series = replay->series;
    struct error *damage = NULL; /* dropped if another file covers the same changes */
    begin(replay, base);

    for (size_t i = 0; i < series->change_count && !replay->is_stopped; i++) {
        const struct series_file *file = &series->changes[i];
        struct changes_mark before = replay->at;
        if (changes_compare(file->position, before.position) > 0)
            return damage != NULL
                       ? damage
                       : error_new(ERROR_CORRUPT, "a file is missing or truncated before %s", file->path);
        if (series_compare(file->end, file->end_steady, replay->whole, before.steady) <= 0) continue;
        struct error *error = read_file(replay, file);
        assert(changes_compare(replay->at.position, before.position) >= 0);
        bool has_moved = replay->is_stopped || series_compare_marks(&replay->at, &before) > 0;
        if (!has_moved && (error == NULL || series_is_leftover(series, i))) {
            error_free(error);
            continue;
        }
        error_free(damage);
        damage = error;
    }
    return damage;
}

size_t series_replay_next_base(const struct series_replay *replay, size_t first)
{
    assert(first < replay->series->base_count);
    const struct archive_series *series = replay->series;
    do first++;
    while (first < series->base_count &&
           changes_compare(series->bases[first].position, replay->at.position) <= 0);
    return first;
}
