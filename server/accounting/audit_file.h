/* audit_file: appends lines to a file without ever waiting for its disk.
 *
 * Lines wait in memory, up to AUDIT_FILE_WAITING_MAX bytes, for a thread that writes them in batches. Lines that
 * find no room, or cannot be written, are lost and counted. As soon as the file takes lines again, one says so:
 *
 *     {"ts":"2026-01-02T03:04:05.678901Z","event":"dropped","lines":1200}
 *
 * Like the server's log, the file is not synced. It is rotated if it is a regular file (server/log/log_rotation.h).
 */
#ifndef SERVER_ACCOUNTING_AUDIT_FILE_H
#define SERVER_ACCOUNTING_AUDIT_FILE_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/log.h"

enum { AUDIT_FILE_WAITING_MAX = 8 << 20 };

struct audit_file;
struct metrics_writer;

/* `path` may also be "stdout", "-" or "stderr". `rotation` is the JSON of log_rotation_parse. */
struct error *audit_file_open(const char *path, const char *rotation, const struct logger *logger,
                              struct audit_file **file) __attribute__((warn_unused_result));
/* Writes what waits, but gives up after a few seconds. NULL is allowed. */
void audit_file_close(struct audit_file *file);

/* The line ends with a newline, and is copied. Any thread. */
void audit_file_add(struct audit_file *file, struct bytes line);
/* Counts a line that was lost before it came here. Any thread. */
void audit_file_drop(struct audit_file *file);
/* Any thread. */
void audit_file_write_metrics(struct metrics_writer *writer, struct audit_file *file);

#endif
