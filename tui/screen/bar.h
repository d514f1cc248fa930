/* bar: draws a fraction as a filled bar. */
#ifndef TUI_SCREEN_BAR_H
#define TUI_SCREEN_BAR_H

#include "tui/screen/canvas.h"

/* Fractions are limited to 0 to 1. NAN leaves the place empty. */
void bar_draw(struct canvas *canvas, int x, int y, int columns, enum style style, double fraction);
/* The same on a dotted track, which shows the whole also while the bar is empty. */
void bar_draw_gauge(struct canvas *canvas, int x, int y, int columns, enum style style, double fraction);

#endif
