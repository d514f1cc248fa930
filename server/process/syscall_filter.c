#include "server/process/syscall_filter.h"

#include "base/memory.h"
#include "base/optional_call.h"

#include <errno.h>
#include <linux/fs.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <ucontext.h>
#include <unistd.h>
#include <uv.h>

/* AddressSanitizer needs ptrace to search for leaks. gcc and clang announce it with different macros. */
#if defined(__SANITIZE_ADDRESS__)
#define NEEDS_PTRACE
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define NEEDS_PTRACE
#endif
#endif

/* The allowed system calls, including the variants of other architectures and library versions. Names that this
 * architecture or libseccomp does not know are skipped. */
static const char allowed[] =
    /* memory */
    "brk madvise membarrier mincore mlock mlock2 mlockall mmap mmap2 mprotect mremap msync munlock "
    "munlockall munmap get_mempolicy map_shadow_stack "
    /* threads, signals and exiting */
    "exit exit_group futex futex_time64 futex_waitv get_robust_list set_robust_list set_tid_address rseq "
    "arch_prctl prctl set_thread_area set_tls cacheflush sched_yield sched_getaffinity sched_setaffinity "
    "sched_getparam sched_getscheduler sched_setscheduler sched_get_priority_max sched_get_priority_min "
    "getpriority setpriority ioprio_get ioprio_set getcpu rt_sigaction rt_sigpending rt_sigprocmask "
    "rt_sigreturn rt_sigsuspend rt_sigtimedwait rt_sigtimedwait_time64 rt_tgsigqueueinfo sigaction "
    "sigaltstack sigprocmask sigreturn kill tgkill tkill pause restart_syscall wait4 waitid "
    /* time */
    "alarm clock_getres clock_getres_time64 clock_gettime clock_gettime64 clock_nanosleep "
    "clock_nanosleep_time64 gettimeofday nanosleep time times getitimer setitimer timer_create timer_delete "
    "timer_settime timerfd_create timerfd_gettime timerfd_gettime64 timerfd_settime timerfd_settime64 "
    /* facts about the process */
    "getpid getppid gettid getpgrp getuid geteuid getgid getegid getuid32 geteuid32 getgid32 getegid32 "
    "getresuid getresgid getgroups getrlimit ugetrlimit setrlimit prlimit64 getrusage getrandom sysinfo "
    "uname getcwd umask riscv_hwprobe "
    /* descriptors */
    "close close_range dup dup2 dup3 fcntl fcntl64 pipe pipe2 eventfd eventfd2 epoll_create epoll_create1 "
    "epoll_ctl epoll_wait epoll_pwait epoll_pwait2 poll ppoll ppoll_time64 select _newselect pselect6 "
    "pselect6_time64 read readv pread64 preadv preadv2 write writev pwrite64 pwritev pwritev2 lseek _llseek "
    "sendfile sendfile64 copy_file_range memfd_create "
    /* files */
    "open openat openat2 creat access faccessat faccessat2 stat stat64 lstat lstat64 fstat fstat64 "
    "newfstatat fstatat64 statx statfs statfs64 fstatfs fstatfs64 getdents getdents64 readlink readlinkat "
    "mkdir mkdirat rmdir unlink unlinkat rename renameat renameat2 link linkat flock fallocate ftruncate "
    "ftruncate64 fsync fdatasync syncfs sync_file_range sync_file_range2 fadvise64 fadvise64_64 "
    "arm_fadvise64_64 readahead fchmod fchown fchown32 "
    /* the network */
    "socket socketcall socketpair bind listen accept accept4 connect shutdown getsockname getpeername "
    "getsockopt setsockopt send sendto sendmsg sendmmsg recv recvfrom recvmsg recvmmsg "
#ifdef NEEDS_PTRACE
    "ptrace "
#endif
    ;

static const char *const alarming[] = {
    "execve",
    "execveat",
    "process_vm_readv",
    "process_vm_writev",
    "mount",
    "umount2",
    "pivot_root",
    "chroot",
    "setns",
    "unshare",
    "bpf",
    "init_module",
    "finit_module",
    "delete_module",
    "kexec_load",
    "reboot",
    "swapon",
    "mknod",
    "mknodat",
    "setuid",
    "setgid",
    "setreuid",
    "setresuid",
    "capset",
    "open_by_handle_at",
    "userfaultfd",
#ifndef NEEDS_PTRACE
    "ptrace",
#endif
};
enum {
    ALARMING_COUNT = sizeof(alarming) / sizeof(alarming[0]),
    SIGNAL_OF_SECCOMP = 1,
    LEVEL_WITH_SSB = 4,
    BINARY_TREE = 2
};

/* A blocked system call is reported by a SIGSYS handler, which must also set the call's result register. That
 * is implemented for x86-64 and ARM64. Elsewhere the call fails with EPERM and is not reported. */
#if defined(__x86_64__)
#define SET_RESULT(context, result) ((context)->uc_mcontext.gregs[REG_RAX] = (result))
#define ALARM                       SCMP_ACT_TRAP
#elif defined(__aarch64__)
#define SET_RESULT(context, result) ((context)->uc_mcontext.regs[0] = (unsigned long long)(result))
#define ALARM                       SCMP_ACT_TRAP
#else
#define SET_RESULT(context, result) ((void)(context))
#define ALARM                       SCMP_ACT_ERRNO(EPERM)
#endif

