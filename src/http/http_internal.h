/* Internals of HTTP exchanges, shared by http_exchange.c, http1_server.c and http2_exchange.c. */
#ifndef HTTP_HTTP_INTERNAL_H
#define HTTP_HTTP_INTERNAL_H

#include "base/buf.h"
#include "http/http.h"

/* Operations that each HTTP version implements. `size` is -1 if the length of the body is unknown. */
struct http_exchange_operations {
    void (*begin)(struct http_exchange *exchange, int status, int64_t size);
    /* Takes over the reference to the blob. */
    void (*send)(struct http_exchange *exchange, struct blob *piece);
    void (*end)(struct http_exchange *exchange);
    void (*abort)(struct http_exchange *exchange);
    void (*drain)(struct http_exchange *exchange);
    size_t (*pending)(const struct http_exchange *exchange);
    void (*pause)(struct http_exchange *exchange, bool paused);
    struct transport *(*transport)(const struct http_exchange *exchange);
    struct transport *(*take_over)(struct http_exchange *exchange, struct bytes *rest); /* optional */
};

struct http_exchange {
    const struct http_exchange_operations *operations; /* NULL: dead */
    void *carrier;                                     /* for the operations' own use */
    struct loop *loop;
    unsigned references;
    struct arena *arena;
    struct http_request request;
    const struct http_handler *handler;
    void *context;
    struct buf body;
    struct http_header *response_headers; /* in the arena */
    size_t response_header_count;
    bool begun, ended; /* state of the response */
    bool body_over;    /* on_end has been called or must not be called */
    bool handler_told, closed;
    bool paused;
    bool high;
};

/* Creates an exchange with one reference. The caller then fills in `request`, with strings in the arena, and
 * calls exchange_route. */
struct http_exchange *exchange_new(struct loop *loop, const struct http_exchange_operations *operations,
                                   void *carrier);
/* Splits the target, finds the route and calls on_request. */
void exchange_route(struct http_exchange *exchange, const struct http_router *router);
void exchange_body(struct http_exchange *exchange, struct bytes piece);
void exchange_body_end(struct http_exchange *exchange);
/* Tells the handler, if it is waiting, that the unsent output fell below HTTP_SEND_LOW. */
void exchange_writable(struct http_exchange *exchange);
/* Calls on_close and drops the carrier's reference. */
void exchange_close(struct http_exchange *exchange);
/* Whether a response with this status may have a body. */
bool http_status_has_body(int status);

#endif
