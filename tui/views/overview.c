/* The cluster at a glance: its members and leader, load, space, findings, changes of keys and recent events. */
#include "base/wrap.h"
#include "tools/triage/units.h"
#include "tui/screen/chart.h"
#include "tui/views/member_rows.h"
#include "tui/views/member_table.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

enum {
    HEADER_ROWS = 3,
    TROUBLE_VERDICT_WIDTH = 45, /* the verdict of a cluster that is not healthy */
    TABLE_X = 2,
    LIST_LEAST = 1 + PANEL_FRAME,
    LIST_MOST = 6 + PANEL_FRAME,
    CHANGES_HEIGHT = 4 + PANEL_FRAME,
    FACTS_HEIGHT = 5 + PANEL_FRAME,     /* of the findings on a high terminal, even if there are none */
    FINDINGS_HEIGHT = 10 + PANEL_FRAME, /* they may always grow so far */
    LIST_WIDTH = 56,                    /* of one in the last row, unless it is alone */
    FINDINGS_WIDTH = 64,                /* at least, beside the links */
    CHART_WIDTH = 60,                   /* at least, if more than two are side by side */
    CHART_WIDTH_SMALL = 38,
    CHART_HEIGHT = 8, /* comfortable */
};

/* The browser filters, sorts and selects the members, but does not draw them. */
struct overview {
    struct list list;
    const char *origin; /* or NULL */
    struct latest_changes latest;
    struct panel table, findings, changes, links, charts[CHARTS_OF_OVERVIEW], events, writers, space, busiest;
};

/* ---- Drawing ---- */

static int draw_value(struct canvas *canvas, int x, int y, const char *label, const char *value,
                      int columns_wide)
{
    x += canvas_printf(canvas, x, y, STYLE_DIM, "%s ", label);
    canvas_left(canvas, x, y, columns_wide, STYLE_NORMAL, value);
    canvas_live(canvas, x, y, columns_wide);
    return x + columns_wide + 1;
}

/* The verdict takes the end of the line. */
static void draw_title(const struct model *model, struct canvas *canvas)
{
    bool is_healthy = model->verdict.health == MODEL_HEALTHY;
    int right = canvas->width - (is_healthy ? VIEW_VERDICT_WIDTH : TROUBLE_VERDICT_WIDTH), x = 10;
    if (x <= right) canvas_text(canvas, 1, 0, STYLE_TITLE, "etcdtop");
    const int64_t numbers[] = {model->revision, (int64_t)model->term};
    for (size_t i = 0; i < 2 && numbers[i] > 0; i++) {
        char text[48];
        int size =
            snprintf(text, sizeof(text), "%s %s", i == 0 ? "rev" : "term", units_grouped(numbers[i]).text);
        if (x + size > right) break;
        canvas_live(canvas, x, 0, canvas_text(canvas, x, 0, STYLE_NORMAL, text));
        x += size + 2;
    }
    if (model->has_cluster_id && x + 24 <= right)
        canvas_printf(canvas, x, 0, STYLE_DIM, "cluster %016" PRIx64, model->cluster_id);
}

/* A leader's age is only known if its election was seen. */
static void say_leader(const struct model *model, const struct glyphs *glyphs, struct buf *out)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    struct model_label name = leader != NULL ? model_member_label(leader) : (struct model_label){"?"};
    if (model->leader != 0 && !model->leader_since_is_known)
        buf_append_string(out, name.text);
    else if (model->leader != 0)
        buf_printf(out, "%s (%s)", name.text, units_age(model->wall - model->leader_since).text);
    else if (model->leaderless_since != 0)
        buf_printf(out, "%s NONE (%s)", glyphs->bad, units_age(model->wall - model->leaderless_since).text);
    else
        buf_append_string(out, "?");
}

