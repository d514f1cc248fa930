/* optional_call: the system calls that the original etcd does not make, and that our programs can do without.
 *
 * A seccomp filter that was written for etcd, such as systemd's SystemCallFilter, may kill a process for one
 * of them. A process cannot read its filter. So if it has a filter, a forked child tries each call before its
 * first use.
 *
 * tests/security/test_hardened_hosts.py finds calls that are missing here. Any thread may use this module. */
#ifndef BASE_OPTIONAL_CALL_H
#define BASE_OPTIONAL_CALL_H

#include "base/log.h"

enum optional_call {
    OPTIONAL_ALARM,
    OPTIONAL_FADVISE,
    OPTIONAL_FCHMOD,
    OPTIONAL_FCHOWN,
    OPTIONAL_GETRUSAGE,
    OPTIONAL_MEMFD_CREATE,
    OPTIONAL_MINCORE,
    OPTIONAL_PREADV2,
    OPTIONAL_RENAMEAT2,
    OPTIONAL_SETPRIORITY, /* also covers getpriority */
    OPTIONAL_STATFS,      /* also covers fstatfs */
    OPTIONAL_SYNCFS,
    OPTIONAL_TIMERFD,
    /* A member makes the calls below only while it starts, or not at all. */
    OPTIONAL_IO_URING,
    OPTIONAL_LANDLOCK,
    OPTIONAL_LCHOWN,
    OPTIONAL_MLOCKALL, /* also covers mlock2 */
    OPTIONAL_SECCOMP,
    OPTIONAL_CALLS,
    OPTIONAL_CALLS_WHILE_SERVING = OPTIONAL_IO_URING,
};

/* System call numbers that are missing from the old kernel headers with which releases are built. */
enum {
    SYSCALL_IO_URING_SETUP = 425,
    SYSCALL_CLONE3 = 435,
    SYSCALL_LANDLOCK_CREATE_RULESET = 444,
    SYSCALL_LANDLOCK_ADD_RULE = 445,
    SYSCALL_LANDLOCK_RESTRICT_SELF = 446,
};

/* Whether the filter, if there is one, lets the call through. If not, sets errno to ENOSYS. */
bool optional_call_is_allowed(enum optional_call call);
/* Evaluates `expression`, which makes the system call, if `call` is allowed. Otherwise yields -1 with errno
 * ENOSYS. */
#define OPTIONAL_CALL(call, expression) (optional_call_is_allowed(call) ? (expression) : -1)

/* Probes all optional calls that a serving member may make, and logs the refused ones in one warning. Call it while the
 * process is still cheap to fork, and before it installs its own seccomp filter. */
void optional_call_try_all(const struct logger *logger);

/* Makes glibc fall back on clone where clone3 fails with EPERM, as in old container runtimes. Otherwise glibc
 * could start no thread there. Call it first in main. */
void optional_call_prepare_threads(void);

#endif
