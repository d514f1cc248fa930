/* time_choice: writes the error for a time that maps to a range of revisions instead of one (api/time_resolver.h).
 *
 * The error offers a choice: it gives the reason, both bounds with their times, how many of the command's keys differ
 * between them, and for each bound the user's own command line with that state in place of the time.
 */
#ifndef SHELL_BASE_TIME_CHOICE_H
#define SHELL_BASE_TIME_CHOICE_H

#include "client/times.h"
#include "shell/base/shell.h"

/* The keys that a command works on, as in a request (api/keys.h). Zero-initialised, it is all keys. */
struct time_keys {
    struct bytes key, range_end;
};

struct time_choice {
    struct time_answer answer;
    int64_t now;
    const char *time_flag; /* the flag that gave the time, such as "at" */
    /* For the lower and the upper bound, the option to offer instead of time_flag, such as "rev" with "7". */
    struct time_option {
        const char *flag, *value;
    } options[2];
    struct time_keys keys;
    /* The clusters or files that gave the answer. Empty if it came from files that cannot be opened again. */
    const struct times_source *sources;
    size_t source_count;
};

/* Appends, on a new line, the user's command with `option` in place of the flag `time_flag`. */
void time_choice_write_command(struct shell *shell, const struct invocation *line, const char *time_flag,
                               struct time_option option, struct buf *out);
/* Builds the error that offers the choice: ERROR_NOT_FOUND, with a text of several lines. */
struct error *time_choice_refuse(struct shell *shell, const struct invocation *line,
                                 const struct time_choice *choice)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
