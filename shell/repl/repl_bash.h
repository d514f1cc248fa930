/* repl_bash: writes a statement of a session as a line for bash that does the same with etcdctl.
 *
 * The line never has a password or token: where one is needed, etcdctl asks for it. There is no I/O here. */
#ifndef SHELL_REPL_REPL_BASH_H
#define SHELL_REPL_REPL_BASH_H

#include "shell/base/line.h"
#include "shell/base/shell.h"

/* Appends the statement, whose variables have been replaced, with the options of the shell's session and with `input`
 * on its standard input. Returns false, and appends nothing, if bash cannot do the same. */
bool repl_bash_append(struct buf *out, const struct shell *shell, const struct line_statement *statement,
                      struct bytes input);

#endif
