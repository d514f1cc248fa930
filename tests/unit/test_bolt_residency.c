/* What the storage engine has the disk read, and what it leaves in the page cache. The cache is a model, which follows
 * the advice that the file gets. */
#include "base/error_combine.h"
#include "base/rng.h"
#include "bolt/db.h"
#include "tests/bolt/support.h"

#include <stdlib.h>
#include <unistd.h>

enum { ROWS = 20000, VALUE = 1000, FILE_BLOCKS = 16384, MEGABYTE = (1 << 20) / FS_BLOCK };

static struct {
    struct fs_sim *sim;
    struct bolt *db;
    struct fs_file_vtable vtable;
    bool is_cached[FILE_BLOCKS];
    size_t blocks_read, fetches;
    bool is_small;                 /* it holds only the blocks in `latest` */
    uint64_t latest[MEGABYTE * 2]; /* that were read, as a ring */
} disk;

static bool survey(struct fs_file *file, const uint8_t *data, size_t size, uint32_t *cached)
{
    size_t first = (size_t)(data - disk.db->map->data) / FS_BLOCK;
    (void)file;
    *cached = 0;
    for (size_t i = 0; i * FS_BLOCK < size; i++) *cached |= (uint32_t)disk.is_cached[first + i] << i;
    return true;
}

static void count_read(uint64_t block)
{
    uint64_t *oldest = &disk.latest[disk.blocks_read++ % (sizeof(disk.latest) / sizeof(disk.latest[0]))];
    if (disk.is_small) disk.is_cached[*oldest] = false;
    *oldest = block;
}

static void advise(struct fs_file *file, uint64_t offset, uint64_t size, enum fs_advice advice)
{
    (void)file;
    for (uint64_t block = offset / FS_BLOCK; block * FS_BLOCK < offset + size; block++) {
        if (advice == FS_WILL_NEED && !disk.is_cached[block]) count_read(block);
        disk.is_cached[block] = advice == FS_WILL_NEED;
    }
}

static void use_model(void)
{
    disk.vtable = *disk.db->file->vtable;
    disk.vtable.survey = survey;
    disk.vtable.advise = advise;
    disk.db->file->vtable = &disk.vtable;
}

