/* Random keys, sizes and numbers against what must hold on every screen of the dashboard. */
#include "tests/unit/expect.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/rng.h"
#include "tools/triage/judge/refresh.h"
#include "tui/app/app_internal.h"
#include "tui/app/runner.h"
#include "tui/screen/chart.h"

#include <locale.h>
#include <math.h>
#include <stdlib.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct rng rng;

static int between(int least, int most)
{
    return least + (int)rng_below(&rng, (uint64_t)(most - least) + 1);
}

/* ---- An app on a cluster that is made up ---- */

static struct bench {
    struct model *model;
    struct settings settings;
    struct app *app;
    struct canvas canvas;
    int width, height;
    struct run *run; /* that is active; or NULL */
    bool has_asked;  /* has_asked: the key that is being handled answers a question */
    size_t deletions;
} bench;

static void on_command(void *context, struct run *run, size_t columns)
{
    const struct app_job *job = &run->job;
    struct bytes input = job->input;
    (void)context;
    assert_null(bench.run);
    bench.run = run;
    /* Commands for programs ask nothing, so the app must have. */
    if (columns > 0 || input.size == 0 || memmem(input.data, input.size, "\ndel ", 5) == NULL) return;
    assert_string_equal(job->line, "txn");
    assert_true(bench.has_asked);
    bench.deletions++;
}

static void ignore(void *context)
{
    (void)context;
}

static void ignore_stop(void *context, const struct run *run)
{
    (void)context;
    assert_ptr_equal(run, bench.run);
}

static void ignore_answer(void *context, const struct run *run, bool yes)
{
    (void)yes;
    ignore_stop(context, run);
}

static void ignore_flag(void *context, bool flag)
{
    (void)context, (void)flag;
}

static void ignore_line(void *context, const char *line)
{
    (void)context, (void)line;
}

static void ignore_stream(void *context, struct feed *stream)
{
    (void)context, (void)stream;
}

static bool ignore_file(void *context, struct stream *stream, const char *path)
{
    (void)context, (void)stream, (void)path;
    return true;
}

static bool has_no_file(const char *path)
{
    (void)path;
    return false;
}

static void ignore_secret(void *context, const struct run *run, struct bytes secret)
{
    (void)secret;
    ignore_stop(context, run);
}

static void ignore_interval(void *context, int64_t interval)
{
    (void)context, (void)interval;
}

static const char *ignore_text(struct bytes text, const char **condition)
{
    (void)text;
    (void)condition;
    return NULL;
}

static void ignore_theme(const struct theme *theme)
{
    (void)theme;
}

static void ignore_redraw(void) {}

static void answer_keys(const struct key_request *request)
{
    static const char *const names[] = {"/a/1", "/a/2", "/b/c/d", "plain"};
    Mvccpb__KeyValue kvs[COUNT(names)], *found[COUNT(names)];
    struct key_answer answer = {
        .id = request->id, .kind = request->kind, .kvs = found, .revision = 9, .now = 1};
    for (size_t i = 0; i < COUNT(names); i++) {
        struct bytes name = bytes_from_string(names[i]), end = request->range_end;
        bool is_inside = end.size == 0 ? bytes_equal(name, request->key)
                                       : bytes_compare(name, request->key) >= 0 &&
                                             (end.data[0] == 0 || bytes_compare(name, end) < 0);
        mvccpb__key_value__init(&kvs[i]);
        kvs[i].key = kvs[i].value = message_binary(name);
        kvs[i].version = kvs[i].mod_revision = kvs[i].create_revision = 1;
        if (is_inside) found[answer.count++] = &kvs[i];
    }
    answer.kv_count = request->kind == KEY_REQUEST_COUNT ? 0 : (size_t)answer.count;
    app_answer(bench.app, &answer);
}

