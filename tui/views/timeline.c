/* The timeline view shows past trouble: a numbered row for each episode, below a chart of the members' states
 * over time. */
#include "base/duration.h"
#include "base/moment.h"
#include "tools/playback/recorder_data.h"
#include "tui/app/list.h"
#include "tui/views/timeline_chart.h"

#include <inttypes.h>

#define DEFAULT_LOOKBACK (24 * HOUR) /* how far back the timeline goes by default */

/* rows besides the members' lanes: the time axis, the episode numbers and the legend */
enum { CHART_LINES = 3 };

struct timeline_view {
    struct list list;
    int64_t lookback, since;
    bool has_source, is_of_files;
    /* borrowed until the next call of app_history; NULL while still being read */
    const struct timeline *timeline;
};

static const struct timeline *shown_timeline(const struct view *view)
{
    return ((const struct timeline_view *)view)->timeline;
}

/* Returns the episode's number on the screen, which is its rank: 1 is the worst. */
static size_t number_of(const struct list *list, const struct episode *episode)
{
    return (size_t)(episode - shown_timeline(&list->view)->episodes) + 1;
}

/* ---- The list ---- */

enum { NUMBER, BEGAN, LASTED, EPISODE };

static const struct column columns[] = {
    [NUMBER] = {"#", COLUMN_NUMBER,
                .help = "its rank, the worst first; the chart has the number where it begins"},
    [BEGAN] = {"BEGAN", COLUMN_NUMBER, .help = "in local time"},
    [LASTED] = {"LASTED", COLUMN_NUMBER, .help = "with + if it was not over at the end of what was read"},
    [EPISODE] = {"EPISODE", COLUMN_TEXT, .help = "a cause, together with its effects"},
};

static struct completeness completeness(const struct timeline_view *view)
{
    if (!view->has_source)
        return completeness_stopped(NULL,
                                    "a timeline needs a cluster, or etcdtop PATH with logs or a bundle");
    if (view->timeline == NULL) return completeness_reading(0, "flight recorders and logs");
    if (!view->timeline->has_seen)
        return completeness_stopped(view->is_of_files ? NULL : COMPLETENESS_RETRY,
                                    "no log or flight recorder has that time");

    struct buf limit = {0};
    struct completeness result = timeline_write_limit(view->timeline, 0, &limit)
                                     ? completeness_within("not seen: %s", buf_string(&limit))
                                     : completeness_complete();
    buf_deinit(&limit);
    return result;
}

/* Returns the lines about the whole timeline: its summary, what was not seen, and what was read. */
static const char *summary_of(const struct timeline *timeline, struct arena *arena)
{
    struct buf text = {0}, limit = {0};
    if (timeline->has_seen) timeline_write_summary(timeline, &text);
    for (size_t i = 0; timeline_write_limit(timeline, i, &limit); i++) {
        buf_printf(&text, "%snot seen: %s", text.size > 0 ? "\n" : "", buf_string(&limit));
        buf_clear(&limit);
    }
    buf_deinit(&limit);
    if (timeline->reading.lines > 0) {
        if (text.size > 0) buf_append_byte(&text, '\n');
        timeline_write_line_counts(timeline, &text);
    }
    return arena_take_text(arena, &text);
}

