/* runner: the dashboard's interface to the shell's sessions (shell/repl/repl_session.h), each of which runs on a
 * thread.
 *
 * The main session holds the variables, the settings and the undo journal, and runs one command at a time. A line that
 * may take long and needs to change none of these runs apart: it gets a session of its own, which starts as a copy of
 * the main one and ends with the line. It keeps its cluster and user if the main session changes them.
 *
 * Handlers are called on the loop's thread. */
#ifndef TUI_APP_RUNNER_H
#define TUI_APP_RUNNER_H

#include "base/buf.h"
#include "net/loop.h"
#include "shell/repl/repl_session.h"
#include "tui/app/run.h"

struct runner;

struct runner_handler {
    void *context;
    /* Receives the command's output, questions and watches. runner_answer and runner_send_text answer the
     * questions. */
    struct app *app;
    void (*on_change)(void *context); /* the app has something new to draw */
    void (*on_end)(void *context, struct run *run, struct repl_outcome outcome);
    /* These run an editor, or etcdctl for a statement, on the terminal. runner_answer tells whether it succeeded. */
    void (*on_editor)(void *context, struct run *run, char **arguments);
    void (*on_terminal)(void *context, struct run *run, const struct line_statement *statement);
    /* Called when the main session has switched to another cluster or user. `shell` may be read only during
     * the call, but what its options point to stays valid until runner_free. */
    void (*on_switch)(void *context, struct run *run, const struct shell *shell);
};

/* The main session starts with the connection settings of `prepared` and `flags` (shell_inherit). Both are
 * borrowed. */
struct runner *runner_new(struct loop *loop, const struct shell *prepared, const struct flag_set *flags,
                          bool utf8, const struct runner_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Stops the running commands and waits for them, without calling a handler. Accepts NULL. */
void runner_free(struct runner *runner);
/* Starts the run with this line, which is copied, and sets its is_apart. The main session must be idle, and fewer than
 * RUNS_ACTIVE_MAX runs active. If it cannot start, on_end is called at once. */
void runner_start(struct runner *runner, struct run *run, const struct repl_line *line);
/* runner_stop, runner_answer and runner_send_text do nothing if the run has ended. */
void runner_stop(struct runner *runner, const struct run *run);
void runner_answer(struct runner *runner, const struct run *run, bool yes);
/* Passes the text that the command has asked for. */
void runner_send_text(struct runner *runner, const struct run *run, struct bytes text);

/* Whether a typed line is run mainly for its output, which then belongs in the pager. */
bool runner_wants_page(const char *line);
/* Joins the words into a command line, quoted like the lines that views build. */
const char *runner_quote(const struct words *words, struct arena *arena);
/* Decides where a typed line runs: here, on the terminal, in the transaction form, or as a stream. */
enum app_place runner_place(const char *line);

/* Whether the line may change something in the cluster. */
bool runner_writes(const char *line);
/* Whether the line holds a known command with a valid number of arguments. */
bool runner_is_complete(const char *line);

/* The stream for a `watch` command line; NULL with the reason if it is invalid. */
struct stream *runner_read_watch(const char *line, struct buf *reason);

#endif
