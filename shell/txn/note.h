/* note: says what the lines of a draft would do to the keys as they are now. There is no I/O here. */
#ifndef SHELL_TXN_NOTE_H
#define SHELL_TXN_NOTE_H

#include "shell/present/colour.h"
#include "shell/txn/draft.h"
#include "tools/value/value.h"

/* "✔ holds now", "was \"blue\"", "37 keys"; nothing if the line's keys have not been read. */
void txn_note_line(struct coloured *out, const struct txn_line *line, const struct value_options *values,
                   bool is_ascii);
/* "The comparisons hold now. It deletes 37 keys if they hold."; nothing if neither can be said. */
void txn_note_draft(struct coloured *out, const struct txn_draft *draft);

#endif
