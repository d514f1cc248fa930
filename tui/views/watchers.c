/* The watchers view shows how many watchers each member serves, and how many of them are behind. The numbers
 * come from /metrics, which does not tell which keys are watched. */
#include "tui/views/watchers.h"

#include "tools/triage/units.h"
#include "tui/app/list.h"
#include "tui/views/panels.h"

enum { MEMBER, WATCHERS, STREAMS, SLOW, PENDING, RATE };

static const struct column columns[] = {
    [MEMBER] = {"MEMBER", COLUMN_NAME, 0, "the member that serves the watchers"},
    [WATCHERS] = {"WATCHERS", COLUMN_NUMBER, 1, "watches of all programs, this one included"},
    [STREAMS] = {"STREAMS", COLUMN_NUMBER, 2, "gRPC streams, each of which may carry many watches"},
    [SLOW] = {"SLOW", COLUMN_NUMBER, 3, "watchers that are behind"},
    [PENDING] = {"PENDING", COLUMN_NUMBER, 4, "events that have not been sent to watchers yet"},
    [RATE] = {"EVENTS/s", COLUMN_NUMBER, 5, "events that are sent to watchers"},
};

enum style watchers_summarize(const struct model *model, struct buf *out)
{
    double slow = 0;
    bool is_known = model->member_count > 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->has_metrics && model_scrape(member, 0)->slow_watchers > 0)
            slow += model_scrape(member, 0)->slow_watchers;
        is_known &= member->has_metrics;
    }

    if (is_known)
        buf_printf(out, "%s watcher%s, yours included; ", units_whole(model->watchers).text,
                   model->watchers == 1 ? "" : "s");
    else
        buf_printf(out, "Not all members report their watchers%s", slow > 0 ? "; " : "");
    if (slow > 0)
        buf_printf(out, "%s %s behind", units_whole(slow).text, slow == 1 ? "is" : "are");
    else if (is_known)
        buf_append_string(out, "none is behind");
    return slow > 0 ? STYLE_WARNING : STYLE_DIM;
}

static struct completeness fill(struct list *list, const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        list_add(list,
                 (struct row){place_of_member(model->members[i]->serial, list->arena).scope,
                              model->members[i],
                              .name =
                                  arena_copy(list->arena,
                                             bytes_from_string(model_member_label(model->members[i]).text))});

    struct buf summary = {0};
    enum style style = watchers_summarize(model, &summary);
    list_note(list, style, "%s.", buf_string(&summary));
    buf_deinit(&summary);
    return view_members_completeness(&list->view, model);
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct model_member *member = item;
    const struct scrape *scrape = model_scrape(member, 0);
    (void)list;
    if (column == MEMBER) {
        cell_text(cell, STYLE_ACCENT, "%s", model_member_label(member).text);
    } else if (!member->has_metrics) {
        cell_unknown(cell);
    } else {
        const double values[] = {[WATCHERS] = scrape->watchers,
                                 [STREAMS] = scrape->watch_streams,
                                 [SLOW] = scrape->slow_watchers,
                                 [PENDING] = scrape->pending_events,
                                 [RATE] = member->event_rate};
        cell_number(cell, values[column], units_whole(values[column]));
        if (column == SLOW && values[column] > 0) cell->style = STYLE_WARNING;
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model_member *member = item;
    pane_title(pane, "watchers of %s", model_member_label(member).text);
    pane_link(pane, "member", place_of_member(member->serial, pane->arena), "%s",
              model_member_label(member).text);
    if (!view_lacks_our_server(list->model))
        pane_link(pane, "who", (struct place){.view = &view_clients}, "the clients, with what they watch");
    if (member->has_metrics && model_scrape(member, 0)->slow_watchers > 0)
        pane_say(pane, "behind", STYLE_WARNING, "their clients read too slowly, or watch an old revision");
}

static const enum panel_chart charts[] = {CHART_WATCHERS, CHART_EVENTS, CHART_SENT, CHART_REQUESTS, CHARTS};

static int measure_charts(const struct list *list, int width)
{
    return list->model->begun != 0 ? panel_charts_height(width, list->model, charts, 0) : 0;
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type watchers_list = {
    .none = "no members",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_charts,
    .measure_figure = measure_charts,
};

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_ask_for_stream(app, NULL);
}

static const struct binding bindings[] = {
    {{'a'}, "a", "add", "watch a prefix yourself", BINDING_BOTTOM, run_add, .why_not = app_why_not_watch},
};

const struct view_type view_watchers = {
    .name = "watchers",
    .help = "how many watchers each member serves, and whether they are behind",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(watchers_list),
};
