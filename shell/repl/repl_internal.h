/* repl_internal: declarations that the files of the interactive shell share. */
#ifndef SHELL_REPL_REPL_INTERNAL_H
#define SHELL_REPL_REPL_INTERNAL_H

#include "base/duration.h"
#include "fs/output_file.h"
#include "shell/base/completions.h"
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
    REPL_SCRIPTS_MAX = 16, /* depth of files that run other files */
};

/* The longest time that Tab may take. */
#define REPL_TAB_TIMEOUT (500 * MILLISECOND)

/* The destination of the running command's output. */
struct repl_output {
    FILE *file;                 /* for > or |; NULL: the terminal */
    const char *path;           /* for >; borrowed from the statement */
    bool is_own;                /* opened by this statement, which closes it */
    bool is_program;            /* the file is the input of a program */
    volatile int pipe;          /* descriptor of the pipe to that program, for the signal handler; else 0 */
    struct repl_filter *filter; /* that program, if the frontend takes its output; else NULL */
    struct repl_pager *pager;   /* takes what goes to the terminal; or NULL */
    struct output_file replacement; /* has `file` if that takes the place of another at the end */
    int failure;                    /* errno of the write that failed; EPIPE if the reader has ended */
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
    struct repl_line line;        /* the line that repl_enter is running, or zeros */
    bool has_logged;              /* the frontend has got a statement of that line */
    struct buf route;             /* the endpoints that the client now uses */
    struct repl_connection first; /* once the session has left it; before that, flags.values is NULL */
    _Atomic(pid_t) filter_group;  /* the processes of the innermost filter; 0: none */

    _Atomic(int) interrupted;
    /* A signal may arrive on any thread at any time. The pipe wakes the thread that waits for input. */
    int interrupt_pipe[2];

    struct arena *arena; /* for the whole run */
    bool has_terminal;   /* false: only a file of commands is run */
    bool utf8;
    char *history_file; /* or NULL */
    int remembered;     /* entries that this session has added to the history */

    struct buf prompt;
    struct repl_names *names;
    int64_t prompt_time;    /* time of the last update; 0: it must be updated */
    bool is_out_of_contact; /* no member answered then */

    const char *next_context; /* named by `context use`, but not connected to yet; or NULL */
    bool has_missed_cluster;  /* a change of cluster has failed, so what follows is not meant for this one */

    bool timing;
    bool pager;
    enum { REPL_EXPANDED_AUTO, REPL_EXPANDED_ON, REPL_EXPANDED_OFF } expanded;
    bool quits;
    int exit_code;        /* given with `exit` */
    struct buf last_line; /* the last line that ran commands, for \watch */
    bool repeats;         /* \watch is running */
    struct repl_output output;
    int input;          /* descriptor of the file after `<`, or STDIN_FILENO; -1: `given` */
    struct bytes given; /* lines of the script that the running command has not read yet */
    size_t depth;       /* number of files that are being run */
    bool is_dry;        /* what is typed or pasted only shows what it would change */
    struct variables variables;

    const char *prefill;   /* initial text of the next line */
    struct buf *statement; /* while one is typed: its earlier lines; else NULL */
    /* For the editor of transactions: */
    struct buf pasted;             /* the lines that came with the word txn */
    const struct line_part *parts; /* of `txn --edit if ... end`, or NULL */
    bool has_edited;               /* and has put its transaction into the history */

