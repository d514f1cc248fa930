/* The API of the storage engine, on a simulated disk. */
#include "base/buf.h"
#include "base/duration.h"
#include "base/rng.h"
#include "bolt/db.h"
#include "bolt/page.h"
#include "bolt/residency.h"
#include "tests/bolt/support.h"

static const char *const path = "/db";

static int set_up(void **state)
{
    *state = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = 64 << 20});
    return 0;
}

static int tear_down(void **state)
{
    fs_sim_free(*state);
    return 0;
}

static struct bolt *open_db(struct fs_sim *sim)
{
    struct bolt *db;
    must(bolt_open(fs_sim_fs(sim), path, NULL, &db));
    return db;
}

static struct bolt *reopen(struct fs_sim *sim, struct bolt *db)
{
    must(bolt_close(db));
    return open_db(sim);
}

static void fill(const struct bolt_bucket *bucket, unsigned from, unsigned to, size_t value_size)
{
    uint8_t key[REVISION_KEY_SIZE];
    uint8_t *value = mem_zalloc(1, value_size);
    for (unsigned i = from; i < to; i++) {
        memset(value, (int)(i % 251), value_size);
        must(bolt_put(bucket, revision_key(i, key), bytes_of(value, value_size)));
    }
    free(value);
}

static void rows_survive_commit_and_reopen(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("meta"), &bucket));
    must_put(&bucket, "a", "1");
    must_put(&bucket, "b", "");
    must_have(&bucket, "a", "1");
    must(bolt_commit(tx));
    db = reopen(*state, db);
    must(bolt_begin_read(db, &tx));
    bucket = must_open_bucket(tx, "meta");
    must_have(&bucket, "a", "1");
    must_have(&bucket, "b", "");
    must_have(&bucket, "c", NULL);
    bolt_end_read(tx);
    must_be_sound(db);
    must(bolt_close(db));
}

static void rollback_leaves_no_trace(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 1000, 100);
    must(bolt_commit(tx));
    struct bolt_stats before, after;
    bolt_stats(db, &before);
    must(bolt_begin_write(db, &tx));
    bucket = must_open_bucket(tx, "b");
    fill(&bucket, 500, 2000, 50);
    bool found;
    must(bolt_bucket_delete(tx, BYTES_LITERAL("b"), &found));
    assert_true(found);
    bolt_rollback(tx);
    bolt_stats(db, &after);
    assert_int_equal(before.txid, after.txid);
    assert_int_equal(before.size, after.size);
    assert_int_equal(before.in_use, after.in_use);
    must_be_sound(db);
    must(bolt_close(db));
}

static void pages_are_in_use_as_long_as_somebody_reads_them(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx, *reader;
    struct bolt_bucket bucket;
    struct bolt_stats full, read, empty;
    bool found;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 2000, 100);
    must(bolt_commit(tx));
    bolt_stats(db, &full);
    must(bolt_begin_read(db, &reader));
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_delete(tx, BYTES_LITERAL("b"), &found));
    must(bolt_commit(tx));
    bolt_stats(db, &read);
    assert_true(read.in_use >= full.in_use);
    bolt_end_read(reader);
    bolt_stats(db, &empty); /* the pages are counted as free before the next write */
    assert_true(empty.in_use < full.in_use / 10);
    must(bolt_close(db));
}

static void a_transaction_without_changes_writes_nothing(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    uint64_t operations = fs_sim_operations(*state);
    bool found;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_delete(tx, BYTES_LITERAL("nothing"), &found));
    assert_false(found);
    must(bolt_commit(tx));
    assert_int_equal(fs_sim_operations(*state), operations);
    must(bolt_close(db));
}

static void buckets_are_listed_in_order_and_deleted_whole(void **state)
{
    static const char *const names[] = {"alarm", "auth", "cluster", "key", "lease", "meta"};
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket, root;
    struct bolt_cursor cursor;
    bool found;
    must(bolt_begin_write(db, &tx));
    for (size_t i = 6; i-- > 0;) must(bolt_bucket_create(tx, bytes_from_string(names[i]), &bucket));
    bucket = must_open_bucket(tx, "key");
    fill(&bucket, 0, 5000, 64);
    must(bolt_commit(tx));
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_delete(tx, BYTES_LITERAL("key"), &found));
    assert_true(found);
    root = bolt_root(tx);
    bolt_cursor_init(&cursor, &root);
    must(bolt_cursor_first(&cursor));
    for (size_t i = 0; i < 6; i++) {
        if (strcmp(names[i], "key") == 0) continue;
        assert_true(cursor.valid && cursor.is_bucket);
        assert_true(bytes_equal(cursor.key, bytes_from_string(names[i])));
        must(bolt_cursor_next(&cursor));
    }
    assert_false(cursor.valid);
    must(bolt_commit(tx));
    must_be_sound(db);
    struct bolt_stats stats;
    bolt_stats(db, &stats);
    assert_true(stats.in_use <= 8 * (uint64_t)stats.page_size);
    must(bolt_close(db));
}

static void sizes_out_of_bounds_are_refused(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    uint8_t *large = mem_zalloc(1, BOLT_KEY_MAX + 1);
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    must_fail(bolt_put(&bucket, BYTES_EMPTY, BYTES_EMPTY), ERROR_INVALID, "");
    must_fail(bolt_put(&bucket, bytes_of(large, BOLT_KEY_MAX + 1), BYTES_EMPTY), ERROR_INVALID, "");
    must_fail(bolt_put(&bucket, bytes_of(large, 1), bytes_of(large, (size_t)BOLT_VALUE_MAX + 1)),
              ERROR_INVALID, "");
    must_fail(bolt_bucket_create(tx, BYTES_EMPTY, &bucket), ERROR_INVALID, "");
    for (uint8_t i = 0; i < 40; i++) {
        large[0] = i;
        must(bolt_put(&bucket, bytes_of(large, BOLT_KEY_MAX), bytes_of(large, 1)));
    }
    must(bolt_commit(tx));
    must_be_sound(db);
    free(large);
    must(bolt_close(db));
}

