/* A damaged file is either refused or read as far as it is intact, and never crashes the process.
 *
 *     test_bolt_corrupt [FACTOR]      tries that many times as many random damages
 */
#include "tests/bolt/support.h"
#include "tests/bolt/torture.h"

#include "base/crc32c.h"
#include "bolt/page.h"
#include "bolt/salvage.h"

static const char *const path = "/db";

enum { PAGE = 4096, FLIPS = 200, TRUNCATIONS = 60, ROW_FLIPS = 1000 };

static unsigned factor = 1;

static struct fs_sim *disk_with_db(void)
{
    struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = 9, .file_size = 16 << 20});
    struct bolt *db;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    uint8_t key[REVISION_KEY_SIZE], value[6000] = {1, 2, 3};
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    for (unsigned round = 0; round < 3; round++) {
        must(bolt_begin_write(db, &tx));
        must(bolt_bucket_create(tx, BYTES_LITERAL("meta"), &bucket));
        must_put(&bucket, "consistent_index", "12345678");
        must(bolt_bucket_create(tx, BYTES_LITERAL("lease"), &bucket));
        must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
        for (unsigned i = 0; i < 600; i++)
            must(bolt_put(&bucket, revision_key(round * 600 + i, key),
                          bytes_of(value, i % 100 == 0 ? 6000 : 30)));
        must(bolt_commit(tx));
    }
    must(bolt_close(db));
    return sim;
}

static uint64_t size_of(struct fs_sim *sim)
{
    struct fs_file *file;
    uint64_t size;
    must(fs_open(fs_sim_fs(sim), path, FS_READ, &file));
    must(fs_file_size(file, &size));
    must(fs_file_close(file));
    return size;
}

static void patch(struct fs_sim *sim, uint64_t offset, const void *data, size_t size)
{
    struct fs_file *file;
    must(fs_open(fs_sim_fs(sim), path, FS_WRITE, &file));
    must(fs_file_pwrite(file, data, size, offset));
    must(fs_file_close(file));
}

static void peek(struct fs_sim *sim, uint64_t offset, void *data, size_t size)
{
    struct fs_file *file;
    size_t read;
    must(fs_open(fs_sim_fs(sim), path, FS_READ, &file));
    must(fs_file_pread(file, data, size, offset, &read));
    assert_int_equal(read, size);
    must(fs_file_close(file));
}

static void flipped_bits_are_detected_or_harmless(void **state)
{
    (void)state;
    struct fs_sim *good = disk_with_db();
    uint64_t size = size_of(good);
    struct rng rng;
    rng_init(&rng, 99);
    for (unsigned i = 0; i < factor * FLIPS; i++) {
        struct fs_sim *sim = fs_sim_clone(good);
        unsigned flips = 1 + (unsigned)rng_below(&rng, 4);
        for (unsigned flip = 0; flip < flips; flip++) {
            /* Half of the flips hit the start of a page, with its header and elements. */
            uint64_t offset =
                rng_below(&rng, size / PAGE) * PAGE + rng_below(&rng, rng_chance(&rng, 1, 2) ? 96 : PAGE);
            assert_true(fs_sim_flip_bit(sim, path, offset, (unsigned)rng_below(&rng, 8)));
        }
        torture_file(fs_sim_fs(sim), path, "/copy");
        fs_sim_free(sim);
    }
    fs_sim_free(good);
}

static void a_truncated_file_is_refused_at_once(void **state)
{
    (void)state;
    struct fs_sim *good = disk_with_db();
    struct bolt *db;
    must(bolt_open(fs_sim_fs(good), path, &(struct bolt_options){.read_only = true}, &db));
    struct bolt_stats stats;
    bolt_stats(db, &stats);
    must(bolt_close(db));
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned i = 0; i < TRUNCATIONS; i++) {
        struct fs_sim *sim = fs_sim_clone(good);
        struct fs_file *file;
        must(fs_open(fs_sim_fs(sim), path, FS_WRITE, &file));
        must(fs_file_truncate(file, 1 + rng_below(&rng, stats.size - 1)));
        must(fs_file_close(file));
        must_fail(bolt_open(fs_sim_fs(sim), path, NULL, &db), ERROR_CORRUPT, "");
        must_fail(bolt_open(fs_sim_fs(sim), path, &(struct bolt_options){.read_only = true}, &db),
                  ERROR_CORRUPT, "");
        fs_sim_free(sim);
    }
    fs_sim_free(good);
}

