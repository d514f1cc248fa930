#include "tui/screen/theme.h"

#include <assert.h>

/* The eight colours that every terminal has. */
enum { RED = 1, GREEN, YELLOW, BLUE, MAGENTA, CYAN };

/* Log entries in the colour of their term. Committed entries are filled with it. */
#define TERM(number, colour256, colour8)                                                                     \
    [STYLE_TERM + (number)] = {colour256, colour8, THEME_REVERSE},                                           \
                  [STYLE_TERM_OPEN + (number)] = {colour256, colour8, 0}

const struct theme themes[] = {
    {.name = "dark",
     .description = "for a dark background",
     .has_colour = true,
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {246, -1, 0},
              [STYLE_TITLE] = {39, CYAN, THEME_BOLD},
              [STYLE_HEADING] = {250, -1, THEME_UNDERLINE},
              [STYLE_GOOD] = {71, GREEN, 0},
              [STYLE_WARNING] = {214, YELLOW, 0},
              [STYLE_BAD] = {203, RED, 0},
              [STYLE_ACCENT] = {117, CYAN, 0},
              [STYLE_GRAPH] = {73, CYAN, 0},
              [STYLE_BORDER] = {240, -1, 0},
              [STYLE_KEY] = {39, CYAN, THEME_BOLD},
              [STYLE_KEY_LABEL] = {250, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              TERM(0, 110, CYAN),
              TERM(1, 179, YELLOW),
              TERM(2, 108, GREEN),
              TERM(3, 175, MAGENTA),
              TERM(4, 145, -1),
              TERM(5, 173, RED)}},
    {.name = "light",
     .description = "for a light background",
     .has_colour = true,
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {242, -1, 0},
              [STYLE_TITLE] = {25, BLUE, THEME_BOLD},
              [STYLE_HEADING] = {238, -1, THEME_UNDERLINE},
              [STYLE_GOOD] = {28, GREEN, 0},
              [STYLE_WARNING] = {130, MAGENTA, 0},
              [STYLE_BAD] = {160, RED, 0},
              [STYLE_ACCENT] = {24, BLUE, 0},
              [STYLE_GRAPH] = {30, BLUE, 0},
              [STYLE_BORDER] = {250, -1, 0},
              [STYLE_KEY] = {25, BLUE, THEME_BOLD},
              [STYLE_KEY_LABEL] = {238, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              TERM(0, 25, BLUE),
              TERM(1, 130, YELLOW),
              TERM(2, 28, GREEN),
              TERM(3, 90, MAGENTA),
              TERM(4, 240, -1),
              TERM(5, 124, RED)}},
    {.name = "mono",
     .description = "without colours",
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_TITLE] = {-1, -1, THEME_BOLD},
              [STYLE_HEADING] = {-1, -1, THEME_UNDERLINE},
              [STYLE_WARNING] = {-1, -1, THEME_BOLD},
              [STYLE_BAD] = {-1, -1, THEME_BOLD},
              [STYLE_KEY] = {-1, -1, THEME_BOLD},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              TERM(0, -1, -1),
              TERM(1, -1, -1),
              TERM(2, -1, -1),
              TERM(3, -1, -1),
              TERM(4, -1, -1),
              TERM(5, -1, -1)}},
    /* Nearly everybody can tell blue, yellow and orange apart, but not red and green. */
    {.name = "colour-blind",
     .description = "blue, yellow and orange instead of green and red",
     .has_colour = true,
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {246, -1, 0},
              [STYLE_TITLE] = {75, CYAN, THEME_BOLD},
              [STYLE_HEADING] = {250, -1, THEME_UNDERLINE},
              [STYLE_GOOD] = {75, CYAN, 0},
              [STYLE_WARNING] = {228, YELLOW, 0},
              [STYLE_BAD] = {208, MAGENTA, THEME_BOLD},
              [STYLE_ACCENT] = {153, -1, 0},
              [STYLE_GRAPH] = {110, CYAN, 0},
              [STYLE_BORDER] = {240, -1, 0},
              [STYLE_KEY] = {75, CYAN, THEME_BOLD},
              [STYLE_KEY_LABEL] = {250, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              TERM(0, 75, CYAN),
              TERM(1, 228, YELLOW),
              TERM(2, 208, MAGENTA),
              TERM(3, 153, -1),
              TERM(4, 145, BLUE),
              TERM(5, 179, RED)}},
    {.name = NULL},
};

const struct theme *theme_find(const char *name)
{
    for (const struct theme *theme = themes; theme->name != NULL; theme++)
        if (strcasecmp(theme->name, name) == 0) return theme;
    return NULL;
}

/* The 256 colours of a terminal: 16 of its own, a cube with six shades of each colour, and 24 greys. */
unsigned theme_rgb(int colour)
{
    static const unsigned shades[] = {0x00, 0x5f, 0x87, 0xaf, 0xd7, 0xff};
    assert(colour >= 16 && colour < 256);
    if (colour >= 232) return (unsigned)(8 + 10 * (colour - 232)) * 0x010101;
    unsigned cube = (unsigned)colour - 16;
    return shades[cube / 36] << 16 | shades[cube / 6 % 6] << 8 | shades[cube % 6];
}
