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

enum { UNREAD_OUTPUT_MAX = 1024 * 1024 }; /* the command waits while more than this is unread */

/* A request from the session's thread to the loop's thread. The session waits at least until the handler has
 * returned. */
struct request {
    enum {
        REQUEST_CONFIRM,
        REQUEST_TEXT,
        REQUEST_EDITOR,
        REQUEST_TERMINAL,
        REQUEST_WATCH,
        REQUEST_SWITCH,
        REQUEST_STEPS,
    } kind;
    const char *text;
    enum shell_question question;
    struct buf *answer;
    const struct line_statement *statement;
    const struct shell_steps *steps;
    bool is_passed, is_answered, is_yes;
};

/* Output that a session has produced, and the loop's thread has not yet taken. */
struct pending_output {
    struct buf output, bash, progress;
    bool has_progress; /* `progress` was updated, possibly to an empty line */
};

struct session {
    struct runner *runner;
    struct run *run; /* NULL: the session is idle, and has no thread */
    uv_async_t wake;
    pthread_t thread;

    /* Used by the thread while it runs: */
    struct shell origin; /* the settings to connect with; only the fields that shell_inherit reads are set */
    struct flag_set origin_flags;
    struct shell shell;
    struct repl_frontend frontend;
    struct repl *repl; /* NULL: there were no descriptors left */
    struct repl_line line;
    struct arena *arena; /* holds the strings of `line` */
    struct repl_outcome outcome;

    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t changed;
    struct pending_output pending_output;
    struct request *request; /* the request that the session's thread is waiting on, or NULL */
    bool stopping, closing, ended;
};

enum { MAIN = 0, SESSIONS = 1 + RUNS_ACTIVE_MAX };

struct runner {
    struct loop *loop;
    struct runner_handler handler;
    bool utf8;
    struct session *sessions[SESSIONS]; /* NULL: a free place */
};

/* ---- Callbacks of the shell's frontend, on the session's thread ---- */

static void write_output(void *context, struct bytes text)
{
    struct session *session = context;
    pthread_mutex_lock(&session->mutex);
    while (session->pending_output.output.size > UNREAD_OUTPUT_MAX && !session->stopping)
        pthread_cond_wait(&session->changed, &session->mutex);
    if (session->pending_output.output.size <= UNREAD_OUTPUT_MAX)
        buf_append_bytes(&session->pending_output.output, text);
    pthread_mutex_unlock(&session->mutex);
    uv_async_send(&session->wake);
}

static void show_progress(void *context, struct bytes line)
{
    struct session *session = context;
    pthread_mutex_lock(&session->mutex);
    buf_clear(&session->pending_output.progress);
    buf_append_bytes(&session->pending_output.progress, line);
    session->pending_output.has_progress = true;
    pthread_mutex_unlock(&session->mutex);
    uv_async_send(&session->wake);
}

static void log_statement(void *context, struct bytes text)
{
    struct session *session = context;
    pthread_mutex_lock(&session->mutex);
    buf_append_bytes(&session->pending_output.bash, text);
    pthread_mutex_unlock(&session->mutex);
    uv_async_send(&session->wake);
}

static bool ask_loop_thread(struct session *session, struct request request)
{
    pthread_mutex_lock(&session->mutex);
    session->request = &request;
    uv_async_send(&session->wake);
    while (!session->closing && !(request.is_passed && (request.is_answered || session->stopping)))
        pthread_cond_wait(&session->changed, &session->mutex);
    session->request = NULL;
    pthread_mutex_unlock(&session->mutex);
    return request.is_yes;
}

static bool confirm(void *context, const char *question)
{
    struct session *session = context;
    return session->shell.dry_run != NULL ||
           ask_loop_thread(session, (struct request){REQUEST_CONFIRM, .text = question});
}

static bool ask(void *context, enum shell_question kind, const char *prompt, struct buf *answer)
{
    return ask_loop_thread(context, (struct request){REQUEST_TEXT, .text = prompt, .question = kind,
                                                     .answer = answer});
}

static bool run_editor(void *context, const char *line)
{
    return ask_loop_thread(context, (struct request){REQUEST_EDITOR, .text = line});
}

static void on_switch(void *context)
{
    (void)ask_loop_thread(context, (struct request){.kind = REQUEST_SWITCH});
}

