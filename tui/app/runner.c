#include "tui/app/runner.h"

#include "base/memory.h"
#include "base/moment.h"
#include "net/loop.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"
#include "shell/commands/watch.h"
#include "shell/transfer/journal.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

enum {
    OUTPUT_HIGH = 1024 * 1024, /* the command waits while more than this is unread */
    UNFINISHED_MAX = 256,
};

enum question_kind { QUESTION_YES_OR_NO, QUESTION_SECRET, QUESTION_EDITOR };

struct runner {
    struct loop *loop;
    const char *const *connection;
    size_t connection_count;
    bool read_only;
    struct runner_handler handler;
    uv_async_t wake;
    bool is_running, is_connected;
    pthread_t thread;
    struct shell shell; /* used by the thread while it runs */
    char *line, *title, *endpoints;

    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t changed;
    struct buf output;
    char *question;
    enum question_kind question_kind;
    bool question_is_told, answered, answer;
    struct buf input;      /* what the command reads */
    struct buf unfinished; /* the last line of output if it has no newline: it may be a question */
    bool stopping, ended;
    int status;
};

/* ---- On the command's thread ---- */

static void write_output(void *context, struct bytes text)
{
    struct runner *runner = context;
    pthread_mutex_lock(&runner->mutex);
    while (runner->output.size > OUTPUT_HIGH && !runner->stopping)
        pthread_cond_wait(&runner->changed, &runner->mutex);
    if (!runner->stopping) buf_append_bytes(&runner->output, text);
    const uint8_t *end = text.size == 0 ? NULL : memrchr(text.data, '\n', text.size);
    if (end != NULL) {
        buf_clear(&runner->unfinished);
        text = bytes_of(end + 1, text.size - (size_t)(end + 1 - text.data));
    }
    if (runner->unfinished.size < UNFINISHED_MAX) buf_append_bytes(&runner->unfinished, text);
    pthread_mutex_unlock(&runner->mutex);
    uv_async_send(&runner->wake);
}

/* Asks on the loop's thread and waits for the answer. The mutex is locked. */
static bool ask(struct runner *runner, const char *question, enum question_kind kind)
{
    free(runner->question);
    runner->question = mem_strdup(question);
    runner->question_kind = kind;
    runner->question_is_told = runner->answered = runner->answer = false;
    uv_async_send(&runner->wake);
    while (!runner->answered && !runner->stopping) pthread_cond_wait(&runner->changed, &runner->mutex);
    return runner->answered;
}

static bool is_answered_with_yes(struct runner *runner, const char *question, enum question_kind kind)
{
    pthread_mutex_lock(&runner->mutex);
    bool yes = ask(runner, question, kind) && runner->answer;
    pthread_mutex_unlock(&runner->mutex);
    return yes;
}

static bool confirm(void *context, const char *question)
{
    return is_answered_with_yes(context, question, QUESTION_YES_OR_NO);
}

static bool run_editor(void *context, const char *line)
{
    return is_answered_with_yes(context, line, QUESTION_EDITOR);
}

/* If a command prints a prompt such as "Password: " and then reads, the user is asked. Otherwise its input
 * ends. */
static long read_input(void *context, void *at, size_t size)
{
    struct runner *runner = context;
    pthread_mutex_lock(&runner->mutex);
    if (runner->input.size == 0 && runner->unfinished.size > 0 && !runner->stopping)
        (void)ask(runner, buf_string(&runner->unfinished), QUESTION_SECRET);
    buf_clear(&runner->unfinished);
    if (size > runner->input.size) size = runner->input.size;
    if (size > 0) memcpy(at, runner->input.data, size);
    buf_consume(&runner->input, size);
    pthread_mutex_unlock(&runner->mutex);
    return (long)size;
}

static int connect_session(struct runner *runner)
{
    if (runner->is_connected) return SHELL_OK;
    struct arena *arena = arena_new();
    struct words words = {.items = NULL};
    bool is_first = runner->shell.session == NULL;
    words_add(&words, arena, bytes_from_string(runner->endpoints));
    for (size_t i = 0; is_first && i < runner->connection_count; i++)
        words_add(&words, arena, bytes_from_string(runner->connection[i]));
    int status = is_first ? shell_connect(&runner->shell, &words) : shell_reconnect(&runner->shell, &words);
    runner->is_connected = status == SHELL_OK;
    arena_free(arena);
    return status;
}

