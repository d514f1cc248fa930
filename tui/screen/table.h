/* table: lays out and draws a table whose less important columns are left out if there is no room.
 *
 * The caller describes the columns in a constant array, and table_layout decides which of them are shown at a
 * given width. One column may stretch. */
#ifndef TUI_SCREEN_TABLE_H
#define TUI_SCREEN_TABLE_H

#include "tui/screen/canvas.h"

enum { TABLE_COLUMNS_MAX = 32 };

/* TABLE_NAME is aligned to the left, but a long text loses its middle instead of its end. */
enum table_align { TABLE_LEFT, TABLE_RIGHT, TABLE_NAME };

struct table_column {
    const char *title;
    int width;
    int width_max; /* if larger than `width`, the column stretches up to this */
    enum table_align align;
    int rank; /* importance: if room is short, columns with higher ranks are left out */
};

/* The place of a column on the canvas. */
struct table_slot {
    size_t column; /* the index in the caller's array of columns */
    const char *title;
    enum table_align align;
    int x, width;
};

struct table_layout {
    size_t count;
    struct table_slot shown[TABLE_COLUMNS_MAX];
};

/* A row that is being drawn. */
struct table_row {
    struct canvas *canvas;
    const struct table_layout *layout;
    int y;        /* negative: the row is off the screen, and table_put draws nothing */
    bool is_live; /* cells are bold for a frame when they change; see canvas_live */
};

/* Chooses the columns that fit into `width`, and places them in their order, one blank apart. The columns
 * with the lowest rank are shown at any width. */
void table_layout(struct table_layout *layout, const struct table_column *columns, size_t count, int x,
                  int width);
/* Like table_layout, but without some columns: bit n of `hidden` hides columns[n]. The first column is always
 * shown. If there is room, the columns are two blanks apart. */
void table_layout_without(struct table_layout *layout, const struct table_column *columns, size_t count,
                          uint32_t hidden, int x, int width);
/* Returns the place of a column, for drawing something other than text. A column that is not shown has width 0. */
struct table_slot table_slot(const struct table_layout *layout, size_t column);
void table_draw_header(struct canvas *canvas, const struct table_layout *layout, int y);
/* Draws a cell of the row, if its column is shown. */
void table_put(const struct table_row *row, size_t column, enum style style, const char *text);

#endif
