/* How a transaction becomes durable:
 *
 *      settle nodes ─▶ assign pages ─▶ reserve map, grow file ─▶ write pages ─▶ sync ─▶ write meta ─▶ sync
 *      ─▶ publish
 *
 * Up to the first sync, only unused pages are written, so a failure leaves everything as it was. After that,
 * a failure means that the state on disk is unknown, so nothing is written any more.
 */
#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <stdlib.h>

enum {
    GROWTH_STEP = 16 << 20,          /* bytes by which the file grows in advance */
    WRITE_TARGET = 256 << 10,        /* bytes of adjacent pages in one write; they fit a CPU's cache */
    LARGE_VALUE = 2 * PAGE_SIZE_MAX, /* from this size on, a write of its own costs less than a copy */
};

/* ---- Assigning pages ---- */

static uint64_t assign_page(struct bolt_tx *tx, uint64_t pages)
{
    uint64_t page;
    if (freelist_allocate(&tx->db->freelist, pages, &page)) {
        spans_add(&tx->allocated, page, pages);
    } else {
        page = tx->high_water;
        tx->high_water += pages;
    }
    return page;
}

static void assign_pages(struct bolt_tx *tx, struct tree_node *node)
{
    if (!node->leaf)
        for (uint32_t i = 0; i < node->count; i++)
            if (node->items[i].child != NULL) assign_pages(tx, node->items[i].child);
    uint64_t pages = tree_node_pages(node, tx->db->page_size);
    node->page = assign_page(tx, pages);
    ARRAY_ADD_IN(tx->arena, tx->dirty, tx->dirty_count, (struct dirty_node){node->page, pages, node});
}

static bool fits_inline(const struct bolt_tree *tree)
{
    const struct tree_node *root = tree->root;
    if (root == NULL || !root->leaf || root->bytes > tree->tx->db->page_size / INLINE_FRACTION) return false;
    for (uint32_t i = 0; i < root->count; i++)
        if (root->items[i].is_bucket) return false;
    return true;
}

static uint64_t clock_of(const struct bolt *db)
{
    return db->now == NULL ? 0 : db->now(db->now_context);
}

void bolt_measure(struct bolt *bolt, uint64_t (*now)(void *context), void *context)
{
    bolt->now = now;
    bolt->now_context = context;
}

struct bolt_commit_times bolt_commit_times(const struct bolt *bolt)
{
    return bolt->times;
}

static struct error *settle(struct bolt_tx *tx, struct bolt_tree *tree)
{
    uint64_t began = clock_of(tx->db);
    struct error *error = tree_settle(tree);
    tx->db->times.rebalance += clock_of(tx->db) - began;
    return error;
}

/* Settles a bucket's tree and puts the bucket's header into the root bucket. */
static struct error *place_bucket(struct bolt_tx *tx, struct bolt_tree *tree)
{
    TRY(settle(tx, tree));
    bool inlined = fits_inline(tree);
    size_t size = BUCKET_HEADER_SIZE;
    if (inlined) size += tree->root->bytes;
    uint8_t *value = arena_alloc(tx->arena, size);
    if (inlined) {
        tree_node_encode(tree->root, 0, 0, value + BUCKET_HEADER_SIZE);
        tree->page = 0;
    } else if (tree->root != NULL) {
        assign_pages(tx, tree->root);
        tree->page = tree->root->page;
    }
    store64(value, tree->page);
    store64(value + 8, tree->sequence);
    return tree_put(tx->root, tree->name, bytes_of(value, size), 0, true);
}

/* Our first commit removes a freelist that was stored in the file. Like etcd, we find the free pages by
 * scanning when we open it. */
static struct error *free_stored_freelist(struct bolt_tx *tx)
{
    const uint8_t *ids;
    uint64_t count;
    uint32_t overflow;
    uint64_t id = tx->meta.freelist;
    if (id == FREELIST_NOT_STORED) return NULL;
    TRY(page_open_freelist(tx->map->data, tx->meta.page_size, tx->meta.high_water, id, &ids, &count,
                           &overflow));
    if (!freelist_free_pages(&tx->db->freelist, id, (uint64_t)overflow + 1))
        return error_new(ERROR_CORRUPT, "page %llu: the freelist's own page is used twice or marked as free",
                         (unsigned long long)id);
    return NULL;
}

