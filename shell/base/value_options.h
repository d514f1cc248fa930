/* value_options: reads the options for displaying values: --show-secrets, --show-managed-fields and --encryption-config. A
 * shell reads each encryption configuration only once, so the file may be a pipe. */
#ifndef SHELL_BASE_VALUE_OPTIONS_H
#define SHELL_BASE_VALUE_OPTIONS_H

#include "shell/base/shell.h"

/* Sets shell->style.values from the flags. Returns SHELL_OK, or an exit code after printing the error. */
int value_options_prepare(struct shell *shell, const struct flag_set *flags)
    __attribute__((warn_unused_result));
/* Returns the session's display options, for values that are shown outside a command. */
struct value_options value_options_of_session(const struct shell *shell);

#endif