static void large_values_lie_in_overflow_pages(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 10, 100);
    fill(&bucket, 10, 12, 1500000);
    fill(&bucket, 12, 20, 5000);
    must(bolt_commit(tx));
    db = reopen(*state, db);
    must_be_sound(db);
    must(bolt_begin_read(db, &tx));
    bucket = must_open_bucket(tx, "b");
    struct bolt_cursor cursor;
    bolt_cursor_init(&cursor, &bucket);
    must(bolt_cursor_first(&cursor));
    for (unsigned i = 0; i < 20; i++, must_at(bolt_cursor_next(&cursor), __FILE__, __LINE__)) {
        assert_true(cursor.valid);
        assert_int_equal(cursor.value.size, i < 10 ? 100 : i < 12 ? 1500000 : 5000);
        assert_int_equal(cursor.value.data[cursor.value.size - 1], i % 251);
    }
    assert_false(cursor.valid);
    bolt_end_read(tx);
    must(bolt_close(db));
}

/* Rows that a seed draws: keys of any length that share their first bytes or not, and values of up to 400 kB. */
enum { DRAWN_ROWS = 600, DRAWN_KEY_MAX = 24, DRAWN_VALUE_MAX = 400000 };

struct drawn_row {
    uint8_t name[DRAWN_KEY_MAX];
    struct bytes key, value;
};

static void draw_row(struct rng *rng, const uint8_t *noise, unsigned number, struct drawn_row *row)
{
    size_t size = 2 + rng_below(rng, DRAWN_KEY_MAX - 1);
    be64_put(row->name, rng_next(rng) >> rng_below(rng, 64));
    memset(row->name + 8, '_', DRAWN_KEY_MAX - 8);
    if (rng_below(rng, 3) == 0) memset(row->name, 0xff, 8);
    row->name[size - 2] = (uint8_t)(number >> 8);
    row->name[size - 1] = (uint8_t)number;
    row->key = bytes_of(row->name, size);
    size_t most = rng_below(rng, 30) == 0 ? DRAWN_VALUE_MAX : 600;
    row->value = bytes_of(noise + rng_below(rng, DRAWN_VALUE_MAX), 1 + rng_below(rng, most));
}

static void drawn_rows_are_stored_and_found_byte_for_byte(void **state)
{
    static struct drawn_row rows[DRAWN_ROWS];
    static uint8_t noise[2 * DRAWN_VALUE_MAX];
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        for (size_t i = 0; i < sizeof(noise); i += 8) be64_put(noise + i, rng_next(&rng));
        struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = seed, .file_size = 256 << 20});
        struct bolt *db;
        struct bolt_tx *tx;
        struct bolt_bucket bucket;
        must(bolt_open(fs_sim_fs(sim), path, &(struct bolt_options){.page_size = 1024u << seed % 7}, &db));
        for (unsigned i = 0; i < DRAWN_ROWS;) {
            must(bolt_begin_write(db, &tx));
            must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
            for (unsigned end = i + DRAWN_ROWS / 3; i < end; i++) {
                draw_row(&rng, noise, i, &rows[i]);
                must(bolt_put(&bucket, rows[i].key, rows[i].value));
            }
            must(bolt_commit(tx));
        }
        db = reopen(sim, db);
        must_be_sound(db);

        must(bolt_begin_read(db, &tx));
        bucket = must_open_bucket(tx, "b");
        for (size_t first = 0; first + BOLT_MULTI_GET_MAX <= DRAWN_ROWS; first++) {
            struct bytes keys[BOLT_MULTI_GET_MAX], values[BOLT_MULTI_GET_MAX];
            for (size_t i = 0; i < BOLT_MULTI_GET_MAX; i++) keys[i] = rows[first + i].key;
            bolt_multi_get(&bucket, keys, BOLT_MULTI_GET_MAX, values);
            for (size_t i = 0; i < BOLT_MULTI_GET_MAX; i++)
                assert_true(bytes_equal(values[i], rows[first + i].value));
        }
        bolt_end_read(tx);
        must(bolt_close(db));
        fs_sim_free(sim);
    }
}

static void cursors_walk_both_ways_and_seek(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    uint8_t key[REVISION_KEY_SIZE];
    enum { ROWS = 3000 };
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    for (unsigned i = 0; i < ROWS; i++) must(bolt_put(&bucket, revision_key(i * 2, key), BYTES_LITERAL("v")));
    must(bolt_commit(tx));
    must(bolt_begin_read(db, &tx));
    bucket = must_open_bucket(tx, "b");
    bolt_cursor_init(&cursor, &bucket);
    for (unsigned i = 0; i < ROWS * 2; i++) {
        must(bolt_cursor_seek(&cursor, revision_key(i, key)));
        if (i >= ROWS * 2 - 1) {
            assert_false(cursor.valid);
            continue;
        }
        assert_true(cursor.valid);
        assert_int_equal(be64_get(cursor.key.data), (i + 1) / 2 * 2);
        must(bolt_cursor_prev(&cursor));
        assert_int_equal(cursor.valid, (i + 1) / 2 > 0);
        if (!cursor.valid) continue;
        assert_int_equal(be64_get(cursor.key.data), (i + 1) / 2 * 2 - 2);
        must(bolt_cursor_next(&cursor));
        assert_int_equal(be64_get(cursor.key.data), (i + 1) / 2 * 2);
    }
    must(bolt_cursor_last(&cursor));
    for (unsigned i = ROWS; i-- > 0; must_at(bolt_cursor_prev(&cursor), __FILE__, __LINE__))
        assert_int_equal(be64_get(cursor.key.data), i * 2);
    assert_false(cursor.valid);
    bolt_end_read(tx);
    must(bolt_close(db));
}