static void two_bad_meta_pages_are_reported(void **state)
{
    (void)state;
    struct fs_sim *sim = disk_with_db();
    struct bolt *db;
    assert_true(fs_sim_flip_bit(sim, path, 40, 1));
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db)); /* one valid meta page is enough */
    must(bolt_close(db));
    assert_true(fs_sim_flip_bit(sim, path, PAGE + 40, 1));
    struct error *error = bolt_open(fs_sim_fs(sim), path, NULL, &db);
    assert_true(error_is(error, ERROR_CORRUPT));
    assert_non_null(strstr(error->text, "no valid meta page"));
    assert_non_null(strstr(error->text, "checksum"));
    error_free(error);
    fs_sim_free(sim);
}

/* The first page of bucket "key", read from the root leaf. */
static uint64_t key_root(struct fs_sim *sim, uint64_t *root_page)
{
    uint8_t meta_page[META_PAGE_BYTES], leaf[PAGE];
    struct meta metas[2];
    for (unsigned i = 0; i < 2; i++) {
        peek(sim, i * PAGE, meta_page, sizeof(meta_page));
        assert_null(meta_decode(meta_page, &metas[i]));
    }
    *root_page = metas[metas[1].txid > metas[0].txid ? 1 : 0].root;
    peek(sim, *root_page * PAGE, leaf, PAGE);
    size_t element = PAGE_HEADER_SIZE; /* "key" is the first of the buckets key, lease and meta */
    return load64(leaf + element + load32(leaf + element + 4) + load32(leaf + element + 8));
}

static void expect_corrupt_open(struct fs_sim *sim, const char *reason)
{
    struct bolt *db;
    struct error *error = bolt_open(fs_sim_fs(sim), path, NULL, &db);
    assert_true(error_is(error, ERROR_CORRUPT));
    if (strstr(error->text, reason) == NULL) fprintf(stderr, "got: %s\n", error->text);
    assert_non_null(strstr(error->text, reason));
    error_free(error);
    torture_file(fs_sim_fs(sim), path, "/copy");
    fs_sim_free(sim);
}

static void errors_name_the_damaged_page_and_the_reason(void **state)
{
    (void)state;
    struct fs_sim *good = disk_with_db(), *sim;
    uint64_t root_page, branch = key_root(good, &root_page), far = UINT64_MAX / 2;
    uint8_t header[PAGE_HEADER_SIZE], number[8];
    char reason[64];
    peek(good, branch * PAGE, header, sizeof(header));
    assert_int_equal(load16(header + 8), PAGE_BRANCH);

    sim = fs_sim_clone(good); /* wrong page number */
    store64(number, branch + 1);
    patch(sim, branch * PAGE, number, 8);
    snprintf(reason, sizeof(reason), "page %llu: its header says it is page", (unsigned long long)branch);
    expect_corrupt_open(sim, reason);

    sim = fs_sim_clone(good); /* page number beyond the end of the file */
    store64(number, far);
    patch(sim, branch * PAGE + PAGE_HEADER_SIZE + 8, number, 8);
    expect_corrupt_open(sim, "outside the file");

    sim = fs_sim_clone(good); /* a cycle */
    store64(number, branch);
    patch(sim, branch * PAGE + PAGE_HEADER_SIZE + 8, number, 8);
    expect_corrupt_open(sim, "referenced more than once");

    sim = fs_sim_clone(good); /* key outside its page */
    store32(number, 0x7fffffff);
    patch(sim, branch * PAGE + PAGE_HEADER_SIZE, number, 4);
    expect_corrupt_open(sim, "element 0 lies outside the page");

    sim = fs_sim_clone(good); /* overflow beyond the end */
    store32(number, 0x7fffffff);
    patch(sim, branch * PAGE + 12, number, 4);
    expect_corrupt_open(sim, "overflow pages extend past the end");

    sim = fs_sim_clone(good); /* neither a branch nor a leaf */
    store16(number, PAGE_META);
    patch(sim, branch * PAGE + 8, number, 2);
    expect_corrupt_open(sim, "flags 0x4");
    fs_sim_free(good);
}