static void draw(void)
{
    struct key_request request;
    app_draw(bench.app, &bench.canvas, bench.width, bench.height);
    while (app_next_request(bench.app, &request))
        if (request.kind <= KEY_REQUEST_VALUE) answer_keys(&request);
    app_draw(bench.app, &bench.canvas, bench.width, bench.height);
}

static void begin(bool is_ascii, bool read_only)
{
    static const struct app_edges edges = {.quit = ignore,
                                           .copy = ignore_text,
                                           .file_exists = has_no_file,
                                           .redraw = ignore_redraw,
                                           .command = on_command,
                                           .stop_command = ignore_stop,
                                           .answer_command = ignore_answer,
                                           .send_text_to_command = ignore_secret,
                                           .terminal = ignore,
                                           .follow = ignore_stream,
                                           .drop = ignore_stream,
                                           .save = ignore_file,
                                           .set_theme = ignore_theme,
                                           .set_interval = ignore_interval,
                                           .pause = ignore_flag,
                                           .keep_settings = ignore,
                                           .picture = ignore_line};
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__StatusResponse status = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    bench = (struct bench){.model = model_new(SECOND), .width = 80, .height = 24};
    header.member_id = header.cluster_id = status.leader = 1;
    status.header = &header;
    access_reset(&bench.model->access, ACCESS_ALL, NULL);
    model_add_endpoint(bench.model, "http://h1:2379");
    model_apply_status(bench.model, 1, &status, MILLISECOND, SECOND);
    model_refresh(bench.model, SECOND, SECOND);
    bench.model->lease_ids[bench.model->lease_id_count++] = 7;
    bench.app = app_new(bench.model, &edges, glyphs_get(is_ascii), read_only, &bench.settings);
    draw();
}

static void end(void)
{
    app_free(bench.app);
    settings_deinit(&bench.settings);
    canvas_deinit(&bench.canvas);
    model_free(bench.model);
}

static void press(uint32_t key)
{
    const struct app *app = bench.app;
    bench.has_asked = (app->mode == MODE_QUESTION && (key == 'y' || key == 'Y')) ||
                      (app->mode == MODE_PROMPT && app->prompt_use == USE_NUMBER && key == INPUT_ENTER);
    app_handle(bench.app, &(struct input){key, between(0, bench.width), between(0, bench.height), "y\n"});
}

static void type(const char *text)
{
    for (; *text != 0; text++) press((uint8_t)*text);
}

static bool row_has(int y, const char *text)
{
    struct buf row = {0};
    canvas_row_text(&bench.canvas, y, &row);
    bool has = strstr(buf_string(&row), text) != NULL;
    buf_deinit(&row);
    return has;
}

/* ---- Any keys ---- */

static uint32_t any_key(void)
{
    static const uint32_t special[] = {INPUT_ENTER,  INPUT_ENTER,      INPUT_ENTER,        INPUT_ESCAPE,
                                       INPUT_ESCAPE, INPUT_TAB,        INPUT_DOWN,         INPUT_UP,
                                       INPUT_RIGHT,  INPUT_LEFT,       INPUT_BACKSPACE,    INPUT_CLICK,
                                       INPUT_PASTE,  INPUT_WHEEL_DOWN, INPUT_CONTROL('C'), 0x540d};
    static const char often[] = "3aexyy2:/]";
    int kind = between(0, 2);
    if (kind == 0) return special[rng_below(&rng, COUNT(special))];
    return kind == 1 ? (uint32_t)often[rng_below(&rng, strlen(often))] : (uint32_t)between(' ', '~');
}

