#include "bolt/residency.h"

#include "base/memory.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { BLOCK = 4096, SECTION_BLOCKS = 32, SECTION = BLOCK * SECTION_BLOCKS, SECTIONS_AHEAD_MAX = 8 };

void bolt_set_residency(struct bolt_tx *tx, struct bolt_residency *residency)
{
    assert(!tx->writable);
    tx->residency = residency;
}

static uint32_t *cached_blocks(struct bolt_residency *residency, uint64_t section)
{
    if (section >= residency->count) {
        size_t count = (size_t)(section + section / 4 + 1);
        residency->cached = mem_realloc(residency->cached, count * sizeof(uint32_t));
        memset(residency->cached + residency->count, 0, (count - residency->count) * sizeof(uint32_t));
        residency->count = count;
    }
    return &residency->cached[section];
}

void bolt_residency_add(struct bolt_residency *residency, struct bolt_extent extent)
{
    for (uint64_t i = 0; i < extent.count; i++) *cached_blocks(residency, extent.first + i) = UINT32_MAX;
}

void bolt_residency_clear(struct bolt_residency *residency)
{
    free(residency->cached);
    *residency = (struct bolt_residency){0};
}

static bool is_cached(const struct bolt_tx *tx, uint64_t block)
{
    uint32_t *blocks = cached_blocks(tx->residency, block / SECTION_BLOCKS),
             bit = 1u << block % SECTION_BLOCKS;
    if ((*blocks & bit) == 0 && fs_file_is_cached(tx->db->file, block * BLOCK)) *blocks |= bit;
    return (*blocks & bit) != 0;
}

bool bolt_is_known_cached(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    const struct bolt_residency *residency = tx->residency;
    if (residency == NULL || pages == 0) return true;

    uint64_t end = (id + pages) * tx->meta.page_size;
    for (uint64_t block = id * tx->meta.page_size / BLOCK; block * BLOCK < end; block++) {
        uint64_t section = block / SECTION_BLOCKS;
        if (section >= residency->count || (residency->cached[section] >> block % SECTION_BLOCKS & 1) == 0)
            return false;
    }
    return true;
}

/* Records which sections to fetch. The read-ahead doubles while the misses are sequential. */
static void note_miss(struct bolt_residency *residency, uint64_t first, uint64_t last)
{
    struct bolt_extent before = residency->missed;
    uint64_t count = first == before.first + before.count ? 2 * before.count : 0;
    if (count > SECTIONS_AHEAD_MAX) count = SECTIONS_AHEAD_MAX;
    residency->missed = (struct bolt_extent){first, first + count > last ? count : last - first + 1};
}

struct error *bolt_require_cached(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    if (id >= tx->meta.high_water) return NULL; /* page_open will report the bad page number */
    uint64_t last = ((id + pages) * tx->meta.page_size - 1) / BLOCK;
    for (uint64_t block = id * tx->meta.page_size / BLOCK; block <= last; block++) {
        if (is_cached(tx, block)) continue;
        note_miss(tx->residency, block / SECTION_BLOCKS, last / SECTION_BLOCKS);
        return error_new(ERROR_WOULD_BLOCK, "page %" PRIu64 " is not in the page cache", id);
    }
    return NULL;
}

/* Returns the extent's bytes in the memory map, cut off at the transaction's last page. */
static struct bytes mapped(const struct bolt_tx *tx, struct bolt_extent extent)
{
    uint64_t from = extent.first * SECTION, to = from + extent.count * SECTION;
    if (to > bolt_size(tx)) to = bolt_size(tx);
    return from < to ? bytes_of(tx->map->data + from, (size_t)(to - from)) : BYTES_EMPTY;
}

/* Touches the pages through the memory map, so that the reader has no page faults later. */
void bolt_fetch(const struct bolt_tx *tx, const struct bolt_extent *extents, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct bytes part = mapped(tx, extents[i]);
        if (part.size > 0) fs_file_advise(tx->db->file, extents[i].first * SECTION, part.size, FS_WILL_NEED);
    }
    for (size_t i = 0; i < count; i++) {
        struct bytes part = mapped(tx, extents[i]);
        for (size_t at = 0; at < part.size; at += BLOCK) (void)((const volatile uint8_t *)part.data)[at];
    }
}
