#include "bolt/residency.h"

#include "base/array.h"
#include "base/memory.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum { OWN_PAGES_AHEAD = 32 };

/* These sizes are in blocks of FS_BLOCK bytes. */
enum {
    SECTION_BLOCKS = FS_SECTION / FS_BLOCK,
    FETCHED_MIN = 4, /* the least that a miss fetches: enough for a leaf with values of a few kilobytes */
    READ_AHEAD_MAX = 256,
    GAP_MAX = 8, /* the largest gap between two misses that still continues a short run */
};

/* What the kernel has said about the blocks of one section of the file, with one bit for each block. */
struct bolt_section {
    uint32_t cached;
    uint32_t epoch; /* `cached` is out of date unless this equals bolt_residency.epoch */
    uint32_t asked; /* the blocks that the kernel was asked about; those that are not `cached` are missing */
    uint32_t attempt;    /* `asked` is out of date unless this equals bolt_residency.attempt */
    uint32_t was_cached; /* in any epoch */
};

static uint64_t end_of(struct bolt_extent extent)
{
    return extent.first + extent.count;
}

uint64_t bolt_extents_bytes(const struct bolt_extents *extents)
{
    uint64_t blocks = 0;
    for (size_t i = 0; i < extents->count; i++) blocks += extents->items[i].count;
    return blocks * FS_BLOCK;
}

static struct bolt_extent blocks_of(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    uint64_t first = id * tx->meta.page_size / FS_BLOCK;
    return (struct bolt_extent){first, howmany((id + pages) * tx->meta.page_size, FS_BLOCK) - first};
}

/* Returns the extent's bytes in the memory map, cut off at the transaction's last page. */
static struct bytes mapped(const struct bolt_tx *tx, struct bolt_extent extent)
{
    uint64_t from = extent.first * FS_BLOCK, to = MIN(end_of(extent) * FS_BLOCK, bolt_size(tx));
    return from < to ? bytes_of(tx->map->data + from, (size_t)(to - from)) : BYTES_EMPTY;
}

/* ---- finding out which blocks are cached ---- */

void bolt_set_residency(struct bolt_tx *tx, struct bolt_residency *residency)
{
    assert(!tx->writable);
    tx->residency = residency != NULL ? residency : tx->own_residency;
    if (residency != NULL) residency->attempt++;
}

struct bolt_residency *bolt_residency_new_own(const struct bolt *db)
{
    const struct bolt_residency own = {
        .waits = true,
        .pages_ahead = OWN_PAGES_AHEAD,
        .has_seen_eviction = db->is_passing, /* it evicts pages itself */
    };
    return mem_dup(&own, sizeof(own));
}

static uint32_t bit_of(uint64_t block)
{
    return UINT32_C(1) << block % SECTION_BLOCKS;
}

static void grow_sections(struct bolt_residency *residency, size_t count)
{
    size_t size = sizeof(struct bolt_section);
    residency->sections = mem_realloc(residency->sections, count * size);
    memset(residency->sections + residency->section_count, 0, (count - residency->section_count) * size);
    residency->section_count = count;
}

/* Returns the section that contains `block`, without the answers that are out of date. */
static struct bolt_section *section_of(struct bolt_residency *residency, uint64_t block)
{
    size_t index = (size_t)(block / SECTION_BLOCKS);
    if (index >= residency->section_count) grow_sections(residency, index + index / 4 + 1);

    struct bolt_section *section = &residency->sections[index];
    if (section->epoch != residency->epoch)
        *section = (struct bolt_section){.epoch = residency->epoch, .was_cached = section->was_cached};
    if (section->attempt != residency->attempt) section->asked = 0;
    section->attempt = residency->attempt;
    return section;
}

void bolt_residency_add(struct bolt_residency *residency, struct bolt_extent extent)
{
    for (uint64_t block = extent.first; block < end_of(extent); block++)
        section_of(residency, block)->cached |= bit_of(block);
}

void bolt_residency_expire(struct bolt_residency *residency)
{
    residency->epoch++;
    residency->questions = 0;
}

void bolt_residency_clear(struct bolt_residency *residency)
{
    free(residency->sections);
    free(residency->missed.items);
    free(residency->leaving.items);
    *residency = (struct bolt_residency){0};
}

/* Asks the kernel which blocks are cached in the section that contains `block`. Returns false if the kernel
 * does not tell. */
