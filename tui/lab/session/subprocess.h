/* subprocess: calls a function repeatedly in one forked process, which exchanges data through shared memory.
 *
 * A session needs this only for what it cannot undo by itself: real members, which must be released even if the
 * laboratory is killed, and a run of the simulator's tests, which has threads. */
#ifndef TUI_LAB_SESSION_SUBPROCESS_H
#define TUI_LAB_SESSION_SUBPROCESS_H

#include "base/error.h"

#include <stdint.h>

#include <sys/types.h>

struct subprocess {
    void (*run)(void *context);
    /* runs in the child when it is stopped or the parent dies; NULL: just kill the child */
    void (*end)(void *context);
    void *context;
    pid_t process; /* 0: the process is not running */
    int channel;
    int errors; /* the process's stderr, for the text of a failed assertion */
};

/* Allocates zeroed memory that is shared with child processes forked later. */
void *subprocess_share(size_t size) __attribute__((returns_nonnull));
void subprocess_unshare(void *memory, size_t size);
/* Starts the process if there is none, and waits until `run` has returned there. Fails as guard_run does. */
struct error *subprocess_call(struct subprocess *subprocess, int64_t timeout)
    __attribute__((warn_unused_result));
void subprocess_stop(struct subprocess *subprocess);

#endif
