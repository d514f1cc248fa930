/* index: the revisions of each key, in memory and in key order.
 *
 * The backend is sorted by revision, so the index is needed to find the rows of a key. For each key it holds
 * what etcd calls generations: sequences of puts, each ended by a tombstone. Values stay in the backend.
 *
 *     B+tree ── leaf ── pointers ──▶ record: newest revision and key; if needed, also the creation revision
 *                                    and version, or a history of all revisions, oldest first
 *
 * Nearly every key of a real store has a single revision after compaction. Such a key costs one small
 * allocation (16 bytes and the key, plus 16 bytes if the key was ever updated) and a slot of 8 bytes.
 *
 * Revisions of a key must be added in ascending order. Lookups take a main revision `at` and return the state
 * after it; INT64_MAX means the newest state. The index does not know what was compacted, so the caller must
 * not ask for older revisions: the answer would be wrong.
 *
 * Only one thread may use an index. Returned keys are borrowed until its next change.
 */
#ifndef MVCC_INDEX_H
#define MVCC_INDEX_H

#include "mvcc/revision.h"

/* In bytes. No request can contain a longer key. */
enum { MVCC_KEY_MAX = (1 << 30) - 1 };

struct mvcc_index;
struct mvcc_index_leaf;
struct key_record;
struct row_chunks;

/* A live key, as of some revision. */
struct mvcc_entry {
    struct bytes key;
    struct mvcc_revision modified;
    int64_t created;
    int64_t version;
    bool is_superseded; /* set by lookups: the key has a later revision */
    uint32_t checksum;  /* the backend_checksum of its row; unknown if it is superseded */
};

/* The row that was a key's newest until a change. Its checksum is no longer in the index afterwards. */
struct mvcc_replaced {
    struct mvcc_revision revision; /* main is 0 if the key was not alive */
    uint32_t checksum;
};

/* The keys with from <= key < to. If `open` is set, there is no upper bound and `to` is ignored. */
struct mvcc_span {
    struct bytes from;
    struct bytes to;
    bool open;
};

struct mvcc_index *mvcc_index_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void mvcc_index_free(struct mvcc_index *index);

/* From now on, a revision that supersedes a put marks that put's row (row_chunks_mark). */
void mvcc_index_mark_garbage_in(struct mvcc_index *index, struct row_chunks *chunks);

/* ---- changes ---- */

/* Adds a put of `key` at `revision`. Sets *entry to the key's new state; entry->key points into the index.
 * The row is made from *entry, so the caller then stores its checksum in the place that is returned.
 * `replaced` may be NULL. */
uint32_t *mvcc_index_put(struct mvcc_index *index, struct bytes key, struct mvcc_revision revision,
                         struct mvcc_entry *entry, struct mvcc_replaced *replaced);
/* Adds a tombstone at `revision`. Returns false, and changes nothing, if the key is not alive. */
bool mvcc_index_tombstone(struct mvcc_index *index, struct bytes key, struct mvcc_revision revision);
/* Adds a key or, if it is already the last one, a revision of it. `record` has one revision and is copied.
 * Its key must not sort before any other. For index_load.h. */
void mvcc_index_restore(struct mvcc_index *index, const struct key_record *record);

/* Removes the revisions of `key` that nobody may ask for after a compaction at `at`: all revisions before
 * the newest one <= `at`, and that one too if it is a tombstone below `at`. A tombstone exactly at `at`
 * stays until the next compaction, because a watch may still start there. A key without revisions is
 * removed. Keys may be compacted one by one, in any order and at any time. Returns whether `revision`, which
 * is <= `at`, was kept. */
bool mvcc_index_compact(struct mvcc_index *index, struct bytes key, int64_t at,
                        struct mvcc_revision revision);
/* Whether the index has this revision of `key`. */
bool mvcc_index_has(const struct mvcc_index *index, struct bytes key, struct mvcc_revision revision);
/* The first compaction that may remove `revision` of `key`. INT64_MAX: it is the live put; 0: it is removed already. */
int64_t mvcc_index_garbage_at(const struct mvcc_index *index, struct bytes key,
                              struct mvcc_revision revision);
/* Whether a compaction at `at` keeps `revision` of `key`: it must be the newest one <= `at` and not a
 * tombstone below `at`. If keep_tombstone is false, a tombstone at `at` is not kept either. */
