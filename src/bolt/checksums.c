/* Keeps a checksum for every page. bbolt's format has no room for them, so they live in memory: bolt_verify
 * computes them while it compares the rows with the file's one checksum, and each commit adds those of the
 * pages that it writes.
 *
 * A checksum is kept apart from its page. So a page that is intact in itself fails too, if it is an older
 * version or belongs elsewhere.
 *
 * The key index also has the checksum of each key's newest row, so a get or a list checks only the bytes that
 * it returns. A check may fail on any thread: the open file remembers the damage, and the node sees it in its
 * next run. */
#include "base/crc32c.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

enum { NO_CHECKSUM = 0 }; /* the page was free when the file was opened, and has not been written since */

/* The checksums by page id. Readers take no lock, so a table that was replaced by a larger one stays
 * allocated, as `outgrown`, until the file is closed. */
struct page_checksums {
    struct page_checksums *outgrown;
    uint64_t capacity;
    _Atomic uint32_t of_page[];
};

/* ---- recording that the file is damaged ---- */

struct error *bolt_note_damage(struct bolt *db, struct error *error)
{
    if (!error_is(error, ERROR_CORRUPT)) return error;
    char *none = NULL, *text = mem_strdup(error->text);
    if (!atomic_compare_exchange_strong(&db->damage, &none, text)) free(text);
    return error;
}

const char *bolt_damage(const struct bolt *db)
{
    return db->damage;
}

struct error *bolt_refuse_damaged(const struct bolt *db)
{
    if (db->damage == NULL || db->tolerates_damage) return NULL;
    return error_new(ERROR_CORRUPT, "the database is damaged: %s", bolt_damage(db));
}

void bolt_tolerate_damage(struct bolt *db, bool tolerates)
{
    db->tolerates_damage = tolerates;
}

static struct error *wrong_page_error(const struct bolt *db, uint64_t id)
{
    return error_new(ERROR_CORRUPT, "page %" PRIu64 " at offset %" PRIu64 " is not what was written there",
                     id, id * db->page_size);
}

/* ---- the table of checksums ---- */

struct page_checksums *page_checksums_reserve(struct page_checksums *table, uint64_t pages)
{
    if (table != NULL && pages <= table->capacity) return table;
    struct page_checksums *larger = mem_zalloc(1, sizeof(*larger) + (size_t)pages * 2 * sizeof(uint32_t));
    larger->outgrown = table;
    larger->capacity = pages * 2;
    if (table != NULL) memcpy(larger->of_page, table->of_page, (size_t)table->capacity * sizeof(uint32_t));
    return larger;
}

void page_checksums_free(struct page_checksums *table)
{
    if (table != NULL) page_checksums_free(table->outgrown);
    free(table);
}

static uint32_t checksum_of(const uint8_t *page, uint32_t page_size)
{
    uint32_t checksum = crc32c(0, page, page_size);
    return checksum == NO_CHECKSUM ? NO_CHECKSUM + 1 : checksum;
}

void page_checksums_set(struct page_checksums *table, uint64_t first, struct bytes pages, uint32_t page_size)
{
    assert(pages.size % page_size == 0 && first + pages.size / page_size <= table->capacity);
    for (size_t i = 0; i < pages.size / page_size; i++)
        atomic_store_explicit(&table->of_page[first + i], checksum_of(pages.data + i * page_size, page_size),
                              memory_order_relaxed);
}

static bool differs(const struct bolt *db, uint64_t id, const uint8_t *page)
{
    const struct page_checksums *table = db->checksums;
    if (table == NULL) return false;
    assert(id < table->capacity);
    uint32_t written = table->of_page[id];
    return written != NO_CHECKSUM && written != checksum_of(page, db->page_size);
}

bool bolt_matches_checksums(const struct bolt *db, const struct page *page)
{
    for (uint64_t i = 0; i <= page->overflow; i++)
        if (differs(db, page->id + i, page->data + i * db->page_size)) return false;
    return true;
}

/* ---- checking mapped pages of the tree ---- */

/* Evicts the mapped range from the page cache, so that the next access reads the disk again. The kernel drops
 * only whole folios of unknown size, so the range is doubled until that works. No more is dropped than
 * necessary, because the cache may have the last good copy of a neighboring page. */
void bolt_read_again(const struct bolt_tx *tx, struct bytes mapped)
{
    uint64_t offset = (uint64_t)(mapped.data - tx->map->data);
    for (uint64_t unit = FS_BLOCK; unit <= BOLT_WINDOW; unit *= 2) {
        uint64_t from = offset - offset % unit, to = roundup(offset + mapped.size, unit);
        fs_file_forget(tx->db->file, tx->map->data + from, MIN(to, tx->map->length) - from);
        fs_file_advise(tx->db->file, from, to - from, FS_DONT_NEED);
        if (!fs_file_is_cached(tx->db->file, offset)) return;
    }
}

struct error *bolt_check_mapped(const struct bolt_tx *tx, uint64_t first, uint64_t count)
{
    for (uint64_t id = first; id < first + count; id++) {
        const uint8_t *page = tx->map->data + id * tx->db->page_size;
        if (!differs(tx->db, id, page)) continue;
        if (!tx->writable) /* no second try for a writer, which may have copied wrong rows already */
            bolt_read_again(tx, bytes_of(page, tx->db->page_size));
        if (tx->writable || differs(tx->db, id, page))
            return bolt_note_damage(tx->db, wrong_page_error(tx->db, id));
    }
    return NULL;
}

/* ---- scrubbing pages in file order, including free ones ---- */

