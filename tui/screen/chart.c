#include "tui/screen/chart.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    VALUE_WIDTH = 5,
    TICK_DISTANCE = 11,
    USUAL_NAME_WIDTH = 4,
    MAX_NAME_WIDTH = 12,
    LEGEND_NAME_WIDTH = 11
};

/* The area in which a chart's graphs are drawn, and the scales of both axes. */
struct plot {
    const struct chart *chart;
    struct canvas *canvas;
    struct panel area;
    size_t step; /* the number of values that one column stands for */
    /* How many more values the newest column needs before it holds `step`. This offset keeps the same values
     * together in a column, so that the graph keeps its shape as it scrolls. */
    size_t missing_in_newest_column;
    double top;   /* the value at the top of the vertical scale */
    double spike; /* the largest value, if the scale ends below it; otherwise 0 */
};

/* Series that share a graph. */
struct lane {
    const struct chart_series *series;
    size_t count;
    struct panel rows;
};

/* The age, in samples, of the newest value in a column. Column -1 gives the end of the oldest column. */
static size_t age_at(const struct plot *plot, int column)
{
    size_t age = (size_t)(plot->area.width - 1 - column) * plot->step;
    return age == 0 ? 0 : age - plot->missing_in_newest_column;
}

static double largest(const struct lane *lane, size_t from_age, size_t to_age)
{
    double most = NAN;
    for (size_t i = 0; i < lane->count; i++)
        for (size_t age = from_age; age < to_age; age++)
            most = fmax(most, ring_at(lane->series[i].ring, age));
    return most;
}

/* Returns the age of a column in seconds, relative to the newest value. */
static double seconds_at(const struct plot *plot, int column)
{
    const struct ring *times = plot->chart->times;
    size_t age = age_at(plot, column);
    if (times->count == 0) return (double)age * plot->chart->interval;
    size_t known = age < times->count ? age : times->count - 1;
    return ring_at(times, 0) - ring_at(times, known) + (double)(age - known) * plot->chart->interval;
}

/* Rounds up to a round number, so that the scale does not change with every value. */
static double round_up(double value)
{
    static const double factors[] = {1, 2, 3, 4, 6, 8, 10};
    double step = pow(10, floor(log10(value)));
    size_t i = 0;
    while (i + 1 < sizeof(factors) / sizeof(factors[0]) && factors[i] * step < value * 0.999) i++;
    return factors[i] * step;
}

static int compare_values(const void *a, const void *b)
{
    double first = *(const double *)a, second = *(const double *)b;
    return (first > second) - (first < second);
}

/* Sets the vertical scale from the known heights of the columns, the newest first, and sorts these. The scale covers
 * them all, unless a few old ones are so high that they would flatten the others. */
static void choose_scale(struct plot *plot, double *heights, size_t count)
{
    enum { RECENT_COLUMNS = 8, USUAL_PERCENT = 80, HEADROOM = 2, SPIKE_FACTOR = 4 };
    double usual = plot->chart->floor, peak = usual;
    for (size_t i = 0; i < count && i < RECENT_COLUMNS; i++) usual = fmax(usual, heights[i]);
    if (count > 0) {
        qsort(heights, count, sizeof(*heights), compare_values);
        usual = fmax(usual, heights[count * USUAL_PERCENT / 100]);
        peak = fmax(peak, heights[count - 1]);
    }

    bool has_spike = peak > SPIKE_FACTOR * usual;
    double top = fmin(has_spike ? HEADROOM * usual : peak, 1e18);
    double unit = plot->chart->format == units_bytes ? pow(1024, floor(log2(top) / 10)) : 1;
    plot->top = unit * round_up(top / unit);
    plot->spike = has_spike ? peak : 0;
}

/* Marks the top of a column whose value is above the scale. */
static void mark_if_cut(const struct plot *plot, int x, int y, enum style style, double value)
{
    if (plot->spike > 0 && value > plot->top)
        canvas_text(plot->canvas, x, y, style, plot->canvas->glyphs->rising);
}

/* ---- drawing one lane per series ---- */

/* Draws a lane's graph, with a gap at the top to separate it from the lane above. Zero is drawn as a thin line, and
 * an unknown value as a dot. */
static void draw_graph(const struct plot *plot, const struct lane *lane, enum style style)
{
    const struct glyphs *glyphs = plot->canvas->glyphs;
    int levels = lane->rows.height * GLYPHS_LEVELS - (lane->rows.height > 1 ? 3 : 1);
    for (int column = 0; column < plot->area.width; column++) {
        double value = largest(lane, age_at(plot, column), age_at(plot, column - 1));
        int x = plot->area.x + column, y = lane->rows.y + lane->rows.height - 1;
        if (isnan(value)) {
            canvas_text(plot->canvas, x, y, STYLE_BORDER, glyphs->no_value);
            continue;
        }
        int left = 1 + (int)lround(fmin(fmax(value / plot->top, 0), 1) * (levels - 1));
        for (; left > 0; y--, left -= GLYPHS_LEVELS)
            canvas_text(plot->canvas, x, y, style,
                        glyphs->levels[(left > GLYPHS_LEVELS ? GLYPHS_LEVELS : left) - 1]);
        mark_if_cut(plot, x, lane->rows.y, style, value);
    }
}

