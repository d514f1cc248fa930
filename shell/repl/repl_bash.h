/* repl_bash: writes a statement of a session as a line for bash that does the same with etcdctl.
 *
 * The line never has a password or token: where one is needed, etcdctl asks for it. There is no I/O here. */
#ifndef SHELL_REPL_REPL_BASH_H
#define SHELL_REPL_REPL_BASH_H

#include "shell/base/line.h"
#include "shell/base/shell.h"

/* Appends the bash line for `statement`, whose variables must already be expanded. The line includes the
 * session's options, and pipes `input` to the command. Returns false, and appends nothing, if bash has no
 * equivalent. */
bool repl_bash_append(struct buf *out, const struct shell *shell, const struct line_statement *statement,
                      struct bytes input);

#endif
