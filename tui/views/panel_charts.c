/* Defines the charts that views can show, and fits them into the room that a view's table leaves free. */
#include "tui/views/panels.h"

#include "tui/app/view.h"
#include "tui/screen/chart.h"

#include <math.h>
#include <stddef.h>
#include <sys/param.h>

enum {
    MARKS_MAX = 64,
    GRID_CHART_ROWS = 8,
    CHART_COLUMNS_MIN = 38,
    WIDE_COLUMNS = 60,
};

/* The `format` and `floor` of a chart, for each unit. */
#define SECONDS units_seconds, 0.01
#define COUNTS  units_whole, 10
#define BYTES   units_bytes, 16384
#define SHARES  units_percent, 0.2

#define MEMBER_RING(ring) offsetof(struct model_member, ring)
#define NO_METRICS_TEXT   "no metrics yet"

static const struct kind {
    const char *title, *short_title, *if_empty;
    size_t ring; /* the offset of the history in struct model_member; 0: a chart of the whole cluster */
    struct unit_text (*format)(double);
    double floor;
} kinds[CHARTS] = {
    [CHART_READS] = {"read latency", "read latency", "no reads measured", MEMBER_RING(read_history), SECONDS},
    [CHART_REQUESTS] = {"requests/s", "requests/s", NO_METRICS_TEXT, 0, COUNTS},
    [CHART_WAITS] = {"where the time goes, per second", "waits/s", NO_METRICS_TEXT, 0, units_seconds, 0.001},
    [CHART_WRITES] = {"write latency p99", "write p99", "no writes measured", MEMBER_RING(write_history),
                      SECONDS},
    [CHART_FSYNC] = {"WAL fsync p99", "fsync p99", "no writes measured", MEMBER_RING(fsync_history), SECONDS},
    [CHART_COMMIT] = {"backend commit p99", "commit p99", "no writes measured", MEMBER_RING(commit_history),
                      SECONDS},
    [CHART_PROPOSALS] = {"proposals/s", "proposals/s", NO_METRICS_TEXT, 0, COUNTS},
    [CHART_LAG] = {"entries behind the leader", "lag", "no leader answers", MEMBER_RING(lag_history), COUNTS},
    [CHART_DB] = {"database file", "file", "no member answers", MEMBER_RING(db_history), BYTES},
    [CHART_IN_USE] = {"database in use", "in use", "no member answers", MEMBER_RING(in_use_history), BYTES},
    [CHART_CPU] = {"CPU", "CPU", NO_METRICS_TEXT, MEMBER_RING(cpu_history), SHARES},
    [CHART_MEMORY] = {"resident memory", "memory", NO_METRICS_TEXT, MEMBER_RING(memory_history), BYTES},
    [CHART_SENT] = {"bytes/s to clients", "sent/s", NO_METRICS_TEXT, MEMBER_RING(sent_history), BYTES},
    [CHART_WATCHERS] = {"watchers", "watchers", NO_METRICS_TEXT, MEMBER_RING(watcher_history), COUNTS},
    [CHART_EVENTS] = {"events/s to watchers", "events/s", NO_METRICS_TEXT, MEMBER_RING(event_history),
                      COUNTS},
    [CHART_LEASES] = {"leases", "leases", "not known", 0, COUNTS},
    [CHART_GRANTS] = {"leases granted/s", "granted/s", NO_METRICS_TEXT, MEMBER_RING(grant_history), COUNTS},
};

static int colour_of(const struct model *model, const struct model_member *member)
{
    /* Yellow and red come last, because elsewhere they signal problems. */
    static const int colours[STYLE_TERMS] = {0, 2, 3, 1, 4, 5};
    size_t at = 0;
    while (at < model->member_count && model->members[at] != member) at++;
    return colours[at % STYLE_TERMS];
}

enum style panel_member_style(const struct model *model, const struct model_member *member)
{
    return (enum style)(STYLE_TERM_OPEN + colour_of(model, member));
}