static const char *name_of(const struct lane *lane)
{
    return lane->count == 1 ? lane->series->name : "max";
}

static void draw_lane(const struct plot *plot, const struct lane *lane)
{
    struct canvas *canvas = plot->canvas;
    int colour = lane->series->colour;
    int y = lane->rows.y + lane->rows.height - 1, value_x = plot->area.x + plot->area.width + 1;
    double value = largest(lane, 0, 1);
    canvas_middle(canvas, lane->rows.x, y, plot->area.x - lane->rows.x - 1,
                  (enum style)(STYLE_TERM_OPEN + colour), bytes_from_string(name_of(lane)));
    draw_graph(plot, lane, (enum style)(STYLE_AREA + colour));
    canvas_right(canvas, value_x, y, VALUE_WIDTH, isnan(value) ? STYLE_DIM : STYLE_NORMAL,
                 isnan(value) ? canvas->glyphs->none : plot->chart->format(value).text);
}

/* ---- Axes ---- */

/* Draws a text in the top edge that ends before `end`, unless the title is in the way. Returns where it begins. */
static int put_in_edge(const struct plot *plot, int y, int title_end, int end, const char *text)
{
    int x = end - canvas_text_width(plot->canvas, bytes_from_string(text));
    if (x >= title_end - 1) canvas_text(plot->canvas, x, y, STYLE_DIM, text);
    return x;
}

/* Draws the range of the scale at the right of the top edge, and before it the height of a spike that is cut off. */
static void draw_scale(const struct plot *plot, struct panel panel, int title_end)
{
    const struct glyphs *glyphs = plot->canvas->glyphs;
    char text[64];
    snprintf(text, sizeof(text), " 0%s%s ", glyphs->none, plot->chart->format(plot->top).text);
    int x = put_in_edge(plot, panel.y, title_end, panel.x + panel.width - 1, text);
    if (plot->spike <= 0) return;

    snprintf(text, sizeof(text), " %s%s", glyphs->rising, plot->chart->format(plot->spike).text);
    put_in_edge(plot, panel.y, title_end, x, text);
}

static bool is_free(const struct plot *plot, int x, int width)
{
    int y = plot->area.y + plot->area.height;
    bool is_plain = x >= plot->area.x && x + width <= plot->area.x + plot->area.width + VALUE_WIDTH + 2 &&
                    x + width <= plot->canvas->width && y < plot->canvas->height;
    for (int i = 0; i < width && is_plain; i++)
        is_plain = canvas_cell(plot->canvas, x + i, y)->style == STYLE_BORDER;
    return is_plain;
}

/* Writes a label on the time axis, unless it would overlap another label or mark. */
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
            int x = plot->area.x + column, size = (int)strlen(mark->label);
            if (with_labels)
                put_if_free(plot, is_free(plot, x + 1, size) ? x + 1 : x - size, mark->style, mark->label);
            else
                canvas_text(plot->canvas, x, plot->area.y + plot->area.height, mark->style, mark->glyph);
        }
}

