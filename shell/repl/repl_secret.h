/* repl_secret: detects lines that may contain a password or a Kubernetes Secret, to keep them out of histories, titles
 * and the journal.
 *
 * A line is checked twice. First, the parser finds the commands that take a password. Then the words of the whole
 * text are scanned regardless of syntax, so that no quote, comment, prefix or program can hide such a command. The
 * scan allows one typo per word, and is stricter if the parser did not understand the line. There is no I/O here. */
#ifndef SHELL_REPL_REPL_SECRET_H
#define SHELL_REPL_REPL_SECRET_H

#include "base/arena.h"
#include "base/buf.h"

bool repl_is_secret(const char *line);
/* The part of repl_is_secret that finds a value which the tools mask when they show it (tools/value/value.h). */
bool repl_has_masked_value(const char *line);
/* Whether its words show that running the line may prompt for a password. */
bool repl_asks_secret(const char *line);
/* Whether the line does not even resemble a command, like a password that was typed at the wrong prompt. */
bool repl_is_stray_text(const char *line);
/* Returns the line or, if it may contain a password, only its command name and a placeholder. */
const char *repl_without_secret(const char *line, struct arena *arena);
/* Whether the line `earlier` sets a variable that the text in `secret` uses. If so, appends `earlier` to
 * `secret`, so that a caller walking the history backwards follows a chain of variables. */
bool repl_secret_comes_from(struct buf *secret, const char *earlier);

#endif
