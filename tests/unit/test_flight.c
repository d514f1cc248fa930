/* The flight recorder's format, what it keeps for how long, and what its playback makes of it. */
#include "flight/chunk.h"
#include "flight/delta.h"
#include "tests/unit/expect.h"
#include "tests/unit/flight_fixture.h"
#include "tools/logs/log_line.h"
#include "tools/playback/playback.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void add(struct recorder_data *recorders, struct made_member *made)
{
    struct buf file = {0};
    assert_true(made_read(made, 0, &file));
    must(recorder_data_add_file(recorders, "file", buf_bytes(&file)));
    buf_deinit(&file);
}

/* Ends the members. */
static struct recorder_data *recorders_of(struct made_member *members, size_t count)
{
    struct recorder_data *recorders = recorder_data_new();
    for (size_t i = 0; i < count; i++) {
        add(recorders, &members[i]);
        made_deinit(&members[i]);
    }
    return recorders;
}

struct story {
    char text[1024], last[128]; /* each change of the first finding that is more than a note */
    int64_t first, covered;
    size_t refreshes;
};

static bool tell(void *context, const struct model *model, int64_t step)
{
    struct story *story = context;
    char now[sizeof(story->last)] = "";
    assert_null(model->broken);
    if (model->finding_count > 0 && model->findings[0].severity > MODEL_NOTE) {
        const struct model_member *member = model_member_by_serial(model, model->findings[0].member);
        snprintf(now, sizeof(now), "%s %s;", model->findings[0].id, member == NULL ? "" : member->name);
        if (story->first == 0) story->first = model->wall;
    }

    size_t used = strlen(story->text);
    if (strcmp(now, story->last) != 0) snprintf(story->text + used, sizeof(story->text) - used, "%s", now);
    memcpy(story->last, now, sizeof(now));
    story->covered += step;
    story->refreshes++;
    return true;
}

static struct story story_of(struct recorder_data *recorders, int64_t since, int64_t until)
{
    struct story story = {.first = 0};
    playback_run(recorders, (struct span){since, until}, NULL, tell, &story);
    return story;
}

struct search {
    const char *message;
    size_t count;
    int64_t last;
};

static void on_line(void *context, const struct log_line *line)
{
    struct search *search = context;
    if (strstr(line->message, search->message) == NULL) return;
    search->count++;
    search->last = line->wall;
}

static struct search events_of(struct recorder_data *recorders, const char *message)
{
    struct search search = {.message = message};
    recorder_data_emit_events(recorders, &(struct log_sink){&search, .on_line = on_line});
    return search;
}

/* ---- The format ---- */

static void change(ProtobufCMessage *message, struct rng *rng, struct arena *arena);

static void change_value(const ProtobufCFieldDescriptor *field, void *place, struct rng *rng,
                         struct arena *arena)
{
    uint64_t number = rng_next(rng) >> rng_below(rng, 64);
    ProtobufCMessage **inner = place;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        if (*inner == NULL) *inner = message_new(field->descriptor, arena);
        change(*inner, rng, arena);
        if (field->label != PROTOBUF_C_LABEL_REPEATED && number % 8 == 7) *inner = NULL;
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        *(char **)place = arena_printf(arena, "%*s", (int)(number % 3 * 70), "");
    } else {
        memcpy(place, &number, message_element_size(field->type));
    }
}

static void change(ProtobufCMessage *message, struct rng *rng, struct arena *arena)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        void *place = (char *)message + field->offset;
        if (rng_chance(rng, 1, 2)) continue;
        if (field->label != PROTOBUF_C_LABEL_REPEATED) {
            change_value(field, place, rng, arena);
            continue;
        }

        size_t *count = (void *)((char *)message + field->quantifier_offset), before = *count;
        char **list = place;
        if (*list == NULL) *list = arena_zalloc(arena, 4 * sizeof(uint64_t));
        *count = rng_below(rng, 5);
        for (size_t k = 0; k < *count; k++)
            if (k >= before || rng_chance(rng, 1, 2))
                change_value(field, *list + k * message_element_size(field->type), rng, arena);
    }
}

static void deltas_rebuild_any_series_of_samples(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    ProtobufCMessage *sample = message_new(&cetcdpb__flight_sample__descriptor, arena),
                     *copy = message_copy(sample, arena);
    struct rng rng;
    rng_init(&rng, 1);

    for (int round = 0; round < 500; round++) {
        struct buf delta = {0}, wanted = {0}, got = {0};
        change(sample, &rng, arena);
        delta_encode(&delta, copy, sample);
        assert_true(delta_apply(copy, buf_bytes(&delta), arena));
        message_pack(&wanted, sample);
        message_pack(&got, copy);
        assert_true(bytes_equal(buf_bytes(&wanted), buf_bytes(&got)));

        buf_clear(&delta);
        delta_encode(&delta, copy, sample);
        assert_int_equal(delta.size, 0);
        buf_deinit(&delta), buf_deinit(&wanted), buf_deinit(&got);
    }
    arena_free(arena);
}

