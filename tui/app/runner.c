#include "tui/app/runner.h"

#include "base/memory.h"
#include "base/moment.h"
#include "net/loop.h"
#include "shell/base/command.h"
#include "shell/base/shell.h"
#include "shell/commands/txn_grammar.h"
#include "shell/commands/watch.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

enum {
    OUTPUT_HIGH = 1024 * 1024, /* the command waits while more than this is unread */
    UNFINISHED_MAX = 256,
};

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
    char *line, *endpoints;

    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t changed;
    struct buf output;
    char *question;
    bool question_is_told, question_is_secret, answered, answer;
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
static bool ask(struct runner *runner, const char *question, bool is_secret)
{
    free(runner->question);
    runner->question = mem_strdup(question);
    runner->question_is_secret = is_secret;
    runner->question_is_told = runner->answered = runner->answer = false;
    uv_async_send(&runner->wake);
    while (!runner->answered && !runner->stopping) pthread_cond_wait(&runner->changed, &runner->mutex);
    return runner->answered;
}

static bool confirm(void *context, const char *question)
{
    struct runner *runner = context;
    pthread_mutex_lock(&runner->mutex);
    bool yes = ask(runner, question, false) && runner->answer;
    pthread_mutex_unlock(&runner->mutex);
    return yes;
}

/* If a command prints a prompt such as "Password: " and then reads, the user is asked. Otherwise its input
 * ends. */
static long read_input(void *context, void *at, size_t size)
{
    struct runner *runner = context;
    pthread_mutex_lock(&runner->mutex);
    if (runner->input.size == 0 && runner->unfinished.size > 0 && !runner->stopping)
        (void)ask(runner, buf_string(&runner->unfinished), true);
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
        shell_fail(&runner->shell, SHELL_FAILED, "a quoted text is malformed");
    else
        status = connect_session(runner);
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

static void on_wake(uv_async_t *wake)
{
    struct runner *runner = wake->data;
    pthread_mutex_lock(&runner->mutex);
    struct buf output = runner->output;
    runner->output = (struct buf){0};
    char *question =
        runner->question != NULL && !runner->question_is_told ? mem_strdup(runner->question) : NULL;
    runner->question_is_told = true;
    bool is_secret = runner->question_is_secret;
    bool ended = runner->ended;
    int status = runner->status;
    pthread_cond_broadcast(&runner->changed);
    pthread_mutex_unlock(&runner->mutex);
    if (output.size > 0) runner->handler.on_output(runner->handler.context, buf_bytes(&output));
    if (question != NULL && is_secret)
        runner->handler.on_secret(runner->handler.context, question);
    else if (question != NULL)
        runner->handler.on_question(runner->handler.context, question);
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
                                    .confirm = confirm,
                                    .context = runner,
                                    .manner = SHELL_CONVERSING};
    shell_init(&runner->shell, streams, environment);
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
    shell_deinit(&runner->shell);
    pthread_mutex_destroy(&runner->mutex);
    pthread_cond_destroy(&runner->changed);
    buf_deinit(&runner->output);
    buf_deinit(&runner->input);
    buf_deinit(&runner->unfinished);
    free(runner->question);
    free(runner->line);
    free(runner->endpoints);
    uv_close((uv_handle_t *)&runner->wake, on_wake_closed);
}

void runner_start(struct runner *runner, const char *endpoints, const char *line, struct bytes input,
                  size_t columns)
{
    assert(!runner->is_running);
    bool for_people = columns > 0;
    runner->shell.streams.style = (struct output_style){.readable = for_people,
                                                        .for_people = for_people,
                                                        .on_terminal = for_people,
                                                        .columns = columns};
    free(runner->line);
    runner->line = mem_strdup(line);
    runner->is_connected = runner->is_connected && strcmp(runner->endpoints, endpoints) == 0;
    free(runner->endpoints);
    runner->endpoints = mem_strdup(endpoints);
    runner->stopping = runner->ended = runner->answered = false;
    free(runner->question);
    runner->question = NULL;
    buf_clear(&runner->unfinished);
    buf_clear(&runner->input);
    buf_append_bytes(&runner->input, input);
    runner->is_running = pthread_create(&runner->thread, NULL, run_thread, runner) == 0;
    if (!runner->is_running) {
        runner->handler.on_output(runner->handler.context, BYTES_LITERAL("Error: no thread for it\n"));
        runner->handler.on_end(runner->handler.context, SHELL_FAILED);
    }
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

static const char *const harmless[] = {
    "get",        "watch",           "endpoint health",  "endpoint status", "endpoint hashkv", "member list",
    "alarm list", "version",         "lease timetolive", "lease list",      "user list",       "user get",
    "role list",  "role get",        "auth status",      "diagnose",        "options",         "help",
    "completion", "snapshot status", "client list",      "client get",      "client requests", "slowlog",
};

static bool is_in(const char *const *list, size_t count, const char *path)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(list[i], path) == 0) return true;
    return false;
}

