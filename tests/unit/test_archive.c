/* Members write an archive on a simulated disk while they crash, lag and compact, and while that disk loses power.
 * Whatever is restored from it must be what the cluster had. */
#include "archive/duty.h"
#include "archive/rows.h"
#include "archive/verify.h"
#include "backend/observer.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/rng.h"
#include "fs/fs_sim.h"
#include "member/datadir.h"
#include "mvcc/store.h"
#include "tests/unit/expect.h"

#include <stdio.h>
#include <stdlib.h>

#define START (INT64_C(1800000000) * SECOND)

enum { MEMBERS = 3, ENTRIES_MAX = 2000 };

/* What must be the same in a restored database. */
struct state {
    int64_t revision;
    uint32_t keys, hash, roles;
};

struct member {
    struct world *world;
    uint64_t id, series;
    char directory[8], path[8];
    struct backend *backend; /* NULL: it is down */
    struct mvcc_store *store;
    struct backend_reader reader;
    struct backlog fresh;
    struct duty *duty;
    unsigned begun, gaps;
};

struct world {
    struct rng rng;
    uint64_t history; /* determines the entries */
    struct fs_sim *disks, *archive;
    struct retention_policy retention;
    int64_t now;
    uint64_t committed;
    int64_t times[ENTRIES_MAX]; /* by index */
    struct state states[ENTRIES_MAX];
    bool compacts;
    struct member members[MEMBERS + 1]; /* the last is the model, which never fails */
    size_t leader;
};

/* ---- members ---- */

static void row_changed(void *context, enum backend_bucket bucket, struct bytes key,
                        const struct bytes *value)
{
    if (!changes_records(bucket, key, value == NULL)) return;
    backlog_add_operation(&((struct member *)context)->fresh,
                          &(const struct changes_operation){value == NULL ? CHANGES_DELETE : CHANGES_PUT,
                                                            bucket, key,
                                                            value == NULL ? BYTES_EMPTY : *value});
}

static void entry_applied(void *context, uint64_t index)
{
    struct member *member = context;
    int64_t time = member->world->times[index];
    backlog_end_entry(&member->fresh, &(const struct changes_entry){{mvcc_revision(member->store), index},
                                                                    time,
                                                                    .time = time});
}

static bool look(void *context, struct backlog *backlog, struct duty_view *view)
{
    struct member *member = context;
    const struct world *world = member->world;
    backlog_take(backlog, &member->fresh);
    *view = (struct duty_view){
        .clock = world->now,
        .time = world->now,
        .is_leader = member == &world->members[world->leader],
        .is_current = backend_consistent_index(member->backend) == world->committed,
    };
    return true;
}

static struct error *read_database(void *context,
                                   struct error *(*read)(const struct backend_reader *, void *), void *job)
{
    struct member *member = context;
    if (member->reader.tx == NULL) must(backend_read_begin(member->backend, &member->reader));
    return read(&member->reader, job);
}

static void end_reading(void *context)
{
    backend_read_end(&((struct member *)context)->reader);
}

static struct revision_period period_of(void *context, int64_t revision)
{
    const struct world *world = ((struct member *)context)->world;
    uint64_t index = 1;
    while (world->states[index].revision < revision) index++;
    return (struct revision_period){revision, world->times[index], world->times[index]};
}

static void has_series(void *context, const struct archive_series *series, const char *why,
                       int64_t lost_after)
{
    struct member *member = context;
    member->series = series->id;
    member->begun += why != NULL;
    member->gaps += lost_after != 0;
}

static void start(struct member *member)
{
    struct world *world = member->world;
    struct changes_mark mark;
    int64_t compacted;
    must(backend_open(fs_sim_fs(world->disks), member->path,
                      &(const struct backend_options){.initial_map_size = 1 << 24}, &member->backend));
    must(mvcc_open(member->backend, &(const struct mvcc_options){.logger = NULL}, &member->store));
    must(backend_read_begin(member->backend, &member->reader));
    must(rows_read_mark(&member->reader, &mark, &compacted));
    end_reading(member);
    backlog_begin_at(&member->fresh, &mark);
    backend_observe(member->backend,
                    &(const struct backend_observer){row_changed, entry_applied, NULL, member});
    member->duty = duty_new(&(const struct duty_config){
        .writer = {fs_sim_fs(world->archive), member->directory, 7, member->id,
                   .bytes_max = world->retention.bytes_max},
        .retention = world->retention,
        .series = member->series,
        .seed = rng_next(&world->rng),
        .member = {look, read_database, end_reading, period_of, has_series, member},
    });
}