    struct blocking_inbox *inbox; /* for the background watches; created with the first one */
    struct repl_watches *watches; /* repl_watch.c */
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
/* Returns an answer that was typed after the question appeared, without blanks around it; "no" after Ctrl-C and Ctrl-D.
 * `line` holds it. */
const char *repl_ask(struct repl *repl, const char *prompt, struct buf *line);
bool repl_is_yes(const char *answer);
void repl_remember(struct repl *repl, const char *line);
/* Writes the prompt of a question, which names the members that it is about. */
void repl_write_question(const struct repl *repl, const char *question, struct buf *prompt);
/* See shell_streams.confirm. */
bool repl_confirm(void *context, const char *question);
/* ---- repl_session.c ---- */

/* Points the shell's streams at the session and its frontend. */
void repl_redirect_streams(struct repl *repl);
void repl_deinit(struct repl *repl);
/* Connects to the route of repl->line, if there is one. */
int repl_follow_route(struct repl *repl);

/* Returns false with errno. */
bool repl_interrupts_open(struct repl *repl);
void repl_interrupts_close(struct repl *repl);
bool repl_was_interrupted(const struct repl *repl);
/* Is readable after Ctrl-C. */
int repl_interrupt_descriptor(const struct repl *repl);
/* Returns false after Ctrl-C. */
bool repl_pause(const struct repl *repl, int64_t nanoseconds);
/* 0 if there is no terminal. */
size_t repl_columns(void);
size_t repl_rows(void);

/* ---- repl_files.c ---- */

/* Replaces ~ in the names of files; in keys and values it is text. Returns a name that stands for the terminal, or NULL.
 * `command` may be NULL. */
const char *repl_find_files(struct line_statement *statement, const struct command *command,
                            struct arena *arena);

/* ---- repl_filter.c ---- */

/* Starts a line of /bin/sh, and sets the filter and the file of repl->output. */
struct error *repl_filter_open(struct repl *repl, const char *program, bool is_endless)
    __attribute__((warn_unused_result));
/* Closes these, and returns what pclose would. */
int repl_filter_close(struct repl *repl);

/* ---- repl_run.c. The results are exit codes ---- */

/* script_parse with what the session knows. */
enum line_outcome repl_parse(struct repl *repl, struct bytes text, bool is_typed, struct arena *arena,
                             struct script *script);
/* Prints the script's mistake. `name` is that of its file; NULL: it comes from the terminal. */
int repl_refuse(struct repl *repl, const struct script *script, const char *name);
int repl_run_typed(struct repl *repl, const struct script *script, bool is_pasted);
/* Whether it is `txn --edit`. */
bool repl_wants_editor(const struct line_statement *statement, struct arena *arena);
/* Parses and runs a line as if it had been typed. */
int repl_run_text(struct repl *repl, struct bytes text);
/* Runs a line with a title (repl_session.h). */
int repl_run_generated(struct repl *repl, const struct repl_line *line);
int repl_source(struct repl *repl, const struct repl_file *file);
/* See shell_source.read. */
long repl_read_input(void *context, void *at, size_t size);

/* ---- repl_output.c ---- */

enum repl_pace {
    REPL_ENDS,
    REPL_RUNS_OTHERS, /* \i: each of its statements has an output of its own */
    REPL_ENDLESS,
};

/* Opens the output of the statement and sets the matching style. A statement that was started by another one
 * (\\i, \\watch) without its own redirection uses that one's output, which is saved in *outer. Returns false
 * after the error was printed. */
bool repl_output_open(struct repl *repl, const struct line_statement *statement, enum repl_pace pace,
                      struct repl_output *outer);
/* Takes the exit code of the command and returns that of the statement, which also fails if its output could
 * not be written or its program failed. The file after > is replaced only if the output `is_whole`. */
int repl_output_close(struct repl *repl, const struct repl_output *outer, int status, bool is_whole);
/* See shell_streams.write_checked. */
int repl_write_checked(void *context, struct bytes bytes);
void repl_write_out(void *context, struct bytes bytes);
void repl_write_err(void *context, struct bytes bytes);
void repl_write_failure(void *context, struct bytes bytes);
/* See shell_streams.progress and shell_streams.steps. */
void repl_show_progress(void *context, struct bytes line);
void repl_show_steps(void *context, const struct shell_steps *steps);
/* Prints to the present output. */
void repl_print(struct repl *repl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints to the user, wherever the output goes. */
void repl_say(struct repl *repl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints "Error: ..." and returns SHELL_FAILED. */
int repl_fail(struct repl *repl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Takes ownership of the error. */
int repl_fail_call(struct repl *repl, struct client_error *error);

/* ---- repl_prompt.c ---- */

void repl_greet(struct repl *repl);
/* The current prompt. Asks the cluster unless that was done a moment ago. */
const char *repl_prompt(struct repl *repl);
/* Writes where the running command goes. */
void repl_write_target(const struct repl *repl, struct buf *out);
/* Also forgets the members' names. */
void repl_prompt_deinit(struct repl *repl);

/* ---- repl_watch.c ---- */

/* Starts the watch of a line that ends in `&`. */
int repl_watch_start(struct repl *repl, const struct words *words, const char *text);
int repl_watch_stop(struct repl *repl, unsigned number);
/* Tells the user about each watch, unless `reason` is NULL. */
void repl_watch_stop_all(struct repl *repl, const char *reason);
void repl_watch_list(struct repl *repl);
/* Stores the descriptors that become readable when there is output, and returns their number. */
size_t repl_watch_descriptors(struct repl *repl, int *descriptors, size_t room);
/* Prints the events that have arrived and returns whether there were any. Calls `prepare` before the first
 * output. */
bool repl_watch_show(struct repl *repl, void (*prepare)(void));

/* ---- The others ---- */

/* Edits a transaction; see shell_streams.edit_transaction. */
int repl_edit_transaction(void *context, const struct invocation *line, struct buf *text);

/* Runs one of the shell's own commands (script_is_own). */
int repl_meta(struct repl *repl, const struct words *words);
/* Connects to repl->next_context, if there is one. */
int repl_follow_context(struct repl *repl);
/* Connects again with options that the session had earlier, if it has left them. */
int repl_return_to(struct repl *repl, struct repl_connection earlier);
/* See script_context.check_own. */
const char *repl_meta_check(const struct words *words, struct arena *arena);
/* The command of the table for which this is another name, or NULL. */
const struct command *repl_meta_command(const char *name);
int repl_show_history(struct repl *repl, const struct words *words);
/* Lists the keys below a prefix, one path segment deep. */
int repl_list(struct repl *repl, const struct words *words);
/* Finds the prefix among the words of `ls`. Returns a mistake, or NULL. */
const char *repl_list_prefix(const struct words *words, struct bytes *prefix);

/* Adds the existing names of this kind. If the cluster does not answer in time, there are none. */
void repl_add_names(struct repl *repl, struct completions *completions, enum word_kind kind);
/* Adds matching keys, within a time limit. */
struct client_error *repl_add_keys(struct repl *repl, struct completions *completions, int64_t patience)
    __attribute__((warn_unused_result));
/* What the user may read, as of a few seconds ago. */
const struct access *repl_access(struct repl *repl);
/* Installs readline's completion. */
void repl_completion_install(struct repl *repl);

/* Makes one call for the shell itself, limited by --command-timeout or, if it is not 0, by `patience`. */
struct client_error *repl_call(struct repl *repl, enum client_rpc rpc, const ProtobufCMessage *request,
                               int64_t patience, struct arena *arena, void *response)
    __attribute__((warn_unused_result));

/* Writes "1,204,391". */
void repl_format_number(struct buf *out, int64_t number);
/* Writes the value on one line: unchanged if it is printable, else quoted; cut off at `width` columns. */
void repl_format_value(struct repl *repl, struct buf *out, struct bytes value, size_t width);

#endif