/* The parsed command line. */
struct parsed {
    const char *path; /* "" if it names no command, or its arguments are invalid */
    bool is_unknown;  /* there is no such command */
    struct words words;
    struct flag_set flags;
    bool has_separator;
};

static struct parsed parse(const char *line, struct arena *arena)
{
    struct parsed parsed = {.path = ""};
    struct words words = {.items = NULL}, rest;
    struct command_path path;
    struct bytes unknown;
    struct buf reason = {0};
    if (!txn_split_words(bytes_from_string(line), arena, &words)) return parsed;
    parsed.is_unknown = !command_find(&command_root, &words, arena, &path, &rest, &unknown);
    if (parsed.is_unknown || command_of(&path)->run == NULL) return parsed;
    command_flags(&path, arena, true, &parsed.flags);
    if (flag_set_parse(&parsed.flags, &rest, &parsed.words, &reason) == FLAG_PARSED)
        parsed.path = command_path_text(&path, arena);
    buf_deinit(&reason);
    for (size_t i = 0; i < words.count; i++)
        parsed.has_separator |= strcmp(word_string(&words, i), "--") == 0;
    return parsed;
}

static enum app_place place_of(const struct parsed *parsed)
{
    static const char *const terminal[] = {"lock", "elect"};
    const char *path = parsed->path;
    const struct flag_value *interactive = flag_find(&parsed->flags, "interactive");
    bool is_interactive = interactive != NULL && flag_bool(&parsed->flags, "interactive");
    if (strcmp(path, "txn") == 0) return APP_FORM;
    if (is_in(terminal, sizeof(terminal) / sizeof(terminal[0]), path)) return APP_TERMINAL;
    if (strcmp(path, "watch") == 0 && (is_interactive || parsed->has_separator)) return APP_TERMINAL;
    /* If another output format is requested, the text is wanted and not a stream. */
    if (strcmp(path, "watch") == 0 && !flag_changed(&parsed->flags, "write-out")) return APP_WATCH;
    if (strcmp(path, "put") == 0 && parsed->words.count == 1 && !flag_bool(&parsed->flags, "ignore-value"))
        return APP_TERMINAL;
    /* With --interactive=false, `user add` reads the password from its input. */
    if (strncmp(path, "user ", 5) == 0 && interactive != NULL && !is_interactive) return APP_TERMINAL;
    return APP_HERE;
}

enum app_place runner_place(const char *line)
{
    struct arena *arena = arena_new();
    struct parsed parsed = parse(line, arena);
    enum app_place place = parsed.is_unknown     ? APP_NOWHERE
                           : parsed.path[0] == 0 ? APP_HERE
                                                 : place_of(&parsed);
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
    struct parsed parsed = parse(line, arena);
    const struct invocation invocation = {.path = parsed.path, .flags = parsed.flags, .words = parsed.words};
    struct watch_request request;
    bool refusable;
    struct stream *stream = NULL;
    if (parsed.path[0] == 0)
        buf_append_string(reason, "this is no watch: KEY, or --prefix KEY, or --rev=REVISION KEY");
    else if (watch_request_read(&invocation, NULL, arena, &request, &refusable, reason) == SHELL_OK)
        stream = stream_new(request.options.key, request.options.range_end, request.options.start_revision);
    if (stream != NULL && flag_changed(&parsed.flags, "at") &&
        !read_start_time(&parsed.flags, stream, reason)) {
        stream_free(stream);
        stream = NULL;
    }
    arena_free(arena);
    return stream;
}

const char *runner_refuses(const char *line, bool read_only)
{
    if (!read_only) return NULL;
    struct arena *arena = arena_new();
    struct parsed parsed = parse(line, arena);
    bool refused =
        parsed.path[0] != 0 && !is_in(harmless, sizeof(harmless) / sizeof(harmless[0]), parsed.path);
    bool runs_program = strcmp(parsed.path, "watch") == 0 && parsed.has_separator;
    arena_free(arena);
    return refused || runs_program ? "commands that may change something are off: --read-only" : NULL;
}