static void crash(struct member *member)
{
    if (member->backend == NULL) return;
    duty_free(member->duty);
    backlog_deinit(&member->fresh);
    mvcc_close(member->store);
    must(backend_close(member->backend));
    member->backend = NULL;
}

static void apply_next(struct member *member)
{
    uint64_t index = backend_consistent_index(member->backend) + 1;
    struct rng rng;
    struct buf scratch = {0};
    size_t count;
    int64_t finished;
    rng_init(&rng, member->world->history * ENTRIES_MAX + index);
    uint64_t kind = rng_below(&rng, 40), value[8] = {rng_next(&rng)};
    char name[2] = {'k', (char)('a' + rng_below(&rng, 12))};
    struct bytes key = bytes_of(name, sizeof(name));
    if (kind == 0 && member->world->compacts) {
        mvcc_compact_start(member->store, mvcc_revision(member->store) - (int64_t)rng_below(&rng, 3));
        while (mvcc_compact_pending(member->store)) must(mvcc_compact_step(member->store, 100, &finished));
    } else if (kind < 4) {
        backend_put(member->backend, BUCKET_AUTH_ROLES, key,
                    bytes_of((uint8_t[]){10, 2, 'k', (uint8_t)name[1]}, 4));
    } else if (kind < 6) {
        backend_delete(member->backend, BUCKET_AUTH_ROLES, key);
    } else if (kind >= 8) {
        struct mvcc_span span = mvcc_span_of(key, kind == 8 ? BYTES_LITERAL("l") : BYTES_EMPTY, &scratch);
        mvcc_txn_begin(member->store);
        if (kind < 14) mvcc_txn_delete(member->store, &span);
        if (kind >= 12)
            mvcc_txn_put(member->store, kind < 14 ? BYTES_LITERAL("other") : key, bytes_of(value, 64), 0);
        mvcc_txn_end(member->store, &count);
    }
    buf_deinit(&scratch);
    backend_set_consistent(member->backend, index, 1);
}

/* ---- states ---- */

static bool hash_row(void *context, struct bytes key, struct bytes value)
{
    *(uint32_t *)context =
        crc32c(*(uint32_t *)context, key.data, key.size) ^ crc32c(0, value.data, value.size);
    return true;
}

static struct state state_of(struct backend *backend, struct mvcc_store *store)
{
    struct state state = {.revision = mvcc_revision(store)};
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(store), BYTES_EMPTY, false);
    struct mvcc_entry entry;
    struct mvcc_hash_job *job;
    struct mvcc_hash hash;
    struct bytes row;
    for (int alive; (alive = mvcc_index_next(&cursor, INT64_MAX, &entry)) >= 0;) {
        if (alive == 0) continue;
        must(mvcc_read(store, entry.modified, &row));
        hash_row(&state.keys, entry.key, row);
    }
    assert_int_equal(mvcc_hash_begin(store, 0, &job), MVCC_OK);
    for (bool done = false; !done;) must(mvcc_hash_step(job, 1000, &done));
    mvcc_hash_finish(job, &hash);
    state.hash = hash.hash;
    must(backend_scan(backend, BUCKET_AUTH_ROLES, BYTES_EMPTY, BYTES_EMPTY, hash_row, &state.roles));
    return state;
}

/* ---- the world ---- */

static void found_cluster(struct world *world, uint64_t history, bool shares_directory)
{
    fs_sim_free(world->disks);
    world->disks = fs_sim_new(&(const struct fs_sim_options){.file_size = 1 << 24});
    world->history = history;
    world->committed = 0;
    for (size_t i = 0; i <= MEMBERS; i++) {
        struct member *member = &world->members[i];
        *member = (struct member){.world = world, .id = i + 1};
        snprintf(member->directory, sizeof(member->directory), "/dir%zu", shares_directory ? 0 : i);
        snprintf(member->path, sizeof(member->path), "/db%zu", i);
        must(datadir_make_folder(fs_sim_fs(world->archive), member->directory));
        start(member);
    }
    world->states[0] = state_of(world->members[MEMBERS].backend, world->members[MEMBERS].store);
    world->times[0] = world->now;
}

