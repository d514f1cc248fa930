/* ending: how a run of a member has ended, as far as its log tells. No I/O.
 *
 * Only the lines of that run count. The witnesses are heard in this order: systemd if it has prevented or cut
 * short the run, the member's own error, what the process printed beside its log, a signal that it has logged,
 * and its exit status. An error that has no sign is quoted, and nothing is concluded from it. */
#ifndef TOOLS_HOST_ENDING_H
#define TOOLS_HOST_ENDING_H

#include "tools/host/member_log.h"
#include "tools/triage/signs.h"

enum ending_kind {
    ENDING_UNKNOWN, /* nothing tells */
    ENDING_STOP,    /* in an orderly way */
    ENDING_ABRUPT,  /* by a signal or with a status, for a reason that is not told */
    ENDING_ERROR,
};

struct ending {
    enum ending_kind kind;
    enum sign sign;
    const char *cause;                  /* the words of `line`, if there is one */
    const struct member_log_line *line; /* that tells it; or NULL */
    /* An earlier line that may tell more, such as a warning with the more exact error; or NULL. */
    const struct member_log_line *prelude;
};

/* The first line of the last run that begins before the line `end`. */
size_t ending_run_start(const struct member_log *log, size_t end);
/* Of the run that has the lines from `start` to before `end`. */
struct ending ending_of(const struct member_log *log, size_t start, size_t end, struct arena *arena);
/* Of the run before the one that begins at `start`. */
struct ending ending_before(const struct member_log *log, size_t start, struct arena *arena);
/* Whether the member has come to serve clients in these lines. */
bool ending_has_served(const struct member_log *log, size_t start, size_t end);

/* The message with its error. */
const char *ending_quote(struct arena *arena, const struct member_log_line *line);

#endif
