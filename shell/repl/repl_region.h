/* repl_region: draws the transaction editor in the bottom rows of the terminal, and updates it in place. Earlier
 * output stays visible. Only changed rows are rewritten, so a program that reads the output sees each prompt once. */
#ifndef SHELL_REPL_REPL_REGION_H
#define SHELL_REPL_REPL_REGION_H

#include "shell/txn/layout.h"

struct repl_region_row;

/* The rows that are currently drawn. A zeroed struct means that nothing is drawn, and the cursor is at the
 * start of a row. */
struct repl_region {
    struct arena *arena;
    struct repl_region_row *rows;
    size_t count;
    size_t top;       /* the first visible row of the layout */
    uint64_t printed; /* the version of the layout that went into the scrollback */
    size_t cursor_row, cursor_column;
    size_t columns; /* the terminal's width at the last draw */
};

/* Draws as many rows around the cursor as fit on the terminal, and a count of the hidden rows. The last
 * `footer` rows of the layout stay visible, and may take up to half the height. With `prints_all`, the hidden
 * rows above are printed once, into the terminal's scrollback. */
void repl_region_draw(struct repl_region *region, const struct txn_layout *layout, size_t footer,
                      bool prints_all);
/* Shows all rows, and leaves the cursor below them. The region is then empty. */
void repl_region_leave(struct repl_region *region, const struct txn_layout *layout);
/* Starts a new region at the cursor. Call it after something else has written to the terminal. */
void repl_region_forget(struct repl_region *region);

#endif
