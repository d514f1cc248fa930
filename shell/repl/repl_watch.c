/* Background watches of the interactive shell.
 *
 * The events of all of them arrive in one inbox and are printed above the edited line. A watch with a command
 * has its own inbox and thread, which runs the command for one event after the other. The command's output
 * arrives through a pipe. */
#include "shell/repl/repl_internal.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/text.h"
#include "base/thread.h"
#include "client/times.h"
#include "net/loop.h"
#include "shell/base/value_options.h"
#include "shell/commands/commands.h"
#include "shell/present/present_value.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { VALUE_WIDTH = 60 };

struct repl_watch {
    int64_t asked_at; /* when a member was last asked for the times of events */
    bool is_fresh;    /* at that time, the events were less than a second old */
    unsigned number;  /* 0: unused */
    struct arena *arena;
    struct watch_request request;
    const char *text;
    struct blocking_source *source;

    /* For a watch with a command: */
    bool has_thread;
    _Atomic bool stops;
    pthread_t thread;
    struct blocking_inbox *inbox;
    char **environment;
    struct program_background place;
    int output;      /* the reading end of the pipe with the command's output */
    struct buf line; /* an incomplete line of output */
};

struct repl_watches {
    struct repl_watch slots[REPL_WATCHES_MAX];
    unsigned next_number;
};

void repl_format_number(struct buf *out, int64_t number)
{
    char digits[32];
    int size = snprintf(digits, sizeof(digits), "%lld", (long long)number);
    for (int i = 0; i < size; i++) {
        buf_append_byte(out, (uint8_t)digits[i]);
        int left = size - 1 - i;
        if (left > 0 && left % 3 == 0 && digits[i] != '-') buf_append_byte(out, ',');
    }
}

void repl_format_value(struct repl *repl, struct buf *out, struct bytes value, size_t width)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, value);
    /* Show printable text without quotes, even if it contains quote characters. Quote only a value that is
     * empty, is not UTF-8, or has control characters. */
    bool plain = text_is_utf8(value);
    for (size_t i = 0; i < value.size && plain; i++) plain = value.data[i] >= ' ' && value.data[i] != 0x7f;
    struct bytes shown = plain && value.size > 0 ? value : buf_bytes(&quoted);
    size_t columns = 0, at = 0;
    while (at < shown.size && columns < width) {
        uint32_t code_point;
        size_t size = text_utf8_decode(bytes_skip(shown, at), &code_point);
        at += size == 0 ? 1 : size;
        columns++;
    }
    buf_append(out, shown.data, at);
    if (at < shown.size) buf_append_string(out, repl->utf8 ? "…" : "...");
    buf_deinit(&quoted);
}

static struct repl_watches *watches_of(struct repl *repl)
{
    if (repl->watches == NULL) {
        repl->watches = mem_zalloc(1, sizeof(*repl->watches));
        repl->watches->next_number = 1;
    }
    return repl->watches;
}

static struct repl_watch *find_free_slot(struct repl *repl)
{
    for (size_t i = 0; i < REPL_WATCHES_MAX; i++)
        if (watches_of(repl)->slots[i].number == 0) return &repl->watches->slots[i];
    return NULL;
}

static void release_watch(struct repl_watch *watch)
{
    if (watch->has_thread) {
        watch->stops = true;
        /* Close the pipe first, or the command might block on writing to it. */
        close(watch->output);
        int process = watch->place.process;
        if (process != 0) kill(-process, SIGTERM);
        pthread_join(watch->thread, NULL);
        blocking_inbox_free(watch->inbox);
        buf_deinit(&watch->line);
    }
    watch_request_deinit(&watch->request);
    arena_free(watch->arena);
    watch->number = 0;
    watch->has_thread = false;
}

/* ---- Watches that run a command for each event ---- */

static void write_line(int descriptor, const char *text)
{
    struct buf line = {0};
    buf_printf(&line, "%s\n", text);
    ssize_t written = write(descriptor, line.data, line.size);
    (void)written; /* this fails only if the watch is being removed, when nobody reads the output */
    buf_deinit(&line);
}

