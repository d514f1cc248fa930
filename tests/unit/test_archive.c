/* Single situations of the archive, in the world of its simulation. tests/sim/test_sim_archive.c draws the others. */
#include "archive/restore/verify.h"
#include "archive/retain/full_backup.h"
#include "tests/sim/archive_world.h"
#include "tests/unit/expect.h"

static const char *const directory = "/dir0";

static struct archive_world *world_of(uint64_t seed, size_t members, int64_t age, uint64_t bytes_max)
{
    return archive_world_new(seed, &(const struct archive_setup){members, true,
                                                                 .policy = {age, .bytes_max = bytes_max}});
}

/* What was restored must be right. */
static struct error *restore_state(struct archive_world *world, size_t i)
{
    const struct model_state *state = &world->model.states[i];
    struct archive_result result;
    TRY(archive_world_restore(world, directory, (struct archive_target){.time = state->time}, &result, NULL));
    assert_true(model_is_same(&result.content, &state->content));
    return NULL;
}

static struct error *restore_newest(struct archive_world *world, struct archive_result *result)
{
    return archive_world_restore(world, directory, (struct archive_target){0}, result, NULL);
}

static struct archive_report verify(struct archive_world *world, struct arena *arena)
{
    struct archive_report report;
    must(archive_verify(&(const struct archive_place){world->fs, &directory, .count = 1},
                        &(const struct archive_progress){NULL, NULL}, arena, &report));
    return report;
}

static struct archive_series only_series(struct archive_world *world, struct arena *arena)
{
    struct archive_series *all;
    size_t count;
    must(series_list(world->fs, directory, arena, &all, &count));
    assert_int_equal(count, 1);
    must(series_list_files(world->fs, arena, all));
    return *all;
}

static void a_shared_directory_gets_each_change_once_and_no_gap_when_its_writer_dies(void **unused)
{
    struct archive_world *world = world_of(1, 3, DAY, UINT64_MAX);
    struct arena *arena = arena_new();
    (void)unused;
    archive_world_pass(world, 20, 3);
    assert_int_equal(only_series(world, arena).change_count, 1);
    archive_writer_stop(&world->writers[0], false);
    archive_world_pass(world, 24, 5);
    struct archive_series series = only_series(world, arena);
    assert_int_equal(series.change_count, 2);
    assert_int_equal(series.changes[0].kind, SERIES_FINISHED);
    for (size_t i = 55; i < world->model.count; i += 9) must(restore_state(world, i));
    assert_int_equal(world->writers[1].begun + world->writers[2].begun, 0);
    arena_free(arena);
    archive_world_free(world);
}

static void members_begin_one_series_when_their_full_volume_is_enlarged(void **unused)
{
    (void)unused;
    for (size_t leader = 0; leader < 3; leader++) {
        struct archive_world *world = world_of(1, 3, DAY, UINT64_MAX);
        struct arena *arena = arena_new();
        world->leader = leader;
        archive_world_set_capacity(world, 1);
        for (int step = 0; step < 20; step++) {
            archive_world_commit(world, 3);
            world->now += MEMBER_ARCHIVE_INTERVAL;
            for (size_t i = 0; i < 3; i++) error_free(archive_writer_step(&world->writers[i]));
        }
        archive_world_set_capacity(world, 0);
        archive_world_pass(world, 20, 3);
        only_series(world, arena);
        must(restore_state(world, world->model.count - 10));
        arena_free(arena);
        archive_world_free(world);
    }
}

static void a_time_that_the_writer_missed_stays_in_doubt_as_the_archive_ages(void **unused)
{
    struct archive_world *world = world_of(1, 1, 30 * DAY, UINT64_MAX);
    struct archive_result result;
    (void)unused;
    archive_world_pass(world, 4, 3);
    world->writers[0].is_stalled = true;
    archive_world_commit(world, 20);
    const struct archive_target missed = {.time = world->now + 30 * SECOND};
    world->now += MINUTE;
    world->writers[0].is_stalled = false;
    for (int day = 0; day < 3; day++, world->now += DAY) {
        archive_world_pass(world, 4, 3);
        struct error *error = archive_world_restore(world, directory, missed, &result, NULL);
        assert_true(error_is(error, ERROR_NOT_FOUND));
        error_free(error);
    }
    archive_world_free(world);
}

