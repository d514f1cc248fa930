/* theme: maps the styles of a canvas to terminal colours and attributes. Colours only repeat what a sign or a word
 * says, so the screen can be read without them. */
#ifndef TUI_SCREEN_THEME_H
#define TUI_SCREEN_THEME_H

#include "tui/screen/canvas.h"

enum { THEME_BOLD = 1, THEME_UNDERLINE = 2, THEME_REVERSE = 4 };

struct theme_row {
    /* The text colour on terminals with 256 colours, and with curses' 8. -1: the terminal's default. */
    short foreground256, foreground8;
    unsigned attributes;
};

/* The colours of rows with a background of their own: the bars and the selected row. Their text takes its colours from
 * the theme that suits that background. */
struct theme_bands {
    const struct theme *colours;
    short text, bar, selected; /* the default text colour and the two backgrounds, of the 256 colours */
};

struct theme {
    const char *name, *description;
    bool has_colour, is_light;
    int area_colours; /* the value for canvas.area_colours on a terminal with 256 colours */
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
/* Resolves the theme "auto" to dark or light if the background is known. Returns any other theme unchanged. */
const struct theme *theme_for(const struct theme *chosen, enum theme_background background);
/* The colours and attributes of a style on a terminal that has `colours` colours. */
struct theme_look theme_look(const struct theme *theme, int colours, enum style style, enum ground ground);
/* Tells a dark from a light background by the terminal's answer to OSC 11, such as "rgb:ffff/ffff/dddd". */
enum theme_background theme_background_of_report(const char *report);
/* Tells a dark from a light background by the variable COLORFGBG, such as "0;15". Accepts NULL. */
enum theme_background theme_background_of_variable(const char *value);
/* Returns the theme with this name, ignoring case, or NULL. */
const struct theme *theme_find(const char *name);
/* Converts a colour of the terminal's palette, from 16 to 255, to 0xRRGGBB. */
unsigned theme_rgb(int colour);

#endif