static void draw_times(const struct plot *plot)
{
    static const int steps[] = {1,   2,   5,    10,   15,   30,    60,    120,
                                300, 600, 1800, 3600, 7200, 21600, 86400, 259200};
    double least = seconds_at(plot, 0) * TICK_DISTANCE / plot->area.width;
    size_t step = 0;
    while (step + 1 < sizeof(steps) / sizeof(steps[0]) && steps[step] < least) step++;

    put_if_free(plot, plot->area.x + plot->area.width + VALUE_WIDTH - 3 - plot->chart->is_past, STYLE_DIM,
                plot->chart->is_past ? " then " : " now ");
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

/* The width of the series' names, at the left of the graphs. */
static int names_width(const struct canvas *canvas, const struct lane *all, size_t lanes, int width)
{
    int most = lanes < all->count ? (int)strlen(name_of(all)) : 0,
        limit = width / 4 < MAX_NAME_WIDTH ? width / 4 : MAX_NAME_WIDTH;
    for (size_t i = 0; lanes == all->count && i < lanes; i++) {
        int own = canvas_text_width(canvas, bytes_from_string(all->series[i].name));
        if (own > most) most = own;
    }
    return most < USUAL_NAME_WIDTH ? USUAL_NAME_WIDTH : 1 + (most < limit ? most : limit);
}

/* Draws the frame, and sets plot->step and plot->ahead. Returns false if there is nothing to plot. */
static bool begin_plot(struct plot *plot, struct panel panel, int *title_end)
{
    const struct chart *chart = plot->chart;
    *title_end = panel_draw(plot->canvas, panel, STYLE_TITLE, chart->title);
    struct panel rest = panel_inside(panel);
    if (panel.width < CHART_WIDTH_LEAST || rest.height == 0) return false;
    if (isnan(largest(&(struct lane){chart->series, chart->series_count, rest}, 0, RING_SIZE))) {
        canvas_left(plot->canvas, rest.x, rest.y + (rest.height - 1) / 2, rest.width, STYLE_DIM,
                    chart->if_empty);
        return false;
    }
    /* Choose the number of values per column. Assume the usual name width, so that charts side by side get the same
     * step. The step must divide RING_SIZE, so that the ring's write position tells how full the last column is. */
    size_t columns = (size_t)(rest.width - USUAL_NAME_WIDTH - VALUE_WIDTH - 2);
    plot->step = 1;
    while (RING_SIZE % plot->step != 0 || plot->step * columns + 1 < chart->times->count) plot->step++;
    plot->missing_in_newest_column = (RING_SIZE - chart->times->next) % plot->step;
    return true;
}

/* `height_of` returns the height of a column, or NAN if it is not known. */
static void draw_axes(struct plot *plot, struct panel panel, int title_end,
                      double (*height_of)(const struct plot *plot, int column))
{
    double heights[RING_SIZE];
    size_t count = 0;
    for (int column = plot->area.width - 1; column >= 0 && count < RING_SIZE; column--) {
        heights[count] = height_of(plot, column);
        if (!isnan(heights[count])) count++;
    }
    choose_scale(plot, heights, count);

    draw_scale(plot, panel, title_end);
    draw_marks(plot);
    draw_times(plot);
}

static double highest_lane(const struct plot *plot, int column)
{
    const struct lane all = {plot->chart->series, plot->chart->series_count, plot->area};
    return largest(&all, age_at(plot, column), age_at(plot, column - 1));
}

void chart_draw(struct canvas *canvas, struct panel panel, const struct chart *chart)
{
    struct plot plot = {.chart = chart, .canvas = canvas};
    int title_end;
    if (!begin_plot(&plot, panel, &title_end)) return;
    struct panel rest = panel_inside(panel);
    const struct lane all = {chart->series, chart->series_count, rest};
    size_t lanes = all.count <= (size_t)rest.height ? all.count : 1;
    int names = names_width(canvas, &all, lanes, rest.width);
    plot.area = (struct panel){rest.x + names, rest.y, rest.width - names - VALUE_WIDTH - 1, rest.height};
    draw_axes(&plot, panel, title_end, highest_lane);
    int rows = rest.height / (int)lanes;
    panel_cut_rows(&rest, rest.height % (int)lanes);
    for (size_t i = 0; i < lanes; i++)
        draw_lane(&plot, &(struct lane){&all.series[i], all.count / lanes, panel_cut_rows(&rest, rows)});
}

/* ---- stacked charts ---- */

static double total_at(const struct chart *chart, size_t age)
{
    double total = 0;
    for (size_t i = 0; i < chart->series_count; i++) total += ring_at(chart->series[i].ring, age);
    return total;
}

/* The age of the sample with the highest total among those that the column stands for. */
static size_t peak_age(const struct plot *plot, int column)
{
    size_t peak = age_at(plot, column);
    for (size_t age = peak + 1; age < age_at(plot, column - 1); age++)
        if (isnan(total_at(plot->chart, peak)) || total_at(plot->chart, age) > total_at(plot->chart, peak))
            peak = age;
    return peak;
}

static double stack_height(const struct plot *plot, int column)
{
    return total_at(plot->chart, peak_age(plot, column));
}

/* Returns the index of the series that covers most of the stack between the heights `low` and `high`, for the
 * sample of this age. */
static size_t series_between(const struct chart *chart, size_t age, double low, double high)
{
    size_t found = 0;
    double base = 0, most = 0;
    for (size_t i = 0; i < chart->series_count; i++) {
        double end = base + ring_at(chart->series[i].ring, age), covered = fmin(end, high) - fmax(base, low);
        if (covered > most) found = i;
        most = fmax(most, covered);
        base = end;
    }
    return found;
}

/* Fills the lower `part` of a cell, from 0 to 1. Hatching fills all of it or nothing. */
static void draw_fill(struct canvas *canvas, int x, int y, int colour, const char *hatching, double part)
{
    bool is_solid = colour < canvas->area_colours;
    long level = lround(part * GLYPHS_LEVELS);
    if (is_solid ? level > 0 : part >= 0.5)
        canvas_text(canvas, x, y, (enum style)(STYLE_AREA + colour),
                    is_solid ? canvas->glyphs->levels[level - 1] : hatching);
}

/* Draws one column of a stacked chart. A total that is too small to show is a thin line. */
static void draw_stack(const struct plot *plot, int column, const char *const *fills)
{
    const struct chart *chart = plot->chart;
    const struct glyphs *glyphs = plot->canvas->glyphs;
    size_t age = peak_age(plot, column);
    double total = total_at(chart, age), cell = plot->top / plot->area.height;
    int x = plot->area.x + column, bottom = plot->area.y + plot->area.height - 1;
    canvas_text(plot->canvas, x, bottom, STYLE_BORDER, isnan(total) ? glyphs->no_value : glyphs->levels[0]);
    for (int row = 0; row < plot->area.height && total > row * cell; row++) {
        size_t i = series_between(chart, age, row * cell, (row + 1) * cell);
        draw_fill(plot->canvas, x, bottom - row, chart->series[i].colour, fills[i],
                  fmin(total / cell - row, 1));
    }
    mark_if_cut(plot, x, plot->area.y, STYLE_NORMAL, total);
}

/* Draws the legend in stacking order. If not all series fit, lists those with the largest areas. */
static void draw_legend(const struct plot *plot, const char *const *fills)
{
    const struct chart *chart = plot->chart;
    double areas[CHART_STACKED_MAX] = {0};
    int x = plot->area.x + plot->area.width + 1, y = plot->area.y + plot->area.height - 1;
    for (size_t i = 0; i < chart->series_count; i++)
        for (size_t age = 0; age < age_at(plot, -1); age++)
            areas[i] += fmax(ring_at(chart->series[i].ring, age), 0);
    for (size_t i = 0; i < chart->series_count; i++) {
        const struct chart_series *series = &chart->series[i];
        double value = ring_at(series->ring, 0);
        int larger = 0;
        for (size_t k = 0; k < chart->series_count; k++)
            larger += k < i ? areas[k] >= areas[i] : areas[k] > areas[i];
        if (areas[i] <= 0 || larger >= plot->area.height) continue;
        draw_fill(plot->canvas, x, y, series->colour, fills[i], 0.75);
        canvas_left(plot->canvas, x + 2, y, LEGEND_NAME_WIDTH, STYLE_NORMAL, series->name);
        canvas_right(plot->canvas, x + 2 + LEGEND_NAME_WIDTH, y--, VALUE_WIDTH + 1,
                     value > 0 ? STYLE_NORMAL : STYLE_DIM,
                     value > 0 ? chart->format(value).text : plot->canvas->glyphs->none);
    }
}

void chart_draw_stacked(struct canvas *canvas, struct panel panel, const struct chart *chart,
                        const char *const *fills)
{
    struct plot plot = {.chart = chart, .canvas = canvas, .area = panel_inside(panel)};
    int title_end;
    assert(chart->series_count <= CHART_STACKED_MAX);
    if (!begin_plot(&plot, panel, &title_end)) return;
    plot.area.width -= 4 + LEGEND_NAME_WIDTH + VALUE_WIDTH;
    draw_axes(&plot, panel, title_end, stack_height);
    for (int column = 0; column < plot.area.width; column++) draw_stack(&plot, column, fills);
    draw_legend(&plot, fills);
}

/* ---- charts whose values never change ---- */

static bool is_flat(const struct chart *chart, const struct ring *ring)
{
    double least = NAN, most = NAN;
    for (size_t age = ring->count; age-- > 0;) {
        double value = ring_at(ring, age);
        if (isnan(value) && !isnan(most)) return false; /* a gap in the data should be drawn */
        least = fmin(least, value);
        most = fmax(most, value);
    }
    return strcmp(chart->format(least).text, chart->format(most).text) == 0;
}

bool chart_is_flat(const struct chart *chart)
{
    for (size_t i = 0; i < chart->series_count; i++)
        if (!is_flat(chart, chart->series[i].ring)) return false;
    return true;
}

static struct unit_text newest_text(const struct chart *chart, size_t series)
{
    return chart->format(ring_at(chart->series[series].ring, 0));
}

void chart_write_flat(const struct chart *chart, struct buf *out)
{
    bool has_value = false, are_alike = true;
    for (size_t i = 0; i < chart->series_count; i++) {
        has_value |= !isnan(ring_at(chart->series[i].ring, 0));
        are_alike &= strcmp(newest_text(chart, i).text, newest_text(chart, 0).text) == 0;
    }

    if (!has_value)
        buf_append_string(out, chart->if_empty);
    else if (are_alike)
        buf_append_string(out, newest_text(chart, 0).text);
    else
        for (size_t i = 0; i < chart->series_count; i++)
            buf_printf(out, "%s%s %s", i > 0 ? ", " : "", chart->series[i].name, newest_text(chart, i).text);
}