static struct world *world_new(uint64_t seed, bool shares_directory, struct retention_policy retention)
{
    struct world *world = calloc(1, sizeof(*world));
    rng_init(&world->rng, seed);
    world->archive = fs_sim_new(&(const struct fs_sim_options){.seed = seed});
    world->retention = retention;
    world->now = START;
    world->compacts = true;
    found_cluster(world, seed, shares_directory);
    return world;
}

static void crash_all(struct world *world)
{
    for (size_t i = 0; i <= MEMBERS; i++) crash(&world->members[i]);
}

static void world_free(struct world *world)
{
    crash_all(world);
    fs_sim_free(world->disks);
    fs_sim_free(world->archive);
    free(world);
}

static void commit(struct world *world, uint64_t entries)
{
    struct member *model = &world->members[MEMBERS];
    for (; entries > 0; entries--) {
        assert_true(++world->committed < ENTRIES_MAX);
        world->times[world->committed] = world->now += MILLISECOND;
        apply_next(model);
        world->states[world->committed] = state_of(model->backend, model->store);
    }
}

static void catch_up(struct member *member)
{
    while (backend_consistent_index(member->backend) < member->world->committed) apply_next(member);
    must(backend_commit_active(member->backend));
}

static void pass_calmly(struct world *world, int steps, uint64_t entries)
{
    for (; steps > 0; steps--) {
        commit(world, entries);
        world->now += DUTY_INTERVAL;
        for (struct member *member = world->members; member < world->members + MEMBERS; member++) {
            if (member->backend == NULL) continue;
            catch_up(member);
            must(duty_step(member->duty));
        }
    }
}

static void pass_wildly(struct world *world, int steps)
{
    struct rng *rng = &world->rng;
    for (; steps > 0; steps--) {
        commit(world, rng_below(rng, 5));
        world->now += DUTY_INTERVAL;
        if (rng_chance(rng, 1, 15)) world->leader = rng_below(rng, MEMBERS);
        bool loses_power = rng_chance(rng, 1, 25);
        if (loses_power) fs_sim_cut_power_after(world->archive, rng_below(rng, 8));
        for (struct member *member = world->members; member < world->members + MEMBERS; member++) {
            if (member->backend == NULL && rng_chance(rng, 1, 6)) start(member);
            if (member->backend == NULL || rng_chance(rng, 1, 5)) continue;
            catch_up(member);
            if (rng_chance(rng, 1, 20))
                crash(member);
            else
                error_free(duty_step(member->duty));
        }
        if (loses_power) fs_sim_crash(world->archive, FS_SIM_RANDOM);
    }
    for (struct member *member = world->members; member < world->members + MEMBERS; member++)
        if (member->backend == NULL) start(member);
    for (int i = 0; i < 60; i++) {
        world->now += DUTY_INTERVAL;
        for (struct member *member = world->members; member < world->members + MEMBERS; member++) {
            catch_up(member);
            error_free(duty_step(member->duty));
        }
    }
    pass_calmly(world, 5, 1);
}

static const char *const first_directory[] = {"/dir0"};

static struct error *restore(struct world *world, const char *const *directory, struct archive_target target,
                             struct state *state, bool *has_notes)
{
    struct fs *fs = fs_sim_fs(world->archive);
    struct arena *arena = arena_new();
    struct archive_restored restored;
    struct backend *backend;
    struct mvcc_store *store;
    struct error *error =
        archive_restore(&(const struct archive_restore){{fs, directory, 1}, target, .output = "/out"}, arena,
                        &restored);
    arena_free(arena);
    if (error != NULL) return error;
    must(backend_open(fs, "/out", &(const struct backend_options){.initial_map_size = 1 << 24}, &backend));
    must(mvcc_open(backend, &(const struct mvcc_options){.logger = NULL}, &store));
    *state = state_of(backend, store);
    *has_notes = restored.note_count > 0;
    assert_int_equal(restored.revision, state->revision);
    mvcc_close(store);
    return backend_close(backend);
}

/* Returns the error of the restore. What was restored must be right. */
static struct error *restore_index(struct world *world, uint64_t index)
{
    const struct state *expected = &world->states[index];
    struct state state;
    bool has_notes;
    TRY(restore(world, first_directory, (struct archive_target){.time = world->times[index]}, &state,
                &has_notes));
    assert_int_equal(state.revision, expected->revision);
    assert_int_equal(state.keys, expected->keys);
    if (!has_notes) assert_int_equal(state.hash, expected->hash);
    if (!has_notes) assert_int_equal(state.roles, expected->roles);
    return NULL;
}

