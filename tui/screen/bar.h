/* bar: draws a fraction as a filled bar. */
#ifndef TUI_SCREEN_BAR_H
#define TUI_SCREEN_BAR_H

#include "tui/screen/canvas.h"

/* Draws a bar that fills `fraction` of `columns`. The fraction is clamped to 0 to 1; NAN draws nothing. */
void bar_draw(struct canvas *canvas, int x, int y, int columns, enum style style, double fraction);
/* Like bar_draw, but on a dotted track, so that the full length is visible even while the bar is empty. */
void bar_draw_gauge(struct canvas *canvas, int x, int y, int columns, enum style style, double fraction);

#endif
