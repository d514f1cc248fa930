#include "bolt/db.h"

#include "base/memory.h"
#include "fs/fs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define MAP_LEAST     ((uint64_t)32 << 10)
#define MAP_DOUBLE_TO ((uint64_t)1 << 30) /* sizes are powers of two up to this, then multiples of it */
#define MAP_MOST      ((uint64_t)1 << 46)

static bool limits_resident;

/* ---- The map ---- */

static uint64_t map_length(uint64_t size)
{
    if (size > MAP_DOUBLE_TO) return (size + MAP_DOUBLE_TO - 1) / MAP_DOUBLE_TO * MAP_DOUBLE_TO;
    uint64_t length = MAP_LEAST;
    while (length < size) length *= 2;
    return length;
}

/* Maps as much as the options ask for. If address space is limited, maps only what is needed now. */
static struct error *map_file(struct bolt *db, uint64_t size, struct bolt_map *map)
{
    uint64_t least = map_length(size),
             wanted = map_length(size < db->initial_map_size ? db->initial_map_size : size);
    map->length = wanted;
    struct error *error = fs_file_map(db->file, map->length, &map->data);
    if (error != NULL && least < wanted) {
        error_free(error);
        map->length = least;
        error = fs_file_map(db->file, map->length, &map->data);
    }
    return error == NULL ? NULL : error_wrap(error, "map %" PRIu64 " bytes", map->length);
}

struct error *bolt_map_reserve(struct bolt *db, uint64_t size)
{
    if (db->map != NULL && size <= db->map->length) return NULL;
    if (size > MAP_MOST)
        return error_new(ERROR_LIMIT, "%s: %" PRIu64 " bytes is too large to mmap", db->path, size);
    struct bolt_map *map = mem_zalloc(1, sizeof(*map));
    map->references = 1;
    struct error *error = map_file(db, size, map);
    if (error != NULL) {
        free(map);
        return error;
    }
    pthread_mutex_lock(&db->mutex);
    if (db->map != NULL) bolt_map_release(db, db->map);
    db->map = map;
    pthread_mutex_unlock(&db->mutex);
    return NULL;
}

void bolt_map_release(struct bolt *db, struct bolt_map *map)
{
    assert(map->references > 0);
    if (--map->references > 0) return;
    fs_file_unmap(db->file, map->data, map->length);
    free(map);
}

/* ---- Meta pages ---- */

/* Sets *wrong to the reason why the meta page at `offset` is invalid, or to NULL. */
static struct error *read_meta(struct bolt *db, uint64_t offset, struct meta *meta, const char **wrong)
{
    uint8_t page[META_PAGE_BYTES];
    size_t size;
    *wrong = "the file ends before it";
    TRY(fs_file_pread(db->file, page, sizeof(page), offset, &size));
    if (size == sizeof(page)) *wrong = meta_decode(page, meta);
    return NULL;
}

/* The second meta page is one page after the first. If the first one is invalid, the page size is unknown, so
 * every possible size is tried. */
static struct error *read_second_meta(struct bolt *db, const struct meta *first, struct meta *second,
                                      const char **wrong)
{
    if (first != NULL) {
        TRY(read_meta(db, first->page_size, second, wrong));
        if (*wrong == NULL && second->page_size != first->page_size)
            *wrong = "its page size differs from the first meta page's";
        return NULL;
    }
    const char *at_default = NULL;
    for (uint32_t size = PAGE_SIZE_MIN; size <= PAGE_SIZE_MAX; size *= 2) {
        TRY(read_meta(db, size, second, wrong));
        if (*wrong == NULL && second->page_size == size) return NULL;
        if (size == BOLT_DEFAULT_PAGE_SIZE) at_default = *wrong;
    }
    *wrong = at_default != NULL ? at_default : "it is not at the offset that its page size implies";
    return NULL;
}

static struct error *choose_meta(struct bolt *db)
{
    struct meta metas[2];
    const char *wrong[2];
    TRY(read_meta(db, 0, &metas[0], &wrong[0]));
    TRY(read_second_meta(db, wrong[0] == NULL ? &metas[0] : NULL, &metas[1], &wrong[1]));
    if (wrong[0] != NULL && wrong[1] != NULL)
        return error_new(ERROR_CORRUPT,
                         "no valid meta page (page 0: %s; page 1: %s): not a bolt file, or damaged", wrong[0],
                         wrong[1]);
    if (wrong[0] != NULL)
        db->meta = metas[1];
    else if (wrong[1] != NULL)
        db->meta = metas[0];
    else
        db->meta = metas[metas[1].txid > metas[0].txid ? 1 : 0];
    db->page_size = db->meta.page_size;
    uint64_t size = db->meta.high_water * db->page_size;
    if (size > db->file_size)
        return error_new(ERROR_CORRUPT, "the file has %" PRIu64 " bytes, but its meta page requires %" PRIu64,
                         db->file_size, size);
    return NULL;
}

