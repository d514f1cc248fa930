/* Lays out and draws the watch view: a table for each stream that fits, and below them the selected change. */
#include "tui/views/stream_internal.h"

#include "base/array.h"
#include "tui/app/short_names.h"
#include "tui/data/fetch_status.h"
#include "tui/data/value_paint.h"
#include "tui/screen/bar.h"
#include "tui/views/stream_value.h"
#include "tui/views/text_box.h"
#include "tui/views/value_viewer.h"
#include "tui/views/watchers.h"

#include <inttypes.h>
#include <math.h>
#include <sys/param.h>

enum {
    TABLE_WIDTH = 78,        /* the minimum width of each table when tables are side by side */
    TABLE_HEIGHT = 5,        /* the minimum height of each table when tables are stacked */
    SUMMARY_MIN_HEIGHT = 16, /* the minimum screen height for the summary line about all watchers */
    GAP = 2,                 /* blanks between columns */
    AUTHOR_WIDTH_MAX = 24,
    KEY_WIDTH_MIN = 14,
    VALUE_WIDTH_MIN = 16,       /* the width that VALUE keeps before TIME or REV is shown */
    VALUE_WIDTH_PREFERRED = 28, /* the width that VALUE keeps before SIZE or BY is shown */
};

enum { TIME, REVISION, KIND, KEY, AUTHOR, VALUE, SIZE };

static const char *const titles[STREAM_COLUMNS] = {"TIME", "REV", "EVENT", "KEY", "BY", "VALUE", "SIZE"};

static struct completeness completeness_of(const struct stream *stream, const struct model *model)
{
    return fetch_status_replicated(model, stream_completeness(stream));
}

struct completeness stream_view_completeness(const struct view *view, const struct model *model)
{
    if (stream_view_stream(view) != NULL) return completeness_of(stream_view_stream(view), model);
    if (!access_needs_login(&model->access) && (!model->access.is_known || model->revision <= 0))
        return fetch_status_replicated(model, completeness_reading(0, "which keys you may watch"));
    return completeness_of_prefix(&model->access, BYTES_EMPTY);
}

/* ---- Columns ---- */

static void read_keys(const struct stream_window *window, struct short_names *names)
{
    names->are_keys = true;
    for (const struct stream_event *event; (event = stream_window_visible(window, names->count)) != NULL;)
        short_names_add(names, buf_bytes(&event->key));
}

static void widen(int *width, struct bytes text)
{
    *width = MAX(*width, canvas_measure(text));
}

static void measure_columns(struct stream_table *table, const struct model *model)
{
    const struct stream_window *window = &table->stream->window;
    int *widths = table->widths;
    if (table->measured_serial != table->stream->serial) memset(table->widths, 0, sizeof(table->widths));
    table->measured_serial = table->stream->serial;

    struct short_names names = {.count = 0};
    read_keys(window, &names);
    widths[KEY] = MAX(widths[KEY], short_names_width(&names));
    for (size_t row = 0; row < names.count; row++) {
        const struct stream_event *event = stream_window_visible(window, row);
        widen(&widths[TIME], bytes_from_string(stream_event_time(event, model->wall).text));
        widen(&widths[REVISION], bytes_from_string(units_grouped(event->after.mod_revision).text));
        widen(&widths[KIND], bytes_from_string(stream_kind_name(event->kind)));
        widen(&widths[SIZE], bytes_from_string(stream_event_size(event).text));
        widen(&widths[AUTHOR], buf_bytes(&event->author));
    }
    short_names_deinit(&names);
    widths[AUTHOR] = MIN(widths[AUTHOR], AUTHOR_WIDTH_MAX);
    for (size_t column = 0; column < STREAM_COLUMNS; column++)
        if (column != AUTHOR) widen(&widths[column], bytes_from_string(titles[column]));
}

/* Chooses and places the columns. The key and the value have priority, and each other column is shown only if
 * it leaves enough width for the value. */
