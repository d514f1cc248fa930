/* The guard is forked from a process with threads, so it allocates no memory and takes no lock. */
#include "shell/base/job.h"

#include "base/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* SIGKILL is repeated at this interval, for the processes that were forked meanwhile. */
#define KILL_INTERVAL (100 * MILLISECOND)

enum { GENERATIONS_MAX = 4096, LISTING_SIZE = 8192, STAT_SIZE = 256, NAME_SIZE = 32, DECIMAL = 10 };

/* etcdctl sends deadlines over the socket, each an int64_t, and reads one report. */
struct report {
    int failure; /* an errno if the program could not be started */
    int status;  /* from waitpid */
    int was_cut_short;
};

struct guard {
    int socket;
    int64_t deadline, grace;
    pid_t program; /* 0 after it has been reaped */
    struct report report;
};

static _Noreturn void report_and_exit(int socket, struct report report)
{
    (void)send(socket, &report, sizeof(report), MSG_NOSIGNAL);
    _exit(0);
}

/* ---- finding the descendants ---- */

/* Returns 0 if the process is gone. */
static pid_t parent_of(pid_t process)
{
    char path[NAME_SIZE], stat[STAT_SIZE] = "";
    (void)snprintf(path, sizeof(path), "/proc/%d/stat", process);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return 0;
    (void)!read(file, stat, sizeof(stat) - 1);
    close(file);

    /* The line begins with "PID (NAME) STATE PARENT", and the name may hold any character. */
    const char *name_end = strrchr(stat, ')');
    return name_end == NULL ? 0 : (pid_t)strtol(name_end + strlen(") S "), NULL, DECIMAL);
}

static bool descends_from(pid_t process, pid_t ancestor)
{
    for (int i = 0; i < GENERATIONS_MAX && process > 1; i++) {
        process = parent_of(process);
        if (process == ancestor) return true;
    }
    return false;
}

/* Returns -1 if /proc is missing, or shows another PID namespace, whose numbers mean other processes here. */
static int open_process_list(void)
{
    char self[NAME_SIZE] = "";
    if (readlink("/proc/self", self, sizeof(self) - 1) < 0 || strtol(self, NULL, DECIMAL) != getpid())
        return -1;
    return open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void signal_job(const struct guard *guard, int number)
{
    if (guard->program != 0) kill(guard->program, number);
    int list = open_process_list();
    if (list < 0) return;

    union {
        struct dirent64 alignment;
        char bytes[LISTING_SIZE];
    } entries;
    for (long size; (size = syscall(SYS_getdents64, list, entries.bytes, sizeof(entries.bytes))) > 0;) {
        unsigned short length;
        for (long at = 0; at < size; at += length) {
            memcpy(&length, entries.bytes + at + offsetof(struct dirent64, d_reclen), sizeof(length));
            pid_t process =
                (pid_t)strtol(entries.bytes + at + offsetof(struct dirent64, d_name), NULL, DECIMAL);
            if (process != guard->program && descends_from(process, getpid())) kill(process, number);
        }
    }
    close(list);
}

/* ---- the guard ---- */

/* Collects the children that have ended. Returns whether any are left. */
static bool reap(struct guard *guard)
{
    int status;
    pid_t child;
    while ((child = waitpid(-1, &status, WNOHANG)) > 0) {
        if (child != guard->program) continue;
        guard->program = 0;
        guard->report.status = status;
    }
    return child == 0;
}

/* Sleeps until the deadline, the end of a child, or input on `socket`, which may be -1. */
static void sleep_until(int64_t deadline, int socket)
{
    sigset_t all_but_children;
    sigfillset(&all_but_children);
    sigdelset(&all_but_children, SIGCHLD);
    int64_t left = deadline - clock_read(CLOCK_MONOTONIC);
    const struct timespec timeout = {.tv_sec = left / SECOND, .tv_nsec = left % SECOND};
    if (left > 0)
        (void)ppoll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, &timeout, &all_but_children);
}

