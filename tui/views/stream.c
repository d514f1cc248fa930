/* The stream view lists the events of the user's watches. Each watch has a pane, and as many panes as fit are shown
 * side by side. */
#include "tui/data/stream.h"
#include "accounting/summary.h"
#include "base/moment.h"
#include "client/times.h"
#include "tools/triage/units.h"
#include "tui/app/app.h"
#include "tui/app/sheet.h"
#include "tui/app/short_names.h"
#include "tui/data/diff.h"
#include "tui/data/fetch_status.h"
#include "tui/data/member_poll.h"
#include "tui/data/value_paint.h"
#include "tui/screen/table.h"
#include "tui/views/text_box.h"
#include "tui/views/value_viewer.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    HEADER = 2,
    PANE_HEADER = 3,     /* rows for the stream's name, its revisions, and the column titles */
    PANE_WIDTH = 78,     /* minimum width of a pane */
    AUTHORS_WIDTH = 120, /* minimum width of a pane that shows who made each change */
    DETAIL_LEAST = 15,   /* minimum height of a pane that shows details of the selected event */
    START_SHOWN = 10,    /* columns at the start of a value that are always shown */
    HEAD_SHOWN = 10,     /* columns of unchanged text shown before a change */
};

enum column { COLUMN_TIME, COLUMN_REVISION, COLUMN_KIND, COLUMN_KEY, COLUMN_AUTHOR, COLUMN_VALUE, COLUMNS };

static const struct table_column columns[COLUMNS] = {
    [COLUMN_TIME] = {"TIME", 8, 0, TABLE_LEFT, 1},  [COLUMN_REVISION] = {"REVISION", 9, 0, TABLE_RIGHT, 2},
    [COLUMN_KIND] = {"WHAT", 7, 0, TABLE_LEFT, 0},  [COLUMN_KEY] = {"KEY", 14, 28, TABLE_LEFT, 0},
    [COLUMN_AUTHOR] = {"BY", 24, 0, TABLE_LEFT, 3}, [COLUMN_VALUE] = {"VALUE", 28, 400, TABLE_LEFT, 0},
};

/* The content of a pane, computed before each frame. */
struct pane {
    struct stream *stream;
    struct stream_window *window;
    int x, width;
};

enum { PANES_MAX = 4, ASKED_MAX = 400, TIMES_ID = 1 << 30 };

struct stream_view {
    struct view view;
    struct stream_list *streams;
    struct pane panes[PANES_MAX];
    size_t pane_count, focus;
    int64_t wall;
    /* The event whose Secret is shown, as long as it stays selected; NULL: none. */
    const struct stream_event *revealed;
    int64_t revealed_revision;  /* guards against a later event reusing the address of `revealed` */
    size_t detail;              /* the height of the selected event's details */
    struct member_poll authors; /* asks each member which clients made the visible changes */
    Cetcdpb__AuthorsRequest authors_request;
    int64_t revisions[ASKED_MAX];
    /* Asks a member for the times of events that were read from the history, which have no arrival time. */
    Cetcdpb__RevisionTimesRequest times_request;
    int64_t timed_revisions[ASKED_MAX];
    /* The events whose times are being fetched, each with a reference. */
    struct stream_event *timed[ASKED_MAX];
    size_t timed_count;
    size_t leases_asked; /* the number of pending lease lookups */
};

static struct stream_view *view_of(struct view *view)
{
    return (struct stream_view *)view;
}

static struct pane *focused(struct stream_view *own)
{
    return own->pane_count == 0 ? NULL : &own->panes[own->focus];
}

static const struct stream_event *selected_event(const struct pane *pane)
{
    return pane == NULL ? NULL : stream_window_selected(pane->window);
}

/* Returns the event on this row of the pane, or NULL past the last visible event. */
static struct stream_event *visible_event(const struct pane *pane, size_t row)
{
    const struct stream_window *window = pane->window;
    if (row >= window->height || window->top + row >= window->events.count) return NULL;
    return event_queue_at(&window->events, window->top + row);
}

static struct value_options value_options_of(const struct stream_view *own, const struct pane *pane)
{
    struct value_options options = pane->stream->values;
    options.shows_secrets |= own->revealed != NULL && own->revealed == selected_event(pane);
    return options;
}

