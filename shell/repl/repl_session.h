/* repl_session: the interpreter behind the interactive shell, script files and etcdtop's command line.
 *
 * It runs lines in the shell's language, and holds the state between them: cluster, login, variables, settings and
 * the undo journal. It uses neither readline nor curses, and reaches the user through the callbacks of a frontend.
 *
 * A session is used by one thread at a time. A frontend with `write` may have several, so that a line that takes long
 * runs beside others (repl_may_run_apart). Results are exit codes. */
#ifndef SHELL_REPL_REPL_SESSION_H
#define SHELL_REPL_REPL_SESSION_H

#include "shell/script/script.h"

#define REPL_READ_ONLY "commands that can make changes are disabled by --read-only"

struct endpoint_hashes;
struct repl;

/* The callbacks through which the session talks to the user. Each may be NULL. */
struct repl_frontend {
    void *context;
    /* Receives all output, possibly from other threads. If it is set, the frontend owns the terminal, and no
     * statement or piped program can read from the terminal. NULL: the session uses the standard streams. */
    void (*write)(void *context, struct bytes text);

    /* These receive the command's progress and steps; see shell_streams.progress and shell_streams.steps. */
    void (*show_progress)(void *context, struct bytes line);
    void (*show_steps)(void *context, const struct shell_steps *steps);

    /* Receives each statement before it runs, rewritten for bash (repl_bash.h). The texts for one input line,
     * concatenated, form one bash line. */
    void (*log_statement)(void *context, struct bytes text);

    /* These interact with the user; struct shell_streams documents them. */
    bool (*confirm)(void *context, const char *question);
    bool (*ask)(void *context, enum shell_question kind, const char *prompt, struct buf *answer);
    bool (*run_editor)(void *context, const char *line);
    int (*edit_transaction)(void *context, const struct invocation *line, struct buf *text);

    /* Lets the frontend run a statement itself, after expansion and the read-only check. Returns true and sets
     * *status if it did. */
    bool (*take_over)(void *context, const struct line_statement *statement, int *status);
    /* Called after the session has switched to another cluster or user. If this callback is set, a switch
     * succeeds only if a member answers, and it clears the undo journal and the entered passwords. */
    void (*on_switch)(void *context);
};

/* Creates a session for a frontend that has `write`. `shell` and `frontend` must outlive the session. Call
 * shell_inherit before the first line. Returns NULL if the process has no descriptors left. */
struct repl *repl_new(struct shell *shell, const struct repl_frontend *frontend, bool utf8)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void repl_free(struct repl *repl);

struct repl_line {
    const char *text;
    /* The name that undo shows for a generated command; NULL for a typed line. A generated command has Go-quoted
     * words, and ignores the session's variables and output format. */
    const char *title;
    struct bytes input; /* standard input for a generated command */
    size_t columns;     /* output width; 0: plain output for a program, and no confirmations */
    bool is_read_only;
    const char *route;   /* the endpoints to use; see shell_route */
    const char *refusal; /* why no endpoint can be used, or NULL. Statements that need no cluster still run */
};

struct repl_outcome {
    int status;
    bool comparisons_failed, can_undo, is_dry, quits;
    const struct endpoint_hashes *hashes; /* from `endpoint hashkv`; valid until the next line runs */
};

struct repl_outcome repl_enter(struct repl *repl, const struct repl_line *line);

/* Whether the line may take long, and changes nothing that the session holds: no variable, setting or connection, and
 * no key for the undo journal. Another session with the same connection can then run it. */
bool repl_may_run_apart(struct repl *repl, const struct repl_line *line);
/* Gives the variables and settings of `from` to a new session, which is going to run this line in its place. */
void repl_copy_state(struct repl *from, struct repl *to, const struct repl_line *line);

/* Stops the running line, and later ones until repl_forget_interrupt. Safe in any thread or signal handler. */
void repl_interrupt(struct repl *repl);
void repl_forget_interrupt(struct repl *repl);

/* ---- Functions that need no session ---- */

/* Parses a typed line without running it. Unknown variables are accepted, since they may be set by then. */
enum line_outcome repl_parse_ahead(const char *text, struct arena *arena, struct script *script);
/* Whether the statement may change a cluster. Statements nested through \i or \watch are checked when they run. */
bool repl_may_write(const struct line_statement *statement, struct arena *arena);
/* Replaces a leading ~ by the home directory. Accepts NULL. */
const char *repl_expand_home(const char *path, struct arena *arena);
/* The names of the shell's own commands; NULL after the last one. */
const char *repl_meta_name(size_t index);
/* The full name of the command that `name` abbreviates; "" if there is not exactly one. */
const char *repl_meta_full_name(const char *name);
/* Returns the kind of argument that the shell's own command `name` takes. */
enum word_kind repl_meta_argument_kind(const char *name);
/* Returns the allowed values of the command's argument, separated by spaces; or NULL. */
const char *repl_meta_choices(const char *name);

#endif
