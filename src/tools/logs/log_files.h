/* log_files: reads the logs in files, folders, pipes and archives.
 *
 * Files are recognized by their content, not their names, and may be compressed or archived (unpack.h).
 * Nothing is written to disk. Each file ends with one call to the sink: on_file if the sink's `claims` chose
 * the file, and otherwise on_end. For a file that is not a log, on_end's `problem` says what the file is, and
 * how to convert it. For an archive itself, on_end is called only if there is a problem. */
#ifndef TOOLS_LOGS_LOG_FILES_H
#define TOOLS_LOGS_LOG_FILES_H

#include "base/error.h"
#include "tools/logs/log_line.h"

enum {
    LOG_FILES_HEAD = 4096, /* the number of bytes that log_sink.claims sees */
    /* the largest file passed to on_file; a larger one gets on_end with a problem */
    LOG_FILES_CLAIM_MAX = 64 * 1024 * 1024,
};

/* Reads the logs at these paths into the sink. "-" is standard input. Folders are read with all below them, in
 * natural order ("2.log" before "10.log"), but without the pipes and devices in them. A file that is reached twice
 * is read once.
 *
 * Fails before it reads anything if one of the paths is missing or forbidden, and with ERROR_CANCELED if on_progress
 * has returned false.
 */
struct error *log_files_read(const char *const *paths, size_t count, const struct log_sink *sink)
    __attribute__((warn_unused_result));

/* Given the first bytes of an unpacked file, returns why it is not a log, or NULL if it may be one. */
const char *log_files_why_no_log(struct bytes head);

#endif
