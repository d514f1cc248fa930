#include "wal/wal_writer.h"

#include <assert.h>

enum { CAPACITY_KEPT = 8 << 20 }; /* a larger buffer is freed after use */

void wal_writer_deinit(struct wal_writer *writer)
{
    buf_deinit(&writer->frames);
}

/* The bytes from an offset or address up to the next block; 0 if one begins there. */
static size_t gap_to_block(uint64_t position)
{
    return (size_t)((FS_BLOCK - position % FS_BLOCK) % FS_BLOCK);
}

/* Empties the buffer, and returns the place for the part of the last block that is already written. */
static uint8_t *begin_block(struct wal_writer *writer)
{
    buf_clear(&writer->frames);
    uint8_t *data = buf_reserve(&writer->frames, (size_t)2 * FS_BLOCK);
    writer->block = gap_to_block((uintptr_t)data);
    writer->frames.size = writer->fresh = writer->block + (size_t)(writer->offset % FS_BLOCK);
    return data + writer->block;
}

struct error *wal_writer_start(struct wal_writer *writer, struct fs_file *segment, uint64_t offset)
{
    assert(wal_writer_pending(writer) == 0);
    writer->offset = offset;
    uint8_t *block = begin_block(writer);
    size_t size = writer->fresh - writer->block, got = 0;
    if (size > 0) TRY(fs_file_pread(segment, block, size, offset - size, &got));
    return got == size ? NULL : error_new(ERROR_CORRUPT, "the segment was truncated while it was open");
}

/* Returns the data to write, aligned in memory and padded with zeros to whole blocks. The data has to be
 * moved only if the buffer was reallocated as it grew. */
static struct bytes whole_blocks(struct wal_writer *writer)
{
    size_t size = writer->frames.size - writer->block, padding = gap_to_block(size);
    buf_reserve(&writer->frames, FS_BLOCK + padding);
    uint8_t *aligned = writer->frames.data + gap_to_block((uintptr_t)writer->frames.data);
    if (aligned != writer->frames.data + writer->block)
        memmove(aligned, writer->frames.data + writer->block, size);
    memset(aligned + size, 0, padding);
    return bytes_of(aligned, size + padding);
}

struct error *wal_writer_flush(struct wal_writer *writer, struct fs_file *segment)
{
    uint64_t first = writer->offset - writer->offset % FS_BLOCK,
             end = writer->offset + wal_writer_pending(writer);
    struct bytes blocks = whole_blocks(writer);
    TRY(fs_file_pwrite(segment, blocks.data, blocks.size, first));

    /* The old buffer is freed last, because the rest of the last block comes from it. */
    struct buf old = {0};
    if (writer->frames.capacity > CAPACITY_KEPT) {
        old = writer->frames;
        writer->frames = (struct buf){0};
    }
    writer->offset = end;
    size_t rest = (size_t)(end % FS_BLOCK);
    memmove(begin_block(writer), blocks.data + (end - rest - first), rest);
    buf_deinit(&old);
    return NULL;
}
