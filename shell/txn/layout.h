/* layout: the editor of transactions as rows of coloured text, for a terminal or for etcdtop's canvas.
 *
 * No row is wider than asked for or has a control character. A long line goes on in the next row, so all that would be
 * sent is there. There is no I/O here. */
#ifndef SHELL_TXN_LAYOUT_H
#define SHELL_TXN_LAYOUT_H

#include "shell/present/colour.h"
#include "shell/txn/editor.h"

struct txn_row {
    struct coloured text;
    enum { TXN_ROW_OTHER, TXN_ROW_HEADING, TXN_ROW_LINE } kind;
    struct txn_place place; /* of a line */
};

/* Set the first fields; the rest starts as zeros. */
struct txn_layout {
    size_t columns;
    size_t indent; /* of the lines */
    bool is_ascii;
    const char *const *headings; /* of the three parts */

    struct txn_row *rows;
    size_t count;
    size_t cursor_row, cursor_column;
    uint64_t version; /* changes with the text of any line */
};

/* Frees the rows. The layout can be filled again. */
void txn_layout_clear(struct txn_layout *layout);
/* Adds the parts that the cursor has reached or that have lines. */
void txn_layout_add_draft(struct txn_layout *layout, struct txn_editor *editor);
/* Adds a text of the face, wrapped at spaces. With an offset other than SIZE_MAX, the cursor is there. */
void txn_layout_add(struct txn_layout *layout, const struct coloured *text, size_t cursor);

/* Writes what helps now: the notice, or how a line of this part is written. */
void txn_layout_hint(struct coloured *out, const struct txn_editor *editor);

#endif