/* The index of clone's flags argument. On s390 the flags come second. */
#ifdef __s390__
#define CLONE_FLAGS 1
#else
#define CLONE_FLAGS 0
#endif

static int alarming_numbers[ALARMING_COUNT];
static void (*report_blocked_call)(const char *name);

static void on_trap(int number, siginfo_t *info, void *context)
{
    for (size_t i = 0; i < ALARMING_COUNT && info->si_code == SIGNAL_OF_SECCOMP; i++) {
        if (alarming_numbers[i] != info->si_syscall) continue;
        report_blocked_call(alarming[i]);
        SET_RESULT((ucontext_t *)context, -EPERM);
        return;
    }
    /* This SIGSYS came from another process or another filter, so take the default action. */
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static int add_names(scmp_filter_ctx filter)
{
    int failure = 0;
    char *names = mem_strdup(allowed), *rest = NULL;
    for (const char *name = strtok_r(names, " ", &rest); name != NULL && failure == 0;
         name = strtok_r(NULL, " ", &rest)) {
        int number = seccomp_syscall_resolve_name(name);
        if (number != __NR_SCMP_ERROR) failure = seccomp_rule_add(filter, SCMP_ACT_ALLOW, number, 0);
    }
    free(names);

    for (size_t i = 0; i < ALARMING_COUNT && failure == 0; i++) {
        alarming_numbers[i] = seccomp_syscall_resolve_name(alarming[i]);
        if (alarming_numbers[i] != __NR_SCMP_ERROR)
            failure = seccomp_rule_add(filter, ALARM, alarming_numbers[i], 0);
    }
    return failure;
}

/* Allows clone without namespaces or vfork, and the ioctls that we use. clone3 stays refused because a filter cannot
 * read its flags; glibc then uses clone. vfork is refused because its child has no signal handlers, so SIGSYS would
 * kill the child at execve. */
static int add_arguments(scmp_filter_ctx filter)
{
    static const scmp_datum_t requests[] = {FIONBIO,     FIONREAD,        FIOCLEX,
                                            TIOCOUTQ,    TCGETS,          SIOCGIFINDEX,
                                            SIOCGIFNAME, FS_IOC_GETFLAGS, FS_IOC_SETFLAGS};
    const scmp_datum_t never = CLONE_VFORK | CLONE_NEWNS | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET |
                               CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWCGROUP;
    int failure = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1,
                                   SCMP_CMP(CLONE_FLAGS, SCMP_CMP_MASKED_EQ, never, 0));
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]) && failure == 0; i++)
        failure = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1,
                                   SCMP_A1(SCMP_CMP_MASKED_EQ, UINT32_MAX, requests[i]));
    return failure;
}

void syscall_filter_prepare(bool will_enforce)
{
    enum { LIBUV_WITH_RINGS = 0x012d00 };
    if (uv_version() < LIBUV_WITH_RINGS) return;
    if (!optional_call_is_allowed(OPTIONAL_IO_URING)) (void)setenv("UV_USE_IO_URING", "0", 1);

    /* Block io_uring_setup with a small filter. Errors are ignored: syscall_filter_enforce will fail too, and
     * report them. */
    if (!will_enforce || !optional_call_is_allowed(OPTIONAL_SECCOMP)) return;
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    if (filter == NULL) return;
    if (seccomp_api_get() >= LEVEL_WITH_SSB) (void)seccomp_attr_set(filter, SCMP_FLTATR_CTL_SSB, 1);
    if (seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(io_uring_setup), 0) == 0)
        (void)seccomp_load(filter);
    seccomp_release(filter);
}

struct error *syscall_filter_enforce(void (*on_alarming)(const char *name))
{
    if (!optional_call_is_allowed(OPTIONAL_SECCOMP))
        return error_new(ERROR_INVALID, "the service's system call filter blocks seccomp");
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
    if (filter == NULL) return error_system(ENOSYS, "seccomp");

    report_blocked_call = on_alarming;
    (void)seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1);
    (void)seccomp_attr_set(filter, SCMP_FLTATR_API_SYSRAWRC, 1);
    (void)seccomp_attr_set(filter, SCMP_FLTATR_CTL_OPTIMIZE, BINARY_TREE);
    /* Opt out of the costly Speculative Store Bypass mitigation, which Linux before 5.16 turns on with any
     * filter. */
    if (seccomp_api_get() >= LEVEL_WITH_SSB) (void)seccomp_attr_set(filter, SCMP_FLTATR_CTL_SSB, 1);

    int failure = add_names(filter);
    if (failure == 0) failure = add_arguments(filter);
    if (failure == 0)
        (void)sigaction(SIGSYS, &(struct sigaction){.sa_sigaction = on_trap, .sa_flags = SA_SIGINFO}, NULL);
    if (failure == 0) failure = seccomp_load(filter);
    seccomp_release(filter);
    return failure == 0 ? NULL : error_system(-failure, "seccomp");
}
