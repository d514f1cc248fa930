/* log_reader: turns the text of one log into lines, whatever its format and frames. No I/O.
 *
 * doc/incidents.md lists what it reads. The result does not depend on how the text is divided among calls, and memory
 * stays below a few megabytes. The first megabyte is held back and read twice, so that lines without a year or zone get
 * them from lines that follow. */
#ifndef TOOLS_LOGS_LOG_READER_H
#define TOOLS_LOGS_LOG_READER_H

#include "tools/logs/log_line.h"

enum { LOG_LINE_MAX = 64 * 1024 }; /* longer records are cut */

struct log_reader;

/* `modified` is when the file was last written, in nanoseconds since 1970; 0: now. It dates a log that names no year.
 * The name and the sink are copied. */
struct log_reader *log_reader_new(const char *file, int64_t modified, const struct log_sink *sink)
    __attribute__((returns_nonnull));
void log_reader_feed(struct log_reader *reader, struct bytes text);
/* Passes on the last lines, calls on_end, and frees the reader. `problem`, which may be NULL, goes into the summary.
 * Without one, the summary says if the text was not understood. A log whose quotes were altered yields no lines. */
void log_reader_finish(struct log_reader *reader, const char *problem);

/* Reads a whole text that is in memory. `modified` is as for log_reader_new. */
void log_read_text(struct bytes text, int64_t modified, log_line_fn *on_line, void *context);

/* Whether a file with these first bytes is text, in an encoding that includes ASCII. */
bool log_reader_accepts(struct bytes head);

#endif
