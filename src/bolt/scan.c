/* Visits all reachable pages in one pass over the file. That checks them, computes the checksums of rows and pages,
 * finds the free pages, and gives the rows of one bucket to a visitor.
 *
 * Updates scatter a tree's leaves over the file, so a walk in key order would read it at random. Nor does a page
 * tell whether it is free. So there are two steps:
 *
 *     plan     Walk the branch pages, about a hundredth of the file, and read only those. Note each leaf as a
 *              *piece*, with the range of keys that its parents allow it.
 *     sweep    Read the file forward, a stretch at a time, and scan the pieces in it. Threads take turns.
 *
 * The plan expects all leaves of a tree at the depth of its first one. Whatever a piece turns out to have below it is
 * scanned along with it.
 */
#include "base/array.h"
#include "base/crc32c.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/parallel.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    STRETCH_PAGES = 64,
    TAIL_PAGES = 8, /* copied from a stretch's last piece on, whose length is not known yet */
    /* The disk works ahead of the threads by this fraction of the file, which even a small page cache holds. */
    AHEAD_FRACTION = 256,
    AHEAD_STRETCHES_MAX = 64,
    NO_DEPTH = UINT8_MAX,
};

/* Where a page is in its tree. */
struct place {
    struct bytes low, high; /* its keys must be in [low, high); an empty bound means no limit */
    uint8_t depth;
    uint8_t piece_depth; /* pages at this depth are left to the sweep; NO_DEPTH: none are */
    uint8_t nesting;     /* 0: the root bucket */
    bool is_visited;     /* its rows go to the visitor */
};

struct scan {
    struct bolt *db;
    struct bolt_tx tx; /* the state that is scanned */
    const struct bolt_visitor *visitor;
    struct page_checksums *checksums; /* NULL: the file is verified, so pages are compared with theirs */
    _Atomic uint64_t *seen;           /* a bitmap of the pages that were referenced so far */
    uint32_t rows;                    /* checksum of all rows */
    struct error *disorder;           /* a key that is out of order */

    /* The plan */
    struct arena *bounds;
    struct place *pieces; /* in key order */
    size_t piece_count, piece_capacity;
    size_t *piece_at; /* by page: its position in `pieces`, counted from 1; 0: no piece begins there */

    /* The sweep */
    uint64_t stretches, stretches_ahead;
    _Atomic uint64_t next_stretch;
};

/* What one thread has found. */
struct PARALLEL_ALIGNED share {
    struct scan *scan;
    size_t thread;
    size_t piece; /* the one being scanned, as in piece_at; 0 during the plan */
    uint32_t rows;
    struct error *error, *disorder;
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

static struct error *claim_pages(struct scan *scan, uint64_t first, uint64_t count)
{
    for (uint64_t id = first; id < first + count; id++)
        if (!set_bit(scan->seen, id))
            return error_new(ERROR_CORRUPT, "page %" PRIu64 ": referenced more than once", id);
    return NULL;
}

/* ---- reading single pages ---- */

/* Has the disk read just these pages. A page fault would read up to megabytes of their neighbors. */
static void request_pages(const struct scan *scan, uint64_t first, uint64_t count)
{
    const struct meta *meta = &scan->tx.meta;
    if (count == 0 || first >= meta->high_water) return;
    fs_file_advise(scan->db->file, first * meta->page_size,
                   MIN(count, meta->high_water - first) * meta->page_size, FS_WILL_NEED);
}

static struct error *open_mapped(const struct scan *scan, uint64_t id, struct page *page)
{
    const struct bolt_tx *tx = &scan->tx;
    request_pages(scan, id, 1);
    if (id < tx->meta.high_water) TRY(bolt_check_mapped(tx, id, 1));
    TRY(page_open(page, tx->map->data, tx->meta.page_size, tx->meta.high_water, id));
    if (scan->db->limits_resident) bolt_displace_windows(scan->db, tx->map, page);
    return NULL;
}

/* The depth of a tree's first leaf. Damage is left for the scan to report. */
static uint8_t first_leaf_depth(const struct scan *scan, uint64_t root)
{
    struct element first = {.child = root};
    struct page page;
    uint8_t depth = 0;
    for (; depth < BOLT_DEPTH_MAX && call_succeeds(open_mapped(scan, first.child, &page)); depth++)
        if (page.leaf || !page_locate(&page, 0, &first)) break;
    return depth;
}

/* ---- scanning a page, and all that is below it ---- */

static struct error *scan_mapped(struct share *share, uint64_t id, struct place place);
static struct error *scan_leaf(struct share *share, const struct page *page, uint64_t id, struct place place);

/* `previous` is the key before it in the page, or empty. If all keys pass, a search finds every row. */
static void check_order(struct share *share, const struct page *page, uint32_t index, struct bytes previous,
                        struct bytes key, const struct place *place)
{
    bool is_too_low =
        index == 0 ? page_compare_keys(key, place->low) < 0 : page_compare_keys(key, previous) <= 0;
    bool is_too_high =
        index + 1 == page->count && place->high.size > 0 && page_compare_keys(key, place->high) >= 0;
    if (share->disorder != NULL || !(is_too_low || is_too_high)) return;
    share->disorder =
        error_new(ERROR_CORRUPT, "page %" PRIu64 ": key %" PRIu32 " is out of order", page->id, index);
}

/* Whether the page is left to the sweep. So is a leaf that lies higher than expected, to keep its place among them. */
static bool is_piece(const struct share *share, uint64_t id, const struct place *place)
{
    struct page page;
    if (share->piece != 0 || place->piece_depth == NO_DEPTH) return false;
    return place->depth == place->piece_depth ||
           (call_succeeds(open_mapped(share->scan, id, &page)) && page.leaf);
}

/* Follows a reference in page `parent`, now or in the sweep. The bounds of a piece must last until then. */
static struct error *follow(struct share *share, uint64_t parent, uint64_t id, struct place place)
{
    struct scan *scan = share->scan;
    if (id < 2 || id >= scan->tx.meta.high_water)
        return error_new(ERROR_CORRUPT,
                         "page %" PRIu64 ": references page %" PRIu64 ", which is outside the file", parent,
                         id);
    TRY(claim_pages(scan, id, 1));
    if (place.depth == BOLT_DEPTH_MAX)
        return error_new(ERROR_CORRUPT, "page %" PRIu64 ": deeper than %d pages below its bucket's root", id,
                         BOLT_DEPTH_MAX);
    if (!is_piece(share, id, &place)) return scan_mapped(share, id, place);

