/* Creates the log and appends to it. wal_files.c reads it. */
#include "wal/wal.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "base/memory.h"
#include "raft/codec.h"
#include "wal/wal_files.h"
#include "wal/wal_inventory.h"
#include "wal/wal_record.h"
#include "wal/wal_scrub.h"
#include "wal/wal_spare.h"
#include "wal/wal_writer.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    IDLE_FRACTION = 512, /* the next segment is prepared only after 1/512 of a segment was written */
    FILLED_FRACTION = 4, /* a quarter of a zero-filled segment is used before the next one is zero-filled */
    RECORD_EXTRA = 64,   /* bytes; enough for the frame around any data, or for the record of a hard state */
    /* bytes per sync from which zero-filling does not pay: the file system's journal commit then costs little
     * in comparison */
    LARGE_SYNC_BYTES = 256 << 10,
};

/* Warn if a sync takes longer. */
static const uint64_t SLOW_SYNC_NANOSECONDS = SECOND;

struct wal {
    struct wal_options options;
    char *directory;              /* the log's folder; before wal_publish, the folder that it will move to */
    char *build;                  /* temporary folder of a new log; NULL after wal_publish */
    bool keeps_directory;         /* `directory` already exists and is kept: `build` is inside it */
    struct wal_segments segments; /* the open segments; the last one is written to */
    struct wal_writer writer;     /* appends to the last segment */
    bool needs_resume;            /* the log was opened, and wal_resume has not been called yet */
    bool unsynced;                /* something was written after the last sync */
    uint64_t unsynced_time;       /* nanoseconds spent in writes since the last sync */
    uint32_t chain;
    struct buf metadata;
    struct raft_hard_state state; /* last saved state */
    uint64_t last_index;          /* index of the last entry, or of a later snapshot */
    uint64_t written;             /* bytes written since the log was opened */
    uint64_t synced;              /* `written` at the last sync */
    uint64_t average_sync_bytes;  /* moving average of the bytes in a sync */
    struct wal_spare *next;       /* the next segment; NULL: not prepared */
    unsigned next_count;          /* number of segments prepared so far; selects "0.tmp" or "1.tmp" */
    bool is_next_begun; /* a spare from wal_begin_next has not yet come back through wal_take_next */
    /* preparing the next segment failed; wal_begin_next does not retry until the log moves to a new
     * segment */
    bool next_has_failed;
    bool is_filled;        /* the current segment was filled with zeros before use */
    bool is_copy_on_write; /* the current segment is on a copy-on-write file system */
    uint64_t allocated;    /* the current segment's file size when writing to it began */
    enum write_mode { MODE_NOT_LOGGED, MODE_UNKNOWN, MODE_CACHED, MODE_DIRECT } logged_mode;
    char *failure; /* text of the first failure; nothing is written after it */
    enum error_kind failure_kind;
    struct wal_inventory inventory;
    struct wal_position snapshot; /* the newest snapshot that was saved, or from which the log was opened */
    /* during a renewal (wal_scrub.h), the sequence number of the fresh segment that the renewal started */
    uint64_t renewed_from;
};

static struct wal_segment *tail_of(const struct wal *wal)
{
    assert(wal->segments.count > 0);
    return &wal->segments.items[wal->segments.count - 1];
}

static const char *folder_of(const struct wal *wal)
{
    return wal->build != NULL ? wal->build : wal->directory;
}

uint64_t wal_offset(const struct wal *wal)
{
    return wal->writer.offset + wal_writer_pending(&wal->writer);
}

uint64_t wal_sequence(const struct wal *wal)
{
    return tail_of(wal)->sequence;
}

struct wal_inventory *wal_inventory_of(struct wal *wal)
{
    return &wal->inventory;
}

/* --- failures --- */

static struct error *check_usable(const struct wal *wal)
{
    assert(!wal->needs_resume);
    if (wal->failure == NULL) return NULL;
    return error_new(wal->failure_kind, "wal: closed for writing after an earlier failure: %s", wal->failure);
}

/* Remembers the first failure. Returns `error`. */
static struct error *note_failure(struct wal *wal, struct error *error)
{
    if (error == NULL || wal->failure != NULL) return error;
    wal->failure = mem_strdup(error->text);
    wal->failure_kind = error->kind;
    return error;
}

