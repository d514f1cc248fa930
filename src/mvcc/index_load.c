#include "mvcc/index_load.h"

#include "base/arena.h"
#include "base/array.h"
#include "base/memory.h"
#include "mvcc/key_record.h"

#include <assert.h>
#include <stdlib.h>

struct index_row {
    uint64_t digit; /* the part of the key that is being compared */
    const struct key_record *record;
    int64_t lease;
};

void index_rows_add(struct index_rows *rows, struct bytes key, struct mvcc_revision revision, bool tombstone,
                    int64_t created, int64_t version, int64_t lease, uint32_t checksum)
{
    if (rows->arena == NULL) rows->arena = arena_new();
    ARRAY_RESERVE(rows->items, rows->capacity, rows->count + 1);
    struct key_moment moment = {revision.main, key_moment_pack(revision, tombstone), 0};
    struct key_record *record = key_record_new(rows->arena, key, moment, created, version);
    record->checksum = checksum;
    rows->items[rows->count++] = (struct index_row){.record = record, .lease = tombstone ? 0 : lease};
}

void index_rows_append(struct index_rows *rows, struct index_rows *from, size_t first, size_t count)
{
    assert(first + count <= from->count);
    ARRAY_RESERVE(rows->items, rows->capacity, rows->count + count);
    memcpy(rows->items + rows->count, from->items + first, count * sizeof(rows->items[0]));
    rows->count += count;

    if (rows->arena == NULL) rows->arena = arena_new();
    arena_adopt(rows->arena, from->arena);
    from->arena = NULL;
}

void index_rows_deinit(struct index_rows *rows)
{
    arena_free(rows->arena);
    free(rows->items);
    *rows = (struct index_rows){0};
}

/* ---- sorting ----
 *
 * A comparison of whole keys would have to follow two pointers. So the rows are sorted by a number that holds
 * the next bytes of their keys, and then each group of rows with equal numbers by the following bytes, and so
 * on. The order of rows with equal keys does not change.
 */
enum { DIGIT_BYTES = 7, DIGIT_CONTINUES = DIGIT_BYTES + 1 };

/* Packs the next 7 bytes of a key into a number that sorts like the key. The lowest byte is the count of those
 * bytes, or DIGIT_CONTINUES if the key is longer. */
static uint64_t digit_at(struct bytes key, size_t depth)
{
    uint8_t digit[DIGIT_BYTES + 1] = {0};
    size_t left = key.size - depth;
    digit[DIGIT_BYTES] = (uint8_t)(left < DIGIT_CONTINUES ? left : DIGIT_CONTINUES);
    if (left > 0) memcpy(digit, key.data + depth, left < DIGIT_BYTES ? left : DIGIT_BYTES);
    return be64_get(digit);
}

/* Sets each row's digit, skipping the bytes that all keys share from `depth` on. Returns the digits' offset. */
static size_t compute_digits(struct index_row *rows, size_t count, size_t depth)
{
    struct bytes first = key_record_key(rows[0].record);
    size_t shared = first.size;
    for (size_t i = 1; i < count && shared > depth; i++) {
        struct bytes key = key_record_key(rows[i].record);
        if (key.size < shared) shared = key.size;
        if (memcmp(key.data + depth, first.data + depth, shared - depth) == 0) continue;
        for (shared = depth; key.data[shared] == first.data[shared];) shared++;
    }
    for (size_t i = 0; i < count; i++) rows[i].digit = digit_at(key_record_key(rows[i].record), shared);
    return shared;
}

/* Sorts rows by `digit`. Merge sort is used because it is stable, and fast on rows that are already in order. `spare`
 * is scratch space for half of the rows. */
static void sort_by_digit(struct index_row *rows, size_t count, struct index_row *spare)
{
    if (count < 2) return;
    size_t half = count / 2;
    sort_by_digit(rows, half, spare);
    sort_by_digit(rows + half, count - half, spare);
    if (rows[half - 1].digit <= rows[half].digit) return;
    memcpy(spare, rows, half * sizeof(rows[0]));
    const struct index_row *left = spare, *right = rows + half, *end = rows + count;
    while (left < spare + half) *rows++ = right < end && right->digit < left->digit ? *right++ : *left++;
}

/* Sorts rows whose keys share their first `depth` bytes. A group with more than half of the rows is sorted by
 * the loop, so the recursion is never deep. */
static void sort_rows(struct index_row *rows, size_t count, struct index_row *spare, size_t depth)
{
    while (count > 1) {
        struct index_row *large = NULL;
        size_t large_count = 0, size;
        depth = compute_digits(rows, count, depth) + DIGIT_BYTES;
        sort_by_digit(rows, count, spare);
        for (size_t i = 0; i < count; i += size) {
            for (size = 1; i + size < count && rows[i + size].digit == rows[i].digit;) size++;
            /* the keys of this group are all equal */
            if ((rows[i].digit & UINT8_MAX) != DIGIT_CONTINUES) continue;
            if (size <= count / 2) {
                sort_rows(rows + i, size, spare, depth);
            } else {
                large = rows + i;
                large_count = size;
            }
        }
        rows = large;
        count = large_count;
    }
}

/* How many rows ahead to prefetch: after sorting, the records are scattered in memory. */
enum { PREFETCH = 16 };

void index_rows_load(struct index_rows *rows, struct mvcc_index *index, const struct mvcc_leases *leases)
{
    struct index_row *spare = mem_alloc(rows->count / 2 * sizeof(*spare));
    sort_rows(rows->items, rows->count, spare, 0);
    free(spare);

    for (size_t i = 0; i < rows->count; i++) {
        const struct index_row *row = &rows->items[i];
        if (i + PREFETCH < rows->count) __builtin_prefetch(row[PREFETCH].record);
        struct bytes key = key_record_key(row->record);
        mvcc_index_restore(index, row->record);
        if (row->lease == 0 || leases->attach == NULL) continue;
        bool is_newest = i + 1 == rows->count || !bytes_equal(key, key_record_key(row[1].record));
        if (is_newest) leases->attach(leases->context, row->lease, key);
    }
    index_rows_deinit(rows);
}
