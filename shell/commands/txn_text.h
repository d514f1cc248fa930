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
/* Writes a comparison or an operation. With `marks`, a $NAME that was typed as a variable remains one. */
void txn_text_item(struct buf *out, enum line_part_name part, const struct words *words,
                   const struct line_mark *marks);
/* Writes the comparisons and operations as `txn if ... then ... else ... end`, without the word txn. */
void txn_text_statement(struct buf *out, const struct line_part *parts);

/* Writes the beginning of the value in quotes, or what it is if it is no text. A Secret is masked. */
void txn_text_value(struct buf *out, const struct record *record, const struct value_options *options);
/* Writes the number that a comparison with this target sees. NULL: the key does not exist. */
void txn_text_number(struct buf *out, Etcdserverpb__Compare__CompareTarget target,
                     const struct record *record);
/* Writes the value or the number that a comparison with this target sees. */
void txn_text_compared(struct buf *out, Etcdserverpb__Compare__CompareTarget target,
                       const struct record *record, const struct value_options *options);

#endif
