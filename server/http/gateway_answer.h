/* gateway_answer: turns a response into JSON. A large one is converted piece by piece, as fast as its client reads. So
 * it needs no more memory than with gRPC, and does not hold up the other connections of its loop. */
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

/* Takes over the references of the parts, which have `size` bytes in all. They count toward the memory budget of `call`
 * until the conversion is freed. */
struct gateway_conversion *
gateway_conversion_new(struct grpc_call *call, const ProtobufCMessageDescriptor *type,
                       enum json_dialect dialect, const struct grpc_part *parts, size_t count, size_t size)
    __attribute__((returns_nonnull, warn_unused_result));
/* Returns the next piece of the JSON, which is valid until the next call. If the response cannot be decoded, the JSON
 * ends early, so that the client cannot parse it. */
struct bytes gateway_conversion_next(struct gateway_conversion *conversion, bool *is_last);
/* Accepts NULL. */
void gateway_conversion_free(struct gateway_conversion *conversion);

#endif
