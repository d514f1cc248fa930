#include "tui/screen/chart.h"

#include <math.h>
#include <stdio.h>

enum {
    SCALE_WIDTH = 6, /* a number with its unit, and the axis */
    SPAN_LEAST = 15,
    TICK_DISTANCE = 11,
    NAME_SHOWN = 12,
};

/* The place of the lines, and how values map to it. */
struct plot {
    const struct chart *chart;
    struct canvas *canvas;
    struct panel area;
    size_t span; /* values over the whole width */
    double top;  /* the value of the first row */
};

/* The age of the newest value in a column, which may be one beyond the first. */
static size_t age_at(const struct plot *plot, int column)
{
    return (size_t)(plot->area.width - 1 - column) * plot->span / (size_t)plot->area.width;
}

static double value_at(const struct plot *plot, const struct ring *ring, int column)
{
    size_t age = age_at(plot, column);
    double most = ring_at(ring, age);
    while (++age < age_at(plot, column - 1)) most = fmax(most, ring_at(ring, age));
    return most;
}

/* How many seconds before the newest value a column is. It need not fall on a value. */
static double seconds_at(const struct plot *plot, int column)
{
    const struct ring *times = plot->chart->times;
    double age = (double)(plot->area.width - 1 - column) * (double)plot->span / plot->area.width;
    if (times->count == 0) return age * plot->chart->interval;
    size_t known = (size_t)age < times->count ? (size_t)age : times->count - 1;
    double step =
        known + 1 < times->count ? ring_at(times, known) - ring_at(times, known + 1) : plot->chart->interval;
    return ring_at(times, 0) - ring_at(times, known) + (age - (double)known) * step;
}

/* The next round number. A scale with such steps stays the same for a while. From 10 on, its numbers are shown
 * without a fraction, so a long one has no steps of 1.5. */
static double round_up(double value, double steps)
{
    static const double factors[] = {1, 1.5, 2, 3, 4, 5, 10};
    double step = pow(10, floor(log10(value)));
    size_t i = 0;
    while (i + 1 < sizeof(factors) / sizeof(factors[0]) && factors[i] * step < value * 0.999) i++;
    return factors[i + (i == 1 && steps * factors[i] >= 10)] * step;
}

/* The rows from one number of the scale to the next. */
static int scale_step(const struct plot *plot)
{
    return plot->area.height > 12 ? 3 : 2;
}

static int row_of(const struct plot *plot, double value)
{
    int rows = plot->area.height - 1;
    return plot->area.y + rows - (int)lround(fmin(fmax(value / plot->top, 0), 1) * rows);
}

/* ---- Values ---- */

static void draw_line(const struct plot *plot, const struct chart_series *series)
{
    struct canvas *canvas = plot->canvas;
    const struct glyphs *glyphs = canvas->glyphs;
    int before = -1;
    for (int column = 0; column < plot->area.width; column++) {
        double value = value_at(plot, series->ring, column);
        int x = plot->area.x + column, y = isnan(value) ? -1 : row_of(plot, value);
        if (y >= 0 && (before < 0 || before == y)) {
            canvas_text(canvas, x, y, series->style, glyphs->horizontal);
        } else if (y >= 0) {
            bool rises = y < before;
            canvas_text(canvas, x, before, series->style,
                        glyphs->corners[rises ? GLYPHS_BOTTOM_RIGHT : GLYPHS_TOP_RIGHT]);
            canvas_text(canvas, x, y, series->style,
                        glyphs->corners[rises ? GLYPHS_TOP_LEFT : GLYPHS_BOTTOM_LEFT]);
            for (int row = (rises ? y : before) + 1; row < (rises ? before : y); row++)
                canvas_text(canvas, x, row, series->style, glyphs->vertical);
        }
        before = y;
    }
}

