/* shell: etcdctl as a library.
 *
 * It runs one command line, given as words, and returns the exit code of etcdctl. etcdctl itself, its
 * interactive shell and the command line of the dashboard use it.
 *
 *     struct shell shell;
 *     shell_init(&shell, (struct shell_streams){...}, environ);
 *     int status = shell_run(&shell, words);
 *     shell_deinit(&shell);
 *
 * A shell belongs to one thread and runs one command at a time. shell_interrupt() may be called from a signal
 * handler or another thread. The shell has no global state, never ends the process and prints only to its
 * streams.
 *
 * Session: shell_connect() opens one client for all following commands. Its global options are the defaults
 * of each command. Options on a command's line apply to that command only; if they determine where or how to
 * connect, the command gets its own client. */
#ifndef SHELL_BASE_SHELL_H
#define SHELL_BASE_SHELL_H

#include "client/blocking.h"
#include "shell/base/command.h"
#include "shell/present/present_cluster.h"
#include "shell/present/printer.h"

#include <signal.h>

struct dry_run;
struct undo_journal;
struct source;

/* The exit codes of commands. `lock NAME COMMAND` returns the exit code of its command. */
enum shell_exit {
    SHELL_OK = 0,
    SHELL_FAILED = 1,         /* the request failed, or the line could not be parsed */
    SHELL_BAD_CONNECTION = 2, /* no client: the login failed, or there are no endpoints */
    SHELL_BAD_INPUT = 3,      /* invalid text of a transaction, or of a watch on standard input */
    SHELL_BAD_FEATURE = 4,    /* invalid output format or sort order */
    SHELL_INTERRUPTED = 5,
    SHELL_BAD_ARGUMENTS = 128,
};

struct shell_sink {
    void (*write)(void *context, struct bytes bytes);
    void *context;
};

/* The input of commands: values, transactions, passwords. */
struct shell_source {
    /* Reads up to `size` bytes. Returns 0 at the end, < 0 on failure or after an interrupt. NULL: no
     * input. */
    long (*read)(void *context, void *at, size_t size);
    void *context;
    int descriptor; /* used to turn off the terminal's echo and for poll(); -1: none */
};

/* The progress of a command that works in several steps. All pointers are borrowed. */
struct shell_steps {
    const char *const *titles; /* in the imperative, such as "add a learner" */
    size_t count, current;     /* the steps before the current one are done */
    const char *detail;        /* what the current step waits for, or what the user has to do; or NULL */
    const char *settings; /* settings that the user needs for the current step, as lines to paste; or NULL */
};

/* How the shell is being used. */
enum shell_mode {
    SHELL_ONE_SHOT, /* output, prompts and exit codes are those of etcd, on a terminal as well */
    /* Statements in the shell's own language, typed or from a file. An error takes one line, surplus words
     * are refused, members can be given by name, and times to live can have units. */
    SHELL_SCRIPTED,
    /* like SHELL_SCRIPTED with a user present: empty results are mentioned, and deletions are counted
     * first */
    SHELL_INTERACTIVE,
};

enum shell_question { SHELL_ASKS_SECRET, SHELL_ASKS_VALUE };

struct shell_streams {
    struct shell_sink out;
    struct shell_sink err;
    struct shell_sink failure; /* takes the place of `err` for errors, unless write is NULL */
    /* Receives the progress line as plain text. Each line replaces the previous one, and an empty line erases
     * it. It may be called from another thread. write is NULL if progress cannot be shown. */
    struct shell_sink progress;
    /* Gets the steps of a command whenever they change. The command also prints them, so `show` may be NULL. */
    struct {
        void (*show)(void *context, const struct shell_steps *steps);
        void *context;
    } steps;
    struct shell_source in;
    /* Like out.write and with its context, but returns 0 or an errno. NULL: writing cannot fail. */
    int (*write_checked)(void *context, struct bytes bytes);
    /* Asks whether to continue. NULL: commands never ask. */
    bool (*confirm)(void *context, const char *question);
    /* Asks for a text. *answer holds what the user starts from. Returns false if the user cancels. NULL: such texts are
     * read from `in`. */
    bool (*ask)(void *context, enum shell_question kind, const char *prompt, struct buf *answer);
    /* Lets the user edit the transaction for the txn command `line`. `text` has the three-block form that txn
     * reads from standard input. Returns SHELL_OK if the transaction is to be sent. May be NULL. */
    int (*edit_transaction)(void *context, const struct invocation *line, struct buf *text);
    /* Runs an editor's command line with /bin/sh on the terminal, and returns whether it succeeded. NULL if
     * the terminal need not be handed over, so that commands can start the editor themselves. */
    bool (*run_editor)(void *context, const char *line);
    void *context;
    enum shell_mode manner;
    /* after `context use`, the frontend reconnects the session to that context's cluster */
    bool follows_context;
    bool is_captured; /* the output becomes a variable, so get and lease grant print their bare result */
    struct output_style style; /* the initial style of each command; its options select the format */
};