/* Makes marks of the recent events, and returns their number. The most severe come last, to be drawn on top. */
static size_t list_marks(const struct model *model, const struct glyphs *glyphs,
                         struct chart_mark marks[MARKS_MAX])
{
    size_t count = 0;
    for (int severity = MODEL_NOTE; severity <= MODEL_ALERT; severity++)
        for (size_t age = 0; age < model->event_count && age < MARKS_MAX; age++) {
            const struct model_event *event = model_event_at(model, age);
            if ((int)event->severity != severity) continue;
            bool is_note = event->severity == MODEL_NOTE;
            marks[count++] =
                (struct chart_mark){.time = (double)event->wall / 1e9,
                                    .glyph = event->is_election ? glyphs->leader
                                             : is_note          ? glyphs->good
                                                       : view_severity_glyph(glyphs, event->severity),
                                    .label = event->is_election ? " election " : "",
                                    .style = is_note ? STYLE_ACCENT : view_severity_style(event->severity)};
        }
    return count;
}

/* Draws the chart with the model's time axis and event marks. If `fills` is not NULL, the chart is stacked
 * (chart_draw_stacked). */
static void draw(struct canvas *canvas, struct panel panel, const struct model *model, struct chart chart,
                 const char *const *fills)
{
    struct chart_mark marks[MARKS_MAX];
    chart.times = &model->wall_history;
    chart.interval = (double)model->interval / 1e9;
    chart.is_past = model->is_playback;
    chart.marks = marks;
    chart.mark_count = list_marks(model, canvas->glyphs, marks);
    if (fills != NULL)
        chart_draw_stacked(canvas, panel, &chart, fills);
    else
        chart_draw(canvas, panel, &chart);
}

static bool is_charted(const struct model_member *member, uint64_t only)
{
    return !member->is_foreign && member->has_id && (only == 0 || member->serial == only);
}

/* Sums one kind of wait, sample by sample, over the members that have reported it. */
static void sum_waits(const struct model *model, uint64_t only, enum wait wait, struct ring *sum)
{
    for (size_t age = model->wall_history.count; age-- > 0;) {
        double total = NAN;
        for (size_t i = 0; i < model->member_count; i++) {
            double own = ring_at(&model->members[i]->wait_history[wait], age);
            if (is_charted(model->members[i], only) && !isnan(own)) total = fmax(total, 0) + own;
        }
        ring_push(sum, total);
    }
}

/* A chart, with the memory that its series point to. */
struct built_chart {
    struct chart chart;
    struct chart_series series[MODEL_MEMBERS_MAX];
    struct model_label labels[MODEL_MEMBERS_MAX];
    struct ring waits[WAITS];
};

static void add_series(struct built_chart *built, const char *name, const struct ring *ring, int colour)
{
    built->series[built->chart.series_count++] = (struct chart_series){name, ring, colour};
}

/* Leaves out the calls that wait for a lock. A standby does so for days, and would dwarf the time of all others. */
static void add_waits(struct built_chart *built, const struct model *model, uint64_t only)
{
    static const int colours[WAITS] = {6, 1, 0, 2, 3, 7, 5, 8, 4};
    memset(built->waits, 0, sizeof(built->waits));
    for (enum wait wait = 0; wait < WAITS; wait++) {
        if (wait == WAIT_LOCK) continue;
        sum_waits(model, only, wait, &built->waits[wait]);
        add_series(built, wait_title(wait), &built->waits[wait], colours[wait]);
    }
    for (size_t i = 0; i < model->member_count; i++)
        if (is_charted(model->members[i], only) && model->members[i]->waits.source == WAITS_ESTIMATED)
            built->chart.title = "waits/s, estimated";
}

