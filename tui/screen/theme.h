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

/* Bands have a background of their own, so they take the colours of the theme that suits it. */
struct theme_bands {
    const struct theme *colours;
    short text, bar, selected; /* of 256 colours */
};

struct theme {
    const char *name, *description;
    bool has_colour, is_light;
    struct theme_bands bands;
    struct theme_row rows[STYLE_COUNT];
};

enum theme_background { THEME_UNKNOWN, THEME_DARK, THEME_LIGHT };

/* How a cell looks. -1: the terminal's default colour. */
struct theme_look {
    int foreground, background;
    unsigned attributes;
};

/* The first theme is the default. The list ends with a NULL name. */
extern const struct theme themes[];
/* The default becomes the dark or the light theme once the background is known. Other themes stay. */
const struct theme *theme_for(const struct theme *chosen, enum theme_background background);
/* On a terminal with so many colours. */
struct theme_look theme_look(const struct theme *theme, int colours, enum style style, enum ground ground);
/* From a terminal's answer to OSC 11, such as "rgb:ffff/ffff/dddd". */
enum theme_background theme_background_of_report(const char *report);
/* From the variable COLORFGBG, such as "0;15". Accepts NULL. */
enum theme_background theme_background_of_variable(const char *value);
/* NULL if there is no theme with this name. */
const struct theme *theme_find(const char *name);
/* One of the colours 16 to 255 as 0xRRGGBB. */
unsigned theme_rgb(int colour);

#endif
