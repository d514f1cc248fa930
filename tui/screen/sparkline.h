/* sparkline: scales the last values of a number to a row of columns, the newest on the right. */
#ifndef TUI_SCREEN_SPARKLINE_H
#define TUI_SCREEN_SPARKLINE_H

#include "tools/triage/ring.h"

/* Fills `levels` with a height for each of the last `columns` values, relative to the largest of them; -1 for
 * an unknown value. Small values have level 0, and the largest has steps - 1. The scale is never smaller than
 * `floor`, so that noise near zero does not look like peaks. */
void sparkline_levels(const struct ring *ring, int columns, double floor, int steps, int *levels);

#endif
