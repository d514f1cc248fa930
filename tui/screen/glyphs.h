/* glyphs: the signs that the views draw, for terminals with and without Unicode. */
#ifndef TUI_SCREEN_GLYPHS_H
#define TUI_SCREEN_GLYPHS_H

#include <stdbool.h>

enum { GLYPHS_LEVELS = 8 };
enum { GLYPHS_TOP_LEFT, GLYPHS_TOP_RIGHT, GLYPHS_BOTTOM_LEFT, GLYPHS_BOTTOM_RIGHT, GLYPHS_CORNERS };

struct glyphs {
    bool ascii;      /* the signs below are ASCII */
    bool ascii_text; /* all text is ASCII too: other characters are shown as ? */
    /* status signs, so that a state is never shown by colour alone */
    const char *good, *bad, *warning, *note, *unknown;
    const char *mark, *rising, *tick, *shade, *track;
    const char *leader, *cursor, *opened, *closed;
    const char *horizontal, *vertical, *ellipsis, *arrow, *crumb, *none;
    const char *dashed, *dashed_vertical;
    const char *no_value; /* marks an unknown value in a chart */
    const char *corners[GLYPHS_CORNERS];
    const char *levels[GLYPHS_LEVELS];      /* for sparklines, lowest first */
    const char *gap;                        /* for sparklines: unknown value */
    const char *eighths[GLYPHS_LEVELS + 1]; /* for bars, from empty to full */
};

const struct glyphs *glyphs_get(bool ascii) __attribute__((returns_nonnull));
/* Returns the glyphs for a terminal that is not known to show UTF-8: the signs are ASCII, but keys and values
 * are not restricted to ASCII. */
const struct glyphs *glyphs_ascii_signs(void) __attribute__((returns_nonnull));

#endif