/* If two subtrees are swapped, each page is still valid. The open and the cursor must notice the wrong order. */
static void iteration_notices_keys_out_of_order(void **state)
{
    (void)state;
    struct fs_sim *sim = disk_with_db();
    uint64_t root_page, branch = key_root(sim, &root_page);
    uint8_t first[8], second[8];
    uint64_t offset = branch * PAGE + PAGE_HEADER_SIZE + 8;
    peek(sim, offset, first, 8);
    peek(sim, offset + PAGE_ELEMENT_SIZE, second, 8);
    patch(sim, offset, second, 8);
    patch(sim, offset + PAGE_ELEMENT_SIZE, first, 8);
    struct bolt *db;
    struct bolt_tx *tx;
    expect_corrupt_open(fs_sim_clone(sim), "is out of order");
    must(bolt_open(fs_sim_fs(sim), path, &(struct bolt_options){.any_rows = true}, &db));
    must(bolt_begin_read(db, &tx));
    struct bolt_bucket bucket = must_open_bucket(tx, "key");
    for (int direction = 0; direction < 2; direction++) {
        struct bolt_cursor cursor;
        struct error *error;
        bolt_cursor_init(&cursor, &bucket);
        error = direction == 0 ? bolt_cursor_first(&cursor) : bolt_cursor_last(&cursor);
        while (error == NULL && cursor.valid)
            error = direction == 0 ? bolt_cursor_next(&cursor) : bolt_cursor_prev(&cursor);
        assert_true(error_is(error, ERROR_CORRUPT));
        assert_non_null(strstr(error->text, "out of order"));
        error_free(error);
    }
    uint64_t violations;
    must(bolt_check(tx, NULL, NULL, &violations));
    assert_true(violations > 0);
    bolt_end_read(tx);
    must(bolt_close(db));
    fs_sim_free(sim);
}

/* Lookups do not use the first key of a branch, so only a walk over all pages notices that it is wrong. That
 * must happen at the start of a member, not in the middle of a defragmentation. */
static void a_branch_with_a_wrong_first_key_is_detected(void **state)
{
    (void)state;
    static const uint8_t lowest[] = {0};
    struct fs_sim *sim = disk_with_db();
    uint64_t root_page, branch = key_root(sim, &root_page), element = branch * PAGE + PAGE_HEADER_SIZE;
    uint8_t position[4], size[4];
    peek(sim, element, position, 4);
    peek(sim, element + 4, size, 4);
    assert_true(fs_sim_flip_bit(sim, path, element + load32(position) + load32(size) - 1, 0));
    struct bolt *db;
    struct bolt_tx *tx;
    struct bolt_cursor cursor;
    expect_corrupt_open(fs_sim_clone(sim), "is out of order");
    must(bolt_open(fs_sim_fs(sim), path, &(struct bolt_options){.any_rows = true}, &db));
    must(bolt_begin_read(db, &tx));
    struct bolt_bucket bucket = must_open_bucket(tx, "key");
    bolt_cursor_init(&cursor, &bucket);
    must_fail(bolt_cursor_first(&cursor), ERROR_CORRUPT, "key 0 is out of order");
    bolt_cursor_init(&cursor, &bucket);
    must_fail(bolt_cursor_seek(&cursor, bytes_of(lowest, 1)), ERROR_CORRUPT, "key 0 is out of order");
    bolt_end_read(tx);
    must(bolt_close(db));
    fs_sim_free(sim);
}

/* ---- The checksum of all rows ---- */

static struct error *hash_bucket(const struct bolt_bucket *bucket, uint32_t *hash)
{
    struct bolt_cursor cursor;
    bolt_cursor_init(&cursor, bucket);
    TRY(bolt_cursor_first(&cursor));
    while (cursor.valid) {
        struct bolt_bucket inner;
        bool found = false;
        *hash = crc32c(*hash, cursor.key.data, cursor.key.size);
        if (!cursor.is_bucket) *hash = crc32c(*hash, cursor.value.data, cursor.value.size);
        if (cursor.is_bucket) TRY(bolt_bucket_nested(bucket, cursor.key, &inner, &found));
        if (found) TRY(hash_bucket(&inner, hash));
        if (!found && cursor.is_bucket) return error_new(ERROR_CORRUPT, "a bucket cannot be found");
        TRY(bolt_cursor_next(&cursor));
    }
    return NULL;
}