static struct error *scan(struct bytes file, size_t *chunks)
{
    struct chunk_scan scan = {.name = "file", .file = file};
    *chunks = 0;
    for (struct chunk chunk; chunk_next(&scan, &chunk);) ++*chunks;
    return scan.error;
}

static void each_flipped_bit_is_named_and_no_torn_end_is(void **state)
{
    (void)state;
    struct made_member made;
    struct buf file = {0};
    size_t chunks;
    made_init(&made, 1);
    made_run(&made, 3, 1);
    made_event(&made, "an event");
    made_read(&made, 0, &file);

    for (size_t at = 0; at < file.size; at++) {
        must(scan(bytes_of(file.data, at), &chunks));
        file.data[at] ^= (uint8_t)(1 << at % 8);
        struct error *error = scan(buf_bytes(&file), &chunks);
        assert_non_null(error);
        assert_true(chunks >= 2);
        error_free(error);
        file.data[at] ^= (uint8_t)(1 << at % 8);
    }
    file.data[14] = 2;
    must_fail(scan(buf_bytes(&file), &chunks), ERROR_INVALID, "file has format 2");
    buf_deinit(&file);
    made_deinit(&made);
}

/* Three real members, of which one has lost its disk. */
static void format_1_is_still_read(void **state)
{
    (void)state;
    struct recorder_data *recorders = recorder_data_new();
    struct buf path = {0}, file = {0};
    buf_printf(&path, "%s/tests/triage/recorded/format-1.flight",
               getenv("srcdir") != NULL ? getenv("srcdir") : "..");
    must(fs_read_file(fs_real(), buf_string(&path), FLIGHT_SIZE_MAX, &file));
    assert_true(chunk_begins(buf_bytes(&file)));
    must(recorder_data_add_file(recorders, "file", buf_bytes(&file)));

    const struct story story = story_of(recorders, 0, INT64_MAX);
    struct model *model = playback_at(recorders, story.first, SECOND, NULL);
    assert_string_equal(story.text, "disk-hangs m2;");
    assert_int_equal((int)model->keys, 3);
    assert_in_range((int)model->put_rate, 5, 12);
    assert_in_range((int)model_scrape(model->members[0], 0)->resident, 10 << 20, 30 << 20);
    assert_int_equal(events_of(recorders, "became leader").count, 1);
    model_free(model);
    recorder_data_free(recorders);
    buf_deinit(&path), buf_deinit(&file);
}

/* ---- What is kept ---- */

/* The simulated disk keeps a removed file until its folder is synced. */
static uint64_t space_used(const struct made_member *made)
{
    must(fs_sync_directory(fs_sim_fs(made->disk), "/flight"));
    return fs_sim_used(made->disk);
}

static void a_week_fits_and_a_stall_at_its_start_is_judged(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    made_run(&made, 30, 60);
    made_run(&made, 20, 1);
    int64_t stall = made.entry.wall;
    made_stall(&made);
    made_run(&made, 32, 1);
    made_run(&made, 7 * DAY / MINUTE, 60);
    made_run(&made, 3600, 1);

    struct buf hour = {0};
    int64_t end = made.entry.wall;
    made_read(&made, end - HOUR, &hour);
    assert_in_range(hour.size, 100000, 3000000);
    assert_in_range(space_used(&made), 3 * hour.size, FLIGHT_SIZE_MAX);

    struct recorder_data *recorders = recorders_of(&made, 1);
    assert_int_equal(recorder_data_member(recorders, 0)->span_count, 1);
    assert_true(playback_has_seconds(recorders, end - HOUR));
    assert_false(playback_has_seconds(recorders, stall + HOUR));
    struct story story = story_of(recorders, 0, stall + HOUR);
    assert_string_equal(story.text, "disk-hangs m1;");
    assert_in_range(story.first, stall, stall + 5 * SECOND);

    story = story_of(recorders, end - HOUR, end);
    assert_string_equal(story.text, "");
    assert_in_range(story.covered, HOUR - MINUTE, HOUR + 2 * MINUTE);
    assert_in_range(story.refreshes, 60, 400);

    struct model *model = playback_at(recorders, stall + HOUR, MINUTE, NULL);
    assert_true(ring_max(&model->members[0]->fsync_history, RING_SIZE) >= 7);
    assert_int_equal((int)model->put_rate, MADE_PUTS);
    model_free(model);
    recorder_data_free(recorders);
    buf_deinit(&hour);
}

