/* Runs the statements of a script that has been read whole: a file, a paste or a typed line.
 *
 * --read-only is checked here, where every statement passes with its variables replaced. Writes then go through
 * shell_call, where undo records them and a dry run intercepts them.
 */
#include "shell/repl/repl_internal.h"

#include "base/text.h"
#include "shell/base/text_file.h"
#include "shell/base/whole_file.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"
#include "shell/repl/repl_bash.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/undo_journal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The exit code after Ctrl-C, as in other shells. */
enum { ENDED_BY_INTERRUPT = 128 + SIGINT };

/* The state of a running script. */
struct run {
    struct repl *repl;
    const struct script *script;
    const char *name; /* the file's name; NULL for terminal input */
    bool keeps_going;
    int status;              /* the exit code of the last statement */
    bool comparisons_failed; /* the last statement was a txn that took its else branch */
    int first_failure;       /* the first exit code that no || has handled */
    size_t number;           /* the line number of the last statement */
};

static const char *const paste_name = "the paste";
static const char *const too_deep_message = "files are nested too deeply";
static const char *const links[] = {
    [LINE_ALWAYS] = "; ", [LINE_AFTER_SUCCESS] = " && ", [LINE_AFTER_FAILURE] = " || "};

/* ---- Reading, parsing and checking a script ---- */

static bool is_named(const struct line_statement *statement, const char *name)
{
    return strcmp(repl_meta_full_name(word_string(&statement->words, 0)), name) == 0;
}

static enum line_outcome parse(struct bytes text, const struct script_context *context, struct arena *arena,
                               struct script *script)
{
    enum line_outcome outcome = script_parse(text, context, arena, script);
    /* Refuse \dry-run inside a script: the mode must be known before the script starts. */
    for (size_t i = 0;
         outcome == LINE_COMPLETE && (!context->is_typed || script->count > 1) && i < script->count; i++) {
        if (!is_named(&script->statements[i].line, "\\dry-run")) continue;
        script->mistake = (struct script_message){
            script->statements[i].line.at,
            "type \\dry-run on its own, before the lines it applies to; for a file, use --dry-run"};
        script->status = SHELL_FAILED;
        outcome = LINE_MISTAKE;
    }
    return outcome;
}

enum line_outcome repl_parse(struct repl *repl, struct bytes text, bool is_typed, struct arena *arena,
                             struct script *script)
{
    const struct script_context context = {.is_typed = is_typed,
                                           .variables = &repl->variables,
                                           .logins = repl->shell->logins,
                                           .check_own = repl_meta_check};
    return parse(text, &context, arena, script);
}

enum line_outcome repl_parse_ahead(const char *text, struct arena *arena, struct script *script)
{
    const struct script_context context = {.is_typed = true,
                                           .check_own = repl_meta_check,
                                           .lacks_variables = true};
    return parse(bytes_from_string(arena_printf(arena, "%s\n", text)), &context, arena, script);
}

static void print_message(struct repl *repl, const struct script *script, const char *name,
                          const struct script_message *message)
{
    struct buf text = {0};
    if (name == NULL && script->is_one_line)
        buf_printf(&text, "%s\n", message->text);
    else
        script_explain(&text, script, name != NULL ? name : paste_name, *message);
    text.size--;
    if (message == &script->mistake)
        shell_fail(repl->shell, script->status, "%s", buf_string(&text));
    else
        repl_say(repl, "Warning: %s\n", buf_string(&text));
    buf_deinit(&text);
}

int repl_refuse(struct repl *repl, const struct script *script, const char *name)
{
    print_message(repl, script, name, &script->mistake);
    if (name != NULL || !script->is_one_line) repl_say(repl, "None of it was run.\n");
    return script->status;
}

static int read_file(struct repl *repl, const char *path, struct bytes start, struct arena *arena,
                     struct bytes *text)
{
    struct error *error = whole_file_read(path, start, NULL, arena, text);
    int status = error == NULL                ? SHELL_OK
                 : repl_was_interrupted(repl) ? ENDED_BY_INTERRUPT
                                              : repl_fail(repl, "%s", error->text);
    error_free(error);
    return status;
}

