/* Damage to an open file is found exactly if it hits a page in use, and is never copied. */
#include "base/crc32c.h"
#include "bolt/page.h"
#include "tests/bolt/support.h"

enum { ROWS = 200, PAGE = BOLT_DEFAULT_PAGE_SIZE };

struct file {
    struct fs_sim *sim;
    struct bolt *db;
    struct fs_file *device;
};

static struct bolt_tx *put_rows(struct bolt *db, unsigned count, uint8_t filler)
{
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    uint8_t key[REVISION_KEY_SIZE], value[2 * PAGE];
    memset(value, filler, sizeof(value));
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    for (unsigned i = 0; i < count; i++)
        must(bolt_put(&bucket, revision_key(i, key), bytes_of(value, i % 50 == 49 ? sizeof(value) : 100)));
    return tx;
}

/* It has branches, leaves and overflow pages, in use and free. */
static struct file open_file(void)
{
    struct file file = {.sim = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = 4 << 20})};
    must(bolt_open(fs_sim_fs(file.sim), "/db", NULL, &file.db));
    must(fs_open(fs_sim_fs(file.sim), "/db", FS_READ, &file.device));
    must(bolt_commit(put_rows(file.db, ROWS, 1)));
    must(bolt_commit(put_rows(file.db, ROWS, 2)));
    return file;
}

static void close_file(struct file *file)
{
    must(fs_file_close(file->device));
    must(bolt_close(file->db));
    fs_sim_free(file->sim);
}

static struct error *discard(void *context, struct bytes chunk)
{
    (void)context;
    (void)chunk;
    return NULL;
}

static void the_tree_the_image_and_the_scrub_agree_on_each_page(void **state)
{
    (void)state;
    struct bolt_stats stats = {.size = UINT64_MAX};
    uint64_t found = 0, size;
    for (uint64_t page = 2; page < stats.size / PAGE; page++) {
        struct file file = open_file();
        struct bolt_tx *tx;
        bolt_stats(file.db, &stats);
        must(bolt_begin_read(file.db, &tx));
        assert_true(fs_sim_flip_bit(file.sim, "/db", page * PAGE + page * 97 % PAGE, 3));

        bool is_sound = call_succeeds(bolt_write_to(tx, discard, NULL));
        assert_int_equal(call_succeeds(bolt_compact_size(tx, &size)), is_sound);
        assert_int_equal(call_succeeds(bolt_scrub(tx, file.device, 0, &(struct error *){NULL})), is_sound);
        found += !is_sound;
        bolt_end_read(tx);
        close_file(&file);
    }
    assert_true(stats.in_use < stats.size);
    assert_int_equal(found, stats.in_use / PAGE - 2);
}

static void an_image_under_way_ends_when_its_file_is_condemned(void **state)
{
    (void)state;
    struct file file = open_file();
    struct bolt_tx *tx;
    must(bolt_begin_read(file.db, &tx));
    error_free(bolt_note_damage(file.db, error_new(ERROR_CORRUPT, "it has diverged")));
    assert_false(call_succeeds(bolt_write_to(tx, discard, NULL)));
    bolt_end_read(tx);
    close_file(&file);
}

static void the_scrub_needs_only_the_newer_meta_page(void **state)
{
    (void)state;
    struct file file = open_file();
    struct bolt_tx *tx;
    struct bolt_stats stats;
    bolt_stats(file.db, &stats);
    must(bolt_begin_read(file.db, &tx));
    for (uint64_t page = 0; page < 2; page++) {
        assert_true(fs_sim_flip_bit(file.sim, "/db", page * PAGE + 40, 0));
        assert_int_equal(call_succeeds(bolt_scrub(tx, file.device, 0, &(struct error *){NULL})),
                         page != stats.txid % 2);
        assert_true(fs_sim_flip_bit(file.sim, "/db", page * PAGE + 40, 0));
    }
    bolt_end_read(tx);
    close_file(&file);
}

static void the_scrub_finds_a_valid_meta_page_of_another_file(void **state)
{
    (void)state;
    for (uint64_t ahead = 0; ahead < 4; ahead++) {
        struct file file = open_file();
        struct fs_file *writer;
        struct bolt_tx *tx;
        struct bolt_stats stats;
        uint8_t page[PAGE] = {0};
        bolt_stats(file.db, &stats);
        struct meta foreign = {
            .page_size = PAGE, .root = 3, .freelist = 2, .high_water = 4, .txid = stats.txid + ahead};
        meta_encode(page, foreign.txid % 2, &foreign);
        must(fs_open(fs_sim_fs(file.sim), "/db", FS_WRITE, &writer));
        must(fs_file_pwrite(writer, page, PAGE, foreign.txid % 2 * PAGE));
        must(fs_file_close(writer));

        must(bolt_begin_read(file.db, &tx));
        assert_false(call_succeeds(bolt_scrub(tx, file.device, 0, &(struct error *){NULL})));
        bolt_end_read(tx);
        close_file(&file);
    }
}

static void a_page_that_is_damaged_during_a_transaction_is_not_copied(void **state)
{
    (void)state;
    struct file file = open_file();
    struct bolt_tx *tx = put_rows(file.db, 1, 3);
    for (uint64_t page = 2; page < bolt_size(tx) / PAGE; page++)
        assert_true(fs_sim_flip_bit(file.sim, "/db", page * PAGE + PAGE / 2, 0));
    assert_null(bolt_damage(file.db));
    assert_false(call_succeeds(bolt_commit(tx)));
    assert_non_null(bolt_damage(file.db));
    close_file(&file);
}

static void a_known_crc_gives_a_row_the_same_checksum(void **state)
{
    (void)state;
    static uint8_t value[1 << 20];
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < sizeof(value); i++) value[i] = (uint8_t)rng_next(&rng);
    for (size_t size = 0; size <= sizeof(value); size += 1 + rng_below(&rng, size / 4 + 1))
        assert_int_equal(row_checksum_from(BYTES_LITERAL("key"), size, crc32c(0, value, size)),
                         row_checksum(BYTES_LITERAL("key"), bytes_of(value, size), false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_tree_the_image_and_the_scrub_agree_on_each_page),
        cmocka_unit_test(an_image_under_way_ends_when_its_file_is_condemned),
        cmocka_unit_test(a_known_crc_gives_a_row_the_same_checksum),
        cmocka_unit_test(the_scrub_needs_only_the_newer_meta_page),
        cmocka_unit_test(the_scrub_finds_a_valid_meta_page_of_another_file),
        cmocka_unit_test(a_page_that_is_damaged_during_a_transaction_is_not_copied),
    };
    return cmocka_run_group_tests_name("bolt_checksums", tests, NULL, NULL);
}
