#include "base/optional_call.h"

#include "base/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *const descriptions[OPTIONAL_CALLS_WHILE_SERVING] = {
    [OPTIONAL_ALARM] = "alarm (a time limit for reporting a crash)",
    [OPTIONAL_FADVISE] = "fadvise64 (hints for the page cache)",
    [OPTIONAL_FCHMOD] = "fchmod (keeping the mode of a replaced file)",
    [OPTIONAL_FCHOWN] = "fchown (keeping the owner of a replaced file)",
    [OPTIONAL_GETRUSAGE] = "getrusage (reporting processor time)",
    [OPTIONAL_MEMFD_CREATE] = "memfd_create (very long lines in the journal)",
    [OPTIONAL_MINCORE] = "mincore (telling which pages of the database are in memory)",
    [OPTIONAL_PREADV2] = "preadv2 (reading uncached pages in the background)",
    [OPTIONAL_RENAMEAT2] = "renameat2 (creating a file without replacing another)",
    [OPTIONAL_SETPRIORITY] = "getpriority, setpriority (a lower priority for background work)",
    [OPTIONAL_STATFS] = "statfs, fstatfs (checking free disk space)",
    [OPTIONAL_SYNCFS] = "syncfs (syncing a folder that cannot be read)",
    [OPTIONAL_TIMERFD] = "timerfd_create, timerfd_settime (timers without threads)",
};

static bool has_filter(void)
{
    int mode = prctl(PR_GET_SECCOMP);
    return mode > 0 || (mode < 0 && errno != EINVAL);
}

/* Whether a call got as far as the kernel's check of its arguments. */
static bool reached_kernel(long result)
{
    return result >= 0 || errno == EINVAL || errno == EBADF || errno == ENOENT || errno == EFAULT;
}

static bool reached_kernel_by_number(long number)
{
    return reached_kernel(syscall(number, -1L, -1L, -1L, -1L));
}

/* Tries a system call, in the child process, with arguments that are invalid or harmless. The C library picks the
 * variant for this architecture. */
static bool probe_call(enum optional_call call)
{
    switch (call) {
    case OPTIONAL_ALARM:
        return alarm(0) == 0;
    case OPTIONAL_FADVISE:
        return posix_fadvise(-1, 0, 0, POSIX_FADV_NORMAL) == EBADF;
    case OPTIONAL_FCHMOD:
        return reached_kernel(fchmod(-1, 0));
    case OPTIONAL_FCHOWN:
        return reached_kernel(fchown(-1, 0, 0));
    case OPTIONAL_GETRUSAGE:
        return reached_kernel(getrusage(RUSAGE_SELF, &(struct rusage){0}));
    case OPTIONAL_MEMFD_CREATE:
        return reached_kernel_by_number(SYS_memfd_create);
    case OPTIONAL_MINCORE:
        return reached_kernel_by_number(SYS_mincore);
    case OPTIONAL_PREADV2:
        return reached_kernel(preadv2(-1, &(struct iovec){0}, 1, 0, RWF_NOWAIT));
    case OPTIONAL_RENAMEAT2:
        return reached_kernel(renameat2(-1, "", -1, "", RENAME_NOREPLACE));
    case OPTIONAL_SETPRIORITY:
        return reached_kernel_by_number(SYS_getpriority) && reached_kernel_by_number(SYS_setpriority);
    case OPTIONAL_STATFS:
        return reached_kernel(statfs("", &(struct statfs){0})) &&
               reached_kernel(fstatfs(-1, &(struct statfs){0}));
    case OPTIONAL_SYNCFS:
        return reached_kernel(syncfs(-1));
    case OPTIONAL_TIMERFD:
        return reached_kernel(timerfd_create(-1, 0)) &&
               reached_kernel(timerfd_settime(-1, 0, &(struct itimerspec){0}, NULL));
    case OPTIONAL_IO_URING:
        return reached_kernel_by_number(SYSCALL_IO_URING_SETUP);
    case OPTIONAL_LANDLOCK:
        return prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
               reached_kernel_by_number(SYSCALL_LANDLOCK_CREATE_RULESET) &&
               reached_kernel_by_number(SYSCALL_LANDLOCK_ADD_RULE) &&
               reached_kernel_by_number(SYSCALL_LANDLOCK_RESTRICT_SELF);
    case OPTIONAL_LCHOWN:
        return reached_kernel(lchown("", 0, 0));
    case OPTIONAL_MLOCKALL:
        return reached_kernel_by_number(SYS_mlockall) && reached_kernel_by_number(SYS_mlock2);
    case OPTIONAL_SECCOMP:
        return reached_kernel_by_number(SYS_seccomp);
    case OPTIONAL_CALLS:
        break;
    }
    return false;
}

/* Tries the call in a forked child, and returns whether it is allowed. The child reports through a pipe,
 * because a parent that ignores SIGCHLD gets no exit status. */
static bool try_in_child(enum optional_call call)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return false;

    pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_DUMPABLE, 0L);
        _exit(probe_call(call) && write(ends[1], "!", 1) == 1 ? 0 : 1);
    }

    char sign;
    close(ends[1]);
    bool has_arrived = TEMP_FAILURE_RETRY(read(ends[0], &sign, 1)) == 1;
    close(ends[0]);
    if (child > 0) (void)TEMP_FAILURE_RETRY(waitpid(child, NULL, 0));
    return has_arrived;
}

bool optional_call_is_allowed(enum optional_call call)
{
    enum { UNTRIED, ALLOWED, REFUSED };
    static atomic_int verdicts[OPTIONAL_CALLS];
    if (verdicts[call] == UNTRIED) verdicts[call] = !has_filter() || try_in_child(call) ? ALLOWED : REFUSED;

    if (verdicts[call] == ALLOWED) return true;
    errno = ENOSYS;
    return false;
}

void optional_call_try_all(const struct logger *logger)
{
    const char *refused[OPTIONAL_CALLS_WHILE_SERVING];
    size_t count = 0;
    for (enum optional_call call = 0; call < OPTIONAL_CALLS_WHILE_SERVING; call++)
        if (!optional_call_is_allowed(call)) refused[count++] = descriptions[call];

    if (count > 0)
        log_warn(logger, "the service's filter refuses optional system calls; running without them",
                 LOG_STRINGS("system-calls", refused, count));
}

static void *do_nothing(void *context)
{
    return context;
}

void optional_call_prepare_threads(void)
{
    if (!has_filter()) return;

    pthread_t thread;
    int failure = thread_start(&thread, NULL, do_nothing, NULL);
    if (failure == 0) pthread_join(thread, NULL);
    if (failure != EPERM && failure != EACCES) return;

    /* Add a filter that fails clone3 with ENOSYS: when two filters return an error, the newer filter wins. It
     * is raw BPF because the tools do not link libseccomp. */
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYSCALL_CLONE3, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = {sizeof(steps) / sizeof(steps[0]), steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0)
        (void)prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &program);
}