static void show_steps(void *context, const struct shell_steps *steps)
{
    (void)ask_loop_thread(context, (struct request){REQUEST_STEPS, .steps = steps, .is_answered = true});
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
    if (script_is_builtin(&statement->words) || !command_parse(&statement->words, arena, &line))
        return APP_HERE;
    if ((invocation_traits(&line).properties & COMMAND_NEEDS_TERMINAL) != 0) {
        bool only_prints = line.command != &command_watch && line.command->takes[1] != WORD_PROGRAM;
        return only_prints && is_redirected(statement) ? APP_HERE : APP_TERMINAL;
    }
    if (line.command == &command_txn && statement->input_file == NULL &&
        (statement->parts == NULL || flag_bool(&line.flags, "edit")))
        return APP_FORM;
    if (line.command != &command_watch || is_redirected(statement)) return APP_HERE;

    /* A stream uses the dashboard's format and connection, so a watch with global flags runs as an ordinary
     * command. */
    for (size_t i = 0; i < line.flags.count; i++)
        if (line.flags.values[i].inherited && line.flags.values[i].changed) return APP_HERE;
    return APP_WATCH;
}

static bool take_over(void *context, const struct line_statement *statement, int *status)
{
    struct session *session = context;
    struct arena *arena = arena_new();
    enum app_place place = place_of(statement, arena);
    arena_free(arena);
    if (place == APP_HERE && !statement->in_background) return false;

    const struct request request = {place == APP_WATCH ? REQUEST_WATCH : REQUEST_TERMINAL,
                                    .statement = statement};
    if (place == APP_FORM)
        *status = shell_fail(
            &session->shell, SHELL_FAILED,
            "txn opens its form only on a line of its own, without variables; txn if ... end runs anywhere");
    else if (place != APP_WATCH && statement->in_background)
        *status = shell_fail(
            &session->shell, SHELL_FAILED,
            "a background watch is a stream here, without a program or global options: remove the &");
    else if (is_redirected(statement) || statement->input_file != NULL)
        *status = shell_fail(
            &session->shell, SHELL_FAILED,
            "this command takes over the screen, so it cannot be redirected here; ! opens the shell");
    else
        *status = ask_loop_thread(session, request) ? SHELL_OK : SHELL_FAILED;
    return true;
}

static void *run_thread(void *context)
{
    struct session *session = context;

    /* Block SIGPIPE, because a program after | may exit before it has read everything. */
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);

    int status = session->shell.session != NULL
                     ? SHELL_OK
                     : shell_inherit(&session->shell, &session->origin, &session->origin_flags);
    session->outcome = status == SHELL_OK ? repl_enter(session->repl, &session->line)
                                          : (struct repl_outcome){.status = status};

    pthread_mutex_lock(&session->mutex);
    session->ended = true;
    pthread_mutex_unlock(&session->mutex);
    uv_async_send(&session->wake);
    return NULL;
}

/* ---- A session, on the loop's thread ---- */

static void answer(struct session *session, bool yes, struct bytes text)
{
    pthread_mutex_lock(&session->mutex);
    struct request *request = session->request;
    if (request != NULL && request->answer != NULL) {
        buf_clear(request->answer);
        buf_append_bytes(request->answer, text);
    }
    if (request != NULL) {
        request->is_answered = true;
        request->is_yes = yes;
    }
    pthread_cond_broadcast(&session->changed);
    pthread_mutex_unlock(&session->mutex);
}

static void pass_request(struct session *session, const struct request *request)
{
    const struct runner_handler *handler = &session->runner->handler;
    struct run *run = session->run;
    char program[] = "/bin/sh", option[] = "-c";
    /* A stopping session's requests are dropped, except for a switch of cluster or user: that has already
     * happened, so the screen must follow. */
    if (session->stopping && request->kind != REQUEST_SWITCH) return;

    switch (request->kind) {
    case REQUEST_CONFIRM:
        app_run_asks(handler->app, run, request->text);
        break;
    case REQUEST_TEXT:
        if (request->question == SHELL_ASKS_SECRET)
            app_run_asks_secret(handler->app, run, request->text);
        else
            app_run_asks_value(handler->app, run, request->text, buf_bytes(request->answer));
        break;
    case REQUEST_EDITOR:
        handler->on_editor(handler->context, run,
                           (char *[]){program, option, (char *)(uintptr_t)request->text, NULL});
        break;
    case REQUEST_TERMINAL:
        handler->on_terminal(handler->context, run, request->statement);
        break;
    case REQUEST_WATCH:
        answer(session, app_command_watches(handler->app, &request->statement->words), BYTES_EMPTY);
        break;
    case REQUEST_SWITCH:
        handler->on_switch(handler->context, run, &session->shell);
        answer(session, true, BYTES_EMPTY);
        break;
    case REQUEST_STEPS:
        run_set_steps(run, request->steps);
        break;
    }
}

