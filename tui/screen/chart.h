/* chart: draws time series in a panel.
 *
 * Each series has a lane of its own, with its name, its filled graph and its newest value, so that none can hide
 * another. The lanes share one scale, which is shown in the top edge. The bottom edge is the time axis, with marks for
 * events. If the lanes do not fit, a single lane shows their maximum.
 *
 * The chart covers the whole history in the rings, except that long names take columns from it. A column that stands
 * for several values shows the largest, so that no peak is lost. An old spike that would flatten the rest is cut off
 * and marked, and the top edge gives its height. */
#ifndef TUI_SCREEN_CHART_H
#define TUI_SCREEN_CHART_H

#include "tools/triage/ring.h"
#include "tools/triage/units.h"
#include "tui/screen/panel.h"

enum { CHART_HEIGHT_LEAST = 5, CHART_WIDTH_LEAST = 30, CHART_STACKED_MAX = 16 };

struct chart_series {
    const char *name; /* may be "" */
    const struct ring *ring;
    int colour; /* an index into the theme's palette, below STYLE_TERMS; in a stack, below STYLE_AREAS */
};

struct chart_mark {
    double time; /* seconds since 1970 */
    const char *glyph, *label;
    enum style style;
};

struct chart {
    const char *title;
    const char *if_empty; /* shown while no value is known */
    struct unit_text (*format)(double value);
    double floor;             /* the scale goes at least this high, so that noise does not look like peaks */
    const struct ring *times; /* the time of each value, in seconds since 1970 */
    double interval;          /* seconds between values; extends the axis left of the oldest value */
    const struct chart_series *series;
    size_t series_count;
    const struct chart_mark *marks; /* events on the time axis; if two share a column, the later entry wins */
    size_t mark_count;
    bool is_past; /* the chart ends at an earlier time than now */
};

void chart_draw(struct canvas *canvas, struct panel panel, const struct chart *chart);
/* Draws the series stacked in one graph, the first at the bottom. If the canvas cannot show the colour of
 * series i, that series is hatched with the character fills[i]. A legend names the largest series, with their
 * newest values. */
void chart_draw_stacked(struct canvas *canvas, struct panel panel, const struct chart *chart,
                        const char *const *fills);

/* Whether a graph would show only horizontal lines, because no series has changed its formatted value or has
 * a gap. */
bool chart_is_flat(const struct chart *chart);
/* Appends a one-line summary to show instead of a flat chart: each series' value, or one value if all are
 * equal. */
void chart_write_flat(const struct chart *chart, struct buf *out);

#endif