static void place_columns(struct stream_table *table)
{
    static const struct {
        size_t column;
        int value_keeps;
    } extras[] = {{TIME, VALUE_WIDTH_MIN},
                  {REVISION, VALUE_WIDTH_MIN},
                  {AUTHOR, VALUE_WIDTH_PREFERRED},
                  {SIZE, VALUE_WIDTH_PREFERRED}};
    struct panel inside = panel_inside(table->panel);
    int widths[STREAM_COLUMNS] = {[KIND] = table->widths[KIND]};
    int room = inside.width - widths[KIND] - GAP;
    widths[KEY] = MIN(table->widths[KEY], MAX(room - GAP - VALUE_WIDTH_MIN, MIN(room, KEY_WIDTH_MIN)));
    room -= widths[KEY] + GAP;

    for (size_t i = 0; i < ARRAY_COUNT(extras); i++) {
        int width = table->widths[extras[i].column];
        if (width == 0 || room - width - GAP < extras[i].value_keeps) continue;
        widths[extras[i].column] = width;
        room -= width + GAP;
    }
    if (room >= table->widths[VALUE]) widths[VALUE] = room;

    table->columns.count = 0;
    for (size_t column = 0; column < STREAM_COLUMNS; column++) {
        if (widths[column] <= 0) continue;
        enum table_align align = column == REVISION || column == SIZE ? TABLE_RIGHT : TABLE_LEFT;
        table->columns.shown[table->columns.count++] =
            (struct table_slot){column, titles[column], align, inside.x, widths[column]};
        inside.x += widths[column] + GAP;
    }
}

/* ---- the details pane ---- */

static void describe_gap(const struct stream_event *gap, struct pane *pane)
{
    pane_title(pane, "rev %s to %s", units_grouped(gap->at.revision).text,
               units_grouped(gap->end.revision - 1).text);
    pane_say(pane, NULL, STYLE_WARNING, "These revisions were compacted, so their events cannot be read.");
}

static void describe_change(const struct stream_event *event, const struct glyphs *glyphs, struct pane *pane)
{
    if (event->before.mod_revision > 0)
        pane_title(pane, "rev %s %s %s", units_grouped(event->before.mod_revision).text, glyphs->arrow,
                   units_grouped(event->at.revision).text);
    else
        pane_title(pane, "rev %s", units_grouped(event->at.revision).text);
    if (stream_event_is_cut(event))
        pane_remark(pane, "the start of the value; Right shows all");
    else if (stream_event_is_put(event))
        pane_remark(pane, "version %" PRId64 ", %s", event->after.version, stream_event_size(event).text);

    if (!stream_event_is_put(event))
        pane_link(pane, "deleted",
                  place_of_version(buf_bytes(&event->key), event->at.revision - 1, pane->arena),
                  "see it, or restore it");
    pane_key(pane, "key", buf_bytes(&event->key));
    if (event->kind == STREAM_LEASE_ENDED || event->kind == STREAM_GONE)
        pane_say(pane, "lease", STYLE_NORMAL, "%016" PRIx64 ", which has ended%s", (uint64_t)event->lease,
                 event->kind == STREAM_GONE ? "; the key may have been deleted before" : "");
    else if (event->lease != 0)
        pane_link(pane, "lease", place_of_lease(event->lease, pane->arena), "%016" PRIx64,
                  (uint64_t)event->lease);
    pane_say(pane, "by", STYLE_NORMAL, "%s", arena_string(pane->arena, buf_bytes(&event->author)));
}

static void describe(struct stream_view *own)
{
    const struct stream_event *event =
        stream_view_chosen_prefix(&own->view) == NULL ? stream_view_event(&own->view) : NULL;
    pane_begin(&own->pane, own->view.app,
               event != NULL ? bytes_of(&event->at, sizeof(event->at)) : BYTES_EMPTY);
    if (event != NULL && event->kind == STREAM_GAP)
        describe_gap(event, &own->pane);
    else if (event != NULL)
        describe_change(event, app_glyphs(own->view.app), &own->pane);
}

/* ---- Layout ---- */

/* Assigns screen areas to the group of streams that contains the selected one. Streams normally stand side by
 * side. A user with limited permissions has one automatic stream for each readable range; those belong
 * together, so they are stacked. */
static void place_tables(struct stream_view *own, struct panel area)
{
    const struct stream_list *streams = own->streams;
    size_t begin = 0, end = streams->count;
    bool is_stacked = end > 0 && streams->items[streams->selected]->budget != NULL;
    if (is_stacked) {
        for (begin = streams->selected; begin > 0 && streams->items[begin - 1]->budget != NULL;) begin--;
        for (end = streams->selected; end < streams->count && streams->items[end]->budget != NULL;) end++;
    }
    size_t room = (size_t)MAX(is_stacked ? area.height / TABLE_HEIGHT : area.width / TABLE_WIDTH, 1);
    size_t count = MIN(MIN(room, end - begin), STREAM_TABLES_MAX);
    own->table_count = count;
    if (count == 0) return;

    size_t first = MIN(begin + (streams->selected - begin) / count * count, end - count);
    for (size_t i = 0; i < count; i++) {
        int left = (int)(count - i);
        own->tables[i].stream = streams->items[first + i];
        own->tables[i].panel = is_stacked ? panel_cut_rows(&area, area.height / left)
                                          : panel_cut_columns(&area, area.width / left);
    }
}

