/* wal_writer: collects frames, and appends them to a segment in whole blocks.
 *
 * A running member never reads its log, and syncs nearly every write at once. So the segment is written with direct
 * I/O (fs_file_bypass_cache), which spares the kernel a copy and the upkeep of cached pages. Such a write must begin
 * and end with a block, in the file and in memory:
 *
 *                   block                 fresh                 frames.size
 *     frames  │ unused │ written before │ new frames          │ zeros │
 *                      └──────────── one pwrite ──────────────────────┘
 *
 * The last block is thus written again until it is full, as the page cache would do it. What it held stays the same,
 * so a torn write cannot harm that.
 */
#ifndef WAL_WAL_WRITER_H
#define WAL_WAL_WRITER_H

#include "base/buf.h"
#include "fs/fs.h"

/* Initialise it with zeros. */
struct wal_writer {
    struct buf frames; /* append frames here */
    uint64_t offset;   /* the position of the first new frame in the segment */
    size_t block;      /* private: offset in `frames` of the first block to write */
    size_t fresh;      /* private: offset in `frames` of the first new frame */
};

void wal_writer_deinit(struct wal_writer *writer);
/* Continues at `offset` of another segment, which has only zeros from there on. No frames may be waiting. */
struct error *wal_writer_start(struct wal_writer *writer, struct fs_file *segment, uint64_t offset)
    __attribute__((warn_unused_result));
/* Writes the new frames, without a sync. */
struct error *wal_writer_flush(struct wal_writer *writer, struct fs_file *segment)
    __attribute__((warn_unused_result));

/* The size of the new frames. */
static inline size_t wal_writer_pending(const struct wal_writer *writer)
{
    return writer->frames.size - writer->fresh;
}

static inline struct bytes wal_writer_new_frames(const struct wal_writer *writer)
{
    return bytes_skip(buf_bytes(&writer->frames), writer->fresh);
}

/* The position in the segment that byte `at` of `frames` will have. It must belong to a new frame. */
static inline uint64_t wal_writer_position(const struct wal_writer *writer, size_t at)
{
    return writer->offset + (at - writer->fresh);
}

#endif
