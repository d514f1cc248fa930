/* run_end: divides a local log into runs, and quotes the line that triage/past/ending.h picks as a run's end. No I/O. */
#ifndef TOOLS_HOST_RUN_END_H
#define TOOLS_HOST_RUN_END_H

#include "tools/host/member_log.h"
#include "tools/triage/error_signatures.h"

enum run_end_kind {
    RUN_END_UNKNOWN, /* the log does not show the end */
    RUN_END_STOP,    /* an orderly shutdown */
    RUN_END_ABRUPT,  /* a signal or an exit status, without a logged reason */
    RUN_END_ERROR,
};

struct run_end {
    enum run_end_kind kind;
    enum sign sign;
    const char *cause;                  /* the text of `line`, if there is one */
    const struct member_log_line *line; /* the line that shows the end, or NULL */
    /* An earlier line that may tell more, such as a warning with the more exact error; or NULL. */
    const struct member_log_line *prelude;
};

/* Returns the index of the line that begins the last run before line `end`. */
size_t run_first_line(const struct member_log *log, size_t end);
/* Returns how a run ended. The run consists of the lines [start, end). */
struct run_end run_end_of(const struct member_log *log, size_t start, size_t end, struct arena *arena);
/* Returns how the previous run ended: the one before the run that begins at line `start`. */
struct run_end run_end_before(const struct member_log *log, size_t start, struct arena *arena);
/* Whether the lines from `start` to `end` show that the member began to serve clients. */
bool run_has_served(const struct member_log *log, size_t start, size_t end);

/* Returns the line's message together with its error field, for quoting in a finding. */
const char *run_end_quote(struct arena *arena, const struct member_log_line *line);

#endif