/* The database begins with nothing in the cache. */
static int set_up(void **state)
{
    static const uint8_t value[VALUE];
    uint8_t key[REVISION_KEY_SIZE];
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    (void)state;
    memset(&disk, 0, sizeof(disk));
    disk.sim = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = FILE_BLOCKS * FS_BLOCK});
    must(bolt_open(fs_sim_fs(disk.sim), "/db", NULL, &disk.db));
    must(bolt_begin_write(disk.db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    for (unsigned i = 0; i < ROWS; i++) {
        must(bolt_put(&bucket, revision_key(i, key), bytes_of(value, VALUE)));
        if (i % 1000 != 999) continue;
        must(bolt_commit(tx)); /* so that branches lie among the leaves, as in a member's file */
        must(bolt_begin_write(disk.db, &tx));
        bucket = must_open_bucket(tx, "key");
    }
    must(bolt_commit(tx));
    use_model();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    must(bolt_close(disk.db));
    fs_sim_free(disk.sim);
    return 0;
}

static struct error *read_some(const struct bolt_bucket *bucket, unsigned *next, unsigned end)
{
    uint8_t key[REVISION_KEY_SIZE];
    struct bolt_cursor cursor;
    bolt_cursor_init(&cursor, bucket);
    TRY(bolt_cursor_seek(&cursor, revision_key(*next, key)));
    while (++*next < end) TRY(bolt_cursor_next(&cursor));
    return NULL;
}

/* Reads rows from *next on until one is missed, and fetches that. */
static void read_until_miss(struct bolt_residency *residency, unsigned *next, unsigned end,
                            struct bolt_extents *borrowed)
{
    struct bolt_tx *tx;
    must(bolt_begin_read(disk.db, &tx));
    const struct bolt_bucket bucket = must_open_bucket(tx, "key");
    bolt_set_residency(tx, residency);
    must(error_ignore(ERROR_WOULD_BLOCK, read_some(&bucket, next, end)));

    disk.fetches += residency->missed.count > 0;
    bolt_fetch(tx, &residency->missed, borrowed);
    residency->missed.count = 0;
    bolt_end_read(tx);
}

static void read_rows(struct bolt_residency *residency, unsigned from, unsigned end)
{
    while (from < end) read_until_miss(residency, &from, end, NULL);
}

static void scattered_runs_read_little_more_than_themselves(void **state)
{
    struct bolt_residency residency = {0};
    (void)state;
    for (unsigned from = 0; from < ROWS; from += ROWS / 100) read_rows(&residency, from, from + 16);
    assert_in_range(disk.blocks_read, MEGABYTE, 5 * MEGABYTE);
    bolt_residency_clear(&residency);
}

static void a_scan_reads_ahead_even_between_random_misses(void **state)
{
    struct bolt_residency residency = {0};
    size_t steps = 0;
    (void)state;
    for (unsigned next = 0, other = ROWS - 1; next < ROWS / 2; other -= 100, steps++) {
        read_until_miss(&residency, &next, ROWS / 2, NULL);
        read_rows(&residency, other, other + 1);
    }
    assert_in_range(steps, 1, 60); /* without reading ahead, it takes over 600 */
    bolt_residency_clear(&residency);
}

static void a_cursor_can_ask_for_its_next_pages(void **state)
{
    struct bolt_residency residency = {.pages_ahead = 32};
    (void)state;
    read_rows(&residency, 0, 1);
    disk.fetches = 0;
    read_rows(&residency, 0, 100);
    assert_int_equal(disk.fetches, 1);
    bolt_residency_clear(&residency);
}

/* Returns how many of the rows were missed. */
static size_t look_for_all_rows(struct bolt_residency *residency)
{
    uint8_t key[REVISION_KEY_SIZE];
    struct bolt_tx *tx;
    struct bytes value;
    size_t missed = 0;
    bool found;
    must(bolt_begin_read(disk.db, &tx));
    const struct bolt_bucket bucket = must_open_bucket(tx, "key");
    bolt_set_residency(tx, residency);
    for (unsigned i = 0; i < ROWS; i++)
        missed += !call_succeeds(bolt_get(&bucket, revision_key(i * 7919 % ROWS, key), &value, &found));

    residency->missed.count = 0;
    bolt_end_read(tx);
    return missed;
}

static void an_attempt_asks_the_kernel_once_about_each_section(void **state)
{
    struct bolt_residency residency = {0};
    size_t sections = disk.db->meta.high_water * FS_BLOCK / FS_SECTION + 1;
    (void)state;
    for (size_t missing_one_in = 1; missing_one_in < 100; missing_one_in *= 3) {
        for (size_t block = 0; block < FILE_BLOCKS; block++)
            disk.is_cached[block] = block % missing_one_in != 0;
        bolt_residency_expire(&residency);
        assert_in_range(look_for_all_rows(&residency), 1, ROWS);
        assert_in_range(residency.questions, 1, sections);
    }

    /* The next attempt sees what others have read meanwhile. */
    memset(disk.is_cached, true, sizeof(disk.is_cached));
    assert_int_equal(look_for_all_rows(&residency), 0);
    bolt_residency_clear(&residency);
}

/* Otherwise its page faults would read their neighbors, too. */
static void a_writer_asks_for_just_the_pages_that_it_changes(void **state)
{
    uint8_t key[REVISION_KEY_SIZE];
    struct bolt_tx *tx;
    (void)state;
    must(bolt_begin_write(disk.db, &tx));
    const struct bolt_bucket bucket = must_open_bucket(tx, "key");
    for (unsigned i = 0; i < ROWS; i += ROWS / 100) must(bolt_delete(&bucket, revision_key(i, key), NULL));
    must(bolt_commit(tx));
    assert_in_range(disk.blocks_read, 100, 4 * MEGABYTE);
}

static bool is_hot(size_t block)
{
    return block % 100 < 10;
}

static size_t file_blocks(void)
{
    return disk.db->meta.high_water;
}

static void cache_hot_blocks(void)
{
    for (size_t block = 0; block < file_blocks(); block++) disk.is_cached[block] = is_hot(block);
}

/* All hot blocks must still be there. */
static size_t cold_blocks_in_cache(void)
{
    size_t count = 0;
    for (size_t block = 0; block < file_blocks(); block++) {
        assert_true(disk.is_cached[block] || !is_hot(block));
        count += disk.is_cached[block] && !is_hot(block);
    }
    return count;
}

static void an_image_leaves_the_cache_as_it_was(void **state)
{
    static uint8_t part[100000];
    struct bolt_tx *tx;
    (void)state;
    cache_hot_blocks();
    must(bolt_begin_read(disk.db, &tx));
    for (size_t offset = 0, read; offset < bolt_size(tx); offset += read) {
        must(bolt_image_read(tx, offset, part, sizeof(part), &read));
        assert_in_range(cold_blocks_in_cache(), 0, 3 * MEGABYTE);
    }
    bolt_end_read(tx);
    assert_int_equal(cold_blocks_in_cache(), 0);
    assert_in_range(disk.blocks_read, file_blocks() * 8 / 10, file_blocks());
}

static void a_pass_gives_back_what_it_has_borrowed(void **state)
{
    struct bolt_residency residency = {.pages_ahead = 32};
    struct bolt_extents borrowed = {0};
    struct bolt_tx *tx;
    (void)state;
    cache_hot_blocks();
    must(bolt_begin_read(disk.db, &tx));
    for (unsigned next = 0; next < ROWS;) {
        read_until_miss(&residency, &next, ROWS, &borrowed);
        bolt_give_back(tx, &borrowed, 4 << 20);
        assert_in_range(cold_blocks_in_cache(), 1, 4 * MEGABYTE);
    }
    bolt_give_back(tx, &borrowed, 0);
    assert_int_equal(cold_blocks_in_cache(), 0);
    assert_in_range(disk.blocks_read, 1, file_blocks()); /* it has given back nothing that it still needed */
    bolt_end_read(tx);
    free(borrowed.items);
    bolt_residency_clear(&residency);
}

static void fail_at_violation(void *context, const char *violation)
{
    (void)context;
    fail_msg("%s", violation);
}

static void a_passing_check_keeps_few_pages(void **state)
{
    struct bolt_tx *tx;
    uint64_t violations;
    (void)state;
    disk.db->is_passing = true;
    must(bolt_begin_read(disk.db, &tx));
    must(bolt_check(tx, fail_at_violation, NULL, &violations));
    bolt_end_read(tx);

    size_t kept = 0;
    for (size_t block = 0; block < file_blocks(); block++) kept += disk.is_cached[block];
    assert_in_range(kept, 0, MEGABYTE);
    assert_in_range(disk.blocks_read, file_blocks() * 9 / 10, file_blocks() * 11 / 10);
}

/* Scatters the leaves by updates, and opens the file read-only with a small and empty cache. */
static void age(void)
{
    static const uint8_t value[2 * VALUE];
    uint8_t key[REVISION_KEY_SIZE];
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned round = 0; round < 40; round++) {
        struct bolt_tx *tx;
        must(bolt_begin_write(disk.db, &tx));
        const struct bolt_bucket bucket = must_open_bucket(tx, "key");
        for (unsigned i = 0; i < ROWS / 40; i++) {
            struct bytes row = revision_key((unsigned)rng_below(&rng, ROWS), key);
            must(bolt_put(&bucket, row, bytes_of(value, (size_t)rng_below(&rng, sizeof(value)))));
        }
        must(bolt_commit(tx));
    }

    must(bolt_close(disk.db));
    must(bolt_open(fs_sim_fs(disk.sim), "/db", &(struct bolt_options){.read_only = true}, &disk.db));
    use_model();
    memset(disk.is_cached, false, sizeof(disk.is_cached));
    disk.blocks_read = 0;
    disk.is_small = true;
}