/* ---- Layout ---- */

static void note_visible_revisions(struct stream_view *own)
{
    Cetcdpb__AuthorsRequest *asked = &own->authors_request;
    cetcdpb__authors_request__init(asked);
    asked->revisions = own->revisions;
    for (const struct pane *pane = own->panes; pane < own->panes + own->pane_count; pane++)
        for (size_t row = 0; visible_event(pane, row) != NULL && asked->n_revisions < ASKED_MAX; row++)
            own->revisions[asked->n_revisions++] = visible_event(pane, row)->at.revision;
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct stream_view *own = view_of(view);
    struct stream_list *streams = own->streams;
    own->wall = model->wall;
    view->tells_completeness = true;
    size_t room = width / PANE_WIDTH < 1 ? 1 : (size_t)(width / PANE_WIDTH);
    own->pane_count = room < streams->count ? room : streams->count;
    if (own->pane_count > PANES_MAX) own->pane_count = PANES_MAX;
    if (own->pane_count == 0) return;
    if (streams->selected >= streams->count) streams->selected = streams->count - 1;

    /* Shows the group of streams that contains the selected one. */
    size_t first = streams->selected / own->pane_count * own->pane_count;
    if (first + own->pane_count > streams->count) first = streams->count - own->pane_count;
    own->focus = streams->selected - first;

    int rows = height - HEADER - PANE_HEADER;
    own->detail = rows >= DETAIL_LEAST ? (size_t)rows * 2 / 5 : 0;
    size_t events = rows > (int)own->detail ? (size_t)rows - own->detail : 1;
    for (size_t i = 0; i < own->pane_count; i++) {
        struct pane *pane = &own->panes[i];
        pane->stream = streams->items[first + i];
        pane->x = (int)i * width / (int)own->pane_count;
        pane->width = (int)(i + 1) * width / (int)own->pane_count - pane->x - (i + 1 < own->pane_count);
        pane->window = &pane->stream->window;
        stream_window_show(pane->window, own->view.filter, events);
        for (size_t row = 0; visible_event(pane, row) != NULL; row++)
            stream_event_summarize(visible_event(pane, row), &pane->stream->values,
                                   app_glyphs(view->app)->arrow);
    }

    const struct stream_event *selected = selected_event(focused(own));
    if (selected == NULL || selected != own->revealed || selected->at.revision != own->revealed_revision)
        own->revealed = NULL;
    note_visible_revisions(own);
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct stream_list *streams = ((const struct stream_view *)view)->streams;
    if (streams->selected >= streams->count) return completeness_complete();
    return fetch_status_replicated(model, stream_completeness(streams->items[streams->selected]));
}

/* ---- Drawing ---- */

static enum style style_of(enum stream_kind kind)
{
    static const enum style styles[] = {
        [STREAM_CREATED] = STYLE_GOOD,        [STREAM_CHANGED] = STYLE_ACCENT, [STREAM_DELETED] = STYLE_BAD,
        [STREAM_LEASE_ENDED] = STYLE_WARNING, [STREAM_GONE] = STYLE_WARNING,   [STREAM_GAP] = STYLE_WARNING};
    return styles[kind];
}

/* Returns the longest suffix of the text that fits into `room` columns. */
static struct bytes end_of(const struct canvas *canvas, struct bytes text, int room)
{
    size_t most = (size_t)room * CANVAS_CELL_CHARACTERS;
    if (text.size > most) text = bytes_of(text.data + text.size - most, most);
    while (canvas_text_width(canvas, text) > room) text = bytes_skip(text, 1);
    while (text.size > 0 && (text.data[0] & 0xc0) == 0x80) text = bytes_skip(text, 1);
    return text;
}

/* Draws the unchanged text before a change. Unless `has_room` is set, shortens it to its first `start` and last
 * HEAD_SHOWN columns. Returns the number of columns used. */
