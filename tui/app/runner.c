#include "tui/app/runner.h"

#include "base/memory.h"
#include "base/moment.h"
#include "base/thread.h"
#include "net/loop.h"
#include "shell/base/advice.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"
#include "shell/commands/watch.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

enum { OUTPUT_HIGH = 1024 * 1024 }; /* the command waits while more than this is unread */

/* What the session wants from the loop's thread. It waits at least until the handler has returned. */
struct request {
    enum {
        REQUEST_CONFIRM,
        REQUEST_TEXT,
        REQUEST_EDITOR,
        REQUEST_TERMINAL,
        REQUEST_WATCH,
        REQUEST_SWITCH
    } kind;
    const char *text;
    enum shell_question question;
    struct buf *answer;
    const struct line_statement *statement;
    bool is_passed, is_answered, is_yes;
};

struct runner {
    const struct shell *prepared;
    const struct flag_set *flags;
    struct runner_handler handler;
    uv_async_t wake;
    bool is_running;
    pthread_t thread;

    /* Used by the thread while it runs: */
    struct shell shell;
    struct repl_frontend face;
    struct repl *repl;
    struct repl_line line;
    struct arena *arena; /* has the line */
    struct repl_outcome outcome;

    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t changed;
    struct buf output;
    struct request *request; /* or NULL */
    bool stopping, closing, ended;
};

/* ---- The face, on the session's thread ---- */

static void write_output(void *context, struct bytes text)
{
    struct runner *runner = context;
    pthread_mutex_lock(&runner->mutex);
    while (runner->output.size > OUTPUT_HIGH && !runner->stopping)
        pthread_cond_wait(&runner->changed, &runner->mutex);
    if (runner->output.size <= OUTPUT_HIGH) buf_append_bytes(&runner->output, text);
    pthread_mutex_unlock(&runner->mutex);
    uv_async_send(&runner->wake);
}

static bool is_granted(struct runner *runner, struct request request)
{
    pthread_mutex_lock(&runner->mutex);
    runner->request = &request;
    uv_async_send(&runner->wake);
    while (!runner->closing && !(request.is_passed && (request.is_answered || runner->stopping)))
        pthread_cond_wait(&runner->changed, &runner->mutex);
    runner->request = NULL;
    pthread_mutex_unlock(&runner->mutex);
    return request.is_yes;
}

static bool confirm(void *context, const char *question)
{
    struct runner *runner = context;
    return runner->shell.dry_run != NULL ||
           is_granted(runner, (struct request){REQUEST_CONFIRM, .text = question});
}

static bool ask(void *context, enum shell_question kind, const char *prompt, struct buf *answer)
{
    return is_granted(context,
                      (struct request){REQUEST_TEXT, .text = prompt, .question = kind, .answer = answer});
}

static bool run_editor(void *context, const char *line)
{
    return is_granted(context, (struct request){REQUEST_EDITOR, .text = line});
}

static void on_switch(void *context)
{
    (void)is_granted(context, (struct request){.kind = REQUEST_SWITCH});
}

static bool is_one_of(const struct line_statement *statement, const char *own_names)
{
    const char *name = repl_meta_full_name(word_string(&statement->words, 0));
    return name[0] != 0 && word_is_listed(own_names, bytes_from_string(name), false);
}

static bool is_redirected(const struct line_statement *statement)
{
    return statement->output_file != NULL || statement->program != NULL || statement->variable != NULL;
}

static enum app_place place_of(const struct line_statement *statement, struct arena *arena)
{
    struct invocation line;
    if (is_one_of(statement, "\\watches \\unwatch")) return APP_WATCH;
    if (script_is_own(&statement->words) || !command_parse(&statement->words, arena, &line)) return APP_HERE;
    if ((invocation_traits(&line).properties & COMMAND_NEEDS_TERMINAL) != 0) {
        bool only_prints = line.command != &command_watch &&
                           (line.command->takes[1] != WORD_PROGRAM || line.words.count < 2);
        return only_prints && is_redirected(statement) ? APP_HERE : APP_TERMINAL;
    }
    if (line.command == &command_txn && statement->input_file == NULL &&
        (statement->parts == NULL || flag_bool(&line.flags, "edit")))
        return APP_FORM;
    if (line.command != &command_watch || is_redirected(statement)) return APP_HERE;

