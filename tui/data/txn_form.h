/* txn_form: a transaction that is being written: three lists of lines, each checked after every change.
 *
 * The lines have the syntax of `etcdctl txn` (shell/commands/txn_grammar.h). There is no I/O and no screen
 * here. */
#ifndef TUI_DATA_TXN_FORM_H
#define TUI_DATA_TXN_FORM_H

#include "base/buf.h"

enum txn_block { TXN_IF, TXN_THEN, TXN_ELSE, TXN_BLOCKS };

enum { TXN_FORM_LINES_MAX = 500 }; /* per block */

struct txn_line {
    struct buf text;
    char *problem; /* NULL: the line is valid; blank lines are */
};

/* Zero-initialised is empty. */
struct txn_form {
    struct txn_line *lines[TXN_BLOCKS];
    size_t counts[TXN_BLOCKS];
};

/* Frees the lines and leaves an empty form. */
void txn_form_clear(struct txn_form *form);
void txn_form_set(struct txn_form *form, enum txn_block block, size_t line, struct bytes text);
/* Inserts a line before `line`, or at the end. Returns false if the block is full. */
bool txn_form_insert(struct txn_form *form, enum txn_block block, size_t line, struct bytes text);
void txn_form_remove(struct txn_form *form, enum txn_block block, size_t line);

/* Adds "if the key has not changed, put the same value, else get it", which the user then edits. A revision
 * of 0 means that the key does not exist. */
void txn_form_add_key(struct txn_form *form, struct bytes key, int64_t mod_revision, struct bytes value,
                      bool has_lease);
/* Adds a get of all keys with this prefix. */
void txn_form_add_prefix(struct txn_form *form, struct bytes prefix);

/* Why the transaction cannot be sent; NULL if it can. */
const char *txn_form_problem(const struct txn_form *form);
/* Writes the text as `etcdctl txn` reads it. */
void txn_form_text(const struct txn_form *form, struct buf *out);

/* The kind of word before the cursor that can be completed. */
enum txn_word { TXN_WORD_NONE, TXN_WORD_NAME, TXN_WORD_KEY };
/* Finds the start of the word, and for a key the part typed so far. */
enum txn_word txn_form_word(enum txn_block block, struct bytes before, size_t *start, struct buf *key);
/* The names that can begin a line, NULL terminated: put, get and del, or the targets of a comparison. */
const char *const *txn_form_names(enum txn_block block);
/* Writes the rest of a key after `before`, escaped if inside quotes. Returns false if the word would need
 * quotes but has none. */
bool txn_form_write_key(struct bytes before, size_t start, struct bytes more, struct buf *out);

#endif