static void draw_activity(const struct model *model, double own_watchers, struct canvas *canvas)
{
    int y = HEADER_ROWS - 1;
    struct buf leader = {0};
    say_leader(model, canvas->glyphs, &leader);
    int x = 1 + canvas_text(canvas, 1, y, STYLE_DIM, "leader ");
    bool is_lost = model->leader == 0 && model->leaderless_since != 0;
    int right = canvas->width - 9;
    x += canvas_put(canvas, x, y, right - 1 - x, is_lost ? STYLE_BAD : STYLE_ACCENT, buf_bytes(&leader)) + 2;
    buf_deinit(&leader);
    const struct {
        const char *label;
        double value;
        const char *unit;
    } values[] = {{"put", model->put_rate, "/s"},
                  {"range", model->range_rate, "/s"},
                  {"watch", fdim(model->watchers, own_watchers), ""},
                  {"leases", model_is_fresh(model, &model->lease_list) ? model->leases : NAN, ""},
                  {"txn", model->txn_rate, "/s"},
                  {"keys", model->keys, ""}};
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        int field = 5 + (int)strlen(values[i].unit);
        if (x + (int)strlen(values[i].label) + 1 + field >= right) continue;
        char text[48];
        snprintf(text, sizeof(text), "%s%s", units_whole(values[i].value).text, values[i].unit);
        x = draw_value(canvas, x, y, values[i].label, text, field);
    }
    if (right > 0) canvas_text(canvas, right, y, STYLE_NORMAL, units_clock(model->wall).text);
}

/* The sign stands before a title that is aligned to the right, and after any other. */
static void draw_sort_sign(const struct list *list, const struct table_layout *layout, struct canvas *canvas,
                           int y)
{
    struct table_slot sorted = table_slot(layout, list->sort - 1);
    if (sorted.width == 0) return;
    int size = (int)strlen(sorted.title);
    int x = sorted.align == TABLE_RIGHT ? sorted.x + sorted.width - size - 1 : sorted.x + size;
    canvas_text(canvas, x, y, STYLE_KEY, list->descends ? canvas->glyphs->opened : canvas->glyphs->rising);
}

static void draw_table(const struct list *list, struct canvas *canvas, int y, int end)
{
    struct table_layout layout;
    member_table_layout(&layout, list->model, canvas, list->hidden, TABLE_X, end - TABLE_X);
    table_draw_header(canvas, &layout, y);
    if (list->sort > 0) draw_sort_sign(list, &layout, canvas, y);
    for (size_t nth = 0; list_visible(&list->view, nth) != NULL; nth++) {
        const struct row *row = list_visible(&list->view, nth);
        member_table_draw(list->model, row->item, &layout, canvas, ++y);
        if (row == list_selected(&list->view)) view_draw_cursor(canvas, 0, y, end);
    }
}

/* It begins in the top edge at column x, and goes on in the bottom edge. */
static void draw_origin(struct canvas *canvas, struct panel table, int x, const char *origin)
{
    int room = table.width - 3 - x;
    struct bytes first = room > 0 ? wrap_next(&origin, (struct wrap){.columns = room}) : BYTES_LITERAL("");
    char part[CANVAS_SIZE_MAX];
    snprintf(part, sizeof(part), "%.*s", (int)first.size, first.data);
    panel_remark(canvas, table, x, STYLE_DIM, part);
    table.y += table.height - 1;
    int left = snprintf(part, sizeof(part), "%s", origin);
    char *aside = strrchr(part, '('); /* it is left out rather than cut */
    if (left > table.width - 4 && aside != NULL && aside > part) aside[-1] = 0;
    panel_remark(canvas, table, 1, STYLE_DIM, part);
}

static void draw_members(const struct overview *overview, const struct model *model, struct canvas *canvas)
{
    const struct selection *rows = &overview->list.window;
    int x = panel_draw(canvas, overview->table, STYLE_TITLE, "members");
    char text[MODEL_TEXT] = "";
    if (overview->list.view.filter[0] != 0)
        snprintf(text, sizeof(text), "/%.100s: %zu of %zu", overview->list.view.filter,
                 overview->list.row_count, model->member_count);
    else if (overview->list.row_count > rows->height)
        snprintf(text, sizeof(text), "%zu-%zu of %zu", rows->top + 1, rows->top + rows->height,
                 overview->list.row_count);
    x = panel_remark(canvas, overview->table, x, STYLE_WARNING, text);
    if (overview->origin != NULL) draw_origin(canvas, overview->table, x, overview->origin);
    draw_table(&overview->list, canvas, overview->table.y + 1, canvas->width - 1);
}