static struct error *place_everything(struct bolt_tx *tx, struct meta *meta)
{
    for (struct bolt_tree *tree = tx->trees; tree != NULL; tree = tree->next)
        if (tree->root != NULL || tree->changes > 0) TRY(place_bucket(tx, tree));
    TRY(free_stored_freelist(tx));
    TRY(settle(tx, tx->root));
    if (tx->root->root != NULL) {
        assign_pages(tx, tx->root->root);
        tx->root->page = tx->root->root->page;
    }
    *meta = tx->meta;
    meta->root = tx->root->page;
    meta->freelist = FREELIST_NOT_STORED;
    meta->high_water = tx->high_water;
    meta->txid = tx->meta.txid + 1;
    meta_set_rows_checksum(meta, tx->rows);
    if (meta->high_water > PAGE_ID_LIMIT) return error_new(ERROR_LIMIT, "%s: too many pages", tx->db->path);
    return NULL;
}

/* ---- Writing ---- */

static struct error *grow_file(struct bolt *db, uint64_t high_water)
{
    if (high_water * db->page_size <= db->file_size) return NULL;
    uint64_t size = (high_water + 1) * db->page_size;
    if (db->map->length > GROWTH_STEP)
        size += GROWTH_STEP;
    else if (size < db->map->length)
        size = db->map->length;
    TRY(fs_file_truncate(db->file, size));
    pthread_mutex_lock(&db->mutex);
    db->file_size = size;
    pthread_mutex_unlock(&db->mutex);
    return NULL;
}

/* Prevents all further writes. */
static struct error *fail_for_good(struct bolt *db, struct error *error)
{
    if (error == NULL) return NULL;
    free(db->failure);
    db->failure = mem_strdup(error->text);
    return error_wrap(error, "%s: the commit's outcome on disk is unknown", db->path);
}

static struct error *sync_file(struct bolt *db)
{
    return db->no_sync ? NULL : fs_file_sync_data(db->file);
}

static int by_page(const void *a, const void *b)
{
    uint64_t left = ((const struct dirty_node *)a)->page, right = ((const struct dirty_node *)b)->page;
    return (left > right) - (left < right);
}

/* Writes whole pages. Adjacent ones are gathered in db->staging. */
struct page_writer {
    const struct bolt_tx *tx;
    uint64_t offset; /* in the file, of what is gathered */
    uint64_t unsynced, portion;
};

/* A large commit is synced in portions, so that a sync of the log does not have to wait for all of it. But their number
 * is limited: a commit is large because the disk has fallen behind, writes may be waiting for it, and on a network volume
 * each sync takes long however little it has to do. So there are only as many as add about a second of such latency. */
static uint64_t portion_of(const struct bolt_tx *tx)
{
    enum { PORTIONS_MAX = 8 };
    uint64_t pages = 0;
    for (size_t i = 0; i < tx->dirty_count; i++) pages += tx->dirty[i].pages;
    uint64_t affordable = 1 + (uint64_t)SECOND / (tx->db->meta_sync_time + 1);
    uint64_t share = pages * tx->db->page_size / (affordable < PORTIONS_MAX ? affordable : PORTIONS_MAX) + 1;
    return share > FS_PORTION ? share : FS_PORTION;
}

static struct error *write_run(struct page_writer *writer, struct bytes pages)
{
    if (pages.size == 0) return NULL;
    uint32_t page_size = writer->tx->db->page_size;
    page_checksums_set(writer->tx->db->checksums, writer->offset / page_size, pages, page_size);
    TRY(fs_file_pwrite(writer->tx->db->file, pages.data, pages.size, writer->offset));
    bolt_note_progress(writer->tx);
    writer->offset += pages.size;
    writer->unsynced += pages.size;
    if (writer->unsynced < writer->portion) return NULL;
    writer->unsynced = 0;
    return fail_for_good(writer->tx->db, sync_file(writer->tx->db));
}

static struct error *flush(struct page_writer *writer)
{
    TRY(write_run(writer, buf_bytes(&writer->tx->db->staging)));
    buf_clear(&writer->tx->db->staging);
    return NULL;
}

static size_t rest_of_page(const struct bolt *db)
{
    return (db->page_size - db->staging.size % db->page_size) % db->page_size;
}

/* The pages that a large value fills on its own are written from where it lies. */
static struct error *add_value(struct page_writer *writer, struct bytes value)
{
    struct bolt *db = writer->tx->db;
    if (value.size >= LARGE_VALUE) {
        size_t before = rest_of_page(db), whole = (value.size - before) / db->page_size * db->page_size;
        buf_append(&db->staging, value.data, before);
        TRY(flush(writer));
        TRY(write_run(writer, bytes_of(value.data + before, whole)));
        value = bytes_skip(value, before + whole);
    }
    buf_append_bytes(&db->staging, value);
    return NULL;
}

