/* wal_record: the records in a segment. Shared by wal, its tools and its tests.
 *
 *     frame:   u64 little endian  low 56 bits: body size; top byte: 0x80 | padding, or 0 without padding
 *              body               walpb.Record {1 type, 2 crc, 3 data}; type and crc are always written
 *              padding            zeros up to a multiple of 8
 *
 * A size of 0 marks the end; the rest of the file is preallocated. The CRC-32C of a record covers the data of
 * all records so far, across files. Each file begins with a record of type WAL_CRC, which contains the
 * current CRC and does not change it. So a reader can begin with any file and use the value in its first
 * record. It is followed by a WAL_METADATA record, which is the same in every file, and, except in the first
 * file, by the last WAL_STATE.
 *
 * Torn writes. Frames start at multiples of 8, so a size never spans two sectors. The space after the last
 * record is zero, and a sector is written completely or not at all. So a power failure leaves each sector of
 * a record either right or *blank*: all zero, as far as it belongs to the record. An invalid record is torn
 * if the file ends in it, or if it has more blank sectors than it was written with. Anything else is
 * ERROR_CORRUPT:
 *
 * - A size is either right or zero like the rest of its sector. So one that contradicts the size of the data
 *   in the body was damaged later. etcd would drop the record and all acknowledged data after it.
 * - Data may contain zeros of its own. Such a record ends with a *note*: field 4, fixed32, the number of its
 *   blank sectors plus 2^31. etcd skips the field. Without a note, as in etcd's records, every blank sector
 *   counts as lost.
 *
 * Two kinds of damage cannot be told from a torn write here: one that makes a sector blank, and any in a record
 * that has blank sectors but no note. The member notices them if its database has entries that the log then lacks
 * (member/member.c).
 *
 * The type of a record is not covered by the CRC, so wal_files.c checks that each record is in a valid place
 * and has the content of its type.
 */
#ifndef WAL_WAL_RECORD_H
#define WAL_WAL_RECORD_H

#include "base/buf.h"
#include "base/error.h"
#include "fs/fs.h"

enum wal_record_type {
    WAL_METADATA = 1,
    WAL_ENTRY = 2,    /* raftpb.Entry */
    WAL_STATE = 3,    /* raftpb.HardState */
    WAL_CRC = 4,      /* no data */
    WAL_SNAPSHOT = 5, /* walpb.Snapshot */
};

enum { WAL_SECTOR = 512, WAL_FRAME_HEADER = 8, WAL_NOTE_SIZE = 5 };
#define WAL_FRAME_SIZE_MASK ((UINT64_C(1) << 56) - 1)

/* Appends a frame. If data.data is NULL, the record has no data field. Updates *chain, the current CRC,
 * unless the type is WAL_CRC, which stores it. */
void wal_record_append(struct buf *out, enum wal_record_type type, struct bytes data, uint32_t *chain);
/* Like wal_record_append, for data that the caller encodes straight into `out`. Append exactly `size` bytes
 * between the two calls, and pass the result of the first as `mark`. */
size_t wal_record_begin(struct buf *out, size_t size);
void wal_record_end(struct buf *out, size_t mark, size_t size, enum wal_record_type type, uint32_t *chain);

/* Adds the note to the last frame of `out`, which begins at `mark`, if it has blank sectors. `offset` is the
 * position that this frame will have in the file. */
void wal_record_note_blanks(struct buf *out, size_t mark, uint64_t offset);

struct wal_record {
    int64_t type; /* unknown types are returned too */
    uint32_t crc;
    struct bytes data; /* valid until the next call */
};

/* The first `size` bytes of a segment, and their CRC-32C. Unlike the CRCs in the records, it covers every byte. */
struct wal_digest {
    uint64_t size;
    uint32_t crc;
};
void wal_digest_add(struct wal_digest *digest, struct bytes bytes);

/* A file to decode. Borrowed. */
struct wal_source {
    struct fs_file *file;
    const char *path;
    uint64_t size;
    struct wal_digest *digest; /* optional; each valid frame is added to it */
};

/* Reads the records of consecutive files. Initialise it with zeros and set `sources` and `count`. */
struct wal_decoder {
    const struct wal_source *sources;
    size_t count;
    size_t current;  /* index of the current source */
    uint64_t offset; /* end of the last valid record in the current source */
    size_t place;    /* records returned so far from the current source */
    uint32_t chain;
    struct buf window; /* the bytes of the source from window_offset on */
    uint64_t window_offset;
};

void wal_decoder_deinit(struct wal_decoder *decoder);
/* Returns the next record after checking its CRC. *end is set at the end of the last file. Returns
 * ERROR_TORN if the last file ends in a torn record, which begins at `offset`, and ERROR_CORRUPT for
 * anything else that is wrong. */
struct error *wal_decoder_next(struct wal_decoder *decoder, struct wal_record *record, bool *end)
    __attribute__((warn_unused_result));

#endif