/* Finds the statement's command. Returns NULL for a backslash command, unless it is an alias of a regular one. */
static const struct command *command_in(const struct words *words, struct arena *arena)
{
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    if (script_is_builtin(words)) return repl_meta_command(word_string(words, 0));
    return command_find(&command_root, words, arena, &path, &rest, &unknown) ? command_of(&path) : NULL;
}

bool repl_may_write(const struct line_statement *statement, struct arena *arena)
{
    /* A program after | could do anything. */
    if (statement->program != NULL) return true;

    struct words words = statement->words;
    if (script_is_builtin(&words)) {
        const struct command *command = command_in(&words, arena);
        /* \undo with an argument only reads, because its only option is --dry-run. */
        return command != NULL && !(command == &command_undo && words.count > 1);
    }

    struct invocation line;
    return command_parse(&words, arena, &line) &&
           (invocation_traits(&line).properties & (COMMAND_ONLY_READS | COMMAND_CHANGES_CLUSTER)) == 0;
}

/* The state of the preflight check, which verifies a script's input files before the script starts. Otherwise
 * a script could delete keys and then fail to import their new values. */
struct preflight {
    struct repl *repl;
    bool allows_missing_files; /* allow missing files: the script may create them, or handles failures */
    bool writes_files; /* the script writes files, so the files it reads later cannot be checked yet */
};

static int refuse_statement(struct repl *repl, const struct script *script, const char *name,
                            struct script_message mistake)
{
    struct script refused = *script;
    refused.mistake = mistake;
    refused.status = SHELL_FAILED;
    return repl_refuse(repl, &refused, name);
}

static int preflight_script(struct preflight *preflight, const struct script *script, const char *name,
                            int depth);

/* Checks a script that is included with \i. A depth of -1 means that it might not run; then only its text is
 * checked, not the files that it needs. */
static int preflight_file(struct preflight *preflight, const char *path, int depth, struct arena *arena)
{
    struct repl *repl = preflight->repl;
    struct stat file;
    /* Skip anything but a regular file: a pipe can be read only once. */
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode)) {
        preflight->allows_missing_files = true;
        return SHELL_OK;
    }
    struct bytes text;
    struct script script;
    const struct script_context context = {.logins = repl->shell->logins,
                                           .check_own = repl_meta_check,
                                           .lacks_variables = true};
    int status = read_file(repl, path, BYTES_EMPTY, arena, &text);
    if (status != SHELL_OK) return status;
    if (parse(text, &context, arena, &script) != LINE_COMPLETE) return repl_refuse(repl, &script, path);
    if (depth >= 0) return preflight_script(preflight, &script, path, depth);
    preflight->allows_missing_files = true;
    return SHELL_OK;
}

/* Checks the files that a script reads. `depth` is its level of nesting through \i. */
static int preflight_script(struct preflight *preflight, const struct script *script, const char *name,
                            int depth)
{
    struct arena *arena = arena_new();
    int status = SHELL_OK;
    bool is_sure = true; /* no exit comes before this statement */
    for (size_t i = 0; i < script->count && status == SHELL_OK && !preflight->writes_files; i++) {
        const struct line_statement *statement = &script->statements[i].line;
        const struct command *command = command_in(&statement->words, arena);
        bool includes = is_named(statement, "\\i");
        const char *path =
            repl_expand_home(includes ? word_string(&statement->words, statement->words.count - 1)
                                      : script->statements[i].needs,
                             arena);
        if (path != NULL && strchr(path, '$') != NULL) path = NULL;
        bool is_plain = statement->link == LINE_ALWAYS && (!includes || statement->words.count == 2) &&
                        (i + 1 == script->count || script->statements[i + 1].line.link == LINE_ALWAYS);

        const char *mistake = NULL;
        if (path != NULL && is_plain && !preflight->allows_missing_files && (i > 0 || depth > 0) &&
            access(path, R_OK) != 0)
            mistake = strerror(errno);
        else if (path != NULL && includes && is_plain && is_sure && depth == REPL_SCRIPTS_MAX)
            mistake = too_deep_message;
        if (statement->output_file != NULL || statement->program != NULL) preflight->writes_files = true;
        if (mistake != NULL)
            status = refuse_statement(preflight->repl, script, name,
                                      (struct script_message){statement->at,
                                                              arena_printf(arena, "%s: %s", path, mistake)});
        else if (includes && path != NULL && !preflight->writes_files)
            status = preflight_file(preflight, path, is_plain && is_sure ? depth + 1 : -1, arena);
        else if (includes || (command != NULL && (command->properties & COMMAND_SUPPORTS_DRY_RUN) == 0))
            preflight->allows_missing_files = true;
        is_sure = is_sure && !is_named(statement, "\\q");
        arena_reset(arena);
    }
    arena_free(arena);
    return status;
}

