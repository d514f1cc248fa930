/* repl: the interactive shell, and files of commands in the same language.
 *
 *     repl.c             start and end; reading what is typed
 *     repl_session.c     the session, which etcdtop uses too (repl_session.h)
 *     repl_secret.c      which lines stay out of histories
 *     repl_files.c       the words that name files
 *     repl_filter.c      the program after |, where it must not have the terminal
 *     repl_run.c         running a script that shell/script/script.h has read
 *     repl_input.c       telling pastes from typing
 *     repl_terminal.c    the edited line, Ctrl-C, questions
 *     repl_output.c      the output: terminal, pager, file, program
 *     repl_prompt.c      the prompt: members, user, alarms
 *     repl_completion.c  completion with Tab; repl_names.c reads what it offers
 *     repl_meta.c        the shell's own commands; those about one key are in repl_keys.c
 *     repl_txn.c         the editor of transactions on a terminal; repl_region.c draws it
 *     repl_watch.c       background watches */
#ifndef SHELL_REPL_REPL_H
#define SHELL_REPL_REPL_H

#include "shell/base/shell.h"

/* Runs the interactive shell on the terminal until the user leaves. `words` are the global options. Returns
 * the exit code of connecting if that failed, else 0. */
int repl_run(struct shell *shell, const struct words *words, bool is_dry);

struct repl_file {
    const char *path;   /* "-": standard input */
    struct bytes start; /* bytes that the caller has already read from standard input */
    bool keeps_going;   /* continue after a command fails */
    bool is_dry;        /* dry run: only show what the file would change */
};

/* Reads the whole file, and runs it unless it has a mistake. Returns the exit code of the first failure, else 0. */
int repl_run_file(struct shell *shell, const struct words *words, const struct repl_file *file);

/* Whether standard input and output are a terminal on which the cursor can move. */
bool repl_terminal_is_capable(void);
/* shell_streams.edit_transaction for a one-shot command. The context is its shell. */
int repl_edit_one_transaction(void *context, const struct invocation *line, struct buf *text);

#endif