/* Opens the file for writing and walks over all rows, as a member does when it starts. */
static struct error *read_everything(struct fs_sim *sim, bool any_rows, uint32_t *hash)
{
    struct bolt *db;
    struct bolt_tx *tx;
    *hash = 0;
    TRY(bolt_open(fs_sim_fs(sim), path, &(const struct bolt_options){.any_rows = any_rows}, &db));
    must(bolt_begin_read(db, &tx));
    struct bolt_bucket root = bolt_root(tx);
    struct error *error = hash_bucket(&root, hash);
    bolt_end_read(tx);
    must(bolt_close(db));
    return error;
}

static void newest_meta(struct fs_sim *sim, struct meta *newest)
{
    uint8_t page[META_PAGE_BYTES];
    struct meta metas[2];
    for (unsigned i = 0; i < 2; i++) {
        peek(sim, i * PAGE, page, sizeof(page));
        assert_null(meta_decode(page, &metas[i]));
    }
    *newest = metas[metas[1].txid > metas[0].txid ? 1 : 0];
}

static void put_meta(struct fs_sim *sim, const struct meta *meta)
{
    uint8_t page[META_PAGE_BYTES];
    meta_encode(page, meta->txid % 2, meta);
    patch(sim, meta->txid % 2 * PAGE, page, sizeof(page));
}

/* A reader of the whole file gets the rows as they were written, or an error. If the newest meta page is
 * damaged, it may get an older state. */
static void a_flipped_bit_never_changes_a_row_unnoticed(void **state)
{
    (void)state;
    struct fs_sim *sim = disk_with_db();
    struct meta meta;
    struct rng rng;
    uint32_t good, found;
    unsigned refused = 0;
    must(read_everything(sim, false, &good));
    newest_meta(sim, &meta);
    rng_init(&rng, 5);
    for (unsigned i = 0; i < factor * ROW_FLIPS; i++) {
        uint64_t page = 2 + rng_below(&rng, meta.high_water - 2);
        uint64_t offset = page * PAGE + rng_below(&rng, rng_chance(&rng, 1, 2) ? 96 : PAGE);
        unsigned bit = (unsigned)rng_below(&rng, 8);
        assert_true(fs_sim_flip_bit(sim, path, offset, bit));
        struct error *error = read_everything(sim, false, &found);
        if (error == NULL && found != good)
            fail_msg("bit %u of byte %llu of page %llu", bit, (unsigned long long)(offset % PAGE),
                     (unsigned long long)page);
        refused += error != NULL;
        if (error != NULL) assert_int_equal(error->kind, ERROR_CORRUPT);
        error_free(error);
        assert_true(fs_sim_flip_bit(sim, path, offset, bit));
    }
    assert_true(refused > factor * ROW_FLIPS / 10);
    fs_sim_free(sim);
}

/* The file has enough leaves to be read by several threads. */
static void damage_is_detected_anywhere_in_a_large_file(void **state)
{
    (void)state;
    enum { ROWS = 20000 };
    struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = 256 << 20});
    struct bolt *db;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    struct meta meta;
    uint8_t key[REVISION_KEY_SIZE], value[2500] = {1, 2, 3};
    uint32_t good, found;
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    for (unsigned i = 0; i < ROWS; i++)
        must(bolt_put(&bucket, revision_key(i, key), bytes_of(value, sizeof(value))));
    must(bolt_commit(tx));
    must(bolt_close(db));
    must(read_everything(sim, false, &good));
    newest_meta(sim, &meta);
    for (uint64_t i = 1; i < 10; i++) {
        uint64_t offset = meta.high_water * i / 10 * PAGE + PAGE / 8; /* in a value */
        assert_true(fs_sim_flip_bit(sim, path, offset, 3));
        struct error *error = read_everything(sim, false, &found);
        assert_true(error_is(error, ERROR_CORRUPT));
        error_free(error);
        assert_true(fs_sim_flip_bit(sim, path, offset, 3));
    }
    must(read_everything(sim, false, &found));
    assert_int_equal(found, good);
    fs_sim_free(sim);
}

