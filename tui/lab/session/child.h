/* subprocess: calls a function repeatedly in one forked process, which exchanges data through shared memory.
 *
 * A session needs this only for what it cannot undo by itself: real members, which must be released even if the
 * laboratory is killed, and a run of the simulator's tests, which has threads. */
#ifndef TUI_LAB_SESSION_CHILD_H
#define TUI_LAB_SESSION_CHILD_H

#include "base/error.h"

#include <stdint.h>

#include <sys/types.h>

struct child {
    void (*run)(void *context);
    void (*end)(void *context); /* cleans up when the parent stops it or dies; NULL: just kill it */
    void *context;
    pid_t process; /* 0: the process is not running */
    int channel;
    int errors; /* the process's stderr, for the text of a failed assertion */
};

/* Zeroed memory that later children share with this process. */
void *child_share(size_t size) __attribute__((returns_nonnull));
void child_unshare(void *memory, size_t size);
/* Starts the process if there is none, and waits until `run` has returned there. Fails as guard_run does. */
struct error *child_call(struct child *child, int64_t patience) __attribute__((warn_unused_result));
void child_stop(struct child *child);

#endif
