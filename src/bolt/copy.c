/* Images and compact copies of a read transaction, made while the database is written to. */
#include "base/error_combine.h"
#include "base/memory.h"
#include "bolt/db.h"
#include "fs/fs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    CHUNK = 1 << 20,   /* bytes per write */
    CHUNKS_AHEAD = 2,  /* of an image, that the disk reads in advance */
    FILL_PERCENT = 90, /* as in etcd's defragmentation */
    FIRST_ITEMS = 64,
    COPY_SLACK = 1024, /* pages */
};

/* ---- The image ---- */

/* The first two pages are meta pages with txid T and T - 1. Both have the same root. */
static void image_meta_page(const struct bolt_tx *tx, uint64_t page, uint8_t *at)
{
    struct meta meta = tx->meta;
    if (page > 0) meta_set_txid(&meta, meta.txid - page);
    memset(at, 0, meta.page_size);
    meta_encode(at, page, &meta);
}

static struct error *read_image_pages(const struct bolt_tx *tx, uint64_t offset, uint8_t *pages, size_t size)
{
    uint32_t page_size = tx->meta.page_size;
    TRY(bolt_note_damage(tx->db, bolt_read_pages(tx, tx->db->file, offset, pages, size)));
    for (size_t at = 0; at < size && (offset + at) / page_size < 2; at += page_size)
        image_meta_page(tx, (offset + at) / page_size, pages + at);

    /* Free pages still hold rows that were deleted. Pages in use do not: we and bbolt pad them with zeros. */
    for (size_t at = 0; at < size; at += page_size)
        if (!freelist_bitmap_has(tx->own_pages, (offset + at) / page_size)) memset(pages + at, 0, page_size);
    return NULL;
}

/* Learns from the freelist which pages belong to the transaction's state, so that none has to be read twice. */
static struct error *find_own_pages(struct bolt_tx *tx)
{
    struct bolt *db = tx->db;
    TRY(bolt_verify(db));
    pthread_mutex_lock(&db->writer_lock);
    tx->own_pages = freelist_pages_of_state(&db->freelist, tx->meta.txid, tx->meta.high_water);
    pthread_mutex_unlock(&db->writer_lock);
    return NULL;
}

/* Has the disk read the chunks of this part of the image, and a few more. */
static void borrow_chunks(struct bolt_tx *tx, uint64_t offset, size_t size)
{
    enum { BLOCKS = CHUNK / FS_BLOCK };
    uint64_t end = howmany(offset + size, CHUNK) + CHUNKS_AHEAD;
    if (tx->next_chunk < offset / CHUNK || tx->next_chunk > end) tx->next_chunk = offset / CHUNK;
    for (; tx->next_chunk < end; tx->next_chunk++)
        bolt_begin_fetch(tx, (struct bolt_extent){tx->next_chunk * BLOCKS, BLOCKS}, &tx->borrowed);
}

struct error *bolt_image_read(struct bolt_tx *tx, uint64_t offset, void *data, size_t size, size_t *read)
{
    assert(!tx->writable);
    uint64_t end = bolt_size(tx);
    *read = 0;
    TRY(bolt_refuse_damaged(tx->db));
    if (offset >= end) return NULL;
    if (size > end - offset) size = (size_t)(end - offset);
    if (tx->own_pages == NULL) TRY(find_own_pages(tx));
    borrow_chunks(tx, offset, size);

    /* Only whole pages can be checked. */
    size_t page_size = tx->meta.page_size, before = (size_t)(offset % page_size);
    size_t whole = (before + size + page_size - 1) / page_size * page_size;
    uint8_t *pages = whole == size ? data : mem_alloc(whole);
    struct error *error = read_image_pages(tx, offset - before, pages, whole);
    if (pages != data) {
        memcpy(data, pages + before, size);
        free(pages);
    }
    bolt_give_back(tx, &tx->borrowed, offset + size < end ? (CHUNKS_AHEAD + 1) * CHUNK : 0);
    if (error == NULL) *read = size;
    return error == NULL ? NULL : error_wrap(error, "read the database");
}

struct error *bolt_write_to(struct bolt_tx *tx, struct error *(*write)(void *context, struct bytes chunk),
                            void *context)
{
    uint8_t *chunk = mem_alloc(CHUNK);
    struct error *error = NULL;
    uint64_t size = bolt_size(tx);
    for (uint64_t offset = 0; error == NULL && offset < size;) {
        size_t read;
        error = bolt_image_read(tx, offset, chunk, CHUNK, &read);
        if (error == NULL) error = write(context, bytes_of(chunk, read));
        offset += CHUNK;
    }
    free(chunk);
    return error;
}

