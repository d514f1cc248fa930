#include "mvcc/row_chunks.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/number.h"
#include "mvcc/store.h"

#include <assert.h>
#include <stdlib.h>

enum { CHUNK_BYTES = 16 << 10, GROUP_CHUNKS = 64 };
#define NO_GARBAGE INT64_MAX

/* The rows from one revision up to the next chunk. The fields of mvcc_revision and row_sum are laid out without gaps. */
struct row_chunk {
    int64_t main;
    int64_t garbage_at; /* the lowest compaction revision that may remove a row of this chunk */
    uint64_t size;
    uint32_t crc;
    uint32_t sub;
};

struct row_group {
    /* all chunks summed up as one; size and crc are not set while the group is open */
    struct row_chunk total;
    struct row_chunk *chunks;
    size_t count;
};

/* ---- size and CRC of adjacent rows ---- */

void row_sum_add(struct row_sum *sum, const struct mvcc_row *row, uint32_t checksum)
{
    struct mvcc_row_key key = mvcc_row_key_of(row->revision, row->deleted);
    struct bytes value = row->key_value;
    uint32_t crc = crc32c(sum->crc, key.data, key.size);
    sum->crc =
        checksum != 0 ? crc32c_combine(crc, checksum, value.size) : crc32c(crc, value.data, value.size);
    sum->size += key.size + value.size;
}

/* ---- chunks ---- */

static struct mvcc_revision first_revision_of(const struct row_chunk *chunk)
{
    return (struct mvcc_revision){chunk->main, chunk->sub};
}

static struct row_sum sum_of(const struct row_chunk *chunk)
{
    return (struct row_sum){chunk->size, chunk->crc};
}

static void set_sum(struct row_chunk *chunk, struct row_sum sum)
{
    chunk->size = sum.size;
    chunk->crc = sum.crc;
}

static void join_chunks(struct row_chunk *chunk, const struct row_chunk *later)
{
    chunk->crc = crc32c_combine(chunk->crc, later->crc, later->size);
    chunk->size += later->size;
    chunk->garbage_at = min_int64(chunk->garbage_at, later->garbage_at);
}

static void note_garbage(struct row_group *group, struct row_chunk *chunk, int64_t at)
{
    chunk->garbage_at = min_int64(chunk->garbage_at, at);
    group->total.garbage_at = min_int64(group->total.garbage_at, at);
}

/* ---- groups ---- */

static void resize_group(struct row_group *group, size_t count)
{
    group->chunks = mem_realloc(group->chunks, count * sizeof(group->chunks[0]));
}

/* Joins neighbouring chunks that compactions have made small, and computes the total. */
static void sum_up(struct row_group *group)
{
    struct row_chunk *last = group->chunks;
    group->total = *last;
    for (size_t i = 1; i < group->count; i++) {
        const struct row_chunk *chunk = &group->chunks[i];
        join_chunks(&group->total, chunk);
        if (last->size == 0 || chunk->size == 0 || last->size + chunk->size <= CHUNK_BYTES)
            join_chunks(last, chunk);
        else
            *++last = *chunk;
    }

    group->count = (size_t)(last - group->chunks) + 1;
    resize_group(group, group->count);
}

static void close_last_group(struct row_chunks *chunks)
{
    if (chunks->is_open) sum_up(&chunks->groups[chunks->count - 1]);
    chunks->is_open = false;
}

static void open_group(struct row_chunks *chunks, struct row_chunk first)
{
    close_last_group(chunks);
    ARRAY_RESERVE(chunks->groups, chunks->capacity, chunks->count + 1);
    struct row_group *group = &chunks->groups[chunks->count++];
    *group = (struct row_group){.total = first, .count = 1};
    resize_group(group, GROUP_CHUNKS);
    group->chunks[0] = first;
    chunks->is_open = true;
}

/* Moves a group's chunks to the group before, and removes it. Returns false if there is no room. */
static bool merge_with_previous(struct row_chunks *chunks, size_t index)
{
    struct row_group *group = &chunks->groups[index];
    if (index == 0 || group[-1].count + group->count > GROUP_CHUNKS) return false;

    struct row_group *previous = group - 1;
    resize_group(previous, previous->count + group->count);
    memcpy(previous->chunks + previous->count, group->chunks, group->count * sizeof(group->chunks[0]));
    previous->count += group->count;
    sum_up(previous);

    free(group->chunks);
    memmove(group, group + 1, (--chunks->count - index) * sizeof(*group));
    return true;
}

/* ---- adding rows and marking garbage ---- */

void row_chunks_deinit(struct row_chunks *chunks)
{
    for (size_t i = 0; i < chunks->count; i++) free(chunks->groups[i].chunks);
    free(chunks->groups);
    *chunks = (struct row_chunks){0};
}

/* Makes sure that the last chunk can take the row of `revision`, and returns its group. */
static struct row_group *make_room(struct row_chunks *chunks, struct mvcc_revision revision)
{
    struct row_chunk empty = {.main = revision.main, .sub = (uint32_t)revision.sub, .garbage_at = NO_GARBAGE};
    if (chunks->is_open) {
        struct row_group *group = &chunks->groups[chunks->count - 1];
        if (group->chunks[group->count - 1].size < CHUNK_BYTES) return group;
        if (group->count < GROUP_CHUNKS) {
            group->chunks[group->count++] = empty;
            return group;
        }
    }
    open_group(chunks, empty);
    return &chunks->groups[chunks->count - 1];
}