/* ---- Opening ---- */

/* A new file has two meta pages, an empty freelist and an empty leaf. */
static struct error *write_new_file(struct fs_file *file, uint32_t page_size)
{
    struct buf image = {0};
    size_t size = (size_t)page_size * 4;
    uint8_t *at = buf_reserve(&image, size);
    memset(at, 0, size);
    struct meta meta = {.page_size = page_size, .root = 3, .freelist = 2, .high_water = 4};
    meta_encode(at, 0, &meta);
    meta.txid = 1;
    meta_encode(at + page_size, 1, &meta);
    page_header_encode(at + (size_t)page_size * 2, 2, PAGE_FREELIST, 0, 0);
    page_header_encode(at + (size_t)page_size * 3, 3, PAGE_LEAF, 0, 0);
    struct error *error = fs_file_truncate(file, 0);
    if (error == NULL) error = fs_file_pwrite(file, at, size, 0);
    if (error == NULL) error = fs_file_sync(file);
    buf_deinit(&image);
    return error;
}

static struct error *sync_parent(struct fs *fs, const char *path)
{
    char *folder = fs_parent(path);
    struct error *error = fs_sync_directory(fs, folder);
    free(folder);
    return error;
}

/* Creates the file under a temporary name first, so that a crash leaves no file or a complete one. */
static struct error *create(struct fs *fs, const char *path, const struct bolt_options *options,
                            struct fs_file **file)
{
    uint32_t page_size = options->page_size == 0 ? BOLT_DEFAULT_PAGE_SIZE : options->page_size;
    if (page_size < PAGE_SIZE_MIN || page_size > PAGE_SIZE_MAX || (page_size & (page_size - 1)) != 0)
        return error_new(ERROR_INVALID, "a page size of %" PRIu32 " bytes is invalid", page_size);
    char *target = fs_follow_links(fs, path), *temporary = mem_printf("%s.tmp.new", target);
    *file = NULL;
    struct error *error = fs_open(fs, temporary, FS_WRITE | FS_CREATE, file);
    if (error == NULL && options->lock) error = fs_file_lock(*file, FS_LOCK_EXCLUSIVE);
    if (error == NULL) error = write_new_file(*file, page_size);
    if (error == NULL) error = fs_rename(fs, temporary, target);
    if (error == NULL) error = sync_parent(fs, target);
    if (error != NULL && *file != NULL) {
        error_free(fs_file_close(*file));
        *file = NULL;
    }
    free(temporary);
    free(target);
    return error;
}

static struct error *open_file(struct bolt *db, const struct bolt_options *options)
{
    bool exists = true;
    if (!db->read_only) TRY(fs_exists(db->fs, db->path, &exists));
    if (exists) {
        TRY(fs_open(db->fs, db->path, db->read_only ? FS_READ : FS_WRITE, &db->file));
        if (options->lock) TRY(fs_file_lock(db->file, db->read_only ? FS_LOCK_SHARED : FS_LOCK_EXCLUSIVE));
        TRY(fs_file_size(db->file, &db->file_size));
        if (db->read_only || db->file_size > 0) return NULL;
        struct fs_file *empty = db->file;
        db->file = NULL;
        TRY(fs_file_close(empty));
    }
    TRY(create(db->fs, db->path, options, &db->file));
    return fs_file_size(db->file, &db->file_size);
}

static struct error *open_state(struct bolt *db, const struct bolt_options *options)
{
    TRY(open_file(db, options));
    TRY(choose_meta(db));
    TRY(bolt_map_reserve(db, db->meta.high_water * db->page_size));
    if (db->read_only) return NULL;
    /* A killed process may have left its last meta page unsynced. The next commit overwrites pages of the state before
     * it, to which a power cut would then return. */
    if (!db->no_sync) TRY(fs_file_sync_data(db->file));
    freelist_extend(&db->freelist, db->meta.high_water);
    return options->verify_later ? NULL : bolt_verify(db);
}