    ARRAY_RESERVE(scan->pieces, scan->piece_capacity, scan->piece_count + 1);
    scan->pieces[scan->piece_count++] = place;
    scan->piece_at[id] = scan->piece_count;
    return NULL;
}

/* Copies a bound during the plan, because its page may have left the cache by the time of the sweep. */
static struct bytes keep_bound(const struct share *share, struct bytes key)
{
    return share->piece == 0 ? arena_copy(share->scan->bounds, key) : key;
}

static struct error *scan_branch(struct share *share, const struct page *page, struct place place)
{
    struct place below = place;
    struct element element = {0}, next = {0};
    struct bytes previous = BYTES_EMPTY;
    uint64_t bytes = PAGE_HEADER_SIZE;
    below.depth++;
    for (uint32_t i = 0; i < page->count; i++) {
        if (!page_locate(page, i, &element)) return page_element_error(page, i);
        bytes += PAGE_ELEMENT_SIZE + element.key.size;
        if (bytes > page->size)
            return error_new(ERROR_CORRUPT, "page %" PRIu64 ": its elements overlap", page->id);
        check_order(share, page, i, previous, element.key, &place);
        previous = element.key;
        if (below.depth != below.piece_depth) request_pages(share->scan, element.child, 1);
    }

    for (uint32_t i = 0; i < page->count && page_locate(page, i, &element); i++) {
        bool has_next = i + 1 < page->count && page_locate(page, i + 1, &next);
        below.low = i == 0 ? keep_bound(share, element.key) : below.high;
        below.high = has_next ? keep_bound(share, next.key) : place.high;
        TRY(follow(share, page->id, element.child, below));
    }
    return NULL;
}

/* Scans the bucket that `row` of page `id` describes. `nesting` is that of the row. */
static struct error *scan_bucket(struct share *share, uint64_t id, const struct element *row, uint8_t nesting)
{
    const struct bolt_visitor *visitor = share->scan->visitor;
    struct place place = {
        .piece_depth = NO_DEPTH,
        .nesting = (uint8_t)(nesting + 1),
        .is_visited = nesting == 0 && visitor != NULL && bytes_equal(row->key, visitor->bucket),
    };
    struct bucket_header header;
    struct page inner;
    if (place.nesting > BOLT_NESTING_MAX)
        return error_new(ERROR_CORRUPT, "buckets are nested more than %d deep", BOLT_NESTING_MAX);
    TRY(bucket_header_decode(row->value, row->key, &header));
    if (header.root == 0) {
        TRY(page_open_inline(&inner, header.inline_page));
        return scan_leaf(share, &inner, id, place);
    }