static int draw_same(struct canvas *canvas, int x, int y, int width, struct bytes same, int start,
                     bool has_room)
{
    if (has_room || canvas_text_width(canvas, same) <= start + 1 + HEAD_SHOWN)
        return canvas_put(canvas, x, y, width, STYLE_DIM, same);
    int used = canvas_put(canvas, x, y, start + 1 < width ? start + 1 : width, STYLE_DIM, same);
    return used + canvas_put(canvas, x + used, y, width - used, STYLE_DIM, end_of(canvas, same, HEAD_SHOWN));
}

/* Draws one change, such as 500 -> 800, and returns its width. The old text gets at most half of `width`. */
static int draw_change(struct canvas *canvas, int x, int y, int width, const struct diff_change *change)
{
    int end = x + width, start = x;
    x += canvas_put(canvas, x, y, (end - x) / 2, STYLE_BAD, change->before);
    x += canvas_put(canvas, x, y, end - x, STYLE_DIM, bytes_from_string(canvas->glyphs->arrow));
    return x + canvas_put(canvas, x, y, end - x, STYLE_GOOD, change->after) - start;
}

/* Returns the width of a value with all its changes drawn inline. */
static int changes_width(const struct canvas *canvas, struct bytes before, struct bytes after)
{
    int width = 0, arrow = canvas_text_width(canvas, bytes_from_string(canvas->glyphs->arrow));
    while (after.size + before.size > 0 && width <= canvas->width) {
        struct diff_change change = diff_next(&before, &after);
        width += canvas_text_width(canvas, change.same);
        if (change.before.size + change.after.size > 0)
            width +=
                canvas_text_width(canvas, change.before) + arrow + canvas_text_width(canvas, change.after);
    }
    return width;
}

/* Draws a value with its changes inline, as in {"rps":500 -> 800,"on":true}. */
static void draw_changes(struct canvas *canvas, int x, int y, int width, const struct stream_event *event)
{
    struct bytes before = buf_bytes(&event->before.value), after = buf_bytes(&event->after.value);
    bool has_room = changes_width(canvas, before, after) <= width;
    int start = width >= 2 * (START_SHOWN + HEAD_SHOWN) ? START_SHOWN : START_SHOWN / 2;
    for (int end = x + width; x < end && after.size + before.size > 0; start = 0) {
        struct diff_change change = diff_next(&before, &after);
        bool is_last = change.before.size + change.after.size == 0;
        if (is_last) {
            canvas_put(canvas, x, y, end - x, STYLE_DIM, change.same);
            return;
        }
        x += draw_same(canvas, x, y, end - x, change.same, start, has_room);
        x += draw_change(canvas, x, y, end - x, &change);
    }
}

static void draw_value(struct canvas *canvas, int x, int y, int width, const struct stream_event *event)
{
    bool is_put = stream_event_is_put(event), has_before = event->before.version > 0;
    if (event->kind == STREAM_GAP)
        canvas_put(canvas, x, y, width, STYLE_WARNING,
                   BYTES_LITERAL("earlier events were compacted and cannot be read"));
    else if (event->summary.size > 0)
        canvas_put(canvas, x, y, width, is_put ? STYLE_NORMAL : STYLE_DIM, buf_bytes(&event->summary));
    else if (!is_put)
        canvas_put(canvas, x, y, width, STYLE_DIM, buf_bytes(&event->before.value));
    else if (has_before && !bytes_equal(buf_bytes(&event->before.value), buf_bytes(&event->after.value)))
        draw_changes(canvas, x, y, width, event);
    else
        canvas_put(canvas, x, y, width, has_before ? STYLE_DIM : STYLE_NORMAL,
                   buf_bytes(&event->after.value));
}

static bool write_author(const struct stream_view *own, const struct stream_event *event, struct buf *out)
{
    void *responses[MODEL_MEMBERS_MAX];
    size_t count = member_poll_responses(&own->authors, responses);
    return event->kind != STREAM_GAP &&
           summary_write_author(out, (void *)responses, count, event->after.mod_revision);
}

static void draw_author(const struct stream_view *own, struct canvas *canvas, int x, int y, int width,
                        const char *before, const struct stream_event *event)
{
    struct buf text = {0};
    buf_append_string(&text, before);
    if (write_author(own, event, &text)) canvas_put(canvas, x, y, width, STYLE_DIM, buf_bytes(&text));
    buf_deinit(&text);
}