/* Whether the page may belong to the transaction's state, rather than being free or rewritten since. Only the
 * writer's freelist tells, so this waits for a running commit. It is called only for pages whose checksum
 * differs. */
static bool may_be_in_state(const struct bolt_tx *tx, uint64_t id)
{
    struct bolt *db = tx->db;
    if (db->read_only) return true;

    pthread_mutex_lock(&db->writer_lock);
    bool is_newer = db->freelist.written[id] > tx->meta.txid;
    bool is_older = db->meta.txid == tx->meta.txid && freelist_is_pending(&db->freelist, id);
    bool is_free = freelist_is_free(&db->freelist, id);
    pthread_mutex_unlock(&db->writer_lock);
    return !is_newer && !is_older && !is_free;
}

struct error *bolt_read_pages(const struct bolt_tx *tx, struct fs_file *file, uint64_t offset, uint8_t *pages,
                              size_t size)
{
    struct bolt *db = tx->db;
    size_t read = 0;
    assert(!tx->writable && offset % db->page_size == 0 && size % db->page_size == 0);

    struct error *error = fs_file_pread(file, pages, size, offset, &read);
    if (error != NULL && error->system == EIO) error->kind = ERROR_CORRUPT;
    if (error != NULL) return error;

    for (size_t at = 0; at < size && offset + at < bolt_size(tx); at += db->page_size) {
        uint64_t id = (offset + at) / db->page_size;
        if (at + db->page_size > read)
            return error_new(ERROR_CORRUPT, "the file ends at %" PRIu64 ", within its pages", offset + read);
        if (differs(db, id, pages + at) && may_be_in_state(tx, id)) return wrong_page_error(db, id);
    }
    return NULL;
}

static bool is_same_state(const struct meta *a, const struct meta *b)
{
    return a->txid == b->txid && a->root == b->root && a->sequence == b->sequence &&
           a->freelist == b->freelist && a->high_water == b->high_water;
}

/* Checks the meta pages that were read from the disk. A restart would use the valid one with the higher txid,
 * and that must be the transaction's, unless a later commit has replaced it. Validity alone is not enough: a
 * page left from an earlier file in this place is valid too, and may have any txid. */
static struct error *check_meta_pages(const struct bolt_tx *tx, const uint8_t *pages)
{
    struct bolt *db = tx->db;
    struct meta taken = {0}, meta;
    for (size_t id = 0; id < 2; id++)
        if (meta_decode(pages + id * db->page_size, &meta) == NULL && meta.txid > taken.txid) taken = meta;
    if (is_same_state(&taken, &tx->meta)) return NULL;

    pthread_mutex_lock(&db->writer_lock);
    uint64_t written = db->meta.txid + (db->failure != NULL); /* a failed commit may have reached the disk */
    bool is_replaced = written > tx->meta.txid && written >= taken.txid;
    pthread_mutex_unlock(&db->writer_lock);
    return is_replaced ? NULL : wrong_page_error(db, MAX(taken.txid, tx->meta.txid) % 2);
}

static struct error *check_scrub_step(const struct bolt_tx *tx, struct fs_file *file, uint64_t offset,
                                      uint8_t *pages)
{
    TRY(bolt_read_pages(tx, file, offset, pages, BOLT_SCRUB_STEP));
    return offset == 0 ? check_meta_pages(tx, pages) : NULL;
}

/* Reads a page through the page cache, and returns whether its content is correct. Any content will do for a
 * free page. */
static bool read_verified(struct bolt *db, uint64_t id, uint8_t *page)
{
    size_t read = 0;
    struct meta meta;
    memset(page, 0, db->page_size);
    if (!call_succeeds(fs_file_pread(db->file, page, db->page_size, id * db->page_size, &read)))
        return freelist_is_free(&db->freelist, id);
    return read == db->page_size && (id < 2 ? meta_decode(page, &meta) == NULL : !differs(db, id, page));
}

/* Repairs BOLT_SCRUB_STEP bytes on the disk, by rewriting the pages that are correct in the page cache. Each
 * page gets the content that it should have already, so a crash in between does no harm. */
static struct error *rewrite_from_page_cache(const struct bolt_tx *tx, uint64_t offset, uint8_t *page)
{
    struct bolt *db = tx->db;
    struct error *error = NULL;
    pthread_mutex_lock(&db->writer_lock);
    for (uint64_t at = offset; error == NULL && at < MIN(offset + BOLT_SCRUB_STEP, bolt_size(tx));
         at += db->page_size)
        if (read_verified(db, at / db->page_size, page))
            error = fs_file_pwrite(db->file, page, db->page_size, at);
    error = error_first(error, fs_file_sync_data(db->file));
    pthread_mutex_unlock(&db->writer_lock);
    return error;
}

struct error *bolt_scrub(const struct bolt_tx *tx, struct fs_file *device, uint64_t offset,
                         struct error **mended)
{
    _Static_assert(BOLT_SCRUB_STEP % (2 * PAGE_SIZE_MAX) == 0, "the first step reads both meta pages");
    uint8_t *memory = mem_alloc(BOLT_SCRUB_STEP + FS_BLOCK);
    uint8_t *pages = memory + FS_BLOCK - (uintptr_t)memory % FS_BLOCK;

    struct error *error = check_scrub_step(tx, device, offset, pages);
    bool is_mended = error_is(error, ERROR_CORRUPT) && !tx->db->read_only &&
                     call_succeeds(rewrite_from_page_cache(tx, offset, pages)) &&
                     call_succeeds(check_scrub_step(tx, device, offset, pages));
    free(memory);
    *mended = is_mended ? error : NULL;
    return is_mended ? NULL : bolt_note_damage(tx->db, error);
}
