/* Runs the program after | when a frontend such as etcdtop owns the terminal. The program has no controlling
 * terminal, and a thread forwards its output to the frontend. */
#include "shell/repl/repl_internal.h"

#include "base/memory.h"
#include "base/thread.h"
#include "shell/base/program.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

struct repl_filter {
    struct repl *repl;
    pid_t process, outer_group;
    int output;
    _Atomic(bool) stops_command; /* interrupt the command when the program exits */
    pthread_t thread;
};

static void *pass_output(void *context)
{
    struct repl_filter *filter = context;
    const struct repl_frontend *frontend = filter->repl->frontend;
    struct pollfd ready[] = {{.fd = filter->output, .events = POLLIN},
                             {.fd = repl_interrupt_descriptor(filter->repl), .events = POLLIN}};
    while (!repl_was_interrupted(filter->repl)) {
        char text[4096];
        if (poll(ready, 2, -1) <= 0 || ready[0].revents == 0) continue;
        ssize_t size = read(filter->output, text, sizeof(text));
        if (size <= 0) break;
        frontend->write(frontend->context, bytes_of(text, (size_t)size));
    }
    if (repl_was_interrupted(filter->repl)) kill(-filter->process, SIGKILL);

    /* In `watch k | head -1`, the watch must stop when head exits. */
    siginfo_t end;
    while (waitid(P_PID, (id_t)filter->process, &end, WEXITED | WNOWAIT) != 0 && errno == EINTR) {
    }
    if (filter->stops_command) shell_interrupt(filter->repl->shell);
    return NULL;
}

/* Frees the filter, and returns the status of its process. */
static int finish(struct repl_filter *filter)
{
    int status = -1;
    filter->repl->filter_group = filter->outer_group;
    while (filter->process > 0 && waitpid(filter->process, &status, 0) < 0 && errno == EINTR) {
    }
    if (filter->output >= 0) close(filter->output);
    free(filter);
    return status;
}

struct error *repl_filter_open(struct repl *repl, const char *program, bool is_endless)
{
    int input[2], output[2] = {-1, -1};
    if (pipe2(input, O_CLOEXEC) != 0) return error_system(errno, "pipe");
    FILE *file = fdopen(input[1], "w");
    int failure = file != NULL && pipe2(output, O_CLOEXEC) == 0 ? 0 : errno;

    struct repl_filter *filter = mem_zalloc(1, sizeof(*filter));
    *filter = (struct repl_filter){.repl = repl,
                                   .outer_group = repl->filter_group,
                                   .output = output[0],
                                   .stops_command = is_endless};
    char name[] = "/bin/sh", option[] = "-c", *arguments[] = {name, option, (char *)(uintptr_t)program, NULL};
    if (failure == 0)
        failure = program_start(&filter->process, name, arguments, environ, input[0], output[1]);
    close(input[0]);
    if (output[1] >= 0) close(output[1]);

    repl->filter_group = filter->process;
    if (failure == 0) failure = thread_start(&filter->thread, "filter", pass_output, filter);
    if (failure == 0) {
        repl->output.filter = filter;
        repl->output.file = file;
        return NULL;
    }

    (void)(file != NULL ? fclose(file) : close(input[1]));
    if (filter->process > 0) kill(-filter->process, SIGKILL);
    finish(filter);
    return error_system(failure, "/bin/sh");
}

int repl_filter_close(struct repl *repl)
{
    struct repl_filter *filter = repl->output.filter;
    filter->stops_command = false;
    fclose(repl->output.file);
    pthread_join(filter->thread, NULL);
    return finish(filter);
}