static int run_line(struct runner *runner)
{
    struct arena *arena = arena_new();
    struct words words = {.items = NULL};
    const char *refused = runner_refuses(runner->line, runner->read_only);
    int status = SHELL_FAILED;
    if (refused != NULL)
        shell_fail(&runner->shell, SHELL_FAILED, "%s", refused);
    else if (!txn_split_words(bytes_from_string(runner->line), arena, &words))
        shell_fail(&runner->shell, SHELL_FAILED, "a quoted string is malformed");
    else
        status = connect_session(runner);
    journal_name(runner->shell.journal, runner->title);
    if (status == SHELL_OK) status = shell_run(&runner->shell, &words);
    arena_free(arena);
    return status;
}

static void *run_thread(void *context)
{
    struct runner *runner = context;
    int status = run_line(runner);
    pthread_mutex_lock(&runner->mutex);
    runner->status = status;
    runner->ended = true;
    pthread_mutex_unlock(&runner->mutex);
    uv_async_send(&runner->wake);
    return NULL;
}

/* ---- On the loop's ---- */

static void pass_question(struct runner *runner, char *question, enum question_kind kind)
{
    const struct runner_handler *handler = &runner->handler;
    char program[] = "/bin/sh", option[] = "-c";
    if (kind == QUESTION_YES_OR_NO)
        handler->on_question(handler->context, question);
    else if (kind == QUESTION_SECRET)
        handler->on_secret(handler->context, question);
    else if (handler->on_editor != NULL)
        handler->on_editor(handler->context, (char *[]){program, option, question, NULL});
    else
        runner_answer(runner, false);
}

static void on_wake(uv_async_t *wake)
{
    struct runner *runner = wake->data;
    pthread_mutex_lock(&runner->mutex);
    struct buf output = runner->output;
    runner->output = (struct buf){0};
    char *question =
        runner->question != NULL && !runner->question_is_told ? mem_strdup(runner->question) : NULL;
    runner->question_is_told = true;
    enum question_kind kind = runner->question_kind;
    bool ended = runner->ended;
    int status = runner->status;
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
    if (output.size > 0) runner->handler.on_output(runner->handler.context, buf_bytes(&output));
    if (question != NULL) pass_question(runner, question, kind);
    buf_deinit(&output);
    free(question);
    if (!ended || !runner->is_running) return;
    pthread_join(runner->thread, NULL);
    runner->is_running = false;
    runner->handler.on_end(runner->handler.context, status);
}

struct runner *runner_new(struct loop *loop, const char *const *connection, size_t connection_count,
                          char **environment, bool read_only, const struct runner_handler *handler)
{
    struct runner *runner = mem_zalloc(1, sizeof(*runner));
    runner->loop = loop;
    runner->connection = connection;
    runner->connection_count = connection_count;
    runner->read_only = read_only;
    runner->handler = *handler;
    pthread_mutex_init(&runner->mutex, NULL);
    pthread_cond_init(&runner->changed, NULL);
    uv_async_init(loop_uv(loop), &runner->wake, on_wake);
    runner->wake.data = runner;
    struct shell_streams streams = {.out = {write_output, runner},
                                    .err = {write_output, runner},
                                    .in = {.read = read_input, .context = runner, .descriptor = -1},

                                    .run_editor = run_editor,
                                    .context = runner,
                                    .manner = SHELL_CONVERSING};
    shell_init(&runner->shell, streams, environment);
    journal_begin(&runner->shell);
    return runner;
}

static void on_wake_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void runner_stop(struct runner *runner)
{
    if (!runner->is_running) return;
    pthread_mutex_lock(&runner->mutex);
    runner->stopping = true;
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
    shell_interrupt(&runner->shell);
}

void runner_free(struct runner *runner)
{
    if (runner == NULL) return;
    runner_stop(runner);
    if (runner->is_running) pthread_join(runner->thread, NULL);
    journal_end(&runner->shell);
    shell_deinit(&runner->shell);
    pthread_mutex_destroy(&runner->mutex);
    pthread_cond_destroy(&runner->changed);
    buf_deinit(&runner->output);
    buf_deinit(&runner->input);
    buf_deinit(&runner->unfinished);
    free(runner->question);
    free(runner->line);
    free(runner->title);
    free(runner->endpoints);
    uv_close((uv_handle_t *)&runner->wake, on_wake_closed);
}

