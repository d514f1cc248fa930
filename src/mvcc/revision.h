/* revision: identifies a change in the history of the store, and gives the key of its row in the backend.
 *
 * Every transaction that changes something gets a main revision. Its changes are numbered from 0 by the sub
 * revision. The row keys in the bucket `key` sort bytewise in the same order as the revisions:
 *
 *     BE64 main  '_'  BE64 sub          a put        (17 bytes)
 *     BE64 main  '_'  BE64 sub  't'     a tombstone  (18 bytes)
 */
#ifndef MVCC_REVISION_H
#define MVCC_REVISION_H

#include "base/bytes.h"

struct mvcc_revision {
    int64_t main;
    int64_t sub;
};

enum {
    MVCC_REVISION_SIZE = 17,
    MVCC_TOMBSTONE_SIZE = 18,
    /* Rows with a higher sub revision are refused, because no transaction can create them. */
    MVCC_SUB_MAX = 0x7fffffff,
};

/* A database with a higher main revision is refused, to leave room for new revisions. */
#define MVCC_MAIN_MAX (INT64_MAX - (INT64_C(1) << 48))

/* A row key: the first `size` bytes of `data`. */
struct mvcc_row_key {
    uint8_t data[MVCC_TOMBSTONE_SIZE];
    uint8_t size;
};

/* The rows in the bucket meta with the revisions of the last accepted and finished compaction (see compact.c). */
#define MVCC_META_SCHEDULED BYTES_LITERAL("scheduledCompactRev")
#define MVCC_META_FINISHED  BYTES_LITERAL("finishedCompactRev")

static inline struct bytes mvcc_row_key_bytes(const struct mvcc_row_key *key)
{
    return bytes_of(key->data, key->size);
}

static inline int mvcc_revision_compare(struct mvcc_revision a, struct mvcc_revision b)
{
    if (a.main != b.main) return a.main < b.main ? -1 : 1;
    return (a.sub > b.sub) - (a.sub < b.sub);
}

static inline struct mvcc_row_key mvcc_row_key_of(struct mvcc_revision revision, bool tombstone)
{
    struct mvcc_row_key key;
    be64_put(key.data, (uint64_t)revision.main);
    key.data[8] = '_';
    be64_put(key.data + 9, (uint64_t)revision.sub);
    key.data[17] = 't';
    key.size = tombstone ? MVCC_TOMBSTONE_SIZE : MVCC_REVISION_SIZE;
    return key;
}

/* Returns false if `row` is not a row key. `tombstone` may be NULL. */
static inline bool mvcc_row_key_parse(struct bytes row, struct mvcc_revision *revision, bool *tombstone)
{
    if (row.size != MVCC_REVISION_SIZE && row.size != MVCC_TOMBSTONE_SIZE) return false;
    if (row.data[8] != '_' || (row.size == MVCC_TOMBSTONE_SIZE && row.data[17] != 't')) return false;
    uint64_t main = be64_get(row.data), sub = be64_get(row.data + 9);
    if (main > INT64_MAX || sub > MVCC_SUB_MAX) return false;
    *revision = (struct mvcc_revision){(int64_t)main, (int64_t)sub};
    if (tombstone != NULL) *tombstone = row.size == MVCC_TOMBSTONE_SIZE;
    return true;
}

#endif
