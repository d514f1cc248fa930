/* The log view shows the last lines that a member on this host has logged, with repeats folded and the selected line in
 * full. */
#include "base/duration.h"
#include "base/memory.h"
#include "base/wrap.h"
#include "tui/app/sheet.h"
#include "tui/data/host_reader.h"

#include <stdio.h>
#include <stdlib.h>

enum { HEADER = 2, DETAIL_ROWS = 5, DETAIL_LEAST = 14, X_LEVEL = 11, X_MESSAGE = 17 };

struct log_view {
    struct view view;
    enum { LOG_UNAVAILABLE, LOG_AWAITED, LOG_THERE } state;
    size_t wanted;
    struct local_log source;
    struct member_log shown; /* the lines that pass the filter; their texts belong to `source` */
    struct selection rows;
    int detail_rows;
    bool is_paused; /* the user has scrolled up, so new lines are not shown */
    bool is_unfolded, only_warnings;
};

static struct log_view *log_of(struct view *view)
{
    return (struct log_view *)view;
}

static bool passes(const struct member_log_line *line, const struct filter *filter)
{
    const struct bytes fields[] = {bytes_from_string(line->message), bytes_from_string(line->details)};
    return filter_passes_fields(filter, fields, 2);
}

static void choose_lines(struct log_view *own)
{
    const struct member_log *log = &own->source.log;
    free(own->shown.lines);
    own->shown = (struct member_log){.lines = mem_alloc(log->count * sizeof(*log->lines))};
    for (size_t i = 0; i < log->count; i++)
        if ((!own->only_warnings || log->lines[i].level >= LOG_WARN) &&
            passes(&log->lines[i], own->view.matcher))
            own->shown.lines[own->shown.count++] = log->lines[i];
    if (!own->is_unfolded) member_log_fold(&own->shown);
    own->is_paused = false;
}

void view_log_await(struct view *view)
{
    log_of(view)->state = LOG_AWAITED;
}

size_t view_log_wanted(const struct view *view)
{
    return ((const struct log_view *)view)->wanted;
}

void view_log_take(struct view *view, struct local_log *log)
{
    struct log_view *own = log_of(view);
    if (own->is_paused) return;
    member_log_deinit(&own->source.log);
    own->source = *log;
    log->log = (struct member_log){0};
    own->state = LOG_THERE;
    choose_lines(own);
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct log_view *own = log_of(view);
    (void)model;
    (void)width;
    view->tells_completeness = own->source.log.count == 0;
    own->detail_rows = height >= DETAIL_LEAST ? DETAIL_ROWS : 0;
    if (!own->is_paused) own->rows.selected = SIZE_MAX;
    int rows = height - HEADER - own->detail_rows;
    selection_fit(&own->rows, own->shown.count, rows > 0 ? (size_t)rows : 1);
}

/* ---- Drawing ---- */

static enum model_severity severity_of(const struct member_log_line *line)
{
    return line->level >= LOG_ERROR ? MODEL_ALERT : line->level == LOG_WARN ? MODEL_WARNING : MODEL_NOTE;
}

/* Formats a line's time as the time of day or, after 24 hours, as its age. */
static struct unit_text time_of(const struct model *model, int64_t wall)
{
    struct unit_text text = {""};
    if (wall != 0 && model->wall - wall < 24 * HOUR) return units_clock(wall);
    if (wall != 0) snprintf(text.text, sizeof(text.text), "%.8s ago", units_age(model->wall - wall).text);
    return text;
}

/* Writes the text with the names of members in place of their ids, and returns it. */
static const char *with_names(const struct model *model, const char *text, struct buf *out)
{
    enum { ID_LEAST = 12, ID_MOST = 16 };
    buf_clear(out);
    while (*text != 0) {
        size_t size = strspn(text, "0123456789abcdef");
        bool is_id = size >= ID_LEAST && size <= ID_MOST;
        const struct model_member *member =
            is_id ? model_member_by_id(model, strtoull(text, NULL, 16)) : NULL;
        if (size == 0) size = 1;
        buf_append_bytes(out, member != NULL && member->name[0] != 0 ? bytes_from_string(member->name)
                                                                     : bytes_of(text, size));
        text += size;
    }
    return buf_string(out);
}

