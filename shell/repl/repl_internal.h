/* repl_internal: declarations that the files of the interactive shell share. */
#ifndef SHELL_REPL_REPL_INTERNAL_H
#define SHELL_REPL_REPL_INTERNAL_H

#include "base/duration.h"
#include "fs/output_file.h"
#include "shell/base/completions.h"
#include "shell/base/read.h"
#include "shell/commands/watch.h"
#include "shell/present/colour.h"
#include "shell/repl/repl.h"
#include "shell/repl/repl_pager.h"
#include "shell/repl/repl_secret.h"
#include "shell/repl/repl_session.h"
#include "shell/script/script.h"

#include <stdio.h>

enum {
    REPL_WATCHES_MAX = 64,
    REPL_HISTORY_LINES = 2000,
    REPL_SCRIPTS_MAX = 16, /* how deeply script files may be nested with \i */
};

/* The longest time that Tab may take. */
#define REPL_TAB_TIMEOUT (500 * MILLISECOND)

/* The destination of the running command's output. */
struct repl_output {
    FILE *file;                 /* the file after >, or the pipe after |; NULL for the terminal */
    const char *path;           /* the path after >; borrowed from the statement */
    bool is_own;                /* `file` was opened by this statement, which must close it */
    bool is_program;            /* the file is the input of a program */
    volatile int pipe;          /* descriptor of the pipe to that program, for the signal handler; else 0 */
    struct repl_filter *filter; /* that program, if the frontend takes its output; else NULL */
    struct repl_pager *pager;   /* receives the text that goes to the terminal; or NULL */
    /* the temporary file behind `file`, if that replaces `path` atomically at the end */
    struct output_file replacement;
    int failure; /* errno of the write that failed; EPIPE if the reader has ended */
};

struct repl_names; /* names of the members; see repl_prompt.c */

/* A cluster and a user to which the session can return. */
struct repl_connection {
    struct flag_set flags;
    struct client_options options;
};

struct repl {
    struct shell *shell;
    const struct repl_frontend *frontend;
    struct repl_line line; /* the line that repl_enter is running, or zeros */
    bool has_logged;       /* a statement of `line` has been passed to frontend->log_statement */
    struct buf route;      /* the endpoints that the client now uses */
    /* the session's first connection, saved when it switches; until then, flags.values is NULL */
    struct repl_connection first;
    _Atomic(pid_t) filter_group; /* the process group of the innermost program after |; 0 if none */

    _Atomic(int) interrupted;
    /* A signal may arrive on any thread at any time. The pipe wakes the thread that waits for input. */
    int interrupt_pipe[2];

    struct arena *arena; /* lives as long as the session */
    bool has_terminal;   /* false: only a file of commands is run */
    bool utf8;
    char *history_file; /* or NULL */
    int remembered;     /* entries that this session has added to the history */

    struct buf prompt;
    struct repl_names *names;
    int64_t prompt_time;    /* when `prompt` was last updated; 0 forces an update */
    bool is_out_of_contact; /* no member answered at the last update of the prompt */

    const char *next_context; /* named by `context use`, but not connected to yet; or NULL */
    /* switching to another cluster has failed, so the following statements must not run on the current one */
    bool has_failed_switch;

    bool timing;
    bool pager;
    enum { REPL_EXPANDED_AUTO, REPL_EXPANDED_ON, REPL_EXPANDED_OFF } expanded;
    bool quits;
    int exit_code;        /* given with `exit` */
    struct buf last_line; /* the last line that ran commands, for \watch */
    bool repeats;         /* \watch is running */
    struct repl_output output;
    int input;          /* descriptor of the file after `<`, or STDIN_FILENO; -1 to read from `given` */
    struct bytes given; /* lines of the script that the running command has not read yet */
    size_t depth;       /* how many script files are running, nested in each other */
    bool is_dry;        /* \dry-run is on: typed and pasted commands only show what they would change */
    struct variables variables;

    const char *prefill;   /* initial text of the next line */
    struct buf *statement; /* the earlier lines of the multi-line statement being typed; else NULL */
    /* For the editor of transactions: */
    struct buf pasted;             /* the lines that were pasted after the word txn */
    const struct line_part *parts; /* the transaction given in `txn --edit if ... end`, or NULL */
    bool has_edited;               /* the editor has run, and has added its transaction to the history */

    struct blocking_inbox *inbox; /* for the background watches; created with the first one */
    struct repl_watches *watches; /* the background watches; see repl_watch.c */
};

/* ---- repl_terminal.c ---- */

enum repl_answer {
    REPL_LINE,
    REPL_END,         /* Ctrl-D */
    REPL_INTERRUPTED, /* Ctrl-C */
};