/* A password that was entered for the running statement, which may be a whole script or a \watch. */
struct shell_login {
    const char *context, *user, *password; /* the password is sent only to the cluster of this context */
    struct shell_login *next;
};

enum shell_call_timeout {
    SHELL_BOUNDED, /* limited by --command-timeout */
    SHELL_PATIENT, /* no time limit */
};

/* See shell_call. */
typedef struct client_error *shell_call_fn(struct shell *shell, enum client_rpc rpc,
                                           const ProtobufCMessage *request, enum shell_call_timeout patience,
                                           const char *endpoint, ProtobufCMessage **response);

/* How the cluster was found, if no option named it (context.h). */
struct shell_found {
    const char *note;    /* tells the user which cluster was chosen; NULL if none was sought or found */
    const char *option;  /* the option that selects the same cluster, such as "--local"; or NULL */
    const char *context; /* the name of the context that was applied, or NULL */
    /* same as `note` if something needed to access the local member is missing; else NULL */
    const char *obstacle;
};

/* The last endpoint that the user did not name: that of a member found on this host, or the default. It is
 * remembered for the whole session. */
struct shell_guess {
    char endpoint[512]; /* empty if no endpoint has been guessed */
    uid_t stranger;     /* the untrusted user whose process advertised the endpoint; 0 if none */
    bool is_found;      /* the endpoint and its CA were both taken from a local process */
    bool is_of_member;  /* a member on this host has the endpoint, which may be the default one */
};

/* The state of a shell, for the functions below and for commands. */
struct shell {
    struct shell_streams streams;
    char **environment;  /* NULL terminated, borrowed; NULL: none */
    struct arena *arena; /* for the current command */
    struct buf input;    /* read from streams.in, but not yet used */
    bool input_ended;
    const char *input_problem; /* why the last read has refused the input; NULL if it has not */
    bool has_read_secret;      /* a password was read from the input; the frontend clears this flag */
    bool has_lost_output;      /* writing the output has failed, and that was reported */

    bool is_prepared;              /* options and style are set for the current command */
    struct client_options options; /* memory in the arena */
    struct shell_found found;
    struct shell_guess guess;
    struct blocking_client *client; /* opened when the command asks for it */
    /* the snapshot or other stored data that `client` reads; NULL for a live cluster */
    struct source *source;
    const char *wal_directory; /* --wal-dir, for shell_open_stored; may be NULL */
    bool client_is_own;        /* `client` was opened for this command alone, and is not the session's */
    struct output_style style;
    bool is_of_etcd; /* the original etcdctl also has the current command */
    /* the command has printed its whole result, so a nonzero exit code reports a finding, as diff's does, and
     * not an error */
    bool has_reported;
    bool showed_nothing; /* the last shell_show printed nothing */
    int64_t command_timeout;
    /* the --endpoints flag, if given on this command's own line; else NULL */
    const struct flag_value *own_endpoints;
    bool has_timed_out; /* a call of this command got no answer, or found no leader */
    /* the request of the last call, if it got "permission denied"; else NULL */
    const ProtobufCMessage *denied;
    bool comparisons_failed;       /* the command was a transaction that took its second branch */
    struct endpoint_hashes hashes; /* the result of the last `endpoint hashkv` */

    struct undo_journal *journal; /* shell/transfer/undo_journal.h, or NULL */
    bool is_read_only;       /* the command runs under --read-only, so it must not even send test entries */
    struct dry_run *dry_run; /* shell/transfer/dry_run.h, or NULL */
    /* lets the undo journal or a dry run intercept the calls of commands; NULL means shell_send */
    shell_call_fn *call;

