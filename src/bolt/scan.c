/* Finds the free pages: visits all reachable ones, one level of the tree after the other and each level in
 * file order, so that the disk is read forward. Also computes the checksums of rows and pages. Several threads share
 * the pages of a large level. */
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/parallel.h"
#include "bolt/db.h"

#include <assert.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

struct scan {
    struct bolt *db;
    _Atomic uint64_t *seen; /* a bitmap of the pages visited so far */
    _Atomic uint64_t *now;  /* a bitmap of the pages of the current level */
    _Atomic uint64_t *next; /* a bitmap of the pages of the next level */
    size_t words;
    struct page_checksums *checksums;
    uint64_t wanted; /* number of pages of the next level */
    uint32_t rows;   /* checksum of the rows visited so far */
};

/* One thread's share of the pages of a tree level. */
struct PARALLEL_ALIGNED share {
    struct scan *scan;
    size_t from, to; /* its range of words in the bitmap scan->now */
    struct page page;
    uint64_t wanted;
    uint32_t rows;
    struct error *error;
};

static uint64_t bit_of(uint64_t id)
{
    return UINT64_C(1) << (id % 64);
}

static bool has_bit(const _Atomic uint64_t *bits, uint64_t id)
{
    return (atomic_load_explicit(&bits[id / 64], memory_order_relaxed) & bit_of(id)) != 0;
}

/* Sets the bit of a page. Returns false if the bit was already set. */
static bool set_bit(_Atomic uint64_t *bits, uint64_t id)
{
    return (atomic_fetch_or_explicit(&bits[id / 64], bit_of(id), memory_order_relaxed) & bit_of(id)) == 0;
}

/* Queues a child page for the next level. If another thread marks that page as seen just after the check here,
 * scan_page detects the double reference in the next level. */
static struct error *queue_child_page(struct share *share, uint64_t id)
{
    struct scan *scan = share->scan;
    if (id < 2 || id >= scan->db->meta.high_water)
        return error_new(ERROR_CORRUPT,
                         "page %" PRIu64 ": references page %" PRIu64 ", which is outside the file",
                         share->page.id, id);
    if (has_bit(scan->seen, id) || has_bit(scan->now, id) || !set_bit(scan->next, id))
        return error_new(ERROR_CORRUPT, "page %" PRIu64 ": referenced more than once", id);
    share->wanted++;
    return NULL;
}

static struct error *scan_leaf(struct share *share, const struct page *page)
{
    uint64_t bytes = PAGE_HEADER_SIZE;
    for (uint32_t i = 0; i < page->count; i++) {
        struct element element = {0};
        if (!page_locate(page, i, &element)) return page_element_error(page, i);
        bytes += PAGE_ELEMENT_SIZE + element.key.size + element.value.size;
        if (bytes > page->size)
            return error_new(ERROR_CORRUPT, "page %" PRIu64 ": its elements overlap", share->page.id);
        share->rows += row_checksum(element.key, element.value, element.is_bucket);
        if (!element.is_bucket) continue;
        if (page->id == 0)
            return error_new(ERROR_CORRUPT, "page %" PRIu64 ": an inline bucket holds a bucket",
                             share->page.id);
        struct bucket_header header;
        TRY(bucket_header_decode(element.value, element.key, &header));
        if (header.root != 0) {
            TRY(queue_child_page(share, header.root));
            continue;
        }
        struct page inner;
        TRY(page_open_inline(&inner, header.inline_page));
        TRY(scan_leaf(share, &inner));
    }
    return NULL;
}

static struct error *scan_page(struct share *share, uint64_t id)
{
    struct bolt *db = share->scan->db;
    struct page *page = &share->page;
    TRY(page_open(page, db->map->data, db->page_size, db->meta.high_water, id));
    if (db->limits_resident) bolt_displace_windows(db, db->map, page);

    for (uint64_t i = id; i <= id + page->overflow; i++)
        if (!set_bit(share->scan->seen, i))
            return error_new(ERROR_CORRUPT, "page %" PRIu64 ": referenced more than once", i);
    page_checksums_set(share->scan->checksums, id, bytes_of(page->data, page->size), db->page_size);
    if (page->leaf) return scan_leaf(share, page);
    for (uint32_t i = 0; i < page->count; i++) {
        struct element element = {0};
        if (!page_locate(page, i, &element)) return page_element_error(page, i);
        TRY(queue_child_page(share, element.child));
    }
    return NULL;
}

static void *scan_share(void *argument)
{
    struct share *share = argument;
    for (size_t word = share->from; word < share->to; word++) {
        uint64_t bits = atomic_load_explicit(&share->scan->now[word], memory_order_relaxed);
        for (; bits != 0 && share->error == NULL; bits &= bits - 1)
            share->error = scan_page(share, word * 64 + (uint64_t)__builtin_ctzll(bits));
    }
    return NULL;
}