/* Takes the newest deadline from the socket, and returns whether the job may go on. */
static bool may_go_on(struct guard *guard)
{
    ssize_t size;
    while ((size = recv(guard->socket, &guard->deadline, sizeof(guard->deadline), MSG_DONTWAIT)) > 0)
        continue;
    bool is_open = size < 0 && errno == EAGAIN;
    return is_open && clock_read(CLOCK_MONOTONIC) < guard->deadline;
}

static void end_job(struct guard *guard)
{
    int64_t grace_end = clock_read(CLOCK_MONOTONIC) + guard->grace;
    signal_job(guard, SIGTERM);
    while (reap(guard) && clock_read(CLOCK_MONOTONIC) < grace_end) sleep_until(grace_end, -1);

    while (reap(guard)) {
        signal_job(guard, SIGKILL);
        sleep_until(clock_read(CLOCK_MONOTONIC) + KILL_INTERVAL, -1);
    }
}

static _Noreturn void become_program(const struct program_call *call, int socket)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* in case the guard is killed */
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    (void)signal(SIGPIPE, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);

    int empty = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (empty >= 0 && dup2(empty, STDIN_FILENO) >= 0) execve(call->file, call->arguments, call->environment);
    report_and_exit(socket, (struct report){.failure = errno});
}

/* Its only effect is to interrupt sleep_until. */
static void on_child_end(int number)
{
    (void)number;
}

/* Whether the program died of a signal that may have killed etcdctl as well, although its socket has not closed yet.
 * etcdctl survives SIGINT and SIGTERM, after which the program's children may still be cleaning up. */
static bool was_killed(int status)
{
    return WIFSIGNALED(status) && WTERMSIG(status) != SIGINT && WTERMSIG(status) != SIGTERM;
}

/* Runs with all signals blocked. */
static _Noreturn void become_guard(struct guard *guard, const struct program_call *call)
{
    sigaction(SIGCHLD, &(struct sigaction){.sa_handler = on_child_end}, NULL);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    prctl(PR_SET_NAME, "lock-guard");
    guard->program = fork();
    if (guard->program == 0) become_program(call, guard->socket);
    if (guard->program < 0) report_and_exit(guard->socket, (struct report){.failure = errno});
    setpgid(0, 0); /* to outlive a SIGKILL or SIGSTOP for etcdctl's whole group */

    while (reap(guard) && guard->program != 0) {
        guard->report.was_cut_short = !may_go_on(guard);
        if (guard->report.was_cut_short)
            end_job(guard);
        else
            sleep_until(guard->deadline, guard->socket);
    }
    if (was_killed(guard->report.status)) end_job(guard);
    report_and_exit(guard->socket, guard->report);
}

/* ---- etcdctl's side ---- */

bool job_start(struct job *job, const struct program_call *call, int64_t deadline, int64_t grace,
               struct buf *reason)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        program_explain_failure(call, errno, reason);
        return false;
    }

    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    *job = (struct job){.call = call, .guard = fork(), .socket = ends[0]};
    if (job->guard == 0) {
        close(ends[0]);
        become_guard(&(struct guard){.socket = ends[1], .deadline = deadline, .grace = grace}, call);
    }
    if (job->guard < 0) {
        program_explain_failure(call, errno, reason);
        close(ends[0]);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(ends[1]);
    return job->guard > 0;
}

void job_set_deadline(struct job *job, int64_t deadline)
{
    (void)send(job->socket, &deadline, sizeof(deadline), MSG_DONTWAIT | MSG_NOSIGNAL);
}

void job_cancel(struct job *job)
{
    shutdown(job->socket, SHUT_WR);
}

int job_wait(struct job *job, bool *was_cut_short, struct buf *reason)
{
    /* Without a report, the guard has been killed, and the program with it. */
    struct report report = {0};
    (void)TEMP_FAILURE_RETRY(waitpid(job->guard, &report.status, 0));
    /* If the guard has left a deadline unread, ECONNRESET comes once before its report. */
    while (recv(job->socket, &report, sizeof(report), MSG_DONTWAIT) < 0 && errno == ECONNRESET) continue;
    close(job->socket);

    *was_cut_short = report.was_cut_short;
    return report.failure != 0 ? program_explain_failure(job->call, report.failure, reason)
                               : program_explain_end(report.status, reason);
}