/* Leaves only the minutes and the events. */
static void lose_seconds(struct made_member *made)
{
    for (unsigned number = 1; number < 100; number++)
        error_free(
            fs_remove(fs_sim_fs(made->disk), arena_printf(made->arena, "/flight/seconds-%08u", number)));
    made_restart(made);
    made_event(made, "restarted");
}

static void a_minute_keeps_its_peak_when_troubles_have_used_up_the_space(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    for (int round = 0; round < 180; round++) {
        made_run(&made, 12, 1);
        made_stall(&made);
    }
    made_run(&made, 20, 1);
    int64_t stall = made.entry.wall;
    made_stall(&made);
    made_run(&made, 40, 1);
    lose_seconds(&made);
    assert_in_range(space_used(&made), 400000, 500000);

    struct recorder_data *recorders = recorders_of(&made, 1);
    const struct story story = story_of(recorders, stall, stall + 8 * SECOND);
    assert_string_equal(story.text, "disk-hangs m1;");
    recorder_data_free(recorders);
}

static void neither_a_flood_nor_restarts_push_out_an_event(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    made_event(&made, "the cause");
    const char *flood = arena_printf(made.arena, "flood%1000s", "");
    for (int run = 0; run < 50; run++) {
        made_restart(&made);
        made_pass(&made, 1);
        for (int i = 0; i < 100; i++) made_event(&made, flood);
    }

    struct recorder_data *recorders = recorders_of(&made, 1);
    assert_int_equal(events_of(recorders, "the cause").last, MADE_START);
    assert_int_equal(events_of(recorders, "flood").last, MADE_START + 50 * SECOND);
    recorder_data_free(recorders);
}

static void failed_writes_lose_only_their_own_records(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    made_pass(&made, 1);
    fs_sim_add_fault(made.disk, &(struct fs_sim_fault){.operations = FS_SIM_WRITE,
                                                       .pattern = "*",
                                                       .one_in = 4,
                                                       .system = ENOSPC,
                                                       .partial = true});
    made_run(&made, 100, 1);
    assert_true(fs_sim_faults_struck(made.disk) > 10);
    fs_sim_clear_faults(made.disk);
    made_pass(&made, 1);

    struct recorder_data *recorders = recorders_of(&made, 1);
    struct model *model = playback_at(recorders, MADE_START + 102 * SECOND, SECOND, NULL);
    assert_int_equal(model->revision, 102 * MADE_PUTS);
    assert_int_equal((int)ring_max(&model->put_history, RING_SIZE), MADE_PUTS);
    model_free(model);
    recorder_data_free(recorders);
}

static void it_gives_way_on_a_volume_that_fills_up(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    made_run(&made, 3000, 1);
    uint64_t used = space_used(&made);
    fs_sim_set_capacity(made.disk, 50 << 20);
    made_run(&made, 3000, 1);
    assert_in_range(space_used(&made), used - 300000, used + 300000);

    fs_sim_set_capacity(made.disk, space_used(&made) + 50000);
    made_run(&made, 100, 1);
    assert_true(space_used(&made) < used / 2);
    assert_true(error_is(flight_writer_problem(made.writer), ERROR_NO_SPACE));

    fs_sim_set_capacity(made.disk, 0);
    made_run(&made, 20, 1);
    assert_null(flight_writer_problem(made.writer));
    made_deinit(&made);
}

static bool has_stored(struct made_member *made, const char *text)
{
    struct buf all = {0};
    assert_true(made_read(made, 0, &all));
    bool has_it = bytes_find(buf_bytes(&all), bytes_from_string(text)) != NULL;
    buf_deinit(&all);
    return has_it;
}

static void what_happens_on_a_full_volume_is_written_afterwards(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    fs_sim_set_capacity(made.disk, 50000);
    made_run(&made, 12, 1);
    made_event(&made, "while it was full");

    fs_sim_set_capacity(made.disk, 0);
    made_run(&made, 12, 1);
    assert_true(has_stored(&made, "while it was full"));
    made_deinit(&made);
}

static void a_removed_file_is_made_again(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 1);
    made_run(&made, 5, 1);
    assert_null(fs_remove(fs_sim_fs(made.disk), "/flight/events-00000001"));

    made_run(&made, 10, 1);
    made_event(&made, "after the removal");
    assert_true(has_stored(&made, "after the removal"));
    made_deinit(&made);
}

/* ---- Playback ---- */