static void show_events(struct stream_view *own, struct stream_table *table)
{
    struct stream_window *window = &table->stream->window;
    stream_window_show(window, own->view.filter, (size_t)MAX(panel_inside(table->panel).height - 1, 1));
    for (size_t row = 0; stream_window_visible(window, row) != NULL; row++)
        stream_event_summarize(stream_window_visible(window, row), &table->stream->values,
                               app_glyphs(own->view.app)->arrow);
}

void stream_view_layout(struct view *view, const struct model *model, int width, int height)
{
    struct stream_view *own = (struct stream_view *)view;
    struct stream *stream = stream_view_stream(view);
    own->has_summary = height >= SUMMARY_MIN_HEIGHT && model->begun != 0;
    struct panel body = {0, FRAME_TOP, width, MAX(height - FRAME_TOP - own->has_summary, 0)};
    own->has_list = own->streams->count > 1 && height >= SUMMARY_MIN_HEIGHT;
    panel_cut_rows(&body, own->has_list);
    own->is_sent = false;
    view->pane = &own->pane;
    if (stream != NULL) stream_window_show(&stream->window, view->filter, stream->window.height);
    /* While the details pane has the focus, pin the selection, so that new events do not replace the one
     * being read. */
    if (stream != NULL && own->pane.at.has_focus) stream->window.is_pinned = true;
    if (stream != NULL && stream_is_held(stream)) stream->prefixes.is_chosen = false;
    /* A filter searches the complete history, unless the samples go on. */
    bool searches = stream != NULL && view->filter[0] != 0 && !stream->sampler.is_sampling;
    if (searches || (stream != NULL && stream_is_held(stream))) stream_make_whole(stream);

    const struct stream_event *selected = stream_view_event(view);
    if (selected == NULL || selected != own->revealed || selected->at.revision != own->revealed_revision)
        own->revealed = NULL;
    place_tables(own, own->frame.table); /* drop tables of streams closed since the last layout */
    stream_view_find_authors(own);
    describe(own);

    /* Request the full height for both the table and the value, because either can use any amount of room. */
    frame_layout(&own->frame, body, (struct frame_request){width, body.height, .value_height = body.height},
                 &own->pane);
    own->prefixes = (struct panel){0};
    if (stream_view_prefixes(view) != NULL) {
        pane_layout(&own->pane, (struct panel){.width = width}); /* hidden, but Enter follows its link */
        own->prefixes = body;
        own->frame.table = panel_cut_rows(&own->prefixes, body.height - MIN(STREAM_PREFIXES_MAX + PANEL_FRAME,
                                                                            body.height * 2 / 5));
    }
    place_tables(own, own->frame.table);
    for (struct stream_table *table = own->tables; table < own->tables + own->table_count; table++) {
        show_events(own, table);
        measure_columns(table, model);
        place_columns(table);
    }
    view->tells_completeness =
        selected == NULL || completeness_of(stream, model).state == COMPLETENESS_COMPLETE;
}

/* ---- Drawing ---- */

static enum style style_of(enum stream_kind kind)
{
    static const enum style styles[] = {
        [STREAM_CREATED] = STYLE_GOOD,        [STREAM_CHANGED] = STYLE_ACCENT, [STREAM_DELETED] = STYLE_BAD,
        [STREAM_LEASE_ENDED] = STYLE_WARNING, [STREAM_GONE] = STYLE_WARNING,   [STREAM_GAP] = STYLE_WARNING};
    return styles[kind];
}

static void draw_event(const struct table_row *line, const struct stream_event *event,
                       const struct model *model)
{
    table_put(line, KIND, style_of(event->kind), stream_kind_name(event->kind));
    table_put(line, REVISION, STYLE_NORMAL, units_grouped(event->after.mod_revision).text);
    if (event->kind == STREAM_GAP) return;
    table_put(line, TIME, STYLE_DIM, stream_event_time(event, model->wall).text);
    table_put(line, SIZE, STYLE_DIM, stream_event_size(event).text);

    struct table_slot author = table_slot(line->layout, AUTHOR), value = table_slot(line->layout, VALUE);
    if (author.width > 0)
        canvas_put(line->canvas, author.x, line->y, author.width, STYLE_DIM, buf_bytes(&event->author));
    if (value.width > 0) stream_value_draw(line->canvas, value.x, line->y, value.width, event);
}