/* Deletes rows while walking over them, as compaction does. */
static void a_cursor_goes_on_after_its_row_was_deleted(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    enum { ROWS = 4000 };
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, ROWS, 40);
    must(bolt_commit(tx));
    must(bolt_begin_write(db, &tx));
    bucket = must_open_bucket(tx, "b");
    bolt_cursor_init(&cursor, &bucket);
    must(bolt_cursor_first(&cursor));
    for (unsigned i = 0; i < ROWS; i++) {
        assert_true(cursor.valid);
        assert_int_equal(be64_get(cursor.key.data), i);
        bool found;
        if (i % 3 != 0) must(bolt_delete(&bucket, cursor.key, &found));
        must(bolt_cursor_next(&cursor));
    }
    assert_false(cursor.valid);
    must(bolt_cursor_last(&cursor));
    unsigned rows = 0;
    for (; cursor.valid; rows++) {
        must(bolt_delete(&bucket, cursor.key, NULL));
        must(bolt_cursor_prev(&cursor));
    }
    assert_int_equal(rows, (ROWS + 2) / 3);
    must(bolt_commit(tx));
    must_be_sound(db);
    must(bolt_close(db));
}

static void deleting_most_rows_merges_pages(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    uint8_t key[REVISION_KEY_SIZE];
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 20000, 100);
    must(bolt_commit(tx));
    for (unsigned round = 0; round < 4; round++) {
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "b");
        for (unsigned i = round * 5000; i < (round + 1) * 5000; i++)
            if (i % 50 != 0) must(bolt_delete(&bucket, revision_key(i, key), NULL));
        must(bolt_commit(tx));
        must_be_sound(db);
    }
    struct bolt_stats stats;
    bolt_stats(db, &stats);
    /* 400 rows of 133 bytes are 13 full pages. */
    assert_true(stats.in_use / stats.page_size < 4 * 13);
    must(bolt_close(db));
}

/* bbolt finds a page in its parent by the page's first key. */
static void branches_name_pages_by_their_first_rows(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    uint8_t key[REVISION_KEY_SIZE];
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 20000, 100);
    must(bolt_commit(tx));
    /* A page holds about 30 of these rows, so this deletes the first row of some pages each time. */
    for (unsigned first = 0; first < 40; first += 8) {
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "b");
        for (unsigned i = first; i < 20000; i += 40) must(bolt_delete(&bucket, revision_key(i, key), NULL));
        /* splits pages up to the root */
        fill(&bucket, 20000 + first * 1000, 20000 + first * 1000 + 4000, 100);
        must(bolt_commit(tx));
        must_be_sound(db);
    }
    must(bolt_close(db));
}

static void ascending_rows_fill_their_pages(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    for (unsigned round = 0; round < 20; round++) {
        must(bolt_begin_write(db, &tx));
        must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
        fill(&bucket, round * 500, (round + 1) * 500, 300);
        must(bolt_commit(tx));
    }
    must_be_sound(db);
    struct bolt_stats stats;
    bolt_stats(db, &stats);
    uint64_t payload = 10000 * (300 + REVISION_KEY_SIZE + 16);
    assert_true(stats.in_use < payload + payload / 5);
    must(bolt_close(db));
}

static void the_file_grows_in_steps(void **state)
{
    struct bolt *db;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    struct bolt_stats stats;
    must(bolt_open(fs_sim_fs(*state), path, &(struct bolt_options){.initial_map_size = 32 << 20}, &db));
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    must_put(&bucket, "k", "v");
    must(bolt_commit(tx));
    bolt_stats(db, &stats);
    /* As in etcd: the used pages, one more, and 16 MiB. */
    assert_int_equal(stats.file_size, stats.size + 4096 + (16 << 20));
    must(bolt_close(db));
}

static void less_address_space_than_wished_for_is_enough(void **state)
{
    struct bolt *db;
    struct bolt_options options = {.initial_map_size = (uint64_t)1 << 40};
    must(bolt_open(fs_sim_fs(*state), path, &options, &db));
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    fill(&bucket, 0, 10000, 300);
    must(bolt_commit(tx));
    must_be_sound(db);
    must(bolt_close(db));
}

static void the_map_grows_under_open_readers(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx, *reader;
    struct bolt_bucket bucket, old;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 20, 1000);
    must(bolt_commit(tx));
    must(bolt_begin_read(db, &reader));
    old = must_open_bucket(reader, "b");
    struct bytes value, first;
    bool found;
    uint8_t key[REVISION_KEY_SIZE];
    must(bolt_get(&old, revision_key(7, key), &first, &found));
    for (unsigned round = 0; round < 12; round++) {
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "b");
        fill(&bucket, round, 20 + (1U << round), 1000);
        must(bolt_commit(tx));
    }
    must(bolt_get(&old, revision_key(7, key), &value, &found));
    assert_true(found);
    assert_ptr_equal(value.data, first.data);
    assert_int_equal(value.data[999], 7);
    must(bolt_get(&old, revision_key(21, key), &value, &found));
    assert_false(found);
    bolt_end_read(reader);
    must_be_sound(db);
    must(bolt_close(db));
}