/* ---- The input and output of a statement ---- */

long repl_read_input(void *context, void *at, size_t size)
{
    struct repl *repl = context;
    if (repl->input >= 0) {
        repl_pager_release(repl->output.pager);
        return read(repl->input, at, size);
    }
    if (size > repl->given.size) size = repl->given.size;
    if (size > 0) memcpy(at, repl->given.data, size);
    repl->given = size > 0 ? bytes_skip(repl->given, size) : BYTES_EMPTY;
    return (long)size;
}

static int open_input(struct repl *repl, const char *path, struct bytes given)
{
    repl->given = given;
    bool asks_user = repl->depth == 0 && given.size == 0 && path == NULL;
    repl->input = asks_user && repl->frontend->write == NULL ? STDIN_FILENO : -1;
    if (path != NULL) repl->input = open(path, O_RDONLY | O_CLOEXEC);
    repl->shell->streams.in.descriptor = repl->input;
    repl->shell->streams.edit_transaction = asks_user ? repl->frontend->edit_transaction : NULL;
    repl->shell->streams.ask = asks_user ? repl->frontend->ask : NULL;
    return path != NULL && repl->input < 0 ? repl_fail(repl, "%s: %s", path, strerror(errno)) : SHELL_OK;
}

/* Reads the file of `txn < FILE`, checks it like a script, and writes the transaction to `input`. */
static int read_transaction(struct repl *repl, const char *path, struct arena *arena, struct buf *input)
{
    struct bytes text;
    struct script script;
    int status = read_file(repl, path, BYTES_EMPTY, arena, &text);
    if (status != SHELL_OK) return status;
    if (script_parse_blocks(text, arena, &script) != LINE_COMPLETE) return repl_refuse(repl, &script, path);
    const char *refusal = script_expand(&script.statements[0].line, &(struct variables){0}, arena, input);
    return refusal == NULL ? SHELL_OK : repl_fail(repl, "%s", refusal);
}

static void collect(void *context, struct bytes bytes)
{
    buf_append_bytes(context, bytes);
}

/* ---- One statement ---- */

static int run_words(struct repl *repl, const struct words *words)
{
    return script_is_builtin(words) ? repl_meta(repl, words) : shell_run(repl->shell, words);
}

/* Runs the command, and captures its output in `result`. */
static int run_quietly(struct repl *repl, const struct line_statement *statement, struct buf *result)
{
    struct shell_streams *streams = &repl->shell->streams, before = *streams;
    streams->out = (struct shell_sink){collect, result};
    streams->write_checked = NULL;
    streams->style = (struct output_style){0};
    streams->is_captured = statement->variable != NULL;
    int status = run_words(repl, &statement->words);
    *streams = before;
    return status;
}

static int run_for_variable(struct repl *repl, const struct line_statement *statement,
                            const struct command *command)
{
    struct buf result = {0};
    int status = run_quietly(repl, statement, &result);
    if (command != &command_get && result.size > 0 && result.data[result.size - 1] == '\n') result.size--;
    if (status == SHELL_OK) variables_set(&repl->variables, statement->variable, buf_bytes(&result));
    buf_deinit(&result);
    return status;
}

static void show_time(struct repl *repl, int64_t took)
{
    struct buf text = {0};
    buf_append_string(&text, "time: ");
    text_go_duration(&text, took / 1000 * 1000);
    buf_append_byte(&text, '\n');
    repl_write_err(repl, buf_bytes(&text));
    buf_deinit(&text);
}