static void what_is_added_twice_counts_once(void **state)
{
    (void)state;
    struct made_member made;
    struct recorder_data *recorders = recorder_data_new();
    struct buf exported = {0};
    made_init(&made, 1);
    for (int round = 0; round < 3; round++) {
        made_run(&made, 5, 1);
        made_event(&made, "event");
        add(recorders, &made);
        recorder_data_export(recorders, 0, &exported);
    }

    must(recorder_data_add_file(recorders, "exported", buf_bytes(&exported)));
    assert_int_equal(events_of(recorders, "event").count, 3);
    assert_int_equal(story_of(recorders, 0, INT64_MAX).refreshes, 15);
    buf_deinit(&exported);
    recorder_data_free(recorders);
    made_deinit(&made);
}

static void a_member_without_a_recorder_is_not_seen_until_the_links_tell(void **state)
{
    (void)state;
    struct made_member made;
    made_init(&made, 2);
    made_run(&made, 20, 1);
    Cetcdpb__Link *link = made.sample->report->links[0];
    link->unacknowledged = link->silence = 4000;
    made_run(&made, 5, 1);
    link->unacknowledged = 0;
    link->dial_error = link->send_error = arena_printf(made.arena, "connect: connection refused");
    made_run(&made, 5, 1);

    struct recorder_data *recorders = recorders_of(&made, 1);
    struct model *model = playback_at(recorders, MADE_START + 15 * SECOND, SECOND, NULL);
    assert_string_equal(model_member_state(model, model->members[2]), "not seen");
    assert_int_equal(model->finding_count, 0);
    assert_int_equal(model->verdict.spare, -1);
    const struct story story = story_of(recorders, 0, INT64_MAX);
    assert_string_equal(story.text, "partition m3;member-down m3;");
    model_free(model);
    recorder_data_free(recorders);
}

static void members_with_only_minutes_do_not_lag_behind_one_with_seconds(void **state)
{
    (void)state;
    struct made_member members[MADE_MEMBERS];
    for (size_t i = 0; i < MADE_MEMBERS; i++) {
        made_init(&members[i], i + 1);
        made_run(&members[i], 180, 1);
        if (i > 0) lose_seconds(&members[i]);
    }

    struct recorder_data *recorders = recorders_of(members, MADE_MEMBERS);
    struct model *model = playback_at(recorders, MADE_START + 118 * SECOND, SECOND, NULL);
    assert_int_equal(model->members_up, MADE_MEMBERS);
    assert_int_equal((int)model->members[1]->lag, 0);
    assert_int_equal(story_of(recorders, 0, INT64_MAX).first, 0);
    model_free(model);
    recorder_data_free(recorders);
}

static void a_step_of_the_clock_is_no_stall_but_a_gap_is(void **state)
{
    (void)state;
    const struct {
        int64_t jump;
        uint32_t steps;
    } cases[] = {{HOUR, 1}, {5 * SECOND, 1}, {-15 * SECOND, 1}, {-HOUR, 1}, {7 * SECOND, 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct made_member made;
        made_init(&made, 1);
        made_run(&made, 30, 1);
        made.entry.wall += cases[i].jump;
        made.entry.clock_steps = cases[i].steps;
        made_run(&made, 30, 1);

        struct recorder_data *recorders = recorders_of(&made, 1);
        struct model *model = playback_at(recorders, made.entry.wall, SECOND, NULL);
        assert_int_equal(model->revision, 60 * MADE_PUTS);
        assert_int_equal((int)ring_max(&model->put_history, RING_SIZE), MADE_PUTS);
        assert_int_equal(recorder_data_member(recorders, 0)->span_count, 1 + cases[i].steps);
        assert_int_equal(story_of(recorders, 0, INT64_MAX).first == 0, cases[i].steps);
        model_free(model);
        recorder_data_free(recorders);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deltas_rebuild_any_series_of_samples),
        cmocka_unit_test(each_flipped_bit_is_named_and_no_torn_end_is),
        cmocka_unit_test(format_1_is_still_read),
        cmocka_unit_test(a_week_fits_and_a_stall_at_its_start_is_judged),
        cmocka_unit_test(a_minute_keeps_its_peak_when_troubles_have_used_up_the_space),
        cmocka_unit_test(neither_a_flood_nor_restarts_push_out_an_event),
        cmocka_unit_test(failed_writes_lose_only_their_own_records),
        cmocka_unit_test(it_gives_way_on_a_volume_that_fills_up),
        cmocka_unit_test(what_happens_on_a_full_volume_is_written_afterwards),
        cmocka_unit_test(a_removed_file_is_made_again),
        cmocka_unit_test(what_is_added_twice_counts_once),
        cmocka_unit_test(a_member_without_a_recorder_is_not_seen_until_the_links_tell),
        cmocka_unit_test(members_with_only_minutes_do_not_lag_behind_one_with_seconds),
        cmocka_unit_test(a_step_of_the_clock_is_no_stall_but_a_gap_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
