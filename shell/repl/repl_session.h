/* repl_session: the one session behind the interactive shell, files of commands and etcdtop.
 *
 * It reads the shell's language and keeps all that lasts from one command to the next: cluster, login, variables,
 * settings and the journal for undo. It uses neither readline nor curses, and reaches the user through a face.
 *
 * A process has one session at a time, and one thread at a time uses it. The results are exit codes. */
#ifndef SHELL_REPL_REPL_SESSION_H
#define SHELL_REPL_REPL_SESSION_H

#include "shell/script/script.h"

#define REPL_READ_ONLY "commands that can make changes are disabled by --read-only"

struct endpoint_hashes;
struct repl;

/* All functions are optional. */
struct repl_face {
    void *context;
    /* Takes all that the user is to read, also from other threads. With it, the terminal belongs to the face: no
     * statement and no program after | can read it. NULL: the session uses the standard streams. */
    void (*write)(void *context, struct bytes text);

    /* As in shell_streams. */
    bool (*confirm)(void *context, const char *question);
    bool (*ask)(void *context, enum shell_question kind, const char *prompt, struct buf *answer);
    bool (*run_editor)(void *context, const char *line);
    int (*edit_transaction)(void *context, const struct invocation *line, struct buf *text);

    /* Is offered each statement that was typed or read, once it is expanded and allowed. Returns true with *status if it
     * has carried that out in a way of its own. */
    bool (*take_over)(void *context, const struct line_statement *statement, int *status);
    /* Is told that the cluster or the user has changed. With it, a change needs a member that answers, and drops the
     * journal and the passwords that were entered. */
    void (*on_switch)(void *context);
};

/* For a face with `write`. The shell and the face are borrowed. The shell needs a session (shell_inherit) before
 * the first line. Returns NULL if the process has no descriptors left. */
struct repl *repl_new(struct shell *shell, const struct repl_face *face, bool utf8)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void repl_free(struct repl *repl);

struct repl_line {
    const char *text;
    /* NULL: the user has typed the text. Otherwise it is one command that a program has put together, with its words quoted
     * as in Go. They mean just what they say, whatever the variables and the format are. Undo shows this title. */
    const char *title;
    struct bytes input; /* for such a command */
    size_t columns;     /* of the output for people; 0: it is for a program, and nothing is confirmed */
    bool is_read_only;
    const char *route;   /* for shell_route */
    const char *refusal; /* why there is no route; or NULL. Statements that need no cluster still run */
};

struct repl_outcome {
    int status;
    bool comparisons_failed, can_undo, is_dry, quits;
    const struct endpoint_hashes *hashes; /* from `endpoint hashkv`; valid until the next line runs */
};

struct repl_outcome repl_enter(struct repl *repl, const struct repl_line *line);

/* Stops the line that runs, and those that follow until repl_forget_interrupt. For any thread or signal handler. */
void repl_interrupt(struct repl *repl);
void repl_forget_interrupt(void);

/* ---- Without a session ---- */

/* Parses a typed line ahead of its time: any variable may be set when it runs. */
enum line_outcome repl_look_at(const char *text, struct arena *arena, struct script *script);
/* Whether the statement itself may change a cluster. Those that it runs (\i, \watch) are judged in their turn. */
bool repl_may_write(const struct line_statement *statement, struct arena *arena);
/* Replaces a leading ~ by the home directory. Accepts NULL. */
const char *repl_expand_home(const char *path, struct arena *arena);
/* The names of the shell's own commands; NULL after the last one. */
const char *repl_meta_name(size_t index);
/* The full name of the command that `name` abbreviates; "" if there is not exactly one. */
const char *repl_meta_full_name(const char *name);
/* The kind of argument that the command takes, or its choices (separated by blanks, or NULL). */
enum word_kind repl_meta_takes(const char *name);
const char *repl_meta_choices(const char *name);

#endif
