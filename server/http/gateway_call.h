/* gateway_call: one request to the JSON gateway, converted to gRPC and back.
 *
 * It works with any carrier, an HTTP exchange or a websocket. The carrier passes in the request body, and its
 * functions send the response. Loop thread only.
 */
#ifndef SERVER_HTTP_GATEWAY_CALL_H
#define SERVER_HTTP_GATEWAY_CALL_H

#include "api/json.h"
#include "api/method.h"
#include "server/http/gateway.h"
#include "server/http/gateway_limit.h"

struct gateway_call;

struct gateway_carrier {
    /* Sends a complete response. `text` is the message of an error, else BYTES_EMPTY. */
    void (*respond)(void *context, enum grpc_code code, struct bytes text, struct bytes body);
    /* Starts the response of a stream. If it has no lines, `end` follows; `code` is then OK or the error. */
    void (*begin)(void *context, enum grpc_code code, bool has_lines);
    /* Sends one line, including its newline. Returns the number of unsent bytes. */
    size_t (*line)(void *context, struct bytes line);
    /* Sends a piece of a large, successful response; `end` follows the last. Returns the number of unsent bytes. */
    size_t (*piece)(void *context, struct bytes piece, bool is_first, bool is_last);
    void (*end)(void *context);
    /* Pauses or resumes the request body. */
    void (*pause)(void *context, bool paused);
};

struct gateway_call_config {
    const struct gateway_carrier *carrier;
    void *context;
    const struct api_method *method;
    struct grpc_server *server;
    struct loop *loop;                    /* the server's loop */
    struct gateway_limit *limit;          /* limits concurrent gateway calls; NULL: no limit */
    const struct grpc_metadata *metadata; /* copied */
    size_t metadata_count;
    enum json_dialect dialect;
    int64_t deadline;               /* in clock_monotonic() time; INT64_MAX: none */
    struct transport *transport;    /* for the peer's address; may be NULL */
    struct inflight_budget *budget; /* the memory budget; NULL: the body never waits for memory */
    int64_t body_size;              /* the body's announced size in bytes; -1: unknown */
    size_t body_limit;              /* maximum size of one JSON value in bytes */
    bool is_open_ended; /* the body may have no end: process a single value as soon as it is complete */
};

struct gateway_call *gateway_call_new(const struct gateway_call_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Cancels the call if it is still active. The carrier gets no more calls. NULL is allowed. */
void gateway_call_free(struct gateway_call *call);

void gateway_call_body(struct gateway_call *call, struct bytes piece);
void gateway_call_body_end(struct gateway_call *call);
/* Call this when little output is left unsent, after `line` or `piece` has returned at least HTTP_SEND_HIGH. */
void gateway_call_writable(struct gateway_call *call);

/* Writes an error such as {"code":5,"message":"..."}. */
void gateway_write_status(struct buf *out, enum grpc_code code, struct bytes text);

#endif
