/* runner: the dashboard's face of the shell's session (shell/repl/repl_session.h), which it runs on a separate thread.
 *
 * Only one command runs at a time. Handlers are called on the loop's thread, never from inside a function of
 * this module. */
#ifndef TUI_APP_RUNNER_H
#define TUI_APP_RUNNER_H

#include "base/buf.h"
#include "net/loop.h"
#include "shell/repl/repl_session.h"
#include "tui/app/app.h"

struct runner;

struct runner_handler {
    void *context;
    /* It gets the command's output, questions and watches. runner_answer and runner_give answer the questions. */
    struct app *app;
    void (*on_change)(void *context); /* the app has something new to draw */
    void (*on_end)(void *context, struct repl_outcome outcome);
    /* These run an editor, or etcdctl for a statement, on the terminal. runner_answer tells whether it succeeded. */
    void (*on_editor)(void *context, char **arguments);
    void (*on_terminal)(void *context, const struct line_statement *statement);
    /* The session has another cluster or user. Its shell may be read during the call, and what its options point to
     * until runner_free. */
    void (*on_switch)(void *context, const struct shell *shell);
};

/* The session begins where `prepared` and its flags point (shell_inherit). Both are borrowed. */
struct runner *runner_new(struct loop *loop, const struct shell *prepared, const struct flag_set *flags,
                          bool utf8, const struct runner_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Stops a running command and waits for it, without calling a handler. Accepts NULL. */
void runner_free(struct runner *runner);
/* Starts a line, which is copied. No other one may be running. */
void runner_start(struct runner *runner, const struct repl_line *line);
void runner_stop(struct runner *runner);
void runner_answer(struct runner *runner, bool yes);
/* Passes the text that the command has asked for. */
void runner_give(struct runner *runner, struct bytes text);

/* Whether a typed line is run for what it prints. */
bool runner_wants_page(const char *line);
/* The words, quoted as in a line that a view puts together. */
const char *runner_quote(const struct words *words, struct arena *arena);
/* Where a typed line goes. */
enum app_place runner_place(const char *line);

/* Whether the line may change something in the cluster. */
bool runner_writes(const char *line);
/* Whether it is a command with as many words as that takes. */
bool runner_is_complete(const char *line);

/* The stream for a `watch` command line; NULL with the reason if it is invalid. */
struct stream *runner_read_watch(const char *line, struct buf *reason);

#endif
