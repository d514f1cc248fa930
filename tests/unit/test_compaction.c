/* A compaction skips the rows that it keeps. Its result must be that of reading them all, and its cost must follow the
 * garbage. */
#include "base/array.h"
#include "base/buf.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/rng.h"
#include "fs/fs_sim.h"
#include "mvcc/store.h"
#include "tests/unit/backend_fixture.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS_MOST = 20000, VALUE_MOST = 40000 };

/* A row that the store should have. */
struct row {
    struct mvcc_revision revision;
    bool deleted;
    unsigned key;
    struct blob *key_value;
    size_t size; /* of the stored part of the blob */
};

struct world {
    struct rng rng;
    struct fs_sim *sim;
    struct backend *backend;
    struct mvcc_store *store;
    struct bolt_residency residency;
    size_t fetches; /* how often a step has waited for the disk */
    struct row *rows;
    size_t row_count, row_capacity;
};

static void open_store(struct world *world)
{
    const struct backend_options options = {.initial_map_size = 1 << 28, .no_sync = true};
    must(backend_open(fs_sim_fs(world->sim), "/db", &options, &world->backend));
    must(mvcc_open(world->backend, &(struct mvcc_options){0}, &world->store));
}

static void close_store(struct world *world)
{
    commit(world->backend);
    mvcc_close(world->store);
    must(backend_close(world->backend));
}

static void world_init(struct world *world, uint64_t seed)
{
    *world = (struct world){.sim = fs_sim_new(&(struct fs_sim_options){.seed = seed})};
    rng_init(&world->rng, seed);
    open_store(world);
}

static void world_deinit(struct world *world)
{
    close_store(world);
    fs_sim_free(world->sim);
    bolt_residency_clear(&world->residency);
    for (size_t i = 0; i < world->row_count; i++) blob_unref(world->rows[i].key_value);
    free(world->rows);
}

/* ---- writing ---- */

static void put(struct world *world, unsigned key, size_t size)
{
    static uint8_t value[VALUE_MOST];
    value[rng_below(&world->rng, size + 1) % VALUE_MOST]++;
    mvcc_txn_put(world->store, bytes_of(&key, sizeof(key)), bytes_of(value, size), 0);
}

static void delete_key(struct world *world, unsigned key)
{
    struct buf end = {0};
    struct mvcc_span span = mvcc_span_of(bytes_of(&key, sizeof(key)), BYTES_EMPTY, &end);
    mvcc_txn_delete(world->store, &span);
    buf_deinit(&end);
}

static void end_txn(struct world *world)
{
    size_t count;
    const struct mvcc_change *changes = mvcc_txn_end(world->store, &count);
    ARRAY_RESERVE(world->rows, world->row_capacity, world->row_count + count);
    for (size_t i = 0; i < count; i++) {
        struct row *row = &world->rows[world->row_count++];
        *row = (struct row){.revision = changes[i].revision,
                            .deleted = changes[i].deleted,
                            .key_value = blob_ref(changes[i].key_value),
                            .size = changes[i].deleted ? 2 + sizeof(row->key) : changes[i].key_value->size};
        memcpy(&row->key, changes[i].key.data, sizeof(row->key));
    }
}

/* How the transactions of one phase of a history look. */
struct habits {
    unsigned first_key, keys;
    uint64_t largest_value, most_changes, deletes_in_ten;
};

static struct habits random_habits(struct rng *rng)
{
    static const unsigned keys[] = {3, 50, 2000};
    static const uint64_t values[] = {20, 3000, 3000, VALUE_MOST}, deletes[] = {0, 0, 1, 10};
    return (struct habits){.first_key = (unsigned)rng_below(rng, 3) * 1000,
                           .keys = keys[rng_below(rng, ARRAY_COUNT(keys))],
                           .largest_value = values[rng_below(rng, ARRAY_COUNT(values))],
                           .most_changes = rng_chance(rng, 1, 2) ? 1 : 40,
                           .deletes_in_ten = deletes[rng_below(rng, ARRAY_COUNT(deletes))]};
}

