/* series_memory: which series a writer has written and expects to find (series_trail.h), and the file that keeps this
 * over a restart. The file lies outside the backup directory, so that it reveals the loss of that directory.
 *
 *     archive 1
 *     member 8e9e05c52164694d         the owner; 0 for `etcdctl backup follow`
 *     series 21f4a9fd fa35bac7        releases before 0.8.0 read and write no further than the first of these ids
 *     expects fa35bac7
 *     directory /backups
 */
#ifndef ARCHIVE_WRITE_SERIES_MEMORY_H
#define ARCHIVE_WRITE_SERIES_MEMORY_H

#include "base/buf.h"
#include "base/error.h"

#include <stdint.h>

enum { SERIES_TRAIL_MAX = 8 };

struct series_memory {
    uint64_t ids[SERIES_TRAIL_MAX]; /* the series that were written, the most recent first; 0 ends the list */
    uint64_t expected;              /* the series that the directory should have; 0: none */
};

struct series_memory_file {
    const char *path;
    uint64_t owner;
    const char *directory; /* where the owner writes its series now */
};

/* Reads the file. The result is empty if the file cannot be read, or has another owner. Its `expected` is 0
 * if the file was written for another directory. */
struct series_memory series_memory_read(const struct series_memory_file *file);
struct error *series_memory_write(const struct series_memory_file *file, const struct series_memory *memory)
    __attribute__((warn_unused_result));

/* These parse and format the file's text, without I/O. Parsing modifies `text`, and sets *directory to point
 * into it, or to NULL if it names no directory. */
struct series_memory series_memory_parse(char *text, uint64_t owner, const char **directory);
void series_memory_format(const struct series_memory *memory, uint64_t owner, const char *directory,
                          struct buf *out);

#endif
