/* The timeline view shows the members' states along one time axis, and below it a numbered row for each episode. The
 * selected episode is told in full under the list. */
#include "base/array.h"
#include "base/duration.h"
#include "base/moment.h"
#include "tools/playback/recorder_data.h"
#include "tools/triage/report/timeline_report.h"
#include "tui/app/sheet.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define REACH (24 * HOUR) /* how far back the timeline goes by default */

enum {
    DAY_SECONDS = 86400,
    LANE_X = 14,
    LANE_WIDTH_MIN = 20,
    CHART_LINES = 3, /* besides the lanes: the times, the episodes' numbers and the legend */
    ROWS_MIN = 4,
    DETAIL_LINES = 7, /* a long list leaves these to the selected episode */
};

struct timeline_view {
    struct sheet sheet;
    int64_t reach, since;
    bool has_source, is_of_files;
    const struct timeline *timeline;     /* borrowed until the next app_history; NULL: it is being read */
    size_t order[TIMELINE_EPISODES_MAX]; /* the episodes that pass the filter */
    size_t count;
    size_t first, rows; /* the visible part of `order`; only the list scrolls */
    struct span axis;   /* all zeros if there is no chart */
    int time_width;
    bool is_by_time; /* sort by time instead of by severity */
};

static const struct episode *episode_at(const struct timeline_view *view, size_t row)
{
    return &view->timeline->episodes[view->order[row]];
}

/* ---- The chart ---- */

static int lane_width(const struct page *page)
{
    return page->width - LANE_X - 1;
}

/* Divides the span as timeline_lane does. */
static int column_of(const struct page *page, struct span span, int64_t time)
{
    int64_t cell = span_length(span) / lane_width(page) + 1;
    return LANE_X + (int)((clamp_int64(time, span.begin, span.end) - span.begin) / cell);
}

/* Writes round local times. They have a date if the span is longer than a day. */
static void write_axis(struct page *page, struct span span)
{
    static const int steps[] = {1,   5,   10,   15,   30,    60,    120,  300,
                                600, 900, 1800, 3600, 10800, 21600, 43200}; /* seconds */
    int y = page_line(page);
    bool has_dates = span_length(span) > 24 * HOUR;
    int64_t step = 0, least = span_length(span) / lane_width(page) * (has_dates ? 13 : 10) / SECOND;
    for (size_t i = 0; i < ARRAY_COUNT(steps) && step <= least; i++) step = steps[i];
    if (step <= least) step = (least / DAY_SECONDS + 1) * DAY_SECONDS;

    struct tm local;
    time_t at = (time_t)(span.begin / SECOND);
    if (y < 0 || localtime_r(&at, &local) == NULL) return;
    for (at += step - (at + local.tm_gmtoff) % step;
         at <= span.end / SECOND && localtime_r(&at, &local) != NULL; at += step) {
        char text[16];
        int x = column_of(page, span, at * SECOND);
        size_t size = strftime(text, sizeof(text),
                               has_dates   ? "%m-%d %H:%M"
                               : step < 60 ? "%H:%M:%S"
                                           : "%H:%M",
                               &local);
        if (x + (int)size < page->width)
            canvas_printf(page->canvas, x, y, STYLE_DIM, "%s%s", page->glyphs->vertical, text);
    }
}

static void write_lanes(struct page *page, const struct timeline *timeline, struct span span)
{
    const struct {
        enum style style;
        const char *glyph;
    } looks[] = {[TIMELINE_UNSEEN] = {STYLE_DIM, " "},
                 [TIMELINE_RUNS] = {STYLE_DIM, page->glyphs->horizontal},
                 [TIMELINE_LEADS] = {STYLE_ACCENT, page->glyphs->leader},
                 [TIMELINE_NO_LEADER] = {STYLE_WARNING, "?"},
                 [TIMELINE_FAULT] = {STYLE_WARNING, page->glyphs->shade},
                 [TIMELINE_DOWN] = {STYLE_BAD, "x"}};
    write_axis(page, span);
    for (size_t i = 0; i < timeline->member_count; i++) {
        enum timeline_state cells[CANVAS_SIZE_MAX];
        int y = page_line(page);
        if (y < 0) continue;
        timeline_chart_lane(timeline, i, span, cells, (size_t)lane_width(page));
        canvas_middle(page->canvas, 2, y, LANE_X - 3, STYLE_ACCENT,
                      bytes_from_string(timeline->members[i].name));
        for (int k = 0; k < lane_width(page); k++)
            canvas_text(page->canvas, LANE_X + k, y, looks[cells[k]].style, looks[cells[k]].glyph);
    }
}