bool mvcc_index_keeps(const struct mvcc_index *index, struct bytes key, struct mvcc_revision revision,
                      int64_t at, bool keep_tombstone);

/* ---- lookups ---- */

/* Returns false if the key did not exist at `at`. */
bool mvcc_index_find(const struct mvcc_index *index, struct bytes key, int64_t at, struct mvcc_entry *entry);
/* The number of live keys in the span at `at`. Takes O(log n) if nothing changed after `at`, otherwise O(keys
 * in the span). */
uint64_t mvcc_index_count(const struct mvcc_index *index, const struct mvcc_span *span, int64_t at);

/* A position in key order. It is valid until the index changes, except by mvcc_index_cursor_tombstone. */
struct mvcc_index_cursor {
    struct mvcc_index_leaf *leaf;
    unsigned slot;
    bool is_backward; /* the next key is the smaller one */
};

/* Positions the cursor before the first key >= `key`, or > `key` if `after` is set. */
struct mvcc_index_cursor mvcc_index_seek(const struct mvcc_index *index, struct bytes key, bool after);
/* Positions a backward cursor after the last key of the span. */
struct mvcc_index_cursor mvcc_index_seek_end(const struct mvcc_index *index, const struct mvcc_span *span);
/* Whether a cursor that began in the span has left it when it comes to `key`. */
static inline bool mvcc_index_has_left(const struct mvcc_index_cursor *cursor, const struct mvcc_span *span,
                                       struct bytes key)
{
    if (cursor->is_backward) return bytes_compare(key, span->from) < 0;
    return !span->open && bytes_compare(key, span->to) >= 0;
}
/* Moves to the next key. Returns 1 and sets *entry if the key was alive at `at`, 0 and sets only entry->key
 * if not, and -1 at the end. */
int mvcc_index_next(struct mvcc_index_cursor *cursor, int64_t at, struct mvcc_entry *entry);
/* Moves a forward cursor past the next keys that are deleted in the newest state: dozens at once, but maybe not all. */
void mvcc_index_skip_deleted(struct mvcc_index_cursor *cursor);
/* Moves to the next key. Returns whether a compaction at `at` keeps any of its revisions (see
 * mvcc_index_keeps), and -1 at the end. If keep_tombstone is false, a key that was deleted at `at` does not
 * count even if the same transaction put it again: etcd's HashKV looks no further than the tombstone. */
int mvcc_index_next_kept(struct mvcc_index_cursor *cursor, int64_t at, bool keep_tombstone);
/* Moves to the next key and returns all its revisions (key_record.h); NULL at the end. */
const struct key_record *mvcc_index_next_record(struct mvcc_index_cursor *cursor);
/* Adds a tombstone at `revision` to the key that mvcc_index_next has just returned, which must be alive. The
 * cursor stays valid. */
void mvcc_index_cursor_tombstone(struct mvcc_index *index, struct mvcc_index_cursor *cursor,
                                 struct mvcc_revision revision);

/* ---- groups: a search can pass over dozens of keys at once if their numbers are of no interest ---- */

struct mvcc_numbers {
    int64_t created, modified, version;
};

struct mvcc_group {
    unsigned live;                   /* how many of its keys are alive */
    struct mvcc_numbers least, most; /* no live key has a number outside these bounds */
    struct bytes last_key;           /* in the cursor's direction */
    struct mvcc_index_cursor after;
};

/* Describes the next keys of the cursor as of `at`; all are in the span. Returns false if it cannot: near the end of the
 * span, and near a key that changed after `at`. The bounds are computed on demand, and kept until the next change. */
bool mvcc_index_peek_group(struct mvcc_index_cursor cursor, const struct mvcc_span *span, int64_t at,
                           struct mvcc_group *group);

/* ---- statistics ---- */

/* The number of keys (including deleted ones that still have a tombstone), of live keys, and of revisions. */
uint64_t mvcc_index_keys(const struct mvcc_index *index);
uint64_t mvcc_index_live_keys(const struct mvcc_index *index);
uint64_t mvcc_index_revisions(const struct mvcc_index *index);

/* Asserts the invariants of the whole tree, its counts and histories. For tests. */
void mvcc_index_verify(const struct mvcc_index *index);

#endif