static struct error *scan_level(struct scan *scan, uint64_t pages)
{
    struct share shares[PARALLEL_MAX] = {0};
    struct error *error = NULL;
    size_t count = parallel_threads(pages, BOLT_THREAD_PAGES);

    for (size_t i = 0; i < count; i++)
        shares[i] = (struct share){.scan = scan,
                                   .from = scan->words * i / count,
                                   .to = scan->words * (i + 1) / count};
    parallel_run(scan_share, shares, sizeof(shares[0]), count);

    for (size_t i = 0; i < count; i++) {
        scan->wanted += shares[i].wanted;
        scan->rows += shares[i].rows;
        error = error_first(error, shares[i].error);
    }
    return error;
}

static struct error *scan_all(struct scan *scan)
{
    struct share top = {.scan = scan};
    TRY(queue_child_page(&top, scan->db->meta.root));
    for (scan->wanted = 1; scan->wanted > 0;) {
        _Atomic uint64_t *visited = scan->now;
        uint64_t pages = scan->wanted;
        scan->wanted = 0;
        scan->now = scan->next;
        scan->next = visited;
        memset(scan->next, 0, scan->words * sizeof(*scan->next));
        TRY(scan_level(scan, pages));
    }
    return NULL;
}

/* Adds the pages that were not visited to the freelist. */
static void free_unvisited_pages(struct scan *scan)
{
    uint64_t high_water = scan->db->meta.high_water, start = 0;
    freelist_extend(&scan->db->freelist,
                    high_water); /* a read-only file has none yet, and needs it only for images */
    for (uint64_t id = 2; id <= high_water; id++) {
        bool unseen = id < high_water && !has_bit(scan->seen, id);
        if (unseen && start == 0) start = id;
        if (unseen || start == 0) continue;
        bool added = freelist_add(&scan->db->freelist, start, id - start);
        assert(added);
        start = 0;
    }
    if (scan->db->read_only) return;
    pthread_mutex_lock(&scan->db->mutex);
    bolt_publish_free_counts(scan->db);
    pthread_mutex_unlock(&scan->db->mutex);
}

/* Reads the freelist stored in the file, if any, and marks the pages that hold it as in use until the first commit.
 * The list is only compared with the scan, never used: if it named live pages, writes would destroy the file. */
static struct error *scan_stored_freelist(struct scan *scan, const uint8_t **ids, uint64_t *count)
{
    const struct meta *meta = &scan->db->meta;
    uint32_t overflow;
    *count = 0;
    if (meta->freelist == FREELIST_NOT_STORED) return NULL;
    TRY(page_open_freelist(scan->db->map->data, meta->page_size, meta->high_water, meta->freelist, ids, count,
                           &overflow));
    for (uint64_t id = meta->freelist; id <= meta->freelist + overflow; id++) (void)set_bit(scan->seen, id);
    return NULL;
}

static struct error *scan_file(struct scan *scan)
{
    const uint8_t *ids = NULL;
    uint64_t count, high_water = scan->db->meta.high_water;
    TRY(scan_stored_freelist(scan, &ids, &count));
    TRY(scan_all(scan));
    for (uint64_t i = 0; i < count; i++) {
        uint64_t id = load64(ids + i * 8);
        if (id < 2 || id >= high_water || has_bit(scan->seen, id))
            return error_new(ERROR_CORRUPT,
                             "page %" PRIu64 ": the freelist names page %" PRIu64 ", which is in use",
                             scan->db->meta.freelist, id);
    }
    return NULL;
}

/* Compares the rows' checksum with the one in the meta page. This catches well-formed pages with wrong content, such
 * as a flipped bit in a value or an older version of a page. */
static struct error *check_rows(struct bolt *db, uint32_t found)
{
    uint32_t stored;
    db->rows = found;
    if (db->any_rows || !meta_rows_checksum(&db->meta, &stored) || stored == found) return NULL;
    return error_new(ERROR_CORRUPT,
                     "the checksum of its rows is wrong (%08" PRIx32 ", not %08" PRIx32
                     "): the file is damaged",
                     found, stored);
}

struct error *bolt_verify(struct bolt *db)
{
    if (db->is_verified) return NULL;
    struct scan scan = {.db = db, .words = (size_t)(db->meta.high_water / 64 + 1)};
    scan.seen = mem_zalloc(scan.words, sizeof(*scan.seen));
    scan.now = mem_zalloc(scan.words, sizeof(*scan.now));
    scan.next = mem_zalloc(scan.words, sizeof(*scan.next));
    scan.checksums = page_checksums_reserve(NULL, db->meta.high_water);

    struct error *error = scan_file(&scan);
    if (error == NULL) error = check_rows(db, scan.rows);
    if (error == NULL) free_unvisited_pages(&scan);
    db->is_verified = error == NULL;
    if (db->is_verified)
        db->checksums = scan.checksums;
    else
        page_checksums_free(scan.checksums);

    free(scan.seen);
    free(scan.now);
    free(scan.next);
    return error;
}