static void changes_that_were_compacted_unseen_leave_a_gap(void **unused)
{
    struct archive_world *world = world_of(2, 1, DAY, UINT64_MAX);
    struct archive_writer *member = &world->writers[0];
    struct arena *arena = arena_new();
    (void)unused;
    archive_world_pass(world, 4, 5);
    archive_world_commit(world, 200);
    world->now += MINUTE;
    archive_world_commit(world, 20);
    archive_writer_stop(member, false);
    archive_writer_start(member);
    archive_world_pass(world, 4, 5);
    struct archive_report report = verify(world, arena);
    assert_int_equal(member->gaps, 1);
    assert_int_equal(report.span_count, 2);
    assert_int_equal(report.spans[1].gap_after_revision, world->model.states[20].content.revision);
    assert_int_equal(report.problem_count, 0);
    must_fail(restore_state(world, 230), ERROR_NOT_FOUND, "does not cover the time");
    arena_free(arena);
    archive_world_free(world);
}

static void a_member_that_remembers_a_series_of_another_history_does_not_continue_it(void **unused)
{
    struct archive_world *world = world_of(3, 1, DAY, UINT64_MAX);
    struct archive_result result;
    struct buf database = {0};
    (void)unused;
    archive_world_pass(world, 10, 10);
    archive_writer_stop(&world->writers[0], false);
    must(archive_world_restore(world, directory, (struct archive_target){.revision = 5}, &result, &database));
    archive_model_restore(&world->model, buf_bytes(&database), false, world->now += 2 * DAY);
    archive_writer_start(&world->writers[0]);
    archive_world_pass(world, 30, 2);
    must(restore_state(world, world->model.count - 1));
    must(restore_state(world, 100));
    must(restore_newest(world, &result));
    assert_int_equal(result.restored.notes.count, 1); /* the older series reaches further */
    must_fail(archive_world_restore(world, directory, (struct archive_target){.revision = 40}, &result, NULL),
              ERROR_INVALID, "two histories");
    buf_deinit(&database);
    archive_world_free(world);
}

static void retention_keeps_its_promise_and_a_base_for_every_change(void **unused)
{
    (void)unused;
    for (int is_by_size = 0; is_by_size < 2; is_by_size++) {
        const uint64_t bytes_max = 100000;
        struct archive_world *world =
            is_by_size ? world_of(5, 1, DAY, bytes_max) : world_of(5, 1, 10 * SECOND, UINT64_MAX);
        struct arena *arena = arena_new();
        archive_world_pass(world, 190, 10);
        struct archive_series series = only_series(world, arena);
        struct archive_report report = verify(world, arena);
        assert_int_equal(report.problem_count, 0);
        assert_int_equal(report.span_count, 1);
        assert_true(series.base_count <= 4);
        if (!is_by_size) must(restore_state(world, world->model.count - 390));
        if (is_by_size)
            assert_true(series_size_of(world->fs, series.bases, series.base_count) +
                            series_size_of(world->fs, series.changes, series.change_count) <=
                        bytes_max + bytes_max / 8);
        must_fail(restore_state(world, 10), ERROR_NOT_FOUND, "it has");
        must(restore_state(world, world->model.count - 1));
        arena_free(arena);
        archive_world_free(world);
    }
}

/* Not every bit of a compressed file matters. */
static void damage_is_named_and_never_restored(void **unused)
{
    struct archive_world *world = world_of(6, 1, DAY, 400000);
    struct arena *arena = arena_new();
    struct archive_result result;
    int named = 0;
    (void)unused;
    archive_world_pass(world, 60, 10);
    struct archive_series series = only_series(world, arena);
    assert_true(series.change_count >= 2 && series.base_count == 1);
    for (int i = 0; i < 60; i++) {
        const struct series_file *file = &series.changes[rng_below(&world->rng, series.change_count)];
        uint64_t offset = rng_below(&world->rng, series_size_of(world->fs, file, 1));
        assert_true(fs_sim_flip_bit(world->volume, file->path, offset, 6));
        struct archive_report report = verify(world, arena);
        named += report.problem_count > 0;
        if (report.problem_count > 0) assert_non_null(strstr(report.problems[0], file->path));
        struct error *error = restore_newest(world, &result);
        if (error == NULL) assert_true(model_is_same(&result.content, &world->model.content));
        if (error != NULL) must_fail(error, ERROR_CORRUPT, file->path);
        fs_sim_flip_bit(world->volume, file->path, offset, 6);
    }
    assert_true(named > 55);
    must(fs_remove(world->fs, series.changes[1].path));
    must_fail(restore_state(world, world->model.count - 1), ERROR_CORRUPT, "missing or truncated");
    must(restore_state(world, 20));
    arena_free(arena);
    archive_world_free(world);
}

