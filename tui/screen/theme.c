#include "tui/screen/theme.h"

#include <assert.h>
#include <stdlib.h>

/* The curses numbers of the basic colours that every colour terminal has. */
enum { RED = 1, GREEN, YELLOW, BLUE, MAGENTA, CYAN };

/* Defines three styles for one palette colour: committed log entries (filled), uncommitted ones, and chart areas. */
#define TERM(number, colour256, colour8, area256)                                                            \
    [STYLE_TERM + (number)] = {colour256, colour8, THEME_REVERSE},                                           \
                  [STYLE_TERM_OPEN + (number)] = {colour256, colour8, 0},                                    \
                  [STYLE_AREA + (number)] = {area256, colour8, 0}

/* The colours that only stacked charts need. */
#define MORE_AREAS(first, second, third)                                                                     \
    [STYLE_AREA + STYLE_TERMS] = {first, BLUE, 0}, {second, CYAN, 0},                                        \
    {                                                                                                        \
        third, YELLOW, 0                                                                                     \
    }

enum { AUTO, DARK, LIGHT, MONO, COLOUR_BLIND };

const struct theme themes[] = {
    /* This theme uses colours of medium brightness, which are readable on both black and white. */
    {.name = "auto",
     .description = "follows the terminal's background",
     .has_colour = true,
     .area_colours = STYLE_AREAS,
     .bands = {&themes[DARK], 253, 236, 238},
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {244, -1, 0},
              [STYLE_TITLE] = {32, CYAN, THEME_BOLD},
              [STYLE_HEADING] = {-1, -1, THEME_BOLD},
              [STYLE_GOOD] = {29, GREEN, 0},
              [STYLE_WARNING] = {166, YELLOW, 0},
              [STYLE_BAD] = {167, RED, THEME_BOLD},
              [STYLE_ACCENT] = {31, CYAN, 0},
              [STYLE_GRAPH] = {30, CYAN, 0},
              [STYLE_BORDER] = {242, -1, 0},
              [STYLE_KEY] = {32, CYAN, THEME_BOLD},
              [STYLE_KEY_LABEL] = {-1, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              [STYLE_CURRENT] = {32, CYAN, THEME_BOLD | THEME_REVERSE},
              TERM(0, 67, CYAN, 67),
              TERM(1, 136, YELLOW, 137),
              TERM(2, 65, GREEN, 65),
              TERM(3, 97, MAGENTA, 97),
              TERM(4, 244, -1, 244),
              TERM(5, 131, RED, 131),
              MORE_AREAS(63, 37, 166)}},
    {.name = "dark",
     .description = "for a dark background",
     .has_colour = true,
     .area_colours = STYLE_AREAS,
     .bands = {&themes[DARK], 253, 236, 238},
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {246, -1, 0},
              [STYLE_TITLE] = {39, CYAN, THEME_BOLD},
              [STYLE_HEADING] = {-1, -1, THEME_BOLD},
              [STYLE_GOOD] = {71, GREEN, 0},
              [STYLE_WARNING] = {214, YELLOW, 0},
              [STYLE_BAD] = {203, RED, 0},
              [STYLE_ACCENT] = {117, CYAN, 0},
              [STYLE_GRAPH] = {73, CYAN, 0},
              [STYLE_BORDER] = {240, -1, 0},
              [STYLE_KEY] = {39, CYAN, THEME_BOLD},
              [STYLE_KEY_LABEL] = {-1, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              [STYLE_CURRENT] = {75, CYAN, THEME_BOLD | THEME_REVERSE},
              TERM(0, 110, CYAN, 67),
              TERM(1, 179, YELLOW, 137),
              TERM(2, 108, GREEN, 65),
              TERM(3, 175, MAGENTA, 132),
              TERM(4, 145, -1, 243),
              TERM(5, 173, RED, 131),
              MORE_AREAS(99, 44, 185)}},
    {.name = "light",
     .description = "for a light background",
     .has_colour = true,
     .is_light = true,
     .area_colours = STYLE_AREAS,
     .bands = {&themes[LIGHT], 234, 254, 189},
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {242, -1, 0},
              [STYLE_TITLE] = {25, BLUE, THEME_BOLD},
              [STYLE_HEADING] = {238, -1, THEME_BOLD},
              [STYLE_GOOD] = {28, GREEN, 0},
              [STYLE_WARNING] = {130, MAGENTA, 0},
              [STYLE_BAD] = {160, RED, 0},
              [STYLE_ACCENT] = {24, BLUE, 0},
              [STYLE_GRAPH] = {30, BLUE, 0},
              [STYLE_BORDER] = {250, -1, 0},
              [STYLE_KEY] = {25, BLUE, THEME_BOLD},
              [STYLE_KEY_LABEL] = {238, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              [STYLE_CURRENT] = {25, BLUE, THEME_BOLD | THEME_REVERSE},
              TERM(0, 25, BLUE, 110),
              TERM(1, 130, YELLOW, 180),
              TERM(2, 28, GREEN, 108),
              TERM(3, 90, MAGENTA, 182),
              TERM(4, 240, -1, 250),
              TERM(5, 124, RED, 174),
              MORE_AREAS(99, 37, 172)}},
    {.name = "mono",
     .description = "without colours",
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_TITLE] = {-1, -1, THEME_BOLD},
              [STYLE_HEADING] = {-1, -1, THEME_UNDERLINE},
              [STYLE_WARNING] = {-1, -1, THEME_BOLD},
              [STYLE_BAD] = {-1, -1, THEME_BOLD},
              [STYLE_KEY] = {-1, -1, THEME_BOLD},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              [STYLE_CURRENT] = {-1, -1, THEME_BOLD | THEME_REVERSE},
              TERM(0, -1, -1, -1),
              TERM(1, -1, -1, -1),
              TERM(2, -1, -1, -1),
              TERM(3, -1, -1, -1),
              TERM(4, -1, -1, -1),
              TERM(5, -1, -1, -1),
              MORE_AREAS(-1, -1, -1)}},
    /* Nearly everybody can tell blue, yellow and orange apart, but not red and green. */
    {.name = "colour-blind",
     .description = "blue, yellow and orange instead of green and red",
     .has_colour = true,
     .area_colours = 2,
     .bands = {&themes[COLOUR_BLIND], 253, 233, 235},
     .rows = {[STYLE_NORMAL] = {-1, -1, 0},
              [STYLE_DIM] = {244, -1, 0},
              [STYLE_TITLE] = {32, CYAN, THEME_BOLD},
              [STYLE_HEADING] = {-1, -1, THEME_BOLD},
              [STYLE_GOOD] = {32, CYAN, 0},
              [STYLE_WARNING] = {136, YELLOW, 0},
              [STYLE_BAD] = {166, MAGENTA, THEME_BOLD},
              [STYLE_ACCENT] = {67, -1, 0},
              [STYLE_GRAPH] = {67, CYAN, 0},
              [STYLE_BORDER] = {242, -1, 0},
              [STYLE_KEY] = {32, CYAN, THEME_BOLD},
              [STYLE_KEY_LABEL] = {-1, -1, 0},
              [STYLE_SELECTED] = {-1, -1, THEME_REVERSE},
              [STYLE_CURRENT] = {32, CYAN, THEME_BOLD | THEME_REVERSE},
              TERM(0, 32, CYAN, 67),
              TERM(1, 136, YELLOW, 136),
              TERM(2, 166, MAGENTA, 166),
              TERM(3, 98, -1, 98),
              TERM(4, 244, BLUE, 244),
              TERM(5, 131, RED, 131),
              MORE_AREAS(63, 37, 166)}},
    {.name = NULL},
};