static void pending_output_deinit(struct pending_output *pending_output)
{
    buf_deinit(&pending_output->output);
    buf_deinit(&pending_output->bash);
    buf_deinit(&pending_output->progress);
}

static void deliver_output(struct session *session, const struct pending_output *pending_output)
{
    struct run *run = session->run;
    buf_append_bytes(&run->bash, buf_bytes(&pending_output->bash));
    if (pending_output->has_progress) buf_clear(&run->progress);
    buf_append_bytes(&run->progress, buf_bytes(&pending_output->progress));
    if (pending_output->output.size > 0)
        app_run_prints(session->runner->handler.app, run, buf_bytes(&pending_output->output));
}

static void set_and_wake(struct session *session, bool *flag)
{
    pthread_mutex_lock(&session->mutex);
    *flag = true;
    pthread_cond_broadcast(&session->changed);
    pthread_mutex_unlock(&session->mutex);
}

static void stop(struct session *session)
{
    if (session == NULL || session->run == NULL) return;
    repl_interrupt(session->repl);
    set_and_wake(session, &session->stopping);
}

static void on_wake_closed(uv_handle_t *handle)
{
    free(handle->data);
}

/* Frees the session. If a command is running, the caller must have stopped it first. */
static void session_free(struct session *session)
{
    if (session == NULL) return;
    set_and_wake(session, &session->closing);
    if (session->run != NULL) pthread_join(session->thread, NULL);

    repl_free(session->repl);
    shell_deinit(&session->shell);
    pthread_mutex_destroy(&session->mutex);
    pthread_cond_destroy(&session->changed);
    pending_output_deinit(&session->pending_output);
    arena_free(session->arena);
    uv_close((uv_handle_t *)&session->wake, on_wake_closed);
}

/* Reports the end of a run to the handler, which may start the next command. A separate session is freed only
 * afterwards, because `outcome` points into it. */
static void end_run(struct session *session, struct repl_outcome outcome)
{
    struct runner *runner = session->runner;
    struct run *run = session->run;
    session->run = NULL;
    for (size_t i = MAIN + 1; i < SESSIONS; i++)
        if (runner->sessions[i] == session) runner->sessions[i] = NULL;

    runner->handler.on_end(runner->handler.context, run, outcome);
    if (session != runner->sessions[MAIN]) session_free(session);
}

static void on_wake(uv_async_t *wake)
{
    struct session *session = wake->data;
    const struct runner_handler *handler = &session->runner->handler;
    if (session->run == NULL) return;

    pthread_mutex_lock(&session->mutex);
    struct pending_output pending_output = session->pending_output;
    session->pending_output = (struct pending_output){0};
    struct request *request =
        session->request != NULL && !session->request->is_passed ? session->request : NULL;
    bool ended = session->ended;
    pthread_mutex_unlock(&session->mutex);

    deliver_output(session, &pending_output);
    pending_output_deinit(&pending_output);
    if (request != NULL) pass_request(session, request);
    handler->on_change(handler->context);

    pthread_mutex_lock(&session->mutex);
    if (request != NULL) request->is_passed = true;
    pthread_cond_broadcast(&session->changed);
    pthread_mutex_unlock(&session->mutex);

    if (!ended) return;
    pthread_join(session->thread, NULL);
    end_run(session, session->outcome);
}

static struct session *session_new(struct runner *runner, bool is_main)
{
    struct session *session = mem_zalloc(1, sizeof(*session));
    session->runner = runner;
    session->arena = arena_new();
    pthread_mutex_init(&session->mutex, NULL);
    pthread_cond_init(&session->changed, NULL);
    uv_async_init(loop_uv(runner->loop), &session->wake, on_wake);
    session->wake.data = session;

    session->frontend = (struct repl_frontend){.context = session,
                                               .write = write_output,
                                               .show_progress = show_progress,
                                               .show_steps = show_steps,
                                               .log_statement = log_statement,
                                               .confirm = confirm,
                                               .ask = ask,
                                               .run_editor = run_editor,
                                               .take_over = take_over,
                                               .on_switch = is_main ? on_switch : NULL};
    shell_init(&session->shell, (struct shell_streams){0}, environ);
    session->repl = repl_new(&session->shell, &session->frontend, runner->utf8);
    return session;
}

/* Makes a separate session with the main session's current connection settings. It borrows strings from the
 * main session, which keeps them until it is freed. */