/* --- writing --- */

static uint64_t now(const struct wal *wal)
{
    return wal->options.now == NULL ? 0 : wal->options.now(wal->options.now_context);
}

static void observe(const struct wal *wal, struct metric_histogram *histogram, uint64_t took)
{
    if (wal->options.now != NULL) metric_observe(histogram, took);
}

/* Starts writing to the last segment at `offset`. Uses direct I/O unless that is disabled or syncs are off:
 * without syncs, only the page cache can make writes fast. */
static struct error *start_writing(struct wal *wal, uint64_t offset)
{
    const struct wal_segment *tail = tail_of(wal);
    struct error *error = wal_writer_start(&wal->writer, tail->file, offset);
    if (error != NULL) return error_wrap(error, "wal: continue %s at %" PRIu64, tail->path, offset);
    if (!wal->options.no_sync && !wal->options.no_direct_io) fs_file_bypass_cache(tail->file);
    wal->is_copy_on_write = fs_file_avoid_copy_on_write(tail->file);
    return fs_file_size(tail->file, &wal->allocated);
}

static bool may_fill(const struct wal *wal)
{
    return !wal->options.no_sync && !wal->options.no_zero_fill && !wal->is_copy_on_write;
}

/* Logs whether direct I/O and zero-filling are in effect, when that first becomes known or changes. Called
 * after a write, because only a write shows whether the file system accepts direct I/O. */
static void log_mode(struct wal *wal)
{
    enum write_mode mode = fs_file_is_direct(tail_of(wal)->file) ? MODE_DIRECT : MODE_CACHED;
    if (wal->logged_mode == MODE_NOT_LOGGED || wal->logged_mode == mode) return;
    wal->logged_mode = mode;
    log_info(wal->options.logger, "WAL write mode", LOG_BOOL("direct-io", mode == MODE_DIRECT),
             LOG_BOOL("zero-fill", may_fill(wal)),
             LOG_BOOL("copy-on-write-file-system", wal->is_copy_on_write));
}

static struct error *write_pending(struct wal *wal)
{
    size_t size = wal_writer_pending(&wal->writer);
    if (size == 0) return NULL;
    wal_digest_add(&tail_of(wal)->digest, wal_writer_new_frames(&wal->writer));
    uint64_t start = now(wal);
    struct error *error = wal_writer_flush(&wal->writer, tail_of(wal)->file);
    if (error != NULL)
        return error_wrap(error, "wal: append to %s at %" PRIu64, tail_of(wal)->path, wal->writer.offset);
    uint64_t took = now(wal) - start;
    wal->unsynced_time += took;
    if (wal->options.metrics != NULL) {
        observe(wal, &wal->options.metrics->write_duration, took);
        atomic_fetch_add_explicit(&wal->options.metrics->write_bytes, (int64_t)size, memory_order_relaxed);
    }
    wal->written += size;
    wal->unsynced = true;
    log_mode(wal);
    return NULL;
}

/* Writes the pending frames and syncs the segment. The measured sync time includes the preceding writes,
 * because with direct I/O it is the writes that wait for a slow disk. */
static struct error *write_and_sync(struct wal *wal)
{
    TRY(write_pending(wal));
    if (wal->options.no_sync) return NULL;
    uint64_t start = now(wal);
    struct error *error = fs_file_sync_data(tail_of(wal)->file);
    /* the error names the file as it was created; use its current path */
    if (error != NULL && error->system != 0) {
        struct error *named = error_system(error->system, "wal: sync %s: fdatasync", tail_of(wal)->path);
        error_free(error);
        return named;
    }
    if (error != NULL) return error_wrap(error, "wal: sync %s", tail_of(wal)->path);
    uint64_t took = wal->unsynced_time + now(wal) - start;
    wal->unsynced_time = 0;
    if (took > SLOW_SYNC_NANOSECONDS)
        log_warn(wal->options.logger, "slow fdatasync", LOG_DURATION("took", took),
                 LOG_DURATION("expected-duration", SLOW_SYNC_NANOSECONDS), LOG_CODE(SLOW_SYNC));
    if (wal->options.metrics != NULL) observe(wal, &wal->options.metrics->fsync_duration, took);
    wal->unsynced = false;
    wal->average_sync_bytes += (wal->written - wal->synced) / 8 - wal->average_sync_bytes / 8;
    wal->synced = wal->written;
    return NULL;
}