    if (share->piece == 0) place.piece_depth = first_leaf_depth(share->scan, header.root);
    return follow(share, id, header.root, place);
}

static void visit_row(struct share *share, const struct element *element)
{
    const struct bolt_visitor *visitor = share->scan->visitor;
    const struct bolt_row row = {
        .key = element->key,
        .value = element->value,
        .value_crc = crc32c(0, element->value.data, element->value.size),
        .thread = share->thread,
        .piece = share->piece,
    };
    share->rows += row_checksum_from(row.key, row.value.size, row.value_crc);
    visitor->visit(visitor->context, &row);
}

/* `id` is the page of the file that holds the leaf, which may be inline. */
static struct error *scan_leaf(struct share *share, const struct page *page, uint64_t id, struct place place)
{
    uint64_t bytes = PAGE_HEADER_SIZE;
    struct bytes previous = BYTES_EMPTY;
    for (uint32_t i = 0; i < page->count; i++) {
        struct element element = {0};
        if (!page_locate(page, i, &element)) return page_element_error(page, i);
        bytes += PAGE_ELEMENT_SIZE + element.key.size + element.value.size;
        if (bytes > page->size) return error_new(ERROR_CORRUPT, "page %" PRIu64 ": its elements overlap", id);
        check_order(share, page, i, previous, element.key, &place);
        previous = element.key;

        if (place.is_visited && !element.is_bucket)
            visit_row(share, &element);
        else
            share->rows += row_checksum(element.key, element.value, element.is_bucket);
        if (!element.is_bucket) continue;
        if (page->id == 0)
            return error_new(ERROR_CORRUPT, "page %" PRIu64 ": an inline bucket holds a bucket", id);
        TRY(scan_bucket(share, id, &element, place.nesting));
    }
    return NULL;
}

static struct error *scan_page(struct share *share, const struct page *page, struct place place)
{
    struct scan *scan = share->scan;
    if (scan->checksums != NULL)
        page_checksums_set(scan->checksums, page->id, bytes_of(page->data, page->size), scan->db->page_size);
    if (page->leaf) return scan_leaf(share, page, page->id, place);
    return scan_branch(share, page, place);
}

static struct error *scan_mapped(struct share *share, uint64_t id, struct place place)
{
    struct page page;
    TRY(open_mapped(share->scan, id, &page));
    TRY(claim_pages(share->scan, id + 1, page.overflow));
    request_pages(share->scan, id + 1, page.overflow);
    TRY(bolt_check_mapped(&share->scan->tx, id + 1, page.overflow));
    return scan_page(share, &page, place);
}

/* ---- the sweep ---- */

/* Adjacent pages of the file. */
struct pages {
    uint64_t first, count;
};

/* The pages from the first to the last beginning of a piece in the stretch; none if it has no piece. */
static struct pages pieces_in(const struct scan *scan, uint64_t stretch)
{
    uint64_t first = stretch * STRETCH_PAGES, end = MIN(first + STRETCH_PAGES, scan->tx.meta.high_water);
    while (first < end && scan->piece_at[first] == 0) first++;
    while (first < end && scan->piece_at[end - 1] == 0) end--;
    return (struct pages){first, first < end ? end - first : 0};
}

static void request_stretch(const struct scan *scan, uint64_t stretch)
{
    if (pieces_in(scan, stretch).count > 0) request_pages(scan, stretch * STRETCH_PAGES, STRETCH_PAGES);
}

/* Scans the piece at page `id` in `copy`, which has the file from that page on. If the page is not all there or
 * seems wrong, the map decides. */
static struct error *scan_piece(struct share *share, uint64_t id, struct bytes copy)
{
    struct scan *scan = share->scan;
    const struct meta *meta = &scan->tx.meta;
    struct page page;
    share->piece = scan->piece_at[id];
    struct place place = scan->pieces[share->piece - 1];

    bool is_copied = copy.size >= meta->page_size &&
                     call_succeeds(page_open_at(&page, copy.data, meta->page_size, meta->high_water, id)) &&
                     page.size <= copy.size && bolt_matches_checksums(scan->db, &page);
    if (!is_copied) return scan_mapped(share, id, place);
    TRY(claim_pages(scan, id + 1, page.overflow));
    return scan_page(share, &page, place);
}

/* Works on a copy, which the kernel cannot evict. Failing to make it is no error, as the bad block may be free. */
static struct error *scan_stretch(struct share *share, uint64_t stretch, uint8_t *copy)
{
    const struct scan *scan = share->scan;
    struct pages pages = pieces_in(scan, stretch);
    size_t page_size = scan->tx.meta.page_size, copied = 0;
    if (pages.count == 0) return NULL;