/* Formats an event's time in eight columns: the time of day, or only the date if it is of another day. */
static struct moment_text time_of(const struct stream_event *event, int64_t now)
{
    struct moment_text text = {"earlier"};
    if (event->wall != 0) return moment_brief(event->wall, event->wall);
    if (event->after.time != 0) text = moment_brief(event->after.time, now);
    if (strchr(text.text, ' ') == NULL) return text;
    memmove(text.text, text.text + strlen("20"), strlen("26-01-02"));
    text.text[strlen("26-01-02")] = 0;
    return text;
}

static void draw_event(const struct stream_view *own, const struct pane *pane, struct canvas *canvas,
                       const struct table_layout *table, const struct short_names *names, size_t row)
{
    const struct stream_event *event = visible_event(pane, row);
    const struct table_row line = {canvas, table, .y = HEADER + PANE_HEADER + (int)row};
    table_put(&line, COLUMN_TIME, STYLE_DIM, time_of(event, own->wall).text);
    table_put(&line, COLUMN_REVISION, STYLE_NORMAL, units_grouped(event->after.mod_revision).text);
    table_put(&line, COLUMN_KIND, style_of(event->kind), stream_kind_name(event->kind));

    struct table_slot key = table_slot(table, COLUMN_KEY), author = table_slot(table, COLUMN_AUTHOR),
                      value = table_slot(table, COLUMN_VALUE);
    short_names_draw(names, row, canvas, key.x, line.y, key.width, STYLE_NORMAL);
    if (author.width > 0) draw_author(own, canvas, author.x, line.y, author.width, "", event);
    draw_value(canvas, value.x, line.y, value.width, event);
}

static void draw_pane_header(const struct stream_view *own, const struct pane *pane, struct canvas *canvas,
                             bool has_focus)
{
    const struct stream *stream = pane->stream;
    struct buf name = {0}, state = {0};
    stream_name(stream, &name);
    if (watch_feed_has_failed(&stream->feed))
        buf_append_string(&state, "ended");
    else if (stream->feed.state == FEED_OPENING)
        buf_append_string(&state, "opening");
    else if (stream->window.is_paused)
        buf_printf(&state, "paused, %s new",
                   units_whole((double)(stream->count - stream->paused_count)).text);
    else
        buf_printf(&state, "%s/s", units_whole(ring_at(&stream->rates, 0)).text);
    if (stream->file != NULL) buf_printf(&state, ", saved to %s", stream->file_name);
    if (stream->file_error != 0) buf_append_string(&state, ", SAVING FAILED");
    if (own->view.filter[0] != 0) buf_printf(&state, "  /%s", own->view.filter);

    int x = pane->x + 1;
    if (has_focus && own->pane_count > 1)
        x += canvas_text(canvas, x, HEADER, STYLE_KEY, canvas->glyphs->cursor);
    x += canvas_put(canvas, x, HEADER, pane->width / 2, STYLE_ACCENT, buf_bytes(&name));
    bool is_wrong = watch_feed_has_failed(&stream->feed);
    canvas_put(canvas, x + 2, HEADER, pane->x + pane->width - x - 2,
               is_wrong                   ? STYLE_BAD
               : stream->window.is_paused ? STYLE_WARNING
                                          : STYLE_NORMAL,
               buf_bytes(&state));
    buf_deinit(&name);
    buf_deinit(&state);
}

/* ---- The selected event ---- */

