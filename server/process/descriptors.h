/* descriptors: the file descriptors of this process. Each connection needs one. Any thread. */
#ifndef SERVER_PROCESS_DESCRIPTORS_H
#define SERVER_PROCESS_DESCRIPTORS_H

#include "base/log.h"

#include <stdint.h>

/* Counts the open descriptors. Before Linux 6.2, counting takes about a millisecond per few thousand. */
uint64_t descriptors_used(void);
/* Returns how many descriptors may be open; UINT64_MAX if there is no limit. */
uint64_t descriptors_limit(void);
/* Raises the soft limit to the hard limit, as Go programs do, and makes room in the kernel's table. Call it
 * before starting a thread: afterwards, each doubling of the table stops the thread that accepts a connection
 * for about ten milliseconds. */
void descriptors_prepare(void);
/* Like etcd, logs a warning if more than 80 % are in use. */
void descriptors_check(const struct logger *logger);

#endif
