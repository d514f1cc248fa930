/* gateway_answer: turns a response into JSON. A list of many megabytes takes so long that it would hold up all other
 * connections of its loop, so it can also be done on a thread of libuv's pool. */
#ifndef SERVER_HTTP_GATEWAY_ANSWER_H
#define SERVER_HTTP_GATEWAY_ANSWER_H

#include "api/json.h"
#include "grpc/grpc_server.h"

enum { GATEWAY_ANSWER_LARGE = 256 * 1024 };

struct gateway_answer {
    const ProtobufCMessageDescriptor *type;
    enum json_dialect dialect;
    struct bytes encoded;
};

/* Appends the JSON. Fails if the response cannot be decoded. */
struct error *gateway_answer_write(struct buf *out, const struct gateway_answer *answer)
    __attribute__((warn_unused_result));

struct gateway_conversion;
/* Receives the result of a conversion. `json` and `error` are borrowed; `error` is NULL on success. */
typedef void gateway_converted(void *context, struct bytes json, const struct error *error);

/* Starts converting a copy of `answer` on libuv's pool. The copy counts toward the memory budget of `call`.
 * `done` runs on the call's loop. */
struct gateway_conversion *gateway_conversion_begin(struct grpc_call *call,
                                                    const struct gateway_answer *answer,
                                                    gateway_converted *done, void *context)
    __attribute__((returns_nonnull));
/* Cancels a conversion whose `done` has not been called yet. `done` will then never be called. */
void gateway_conversion_cancel(struct gateway_conversion *conversion);

#endif
