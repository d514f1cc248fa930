/* log_files: reads the logs in files, folders, pipes and archives.
 *
 * Files are known by their content, not their names, and may be packed (unpack.h). Nothing is written
 * to disk. Each file ends in one call of the sink: on_file if it was claimed, or else on_end, whose `problem` says what
 * a file that is no log is instead, and how to convert it. An archive itself only gets on_end if it has a problem. */
#ifndef TOOLS_LOGS_LOG_FILES_H
#define TOOLS_LOGS_LOG_FILES_H

#include "base/error.h"
#include "tools/logs/log_line.h"

enum {
    LOG_FILES_HEAD = 4096,                  /* the number of bytes that log_sink.claims sees */
    LOG_FILES_CLAIM_MAX = 64 * 1024 * 1024, /* a larger claimed file gets on_end with a problem */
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
