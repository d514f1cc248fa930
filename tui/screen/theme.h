/* theme: the look of each style. Colours only repeat what a sign or a word says. */
#ifndef TUI_SCREEN_THEME_H
#define TUI_SCREEN_THEME_H

#include "tui/screen/canvas.h"

enum { THEME_BOLD = 1, THEME_UNDERLINE = 2, THEME_REVERSE = 4 };

struct theme_row {
    /* With 256 colours, and with 8 in curses' order. -1: the terminal's default. */
    short foreground256, foreground8;
    unsigned attributes;
};

struct theme {
    const char *name, *description;
    bool has_colour;
    struct theme_row rows[STYLE_COUNT];
};

/* The first theme is the default. The list ends with a NULL name. */
extern const struct theme themes[];
/* NULL if there is no theme with this name. */
const struct theme *theme_find(const char *name);
/* One of the colours 16 to 255 as 0xRRGGBB. */
unsigned theme_rgb(int colour);

#endif
