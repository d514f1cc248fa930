/* job: runs a program that must end by a deadline, with all its descendants, whatever happens to this process.
 *
 *     etcdctl --- socket --- guard --- program --- its children
 *
 * The guard is a forked process. It ends the job when the deadline passes or the socket closes, so also if etcdctl is
 * killed or suspended. It sends SIGTERM, and SIGKILL after a time of grace. It adopts the job's orphans, so a process
 * cannot escape by detaching itself; it finds them in /proc. Processes that remain when the program exits by itself are
 * left alone.
 *
 * The program is started as by program_run. It stays in our process group, so it can use the terminal, and Ctrl-C
 * reaches it. Deadlines are nanoseconds of CLOCK_MONOTONIC. */
#ifndef SHELL_BASE_JOB_H
#define SHELL_BASE_JOB_H

#include "shell/base/program.h"

struct job {
    const struct program_call *call;
    pid_t guard;
    int socket; /* becomes readable when the job has ended */
};

/* Borrows `call` until job_wait. Returns false, with the reason, if the guard cannot be started. */
bool job_start(struct job *job, const struct program_call *call, int64_t deadline, int64_t grace,
               struct buf *reason) __attribute__((warn_unused_result));
void job_set_deadline(struct job *job, int64_t deadline);
/* Begins to end the job now. */
void job_cancel(struct job *job);
/* Waits for the job's end, and frees it. Returns the status and the reason as program_run does. Sets *was_cut_short if
 * the guard has ended the job. */
int job_wait(struct job *job, bool *was_cut_short, struct buf *reason);

#endif
