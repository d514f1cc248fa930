/* The interactive shell: start and end, and running lines that were typed or come from a file. */
#include "shell/repl/repl_internal.h"

#include "base/text.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"

#include <errno.h>
#include <fcntl.h>
#include <langinfo.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

/* The exit code after Ctrl-C, as in other shells. */
enum { ENDED_BY_INTERRUPT = 128 + SIGINT };

struct client_error *repl_call(struct repl *repl, enum client_rpc rpc, const ProtobufCMessage *request,
                               int64_t patience, struct arena *arena, void *response)
{
    struct shell *shell = repl->shell;
    if (patience == 0) patience = flag_int(&shell->session_flags, "command-timeout");
    const struct client_call_options options = {.deadline = client_deadline_after(patience)};
    return blocking_call_into(shell->session, rpc, request, &options, arena, response);
}

/* ---- Files of commands ---- */

/* The next line without its line break. Returns false at the end and after an error. */
static bool next_line(struct repl_script *script, struct buf *line)
{
    struct bytes text = BYTES_EMPTY;
    buf_clear(line);
    if (script->error == NULL) script->error = text_file_read_line(&script->file, &text);
    if (script->error == NULL) script->error = text_file_check_breaks(&script->file, text);
    if (script->error != NULL || text.size == 0) return false;
    if (text.data[text.size - 1] == '\n') text.size--;
    if (text.size > 0 && text.data[text.size - 1] == '\r') text.size--;
    buf_append_bytes(line, text);
    return true;
}

/* Moves the three blocks of a transaction to script->input. The end of the file closes all of them. */
static void take_transaction(struct repl_script *script)
{
    struct buf line = {0};
    for (int blocks = 0; blocks < 3 && script->error == NULL;) {
        if (!next_line(script, &line) || txn_trim(buf_bytes(&line)).size == 0) blocks++;
        buf_append_bytes(&script->input, buf_bytes(&line));
        buf_append_byte(&script->input, '\n');
        if (script->error == NULL && script->input.size > LINE_SIZE_MAX)
            script->error = error_new(ERROR_LIMIT, "%s: a transaction is too long", script->file.name);
    }
    buf_deinit(&line);
}

/* Input for a command: the terminal, the file after `<`, or the following lines of the file of commands. */
static long read_input(void *context, void *at, size_t size)
{
    struct repl *repl = context;
    if (repl->input >= 0) {
        repl_release_held(repl);
        return read(repl->input, at, size);
    }
    struct buf *input = &repl->script->input;
    if (input->size == 0) {
        if (!next_line(repl->script, input)) return repl->script->error == NULL ? 0 : -1;
        buf_append_byte(input, '\n');
    }
    size_t taken = input->size < size ? input->size : size;
    memcpy(at, input->data, taken);
    buf_consume(input, taken);
    return (long)taken;
}

static void note_status(struct repl_script *script, int status)
{
    if (script != NULL && script->first_failure == SHELL_OK) script->first_failure = status;
}

/* Whether the next statement may run. */
static bool goes_on(const struct repl *repl)
{
    const struct repl_script *script = repl->script;
    if (repl->quits || repl_was_interrupted()) return false;
    return script == NULL ||
           (script->error == NULL && (script->keeps_going || script->first_failure == SHELL_OK));
}

/* A line together with its continuation lines. Returns false at the end. */
static bool next_whole_line(struct repl_script *script, struct buf *text)
{
    struct buf line = {0}, reason = {0};
    enum line_outcome outcome = LINE_OPEN;
    buf_clear(text);
    bool any = false;
    while (outcome == LINE_OPEN && next_line(script, &line)) {
        if (any) buf_append_byte(text, '\n');
        buf_append_bytes(text, buf_bytes(&line));
        any = true;
        struct arena *arena = arena_new();
        struct line *parsed = arena_alloc(arena, sizeof(*parsed));
        outcome = line_parse(buf_bytes(text), arena, parsed, &reason);
        buf_clear(&reason);
        arena_free(arena);
    }
    if (any && outcome == LINE_OPEN && script->error == NULL)
        script->error =
            error_new(ERROR_INVALID, "%s ends inside a quoted text or a JSON value", script->file.name);
    buf_deinit(&line);
    buf_deinit(&reason);
    return any && outcome != LINE_OPEN;
}