    /* A stream has the dashboard's format and connection. */
    for (size_t i = 0; i < line.flags.count; i++)
        if (line.flags.values[i].inherited && line.flags.values[i].changed) return APP_HERE;
    return APP_WATCH;
}

static bool take_over(void *context, const struct line_statement *statement, int *status)
{
    struct runner *runner = context;
    struct arena *arena = arena_new();
    enum app_place place = place_of(statement, arena);
    arena_free(arena);
    if (place == APP_HERE && !statement->in_background) return false;

    const struct request request = {place == APP_WATCH ? REQUEST_WATCH : REQUEST_TERMINAL,
                                    .statement = statement};
    if (place == APP_FORM)
        *status = shell_fail(
            &runner->shell, SHELL_FAILED,
            "txn opens its form only on a line of its own, without variables; txn if ... end runs anywhere");
    else if (place != APP_WATCH && statement->in_background)
        *status = shell_fail(
            &runner->shell, SHELL_FAILED,
            "a background watch is a stream here, without a program or global options: remove the &");
    else if (is_redirected(statement) || statement->input_file != NULL)
        *status = shell_fail(
            &runner->shell, SHELL_FAILED,
            "this command takes over the screen, so it cannot be redirected here; ! opens the shell");
    else
        *status = is_granted(runner, request) ? SHELL_OK : SHELL_FAILED;
    return true;
}

static void *run_thread(void *context)
{
    struct runner *runner = context;

    /* A program after | may end before it has read everything. */
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);

    int status = runner->shell.session != NULL
                     ? SHELL_OK
                     : shell_inherit(&runner->shell, runner->prepared, runner->flags);
    runner->outcome = status == SHELL_OK ? repl_enter(runner->repl, &runner->line)
                                         : (struct repl_outcome){.status = status};

    pthread_mutex_lock(&runner->mutex);
    runner->ended = true;
    pthread_mutex_unlock(&runner->mutex);
    uv_async_send(&runner->wake);
    return NULL;
}

/* ---- On the loop's thread ---- */

static void pass_request(struct runner *runner, const struct request *request)
{
    const struct runner_handler *handler = &runner->handler;
    char program[] = "/bin/sh", option[] = "-c";
    /* A switch has happened already, so the screen must follow. */
    if (runner->stopping && request->kind != REQUEST_SWITCH) return;

    switch (request->kind) {
    case REQUEST_CONFIRM:
        app_command_asks(handler->app, request->text);
        break;
    case REQUEST_TEXT:
        if (request->question == SHELL_ASKS_SECRET)
            app_command_asks_secret(handler->app, request->text);
        else
            app_command_asks_value(handler->app, request->text, buf_bytes(request->answer));
        break;
    case REQUEST_EDITOR:
        handler->on_editor(handler->context,
                           (char *[]){program, option, (char *)(uintptr_t)request->text, NULL});
        break;
    case REQUEST_TERMINAL:
        handler->on_terminal(handler->context, request->statement);
        break;
    case REQUEST_WATCH:
        runner_answer(runner, app_command_watches(handler->app, &request->statement->words));
        break;
    case REQUEST_SWITCH:
        handler->on_switch(handler->context, &runner->shell);
        runner_answer(runner, true);
        break;
    }
}

static void on_wake(uv_async_t *wake)
{
    struct runner *runner = wake->data;
    pthread_mutex_lock(&runner->mutex);
    struct buf output = runner->output;
    runner->output = (struct buf){0};
    struct request *request = runner->request != NULL && !runner->request->is_passed ? runner->request : NULL;
    bool ended = runner->ended;
    pthread_mutex_unlock(&runner->mutex);

    if (output.size > 0) app_command_output(runner->handler.app, buf_bytes(&output));
    if (request != NULL) pass_request(runner, request);
    if (output.size > 0 || request != NULL) runner->handler.on_change(runner->handler.context);
    buf_deinit(&output);

    pthread_mutex_lock(&runner->mutex);
    if (request != NULL) request->is_passed = true;
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);

    if (!ended || !runner->is_running) return;
    pthread_join(runner->thread, NULL);
    runner->is_running = false;
    runner->handler.on_end(runner->handler.context, runner->outcome);
}