static void remark(struct list *list, const struct timeline *timeline)
{
    const char *order = list->sort == 0 ? "worst first" : list->sort == BEGAN + 1 ? "by time" : "sorted";
    list_remark(list, "%s; %zu incident%s", order, timeline->incident_count,
                timeline->incident_count == 1 ? "" : "s");
    if (timeline->failed_for >= SECOND)
        list_remark(list, "%s, calls failed during %s", list->remark, units_age(timeline->failed_for).text);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    const struct timeline *timeline = shown_timeline(&list->view);
    struct completeness state = completeness((const struct timeline_view *)list);
    (void)model;
    if (timeline == NULL) return state;

    for (size_t i = 0; i < timeline->episode_count; i++) {
        const struct episode *episode = &timeline->episodes[i];
        const char *id = arena_printf(list->arena, "%s %" PRId64 " %" PRIx64 " %" PRIx64, episode->code,
                                      episode->span.begin, episode->members, episode->others);
        list_add(list,
                 (struct row){bytes_from_string(id), episode, .name = bytes_from_string(episode->title)});
    }
    if (timeline->has_seen) remark(list, timeline);
    if (timeline->has_seen && timeline->span.begin > 0)
        list->figure_height = CHART_LINES + (int)timeline->member_count;

    struct bytes rest =
        timeline->episode_count == 0 ? bytes_from_string(summary_of(timeline, list->arena)) : BYTES_EMPTY;
    while (rest.size > 0)
        list_note(list, STYLE_DIM, "%s", arena_string(list->arena, bytes_split(&rest, '\n')));
    return state;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct episode *episode = item;
    int64_t length = max_int64(span_length(episode->span), SECOND);
    if (column == NUMBER) {
        cell->number = (double)number_of(list, episode);
        cell_text(cell, view_severity_style(episode->severity), "%zu", number_of(list, episode));
    } else if (column == EPISODE) {
        cell_text(cell, view_severity_style(episode->severity), "%s %s",
                  view_severity_glyph(app_glyphs(list->view.app), episode->severity), episode->title);
    } else if (episode->span.begin <= 0) {
        cell_unknown(cell);
    } else if (column == BEGAN) {
        cell->number = (double)episode->span.begin;
        cell_text(cell, STYLE_NORMAL, "%s",
                  moment_brief(episode->span.begin, shown_timeline(&list->view)->span.end).text);
    } else {
        cell->number = (double)length;
        cell_text(cell, STYLE_NORMAL, "%s%s", units_age(length).text, episode->goes_on ? "+" : "");
    }
}

