/* page: bbolt's file format. Only this module knows its bytes.
 *
 * The file is an array of pages of equal size. The size is usually 4096 bytes and stored in the meta pages.
 * Page n is at n * page size. bbolt writes integers in host byte order; this code always uses little-endian,
 * which is the same on all machines that matter.
 *
 *      page   0       1       2 ...                                    high-water mark      end of file
 *           ┌───────┬───────┬───────┬───────┬───────────────┬───────┬┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┐
 *           │ meta  │ meta  │ leaf  │ free  │ leaf, overflow│branch │ reserved, never used │
 *           └───────┴───────┴───────┴───────┴───────────────┴───────┴┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┘
 *
 * A page begins with a header. It may be followed by `overflow` more pages without a header of their own, so
 * that a row larger than a page is contiguous.
 *
 *       0         8       10      12           16
 *      ┌─────────┬───────┬───────┬────────────┬─────────────────────────────
 *      │ id  u64 │flags  │count  │overflow u32│ elements ... data ...
 *      └─────────┴───────┴───────┴────────────┴─────────────────────────────
 *
 * Branch and leaf pages contain `count` elements of 16 bytes, followed by the keys (and values),
 * in key order:
 *
 *      leaf    flags u32 (1: the value is a bucket) | pos u32 | key size u32 | value size u32
 *              the value follows the key
 *      branch  pos u32 | key size u32 | child page u64
 *              keys only
 *
 * `pos` is relative to the start of its element. A branch key is not greater than the first key of its child,
 * and greater than all keys of the previous child.
 *
 *      ┌header┬elem 0┬elem 1┬elem 2┬key 0│value 0┬key 1│value 1┬key 2│value 2┐
 *      └──────┴──┬───┴──┬───┴──────┴─▲───────────┴─▲───────────┴─────────────┘
 *                └──────┼── pos ─────┘             │
 *                       └── pos ───────────────────┘
 *
 * A bucket is a tree of such pages. Its row in the parent has the value `root page u64, sequence u64`. A
 * bucket that consists of one small leaf is *inline*: its root page is 0, and the page follows in the value,
 * with its header and unaligned.
 *
 * The meta pages point to everything else. A commit writes its pages to unused places and syncs the file.
 * Then it writes the meta page `txid % 2` and syncs again. Until the new meta page is complete, the other one
 * remains valid. The checksum (FNV-1a of the preceding 56 bytes) shows whether a meta page is complete. The
 * valid one with the higher txid is the state of the file.
 *
 *      magic u32 | version u32 | page size u32 | flags u32 | root page u64 | root sequence u64
 *      freelist page u64 | high-water mark u64 | txid u64 | checksum u64
 *
 * The freelist page contains the ids of the free pages. A count of 0xFFFF means that the first id is the real
 * count. If the number of the freelist page is 2^64-1, no freelist is stored, and all pages that cannot be
 * reached from the root are free. Files of etcd are always like this, and ours too.
 *
 * The root sequence is a counter that bbolt keeps for the root bucket but never uses: it stays 0, and bbolt's
 * commits preserve it. bbolt's pages have no checksum, so our commits store one of all rows here:
 *
 *      low 32 bits of the txid | sum of the rows' checksums, modulo 2^32
 *
 * It is valid only for that txid. So after a commit by bbolt there is no checksum until our next commit.
 *
 * Nothing in a file is trusted. A `struct page` exists only if its header is valid and the page is within the
 * file, and each element is checked against the page whenever it is read.
 */
#ifndef BOLT_PAGE_H
#define BOLT_PAGE_H

#include "base/bytes.h"
#include "base/error.h"

#include <endian.h>

enum {
    PAGE_BRANCH = 0x01,
    PAGE_LEAF = 0x02,
    PAGE_META = 0x04,
    PAGE_FREELIST = 0x10,
};

enum {
    PAGE_HEADER_SIZE = 16,
    PAGE_ELEMENT_SIZE = 16,
    PAGE_SIZE_MIN = 1024,
    PAGE_SIZE_MAX = 65536,
    META_SIZE = 64,
    BUCKET_HEADER_SIZE = 16,
    ELEMENT_IS_BUCKET = 1,
    /* A bucket is stored inline if it has a single leaf that takes at most this fraction of a page, and no
     * nested buckets. */
    INLINE_FRACTION = 4,
    /* A freelist with this count has its real count in the first entry. */
    FREELIST_COUNT_ELSEWHERE = 0xffff,
};

#define FREELIST_NOT_STORED UINT64_MAX
/* No file has more pages. Prevents page * size from overflowing. */
#define PAGE_ID_LIMIT ((uint64_t)1 << 44)

static inline uint16_t load16(const uint8_t *at)
{
    uint16_t value;
    memcpy(&value, at, sizeof(value));
    return le16toh(value);
}

static inline uint32_t load32(const uint8_t *at)
{
    uint32_t value;
    memcpy(&value, at, sizeof(value));
    return le32toh(value);
}

static inline uint64_t load64(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof(value));
    return le64toh(value);
}

static inline void store16(uint8_t *at, uint16_t value)
{
    value = htole16(value);
    memcpy(at, &value, sizeof(value));
}

static inline void store32(uint8_t *at, uint32_t value)
{
    value = htole32(value);
    memcpy(at, &value, sizeof(value));
}

static inline void store64(uint8_t *at, uint64_t value)
{
    value = htole64(value);
    memcpy(at, &value, sizeof(value));
}

/* ---- Meta pages ---- */

