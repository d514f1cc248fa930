/* runner: runs etcdctl commands inside the dashboard, on a separate thread.
 *
 * Only one command runs at a time. Handlers are called on the loop's thread, never from inside a function of
 * this module. The changes of keys are remembered, so that the command `undo` takes them back. */
#ifndef TUI_APP_RUNNER_H
#define TUI_APP_RUNNER_H

#include "base/buf.h"
#include "net/loop.h"
#include "tui/app/app.h"

struct runner;

struct runner_handler {
    void *context;
    void (*on_output)(void *context, struct bytes text);
    void (*on_question)(void *context, const char *question); /* the answer is given by runner_answer */
    void (*on_secret)(void *context, const char *prompt);     /* the answer is given by runner_give */
    void (*on_end)(void *context, int status);
    /* Runs a program on the terminal. runner_answer tells whether it succeeded. NULL: `edit` fails. */
    void (*on_editor)(void *context, char **arguments);
};

/* `connection` holds options such as "--cacert=...", which apply to all commands. It is borrowed, and so
 * is the environment. */
struct runner *runner_new(struct loop *loop, const char *const *connection, size_t connection_count,
                          char **environment, bool read_only, const struct runner_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Stops a running command and waits for it, without calling a handler. Accepts NULL. */
void runner_free(struct runner *runner);
/* Starts a command. No other one may be running. The command reads its input, and may then ask for passwords.
 * It formats its output for people in so many columns or, if 0, for programs, and then without questions. `endpoints` is the option
 * "--endpoints=...". */
void runner_start(struct runner *runner, const char *endpoints, const struct app_job *job, size_t columns);
void runner_stop(struct runner *runner);
/* After its end: whether the command was a transaction that took its second branch. */
bool runner_comparisons_failed(const struct runner *runner);
/* After its end: whether `undo` would take back this command. */
bool runner_can_undo(const struct runner *runner);
void runner_answer(struct runner *runner, bool yes);
/* Passes the line that the command has asked for. */
void runner_give(struct runner *runner, struct bytes line);

/* Where the line must run. */
enum app_place runner_place(const char *line);

/* Whether the line may change something in the cluster. */
bool runner_writes(const char *line);
/* Whether it is a command with as many words as that takes. */
bool runner_is_complete(const char *line);

/* The stream for a `watch` command line; NULL with the reason if it is invalid. */
struct stream *runner_read_watch(const char *line, struct buf *reason);

/* Why the line may not run here; NULL if it may. With read_only, all commands that change data are
 * refused. */
const char *runner_refuses(const char *line, bool read_only);

#endif