/* Every page is valid, but one is outdated because the disk has lost a later write. */
static void a_stale_page_is_detected(void **state)
{
    (void)state;
    struct fs_sim *sim = disk_with_db();
    struct meta before, meta;
    struct bolt *db;
    struct bolt_tx *tx;
    uint32_t good, found;
    must(read_everything(sim, false, &good));
    newest_meta(sim, &before);
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    must(bolt_begin_write(db, &tx));
    struct bolt_bucket bucket = must_open_bucket(tx, "meta");
    must_put(&bucket, "consistent_index", "12345679");
    must(bolt_commit(tx));
    must(bolt_close(db));
    newest_meta(sim, &meta);
    assert_true(meta.root != before.root);
    meta.root = before.root;
    put_meta(sim, &meta);
    struct error *error = read_everything(sim, false, &found);
    assert_true(error_is(error, ERROR_CORRUPT));
    assert_non_null(strstr(error->text, "open /db: the checksum of its rows is wrong"));
    error_free(error);
    must(bolt_open(fs_sim_fs(sim), path, &(const struct bolt_options){.read_only = true}, &db));
    must(bolt_begin_read(db, &tx));
    uint64_t violations;
    must(bolt_check(tx, NULL, NULL, &violations));
    assert_int_equal(violations, 1);
    bolt_end_read(tx);
    must(bolt_close(db));
    must(read_everything(sim, true, &found)); /* any_rows allows reading what is left */
    assert_int_equal(found, good);
    fs_sim_free(sim);
}

/* A commit by bbolt does not update the root sequence, so there is no checksum until our next commit. */
static void rows_committed_by_bbolt_are_read_without_a_checksum(void **state)
{
    (void)state;
    struct fs_sim *sim = disk_with_db();
    struct meta meta;
    struct bolt *db;
    struct bolt_tx *tx;
    uint32_t good, found, sum;
    must(read_everything(sim, false, &good));
    newest_meta(sim, &meta);
    assert_true(meta_rows_checksum(&meta, &sum));
    meta_set_rows_checksum(&meta, sum + 1);
    put_meta(sim, &meta);
    must_fail(read_everything(sim, false, &found), ERROR_CORRUPT, "rows");
    meta.txid++;
    put_meta(sim, &meta);
    must(read_everything(sim, false, &found));
    assert_int_equal(found, good);
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    must(bolt_begin_write(db, &tx));
    struct bolt_bucket bucket = must_open_bucket(tx, "meta");
    must_put(&bucket, "term", "1");
    must(bolt_commit(tx));
    must(bolt_close(db));
    newest_meta(sim, &meta);
    assert_true(meta_rows_checksum(&meta, &sum));
    must(read_everything(sim, false, &found));
    fs_sim_free(sim);
}

/* Images and copies contain the checksum, so that damage in transit is detected. */
static void copies_keep_the_checksum(void **state)
{
    (void)state;
    struct fs_sim *sim = disk_with_db();
    struct meta meta, copied;
    uint32_t sum, other;
    struct bolt *db;
    struct bolt_tx *tx;
    newest_meta(sim, &meta);
    assert_true(meta_rows_checksum(&meta, &sum));
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    must(bolt_begin_read(db, &tx));
    uint8_t head[2 * PAGE];
    size_t read;
    must(bolt_image_read(tx, 0, head, sizeof(head), &read));
    must(bolt_compact_to(tx, fs_sim_fs(sim), "/compact", NULL, NULL));
    bolt_end_read(tx);
    must(bolt_close(db));
    for (unsigned i = 0; i < 2; i++) {
        assert_null(meta_decode(head + i * PAGE, &copied));
        assert_true(meta_rows_checksum(&copied, &other));
        assert_int_equal(other, sum);
    }
    must(fs_rename(fs_sim_fs(sim), "/compact", path));
    newest_meta(sim, &copied);
    assert_true(meta_rows_checksum(&copied, &other));
    assert_int_equal(other, sum);
    must(read_everything(sim, false, &other));
    fs_sim_free(sim);
}

/* ---- Stored freelists, which bbolt writes unless told otherwise ---- */