static void draw_detail(const struct stream_view *own, const struct pane *pane, struct canvas *canvas, int y)
{
    const struct stream_event *event = selected_event(pane);
    int x = pane->x + 1, width = pane->width - 1, end = y + (int)own->detail;
    canvas_fill(canvas, pane->x, y++, pane->width, STYLE_BORDER, canvas->glyphs->horizontal);
    if (event == NULL || event->kind == STREAM_GAP) return;
    canvas_left(canvas, x, y - 1, width, STYLE_DIM, " Right opens ");
    canvas_middle(canvas, x, y++, width, STYLE_ACCENT, buf_bytes(&event->key));

    struct buf text = {0};
    buf_printf(&text, "revision %s", units_grouped(event->after.mod_revision).text);
    if (event->after.version > 0) buf_printf(&text, "  version %" PRId64, event->after.version);
    if (event->lease != 0) buf_printf(&text, "  lease %" PRIx64, (uint64_t)event->lease);
    if (event->kind == STREAM_LEASE_ENDED) buf_append_string(&text, ", which has ended");
    if (event->kind == STREAM_GONE) buf_append_string(&text, "  deleted or expired");
    if (stream_event_is_cut(event)) buf_append_string(&text, "  (the start of the value; Right shows all)");
    int used = canvas_put(canvas, x, y, width, STYLE_DIM, buf_bytes(&text));
    buf_deinit(&text);
    draw_author(own, canvas, x + used, y++, width - used, "  by ", event);

    const struct value_look look = {width, value_options_of(own, pane), canvas->glyphs};
    struct text_box box = {.count = 0};
    value_paint_change(&box.text, buf_bytes(&event->key), buf_bytes(&event->before.value),
                       buf_bytes(&event->after.value), 1, &look);
    text_box_split(&box, canvas->glyphs, 0);
    text_box_fit(&box, (size_t)(end - y));
    text_box_draw(&box, canvas, x, y, width);
    text_box_deinit(&box);
}

static void lay_out_columns(const struct stream_view *own, const struct pane *pane,
                            struct table_layout *table)
{
    struct table_column fitted[COLUMNS];
    memcpy(fitted, columns, sizeof(fitted));
    int digits = (int)strlen(units_grouped(pane->window->events.end.revision).text);
    if (digits > fitted[COLUMN_REVISION].width) fitted[COLUMN_REVISION].width = digits;
    if (pane->width / 4 > fitted[COLUMN_KEY].width_max) fitted[COLUMN_KEY].width_max = pane->width / 4;
    void *responses[MODEL_MEMBERS_MAX];
    bool has_authors = member_poll_responses(&own->authors, responses) > 0 && pane->width >= AUTHORS_WIDTH;
    table_layout_without(table, fitted, COLUMNS, has_authors ? 0 : 1U << COLUMN_AUTHOR, pane->x + 1,
                         pane->width - 2);
}

static void draw_pane(const struct stream_view *own, const struct pane *pane, const struct model *model,
                      struct canvas *canvas, bool has_focus)
{
    const struct stream_window *window = pane->window;
    struct completeness state = fetch_status_replicated(model, stream_completeness(pane->stream));
    struct table_layout table;
    int y = HEADER + PANE_HEADER;
    lay_out_columns(own, pane, &table);
    draw_pane_header(own, pane, canvas, has_focus);
    if (window->events.count > 0 || state.state == COMPLETENESS_COMPLETE)
        view_draw_completeness(canvas, pane->x + 1, HEADER + 1, pane->width - 1, &state);
    table_draw_header(canvas, &table, y - 1);

    struct short_names names = {.count = 0};
    while (visible_event(pane, names.count) != NULL)
        short_names_add(&names, buf_bytes(&visible_event(pane, names.count)->key));
    for (size_t row = 0; row < names.count; row++) draw_event(own, pane, canvas, &table, &names, row);
    short_names_deinit(&names);
    if (window->events.count > 0)
        view_draw_cursor(canvas, pane->x, y + (int)(window->selected - window->top),
                         has_focus ? pane->width - 1 : 1);
    else
        view_draw_empty(canvas, pane->x + 1, y, pane->width - 1, &state,
                        window->filter != NULL ? "no event in these revisions matches; Esc shows all"
                        : window->is_paused    ? "no changes before the pause; z resumes"
                        : pane->stream->range_end.size == 0
                            ? "no changes to exactly this key yet; e watches a prefix"
                            : "no changes to these keys yet; e watches other keys");
    if (own->detail > 0) draw_detail(own, pane, canvas, y + (int)window->height);
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct stream_view *own = (const struct stream_view *)view;
    int x = 1 + canvas_text(canvas, 1, 0, STYLE_TITLE, "stream");
    if (own->pane_count > 0)
        canvas_printf(canvas, x + 2, 0, STYLE_NORMAL, "%zu of %zu   revision %s", own->streams->selected + 1,
                      own->streams->count, units_grouped(model->revision).text);
    for (size_t i = 0; i < own->pane_count; i++) {
        const struct pane *pane = &own->panes[i];
        draw_pane(own, pane, model, canvas, i == own->focus);
        for (int y = HEADER; i + 1 < own->pane_count && y < canvas->height - 1; y++)
            canvas_text(canvas, pane->x + pane->width, y, STYLE_BORDER, canvas->glyphs->vertical);
    }
    if (own->pane_count == 0) canvas_text(canvas, 2, HEADER, STYLE_DIM, "no stream is open");
}