/* Changes neighbouring keys, each of them once. */
static void random_txn(struct world *world, const struct habits *habits)
{
    unsigned key = habits->first_key + (unsigned)rng_below(&world->rng, habits->keys);
    mvcc_txn_begin(world->store);
    for (uint64_t left = 1 + rng_below(&world->rng, habits->most_changes); left > 0; left--, key++)
        if (rng_chance(&world->rng, habits->deletes_in_ten, 10))
            delete_key(world, key);
        else
            put(world, key, rng_below(&world->rng, habits->largest_value));
    end_txn(world);
}

/* ---- the reference: etcd's compaction, which reads every row ---- */

static uint32_t add_to_hash(uint32_t hash, const struct row *row)
{
    struct mvcc_row_key key = mvcc_row_key_of(row->revision, row->deleted);
    return crc32c(crc32c(hash, key.data, key.size), row->key_value->data, row->size);
}

/* Removes the rows that a compaction at `at` removes after one at `before`, and returns its hash. */
static uint32_t compact_reference(struct world *world, int64_t before, int64_t at)
{
    int64_t *kept = mem_zalloc(KEYS_MOST, sizeof(*kept)); /* for each key, the revision that stays */
    for (const struct row *row = world->rows; row < world->rows + world->row_count; row++)
        if (row->revision.main <= at)
            kept[row->key] = row->deleted && row->revision.main < at ? 0 : row->revision.main;
    bool keeps_any = false;
    for (size_t key = 0; key < KEYS_MOST; key++) keeps_any |= kept[key] != 0;

    uint32_t hash = crc32c(0, "key", 3);
    size_t left = 0;
    for (size_t i = 0; i < world->row_count; i++) {
        struct row row = world->rows[i];
        int64_t main = row.revision.main;
        bool stays = main > at || kept[row.key] == main;
        if (main <= at && (main > before || stays || !keeps_any) && !(main == before && row.deleted))
            hash = add_to_hash(hash, &row);
        if (stays)
            world->rows[left++] = row;
        else
            blob_unref(row.key_value);
    }
    world->row_count = left;
    free(kept);
    return hash;
}

static bool hash_stored_row(void *context, struct bytes key, struct bytes value)
{
    uint32_t *hash = context;
    *hash = crc32c(crc32c(*hash, key.data, key.size), value.data, value.size);
    return true;
}

static void assert_rows(struct world *world)
{
    uint32_t stored = 0, expected = 0;
    must(backend_scan(world->backend, BUCKET_KEY, BYTES_EMPTY, BYTES_EMPTY, hash_stored_row, &stored));
    for (size_t i = 0; i < world->row_count; i++) expected = add_to_hash(expected, &world->rows[i]);
    assert_int_equal(stored, expected);
    assert_int_equal(mvcc_index_revisions(mvcc_index(world->store)), world->row_count);
}

/* ---- a cold page cache ---- */

static void evict(struct world *world)
{
    commit(world->backend);
    fs_sim_evict(world->sim, 1);
    bolt_residency_expire(&world->residency);
}

/* Makes a step as the node does: pages that are not cached end it, and are fetched. */
static int64_t step(struct world *world, size_t max_rows)
{
    int64_t finished;
    backend_set_residency(world->backend, &world->residency);
    struct error *error = mvcc_compact_step(world->store, max_rows, &finished);
    backend_set_residency(world->backend, NULL);
    if (!error_is(error, ERROR_WOULD_BLOCK)) {
        must(error);
        return finished;
    }

    error_free(error);
    struct backend_fetch fetch = {.extents = world->residency.missed};
    must(backend_fetch(world->backend, &fetch));
    for (size_t i = 0; i < fetch.extents.count; i++)
        bolt_residency_add(&world->residency, fetch.extents.items[i]);
    world->residency.missed.count = 0;
    world->fetches++;
    return 0;
}

/* ---- tests ---- */

/* Starts a compaction, and returns the hash that it must have. */
static uint32_t start(struct world *world, int64_t at)
{
    int64_t before = mvcc_compact_revision(world->store);
    assert_int_equal(mvcc_compact_start(world->store, at), MVCC_OK);
    return compact_reference(world, before, at);
}

static void assert_last_hash(struct world *world, uint32_t expected)
{
    struct mvcc_hash hashes[MVCC_STORED_HASHES_MAX];
    size_t count = mvcc_stored_hashes(world->store, hashes);
    assert_true(count > 0);
    assert_int_equal(hashes[count - 1].hash, expected);
}