struct meta {
    uint32_t page_size;
    uint64_t root;
    uint64_t sequence;
    uint64_t freelist;
    uint64_t high_water; /* first page that was never used */
    uint64_t txid;
};

enum { META_PAGE_BYTES = PAGE_HEADER_SIZE + META_SIZE };

/* `page` has META_PAGE_BYTES bytes. Returns NULL if it is valid, or else the reason why not. */
const char *meta_decode(const uint8_t *page, struct meta *meta);
void meta_encode(uint8_t *page, uint64_t page_id, const struct meta *meta);

/* The contribution of a row to the checksum of all rows, which includes rows of nested buckets. The sum does
 * not depend on the order, and a row is removed by subtraction. Changing any single bit of a row changes its
 * contribution. For a bucket's row only the name counts. */
uint32_t row_checksum(struct bytes key, struct bytes value, bool is_bucket);
/* The same for a row that is no bucket, from the crc32c of its value. */
uint32_t row_checksum_from(struct bytes key, size_t value_size, uint32_t value_crc);
/* Returns false if the meta page has no valid checksum. */
bool meta_rows_checksum(const struct meta *meta, uint32_t *sum);
void meta_set_rows_checksum(struct meta *meta, uint32_t sum);
/* Changes the txid and keeps the checksum, if there is one. */
void meta_set_txid(struct meta *meta, uint64_t txid);

/* ---- Branch and leaf pages ---- */

struct page {
    const uint8_t *data;
    size_t size; /* including overflow pages */
    uint64_t id; /* 0: inline */
    uint32_t count;
    uint32_t overflow;
    bool leaf;
};

struct element {
    struct bytes key;
    /* Leaf pages. */
    struct bytes value;
    uint64_t child; /* branch pages */
    bool is_bucket; /* leaf pages */
    uint64_t page;  /* set by bolt_find: where it lies; 0: in memory, or in an inline bucket */
};

/* Opens page `id` of a file whose first high_water pages are at `data`. Checks its id, its header and that it
 * is complete. */
struct error *page_open(struct page *page, const uint8_t *data, uint32_t page_size, uint64_t high_water,
                        uint64_t id) __attribute__((warn_unused_result));
/* The same for a copy of that page at `at`. Reads only the header. `id` must be within the file. */
struct error *page_open_at(struct page *page, const uint8_t *at, uint32_t page_size, uint64_t high_water,
                           uint64_t id) __attribute__((warn_unused_result));
/* Opens the leaf page in the value of an inline bucket. */
struct error *page_open_inline(struct page *page, struct bytes inline_page)
    __attribute__((warn_unused_result));

/* Where element `index` lies. It must be < count. */
static inline const uint8_t *page_element_at(const struct page *page, uint32_t index)
{
    return page->data + PAGE_HEADER_SIZE + (size_t)index * PAGE_ELEMENT_SIZE;
}

/* Finds the key and the value of element `index`, which must be < count. Returns false if they are not
 * within the page. */
static inline bool page_locate(const struct page *page, uint32_t index, struct element *element)
{
    const uint8_t *at = page_element_at(page, index);
    uint64_t table_end = PAGE_HEADER_SIZE + (uint64_t)page->count * PAGE_ELEMENT_SIZE;
    uint64_t pos, key_size, value_size = 0;
    if (page->leaf) {
        element->is_bucket = (load32(at) & ELEMENT_IS_BUCKET) != 0;
        pos = load32(at + 4);
        key_size = load32(at + 8);
        value_size = load32(at + 12);
    } else {
        pos = load32(at);
        key_size = load32(at + 4);
        element->child = load64(at + 8);
    }
    uint64_t start = (uint64_t)(at - page->data) + pos;
    if (start < table_end || start + key_size + value_size > page->size || key_size == 0) return false;
    element->key = bytes_of(page->data + start, (size_t)key_size);
    element->value = bytes_of(page->data + start + key_size, (size_t)value_size);
    return true;
}

/* Describes why page_locate refused an element. */
struct error *page_element_error(const struct page *page, uint32_t index)
    __attribute__((returns_nonnull, warn_unused_result));

/* Nearly all keys begin with a revision, whose eight bytes decide without a call of memcmp. */
static inline int page_compare_keys(struct bytes a, struct bytes b)
{
    if (a.size < 8 || b.size < 8 || load64(a.data) == load64(b.data)) return bytes_compare(a, b);
    return be64_get(a.data) < be64_get(b.data) ? -1 : 1;
}

/* In a branch, finds the child that may contain `key`. In a leaf, finds the first element whose key is >=
 * `key`, or count. */
struct error *page_search(const struct page *page, struct bytes key, uint32_t *index, bool *exact)
    __attribute__((warn_unused_result));

void page_header_encode(uint8_t *at, uint64_t id, unsigned flags, uint32_t count, uint32_t overflow);

/* The value of a bucket's row. */
struct bucket_header {
    uint64_t root; /* 0: inline; the page follows */
    uint64_t sequence;
    struct bytes inline_page;
};

struct error *bucket_header_decode(struct bytes value, struct bytes name, struct bucket_header *header)
    __attribute__((warn_unused_result));

/* ---- Freelist pages ---- */

/* Finds the ids stored in freelist page `id`. They are in file byte order (load64) and not checked. */
struct error *page_open_freelist(const uint8_t *data, uint32_t page_size, uint64_t high_water, uint64_t id,
                                 const uint8_t **ids, uint64_t *count, uint32_t *overflow)
    __attribute__((warn_unused_result));

#endif
