/* shell_word: quotes text for the commands that we print for users to paste into a shell. */
#ifndef BASE_SHELL_WORD_H
#define BASE_SHELL_WORD_H

#include "base/buf.h"

/* Appends the text as one shell word, quoted if necessary. Text with control characters is written as $'...',
 * so that the terminal does not execute them. */
void shell_word_append(struct buf *out, const char *text);

#endif