/* Writes the row's number where its episode begins, unless it would touch another number. */
static void draw_number(struct page *page, const struct timeline_view *view, size_t row, int y)
{
    const struct episode *episode = episode_at(view, row);
    char number[24];
    int size = snprintf(number, sizeof(number), "%zu", row + 1);
    int x = (int)min_int64(column_of(page, view->axis, episode->span.begin), page->width - size - 1);
    if (episode->span.begin <= 0 || y >= page->canvas->height || x + size >= page->canvas->width) return;
    for (int at = x - 1; at <= x + size; at++)
        if (canvas_cell(page->canvas, at, y)->characters[0] != ' ') return;
    canvas_text(page->canvas, x, y,
                row == page->selected ? STYLE_CURRENT : view_severity_style(episode->severity), number);
}

static void write_chart(struct page *page, const struct timeline_view *view)
{
    write_lanes(page, view->timeline, view->axis);
    int y = page_line(page);
    if (y >= 0 && page->selected < view->count) draw_number(page, view, page->selected, y);
    for (size_t row = view->first; y >= 0 && row < view->first + view->rows; row++)
        draw_number(page, view, row, y);
    page_note(page, STYLE_DIM, "%*s%s leads  %s runs  ? no leader  %s fault  x down", LANE_X - 2, "",
              page->glyphs->leader, page->glyphs->horizontal, page->glyphs->shade);
}

/* ---- The page ---- */

static void write_details(struct page *page, const struct timeline *timeline, const struct episode *episode)
{
    struct buf text = {0};
    page_paragraph(page, episode->is_guess ? "maybe" : "likely", STYLE_NORMAL, episode->cause);
    page_paragraph(page, "do", STYLE_NORMAL, episode->advice);
    timeline_say_harm(timeline, episode, &text);
    page_paragraph(page, "clients", STYLE_NORMAL, buf_string(&text));

    bool has_quoted = false;
    for (const struct episode_step *step = episode->steps; step < episode->steps + episode->step_count;
         step++) {
        buf_clear(&text);
        timeline_say_step(step, &text);
        page_paragraph(page, step->span.begin > 0 ? units_clock(step->span.begin).text : "", STYLE_NORMAL,
                       buf_string(&text));
        if (step->is_cause && !has_quoted) page_paragraph(page, "", STYLE_DIM, step->quote);
        has_quoted |= step->is_cause && step->quote[0] != 0;
    }
    buf_deinit(&text);
}

/* Returns whether the whole title fits. */
static bool write_row(struct page *page, const struct timeline_view *view, size_t row)
{
    const struct episode *episode = episode_at(view, row);
    enum style style = view_severity_style(episode->severity);
    int digits = snprintf(NULL, 0, "%zu", view->count), x = digits + view->time_width + 13,
        y = page_row(page, NULL);
    if (y >= 0) {
        canvas_printf(page->canvas, 2, y, style, "%*zu %s", digits, row + 1,
                      view_severity_glyph(page->glyphs, episode->severity));
        if (episode->span.begin > 0)
            canvas_printf(page->canvas, digits + 5, y, STYLE_NORMAL, "%*s %5s%s", view->time_width,
                          moment_brief(episode->span.begin, view->timeline->span.end).text,
                          units_age(max_int64(span_length(episode->span), SECOND)).text,
                          episode->goes_on ? "+" : "");
        canvas_put(page->canvas, x, y, page->width - x - 1, style, bytes_from_string(episode->title));
    }
    return x + (int)strlen(episode->title) < page->width;
}

