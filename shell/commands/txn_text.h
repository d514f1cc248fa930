/* txn_text: formats comparisons and operations in the shell's syntax, and the values that they refer to, for
 * display. It does no I/O. */
#ifndef SHELL_COMMANDS_TXN_TEXT_H
#define SHELL_COMMANDS_TXN_TEXT_H

#include "shell/base/line.h"
#include "shell/transfer/record.h"
#include "tools/value/value.h"

/* Writes the word, quoted if necessary, so that the parser reads it back without expanding variables. */
void txn_text_word(struct buf *out, struct bytes word);
/* Like txn_text_word, but always writes quotes. */
void txn_text_quoted(struct buf *out, struct bytes word);
/* Writes a comparison or an operation. If `marks` is given, a $NAME that was typed as a variable is written
 * so that it still expands. */
void txn_text_item(struct buf *out, enum line_part_name part, const struct words *words,
                   const struct line_mark *marks);
/* Writes the comparisons and operations as `txn if ... then ... else ... end`, without the word txn. */
void txn_text_statement(struct buf *out, const struct line_part *parts);

/* Writes the beginning of a text value in quotes, or a description of any other value. A Secret is masked. */
void txn_text_value(struct buf *out, const struct record *record, const struct value_options *options);
/* Writes the field of the record that `target` selects: its value, version, revision or lease. Unless that is
 * the value, `options` is unused, and `record` may be NULL for a missing key. */
void txn_text_compared(struct buf *out, Etcdserverpb__Compare__CompareTarget target,
                       const struct record *record, const struct value_options *options);

#endif