/* ---- Key bindings ---- */

static void move_by(struct view *view, long rows)
{
    struct pane *pane = focused(view_of(view));
    if (pane != NULL) stream_window_move(pane->window, rows);
}

static void run_start(struct view *view, struct app *app)
{
    (void)app;
    if (focused(view_of(view)) != NULL) stream_window_go_to_start(focused(view_of(view))->window);
}

static void run_follow(struct view *view, struct app *app)
{
    (void)app;
    if (focused(view_of(view)) != NULL) stream_window_go_to_end(focused(view_of(view))->window);
}

static void run_retry(struct view *view, struct app *app)
{
    (void)app;
    if (focused(view_of(view)) != NULL) stream_retry(focused(view_of(view))->stream);
}

static long page_size(const struct view *view)
{
    const struct stream_view *own = (const struct stream_view *)view;
    return own->pane_count == 0 ? 1 : (long)own->panes[own->focus].window->height;
}

static void run_next(struct view *view, struct app *app)
{
    struct stream_list *streams = view_of(view)->streams;
    (void)app;
    if (streams->count > 0) streams->selected = (streams->selected + 1) % streams->count;
}

static void run_pause(struct view *view, struct app *app)
{
    struct pane *pane = focused(view_of(view));
    (void)app;
    if (pane != NULL) stream_pause(pane->stream, !pane->window->is_paused);
}

static void run_view(struct view *view, struct app *app)
{
    struct pane *pane = focused(view_of(view));
    const struct stream_event *event = selected_event(pane);
    if (event == NULL || event->kind == STREAM_GAP) return;
    bool is_whole = !stream_event_is_cut(event);
    value_viewer_open(app,
                      &(struct viewer_start){.key = buf_bytes(&event->key),
                                             .revision = event->at.revision,
                                             .shown = is_whole ? &event->after : NULL,
                                             .before = is_whole && event->before.version > 0 ? &event->before
                                                                                             : NULL,
                                             .shows_diff = true,
                                             .values = value_options_of(view_of(view), pane)});
}

static void run_key(struct view *view, struct app *app)
{
    const struct stream_event *event = selected_event(focused(view_of(view)));
    if (event == NULL || event->kind == STREAM_GAP) return;
    view_keys_show(app_view(app, &view_keys), buf_bytes(&event->key));
    app_open(app, &view_keys);
}

static void run_copy(struct view *view, struct app *app)
{
    const struct stream_event *event = selected_event(focused(view_of(view)));
    if (event == NULL) return;
    const struct value_options options = value_options_of(view_of(view), focused(view_of(view)));
    bool is_put = stream_event_is_put(event);
    const struct key_version *version = is_put ? &event->after : &event->before;
    if ((is_put ? event->after_size : event->before_size) > version->value.size)
        app_message(app, MODEL_WARNING,
                    "not copied: the stream has only the start of this value; press Right, then y");
    else
        value_viewer_copy(app, buf_bytes(&event->key), version, &options);
}

static void run_reveal(struct view *view, struct app *app)
{
    struct stream_view *own = view_of(view);
    (void)app;
    own->revealed = own->revealed == NULL ? selected_event(focused(own)) : NULL;
    if (own->revealed == NULL) return;
    own->revealed_revision = own->revealed->at.revision;
    focused(own)->stream->window.is_pinned = true;
}

static void run_save(struct view *view, struct app *app)
{
    struct pane *pane = focused(view_of(view));
    if (pane != NULL) app_save_stream(app, pane->stream);
}

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_ask_for_stream(app, NULL);
}