static void draw_line(struct canvas *canvas, int y, const struct model *model,
                      const struct member_log_line *line)
{
    enum style style = view_severity_style(severity_of(line));
    canvas_text(canvas, 2, y, STYLE_DIM, time_of(model, line->wall).text);
    canvas_text(canvas, X_LEVEL, y, line->level < LOG_WARN ? STYLE_DIM : style, log_level_name(line->level));
    int x = X_MESSAGE;
    if (line->count > 1) x += canvas_printf(canvas, x, y, STYLE_ACCENT, "%zux ", line->count);
    struct buf text = {0};
    x += canvas_text(canvas, x, y, style, with_names(model, line->message, &text));
    canvas_text(canvas, x + 2, y, STYLE_DIM, with_names(model, line->details, &text));
    buf_deinit(&text);
}

/* Draws wrapped text on the rows from y up to `end`, and returns the next free row. Excess text is cut off. */
static int draw_wrapped(struct canvas *canvas, int y, int end, enum style style, const char *text)
{
    const struct wrap wrap = {.columns = canvas->width - 3};
    for (; text[0] != 0 && y < end && canvas->width > 4; y++) {
        struct bytes line = y + 1 == end ? bytes_from_string(text) : wrap_next(&text, wrap);
        canvas_put(canvas, 2, y, canvas->width - 2, style, line);
    }
    return y;
}

static void draw_detail(const struct log_view *own, const struct model *model, struct canvas *canvas)
{
    const struct member_log_line *line = &own->shown.lines[own->rows.selected];
    int y = HEADER + (int)own->rows.height, end = y + own->detail_rows;
    view_draw_rule(canvas, y);
    int x = 1 + canvas_printf(canvas, 1, y, STYLE_DIM, " %s ", own->source.log.source);
    if (line->count > 1)
        canvas_printf(canvas, x, y, STYLE_ACCENT, " the last of %zu since %s ", line->count,
                      time_of(model, line->first_wall).text);
    y = draw_wrapped(canvas, y + 1, end, view_severity_style(severity_of(line)), line->message);
    draw_wrapped(canvas, y, end, STYLE_NORMAL, line->details);
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct log_view *own = (const struct log_view *)view;
    const struct member_log *log = &own->source.log;
    if (own->state == LOG_UNAVAILABLE) return completeness_stopped(NULL, "a recording has no logs");
    if (own->state == LOG_AWAITED) return completeness_reading(0, "the log");
    if (own->source.members == 0)
        return completeness_stopped(NULL, "no member of this cluster was found on this host; run etcdtop on "
                                          "a member's host to see its log");
    if (log->count == 0)
        return completeness_stopped(NULL, "%s", log->problem != NULL ? log->problem : "no line was read");
    if (log->lines[0].wall == 0) return completeness_within("the last %zu lines", log->count);
    return completeness_within("the last %zu lines, since %s", log->count,
                               time_of(model, log->lines[0].wall).text);
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct log_view *own = (const struct log_view *)view;
    int x = 3 + canvas_text(canvas, 1, 0, STYLE_TITLE, "log");
    x += canvas_text(canvas, x, 0, STYLE_ACCENT, own->source.name) + 2;
    if (view->filter[0] != 0) x += canvas_printf(canvas, x, 0, STYLE_WARNING, "/%s", view->filter) + 2;
    if (own->only_warnings) x += canvas_text(canvas, x, 0, STYLE_WARNING, "warnings") + 2;
    if (own->is_paused) canvas_text(canvas, x, 0, STYLE_WARNING, "paused: End follows");
    if (own->shown.count == 0) {
        struct completeness lines = completeness(view, model);
        struct buf text = {0};
        completeness_write_empty(&lines, "no line matches the filter", &text);
        draw_wrapped(canvas, HEADER, canvas->height - 1, STYLE_DIM, buf_string(&text));
        buf_deinit(&text);
        return;
    }
    for (size_t i = 0; i < own->rows.height && own->rows.top + i < own->shown.count; i++) {
        int y = HEADER + (int)i;
        draw_line(canvas, y, model, &own->shown.lines[own->rows.top + i]);
        if (own->rows.top + i == own->rows.selected) view_draw_cursor(canvas, 0, y, canvas->width - 1);
    }
    if (own->detail_rows > 0) draw_detail(own, model, canvas);
}

