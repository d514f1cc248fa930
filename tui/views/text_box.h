/* text_box: coloured text in a rectangle that scrolls, with long lines wrapped or not. */
#ifndef TUI_VIEWS_TEXT_BOX_H
#define TUI_VIEWS_TEXT_BOX_H

#include "shell/present/colour.h"
#include "tui/screen/canvas.h"

/* Flags that are ORed into a byte's colour to mark a search match, and the current match. */
enum { TEXT_BOX_MATCH = 0x40, TEXT_BOX_CURRENT = 0x80 };

/* A text with its rows and scroll position. A zeroed struct is empty. */
struct text_box {
    struct coloured text;
    uint32_t *starts;          /* the offset of each row in the text */
    size_t count, top, height; /* the number of rows, the first visible one, and how many are visible */
    int left;                  /* how many columns are scrolled out of sight to the left */
};

void text_box_deinit(struct text_box *box);
/* Breaks the text into rows; call it after each change. With 0 columns, lines are not wrapped. */
void text_box_split(struct text_box *box, const struct glyphs *glyphs, int columns);
/* Sets the number of visible rows, and keeps the scroll position within the text. */
void text_box_fit(struct text_box *box, size_t height);
/* Scrolls by `rows`; negative is up. */
void text_box_scroll(struct text_box *box, long rows);

/* The text of a row, without its newline. */
struct bytes text_box_row(const struct text_box *box, size_t row);
/* The offset at which a row begins in the text, or the text's size for a row past the end. */
size_t text_box_offset(const struct text_box *box, size_t row);
size_t text_box_row_of(const struct text_box *box, size_t offset);
/* Scrolls, if necessary, to make the text at this offset visible. */
void text_box_reveal(struct text_box *box, size_t offset, const struct glyphs *glyphs, int width);

void text_box_draw(const struct text_box *box, struct canvas *canvas, int x, int y, int width);
enum style text_box_style(enum colour colour);

#endif