static void freed_pages_wait_for_older_readers(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx, *reader;
    struct bolt_bucket bucket;
    struct bolt_stats before, during, after;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
    fill(&bucket, 0, 1000, 100);
    must(bolt_commit(tx));
    must(bolt_begin_read(db, &reader));
    bolt_stats(db, &before);
    for (unsigned round = 0; round < 50; round++) {
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "b");
        fill(&bucket, round * 20, round * 20 + 20, 100);
        must(bolt_commit(tx));
    }
    bolt_stats(db, &during);
    assert_int_equal(during.oldest_reader, before.txid);
    assert_int_equal(during.open_readers, 1);
    assert_true(during.pending_pages >= before.in_use / before.page_size / 2);
    bolt_end_read(reader);
    must(bolt_begin_write(db, &tx));
    bolt_rollback(tx);
    bolt_stats(db, &after);
    assert_int_equal(after.pending_pages, 0);
    assert_true(after.free_pages >= during.pending_pages);
    must_be_sound(db);
    must(bolt_close(db));
}

static void pages_that_an_old_reader_never_saw_are_reused(void **state)
{
    struct bolt *db = open_db(*state);
    struct bolt_tx *tx, *reader = NULL;
    struct bolt_bucket bucket;
    struct bolt_stats stats;
    uint64_t violations;
    for (unsigned round = 0; round < 50; round++) {
        must(bolt_begin_write(db, &tx));
        must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
        fill(&bucket, 0, 1000, 100 + round % 2);
        must(bolt_commit(tx));
        if (reader == NULL) must(bolt_begin_read(db, &reader));
    }
    bolt_stats(db, &stats);
    assert_true(stats.size < 4 * bolt_size(reader));
    must(bolt_check(reader, print_violation, NULL, &violations));
    assert_int_equal(violations, 0);
    bolt_end_read(reader);
    must_be_sound(db);
    must(bolt_close(db));
}

static void a_locked_file_is_refused(void **state)
{
    struct bolt *db, *second;
    struct bolt_options options = {.lock = true}, reading = {.lock = true, .read_only = true};
    must(bolt_open(fs_sim_fs(*state), path, &options, &db));
    must_fail(bolt_open(fs_sim_fs(*state), path, &options, &second), ERROR_LOCKED, "");
    must_fail(bolt_open(fs_sim_fs(*state), path, &reading, &second), ERROR_LOCKED, "");
    must(bolt_close(db));
    must(bolt_open(fs_sim_fs(*state), path, &reading, &db));
    must(bolt_open(fs_sim_fs(*state), path, &reading, &second));
    struct bolt_tx *tx;
    must_fail(bolt_begin_write(db, &tx), ERROR_INVALID, "");
    must(bolt_close(db));
    must(bolt_close(second));
}

static void a_missing_file_is_not_made_for_reading(void **state)
{
    struct bolt *db;
    bool exists;
    must_fail(bolt_open(fs_sim_fs(*state), path, &(struct bolt_options){.read_only = true}, &db),
              ERROR_NOT_FOUND, "");
    must(fs_exists(fs_sim_fs(*state), path, &exists));
    assert_false(exists);
}

static void other_page_sizes_are_taken_from_the_file(void **state)
{
    for (uint32_t size = 1024; size <= 65536; size *= 2) {
        char name[32];
        snprintf(name, sizeof(name), "/db-%u", size);
        struct bolt *db;
        struct bolt_tx *tx;
        struct bolt_bucket bucket;
        must(bolt_open(fs_sim_fs(*state), name, &(struct bolt_options){.page_size = size}, &db));
        must(bolt_begin_write(db, &tx));
        must(bolt_bucket_create(tx, BYTES_LITERAL("b"), &bucket));
        fill(&bucket, 0, 500, 100);
        must(bolt_commit(tx));
        must(bolt_close(db));
        /* Without the first meta page, bolt_open must find out the page size. */
        assert_true(fs_sim_flip_bit(*state, name, 16, 0));
        must(bolt_open(fs_sim_fs(*state), name, NULL, &db));
        struct bolt_stats stats;
        bolt_stats(db, &stats);
        assert_int_equal(stats.page_size, size);
        must_be_sound(db);
        must(bolt_close(db));
    }
}

/* ---- Images and copies ---- */

struct collector {
    struct fs_file *file;
    uint64_t size;
    struct bolt *db; /* changed between two chunks */
};

static struct error *collect(void *context, struct bytes chunk)
{
    struct collector *collector = context;
    TRY(fs_file_pwrite(collector->file, chunk.data, chunk.size, collector->size));
    collector->size += chunk.size;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    TRY(bolt_begin_write(collector->db, &tx));
    bucket = must_open_bucket(tx, "key");
    fill(&bucket, 0, 300, 77);
    return bolt_commit(tx);
}

static void expect_rows(struct fs *fs, const char *name, unsigned rows, size_t value_size)
{
    struct bolt *db;
    struct bolt_tx *tx;
    must(bolt_open(fs, name, NULL, &db));
    must_be_sound(db);
    must(bolt_begin_read(db, &tx));
    struct bolt_bucket bucket = must_open_bucket(tx, "key");
    struct bolt_cursor cursor;
    bolt_cursor_init(&cursor, &bucket);
    must(bolt_cursor_first(&cursor));
    for (unsigned i = 0; i < rows; i++) {
        assert_true(cursor.valid);
        assert_int_equal(be64_get(cursor.key.data), i);
        assert_int_equal(cursor.value.size, value_size);
        assert_int_equal(cursor.value.data[value_size - 1], i % 251);
        must(bolt_cursor_next(&cursor));
    }
    assert_false(cursor.valid);
    struct bolt_bucket small = must_open_bucket(tx, "meta");
    must_have(&small, "consistent_index", "12345678");
    bolt_end_read(tx);
    must(bolt_close(db));
}

