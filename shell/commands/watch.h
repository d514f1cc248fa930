/* watch: the parts of `watch` that the one-shot command, its line-by-line form and the interactive shell
 * share. */
#ifndef SHELL_COMMANDS_WATCH_H
#define SHELL_COMMANDS_WATCH_H

#include "shell/base/program.h"
#include "shell/base/shell.h"
#include "shell/commands/watch_arguments.h"

/* One requested watch. `options` and `command` point into an arena; watch_request_deinit frees `canceled`. */
struct watch_request {
    struct client_watch_options options;
    struct words command; /* command to run for each event, or empty */
    /* The response that canceled the watch, packed. It is printed when the reason is known. */
    struct buf canceled;
};

extern const struct flag watch_flags[];

/* Reads a parsed line. Returns 0, or the exit code with the reason. If `environment` is not NULL, its
 * variables are used. *refusable is set if the only mistake is a range together with --prefix; such a line on
 * standard input is skipped. */
int watch_request_read(const struct invocation *line, char **environment, struct arena *arena,
                       struct watch_request *request, bool *refusable, struct buf *reason);
/* Sets the start revision from --rev or --at, as time_flag.h does. */
int watch_request_find_start(struct shell *shell, const struct invocation *line,
                             struct blocking_client *client, struct watch_request *request)
    __attribute__((warn_unused_result));
void watch_request_deinit(struct watch_request *request);

/* Handles one event: prints it or runs the command. Returns SHELL_OK while the watch continues,
 * SHELL_INTERRUPTED when it has ended, or another code after an error of the command or the output format was
 * printed. */
int watch_handle(struct shell *shell, struct watch_request *request, const struct blocking_event *event);

/* If `error` ended the watch for lack of a permission, tells an interactive user which permission is
 * missing. */
void watch_explain_denial(struct shell *shell, struct blocking_client *client,
                          const struct watch_request *request, const struct client_error *error);

/* Runs the command of the request for one event. Returns SHELL_OK, or SHELL_FAILED with the reason: `command
 * ["x"] error (exit status 3)`. `place` may be NULL. */
int watch_run_command(const struct watch_request *request, char **environment, int64_t revision,
                      const Mvccpb__Event *event, struct program_background *place, struct buf *reason);

#endif