static void build(struct built_chart *built, const struct model *model, enum panel_chart which, uint64_t only,
                  int width)
{
    const struct kind *kind = &kinds[which];
    built->chart = (struct chart){.title = width < CHART_COLUMNS_MIN ? kind->short_title : kind->title,
                                  .if_empty = kind->if_empty,
                                  .format = kind->format,
                                  .floor = kind->floor,
                                  .series = built->series};

    for (size_t i = 0; kind->ring != 0 && i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!is_charted(member, only)) continue;
        built->labels[i] = model_member_label(member);
        add_series(built, built->labels[i].text, (const void *)((const char *)member + kind->ring),
                   colour_of(model, member));
    }

    /* An empty chart must not claim that there were no writes if only the metrics are missing. */
    if (which == CHART_WRITES && ring_max(&model->put_history, RING_SIZE) > 0)
        built->chart.if_empty = "not reported: etcd needs --metrics=extensive";
    if ((which == CHART_WRITES || which == CHART_FSYNC || which == CHART_COMMIT) && isnan(model->put_rate))
        built->chart.if_empty = NO_METRICS_TEXT;

    if (which == CHART_WAITS) add_waits(built, model, only);
    if (which == CHART_PROPOSALS) add_series(built, "", &model->proposal_history, 0);
    if (which == CHART_LEASES) add_series(built, "", &model->lease_history, 0);
    if (which == CHART_REQUESTS) {
        add_series(built, "get", &model->range_rate_history, 0);
        add_series(built, "put", &model->put_history, 1);
    }
}

void panel_draw_history(struct canvas *canvas, struct panel panel, const struct model *model,
                        const char *title, const struct ring *ring, struct unit_text (*format)(double))
{
    double most = ring_max(ring, RING_SIZE);
    draw(canvas, panel, model,
         (struct chart){.title = title,
                        .if_empty = "no value yet",
                        .format = format,
                        .floor = most > 0 ? most : 1,
                        .series = &(struct chart_series){"", ring, 0},
                        .series_count = 1},
         NULL);
}

void panel_draw_chart(struct canvas *canvas, struct panel panel, const struct model *model,
                      enum panel_chart which, uint64_t only)
{
    static const char *const fills[2][WAITS] = {{"╱", "░", "█", "▒", "╬", "≡", "○", "?"},
                                                {"/", ":", "#", "%", "+", "=", "o", "?"}};
    struct built_chart built;
    build(&built, model, which, only, panel.width);
    draw(canvas, panel, model, built.chart, which == CHART_WAITS ? fills[canvas->glyphs->ascii] : NULL);
}

/* ---- Several charts in one area ---- */

struct chart_set {
    enum panel_chart items[CHARTS];
    int count;
    int max_series_count; /* the largest number of series in any of these charts */
};

static void separate_flat_charts(const struct model *model, const enum panel_chart *charts, uint64_t only,
                                 struct chart_set *lively, struct chart_set *flat)
{
    struct built_chart built;
    *lively = *flat = (struct chart_set){.count = 0};
    for (; *charts != CHARTS; charts++) {
        build(&built, model, *charts, only, WIDE_COLUMNS);
        struct chart_set *set = chart_is_flat(&built.chart) ? flat : lively;
        set->items[set->count++] = *charts;
        set->max_series_count = MAX(set->max_series_count, (int)built.chart.series_count);
    }
}

static int grid_columns(int width)
{
    return width >= 3 * WIDE_COLUMNS ? width / WIDE_COLUMNS : MIN(width / CHART_COLUMNS_MIN, 2);
}

/* Returns how many rows of charts a grid of this width needs to hold all of them. */
static int grid_rows_needed(const struct chart_set *charts, int width)
{
    return grid_columns(width) > 0 ? howmany(charts->count, grid_columns(width)) : 0;
}

/* Returns the grid's height. Each row of charts gets one line per series plus the frame, but at least
 * GRID_CHART_ROWS. More height would show no more detail. */
static int grid_height(const struct chart_set *charts, int width)
{
    return grid_rows_needed(charts, width) * MAX(GRID_CHART_ROWS, charts->max_series_count + PANEL_FRAME);
}

static int flat_height(const struct chart_set *charts)
{
    return charts->count > 0 ? charts->count + PANEL_FRAME : 0;
}