static bool query_cached_blocks(const struct bolt_tx *tx, uint64_t block, uint32_t *cached)
{
    struct bytes section = mapped(tx, (struct bolt_extent){block - block % SECTION_BLOCKS, SECTION_BLOCKS});
    return section.size > 0 && fs_file_survey(tx->db->file, section.data, section.size, cached);
}

/* Returns the bitmap of the blocks that are being given back, in the section that contains `block`. */
static uint32_t leaving_blocks(const struct bolt_residency *residency, uint64_t block)
{
    uint64_t first = block - block % SECTION_BLOCKS;
    uint32_t bits = 0;
    for (size_t i = 0; i < residency->leaving.count; i++) {
        struct bolt_extent extent = residency->leaving.items[i];
        for (uint64_t at = MAX(extent.first, first); at < MIN(end_of(extent), first + SECTION_BLOCKS); at++)
            bits |= bit_of(at);
    }
    return bits;
}

static void ask_kernel(const struct bolt_tx *tx, struct bolt_section *section, uint64_t block)
{
    uint32_t cached;
    tx->residency->questions++;
    if (query_cached_blocks(tx, block, &cached)) {
        if ((section->was_cached & ~cached) != 0) tx->residency->has_seen_eviction = true;
        section->was_cached = cached;
        section->asked = UINT32_MAX;
        section->cached |= cached & ~leaving_blocks(tx->residency, block);
    } else {
        section->asked |= bit_of(block);
        if (fs_file_is_cached(tx->db->file, block * FS_BLOCK)) section->cached |= bit_of(block);
    }
}

static bool is_cached(const struct bolt_tx *tx, uint64_t block)
{
    struct bolt_section *section = section_of(tx->residency, block);
    if (((section->cached | section->asked) & bit_of(block)) == 0) ask_kernel(tx, section, block);
    return (section->cached & bit_of(block)) != 0;
}

/* ---- recording cache misses, with read-ahead ---- */

/* Whether a miss at `block` continues the run. A gap is allowed, because a scan skips blocks that are free or
 * cached. */
static bool continues_run(struct bolt_extent run, uint64_t block)
{
    uint64_t gap = MIN(MAX(run.count, GAP_MAX), SECTION_BLOCKS);
    return run.count > 0 && block >= end_of(run) && block < end_of(run) + gap;
}

/* Adds the miss to its run, and returns what to fetch: as much as the run has had so far, so that the amount doubles. */
static struct bolt_extent with_read_ahead(struct bolt_residency *residency, struct bolt_extent needed)
{
    struct bolt_extent *runs = residency->runs;
    size_t i = 0;
    while (i < BOLT_RUNS - 1 && !continues_run(runs[i], needed.first)) i++;
    uint64_t so_far = continues_run(runs[i], needed.first) ? runs[i].count : 0;
    uint64_t count = MAX(MAX(needed.count, FETCHED_MIN), MIN(so_far, READ_AHEAD_MAX));

    /* Do not count the gap in the run's length. Otherwise scattered misses would soon count as a long
     * scan. */
    memmove(runs + 1, runs, i * sizeof(*runs));
    runs[0] = (struct bolt_extent){needed.first - so_far, so_far + count};
    return (struct bolt_extent){needed.first, count};
}

static bool was_just_missed(const struct bolt_extents *missed, struct bolt_extent needed)
{
    if (missed->count == 0) return false;
    struct bolt_extent last = missed->items[missed->count - 1];
    return needed.first >= last.first && end_of(needed) <= end_of(last);
}

static bool is_worth_noting(const struct bolt_residency *residency, struct bolt_extent needed)
{
    return needed.count > 0 && residency->missed.count < BOLT_MISSED_MAX &&
           !was_just_missed(&residency->missed, needed);
}

static void note_miss(struct bolt_residency *residency, struct bolt_extent needed)
{
    if (is_worth_noting(residency, needed))
        ARRAY_ADD(residency->missed.items, residency->missed.count, with_read_ahead(residency, needed));
}

/* A branch page does not say how long its children are. Returns the most blocks that a child probably has, given the
 * size of one of them. */
static uint64_t likely_blocks(size_t child_bytes)
{
    enum { LEAST = 3 };
    return MIN(MAX(howmany(child_bytes, FS_BLOCK) + 1, LEAST), GAP_MAX);
}