static void overview_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct overview *overview = (const struct overview *)view;
    draw_title(model, canvas);
    draw_activity(model, (double)latest_changes_watchers(&overview->latest), canvas);
    if (overview->table.height > 0) draw_members(overview, model, canvas);
    if (overview->findings.height > 0) panel_draw_findings(canvas, overview->findings, model);
    if (overview->changes.height > 0) panel_draw_changes(canvas, overview->changes, model, &overview->latest);
    if (overview->links.height > 0) panel_draw_links(canvas, overview->links, model);
    for (int i = 0; i < CHARTS_OF_OVERVIEW; i++)
        if (overview->charts[i].height > 0)
            panel_draw_chart(canvas, overview->charts[i], model, (enum panel_chart)i, 0);
    if (overview->events.height > 0) panel_draw_events(canvas, overview->events, model);
    if (overview->writers.height > 0) panel_draw_writers(canvas, overview->writers, model, false);
    /* Only our members tell who their clients are. */
    if (overview->busiest.height > 0 && model->clients.now != NULL)
        panel_draw_clients(canvas, overview->busiest, model);
    if (overview->busiest.height > 0 && model->clients.now == NULL)
        panel_draw_writers(canvas, overview->busiest, model, true);
    if (overview->space.height > 0) panel_draw_space(canvas, overview->space, model);
}

/* ---- Layout ---- */

static struct overview *overview_of(struct view *view)
{
    return (struct overview *)view;
}

static int least(int a, int b)
{
    return a < b ? a : b;
}

static int most(int a, int b)
{
    return a > b ? a : b;
}

static void arrange_charts(struct overview *overview, struct panel area, int lanes)
{
    int columns = area.width >= 3 * CHART_WIDTH ? 3 : area.width >= 2 * CHART_WIDTH_SMALL ? 2 : 1;
    int height = most(lanes + PANEL_FRAME, CHART_HEIGHT_LEAST);
    int rows = most(1, least(area.height / height, CHARTS_OF_OVERVIEW / columns));
    /* Higher charts are better than the last two. */
    if (rows > 2 && area.height / rows < height + lanes) rows--;
    for (int row = 0; row < rows; row++) {
        /* A whole number of rows for each lane, as long as the charts below have enough. */
        int left = rows - row - 1, share = area.height / (left + 1) - PANEL_FRAME;
        int own = (share + lanes - 1) / lanes * lanes + PANEL_FRAME;
        if (area.height - own < left * height) own = most(own - lanes, height);
        struct panel line = panel_cut_rows(&area, left == 0 ? area.height : own);
        for (int column = 0; column < columns; column++)
            overview->charts[row * columns + column] =
                panel_cut_columns(&line, line.width / (columns - column));
    }
}

/* The events are among them unless they have a place already. */
static void arrange_lists(struct overview *overview, struct panel line)
{
    struct panel *lists[] = {&overview->events, &overview->writers, &overview->busiest, &overview->space};
    int count = (int)(sizeof(lists) / sizeof(lists[0]));
    int first = overview->events.height > 0, end = least(first + most(line.width / LIST_WIDTH, 1), count);
    for (int i = first; i < count; i++) *lists[i] = panel_cut_columns(&line, line.width / most(end - i, 1));
}

/* From the top: members, findings beside the links, changes, charts, lists. If rows are few, findings come first,
 * then the changes and the lists, and the charts get what is left. */
static void arrange(struct overview *overview, const struct model *model, struct panel rest)
{
    int frame = 1 + PANEL_FRAME, member_rows = most((int)overview->list.row_count, 1);
    member_rows = least(member_rows, most((rest.height - frame) / 2, 1));
    overview->table = panel_cut_rows(&rest, member_rows + frame);
    selection_fit(&overview->list.window, overview->list.row_count, (size_t)member_rows);

    struct panel links = panel_links_size(model);
    if (rest.width < links.width + FINDINGS_WIDTH || rest.height < links.height + LIST_LEAST)
        links = (struct panel){0};
    int beside =
        rest.width - links.width >= FINDINGS_WIDTH + LIST_WIDTH + 20 && rest.height >= 4 * CHART_HEIGHT
            ? (rest.width - links.width) * 2 / 5
            : 0;
    int findings = least(panel_findings_height(model, rest.width - links.width - beside),
                         most(rest.height - LIST_LEAST, LIST_LEAST));
    findings = most(least(findings, most(rest.height / 2, FINDINGS_HEIGHT)),
                    most(links.height, rest.height >= 3 * CHART_HEIGHT ? FACTS_HEIGHT : 0));
    int lists =
        least(most(rest.height / 5, beside > 0 ? 0 : (int)model->event_count + PANEL_FRAME), LIST_MOST);
    int changes = model->is_playback ? 0 : least(CHANGES_HEIGHT, rest.height - findings - LIST_LEAST);
    if (changes < LIST_LEAST) changes = 0;
    int chart_least = model->event_count > 1 ? CHART_HEIGHT_LEAST + 1 : CHART_HEIGHT;
    lists = most(least(lists, rest.height - findings - changes - chart_least), LIST_LEAST);
    /* A small screen has no row to spare for saying that there are no events. */
    if (model->event_count == 0 && rest.height < 3 * CHART_HEIGHT) lists = 0;
    int charts = rest.height - findings - changes - lists;
    if (charts < CHART_HEIGHT_LEAST || rest.width < CHART_WIDTH_LEAST) {
        if (changes > 0 && model->event_count <= 1) changes += charts;
        charts = 0;
    }

    struct panel line = panel_cut_rows(&rest, rest.height < LIST_LEAST ? 0 : findings);
    overview->findings = panel_cut_columns(&line, line.width - links.width - beside);
    overview->events = panel_cut_columns(&line, beside);
    overview->links = panel_cut_columns(&line, links.width);
    overview->changes = panel_cut_rows(&rest, changes);
    memset(overview->charts, 0, sizeof(overview->charts));
    arrange_charts(overview, panel_cut_rows(&rest, charts), most((int)model->member_count, 1));
    arrange_lists(overview, panel_cut_rows(&rest, rest.height < LIST_LEAST ? 0 : rest.height));
}