/* The running command says something, asks or ends, whatever the user is doing. */
static void go_on_with_command(void)
{
    static const char *const titles[] = {"one", "two", "three", "four", "five", "six", "seven", "eight"};
    static int64_t now;
    struct run *run = bench.run;
    int step = between(-2, 5);
    app_time_runs(bench.app, now += SECOND, SECOND);
    if (step == -1)
        run_set_steps(run, &(struct shell_steps){titles, COUNT(titles), rng_below(&rng, COUNT(titles)),
                                                 "do this on its host, and then that:", "A=1\nB=名\n"});
    if (step == 0) app_run_prints(bench.app, run, BYTES_LITERAL("+ a\n- b\n"));
    enum mode before = bench.app->mode;
    if (step == 1) app_run_asks(bench.app, run, "Sure?");
    assert_true(before == MODE_VIEW ||
                bench.app->mode == before); /* it takes no keys that are meant for a prompt */
    if (step < 2) return;
    bench.run = NULL;
    app_run_ends(bench.app, run,
                 (struct app_outcome){.status = step == 2,
                                      .comparisons_failed = step == 3,
                                      .can_undo = step == 4});
}

static void check_frame(void)
{
    const struct canvas *canvas = &bench.canvas;
    for (int i = 0; canvas->glyphs->ascii && i < canvas->width * canvas->height; i++)
        assert_true(canvas->cells[i].characters[0] < 0x7f);
    if (bench.width < 80 || bench.height < 24) return;
    static const char *const tabs[] = {"1 overview", "2 triage", "3 keys",  "4 watch", "5 clients",
                                       "6 members",  "7 raft",   "8 users", "9 leases"};
    for (size_t i = 0; i < COUNT(tabs); i++) assert_true(row_has(BAR_ROW, tabs[i]));
    if (bench.app->mode == MODE_VIEW)
        assert_true(row_has(bench.height - 1, app_shows(bench.app, &view_help) ? " back" : " help"));
}

static void no_keys_delete_without_a_question_or_leave_no_way_out(void **state)
{
    enum { ROUNDS = 24, KEYS = 250 };
    size_t deletions = 0;
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        bool read_only = round % 6 == 5;
        begin(round % 2 == 0, read_only);
        bench.width = round % 3 == 0 ? between(1, 80) : between(80, 130);
        bench.height = round % 3 == 0 ? between(1, 24) : between(24, 30);
        for (int i = 0; i < KEYS; i++) {
            press(any_key());
            if (bench.run != NULL) go_on_with_command();
            draw();
            check_frame();
        }
        for (size_t i = 0; i < 4 * (size_t)VIEW_COUNT; i++) press(INPUT_ESCAPE);
        assert_true(bench.app->mode == MODE_VIEW && app_shows(bench.app, &view_overview));
        assert_true(!read_only || bench.deletions == 0);
        deletions += bench.deletions;
        end();
    }
    assert_true(deletions > 0);
}

/* ---- Finding things ---- */

static bool is_offered(const struct view_type *view, const struct binding *binding)
{
    const struct menu *menu = &bench.app->menu;
    for (size_t i = 0; i < menu->rows.count; i++)
        if (menu->items[i].view == view && menu->items[i].binding == binding) return true;
    return false;
}

static void every_view_and_change_is_found_by_a_part_of_its_name(void **state)
{
    (void)state;
    begin(true, false);
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        const struct view_type *view = view_types[i];
        if (view->is_unlisted) continue;
        for (size_t from = 0; from < strlen(view->name); from++) {
            app_begin_command(bench.app,
                              bytes_of(view->name + from, 1 + rng_below(&rng, strlen(view->name) - from)));
            assert_true(is_offered(view, NULL));
        }
        for (const struct binding *binding = view->bindings; binding < view->bindings + view->binding_count;
             binding++) {
            app_begin_command(bench.app,
                              bytes_of(binding->label, 1 + rng_below(&rng, strlen(binding->label))));
            assert_true((binding->flags & BINDING_CHANGES) == 0 || is_offered(view, binding));
        }
        app_begin_command(bench.app, bytes_from_string(view->name));
        press(INPUT_ENTER);
        assert_true(app_shows(bench.app, view));
        app_switch(bench.app, &view_overview);
    }
    end();
}