/* Takes control of the terminal and of Ctrl-C. Returns false after the error was printed. */
bool repl_terminal_open(struct repl *repl);
void repl_terminal_close(struct repl *repl);
/* Reads one edited line, or all lines of a paste. Meanwhile, output of background watches is printed above it.
 * `prefill` may be NULL. */
enum repl_answer repl_read_text(struct repl *repl, const char *prompt, const char *prefill, struct buf *line);
#define REPL_DROPPED "typed-ahead or pasted input was ignored"
/* Drops what was typed or pasted ahead, and says so. */
void repl_drop_input(struct repl *repl);
/* Asks a question, and returns the answer without surrounding blanks; `line` holds its memory. Text that was
 * typed ahead or pasted is not accepted. Returns "no" after Ctrl-C or Ctrl-D. */
const char *repl_ask(struct repl *repl, const char *prompt, struct buf *line);
bool repl_is_yes(const char *answer);
void repl_remember(struct repl *repl, const char *line);
/* Writes the prompt for a question, preceded by the members that the command goes to. */
void repl_write_question(const struct repl *repl, const char *question, struct buf *prompt);
/* See shell_streams.confirm. */
bool repl_confirm(void *context, const char *question);
/* ---- repl_session.c ---- */

/* Points the shell's streams at the session and its frontend. */
void repl_redirect_streams(struct repl *repl);
void repl_deinit(struct repl *repl);
/* Connects to the endpoints in repl->line.route, if it is set and they are not in use yet. */
int repl_follow_route(struct repl *repl);

/* Creates the pipe that signals interrupts. On failure, returns false with errno set. */
bool repl_interrupts_open(struct repl *repl);
void repl_interrupts_close(struct repl *repl);
bool repl_was_interrupted(const struct repl *repl);
/* Returns a descriptor that becomes readable after Ctrl-C. */
int repl_interrupt_descriptor(const struct repl *repl);
/* Sleeps. Returns false after Ctrl-C. */
bool repl_pause(const struct repl *repl, int64_t nanoseconds);
/* The terminal's size. Without a terminal, it is 0 columns and 24 rows. */
size_t repl_columns(void);
size_t repl_rows(void);

/* ---- repl_files.c ---- */

/* Expands ~ in the statement's file names, but not in keys and values. Returns a file name that refers to the
 * terminal, or NULL if there is none. `command` may be NULL. */
const char *repl_find_files(struct line_statement *statement, const struct command *command,
                            struct arena *arena);

/* ---- repl_filter.c ---- */

/* Starts `program` with /bin/sh, and sets repl->output.filter, and repl->output.file to the program's
 * input. */
struct error *repl_filter_open(struct repl *repl, const char *program, bool is_endless)
    __attribute__((warn_unused_result));
/* Closes the filter's input and waits for the program. Returns its wait status, as pclose does. */
int repl_filter_close(struct repl *repl);

/* ---- repl_run.c. The results are exit codes ---- */

/* Calls script_parse with the session's variables, logins and backslash commands. */
enum line_outcome repl_parse(struct repl *repl, struct bytes text, bool is_typed, struct arena *arena,
                             struct script *script);
/* Prints the script's error. `name` is the script's file, or NULL for terminal input. */
int repl_refuse(struct repl *repl, const struct script *script, const char *name);
int repl_run_typed(struct repl *repl, const struct script *script, bool is_pasted);
/* Whether the statement is `txn --edit`. */
bool repl_wants_editor(const struct line_statement *statement, struct arena *arena);
/* Parses and runs a line as if it had been typed. */
int repl_run_text(struct repl *repl, struct bytes text);
/* Runs a command that a frontend has generated, that is, a repl_line with a title (repl_session.h). */
int repl_run_generated(struct repl *repl, const struct repl_line *line);
int repl_source(struct repl *repl, const struct repl_file *file);
/* See shell_source.read. */
long repl_read_input(void *context, void *at, size_t size);

/* ---- repl_output.c ---- */

enum repl_pace {
    REPL_ENDS,
    REPL_RUNS_OTHERS, /* \i, whose statements each open their own output */
    REPL_ENDLESS,
};

/* Opens the output of the statement and sets the matching style. The previous output is saved in *outer. A
 * statement that \i or \watch has started keeps using that output, unless it has its own redirection. Returns
 * false after printing an error. */
bool repl_output_open(struct repl *repl, const struct line_statement *statement, enum repl_pace pace,
                      struct repl_output *outer);
/* Closes the statement's output. `status` is the command's exit code; the result is the statement's, which
 * also fails if the output could not be written or the program after | failed. The file after > is replaced
 * only if the output `is_whole`. */
