#include "tui/screen/terminal.h"

#include "base/container.h"
#include "base/duration.h"
#include "tui/screen/screen.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* How long to wait after an ESC for the rest of an escape sequence. That is enough for a slow connection, and too short
 * to notice. */
#define ESCAPE_TIMEOUT (200 * MILLISECOND)

static const int signal_numbers[TERMINAL_SIGNALS] = {SIGWINCH, SIGINT, SIGTERM, SIGHUP, SIGCONT};

static void end(struct terminal *terminal, int status)
{
    terminal->handler.end(terminal->handler.context, status);
}

static void redraw(struct terminal *terminal)
{
    terminal->handler.draw(terminal->handler.context);
}

void terminal_show(struct terminal *terminal, const struct canvas *canvas)
{
    if (terminal->lent == TERMINAL_OURS) screen_show(canvas);
}

/* ---- Input ---- */

/* Suspends the program for Control-Z, which sends no signal in raw mode. Returns when the shell resumes it. */
static void suspend(void)
{
    screen_lend();
    (void)kill(0, SIGTSTP);
    screen_reclaim();
}

static void read_keys(struct terminal *terminal)
{
    struct input input;
    bool any = false;
    while (terminal->lent == TERMINAL_OURS && screen_read(&input)) {
        if (input.key == INPUT_NONE) continue;
        if (input.key == INPUT_CONTROL('Z'))
            suspend();
        else if (input.key != INPUT_REDRAW)
            terminal->handler.on_input(terminal->handler.context, &input);
        any = true;
    }
    if (screen_holds_escape())
        loop_timer_set(terminal->loop, &terminal->escape_timer, clock_monotonic() + ESCAPE_TIMEOUT);
    else
        loop_timer_clear(terminal->loop, &terminal->escape_timer);
    if (any && terminal->lent == TERMINAL_OURS) redraw(terminal);
}

static void on_escape_timer(struct loop *loop, struct loop_timer *timer)
{
    struct terminal *terminal = CONTAINER(timer, struct terminal, escape_timer);
    struct input input;
    (void)loop;
    screen_release_escape(&input);
    terminal->handler.on_input(terminal->handler.context, &input);
    read_keys(terminal);
    if (terminal->lent == TERMINAL_OURS) redraw(terminal);
}

static void reclaim(struct terminal *terminal)
{
    terminal->lent = TERMINAL_OURS;
    screen_reclaim();
    redraw(terminal);
}

static void on_keyboard(uv_poll_t *poll, int status, int events)
{
    struct terminal *terminal = poll->data;
    /* A closed terminal shows as a poll error or a disconnect. */
    if (status < 0 || (events & UV_DISCONNECT) != 0) {
        end(terminal, 0);
    } else if (terminal->lent == TERMINAL_SHOWS_OUTPUT) {
        char line[256]; /* the terminal is not in raw mode now, so it delivers whole lines */
        if (read(STDIN_FILENO, line, sizeof(line)) >= 0) reclaim(terminal);
    } else {
        read_keys(terminal);
    }
}

static void listen_to_keys(struct terminal *terminal)
{
    uv_poll_start(&terminal->keyboard, UV_READABLE | UV_DISCONNECT, on_keyboard);
}

/* ---- Foreground jobs ---- */

static void on_job_end(struct foreground_job *job, int status)
{
    struct terminal *terminal = CONTAINER(job, struct terminal, job);
    if (terminal->ends) {
        end(terminal, terminal->end_status);
        return;
    }
    listen_to_keys(terminal);
    if (terminal->handler.on_job_end != NULL) terminal->handler.on_job_end(terminal->handler.context, status);
    if (terminal->waits || status != 0) {
        terminal->lent = TERMINAL_SHOWS_OUTPUT;
        if (status != 0) printf("\n(exit status %d)", status);
        printf("\nPress Enter to return to etcdtop. ");
        fflush(stdout);
    } else {
        reclaim(terminal);
    }
}

struct error *terminal_lend(struct terminal *terminal, char **arguments, char **environment,
                            const char *title)
{
    uv_poll_stop(&terminal->keyboard);
    screen_lend();
    terminal->lent = TERMINAL_LENT;
    terminal->waits = title != NULL;
    printf("\n%s%s", title != NULL ? title : "", title != NULL ? "\n" : "");
    fflush(stdout);
    terminal->job.on_end = on_job_end;
    struct error *error = foreground_job_start(&terminal->job, terminal->loop, arguments, environment);
    if (error != NULL) {
        listen_to_keys(terminal);
        reclaim(terminal);
    }
    return error;
}

/* ---- Signals ---- */

static void on_signal(uv_signal_t *handle, int number)
{
    struct terminal *terminal = handle->data;
    bool ends = number != SIGWINCH && number != SIGCONT;
    if (terminal->lent != TERMINAL_OURS) {
        /* While the job runs, Control-C is meant for the job. */
        if (!ends || (number == SIGINT && terminal->job.is_running)) return;
        if (!terminal->job.is_running) {
            if (number == SIGINT)
                reclaim(terminal);
            else
                end(terminal, 128 + number);
            return;
        }
        foreground_job_signal(&terminal->job, terminal->ends ? SIGKILL : number);
        terminal->ends = true;
        terminal->end_status = 128 + number;
    } else if (ends) {
        end(terminal, 128 + number);
    } else {
        screen_resized();
        if (number == SIGCONT) screen_resume();
        redraw(terminal);
    }
}

/* ---- Opening and closing ---- */

void terminal_open(struct terminal *terminal, struct loop *loop, const struct terminal_handler *handler)
{
    uv_loop_t *uv = loop_uv(loop);
    terminal->loop = loop;
    terminal->handler = *handler;
    terminal->escape_timer.run = on_escape_timer;
    /* Restore the file flags after uv_poll_init. It makes the terminal non-blocking, which would also affect our
     * output and every program that shares the terminal. */
    int flags = fcntl(STDIN_FILENO, F_GETFL);
    uv_poll_init(uv, &terminal->keyboard, STDIN_FILENO);
    if (flags >= 0) (void)fcntl(STDIN_FILENO, F_SETFL, flags);
    terminal->keyboard.data = terminal;
    listen_to_keys(terminal);
    for (size_t i = 0; i < TERMINAL_SIGNALS; i++) {
        uv_signal_init(uv, &terminal->signals[i]);
        terminal->signals[i].data = terminal;
        uv_signal_start(&terminal->signals[i], on_signal, signal_numbers[i]);
    }
}

void terminal_close(struct terminal *terminal)
{
    loop_timer_clear(terminal->loop, &terminal->escape_timer);
    if (terminal->job.is_running) uv_close((uv_handle_t *)&terminal->job.process, NULL);
    uv_close((uv_handle_t *)&terminal->keyboard, NULL);
    for (size_t i = 0; i < TERMINAL_SIGNALS; i++) uv_close((uv_handle_t *)&terminal->signals[i], NULL);
}