static void draw_events(const struct stream_table *table, const struct model *model, struct canvas *canvas,
                        bool has_focus)
{
    const struct stream_window *window = &table->stream->window;
    struct panel inside = panel_inside(table->panel);
    struct table_slot key = table_slot(&table->columns, KEY);
    struct short_names names = {.count = 0};
    read_keys(window, &names);
    short_names_fit(&names, canvas->glyphs, key.width);

    table_draw_header(canvas, &table->columns, inside.y);
    for (size_t row = 0; row < names.count; row++) {
        const struct stream_event *event = stream_window_visible(window, row);
        const struct table_row line = {canvas, &table->columns, .y = inside.y + 1 + (int)row};
        draw_event(&line, event, model);
        if (event->kind == STREAM_GAP)
            canvas_left(canvas, key.x, line.y, inside.x + inside.width - key.x, STYLE_WARNING,
                        "earlier events were compacted and cannot be read");
        else
            short_names_draw(&names, row, canvas, key.x, line.y, key.width, STYLE_NORMAL);
    }
    short_names_deinit(&names);
    if (has_focus)
        view_draw_cursor(canvas, inside.x - 1, inside.y + 1 + (int)(window->selected - window->top),
                         inside.width + 2);
}

static const char *why_empty(const struct stream *stream)
{
    if (stream->window.filter != NULL && stream_shows_sample(stream))
        return "nothing in this sample matches; Space searches all changes, and a follows a prefix";
    if (stream->window.filter != NULL) return "no event in these revisions matches; Esc shows all";
    if (stream->window.is_paused && stream->window.oldest > 1)
        return "any changes before the pause are compacted; z resumes";
    if (stream->window.is_paused) return "no changes before the pause; z resumes";
    return stream->range_end.size == 0 ? "no changes to exactly this key yet; e watches a prefix"
                                       : "no changes to these keys yet; e watches other keys";
}

/* Writes what the stream is doing, and returns the style for it. */
static enum style write_state(const struct stream *stream, const struct glyphs *glyphs, struct buf *out)
{
    const struct watch_sampler *sampler = &stream->sampler;
    bool is_between_samples = sampler->shows_part && stream->feed.state <= FEED_OPENING;
    bool is_live = (stream->feed.state == FEED_LIVE || is_between_samples) && !stream->window.is_paused;
    if (is_live) buf_printf(out, "%s ", glyphs->good);
    buf_append_string(out, stream_state_name(stream));
    if (stream->window.is_paused && stream->whole_from.revision == 0)
        buf_printf(out, ", %s new", units_whole((double)(stream->count - stream->paused_count)).text);
    if (is_live && sampler->shows_part) {
        buf_append_string(out, ": ");
        watch_sampler_write_share(sampler->taken, sampler->rate, out);
    } else if (is_live && stream_rate(stream) >= 0) {
        buf_printf(out, "  %s/s", units_whole(stream_rate(stream)).text);
    }
    if (is_live && stream->window.is_pinned) buf_append_string(out, "  End follows");
    return watch_feed_has_failed(&stream->feed) ? STYLE_BAD : is_live ? STYLE_GOOD : STYLE_WARNING;
}

static void draw_table_frame(const struct stream_table *table, struct canvas *canvas, bool is_chosen)
{
    const struct stream *stream = table->stream;
    struct buf name = {0}, state = {0}, file = {0};
    stream_name(stream, &name);
    enum style style = write_state(stream, canvas->glyphs, &state);
    if (stream->file != NULL) buf_printf(&file, "saved to %s", stream->file_name);
    if (stream->file_error != 0) buf_append_string(&file, "SAVING FAILED");

    struct panel left = table->panel;
    int x = panel_draw(canvas, left, STYLE_TITLE, "");
    left.width = panel_remark_right(canvas, left, x, style, buf_string(&state)) + 1 - left.x;
    x = panel_remark(canvas, left, x, is_chosen ? STYLE_KEY : STYLE_TITLE, buf_string(&name));
    panel_remark(canvas, left, x, stream->file_error != 0 ? STYLE_BAD : STYLE_NORMAL, buf_string(&file));
    buf_deinit(&name);
    buf_deinit(&state);
    buf_deinit(&file);
}

