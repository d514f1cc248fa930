/* parallel: divides one large task, such as reading a whole file, between the processors. */
#ifndef BASE_PARALLEL_H
#define BASE_PARALLEL_H

#include "base/error.h"

#include <stddef.h>
#include <stdint.h>

enum { PARALLEL_MAX = 8 };

/* For a struct of which each thread has one in an array, and writes to it often. Otherwise neighbors share a cache line,
 * and take it from each other all the time. Such an array cannot be on the heap. */
#define PARALLEL_ALIGNED __attribute__((aligned(128)))

/* The processors that the calling thread may run on: in a cpuset or under taskset, fewer than the machine
 * has. At least 1. */
size_t parallel_processors_allowed(void);
/* Returns the number of processors to size thread pools for: $GOMAXPROCS if set, otherwise the allowed
 * processors, capped by the cgroup's CPU quota. At least 1. */
size_t parallel_processors(void);
/* Chooses how many threads share `work`, so that each gets at least `least` of it: from 1 to PARALLEL_MAX, and no more
 * than there are processors. */
size_t parallel_threads(uint64_t work, uint64_t least);
/* Makes parallel_threads leave half of the processors to other work, such as requests, from now on. */
void parallel_leave_half(void);
/* Calls `run` in parallel for each item of the array `tasks` (`count` items of `size` bytes), and waits for
 * all. The calling thread runs the first task, and any task whose thread cannot be created. */
void parallel_run(void *(*run)(void *task), void *tasks, size_t size, size_t count);
/* Returns how many more threads the system lets the process have, up to `count`, by starting and ending them. */
size_t parallel_try_threads(size_t count);

#endif
