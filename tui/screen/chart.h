/* chart: draws the history of some numbers in a panel. Each has a lane of its own, with its name, its filled graph
 * and its newest value, so that none can hide another. All lanes have the same scale, which stands in the top edge.
 * The bottom edge is the time axis, on which events are marked. Lanes that do not fit become one, with the largest
 * of their values.
 *
 * It shows all that the rings hold, less what long names take. Where a column stands for several values it has the largest, so that no peak is
 * lost. */
#ifndef TUI_SCREEN_CHART_H
#define TUI_SCREEN_CHART_H

#include "tools/triage/ring.h"
#include "tools/triage/units.h"
#include "tui/screen/panel.h"

enum { CHART_HEIGHT_LEAST = 5, CHART_WIDTH_LEAST = 30, CHART_STACKED_MAX = 16 };

struct chart_series {
    const char *name; /* may be "" */
    const struct ring *ring;
    int colour; /* below STYLE_TERMS */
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
    double floor;             /* the scale reaches at least so far, so that noise does not look like peaks */
    const struct ring *times; /* of the values, in seconds since 1970 */
    double interval;          /* seconds between them, for the time before the first */
    const struct chart_series *series;
    size_t series_count;
    const struct chart_mark *marks; /* of two in one column, the later one in this list is shown */
    size_t mark_count;
    bool is_past; /* the newest value is not that of now */
};

void chart_draw(struct canvas *canvas, struct panel panel, const struct chart *chart);
/* For the parts of a whole: one graph, with the first series at the bottom. Each has one of `fills`, which are a column
 * wide, so that colour is not needed. A legend names the largest, with their newest values. */
void chart_draw_stacked(struct canvas *canvas, struct panel panel, const struct chart *chart,
                        const char *const *fills);

#endif