static void draw_table(const struct stream_view *own, const struct stream_table *table,
                       const struct model *model, struct canvas *canvas)
{
    const struct stream *stream = table->stream;
    struct completeness state = completeness_of(stream, model);
    struct panel inside = panel_inside(table->panel), bottom = table->panel;
    bool has_focus = stream == stream_view_stream(&own->view);
    if (inside.height < 1) return;

    draw_table_frame(table, canvas, has_focus && own->table_count > 1);
    bottom.y += bottom.height - 1;
    if (state.state == COMPLETENESS_COMPLETE)
        panel_remark(canvas, bottom, bottom.x + 1, STYLE_DIM, state.text);
    if (stream->window.events.count == 0)
        view_draw_empty_wrapped(canvas, inside.x, inside.y, inside.width, inside.height, &state,
                                why_empty(stream));
    else if (inside.height > 1)
        draw_events(table, model, canvas, has_focus && stream_view_chosen_prefix(&own->view) == NULL);
}

static void draw_difference(const struct stream_view *own, const struct stream_event *event,
                            struct canvas *canvas)
{
    struct panel area = pane_rest(&own->pane);
    if (area.height < 1) return;
    if (event->kind == STREAM_CHANGED && event->before.version == 0) {
        canvas_left(canvas, area.x, area.y, area.width, STYLE_DIM,
                    "(the previous value is not here; Right looks for it)");
        return;
    }
    if (stream_event_is_cut(event) &&
        bytes_equal(buf_bytes(&event->before.value), buf_bytes(&event->after.value))) {
        canvas_left(canvas, area.x, area.y, area.width, STYLE_DIM, "(both values begin alike)");
        return;
    }

    const struct value_look look = {area.width, stream_view_values(&own->view), canvas->glyphs};
    struct text_box box = {.count = 0};
    /* Draw the diff with one line of context, or with none if that does not fit the pane's height. */
    for (size_t context = 2; context-- > 0 && (box.count == 0 || box.count > (size_t)area.height);) {
        coloured_clear(&box.text);
        value_paint_change(&box.text, buf_bytes(&event->key), buf_bytes(&event->before.value),
                           buf_bytes(&event->after.value), context, &look);
        text_box_split(&box, canvas->glyphs, 0);
    }
    text_box_fit(&box, (size_t)area.height);
    text_box_draw(&box, canvas, area.x, area.y, area.width);

    struct panel bottom = own->pane.panel;
    bottom.y += bottom.height - 1;
    if (box.count > (size_t)area.height)
        panel_remark_right(canvas, bottom, bottom.x + 1, STYLE_DIM, "Right shows the rest");
    text_box_deinit(&box);
}

static void draw_prefixes(const struct stream *stream, struct panel panel, struct canvas *canvas)
{
    enum { RATE_WIDTH = 10, NAME_WIDTH_MAX = 60, BAR_WIDTH_MAX = 40 };
    const struct stream_prefixes *prefixes = &stream->prefixes;
    struct panel area = panel_inside(panel);
    if (area.height < 1) return;
    panel_remark(canvas, panel, panel_draw(canvas, panel, STYLE_TITLE, "where they go"), STYLE_DIM,
                 "estimated; Down selects one, / finds a quiet one");

    int name_width = MIN(area.width / 2, NAME_WIDTH_MAX), bar_x = area.x + name_width + RATE_WIDTH + GAP;
    int bar_width = MIN(area.x + area.width - bar_x, BAR_WIDTH_MAX);
    double rate = stream->sampler.shows_part ? stream->sampler.rate : stream->rate;
    size_t top = (size_t)MAX((int)prefixes->selected + 1 - area.height, 0);
    for (size_t i = top; i < prefixes->count && area.height > 0; i++) {
        const struct stream_prefix *prefix = &prefixes->items[i];
        struct panel row = panel_cut_rows(&area, 1);
        canvas_middle(canvas, row.x, row.y, name_width, STYLE_NORMAL, buf_bytes(&prefix->name));
        canvas_printf(canvas, row.x + name_width, row.y, STYLE_NORMAL, "%*s/s", RATE_WIDTH - 2,
                      units_grouped(llround(prefix->share * rate)).text);
        if (bar_width > 0) bar_draw(canvas, bar_x, row.y, bar_width, STYLE_ACCENT, prefix->share);
        if (prefixes->is_chosen && i == prefixes->selected)
            view_draw_cursor(canvas, row.x - 1, row.y, name_width + RATE_WIDTH + 1);
    }
}

