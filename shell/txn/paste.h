/* paste: finds the comparisons and operations in text that was copied from a manual or a terminal.
 *
 * A part ends at etcd's prompt for the next one or, if the text lacks that prompt, at a blank line.
 * Comments, the command and its printed result are left out. There is no I/O here. */
#ifndef SHELL_TXN_PASTE_H
#define SHELL_TXN_PASTE_H

#include "shell/base/line.h"

enum txn_line_kind { TXN_ITEM, TXN_BLANK, TXN_COMMENT, TXN_PROMPT, TXN_COMMAND, TXN_RESULT };

enum txn_line_kind txn_paste_kind(struct bytes line);
/* The words `if`, `then` and `else`. Alone on a line, each starts its part just as etcd's prompt for that
 * part does. */
extern const char *const txn_paste_headings[LINE_PARTS];
/* The part that a prompt begins; LINE_PARTS for any other line. */
enum line_part_name txn_paste_prompt(struct bytes line);
/* Whether the words only start the editor, as "$ etcdctl txn -i" does. Other options would be lost. */
bool txn_paste_is_command(const struct words *words);
/* Returns the size of the comparison or operation at the start of the text, even if it is invalid, without
 * its last newline. Sets *is_open if the text ends inside a quote or JSON. */
size_t txn_paste_item_size(struct bytes text, enum line_part_name part, enum line_form form, bool *is_open);

struct txn_paste {
    struct words items[LINE_PARTS]; /* the comparisons or operations of each part, not yet validated */
    enum line_part_name part;       /* the part in which the text ends */
    bool ends_in_item;
    const char *refusal; /* why the whole paste is refused, or NULL */
};

/* Reads text that begins in the part `first`. */
struct txn_paste txn_paste_read(struct bytes text, enum line_part_name first, enum line_form form,
                                struct arena *arena);

#endif