static struct bolt *two_buckets(struct fs_sim *sim, unsigned rows, size_t value_size)
{
    struct bolt *db = open_db(sim);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("meta"), &bucket));
    must_put(&bucket, "consistent_index", "12345678");
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    fill(&bucket, 0, rows, value_size);
    must(bolt_commit(tx));
    return db;
}

static void an_image_is_one_state_while_writing_goes_on(void **state)
{
    struct fs *fs = fs_sim_fs(*state);
    struct bolt *db = two_buckets(*state, 20000, 200);
    struct collector collector = {.db = db};
    struct bolt_tx *reader;
    must(bolt_begin_read(db, &reader));
    must(fs_open(fs, "/image", FS_WRITE | FS_CREATE, &collector.file));
    must(bolt_write_to(reader, collect, &collector));
    assert_int_equal(collector.size, bolt_size(reader));
    uint64_t size;
    must(fs_file_size(collector.file, &size));
    assert_int_equal(size, bolt_size(reader));
    must(fs_file_close(collector.file));
    bolt_end_read(reader);
    expect_rows(fs, "/image", 20000, 200);
    must_be_sound(db);
    must(bolt_close(db));
}

enum { MARKED_ROWS = 60, MARKED_COMMITS = 80, MARKED_READERS = 4 };

/* A reader, and the number in the value of each row that it sees; 0: there is no such row. */
struct marked_state {
    struct bolt_tx *reader;
    unsigned marks[MARKED_ROWS];
};

/* Each value consists of its number, over and over. The image must have the state's numbers, and no others. */
static void expect_only_own_marks(const struct marked_state *state)
{
    size_t size = (size_t)bolt_size(state->reader), read;
    char *image = mem_zalloc(size + 1, 1);
    bool is_found[MARKED_ROWS] = {0};
    must(bolt_image_read(state->reader, 0, image, size, &read));
    for (char *at = image; (at = memmem(at, size - (size_t)(at - image), "<mark ", 6)) != NULL; at++) {
        unsigned mark = (unsigned)strtoul(at + 6, NULL, 10);
        assert_int_equal(state->marks[mark % MARKED_ROWS], mark);
        is_found[mark % MARKED_ROWS] = true;
    }
    for (size_t i = 0; i < MARKED_ROWS; i++) assert_int_equal(is_found[i], state->marks[i] != 0);
    free(image);
}

static void change_marked_rows(struct bolt *db, unsigned commit, unsigned *marks, struct rng *rng)
{
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    for (uint64_t left = rng_below(rng, 20); left > 0; left--) {
        uint8_t row = (uint8_t)rng_below(rng, MARKED_ROWS);
        struct buf value = {0};
        marks[row] = rng_chance(rng, 1, 3) ? 0 : commit * MARKED_ROWS + row;
        for (uint64_t i = 1 + rng_below(rng, rng_chance(rng, 1, 5) ? 900 : 20); i > 0; i--)
            buf_printf(&value, "<mark %u>", marks[row]);
        must(marks[row] == 0 ? bolt_delete(&bucket, bytes_of(&row, 1), NULL)
                             : bolt_put(&bucket, bytes_of(&row, 1), buf_bytes(&value)));
        buf_deinit(&value);
    }
    must(bolt_commit(tx));
}

static void an_image_has_no_trace_of_earlier_or_later_rows(void **state)
{
    struct bolt *db = open_db(*state);
    struct marked_state open[MARKED_READERS] = {0};
    unsigned marks[MARKED_ROWS] = {0};
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned commit = 1; commit <= MARKED_COMMITS; commit++) {
        change_marked_rows(db, commit, marks, &rng);
        struct marked_state *slot = &open[rng_below(&rng, MARKED_READERS)];
        if (slot->reader != NULL) expect_only_own_marks(slot);
        bolt_end_read(slot->reader);
        must(bolt_begin_read(db, &slot->reader));
        memcpy(slot->marks, marks, sizeof(marks));
    }
    for (size_t i = 0; i < MARKED_READERS; i++) bolt_end_read(open[i].reader);
    must(bolt_close(db));
}

static void any_part_of_an_image_can_be_read(void **state)
{
    struct bolt *db = two_buckets(*state, 100, 200);
    struct bolt_tx *reader;
    must(bolt_begin_read(db, &reader));
    size_t size = (size_t)bolt_size(reader), read;
    uint8_t *whole = mem_alloc(size), *part = mem_alloc(size);
    must(bolt_image_read(reader, 0, whole, size, &read));
    assert_int_equal(read, size);
    for (size_t offset = 0; offset < size; offset += 1000) {
        must(bolt_image_read(reader, offset, part, 1000, &read));
        assert_int_equal(read, size - offset < 1000 ? size - offset : 1000);
        assert_memory_equal(part, whole + offset, read);
    }
    must(bolt_image_read(reader, size, part, 10, &read));
    assert_int_equal(read, 0);
    free(whole);
    free(part);
    bolt_end_read(reader);
    must(bolt_close(db));
}

static void a_compact_copy_has_all_rows_and_no_free_pages(void **state)
{
    struct bolt *db = two_buckets(*state, 10000, 200), *copy;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    uint8_t key[REVISION_KEY_SIZE];
    must(bolt_begin_write(db, &tx));
    bucket = must_open_bucket(tx, "key");
    for (unsigned i = 3000; i < 10000; i++) must(bolt_delete(&bucket, revision_key(i, key), NULL));
    must(bolt_commit(tx));
    must(bolt_begin_read(db, &tx));
    uint64_t measured;
    must(bolt_compact_size(tx, &measured));
    must(bolt_compact_to(tx, fs_sim_fs(*state), "/db.tmp.1", NULL, NULL));
    bolt_end_read(tx);
    must(bolt_close(db));
    must(bolt_open(fs_sim_fs(*state), "/db.tmp.1", NULL, &copy));
    struct bolt_stats stats;
    bolt_stats(copy, &stats);
    assert_int_equal(stats.free_pages, 0);
    assert_int_equal(stats.file_size, stats.size);
    assert_int_equal(stats.size, measured);
    assert_true(stats.size < 3000 * 233 * 5 / 4);
    must(bolt_close(copy));
    expect_rows(fs_sim_fs(*state), "/db.tmp.1", 3000, 200);
}

