/* foreground_job: runs etcdctl on our terminal for commands that read from it: the interactive shell, a
 * transaction typed line by line, a value that ends with Control-D.
 *
 * The caller lends the terminal first (screen_lend) and takes it back when the job has ended. Only one job
 * runs at a time. The event loop continues meanwhile. */
#ifndef TUI_SCREEN_FOREGROUND_JOB_H
#define TUI_SCREEN_FOREGROUND_JOB_H

#include "base/error.h"
#include "net/loop.h"

struct foreground_job {
    uv_process_t process;
    bool is_running;
    /* Called when the job ends; set by the caller. A status of 128 + n means that signal n killed the job. */
    void (*on_end)(struct foreground_job *job, int status);
};

/* Starts the job. arguments[0] is a program's absolute path, or "etcdctl" to run this executable as etcdctl
 * (tui/main.c). Both lists are NULL terminated, and borrowed only for the call. */
struct error *foreground_job_start(struct foreground_job *job, struct loop *loop, char **arguments,
                                   char **environment) __attribute__((warn_unused_result));
/* Sends the signal to the job, if it is running. */
void foreground_job_signal(struct foreground_job *job, int number);

#endif
