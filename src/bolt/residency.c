#include "bolt/residency.h"

#include "base/memory.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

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

/* The part of the map that belongs to the extent and to the transaction's pages. */
static struct bytes mapped(const struct bolt_tx *tx, struct bolt_extent extent)
{
    uint64_t from = extent.first * FS_SECTION, to = from + extent.count * FS_SECTION;
    if (to > bolt_size(tx)) to = bolt_size(tx);
    return from < to ? bytes_of(tx->map->data + from, (size_t)(to - from)) : BYTES_EMPTY;
}

static bool is_cached(const struct bolt_tx *tx, uint64_t block)
{
    struct bolt_extent section = {block / FS_SECTION_BLOCKS, 1};
    uint32_t *blocks = cached_blocks(tx->residency, section.first), bit = 1u << block % FS_SECTION_BLOCKS;
    if ((*blocks & bit) != 0) return true;
    struct bytes part = mapped(tx, section);
    *blocks |= fs_file_cached(tx->db->file, part.data, part.size);
    return (*blocks & bit) != 0;
}

struct error *bolt_require_cached(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    if (id >= tx->meta.high_water) return NULL; /* page_open names the damage */
    uint64_t last = ((id + pages) * tx->meta.page_size - 1) / FS_BLOCK;
    for (uint64_t block = id * tx->meta.page_size / FS_BLOCK; block <= last; block++) {
        if (is_cached(tx, block)) continue;
        uint64_t first = block / FS_SECTION_BLOCKS;
        tx->residency->missed = (struct bolt_extent){first, last / FS_SECTION_BLOCKS - first + 1};
        return error_new(ERROR_WOULD_BLOCK, "page %" PRIu64 " is not in the page cache", id);
    }
    return NULL;
}

/* It reads through the map, because on some file systems (ZFS) a pread fills another cache. */
void bolt_fetch(const struct bolt_tx *tx, const struct bolt_extent *extents, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct bytes part = mapped(tx, extents[i]);
        if (part.size > 0) fs_file_prefetch(tx->db->file, part.data, part.size);
    }
    for (size_t i = 0; i < count; i++) {
        struct bytes part = mapped(tx, extents[i]);
        for (size_t at = 0; at < part.size; at += FS_BLOCK) (void)((const volatile uint8_t *)part.data)[at];
    }
}