static bool stop(void *context, uint64_t written)
{
    (void)context;
    (void)written;
    return false;
}

static void a_cancelled_copy_leaves_no_file(void **state)
{
    struct bolt *db = two_buckets(*state, 10, 10);
    struct bolt_tx *tx;
    bool exists;
    must(bolt_begin_read(db, &tx));
    must_fail(bolt_compact_to(tx, fs_sim_fs(*state), "/copy", stop, NULL), ERROR_CANCELED, "");
    must(fs_exists(fs_sim_fs(*state), "/copy", &exists));
    assert_false(exists);
    bolt_end_read(tx);
    must(bolt_close(db));
}

/* ---- Buckets in buckets ---- */

/* Finds the leaf element with `key` anywhere in the file, and returns its offset. */
static uint64_t find_element(struct fs *fs, const char *key)
{
    struct buf file = {0};
    size_t key_size = strlen(key);
    uint64_t found = 0;
    must(fs_read_file(fs, path, 64 << 20, &file));
    for (uint64_t page = 2; page * 4096 < file.size; page++) {
        const uint8_t *at = file.data + page * 4096;
        if (load64(at) != page || load16(at + 8) != PAGE_LEAF) continue;
        for (uint64_t i = 0; i < load16(at + 10); i++) {
            const uint8_t *element = at + 16 + i * 16;
            if (load32(element + 8) == key_size && memcmp(element + load32(element + 4), key, key_size) == 0)
                found = (uint64_t)(element - file.data);
        }
    }
    buf_deinit(&file);
    assert_true(found > 0);
    return found;
}

static void patch(struct fs *fs, uint64_t offset, const void *data, size_t size)
{
    struct fs_file *file;
    must(fs_open(fs, path, FS_WRITE, &file));
    must(fs_file_pwrite(file, data, size, offset));
    must(fs_file_close(file));
}

/* The engine writes no nested buckets, so two rows of "outer" are patched. "inner" becomes an inline bucket.
 * "tree" becomes a bucket with the pages of the top-level bucket "zz", which is removed from the root. */
static void nest_buckets(struct fs_sim *sim)
{
    struct fs *fs = fs_sim_fs(sim);
    uint8_t inner[16 + 16 + 16 + 2] = {0}, tree[16], flag[4] = {1}, count[2];
    struct bolt *db = open_db(sim);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    inner[8] = 5; /* sequence */
    page_header_encode(inner + 16, 0, PAGE_LEAF, 1, 0);
    store32(inner + 32 + 4, 16);
    store32(inner + 32 + 8, 1);
    store32(inner + 32 + 12, 1);
    memcpy(inner + 48, "kv", 2);
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("outer"), &bucket));
    fill(&bucket, 0, 300, 100);
    must(bolt_put(&bucket, BYTES_LITERAL("inner"), bytes_of(inner, sizeof(inner))));
    must(bolt_put(&bucket, BYTES_LITERAL("tree"), bytes_of(inner, 16)));
    must(bolt_bucket_create(tx, BYTES_LITERAL("zz"), &bucket));
    fill(&bucket, 0, 1000, 50);
    must(bolt_commit(tx));
    must(bolt_begin_read(db, &tx));
    bucket = must_open_bucket(tx, "zz");
    store64(tree, bucket.page);
    store64(tree + 8, 6);
    bolt_end_read(tx);
    must(bolt_close(db));
    uint64_t element = find_element(fs, "tree");
    uint8_t header[16];
    struct fs_file *file;
    size_t read;
    must(fs_open(fs, path, FS_READ, &file));
    must(fs_file_pread(file, header, sizeof(header), element, &read));
    patch(fs, element + load32(header + 4) + 4, tree, sizeof(tree));
    patch(fs, element, flag, sizeof(flag));
    patch(fs, find_element(fs, "inner"), flag, sizeof(flag));
    uint64_t root_leaf = find_element(fs, "zz") / 4096 * 4096;
    must(fs_file_pread(file, header, sizeof(header), root_leaf, &read));
    store16(count, (uint16_t)(load16(header + 10) - 1));
    patch(fs, root_leaf + 10, count, sizeof(count));
    for (uint64_t i = 0; i < 2; i++) { /* files written by bbolt have no checksum */
        uint8_t page[META_PAGE_BYTES];
        struct meta meta;
        must(fs_file_pread(file, page, sizeof(page), i * 4096, &read));
        assert_null(meta_decode(page, &meta));
        meta.sequence = 0;
        meta_encode(page, i, &meta);
        patch(fs, i * 4096, page, sizeof(page));
    }
    must(fs_file_close(file));
}

static void expect_nested(struct bolt *db)
{
    struct bolt_tx *tx;
    struct bolt_bucket inner;
    bool found;
    must_be_sound(db);
    must(bolt_begin_read(db, &tx));
    struct bolt_bucket outer = must_open_bucket(tx, "outer");
    must(bolt_bucket_nested(&outer, BYTES_LITERAL("inner"), &inner, &found));
    assert_true(found);
    assert_int_equal(inner.sequence, 5);
    must_have(&inner, "k", "v");
    must(bolt_bucket_nested(&outer, BYTES_LITERAL("tree"), &inner, &found));
    assert_true(found);
    assert_int_equal(inner.sequence, 6);
    struct bolt_cursor cursor;
    unsigned rows = 0;
    bolt_cursor_init(&cursor, &inner);
    for (must(bolt_cursor_first(&cursor)); cursor.valid; rows++) must(bolt_cursor_next(&cursor));
    assert_int_equal(rows, 1000);
    must_have(&outer, "tree", NULL); /* a nested bucket is not returned as a value */
    bolt_end_read(tx);
}

