/* The user's own watch streams, and the number of watchers per member and how many are behind. Members do not
 * report which keys others watch. */
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/stream.h"
#include "tui/screen/sparkline.h"
#include "tui/views/panels.h"

#include <math.h>
#include <stdio.h>

enum stream_column {
    STREAM_NAME,
    STREAM_TREND,
    STREAM_RATE,
    STREAM_COUNT,
    STREAM_TIME,
    STREAM_LAST,
    STREAM_COLUMNS
};

static const struct table_column stream_columns[STREAM_COLUMNS] = {
    [STREAM_NAME] = {"YOUR STREAMS", 18, 50, TABLE_NAME, 0},
    [STREAM_TREND] = {"THE LAST WHILE", 14, 40, TABLE_LEFT, 4},
    [STREAM_RATE] = {"EVENTS/s", 8, 0, TABLE_RIGHT, 1},
    [STREAM_COUNT] = {"EVENTS", 6, 0, TABLE_RIGHT, 2},
    [STREAM_TIME] = {"LAST", 8, 0, TABLE_LEFT, 3},
    [STREAM_LAST] = {"EVENT", 16, 80, TABLE_NAME, 2},
};

static const struct table_column columns[] = {
    {"MEMBER", 12, 24, TABLE_NAME, 0}, {"WATCHERS", 8, 0, TABLE_RIGHT, 1}, {"STREAMS", 7, 0, TABLE_RIGHT, 2},
    {"SLOW", 5, 0, TABLE_RIGHT, 3},    {"PENDING", 7, 0, TABLE_RIGHT, 4},  {"EVENTS/s", 8, 0, TABLE_RIGHT, 5},
};

enum { COLUMNS = sizeof(columns) / sizeof(columns[0]), COLUMN_SLOW = 3 };

struct watches {
    struct sheet sheet;
    size_t shown[STREAMS_MAX], shown_count; /* the streams that pass the filter */
    size_t order[MODEL_MEMBERS_MAX];        /* order of the members' rows */
};

static struct watches *watches_of(struct view *view)
{
    return (struct watches *)view;
}

/* ---- One's own ---- */

static void write_stream(struct page *page, const struct table_layout *layout, const struct stream *stream)
{
    const struct table_row row = {page->canvas, layout, page_row(page, NULL), .is_live = true};
    if (row.y < 0) return;

    struct buf name = {0}, event = {0};
    stream_name(stream, &name);
    table_put(&row, STREAM_NAME, STYLE_ACCENT, buf_string(&name));
    table_put(&row, STREAM_RATE, STYLE_NORMAL, units_whole(ring_at(&stream->rates, 0)).text);
    table_put(&row, STREAM_COUNT, STYLE_NORMAL, units_whole((double)stream->count).text);
    buf_deinit(&name);

    struct table_slot trend = table_slot(layout, STREAM_TREND);
    sparkline_draw(page->canvas, trend.x, row.y, trend.width, 1, &stream->rates, 1);
    canvas_live(page->canvas, trend.x, row.y, trend.width);

    const struct stream_event *last =
        stream->recent.count == 0 ? NULL : event_queue_at(&stream->recent, stream->recent.count - 1);
    bool has_failed = watch_feed_has_failed(&stream->feed);
    if (has_failed) {
        buf_printf(&event, "ended: %s", stream->feed.why);
    } else if (last != NULL) {
        buf_printf(&event, "%s ", stream_kind_name(last->kind));
        buf_append_bytes(&event, buf_bytes(&last->key));
    }
    if (last != NULL)
        table_put(&row, STREAM_TIME, STYLE_NORMAL,
                  last->wall == 0 ? "earlier" : units_clock(last->wall).text);
    table_put(&row, STREAM_LAST, has_failed ? STYLE_BAD : STYLE_NORMAL, buf_string(&event));
    buf_deinit(&event);
}

static void write_streams(const struct watches *watches, struct page *page)
{
    const struct stream_list *streams = app_streams(watches->sheet.view.app);
    struct table_layout layout;
    if (watches->shown_count == 0) {
        page_empty(page, &watches->sheet, completeness_complete(),
                   "No streams yet: press a to start one, or w on a key.");
        page_line(page);
        return;
    }
    page_table(page, &layout, stream_columns, STREAM_COLUMNS);
    for (size_t i = 0; i < watches->shown_count; i++)
        write_stream(page, &layout, streams->items[watches->shown[i]]);
    page_line(page);
}

/* ---- Those of the members ---- */

static double value_of(const struct model_member *member, size_t column)
{
    const struct scrape *scrape = model_scrape(member, 0);
    const double values[COLUMNS] = {NAN,
                                    scrape->watchers,
                                    scrape->watch_streams,
                                    scrape->slow_watchers,
                                    scrape->pending_events,
                                    member->event_rate};
    return member->has_metrics ? values[column] : NAN;
}

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct model_member *member = ((const struct model *)context)->members[item];
    struct sheet_value value = {.number = value_of(member, column)};
    if (column == 0) snprintf(value.text, sizeof(value.text), "%s", model_member_label(member).text);
    return value;
}

static void write_row(struct page *page, const struct table_layout *layout, const struct model_member *member)
{
    const struct table_row row = {page->canvas, layout, page_row(page, NULL), .is_live = true};
    table_put(&row, 0, STYLE_ACCENT, model_member_label(member).text);
    for (size_t column = 1; column < COLUMNS; column++) {
        double value = value_of(member, column);
        bool warn = column == COLUMN_SLOW && value > 0;
        table_put(&row, column, warn ? STYLE_WARNING : STYLE_NORMAL, units_whole(value).text);
    }
}

