/* repl_secret: the one rule by which lines with a password stay out of histories, titles and the journal.
 *
 * A line is judged twice. The parser finds the commands that take a password. Then the words of the whole text are read
 * without any syntax, so that no quote, comment, prefix or program around a command can hide it, and with room for a
 * typo in each. A line that the parser does not understand gets no benefit of the doubt. There is no I/O here. */
#ifndef SHELL_REPL_REPL_SECRET_H
#define SHELL_REPL_REPL_SECRET_H

#include "base/arena.h"
#include "base/buf.h"

bool repl_is_secret(const char *line);
/* The line itself or, if it is secret, the name of its command and a mask. */
const char *repl_without_secret(const char *line, struct arena *arena);
/* Whether the line `earlier` sets a variable that `secret` uses. If so, appends it to `secret`; walk the history
 * backwards to follow a chain of variables. */
bool repl_secret_comes_from(struct buf *secret, const char *earlier);

#endif
