#include "tui/views/timeline_chart.h"

#include "base/array.h"
#include "base/duration.h"

#include <stdio.h>
#include <time.h>

enum { DAY_SECONDS = 86400, NAME_X = 2, LANE_X = 14 };

static int lane_width(struct panel area)
{
    return area.width - LANE_X - 1;
}

/* Returns the screen column for a time. The span is divided into cells in the same way as for the lanes. */
static int column_of(struct panel area, struct span span, int64_t time)
{
    int64_t cell = span_length(span) / lane_width(area) + 1;
    return area.x + LANE_X + (int)((clamp_int64(time, span.begin, span.end) - span.begin) / cell);
}

/* Draws the time axis, with labels at round local times. The labels include the date if the span is longer
 * than a day. */
static void draw_axis(struct canvas *canvas, struct panel row, struct span span)
{
    static const int steps[] = {1,   5,   10,   15,   30,    60,    120,  300,
                                600, 900, 1800, 3600, 10800, 21600, 43200}; /* seconds */
    bool has_dates = span_length(span) > 24 * HOUR;
    int64_t step = 0, least = span_length(span) / lane_width(row) * (has_dates ? 13 : 10) / SECOND;
    for (size_t i = 0; i < ARRAY_COUNT(steps) && step <= least; i++) step = steps[i];
    if (step <= least) step = (least / DAY_SECONDS + 1) * DAY_SECONDS;

    struct tm local;
    time_t at = (time_t)(span.begin / SECOND);
    if (row.height == 0 || localtime_r(&at, &local) == NULL) return;
    for (at += step - (at + local.tm_gmtoff) % step;
         at <= span.end / SECOND && localtime_r(&at, &local) != NULL; at += step) {
        char text[16];
        int x = column_of(row, span, at * SECOND);
        size_t size = strftime(text, sizeof(text),
                               has_dates   ? "%m-%d %H:%M"
                               : step < 60 ? "%H:%M:%S"
                                           : "%H:%M",
                               &local);
        if (x + (int)size < row.x + row.width)
            canvas_printf(canvas, x, row.y, STYLE_DIM, "%s%s", canvas->glyphs->vertical, text);
    }
}

void timeline_chart_draw(struct canvas *canvas, struct panel *area, const struct timeline *timeline,
                         struct span span)
{
    const struct {
        enum style style;
        const char *glyph;
    } looks[] = {[TIMELINE_UNSEEN] = {STYLE_DIM, " "},
                 [TIMELINE_RUNS] = {STYLE_DIM, canvas->glyphs->horizontal},
                 [TIMELINE_LEADS] = {STYLE_ACCENT, canvas->glyphs->leader},
                 [TIMELINE_NO_LEADER] = {STYLE_WARNING, "?"},
                 [TIMELINE_FAULT] = {STYLE_WARNING, canvas->glyphs->shade},
                 [TIMELINE_DOWN] = {STYLE_BAD, "x"}};
    draw_axis(canvas, panel_cut_rows(area, 1), span);
    for (size_t i = 0; i < timeline->member_count && area->height > 0; i++) {
        enum timeline_state cells[CANVAS_SIZE_MAX];
        struct panel row = panel_cut_rows(area, 1);
        timeline_chart_lane(timeline, i, span, cells, (size_t)lane_width(row));
        canvas_middle(canvas, row.x + NAME_X, row.y, LANE_X - NAME_X - 1, STYLE_ACCENT,
                      bytes_from_string(timeline->members[i].name));
        for (int k = 0; k < lane_width(row); k++)
            canvas_text(canvas, row.x + LANE_X + k, row.y, looks[cells[k]].style, looks[cells[k]].glyph);
    }
}

void timeline_chart_number(struct canvas *canvas, struct panel row, struct span span, int64_t time,
                           size_t number, enum style style)
{
    char text[24];
    int size = snprintf(text, sizeof(text), "%zu", number);
    int x = (int)min_int64(column_of(row, span, time), row.x + row.width - size - 1);
    if (time <= 0 || row.height == 0 || row.y >= canvas->height || x + size >= canvas->width) return;
    for (int at = x - 1; at <= x + size; at++)
        if (canvas_cell(canvas, at, row.y)->characters[0] != ' ') return;
    canvas_text(canvas, x, row.y, style, text);
}

void timeline_chart_legend(struct canvas *canvas, struct panel row)
{
    const struct glyphs *glyphs = canvas->glyphs;
    if (row.height > 0)
        canvas_printf(canvas, row.x + LANE_X, row.y, STYLE_DIM,
                      "%s leads  %s runs  ? no leader  %s fault  x down", glyphs->leader, glyphs->horizontal,
                      glyphs->shade);
}
