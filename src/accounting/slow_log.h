/* slow_log: the slowest requests of the last 15 minutes.
 *
 * The log keeps the few slowest requests of each ten-second period. So one bad minute cannot push out the
 * other minutes, and no threshold has to be tuned to the machine. In the ranking, time spent in the node
 * counts twice, so that a request that blocked the node is kept rather than the many that waited for it. For
 * etcdtop's requests only the time in the node counts, or its polling would fill the log whenever a member
 * stalls.
 *
 * Times are nanoseconds of a monotonic clock. Only the node's thread may use this module. */
#ifndef ACCOUNTING_SLOW_LOG_H
#define ACCOUNTING_SLOW_LOG_H

#include "accounting/caller.h"
#include "api/method.h"
#include "base/duration.h"

#define SLOW_LOG_MIN_DURATION MILLISECOND /* faster requests are never kept */
#define SLOW_LOG_PERIOD       (10 * SECOND)

enum { SLOW_LOG_PERIODS = 90, SLOW_LOG_PER_PERIOD = 8, SLOW_STEPS_MAX = 4 };

struct slow_request {
    enum api_method_id method;
    struct bytes key, range_end;
    struct caller *caller;
    int64_t ended, took, node_time;
    uint64_t bytes_in, bytes_out;
    const char *error; /* a static string; NULL if the request succeeded */
    struct slow_step {
        const char *name; /* a static string */
        int64_t took;     /* the step's duration; if 0, the step is not reported */
    } steps[SLOW_STEPS_MAX];
};

struct slow_log;

struct slow_log *slow_log_new(uint64_t member_id) __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void slow_log_free(struct slow_log *log);

/* Whether a request with these times would be kept. This check is cheap, so call it before filling in a
 * slow_request. */
bool slow_log_wants(const struct slow_log *log, int64_t ended, int64_t took, int64_t node_time);
/* Records the request if it is slow enough. The log then copies the keys and takes a reference to
 * request->caller. */
void slow_log_add(struct slow_log *log, const struct slow_request *request);

/* Answers a SlowLog request, except for the header. `wall` is `now` in nanoseconds since 1970. Requests from
 * the same client as `left_out`, which may be NULL, are omitted. */
void slow_log_list(const struct slow_log *log, const Cetcdpb__SlowLogRequest *request,
                   const struct caller *left_out, int64_t now, int64_t wall, struct arena *arena,
                   Cetcdpb__SlowLogResponse *response);

#endif
