#include "wal/wal_scrub.h"

#include "base/memory.h"
#include "wal/snap.h"
#include "wal/wal_inventory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum { STEP_MAX = 4 << 20 }; /* the most bytes that one step reads */

struct wal_scrub {
    struct wal_inventory *inventory;
    const char *snap_directory;
    /* The segment being read, as it was when reading began. Following its growth might never end. */
    struct wal_segment segment;
    struct wal_digest read;
    uint64_t next_sequence;
    /* the newest segment when the pass began; the pass stops there, so that it ends even if the writer is
     * faster */
    uint64_t last_sequence;
};

struct wal_scrub *wal_scrub_new(struct wal *wal, const char *snap_directory)
{
    const struct wal_scrub scrub = {.inventory = wal_inventory_of(wal), .snap_directory = snap_directory};
    return mem_dup(&scrub, sizeof(scrub));
}

void wal_scrub_free(struct wal_scrub *scrub)
{
    free(scrub);
}

uint64_t wal_scrub_renewal_index(const struct wal_scrub *scrub)
{
    return scrub->inventory->renewal_index;
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static size_t whole_blocks(uint64_t size)
{
    return (size_t)((size + FS_BLOCK - 1) / FS_BLOCK * FS_BLOCK);
}

/* Reads `size` bytes, or fewer at the end of the file. *content points into `memory`. */
static struct error *read_device(struct fs *fs, const char *path, uint64_t offset, uint64_t size,
                                 struct buf *memory, struct bytes *content)
{
    struct fs_file *file = NULL;
    uint64_t file_size = 0;
    size_t got = 0;
    TRY(fs_open(fs, path, FS_READ, &file));
    fs_file_bypass_cache(file);
    struct error *error = fs_file_size(file, &file_size);

    size_t wanted = whole_blocks(least(size, file_size));
    uint8_t *data = buf_reserve(memory, wanted + FS_BLOCK);
    data += FS_BLOCK - (uintptr_t)data % FS_BLOCK;
    if (error == NULL) error = fs_file_pread(file, data, wanted, offset, &got);
    *content = bytes_of(data, (size_t)least(got, size));
    error_free(fs_file_close(file));
    return error;
}

/* Begins a renewal if the error means damage. If the whole folder is gone, nothing can be renewed there. */
static struct error *renew_if_damaged(struct wal_inventory *inventory, const char *folder, uint64_t sequence,
                                      struct error *error)
{
    if (error == NULL) return NULL;
    bool is_damage = error->kind == ERROR_CORRUPT || error->system == EIO || error->system == EBADMSG;
    if (error->kind == ERROR_NOT_FOUND) error_free(fs_exists(inventory->fs, folder, &is_damage));
    if (!is_damage) return error;

    inventory->damaged = sequence;
    inventory->renewal_index = WAL_RENEWAL_UNKNOWN;
    error->kind = ERROR_CORRUPT;
    return error;
}

static struct error *check_segment(struct wal_scrub *scrub, uint64_t bytes, struct buf *memory,
                                   struct bytes *content)
{
    struct wal_inventory *inventory = scrub->inventory;
    const struct wal_digest synced = scrub->segment.digest;
    uint64_t sequence = scrub->segment.sequence, left = synced.size - scrub->read.size,
             size = least(bytes, left);
    char *path = wal_segment_path(inventory->directory, sequence, scrub->segment.index);
    struct error *error = read_device(inventory->fs, path, scrub->read.size, size, memory, content);
    if (error == NULL) wal_digest_add(&scrub->read, *content);
    bool differs = content->size < size || (size == left && scrub->read.crc != synced.crc);
    if (error == NULL && differs)
        error = error_new(ERROR_CORRUPT, "%s no longer holds the %" PRIu64 " bytes that were written to it",
                          path, synced.size);
    free(path);

    /* Ask after reading: a segment that is still needed now cannot have been purged meanwhile. */
    bool is_needed = wal_inventory_segment(inventory, sequence).sequence == sequence;
    if (error != NULL || !is_needed) scrub->read = synced;
    if (is_needed) return renew_if_damaged(inventory, inventory->directory, sequence, error);
    error_free(error);
    return NULL;
}

static struct error *check_snapshot(const struct wal_scrub *scrub, struct buf *memory, struct bytes *content)
{
    struct wal_position needed = wal_inventory_snapshot(scrub->inventory);
    if (needed.index == 0) return NULL;

    struct raft_snapshot snapshot = {0};
    char *path = snap_path(scrub->snap_directory, needed.term, needed.index);
    struct error *error = read_device(scrub->inventory->fs, path, 0, SNAP_FILE_MAX, memory, content);
    if (error == NULL && (!call_succeeds(snap_decode(&snapshot, *content)) || snapshot.index != needed.index))
        error = error_new(ERROR_CORRUPT, "%s no longer holds the snapshot that was written to it", path);
    raft_snapshot_deinit(&snapshot);
    free(path);

    if (wal_inventory_snapshot(scrub->inventory).index == needed.index)
        return renew_if_damaged(scrub->inventory, scrub->snap_directory, WAL_NO_SEGMENT, error);
    error_free(error);
    return NULL;
}

/* Moves on to the next segment of the pass. Returns false at the end of a pass. */
static bool begin_segment(struct wal_scrub *scrub)
{
    if (scrub->next_sequence == 0) scrub->last_sequence = scrub->inventory->newest;
    struct wal_segment next = wal_inventory_segment(scrub->inventory, scrub->next_sequence);
    scrub->next_sequence = 0;
    if (next.sequence > scrub->last_sequence) return false;

    scrub->segment = next;
    scrub->read = (struct wal_digest){0};
    scrub->next_sequence = next.sequence + 1;
    return true;
}

struct error *wal_scrub_step(struct wal_scrub *scrub, uint64_t bytes, struct wal_scrub_progress *progress)
{
    *progress = (struct wal_scrub_progress){.ends_pass = true};
    if (wal_scrub_renewal_index(scrub) != 0) return NULL;

    struct buf memory = {0};
    struct bytes content = BYTES_EMPTY;
    progress->ends_pass = scrub->read.size == scrub->segment.digest.size && !begin_segment(scrub);
    struct error *error = progress->ends_pass
                              ? check_snapshot(scrub, &memory, &content)
                              : check_segment(scrub, whole_blocks(least(bytes, STEP_MAX)), &memory, &content);
    progress->bytes = content.size;
    buf_deinit(&memory);
    return error;
}
