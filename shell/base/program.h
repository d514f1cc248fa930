/* program: runs another program and waits for its end. */
#ifndef SHELL_BASE_PROGRAM_H
#define SHELL_BASE_PROGRAM_H

#include "base/flag.h"

#include <sys/types.h>

/* The output and the process id of a program that runs in the background, where Ctrl-C does not reach it. */
struct program_background {
    int output;           /* file descriptor for standard output and error */
    _Atomic(int) process; /* the id of the process and of its group while it runs; else 0 */
};

/* Runs words[0], which is looked up in PATH, with the other words as arguments. Its standard input is empty,
 * its output and error are ours unless `place` is given, and `variables` ("NAME=value", NULL terminated) are
 * added to `environment`. Returns its exit status: 255 if a signal ended it, 1 if it could not be started.
 * Unless the status is 0, *reason is a text in Go's words: "exit status 3", "signal: killed", "fork/exec /x:
 * no such file or directory", `exec: "x": executable file not found in $PATH`. */
int program_run(const struct words *words, char **environment, const char *const *variables,
                struct program_background *place, struct buf *reason);
/* Starts the program `file` without waiting for it. Returns 0 or an errno. `input` and `output` are file
 * descriptors. With input -1 the child reads nothing, and with output -1 it inherits this process's output.
 * Given `output`, the child gets its own process group; given both, it also loses the controlling
 * terminal. */
int program_start(pid_t *child, const char *file, char **arguments, char **environment, int input,
                  int output);
/* Whether the program exists. */
bool program_exists(const char *name);

/* ---- The parts of program_run, for job.h ---- */

/* The arguments of execve. */
struct program_call {
    char *file;
    char **arguments, **environment; /* their strings are borrowed */
};

/* Returns false, with the reason, if the program is not found. There is nothing to free then. */
bool program_call_init(struct program_call *call, const struct words *words, char **environment,
                       const char *const *variables, struct buf *reason) __attribute__((warn_unused_result));
void program_call_deinit(struct program_call *call);
/* These return the exit status and write the reason: for an errno of the start, and for a status of waitpid. */
int program_explain_failure(const struct program_call *call, int failure, struct buf *reason);
int program_explain_end(int status, struct buf *reason);

#endif
