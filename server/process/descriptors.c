#include "server/process/descriptors.h"

#include "base/log_code.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TABLE_SIZE = 65536 }; /* slots to reserve in the kernel's descriptor table; costs half a megabyte */

uint64_t descriptors_used(void)
{
    struct stat status;
    if (stat("/proc/self/fd", &status) == 0 && status.st_size > 0) return (uint64_t)status.st_size;
    uint64_t count = 0;
    DIR *directory = opendir("/proc/self/fd");
    if (directory == NULL) return 0;
    while (readdir(directory) != NULL) count++;
    closedir(directory);
    return count > 3 ? count - 3 : 0; /* do not count ".", ".." and the directory itself */
}

uint64_t descriptors_limit(void)
{
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    return limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX : limit.rlim_cur;
}

static void raise_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

/* Enlarges the kernel's descriptor table by briefly opening a high descriptor. The table grows to hold the
 * highest descriptor, and never shrinks. A failure is harmless. */
static void grow_table(void)
{
    uint64_t limit = descriptors_limit();
    int highest = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, (limit < TABLE_SIZE ? (int)limit : TABLE_SIZE) - 1);
    if (highest >= 0) close(highest);
}

void descriptors_prepare(void)
{
    raise_limit();
    grow_table();
}

void descriptors_check(const struct logger *logger)
{
    uint64_t used = descriptors_used(), limit = descriptors_limit();
    if (used >= limit / 5 * 4)
        log_warn(logger, "80% of file descriptors are used", LOG_UINT("used", used), LOG_UINT("limit", limit),
                 LOG_CODE(FEW_DESCRIPTORS));
}