struct runner *runner_new(struct loop *loop, const struct shell *prepared, const struct flag_set *flags,
                          bool utf8, const struct runner_handler *handler)
{
    struct runner *runner = mem_zalloc(1, sizeof(*runner));
    runner->prepared = prepared;
    runner->flags = flags;
    runner->handler = *handler;
    runner->arena = arena_new();
    pthread_mutex_init(&runner->mutex, NULL);
    pthread_cond_init(&runner->changed, NULL);
    uv_async_init(loop_uv(loop), &runner->wake, on_wake);
    runner->wake.data = runner;

    runner->face = (struct repl_frontend){.context = runner,
                                          .write = write_output,
                                          .confirm = confirm,
                                          .ask = ask,
                                          .run_editor = run_editor,
                                          .take_over = take_over,
                                          .on_switch = on_switch};
    shell_init(&runner->shell, (struct shell_streams){0}, environ);
    runner->repl = repl_new(&runner->shell, &runner->face, utf8);
    return runner;
}

static void on_wake_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void set_and_wake(struct runner *runner, bool *flag)
{
    pthread_mutex_lock(&runner->mutex);
    *flag = true;
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
}

void runner_stop(struct runner *runner)
{
    if (!runner->is_running) return;
    repl_interrupt(runner->repl);
    set_and_wake(runner, &runner->stopping);
}

void runner_free(struct runner *runner)
{
    if (runner == NULL) return;
    runner_stop(runner);
    set_and_wake(runner, &runner->closing);
    if (runner->is_running) pthread_join(runner->thread, NULL);

    repl_free(runner->repl);
    shell_deinit(&runner->shell);
    pthread_mutex_destroy(&runner->mutex);
    pthread_cond_destroy(&runner->changed);
    buf_deinit(&runner->output);
    arena_free(runner->arena);
    uv_close((uv_handle_t *)&runner->wake, on_wake_closed);
}

void runner_start(struct runner *runner, const struct repl_line *line)
{
    assert(!runner->is_running);
    arena_reset(runner->arena);
    runner->line = *line;
    runner->line.input = arena_copy(runner->arena, line->input);
    const char **texts[] = {&runner->line.text, &runner->line.title, &runner->line.route,
                            &runner->line.refusal};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        if (*texts[i] != NULL) *texts[i] = arena_strdup(runner->arena, *texts[i]);

    runner->stopping = runner->ended = false;
    if (runner->repl != NULL) repl_forget_interrupt(runner->repl);
    runner->is_running =
        runner->repl != NULL && thread_start(&runner->thread, "command", run_thread, runner) == 0;
    if (!runner->is_running) {
        app_command_output(runner->handler.app,
                           BYTES_LITERAL("Error: there is no thread or descriptor left for commands\n"));
        runner->handler.on_end(runner->handler.context, (struct repl_outcome){.status = SHELL_FAILED});
    }
}

static void answer(struct runner *runner, bool yes, struct bytes text)
{
    pthread_mutex_lock(&runner->mutex);
    struct request *request = runner->request;
    if (request != NULL && request->answer != NULL) {
        buf_clear(request->answer);
        buf_append_bytes(request->answer, text);
    }
    if (request != NULL) {
        request->is_answered = true;
        request->is_yes = yes;
    }
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
}

void runner_answer(struct runner *runner, bool yes)
{
    answer(runner, yes, BYTES_EMPTY);
}

void runner_give(struct runner *runner, struct bytes text)
{
    answer(runner, true, text);
}

/* ---- A typed line, before it runs ---- */

static bool uses_variables(const struct line_statement *statement)
{
    for (size_t i = 0; i < statement->words.count; i++) {
        if (statement->marks != NULL && statement->marks[i].quote == '\'') continue;
        for (const char *at = word_string(&statement->words, i); (at = strchr(at, '$')) != NULL; at++)
            if (line_name_size(bytes_from_string(at + 1 + (at[1] == '{'))) > 0) return true;
    }
    for (size_t part = 0; statement->parts != NULL && part < LINE_PARTS; part++)
        for (size_t i = 0; i < statement->parts[part].count; i++)
            if (uses_variables(&statement->parts[part].items[i])) return true;
    return false;
}