static struct archive_report verify(struct world *world, struct arena *arena)
{
    struct archive_report report;
    must(archive_verify(&(const struct archive_place){fs_sim_fs(world->archive), first_directory, 1},
                        &(const struct archive_progress){NULL, NULL}, arena, &report));
    return report;
}

static struct archive_series only_series(struct world *world, struct arena *arena)
{
    struct archive_series *all;
    size_t count;
    must(series_list(fs_sim_fs(world->archive), "/dir0", arena, &all, &count));
    assert_int_equal(count, 1);
    must(series_list_files(fs_sim_fs(world->archive), arena, all));
    return *all;
}

/* ---- tests ---- */

static const struct retention_policy keep_all = {DAY, UINT64_MAX};

static void every_moment_is_restored_rightly_or_lies_in_a_named_gap(void **unused)
{
    const char *soak = getenv("ARCHIVE_SEEDS");
    unsigned restored = 0, refused = 0;
    (void)unused;
    for (uint64_t seed = 1; seed <= (soak != NULL ? strtoull(soak, NULL, 10) : 8); seed++) {
        struct world *world = world_new(seed, seed % 2 == 0, keep_all);
        struct arena *arena = arena_new();
        pass_calmly(world, 1, 0);
        pass_wildly(world, 120);
        struct archive_report report = verify(world, arena);
        for (int i = 0; i < 20; i++) {
            uint64_t index = i == 0 ? world->committed - 2 : 1 + rng_below(&world->rng, world->committed);
            bool is_in_span = false;
            for (const struct archive_span *span = report.spans; span < report.spans + report.span_count;
                 span++)
                is_in_span |=
                    span->first_time <= world->times[index] && world->times[index] <= span->last_time;
            struct error *error = restore_index(world, index);
            if (is_in_span || i == 0) must(error);
            *(error == NULL ? &restored : &refused) += 1;
            error_free(error);
        }
        arena_free(arena);
        world_free(world);
    }
    print_message("%u restored, %u in gaps\n", restored, refused);
    assert_true(refused < restored / 8);
}

static void a_shared_directory_gets_each_change_once_and_no_gap_when_its_writer_dies(void **unused)
{
    struct world *world = world_new(1, true, keep_all);
    struct arena *arena = arena_new();
    (void)unused;
    pass_calmly(world, 20, 3);
    assert_int_equal(only_series(world, arena).change_count, 1);
    crash(&world->members[0]);
    pass_calmly(world, 6, 20);
    assert_int_equal(only_series(world, arena).change_count, 2);
    for (uint64_t index = 55; index <= world->committed; index += 9) must(restore_index(world, index));
    assert_int_equal(world->members[1].begun + world->members[2].begun, 0);
    arena_free(arena);
    world_free(world);
}

static void changes_that_were_compacted_unseen_leave_a_gap(void **unused)
{
    struct world *world = world_new(2, false, keep_all);
    struct arena *arena = arena_new();
    struct member *member = &world->members[0];
    (void)unused;
    pass_calmly(world, 4, 5);
    commit(world, 200);
    world->now += MINUTE;
    commit(world, 20);
    catch_up(member);
    crash(member);
    start(member);
    pass_calmly(world, 4, 5);
    struct archive_report report = verify(world, arena);
    assert_int_equal(member->gaps, 1);
    assert_int_equal(report.span_count, 2);
    assert_int_equal(report.spans[1].gap_after_revision, world->states[20].revision);
    assert_int_equal(report.problem_count, 0);
    must_fail(restore_index(world, 230), ERROR_NOT_FOUND, "does not have the moment");
    arena_free(arena);
    world_free(world);
}

static void a_cluster_with_the_same_ids_and_another_history_is_kept_apart(void **unused)
{
    struct world *world = world_new(3, true, keep_all);
    struct state first, state;
    bool has_notes;
    (void)unused;
    pass_calmly(world, 10, 10);
    first = world->states[100];
    int64_t then = world->times[100];
    uint64_t series = world->members[0].series;
    crash_all(world);
    world->now += 2 * DAY;
    found_cluster(world, 4, true);
    crash(&world->members[0]);
    world->members[0].series = series; /* as in a directory that was rolled back */
    start(&world->members[0]);
    pass_calmly(world, 30, 2);
    must(restore_index(world, world->committed));
    must(restore(world, first_directory, (struct archive_target){.time = then}, &state, &has_notes));
    assert_int_equal(state.hash, first.hash);
    must(restore(world, first_directory, (struct archive_target){0}, &state, &has_notes));
    assert_true(has_notes); /* the older series reaches further */
    must_fail(restore(world, first_directory, (struct archive_target){.revision = 40}, &state, &has_notes),
              ERROR_INVALID, "two histories");
    world_free(world);
}

