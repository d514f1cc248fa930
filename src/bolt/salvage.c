#include "bolt/salvage.h"

#include "base/memory.h"
#include "bolt/bolt.h"
#include "bolt/page.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- the meta pages ---- */

static uint64_t page_count(const struct bolt_salvage *salvage)
{
    return salvage->file.size / salvage->page_size;
}

static bool read_meta(struct bytes file, size_t offset, struct meta *meta)
{
    return file.size >= offset + META_PAGE_BYTES && meta_decode(file.data + offset, meta) == NULL;
}

/* Guesses the page size without a meta page: with the right size, most pages begin with their own number. */
static uint32_t guess_page_size(struct bytes file)
{
    enum { PAGES_TRIED = 4096 };
    uint32_t best = BOLT_DEFAULT_PAGE_SIZE;
    uint64_t most = 0;
    for (uint32_t size = PAGE_SIZE_MIN; size <= PAGE_SIZE_MAX; size *= 2) {
        uint64_t matches = 0;
        for (uint64_t id = 2; id < PAGES_TRIED && id < file.size / size; id++)
            matches += load64(file.data + id * size) == id;
        if (matches <= most) continue;
        most = matches;
        best = size;
    }
    return best;
}

static const char *find_open_failure(const struct bolt_salvage *salvage, const struct meta *meta)
{
    const uint8_t *ids;
    uint64_t count;
    uint32_t overflow;
    if (meta->high_water > page_count(salvage)) return "the file is truncated";
    if (meta->freelist == FREELIST_NOT_STORED) return NULL;
    struct error *error = page_open_freelist(salvage->file.data, meta->page_size, meta->high_water,
                                             meta->freelist, &ids, &count, &overflow);
    const char *refusal = error == NULL ? NULL : "its list of free pages is damaged";
    error_free(error);
    return refusal;
}

void bolt_salvage_init(struct bolt_salvage *salvage, struct bytes file)
{
    struct meta metas[2];
    size_t count = read_meta(file, 0, &metas[0]);
    *salvage = (struct bolt_salvage){.file = file};

    for (uint32_t size = PAGE_SIZE_MIN; size <= PAGE_SIZE_MAX; size *= 2) {
        if (count > 0 && size != metas[0].page_size) continue;
        if (!read_meta(file, size, &metas[count]) || metas[count].page_size != size) continue;
        count++;
        break;
    }

    size_t newest = count == 2 && metas[1].txid > metas[0].txid;
    salvage->page_size = count > 0 ? metas[0].page_size : guess_page_size(file);
    salvage->root_count = count;
    for (size_t i = 0; i < count; i++) {
        const struct meta *meta = &metas[i ^ newest];
        salvage->roots[i].page = meta->root;
        salvage->roots[i].has_checksum = meta_rows_checksum(meta, &salvage->roots[i].checksum);
    }
    salvage->refusal = count > 0        ? find_open_failure(salvage, &metas[newest])
                       : file.size == 0 ? "the file is empty"
                                        : "it has no valid meta page";
}

/* ---- walking a tree ---- */

struct walk {
    const struct bolt_salvage *salvage;
    const struct bolt_salvage_visitor *visitor;
    uint8_t *seen; /* one byte for each page */
    uint32_t checksum;
};

/* A subtree: its keys must be in [low, high). An empty bound means no limit. */
struct place {
    struct bytes bucket, low, high;
    unsigned depth;
};

static void report(struct walk *walk, struct bytes bucket, struct error *fault)
{
    walk->visitor->fault(walk->visitor->context, bucket, fault->text);
    error_free(fault);
}

static void report_page(struct walk *walk, struct bytes bucket, uint64_t id, const char *what)
{
    report(walk, bucket, error_new(ERROR_CORRUPT, "page %" PRIu64 ": %s", id, what));
}

static void walk_tree(struct walk *walk, uint64_t id, struct place place);
static void walk_page(struct walk *walk, const struct page *page, struct place place);

static void walk_bucket(struct walk *walk, const struct element *element)
{
    const struct place place = {.bucket = element->key};
    struct bucket_header header = {0};
    struct page page;
    if (!walk->visitor->bucket(walk->visitor->context, element->key)) return;
    struct error *error = bucket_header_decode(element->value, element->key, &header);
    if (error == NULL && header.root == 0) error = page_open_inline(&page, header.inline_page);
    if (error != NULL)
        report(walk, place.bucket, error);
    else if (header.root == 0)
        walk_page(walk, &page, place);
    else
        walk_tree(walk, header.root, place);
}