static enum app_place place_of_line(const char *text, struct arena *arena)
{
    struct script script;
    bool is_valid = repl_parse_ahead(text, arena, &script) == LINE_COMPLETE;
    if (script.count > 1) return APP_HERE;
    if (script.count == 0) return script.open == 't' ? APP_FORM : APP_HERE;

    const struct line_statement *only = &script.statements[0].line;
    if (uses_variables(only)) return APP_HERE; /* only the session knows them */
    enum app_place place = only->parts != NULL && !is_redirected(only) ? APP_FORM : place_of(only, arena);
    return is_valid || place == APP_FORM ? place : APP_HERE;
}

enum app_place runner_place(const char *line)
{
    struct arena *arena = arena_new();
    enum app_place place = place_of_line(line, arena);
    arena_free(arena);
    return place;
}

static bool prints(const struct line_statement *statement, struct arena *arena)
{
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    if (place_of(statement, arena) != APP_HERE) return false;
    if (is_redirected(statement)) return statement->program != NULL;
    if (is_one_of(statement, "\\set")) return statement->words.count == 1;
    if (script_is_own(&statement->words)) return is_one_of(statement, "\\? \\ls \\history \\watch \\i");
    return command_find(&command_root, &statement->words, arena, &path, &rest, &unknown) &&
           (command_of(&path)->properties & COMMAND_CHANGES_CLUSTER) == 0 &&
           !repl_may_write(statement, arena);
}

static bool is_complete(const struct line_statement *statement, struct arena *arena)
{
    struct invocation line;
    if (script_is_own(&statement->words)) return true;
    return command_parse(&statement->words, arena, &line) &&
           line.words.count >= command_words_least(line.command) &&
           line.words.count <= command_words_most(line.command);
}

static bool has_statement(const char *line,
                          bool (*fits)(const struct line_statement *statement, struct arena *arena))
{
    struct arena *arena = arena_new();
    struct script script;
    bool has = false;
    (void)repl_parse_ahead(line, arena, &script);
    for (size_t i = 0; i < script.count && !has; i++) has = fits(&script.statements[i].line, arena);
    arena_free(arena);
    return has;
}

bool runner_wants_page(const char *line)
{
    return has_statement(line, prints);
}

bool runner_writes(const char *line)
{
    return has_statement(line, repl_may_write);
}

bool runner_is_complete(const char *line)
{
    return has_statement(line, is_complete);
}

/* ---- Streams ---- */

const char *runner_quote(const struct words *words, struct arena *arena)
{
    struct buf text = {0};
    script_write_item(&text, LINE_THEN, words);
    return arena_take_text(arena, &text);
}

static bool read_start_time(const struct flag_set *flags, struct stream *stream, struct buf *reason)
{
    struct moment moment;
    struct error *error = flag_changed(flags, "rev")
                              ? error_new(ERROR_INVALID, "give --at or --rev, not both")
                              : moment_parse(flag_string(flags, "at"), clock_wall(), &moment);
    bool is_read = error == NULL;
    if (is_read)
        stream->start_time = moment.time;
    else
        buf_append_string(reason, error->text);
    error_free(error);
    return is_read;
}

struct stream *runner_read_watch(const char *line, struct buf *reason)
{
    struct arena *arena = arena_new();
    struct words words;
    struct invocation parsed = {.path = ""};
    if (txn_split_words(bytes_from_string(line), arena, &words)) (void)command_parse(&words, arena, &parsed);

    struct watch_request request;
    bool refusable;
    struct stream *stream = NULL;
    if (parsed.command != &command_watch || parsed.flags.has_separator)
        buf_append_string(reason, "not a valid watch: use KEY, --prefix KEY, or --rev=REVISION KEY");
    else if (watch_request_read(&parsed, NULL, arena, &request, &refusable, reason) == SHELL_OK)
        stream = stream_new(request.options.key, request.options.range_end, request.options.start_revision);
    if (stream != NULL && flag_changed(&parsed.flags, "at") &&
        !read_start_time(&parsed.flags, stream, reason)) {
        stream_free(stream);
        stream = NULL;
    }
    arena_free(arena);
    return stream;
}