static void a_base_that_fails_its_trial_is_replaced_and_the_older_one_stays_meanwhile(void **unused)
{
    struct archive_world *world = world_of(7, 1, 20 * SECOND, UINT64_MAX);
    struct archive_writer *member = &world->writers[0];
    struct arena *arena = arena_new();
    struct archive_result result;
    (void)unused;
    while (archive_world_pass(world, 1, 2), only_series(world, arena).base_count < 2) continue;
    fs_sim_flip_bit(world->volume, only_series(world, arena).bases[1].path, 9000, 6);
    archive_world_pass(world, 2, 2);
    must(restore_newest(world, &result));
    assert_true(model_is_same(&result.content, &world->model.content));
    assert_non_null(archive_find_note(&result.restored.notes, ARCHIVE_DOUBT_DAMAGE));
    archive_world_pass(world, 24, 2);
    assert_int_equal(member->failed_trials, 1);
    assert_int_equal(only_series(world, arena).base_count, 3);
    assert_int_equal(metric_gauge_read(&member->health.has_failed_trial), 0);
    must(restore_newest(world, &result));
    assert_int_equal(result.restored.notes.count, 0);
    assert_true(result.restored.agreed > 0);
    arena_free(arena);
    archive_world_free(world);
}

static void a_change_that_the_archive_never_saw_shows_in_the_hash(void **unused)
{
    struct archive_world *world = world_of(8, 1, DAY, UINT64_MAX);
    struct archive_result result;
    (void)unused;
    archive_world_pass(world, 10, 2);
    backend_put(world->model.backend, BUCKET_AUTH_ROLES, BYTES_LITERAL("a"), BYTES_LITERAL("\n\1a"));
    archive_world_pass(world, 10, 2);
    must(restore_newest(world, &result));
    assert_non_null(archive_find_note(&result.restored.notes, ARCHIVE_DOUBT_DAMAGE));
    archive_world_free(world);
}

static void a_time_that_a_clock_showed_twice_is_refused_with_both_points(void **unused)
{
    struct archive_world *world = world_of(9, 1, DAY, UINT64_MAX);
    (void)unused;
    archive_world_pass(world, 60, 1);
    world->writers[0].skew = -10 * SECOND;
    archive_world_pass(world, 60, 1);

    struct archive_result result;
    const struct archive_target twice = {.time = world->model.states[40].time};
    const struct time_answer *answer = &result.restored.bounds.answer;
    must_fail(archive_world_restore(world, directory, twice, &result, NULL), ERROR_NOT_FOUND, "is not known");
    assert_int_equal(answer->doubt, TIME_WRONG_CLOCK);
    assert_int_equal(answer->lower.revision, world->model.states[40].content.revision);
    assert_int_equal(answer->upper.revision,
                     archive_model_at(&world->model, twice.time + 10 * SECOND)->content.revision);

    /* The step may have corrected a clock that was ahead from the start. */
    const struct archive_target earlier = {.time = world->model.states[10].time};
    must_fail(archive_world_restore(world, directory, earlier, &result, NULL), ERROR_NOT_FOUND,
              "is not known");
    assert_int_equal(answer->lower.revision, world->model.states[10].content.revision);
    assert_true(answer->upper.revision >=
                archive_model_at(&world->model, earlier.time + 10 * SECOND)->content.revision);
    archive_world_free(world);
}