    size_t size = (size_t)MIN(pages.count + TAIL_PAGES, scan->tx.meta.high_water - pages.first) * page_size;
    if (!call_succeeds(fs_file_pread(scan->db->file, copy, size, pages.first * page_size, &copied)))
        copied = 0;
    for (size_t i = 0; i < pages.count; i++) {
        size_t at = MIN(i * page_size, copied);
        if (scan->piece_at[pages.first + i] == 0) continue;
        TRY(scan_piece(share, pages.first + i, bytes_of(copy + at, copied - at)));
    }
    return NULL;
}

static void *sweep(void *argument)
{
    struct share *share = argument;
    struct scan *scan = share->scan;
    uint8_t *copy = mem_alloc((size_t)(STRETCH_PAGES + TAIL_PAGES) * scan->tx.meta.page_size);
    uint64_t stretch;
    while (share->error == NULL && (stretch = scan->next_stretch++) < scan->stretches) {
        request_stretch(scan, stretch + scan->stretches_ahead);
        share->error = scan_stretch(share, stretch, copy);
    }
    scan->next_stretch = scan->stretches; /* after an error, the others can stop too */
    free(copy);
    return NULL;
}

static struct error *scan_all(struct scan *scan)
{
    const struct meta *meta = &scan->tx.meta;
    struct share shares[PARALLEL_MAX];
    size_t threads = parallel_threads(meta->high_water, BOLT_THREAD_PAGES);
    for (size_t i = 0; i < PARALLEL_MAX; i++) shares[i] = (struct share){.scan = scan, .thread = i};

    scan->stretches = howmany(meta->high_water, STRETCH_PAGES);
    scan->stretches_ahead = MIN(1 + scan->stretches / AHEAD_FRACTION, AHEAD_STRETCHES_MAX);
    shares[0].error = follow(&shares[0], 0, meta->root, (struct place){.piece_depth = NO_DEPTH});
    if (shares[0].error == NULL) {
        for (uint64_t stretch = 0; stretch < scan->stretches_ahead; stretch++) request_stretch(scan, stretch);
        parallel_run(sweep, shares, sizeof(shares[0]), threads);
    }

    struct error *error = NULL;
    for (size_t i = 0; i < threads; i++) {
        scan->rows += shares[i].rows;
        scan->disorder = error_first(scan->disorder, shares[i].disorder);
        error = error_first(error, shares[i].error);
    }
    return error;
}

/* ---- the file as a whole ---- */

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
    const struct meta *meta = &scan->tx.meta;
    uint32_t overflow;
    *count = 0;
    if (meta->freelist == FREELIST_NOT_STORED) return NULL;
    TRY(page_open_freelist(scan->tx.map->data, meta->page_size, meta->high_water, meta->freelist, ids, count,
                           &overflow));
    for (uint64_t id = meta->freelist; id <= meta->freelist + overflow; id++) (void)set_bit(scan->seen, id);
    return NULL;
}

static struct error *scan_file(struct scan *scan)
{
    const uint8_t *ids = NULL;
    uint64_t count, high_water = scan->tx.meta.high_water;
    TRY(scan_stored_freelist(scan, &ids, &count));
    TRY(scan_all(scan));
    for (uint64_t i = 0; i < count; i++) {
        uint64_t id = load64(ids + i * 8);
        if (id < 2 || id >= high_water || has_bit(scan->seen, id))
            return error_new(ERROR_CORRUPT,
                             "page %" PRIu64 ": the freelist names page %" PRIu64 ", which is in use",
                             scan->tx.meta.freelist, id);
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

/* Scans a state of the file. If the file is not verified yet, there is only that state, and this verifies it. */
static struct error *scan_state(struct bolt *db, struct meta meta, struct bolt_map *map,
                                const struct bolt_visitor *visitor)
{
    bool verifies = db->checksums == NULL;
    struct scan scan = {
        .db = db,
        .tx = {.db = db, .meta = meta, .map = map},
        .visitor = visitor,
        .checksums = verifies ? page_checksums_reserve(NULL, meta.high_water) : NULL,
        .seen = mem_zalloc((size_t)(meta.high_water / 64 + 1), sizeof(*scan.seen)),
        .bounds = arena_new(),
        .piece_at = mem_zalloc((size_t)meta.high_water, sizeof(*scan.piece_at)),
    };

    struct error *error = scan_file(&scan);
    if (error == NULL && verifies) error = check_rows(db, scan.rows);
    if (db->any_rows && visitor == NULL)
        error_free(scan.disorder);
    else
        error = error_first(error, scan.disorder);

    if (error == NULL && verifies) {
        free_unvisited_pages(&scan);
        db->is_verified = true;
        db->checksums = scan.checksums;
    } else {
        page_checksums_free(scan.checksums);
    }

    free(scan.seen);
    arena_free(scan.bounds);
    free(scan.pieces);
    free(scan.piece_at);
    return error;
}

struct error *bolt_verify(struct bolt *db)
{
    return db->is_verified ? NULL : scan_state(db, db->meta, db->map, NULL);
}

struct error *bolt_scan(const struct bolt_tx *tx, const struct bolt_visitor *visitor)
{
    assert(!tx->writable);
    return scan_state(tx->db, tx->meta, tx->map, visitor);
}
