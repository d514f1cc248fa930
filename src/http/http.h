/* http: requests and responses for handlers, independent of the HTTP version.
 *
 * An exchange is one request and its response. A handler gets on_request when the headers are complete,
 * on_body for each piece of the body, on_end at the end of the body, and finally on_close. It may respond at
 * any time after on_request, either in one piece (http_respond) or as a stream (http_begin, http_send...,
 * http_end).
 *
 * Everything runs on the loop's thread. To respond from another thread, take a reference with
 * http_exchange_ref and post a task to the exchange's loop. Functions on a dead exchange do nothing.
 *
 * The connection handles keep-alive, pipelining, chunked encoding, HEAD, Expect: 100-continue and limits.
 */
#ifndef HTTP_HTTP_H
#define HTTP_HTTP_H

#include "base/arena.h"
#include "base/blob.h"
#include "base/log.h"
#include "net/loop.h"

struct http_exchange;
struct transport;

struct http_header {
    struct bytes name; /* in lower case in requests */
    struct bytes value;
};

/* Borrowed; valid as long as the exchange. */
struct http_request {
    struct bytes method; /* such as "GET" */
    struct bytes target; /* as received, such as "/v3/kv/put?x=1" */
    struct bytes path;   /* percent-decoded, without the query */
    struct bytes query;  /* not decoded, without '?' */
    struct bytes host;
    const struct http_header *headers;
    size_t header_count;
    int major, minor;        /* HTTP version */
    int64_t content_length;  /* -1: unknown or no body */
    void *context;           /* the router's `context` */
    const void *route_extra; /* the matching route's `extra` */
};

enum { HTTP_SEND_HIGH = 128 * 1024, HTTP_SEND_LOW = 32 * 1024, HTTP_DEFAULT_BODY_LIMIT = 4 * 1024 * 1024 };

struct http_handler {
    /* Optional. May already respond; the body is then read and dropped, or the connection is closed if the
     * body is large. */
    void (*on_request)(struct http_exchange *exchange);
    /* NULL: the body is buffered up to body_limit and available from http_body() in on_end. A larger one gets
     * 413. */
    void (*on_body)(struct http_exchange *exchange, struct bytes piece);
    void (*on_end)(struct http_exchange *exchange);
    /* The unsent output fell below HTTP_SEND_LOW, after http_send had returned at least HTTP_SEND_HIGH. */
    void (*on_writable)(struct http_exchange *exchange);
    /* Optional. The body has stalled (http1_server_config), and the connection will close. May still respond. */
    void (*on_stall)(struct http_exchange *exchange);
    /* The last callback, called exactly once, even if the connection broke. */
    void (*on_close)(struct http_exchange *exchange);
    size_t body_limit; /* 0: HTTP_DEFAULT_BODY_LIMIT; for streamed bodies, SIZE_MAX means no limit */
};

struct http_route {
    const char *path; /* such as "/version"; with `prefix`, matches every path that starts with it */
    bool prefix;
    bool slashless; /* redirect requests that omit the final slash */
    const struct http_handler *handler;
    const void *extra;
};

/* The longest matching route wins. Like Go, the router redirects a path with empty, "." or ".." elements to
 * its clean form. */
struct http_router {
    const struct http_route *routes;
    size_t route_count;
    const struct http_handler *fallback; /* NULL: 404 "404 page not found\n" */
    void *context;
    /* Optional; runs before every request's handler, for host checks, CORS and OPTIONS. Returns false if it
     * has already responded. */
    bool (*before)(struct http_exchange *exchange);
};

const struct http_request *http_request(const struct http_exchange *exchange);
/* Finds the first header with this name, which must be in lower case. */
bool http_find_header(const struct http_header *headers, size_t count, const char *name, struct bytes *value);
/* Like http_find_header, for the headers of the exchange's request. */
bool http_request_header(const struct http_exchange *exchange, const char *name, struct bytes *value);
bool http_method_is(const struct http_exchange *exchange, const char *method);
/* Copies the decoded value of a query parameter into the exchange's arena. `nth` selects among repeated
 * parameters, starting at 0. */
bool http_query(struct http_exchange *exchange, const char *name, size_t nth, struct bytes *value);
/* The buffered body, available in on_end. */
struct bytes http_body(const struct http_exchange *exchange);

struct http_exchange *http_exchange_ref(struct http_exchange *exchange);
void http_exchange_unref(struct http_exchange *exchange);
bool http_exchange_is_live(const struct http_exchange *exchange);
struct loop *http_exchange_loop(const struct http_exchange *exchange);
struct arena *http_exchange_arena(struct http_exchange *exchange);
void *http_exchange_context(const struct http_exchange *exchange);
void http_exchange_set_context(struct http_exchange *exchange, void *context);
/* Returns an address such as "127.0.0.1:4711", or "" if the exchange is dead. */
const char *http_exchange_peer(const struct http_exchange *exchange);
/* Returns NULL if the exchange is dead. */
struct transport *http_exchange_transport(const struct http_exchange *exchange);

/* Adds a response header, copying both strings. Call it before http_respond or http_begin. The connection
 * itself adds Content-Length, Transfer-Encoding, Connection and Date. */
void http_add_header(struct http_exchange *exchange, const char *name, const char *value);
/* Sends the whole response. The body is copied. content_type NULL: no such header. */
void http_respond(struct http_exchange *exchange, int status, const char *content_type, struct bytes body);
/* Like http_respond, but takes over a reference to the body. */
void http_respond_blob(struct http_exchange *exchange, int status, const char *content_type,
                       struct blob *body);
/* Like Go's http.Error: responds with the text and a newline as text/plain; charset=utf-8, with nosniff. */
void http_error(struct http_exchange *exchange, int status, const char *text);
/* Starts a response of unknown length: chunked on HTTP/1.1, until the connection closes on HTTP/1.0. */
void http_begin(struct http_exchange *exchange, int status, const char *content_type);
/* Copies the piece. Returns the number of unsent bytes. */
size_t http_send(struct http_exchange *exchange, struct bytes piece);
/* Like http_send, but takes over a reference to the piece. */
size_t http_send_blob(struct http_exchange *exchange, struct blob *piece);
size_t http_pending(const struct http_exchange *exchange);
void http_end(struct http_exchange *exchange);
/* Aborts a response by closing the connection (HTTP/2: resetting the stream), so that the client can tell
 * that it is incomplete. */
void http_abort(struct http_exchange *exchange);
/* Tells the client to use a new connection for its next request. Call it before the response begins. */
void http_drain_connection(struct http_exchange *exchange);
/* Pause and resume receiving the request body. */
void http_pause(struct http_exchange *exchange);
void http_resume(struct http_exchange *exchange);

/* Hands the connection over to another protocol, such as websocket. Call it in on_request; HTTP/1.1 only,
 * else it returns NULL. Returns the transport without a handler; `rest` receives the bytes already read after
 * the request, borrowed until the caller returns to the loop. The exchange is over, and on_close follows. The
 * caller writes its own "101 Switching Protocols". */
struct transport *http_take_over(struct http_exchange *exchange, struct bytes *rest);

/* Returns a text such as "Not Found", or "" for an unknown status. */
const char *http_status_text(int status);

#endif
