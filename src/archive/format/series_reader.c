#include "archive/format/series_reader.h"

#include "archive/format/rows.h"

#include <assert.h>
#include <inttypes.h>

struct reading {
    struct series_reader *reader;
    const struct series_file *file;
    const char *flaw; /* what is wrong in a block whose checksum is right, or NULL */
};

static void advance(struct series_reader *reader, struct changes_position position, int64_t time)
{
    if (changes_compare(position, reader->at.position) >= 0) {
        reader->at.position = position;
        reader->at.time = time;
    }
    if (!changes_is_partial(position) && changes_compare(position, reader->whole) > 0)
        reader->whole = position;
    assert(changes_compare(reader->whole, reader->at.position) <= 0);
}

static bool is_seen(const struct series_reader *reader, struct changes_position position)
{
    return changes_compare(position, changes_is_partial(position) ? reader->at.position : reader->whole) <= 0;
}

static bool is_same_history(struct reading *reading, int64_t revision, uint32_t digest)
{
    const struct changes_mark *at = &reading->reader->at;
    if (revision != at->position.revision || !changes_digests_differ(digest, at->digest)) return true;
    reading->flaw = "it has a different history from the other files in its directory";
    reading->reader->foreign_file = reading->file->path;
    return false;
}

static bool handle_entry(struct reading *reading, const struct changes_entry *entry)
{
    struct series_reader *reader = reading->reader;
    int64_t step = entry->position.revision - reader->at.position.revision;
    uint32_t digest = step < 0 || entry->last_row_key.size == 0
                          ? 0
                          : changes_digest(entry->last_row_key, entry->last_row_value);
    if (!is_same_history(reading, entry->position.revision, digest)) return false;
    if (is_seen(reader, entry->position)) return true;
    if (step > 1 || (step == 1 && entry->last_row_key.size == 0)) {
        reading->flaw = "a revision is missing";
        return false;
    }
    reader->is_stopped = reader->visit != NULL && !reader->visit(reader->context, entry);
    if (reader->is_stopped) return false;
    if (step == 1) reader->at.digest = digest;
    reader->bytes += entry->operations.size;
    advance(reader, entry->position, entry->time);
    return true;
}

static void handle_mark(struct series_reader *reader, const struct changes_mark *mark)
{
    int order = changes_compare(mark->position, reader->at.position);
    if (order < 0 || mark->time == 0 || (order == 0 && mark->steady <= reader->at.steady)) return;
    if (reader->visit_mark != NULL) reader->visit_mark(reader->context, mark);
    advance(reader, mark->position, mark->time);
    reader->at.steady = mark->steady;
    reader->at.checksum = mark->checksum;
}

static bool visit_block(void *context, struct bytes entries, const struct changes_mark *mark)
{
    struct reading *reading = context;
    struct series_reader *reader = reading->reader;
    struct changes_entry entry;
    if (mark->position.revision < reader->whole.revision) return true;
    while (changes_next_entry(&entries, &entry))
        if (!handle_entry(reading, &entry)) return false;
    if (entries.size > 0) reading->flaw = "an entry is malformed";
    if (mark->position.revision > reader->at.position.revision) reading->flaw = "a revision is missing";
    if (reading->flaw != NULL || !is_same_history(reading, mark->position.revision, mark->digest))
        return false;
    handle_mark(reader, mark);
    return true;
}

static struct error *read_file(struct series_reader *reader, const struct series_file *file)
{
    struct reading reading = {.reader = reader, .file = file};
    struct changes_file at = {0};
    reader->file = file;
    struct error *error = series_read_file(reader->fs, reader->series, file, &at, visit_block, &reading);
    if (reading.flaw == NULL && !reader->is_stopped) return error;
    error_free(error);
    if (reader->is_stopped) return NULL;
    return error_new(ERROR_CORRUPT, "%s: %s, before byte %" PRIu64, file->path, reading.flaw, at.offset);
}

static void begin(struct series_reader *reader, const struct series_file *base)
{
    struct changes_mark own = {0};
    /* Ignore errors here: the restore reports a damaged base. */
    if (base->path != NULL) error_free(rows_read_file_mark(reader->fs, base->path, &own));
    reader->at = (struct changes_mark){base->position, base->time, own.digest, .steady = base->steady};
    reader->whole = base->position;
    reader->bytes = 0;
    reader->is_stopped = false;
    reader->foreign_file = NULL;
}

struct error *series_reader_run(struct series_reader *reader, const struct series_file *base)
{
    assert(base->kind == SERIES_BASE);
    const struct archive_series *series = reader->series;
    struct error *damage = NULL; /* the last read error; dropped if another file covers the same changes */
    begin(reader, base);

    for (size_t i = 0; i < series->change_count && !reader->is_stopped; i++) {
        const struct series_file *file = &series->changes[i];
        struct changes_mark before = reader->at;
        if (changes_compare(file->position, before.position) > 0)
            return damage != NULL
                       ? damage
                       : error_new(ERROR_CORRUPT, "a file is missing or truncated before %s", file->path);
        if (series_compare(file->end, file->end_steady, reader->whole, before.steady) <= 0) continue;
        struct error *error = read_file(reader, file);
        assert(changes_compare(reader->at.position, before.position) >= 0);
        bool has_moved = reader->is_stopped || series_compare_marks(&reader->at, &before) > 0;
        if (!has_moved && (error == NULL || series_is_leftover(series, i))) {
            error_free(error);
            continue;
        }
        error_free(damage);
        damage = error;
    }
    return damage;
}

size_t series_reader_next_base(const struct series_reader *reader, size_t first)
{
    assert(first < reader->series->base_count);
    const struct archive_series *series = reader->series;
    do first++;
    while (first < series->base_count &&
           changes_compare(series->bases[first].position, reader->at.position) <= 0);
    return first;
}
