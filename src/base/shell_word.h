/* shell_word: quotes text for the commands that we print for users to paste into a shell. */
#ifndef BASE_SHELL_WORD_H
#define BASE_SHELL_WORD_H

#include "base/buf.h"

/* Appends the text as one word, in quotes if it needs them. With control characters, which a terminal would obey,
 * it has the form $'...'. */
void shell_word_append(struct buf *out, const char *text);

#endif