static void write_list_entry(const struct stream_list *streams, size_t at, struct buf *out)
{
    const struct stream *stream = streams->items[at];
    buf_clear(out);
    buf_printf(out, "#%zu ", at + 1);
    stream_name(stream, out);
    if (watch_feed_has_failed(&stream->feed) || stream->window.is_paused)
        buf_printf(out, " (%s)", stream_state_name(stream));
    if (stream->file != NULL) buf_append_string(out, " (saving)");
}

/* Lists the streams in one line, from the first one that leaves room for the selected one. */
static void draw_list(const struct stream_list *streams, struct canvas *canvas)
{
    enum { ENTRY_GAP = 3 };
    struct buf entry = {0};
    size_t first = streams->selected + 1;
    for (int width = 0; first > 0; first--) {
        write_list_entry(streams, first - 1, &entry);
        width += canvas_measure(buf_bytes(&entry)) + ENTRY_GAP;
        if (width > canvas->width && first <= streams->selected) break;
    }

    int x = 1;
    for (size_t i = first; i < streams->count && x < canvas->width; i++) {
        bool is_selected = i == streams->selected;
        write_list_entry(streams, i, &entry);
        if (is_selected) canvas_text(canvas, x - 1, FRAME_TOP, STYLE_KEY, "[");
        x += canvas_put(canvas, x, FRAME_TOP, canvas->width - x, is_selected ? STYLE_KEY : STYLE_DIM,
                        buf_bytes(&entry));
        if (is_selected) canvas_text(canvas, x, FRAME_TOP, STYLE_KEY, "]");
        x += ENTRY_GAP;
    }
    buf_deinit(&entry);
}

static void draw_top_line(const struct stream_view *own, const struct model *model, struct canvas *canvas)
{
    const struct stream *stream = stream_view_stream(&own->view);
    int x = 1 + canvas_text(canvas, 1, 0, STYLE_TITLE, own->view.type->name);
    if (own->streams->count > 1)
        x += 2 + canvas_printf(canvas, x + 2, 0, STYLE_NORMAL, "%zu of %zu", own->streams->selected + 1,
                               own->streams->count);
    if (own->view.filter[0] != 0)
        canvas_printf(canvas, x + 2, 0, STYLE_WARNING, "/%s%s", own->view.filter,
                      stream != NULL && stream_shows_sample(stream) ? "  (in a sample only)" : "");
    else if (stream_view_origin(&own->view) != NULL)
        canvas_text(canvas, x + 2, 0, STYLE_DIM, "Esc stops following");
    else if (own->table_count < own->streams->count)
        canvas_text(canvas, x + 2, 0, STYLE_DIM, "Tab shows the next");
    else if (model->revision > 0)
        canvas_printf(canvas, x + 2, 0, STYLE_DIM, "revision %s", units_grouped(model->revision).text);
}

static void draw_summary(const struct stream *stream, const struct model *model, struct canvas *canvas, int y)
{
    /* A sample is taken in a moment, so the members seldom count its watcher. */
    bool is_watching = stream != NULL && stream->feed.state == FEED_LIVE && !stream->sampler.is_sampling;
    struct buf text = {0};
    enum style style = watchers_summarize(model, is_watching, &text);
    canvas_printf(canvas, 1, y, style, "%s. Press ] to see them.", buf_string(&text));
    buf_deinit(&text);
}

void stream_view_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct stream_view *own = (const struct stream_view *)view;
    const struct stream_event *event = stream_view_event(view);
    const struct panel body = own->frame.body, inside = panel_inside(body);
    draw_top_line(own, model, canvas);
    for (size_t i = 0; i < own->table_count; i++) draw_table(own, &own->tables[i], model, canvas);
    if (own->table_count == 0 && inside.height > 0) {
        struct completeness state = stream_view_completeness(view, model);
        panel_draw(canvas, body, STYLE_TITLE, view->type->name);
        view_draw_empty(canvas, inside.x, inside.y, inside.width, &state,
                        "no stream is open; a watches a prefix");
    }

    if (own->has_list) draw_list(own->streams, canvas);
    if (own->prefixes.height > 0) {
        draw_prefixes(stream_view_stream(view), own->prefixes, canvas);
    } else {
        pane_draw(&own->pane, canvas);
        if (event != NULL && event->kind != STREAM_GAP) draw_difference(own, event, canvas);
    }
    if (own->has_summary) draw_summary(stream_view_stream(view), model, canvas, body.y + body.height);
}