static void run_edit(struct view *view, struct app *app)
{
    struct pane *pane = focused(view_of(view));
    if (pane != NULL) app_ask_for_stream(app, pane->stream);
}

static void run_end(struct view *view, struct app *app)
{
    struct pane *pane = focused(view_of(view));
    if (pane != NULL) app_unwatch(app, pane->stream);
    if (view_of(view)->streams->count == 0) app_leave(app);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct stream_view *own = (const struct stream_view *)view;
    const struct pane *pane = own->focus < own->pane_count ? &own->panes[own->focus] : NULL;
    (void)model;
    if (pane == NULL) return NULL;
    if (binding->run == run_next && own->streams->count < 2) return NULL;
    if ((binding->run == run_key || binding->run == run_copy || binding->run == run_view) &&
        selected_event(pane) == NULL)
        return NULL;
    if (binding->run == run_pause && pane->stream->window.is_paused) return "resume";
    if (binding->run == run_save && pane->stream->file != NULL) return "stop saving";
    return binding->label;
}

static const struct binding bindings[] = {
    {{INPUT_ENTER}, "Enter", "key", "show the key in the keys view", BINDING_BOTTOM, .run = run_key},
    {{INPUT_RIGHT},
     "Right",
     "open",
     "show the change on the whole screen, and step through the key's versions",
     BINDING_BOTTOM,
     .run = run_view},
    {{'z'},
     "z",
     "pause",
     "hold the stream still; nothing is lost meanwhile",
     BINDING_BOTTOM,
     .run = run_pause},
    {{'f'},
     "f",
     "file",
     "save recent and future events to a file; press again to stop",
     BINDING_BOTTOM,
     .run = run_save},
    {{INPUT_TAB}, "Tab", "next", "the next stream", BINDING_BOTTOM, .run = run_next},
    LIST_ADD("watch a key or a prefix in another stream", 0, run_add),
    LIST_EDIT("change what this stream watches", 0, run_edit),
    LIST_DELETE("end", "close this stream", 0, run_end),
    {{'V'},
     "V",
     "reveal",
     "show the values of this event's Secret, until another one is selected",
     0,
     .run = run_reveal},
    LIST_COPY("copy the event's value", run_copy),
    {{INPUT_LEFT}, "Left", "back", "back to the previous view", 0, .run = view_leave},
    {{INPUT_HOME, 'g'},
     "Home g",
     "start",
     "the stream's first event; from there, the oldest one that the server has",
     0,
     .run = run_start},
    {{INPUT_END, 'G'}, "End G", "end", "the newest event, and follow", 0, .run = run_follow},
    {{INPUT_F(5), INPUT_CONTROL('R')},
     "F5 ^R",
     "reload",
     "continue a stream that has failed",
     0,
     .run = run_retry},
    VIEW_MOVES, /* Home and End above take precedence */
};

static void click(struct view *view, struct app *app, int x, int y)
{
    struct stream_view *own = view_of(view);
    (void)app;
    for (size_t i = 0; i < own->pane_count; i++) {
        struct pane *pane = &own->panes[i];
        if (x < pane->x || x >= pane->x + pane->width) continue;
        own->streams->selected += i - own->focus;
        own->focus = i;
        int row = y - HEADER - PANE_HEADER;
        if (row < 0 || row >= (int)pane->window->height) return;
        move_by(view, (long)(pane->window->top + (size_t)row) - (long)pane->window->selected);
        return;
    }
}

static bool find(struct view *view, const struct model *model, const char *text, bool forward)
{
    struct pane *pane = focused(view_of(view));
    (void)model;
    if (pane == NULL) return false;
    const struct stream_window *window = pane->window;
    struct filter *sought = filter_new(text);
    size_t count = window->events.count, at = 0;
    bool is_found = false;
    for (size_t step = 1; step <= count && !is_found; step++) {
        at = (window->selected + (forward ? step : count - step)) % count;
        is_found = stream_event_passes(event_queue_at(&window->events, at), NULL, sought, window->values);
    }
    filter_free(sought);

    /* If no loaded event matches, set the filter, which also searches the history on the server. */
    if (is_found)
        move_by(view, (long)at - (long)window->selected);
    else
        view_set_filter(view, text);
    return true;
}