/* Appends a child page's first block, and merges it with the previous extent if the gap is probably the rest of the
 * previous child. In an aged file, a longer gap holds leaves that are not needed until much later. */
static void append_child(struct bolt_extents *extents, struct bolt_extent child, uint64_t child_blocks)
{
    struct bolt_extent *last = extents->count > 0 ? &extents->items[extents->count - 1] : NULL;
    if (last != NULL && child.first >= end_of(*last) && child.first < end_of(*last) + child_blocks)
        last->count = end_of(child) - last->first;
    else
        ARRAY_ADD(extents->items, extents->count, child);
}

static void begin_reading(const struct bolt_tx *tx, struct bolt_extent extent)
{
    size_t size = mapped(tx, extent).size;
    if (size > 0) fs_file_advise(tx->db->file, extent.first * FS_BLOCK, size, FS_WILL_NEED);
}

/* Touches the pages through the memory map, so that the reader has no page faults later. */
static void touch(const struct bolt_tx *tx, struct bolt_extent extent)
{
    struct bytes part = mapped(tx, extent);
    for (size_t at = 0; at < part.size; at += FS_BLOCK) {
        (void)((const volatile uint8_t *)part.data)[at];
        bolt_note_progress(tx);
    }
}

/* Has a page fault read the block and its neighbors, and remembers the block in order to notice its eviction. */
static void leave_to_kernel(const struct bolt_tx *tx, uint64_t block)
{
    touch(tx, (struct bolt_extent){block, 1});
    section_of(tx->residency, block)->was_cached |= bit_of(block);
}

/* Starts reading the missed blocks for a reader that will wait for them. Its page fault then finds the read
 * under way, and does not make the kernel read neighboring blocks. */
static void prepare_to_wait(const struct bolt_tx *tx, struct bolt_extent needed)
{
    struct bolt_extent extent = with_read_ahead(tx->residency, needed);
    begin_reading(tx, extent);
    bolt_residency_add(tx->residency, extent);
    tx->residency->waited++;
}

/* Returns the blocks of these pages from the first uncached one on; an empty extent if all are cached. */
static struct bolt_extent uncached_blocks(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    /* Treat a bad page number as cached, because page_open will report it. */
    if (tx->residency == NULL || pages == 0 || id >= tx->meta.high_water) return (struct bolt_extent){0};

    struct bolt_extent needed = blocks_of(tx, id, pages);
    for (; needed.count > 0 && is_cached(tx, needed.first); needed.count--) needed.first++;
    return needed;
}

bool bolt_may_touch(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    struct bolt_extent needed = uncached_blocks(tx, id, pages);
    if (needed.count > 0 && !tx->residency->waits) note_miss(tx->residency, needed);
    return needed.count == 0;
}