int repl_output_close(struct repl *repl, const struct repl_output *outer, int status, bool is_whole);
/* See shell_streams.write_checked. */
int repl_write_checked(void *context, struct bytes bytes);
void repl_write_out(void *context, struct bytes bytes);
void repl_write_err(void *context, struct bytes bytes);
void repl_write_failure(void *context, struct bytes bytes);
/* See shell_streams.progress and shell_streams.steps. */
void repl_show_progress(void *context, struct bytes line);
void repl_show_steps(void *context, const struct shell_steps *steps);
/* Prints to the current output, which may be redirected. */
void repl_print(struct repl *repl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints a message for the user on the error stream, which is never redirected. */
void repl_say(struct repl *repl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints "Error: ..." and returns SHELL_FAILED. */
int repl_fail(struct repl *repl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Takes ownership of the error. */
int repl_fail_call(struct repl *repl, struct client_error *error);

/* ---- repl_prompt.c ---- */

void repl_greet(struct repl *repl);
/* The current prompt. Asks the cluster unless that was done a moment ago. */
const char *repl_prompt(struct repl *repl);
/* Writes the members or endpoints that the running command is sent to. */
void repl_write_target(const struct repl *repl, struct buf *out);
/* Frees the prompt, and forgets the members' names. */
void repl_prompt_deinit(struct repl *repl);

/* ---- repl_watch.c ---- */

/* Starts the watch of a line that ends in `&`. */
int repl_watch_start(struct repl *repl, const struct words *words, const char *text);
int repl_watch_stop(struct repl *repl, unsigned number);
/* Stops all background watches. Unless `reason` is NULL, prints it for each one. */
void repl_watch_stop_all(struct repl *repl, const char *reason);
void repl_watch_list(struct repl *repl);
/* Stores the descriptors that become readable when there is output, and returns their number. */
size_t repl_watch_descriptors(struct repl *repl, int *descriptors, size_t room);
/* Prints the events that have arrived and returns whether there were any. Calls `prepare` before the first
 * output. */
bool repl_watch_show(struct repl *repl, void (*prepare)(void));

/* ---- repl_txn.c, repl_meta.c, repl_keys.c, repl_names.c and helpers ---- */

/* Edits a transaction; see shell_streams.edit_transaction. */
int repl_edit_transaction(void *context, const struct invocation *line, struct buf *text);

/* Runs one of the shell's own commands (script_is_builtin). */
int repl_meta(struct repl *repl, const struct words *words);
/* Connects to repl->next_context, if there is one. */
int repl_follow_context(struct repl *repl);
/* Reconnects with the session's `earlier` options, unless they are still in use. */
int repl_return_to(struct repl *repl, struct repl_connection earlier);
/* See script_context.check_own. */
const char *repl_meta_check(const struct words *words, struct arena *arena);
/* Returns the etcdctl command for which the backslash command `name` is an alias, or NULL. */
const struct command *repl_meta_command(const char *name);
int repl_show_history(struct repl *repl, const struct words *words);
/* Lists the keys below a prefix, one path segment deep. */
int repl_list(struct repl *repl, const struct words *words);
/* Finds the prefix and -l among the words of `ls`. Returns a mistake, or NULL. */
const char *repl_list_arguments(const struct words *words, struct bytes *prefix, bool *is_long);

/* Adds the existing names of the kind next->kind. If the cluster does not answer in time, there are none. */
void repl_add_names(struct repl *repl, struct completions *completions, const struct next_word *next);
/* Adds the keys that match the typed text. `patience` limits the time in nanoseconds; with 0, only
 * --command-timeout limits each call. */
struct client_error *repl_add_keys(struct repl *repl, struct completions *completions, int64_t patience)
    __attribute__((warn_unused_result));
/* Sends a read for Tab. After the deadline, leases are no longer looked up one by one: *response stays as it is. */
struct client_error *repl_read_for_tab(struct repl *repl, const struct shell_read *read, int64_t deadline,
                                       struct arena *arena, const ProtobufCMessage **response)
    __attribute__((warn_unused_result));
/* Returns the user's permissions, which may be cached for a few seconds. */
const struct access *repl_access(struct repl *repl);
/* Installs readline's completion. */
void repl_completion_install(struct repl *repl);

/* Makes one call on the session's client for the shell's own needs. Its timeout is `patience` nanoseconds, or
 * --command-timeout if that is 0. */
struct client_error *repl_call(struct repl *repl, enum client_rpc rpc, const ProtobufCMessage *request,
                               int64_t patience, struct arena *arena, void *response)
    __attribute__((warn_unused_result));

/* Writes a number with thousands separators, such as "1,204,391". */
void repl_format_number(struct buf *out, int64_t number);
/* Writes the value on one line: unchanged if it is printable, else quoted; cut off at `width` columns. */
void repl_format_value(struct repl *repl, struct buf *out, struct bytes value, size_t width);

#endif
