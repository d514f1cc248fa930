/* times: asks a cluster which revision it had at a moment, and when revisions were made (proto/times.proto).
 *
 * A member knows only the times at which it was up and in touch with a leader. If the one that answers does not
 * know, the other endpoints are asked, and then the other members.
 */
#ifndef CLIENT_TIMES_H
#define CLIENT_TIMES_H

#include "api/time_resolver.h"
#include "client/blocking.h"

enum { TIMES_REVISIONS_MAX = 10000 }; /* the most revisions in one request */

/*
 * Finds the revision that the cluster had at the time `text` (base/moment.h), or its bounds. It may be compacted.
 * `timeout` limits each call, in nanoseconds. Errors are worded for users: ERROR_INVALID for a malformed or future
 * time, ERROR_NOT_FOUND if no member keeps times, as with an original etcd.
 */
struct error *times_resolve(struct blocking_client *client, const char *text, int64_t timeout,
                            struct time_answer *answer) __attribute__((warn_unused_result));

/* Sets periods[i] to when revisions[i] was made; to zeros if that is unknown, or the call has failed. Asks one member
 * only. */
void times_of_revisions(struct blocking_client *client, const int64_t *revisions, size_t count,
                        int64_t timeout, struct time_period *periods);

#endif
