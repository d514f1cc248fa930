/* The charts of the overview. */
#include "tui/views/panels.h"

#include "tui/app/view.h"
#include "tui/screen/chart.h"

#include <stddef.h>

/* Latencies below this are all alike to a client. */
#define LATENCY_FLOOR 0.002

enum { RATE_FLOOR = 4, MARKS_MAX = 64, BELOW_ROWS = 9, BELOW_COLUMNS = 38 };

static const struct kind {
    const char *title, *short_title, *if_empty;
    size_t ring; /* the offset in a member; 0: the chart is of the whole cluster */
} kinds[CHARTS] = {
    [CHART_READS] = {"read latency", "read", "no read was measured",
                     offsetof(struct model_member, read_history)},
    [CHART_REQUESTS] = {"requests/s", "requests/s", "no metrics yet", 0},
    [CHART_WRITES] = {"write latency p99", "write", "no client has written",
                      offsetof(struct model_member, write_history)},
    [CHART_FSYNC] = {"WAL fsync p99", "fsync", "nothing was written",
                     offsetof(struct model_member, fsync_history)},
    [CHART_COMMIT] = {"backend commit p99", "commit", "nothing was written",
                      offsetof(struct model_member, commit_history)},
    [CHART_PROPOSALS] = {"proposals/s", "proposals/s", "no metrics yet", 0},
};

enum style panel_member_style(const struct model *model, const struct model_member *member)
{
    /* Yellow and red come last, because elsewhere they warn. */
    static const int colours[STYLE_TERMS] = {0, 2, 3, 1, 4, 5};
    size_t at = 0;
    while (at < model->member_count && model->members[at] != member) at++;
    return (enum style)(STYLE_TERM_OPEN + colours[at % STYLE_TERMS]);
}

/* The gravest come last. Returns their number. */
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
                                    .label = event->is_election ? "election " : "",
                                    .style = is_note ? STYLE_ACCENT : view_severity_style(event->severity)};
        }
    return count;
}

void panel_draw_chart(struct canvas *canvas, struct panel panel, const struct model *model,
                      enum panel_chart which, uint64_t in_front)
{
    enum { WIDE = 56 };
    const struct kind *kind = &kinds[which];
    struct chart_series series[MODEL_MEMBERS_MAX];
    struct model_label labels[MODEL_MEMBERS_MAX];
    struct chart_mark marks[MARKS_MAX];
    bool is_short = panel.width < WIDE && model->member_count > 1 && which != CHART_READS;
    struct chart chart = {.title = is_short ? kind->short_title : kind->title,
                          .if_empty = kind->if_empty,
                          .format = kind->ring != 0 ? units_seconds : units_count,
                          .floor = kind->ring != 0 ? LATENCY_FLOOR : RATE_FLOOR,
                          .times = &model->wall_history,
                          .interval = (double)model->interval / 1e9,
                          .series = series,
                          .marks = marks,
                          .mark_count = list_marks(model, canvas->glyphs, marks)};
    for (size_t i = 0; kind->ring != 0 && i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_foreign || !member->has_id) continue;
        if (member->serial == in_front) chart.in_front = chart.series_count;
        labels[i] = model_member_label(member);
        series[chart.series_count++] =
            (struct chart_series){labels[i].text, (const void *)((const char *)member + kind->ring),
                                  panel_member_style(model, member), false};
    }
    if (which == CHART_PROPOSALS)
        series[chart.series_count++] =
            (struct chart_series){"now", &model->proposal_history, STYLE_GRAPH, true};
    if (which == CHART_REQUESTS) {
        series[chart.series_count++] =
            (struct chart_series){"range", &model->range_rate_history, STYLE_GRAPH, false};
        series[chart.series_count++] =
            (struct chart_series){"put", &model->put_history, STYLE_TERM_OPEN + 1, false};
    }
    chart_draw(canvas, panel, &chart);
}

bool panel_fits_below(const struct page *page)
{
    return page->at + BELOW_ROWS <= page->height && page->width >= BELOW_COLUMNS;
}

void panel_draw_sheet(const struct view *view, const struct model *model, struct canvas *canvas,
                      const enum panel_chart *charts, uint64_t in_front)
{
    const struct sheet *sheet = (const struct sheet *)view;
    sheet_draw(view, model, canvas);
    if (!panel_fits_below(
            &(struct page){.at = sheet->lines, .height = sheet->height, .width = canvas->width}))
        return;
    struct panel area = {0, SHEET_HEADER + (int)sheet->lines + 1, canvas->width,
                         (int)(sheet->height - sheet->lines) - 1};
    int count = 0, columns = area.width / BELOW_COLUMNS;
    while (charts[count] != CHARTS) count++;
    int rows = count > 2 && area.height >= 2 * BELOW_ROWS ? 2 : 1;
    if (count > rows * columns) count = rows * columns;
    for (; rows > 0; rows--) {
        struct panel line = panel_take_rows(&area, area.height / rows);
        for (int left = count / rows; left > 0; left--, count--)
            panel_draw_chart(canvas, panel_take_columns(&line, line.width / left), model, *charts++,
                             in_front);
    }
}
