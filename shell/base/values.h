/* values: how the shell shows values, by the options --show-secrets, --show-managed-fields and
 * --encryption-config. The file of the last one is read once for a shell, so it may be a pipe. */
#ifndef SHELL_BASE_VALUES_H
#define SHELL_BASE_VALUES_H

#include "shell/base/shell.h"

/* Sets shell->style.values. SHELL_OK, or an exit code after the error was printed. */
int values_prepare(struct shell *shell, const struct flag_set *flags) __attribute__((warn_unused_result));
/* The options of the session, for what is shown outside of a command. */
struct value_options values_of_session(const struct shell *shell);

#endif
