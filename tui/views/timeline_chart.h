/* timeline_chart: draws the members' states along one time axis, a lane for each.
 *
 * An area needs at least TIMELINE_CHART_WIDTH_LEAST columns. What does not fit in its rows is left out. */
#ifndef TUI_VIEWS_TIMELINE_CHART_H
#define TUI_VIEWS_TIMELINE_CHART_H

#include "tools/triage/report/timeline_report.h"
#include "tui/screen/panel.h"

enum { TIMELINE_CHART_WIDTH_LEAST = 35 };

/* Draws the time axis and one lane per member, and removes the rows used from *area. */
void timeline_chart_draw(struct canvas *canvas, struct panel *area, const struct timeline *timeline,
                         struct span span);
/* Draws an episode's number in `row`, at the column for `time`, unless it would touch another number. */
void timeline_chart_number(struct canvas *canvas, struct panel row, struct span span, int64_t time,
                           size_t number, enum style style);
void timeline_chart_legend(struct canvas *canvas, struct panel row);

#endif