static void run_for_events(struct repl_watch *watch, const Etcdserverpb__WatchResponse *response)
{
    int64_t revision = response->header != NULL ? response->header->revision : 0;
    for (size_t i = 0; i < response->n_events && !watch->stops; i++) {
        struct buf reason = {0};
        if (watch_run_command(&watch->request, watch->environment, revision, response->events[i],
                              &watch->place, &reason) != SHELL_OK)
            write_line(watch->place.output, buf_string(&reason));
        buf_deinit(&reason);
    }
}

static void *run_commands(void *context)
{
    struct repl_watch *watch = context;
    for (bool goes_on = true; goes_on;) {
        struct blocking_event event;
        if (blocking_next(watch->inbox, 0, &event) != BLOCKING_EVENT) {
            /* Ignore the interrupt and keep watching: Ctrl-C is meant for the command in the foreground. */
            nanosleep(&(struct timespec){.tv_nsec = 20 * MILLISECOND}, NULL);
            continue;
        }
        goes_on = event.kind != CLIENT_EVENT_END;
        if (goes_on) {
            run_for_events(watch, (const Etcdserverpb__WatchResponse *)event.response);
        } else if (event.error != NULL) {
            struct buf text = {0};
            client_error_format(&text, event.error);
            write_line(watch->place.output, buf_string(&text));
            buf_deinit(&text);
        }
        blocking_event_deinit(&event);
    }
    close(watch->place.output);
    return NULL;
}

static bool start_thread(struct repl *repl, struct repl_watch *watch)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        repl_fail(repl, "pipe: %s", strerror(errno));
        return false;
    }
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    watch->output = ends[0];
    watch->place.output = ends[1];
    watch->environment = repl->shell->environment;
    watch->inbox = blocking_inbox_new(repl->shell->session);
    watch->source = blocking_watch(watch->inbox, &watch->request.options, watch);
    /* Signals are handled by the main thread. */
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    watch->has_thread = thread_start(&watch->thread, "watch", run_commands, watch) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (watch->has_thread) return true;
    blocking_inbox_free(watch->inbox);
    close(ends[0]);
    close(ends[1]);
    repl_fail(repl, "cannot start a thread");
    return false;
}

/* ---- Starting and stopping ---- */

/* Reads the line into the watch's request. Returns false after the error was printed. */
static bool read_request(struct repl *repl, struct repl_watch *watch, const struct words *words)
{
    struct invocation line;
    struct buf reason = {0};
    bool refusable, good = command_read(&command_root, words, NULL, watch->arena, &line) == COMMAND_PARSED;
    if (line.command != &command_watch) {
        repl_fail(repl, "only watch runs in the background");
        return false;
    }
    buf_append_bytes(&reason, line.mistake);
    if (good && shell_needs_own_client(repl->shell, &line.flags)) {
        buf_append_string(
            &reason,
            "a background watch uses the shell's connection; change that with \\endpoints or \\login");
        good = false;
    }
    if (good &&
        watch_request_read(&line, NULL, watch->arena, &watch->request, &refusable, &reason) != SHELL_OK)
        good = false;
    if (!good) repl_fail(repl, "%s", buf_string(&reason));
    buf_deinit(&reason);
    return good &&
           watch_request_find_start(repl->shell, &line, repl->shell->session, &watch->request) == SHELL_OK;
}

int repl_watch_start(struct repl *repl, const struct words *words, const char *text)
{
    struct repl_watch *watch = find_free_slot(repl);
    if (watch == NULL)
        return repl_fail(repl, "%d watches are already running; \\unwatch N stops one", REPL_WATCHES_MAX);
    *watch = (struct repl_watch){.arena = arena_new()};
    bool good = read_request(repl, watch, words);
    if (good && watch->request.command.count > 0) good = start_thread(repl, watch);
    if (!good) {
        release_watch(watch);
        return SHELL_FAILED;
    }
    if (!watch->has_thread) {
        if (repl->inbox == NULL) repl->inbox = blocking_inbox_new(repl->shell->session);
        watch->source = blocking_watch(repl->inbox, &watch->request.options, watch);
    }
    watch->number = watches_of(repl)->next_number++;
    watch->text = arena_strdup(watch->arena, repl_without_secret(text, watch->arena));
    struct buf key = {0};
    repl_format_value(repl, &key, watch->request.options.key, VALUE_WIDTH);
    repl_print(repl, "watch %u on %s%s started\n", watch->number, buf_string(&key),
               watch->request.options.range_end.size > 0 ? (repl->utf8 ? "…" : "...") : "");
    buf_deinit(&key);
    return SHELL_OK;
}