/* Compacts while writes, commits, evictions, restarts and further compactions come between the steps. */
static void random_compaction(struct world *world, const struct habits *habits)
{
    struct rng *rng = &world->rng;
    int64_t at = mvcc_revision(world->store), range = at - mvcc_compact_revision(world->store) - 1;
    if (range <= 0) return;
    if (rng_chance(rng, 2, 3)) at -= (int64_t)rng_below(rng, (uint64_t)range);
    uint32_t expected = start(world, at);

    bool has_hash = true;
    for (int events = 20; mvcc_compact_pending(world->store); events--) {
        int64_t finished = step(world, 1 + rng_below(rng, events > 0 ? 40 : 1000));
        if (finished == at && has_hash) assert_last_hash(world, expected);

        uint64_t event = events > 0 ? rng_below(rng, 60) : UINT64_MAX;
        if (event == 0) {
            close_store(world);
            open_store(world);
            has_hash = false;
        } else if (event == 1 && mvcc_compact_revision(world->store) < mvcc_revision(world->store)) {
            start(world, mvcc_revision(world->store));
        } else if (event < 4) {
            evict(world);
        } else if (event < 8) {
            commit(world->backend);
        } else if (event < 30) {
            random_txn(world, habits);
        }
    }
    assert_rows(world);
}

static void hashes_and_rows_are_those_of_a_compaction_that_reads_everything(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct world world;
        world_init(&world, seed);
        for (int phase = 0; phase < 14; phase++) {
            struct habits habits = random_habits(&world.rng);
            uint64_t txns = (habits.largest_value == VALUE_MOST ? 300 : 3000) / habits.most_changes;
            for (txns = rng_below(&world.rng, txns); txns > 0; txns--) random_txn(&world, &habits);
            if (rng_chance(&world.rng, 1, 5)) {
                close_store(&world);
                open_store(&world);
            }
            if (rng_chance(&world.rng, 3, 4)) random_compaction(&world, &habits);
        }
        world_deinit(&world);
    }
}

/* Returns about how many rows the first compaction reads if 20 of `keys` values have changed. */
static size_t rows_read(unsigned keys, bool restarts)
{
    struct world world;
    world_init(&world, 1);
    for (unsigned i = 0; i < keys + 20; i++) {
        mvcc_txn_begin(world.store);
        put(&world, i < keys ? i : (i - keys) * (keys / 20), 2000);
        end_txn(&world);
    }
    if (restarts) {
        close_store(&world);
        open_store(&world);
    }

    uint32_t expected = start(&world, mvcc_revision(world.store));
    size_t steps = 0;
    for (int64_t finished = 0; finished == 0; steps++) must(mvcc_compact_step(world.store, 1, &finished));
    assert_last_hash(&world, expected);
    assert_rows(&world);
    world_deinit(&world);
    return steps;
}

static void a_compaction_reads_only_rows_near_the_garbage(void **state)
{
    (void)state;
    enum { ROWS_IN_A_CHUNK = 9, READ_MOST = 22 * ROWS_IN_A_CHUNK };
    assert_in_range(rows_read(1000, false), 20, READ_MOST);
    assert_in_range(rows_read(10000, false), 20, READ_MOST);
    assert_in_range(rows_read(10000, true), 20, READ_MOST);
}

static void scattered_garbage_is_fetched_together(void **state)
{
    enum { KEYS = 20000, CHANGES = 400 };
    struct world world;
    (void)state;
    world_init(&world, 1);
    for (unsigned i = 0; i < KEYS + CHANGES; i++) {
        mvcc_txn_begin(world.store);
        put(&world, i < KEYS ? i : (i - KEYS) * (KEYS / CHANGES), 2000);
        end_txn(&world);
    }

    uint32_t expected = start(&world, mvcc_revision(world.store));
    evict(&world);
    while (step(&world, 1000) == 0) continue;
    assert_last_hash(&world, expected);
    assert_in_range(world.fetches, 1, CHANGES / 2);
    world_deinit(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hashes_and_rows_are_those_of_a_compaction_that_reads_everything),
        cmocka_unit_test(a_compaction_reads_only_rows_near_the_garbage),
        cmocka_unit_test(scattered_garbage_is_fetched_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