const struct theme *theme_find(const char *name)
{
    for (const struct theme *theme = themes; theme->name != NULL; theme++)
        if (strcasecmp(theme->name, name) == 0) return theme;
    return NULL;
}

const struct theme *theme_for(const struct theme *chosen, enum theme_background background)
{
    if (chosen != &themes[AUTO] || background == THEME_UNKNOWN) return chosen;
    return &themes[background == THEME_LIGHT ? LIGHT : DARK];
}

struct theme_look theme_look(const struct theme *theme, int colours, enum style style, enum ground ground)
{
    const struct theme_row *row = &theme->rows[style];
    if (colours < 256 || !theme->has_colour) {
        if (ground == GROUND_SELECTED) return (struct theme_look){-1, -1, row->attributes | THEME_REVERSE};
        return (struct theme_look){row->foreground8, -1, row->attributes};
    }
    if (ground == GROUND_PLAIN) return (struct theme_look){row->foreground256, -1, row->attributes};
    const struct theme_bands *bands = &theme->bands;
    row = &bands->colours->rows[style == STYLE_BORDER || style == STYLE_DIM ? STYLE_NORMAL : style];
    return (struct theme_look){row->foreground256 < 0 ? bands->text : row->foreground256,
                               ground == GROUND_BAR ? bands->bar : bands->selected, row->attributes};
}

enum theme_background theme_background_of_report(const char *report)
{
    /* The weights of red, green and blue in perceived brightness. */
    static const double weights[] = {0.299, 0.587, 0.114};
    const char *at = strncmp(report, "rgb", 3) == 0 ? strchr(report, ':') : NULL;
    double brightness = 0;
    for (size_t i = 0; i < 3; i++) {
        size_t digits = at == NULL || *at == 0 ? 0 : strspn(++at, "0123456789abcdefABCDEF");
        if (digits < 1 || digits > 4) return THEME_UNKNOWN;
        brightness += weights[i] * (double)strtoul(at, NULL, 16) / ((1 << 4 * digits) - 1);
        at += digits;
    }
    return brightness > 0.5 ? THEME_LIGHT : THEME_DARK;
}

enum theme_background theme_background_of_variable(const char *value)
{
    enum { GREY = 7, DARK_GREY = 8, WHITE = 15 };
    const char *last = value == NULL ? NULL : strrchr(value, ';');
    if (last == NULL) return THEME_UNKNOWN;
    char *end;
    long colour = strtol(last + 1, &end, 10);
    if (end == last + 1 || *end != 0 || colour < 0 || colour > WHITE) return THEME_UNKNOWN;
    return colour < GREY || colour == DARK_GREY ? THEME_DARK : THEME_LIGHT;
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