    /* the client that all commands of a session share; NULL without a session */
    struct blocking_client *session;
    struct source *session_source;
    struct arena *session_arena;
    struct flag_set session_flags;
    /* keeps the endpoints that the user gave, even after shell_route has chosen others */
    struct client_options session_options;
    bool needs_contact;                   /* shell_reconnect fails unless a member answers */
    struct shell_login *logins;           /* memory in session_arena */
    const struct shell_keyring *keyrings; /* also in session_arena; see value_options.h */

    struct blocking_client *volatile interruptible;
    volatile sig_atomic_t interrupted;
    /* Set while the command connects. There is nothing to clean up yet, so a signal may end a one-shot
     * process at once, even if the command normally cleans up. */
    volatile sig_atomic_t is_connecting;
    _Atomic(bool) is_drawing; /* an editor has the terminal, so lines of the log are dropped */
};

void shell_init(struct shell *shell, struct shell_streams streams, char **environment);
void shell_deinit(struct shell *shell);

/* Runs one command line. The words do not include the program's name. */
int shell_run(struct shell *shell, const struct words *words);
/* Opens the session's client with the global options in `words`. SHELL_OK, or an exit code after the error
 * was printed. */
int shell_connect(struct shell *shell, const struct words *words);
/* Opens the session's client again with the session's options, changed by those in `words`. If that fails,
 * the present client stays open. */
int shell_reconnect(struct shell *shell, const struct words *words);
/* Starts a session with the options that shell_prepare has resolved in the shell `prepared`, which must
 * outlive `shell`. Does not block or log in; shell_route does that later. */
int shell_inherit(struct shell *shell, const struct shell *prepared, const struct flag_set *flags);
/* Sends the session's commands to `endpoints`, a comma-separated list of members of the same cluster, and
 * logs in there again. These endpoints do not gain the trust of endpoints that the user named, and
 * shell_reconnect still starts from the user's endpoints. */
int shell_route(struct shell *shell, const char *endpoints);
/* Changes one global option of the session ("write-out"). Returns false with the reason if the value is
 * invalid. */
bool shell_set_option(struct shell *shell, const char *name, const char *value, struct buf *reason);
/* Stops the running command, which usually ends with "context canceled". Async-signal-safe. */
void shell_interrupt(struct shell *shell);

/* The standard streams of the process, unbuffered so that a signal loses no output. */
struct shell_streams shell_standard_streams(void);

/* ---- For commands ---- */

/* Opens the client for this command: reads the environment and the global options, logs in, checks the output
 * format. Does nothing if the client is already open. SHELL_OK, or an exit code after the error was
 * printed. */
int shell_open(struct shell *shell, const struct invocation *line) __attribute__((warn_unused_result));
/* Like shell_open, but a one-shot command also reaches members that are still waiting for a quorum. */
int shell_open_early(struct shell *shell, const struct invocation *line) __attribute__((warn_unused_result));
/* Whether the flags ask for another connection than that of the session. */
bool shell_needs_own_client(const struct shell *shell, const struct flag_set *flags);
/* The first part of shell_open, without making the client. shell->options then holds its configuration.
 * Commands that make their own clients use it. */
int shell_prepare(struct shell *shell, const struct invocation *line) __attribute__((warn_unused_result));
/* Makes another client, which the caller frees. SHELL_OK, or an exit code after the error was printed. */
int shell_dial(struct shell *shell, const struct client_options *options, struct blocking_client **client)
    __attribute__((warn_unused_result));
/* Opens a snapshot or a stopped member's directory, prints any notes about it for the user, and fills
 * `options` for shell_dial. Call source_close after freeing the client. */
struct error *shell_open_stored(struct shell *shell, const char *path, struct source **source,
                                struct client_options *options) __attribute__((warn_unused_result));

/* Makes one call. `endpoint` selects a member; NULL: any. `request` and `response` are as in
 * blocking_call. The response is in the shell's arena. */
struct client_error *shell_call(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                                enum shell_call_timeout patience, const char *endpoint, void *response)
    __attribute__((warn_unused_result));
/* Like shell_call, but bypasses the undo journal and a dry run. */
shell_call_fn shell_send;
/* The whole work of a simple command: connects, makes the call, and prints the response, or the error (exit
 * code 1). */
int shell_call_and_show(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                        const ProtobufCMessage *request, enum shell_call_timeout patience,
                        const struct presentation *presentation, const void *detail);