static int run_with_output(struct repl *repl, const struct line_statement *statement,
                           const struct command *command)
{
    bool is_endless =
        command != NULL ? (command->properties & COMMAND_ENDLESS) != 0 : is_named(statement, "\\watch");
    enum repl_pace pace = is_endless                   ? REPL_ENDLESS
                          : is_named(statement, "\\i") ? REPL_RUNS_OTHERS
                                                       : REPL_ENDS;
    struct repl_output outer;
    if (!repl_output_open(repl, statement, pace, &outer)) return SHELL_FAILED;

    struct buf unwanted = {0};
    bool is_quiet =
        repl->shell->dry_run != NULL && command != NULL && (command != &command_get || repl->depth > 0);
    int64_t start = client_now();
    int status = statement->variable != NULL ? run_for_variable(repl, statement, command)
                 : is_quiet                  ? run_quietly(repl, statement, &unwanted)
                                             : run_words(repl, &statement->words);
    int64_t took = client_now() - start;
    buf_deinit(&unwanted);

    bool is_whole = status == SHELL_OK || (command != NULL && repl->shell->has_reported);
    status = repl_output_close(repl, &outer, status, is_whole);
    if (repl->timing && repl->line.title == NULL && word_string(&statement->words, 0)[0] != '\\')
        show_time(repl, took);
    return status;
}

/* Removes > FILE and | PROGRAM from a statement in a dry run, and prints what they would do. Returns whether
 * the command itself may run. */
static bool trim_for_dry_run(struct run *run, struct line_statement *statement, const struct command *command)
{
    bool runs = command != NULL
                    ? (command->properties & COMMAND_SUPPORTS_DRY_RUN) != 0 && !statement->in_background
                    : (run->name == NULL || !is_named(statement, "\\ls")) && !is_named(statement, "\\watch");
    const char *shown =
        repl_is_secret(statement->text) ? "(a command that may contain a password)" : statement->text;
    if (!runs) repl_print(run->repl, "line %zu would run: %s\n", run->number, shown);
    if (runs && statement->program != NULL)
        repl_print(run->repl, "line %zu would run, and is assumed to succeed: %s\n", run->number,
                   statement->program);
    if (runs && statement->output_file != NULL)
        repl_print(run->repl, "line %zu would write %s\n", run->number, statement->output_file);
    statement->program = statement->output_file = NULL;
    return runs;
}

/* Whether a statement needs or changes the session's connection. */
struct session_effect {
    bool needs_session;
    bool changes_cluster;
    const char *context; /* the name after `context use`, or NULL */
};

static struct session_effect session_effect_of(const struct line_statement *statement, struct arena *arena)
{
    if (script_is_builtin(&statement->words)) {
        /* \connect, \endpoints and \login USER connect by themselves. */
        bool has_word = statement->words.count > 1,
             is_endpoints = is_named(statement, "\\endpoints") || is_named(statement, "\\connect");
        bool connects = is_endpoints || (has_word && is_named(statement, "\\login"));
        bool is_local = is_named(statement, "\\i") || is_named(statement, "\\set") ||
                        is_named(statement, "\\?") || is_named(statement, "\\q");
        return (struct session_effect){.needs_session = !connects && !is_local,
                                       .changes_cluster = is_endpoints && has_word};
    }
    struct invocation line;
    if (!command_parse(&statement->words, arena, &line)) return (struct session_effect){0};
    unsigned properties = invocation_traits(&line).properties;
    if ((properties & COMMAND_IS_LOCAL) == 0)
        return (struct session_effect){.needs_session = flag_string(&line.flags, "context")[0] == 0};
    bool uses =
        (properties & COMMAND_CHANGES_CLUSTER) != 0 && line.words.count == 1 && line.words.items[0].size > 0;
    return (struct session_effect){.changes_cluster = uses,
                                   .context = uses ? word_string(&line.words, 0) : NULL};
}

bool repl_wants_editor(const struct line_statement *statement, struct arena *arena)
{
    struct invocation line;
    return command_parse(&statement->words, arena, &line) && line.command == &command_txn &&
           flag_bool(&line.flags, "edit");
}

/* Passes the statement to the frontend's log, as a line for bash. Skips repetitions by \watch, statements
 * from a script file, and dry runs. */
static void log_statement(struct repl *repl, const struct line_statement *statement, struct bytes input)
{
    const struct repl_frontend *frontend = repl->frontend;
    if (frontend->log_statement == NULL || repl->repeats || repl->depth > 0 || repl->shell->dry_run != NULL)
        return;

    struct buf text = {0};
    if (repl->has_logged) buf_append_string(&text, links[statement->link]);
    if (repl_bash_append(&text, repl->shell, statement, input)) {
        frontend->log_statement(frontend->context, buf_bytes(&text));
        repl->has_logged = true;
    }
    buf_deinit(&text);
}