static void walk_element(struct walk *walk, const struct page *page, uint32_t index,
                         const struct element *element, struct place place)
{
    if (!page->leaf) {
        struct element next = {0};
        bool has_next = index + 1 < page->count && page_locate(page, index + 1, &next);
        walk_tree(walk, element->child,
                  (struct place){.bucket = place.bucket,
                                 .low = element->key,
                                 .high = has_next ? next.key : place.high,
                                 .depth = place.depth + 1});
        return;
    }

    walk->checksum += row_checksum(element->key, element->value, element->is_bucket);
    if (element->is_bucket != (place.bucket.size == 0))
        report_page(walk, place.bucket, page->id, "a row is of the wrong kind");
    else if (element->is_bucket)
        walk_bucket(walk, element);
    else
        walk->visitor->row(walk->visitor->context, place.bucket, element->key, element->value);
}

static void walk_page(struct walk *walk, const struct page *page, struct place place)
{
    struct bytes previous = BYTES_EMPTY;
    if (page->count == 0 && place.depth > 0) report_page(walk, place.bucket, page->id, "it has no rows");

    for (uint32_t i = 0; i < page->count; i++) {
        struct element element = {0};
        if (!page_locate(page, i, &element)) {
            report(walk, place.bucket, page_element_error(page, i));
            continue;
        }
        int order = bytes_compare(element.key, place.low);
        bool fits = order >= 0 && bytes_compare(element.key, previous) > 0 &&
                    element.key.size <= BOLT_KEY_MAX &&
                    (place.high.size == 0 || bytes_compare(element.key, place.high) < 0);
        if (!fits || (i == 0 && order > 0 && place.low.size > 0))
            report_page(walk, place.bucket, page->id, "its keys do not fit its place in the tree");
        if (!fits) continue;
        previous = element.key;
        walk_element(walk, page, i, &element, place);
    }
}

static struct error *open_page(const struct bolt_salvage *salvage, uint64_t id, struct page *page)
{
    if (id >= page_count(salvage))
        return error_new(ERROR_CORRUPT, "page %" PRIu64 ": the file ends before it", id);
    if (id >= 2 && load64(salvage->file.data + id * salvage->page_size) == 0)
        return error_new(ERROR_CORRUPT, "page %" PRIu64 ": it begins with zeros", id);
    return page_open(page, salvage->file.data, salvage->page_size, page_count(salvage), id);
}

static void walk_tree(struct walk *walk, uint64_t id, struct place place)
{
    struct page page = {0};
    struct error *error = open_page(walk->salvage, id, &page);
    if (error != NULL) {
        report(walk, place.bucket, error);
    } else if (walk->seen[id] || place.depth == BOLT_DEPTH_MAX) {
        report_page(walk, place.bucket, id, "referenced more than once");
    } else {
        if (memchr(walk->seen + id, 1, (size_t)page.overflow + 1) != NULL)
            report_page(walk, place.bucket, id, "it overlaps another page");
        memset(walk->seen + id, 1, (size_t)page.overflow + 1);
        walk_page(walk, &page, place);
    }
}

uint32_t bolt_salvage_walk(const struct bolt_salvage *salvage, uint64_t root,
                           const struct bolt_salvage_visitor *visitor)
{
    struct walk walk = {.salvage = salvage,
                        .visitor = visitor,
                        .seen = mem_zalloc((size_t)page_count(salvage) + 1, 1)};
    walk_tree(&walk, root, (struct place){0});
    free(walk.seen);
    return walk.checksum;
}

/* ---- scanning ---- */

/* The scan tolerates a damaged page header as long as the element count is intact, because each element holds the
 * offset of its row. */
void bolt_salvage_scan(const struct bolt_salvage *salvage, const struct bolt_salvage_visitor *visitor,
                       void (*root)(void *context, uint64_t page))
{
    for (size_t offset = 2 * (size_t)salvage->page_size; offset + PAGE_HEADER_SIZE <= salvage->file.size;
         offset += salvage->page_size) {
        const uint8_t *at = salvage->file.data + offset;
        const struct page page = {.data = at,
                                  .size = salvage->file.size - offset,
                                  .id = offset / salvage->page_size,
                                  .count = load16(at + 10),
                                  .leaf = true};
        uint16_t flags = load16(at + 8);
        if (flags != PAGE_LEAF && (load64(at) != page.id || flags == PAGE_BRANCH)) continue;
        if (PAGE_HEADER_SIZE + (size_t)page.count * PAGE_ELEMENT_SIZE > page.size) continue;
        for (uint32_t i = 0; i < page.count; i++) {
            struct element element = {0};
            if (!page_locate(&page, i, &element)) continue;
            if (!element.is_bucket)
                visitor->row(visitor->context, BYTES_EMPTY, element.key, element.value);
            else if (i == 0)
                root(visitor->context, page.id);
        }
    }
}

uint32_t bolt_salvage_row_checksum(struct bytes key, struct bytes value)
{
    return row_checksum(key, value, false);
}

uint32_t bolt_salvage_bucket_checksum(struct bytes name)
{
    return row_checksum(name, BYTES_EMPTY, true);
}