/* Sets the clock by `step` after `steps` steps of the world, and asks for the time `offset` after its last reading. */
static void expect_wrong_clock(bool follows, int steps, uint64_t load, int64_t step, int64_t offset)
{
    const struct archive_setup setup = {1,
                                        true,
                                        follows,
                                        {DAY, .bytes_max = UINT64_MAX, .awaits_shipping = true}};
    struct archive_world *world = archive_world_new((uint64_t)steps, &setup);
    world->model.compacts = false;
    archive_world_pass(world, 40, 1);
    archive_world_pass(world, steps, load);
    const struct archive_target target = {.time = world->now + offset};
    world->writers[0].skew = step;
    archive_world_pass(world, 60, 1);

    struct archive_result result;
    must_fail(archive_world_restore(world, directory, target, &result, NULL), ERROR_NOT_FOUND,
              "is not known");
    assert_int_equal(result.restored.bounds.answer.doubt, TIME_WRONG_CLOCK);
    archive_world_free(world);
}

/* Files for shipping end every second or so, and an idle writer marks its file once a second. */
static void a_step_of_the_clock_is_noticed_wherever_it_falls_among_files_and_marks(void **unused)
{
    (void)unused;
    for (int follows = 0; follows < 2; follows++)
        for (int steps = 1; steps <= 8; steps++)
            for (uint64_t load = 0; load < 2; load++) {
                expect_wrong_clock(follows, steps, load, MINUTE, 55 * SECOND);
                expect_wrong_clock(follows, steps, load, -7 * SECOND, -MILLISECOND);
            }
}

static void of_two_copies_of_a_host_the_one_that_was_written_last_counts(void **unused)
{
    (void)unused;
    for (int steps = 3; steps < 40; steps += 30) {
        struct archive_world *worlds[2] = {world_of(10, 1, DAY, UINT64_MAX),
                                           world_of(10, 1, DAY, UINT64_MAX)};
        struct arena *arena = arena_new();
        struct archive_result result;
        struct buf content = {0};
        for (int k = 0; k < 2; k++) archive_world_pass(worlds[k], 10, 2);
        rng_init(&worlds[0]->model.rng, 99);
        worlds[0]->writers[0].skew = HOUR;
        for (int k = 0; k < 2; k++) {
            archive_world_pass(worlds[k], k == 0 ? steps : 20, 2);
            archive_writer_stop(&worlds[k]->writers[0], true);
        }
        const struct series_file *abandoned = only_series(worlds[1], arena).changes;
        must(fs_read_file(worlds[1]->fs, abandoned->path, SIZE_MAX, &content));
        archive_write_file(worlds[0]->fs, abandoned->path, buf_bytes(&content));
        must(restore_newest(worlds[0], &result));
        assert_true(model_is_same(&result.content, &worlds[0]->model.content));
        assert_non_null(archive_find_note(&result.restored.notes, ARCHIVE_DOUBT_MOMENT));
        const struct archive_point other = {result.restored.point.series + 1, .position = abandoned->end};
        must(archive_world_restore(worlds[0], directory, (struct archive_target){.point = other}, &result,
                                   NULL));
        assert_true(model_is_same(&result.content, &worlds[1]->model.content));
        must_fail(archive_world_restore(worlds[0], directory,
                                        (struct archive_target){
                                            .revision = worlds[0]->model.states[26].content.revision},
                                        &result, NULL),
                  ERROR_INVALID, "two histories");
        buf_deinit(&content);
        arena_free(arena);
        for (int k = 0; k < 2; k++) archive_world_free(worlds[k]);
    }
}

static struct error *back_up(struct archive_world *world, struct retention_loss *loss)
{
    const struct full_backup backup = {{world->fs, directory, .keep = 28},
                                       world->cluster,
                                       .member = 1,
                                       .series = world->writers[0].memory.ids[0],
                                       .position = {world->model.content.revision,
                                                    archive_model_last(&world->model)->index}};
    struct backend_reader reader;
    struct backup_made made;
    const struct snapshot_source source = archive_model_image(&world->model, &reader);
    struct error *error = full_backup_make(&backup, &source, world->now / SECOND, &made, loss);
    backend_read_end(&reader);
    return error;
}