static int run_expanded(struct run *run, struct line_statement *statement, struct bytes answers,
                        struct buf *input, struct arena *arena)
{
    struct repl *repl = run->repl;
    const struct command *command = command_in(&statement->words, arena);
    const char *terminal = repl_find_files(statement, command, arena);
    if (terminal != NULL && repl->frontend->write != NULL)
        return repl_fail(repl, "%s means the terminal, which is in use: name a file", terminal);
    if (repl->shell->dry_run != NULL && !trim_for_dry_run(run, statement, command)) return SHELL_OK;

    /* Enforce --read-only here: every statement arrives with its variables expanded, even from \i or \watch. */
    if (repl->line.is_read_only && repl->shell->dry_run == NULL && repl_may_write(statement, arena))
        return repl_fail(repl, "%s",
                         statement->program != NULL
                             ? "a program after | could make changes, so it is disabled by --read-only"
                             : REPL_READ_ONLY);
    repl->shell->is_read_only = repl->line.is_read_only;

    int status = SHELL_OK;
    const char *title = repl->line.title;
    log_statement(repl, statement, title != NULL ? answers : buf_bytes(input));
    if (title == NULL && repl->frontend->take_over != NULL &&
        repl->frontend->take_over(repl->frontend->context, statement, &status))
        return status;
    if (statement->in_background) return repl_watch_start(repl, &statement->words, statement->text);

    if (command == &command_txn && statement->input_file != NULL) {
        status = read_transaction(repl, statement->input_file, arena, input);
        statement->input_file = NULL;
    }
    repl->parts = run->name == NULL && statement->parts != NULL && repl_wants_editor(statement, arena)
                      ? statement->parts
                      : NULL;
    struct buf given = {0};
    buf_append_bytes(&given, answers);
    if (repl->parts == NULL) buf_append_bytes(&given, buf_bytes(input));
    if (status == SHELL_OK) status = open_input(repl, statement->input_file, buf_bytes(&given));
    int descriptor = repl->input;
    if (status == SHELL_OK) {
        if (repl->shell->journal != NULL)
            undo_journal_name(repl->shell->journal,
                              title != NULL ? title : repl_without_secret(statement->text, arena));
        status = run_with_output(repl, statement, command);
        run->comparisons_failed =
            command == &command_txn && status == SHELL_OK && repl->shell->comparisons_failed;
        if (statement->input_file != NULL) close(descriptor);
    }
    repl->given = BYTES_EMPTY;
    buf_deinit(&given);
    return status;
}

/* Runs a statement, connecting first if it needs the cluster. In a script, `context use` does not connect at
 * once, because the script may only be setting up contexts for clusters that it cannot log in to. */
static int run_on_cluster(struct run *run, struct line_statement *statement, struct bytes answers,
                          struct buf *input, struct arena *arena)
{
    struct repl *repl = run->repl;
    struct session_effect session_effect = session_effect_of(statement, arena);
    int status = session_effect.needs_session ? repl_follow_context(repl) : SHELL_OK;
    if (status != SHELL_OK) {
        repl->has_failed_switch = true;
        return status;
    }
    if (session_effect.needs_session) status = repl_follow_route(repl);
    /* Check for an earlier interrupt here, such as one during the login, because shell_run would clear it. */
    if (status == SHELL_OK && repl_was_interrupted(repl)) status = ENDED_BY_INTERRUPT;
    if (status == SHELL_OK) status = run_expanded(run, statement, answers, input, arena);
    if (status == SHELL_OK && session_effect.context != NULL) {
        repl->next_context = arena_strdup(repl->arena, session_effect.context);
        if (repl->has_terminal && repl->shell->dry_run == NULL) {
            status = repl_follow_context(repl);
            repl->next_context = NULL;
        }
    }
    if (session_effect.changes_cluster) repl->has_failed_switch = status != SHELL_OK;

    /* Only a running script or \watch uses a password again. Whoever types next may be somebody else. */
    if (repl->depth == 0 && !repl->repeats) repl->shell->logins = NULL;
    return status;
}