/* Prints `Error: TEXT` and returns the code. */
int shell_fail(struct shell *shell, int code, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Prints a remark in parentheses on the error stream if a user is present. */
void shell_note(struct shell *shell, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports the command's progress to a frontend that draws a list of steps. Prints nothing. */
void shell_show_steps(struct shell *shell, const struct shell_steps *steps);
/* Like shell_fail, followed by the error's text. Frees the error. */
int shell_fail_call(struct shell *shell, int code, struct client_error *error);
int shell_fail_error(struct shell *shell, int code, struct error *error);
/* Returns SHELL_OK if `error` is NULL. Otherwise prints and frees the error, and returns `code`. */
int shell_status_of(struct shell *shell, int code, struct error *error);
/* Prints a hint if `text` contains a server error with a known remedy. shell_fail calls this
 * automatically. */
void shell_explain_refusal(struct shell *shell, const char *text);
/* Remembers `request` for shell_explain_denial if `error` is "permission denied". shell_call and bulk_call
 * call this automatically. */
void shell_note_denial(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                       const struct client_error *error);
/* If the command's last call got "permission denied", prints once which keys were denied. In the interactive
 * shell, it also prints the command that grants the permission, and shell_fail calls it automatically. */
void shell_explain_denial(struct shell *shell);
/* If has_timed_out is set, asks the member for its status, and prints a hint if it has no leader. */
void shell_explain_timeout(struct shell *shell, struct blocking_client *client);
/* Checks the arguments of a parsed line against the command's table entry, and runs the command. Both etcdctl
 * and etcdutl start every command here. */
int shell_invoke(struct shell *shell, const struct invocation *line);
/* Prints a hint that explains an error. A one-shot command whose error stream is not a terminal prints it as
 * a JSON log line, because a program may be parsing etcd's messages there. */
void shell_hint(struct shell *shell, const char *hint);
/* For a command that does not connect: sets the output format from the options. Returns a shell status. */
int shell_set_format(struct shell *shell, const struct flag_set *flags);
/* Prints a response in the format of this command. If the response does not support the format, prints an
 * error and returns SHELL_BAD_FEATURE. */
int shell_show(struct shell *shell, const struct presentation *presentation, const void *response,
               const void *detail);
/* Whether a person reads the result in the shell or etcdtop, and is then told more than the response has. */
bool shell_is_read_by_person(const struct shell *shell);
/* Prints the help page of a command. */
int shell_show_help(struct shell *shell, const struct command_path *path);
void shell_print(struct shell *shell, const char *format, ...) __attribute__((format(printf, 2, 3)));
void shell_print_bytes(struct shell *shell, struct bytes bytes);
/* Prints output, and returns an error if writing fails, so that the command can stop at once. */
struct error *shell_print_checked(struct shell *shell, struct bytes bytes)
    __attribute__((warn_unused_result));
void shell_print_error(struct shell *shell, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Writes one JSON log line to the error stream, in the format of etcd's clients. */
void shell_log(struct shell *shell, enum log_level level, const char *message, const struct log_field *fields,
               size_t field_count);

/* The path to open for a file that the user has named. After `< FILE`, "-" means that file. */
const char *shell_input_path(struct shell *shell, const char *path);
/* Reads the rest of the input. Returns false after an interrupt, or if there are more than 64 MiB. */
bool shell_read_all(struct shell *shell, struct buf *content);
/* Reads one line of text (base/utf8_text.h) with its "\n". Returns false if the input ended first, or the line has more
 * than 64 MiB; *line then holds what came before. Also returns false, with an empty *line, if it is not UTF-8, or
 * if the lines end in carriage returns alone. */
bool shell_read_line(struct shell *shell, struct buf *line);
/* Like shell_fail, for use after shell_read_all or shell_read_line has returned false. Prints `message`, or
 * the reason why the input was refused. */
int shell_fail_input(struct shell *shell, int status, const char *message);
/* Prints the prompt, reads one line without echo and removes blanks around it. Returns a shell status. */
int shell_read_secret(struct shell *shell, const char *prompt, struct buf *secret);

/* Asks whether to continue. Returns true if there is nobody to ask. A command that was declined fails, so
 * that what follows && does not run. */
bool shell_confirm(struct shell *shell, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The streams.confirm callback of a one-shot command: asks on the terminal. `context` is the shell. */
bool shell_ask_terminal(void *context, const char *question);
/* Makes shell_confirm ask the user, if input and output are a terminal. Otherwise one-shot commands never
 * ask. */
void shell_confirm_on_terminal(struct shell *shell);
/* Returns false if interrupted. */
bool shell_sleep(struct shell *shell, int64_t nanoseconds);

#endif
