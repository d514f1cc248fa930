/* Finds, selects and reads segments. Also copies and purges them. */
#include "wal/wal_files.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/wire.h"
#include "raft/codec.h"
#include "wal/names.h"
#include "wal/wal_scrub.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* --- names --- */

char *wal_segment_path(const char *directory, uint64_t sequence, uint64_t index)
{
    return mem_printf("%s/%016" PRIx64 "-%016" PRIx64 ".wal", directory, sequence, index);
}

void wal_segments_add(struct wal_segments *segments, struct wal_segment segment)
{
    ARRAY_ADD(segments->items, segments->count, segment);
}

struct error *wal_segments_drop_front(struct wal_segments *segments, size_t count)
{
    assert(count <= segments->count);
    struct error *error = NULL;
    for (size_t i = 0; i < count; i++) {
        struct wal_segment *segment = &segments->items[i];
        if (segment->file != NULL) {
            error = error_first(error, fs_file_close(segment->file));
        }
        free(segment->path);
    }
    segments->count -= count;
    if (segments->count > 0)
        memmove(segments->items, segments->items + count, segments->count * sizeof(*segments->items));
    return error;
}

void wal_segments_deinit(struct wal_segments *segments)
{
    error_free(wal_segments_drop_front(segments, segments->count));
    free(segments->items);
    *segments = (struct wal_segments){0};
}

struct error *wal_segments_list(struct fs *fs, const struct logger *logger, const char *directory,
                                struct wal_segments *segments)
{
    char **names = NULL;
    size_t count = 0;
    TRY(fs_list(fs, directory, &names, &count));
    for (size_t i = 0; i < count; i++) {
        struct wal_segment segment = {0};
        if (names_parse_pair(names[i], ".wal", &segment.sequence, &segment.index)) {
            segment.path = mem_printf("%s/%s", directory, names[i]);
            wal_segments_add(segments, segment);
        } else if (!string_ends_with(names[i], ".tmp")) {
            log_warn(logger, "ignored file in WAL directory", LOG_STRING("path", names[i]));
        }
    }
    fs_names_free(names, count);
    return NULL;
}

/* Checks that the sequence numbers from segment `first` on have no gaps. */
static struct error *check_sequence(const struct wal_segments *segments, size_t first, const char *directory)
{
    for (size_t i = first + 1; i < segments->count; i++)
        if (segments->items[i].sequence != segments->items[i - 1].sequence + 1)
            return error_new(
                ERROR_CORRUPT,
                "wal: file sequence numbers (starting from %zu) do not increase continuously in %s", first,
                directory);
    return NULL;
}

struct error *wal_segments_select(struct wal_segments *segments, const char *directory, uint64_t index)
{
    if (segments->count == 0) return error_new(ERROR_NOT_FOUND, "wal: file not found in %s", directory);
    size_t first = segments->count;
    while (first > 0 && segments->items[first - 1].index > index) first--;
    if (first == 0)
        return error_new(ERROR_NOT_FOUND,
                         "wal: file not found which matches the snapshot index '%" PRIu64 "' in %s", index,
                         directory);
    first--;
    TRY(check_sequence(segments, first, directory));
    return wal_segments_drop_front(segments, first);
}

struct error *wal_segments_open(struct fs *fs, struct wal_segments *segments, bool lock)
{
    for (size_t i = 0; i < segments->count; i++) {
        struct wal_segment *segment = &segments->items[i];
        TRY(fs_open(fs, segment->path, lock ? FS_WRITE : FS_READ, &segment->file));
        struct error *error = lock ? fs_file_lock(segment->file, FS_LOCK_SEGMENT) : NULL;
        if (error_is(error, ERROR_LOCKED)) return error_wrap(error, "fileutil: file already locked");
        if (error != NULL) return error;
    }
    return NULL;
}