/* Appends a freelist page of all unreachable pages below the high-water mark. */
static uint64_t store_freelist(struct fs_sim *sim, bool long_form, uint64_t extra)
{
    struct bolt *db;
    struct bolt_stats stats;
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    bolt_stats(db, &stats);
    must(bolt_close(db));
    uint8_t *list = mem_zalloc(1, PAGE), page[META_PAGE_BYTES];
    struct meta metas[2], *newest;
    for (unsigned i = 0; i < 2; i++) {
        peek(sim, i * PAGE, page, sizeof(page));
        assert_null(meta_decode(page, &metas[i]));
    }
    newest = &metas[metas[1].txid > metas[0].txid ? 1 : 0];
    /* The file is as a compact copy leaves it: the only free pages are the `extra` ones at the end. */
    uint64_t id = newest->high_water + extra, count = extra;
    page_header_encode(list, id, PAGE_FREELIST, long_form ? FREELIST_COUNT_ELSEWHERE : (uint32_t)count, 0);
    uint8_t *at = list + PAGE_HEADER_SIZE;
    if (long_form) {
        store64(at, count);
        at += 8;
    }
    for (uint64_t i = 0; i < extra; i++) store64(at + i * 8, newest->high_water + i);
    patch(sim, id * PAGE, list, PAGE);
    newest->freelist = id;
    newest->high_water = id + 1;
    newest->txid++;
    meta_encode(page, newest->txid % 2, newest);
    patch(sim, newest->txid % 2 * PAGE, page, sizeof(page));
    free(list);
    return extra;
}

static struct fs_sim *compact_disk(void)
{
    struct fs_sim *sim = disk_with_db();
    struct bolt *db;
    struct bolt_tx *tx;
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    must(bolt_begin_read(db, &tx));
    must(bolt_compact_to(tx, fs_sim_fs(sim), "/compact", NULL, NULL));
    bolt_end_read(tx);
    must(bolt_close(db));
    must(fs_rename(fs_sim_fs(sim), "/compact", path));
    return sim;
}

static void a_stored_freelist_is_read_and_then_dropped(void **state)
{
    (void)state;
    for (int long_form = 0; long_form < 2; long_form++) {
        struct fs_sim *sim = compact_disk();
        struct bolt *db;
        struct bolt_tx *tx;
        struct bolt_bucket bucket;
        struct bolt_stats stats;
        uint64_t extra = store_freelist(sim, long_form != 0, 20);
        must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
        must_be_sound(db);
        bolt_stats(db, &stats);
        assert_int_equal(stats.free_pages, extra);
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "meta");
        must_put(&bucket, "consistent_index", "abcdefgh");
        must(bolt_commit(tx));
        must_be_sound(db);
        must(bolt_close(db));
        must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
        must_be_sound(db);
        must(bolt_close(db));
        fs_sim_free(sim);
    }
}

static void a_freelist_that_names_used_pages_is_refused(void **state)
{
    (void)state;
    struct fs_sim *sim = compact_disk();
    struct bolt *db;
    struct bolt_tx *tx;
    uint64_t violations;
    store_freelist(sim, false, 5);
    uint8_t page[META_PAGE_BYTES], number[8];
    struct meta metas[2];
    for (unsigned i = 0; i < 2; i++) {
        peek(sim, i * PAGE, page, sizeof(page));
        assert_null(meta_decode(page, &metas[i]));
    }
    struct meta *newest = &metas[metas[1].txid > metas[0].txid ? 1 : 0];
    store64(number, newest->root);
    patch(sim, newest->freelist * PAGE + PAGE_HEADER_SIZE, number, 8);
    must(bolt_open(fs_sim_fs(sim), path, &(struct bolt_options){.read_only = true}, &db));
    must(bolt_begin_read(db, &tx));
    must(bolt_check(tx, NULL, NULL, &violations));
    assert_int_equal(violations, 2); /* one reachable page is marked free, and one unreachable page is not */
    bolt_end_read(tx);
    must(bolt_close(db));
    expect_corrupt_open(sim, "which is in use");
}

/* ---- Fields with the values that checks tend to forget ---- */

enum { EDGE_SEEDS = 1200 };

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static uint64_t edge_value(struct rng *rng, uint64_t old, const struct meta *meta)
{
    const uint64_t values[] = {0,
                               1,
                               2,
                               old - 1,
                               old + 1,
                               old * 2,
                               UINT64_MAX,
                               PAGE,
                               meta->root,
                               meta->high_water - 1,
                               meta->high_water,
                               rng_below(rng, meta->high_water)};
    return values[rng_below(rng, COUNT(values))];
}