/* Zero is in the middle of the last row, as it is for lines. */
static void draw_area(const struct plot *plot, const struct chart_series *series)
{
    const struct glyphs *glyphs = plot->canvas->glyphs;
    for (int column = 0; column < plot->area.width; column++) {
        double value = value_at(plot, series->ring, column);
        if (isnan(value)) continue;
        double rows = fmin(value / plot->top, 1) * (plot->area.height - 1) + 0.5;
        int left = value > 0 ? (int)lround(rows * GLYPHS_LEVELS) : 1;
        for (int y = plot->area.y + plot->area.height - 1; left > 0; y--, left -= GLYPHS_LEVELS)
            canvas_text(plot->canvas, plot->area.x + column, y, series->style,
                        glyphs->levels[(left > GLYPHS_LEVELS ? GLYPHS_LEVELS : left) - 1]);
    }
}

/* A line that stands out above the others gets its name, which colours alone would not tell. */
static void name_outlier(const struct plot *plot)
{
    const struct chart *chart = plot->chart;
    int last = plot->area.width - 1, highest = CANVAS_SIZE_MAX, next = CANVAS_SIZE_MAX;
    const struct chart_series *outlier = NULL;
    for (size_t i = 0; i < chart->series_count; i++) {
        double value = value_at(plot, chart->series[i].ring, last);
        int y = isnan(value) ? CANVAS_SIZE_MAX : row_of(plot, value);
        if (y < highest) outlier = &chart->series[i];
        next = y < highest ? highest : y < next ? y : next;
        if (y < highest) highest = y;
    }
    if (outlier == NULL || outlier->is_area || next == CANVAS_SIZE_MAX ||
        (next - highest) * 2 < plot->area.height)
        return;
    char name[NAME_SHOWN + 2];
    snprintf(name, sizeof(name), " %s", outlier->name);
    canvas_right(plot->canvas, plot->area.x, highest, plot->area.width, outlier->style, name);
}

/* ---- Axes ---- */

static void draw_scale(const struct plot *plot)
{
    const struct glyphs *glyphs = plot->canvas->glyphs;
    int rows = plot->area.height - 1, every = scale_step(plot), x = plot->area.x - 1;
    for (int row = 0; row <= rows; row++) {
        int y = plot->area.y + rows - row;
        canvas_text(plot->canvas, x, y, STYLE_BORDER, row % every == 0 ? glyphs->scale : glyphs->vertical);
        if (row % every == 0)
            canvas_right(plot->canvas, x - SCALE_WIDTH + 1, y, SCALE_WIDTH - 1, STYLE_DIM,
                         row == 0 ? "0" : plot->chart->format(plot->top * row / rows).text);
    }
}

static bool is_free(const struct plot *plot, int x, int width)
{
    int y = plot->area.y + plot->area.height;
    bool is_plain = x >= plot->area.x && x + width <= plot->area.x + plot->area.width + 1 &&
                    x + width <= plot->canvas->width && y < plot->canvas->height;
    for (int i = 0; i < width && is_plain; i++)
        is_plain = canvas_cell(plot->canvas, x + i, y)->style == STYLE_BORDER;
    return is_plain;
}

/* Writes into the time axis, unless something stands there. */
static void put_if_free(const struct plot *plot, int x, enum style style, const char *text)
{
    if (is_free(plot, x, canvas_text_width(plot->canvas, bytes_from_string(text))))
        canvas_text(plot->canvas, x, plot->area.y + plot->area.height, style, text);
}

static void draw_marks(const struct plot *plot)
{
    const struct chart *chart = plot->chart;
    for (int with_labels = 0; with_labels <= 1; with_labels++)
        for (size_t i = 0; i < chart->mark_count; i++) {
            const struct chart_mark *mark = &chart->marks[i];
            double seconds = ring_at(chart->times, 0) - mark->time;
            if (!(seconds <= seconds_at(plot, 0))) continue;
            int column = plot->area.width - 1;
            while (column > 0 && seconds_at(plot, column - 1) <= seconds) column--;
            if (with_labels)
                put_if_free(plot, plot->area.x + column + 1, mark->style, mark->label);
            else
                canvas_text(plot->canvas, plot->area.x + column, plot->area.y + plot->area.height,
                            mark->style, mark->glyph);
        }
}