struct error *bolt_require_cached(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
{
    struct bolt_extent needed = uncached_blocks(tx, id, pages);
    if (needed.count == 0) return NULL;

    bool is_own = tx->residency == tx->own_residency;
    if (is_own) bolt_residency_expire(tx->residency); /* any read may evict other pages */
    if (is_own && !tx->residency->has_seen_eviction) {
        leave_to_kernel(tx, needed.first);
        return NULL;
    }

    tx->residency->has_missed = true;
    if (tx->residency->waits) {
        prepare_to_wait(tx, needed);
        return NULL;
    }
    note_miss(tx->residency, needed);
    return error_new(ERROR_WOULD_BLOCK, "page %" PRIu64 " is not in the page cache", id);
}

/* ---- fetching ---- */

void bolt_report_progress(struct bolt_tx *tx, _Atomic uint64_t *progress)
{
    tx->progress = progress;
}

static void append_block(struct bolt_extents *extents, size_t own_from, uint64_t block)
{
    if (extents->count > own_from && end_of(extents->items[extents->count - 1]) == block)
        extents->items[extents->count - 1].count++;
    else
        ARRAY_ADD(extents->items, extents->count, (struct bolt_extent){block, 1});
}

static void note_borrowed(const struct bolt_tx *tx, struct bolt_extent extent, struct bolt_extents *borrowed)
{
    uint64_t end = MIN(end_of(extent), howmany(bolt_size(tx), FS_BLOCK));
    size_t own_from = borrowed->count;
    uint32_t cached = 0;
    for (uint64_t block = extent.first; block < end; block++) {
        bool begins_section = block == extent.first || block % SECTION_BLOCKS == 0;
        if (begins_section && !query_cached_blocks(tx, block, &cached)) return;
        if ((cached & bit_of(block)) == 0) append_block(borrowed, own_from, block);
    }
}

void bolt_begin_fetch(const struct bolt_tx *tx, struct bolt_extent extent, struct bolt_extents *borrowed)
{
    if (borrowed != NULL) note_borrowed(tx, extent, borrowed);
    begin_reading(tx, extent);
}

/* Waits for the extent's first block. If a page begins there, has the rest of that page read as well. */
static void complete_page(const struct bolt_tx *tx, struct bolt_extent *extent, struct bolt_extents *borrowed)
{
    uint64_t id = extent->first * FS_BLOCK / tx->meta.page_size;
    struct page page;
    if (blocks_of(tx, id, 1).first != extent->first ||
        !call_succeeds(page_open(&page, tx->map->data, tx->meta.page_size, tx->meta.high_water, id)))
        return;

    uint64_t count = blocks_of(tx, id, (uint64_t)page.overflow + 1).count;
    if (count <= extent->count) return;
    bolt_begin_fetch(tx, (struct bolt_extent){end_of(*extent), count - extent->count}, borrowed);
    extent->count = count;
}

void bolt_fetch(const struct bolt_tx *tx, struct bolt_extents *extents, struct bolt_extents *borrowed)
{
    enum { AT_A_TIME = 64 }; /* extents in flight, so that a large fetch does not fill the disk's queue */
    for (size_t from = 0; from < extents->count; from += AT_A_TIME) {
        size_t to = MIN(from + AT_A_TIME, extents->count);
        for (size_t i = from; i < to; i++) bolt_begin_fetch(tx, extents->items[i], borrowed);
        for (size_t i = from; i < to; i++) {
            complete_page(tx, &extents->items[i], borrowed);
            bolt_note_progress(tx);
        }
        for (size_t i = from; i < to; i++) touch(tx, extents->items[i]);
    }
}

/* ---- the next leaves of a walk in key order ---- */

/* Lists the children after child `index` that are not cached, as far as the residency looks ahead. */
static struct bolt_extents next_children(const struct bolt_tx *tx, const struct page *branch, uint32_t index,
                                         uint64_t child_blocks)
{
    struct bolt_extents spans = {0};
    struct element child = {0};
    uint32_t last = MIN(index + tx->residency->pages_ahead, branch->count - 1);
    for (uint32_t i = index + 1; i <= last && page_locate(branch, i, &child); i++) {
        struct bolt_extent needed = uncached_blocks(tx, child.child, 1);
        if (needed.count > 0) append_child(&spans, needed, child_blocks);
    }
    return spans;
}

/* Leaves that lie side by side count towards the latest run, so that a file in key order is read in large pieces. */
static void lengthen_run(struct bolt_residency *residency, struct bolt_extent span, uint64_t child_blocks)
{
    struct bolt_extent *run = &residency->runs[0];
    bool is_adjacent = span.first >= run->first && span.first < end_of(*run) + child_blocks;
    if (is_adjacent && end_of(span) > end_of(*run)) run->count = end_of(span) - run->first;
}

/* The beginning of the span's last leaf, which tells how far that leaf goes on. */
static struct bolt_extent last_leaf_of(const struct bolt_tx *tx, struct bolt_extent span)
{
    return blocks_of(tx, (end_of(span) - 1) * FS_BLOCK / tx->meta.page_size, 1);
}

static void note_missed_leaves(const struct bolt_tx *tx, const struct bolt_extents *spans)
{
    struct bolt_extents *missed = &tx->residency->missed;
    for (size_t i = 0; i < spans->count && missed->count + 2 <= BOLT_MISSED_MAX; i++) {
        struct bolt_extent span = spans->items[i], last = last_leaf_of(tx, span);
        ARRAY_ADD(missed->items, missed->count, span);
        if (last.first > span.first) ARRAY_ADD(missed->items, missed->count, last);
    }
}

static void begin_reading_leaves(const struct bolt_tx *tx, const struct bolt_extents *spans)
{
    for (size_t i = 0; i < spans->count; i++) begin_reading(tx, spans->items[i]);
    for (size_t i = 0; i < spans->count; i++) {
        struct bolt_extent last = last_leaf_of(tx, spans->items[i]);
        complete_page(tx, &last, NULL);
        bolt_residency_add(tx->residency, spans->items[i]);
        bolt_residency_add(tx->residency, last);
    }
}

void bolt_read_ahead(const struct bolt_tx *tx, const struct page *branch, uint32_t index, size_t child_bytes)
{
    struct bolt_residency *residency = tx->residency;
    if (residency == NULL || !residency->has_missed || residency->pages_ahead == 0) return;

    uint64_t child_blocks = likely_blocks(child_bytes);
    struct bolt_extents spans = next_children(tx, branch, index, child_blocks);
    for (size_t i = 0; i < spans.count; i++) lengthen_run(residency, spans.items[i], child_blocks);
    if (residency->waits)
        begin_reading_leaves(tx, &spans);
    else
        note_missed_leaves(tx, &spans);
    residency->has_missed = false;
    free(spans.items);
}

static bool open_leaf(const struct bolt_tx *tx, uint64_t id, struct page *page)
{
    if (id >= tx->meta.high_water) return false;
    begin_reading(tx, blocks_of(tx, id, 1));
    return call_succeeds(page_open(page, tx->map->data, tx->meta.page_size, tx->meta.high_water, id)) &&
           page->leaf;
}

void bolt_fetch_leaves(const struct bolt_tx *tx, const struct page *branch, struct bolt_extents *borrowed)
{
    struct bolt_extents spans = {0}, leaves = {0};
    struct element child = {0};
    struct page first;
    if (!page_locate(branch, 0, &child) || !open_leaf(tx, child.child, &first)) return;
    for (uint32_t i = 0; i < branch->count && page_locate(branch, i, &child); i++) {
        if (child.child >= tx->meta.high_water) break;
        append_child(&spans, blocks_of(tx, child.child, 1), likely_blocks(first.size));
        ARRAY_ADD(leaves.items, leaves.count, blocks_of(tx, child.child, 1));
    }

    bolt_fetch(tx, &spans, borrowed);  /* read the merged extents first, in few large reads */
    bolt_fetch(tx, &leaves, borrowed); /* then read the rest of any long pages */
    free(spans.items);
    free(leaves.items);
}

/* Removes the extent from the page cache. It is dropped from the memory map first, because the kernel keeps a
 * page for as long as it is mapped. */
static void evict(const struct bolt_tx *tx, struct bolt_extent extent)
{
    struct bytes part = mapped(tx, extent);
    if (part.size == 0) return;
    fs_file_forget(tx->db->file, part.data, part.size);
    fs_file_advise(tx->db->file, extent.first * FS_BLOCK, part.size, FS_DONT_NEED);
}

/* Returns how many of the oldest extents must go, so that at most `kept` bytes remain. */
static size_t count_overdue(const struct bolt_extents *borrowed, uint64_t kept)
{
    size_t old = borrowed->count;
    for (uint64_t bytes = 0; old > 0; old--) {
        bytes += borrowed->items[old - 1].count * FS_BLOCK;
        if (bytes > kept) break;
    }
    return old;
}

void bolt_give_back(const struct bolt_tx *tx, struct bolt_extents *borrowed, uint64_t kept)
{
    size_t old = count_overdue(borrowed, kept);
    if (old == 0) return;

    for (size_t i = 0; i < old; i++) evict(tx, borrowed->items[i]);
    borrowed->count -= old;
    memmove(borrowed->items, borrowed->items + old, borrowed->count * sizeof(*borrowed->items));
}

static void forget_leaving(struct bolt_residency *residency)
{
    const struct bolt_extents *leaving = &residency->leaving;
    for (size_t i = 0; i < leaving->count; i++)
        for (uint64_t block = leaving->items[i].first; block < end_of(leaving->items[i]); block++)
            section_of(residency, block)->cached &= ~bit_of(block);
}

void bolt_residency_expect_give_back(struct bolt_residency *residency, const struct bolt_extents *borrowed,
                                     uint64_t kept)
{
    size_t old = count_overdue(borrowed, kept);
    for (size_t i = 0; i < old; i++)
        ARRAY_ADD(residency->leaving.items, residency->leaving.count, borrowed->items[i]);
    forget_leaving(residency);
}

/* Another fetch may have added some of the blocks meanwhile, before they were evicted. */
void bolt_residency_end_give_back(struct bolt_residency *residency)
{
    forget_leaving(residency);
    residency->leaving.count = 0;
}