static void retention_keeps_its_promise_and_a_base_for_every_change(void **unused)
{
    const struct retention_policy policies[] = {{10 * SECOND, UINT64_MAX}, {DAY, 150000}};
    (void)unused;
    for (size_t i = 0; i < 2; i++) {
        struct world *world = world_new(5, true, policies[i]);
        struct arena *arena = arena_new();
        pass_calmly(world, 190, 10);
        struct archive_series series = only_series(world, arena);
        struct archive_report report = verify(world, arena);
        struct fs *fs = fs_sim_fs(world->archive);
        assert_int_equal(report.problem_count, 0);
        assert_int_equal(report.span_count, 1);
        assert_true(series.base_count <= 4);
        if (i == 0) must(restore_index(world, world->committed - 390));
        if (i == 1)
            assert_true(series_size_of(fs, series.bases, series.base_count) +
                            series_size_of(fs, series.changes, series.change_count) <=
                        policies[i].bytes_max + policies[i].bytes_max / 8);
        if (i == 1) must_fail(restore_index(world, 10), ERROR_NOT_FOUND, "it has");
        must(restore_index(world, world->committed));
        arena_free(arena);
        world_free(world);
    }
}

static void flip(struct fs *fs, const char *path, uint64_t offset)
{
    struct fs_file *file;
    uint8_t byte;
    size_t read;
    must(fs_open(fs, path, FS_WRITE, &file));
    must(fs_file_pread(file, &byte, 1, offset, &read));
    byte ^= 0x40;
    must(fs_file_pwrite(file, &byte, 1, offset));
    must(fs_file_close(file));
}

static void damage_is_named_and_never_restored(void **unused)
{
    struct world *world = world_new(6, true, (struct retention_policy){DAY, 400000});
    struct fs *fs = fs_sim_fs(world->archive);
    struct arena *arena = arena_new();
    struct state state;
    bool has_notes;
    (void)unused;
    pass_calmly(world, 60, 10);
    struct archive_series series = only_series(world, arena);
    assert_true(series.change_count >= 2 && series.base_count == 1);
    for (int i = 0; i < 40; i++) {
        const struct series_file *file = &series.changes[rng_below(&world->rng, series.change_count)];
        uint64_t offset = rng_below(&world->rng, series_size_of(fs, file, 1));
        flip(fs, file->path, offset);
        assert_non_null(strstr(verify(world, arena).problems[0], file->path));
        must_fail(restore(world, first_directory, (struct archive_target){0}, &state, &has_notes),
                  ERROR_CORRUPT, file->path);
        flip(fs, file->path, offset);
    }
    struct fs_file *first;
    must(fs_open(fs, series.changes[0].path, FS_WRITE, &first));
    must(fs_file_truncate(first, 10000));
    must(fs_file_close(first));
    must_fail(restore_index(world, world->committed), ERROR_CORRUPT, "missing or cut short");
    must(restore_index(world, 20));
    arena_free(arena);
    world_free(world);
}

static void an_older_base_stands_in_for_a_damaged_one(void **unused)
{
    struct world *world = world_new(7, true, (struct retention_policy){20 * SECOND, UINT64_MAX});
    struct arena *arena = arena_new();
    (void)unused;
    pass_calmly(world, 60, 2);
    struct archive_series series = only_series(world, arena);
    assert_int_equal(series.base_count, 2);
    flip(fs_sim_fs(world->archive), series.bases[1].path, 9000);
    must(restore_index(world, world->committed));
    assert_int_equal(verify(world, arena).problem_count, 1);
    arena_free(arena);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_moment_is_restored_rightly_or_lies_in_a_named_gap),
        cmocka_unit_test(a_shared_directory_gets_each_change_once_and_no_gap_when_its_writer_dies),
        cmocka_unit_test(changes_that_were_compacted_unseen_leave_a_gap),
        cmocka_unit_test(a_cluster_with_the_same_ids_and_another_history_is_kept_apart),
        cmocka_unit_test(retention_keeps_its_promise_and_a_base_for_every_change),
        cmocka_unit_test(damage_is_named_and_never_restored),
        cmocka_unit_test(an_older_base_stands_in_for_a_damaged_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