static int run_statement(struct run *run, const struct script_statement *source)
{
    struct repl *repl = run->repl;
    struct arena *arena = arena_new();
    struct line_statement statement = source->line;
    struct buf input = {0};
    run->comparisons_failed = false;
    run->number = source->number;
    const char *refusal = script_expand(&statement, &repl->variables, arena, &input);
    if (statement.variable != NULL) variables_declare(&repl->variables, statement.variable)->is_set = false;
    int status = refusal != NULL ? repl_fail(repl, "%s", refusal)
                                 : run_on_cluster(run, &statement, source->answers, &input, arena);
    if (refusal != NULL && session_effect_of(&source->line, arena).changes_cluster)
        repl->has_failed_switch = true;
    /* Refresh the prompt after a failure, since the state that it shows may have changed. */
    if (status != SHELL_OK) repl->prompt_time = 0;
    buf_deinit(&input);
    arena_free(arena);
    return status;
}

int repl_run_generated(struct repl *repl, const struct repl_line *line)
{
    struct arena *arena = arena_new();
    struct line_statement statement = {.text = line->text};
    struct buf input = {0};
    const char *format = flag_string(&repl->shell->session_flags, "write-out");
    flag_find(&repl->shell->session_flags, "write-out")->string = "simple";

    int status;
    if (!txn_split_words(bytes_from_string(line->text), arena, &statement.words) ||
        statement.words.count == 0)
        status = repl_fail(repl, "a quoted string is malformed");
    else if (repl->is_dry && repl_may_write(&statement, arena))
        status = repl_fail(repl, "nothing is changed during a dry run; \\dry-run off ends it");
    else
        status = run_on_cluster(&(struct run){.repl = repl}, &statement, line->input, &input, arena);

    flag_find(&repl->shell->session_flags, "write-out")->string = format;
    buf_deinit(&input);
    arena_free(arena);
    return status;
}

/* ---- A script ---- */

/* Saves a line's statements for \watch to repeat, unless they are all backslash commands. */
static void keep_for_watch(struct repl *repl, const struct script *script, size_t first)
{
    size_t end = first;
    bool has_command = false;
    for (; end < script->count && (end == first || !script->statements[end].begins_line); end++) {
        if (is_named(&script->statements[end].line, "\\watch")) break;
        has_command = has_command || word_string(&script->statements[end].line.words, 0)[0] != '\\';
    }
    if (!has_command) return;
    buf_clear(&repl->last_line);
    for (size_t i = first; i < end; i++)
        buf_printf(&repl->last_line, "%s%s", i > first ? links[script->statements[i].line.link] : "",
                   script->statements[i].line.text);
}

/* Ends a chain of && and ||. Returns whether the script goes on. */
static bool end_chain(struct run *run, bool is_last)
{
    int status = run->status;
    run->status = SHELL_OK;
    if (status == SHELL_OK) {
        run->repl->has_failed_switch = false;
        return true;
    }

    if (run->first_failure == SHELL_OK) run->first_failure = status;
    if (repl_was_interrupted(run->repl)) return false;
    if (run->repl->has_failed_switch) {
        if (run->name != NULL)
            repl_say(run->repl, "etcdctl: stopped at line %zu of %s: the rest is for another cluster\n",
                     run->number, run->name);
        else
            repl_say(run->repl, "The session stays on its cluster%s.\n",
                     is_last ? "" : "; the rest was not run");
        run->keeps_going = false;
    } else if (run->name != NULL && run->keeps_going)
        repl_say(run->repl, "etcdctl: line %zu of %s failed\n", run->number, run->name);
    else if (run->name != NULL)
        repl_say(run->repl, "etcdctl: stopped at line %zu of %s (--keep-going continues)\n", run->number,
                 run->name);
    else if (!run->keeps_going && !is_last)
        repl_say(run->repl, "Stopped at line %zu of %s; the rest was not run.\n", run->number, paste_name);
    return run->keeps_going;
}

