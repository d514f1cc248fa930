/* The sums of usage_job match a list of all writes, whatever happens between its steps. */
#include "api/message.h"
#include "api/usage.h"
#include "base/rng.h"
#include "fs/fs_sim.h"
#include "mvcc/usage_job.h"
#include "tests/unit/backend_fixture.h"

#include <stdio.h>

enum { KEYS = 27, WRITES_MAX = 20000, SEEDS = 12, DELETED = -1 };

struct world {
    struct rng rng;
    struct backend *backend;
    struct mvcc_store *store;
    struct {
        size_t key;
        int size;
    } writes[WRITES_MAX]; /* by revision */
};

/* "/a/a/a" to "/c/c/c". */
static struct bytes key_of(size_t key, char text[8])
{
    snprintf(text, 8, "/%c/%c/%c", (char)('a' + key / 9), (char)('a' + key / 3 % 3), (char)('a' + key % 3));
    return bytes_from_string(text);
}

static void act(struct world *world)
{
    static const uint8_t zeros[100];
    char text[8];
    struct buf scratch = {0};
    size_t key = rng_below(&world->rng, KEYS), count;
    int size = rng_chance(&world->rng, 1, 4) ? DELETED : (int)rng_below(&world->rng, sizeof(zeros));
    const struct mvcc_span span = mvcc_span_of(key_of(key, text), BYTES_EMPTY, &scratch);
    mvcc_txn_begin(world->store);
    if (size == DELETED)
        mvcc_txn_delete(world->store, &span);
    else
        mvcc_txn_put(world->store, key_of(key, text), bytes_of(zeros, (size_t)size), 0);
    mvcc_txn_end(world->store, &count);
    buf_deinit(&scratch);
    int64_t revision = mvcc_revision(world->store), finished;
    assert_true(revision < WRITES_MAX);
    if (count > 0) world->writes[revision].key = key;
    if (count > 0) world->writes[revision].size = size;
    if (rng_chance(&world->rng, 1, 60))
        mvcc_compact_start(world->store, revision - (int64_t)rng_below(&world->rng, (uint64_t)revision));
    if (rng_chance(&world->rng, 1, 3) && mvcc_compact_pending(world->store))
        must(mvcc_compact_step(world->store, 2, &finished));
    if (rng_chance(&world->rng, 1, 50)) commit(world->backend);
}

static struct usage expected_of(const struct world *world, struct bytes prefix, int64_t revision,
                                int64_t compacted)
{
    struct usage sum = {0};
    bool has_newer[KEYS] = {false}, has_oldest[KEYS] = {false};
    char text[8];
    for (int64_t at = revision; at > 1; at--) {
        size_t key = world->writes[at].key;
        bool is_put = world->writes[at].size != DELETED;
        uint64_t value = is_put ? (uint64_t)world->writes[at].size : 0, size = key_of(key, text).size + value;
        if (!bytes_starts_with(key_of(key, text), prefix) || has_oldest[key]) continue;
        if (is_put && !has_newer[key])
            usage_add(&sum, &(struct usage){.keys = 1, .bytes = size, .value_bytes = value});
        else if (is_put || at >= compacted)
            usage_add(&sum, &(struct usage){.history = 1, .history_bytes = size});
        has_newer[key] = true;
        has_oldest[key] = at <= compacted;
        if (is_put && has_oldest[key]) sum.bytes_before += size;
    }
    return sum;
}

static void check_job(struct world *world)
{
    Cetcdpb__UsageRequest request = CETCDPB__USAGE_REQUEST__INIT;
    request.directories = (uint32_t)rng_below(&world->rng, 14);
    int64_t revision = mvcc_revision(world->store), compacted = mvcc_compact_revision(world->store);
    enum api_error status;
    /* While another job has the table of sizes, each row is looked up. */
    struct usage_job *other =
        rng_chance(&world->rng, 1, 2) ? usage_job_begin(world->store, &request, &status) : NULL;
    struct usage_job *job = usage_job_begin(world->store, &request, &status);
    if (other != NULL) usage_job_finish(other, NULL, NULL);
    for (bool done = false; !done; act(world)) {
        uint64_t work = usage_job_work(job), rows = 1 + rng_below(&world->rng, 5);
        must(usage_job_step(job, rows, &done));
        assert_true(usage_job_work(job) <= work + rows + 1);
    }
    struct buf packed = {0};
    struct arena *arena = arena_new();
    usage_job_finish(job, &(struct kv_header){0}, &packed);
    const Cetcdpb__UsageResponse *response =
        (const void *)message_unpack(&cetcdpb__usage_response__descriptor, buf_bytes(&packed), arena, NULL);
    struct usage expected = expected_of(world, BYTES_EMPTY, revision, compacted), found = {0};
    size_t count;
    const struct usage_share *shares = usage_shares(response, 0, arena, &count);
    for (size_t i = 0; i < count; i++) usage_add(&found, &shares[i].usage);
    assert_memory_equal(&found, &expected, sizeof(found));
    assert_true(response->n_directories <= request.directories);
    for (size_t i = 0; i < response->n_directories; i++) {
        struct bytes path = message_bytes(response->directories[i]->path);
        expected = expected_of(world, path, revision, compacted);
        found = usage_of(response->directories[i]);
        assert_memory_equal(&found, &expected, sizeof(found));
        /* The directory around it comes before it. */
        assert_true(path.size == 3 || (i > 0 && response->directories[i - 1]->path.data[1] == path.data[1]));
    }
    arena_free(arena);
    buf_deinit(&packed);
}

static void sums_are_of_one_revision_despite_writes_and_compactions(void **state)
{
    static struct world world;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = seed});
        rng_init(&world.rng, seed);
        must(backend_open(fs_sim_fs(sim), "/db", &small_map, &world.backend));
        must(mvcc_open(world.backend, &(struct mvcc_options){0}, &world.store));
        for (int round = 0; round < 6; round++) {
            for (int i = 0; i < 30; i++) act(&world);
            check_job(&world);
        }
        mvcc_close(world.store);
        must(backend_close(world.backend));
        fs_sim_free(sim);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sums_are_of_one_revision_despite_writes_and_compactions)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
