/* cgroup: the limits of processor time and memory that Linux's control groups, version 1 or 2, give this process.
 *
 * libuv reads the first only since 1.49, and not from the groups above the process's own.
 */
#ifndef BASE_CGROUP_H
#define BASE_CGROUP_H

#include <stdint.h>

/* The number of processors that the smallest quota of the process's group and its visible ancestors can keep
 * busy, rounded up. UINT64_MAX: there is no quota, or it cannot be read. `root` is put before every path: ""
 * except in tests. */
uint64_t cgroup_processors(const char *root);
/* The smallest limit of memory among those groups, in bytes, or UINT64_MAX. */
uint64_t cgroup_memory(const char *root);
/* The length of all periods so far in which one of those groups has used up its quota, in microseconds. */
uint64_t cgroup_throttled(const char *root);

#endif