static int run_script(struct repl *repl, struct repl_script *script)
{
    struct shell_streams outer = repl->shell->streams;
    int outer_input = repl->input;
    /* There is nobody to answer questions. */
    repl->shell->streams.manner = SHELL_SCRIPTED;
    repl->shell->streams.confirm = NULL;
    script->outer = repl->script;
    repl->script = script;
    struct buf text = {0};
    while (goes_on(repl) && next_whole_line(script, &text)) {
        size_t line = script->file.line;
        repl_obey(repl, buf_bytes(&text));
        if (script->first_failure != SHELL_OK && !script->keeps_going && !repl_was_interrupted())
            repl_say(repl, "etcdctl: stopped at line %zu of %s (--keep-going goes on)\n", line,
                     script->file.name);
    }
    if (script->error != NULL && !repl_was_interrupted())
        note_status(script, repl_fail(repl, "%s", script->error->text));
    buf_deinit(&text);
    repl->script = script->outer;
    repl->shell->streams = outer;
    repl->input = outer_input;
    return repl_was_interrupted() ? ENDED_BY_INTERRUPT : script->first_failure;
}

int repl_source(struct repl *repl, const char *path, bool keep_going, struct bytes start)
{
    struct repl_script script = {.keeps_going = keep_going};
    size_t depth = 0;
    for (const struct repl_script *outer = repl->script; outer != NULL; outer = outer->outer) depth++;
    if (depth == REPL_SCRIPTS_MAX) return repl_fail(repl, "%s: too many files run each other", path);
    script.error = text_file_open(&script.file, path, start);
    bool is_open = script.error == NULL;
    int status = run_script(repl, &script);
    if (is_open) text_file_close(&script.file);
    error_free(script.error);
    buf_deinit(&script.input);
    return status;
}

/* ---- Running a statement ---- */

static bool is_endless(const struct words *words, struct arena *arena)
{
    /* These commands run other lines, each of which has its own output. */
    static const char *const runners[] = {"\\i", "\\watch"};
    for (size_t i = 0; i < sizeof(runners) / sizeof(runners[0]); i++)
        if (strcmp(word_string(words, 0), runners[i]) == 0) return true;
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    return command_find(&command_root, words, arena, &path, &rest, &unknown) &&
           (command_of(&path)->properties & COMMAND_ENDLESS) != 0;
}

/* Lines copied from a manual begin with "$ ETCDCTL_API=3 etcdctl". */
static void drop_program_name(struct words *words)
{
    size_t at = 0;
    while (at < words->count && (strcmp(word_string(words, at), "$") == 0 ||
                                 strncmp(word_string(words, at), "ETCDCTL_API=", 12) == 0))
        at++;
    if (at == words->count || strcmp(word_string(words, at), "etcdctl") != 0) return;
    *words = (struct words){words->items + at + 1, words->count - at - 1};
}

/* Users of SQL and Redis write commands in capitals. */
static void lower_name(struct words *words, struct arena *arena)
{
    struct bytes name = words->items[0];
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] < 'A' || name.data[i] > 'Z') return;
    char *lower = arena_string(arena, name);
    for (size_t i = 0; i < name.size; i++) lower[i] = (char)(lower[i] - 'A' + 'a');
    words->items[0] = bytes_of(lower, name.size);
}

/* Like line_parse, and gives the commands their usual spelling. */
static bool parse_commands(struct bytes text, struct arena *arena, struct line *line, struct buf *reason)
{
    enum line_outcome outcome = line_parse(text, arena, line, reason);
    for (size_t i = 0; i < line->count; i++) {
        struct words *words = &line->statements[i].words;
        drop_program_name(words);
        if (words->count > 0) lower_name(words, arena);
    }
    return outcome == LINE_COMPLETE;
}

static bool is_followed_by_transaction(const struct line_statement *statement, struct arena *arena)
{
    struct command_path path;
    struct words rest, left;
    struct bytes unknown;
    if (statement->input_file != NULL ||
        !command_find(&command_root, &statement->words, arena, &path, &rest, &unknown) ||
        command_of(&path) != &command_txn)
        return false;
    struct flag_set flags;
    struct buf reason = {0};
    command_flags(&path, arena, true, &flags);
    enum flag_outcome outcome = flag_set_parse(&flags, &rest, &left, &reason);
    buf_deinit(&reason);
    return outcome != FLAG_HELP;
}

static int open_input(struct repl *repl, const char *path)
{
    repl->input = repl->script != NULL ? -1 : STDIN_FILENO;
    if (path != NULL) repl->input = open(path, O_RDONLY | O_CLOEXEC);
    repl->shell->streams.in.descriptor = repl->input;
    repl->shell->streams.edit_transaction =
        path == NULL && repl->script == NULL ? repl_edit_transaction : NULL;
    return path != NULL && repl->input < 0 ? repl_fail(repl, "%s: %s", path, strerror(errno)) : SHELL_OK;
}