static void no_view_or_action_hides_a_command(void **state)
{
    (void)state;
    begin(true, false);
    for (size_t i = 0; command_root.children[i] != NULL; i++) {
        const char *name = command_root.children[i]->name;
        app_begin_command(bench.app, bytes_from_string(name));
        /* A watch without a key would only fail, and a view shows what the command of its name does. */
        if (runner_is_complete(name) && runner_place(name) != APP_WATCH &&
            bench.app->menu.items[0].line == NULL && strcmp(bench.app->menu.items[0].name, name) != 0)
            fail_msg("%s is hidden", name);
    }
    end();
}

static void all_lists_have_the_same_keys(void **state)
{
    static const struct view_type *const lists[] = {&view_keys, &view_leases, &view_users, &view_members,
                                                    &view_stream};
    (void)state;
    begin(true, false);
    for (size_t i = 0; i < COUNT(lists); i++) {
        assert_non_null(lists[i]->filter);
        app_switch(bench.app, lists[i]);
        for (const char *key = "aexy"; *key != 0; key++)
            assert_non_null(app_binding_of(bench.app, (uint32_t)*key));
    }
    end();
}

static void typing_replaces_a_suggestion_and_other_keys_keep_it(void **state)
{
    static const struct {
        uint32_t first;
        const char *text;
    } cases[] = {
        {'2', "2s"}, {INPUT_RIGHT, "1ss"}, {INPUT_HOME, "s1s"}, {INPUT_BACKSPACE, "1s"}, {INPUT_PASTE, "ys"}};
    (void)state;
    begin(true, false);
    for (size_t i = 0; i < COUNT(cases); i++) {
        type("i");
        press(cases[i].first);
        type("s");
        assert_string_equal(buf_string(&bench.app->prompt.text), cases[i].text);
        for (int k = 0; k < 9; k++) press(INPUT_BACKSPACE);
        assert_int_equal(bench.app->mode, MODE_PROMPT);
        press(INPUT_ESCAPE);
    }
    end();
}

/* ---- Charts ---- */

/* The eighths that are filled in the cells of this colour: in the highest column, and in all. */
static int filled(const struct canvas *canvas, int colour, int *all)
{
    int most = 0;
    *all = 0;
    for (int x = 0; x < canvas->width; x++) {
        int height = 0;
        for (int y = 0; y < canvas->height; y++) {
            const struct canvas_cell *cell = canvas_cell(canvas, x, y);
            uint32_t block = cell->characters[0] == U'▴' ? U'█' : cell->characters[0];
            if (cell->style == STYLE_AREA + colour) height += (int)(block - U'▁') + 1;
        }
        *all += height;
        if (height > most) most = height;
    }
    return most;
}

static void no_lane_hides_another_and_no_peak_is_lost(void **state)
{
    (void)state;
    for (int round = 0; round < 300; round++) {
        struct ring times = {0}, flat = {0}, peaked = {0};
        int count = between(1, 2 * RING_SIZE), age = between(0, (count < RING_SIZE ? count : RING_SIZE) / 2);
        double level = between(0, 1000);
        for (int i = count - 1; i >= 0; i--) {
            ring_push(&times, count - i);
            ring_push(&flat, level);
            ring_push(&peaked, i == age ? 9 * level + 10 : level);
        }
        const struct chart_series series[] = {{"m1", &flat, 0},
                                              {"a-longer-name", &flat, 1},
                                              {"m3", &peaked, 2}};
        const struct chart chart = {"t",           "",   units_whole, 10,   &times, 1, series,
                                    COUNT(series), NULL, 0,           false};
        struct panel panel = {1, 1, between(CHART_WIDTH_LEAST, 300), between(CHART_HEIGHT_LEAST, 20)};
        struct canvas canvas = {0};
        int all[COUNT(series)];
        canvas_resize(&canvas, panel.width + 2, panel.height + 2, glyphs_get(false));
        chart_draw(&canvas, panel, &chart);
        assert_int_equal(filled(&canvas, 0, &all[0]), filled(&canvas, 1, &all[1]));
        assert_true(all[0] > 0 && all[0] == all[1]);
        assert_true(filled(&canvas, 2, &all[2]) > filled(&canvas, 0, &all[0]));
        for (int y = 0; y < canvas.height; y++)
            for (int x = 0; x < canvas.width; x++)
                if (x == 0 || y == 0 || x > panel.width || y > panel.height)
                    assert_int_equal(canvas_cell(&canvas, x, y)->characters[0], ' ');
        canvas_deinit(&canvas);
    }
}