static void write_episodes(struct page *page, const struct timeline_view *view)
{
    const struct episode *selected = episode_at(view, view->sheet.selected);
    bool is_cut = false;
    page->row_count = view->first;
    for (size_t row = view->first; row < view->first + view->rows; row++)
        is_cut |= !write_row(page, view, row) && row == view->sheet.selected;
    page->row_count = view->count;

    struct buf span = {0};
    timeline_say_span(view->timeline, selected->span, &span);
    int y = page_line(page);
    if (y >= 0) {
        canvas_fill(page->canvas, 1, y, page->width - 2, STYLE_DIM, page->glyphs->horizontal);
        canvas_printf(page->canvas, 3, y, STYLE_HEADING, " %zu of %zu: %s%s ", view->sheet.selected + 1,
                      view->count, buf_string(&span), selected->goes_on ? ", not over" : "");
    }
    buf_deinit(&span);
    if (is_cut) page_paragraph(page, "", STYLE_NORMAL, selected->title);
    write_details(page, view->timeline, selected);

    /* Magnify an episode that takes only a small part of the axis, if the screen has room. */
    struct span close = timeline_surroundings(selected);
    bool has_room = page->at + view->timeline->member_count + CHART_LINES <= page->height;
    if (!has_room || close.begin <= 0 || span_length(close) > span_length(view->axis) / 8) return;
    page_heading(page, "close up");
    write_lanes(page, view->timeline, close);
}

static struct completeness completeness(const struct view *base, const struct model *model)
{
    const struct timeline_view *view = (const struct timeline_view *)base;
    (void)model;
    if (!view->has_source)
        return completeness_stopped(NULL,
                                    "a timeline needs a cluster, or etcdtop PATH with logs or a bundle");
    if (view->timeline == NULL) return completeness_reading(0, "flight recorders and logs");
    if (!view->timeline->has_seen)
        return completeness_stopped(view->is_of_files ? NULL : COMPLETENESS_RETRY,
                                    "no log or flight recorder has that time");

    struct buf limit = {0};
    struct completeness result = timeline_say_limit(view->timeline, 0, &limit)
                                     ? completeness_within("not seen: %s", buf_string(&limit))
                                     : completeness_complete();
    buf_deinit(&limit);
    return result;
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct timeline_view *view = (const struct timeline_view *)sheet;
    const struct timeline *timeline = view->timeline;
    struct buf text = {0};
    if (timeline != NULL && timeline->has_seen) {
        timeline_say_summary(timeline, &text);
        if ((int)text.size + 2 > page->width && timeline->failed_for >= SECOND && timeline->span.begin > 0) {
            buf_clear(&text);
            buf_printf(&text, "%zu incident%s since %s; calls failed during %s", timeline->incident_count,
                       timeline->incident_count == 1 ? "" : "s", moment_brief(timeline->span.begin, 0).text,
                       units_age(timeline->failed_for).text);
        }
        page_note(page, STYLE_DIM, "%s", buf_string(&text));
    }
    if (view->axis.begin > 0) write_chart(page, view);
    if (view->count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model), "nothing happened in what was seen");
    else
        write_episodes(page, view);

    buf_clear(&text);
    for (size_t i = 0; timeline != NULL && timeline_say_limit(timeline, i, &text); i++) {
        if (i == 0) page_heading(page, "not seen");
        page_paragraph(page, "", STYLE_NORMAL, buf_string(&text));
        buf_clear(&text);
    }
    if (timeline != NULL && timeline->reading.lines > 0) {
        timeline_say_reading(timeline, &text);
        (void)page_line(page);
        page_note(page, STYLE_DIM, "%s", buf_string(&text));
    }
    buf_deinit(&text);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    (void)model;
    buf_append_string(out, ((const struct timeline_view *)sheet)->is_by_time ? "by time" : "worst first");
}

/* Returns the time around the listed episodes or, without any, all that was seen. */
static struct span axis_of(const struct timeline_view *view)
{
    struct episode all = {.span = {INT64_MAX, 0}};
    for (size_t row = 0; row < view->count; row++)
        if (episode_at(view, row)->span.begin > 0)
            all.span = span_join(all.span, episode_at(view, row)->span);
    if (all.span.end == 0) return view->timeline->span;

