/* changes: the format of the archive's files of changes. There is no I/O here.
 *
 * An *entry* is what one entry of the raft log did to the rows of the database, with its time. Rows are recorded
 * instead of requests, so a replay needs no permissions, quotas or leases, and gives the same bytes. The rows
 * that a compaction removes are left out: only its revision is recorded, and a restore compacts again.
 *
 *     file     header block*
 *     header   "etcd changes 2\n\0"  series:8  revision:8  index:8  digest:4  crc:4    the state before the file
 *     block    size:4  crc of entries:4  mark  crc:4  entry*
 *     mark     revision:8  index:8  time:8  digest:4  steady:8  checksum:20            see changes_mark
 *     entry    operation*  'E' revision index time doubt                                         varints
 *     operation   'P' bucket key value  |  'D' bucket key  |  'C' bucket             put, delete, clear
 *
 * Fixed numbers are little-endian, a bucket is one letter, keys and values follow their size as a varint. All
 * checksums are CRC-32C. Each head's checksum is chained to the previous one, so blocks cannot be moved or left out.
 * A crash may leave half a block at the end. Format 1 is still read: its header lacks the digest, and its marks
 * end after the digest field.
 *
 * A writer that has missed some entries, as in a crash, reads their revisions from the database instead. Those
 * entries are *partial*: they have only keys, and their index is 0. A whole entry follows, which replaces all
 * other buckets.
 */
#ifndef ARCHIVE_FORMAT_CHANGES_H
#define ARCHIVE_FORMAT_CHANGES_H

#include "backend/backend.h"
#include "base/buf.h"

/* Identifies a state of a cluster. `index` orders the changes to leases and users between two revisions. It
 * is the raft index, or the writer's own counter if the writer cannot see the raft log. */
struct changes_position {
    int64_t revision;
    uint64_t index;
};

/* The position before the first entry of a new cluster. */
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

/* Whether one raft log can lead from `a` to `b`, given that each revision needs at least one entry. A restore
 * resets the index, and so begins another log. */
static inline bool changes_may_precede(struct changes_position a, struct changes_position b)
{
    return a.revision <= b.revision && a.index <= b.index &&
           (uint64_t)(b.revision - a.revision) <= b.index - a.index;
}

/* A hash of the cluster's data at `position`, against which a restore checks its result. A member records
 * rows_sums.shared. A client records HashKV, with the compacted revision in place of the index. Revision 0
 * means that there is no hash. */
struct changes_checksum {
    struct changes_position position;
    uint32_t hash;
};

/* A checkpoint that is stored with each block: all changes up to `time` are recorded, and have led to
 * `position`. */
struct changes_mark {
    struct changes_position position;
    int64_t time;    /* the writer's wall clock, which may be wrong; nanoseconds since 1970 */
    uint32_t digest; /* changes_digest of the newest row of a key, to tell histories apart; 0: unknown */
    /* The series' own monotonic clock. It starts at the wall-clock time, then runs only while a writer does,
     * and never jumps. It orders marks of the same position, and measures ages for retention. */
    int64_t steady;
    struct changes_checksum checksum; /* the newest hash of the cluster so far */
};

/* Whether `mark` repeats `last`, with `steady` one tick later. A running writer begins each new file with
 * such a mark. A file that begins with any other mark may follow a restart, whose length the steady clock
 * does not show. */
static inline bool changes_repeats(const struct changes_mark *last, const struct changes_mark *mark)
{
    return changes_compare(mark->position, last->position) == 0 && mark->time == last->time &&
           mark->steady - 1 == last->steady;
}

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
    struct changes_position position; /* the state after the entry */
    int64_t earliest, time;           /* the change happened between these times; `earliest` 0: unknown */
    /* Set by changes_next_entry; they point into its input. */
    struct bytes operations;
    struct bytes last_row_key, last_row_value; /* the last row of the bucket `key`; empty: no new revision */
};

/* Whether a change to this row belongs in the archive. Changes are left out if they differ among members, or
 * can be derived from the recorded ones. */
bool changes_is_row_recorded(enum backend_bucket bucket, struct bytes key, bool is_deletion);
void changes_add_operation(struct buf *entries, const struct changes_operation *operation);
void changes_end_entry(struct buf *entries, const struct changes_entry *entry);

/* Parses the first entry and advances *entries past it. Returns false, without advancing, if the input is
 * empty or malformed. An entry's key rows must all have its revision, and be in order. */
bool changes_next_entry(struct bytes *entries, struct changes_entry *entry);

/* Like changes_next_entry, for the operations of one entry. */
bool changes_next_operation(struct bytes *operations, struct changes_operation *operation);
/* Whether the entry changes more than the list of members, which a restore replaces anyway. */
bool changes_affects_restore(const struct changes_entry *entry);
/* Whether the entry was rebuilt from the database, because the writer had missed the original ones. */
bool changes_is_backfilled(const struct changes_entry *entry);

/* ---- files ---- */

/* How far a file has been written or read. */
struct changes_file {
    uint64_t offset;
    uint32_t crc;
    unsigned format;
};

void changes_write_header(struct buf *out, uint64_t series, const struct changes_mark *start,
                          struct changes_file *file);
/* Appends one block to `out`. `entries` must be smaller than 4 GiB. */
void changes_write_block(struct buf *out, struct bytes entries, const struct changes_mark *mark,
                         struct changes_file *file);

/* Parses the header and advances *rest, which holds the whole file. Checks start->position and sets
 * start->digest. ERROR_TORN: the file ends too early, or only zeros remain. ERROR_CORRUPT: it is damaged, or
 * is not the expected file. ERROR_INVALID: a later release wrote it. */
struct error *changes_read_header(struct bytes *rest, uint64_t series, struct changes_mark *start,
                                  struct changes_file *file) __attribute__((warn_unused_result));

/* Parses the next block and advances *rest, which holds the file from file->offset to its end. ERROR_TORN and
 * ERROR_CORRUPT mean the same as for changes_read_header. */
struct error *changes_read_block(struct bytes *rest, struct bytes *entries, struct changes_mark *mark,
                                 struct changes_file *file) __attribute__((warn_unused_result));

#endif