static bool has_character(const struct canvas *canvas, int y, uint32_t character)
{
    for (int x = 0; x < canvas->width; x++)
        if (canvas_cell(canvas, x, y)->characters[0] == character) return true;
    return false;
}

static void only_an_old_spike_is_cut_off_and_marked(void **state)
{
    (void)state;
    for (int round = 0; round < 100; round++) {
        struct ring times = {0}, values = {0};
        bool is_old = round % 2 == 0;
        int age = is_old ? between(RING_SIZE / 2, RING_SIZE * 3 / 4) : 0, level = between(10, 1000), all;
        for (int i = RING_SIZE - 1; i >= 0; i--) {
            ring_push(&times, RING_SIZE - i);
            ring_push(&values, i == age ? 1000 * level : level);
        }
        const struct chart_series series = {"m1", &values, 0};
        const struct chart chart = {"t", "", units_whole, 10, &times, 1, &series, 1, NULL, 0, false};
        struct canvas canvas = {0};
        canvas_resize(&canvas, between(40, 200), 10, glyphs_get(false));
        chart_draw(&canvas, (struct panel){0, 0, canvas.width, canvas.height}, &chart);

        filled(&canvas, 0, &all);
        assert_int_equal(all > GLYPHS_LEVELS * canvas.width / 2, is_old);
        assert_int_equal(has_character(&canvas, 0, U'▴'), is_old); /* its height, beside the scale */
        assert_int_equal(has_character(&canvas, 1, U'▴'), is_old);
        canvas_deinit(&canvas);
    }
}

static int cells_of(const struct canvas *canvas, int x, char fill)
{
    int count = 0;
    for (int y = 1; y < canvas->height - 1; y++)
        count += canvas_cell(canvas, x, y)->characters[0] == (uint32_t)fill;
    return count;
}

static void a_stack_shows_its_parts_in_proportion_without_colour(void **state)
{
    static const char *const fills[] = {"#", "%", "+"};
    (void)state;
    for (int round = 0; round < 300; round++) {
        struct ring times = {0}, rings[COUNT(fills)] = {0};
        int first = between(0, 100), rows = between(3, 20);
        for (int i = between(1, 2 * RING_SIZE); i > 0; i--) {
            ring_push(&times, 1000 - i);
            ring_push(&rings[0], first);
            ring_push(&rings[1], 0);
            ring_push(&rings[2], 100 - first);
        }
        const struct chart_series series[] = {{"first", &rings[0], 0},
                                              {"none", &rings[1], 0},
                                              {"last", &rings[2], 0}};
        const struct chart chart = {"t",           "",   units_whole, 10,   &times, 1, series,
                                    COUNT(series), NULL, 0,           false};
        struct canvas canvas = {0};
        canvas_resize(&canvas, between(CHART_WIDTH_LEAST, 300), rows + PANEL_FRAME, glyphs_get(true));
        chart_draw_stacked(&canvas, (struct panel){0, 0, canvas.width, canvas.height}, &chart, fills);
        int newest = 0;
        while (cells_of(&canvas, newest, '#') + cells_of(&canvas, newest, '+') == 0) newest++;
        assert_int_equal(cells_of(&canvas, newest, '#') + cells_of(&canvas, newest, '+'), rows);
        assert_true(abs(100 * cells_of(&canvas, newest, '#') - first * rows) <= 50);
        for (int x = 0; x < canvas.width; x++) assert_int_equal(cells_of(&canvas, x, '%'), 0);
        canvas_deinit(&canvas);
    }
}

