/* changes: the format of the archive's files of changes. There is no I/O here.
 *
 * An *entry* is what one entry of the raft log did to the rows of the database, with its time. Rows are recorded
 * instead of requests, so a replay needs no permissions, quotas or leases, and gives the same bytes. The rows
 * that a compaction removes are left out: only its revision is recorded, and a restore compacts again.
 *
 *     file     header block*
 *     header   "etcd changes 1\n\0"  series:8  revision:8  index:8  crc:4            the position before the file
 *     block    size:4  crc of entries:4  revision:8  index:8  time:8  digest:4  crc:4  entry*    see changes_mark
 *     entry    operation*  'E' revision index time doubt                                         varints
 *     operation   'P' bucket key value  |  'D' bucket key  |  'C' bucket             put, delete, clear
 *
 * Fixed numbers are little-endian, a bucket is one letter, keys and values follow their size as a varint. All
 * checksums are CRC-32C. That of a block's head continues the one before, so blocks cannot be moved or left out.
 * Files only grow, and a crash may leave half a block at the end.
 *
 * A writer that has missed some entries, as in a crash, reads their revisions from the database instead. Those
 * entries are *partial*: they have only keys, and their index is 0. A whole entry follows, which replaces all
 * other buckets.
 */
#ifndef ARCHIVE_CHANGES_H
#define ARCHIVE_CHANGES_H

#include "backend/backend.h"
#include "base/buf.h"

enum { CHANGES_HEADER_SIZE = 44, CHANGES_BLOCK_HEAD_SIZE = 40 };

/* A state of a cluster. The index orders the changes of leases and users between two revisions. It is that of
 * the raft log, or a count kept by a writer that does not see the log. */
struct changes_position {
    int64_t revision;
    uint64_t index;
};

/* Before the first entry of a new cluster. */
#define CHANGES_EMPTY ((struct changes_position){.revision = 1})

static inline int changes_compare(struct changes_position a, struct changes_position b)
{
    if (a.revision != b.revision) return a.revision < b.revision ? -1 : 1;
    return (a.index > b.index) - (a.index < b.index);
}

static inline bool changes_is_partial(struct changes_position position)
{
    return position.index == 0 && position.revision > 1;
}

/* The end of a block: all changes up to `time` are recorded, and have led to this position. */
struct changes_mark {
    struct changes_position position;
    int64_t time;    /* nanoseconds since 1970 */
    uint32_t digest; /* changes_digest of the newest row of a key, to tell histories apart; 0: unknown */
};

uint32_t changes_digest(struct bytes row_key, struct bytes row_value);
static inline bool changes_digests_differ(uint32_t a, uint32_t b)
{
    return a != 0 && b != 0 && a != b;
}

/* ---- entries ---- */

struct changes_operation {
    enum { CHANGES_PUT = 'P', CHANGES_DELETE = 'D', CHANGES_CLEAR = 'C' } kind;
    enum backend_bucket bucket;
    struct bytes key, value;
};

struct changes_entry {
    struct changes_position position; /* after it */
    int64_t earliest, time;           /* it happened between these two; `earliest` 0: unknown */
    /* Set by changes_next_entry; they point into its input. */
    struct bytes operations;
    struct bytes last_row_key, last_row_value; /* of the bucket `key`; empty: it made no revision */
};

/* Whether changes of this row belong in the archive. The others differ among members or follow from these. */
bool changes_records(enum backend_bucket bucket, struct bytes key, bool is_deletion);
void changes_add_operation(struct buf *entries, const struct changes_operation *operation);
void changes_end_entry(struct buf *entries, const struct changes_entry *entry);

/* Both take from the front of their input. They return false, and leave it, if it is empty or malformed. An
 * entry is well-formed only if its rows of keys are those of its revision, in order. */
bool changes_next_entry(struct bytes *entries, struct changes_entry *entry);
bool changes_next_operation(struct bytes *operations, struct changes_operation *operation);

/* ---- files ---- */

/* How far a file has been written or read. */
struct changes_file {
    uint64_t offset;
    uint32_t crc;
};

void changes_write_header(struct buf *out, uint64_t series, struct changes_position start,
                          struct changes_file *file);
/* Appends only the head of the block. Its entries, of less than 4 GiB, must follow. */
void changes_write_block(struct buf *out, struct bytes entries, const struct changes_mark *mark,
                         struct changes_file *file);

/* Both take from the front of `rest`, which holds the file from file->offset to its end. ERROR_TORN: it ends too
 * early, or has only zeros left. ERROR_CORRUPT: it is damaged, or not the expected file. ERROR_INVALID: a later
 * release has written it. */
struct error *changes_read_header(struct bytes *rest, uint64_t series, struct changes_position start,
                                  struct changes_file *file) __attribute__((warn_unused_result));
struct error *changes_read_block(struct bytes *rest, struct bytes *entries, struct changes_mark *mark,
                                 struct changes_file *file) __attribute__((warn_unused_result));

#endif