static void watches_layout(struct view *view, const struct model *model, int width, int height)
{
    struct watches *watches = watches_of(view);
    const struct stream_list *streams = app_streams(view->app);
    watches->shown_count = 0;
    for (size_t i = 0; i < streams->count; i++) {
        struct buf name = {0};
        stream_name(streams->items[i], &name);
        if (sheet_passes(&watches->sheet, buf_string(&name))) watches->shown[watches->shown_count++] = i;
        buf_deinit(&name);
    }
    sheet_order(&watches->sheet, watches->order, model->member_count, sort_value, model);
    sheet_layout(view, model, width, height);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    struct table_layout layout;
    double slow = 0;
    bool is_known = true;
    const struct watches *watches = (const struct watches *)sheet;
    write_streams(watches, page);
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[watches->order[i]];
        write_row(page, &layout, member);
        double more = value_of(member, COLUMN_SLOW);
        if (more > 0) slow += more;
        is_known &= member->has_metrics;
    }
    page_heading(page, "what it means");
    if (slow > 0)
        page_note(page, STYLE_WARNING,
                  "%s watchers are behind: their clients read too slowly, or watch an old revision.",
                  units_whole(slow).text);
    else if (is_known)
        page_note(page, STYLE_GOOD, "No watcher is behind.");
    else
        page_note(page, STYLE_DIM, "Not all members report whether watchers are behind.");
    page_note(page, STYLE_DIM, "Pending: events not yet sent to watchers. Numbers are from /metrics.");
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const enum panel_chart charts[] = {CHART_WATCHERS, CHART_EVENTS, CHART_SENT, CHART_REQUESTS,
                                              CHARTS};
    panel_draw_sheet(view, model, canvas, charts, 0);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    size_t own = app_streams(sheet->view.app)->count;
    buf_printf(out, "%s watcher%s", units_whole(model->watchers).text, model->watchers == 1 ? "" : "s");
    if (own > 0) buf_printf(out, ", %zu yours", own);
}

/* ---- Keys ---- */

/* The first rows are streams, followed by the members. */
static struct stream *selected_stream(const struct watches *watches)
{
    size_t at = watches->sheet.selected;
    return at < watches->shown_count ? app_streams(watches->sheet.view.app)->items[watches->shown[at]] : NULL;
}

static void choose(struct sheet *sheet, struct app *app)
{
    struct watches *watches = watches_of(&sheet->view);
    if (selected_stream(watches) != NULL) {
        app_streams(app)->selected = watches->shown[sheet->selected];
        app_open(app, &view_stream);
        return;
    }
    const struct model *model = app_model(app);
    size_t member = sheet->selected - watches->shown_count;
    if (member >= model->member_count) return;
    app_follow(app, place_of_member(model->members[watches->order[member]]->serial, app_scratch(app)));
}

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_ask_for_stream(app, NULL);
}

static void run_edit(struct view *view, struct app *app)
{
    struct stream *stream = selected_stream(watches_of(view));
    if (stream != NULL) app_ask_for_stream(app, stream);
}

static void run_copy(struct view *view, struct app *app)
{
    const struct stream *stream = selected_stream(watches_of(view));
    if (stream != NULL) app_copy(app, buf_bytes(&stream->key), "the key that it watches");
}

static void run_end(struct view *view, struct app *app)
{
    struct stream *stream = selected_stream(watches_of(view));
    if (stream == NULL)
        app_message(app, MODEL_NOTE, "select one of your streams to close it");
    else
        app_unwatch(app, stream);
}

static void run_save(struct view *view, struct app *app)
{
    struct stream *stream = selected_stream(watches_of(view));
    if (stream == NULL)
        app_message(app, MODEL_NOTE, "select one of your streams to save it");
    else
        app_save_stream(app, stream);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    (void)model;
    const struct stream *stream = selected_stream((const struct watches *)view);
    if (binding->run == run_save && stream != NULL && stream->file != NULL) return "stop saving";
    bool needs_stream = binding->flags != 0 && binding->run != run_add && binding->run != sheet_choose;
    return stream == NULL && needs_stream ? NULL : binding->label;
}

static const struct binding bindings[] = {
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter",
     "open",
     "show the events of the selected stream, or the member's page",
     BINDING_BOTTOM,
     .run = sheet_choose},
    LIST_ADD("watch a key or a prefix in a new stream, optionally from the past", 0, run_add),
    LIST_EDIT("change what the selected stream watches", 0, run_edit),
    LIST_DELETE("end", "close the selected stream", 0, run_end),
    LIST_COPY("copy the key that it watches", run_copy),
    {{'f'},
     "f",
     "file",
     "save the stream's events to a file; press again to stop",
     BINDING_BOTTOM,
     .run = run_save},
    SHEET_TABLE,
    SHEET_BINDINGS,
};

const struct view_type view_watches = {
    .name = "watches",
    .keys = {'w'},
    .shown = "w",
    .help = "your streams of changes, and each member's watchers",
    .size = sizeof(struct watches),
    VIEW_BINDINGS(bindings),
    .completeness = view_always_complete,
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    VIEW_FILTER,
    .layout = watches_layout,
    .draw = draw,
    .write = write_page,
    .headline = headline,
    .choose = choose,
    .hint = hint,
};
