/* The browser of lists, with random columns, rows and sizes, and with the example from doc/CONTRIBUTING.md. */
#include "tests/unit/expect.h"

#include "base/duration.h"
#include "base/rng.h"
#include "tools/triage/judge/refresh.h"
#include "tui/app/app_internal.h"
#include "tui/app/list.h"
#include "tui/views/panels.h"

#include <locale.h>
#include <math.h>
#include <stdlib.h>

enum { ROUNDS = 300, ITEMS_MAX = 60 };
enum { KEY, NUMBER, TEXT, GAUGE, EMPTY };

extern const struct view_type view_releases;

static const struct column columns[] = {
    [KEY] = {"KEY", COLUMN_KEY, .help = ""},       [NUMBER] = {"NUMBER", COLUMN_NUMBER, .help = ""},
    [TEXT] = {"TEXT", COLUMN_TEXT, 2, .help = ""}, [GAUGE] = {"GAUGE", COLUMN_GAUGE, 1, .help = ""},
    [EMPTY] = {"EMPTY", COLUMN_TEXT, .help = ""},
};

static struct world {
    struct rng rng;
    struct arena *arena;
    struct model *model;
    struct settings settings;
    struct app *app;
    struct view *view;
    struct canvas canvas;
    struct item {
        const char *key, *own_name;
        double number;
        bool is_child;
    } items[ITEMS_MAX];
    size_t count;
} world;

static int between(int least, int most)
{
    return least + (int)rng_below(&world.rng, (uint64_t)(most - least) + 1);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    (void)model;
    for (const struct item *item = world.items; item < world.items + world.count; item++)
        list_add(list, (struct row){bytes_from_string(item->key), item, .is_child = item->is_child});
    return completeness_complete();
}

static void cell(const struct list *list, const void *any, size_t column, struct cell *cell)
{
    const struct item *item = any;
    (void)list;
    if (column == KEY) cell_key(cell, bytes_from_string(item->key));
    if (column == NUMBER || column == GAUGE) cell_number(cell, item->number, units_whole(item->number));
    if (column == GAUGE) cell->fraction = 0.5;
    if (column == TEXT) cell_text(cell, STYLE_NORMAL, "a sentence about 名前, which is rather long");
}

static void describe(const struct list *list, const void *any, struct pane *pane)
{
    const struct item *item = any;
    (void)list;
    pane_title(pane, "details");
    pane_say(pane, "whole", STYLE_NORMAL, "%s", item->key);
}

static const struct list_type things = {
    .none = "no things", LIST_COLUMNS(columns), .fill = fill, .cell = cell, .describe = describe};
static const struct view_type view_things = {.name = "things",
                                             .help = "",
                                             .size = sizeof(struct list),
                                             LIST(things)};

static void ignore(void *context)
{
    (void)context;
}

static int begin(void **state)
{
    static const struct app_edges edges = {.keep_settings = ignore};
    (void)state;
    world = (struct world){.rng = world.rng, .arena = arena_new(), .model = model_new(SECOND)};
    world.app = app_new(world.model, &edges, glyphs_get(false), false, &world.settings);
    return 0;
}

static int end(void **state)
{
    (void)state;
    view_free(world.view);
    app_free(world.app);
    model_free(world.model);
    settings_deinit(&world.settings);
    canvas_deinit(&world.canvas);
    arena_free(world.arena);
    return 0;
}

static struct list *new_list(const struct view_type *type)
{
    view_free(world.view);
    world.view = view_new(type, world.app);
    return (struct list *)world.view;
}

static const char *word(int most)
{
    return arena_printf(world.arena, "%.*s", between(1, most),
                        "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyz");
}

static void invent_items(bool has_children)
{
    const char *shared = arena_printf(world.arena, "/%s/%s/", word(40), word(40));
    world.count = (size_t)between(1, ITEMS_MAX);
    for (size_t i = 0; i < world.count; i++) {
        struct item *item = &world.items[i];
        item->own_name = arena_printf(world.arena, "/%s-%zu.", word(30), i);
        item->key = arena_printf(world.arena, "%s%s%s", shared, word(20), item->own_name);
        item->number = between(0, 5) == 0 ? NAN : (double)between(0, 900);
        item->is_child = has_children && i > 0 && between(0, 3) == 0;
    }
}

static void draw(int width, int height)
{
    canvas_resize(&world.canvas, width, height, glyphs_get(false));
    list_layout(world.view, world.model, width, height - 1);
    list_draw(world.view, world.model, &world.canvas);
}

static const char *line_at(int y)
{
    struct buf text = {0};
    canvas_row_text(&world.canvas, y, &text);
    return arena_take_text(world.arena, &text);
}

static bool shows(const char *text)
{
    for (int y = 0; y < world.canvas.height; y++)
        if (strstr(line_at(y), text) != NULL) return true;
    return false;
}

static void a_key_keeps_its_own_name_and_nothing_leaves_the_frame(void **state)
{
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        const struct list *list = new_list(&view_things);
        invent_items(false);
        draw(between(1, 60), between(1, 12));
        list_move(world.view, between(0, ITEMS_MAX));
        draw(between(60, 220), between(14, 50));

        struct panel table = list->frame.table;
        assert_non_null(list_visible(world.view, list->window.selected - list->window.top));
        for (size_t nth = 0; list_visible(world.view, nth) != NULL; nth++) {
            const struct item *item = list_visible(world.view, nth)->item;
            int y = table.y + 2 + (int)nth;
            assert_non_null(strstr(line_at(y), item->own_name));
            assert_int_equal(canvas_cell(&world.canvas, table.x + table.width - 1, y)->style, STYLE_BORDER);
            assert_int_equal(canvas_cell(&world.canvas, table.x + table.width - 2, y)->characters[0], ' ');
            if (table.width < world.canvas.width) assert_non_null(strstr(line_at(y), item->key));
        }
        assert_true(shows(" details "));
    }
}

