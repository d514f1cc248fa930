/* terminal: connects the screen and the keyboard to the event loop: input, signals, and lending the terminal
 * to etcdctl for a while (foreground_job.h).
 *
 * While the terminal is lent, nothing is drawn and no keys are read. The loop continues. */
#ifndef TUI_SCREEN_TERMINAL_H
#define TUI_SCREEN_TERMINAL_H

#include "tui/screen/canvas.h"
#include "tui/screen/foreground_job.h"
#include "tui/screen/input.h"

enum { TERMINAL_SIGNALS = 5 };

struct terminal_handler {
    void *context;
    void (*on_input)(void *context, const struct input *input);
    /* Called after all pending input is handled, after a resize, and when a foreground job has returned the
     * terminal. */
    void (*draw)(void *context);
    void (*end)(void *context, int status); /* the terminal was closed (0), or signal n arrived (128 + n) */
    /* Called when the program started by terminal_lend exits; may be NULL. */
    void (*on_job_end)(void *context, int status);
};

enum terminal_lent { TERMINAL_OURS, TERMINAL_LENT, TERMINAL_SHOWS_OUTPUT };

struct terminal {
    struct loop *loop;
    struct terminal_handler handler;
    uv_poll_t keyboard;
    uv_signal_t signals[TERMINAL_SIGNALS];
    struct loop_timer escape_timer;
    struct foreground_job job;
    enum terminal_lent lent;
    bool waits; /* after the job has ended, wait for Enter so that its output can be read */
    int end_status;
    bool ends;
};

/* Call this after screen_open. */
void terminal_open(struct terminal *terminal, struct loop *loop, const struct terminal_handler *handler);
/* Call this before freeing the loop. The struct must stay valid until the loop has been freed. */
void terminal_close(struct terminal *terminal);
void terminal_show(struct terminal *terminal, const struct canvas *canvas);
/* Runs a program on the terminal. If `title` is not NULL, it is printed first, and the program's output stays until
 * the user presses Enter. Without a title, the output stays only if the program fails. */
struct error *terminal_lend(struct terminal *terminal, char **arguments, char **environment,
                            const char *title) __attribute__((warn_unused_result));

#endif