/* ---- Requests for the leases, authors and times of events ---- */

static void collect_untimed(struct stream_view *own, const struct event_queue *events, size_t from,
                            size_t count)
{
    for (size_t i = from; i < from + count && i < events->count && own->timed_count < ASKED_MAX; i++) {
        struct stream_event *event = event_queue_at(events, i);
        if (event->is_timed) continue;
        event->is_timed = true;
        event->references++;
        own->timed_revisions[own->timed_count] = event->after.mod_revision;
        own->timed[own->timed_count++] = event;
    }
}

/* Requests the missing timestamps of the visible events, and of the recent events in case the stream is saved. */
static bool ask_for_times(struct stream_view *own, struct key_request *request)
{
    if (own->timed_count > 0) return false;
    for (size_t i = 0; i < own->streams->count; i++) {
        const struct stream *stream = own->streams->items[i];
        collect_untimed(own, &stream->window.events, stream->window.top, stream->window.height);
        if (stream->feed.state == FEED_LIVE) collect_untimed(own, &stream->recent, 0, stream->recent.count);
    }
    *request = key_request_times(TIMES_ID, &own->times_request, own->timed_revisions, own->timed_count);
    return own->timed_count > 0;
}

/* Stores the fetched times, and releases the events. `response` is NULL after a failure, as with upstream etcd. */
static void take_times(struct stream_view *own, const Cetcdpb__RevisionTimesResponse *response)
{
    for (size_t i = 0; i < own->timed_count; i++) {
        if (response != NULL) own->timed[i]->after.time = times_in_response(response, i);
        stream_event_release(own->timed[i]);
    }
    own->timed_count = 0;
}

static bool next_request(struct view *view, struct key_request *request)
{
    const struct stream_list *streams = view_of(view)->streams;
    enum { LEASES_ASKED_MAX = 32 };
    for (size_t i = 0; i < streams->count && view_of(view)->leases_asked < LEASES_ASKED_MAX; i++) {
        int64_t lease = stream_next_lease(streams->items[i]);
        if (lease == 0) continue;
        view_of(view)->leases_asked++;
        *request = (struct key_request){.kind = KEY_REQUEST_LEASE, .lease = lease};
        return true;
    }
    if (ask_for_times(view_of(view), request)) return true;
    const Cetcdpb__AuthorsRequest *asked = &view_of(view)->authors_request;
    return asked->n_revisions > 0 &&
           member_poll_next(&view_of(view)->authors, API_METHOD_AUTHORS, &asked->base, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    const struct stream_list *streams = view_of(view)->streams;
    if (answer->kind == KEY_REQUEST_LEASE)
        view_of(view)->leases_asked--;
    else if (answer->id == TIMES_ID)
        take_times(view_of(view), (const void *)answer->message);
    else
        member_poll_answer(&view_of(view)->authors, answer);
    if (answer->kind != KEY_REQUEST_LEASE || answer->error != NULL) return;
    for (size_t i = 0; i < streams->count; i++)
        stream_take_lease_state(streams->items[i], answer->lease, answer->left < 0);
}

static void init(struct view *view, struct app *app)
{
    view_of(view)->streams = app_streams(app);
}

static void tick(struct view *view, struct app *app)
{
    member_poll_refresh(&view_of(view)->authors, app_model(app));
}

static void deinit(struct view *view)
{
    member_poll_clear(&view_of(view)->authors);
    take_times(view_of(view), NULL);
}

const struct view_type view_stream = {
    .name = "stream",
    .parent = &view_watches,
    .is_unlisted = true,
    .size = sizeof(struct stream_view),
    VIEW_BINDINGS(bindings),
    .completeness = completeness,
    VIEW_FILTER,
    .init = init,
    .deinit = deinit,
    .tick = tick,
    .layout = layout,
    .draw = draw,
    .click = click,
    .hint = hint,
    .move = move_by,
    .page = page_size,
    .wheel_rows = 3,
    .find = find,
    .next_request = next_request,
    .answer = answer,
    .asks_while_hidden = true, /* a lease must be looked up at once to tell a deletion from an expiry */
};
