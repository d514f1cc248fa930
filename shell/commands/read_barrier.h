/* read_barrier: waits until one member has applied every write that its cluster has acknowledged so far. It works with
 * any etcd, and with learners. */
#ifndef SHELL_COMMANDS_READ_BARRIER_H
#define SHELL_COMMANDS_READ_BARRIER_H

#include "shell/base/shell.h"

/* Waits for up to the command's timeout. `endpoint` is NULL if the client has only one. Sets *revision to a revision
 * that the member then has, or to 0 if it does not tell. Returns ERROR_UNAVAILABLE if the member cannot confirm that it
 * is up to date, and another kind if it refuses the caller. */
struct error *read_barrier_wait(struct shell *shell, const char *endpoint, int64_t *revision)
    __attribute__((warn_unused_result));

#endif