/* ---- Key bindings ---- */

static void move_by(struct view *view, long rows)
{
    struct log_view *own = log_of(view);
    selection_move(&own->rows, rows);
    own->is_paused = own->rows.selected + 1 < own->rows.count;
}

static long page_size(const struct view *view)
{
    return (long)((const struct log_view *)view)->rows.height;
}

static void click(struct view *view, struct app *app, int x, int y)
{
    const struct selection *rows = &log_of(view)->rows;
    (void)app;
    (void)x;
    if (y >= HEADER && y < HEADER + (int)rows->height)
        move_by(view, (long)rows->top + y - HEADER - (long)rows->selected);
}

static void filter(struct view *view, const char *text)
{
    view_set_filter(view, text);
    choose_lines(log_of(view));
}

static bool find(struct view *view, const struct model *model, const char *text, bool forward)
{
    struct log_view *own = log_of(view);
    size_t count = own->shown.count;
    (void)model;
    struct filter *sought = filter_new(text);
    bool is_found = false;
    for (size_t step = 1; step <= count && !is_found; step++) {
        size_t at = (own->rows.selected + (forward ? step : count - step)) % count;
        is_found = passes(&own->shown.lines[at], sought);
        if (is_found) move_by(view, (long)at - (long)own->rows.selected);
    }
    filter_free(sought);
    return is_found;
}

static void run_warnings(struct view *view, struct app *app)
{
    (void)app;
    log_of(view)->only_warnings = !log_of(view)->only_warnings;
    choose_lines(log_of(view));
}

static void run_fold(struct view *view, struct app *app)
{
    (void)app;
    log_of(view)->is_unfolded = !log_of(view)->is_unfolded;
    choose_lines(log_of(view));
}

static void run_next(struct view *view, struct app *app)
{
    (void)app;
    log_of(view)->wanted++;
    log_of(view)->is_paused = false;
}

static void run_copy(struct view *view, struct app *app)
{
    const struct log_view *own = log_of(view);
    if (own->shown.count == 0) return;
    const struct member_log_line *line = &own->shown.lines[own->rows.selected];
    app_copy(app, bytes_from_string(app_format(app, "%s  %s", line->message, line->details)), "the line");
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct log_view *own = (const struct log_view *)view;
    (void)model;
    if (binding->run == run_next) return own->source.members > 1 ? "next member" : NULL;
    if (own->source.log.count == 0) return NULL;
    if (binding->run == run_warnings && own->only_warnings) return "all";
    return binding->run == run_fold && !own->is_unfolded ? "unfold" : binding->label;
}

static const struct binding bindings[] = {
    {{'I'},
     "I",
     "warnings",
     "toggle between all lines and only warnings and errors",
     BINDING_BOTTOM,
     .run = run_warnings},
    {{'F'}, "F", "fold", "toggle folding of repeated lines", BINDING_BOTTOM, .run = run_fold},
    {{INPUT_TAB}, "Tab", "next", "the log of the next member on this host", BINDING_BOTTOM, .run = run_next},
    LIST_COPY("copy the selected line", run_copy),
    SHEET_BINDINGS,
};

static void deinit(struct view *view)
{
    member_log_deinit(&log_of(view)->source.log);
    free(log_of(view)->shown.lines);
}

const struct view_type view_log = {
    .name = "log",
    .aliases = {"logs", "journal"},
    .keys = {'J'},
    .shown = "J",
    .help = "the log or journal of the member on this host",
    .size = sizeof(struct log_view),
    VIEW_BINDINGS(bindings),
    .deinit = deinit,
    .completeness = completeness,
    .layout = layout,
    .draw = draw,
    .click = click,
    .hint = hint,
    .move = move_by,
    .page = page_size,
    .wheel_rows = 3,
    .filter = filter,
    .filter_text = view_filter_text,
    .find = find,
};