static void append_record(struct wal *wal, enum wal_record_type type, struct bytes data)
{
    struct buf *frames = &wal->writer.frames;
    size_t mark = frames->size;
    wal_record_append(frames, type, data, &wal->chain);
    wal_record_note_blanks(frames, mark, wal_writer_position(&wal->writer, mark));
}

static void append_state(struct wal *wal)
{
    if (raft_hard_state_is_empty(wal->state)) return;
    struct buf encoded = {0};
    raft_encode_hard_state(&encoded, wal->state);
    append_record(wal, WAL_STATE, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

static void append_entry(struct wal *wal, const struct raft_entry *entry)
{
    assert(entry->index <= wal->last_index + 1);
    size_t size = raft_encoded_entry_size(entry);
    struct buf *frames = &wal->writer.frames;
    size_t mark = wal_record_begin(frames, size);
    raft_encode_entry(frames, entry);
    wal_record_end(frames, mark, size, WAL_ENTRY, &wal->chain);
    wal_record_note_blanks(frames, mark, wal_writer_position(&wal->writer, mark));
    wal->last_index = entry->index;
}

/* Appends the CRC and metadata records that begin every segment. */
static void append_head(struct wal *wal)
{
    wal_record_append(&wal->writer.frames, WAL_CRC, BYTES_EMPTY, &wal->chain);
    wal_record_append(&wal->writer.frames, WAL_METADATA, buf_bytes(&wal->metadata), &wal->chain);
}

/* --- segments --- */

static uint64_t segment_size(const struct wal *wal)
{
    return wal->options.segment_size == 0 ? WAL_SEGMENT_SIZE : wal->options.segment_size;
}

bool wal_is_in_place(const struct wal_options *options)
{
    return options->is_in_place == NULL || options->is_in_place(options->place_context);
}

char *wal_current_path(struct wal *wal)
{
    struct wal_segment current = wal_inventory_segment(&wal->inventory, wal->inventory.newest);
    return wal_segment_path(wal->directory, current.sequence, current.index);
}

static char *spare_path(const struct wal *wal, unsigned number)
{
    return mem_printf("%s/%u.tmp", folder_of(wal), number);
}

/* Describes a new spare segment, named "0.tmp" and "1.tmp" in turn. While another thread is preparing a spare
 * under one name, all further spares use the other name. */
static struct wal_spare *new_spare(struct wal *wal)
{
    struct wal_spare *spare = mem_zalloc(1, sizeof(*spare));
    spare->fs = wal->options.fs;
    spare->path = spare_path(wal, wal->next_count % 2);
    spare->size = segment_size(wal);
    if (!wal->is_next_begun) wal->next_count++;
    return spare;
}

/* Whether to zero-fill the next segment. Filling doubles the bytes that go to the disk, so it pays only if
 * syncs are small and the segment is likely to be used. */
static bool is_worth_filling(const struct wal *wal)
{
    return may_fill(wal) && wal->average_sync_bytes < LARGE_SYNC_BYTES &&
           (!wal->is_filled || wal->writer.offset >= segment_size(wal) / FILLED_FRACTION);
}

static bool has_filled_next(const struct wal *wal)
{
    return wal->next != NULL && wal->next->has_zeros;
}

/* The next segment is allocated early, so that the log has room if the disk becomes full. It may be filled later. */
struct wal_spare *wal_begin_next(struct wal *wal)
{
    bool is_idle = wal->written < segment_size(wal) / IDLE_FRACTION;
    if (is_idle || wal->is_next_begun || wal->next_has_failed || wal->failure != NULL) return NULL;
    if (has_filled_next(wal) || (wal->next != NULL && !is_worth_filling(wal))) return NULL;
    if (!wal_is_in_place(&wal->options)) return NULL;
    struct wal_spare *spare = wal->next != NULL ? wal->next : new_spare(wal);
    spare->has_zeros = is_worth_filling(wal);
    wal->next = NULL;
    wal->is_next_begun = true;
    return spare;
}

void wal_take_next(struct wal *wal, struct wal_spare *spare)
{
    wal->is_next_begun = false;
    if (spare->error == NULL) {
        wal->next = spare;
        return;
    }
    wal->next_has_failed = true; /* wal_save tries again when it needs the segment */
    if (!error_is(spare->error, ERROR_CANCELED))
        log_warn(wal->options.logger, "failed to prepare the next WAL segment",
                 LOG_STRING("path", spare->path), LOG_STRING("error", spare->error->text));
    wal_spare_free(spare);
}

/* A failure here is harmless: wal_save tries again when it needs the segment. */
struct error *wal_prepare(struct wal *wal)
{
    TRY(check_usable(wal));
    if (wal->next != NULL) return NULL;
    struct wal_spare *spare = new_spare(wal);
    spare->has_zeros = may_fill(wal);
    wal_spare_make(spare, NULL);
    struct error *error = spare->error;
    spare->error = NULL;
    if (error == NULL)
        wal->next = spare;
    else
        wal_spare_free(spare);
    return error == NULL ? NULL : error_wrap(error, "wal: prepare a segment");
}

/* Makes the next segment when wal_save needs it at once. It is not filled: that would take too long. If the
 * disk has no room for a whole segment, it grows with each write instead. */
static struct error *make_next(struct wal *wal)
{
    struct wal_spare *spare = new_spare(wal);
    struct error *error = wal_make_segment(spare->fs, spare->path, spare->size, &spare->file);
    if (error_is(error, ERROR_NO_SPACE)) {
        error_free(error);
        error = wal_make_segment(spare->fs, spare->path, 0, &spare->file);
    }
    if (error == NULL) {
        wal->next = spare;
        return NULL;
    }
    wal_spare_free(spare);
    return error_wrap(error, "wal: prepare a segment");
}

/* Makes the prepared segment part of the log. Its first records are durable before it gets its name. */
static struct error *publish_segment(struct wal *wal, const char *path)
{
    TRY(start_writing(wal, 0));
    append_head(wal);
    append_state(wal);
    TRY(write_and_sync(wal));
    TRY(fs_rename(wal->options.fs, path, tail_of(wal)->path));
    return fs_sync_directory(wal->options.fs, folder_of(wal));
}

static void notify_purgeable(const struct wal *wal)
{
    if (wal->options.on_purgeable != NULL) wal->options.on_purgeable(wal->options.purge_context);
}

/* Somebody may have deleted the prepared segment, which could then not be renamed. */
static struct error *forget_next_if_deleted(struct wal *wal)
{
    bool exists = true;
    if (wal->next != NULL) TRY(fs_exists(wal->options.fs, wal->next->path, &exists));
    if (exists) return NULL;
    wal_spare_free(wal->next);
    wal->next = NULL;
    return NULL;
}

/* Syncs and truncates the current segment, and starts the next one. The truncation needs no sync of its own,
 * because a reader accepts zeros after the last record. */
static struct error *start_next_segment(struct wal *wal)
{
    TRY(write_and_sync(wal));
    wal_inventory_note(&wal->inventory, tail_of(wal));
    TRY(fs_file_truncate(tail_of(wal)->file, wal->writer.offset));
    TRY(forget_next_if_deleted(wal));
    wal->is_filled = has_filled_next(wal);
    wal->next_has_failed = false;
    if (wal->next == NULL) TRY(make_next(wal));
    struct wal_segment next = {.sequence = tail_of(wal)->sequence + 1,
                               .index = wal->last_index + 1,
                               .file = wal->next->file};
    next.path = wal_segment_path(folder_of(wal), next.sequence, next.index);
    wal->next->file = NULL;
    wal_segments_add(&wal->segments, next);
    struct error *error = publish_segment(wal, wal->next->path);
    if (error != NULL)
        error_free(fs_remove(wal->options.fs, wal->next->path)); /* fails if it was already renamed */
    wal_spare_free(wal->next);
    wal->next = NULL;
    if (error != NULL) return error;
    wal_inventory_note(&wal->inventory, tail_of(wal));
    log_info(wal->options.logger, "created a new WAL segment", LOG_STRING("path", tail_of(wal)->path));
    notify_purgeable(wal);
    return NULL;
}

/* --- saving --- */

/* Called before about `size` bytes are saved. Starts a new segment if the scrub has asked for a renewal, or
 * if the bytes fit only into the prepared segment: on a full disk the current segment cannot grow, but the
 * prepared one already has its space. */
static struct error *make_room(struct wal *wal, uint64_t size)
{
    if (wal->inventory.renewal_index == WAL_RENEWAL_UNKNOWN && wal_is_in_place(&wal->options)) {
        TRY(start_next_segment(wal));
        wal->renewed_from = tail_of(wal)->sequence;
        wal->inventory.renewal_index = tail_of(wal)->index;
    }

    bool fits_here = wal_offset(wal) + size <= wal->allocated;
    bool fits_next = wal->next != NULL && size < wal->next->size;
    return !fits_here && fits_next && wal_is_in_place(&wal->options) ? start_next_segment(wal) : NULL;
}

static struct error *finish_save(struct wal *wal)
{
    /* Syncs are slower in a segment that was not filled, so switch to a filled one as soon as there is
     * one. */
    bool is_better = !wal->is_filled && has_filled_next(wal);
    bool is_full = wal_offset(wal) >= segment_size(wal);
    if ((is_better || is_full) && wal_is_in_place(&wal->options)) return start_next_segment(wal);
    return wal_writer_pending(&wal->writer) >= WAL_PENDING_MAX ? write_pending(wal) : NULL;
}

static struct error *save(struct wal *wal, const struct raft_hard_state *state,
                          const struct raft_entry *entries, size_t count)
{
    uint64_t size = RECORD_EXTRA;
    for (size_t i = 0; i < count; i++) size += raft_encoded_entry_size(&entries[i]) + RECORD_EXTRA;
    TRY(make_room(wal, size));

    for (size_t i = 0; i < count; i++) {
        append_entry(wal, &entries[i]);
        /* Do not start a new segment here, because a save must not be split. */
        if (wal_writer_pending(&wal->writer) >= WAL_PENDING_MAX) TRY(write_pending(wal));
    }
    if (state != NULL && !raft_hard_state_is_empty(*state)) {
        wal->state = *state;
        append_state(wal);
    }
    return finish_save(wal);
}

struct error *wal_save(struct wal *wal, const struct raft_hard_state *state, const struct raft_entry *entries,
                       size_t count, bool *must_sync)
{
    TRY(check_usable(wal));
    bool has_state = state != NULL && !raft_hard_state_is_empty(*state);
    if (!has_state && count == 0) return NULL;
    if (count > 0 || state->term != wal->state.term || state->vote != wal->state.vote) *must_sync = true;
    return note_failure(wal, save(wal, state, entries, count));
}

struct error *wal_save_snapshot(struct wal *wal, uint64_t index, uint64_t term,
                                const struct raft_conf_state *conf_state)
{
    TRY(check_usable(wal));
    assert(index == 0 || conf_state != NULL);
    struct buf encoded = {0};
    wal_encode_snapshot(&encoded, index, term, conf_state);
    struct error *error = make_room(wal, encoded.size + RECORD_EXTRA);
    if (error == NULL) append_record(wal, WAL_SNAPSHOT, buf_bytes(&encoded));
    buf_deinit(&encoded);
    if (error != NULL) return note_failure(wal, error);

    if (index > wal->last_index) wal->last_index = index;
    if (index > wal->snapshot.index) wal->snapshot = (struct wal_position){index, term};
    return NULL;
}

struct error *wal_flush(struct wal *wal)
{
    TRY(check_usable(wal));
    return note_failure(wal, write_pending(wal));
}

struct error *wal_sync(struct wal *wal)
{
    TRY(check_usable(wal));
    if (wal_writer_pending(&wal->writer) == 0 && !wal->unsynced) return NULL;
    TRY(note_failure(wal, write_and_sync(wal)));
    assert(tail_of(wal)->digest.size == wal->writer.offset);
    wal_inventory_note(&wal->inventory, tail_of(wal));
    return NULL;
}

/* --- creating --- */

static struct wal *wal_new(const struct wal_options *options, const char *directory)
{
    struct wal *wal = mem_zalloc(1, sizeof(*wal));
    wal->options = *options;
    wal->directory = mem_strdup(directory);
    wal_inventory_init(&wal->inventory, options->fs, wal->directory);
    return wal;
}

static void wal_free(struct wal *wal)
{
    wal_segments_deinit(&wal->segments);
    wal_spare_free(wal->next);
    if (wal->build != NULL) error_free(fs_remove_tree(wal->options.fs, wal->build));
    wal_writer_deinit(&wal->writer);
    wal_inventory_deinit(&wal->inventory);
    buf_deinit(&wal->metadata);
    free(wal->directory);
    free(wal->build);
    free(wal->failure);
    free(wal);
}

static struct error *begin(struct wal *wal, struct bytes metadata)
{
    struct fs *fs = wal->options.fs;
    TRY(fs_remove_tree(fs, wal->build));
    TRY(fs_make_directory(fs, wal->build));
    struct wal_segment first = {.path = wal_segment_path(wal->build, 0, 0)};
    struct error *error = wal_make_segment(fs, first.path, segment_size(wal), &first.file);
    if (error != NULL) {
        free(first.path);
        return error;
    }
    wal_segments_add(&wal->segments, first);
    TRY(start_writing(wal, 0));
    /* A metadata record always has a data field, even if it is empty, so the pointer must not be NULL. */
    buf_reserve(&wal->metadata, metadata.size + 1);
    buf_append_bytes(&wal->metadata, metadata);
    append_head(wal);
    TRY(wal_save_snapshot(wal, 0, 0, NULL));
    return write_and_sync(wal);
}

struct error *wal_begin(const struct wal_options *options, const char *directory, struct bytes metadata,
                        struct wal **wal)
{
    struct wal *created = wal_new(options, directory);
    struct error *error = fs_exists(options->fs, directory, &created->keeps_directory);
    created->build = mem_printf(created->keeps_directory ? "%s/" WAL_BUILD_INSIDE : "%s.tmp", directory);
    if (error == NULL) error = begin(created, metadata);
    if (error != NULL) {
        wal_free(created);
        *wal = NULL;
        return error_wrap(error, "wal: create %s", directory);
    }
    *wal = created;
    return NULL;
}

/* The path that a file in the build folder has after the log was published. New string. */
static char *moved_path(const struct wal *wal, const char *path)
{
    return mem_printf("%s/%s", wal->directory, strrchr(path, '/') + 1);
}

/* Updates the paths of open segments after their folder was renamed. */
static void rename_segments(struct wal *wal)
{
    for (size_t i = 0; i < wal->segments.count; i++) {
        struct wal_segment *segment = &wal->segments.items[i];
        free(segment->path);
        segment->path = wal_segment_path(wal->directory, segment->sequence, segment->index);
    }
    if (wal->next == NULL) return;
    char *moved = moved_path(wal, wal->next->path);
    free(wal->next->path);
    wal->next->path = moved;
}

static struct error *remove_segments(struct fs *fs, const char *directory)
{
    char **names = NULL;
    size_t count = 0;
    TRY(fs_list(fs, directory, &names, &count));
    struct error *error = NULL;
    for (size_t i = 0; i < count && error == NULL; i++) {
        if (!string_ends_with(names[i], ".wal")) continue;
        char *path = mem_printf("%s/%s", directory, names[i]);
        error = fs_remove(fs, path);
        free(path);
    }
    fs_names_free(names, count);
    return error;
}

/* Moves the new segments from the build folder into the log's existing folder, replacing the segments there.
 * The folder itself is kept, because it may be a mount point or a link, or have an owner and permissions that
 * somebody has set. The first segment is moved last, because the log is valid only once that segment is
 * present. */
static struct error *move_segments(struct wal *wal)
{
    struct fs *fs = wal->options.fs;
    TRY(remove_segments(fs, wal->directory));
    for (size_t i = wal->segments.count; i > 0; i--) {
        const struct wal_segment *segment = &wal->segments.items[i - 1];
        char *path = wal_segment_path(wal->directory, segment->sequence, segment->index);
        struct error *error = fs_rename(fs, segment->path, path);
        free(path);
        if (error != NULL) return error;
    }
    if (wal->next != NULL) {
        char *path = moved_path(wal, wal->next->path);
        struct error *error = fs_rename(fs, wal->next->path, path);
        free(path);
        if (error != NULL) return error;
    }
    return NULL;
}

static struct error *publish_into_existing(struct wal *wal)
{
    struct fs *fs = wal->options.fs;
    struct error *error = move_segments(wal);
    if (error == NULL) error = fs_sync_directory(fs, wal->directory);
    if (error != NULL) {
        error_free(remove_segments(fs, wal->directory));
        return error;
    }
    /* the build folder is empty; if this fails, the next start removes it */
    error_free(fs_remove_tree(fs, wal->build));
    free(wal->build);
    wal->build = NULL;
    rename_segments(wal);
    return NULL;
}

/* Syncs the new log and moves it into place. If the move cannot be made durable, the log is removed again: it
 * lists no cluster members yet, so a restart must not find it. */
static struct error *publish(struct wal *wal)
{
    struct fs *fs = wal->options.fs;
    TRY(write_and_sync(wal));
    TRY(fs_sync_directory(fs, wal->build));
    if (wal->keeps_directory) return publish_into_existing(wal);
    TRY(fs_remove_tree(fs, wal->directory));
    TRY(fs_rename(fs, wal->build, wal->directory));
    free(wal->build);
    wal->build = NULL;
    rename_segments(wal);
    char *parent = fs_parent(wal->directory);
    struct error *error = fs_sync_directory(fs, parent);
    free(parent);
    if (error != NULL) error_free(fs_remove_tree(fs, wal->directory));
    return error;
}

struct error *wal_publish(struct wal *wal)
{
    TRY(check_usable(wal));
    assert(wal->build != NULL);
    struct error *error = note_failure(wal, publish(wal));
    if (error == NULL) wal_inventory_note(&wal->inventory, tail_of(wal));
    return error == NULL ? NULL : error_wrap(error, "wal: create %s", wal->directory);
}

struct error *wal_create(const struct wal_options *options, const char *directory, struct bytes metadata,
                         struct wal **wal)
{
    TRY(wal_begin(options, directory, metadata, wal));
    struct error *error = wal_publish(*wal);
    if (error == NULL) return NULL;
    wal_free(*wal);
    *wal = NULL;
    return error;
}

/* --- opening --- */

/* A torn write may have left stale data after the last record. New records must never be followed by it, even
 * after another power failure. So it is durably removed before anything is written. */
static struct error *clear_after_tail(struct wal *wal)
{
    struct fs_file *file = tail_of(wal)->file;
    uint64_t size = 0, end = wal_offset(wal);
    TRY(fs_file_size(file, &size));
    TRY(wal_segment_keep_rest(&wal->options, tail_of(wal), end, size));
    TRY(fs_file_truncate(file, end));
    /* A crash can leave a file of odd size, which would end in a piece too short for a frame. */
    if (size > end) TRY(fs_file_allocate(file, (size + 7) / 8 * 8));
    return wal->options.no_sync ? NULL : fs_file_sync(file);
}

/* Removes segments that an earlier process prepared and did not use. Without their space, a member whose disk
 * is full could not start again. */
static struct error *remove_spares(const struct wal *wal)
{
    for (unsigned i = 0; i < 2; i++) {
        char *path = spare_path(wal, i);
        struct error *error = fs_remove(wal->options.fs, path);
        free(path);
        if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;
        error_free(error);
    }
    return NULL;
}

static struct error *open_at(struct wal *wal, uint64_t index, uint64_t term, struct wal_content *content)
{
    struct fs *fs = wal->options.fs;
    TRY(wal_segments_list(fs, wal->options.logger, wal->directory, &wal->segments));
    TRY(wal_segments_select(&wal->segments, wal->directory, index));
    TRY(wal_segments_open(fs, &wal->segments, true));
    struct wal_tail tail = {0};
    TRY(wal_read_segments(&wal->segments, index, term, content, &tail));
    wal->needs_resume = true;
    wal->snapshot = wal->inventory.snapshot = (struct wal_position){index, term};
    wal->writer.offset = tail.offset;
    wal->chain = tail.chain;
    wal->last_index = tail.last_index;
    wal->state = content->hard_state;
    buf_reserve(&wal->metadata, content->metadata.size + 1);
    buf_append_bytes(&wal->metadata, buf_bytes(&content->metadata));
    return NULL;
}

struct error *wal_open(const struct wal_options *options, const char *directory, uint64_t index,
                       uint64_t term, struct wal **wal, struct wal_content *content)
{
    struct wal *opened = wal_new(options, directory);
    struct error *error = open_at(opened, index, term, content);
    if (error != NULL) {
        wal_free(opened);
        wal_content_deinit(content);
        *wal = NULL;
        return error;
    }
    *wal = opened;
    return NULL;
}

static struct error *resume(struct wal *wal)
{
    TRY(remove_spares(wal));
    TRY(clear_after_tail(wal));
    if (!wal->options.no_sync) TRY(fs_settle_directory(wal->options.fs, wal->directory));
    TRY(start_writing(wal, wal_offset(wal)));
    for (size_t i = 0; i < wal->segments.count; i++)
        wal_inventory_note(&wal->inventory, &wal->segments.items[i]);
    if (wal_offset(wal) > 0) return NULL;
    /* The newest segment is empty, so write its first records. */
    append_head(wal);
    append_state(wal);
    return write_and_sync(wal);
}

struct error *wal_resume(struct wal *wal)
{
    wal->logged_mode = MODE_UNKNOWN;
    if (!wal->needs_resume) return NULL;
    wal->needs_resume = false;
    return note_failure(wal, resume(wal));
}

struct error *wal_recover(const struct wal_options *options, const char *directory, uint64_t index,
                          uint64_t term, struct wal **wal, struct wal_content *content)
{
    TRY(wal_open(options, directory, index, term, wal, content));
    struct error *error = wal_resume(*wal);
    if (error == NULL) return NULL;
    wal_free(*wal);
    wal_content_deinit(content);
    *wal = NULL;
    return error;
}

/* --- releasing and closing --- */

/* Finishes a renewal by removing the segments from before it, which a restart no longer needs. The damaged
 * segment cannot simply stay, because etcd reads all segments. */
static void retire_damaged(const struct wal *wal)
{
    uint64_t damaged = wal->inventory.damaged;
    struct error *error = NULL;
    if (damaged != WAL_NO_SEGMENT)
        error = wal_segments_retire(wal->options.fs, wal->directory, wal->renewed_from, damaged);
    if (error != NULL)
        log_warn(wal->options.logger, "failed to remove a damaged WAL segment",
                 LOG_STRING("error", error->text));
    error_free(error);
    log_info(wal->options.logger, "renewed the WAL; a restart no longer needs the damaged file",
             LOG_UINT("snapshot-index", wal->snapshot.index));
}

struct error *wal_release(struct wal *wal, uint64_t index)
{
    size_t keep_from = wal->segments.count;
    for (size_t i = 0; i < wal->segments.count; i++) {
        if (wal->segments.items[i].index < index) continue;
        keep_from = i;
        break;
    }
    /* The last segment that begins below `index` may also hold later entries. */
    if (keep_from > 0) keep_from--;

    /* Until a renewal is over, the locks keep wal_purge away from the damaged segment. */
    uint64_t renewal_index = wal->inventory.renewal_index;
    bool is_renewed = renewal_index != 0 && index >= renewal_index;
    if (index < renewal_index) keep_from = 0;
    while (is_renewed && wal->segments.items[keep_from].sequence < wal->renewed_from) keep_from++;
    wal_inventory_release(&wal->inventory, wal->segments.items[keep_from].sequence, wal->snapshot);
    if (is_renewed) {
        retire_damaged(wal);
        wal->inventory.renewal_index = 0;
    }

    if (keep_from == 0) return NULL;
    TRY(wal_segments_drop_front(&wal->segments, keep_from));
    notify_purgeable(wal);
    return NULL;
}

struct error *wal_close(struct wal *wal)
{
    if (wal == NULL) return NULL;
    struct error *error = NULL;
    if (wal->failure == NULL && (wal_writer_pending(&wal->writer) > 0 || wal->unsynced))
        error = write_and_sync(wal);
    wal_free(wal);
    return error;
}