/* Changes a field of a page's header, of an element, or of a bucket's header or inline page. */
static void damage_a_page(struct fs_sim *sim, struct rng *rng, const struct meta *meta)
{
    static const struct {
        size_t at, size;
    } fields[] = {{0, 4}, {4, 4}, {8, 2}, {10, 2}, {8, 4}, {12, 4}};
    const uint64_t ids[] = {meta->root, meta->high_water - 1, 2 + rng_below(rng, meta->high_water - 2),
                            2 + rng_below(rng, meta->high_water - 2)};
    uint64_t id = ids[rng_below(rng, COUNT(ids))];
    uint8_t page[PAGE], number[8] = {0};
    peek(sim, id * PAGE, page, PAGE);
    size_t count = load16(page + 10) % (PAGE / PAGE_ELEMENT_SIZE), field = rng_below(rng, COUNT(fields));
    size_t part = rng_chance(rng, 1, 3) ? 0 : rng_below(rng, count + 1) * PAGE_ELEMENT_SIZE;
    if (id == meta->root && part > 0 && rng_chance(rng, 2, 3))
        part = (part + load32(page + part + 4) + load32(page + part + 8) +
                rng_below(rng, 3) * BUCKET_HEADER_SIZE) %
               (PAGE - BUCKET_HEADER_SIZE);
    memcpy(number, page + part + fields[field].at, fields[field].size);
    store64(number, edge_value(rng, load64(number), meta));
    patch(sim, id * PAGE + part + fields[field].at, number, fields[field].size);
}

/* Its checksum is right afterwards. */
static void damage_the_meta_page(struct fs_sim *sim, struct rng *rng, const struct meta *meta)
{
    struct meta changed = *meta;
    uint64_t *fields[] = {&changed.root, &changed.freelist, &changed.high_water};
    size_t field = rng_below(rng, COUNT(fields) + 1);
    if (field < COUNT(fields))
        *fields[field] = edge_value(rng, *fields[field], meta);
    else
        changed.page_size = (uint32_t)edge_value(rng, meta->page_size, meta);
    put_meta(sim, &changed);
}

static void sum_row(void *context, struct bytes bucket, struct bytes key, struct bytes value)
{
    (void)context;
    (void)bucket;
    (void)bolt_salvage_row_checksum(key, value); /* reads all its bytes */
}

static void count_fault(void *context, struct bytes bucket, const char *reason)
{
    (void)bucket;
    assert_true(reason[0] != 0);
    ++*(unsigned *)context;
}

static bool want_bucket(void *context, struct bytes bucket)
{
    (void)context;
    (void)bucket;
    return true;
}

static bool salvage_finds_a_fault(struct fs_sim *sim)
{
    unsigned faults = 0;
    const struct bolt_salvage_visitor visitor = {sum_row, count_fault, want_bucket, &faults};
    struct bolt_salvage salvage;
    size_t size = size_of(sim);
    uint8_t *file = mem_alloc(size);
    peek(sim, 0, file, size);
    bolt_salvage_init(&salvage, bytes_of(file, size));
    if (salvage.root_count > 0) bolt_salvage_walk(&salvage, salvage.roots[0].page, &visitor);
    free(file);
    return faults > 0 || salvage.refusal != NULL;
}

static bool is_sound(struct fs_sim *sim)
{
    struct bolt *db;
    struct error *error = bolt_open(fs_sim_fs(sim), path, NULL, &db);
    bool is_open = error == NULL, is_good = is_open && torture_violations(db) == 0;
    if (is_open)
        must(bolt_close(db));
    else
        must_fail(error, ERROR_CORRUPT, path);
    return is_good;
}

static void a_file_in_which_salvage_finds_a_fault_is_never_called_sound(void **state)
{
    (void)state;
    struct fs_sim *good = compact_disk();
    struct meta meta;
    unsigned seeds = factor * EDGE_SEEDS, faulty = 0;
    store_freelist(good, false, 5);
    newest_meta(good, &meta);
    /* Without the checksum, a leaf that has lost all its rows passes, as it does in bbolt. */
    meta.txid--;
    meta_set_txid(&meta, meta.txid + 1);
    put_meta(good, &meta);
    assert_true(is_sound(good) && !salvage_finds_a_fault(good));
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct fs_sim *sim = fs_sim_clone(good);
        struct rng rng;
        rng_init(&rng, seed);
        (seed % 10 == 0 ? damage_the_meta_page : damage_a_page)(sim, &rng, &meta);
        bool has_fault = salvage_finds_a_fault(sim);
        if (has_fault && is_sound(sim)) fail_msg("seed %u", (unsigned)seed);
        faulty += has_fault;
        torture_file(fs_sim_fs(sim), path, "/copy");
        fs_sim_free(sim);
    }
    assert_in_range(faulty, seeds / 4, seeds - 1);
    fs_sim_free(good);
}

