/* The streams view lists the watch streams that are open in this etcdtop. */
#include "shell/present/value_text.h"
#include "tools/triage/units.h"
#include "tui/app/list.h"
#include "tui/views/panels.h"
#include "tui/views/watchers.h"

enum { NUMBER, NAME, STATE, RATE, COUNT, TIME, LAST };

static const struct column columns[] = {
    [NUMBER] = {"#", COLUMN_NUMBER, 0, "its number, for \\unwatch"},
    [NAME] = {"WATCHES", COLUMN_NAME, 0, "a key, a range, or a prefix with three dots"},
    [STATE] = {"STATE", COLUMN_TEXT, 1,
               "resting: the tab has opened it, and nobody looks or writes are too many"},
    [RATE] = {"EVENTS/s", COLUMN_NUMBER, 2, "events in the last second"},
    [COUNT] = {"EVENTS", COLUMN_NUMBER, 3, "events since it was opened"},
    [TIME] = {"LAST", COLUMN_TEXT, 4, "when the last event happened"},
    [LAST] = {"EVENT", COLUMN_NAME, 3, "the last event"},
};

static const char *name_of(const struct stream *stream, struct arena *arena)
{
    struct buf name = {0};
    stream_name(stream, &name);
    return arena_take_text(arena, &name);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    const struct stream_list *streams = app_streams(list->view.app);
    for (size_t i = 0; i < streams->count; i++)
        list_add(list, (struct row){app_place_of_stream(streams->items[i], list->arena).scope,
                                    streams->items[i], .name = buf_bytes(&streams->items[i]->key)});

    struct buf summary = {0};
    enum style style = watchers_summarize(model, &summary);
    list->title = "your streams";
    list_note(list, style, "%s. :watchers has them by member.", buf_string(&summary));
    buf_deinit(&summary);
    return completeness_complete();
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct stream *stream = item;
    const struct event_queue *recent = &stream->recent;
    const struct stream_event *last = recent->count > 0 ? event_queue_at(recent, recent->count - 1) : NULL;
    if (column == NUMBER) {
        size_t number = stream_list_find(app_streams(list->view.app), stream->serial) + 1;
        cell_number(cell, (double)number, units_grouped((int64_t)number));
    } else if (column == NAME) {
        cell->style = STYLE_ACCENT;
        stream_name(stream, &cell->text);
    } else if (column == STATE) {
        cell_text(cell, watch_feed_has_failed(&stream->feed) ? STYLE_BAD : STYLE_NORMAL, "%s",
                  stream_state_name(stream));
    } else if (column == RATE) {
        cell_number(cell, ring_at(&stream->rates, 0), units_whole(ring_at(&stream->rates, 0)));
    } else if (column == COUNT) {
        cell_number(cell, (double)stream->count, units_whole((double)stream->count));
    } else if (last != NULL && column == TIME) {
        cell_text(cell, STYLE_NORMAL, "%s", stream_event_time(last, list->model->wall).text);
    } else if (last != NULL) {
        cell_text(cell, STYLE_NORMAL, "%s ", stream_kind_name(last->kind));
        if (last->key.size > 0) value_format_line(buf_bytes(&last->key), &cell->text);
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct stream *stream = item;
    (void)list;
    pane_title(pane, "%s", name_of(stream, pane->arena));
    pane_link(pane, "events", app_place_of_stream(stream, pane->arena), "%s", pane->title);
    if (watch_feed_has_failed(&stream->feed)) pane_say(pane, "ended", STYLE_BAD, "%s", stream->feed.why);
    if (stream->file != NULL) pane_say(pane, "saved to", STYLE_NORMAL, "%s", stream->file_name);
    if (stream->budget != NULL)
        pane_say(pane, "limits", STYLE_DIM, "it runs only while it is shown and writes are few");
}

static struct stream *selected(const struct view *view)
{
    return (struct stream *)(uintptr_t)list_item(view);
}

static void draw_rate(const struct list *list, struct canvas *canvas, struct panel area)
{
    if (selected(&list->view) != NULL)
        panel_draw_history(canvas, area, list->model, "events/s", &selected(&list->view)->rates, units_whole);
}

static const struct list_type streams_list = {
    .none = "No streams yet: press a to start one, or w on a key.",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_rate,
};

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_ask_for_stream(app, NULL);
}

static void run_edit(struct view *view, struct app *app)
{
    app_ask_for_stream(app, selected(view));
}

static void run_end(struct view *view, struct app *app)
{
    app_unwatch(app, selected(view));
}

static void run_save(struct view *view, struct app *app)
{
    app_save_stream(app, selected(view));
}

static const char *save_label(const struct view *view)
{
    return selected(view)->file != NULL ? "stop saving" : "file";
}

static const struct binding bindings[] = {
    LIST_ADD("watch a key or a prefix in a new stream, optionally from the past", 0, run_add,
             app_why_not_watch),
    LIST_EDIT("change what the selected stream watches", BINDING_ROW, run_edit, app_why_not_watch),
    LIST_DELETE("end", "close the selected stream: unwatch", BINDING_ROW, run_end),
    {{'f'},
     "f",
     "file",
     "save the stream's events to a file; press again to stop",
     BINDING_BOTTOM | BINDING_ROW,
     run_save,
     .relabel = save_label},
};

const struct view_type view_streams = {
    .name = "streams",
    .help = "the watches that you have opened here",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(streams_list),
};