/* ---- Colours ---- */

/* Relative luminance, as WCAG defines it. */
static double luminance(int colour)
{
    static const double weights[] = {0.0722, 0.7152, 0.2126};
    double sum = 0;
    for (unsigned i = 0; i < 3; i++) {
        double part = (theme_rgb(colour) >> 8 * i & 0xff) / 255.0;
        sum += weights[i] * (part <= 0.03928 ? part / 12.92 : pow((part + 0.055) / 1.055, 2.4));
    }
    return sum;
}

static void expect_readable(const char *name, int background)
{
    for (int ground = 0; ground < GROUND_COUNT; ground++)
        for (int style = 0; style < STYLE_AREA; style++) {
            struct theme_look look =
                theme_look(theme_find(name), 256, (enum style)style, (enum ground)ground);
            assert_true(look.background < 0 || look.foreground >= 0);
            if (look.foreground < 0 || style == STYLE_BORDER) continue;
            double ratio = (luminance(look.foreground) + 0.05) /
                           (luminance(look.background < 0 ? background : look.background) + 0.05);
            if (fmax(ratio, 1 / ratio) < 3)
                fail_msg("%s: style %d on ground %d has a contrast of %.1f", name, style, ground,
                         fmax(ratio, 1 / ratio));
        }
}

static void text_can_be_read_on_the_backgrounds_that_a_theme_may_meet(void **state)
{
    enum { BLACK = 233, WHITE = 231 };
    (void)state;
    expect_readable("dark", BLACK);
    expect_readable("light", WHITE);
    for (int i = 0; i < 4; i++) expect_readable(i < 2 ? "auto" : "colour-blind", i % 2 == 0 ? BLACK : WHITE);
}

static void only_a_whole_report_tells_the_background(void **state)
{
    static const char *const unknown[] = {"",         "rgb",           "rgb:",   "rgb:f/f",
                                          "rgb:f/f/", "rgb:fffff/0/0", "#ffffff"};
    (void)state;
    for (size_t i = 0; i < COUNT(unknown); i++) {
        assert_int_equal(theme_background_of_report(unknown[i]), THEME_UNKNOWN);
        assert_int_equal(theme_background_of_variable(unknown[i]), THEME_UNKNOWN);
    }
    assert_int_equal(theme_background_of_report("rgb:f/f/f"), THEME_LIGHT);
    assert_int_equal(theme_background_of_report("rgba:0000/2b2b/3636/ffff"), THEME_DARK);
    assert_int_equal(theme_background_of_variable("0;default"), THEME_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_keys_delete_without_a_question_or_leave_no_way_out),
        cmocka_unit_test(every_view_and_change_is_found_by_a_part_of_its_name),
        cmocka_unit_test(no_view_or_action_hides_a_command),
        cmocka_unit_test(all_lists_have_the_same_keys),
        cmocka_unit_test(typing_replaces_a_suggestion_and_other_keys_keep_it),
        cmocka_unit_test(no_lane_hides_another_and_no_peak_is_lost),
        cmocka_unit_test(only_an_old_spike_is_cut_off_and_marked),
        cmocka_unit_test(a_stack_shows_its_parts_in_proportion_without_colour),
        cmocka_unit_test(text_can_be_read_on_the_backgrounds_that_a_theme_may_meet),
        cmocka_unit_test(only_a_whole_report_tells_the_background),
    };
    const char *seed = getenv("TEST_SEED");
    rng_init(&rng, seed == NULL ? 1 : strtoull(seed, NULL, 10));
    setlocale(LC_ALL, "C.UTF-8");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
