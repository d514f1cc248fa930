/* The interactive shell: start and end, and running lines that were typed or come from a file. */
#include "shell/repl/repl_internal.h"

#include "base/text.h"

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

/* The next line without its newline. Returns false at the end. */
static bool next_line(struct repl_script *script, struct buf *line)
{
    enum { CHUNK = 64 * 1024 };
    buf_clear(line);
    for (;;) {
        const uint8_t *end =
            script->read.size == 0 ? NULL : memchr(script->read.data, '\n', script->read.size);
        if (end != NULL || (script->ended && script->read.size > 0)) {
            size_t size = end != NULL ? (size_t)(end - script->read.data) : script->read.size;
            buf_append(line, script->read.data, size);
            if (line->size > 0 && line->data[line->size - 1] == '\r') line->size--;
            buf_consume(&script->read, end != NULL ? size + 1 : size);
            script->line++;
            return true;
        }
        if (script->ended || script->read.size > LINE_SIZE_MAX) return false;
        ssize_t size = read(script->descriptor, buf_reserve(&script->read, CHUNK), CHUNK);
        if (size < 0 && errno == EINTR && !repl_was_interrupted()) continue;
        script->ended = size <= 0;
        if (size > 0) script->read.size += (size_t)size;
    }
}

/* Input for a command: the terminal, the file after `<`, or the following lines of the file of commands. */
static long read_input(void *context, void *at, size_t size)
{
    struct repl *repl = context;
    if (repl->input >= 0) {
        repl_release_held(repl);
        return read(repl->input, at, size);
    }
    struct repl_script *script = repl->script;
    struct buf line = {0};
    /* A transaction at the end of a file does not need the closing blank lines. */
    bool any = next_line(script, &line) || script->blank_lines++ < 3;
    buf_append_byte(&line, '\n');
    size_t taken = any ? (line.size < size ? line.size : size) : 0;
    memcpy(at, line.data, taken);
    buf_deinit(&line);
    return (long)taken;
}

static void stop_script(struct repl *repl, const struct repl_script *script, int status)
{
    if (repl_was_interrupted() || status == SHELL_OK) return;
    struct buf text = {0};
    buf_printf(&text, "etcdctl: stopped at line %u of %s (--keep-going goes on)\n", script->line,
               script->name);
    repl_write_err(repl, buf_bytes(&text));
    buf_deinit(&text);
}

/* A line together with its continuation lines. Returns false at the end. */
static bool next_whole_line(struct repl *repl, struct repl_script *script, struct buf *text, int *status)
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
    if (any && outcome == LINE_OPEN)
        *status = repl_fail(repl, "%s ends inside a quoted text or a JSON value", script->name);
    buf_deinit(&line);
    buf_deinit(&reason);
    return any && outcome != LINE_OPEN;
}

static int run_script(struct repl *repl, struct repl_script *script)
{
    struct shell_streams outer = repl->shell->streams;
    int outer_input = repl->input, first = SHELL_OK, status = SHELL_OK;
    /* There is nobody to answer questions or to edit a transaction. */
    repl->shell->streams.manner = SHELL_SCRIPTED;
    repl->shell->streams.confirm = NULL;
    repl->shell->streams.edit_transaction = NULL;
    script->outer = repl->script;
    repl->script = script;
    struct buf text = {0};
    while (!repl->quits && (status == SHELL_OK || script->keeps_going) && !repl_was_interrupted() &&
           next_whole_line(repl, script, &text, &status)) {
        status = repl_obey(repl, buf_bytes(&text));
        if (first == SHELL_OK) first = status;
    }
    if (first == SHELL_OK) first = status;
    if (status != SHELL_OK && !script->keeps_going) stop_script(repl, script, status);
    buf_deinit(&text);
    repl->script = script->outer;
    repl->shell->streams = outer;
    repl->input = outer_input;
    return repl_was_interrupted() ? ENDED_BY_INTERRUPT : first;
}

int repl_source(struct repl *repl, const char *path, bool keep_going, struct bytes start)
{
    bool standard = strcmp(path, "-") == 0;
    struct repl_script script = {.name = standard ? "standard input" : path, .keeps_going = keep_going};
    size_t depth = 0;
    for (const struct repl_script *outer = repl->script; outer != NULL; outer = outer->outer) depth++;
    if (depth == REPL_SCRIPTS_MAX) return repl_fail(repl, "%s: too many files run each other", path);
    script.descriptor = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (script.descriptor < 0) return repl_fail(repl, "%s: %s", path, strerror(errno));
    buf_append_bytes(&script.read, start);
    int status = run_script(repl, &script);
    if (!standard) close(script.descriptor);
    buf_deinit(&script.read);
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

static int open_input(struct repl *repl, const char *path)
{
    repl->input = repl->script != NULL ? -1 : STDIN_FILENO;
    if (path != NULL) repl->input = open(path, O_RDONLY | O_CLOEXEC);
    repl->shell->streams.in.descriptor = repl->input;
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
    drop_program_name(words);
    if (words->count == 0) return SHELL_OK;
    lower_name(words, arena);
    if (statement->in_background) return repl_watch_start(repl, words, statement->text);
    int status = open_input(repl, statement->input_file);
    if (status != SHELL_OK) return status;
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
    if (statement->input_file != NULL) close(repl->input);
    return status;
}

int repl_obey(struct repl *repl, struct bytes text)
{
    struct arena *arena = arena_new();
    struct line *line = arena_alloc(arena, sizeof(*line));
    struct buf reason = {0};
    int status = SHELL_OK;
    if (line_parse(text, arena, line, &reason) != LINE_COMPLETE) {
        status = repl_fail(repl, "%s", buf_string(&reason));
        line->count = 0;
    }
    for (size_t i = 0; i < line->count && !repl->quits && !repl_was_interrupted(); i++) {
        enum line_link link = line->statements[i].link;
        if ((link == LINE_AFTER_SUCCESS && status != SHELL_OK) ||
            (link == LINE_AFTER_FAILURE && status == SHELL_OK))
            continue;
        status = run_statement(repl, &line->statements[i], arena);
        /* In a file, a failure must be reported even if a later statement on the same line succeeds. */
        bool hides = i + 1 < line->count && line->statements[i + 1].link == LINE_ALWAYS;
        if (status != SHELL_OK && hides && repl->script != NULL && !repl->script->keeps_going) break;
    }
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

static void read_and_obey(struct repl *repl)
{
    struct buf text = {0};
    while (!repl->quits && read_whole_line(repl, &text)) {
        const char *line = buf_string(&text);
        repl_remember(repl, line);
        repl_obey(repl, buf_bytes(&text));
        /* The terminal has printed ^C and is still on that line. */
        if (repl->has_terminal && text.size > 0 && repl_was_interrupted())
            repl_write_err(repl, BYTES_LITERAL("\n"));
        /* \watch repeats the last line, so it is not stored itself. */
        if (line[strspn(line, " \t")] == '\\' || text.size == 0) continue;
        buf_clear(&repl->last_line);
        buf_append_bytes(&repl->last_line, buf_bytes(&text));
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
    repl->shell->streams.edit_transaction = repl_edit_transaction;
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
    repl_watch_stop_all(repl);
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