    struct span wide = timeline_surroundings(&all), seen = span_join(all.span, view->timeline->seen);
    return (struct span){max_int64(wide.begin, seen.begin), min_int64(wide.end, seen.end)};
}

/* Shares the lines among the chart, the list and the details. The chart gives way on a small screen. */
static void divide_page(struct timeline_view *view, int width, int height)
{
    int64_t room = height - SHEET_HEADER - 1 /* the summary */, count = (int64_t)view->count;
    int64_t chart = CHART_LINES + (int64_t)view->timeline->member_count;
    bool fits = width > LANE_X + LANE_WIDTH_MIN && room - chart > ROWS_MIN;
    if (fits && view->timeline->has_seen && axis_of(view).begin > 0) {
        view->axis = axis_of(view);
        room -= chart;
    }
    if (count == 0) return;

    int64_t rows = min_int64(count, max_int64(room - DETAIL_LINES, ROWS_MIN));
    int64_t selected = min_int64((int64_t)view->sheet.selected, count - 1);
    view->sheet.selected = (size_t)selected;
    view->rows = (size_t)rows;
    view->first =
        (size_t)clamp_int64((int64_t)view->first, selected - rows + 1, min_int64(selected, count - rows));
    view->time_width = (int)strlen(moment_brief(axis_of(view).begin, view->timeline->span.end).text);
}

static void layout(struct view *base, const struct model *model, int width, int height)
{
    struct timeline_view *view = (struct timeline_view *)base;
    view->count = 0;
    for (size_t i = 0; view->timeline != NULL && i < view->timeline->episode_count; i++) {
        const struct episode *episodes = view->timeline->episodes;
        if (!sheet_passes(&view->sheet, episodes[i].title)) continue;
        size_t at = view->count++;
        for (;
             view->is_by_time && at > 0 && episodes[view->order[at - 1]].span.begin > episodes[i].span.begin;
             at--)
            view->order[at] = view->order[at - 1];
        view->order[at] = i;
    }

    view->axis = (struct span){0, 0};
    view->rows = 0;
    if (view->count > 0) view->sheet.top = 0;
    if (view->timeline != NULL) divide_page(view, width, height);
    sheet_layout(base, model, width, height);
}

/* Also searches the rows that are scrolled out of the list, which sheet_find would not see. */
static bool find(struct view *base, const struct model *model, const char *text, bool forward)
{
    struct timeline_view *view = (struct timeline_view *)base;
    struct filter *sought = filter_new(text);
    bool is_found = false;
    (void)model;
    for (size_t i = 1; view->timeline != NULL && i <= view->count && !is_found; i++) {
        size_t row = (view->sheet.selected + (forward ? i : view->count - i)) % view->count;
        is_found = filter_passes(sought, bytes_from_string(episode_at(view, row)->title));
        if (is_found) view->sheet.selected = row;
    }
    filter_free(sought);
    return is_found;
}

static long page_rows(const struct view *base)
{
    size_t rows = ((const struct timeline_view *)base)->rows;
    return rows > 0 ? (long)rows : sheet_page(base);
}

/* ---- Key bindings ---- */

static void tick(struct view *base, struct app *app)
{
    struct timeline_view *view = (struct timeline_view *)base;
    /* The view may have been opened before the first refresh, when the time was not known. */
    if (view->since <= 0) view->since = app_present(app)->wall - view->reach;
    const struct app_history *history = app_history(app, view->since);
    view->has_source = history != NULL;
    view->is_of_files = history != NULL && history->is_of_files;
    view->timeline = history != NULL ? history->timeline : NULL;
}

static void read_again(struct view *base, struct app *app)
{
    struct timeline_view *view = (struct timeline_view *)base;
    if (view->reach == 0) view->reach = REACH;
    view->since = app_present(app)->wall - view->reach;
    tick(base, app);
}

/* Reads the timeline again, unless the user is coming back from looking at an episode in the past. */
static void enter(struct view *base, struct app *app)
{
    bool keeps = ((struct timeline_view *)base)->since != 0 && app_model(app)->is_replayed;
    (keeps ? tick : read_again)(base, app);
}

