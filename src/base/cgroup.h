/* cgroup: the limits of processor time and memory that Linux's control groups, version 1 or 2, give this process.
 *
 * libuv reads the CPU limit only since 1.49, and not from the groups above the process's own.
 */
#ifndef BASE_CGROUP_H
#define BASE_CGROUP_H

#include <stdint.h>

/*
 * Returns the smallest CPU quota of the process's group and its visible ancestors, in processors, rounded up;
 * UINT64_MAX if there is none or it cannot be read. `root` is prepended to every path, and is "" except in tests.
 */
uint64_t cgroup_processors(const char *root);
/* Returns the smallest memory limit of the process's group and its ancestors, in bytes; UINT64_MAX if there is none. */
uint64_t cgroup_memory(const char *root);
/* Returns the total length of the periods in which the process's group or an ancestor was throttled, in
 * microseconds. */
uint64_t cgroup_throttled(const char *root);

#endif
