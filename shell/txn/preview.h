/* preview: says what the lines of a draft would do to the keys as they are now. There is no I/O here. */
#ifndef SHELL_TXN_PREVIEW_H
#define SHELL_TXN_PREVIEW_H

#include "shell/present/colour.h"
#include "shell/txn/draft.h"
#include "tools/value/value.h"

/* Writes the note beside a line, such as "✔ holds now" or "37 keys". Writes nothing until its keys have been read. */
void txn_preview_line(struct coloured *out, const struct txn_line *line, const struct value_options *values,
                      bool is_ascii);
/* Returns a warning if the server would refuse the line, or would not do what the line and its preview note
 * suggest; otherwise NULL. The warning never keeps a transaction from being sent, since the server
 * decides. */
const char *txn_preview_caution(const struct txn_draft *draft, struct txn_place place, struct arena *arena);
/* Summarises the transaction, as in "The comparisons hold now. It deletes 37 keys on success." */
void txn_preview_draft(struct coloured *out, const struct txn_draft *draft);

#endif