static void nested_buckets_are_read_kept_copied_and_deleted(void **state)
{
    struct fs *fs = fs_sim_fs(*state);
    struct bolt *db, *copy;
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    bool found;
    nest_buckets(*state);
    db = open_db(*state);
    expect_nested(db);

    must(bolt_begin_write(db, &tx));
    bucket = must_open_bucket(tx, "outer");
    fill(&bucket, 100, 600, 80);
    must_put(&bucket, "inner2", "beside them");
    must_fail(bolt_put(&bucket, BYTES_LITERAL("tree"), BYTES_EMPTY), ERROR_INVALID, "");
    must_fail(bolt_delete(&bucket, BYTES_LITERAL("inner"), NULL), ERROR_INVALID, "");
    must(bolt_commit(tx));
    expect_nested(db);

    must(bolt_begin_read(db, &tx));
    must(bolt_compact_to(tx, fs, "/copy", NULL, NULL));
    bolt_end_read(tx);
    must(bolt_open(fs, "/copy", NULL, &copy));
    expect_nested(copy);
    must(bolt_close(copy));

    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_delete(tx, BYTES_LITERAL("outer"), &found));
    assert_true(found);
    must(bolt_commit(tx));
    must_be_sound(db);
    struct bolt_stats stats;
    bolt_stats(db, &stats);
    assert_int_equal(stats.in_use, 3 * stats.page_size); /* two meta pages and the empty root */
    must(bolt_close(db));
}

/* ---- Failing disks ---- */

static void a_full_disk_fails_the_commit_and_keeps_the_state(void **state)
{
    struct bolt *db = two_buckets(*state, 100, 100);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    static const unsigned operations[] = {FS_SIM_WRITE, FS_SIM_TRUNCATE, FS_SIM_MAP};
    for (size_t i = 0; i < 3; i++) {
        fs_sim_add_fault(*state, &(struct fs_sim_fault){.operations = operations[i],
                                                        .times = 1,
                                                        .system = ENOSPC,
                                                        .partial = true});
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "key");
        fill(&bucket, 50, 20000 << i, 50);
        struct error *error = bolt_commit(tx);
        assert_non_null(error);
        error_free(error);
        fs_sim_clear_faults(*state);
        must_be_sound(db);
    }
    must(bolt_begin_write(db, &tx));
    bucket = must_open_bucket(tx, "key");
    fill(&bucket, 100, 200, 100);
    must(bolt_commit(tx));
    must(bolt_close(db));
    expect_rows(fs_sim_fs(*state), path, 200, 100);
}

static void after_a_failed_sync_nothing_is_written_any_more(void **state)
{
    /* Fails the sync of the data pages, the write of the meta page, and the sync of the meta page. */
    static const struct fs_sim_fault faults[] = {
        {.operations = FS_SIM_SYNC, .times = 1, .system = EIO},
        {.operations = FS_SIM_WRITE, .skip = 1, .times = 1, .system = EIO},
        {.operations = FS_SIM_SYNC, .skip = 1, .times = 1, .system = EIO},
    };
    for (size_t i = 0; i < 3; i++) {
        struct bolt *db = two_buckets(*state, 100, 100);
        struct bolt_tx *tx;
        struct bolt_bucket bucket;
        fs_sim_add_fault(*state, &faults[i]);
        must(bolt_begin_write(db, &tx));
        bucket = must_open_bucket(tx, "meta");
        must_put(&bucket, "consistent_index", "87654321");
        struct error *error = bolt_commit(tx);
        assert_non_null(error);
        error_free(error);
        fs_sim_clear_faults(*state);
        uint64_t operations = fs_sim_operations(*state);
        must_fail(bolt_begin_write(db, &tx), ERROR_IO, "");
        must(bolt_begin_read(db, &tx)); /* reads still work and return the previous state */
        bucket = must_open_bucket(tx, "meta");
        must_have(&bucket, "consistent_index", "12345678");
        bolt_end_read(tx);
        must(bolt_close(db));
        assert_int_equal(fs_sim_operations(*state), operations);
        must(fs_remove(fs_sim_fs(*state), path));
    }
}

struct syncs {
    struct fs_sim *sim;
    uint64_t latency, count, most_sectors;
};

static bool note_sync(void *context, enum fs_sim_operation operation, const char *file)
{
    struct syncs *syncs = context;
    (void)file;
    if (operation != FS_SIM_SYNC) return true;
    uint64_t sectors = fs_sim_unsynced(syncs->sim);
    syncs->count++;
    if (sectors > syncs->most_sectors) syncs->most_sectors = sectors;
    return true;
}

static uint64_t time_of_syncs(void *context)
{
    const struct syncs *syncs = context;
    return syncs->count * syncs->latency;
}

enum { LARGE_ROWS = 200, LARGE_ROW_SIZE = 200 << 10 };

/* Commits one row, and then many. Returns the syncs of the second commit. */
static struct syncs syncs_of_large_commit(struct fs_sim *sim, uint64_t latency)
{
    struct bolt *db = two_buckets(sim, 100, 100);
    struct syncs syncs = {.sim = sim, .latency = latency};
    fs_sim_set_hook(sim, note_sync, &syncs);
    bolt_measure(db, time_of_syncs, &syncs);
    for (unsigned rows = 1; rows <= LARGE_ROWS; rows *= LARGE_ROWS) {
        struct bolt_tx *tx;
        syncs.count = 0;
        must(bolt_begin_write(db, &tx));
        struct bolt_bucket bucket = must_open_bucket(tx, "key");
        fill(&bucket, 100, 100 + rows, LARGE_ROW_SIZE);
        must(bolt_commit(tx));
    }
    fs_sim_set_hook(sim, NULL, NULL);
    must(bolt_close(db));
    return syncs;
}