/* The model does not see page faults. So too few reads mean that the kernel would have read pages with their neighbors. */
static void expect_one_pass(void)
{
    assert_in_range(disk.blocks_read, file_blocks() * 8 / 10, file_blocks() * 102 / 100);
    disk.blocks_read = 0;
}

static void walks_in_key_order_read_an_aged_file_about_once(void **state)
{
    struct bolt_residency residency = {.pages_ahead = 32};
    struct bolt_tx *tx;
    uint64_t violations;
    (void)state;
    age();

    must(bolt_begin_read(disk.db, &tx));
    const struct bolt_bucket bucket = must_open_bucket(tx, "key");
    must(read_some(&bucket, &(unsigned){0}, ROWS));
    expect_one_pass();
    must(bolt_check(tx, fail_at_violation, NULL, &violations));
    expect_one_pass();
    bolt_end_read(tx);

    for (unsigned next = 0; next < ROWS; bolt_residency_expire(&residency))
        read_until_miss(&residency, &next, ROWS, NULL);
    expect_one_pass();
    bolt_residency_clear(&residency);
}

/* The number of resident pages of mapped files in this process. */
static long resident_file_pages(void)
{
    long resident = 0, shared = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    assert_non_null(file);
    assert_int_equal(fscanf(file, "%*d %ld %ld", &resident, &shared), 2);
    fclose(file);
    return shared;
}

