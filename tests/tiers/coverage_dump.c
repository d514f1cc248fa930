/* Linked into the programs of `make coverage`. gcov writes its counts in exit(), but the servers end by a signal or by _exit(),
 * and a confined one may not write to $COVERAGE_FOLDER. */
#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* NOLINTBEGIN(bugprone-reserved-identifier): gcov and the linker's --wrap give these names. */
void __gcov_dump(void);
int __real_raise(int number);
_Noreturn void __real__exit(int status);
long __real_syscall(long number, ...);

long __wrap_syscall(long number, long first, long second, long third, long fourth, long fifth, long sixth)
{
    const char *folder = number == SYS_landlock_restrict_self ? getenv("COVERAGE_FOLDER") : NULL;
    if (folder != NULL) {
        const struct landlock_path_beneath_attr rule = {LANDLOCK_ACCESS_FS_READ_FILE |
                                                            LANDLOCK_ACCESS_FS_WRITE_FILE |
                                                            LANDLOCK_ACCESS_FS_MAKE_REG,
                                                        open(folder, O_PATH | O_CLOEXEC)};
        (void)__real_syscall(SYS_landlock_add_rule, first, (long)LANDLOCK_RULE_PATH_BENEATH, &rule, 0L);
        close(rule.parent_fd);
    }
    return __real_syscall(number, first, second, third, fourth, fifth, sixth);
}

int __wrap_raise(int number)
{
    if (number == SIGTERM || number == SIGINT) __gcov_dump();
    return __real_raise(number);
}

_Noreturn void __wrap__exit(int status)
{
    __gcov_dump();
    __real__exit(status);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void on_termination(int number)
{
    (void)__wrap_raise(number);
}

/* For the gateway and the proxy, which have no handler of their own. */
__attribute__((constructor)) static void catch_termination(void)
{
    const struct sigaction action = {.sa_handler = on_termination, .sa_flags = SA_RESETHAND};
    if (strcmp(program_invocation_short_name, "etcd") == 0) sigaction(SIGTERM, &action, NULL);
}