struct error *bolt_open(struct fs *fs, const char *path, const struct bolt_options *options,
                        struct bolt **result)
{
    static const struct bolt_options defaults;
    if (options == NULL) options = &defaults;
    struct bolt *db = mem_zalloc(1, sizeof(*db));
    db->fs = fs;
    db->path = mem_strdup(path);
    db->read_only = options->read_only;
    db->no_sync = options->no_sync;
    db->any_rows = options->any_rows;
    db->is_passing = options->is_passing;
    db->initial_map_size = options->initial_map_size;
    db->limits_resident = limits_resident;
    db->arena = arena_new();
    freelist_init(&db->freelist);
    TAILQ_INIT(&db->readers);
    pthread_mutex_init(&db->mutex, NULL);
    pthread_mutex_init(&db->writer_lock, NULL);
    struct error *error = open_state(db, options);
    if (error != NULL) {
        error_free(bolt_close(db));
        return error_wrap(error, "open %s", path);
    }
    *result = db;
    return NULL;
}

struct error *bolt_rename(struct bolt *db, const char *path, bool *renamed)
{
    char *target = fs_follow_links(db->fs, path);
    struct error *error = fs_rename(db->fs, db->path, target);
    *renamed = error == NULL;
    if (*renamed) {
        free(db->path);
        db->path = mem_strdup(path);
        error = sync_parent(db->fs, target);
    }
    free(target);
    return error;
}

static struct error *close_with(struct bolt *db, struct error *(*close_file)(struct fs_file *file))
{
    assert(db->writer == NULL && TAILQ_EMPTY(&db->readers));
    if (db->map != NULL) bolt_map_release(db, db->map);
    struct error *error = db->file != NULL ? close_file(db->file) : NULL;
    freelist_deinit(&db->freelist);
    arena_free(db->arena);
    bolt_residency_clear(&db->residency);
    buf_deinit(&db->staging);
    pthread_mutex_destroy(&db->mutex);
    pthread_mutex_destroy(&db->writer_lock);
    page_checksums_free(db->checksums);
    free(db->damage);
    free(db->failure);
    free(db->path);
    free(db);
    return error;
}

struct error *bolt_close(struct bolt *db)
{
    return db == NULL ? NULL : close_with(db, fs_file_close);
}

struct error *bolt_discard(struct bolt *db)
{
    bolt_forget_pages(db); /* unmapping would release all of them at once */
    return close_with(db, fs_file_discard);
}

/* ---- Statistics ---- */

void bolt_publish_free_counts(struct bolt *db)
{
    db->free_pages = db->freelist.free_count;
    db->pending_pages = db->freelist.pending_count;
}

void bolt_stats(struct bolt *db, struct bolt_stats *stats)
{
    pthread_mutex_lock(&db->mutex);
    const struct bolt_tx *oldest = TAILQ_FIRST(&db->readers);
    /* Pages that no reader needs will be reused by the next write transaction, so they count as free. */
    bool is_old_read = oldest != NULL && oldest->meta.txid < db->meta.txid;
    uint64_t reusable = db->free_pages + (is_old_read ? 0 : db->pending_pages);
    *stats = (struct bolt_stats){
        .page_size = db->page_size,
        .txid = db->meta.txid,
        .size = db->meta.high_water * db->page_size,
        .in_use = (db->meta.high_water - reusable) * db->page_size,
        .file_size = db->file_size,
        .free_pages = db->free_pages,
        .pending_pages = db->pending_pages,
        .open_readers = db->open_readers,
        .oldest_reader = oldest != NULL ? oldest->meta.txid : db->meta.txid,
    };
    pthread_mutex_unlock(&db->mutex);
}

/* This takes tens of milliseconds for a gigabyte, so it must not hold the mutex, which readers need. */
void bolt_limit_resident(void)
{
    limits_resident = true;
}

void bolt_displace_windows(struct bolt *db, const struct bolt_map *map, const struct page *page)
{
    uint64_t offset = page->id * db->page_size;
    for (uint64_t window = offset / BOLT_WINDOW; window * BOLT_WINDOW < offset + page->size; window++) {
        uint64_t before = db->windows[window % BOLT_WINDOWS];
        if (before == window) continue;

        db->windows[window % BOLT_WINDOWS] = (uint32_t)window;
        if ((before + 1) * BOLT_WINDOW <= map->length)
            fs_file_forget(db->file, map->data + before * BOLT_WINDOW, BOLT_WINDOW);
    }
}

void bolt_forget_pages(struct bolt *db)
{
    pthread_mutex_lock(&db->mutex);
    struct bolt_map *map = db->map;
    uint64_t used = db->file_size < map->length ? db->file_size : map->length;
    map->references++;
    pthread_mutex_unlock(&db->mutex);
    fs_file_forget(db->file, map->data, used);
    pthread_mutex_lock(&db->mutex);
    bolt_map_release(db, map);
    pthread_mutex_unlock(&db->mutex);
}
