/* log_rotation: a log file that is replaced when it becomes too large (--enable-log-rotation).
 *
 *     etcd.log                               the current file
 *     etcd-2026-01-02T15-04-05.000.log       an old file, with the time of its rotation
 *     etcd-2026-01-01T09-12-44.731.log.gz    an old file, compressed
 *
 * Names, limits and defaults are those of lumberjack, the library that etcd uses, so that existing log
 * collectors keep working. A file is rotated before the line that would exceed the limit; lines are never
 * split. A helper thread removes and compresses old files, without delaying the log.
 *
 * Only one thread at a time may write.
 */
#ifndef SERVER_LOG_LOG_ROTATION_H
#define SERVER_LOG_LOG_ROTATION_H

#include "base/bytes.h"
#include "base/error.h"

#include <stdint.h>

struct log_rotation;

/* The settings of --log-rotation-config-json. All zero is lumberjack's default. */
struct log_rotation_options {
    int64_t max_size_mib; /* size at which the file is rotated; 0 means 100 */
    int64_t max_age_days; /* age at which old files are removed; 0: no limit */
    int64_t max_backups;  /* number of old files to keep; 0: no limit */
    bool local_time;      /* use local time in file names instead of UTC */
    bool compress;
};

/* Parses the JSON object. As in etcd, missing keys keep their defaults, and unknown keys are ignored. */
struct error *log_rotation_parse(const char *json, struct log_rotation_options *options)
    __attribute__((warn_unused_result));

/* Opens or creates the file and its directory. It and its old files become private (base/private_mode.h). `path` is copied. */
struct error *log_rotation_open(const char *path, const struct log_rotation_options *options,
                                struct log_rotation **rotation) __attribute__((warn_unused_result));
/* Opens a log that writes to a duplicate of `descriptor`, and is never rotated. */
struct error *log_rotation_open_stream(int descriptor, struct log_rotation **rotation)
    __attribute__((warn_unused_result));
/* Appends one line. `wall` is the current time in nanoseconds, for the name of a rotated file. If no new file
 * can be created, writing continues in the current one. Returns the number of bytes that were written; if that is
 * not all, errno says why. */
size_t log_rotation_write(struct log_rotation *rotation, struct bytes line, int64_t wall);
/* Catches up with another program, such as logrotate, that has emptied, renamed or removed the current file.
 * If no new file can be opened, writing continues in the old one. If that has been removed too, returns false
 * and sets errno. */
bool log_rotation_follow_path(struct log_rotation *rotation);
/* Whether the output is a pipe that holds data which its reader has not read yet. */
bool log_rotation_is_unread(const struct log_rotation *rotation);
/* Closes the log, after waiting for the helper thread. NULL is allowed. */
void log_rotation_close(struct log_rotation *rotation);

/* Sets the size in bytes at which the file is rotated. UINT64_MAX turns rotation off. */
void log_rotation_set_limit(struct log_rotation *rotation, uint64_t bytes);

#endif