static void draw_times(const struct plot *plot)
{
    static const int steps[] = {1,   2,   5,    10,   15,   30,    60,    120,
                                300, 600, 1800, 3600, 7200, 21600, 86400, 259200};
    double least = seconds_at(plot, 0) * TICK_DISTANCE / plot->area.width;
    size_t step = 0;
    while (step + 1 < sizeof(steps) / sizeof(steps[0]) && steps[step] < least) step++;
    put_if_free(plot, plot->area.x + plot->area.width - 4, STYLE_DIM, " now ");
    double next = steps[step];
    for (int column = plot->area.width - 1; column >= 0; column--) {
        double seconds = seconds_at(plot, column);
        if (seconds < next) continue;
        next = floor(seconds / steps[step]) * steps[step];
        char text[32];
        int unit = fmod(next, 3600) == 0 ? 3600 : fmod(next, 60) == 0 ? 60 : 1;
        int size = snprintf(text, sizeof(text), " -%.0f%c ", next / unit,
                            unit == 1    ? 's'
                            : unit == 60 ? 'm'
                                         : 'h');
        put_if_free(plot, plot->area.x + column - size / 2, STYLE_DIM, text);
        next += steps[step];
    }
}

/* The names with their newest values if all fit, else the names alone, else none. */
static void draw_legend(struct canvas *canvas, struct panel panel, int x, const struct chart *chart)
{
    for (int with_values = 1; with_values >= 0; with_values--)
        for (int draws = 0, at = x; draws <= 1 && at < panel.x + panel.width; draws++) {
            at = x + 1;
            for (size_t i = 0; i < chart->series_count; i++) {
                const struct chart_series *series = &chart->series[i];
                double value = ring_at(series->ring, 0);
                char text[128];
                snprintf(text, sizeof(text), with_values ? " %s %5s " : " %s ", series->name,
                         isnan(value) ? canvas->glyphs->none : chart->format(value).text);
                at += draws ? canvas_text(canvas, at, panel.y, series->style, text)
                            : canvas_text_width(canvas, bytes_from_string(text));
            }
            if (draws) return;
        }
}

void chart_draw(struct canvas *canvas, struct panel panel, const struct chart *chart)
{
    draw_legend(canvas, panel, panel_draw(canvas, panel, STYLE_TITLE, chart->title), chart);
    if (panel.width < CHART_WIDTH_LEAST || panel.height < CHART_HEIGHT_LEAST) return;
    struct plot plot = {chart, canvas, panel_inside(panel), SPAN_LEAST, NAN};
    plot.area.x += SCALE_WIDTH - 1;
    plot.area.width -= SCALE_WIDTH - 1;
    while (plot.span < chart->times->count)
        plot.span += plot.span < 4 * SPAN_LEAST ? SPAN_LEAST : 2 * SPAN_LEAST;
    for (size_t i = 0; i < chart->series_count; i++)
        plot.top = fmax(plot.top, ring_max(chart->series[i].ring, plot.span));
    if (isnan(plot.top)) {
        int x = plot.area.x + (plot.area.width - (int)strlen(chart->if_empty)) / 2;
        canvas_put(canvas, x < plot.area.x ? plot.area.x : x, plot.area.y + (plot.area.height - 1) / 2,
                   plot.area.width, STYLE_DIM, bytes_from_string(chart->if_empty));
    }
    double steps = (double)(plot.area.height - 1) / scale_step(&plot);
    double step = fmin(fmax(plot.top, chart->floor), 1e18) / steps;
    double unit = chart->format == units_bytes ? pow(1024, floor(log2(step) / 10)) : 1;
    plot.top = steps * unit * round_up(step / unit, steps);
    draw_scale(&plot);
    draw_marks(&plot);
    draw_times(&plot);
    for (size_t i = 0; i < chart->series_count; i++)
        if (chart->series[i].is_area) draw_area(&plot, &chart->series[i]);
    for (size_t i = 1; i <= chart->series_count; i++) {
        const struct chart_series *series = &chart->series[(chart->in_front + i) % chart->series_count];
        if (!series->is_area) draw_line(&plot, series);
    }
    name_outlier(&plot);
}
