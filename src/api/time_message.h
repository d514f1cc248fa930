/* time_message: carries the answer of time_resolver.h in a RevisionTimes response (proto/times.proto). */
#ifndef API_TIME_MESSAGE_H
#define API_TIME_MESSAGE_H

#include "api/time_resolver.h"
#include "base/arena.h"

#include "times.pb-c.h"

/* Returns the time that the request asks for. */
int64_t time_message_requested_time(const Cetcdpb__RevisionTimesRequest *request, int64_t now);
/* Builds the response for `answer`, without a header. `periods` says when each revision listed in the request
 * was made. */
Cetcdpb__RevisionTimesResponse *time_message_new(const struct time_answer *answer,
                                                 const struct time_period *periods, size_t count, int64_t now,
                                                 struct arena *arena);

/* Converts a response back into the answer for `time`. `response` may be NULL, or from a member that does not
 * set `reason`. */
struct time_answer time_message_answer(const Cetcdpb__RevisionTimesResponse *response, int64_t time);
/* Returns when the revision at `index` in the request was made, or zeros if that is unknown. `response` may
 * be NULL. */
struct time_period time_message_period(const Cetcdpb__RevisionTimesResponse *response, size_t index);

#endif
