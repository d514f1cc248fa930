/* bulk: the calls of commands that read or write many keys, within the limits of the server.
 *
 * A server does not publish its limits. So a rate-limited call is retried after a pause, and a call whose request or
 * response is too large is retried with half as many keys. Responses are in the arena. */
#ifndef SHELL_TRANSFER_BULK_H
#define SHELL_TRANSFER_BULK_H

#include "client/blocking.h"
#include "shell/transfer/record.h"

#include "rpc.pb-c.h"

struct shell;

struct bulk_client {
    struct blocking_client *client;
    int64_t timeout;     /* for each call, in nanoseconds */
    struct shell *shell; /* if `client` belongs to this shell, it is told of denied calls; may be NULL */
};

/* Makes a call, and retries while it is rate-limited. `response` points to a pointer of the response's type. */
struct client_error *bulk_call(struct bulk_client bulk, enum client_rpc rpc, const ProtobufCMessage *request,
                               struct arena *arena, void *response) __attribute__((warn_unused_result));
/* Makes a RangeStream call and joins its parts. */
struct client_error *bulk_stream(struct bulk_client bulk, const Etcdserverpb__RangeRequest *request,
                                 struct arena *arena, Etcdserverpb__RangeResponse **response)
    __attribute__((warn_unused_result));
/* Reads a range that has a limit, and lowers request->limit until the server accepts it. */
struct client_error *bulk_range(struct bulk_client bulk, Etcdserverpb__RangeRequest *request,
                                struct arena *arena, Etcdserverpb__RangeResponse **response)
    __attribute__((warn_unused_result));

/* Receives each key in turn. `found` is NULL if the key does not exist, and valid during the call. */
typedef void bulk_found_fn(void *context, size_t index, const struct record *found);
/* Reads the given keys at `revision` (0: now), in batches, and calls `found` for each key. */
struct client_error *bulk_look_up(struct bulk_client bulk, const struct bytes *keys, size_t count,
                                  int64_t revision, bulk_found_fn *found, void *context)
    __attribute__((warn_unused_result));

/* Whether the request or its response was too large. If so, nothing was written, and a smaller request may
 * succeed. */
bool bulk_is_too_large(const struct client_error *error);
/* Whether a write may have been made in spite of the error. */
bool bulk_is_uncertain(const struct client_error *error);
/* Sleeps, and returns false if interrupted. */
bool bulk_pause(struct bulk_client bulk, int64_t nanoseconds);
/* Converts a client error (may be NULL) and frees it. The kind is ERROR_UNAVAILABLE if bulk_is_uncertain. */
struct error *bulk_error(struct client_error *error) __attribute__((warn_unused_result));

#endif
