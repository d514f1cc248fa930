/* syscall_filter: limits the system calls of all threads to those of a server, with seccomp. A refused call fails; it does
 * not end the process, so that a newer library can fall back on an older call. */
#ifndef SERVER_PROCESS_SYSCALL_FILTER_H
#define SERVER_PROCESS_SYSCALL_FILTER_H

#include "base/error.h"

/* Keeps libuv from using io_uring, which would bypass the filter. Call it before creating the first event loop:
 * libuv 1.45 and later give each loop a ring, and abort if its calls are refused later. */
void syscall_filter_prepare(bool will_enforce);

/* Installs the filter; fails if the kernel has no seccomp. Calls that suggest an attack, such as execve, are
 * reported to `on_alarming` with a static name. That callback runs in a signal handler, perhaps in a forked
 * process. */
struct error *syscall_filter_enforce(void (*on_alarming)(const char *name))
    __attribute__((warn_unused_result));

#endif