void runner_start(struct runner *runner, const char *endpoints, const struct app_job *job, size_t columns)
{
    assert(!runner->is_running);
    bool for_people = columns > 0;
    runner->shell.streams.confirm = for_people ? confirm : NULL;
    runner->shell.streams.style = (struct output_style){.readable = for_people,
                                                        .for_people = for_people,
                                                        .on_terminal = for_people,
                                                        .columns = columns};
    free(runner->line);
    runner->line = mem_strdup(job->line);
    free(runner->title);
    runner->title = mem_strdup(job->title);
    runner->is_connected = runner->is_connected && strcmp(runner->endpoints, endpoints) == 0;
    free(runner->endpoints);
    runner->endpoints = mem_strdup(endpoints);
    runner->stopping = runner->ended = runner->answered = false;
    free(runner->question);
    runner->question = NULL;
    buf_clear(&runner->unfinished);
    buf_clear(&runner->input);
    buf_append_bytes(&runner->input, job->input);
    runner->is_running = pthread_create(&runner->thread, NULL, run_thread, runner) == 0;
    if (!runner->is_running) {
        runner->handler.on_output(runner->handler.context, BYTES_LITERAL("Error: cannot start a thread\n"));
        runner->handler.on_end(runner->handler.context, SHELL_FAILED);
    }
}

bool runner_comparisons_failed(const struct runner *runner)
{
    return runner->shell.comparisons_failed;
}

bool runner_can_undo(const struct runner *runner)
{
    return journal_has_last_command(runner->shell.journal);
}

void runner_answer(struct runner *runner, bool yes)
{
    pthread_mutex_lock(&runner->mutex);
    runner->answered = true;
    runner->answer = yes;
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
}

void runner_give(struct runner *runner, struct bytes line)
{
    pthread_mutex_lock(&runner->mutex);
    runner->answered = true;
    buf_append_bytes(&runner->input, line);
    buf_append_byte(&runner->input, '\n');
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
}

/* ---- What may be run ---- */

/* line->command is NULL if the text runs none. */
static struct invocation parse(const char *text, struct arena *arena)
{
    struct words words;
    struct invocation line = {.path = ""};
    if (txn_split_words(bytes_from_string(text), arena, &words)) (void)command_parse(&words, arena, &line);
    return line;
}

static enum app_place place_of(const char *text, struct arena *arena)
{
    struct words words, rest;
    struct command_path path;
    struct bytes unknown;
    if (!txn_split_words(bytes_from_string(text), arena, &words)) return APP_HERE;
    if (!command_find(&command_root, &words, arena, &path, &rest, &unknown)) return APP_NOWHERE;
    struct invocation line = parse(text, arena);
    /* In `txn if ... end`, the options are those of the operations. */
    if (command_of(&path) == &command_txn && (line.command != NULL || rest.count > 1)) return APP_FORM;
    if ((invocation_traits(&line).properties & COMMAND_NEEDS_TERMINAL) != 0) return APP_TERMINAL;
    /* If another output format is requested, the text is wanted and not a stream. */
    return line.command == &command_watch && !flag_changed(&line.flags, "write-out") ? APP_WATCH : APP_HERE;
}

enum app_place runner_place(const char *line)
{
    struct arena *arena = arena_new();
    enum app_place place = place_of(line, arena);
    arena_free(arena);
    return place;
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
    struct invocation parsed = parse(line, arena);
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

bool runner_writes(const char *line)
{
    struct arena *arena = arena_new();
    struct invocation parsed = parse(line, arena);
    bool writes = parsed.command != NULL && (invocation_traits(&parsed).properties & COMMAND_ONLY_READS) == 0;
    arena_free(arena);
    return writes;
}

bool runner_is_complete(const char *line)
{
    struct arena *arena = arena_new();
    struct invocation parsed = parse(line, arena);
    bool is_complete = parsed.command != NULL && parsed.words.count >= command_words_least(parsed.command) &&
                       parsed.words.count <= command_words_most(parsed.command);
    arena_free(arena);
    return is_complete;
}

const char *runner_refuses(const char *line, bool read_only)
{
    return read_only && runner_writes(line) ? "commands that can make changes are disabled by --read-only"
                                            : NULL;
}
