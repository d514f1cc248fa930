/* key_record: what the index stores for one key: its bytes and its revisions. Private to src/mvcc.
 *
 * A record is a single allocation. Its tail depends on its kind:
 *
 *     FRESH     key                          one revision: the first of its generation, or a tombstone
 *     AGED      created, version, key        one put; earlier ones of its generation were compacted
 *     HISTORY   pointer to a history, key    several revisions
 *
 * In every kind, `main` is the newest revision. The header has only 16 bytes, so in the rare record whose sub-revision
 * or key size does not fit there, a struct key_record_wide precedes the tail.
 */
#ifndef MVCC_KEY_RECORD_H
#define MVCC_KEY_RECORD_H

#include "mvcc/index.h"

#include <assert.h>

enum key_record_kind { KEY_RECORD_FRESH, KEY_RECORD_AGED, KEY_RECORD_HISTORY };

enum { KEY_RECORD_NARROW_BITS = 14 };
#define KEY_TOMBSTONE (1u << 31) /* flag in `sub`: the revision is a tombstone */

struct arena;

struct key_record {
    int64_t main;
    uint32_t checksum; /* the backend_checksum of the newest revision's row */
    uint32_t kind : 2, is_tombstone : 1, is_wide : 1;
    uint32_t sub : KEY_RECORD_NARROW_BITS; /* unused if there is a history */
    uint32_t key_size : KEY_RECORD_NARROW_BITS;
    struct key_record_wide {
        uint32_t sub, key_size;
    } wide[];
};
_Static_assert(sizeof(struct key_record) == 16, "the index has one for each key");

/* One revision in a history. */
struct key_moment {
    int64_t main;
    uint32_t sub;   /* includes KEY_TOMBSTONE */
    uint32_t start; /* index of the first moment of its generation */
};

/* The revisions of a record of any kind, in the form of a history. */
struct key_past {
    const struct key_moment *moments;
    uint32_t count;
    int64_t created;
    int64_t version;
    struct key_moment single;
};

static inline enum key_record_kind key_record_kind(const struct key_record *record)
{
    return (enum key_record_kind)record->kind;
}

static inline size_t key_record_tail_size(enum key_record_kind kind)
{
    static const uint8_t sizes[] = {[KEY_RECORD_FRESH] = 0,
                                    [KEY_RECORD_AGED] = 2 * sizeof(int64_t),
                                    [KEY_RECORD_HISTORY] = sizeof(void *)};
    return sizes[kind];
}

static inline uint8_t *key_record_tail(const struct key_record *record)
{
    return (uint8_t *)(uintptr_t)(record->wide + record->is_wide);
}

static inline struct bytes key_record_key(const struct key_record *record)
{
    return bytes_of(key_record_tail(record) + key_record_tail_size(key_record_kind(record)),
                    record->is_wide ? record->wide->key_size : record->key_size);
}

static inline bool key_record_alive(const struct key_record *record)
{
    return !record->is_tombstone;
}

struct mvcc_revision key_record_newest(const struct key_record *record);

static inline struct mvcc_revision key_moment_revision(const struct key_moment *moment)
{
    return (struct mvcc_revision){moment->main, (int64_t)(moment->sub & ~KEY_TOMBSTONE)};
}

static inline bool key_moment_is(const struct key_moment *moment, struct mvcc_revision revision)
{
    return moment->main == revision.main && (int64_t)(moment->sub & ~KEY_TOMBSTONE) == revision.sub;
}

static inline bool key_moment_tombstone(const struct key_moment *moment)
{
    return (moment->sub & KEY_TOMBSTONE) != 0;
}

/* Combines `sub` of the revision with the tombstone flag. */
uint32_t key_moment_pack(struct mvcc_revision revision, bool tombstone);

/* Creates a record with one revision, in `arena` or, if that is NULL, on the heap. `created` and `version`
 * are ignored for a tombstone. */
struct key_record *key_record_new(struct arena *arena, struct bytes key, struct key_moment moment,
                                  int64_t created, int64_t version);
/* Copies a record that has one revision to the heap. */
struct key_record *key_record_copy(const struct key_record *record);
void key_record_free(struct key_record *record);
/* Fills *past, which borrows from the record. Do not copy *past: it may point into itself. */
void key_record_past(const struct key_record *record, struct key_past *past);
/* Returns false, and sets only entry->key, if the key did not exist at `at`. */
bool key_record_find(const struct key_record *record, int64_t at, struct mvcc_entry *entry);
/* Adds a revision. The record may move. */
void key_record_append(struct key_record **slot, struct mvcc_revision revision, bool tombstone);
/* Removes the oldest `drop` moments; at least one must remain. The record may move. */
void key_record_trim(struct key_record **slot, uint32_t drop);
/* The number of moments with main <= at. The newest of them is the last one counted. */
uint32_t key_past_until(const struct key_past *past, int64_t at);
/* Finds the moments with main <= `at` that a compaction at `at` keeps. They are [*first, return value). */
uint32_t key_past_kept(const struct key_past *past, int64_t at, uint32_t *first);
/* Asserts the invariants and returns the number of revisions. */
uint64_t key_record_verify(const struct key_record *record);

#endif
