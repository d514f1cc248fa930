/* child: a helper process that is forked before the parent enters its sandbox, and does what the sandbox forbids.
 *
 * The parent cannot start it again, because a new one would inherit its confinement. So the child forks a spare,
 * etcd-spare, which sleeps until the child is killed and then takes its place at the same socket. If either process
 * dies, the other forks a replacement.
 */
#ifndef BASE_CHILD_H
#define BASE_CHILD_H

#include "base/error.h"

#include <sys/types.h>

/* Forks a child that runs `serve`, connected by a SOCK_SEQPACKET socket. The child closes the parent's other files and
 * overwrites its command line with `name`, so `context` must not point into argv. It ignores SIGTERM and SIGINT, to
 * help the parent shut down: `serve` should return when the socket is closed. `process` is the first child; its
 * successors are not children of the parent. */
struct error *child_start(const char *name, void (*serve)(int socket, void *context), void *context,
                          int *socket, pid_t *process) __attribute__((warn_unused_result));

#endif
