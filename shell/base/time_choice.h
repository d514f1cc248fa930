/* time_choice: words the refusal of a time that has only bounds (api/time_resolver.h), for every command.
 *
 * The refusal is a choice: it gives the reason, both bounds with their times, how many keys differ between them, and for
 * each bound the user's own command line with that state in place of the time.
 */
#ifndef SHELL_BASE_TIME_CHOICE_H
#define SHELL_BASE_TIME_CHOICE_H

#include "api/time_resolver.h"
#include "shell/base/shell.h"

struct time_choice {
    struct time_answer answer;
    const char *program;
    const char *time_flag;  /* "at" */
    const char *options[2]; /* what replaces that flag for the lower and the upper bound: "--rev=7" */
    /* Reads the keys at both bounds. NULL: the answer is from files that cannot be opened again. */
    struct blocking_client *client;
    int64_t timeout;
};

/* Returns ERROR_NOT_FOUND with a text of several lines. */
struct error *time_choice_refuse(struct shell *shell, const struct invocation *line,
                                 const struct time_choice *choice)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