static void forgotten_pages_leave_memory_and_come_back(void **state)
{
    (void)state;
    char folder[] = "/tmp/test_bolt.XXXXXX", file[64];
    assert_non_null(mkdtemp(folder));
    snprintf(file, sizeof(file), "%s/db", folder);
    struct bolt *db;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    enum { LARGE_ROWS = 2000, LARGE = 4000 };
    uint8_t key[REVISION_KEY_SIZE], written[LARGE];
    must(bolt_open(fs_real(), file, NULL, &db));
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    for (unsigned i = 0; i < LARGE_ROWS; i++) {
        memset(written, (int)(i % 251), LARGE);
        must(bolt_put(&bucket, revision_key(i, key), bytes_of(written, LARGE)));
    }
    must(bolt_commit(tx));
    must(bolt_begin_read(db, &tx));
    bucket = must_open_bucket(tx, "b");
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < LARGE_ROWS; i++) {
            struct bytes value;
            bool found;
            must(bolt_get(&bucket, revision_key(i, key), &value, &found));
            assert_int_equal(value.data[LARGE - 1], i % 251);
        }
        long before = resident_file_pages();
        bolt_forget_pages(db);
        assert_true(resident_file_pages() <= before - (long)LARGE_ROWS * LARGE / sysconf(_SC_PAGESIZE) / 2);
    }
    bolt_end_read(tx);
    must(bolt_close(db));
    must(fs_remove_tree(fs_real(), folder));
}

static void expect_unlocked(struct fs_file *file, const uint8_t *data, uint64_t length)
{
    (void)file;
    (void)data;
    (void)length;
    assert_int_equal(pthread_mutex_trylock(&disk.db->mutex), 0);
    pthread_mutex_unlock(&disk.db->mutex);
    function_called();
}

static void readers_do_not_wait_while_pages_are_forgotten(void **state)
{
    (void)state;
    disk.vtable.forget = expect_unlocked;
    expect_function_call(expect_unlocked);
    bolt_forget_pages(disk.db);
}

int main(void)
{
#define test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        test(an_attempt_asks_the_kernel_once_about_each_section),
        test(scattered_runs_read_little_more_than_themselves),
        test(a_scan_reads_ahead_even_between_random_misses),
        test(a_cursor_can_ask_for_its_next_pages),
        test(a_writer_asks_for_just_the_pages_that_it_changes),
        test(an_image_leaves_the_cache_as_it_was),
        test(a_pass_gives_back_what_it_has_borrowed),
        test(a_passing_check_keeps_few_pages),
        test(walks_in_key_order_read_an_aged_file_about_once),
        cmocka_unit_test(forgotten_pages_leave_memory_and_come_back),
        test(readers_do_not_wait_while_pages_are_forgotten),
    };
    return cmocka_run_group_tests_name("bolt_residency", tests, NULL, NULL);
}