static int run_statements(struct run *run)
{
    struct repl *repl = run->repl;
    const struct script *script = run->script;
    for (size_t i = 0; i < script->count && !repl->quits && !repl_was_interrupted(repl); i++) {
        const struct script_statement *statement = &script->statements[i];
        enum line_link link = statement->line.link;
        if (link == LINE_ALWAYS && !end_chain(run, false)) return run->first_failure;
        if (statement->begins_line && run->name == NULL && !repl->repeats) keep_for_watch(repl, script, i);
        if (link ==
            (run->status == SHELL_OK && !run->comparisons_failed ? LINE_AFTER_FAILURE : LINE_AFTER_SUCCESS))
            continue;
        if (run->name == NULL && !script->is_one_line)
            repl_say(repl, "%s%.*s\n", repl_prompt(repl), (int)strcspn(statement->line.text, "\n"),
                     statement->line.text);
        /* As in sh, `|| exit` passes on the failure. */
        if (link == LINE_AFTER_FAILURE && is_named(&statement->line, "\\q")) repl->exit_code = run->status;
        run->status = run_statement(run, statement);
    }
    end_chain(run, true);
    return run->first_failure;
}

static bool needs_journal(const struct script *script)
{
    struct arena *arena = arena_new();
    bool needs = false;
    for (size_t i = 0; i < script->count && !needs; i++) {
        const struct command *command = command_in(&script->statements[i].line.words, arena);
        needs = command != NULL && (command->properties & COMMAND_NEEDS_JOURNAL) != 0;
        arena_reset(arena);
    }
    arena_free(arena);
    return needs;
}

static int run_script(struct run *run, bool is_dry)
{
    struct repl *repl = run->repl;
    const struct script *script = run->script;
    struct preflight preflight = {.repl = repl, .allows_missing_files = run->keeps_going};
    int status = script->count > 1 ? preflight_script(&preflight, script, run->name, 0) : SHELL_OK;
    if (status != SHELL_OK) return status;
    for (size_t i = 0; i < script->warning_count; i++)
        print_message(repl, script, run->name, &script->warnings[i]);

    /* The undo journal costs one more call per write, so a file gets one only if it uses undo. */
    if (repl->shell->journal == NULL && repl->shell->dry_run == NULL && needs_journal(script))
        undo_journal_begin(repl->shell);
    if (!is_dry || repl->shell->dry_run != NULL) return run_statements(run);

    struct variables real = repl->variables;
    repl->variables = (struct variables){0};
    variables_copy(&repl->variables, &real);
    struct repl_connection connection = {repl->shell->session_flags, repl->shell->session_options};
    const char *next_context = repl->next_context;
    dry_run_begin(repl->shell);
    status = run_statements(run);
    dry_run_end(repl->shell);

    variables_deinit(&repl->variables);
    repl->variables = real;
    int returned = repl_return_to(repl, connection);
    repl->next_context = next_context;
    repl->has_failed_switch = returned != SHELL_OK;
    return status != SHELL_OK ? status : returned;
}

int repl_run_typed(struct repl *repl, const struct script *script, bool is_pasted)
{
    struct run run = {.repl = repl, .script = script, .keeps_going = script->is_one_line && !is_pasted};
    const struct line_statement *only = script->count == 1 ? &script->statements[0].line : NULL;
    bool is_setting = only != NULL && script_is_builtin(&only->words) && !is_named(only, "\\i") &&
                      repl_meta_command(word_string(&only->words, 0)) == NULL;
    return run_script(&run, repl->is_dry && script->count > 0 && !is_setting);
}

int repl_run_text(struct repl *repl, struct bytes text)
{
    struct arena *arena = arena_new();
    struct script script;
    bool is_valid = repl_parse(repl, text, true, arena, &script) == LINE_COMPLETE;
    if (!is_valid) buf_clear(&repl->last_line);
    int status = is_valid ? repl_run_typed(repl, &script, false) : repl_refuse(repl, &script, NULL);
    arena_free(arena);
    return status;
}

static int run_file(struct run *run, bool is_dry)
{
    struct repl *repl = run->repl;
    struct shell_streams outer = repl->shell->streams;
    int outer_input = repl->input;
    /* A script file runs without confirmation prompts. */
    repl->shell->streams.manner = SHELL_SCRIPTED;
    repl->shell->streams.confirm = NULL;
    repl->depth++;
    int status = run_script(run, is_dry);
    repl->depth--;
    /* As in psql, `exit` in a file ends only that file, not the interactive shell that runs it. */
    if (repl->quits && repl->has_terminal && repl->depth == 0) {
        if (status == SHELL_OK) status = repl->exit_code;
        repl->quits = false;
        repl->exit_code = SHELL_OK;
    }
    repl->shell->streams = outer;
    repl->input = outer_input;
    return repl_was_interrupted(repl) ? ENDED_BY_INTERRUPT : status;
}