struct error *wal_exists(struct fs *fs, const char *directory, bool *exists)
{
    *exists = false;
    struct wal_segments segments = {0};
    struct error *error = wal_segments_list(fs, &log_discard, directory, &segments);
    *exists = segments.count > 0;
    wal_segments_deinit(&segments);
    if (!error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return NULL;
}

/* --- walpb.Snapshot --- */

void wal_encode_snapshot(struct buf *out, uint64_t index, uint64_t term,
                         const struct raft_conf_state *conf_state)
{
    wire_uint_field(out, 1, index);
    wire_uint_field(out, 2, term);
    if (conf_state == NULL) return;
    size_t mark = wire_message_begin(out, 3);
    raft_encode_conf_state(out, conf_state);
    wire_message_end(out, mark);
}

static void snapshot_deinit(struct wal_snapshot *snapshot)
{
    raft_conf_state_deinit(&snapshot->conf_state);
    *snapshot = (struct wal_snapshot){0};
}

static struct error *decode_snapshot(struct wal_snapshot *snapshot, struct bytes input)
{
    struct wire_reader reader = wire_reader_of(input);
    struct wire_field field;
    while (wire_next(&reader, &field)) {
        if (field.number > 3) continue;
        if (field.number == 0 || (field.type != (field.number == 3 ? WIRE_LENGTH : WIRE_VARINT))) {
            reader.failed = true;
            break;
        }
        if (field.number == 1) snapshot->index = field.value;
        if (field.number == 2) snapshot->term = field.value;
        if (field.number == 3) {
            TRY(raft_decode_conf_state(&snapshot->conf_state, field.bytes));
            snapshot->has_conf_state = true;
        }
    }
    return reader.failed ? error_new(ERROR_INVALID, "malformed walpb.Snapshot") : NULL;
}

void wal_snapshots_deinit(struct wal_snapshots *snapshots)
{
    for (size_t i = 0; i < snapshots->count; i++) snapshot_deinit(&snapshots->items[i]);
    free(snapshots->items);
    *snapshots = (struct wal_snapshots){0};
}

/* --- reading --- */

void wal_content_deinit(struct wal_content *content)
{
    buf_deinit(&content->metadata);
    raft_entries_deinit(&content->entries);
    *content = (struct wal_content){0};
}

/* Called for each record. */
typedef struct error *visit_record(void *context, const struct wal_record *record);

/* Each file begins with the current checksum and the metadata. These records appear nowhere else. */
static struct error *check_place(const struct wal_decoder *decoder, const struct wal_record *record)
{
    static const int64_t head[] = {WAL_CRC, WAL_METADATA};
    enum { HEAD = sizeof(head) / sizeof(head[0]) };
    bool fits = decoder->place <= HEAD ? record->type == head[decoder->place - 1]
                                       : record->type != WAL_CRC && record->type != WAL_METADATA;
    if (fits) return NULL;
    return error_new(ERROR_CORRUPT, "record %zu of a file cannot be of type %" PRId64 ": the file is damaged",
                     decoder->place, record->type);
}

static struct error *walk(struct wal_decoder *decoder, visit_record *visit, void *context)
{
    for (;;) {
        struct wal_record record;
        bool end = false;
        TRY(wal_decoder_next(decoder, &record, &end));
        if (end) return NULL;
        struct error *error = visit(context, &record);
        if (error == NULL) error = check_place(decoder, &record);
        if (error == NULL) continue;
        /* The record's checksum was correct, so whatever is wrong with its content is not a torn write. */
        error->kind = ERROR_CORRUPT;
        return error_wrap(error, "wal: in file '%s' before position: %" PRIu64,
                          decoder->sources[decoder->current].path, decoder->offset);
    }
}

static struct wal_source *sources_of(const struct wal_segments *segments, struct error **error)
{
    struct wal_source *sources = mem_zalloc(segments->count, sizeof(*sources));
    *error = NULL;
    for (size_t i = 0; i < segments->count && *error == NULL; i++) {
        sources[i] = (struct wal_source){.file = segments->items[i].file, .path = segments->items[i].path};
        *error = fs_file_size(sources[i].file, &sources[i].size);
    }
    return sources;
}

/* ---- checking that a record has the right type ----
 *
 * An entry and a hard state both begin with three numbers: type, term, index, and term, vote, commit. The
 * record's type is not covered by the checksum, so a single flipped bit could turn one into the other. Then a
 * vote would be forgotten or acknowledged entries overwritten. But they can be distinguished: an entry has
 * type 0 or has data, which a hard state never has, and the term of a hard state is never 0.
 */

static bool has_content(struct bytes data)
{
    struct wire_reader reader = wire_reader_of(data);
    struct wire_field field;
    while (wire_next(&reader, &field))
        if (field.number > 3) return true;
    return false;
}

static struct error *read_state(struct raft_hard_state *state, struct bytes data)
{
    TRY(raft_decode_hard_state(state, data));
    if (state->term > 0 && !has_content(data)) return NULL;
    return error_new(ERROR_CORRUPT, "a record that should be a hard state is malformed: the file is damaged");
}

static struct error *read_entry_of(struct raft_entry *entry, struct bytes data)
{
    TRY(raft_decode_entry(entry, data));
    if (entry->type == RAFT_ENTRY_NORMAL || entry->data != NULL) return NULL;
    return error_new(ERROR_CORRUPT, "a record that should be an entry is malformed: the file is damaged");
}

/* ---- reading everything ---- */

struct reading {
    uint64_t index; /* position of the snapshot */
    uint64_t term;
    bool matched;
    bool has_entry; /* the log contains the entry at the snapshot's position */
    bool has_metadata;
    uint64_t last_index;
    /* A snapshot received from another member, which does not follow from the entries so far. It counts once
     * it is committed, unless the log goes on without it. */
    uint64_t received_index, received_term;
    size_t thinned;   /* this many entries have been looked at by thin_out */
    uint64_t payload; /* bytes of data in the others */
    struct wal_content *content;
};

static bool holds(const struct reading *reading, uint64_t index, uint64_t term)
{
    const struct raft_entries *entries = &reading->content->entries;
    uint64_t offset = index - reading->index - 1;
    return offset < entries->count && entries->items[offset].term == term;
}

static void drop_entries_from(struct reading *reading, size_t offset)
{
    struct raft_entries *entries = &reading->content->entries;
    for (size_t i = offset > reading->thinned ? offset : reading->thinned; i < entries->count; i++)
        reading->payload -= blob_bytes(entries->items[i].data).size;
    if (reading->thinned > offset) reading->thinned = offset;
    raft_entries_truncate(entries, offset);
}

static void thin_out(struct reading *reading)
{
    const struct wal_thinning *thinning = &reading->content->thinning;
    while (reading->payload > thinning->bytes && reading->index + reading->thinned < thinning->up_to) {
        struct raft_entry *entry = &reading->content->entries.items[reading->thinned++];
        reading->payload -= blob_bytes(entry->data).size;
        if (thinning->is_needed(entry)) continue;
        blob_unref(entry->data);
        entry->data = NULL;
    }
}

static struct error *read_entry(struct reading *reading, struct bytes data)
{
    struct raft_entry entry = {0};
    TRY(read_entry_of(&entry, data));
    struct raft_entries *entries = &reading->content->entries;
    if (entry.index <= reading->received_index) reading->received_index = 0;
    if (entry.index > reading->index) {
        uint64_t offset = entry.index - reading->index - 1;
        if (offset > entries->count) {
            blob_unref(entry.data);
            return error_new(ERROR_CORRUPT,
                             "wal: slice bounds out of range, snapshot[Index: %" PRIu64 ", Term: %" PRIu64
                             "], current entry[Index: %" PRIu64 ", Term: %" PRIu64 "], len(ents): %zu",
                             reading->index, reading->term, entry.index, entry.term, entries->count);
        }
        /* An entry with an old index replaces all entries from there on (Raft paper, 5.3). */
        drop_entries_from(reading, (size_t)offset);
        raft_entries_append_owned(entries, entry);
        reading->payload += blob_bytes(entry.data).size;
        thin_out(reading);
        reading->last_index = entry.index;
    } else {
        if (entry.index == reading->index) reading->has_entry = entry.term == reading->term;
        blob_unref(entry.data);
    }
    return NULL;
}

static struct error *read_metadata(struct reading *reading, struct bytes data)
{
    struct buf *metadata = &reading->content->metadata;
    if (reading->has_metadata && !bytes_equal(buf_bytes(metadata), data))
        return error_new(ERROR_CORRUPT, "wal: conflicting metadata found");
    buf_clear(metadata);
    buf_append_bytes(metadata, data);
    reading->has_metadata = true;
    return NULL;
}

static struct error *read_snapshot(struct reading *reading, struct bytes data)
{
    struct wal_snapshot snapshot = {0};
    struct error *error = decode_snapshot(&snapshot, data);
    if (error == NULL && snapshot.index == reading->index) {
        if (snapshot.term != reading->term)
            error = error_new(ERROR_CORRUPT,
                              "wal: snapshot mismatch: term %" PRIu64 " at index %" PRIu64 ", not %" PRIu64,
                              snapshot.term, snapshot.index, reading->term);
        /* If the snapshot was received from another member, the entries so far belong to a different history,
         * even those after its index. */
        if (!reading->has_entry) drop_entries_from(reading, 0);
        reading->matched = true;
    }
    if (error == NULL && snapshot.index > reading->index && !holds(reading, snapshot.index, snapshot.term)) {
        reading->received_index = snapshot.index;
        reading->received_term = snapshot.term;
    }
    if (error == NULL && snapshot.index > reading->last_index) reading->last_index = snapshot.index;
    snapshot_deinit(&snapshot);
    return error;
}

/* The reading may start at a snapshot before a received one, if the received one's file is unreadable. Then
 * the entries before the received snapshot do not connect to those after it. */
static struct error *visit_state(struct reading *reading, struct bytes data)
{
    struct raft_hard_state *state = &reading->content->hard_state;
    TRY(read_state(state, data));
    if (reading->received_index == 0 || state->commit < reading->received_index) return NULL;
    return error_new(ERROR_CORRUPT,
                     "wal: the entries do not lead to the received snapshot at index %" PRIu64
                     ", term %" PRIu64 ", that later records continue",
                     reading->received_index, reading->received_term);
}

static struct error *unexpected_type(const struct wal_record *record)
{
    return error_new(ERROR_CORRUPT, "unexpected block type %" PRId64, record->type);
}

static struct error *visit_all(void *context, const struct wal_record *record)
{
    struct reading *reading = context;
    switch (record->type) {
    case WAL_METADATA:
        return read_metadata(reading, record->data);
    case WAL_ENTRY:
        return read_entry(reading, record->data);
    case WAL_STATE:
        return visit_state(reading, record->data);
    case WAL_CRC:
        return NULL;
    case WAL_SNAPSHOT:
        return read_snapshot(reading, record->data);
    default:
        return unexpected_type(record);
    }
}

struct error *wal_read_segments(const struct wal_segments *segments, uint64_t index, uint64_t term,
                                struct wal_content *content, struct wal_tail *tail)
{
    assert(segments->count > 0);
    assert(content->entries.count == 0 && content->metadata.size == 0);
    struct error *error = NULL;
    struct wal_source *sources = sources_of(segments, &error);
    struct wal_decoder decoder = {.sources = sources, .count = segments->count};
    for (size_t i = 0; i < segments->count; i++) sources[i].digest = &segments->items[i].digest;
    struct reading reading = {.index = index, .term = term, .last_index = index, .content = content};
    if (error == NULL) error = walk(&decoder, visit_all, &reading);
    if (error_is(error, ERROR_TORN)) {
        error_free(error);
        error = NULL;
        content->torn = true;
    }
    if (error == NULL && !reading.matched)
        error = error_new(ERROR_CORRUPT, "wal: snapshot not found: no record of index %" PRIu64 " from %s on",
                          index, segments->items[0].path);
    content->thinned = reading.thinned == 0 ? 0 : index + reading.thinned;
    *tail =
        (struct wal_tail){.offset = decoder.offset, .chain = decoder.chain, .last_index = reading.last_index};
    wal_decoder_deinit(&decoder);
    free(sources);
    if (error != NULL) wal_content_deinit(content);
    return error;
}

struct error *wal_read(const struct wal_options *options, const char *directory, uint64_t index,
                       uint64_t term, struct wal_content *content)
{
    struct wal_segments segments = {0};
    struct wal_tail tail;
    struct error *error = wal_segments_list(options->fs, options->logger, directory, &segments);
    if (error == NULL) error = wal_segments_select(&segments, directory, index);
    if (error == NULL) error = wal_segments_open(options->fs, &segments, false);
    if (error == NULL) error = wal_read_segments(&segments, index, term, content, &tail);
    wal_segments_deinit(&segments);
    return error;
}

struct snapshot_scan {
    struct wal_snapshots *snapshots;
    struct raft_hard_state state;
};

static struct error *visit_snapshots(void *context, const struct wal_record *record)
{
    struct snapshot_scan *scan = context;
    if (record->type == WAL_STATE) return read_state(&scan->state, record->data);
    if (record->type < WAL_METADATA || record->type > WAL_SNAPSHOT) return unexpected_type(record);
    if (record->type != WAL_SNAPSHOT) return NULL;
    struct wal_snapshot snapshot = {0};
    struct error *error = decode_snapshot(&snapshot, record->data);
    if (error != NULL) {
        snapshot_deinit(&snapshot);
        return error;
    }
    struct wal_snapshots *snapshots = scan->snapshots;
    ARRAY_ADD(snapshots->items, snapshots->count, snapshot);
    return NULL;
}

static void keep_committed(struct wal_snapshots *snapshots, uint64_t commit)
{
    size_t kept = 0;
    for (size_t i = 0; i < snapshots->count; i++) {
        if (snapshots->items[i].index <= commit)
            snapshots->items[kept++] = snapshots->items[i];
        else
            snapshot_deinit(&snapshots->items[i]);
    }
    snapshots->count = kept;
}

/* Skips segments that only contain older data: the next one starts at or below `index`. The position of a
 * snapshot is always written after the entries that it covers. */
static struct error *skip_older(struct wal_segments *segments, uint64_t index)
{
    size_t older = 0;
    while (older + 1 < segments->count && segments->items[older + 1].index <= index) older++;
    return wal_segments_drop_front(segments, older);
}

struct error *wal_valid_snapshots(const struct wal_options *options, const char *directory, uint64_t since,
                                  struct wal_snapshots *snapshots)
{
    assert(snapshots->count == 0);
    struct wal_segments segments = {0};
    struct error *error = wal_segments_list(options->fs, options->logger, directory, &segments);
    if (error == NULL) error = check_sequence(&segments, 0, directory);
    if (error == NULL && segments.count == 0)
        error = error_new(ERROR_NOT_FOUND, "wal: file not found in %s", directory);
    if (error == NULL) error = skip_older(&segments, since);
    if (error == NULL) error = wal_segments_open(options->fs, &segments, false);
    struct snapshot_scan scan = {.snapshots = snapshots};
    if (error == NULL) {
        struct wal_source *sources = sources_of(&segments, &error);
        struct wal_decoder decoder = {.sources = sources, .count = segments.count};
        if (error == NULL) error = walk(&decoder, visit_snapshots, &scan);
        wal_decoder_deinit(&decoder);
        free(sources);
    }
    wal_segments_deinit(&segments);
    if (error_is(error, ERROR_TORN)) {
        error_free(error);
        error = NULL;
    }
    if (error == NULL)
        keep_committed(snapshots, scan.state.commit);
    else
        wal_snapshots_deinit(snapshots);
    return error;
}

/* --- keeping what is cut off --- */

enum { CHUNK = 128 << 10 };

/* Sets *end behind the last chunk from `offset` on that is not all zero; 0: there is none. */
static struct error *find_used_end(struct fs_file *file, uint64_t offset, uint8_t *chunk, uint64_t *end)
{
    *end = 0;
    for (size_t got = CHUNK; got == CHUNK; offset += got) {
        TRY(fs_file_pread(file, chunk, CHUNK, offset, &got));
        if (got > 0 && (chunk[0] != 0 || memcmp(chunk, chunk + 1, got - 1) != 0)) *end = offset + got;
    }
    return NULL;
}

/* The zeros from `end` to `size` take no space in the copy. */
static struct error *copy_content(struct fs_file *from, struct fs_file *to, uint8_t *chunk, uint64_t end,
                                  uint64_t size)
{
    size_t got = CHUNK;
    for (uint64_t offset = 0; offset < end && got > 0; offset += got) {
        TRY(fs_file_pread(from, chunk, CHUNK, offset, &got));
        TRY(fs_file_pwrite(to, chunk, got, offset));
    }
    TRY(fs_file_truncate(to, size));
    return fs_file_sync(to);
}

static struct error *copy_segment(const struct wal_options *options, const struct wal_segment *segment,
                                  uint8_t *chunk, uint64_t end, uint64_t size)
{
    char *broken = mem_printf("%s.broken", segment->path), *directory = fs_parent(segment->path);
    struct fs_file *copy = NULL;
    log_warn(options->logger, "repairing the WAL: cutting off an incomplete write at its end",
             LOG_STRING("path", segment->path), LOG_STRING("copy", broken));
    struct error *error = fs_open(options->fs, broken, FS_WRITE | FS_CREATE | FS_TRUNCATE, &copy);
    if (error == NULL) {
        error = copy_content(segment->file, copy, chunk, end, size);
        error_free(fs_file_close(copy)); /* it is synced or of no use */
        if (error != NULL) error_free(fs_remove(options->fs, broken));
    }
    if (error == NULL) error = fs_sync_directory(options->fs, directory);
    free(broken);
    free(directory);
    return error == NULL ? NULL : error_wrap(error, "wal: copy a segment before its torn end is removed");
}

struct error *wal_segment_keep_rest(const struct wal_options *options, const struct wal_segment *segment,
                                    uint64_t offset, uint64_t size)
{
    uint8_t *chunk = mem_alloc(CHUNK);
    uint64_t end = 0;
    struct error *error = find_used_end(segment->file, offset, chunk, &end);
    if (error == NULL && end > 0) error = copy_segment(options, segment, chunk, end, size);
    free(chunk);
    return error;
}

/* --- purge --- */

/* Sets *busy if the segment is locked. */
static struct error *remove_unlocked(const struct wal_options *options, struct wal_segment *segment,
                                     bool *busy)
{
    TRY(fs_open(options->fs, segment->path, FS_WRITE, &segment->file));
    struct error *error = fs_file_lock(segment->file, FS_LOCK_SEGMENT);
    *busy = error_is(error, ERROR_LOCKED);
    if (*busy) {
        error_free(error);
        return NULL;
    }
    if (error != NULL) return error;
    error = fs_remove_large(options->fs, segment->path, segment->file);
    segment->file = NULL;
    if (error == NULL) log_info(options->logger, "purged", LOG_STRING("path", segment->path));
    return error;
}

struct error *wal_purge(const struct wal_options *options, const char *directory, size_t keep,
                        size_t *removed)
{
    *removed = 0;
    if (keep == 0) return NULL;
    struct wal_segments segments = {0};
    struct error *error = wal_segments_list(options->fs, &log_discard, directory, &segments);
    bool busy = false;
    for (size_t i = 0; error == NULL && !busy && segments.count - i > keep; i++) {
        error = remove_unlocked(options, &segments.items[i], &busy);
        if (error == NULL && !busy) (*removed)++;
        error = error_ignore(ERROR_NOT_FOUND, error); /* wal_segments_retire was faster */
    }
    wal_segments_deinit(&segments);
    return error;
}

/* The oldest goes first, so that a crash leaves no gap. wal_purge may be removing them too. */
struct error *wal_segments_retire(struct fs *fs, const char *directory, uint64_t end, uint64_t damaged)
{
    struct wal_segments segments = {0};
    char *kept = mem_printf("%s/" WAL_DAMAGED_SEGMENT, directory);
    struct error *error = wal_segments_list(fs, &log_discard, directory, &segments);
    for (size_t i = 0; error == NULL && i < segments.count && segments.items[i].sequence < end; i++) {
        const char *path = segments.items[i].path;
        error = segments.items[i].sequence == damaged ? fs_rename(fs, path, kept) : fs_remove(fs, path);
        error = error_ignore(ERROR_NOT_FOUND, error);
        if (error == NULL) error = fs_sync_directory(fs, directory);
    }
    wal_segments_deinit(&segments);
    free(kept);
    return error;
}