static void take_since(struct view *base, struct app *app, const char *const *answers)
{
    struct moment moment;
    if (!app_succeeds(app, MODEL_WARNING, moment_parse(answers[0], app_present(app)->wall, &moment))) return;
    ((struct timeline_view *)base)->reach = app_present(app)->wall - moment.time;
    read_again(base, app);
}

static void run_since(struct view *base, struct app *app)
{
    if (((struct timeline_view *)base)->is_of_files)
        app_message(app, MODEL_NOTE, "the files were read whole");
    else
        app_prompt(app,
                   &(struct app_field){.label = "since", .hint = "Such as 7d, 03:00 or yesterday 22:00."}, 1,
                   take_since);
}

static void run_sort(struct view *base, struct app *app)
{
    (void)app;
    ((struct timeline_view *)base)->is_by_time ^= true;
}

/* Opens the overview at a past time: halfway through the episode's cause, but at most 30 seconds after it began. By
 * then the findings have appeared, and the charts still show how the episode began. */
static void choose(struct sheet *sheet, struct app *app)
{
    const struct timeline_view *view = (const struct timeline_view *)sheet;
    if (view->timeline == NULL || sheet->selected >= view->count) return;
    struct span span = episode_at(view, sheet->selected)->cause_span;
    int64_t half = (span.end - span.begin) / 2;
    bool has_charts = recorder_data_count(app_history(app, view->since)->recorders) > 0;
    app_go_back(app, span.begin + (half < 30 * SECOND ? half : 30 * SECOND));
    if (has_charts) app_open(app, &view_overview);
}

static void run_copy(struct view *base, struct app *app)
{
    const struct timeline *timeline = ((struct timeline_view *)base)->timeline;
    struct buf text = {0};
    if (timeline == NULL) return;
    timeline_report_text(timeline, false, &text);
    app_copy(app, buf_bytes(&text), "the timeline, for a ticket");
    buf_deinit(&text);
}

/* Opens the whole timeline in the pager. The list moves by whole episodes, and one may be taller than the screen. */
static void run_text(struct view *base, struct app *app)
{
    const struct timeline *timeline = ((struct timeline_view *)base)->timeline;
    struct buf text = {0};
    if (timeline == NULL) return;
    timeline_report_text(timeline, true, &text);
    view_pager_start(app_view(app, &view_pager), "timeline", false);
    view_pager_append(app_view(app, &view_pager), buf_bytes(&text));
    app_open(app, &view_pager);
    buf_deinit(&text);
}

static const char *hint(const struct view *base, const struct model *model, const struct binding *binding)
{
    (void)model;
    if (binding->run == run_since) return ((const struct timeline_view *)base)->is_of_files ? NULL : "since";
    return binding->run == sheet_choose ? "go there" : binding->run == run_text ? "text" : binding->label;
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "open",
     "show the dashboard as it was during the selected episode",
     BINDING_BOTTOM,
     .run = sheet_choose},
    {{INPUT_RIGHT},
     "Right",
     "open",
     "show all episodes with their lines as text",
     BINDING_BOTTOM,
     .run = run_text},
    {{'s'}, "s", "sort", "sort by time, or the worst first", BINDING_BOTTOM, .run = run_sort},
    LIST_EDIT("choose how far back it reaches; at first that is a day", 0, run_since),
    LIST_COPY("copy the timeline as text for a ticket", run_copy),
    {{INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read up to now", 0, .run = read_again},
    SHEET_BINDINGS,
};

const struct view_type view_timeline = {
    .name = "timeline",
    .keys = {'H'},
    .shown = "H",
    .help = "what has happened: incidents with their causes",
    .size = sizeof(struct timeline_view),
    VIEW_BINDINGS(bindings),
    VIEW_FILTER,
    .move = sheet_move,
    .page = page_rows,
    .click = sheet_click,
    .find = find,
    .wheel_rows = 1,
    .enter = enter,
    .tick = tick,
    .completeness = completeness,
    .layout = layout,
    .draw = sheet_draw,
    .write = write_page,
    .headline = headline,
    .choose = choose,
    .hint = hint,
};