int repl_watch_stop(struct repl *repl, unsigned number)
{
    for (size_t i = 0; i < REPL_WATCHES_MAX; i++) {
        struct repl_watch *watch = &watches_of(repl)->slots[i];
        if (watch->number != number || number == 0) continue;
        /* The END event that follows frees the entry. */
        blocking_source_cancel(watch->source);
        return SHELL_OK;
    }
    return repl_fail(repl, "there is no watch %u", number);
}

void repl_watch_stop_all(struct repl *repl, const char *reason)
{
    if (repl->watches == NULL) return;
    for (size_t i = 0; i < REPL_WATCHES_MAX; i++) {
        struct repl_watch *watch = &repl->watches->slots[i];
        if (watch->number == 0) continue;
        if (reason != NULL)
            repl_say(repl, "[watch %u] ended: %s; to start it again: %s\n", watch->number, reason,
                     watch->text);
        if (watch->has_thread) blocking_source_cancel(watch->source);
    }
    blocking_inbox_free(repl->inbox);
    repl->inbox = NULL;
    for (size_t i = 0; i < REPL_WATCHES_MAX; i++)
        if (repl->watches->slots[i].number != 0) release_watch(&repl->watches->slots[i]);
    free(repl->watches);
    repl->watches = NULL;
}

void repl_watch_list(struct repl *repl)
{
    bool any = false;
    for (size_t i = 0; i < REPL_WATCHES_MAX; i++) {
        const struct repl_watch *watch = &watches_of(repl)->slots[i];
        if (watch->number == 0) continue;
        repl_print(repl, "%3u  %s\n", watch->number, watch->text);
        any = true;
    }
    if (!any) repl_print(repl, "no watches\n");
}

/* ---- Printing the events and command output that have arrived ---- */

size_t repl_watch_descriptors(struct repl *repl, int *descriptors, size_t room)
{
    size_t count = 0;
    if (repl->inbox != NULL && room > 0) descriptors[count++] = blocking_inbox_descriptor(repl->inbox);
    for (size_t i = 0; repl->watches != NULL && i < REPL_WATCHES_MAX && count < room; i++)
        if (repl->watches->slots[i].number != 0 && repl->watches->slots[i].has_thread)
            descriptors[count++] = repl->watches->slots[i].output;
    return count;
}

static void show_event(struct repl *repl, const struct repl_watch *watch, const Mvccpb__Event *event,
                       struct time_period made)
{
    if (event->kv == NULL) return;
    struct buf line = {0};
    bool deleted = event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
    buf_printf(&line, "[watch %u] %s ", watch->number, deleted ? "DELETE" : "PUT");
    repl_format_value(repl, &line, message_bytes(event->kv->key), VALUE_WIDTH);
    const struct value_options options = value_options_of_session(repl->shell);
    if (!deleted) buf_append_byte(&line, ' ');
    if (!deleted &&
        !present_value_summary(&line, event->kv, event->prev_kv, &options, repl->utf8 ? "→" : "->")) {
        if (event->prev_kv != NULL) {
            repl_format_value(repl, &line, message_bytes(event->prev_kv->value), VALUE_WIDTH);
            buf_append_string(&line, repl->utf8 ? " → " : " -> ");
        }
        repl_format_value(repl, &line, message_bytes(event->kv->value), VALUE_WIDTH);
    }
    buf_append_string(&line, "   rev ");
    repl_format_number(&line, event->kv->mod_revision);
    const struct moment_text time = times_period_text(made, clock_wall());
    if (time.text[0] != 0) buf_printf(&line, "  %s", time.text);
    repl_print(repl, "%s\n", buf_string(&line));
    buf_deinit(&line);
}

