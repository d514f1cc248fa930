/* chart: draws the history of some numbers as lines in a panel, with a scale from zero at the left, a legend in
 * the top edge, and a time axis in the bottom edge, on which events are marked.
 *
 * It shows all that the rings hold, so the axis grows in steps during the first minutes. Where a column stands
 * for several values it has the largest, so that no peak is lost. */
#ifndef TUI_SCREEN_CHART_H
#define TUI_SCREEN_CHART_H

#include "triage/ring.h"
#include "triage/units.h"
#include "tui/screen/panel.h"

enum { CHART_HEIGHT_LEAST = 5, CHART_WIDTH_LEAST = 30 };

struct chart_series {
    const char *name;
    const struct ring *ring;
    enum style style;
    bool is_area; /* filled, and drawn behind the lines */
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
    size_t series_count, in_front;  /* in_front: the series that is drawn last */
    const struct chart_mark *marks; /* of two in one column, the later one in this list is shown */
    size_t mark_count;
};

void chart_draw(struct canvas *canvas, struct panel panel, const struct chart *chart);

#endif
