/* times: asks clusters and files which revision there was at a moment, and when revisions were made (proto/times.proto).
 *
 * A member knows only the times at which it was up and in touch with a leader, and its clock may be wrong. So the other
 * endpoints are asked as well, and then the other members. api/time_resolver.h joins their answers.
 */
#ifndef CLIENT_TIMES_H
#define CLIENT_TIMES_H

#include "api/time_resolver.h"
#include "base/moment.h"
#include "client/blocking.h"

#include "times.pb-c.h"

enum { TIMES_REVISIONS_MAX = 10000 }; /* the most revisions in one request */

/* ---- asking the members of one cluster ---- */

/*
 * An inquiry only prepares calls, so it suits blocking and asynchronous callers alike:
 *
 *     struct times_inquiry inquiry = times_inquiry_start(moment, now, timeout);
 *     times_inquiry_add_endpoint(&inquiry, ...);       for each of the client's
 *     while (times_inquiry_next(&inquiry, &call)) times_inquiry_handle_response(&inquiry, send(&call), error);
 *     times_inquiry_deinit(&inquiry);
 */
struct times_inquiry {
    struct time_answer answer;
    int64_t now; /* the latest current time that any member has reported; 0: none has answered */
    struct client_error *failure; /* the error of the first call, or NULL */

    /* These are private. */
    enum { TIMES_ASKS_ANY, TIMES_ASKS_ENDPOINTS, TIMES_ASKS_MEMBERS, TIMES_HAS_ENDED } stage;
    int64_t timeout;
    Cetcdpb__RevisionTimesRequest request;
    struct time_period *periods; /* when each of the request's revisions was made, if it has any */
    uint64_t cluster;            /* the cluster id in the first answer */
    char **endpoints;            /* the endpoints to ask: the client's, and then those from the member list */
    size_t endpoint_count, asked;
};

struct times_call {
    enum client_rpc rpc;
    const ProtobufCMessage *request;
    struct client_call_options options;
};

/* `now` is the time at which a relative moment was parsed. `timeout` limits each call, in nanoseconds. */
struct times_inquiry times_inquiry_start(struct moment moment, int64_t now, int64_t timeout);
void times_inquiry_deinit(struct times_inquiry *inquiry);
void times_inquiry_add_endpoint(struct times_inquiry *inquiry, const char *endpoint);
/* Fills in the next call to make. Returns false when the answer is final. */
bool times_inquiry_next(struct times_inquiry *inquiry, struct times_call *call);
/* Reports the outcome of the call from times_inquiry_next: a response or an error. Both are borrowed. */
void times_inquiry_handle_response(struct times_inquiry *inquiry, const ProtobufCMessage *response,
                                   const struct client_error *error);

/* ---- for callers that wait ---- */

/* A cluster, or files (tools/source/source.h). */
struct times_source {
    struct blocking_client *client;
    int64_t timeout;
};

struct times_found {
    struct time_answer answer;
    int64_t now;  /* the latest current time that any source has reported */
    size_t asked; /* how many of the sources were needed */
};

/* Finds the revision at the time `text` (base/moment.h), or its bounds. That revision may be compacted. Asks
 * the sources in their order until the joined answer is exact. Errors are worded for users, and are those of
 * the first source: ERROR_INVALID for a malformed time, ERROR_NOT_FOUND if no source records times, as with a
 * snapshot or an original etcd. */
struct error *times_resolve(const struct times_source *sources, size_t count, const char *text,
                            struct times_found *found) __attribute__((warn_unused_result));

/* Sets periods[i] to when revisions[i] was made; to zeros if that is unknown, or the call has failed. Asks one member
 * only. */
void times_of_revisions(struct blocking_client *client, const int64_t *revisions, size_t count,
                        int64_t timeout, struct time_period *periods);
/* Narrows the `periods` from times_of_revisions by asking the other members too, as long as any of them is an
 * imprecise range. */
void times_narrow(struct blocking_client *client, const int64_t *revisions, size_t count, int64_t timeout,
                  struct time_period *periods);

/* Says when a change was made, as moment_brief does: "14:32:05", or "14:30:12 to 14:33:41", or "" if that is unknown.
 * A time that the local clock shows twice, when daylight saving ends, has its offset from UTC. */
struct moment_text times_period_text(struct time_period made, int64_t now);

#endif
