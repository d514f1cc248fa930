/* ending: how a run of a member has ended, as far as its log tells. No I/O.
 *
 * Only the lines of that run count. The witnesses are heard in this order: systemd if it has prevented or cut
 * short the run, the member's own error, what the process printed beside its log, a signal that it has logged,
 * and its exit status. An error that no table knows is quoted, and nothing is concluded from it. */
#ifndef HOST_ENDING_H
#define HOST_ENDING_H

#include "host/member_log.h"

enum ending_kind {
    ENDING_UNKNOWN, /* nothing tells; the texts say so */
    ENDING_STOP,    /* in an orderly way */
    ENDING_ABRUPT,  /* by a signal or with a status, for a reason that is not told */
    ENDING_ERROR,
    /* Errors about which the host can tell more. */
    ENDING_MEMORY,
    ENDING_DISK_FULL,
    ENDING_PORT_TAKEN,
};

#define ENDING_FREE_SPACE  "free space on its disk without deleting anything in the data directory"
#define ENDING_MORE_MEMORY "raise its memory limit, or free memory on this host"

struct ending {
    enum ending_kind kind;
    const char *text, *advice;
    bool wants_start;                   /* after the advice, the member is started again */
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
/* Whether the text has one of the signs, which are separated by |, in any case. Paths do not count but for
 * the endings of their names, because users choose them. */
bool ending_has_sign(const char *text, const char *signs);

#endif