/* ---- Compact copies ----
 *
 * Rows arrive in order, so every page is written only once: leaves when they are full, and the branches above
 * them, with one unfinished page per level.
 *
 *      level 2                [ a · m ...                 unfinished
 *      level 1   ▣ ▣          [ m · p · s ...             unfinished
 *      level 0   ▣▣▣▣▣▣▣▣▣    [ row row ...               unfinished      ▣ written
 */
struct output {
    const struct bolt_tx *tx;
    struct fs_output file; /* without a file, the pages are only counted */
    struct arena *arena;   /* for the values of bucket rows */
    struct buf staging;
    uint64_t next_page;
    bool (*progress)(void *context, uint64_t written);
    void *context;
};

struct builder {
    struct output *output;
    bool has_buckets;
    struct tree_node levels[BOLT_DEPTH_MAX];
};

static struct error *flush(struct output *output)
{
    TRY(fs_output_write(&output->file, output->staging.data, output->staging.size));
    buf_clear(&output->staging);
    if (output->progress != NULL && !output->progress(output->context, output->file.offset))
        return error_new(ERROR_CANCELED, "the copy was cancelled");
    return NULL;
}

static struct error *write_node(struct output *output, const struct tree_node *node, uint64_t *id)
{
    uint32_t page_size = output->tx->meta.page_size;
    uint64_t pages = tree_node_pages(node, page_size);
    size_t size = (size_t)(pages * page_size), used = (size_t)node->bytes;
    /* The copy can only be this large if the file is damaged and a bucket contains itself. */
    if (output->next_page > output->tx->meta.high_water * 2 + COPY_SLACK)
        return error_new(ERROR_CORRUPT, "the copy is larger than the original");
    *id = output->next_page;
    output->next_page += pages;
    if (output->file.file == NULL) return NULL;
    uint8_t *at = buf_reserve(&output->staging, size);
    tree_node_encode(node, *id, (uint32_t)(pages - 1), at);
    memset(at + used, 0, size - used);
    output->staging.size += size;
    return output->staging.size >= CHUNK ? flush(output) : NULL;
}

static struct error *add_item(struct builder *builder, uint32_t level, struct tree_item item);

static struct error *finish_page(struct builder *builder, uint32_t level)
{
    struct tree_node *node = &builder->levels[level];
    struct tree_item parent = {.key = node->items[0].key, .key_size = node->items[0].key_size};
    TRY(write_node(builder->output, node, &parent.page));
    node->count = 0;
    node->bytes = PAGE_HEADER_SIZE;
    return add_item(builder, level + 1, parent);
}

static struct error *add_item(struct builder *builder, uint32_t level, struct tree_item item)
{
    if (level == BOLT_DEPTH_MAX)
        return error_new(ERROR_LIMIT, "the copy's tree is deeper than %d pages", BOLT_DEPTH_MAX);
    struct tree_node *node = &builder->levels[level];
    uint64_t bytes = (uint64_t)PAGE_ELEMENT_SIZE + item.key_size + item.value_size;
    uint64_t most = (uint64_t)builder->output->tx->meta.page_size * FILL_PERCENT / 100;
    if (node->count >= (node->leaf ? 1 : 2) && node->bytes + bytes > most) TRY(finish_page(builder, level));
    if (node->count == node->capacity) {
        node->capacity = node->capacity == 0 ? FIRST_ITEMS : node->capacity * 2;
        node->items = mem_realloc(node->items, node->capacity * sizeof(*node->items));
    }
    node->items[node->count++] = item;
    node->bytes += bytes;
    return NULL;
}

static struct builder *builder_new(struct output *output)
{
    struct builder *builder = mem_zalloc(1, sizeof(*builder));
    builder->output = output;
    for (uint32_t level = 0; level < BOLT_DEPTH_MAX; level++) {
        builder->levels[level].leaf = level == 0;
        builder->levels[level].bytes = PAGE_HEADER_SIZE;
    }
    return builder;
}

static void builder_free(struct builder *builder)
{
    for (uint32_t level = 0; level < BOLT_DEPTH_MAX; level++) free(builder->levels[level].items);
    free(builder);
}

static uint32_t top_level(const struct builder *builder)
{
    uint32_t top = 0;
    for (uint32_t level = 0; level < BOLT_DEPTH_MAX; level++)
        if (builder->levels[level].count > 0) top = level;
    return top;
}

/* Writes the unfinished pages, lowest level first. */
static struct error *finish_tree(struct builder *builder, uint64_t *root)
{
    for (uint32_t level = 0;; level++) {
        struct tree_node *node = &builder->levels[level];
        if (level < top_level(builder)) {
            if (node->count > 0) TRY(finish_page(builder, level));
            continue;
        }
        if (!node->leaf && node->count == 1) {
            *root = node->items[0].page;
            return NULL;
        }
        return write_node(builder->output, node, root);
    }
}