static struct session *session_new_apart(struct runner *runner, const struct repl_line *line)
{
    struct session *from = runner->sessions[MAIN], *session = session_new(runner, false);
    const struct shell *shell = &from->shell;
    session->origin = from->origin;
    session->origin_flags = from->origin_flags;
    if (shell->session != NULL) {
        session->origin.options = shell->session_options;
        session->origin.guess = shell->guess;
        session->origin.found.context = flag_string(&shell->session_flags, "context");
        session->origin_flags = command_root_flags(&command_root, session->arena);
        flag_set_take_defaults(&session->origin_flags, &shell->session_flags);
    }
    if (session->repl != NULL) repl_copy_state(from->repl, session->repl, line);

    size_t place = MAIN + 1;
    while (place < SESSIONS && runner->sessions[place] != NULL) place++;
    assert(place < SESSIONS);
    runner->sessions[place] = session;
    return session;
}

static void session_start(struct session *session, struct run *run, const struct repl_line *line)
{
    session->line = *line;
    session->line.input = arena_copy(session->arena, line->input);
    const char **texts[] = {&session->line.text, &session->line.title, &session->line.route,
                            &session->line.refusal};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        if (*texts[i] != NULL) *texts[i] = arena_strdup(session->arena, *texts[i]);

    session->run = run;
    session->stopping = session->ended = false;
    if (session->repl != NULL) {
        repl_forget_interrupt(session->repl);
        if (thread_start(&session->thread, "command", run_thread, session) == 0) return;
    }
    app_run_prints(session->runner->handler.app, run,
                   BYTES_LITERAL("Error: there is no thread or descriptor left for commands\n"));
    end_run(session, (struct repl_outcome){.status = SHELL_FAILED});
}

/* ---- The runner ---- */

struct runner *runner_new(struct loop *loop, const struct shell *prepared, const struct flag_set *flags,
                          bool utf8, const struct runner_handler *handler)
{
    struct runner *runner = mem_zalloc(1, sizeof(*runner));
    *runner = (struct runner){.loop = loop, .handler = *handler, .utf8 = utf8};

    struct session *session = session_new(runner, true);
    session->origin =
        (struct shell){.options = prepared->options, .found = prepared->found, .guess = prepared->guess};
    session->origin_flags = *flags;
    runner->sessions[MAIN] = session;
    return runner;
}

void runner_free(struct runner *runner)
{
    if (runner == NULL) return;
    for (size_t i = 0; i < SESSIONS; i++) stop(runner->sessions[i]);
    /* The main session goes last, because the others borrow from it. */
    for (size_t i = SESSIONS; i-- > 0;) session_free(runner->sessions[i]);
    free(runner);
}

void runner_start(struct runner *runner, struct run *run, const struct repl_line *line)
{
    struct session *session = runner->sessions[MAIN];
    assert(session->run == NULL);
    arena_reset(session->arena);
    run->is_apart = session->repl != NULL && repl_may_run_apart(session->repl, line);
    session_start(run->is_apart ? session_new_apart(runner, line) : session, run, line);
}

/* Returns the session that executes the run, or NULL if the run has ended. */
static struct session *session_of(const struct runner *runner, const struct run *run)
{
    for (size_t i = 0; i < SESSIONS; i++)
        if (runner->sessions[i] != NULL && runner->sessions[i]->run == run) return runner->sessions[i];
    return NULL;
}

void runner_stop(struct runner *runner, const struct run *run)
{
    stop(session_of(runner, run));
}

void runner_answer(struct runner *runner, const struct run *run, bool yes)
{
    struct session *session = session_of(runner, run);
    if (session != NULL) answer(session, yes, BYTES_EMPTY);
}

void runner_send_text(struct runner *runner, const struct run *run, struct bytes text)
{
    struct session *session = session_of(runner, run);
    if (session != NULL) answer(session, true, text);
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
    if (uses_variables(only)) return APP_HERE; /* only the session knows the variables' values */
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

static bool is_run_for_output(const struct line_statement *statement, struct arena *arena)
{
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    if (place_of(statement, arena) != APP_HERE) return false;
    if (is_redirected(statement)) return statement->program != NULL;
    if (is_one_of(statement, "\\set")) return statement->words.count == 1;
    if (script_is_builtin(&statement->words)) return is_one_of(statement, "\\? \\ls \\history \\watch \\i");
    return command_find(&command_root, &statement->words, arena, &path, &rest, &unknown) &&
           (command_of(&path)->properties & COMMAND_CHANGES_CLUSTER) == 0 &&
           !repl_may_write(statement, arena);
}

static bool is_complete(const struct line_statement *statement, struct arena *arena)
{
    struct invocation line;
    if (script_is_builtin(&statement->words)) return true;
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
    return has_statement(line, is_run_for_output);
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
