/* leader_chart: draws which member led in which term, along a time axis:
 *
 *     4      5  6        7
 *     ┴──────┴──┴────────┴──────────────── now
 *     m1     m3 m1       m2
 */
#ifndef TUI_SCREEN_LEADER_CHART_H
#define TUI_SCREEN_LEADER_CHART_H

#include "tui/screen/canvas.h"

enum { LEADER_CHART_MAX = 256, LEADER_CHART_ROWS = 3 };

/* The spans of time with one term and leader, oldest first. A zeroed struct is empty. */
struct leader_chart {
    struct {
        int64_t since; /* when the span began, in nanoseconds since 1970 */
        uint64_t term;
        char leader[32]; /* "": no leader */
    } spans[LEADER_CHART_MAX];
    size_t count;
    int64_t until;
};

/* Records the present state. A new span begins when term or leader have changed. If the line is full, the
 * oldest span is dropped. */
void leader_chart_note(struct leader_chart *line, int64_t wall, uint64_t term, const char *leader);
void leader_chart_draw(const struct leader_chart *line, struct canvas *canvas, int x, int y, int width);

#endif