static void redundant_backups_make_room_before_any_restore_point_does(void **unused)
{
    (void)unused;
    for (uint64_t changes = 0; changes <= 2; changes += 2) {
        struct archive_world *world = world_of(11, 1, DAY, UINT64_MAX);
        struct retention_loss loss = {0};
        world->model.compacts = false;
        archive_world_pass(world, 10, 2);
        for (int i = 0; i < 4; i++) {
            must(back_up(world, &loss));
            archive_world_pass(world, 5, changes);
        }

        archive_world_set_capacity(world, fs_sim_used(world->volume));
        must(back_up(world, &loss));
        assert_true(loss.backups > 0 && loss.bytes == 0);
        must(restore_state(world, 10));
        archive_world_free(world);
    }
}

static void no_backup_is_redundant_beside_a_damaged_base(void **unused)
{
    struct archive_world *world = world_of(11, 1, DAY, UINT64_MAX);
    struct retention_loss loss = {0};
    (void)unused;
    world->model.compacts = false;
    archive_world_pass(world, 10, 2);

    /* A series that begins later than its cluster has a base. */
    archive_writer_stop(&world->writers[0], false);
    must(fs_remove_tree(world->fs, world->writers[0].series_path));
    archive_writer_start(&world->writers[0]);
    for (int i = 0; i < 4; i++) {
        archive_world_pass(world, 10, 2);
        must(back_up(world, &loss));
    }

    struct arena *arena = arena_new();
    struct archive_series *series;
    size_t count;
    must(series_list(world->fs, directory, arena, &series, &count));
    must(series_list_files(world->fs, arena, series));
    fs_sim_flip_bit(world->volume, series->bases[0].path, 9000, 1);
    archive_world_set_capacity(world, fs_sim_used(world->volume));
    error_free(back_up(world, &loss));
    assert_int_equal(loss.backups, 0);
    arena_free(arena);
    archive_world_free(world);
}

static void entries_from_just_before_the_first_mark_are_no_sign_of_a_wrong_clock(void **unused)
{
    struct time_record record = {.focus = DAY};
    (void)unused;
    time_record_add(&record, (struct time_reading){1, .at = {DAY + SECOND / 2, DAY + SECOND / 2}});
    time_record_add(&record,
                    (struct time_reading){2, .at = {DAY - SECOND / 2, DAY - SECOND / 2}, .is_change = true});
    time_record_add(&record, (struct time_reading){3, .at = {DAY + SECOND, DAY + SECOND}, .is_change = true});

    struct time_resolver *resolver = time_resolver_new(&record, NULL);
    const struct time_answer answer = time_resolve(resolver, DAY);
    assert_true(time_answer_is_exact(&answer));
    assert_int_equal(answer.lower.revision, 2);
    time_resolver_free(resolver);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shared_directory_gets_each_change_once_and_no_gap_when_its_writer_dies),
        cmocka_unit_test(members_begin_one_series_when_their_full_volume_is_enlarged),
        cmocka_unit_test(a_time_that_the_writer_missed_stays_in_doubt_as_the_archive_ages),
        cmocka_unit_test(changes_that_were_compacted_unseen_leave_a_gap),
        cmocka_unit_test(a_member_that_remembers_a_series_of_another_history_does_not_continue_it),
        cmocka_unit_test(retention_keeps_its_promise_and_a_base_for_every_change),
        cmocka_unit_test(damage_is_named_and_never_restored),
        cmocka_unit_test(a_base_that_fails_its_trial_is_replaced_and_the_older_one_stays_meanwhile),
        cmocka_unit_test(a_change_that_the_archive_never_saw_shows_in_the_hash),
        cmocka_unit_test(of_two_copies_of_a_host_the_one_that_was_written_last_counts),
        cmocka_unit_test(a_time_that_a_clock_showed_twice_is_refused_with_both_points),
        cmocka_unit_test(a_step_of_the_clock_is_noticed_wherever_it_falls_among_files_and_marks),
        cmocka_unit_test(redundant_backups_make_room_before_any_restore_point_does),
        cmocka_unit_test(no_backup_is_redundant_beside_a_damaged_base),
        cmocka_unit_test(entries_from_just_before_the_first_mark_are_no_sign_of_a_wrong_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
