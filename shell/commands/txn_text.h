/* txn_text: writes the parts of a transaction for people: so that they could have typed them, and what the keys in
 * them hold. There is no I/O here. */
#ifndef SHELL_COMMANDS_TXN_TEXT_H
#define SHELL_COMMANDS_TXN_TEXT_H

#include "shell/base/line.h"
#include "shell/transfer/record.h"
#include "tools/value/value.h"

/* Quotes the word if it needs that. Variables in it are not replaced when it is read. */
void txn_text_word(struct buf *out, struct bytes word);
/* The same, but always in quotes. */
void txn_text_quoted(struct buf *out, struct bytes word);
/* Writes a comparison or an operation. With `marks`, variables stay what they were when the words were typed. */
void txn_text_item(struct buf *out, enum line_part_name part, const struct words *words,
                   const struct line_mark *marks);
/* Writes the comparisons and operations as `txn if ... then ... else ... end`, without the word txn. */
void txn_text_statement(struct buf *out, const struct line_part *parts);

/* Writes the beginning of the value in quotes, or what it is if it is no text. A Secret is masked. */
void txn_text_value(struct buf *out, const struct record *record, const struct value_options *options);
/* Writes the number that a comparison with this target sees. NULL: the key does not exist. */
void txn_text_number(struct buf *out, Etcdserverpb__Compare__CompareTarget target,
                     const struct record *record);
/* One of these two. */
void txn_text_compared(struct buf *out, Etcdserverpb__Compare__CompareTarget target,
                       const struct record *record, const struct value_options *options);

#endif
