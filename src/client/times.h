/* times: asks a cluster which revision it had at a moment, and when revisions were made (proto/times.proto).
 *
 * A member knows only the times at which it was up and in touch with a leader. If the one that answers does not
 * know, the other endpoints are asked, and then the other members.
 */
#ifndef CLIENT_TIMES_H
#define CLIENT_TIMES_H

#include "client/blocking.h"

#include "times.pb-c.h"

enum { TIMES_REVISIONS_MAX = 10000 }; /* the most revisions in one request */

/*
 * Finds the revision that the cluster had at the time `text` (base/moment.h). That revision may be compacted.
 * `timeout` limits each call, in nanoseconds. Errors are worded for users: ERROR_INVALID for a malformed or future
 * time, ERROR_NOT_FOUND if no member knows the revision, as with an original etcd.
 */
struct error *times_revision_at(struct blocking_client *client, const char *text, int64_t timeout,
                                int64_t *revision) __attribute__((warn_unused_result));

/* Reads the revision from a RevisionTimes response; 0 if the member does not know it precisely. */
int64_t times_revision_in_response(const Cetcdpb__RevisionTimesResponse *response);

/* Sets times[i] to the time of revisions[i], in nanoseconds since 1970; 0: it is not known precisely, or the
 * call has failed. Asks one member only. */
void times_of_revisions(struct blocking_client *client, const int64_t *revisions, size_t count,
                        int64_t timeout, int64_t *times);
/* Reads the time of the revision at `index` from a RevisionTimes response; 0 if it is not known precisely. */
int64_t times_in_response(const Cetcdpb__RevisionTimesResponse *response, size_t index);

#endif
