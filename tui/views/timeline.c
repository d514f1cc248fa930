/* The timeline view lists past incidents, one row for each episode. The selected one is shown in full, with a lane for
 * each member's state around that time. */
#include "base/duration.h"
#include "base/moment.h"
#include "tools/playback/recorder_data.h"
#include "tools/triage/report/timeline_report.h"
#include "tui/app/sheet.h"

#define REACH (24 * HOUR) /* how far back the timeline goes by default */

enum { LANE_X = 14, LANE_WIDTH_MAX = 120, NAME_WIDTH = 20 };

struct timeline_view {
    struct sheet sheet;
    int64_t reach, since;
    bool has_source, is_of_files;
    const struct timeline *timeline;     /* borrowed until the next app_history; NULL: it is being read */
    size_t order[TIMELINE_EPISODES_MAX]; /* the episodes that pass the filter */
    size_t count;
    bool is_by_time; /* sort by time instead of by severity */
};

/* ---- The page ---- */

static void write_lanes(struct page *page, const struct timeline *timeline, const struct episode *episode)
{
    static const enum style styles[] = {[TIMELINE_RUNS] = STYLE_DIM,
                                        [TIMELINE_LEADS] = STYLE_ACCENT,
                                        [TIMELINE_NO_LEADER] = STYLE_WARNING,
                                        [TIMELINE_FAULT] = STYLE_WARNING,
                                        [TIMELINE_DOWN] = STYLE_BAD};
    struct span span = timeline_surroundings(episode);
    int x = page->x + LANE_X, width = page->width - LANE_X - NAME_WIDTH;
    if (width > LANE_WIDTH_MAX) width = LANE_WIDTH_MAX;
    if (width < NAME_WIDTH || span.begin <= 0) return;

    int y = page_line(page);
    if (y >= 0) {
        canvas_right(page->canvas, x, y, width, STYLE_DIM, units_clock(span.end).text);
        canvas_text(page->canvas, x, y, STYLE_DIM, units_clock(span.begin).text);
    }
    for (size_t i = 0; i < timeline->member_count; i++) {
        enum timeline_state cells[LANE_WIDTH_MAX];
        y = page_line(page);
        if (y < 0) continue;
        timeline_lane(timeline, i, span, cells, (size_t)width);
        for (int k = 0; k < width; k++)
            canvas_put(page->canvas, x + k, y, 1, styles[cells[k]], bytes_of(&TIMELINE_GLYPHS[cells[k]], 1));
        canvas_left(page->canvas, x + width + 2, y, NAME_WIDTH - 3, STYLE_ACCENT, timeline->members[i].name);
    }
    page_paragraph(page, "", STYLE_DIM, TIMELINE_LEGEND);
}

static void write_details(struct page *page, const struct timeline *timeline, const struct episode *episode)
{
    struct buf text = {0};
    page_paragraph(page, episode->is_guess ? "maybe" : "likely", STYLE_NORMAL, episode->cause);
    timeline_say_harm(timeline, episode, &text);
    page_paragraph(page, "clients", STYLE_NORMAL, buf_string(&text));
    page_paragraph(page, "do", STYLE_NORMAL, episode->advice);
    write_lanes(page, timeline, episode);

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

static void write_episode(struct page *page, const struct timeline *timeline, const struct episode *episode)
{
    bool is_selected;
    int y = page_row(page, &is_selected);
    if (y < 0 && !is_selected) return;

    struct buf text = {0};
    timeline_say_span(timeline, episode->span, &text);
    buf_printf(&text, "  %s", episode->title);
    if (y >= 0) {
        enum style style = view_severity_style(episode->severity);
        canvas_text(page->canvas, page->x + 2, y, style,
                    view_severity_glyph(page->glyphs, episode->severity));
        canvas_put(page->canvas, page->x + 4, y, page->width - 5, style, buf_bytes(&text));
    }
    if (is_selected && text.size + 5 > (size_t)page->width)
        page_paragraph(page, "", STYLE_NORMAL, episode->title);
    if (is_selected) write_details(page, timeline, episode);
    buf_deinit(&text);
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
        page_note(page, STYLE_DIM, "%s", buf_string(&text));
    }
    if (view->count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model), "nothing happened in what was seen");
    for (size_t i = 0; timeline != NULL && i < view->count; i++)
        write_episode(page, timeline, &timeline->episodes[view->order[i]]);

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
    sheet_layout(base, model, width, height);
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
    struct span span = view->timeline->episodes[view->order[sheet->selected]].cause_span;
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
     sheet_choose},
    {{INPUT_RIGHT}, "Right", "open", "show all episodes with their lines as text", BINDING_BOTTOM, run_text},
    {{'s'}, "s", "sort", "sort by time, or the worst first", BINDING_BOTTOM, run_sort},
    LIST_EDIT("choose how far back it reaches; at first that is a day", 0, run_since),
    LIST_COPY("copy the timeline as text for a ticket", run_copy),
    {{INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read up to now", 0, read_again},
    SHEET_BINDINGS,
};

const struct view_type view_timeline = {
    .name = "timeline",
    .keys = {'H'},
    .shown = "H",
    .help = "what has happened: incidents with their causes",
    .parent = &view_triage,
    .size = sizeof(struct timeline_view),
    VIEW_BINDINGS(bindings),
    VIEW_FILTER,
    SHEET_FUNCTIONS,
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