/* Makes pages merge, split and become free. */
static struct error *rewrite(struct bolt_tx *tx, struct rng *rng)
{
    struct bolt_bucket bucket;
    uint8_t key[REVISION_KEY_SIZE], value[300] = {0};
    bool found;
    TRY(bolt_bucket_create(tx, BYTES_LITERAL("meta"), &bucket));
    TRY(rng_chance(rng, 1, 2) ? bolt_bucket_delete(tx, BYTES_LITERAL("meta"), &found)
                              : bolt_put(&bucket, BYTES_LITERAL("term"), BYTES_EMPTY));
    TRY(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    for (uint64_t i = rng_below(rng, 1800), end = i + rng_below(rng, 300); i < end; i++)
        TRY(i % 100 == 99 ? bolt_put(&bucket, revision_key(i, key), bytes_of(value, sizeof(value)))
                          : bolt_delete(&bucket, revision_key(i, key), NULL));
    return rng_chance(rng, 1, 3) ? bolt_bucket_delete(tx, BYTES_LITERAL("key"), &found) : NULL;
}

/* A disk may go bad after the check at the start. */
static void a_writer_that_meets_damage_commits_nothing(void **state)
{
    (void)state;
    struct fs_sim *good = compact_disk();
    struct meta meta, after;
    unsigned seeds = factor * EDGE_SEEDS, refused = 0;
    store_freelist(good, false, 5);
    newest_meta(good, &meta);
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct fs_sim *sim = fs_sim_clone(good);
        struct bolt *db;
        struct bolt_tx *tx;
        struct rng rng;
        rng_init(&rng, seed);
        must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
        for (uint64_t left = 1 + rng_below(&rng, 4); left > 0; left--) damage_a_page(sim, &rng, &meta);
        must(bolt_begin_write(db, &tx));
        struct error *error = rewrite(tx, &rng);
        if (error == NULL)
            error = bolt_commit(tx);
        else
            bolt_rollback(tx);
        newest_meta(sim, &after);
        assert_int_equal(after.txid, meta.txid + (error == NULL));
        refused += error != NULL;
        assert_true(error == NULL || error_is(error, ERROR_CORRUPT) ||
                    error_is(error, ERROR_INVALID)); /* a bucket became a row */
        error_free(error);
        must(bolt_close(db));
        fs_sim_free(sim);
    }
    assert_in_range(refused, seeds / 10, seeds - 1);
    fs_sim_free(good);
}

int main(int count, char **arguments)
{
    if (count > 1) factor = (unsigned)strtoul(arguments[1], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flipped_bits_are_detected_or_harmless),
        cmocka_unit_test(a_truncated_file_is_refused_at_once),
        cmocka_unit_test(two_bad_meta_pages_are_reported),
        cmocka_unit_test(errors_name_the_damaged_page_and_the_reason),
        cmocka_unit_test(iteration_notices_keys_out_of_order),
        cmocka_unit_test(a_branch_with_a_wrong_first_key_is_detected),
        cmocka_unit_test(a_flipped_bit_never_changes_a_row_unnoticed),
        cmocka_unit_test(damage_is_detected_anywhere_in_a_large_file),
        cmocka_unit_test(a_stale_page_is_detected),
        cmocka_unit_test(rows_committed_by_bbolt_are_read_without_a_checksum),
        cmocka_unit_test(copies_keep_the_checksum),
        cmocka_unit_test(a_stored_freelist_is_read_and_then_dropped),
        cmocka_unit_test(a_freelist_that_names_used_pages_is_refused),
        cmocka_unit_test(a_file_in_which_salvage_finds_a_fault_is_never_called_sound),
        cmocka_unit_test(a_writer_that_meets_damage_commits_nothing),
    };
    return cmocka_run_group_tests_name("bolt_corrupt", tests, NULL, NULL);
}