static void draw_grid(struct canvas *canvas, struct panel area, const struct model *model,
                      const struct chart_set *charts, uint64_t only)
{
    int rows = MIN(MAX(area.height / GRID_CHART_ROWS, 1), grid_rows_needed(charts, area.width));
    int count = MIN(charts->count, rows * grid_columns(area.width));
    for (const enum panel_chart *next = charts->items; rows > 0; rows--) {
        struct panel line = panel_cut_rows(&area, area.height / rows);
        for (int left = count / rows; left > 0; left--, count--)
            panel_draw_chart(canvas, panel_cut_columns(&line, line.width / left), model, *next++, only);
    }
}

static void draw_flat(struct canvas *canvas, struct panel panel, const struct model *model,
                      const struct chart_set *charts, uint64_t only)
{
    const struct ring *times = &model->wall_history;
    struct panel rest = panel_inside(panel);
    struct built_chart built;
    struct buf text = {0};
    int x = panel_draw(canvas, panel, STYLE_TITLE, "unchanged"), titles = 0;
    if (times->count > 1) {
        double seconds = ring_at(times, 0) - ring_at(times, times->count - 1);
        buf_printf(&text, "in the last %s", units_age((int64_t)(seconds * 1e9)).text);
        panel_remark(canvas, panel, x, STYLE_DIM, buf_string(&text));
    }
    for (int i = 0; i < charts->count; i++) {
        build(&built, model, charts->items[i], only, rest.width / 2);
        titles = MAX(titles, (int)strlen(built.chart.title));
    }

    for (int i = 0; i < charts->count && rest.height > 0; i++) {
        struct panel row = panel_cut_rows(&rest, 1);
        build(&built, model, charts->items[i], only, rest.width / 2);
        buf_clear(&text);
        chart_write_flat(&built.chart, &text);
        canvas_left(canvas, row.x, row.y, titles, STYLE_DIM, built.chart.title);
        canvas_put(canvas, row.x + titles + 2, row.y, row.width - titles - 2, STYLE_NORMAL, buf_bytes(&text));
    }
    buf_deinit(&text);
}

void panel_draw_charts(struct canvas *canvas, struct panel area, const struct model *model,
                       const enum panel_chart *charts, uint64_t only)
{
    struct chart_set lively, flat;
    separate_flat_charts(model, charts, only, &lively, &flat);

    /* Draw the changing charts as graphs. Leave one line for each flat chart, as far as the graphs keep their
     * minimum height. */
    if (lively.count > 0 && area.height >= CHART_HEIGHT_LEAST && area.width >= CHART_COLUMNS_MIN) {
        int lines = MIN(flat.count, area.height - CHART_HEIGHT_LEAST - PANEL_FRAME);
        int height = lines > 0 ? area.height - lines - PANEL_FRAME : area.height;
        height = MIN(height, grid_height(&lively, area.width));
        draw_grid(canvas, panel_cut_rows(&area, height), model, &lively, only);
    }
    area.height = MIN(area.height, flat_height(&flat));
    if (area.height > PANEL_FRAME) draw_flat(canvas, area, model, &flat, only);
}

int panel_charts_height(int width, const struct model *model, const enum panel_chart *charts, uint64_t only)
{
    struct chart_set lively, flat;
    separate_flat_charts(model, charts, only, &lively, &flat);
    return grid_height(&lively, width) + flat_height(&flat);
}

bool panel_shows_activity(struct panel area, const struct model *model)
{
    return model->begun != 0 && area.height >= 3 * GRID_CHART_ROWS && area.width >= WIDE_COLUMNS;
}

void panel_draw_activity(struct canvas *canvas, struct panel area, const struct model *model)
{
    static const enum panel_chart charts[] = {CHART_REQUESTS, CHARTS};
    if (!panel_shows_activity(area, model)) return;
    int writers = area.height - panel_charts_height(area.width, model, charts, 0);
    panel_draw_writers(canvas, panel_cut_rows(&area, writers), model, true);
    panel_draw_charts(canvas, area, model, charts, 0);
}