static struct error *add_node(struct page_writer *writer, const struct dirty_node *dirty)
{
    struct buf *staging = &writer->tx->db->staging;
    const struct tree_node *node = dirty->node;
    uint8_t *head = buf_reserve(staging, PAGE_HEADER_SIZE + (size_t)node->count * PAGE_ELEMENT_SIZE);
    staging->size += tree_node_encode_head(node, dirty->page, (uint32_t)(dirty->pages - 1), head);
    for (uint32_t i = 0; i < node->count; i++) {
        buf_append_bytes(staging, tree_node_key(node, i));
        TRY(add_value(writer, bytes_of(node->items[i].value, node->items[i].value_size)));
    }

    size_t padding = rest_of_page(writer->tx->db);
    memset(buf_reserve(staging, padding), 0, padding);
    staging->size += padding;
    assert(writer->offset + staging->size == (dirty->page + dirty->pages) * writer->tx->db->page_size);
    return NULL;
}

/* Writes the pages in ascending order. */
static struct error *write_pages(struct bolt_tx *tx)
{
    struct bolt *db = tx->db;
    struct page_writer writer = {.tx = tx, .portion = portion_of(tx)};
    if (tx->dirty_count > 1) qsort(tx->dirty, tx->dirty_count, sizeof(*tx->dirty), by_page);
    buf_clear(&db->staging);
    for (size_t i = 0; i < tx->dirty_count; i++) {
        uint64_t offset = tx->dirty[i].page * db->page_size;
        if (offset != writer.offset + db->staging.size || db->staging.size >= WRITE_TARGET) {
            TRY(flush(&writer));
            writer.offset = offset;
        }
        TRY(add_node(&writer, &tx->dirty[i]));
    }
    return flush(&writer);
}

/* Unchanged rows were copied from the pages that this transaction frees, long after those were opened. If one has
 * been damaged since, the copy would pass for sound. */
static struct error *check_sources(const struct bolt_tx *tx)
{
    const struct spans *freed = &tx->db->freelist.current;
    for (size_t i = 0; i < freed->count; i++) {
        TRY(bolt_check_mapped(tx, freed->items[i].page, freed->items[i].count));
        bolt_note_progress(tx);
    }
    return NULL;
}

static struct error *write_meta(struct bolt *db, const struct meta *meta)
{
    uint64_t page = meta->txid % 2;
    buf_clear(&db->staging);
    uint8_t *at = buf_reserve(&db->staging, db->page_size);
    memset(at, 0, db->page_size);
    meta_encode(at, page, meta);
    return fs_file_pwrite(db->file, at, db->page_size, page * db->page_size);
}

static void publish(struct bolt_tx *tx, const struct meta *meta)
{
    struct bolt *db = tx->db;
    freelist_extend(&db->freelist, meta->high_water);
    for (size_t i = 0; i < tx->dirty_count; i++)
        freelist_written(&db->freelist, tx->dirty[i].page, tx->dirty[i].pages, meta->txid);
    freelist_commit(&db->freelist, meta->txid);
    tx->allocated.count = 0;
    db->rows = tx->rows;
    pthread_mutex_lock(&db->mutex);
    db->meta = *meta;
    pthread_mutex_unlock(&db->mutex);
}

struct error *bolt_write_changes(struct bolt_tx *tx)
{
    struct bolt *db = tx->db;
    struct meta meta;
    db->times = (struct bolt_commit_times){0};
    uint64_t began = clock_of(db);
    TRY(place_everything(tx, &meta));
    uint64_t placed = clock_of(db);
    db->times.spill = placed - began - db->times.rebalance;
    TRY(bolt_map_reserve(db, meta.high_water * meta.page_size));
    uint64_t file_size = db->file_size;
    TRY(grow_file(db, meta.high_water));
    if (db->file_size != file_size && !db->no_sync) TRY(fail_for_good(db, fs_file_sync(db->file)));
    db->checksums = page_checksums_reserve(db->checksums, meta.high_water);
    TRY(write_pages(tx));
    TRY(check_sources(tx));
    TRY(fail_for_good(db, sync_file(db)));
    TRY(fail_for_good(db, write_meta(db, &meta)));
    uint64_t meta_written = clock_of(db);
    TRY(fail_for_good(db, sync_file(db)));
    db->meta_sync_time = clock_of(db) - meta_written;
    db->times.write = clock_of(db) - placed;
    publish(tx, &meta);
    return NULL;
}