static void sorting_keeps_families_together_the_unknown_last_and_the_selection(void **state)
{
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        struct list *list = new_list(&view_things);
        invent_items(true);
        draw(80, 24);
        list_move(world.view, between(0, ITEMS_MAX));
        const void *selected = list_item(world.view);
        list->sort = NUMBER + 1;
        list->descends = round % 2 == 0;
        draw(80, 24);

        const struct item *parent = list->rows[0].item;
        assert_ptr_equal(list_item(world.view), selected);
        assert_int_equal(list->row_count, world.count);
        for (size_t i = 1; i < list->row_count; i++) {
            const struct item *item = list->rows[i].item;
            if (item->is_child) {
                assert_ptr_equal(list->rows[i - 1].item, item - 1);
                continue;
            }
            assert_true(isnan(item->number) ||
                        (list->descends ? item->number <= parent->number : item->number >= parent->number));
            parent = item;
        }
    }
}

static void no_other_row_passes_for_one_that_is_gone(void **state)
{
    (void)state;
    new_list(&view_things);
    invent_items(false);
    list_go(world.view, world.app, place_in(&view_things, "/later"));
    draw(80, 24);
    assert_null(list_selected(world.view));
    assert_true(shows("It is not in the list now."));

    world.items[world.count - 1].key = "/later";
    draw(80, 24);
    assert_ptr_equal(list_item(world.view), &world.items[world.count - 1]);
}

static void a_new_top_row_is_selected_only_when_the_list_is_opened_again(void **state)
{
    (void)state;
    new_list(&view_things);
    world.items[0].key = "/first";
    world.count = 1;
    draw(80, 24);
    world.items[world.count++] = world.items[0];
    world.items[0].key = "/newer";
    draw(80, 24);
    assert_ptr_equal(list_item(world.view), &world.items[1]);

    list_rewind(world.view);
    draw(80, 24);
    assert_ptr_equal(list_item(world.view), &world.items[0]);
}

static void the_verdict_covers_the_end_of_a_long_title(void **state)
{
    (void)state;
    canvas_resize(&world.canvas, 80, 1, glyphs_get(false));
    canvas_fill(&world.canvas, 0, 0, 80, STYLE_NORMAL, "#");
    view_draw_verdict(&world.canvas, world.model);
    assert_null(strchr(strstr(line_at(0), "…"), '#'));
}

static void charts_take_only_the_rows_that_they_can_use(void **state)
{
    enum { WIDTH = 120, HEIGHT = 36, BAND = 8, ONE_LINE = PANEL_FRAME + 1 };
    static const enum panel_chart charts[] = {CHART_LEASES, CHART_PROPOSALS, CHARTS};
    (void)state;
    model_add_endpoint(world.model, "http://h1:2379");
    model_refresh(world.model, SECOND, SECOND);
    const struct list *list = new_list(&view_members);
    draw(WIDTH, HEIGHT);
    assert_non_null(strstr(line_at(list->figure.y), "unchanged"));
    assert_int_equal(list->figure.height, PANEL_FRAME + 4);
    assert_int_equal(list->pane.panel.y + list->pane.panel.height, list->figure.y);

    for (int i = 0; i < 2; i++) ring_push(&world.model->lease_history, i);
    assert_int_equal(panel_charts_height(WIDTH, world.model, charts, 0), BAND + ONE_LINE);
    for (int i = 0; i < 2; i++) ring_push(&world.model->proposal_history, i);
    assert_int_equal(panel_charts_height(WIDTH, world.model, charts, 0), BAND);
}

static void settings_name_columns_in_any_case(void **state)
{
    const struct list *list = new_list(&view_things);
    (void)state;
    settings_set(&world.settings, "things.sort", "number down");
    settings_set(&world.settings, "things.columns", "KEY, Number");
    list_recall(world.view, &world.settings);
    assert_null(world.settings.problem);
    assert_true(list->sort == NUMBER + 1 && list->descends);

    invent_items(false);
    draw(200, 24);
    assert_true(shows("NUMBER") && !shows("GAUGE"));
}

static void the_example_of_the_manual_works(void **state)
{
    (void)state;
    model_add_endpoint(world.model, "http://h1:2379");
    model_refresh(world.model, SECOND, SECOND);
    const struct list *list = new_list(&view_releases);
    draw(80, 24);
    assert_true(shows("RELEASE") && shows("h1:2379"));
    assert_ptr_equal(pane_current(&list->pane)->target.view, &view_member);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_key_keeps_its_own_name_and_nothing_leaves_the_frame, begin, end),
        cmocka_unit_test_setup_teardown(sorting_keeps_families_together_the_unknown_last_and_the_selection,
                                        begin, end),
        cmocka_unit_test_setup_teardown(no_other_row_passes_for_one_that_is_gone, begin, end),
        cmocka_unit_test_setup_teardown(a_new_top_row_is_selected_only_when_the_list_is_opened_again, begin,
                                        end),
        cmocka_unit_test_setup_teardown(the_verdict_covers_the_end_of_a_long_title, begin, end),
        cmocka_unit_test_setup_teardown(charts_take_only_the_rows_that_they_can_use, begin, end),
        cmocka_unit_test_setup_teardown(settings_name_columns_in_any_case, begin, end),
        cmocka_unit_test_setup_teardown(the_example_of_the_manual_works, begin, end),
    };
    const char *seed = getenv("TEST_SEED");
    rng_init(&world.rng, seed == NULL ? 1 : strtoull(seed, NULL, 10));
    setlocale(LC_ALL, "C.UTF-8");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