static void a_large_commit_is_synced_in_a_few_portions(void **state)
{
    struct syncs syncs = syncs_of_large_commit(*state, 100 * MILLISECOND);
    assert_in_range(syncs.count, 1, 12);
    assert_in_range(syncs.most_sectors * FS_SIM_SECTOR, 1, LARGE_ROWS * LARGE_ROW_SIZE / 6);
}

static void a_large_commit_is_synced_at_once_if_any_sync_is_slow(void **state)
{
    assert_in_range(syncs_of_large_commit(*state, 3 * SECOND).count, 1, 3);
}

/* Returns how many of the rows bolt_multi_get has left to bolt_get. All others must be what bolt_get finds. */
static size_t compare_multi_get(const struct bolt_bucket *bucket, uint64_t seed, unsigned rows)
{
    uint8_t names[BOLT_MULTI_GET_MAX][REVISION_KEY_SIZE];
    struct bytes keys[BOLT_MULTI_GET_MAX] = {0}, values[BOLT_MULTI_GET_MAX];
    struct rng rng;
    rng_init(&rng, seed);
    size_t count = 1 + rng_below(&rng, BOLT_MULTI_GET_MAX), left = 0;
    uint64_t spread = 1 + rng_below(&rng, seed % 2 == 0 ? rows : 20),
             from = rng_below(&rng, rows - spread + 1);
    for (size_t i = 0; i < count; i++)
        keys[i] = revision_key((unsigned)(from + rng_below(&rng, spread)), names[i]);

    bolt_multi_get(bucket, keys, count, values);
    for (size_t i = 0; i < count; i++) {
        struct bytes value = {NULL, 0};
        bool found;
        must(bolt_get(bucket, keys[i], &value, &found));
        left += found && values[i].data == NULL;
        assert_true(values[i].data == NULL || (values[i].data == value.data && values[i].size == value.size));
    }
    return left;
}

static void several_rows_are_found_at_once(void **state)
{
    enum { ROWS = 3000 };
    (void)state;
    struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = 64 << 20});
    struct bolt *db = open_db(sim);
    struct bolt_tx *tx;
    struct bolt_bucket bucket;
    must(bolt_begin_write(db, &tx));
    must(bolt_bucket_create(tx, BYTES_LITERAL("key"), &bucket));
    for (unsigned from = 5; from < ROWS - 50; from += 50)
        fill(&bucket, from, from + 45, (size_t)1 << from % 14);
    must(bolt_commit(tx));

    must(bolt_begin_read(db, &tx));
    bucket = must_open_bucket(tx, "key");
    for (uint64_t seed = 0; seed < 2000; seed++) assert_int_equal(compare_multi_get(&bucket, seed, ROWS), 0);

    /* It touches no page that is not cached. */
    struct bolt_residency residency = {0};
    bolt_set_residency(tx, &residency);
    struct bytes key = BYTES_LITERAL("any"), value;
    fs_sim_evict(sim, 1);
    bolt_multi_get(&bucket, &key, 1, &value);
    assert_int_equal(residency.missed.count, 1);
    fs_sim_evict(sim, 0);
    bolt_set_residency(tx, &residency); /* the next attempt */
    assert_int_equal(compare_multi_get(&bucket, 2, ROWS), 0);

    bolt_residency_clear(&residency);
    bolt_end_read(tx);
    must(bolt_close(db));
    fs_sim_free(sim);
}

int main(void)
{
#define test(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(several_rows_are_found_at_once),
        cmocka_unit_test(drawn_rows_are_stored_and_found_byte_for_byte),
        test(rows_survive_commit_and_reopen),
        test(rollback_leaves_no_trace),
        test(pages_are_in_use_as_long_as_somebody_reads_them),
        test(a_transaction_without_changes_writes_nothing),
        test(buckets_are_listed_in_order_and_deleted_whole),
        test(sizes_out_of_bounds_are_refused),
        test(large_values_lie_in_overflow_pages),
        test(cursors_walk_both_ways_and_seek),
        test(a_cursor_goes_on_after_its_row_was_deleted),
        test(deleting_most_rows_merges_pages),
        test(branches_name_pages_by_their_first_rows),
        test(ascending_rows_fill_their_pages),
        test(the_file_grows_in_steps),
        test(less_address_space_than_wished_for_is_enough),
        test(the_map_grows_under_open_readers),
        test(freed_pages_wait_for_older_readers),
        test(pages_that_an_old_reader_never_saw_are_reused),
        test(a_locked_file_is_refused),
        test(a_missing_file_is_not_made_for_reading),
        test(other_page_sizes_are_taken_from_the_file),
        test(an_image_is_one_state_while_writing_goes_on),
        test(any_part_of_an_image_can_be_read),
        test(an_image_has_no_trace_of_earlier_or_later_rows),
        test(a_compact_copy_has_all_rows_and_no_free_pages),
        test(a_cancelled_copy_leaves_no_file),
        test(nested_buckets_are_read_kept_copied_and_deleted),
        test(a_full_disk_fails_the_commit_and_keeps_the_state),
        test(after_a_failed_sync_nothing_is_written_any_more),
        test(a_large_commit_is_synced_in_a_few_portions),
        test(a_large_commit_is_synced_at_once_if_any_sync_is_slow),
    };
    return cmocka_run_group_tests_name("bolt", tests, NULL, NULL);
}