static void overview_layout(struct view *view, const struct model *model, int width, int height)
{
    struct overview *overview = overview_of(view);
    list_arrange(&overview->list, model);
    arrange(overview, model, (struct panel){0, HEADER_ROWS, width, most(height - HEADER_ROWS, 0)});
}

static void overview_note(struct view *view, const struct model *model)
{
    struct overview *overview = overview_of(view);
    bool is_seen = app_shows(view->app, &view_overview) && overview->changes.height > 0;
    latest_changes_tick(&overview->latest, model, is_seen ? app_feeds(view->app) : NULL);
}

static void overview_deinit(struct view *view)
{
    latest_changes_deinit(&overview_of(view)->latest);
}

void view_overview_set_origin(struct view *view, const char *origin)
{
    overview_of(view)->origin = origin;
}

/* ---- Keys ---- */

static void run_open(struct view *view, struct app *app)
{
    app_follow(app, place_of_member(member_rows_selected(view)->serial, app_scratch(app)));
}

static const char *why_not_copy(const struct view *view)
{
    return member_rows_selected(view)->endpoint[0] == 0 ? "this member has no endpoint" : NULL;
}

static void run_copy(struct view *view, struct app *app)
{
    const char *endpoint = member_rows_selected(view)->endpoint;
    app_copy(app, bytes_from_string(endpoint), "%s", endpoint);
}

static const char *why_not_mark(const struct view *view)
{
    (void)view;
    return "nothing here acts on several members; 6 lists them with their actions";
}

static const struct binding bindings[] = {
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter",
     "member",
     "open the page of the selected member",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_open},
    {{'y'},
     "y",
     "copy",
     "copy the selected member's endpoint to the terminal's clipboard",
     BINDING_BOTTOM | BINDING_ROW,
     run_copy,
     .why_not = why_not_copy},
    {{' '}, "Space", "mark", .why_not = why_not_mark},
};

static void overview_click(struct view *view, struct app *app, int x, int y)
{
    struct overview *overview = overview_of(view);
    int nth = y - overview->table.y - 2;
    const struct row *row = nth >= 0 ? list_visible(view, (size_t)nth) : NULL;
    (void)x;
    if (row == NULL) return;
    if (row == list_selected(view))
        run_open(view, app);
    else
        list_move(view, (row - overview->list.rows) - (long)overview->list.window.selected);
}

static const struct list_type overview_list = {
    LIST_COLUMNS(member_table_columns),
    .fill = member_rows_fill,
    .cell = member_table_cell,
};

const struct view_type view_overview = {
    .name = "overview",
    .help = "the cluster at a glance",
    .size = sizeof(struct overview),
    VIEW_BINDINGS(bindings),
    VIEW_FILTER,
    .legend = "leader (5m)\tthe time since its election, if etcdtop has seen that\n"
              "put, range, txn\twrites, reads and transactions per second in the whole cluster\n"
              "watch, leases\thow many there are, without etcdtop's own watchers\n" MEMBER_LEGEND,
    .list = &overview_list,
    .completeness = list_completeness,
    .note = overview_note,
    .deinit = overview_deinit,
    .layout = overview_layout,
    .draw = overview_draw,
    .click = overview_click,
    .move = list_move,
    .page = list_page,
    .recall = list_recall,
    .where = list_where,
    .go = list_go,
    .wheel_rows = 1,
};
