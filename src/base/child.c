#include "base/child.h"

#include "base/thread.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static void close_all_but(int socket, int pipe)
{
    DIR *descriptors = opendir("/proc/self/fd");
    for (const struct dirent *entry; descriptors != NULL && (entry = readdir(descriptors)) != NULL;) {
        int descriptor = (int)strtol(entry->d_name, NULL, 10);
        if (descriptor != socket && descriptor != pipe && descriptor != dirfd(descriptors)) close(descriptor);
    }
    if (descriptors != NULL) closedir(descriptors);
    /* If /proc is missing, close all low descriptors. The parent has only just started, so it has no high ones. */
    for (int descriptor = 0; descriptors == NULL && descriptor < socket + FD_SETSIZE; descriptor++)
        if (descriptor != socket && descriptor != pipe) close(descriptor);
    for (int i = 0, null = open("/dev/null", O_RDWR); i <= STDERR_FILENO; i++) dup2(null, i);
}

/* Overwrites the command line, so that scripts that find a member by its arguments do not find this process too. The
 * arguments are contiguous in memory, from argv[0] on. */
static void set_process_title(const char *name)
{
    size_t size = 0;
    FILE *arguments = fopen("/proc/self/cmdline", "re");
    while (arguments != NULL && fgetc(arguments) != EOF) size++;
    if (arguments != NULL) (void)fclose(arguments);
    memset(program_invocation_name, 0, size);
    (void)snprintf(program_invocation_name, size, "%s", name);
    prctl(PR_SET_NAME, name);
}

/* ---- the spare process, which takes over if the child is killed ---- */

/* The pause before a process is replaced, so that a crash loop does not take a whole processor. */
enum { PAUSE_MILLISECONDS = 100 };

struct child {
    const char *name;
    void (*serve)(int socket, void *context);
    void *context;
    int socket;
    pid_t spare;  /* the standby process; -1 if fork failed */
    int lifeline; /* the writing end of a pipe, whose closing wakes the spare */
};

static bool is_closed_after_pause(int socket)
{
    return poll(&(struct pollfd){socket, POLLRDHUP, 0}, 1, PAUSE_MILLISECONDS) > 0;
}

/* Forks the standby process. Returns false in the calling process. In the standby, it blocks, and returns
 * true when the standby must take over. */
static bool fork_spare(struct child *child)
{
    int ends[2];
    child->spare = child->lifeline = -1;
    if (pipe2(ends, O_CLOEXEC) != 0) return false;

    child->lifeline = ends[1];
    child->spare = fork();
    close(ends[child->spare == 0 ? 1 : 0]);
    if (child->spare != 0) return false;

    struct pollfd watched[] = {{child->socket, POLLRDHUP, 0}, {ends[0], POLLIN, 0}};
    close_all_but(child->socket, ends[0]);
    setsid();
    set_process_title("etcd-spare");
    (void)TEMP_FAILURE_RETRY(poll(watched, 2, -1));
    if (is_closed_after_pause(child->socket)) _exit(0);
    close(ends[0]);
    return true;
}

static _Noreturn void run(struct child *child);

static void *replace_spares(void *context)
{
    struct child child = *(struct child *)context;
    for (;;) {
        if (child.spare > 0) (void)TEMP_FAILURE_RETRY(waitpid(child.spare, NULL, 0));
        if (child.lifeline >= 0) close(child.lifeline);
        if (is_closed_after_pause(child.socket)) return NULL;
        if (fork_spare(&child)) run(&child);
    }
}

static _Noreturn void run(struct child *child)
{
    while (fork_spare(child)) continue;
    set_process_title(child->name);

    pthread_t thread;
    bool has_thread = thread_start(&thread, NULL, replace_spares, child) == 0;
    child->serve(child->socket, child->context);

    shutdown(child->socket, SHUT_RDWR); /* ends the spare */
    if (has_thread) pthread_join(thread, NULL);
    _exit(0);
}

struct error *child_start(const char *name, void (*serve)(int socket, void *context), void *context,
                          int *socket, pid_t *process)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return error_system(errno, "create a socket for %s", name);

    *process = fork();
    if (*process == 0) {
        close(ends[0]);
        close_all_but(ends[1], -1);
        setsid();
        signal(SIGTERM, SIG_IGN);
        signal(SIGINT, SIG_IGN);
        signal(SIGCHLD, SIG_DFL);
        run(&(struct child){name, serve, context, .socket = ends[1]});
    }

    struct error *error = *process < 0 ? error_system(errno, "start %s", name) : NULL;
    close(ends[1]);
    if (error != NULL) close(ends[0]);
    *socket = error == NULL ? ends[0] : -1;
    return error;
}