static struct error *copy_rows(struct builder *builder, const struct bolt_bucket *bucket);

/* Copies a bucket and creates the value of its row. */
static struct error *copy_bucket(struct output *output, const struct bolt_bucket *bucket, struct bytes *value)
{
    struct builder *builder = builder_new(output);
    struct error *error = copy_rows(builder, bucket);
    const struct tree_node *leaf = &builder->levels[0];
    uint64_t root = 0;
    bool inlined = error == NULL && top_level(builder) == 0 && !builder->has_buckets &&
                   leaf->bytes <= output->tx->meta.page_size / INLINE_FRACTION;
    if (error == NULL && !inlined) error = finish_tree(builder, &root);
    if (error == NULL) {
        size_t size = BUCKET_HEADER_SIZE;
        if (inlined) size += (size_t)leaf->bytes;
        uint8_t *at = arena_alloc(output->arena, size);
        store64(at, root);
        store64(at + 8, bucket->sequence);
        if (inlined) tree_node_encode(leaf, 0, 0, at + BUCKET_HEADER_SIZE);
        *value = bytes_of(at, size);
    }
    builder_free(builder);
    return error;
}

static struct error *copy_rows(struct builder *builder, const struct bolt_bucket *bucket)
{
    struct bolt_cursor cursor;
    bolt_cursor_init(&cursor, bucket);
    TRY(bolt_cursor_first(&cursor));
    while (cursor.valid) {
        struct bytes value = cursor.value;
        if (cursor.is_bucket) {
            struct bolt_bucket inner;
            bool found;
            builder->has_buckets = true;
            TRY(bolt_bucket_nested(bucket, cursor.key, &inner, &found));
            if (!found) return error_new(ERROR_CORRUPT, "a bucket is listed but cannot be found by its name");
            TRY(copy_bucket(builder->output, &inner, &value));
        }
        TRY(add_item(builder, 0,
                     (struct tree_item){.key = cursor.key.data,
                                        .key_size = (uint32_t)cursor.key.size,
                                        .value = value.data,
                                        .value_size = (uint32_t)value.size,
                                        .is_bucket = cursor.is_bucket}));
        TRY(bolt_cursor_next(&cursor));
    }
    return NULL;
}

static struct error *copy_root(struct output *output, uint64_t *root)
{
    struct bolt_bucket bucket = bolt_root(output->tx);
    struct builder *builder = builder_new(output);
    struct error *error = copy_rows(builder, &bucket);
    if (error == NULL) error = finish_tree(builder, root);
    builder_free(builder);
    return error;
}

static struct error *copy_everything(struct output *output)
{
    uint32_t page_size = output->tx->meta.page_size;
    /* This includes the checksum of the rows, which is compared when the copy is opened. */
    struct meta meta = output->tx->meta;
    meta.freelist = FREELIST_NOT_STORED;
    meta_set_txid(&meta, 2);
    output->next_page = 2;
    output->file.offset = output->file.synced = (uint64_t)page_size * 2;
    TRY(copy_root(output, &meta.root));
    TRY(flush(output));
    meta.high_water = output->next_page;
    uint8_t *at = buf_reserve(&output->staging, (size_t)page_size * 2);
    memset(at, 0, (size_t)page_size * 2);
    meta_encode(at, 0, &meta);
    meta_set_txid(&meta, 1);
    meta_encode(at + page_size, 1, &meta);
    TRY(fs_file_pwrite(output->file.file, at, (size_t)page_size * 2, 0));
    return fs_file_sync(output->file.file);
}

struct error *bolt_compact_to(const struct bolt_tx *tx, struct fs *fs, const char *path,
                              bool (*progress)(void *context, uint64_t written), void *context)
{
    struct output output = {.tx = tx, .progress = progress, .context = context};
    TRY(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &output.file.file));
    output.arena = arena_new();
    struct error *error = copy_everything(&output);
    error = error_first(error, fs_file_close(output.file.file));
    arena_free(output.arena);
    buf_deinit(&output.staging);
    if (error == NULL) return NULL;
    error_free(fs_remove(fs, path));
    return error_wrap(error, "copy to %s", path);
}

struct error *bolt_compact_size(const struct bolt_tx *tx, uint64_t *size)
{
    struct output output = {.tx = tx, .arena = arena_new(), .next_page = 2};
    uint64_t root;
    struct error *error = copy_root(&output, &root);
    arena_free(output.arena);
    *size = output.next_page * tx->meta.page_size;
    return error;
}