/* Prints a response's events with their times. The times come from a member, because events may be
 * historical, or may have waited while a command ran. To save calls, the member is not asked again for a
 * second if the events were fresh, or if it did not know their times. */
static void show_response(struct repl *repl, struct repl_watch *watch,
                          const Etcdserverpb__WatchResponse *response, struct arena *arena)
{
    int64_t *revisions = arena_alloc(arena, (response->n_events + 1) * sizeof(*revisions));
    struct time_period *times = arena_zalloc(arena, (response->n_events + 1) * sizeof(*times));
    for (size_t i = 0; i < response->n_events; i++)
        revisions[i] = response->events[i]->kv == NULL ? 0 : response->events[i]->kv->mod_revision;
    int64_t now = clock_wall();
    if (now - watch->asked_at > SECOND) {
        times_of_revisions(repl->shell->session, revisions, response->n_events, SECOND, times);
        int64_t last = time_period_moment(times[response->n_events - 1]);
        watch->is_fresh = now - last < SECOND;
        watch->asked_at = last == 0 || watch->is_fresh ? clock_wall() : 0;
    }
    for (size_t i = 0; i < response->n_events; i++)
        show_event(repl, watch, response->events[i],
                   times[i].latest == 0 && watch->is_fresh ? (struct time_period){now, now} : times[i]);
}

static void show_end(struct repl *repl, struct repl_watch *watch, const struct client_error *error)
{
    struct buf text = {0};
    /* If the user ended the watch, no reason is printed. */
    if (error != NULL && !(error->local && error->code == GRPC_CANCELED)) client_error_format(&text, error);
    repl_print(repl, "[watch %u] ended%s%s\n", watch->number, text.size > 0 ? ": " : "", buf_string(&text));
    watch_explain_denial(repl->shell, repl->shell->session, &watch->request, error);
    buf_deinit(&text);
    release_watch(watch);
}

static bool show_events(struct repl *repl, void (*prepare)(void))
{
    bool any = false;
    struct blocking_event event;
    while (repl->inbox != NULL && blocking_next(repl->inbox, client_now(), &event) == BLOCKING_EVENT) {
        struct repl_watch *watch = event.tag;
        if (!any) prepare();
        any = true;
        if (event.kind == CLIENT_EVENT_END) {
            show_end(repl, watch, event.error);
        } else {
            const Etcdserverpb__WatchResponse *response = (const Etcdserverpb__WatchResponse *)event.response;
            if (response->n_events > 0) show_response(repl, watch, response, event.arena);
        }
        blocking_event_deinit(&event);
    }
    return any;
}

/* Prints the complete lines that the watch's command has written. */
static bool show_command_output(struct repl *repl, struct repl_watch *watch, void (*prepare)(void))
{
    enum { CHUNK = 4096, LINE_MAX_SHOWN = 64 * 1024 };
    bool any = false;
    ssize_t size = read(watch->output, buf_reserve(&watch->line, CHUNK), CHUNK);
    if (size > 0) watch->line.size += (size_t)size;
    bool ended = size == 0;
    for (;;) {
        const uint8_t *end = bytes_find_byte(buf_bytes(&watch->line), '\n');
        if (end == NULL && (watch->line.size == 0 || (!ended && watch->line.size < LINE_MAX_SHOWN))) break;
        size_t length = end == NULL ? watch->line.size : (size_t)(end - watch->line.data);
        if (!any) prepare();
        any = true;
        repl_print(repl, "[watch %u] %.*s\n", watch->number, (int)length, (const char *)watch->line.data);
        buf_consume(&watch->line, end == NULL ? length : length + 1);
    }
    if (!ended) return any;
    if (!any) prepare();
    repl_print(repl, "[watch %u] ended\n", watch->number);
    release_watch(watch);
    return true;
}

bool repl_watch_show(struct repl *repl, void (*prepare)(void))
{
    bool any = show_events(repl, prepare);
    for (size_t i = 0; repl->watches != NULL && i < REPL_WATCHES_MAX; i++) {
        struct repl_watch *watch = &repl->watches->slots[i];
        if (watch->number != 0 && watch->has_thread && show_command_output(repl, watch, prepare)) any = true;
    }
    return any;
}