static int run_words(struct repl *repl, const struct words *words)
{
    const char *name = word_string(words, 0);
    if (name[0] == '\\') return repl_meta(repl, words);
    if (strcmp(name, "?") == 0) return repl_meta(repl, &(struct words){&BYTES_LITERAL("\\?"), 1});
    if (strcmp(name, "ls") == 0) return repl_list(repl, words);
    if (strcmp(name, "exit") != 0 && strcmp(name, "quit") != 0) return shell_run(repl->shell, words);
    repl->quits = true;
    return SHELL_OK;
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

static int run_statement(struct repl *repl, struct line_statement *statement, struct arena *arena)
{
    struct words *words = &statement->words;
    if (words->count == 0) return SHELL_OK;
    if (statement->in_background && (statement->output_file != NULL || statement->input_file != NULL))
        return repl_fail(repl, "what uses > or < cannot run in the background: leave out the &");
    if (statement->in_background) return repl_watch_start(repl, words, statement->text);
    int status = open_input(repl, statement->input_file);
    if (status != SHELL_OK) return status;
    int input = repl->input;
    struct repl_output outer;
    if (repl_output_open(repl, statement, is_endless(words, arena), &outer)) {
        int64_t start = client_now();
        status = run_words(repl, words);
        int64_t took = client_now() - start;
        if (repl->draft_is_sent && status == SHELL_OK) buf_clear(&repl->draft);
        repl->draft_is_sent = false;
        status = repl_output_close(repl, &outer, status);
        if (repl->timing && word_string(words, 0)[0] != '\\') show_time(repl, took);
    } else {
        status = SHELL_FAILED;
    }
    if (statement->input_file != NULL) close(input);
    return status;
}

int repl_obey(struct repl *repl, struct bytes text)
{
    struct arena *arena = arena_new();
    struct line *line = arena_alloc(arena, sizeof(*line));
    struct buf reason = {0};
    struct repl_script *script = repl->script;
    bool is_valid = parse_commands(text, arena, line, &reason);
    int status = is_valid ? SHELL_OK : repl_fail(repl, "%s", buf_string(&reason));
    for (size_t i = 0; i < line->count && goes_on(repl); i++) {
        struct line_statement *statement = &line->statements[i];
        /* The lines of a transaction must never run as commands, even if it is wrong or skipped. */
        if (script != NULL && is_followed_by_transaction(statement, arena)) take_transaction(script);
        if (statement->link == LINE_ALWAYS) note_status(script, status);
        bool is_skipped = statement->link == (status == SHELL_OK ? LINE_AFTER_FAILURE : LINE_AFTER_SUCCESS);
        if (is_valid && !is_skipped && goes_on(repl)) status = run_statement(repl, statement, arena);
        if (script != NULL) buf_clear(&script->input);
    }
    note_status(script, status);
    /* A command that failed may have changed what the prompt shows. */
    if (status != SHELL_OK) repl->prompt_time = 0;
    buf_deinit(&reason);
    arena_free(arena);
    return status;
}

/* ---- Reading what is typed ---- */

static const char *continuation_prompt(char open)
{
    switch (open) {
    case '\'':
        return "  '> ";
    case '{':
        return "  {> ";
    case '\\':
        return "   > ";
    default:
        return "  \"> ";
    }
}

/* Reads a line together with its continuation lines. Returns false if the user leaves. */
static bool read_whole_line(struct repl *repl, struct buf *text)
{
    struct buf line = {0}, reason = {0};
    const char *prompt = repl_prompt(repl);
    buf_clear(text);
    enum line_outcome outcome = LINE_OPEN;
    enum repl_answer answer = REPL_LINE;
    while (outcome == LINE_OPEN) {
        answer = repl_read_line(repl, prompt, NULL, &line);
        if (answer != REPL_LINE) break;
        if (text->size > 0) buf_append_byte(text, '\n');
        buf_append_bytes(text, buf_bytes(&line));
        struct arena *arena = arena_new();
        struct line *parsed = arena_alloc(arena, sizeof(*parsed));
        buf_clear(&reason);
        outcome = line_parse(buf_bytes(text), arena, parsed, &reason);
        prompt = continuation_prompt(parsed->open);
        arena_free(arena);
    }
    bool leaves = answer == REPL_END && text->size == 0;
    if (answer != REPL_LINE) buf_clear(text);
    buf_deinit(&line);
    buf_deinit(&reason);
    return !leaves;
}

static bool has_colon(const struct words *words)
{
    for (size_t i = 0; i < words->count; i++)
        if (strchr(word_string(words, i), ':') != NULL) return true;
    return false;
}

/* A mistyped command counts if it has a word like NAME:PASSWORD. */
static bool may_have_password(const struct words *words, struct arena *arena)
{
    if (words->count == 0 || strcmp(word_string(words, 0), "ls") == 0) return false;
    const char *meta = repl_meta_full_name(word_string(words, 0));
    if (meta[0] != 0) return strcmp(meta, "\\login") == 0;
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    if (!command_find(&command_root, words, arena, &path, &rest, &unknown) || command_of(&path)->run == NULL)
        return has_colon(words);
    const char *name = command_path_text(&path, arena);
    return strcmp(name, "user add") == 0 || strcmp(name, "user passwd") == 0;
}

/* Keeps the statements before the first \watch, unless all of them are the shell's own. */
static void keep_for_watch(struct repl *repl, const struct line *line)
{
    static const char *const links[] = {
        [LINE_ALWAYS] = "; ", [LINE_AFTER_SUCCESS] = " && ", [LINE_AFTER_FAILURE] = " || "};
    size_t count = 0;
    bool has_command = false;
    for (; count < line->count; count++) {
        const struct words *words = &line->statements[count].words;
        if (words->count == 0) continue;
        if (strcmp(word_string(words, 0), "\\watch") == 0) break;
        has_command = has_command || word_string(words, 0)[0] != '\\';
    }
    if (!has_command) return;
    buf_clear(&repl->last_line);
    for (size_t i = 0; i < count; i++)
        buf_printf(&repl->last_line, "%s%s", i > 0 ? links[line->statements[i].link] : "",
                   line->statements[i].text);
}

/* Keeps a typed line for the history and for \watch. */
static void keep_line(struct repl *repl, struct buf *text)
{
    struct arena *arena = arena_new();
    struct line *line = arena_alloc(arena, sizeof(*line));
    struct buf reason = {0};
    bool is_valid = parse_commands(buf_bytes(text), arena, line, &reason);
    /* The words behind a mistake are unknown. */
    bool is_secret = !is_valid && strchr(buf_string(text), ':') != NULL;
    for (size_t i = 0; i < line->count && !is_secret; i++)
        is_secret = may_have_password(&line->statements[i].words, arena);
    if (!is_secret) repl_remember(repl, buf_string(text));
    if (is_valid)
        keep_for_watch(repl, line);
    else
        buf_clear(&repl->last_line);
    buf_deinit(&reason);
    arena_free(arena);
}

static void read_and_obey(struct repl *repl)
{
    struct buf text = {0};
    while (!repl->quits && read_whole_line(repl, &text)) {
        keep_line(repl, &text);
        repl_obey(repl, buf_bytes(&text));
        /* The terminal has printed ^C and is still on that line. */
        if (repl->has_terminal && text.size > 0 && repl_was_interrupted())
            repl_write_err(repl, BYTES_LITERAL("\n"));
    }
    buf_deinit(&text);
}

/* ---- Beginning and end ---- */

static void take_streams(struct repl *repl)
{
    repl->shell->streams = (struct shell_streams){
        .out = {repl_write_out, repl},
        .err = {repl_write_err, repl},
        .progress = repl->has_terminal ? shell_standard_streams().progress : (struct shell_sink){0},
        .in = {read_input, repl, STDIN_FILENO},
        .write_checked = repl_write_checked,
        .context = repl,
        .manner = SHELL_SCRIPTED,
    };
    if (!repl->has_terminal) return;
    repl->shell->streams.manner = SHELL_CONVERSING;
    repl->shell->streams.confirm = repl_confirm;
}

/* The commands to run without a terminal. */
struct source {
    const char *path;
    bool keeps_going;
    struct bytes start;
};

static int run(struct repl *repl, const struct words *words, const struct source *source)
{
    struct shell_streams before = repl->shell->streams;
    /* Set before connecting, because the client's messages depend on it. */
    repl->shell->streams.manner = repl->has_terminal ? SHELL_CONVERSING : SHELL_SCRIPTED;
    int status = shell_connect(repl->shell, words);
    if (status != SHELL_OK) return status;
    if (!repl_terminal_open(repl)) return SHELL_FAILED;
    take_streams(repl);
    if (repl->has_terminal) {
        repl_greet(repl);
        read_and_obey(repl);
    } else {
        status = repl_source(repl, source->path, source->keeps_going, source->start);
    }
    repl_watch_stop_all(repl, NULL);
    repl_terminal_close(repl);
    repl->shell->streams = before;
    return status;
}

static int run_and_tidy_up(struct repl *repl, const struct words *words, const struct source *source)
{
    repl->arena = arena_new();
    repl->utf8 = strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
    int status = run(repl, words, source);
    repl_prompt_deinit(repl);
    buf_deinit(&repl->last_line);
    buf_deinit(&repl->output.held);
    buf_deinit(&repl->pasted);
    buf_deinit(&repl->draft);
    arena_free(repl->arena);
    return status;
}

int repl_run(struct shell *shell, const struct words *words)
{
    struct repl repl = {.shell = shell, .has_terminal = true, .pager = true};
    return run_and_tidy_up(&repl, words, NULL);
}

int repl_run_file(struct shell *shell, const struct words *words, const char *path, bool keep_going,
                  struct bytes start)
{
    struct repl repl = {.shell = shell};
    const struct source source = {path, keep_going, start};
    return run_and_tidy_up(&repl, words, &source);
}