int repl_source(struct repl *repl, const struct repl_file *file)
{
    if (repl->depth == REPL_SCRIPTS_MAX) return repl_fail(repl, "%s: %s", file->path, too_deep_message);
    struct arena *arena = arena_new();
    struct bytes text;
    struct script script;
    struct run run = {.repl = repl,
                      .script = &script,
                      .name = text_file_name(file->path),
                      .keeps_going = file->keeps_going};
    int status = read_file(repl, file->path, file->start, arena, &text);
    if (status == SHELL_OK)
        status = repl_parse(repl, text, false, arena, &script) == LINE_COMPLETE
                     ? run_file(&run, file->is_dry)
                     : repl_refuse(repl, &script, run.name);
    arena_free(arena);
    return status;
}

/* ---- Running a line in another session ---- */

/* What a line does, for deciding whether another session may run it. A line with several statements has the
 * highest of their values. */
enum line_nature { NATURE_READS, NATURE_TAKES_LONG, NATURE_NEEDS_SESSION };

static enum line_nature nature_of_command(const struct words *words, struct arena *arena)
{
    struct invocation line;
    if (script_is_builtin(words) || !command_parse(words, arena, &line)) return NATURE_NEEDS_SESSION;
    unsigned properties = invocation_traits(&line).properties;
    if ((properties & (COMMAND_CHANGES_CLUSTER | COMMAND_NEEDS_TERMINAL)) != 0) return NATURE_NEEDS_SESSION;
    if ((properties & (COMMAND_ENDLESS | COMMAND_TAKES_LONG)) != 0) return NATURE_TAKES_LONG;
    return (properties & COMMAND_ONLY_READS) != 0 ? NATURE_READS : NATURE_NEEDS_SESSION;
}

/* `last_line` is what a \watch at the start of the text repeats; NULL: nothing. */
static enum line_nature nature_of_text(const char *text, const char *last_line, struct arena *arena)
{
    struct script script;
    if (repl_parse_ahead(text, arena, &script) != LINE_COMPLETE) return NATURE_NEEDS_SESSION;

    enum line_nature highest = NATURE_READS;
    for (size_t i = 0; i < script.count; i++) {
        const struct line_statement *statement = &script.statements[i].line;
        enum line_nature nature = NATURE_TAKES_LONG;
        if (statement->variable != NULL)
            nature = NATURE_NEEDS_SESSION;
        else if (!is_named(statement, "\\watch"))
            nature = nature_of_command(&statement->words, arena);
        else if (i == 0 && last_line != NULL &&
                 nature_of_text(last_line, NULL, arena) == NATURE_NEEDS_SESSION)
            nature = NATURE_NEEDS_SESSION;
        if (nature > highest) highest = nature;
    }
    return highest;
}

bool repl_may_run_apart(struct repl *repl, const struct repl_line *line)
{
    struct arena *arena = arena_new();
    struct words words;
    enum line_nature nature = NATURE_NEEDS_SESSION;
    if (line->title == NULL)
        nature = nature_of_text(line->text, buf_string(&repl->last_line), arena);
    else if (txn_split_words(bytes_from_string(line->text), arena, &words) && words.count > 0)
        nature = nature_of_command(&words, arena);
    arena_free(arena);
    return nature == NATURE_TAKES_LONG && !repl->is_dry;
}

void repl_copy_state(struct repl *from, struct repl *to, const struct repl_line *line)
{
    variables_copy(&to->variables, &from->variables);
    buf_append_bytes(&to->last_line, buf_bytes(&from->last_line));
    to->timing = from->timing;
    to->expanded = from->expanded;

    /* Also record the line in the original session, so that a later \watch there repeats it. */
    struct arena *arena = arena_new();
    struct script script;
    if (line->title == NULL && repl_parse_ahead(line->text, arena, &script) == LINE_COMPLETE)
        keep_for_watch(from, &script, 0);
    arena_free(arena);
}