static void describe_steps(const struct episode *episode, struct pane *pane)
{
    bool has_quoted = false;
    for (const struct episode_step *step = episode->steps; step < episode->steps + episode->step_count;
         step++) {
        struct buf text = {0};
        timeline_write_step(step, &text);
        pane_say(pane, step->span.begin > 0 ? units_clock(step->span.begin).text : "", STYLE_NORMAL, "%s",
                 arena_take_text(pane->arena, &text));
        if (step->is_cause && !has_quoted) pane_say(pane, "", STYLE_DIM, "%s", step->quote);
        has_quoted |= step->is_cause && step->quote[0] != 0;
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct timeline *timeline = shown_timeline(&list->view);
    const struct episode *episode = item;
    struct buf span = {0}, harm = {0};
    timeline_write_span(timeline, episode->span, &span);
    timeline_write_impact(timeline, episode, &harm);
    pane->keeps_enter = true;
    pane_title(pane, "episode %zu", number_of(list, episode));
    pane_remark(pane, "%s%s", arena_take_text(pane->arena, &span), episode->goes_on ? ", not over" : "");
    pane_say(pane, "what", view_severity_style(episode->severity), "%s", episode->title);
    pane_say(pane, episode->is_guess ? "maybe" : "likely", STYLE_NORMAL, "%s", episode->cause);
    pane_say(pane, "do", STYLE_NORMAL, "%s%s", episode->is_advice_for_later ? "if it happens again: " : "",
             episode->advice);
    pane_say(pane, "clients", STYLE_NORMAL, "%s", arena_take_text(pane->arena, &harm));
    describe_steps(episode, pane);

    for (size_t i = 0; i < timeline->member_count; i++) {
        uint64_t id = ((episode->members | episode->others) >> i & 1) != 0 ? timeline->members[i].id : 0;
        const struct model_member *member = id != 0 ? model_member_by_id(list->model, id) : NULL;
        if (member != NULL)
            pane_link(pane, "member", place_of_member(member->serial, pane->arena), "%s",
                      timeline->members[i].name);
    }
    pane_say(pane, "in all", STYLE_DIM, "%s", summary_of(timeline, pane->arena));
}

/* ---- The chart ---- */

/* Returns the span of the chart's time axis: the listed episodes with some padding or, if there are none, the
 * whole timeline. */
static struct span axis_of(const struct list *list)
{
    const struct timeline *timeline = shown_timeline(&list->view);
    struct episode all = {.span = {INT64_MAX, 0}};
    for (size_t row = 0; row < list->row_count; row++) {
        const struct episode *episode = list->rows[row].item;
        if (episode->span.begin > 0) all.span = span_join(all.span, episode->span);
    }
    if (all.span.end == 0) return timeline->span;

    struct span wide = timeline_padded_span(&all), seen = span_join(all.span, timeline->seen);
    return (struct span){max_int64(wide.begin, seen.begin), min_int64(wide.end, seen.end)};
}

/* Draws a magnified chart of the selected episode in the pane, if the episode covers at most an eighth of the
 * main axis and the pane has room. */
static void draw_close_up(const struct list *list, struct canvas *canvas, struct span axis)
{
    const struct timeline *timeline = shown_timeline(&list->view);
    struct span close = timeline_padded_span(list_item(&list->view));
    struct panel area = pane_rest(&list->pane);
    bool has_room =
        area.height >= (int)timeline->member_count + CHART_LINES && area.width >= TIMELINE_CHART_WIDTH_LEAST;
    if (!has_room || close.begin <= 0 || span_length(close) > span_length(axis) / 8) return;

    panel_cut_rows(&area, 1);
    canvas_text(canvas, area.x, panel_cut_rows(&area, 1).y, STYLE_HEADING, "close up");
    timeline_chart_draw(canvas, &area, timeline, close);
}

static void draw_figure(const struct list *list, struct canvas *canvas, struct panel area)
{
    if (list->figure_height == 0 || area.width < TIMELINE_CHART_WIDTH_LEAST) return;
    const struct episode *selected = list_item(&list->view);
    struct span axis = axis_of(list);
    timeline_chart_draw(canvas, &area, shown_timeline(&list->view), axis);

    struct panel numbers = panel_cut_rows(&area, 1);
    if (selected != NULL)
        timeline_chart_number(canvas, numbers, axis, selected->span.begin, number_of(list, selected),
                              STYLE_CURRENT);
    for (size_t nth = 0; list_visible(&list->view, nth) != NULL; nth++) {
        const struct episode *episode = list_visible(&list->view, nth)->item;
        timeline_chart_number(canvas, numbers, axis, episode->span.begin, number_of(list, episode),
                              view_severity_style(episode->severity));
    }
    timeline_chart_legend(canvas, area);
    if (selected != NULL) draw_close_up(list, canvas, axis);
}

static const struct list_type episodes_list = {
    .title = "episodes",
    .none = "nothing happened in what was seen",
    LIST_COLUMNS(columns),
    .follows_top = true,
    .favours_pane = true,
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_figure,
};

/* ---- loading the timeline ---- */

static void tick(struct view *base, struct app *app)
{
    struct timeline_view *view = (struct timeline_view *)base;
    /* The view may have been opened before the first refresh, when the time was not known. */
    if (view->since <= 0) view->since = app_present(app)->wall - view->lookback;
    const struct app_history *history = app_history(app, view->since);
    view->has_source = history != NULL;
    view->is_of_files = history != NULL && history->is_of_files;
    view->timeline = history != NULL ? history->timeline : NULL;
}

static void read_again(struct view *base, struct app *app)
{
    struct timeline_view *view = (struct timeline_view *)base;
    if (view->lookback == 0) view->lookback = DEFAULT_LOOKBACK;
    view->since = app_present(app)->wall - view->lookback;
    tick(base, app);
}

/* Reads the timeline again, unless the user is coming back from looking at an episode in the past. */
static void enter(struct view *base, struct app *app)
{
    bool keeps = ((struct timeline_view *)base)->since != 0 && app_model(app)->is_playback;
    (keeps ? tick : read_again)(base, app);
}

/* ---- Actions ---- */

static void set_since(struct view *base, struct app *app, const char *const *answers)
{
    struct moment moment;
    if (!app_succeeds(app, MODEL_WARNING, moment_parse(answers[0], app_present(app)->wall, &moment))) return;
    ((struct timeline_view *)base)->lookback = app_present(app)->wall - moment.time;
    read_again(base, app);
}

static const char *why_not_since(const struct view *base)
{
    const struct timeline_view *view = (const struct timeline_view *)base;
    if (!view->has_source) return "there is nothing to read a timeline from";
    return view->is_of_files ? "the files were read whole" : NULL;
}

static void run_since(struct view *base, struct app *app)
{
    (void)base;
    app_prompt(app, &(struct app_field){.label = "since", .hint = "Such as 7d, 03:00 or yesterday 22:00."}, 1,
               set_since);
}

static const char *why_not_sort(const struct view *base)
{
    return ((const struct list *)base)->row_count == 0 ? "there are no episodes" : NULL;
}

static void run_sort(struct view *base, struct app *app)
{
    struct list *list = (struct list *)base;
    (void)app;
    list->sort = list->sort == 0 ? BEGAN + 1 : 0;
    list->descends = false;
}

/* Opens the overview at a past time: halfway through the episode's cause, but at most 30 seconds after it began. By
 * then the findings have appeared, and the charts still show how the episode began. */
static void run_go(struct view *base, struct app *app)
{
    struct span span = ((const struct episode *)list_item(base))->cause_span;
    int64_t since = ((struct timeline_view *)base)->since;
    bool has_charts = recorder_data_count(app_history(app, since)->recorders) > 0;
    app_go_back(app, span.begin + min_int64(span_length(span) / 2, 30 * SECOND));
    if (has_charts) app_open(app, &view_overview);
}

static const char *why_no_timeline(const struct view *base)
{
    return shown_timeline(base) == NULL ? "no timeline has been read" : NULL;
}

static void run_copy(struct view *base, struct app *app)
{
    struct buf text = {0};
    timeline_report_text(shown_timeline(base), false, &text);
    app_copy(app, buf_bytes(&text), "the timeline, for a ticket");
    buf_deinit(&text);
}

static void run_text(struct view *base, struct app *app)
{
    struct buf text = {0};
    timeline_report_text(shown_timeline(base), true, &text);
    view_pager_start(app_view(app, &view_pager), "timeline", false);
    view_pager_append(app_view(app, &view_pager), buf_bytes(&text));
    app_open(app, &view_pager);
    buf_deinit(&text);
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "go there",
     "show the dashboard as it was during the selected episode",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_go},
    {{INPUT_RIGHT},
     "Right",
     "text",
     "show all episodes with their lines as text",
     BINDING_BOTTOM,
     run_text,
     .why_not = why_no_timeline},
    {{'s'},
     "s",
     "sort",
     "sort by time, or the worst first",
     BINDING_BOTTOM,
     run_sort,
     .why_not = why_not_sort},
    {{'e'},
     "e",
     "since",
     "choose how far back it reaches; at first that is a day",
     BINDING_BOTTOM,
     run_since,
     .why_not = why_not_since},
    LIST_COPY("copy the timeline as text for a ticket", run_copy, .why_not = why_no_timeline),
    {{INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read up to now", 0, .run = read_again},
};

const struct view_type view_timeline = {
    .name = "timeline",
    .help = "what has happened: incidents with their causes",
    .legend = "lanes\teach member's state over time; a gap is a time that no log or recorder covers\n"
              "red\tcalls of clients have failed\n"
              "yellow\tan incident without failed calls; other episodes are notes\n",
    .size = sizeof(struct timeline_view),
    VIEW_BINDINGS(bindings),
    LIST(episodes_list),
    .enter = enter,
    .tick = tick,
};