void row_chunks_append(struct row_chunks *chunks, const struct mvcc_row *row, uint32_t checksum)
{
    struct row_group *group = make_room(chunks, row->revision);
    struct row_chunk *chunk = &group->chunks[group->count - 1];
    struct row_sum sum = sum_of(chunk);
    row_sum_add(&sum, row, checksum);
    set_sum(chunk, sum);
    if (row->deleted) note_garbage(group, chunk, row->revision.main);
}

void row_chunks_append_sum(struct row_chunks *chunks, struct mvcc_revision first, struct row_sum sum,
                           int64_t first_tombstone)
{
    struct row_group *group = make_room(chunks, first);
    struct row_chunk *chunk = &group->chunks[group->count - 1];
    join_chunks(chunk, &(const struct row_chunk){.size = sum.size, .crc = sum.crc, .garbage_at = NO_GARBAGE});
    if (first_tombstone != 0) note_garbage(group, chunk, first_tombstone);
}

void row_chunks_join(struct row_chunks *chunks, struct row_chunks *newer)
{
    close_last_group(chunks);
    close_last_group(newer);
    ARRAY_RESERVE(chunks->groups, chunks->capacity, chunks->count + newer->count);
    for (size_t i = 0; i < newer->count; i++) chunks->groups[chunks->count++] = newer->groups[i];
    newer->count = 0;
    row_chunks_deinit(newer);
}

/* Returns the last of `count` items that begins at or before `revision`. Each item starts with a row_chunk. */
static void *find(void *items, size_t count, size_t item_size, struct mvcc_revision revision)
{
    char *low = items;
    while (count > 1) {
        size_t half = count / 2;
        void *middle = low + half * item_size;
        if (mvcc_revision_compare(first_revision_of(middle), revision) <= 0) low = middle;
        count -= half;
    }
    return low;
}

void row_chunks_mark(struct row_chunks *chunks, struct mvcc_revision revision, int64_t at)
{
    assert(chunks->count > 0);
    struct row_group *group = find(chunks->groups, chunks->count, sizeof(*group), revision);
    note_garbage(group, find(group->chunks, group->count, sizeof(group->chunks[0]), revision), at);
}

/* ---- a compaction's pass ---- */

struct row_pass row_chunks_begin(struct row_chunks *chunks, int64_t at)
{
    close_last_group(chunks); /* so that no group of the pass gains rows */
    return (struct row_pass){.at = at};
}

/* Whether the compaction at `at` keeps all rows of `chunk`, which may also be a group's total. `next` is the
 * following chunk or group; NULL: there is none. */
static bool is_kept(const struct row_chunk *chunk, const struct row_chunk *next, int64_t at)
{
    return chunk->garbage_at > at && next != NULL && next->main <= at;
}

static struct row_step step_to_read(const struct row_chunk *chunk)
{
    return (struct row_step){.kind = ROWS_TO_READ, .sum = sum_of(chunk), .from = first_revision_of(chunk)};
}

static void leave_group(struct row_chunks *chunks, struct row_pass *pass)
{
    if (pass->chunk > 0) sum_up(&chunks->groups[pass->group]);
    if (!merge_with_previous(chunks, pass->group)) pass->group++;
    pass->chunk = 0;
}

struct row_step row_chunks_next(struct row_chunks *chunks, struct row_pass *pass)
{
    if (pass->chunk > 0) {
        const struct row_group *group = &chunks->groups[pass->group];
        if (pass->chunk == group->count || group->chunks[pass->chunk].main > pass->at)
            leave_group(chunks, pass);
    }
    if (pass->group == chunks->count || chunks->groups[pass->group].total.main > pass->at)
        return (struct row_step){.kind = ROWS_ENDED};

    struct row_group *group = &chunks->groups[pass->group];
    const struct row_chunk *next = pass->group + 1 < chunks->count ? &group[1].total : NULL;
    if (pass->chunk == 0 && is_kept(&group->total, next, pass->at)) {
        struct row_step step = {.kind = ROWS_KEPT, .sum = sum_of(&group->total)};
        leave_group(chunks, pass);
        return step;
    }

    struct row_chunk *chunk = &group->chunks[pass->chunk++];
    if (pass->chunk < group->count) next = chunk + 1;
    if (is_kept(chunk, next, pass->at)) return (struct row_step){.kind = ROWS_KEPT, .sum = sum_of(chunk)};
    chunk->garbage_at = NO_GARBAGE;
    return step_to_read(chunk);
}

void row_chunks_preview(const struct row_chunks *chunks, const struct row_pass *pass,
                        bool (*visit)(void *context, struct row_step step), void *context)
{
    for (size_t i = pass->group; i < chunks->count && chunks->groups[i].total.main <= pass->at; i++) {
        const struct row_group *group = &chunks->groups[i];
        if (group->total.garbage_at > pass->at) continue;
        for (size_t j = i == pass->group ? pass->chunk : 0; j < group->count; j++)
            if (group->chunks[j].garbage_at <= pass->at && !visit(context, step_to_read(&group->chunks[j])))
                return;
    }
}

void row_chunks_replace(struct row_chunks *chunks, const struct row_pass *pass, struct row_sum left)
{
    set_sum(&chunks->groups[pass->group].chunks[pass->chunk - 1], left);
}
