/* canvas: a rectangle of character cells with styles, on which views draw.
 *
 * The canvas does not depend on curses: screen.h shows it, and tests read it. Drawing
 * outside the canvas is clipped. Text is UTF-8, but any bytes are accepted. Wide characters take two cells,
 * and combining characters join the cell before them. Control characters and invalid UTF-8 are each shown as
 * one replacement sign. On an ASCII canvas, so is every non-ASCII character that is not one of the canvas's
 * glyphs. */
#ifndef TUI_SCREEN_CANVAS_H
#define TUI_SCREEN_CANVAS_H

#include "base/buf.h"
#include "tui/screen/glyphs.h"

enum { STYLE_TERMS = 6, STYLE_AREAS = 9 };

enum style {
    STYLE_NORMAL,
    STYLE_DIM,
    STYLE_TITLE, /* the top line */
    STYLE_HEADING,
    STYLE_GOOD,
    STYLE_WARNING,
    STYLE_BAD,
    STYLE_ACCENT, /* the leader, and names */
    STYLE_GRAPH,
    STYLE_BORDER,
    STYLE_KEY, /* keys in the bottom line */
    STYLE_KEY_LABEL,
    STYLE_SELECTED,
    STYLE_CURRENT, /* the current view's name in the bar of views */
    /* Colours for log entries, which cycle through STYLE_TERMS colours by term. STYLE_TERM is for committed
     * entries, and STYLE_TERM_OPEN for uncommitted ones. */
    STYLE_TERM,
    STYLE_TERM_OPEN = STYLE_TERM + STYLE_TERMS,
    /* the first of STYLE_AREAS softer colours for areas in graphs */
    STYLE_AREA = STYLE_TERM_OPEN + STYLE_TERMS,
    STYLE_COUNT = STYLE_AREA + STYLE_AREAS,
};

/* A cell's background: plain, or a coloured band for a bar or the selected row. Text on a band keeps its
 * style's meaning. */
enum ground { GROUND_PLAIN, GROUND_BAR, GROUND_SELECTED, GROUND_COUNT };

enum { CANVAS_CELL_CHARACTERS = 4, CANVAS_SIZE_MAX = 1000, CANVAS_LIVE_MAX = 1024 };

struct canvas_cell {
    /* the base character and its combining characters; 0: none */
    uint32_t characters[CANVAS_CELL_CHARACTERS];
    uint8_t style, ground;
    uint8_t width; /* 1 or 2; 0: the right half of a wide character */
    bool bold;
};

struct canvas {
    int width, height;
    struct canvas_cell *cells;
    const struct glyphs *glyphs;
    int area_colours; /* how many styles from STYLE_AREA on differ in colour on this terminal */
    struct canvas_live {
        int x, y, width;
    } live[CANVAS_LIVE_MAX];
    size_t live_count;
    int cursor_x, cursor_y; /* the text cursor's position; -1: hidden */
};

/* Limits the size to 1 to CANVAS_SIZE_MAX and clears the canvas. A zero-initialised canvas is valid. */
void canvas_resize(struct canvas *canvas, int width, int height, const struct glyphs *glyphs);
void canvas_deinit(struct canvas *canvas);
struct canvas_cell *canvas_cell(const struct canvas *canvas, int x, int y) __attribute__((returns_nonnull));

/* Draws at most `columns` columns and returns how many it used. A longer text ends in an ellipsis. */
int canvas_put(struct canvas *canvas, int x, int y, int columns, enum style style, struct bytes text);
int canvas_text(struct canvas *canvas, int x, int y, enum style style, const char *text);
int canvas_printf(struct canvas *canvas, int x, int y, enum style style, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* canvas_left and canvas_right draw the text aligned to that side of a field of `columns` columns. */
void canvas_left(struct canvas *canvas, int x, int y, int columns, enum style style, const char *text);
void canvas_right(struct canvas *canvas, int x, int y, int columns, enum style style, const char *text);
/* Like canvas_left, but a text that is too long is shortened in the middle, so that names with different
 * endings can be told apart. */
void canvas_middle(struct canvas *canvas, int x, int y, int columns, enum style style, struct bytes text);
void canvas_fill(struct canvas *canvas, int x, int y, int columns, enum style style, const char *glyph);
/* Inserts `columns` blanks at (x, y), and shifts the rest of the row right. */
void canvas_insert(struct canvas *canvas, int x, int y, int columns);
void canvas_restyle(struct canvas *canvas, int x, int y, int columns, enum style style);
/* Sets the background of `columns` cells, and keeps their text. */
void canvas_band(struct canvas *canvas, int x, int y, int columns, enum ground ground);
/* Marks cells as holding a changing value. canvas_mark_changes makes them bold in a frame in which the value
 * has changed. */
void canvas_live(struct canvas *canvas, int x, int y, int columns);
void canvas_mark_changes(struct canvas *canvas, const struct canvas *before);
void canvas_copy(struct canvas *to, const struct canvas *from);

/* Returns the size in bytes of the longest prefix of `text` that fits into `columns`, but at least one
 * character. */
size_t canvas_fitting_size(const struct glyphs *glyphs, struct bytes text, int columns);
/* The number of columns that a text takes. */
int canvas_text_width(const struct canvas *canvas, struct bytes text);
/* Like canvas_text_width, for a terminal that can show all Unicode characters. */
int canvas_measure(struct bytes text);
/* Writes the content of a cell as UTF-8; nothing for the right half of a wide character. */
void canvas_cell_text(const struct canvas_cell *cell, struct buf *out);
/* Writes one row as UTF-8, without trailing blanks. */
void canvas_row_text(const struct canvas *canvas, int y, struct buf *out);

#endif
