/* layout: renders the transaction editor as rows of coloured text, for a terminal or for etcdtop's canvas.
 *
 * No row is wider than `columns` or has a control character. Long lines wrap, so everything that would be sent is
 * visible. There is no I/O here. */
#ifndef SHELL_TXN_LAYOUT_H
#define SHELL_TXN_LAYOUT_H

#include "shell/present/colour.h"
#include "shell/txn/editor.h"

struct txn_row {
    struct coloured text;
    enum { TXN_ROW_OTHER, TXN_ROW_HEADING, TXN_ROW_LINE } kind;
    struct txn_place place; /* for TXN_ROW_LINE: the draft's line */
};

/* The caller sets the fields from `columns` to `headings`, and zeroes the rest. */
struct txn_layout {
    size_t columns;
    size_t indent; /* columns before each comparison or operation */
    bool is_ascii;
    /* the transaction has been sent, so omit the previews: the keys' current state says nothing about the
     * result */
    bool is_sent;
    const char *const *headings; /* a heading for each of the three parts */

    struct txn_row *rows;
    size_t count;
    size_t cursor_row, cursor_column;
    uint64_t version; /* changes with the text of any line */
};

/* Frees the rows. The layout can be filled again. */
void txn_layout_clear(struct txn_layout *layout);
/* Adds rows for each part of the draft (if, then, else) that has lines or that the cursor has reached. */
void txn_layout_add_draft(struct txn_layout *layout, struct txn_editor *editor);
/* Adds the frontend's own text, wrapped at spaces. Puts the cursor at offset `cursor`, unless that is SIZE_MAX. */
void txn_layout_add(struct txn_layout *layout, const struct coloured *text, size_t cursor);

/* Writes the editor's notice, or else a syntax hint for the current part. */
void txn_layout_hint(struct coloured *out, const struct txn_editor *editor);

#endif
