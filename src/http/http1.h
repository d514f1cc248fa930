/* http1: an HTTP/1.1 server and a small client, both on top of a transport. llhttp does the parsing.
 *
 * Server: http.h describes the handlers. A connection handles one request at a time: a pipelined request
 * waits until the previous response is complete, so responses keep their order. Limits: HTTP1_HEADER_LIMIT
 * bytes for request line and headers together and HTTP1_HEADERS_MAX headers (more gets 431), and five minutes
 * for the headers to arrive.
 */
#ifndef HTTP_HTTP1_H
#define HTTP_HTTP1_H

#include "http/http.h"
#include "net/transport.h"
#include "net/tunnel.h"

enum { HTTP1_HEADER_LIMIT = 1024 * 1024, HTTP1_HEADERS_MAX = 1024 };

/* All HTTP/1 connections of one loop. */
struct http1_server;

struct http1_server_config {
    int64_t header_timeout;      /* ns; 0: 5 minutes */
    int64_t idle_timeout;        /* ns between requests; 0: same as header_timeout */
    int64_t stall_timeout;       /* ns without a byte in the middle of a request; 0: no limit */
    const struct logger *logger; /* NULL: log_discard */
};

struct http1_server *http1_server_new(struct loop *loop, const struct http1_server_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* All connections must be closed. NULL is allowed. */
void http1_server_free(struct http1_server *server);
/* Serves a transport, started or not, and takes ownership of it. `first` holds bytes that have already been
 * read from it. The router is borrowed. */
void http1_server_accept(struct http1_server *server, struct transport *transport, struct bytes first,
                         const struct http_router *router);
/* Closes idle connections at once, and busy ones after their response. */
void http1_server_drain(struct http1_server *server);
/* Closes all connections at once. After this and http1_server_drain, the server still takes new
 * connections. */
void http1_server_disconnect(struct http1_server *server);
/* Closes idle connections at once, busy ones after their response, and the rest after `drain` nanoseconds; 0:
 * at once. */
void http1_server_close(struct http1_server *server, int64_t drain, void (*done)(void *context),
                        void *context);
size_t http1_server_connections(const struct http1_server *server);

/* ---- client ---- */

/* A client has at most one connection to one address. It connects when needed, keeps the connection alive,
 * and sends one request at a time. If connecting fails, all waiting requests fail with that error; callers
 * should pause before they try again (net/backoff.h).
 *
 * A POST is sent at most once: when its connection closes unanswered, the server may have carried it out. Only a GET
 * or HEAD is repeated, once, if that happens on a connection that had been kept alive. */
struct http1_client;
struct http1_client_request;

struct http1_client_config {
    const char *address;                             /* "host:port" or "unix:PATH"; copied */
    const char *host;                                /* Host header; NULL: the address; copied */
    const struct tunnel_proxy *proxy;                /* NULL: none; copied */
    const struct transport_security *proxy_security; /* for TUNNEL_HTTPS; borrowed */
    const struct transport_security *security;       /* NULL: plain; borrowed */
    const char *server_name; /* expected in the server's certificate; NULL: the host of the address; copied */
    int64_t connect_timeout; /* ns; 0: 20 s. The TLS handshake has its own limit */
};

struct http1_client *http1_client_new(struct loop *loop, const struct http1_client_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Uses this numeric address as the source of future connections; copied. */
void http1_client_connect_from(struct http1_client *client, const char *local_address);
/* Whether no request is waiting for a response. */
bool http1_client_is_idle(const struct http1_client *client);
/* Waiting requests fail before this function returns. NULL is allowed. */
void http1_client_free(struct http1_client *client);

struct http1_client_handler {
    /* Optional; receives the status and the headers, with names in lower case. They are borrowed. */
    void (*on_response)(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count);
    /* Optional; if NULL, the body is buffered up to gather_limit. */
    void (*on_body)(struct http1_client_request *request, struct bytes piece);
    /* Optional; the unsent part of a streamed request body fell below HTTP_SEND_LOW. */
    void (*on_writable)(struct http1_client_request *request);
    /* The last callback, called exactly once. The request's pointer is invalid afterwards. `error` is
     * borrowed; NULL: the response is complete. */
    void (*on_done)(struct http1_client_request *request, const struct error *error);
};

struct http1_client_options {
    const char *method;                /* such as "GET"; copied */
    const char *target;                /* such as "/metrics"; copied */
    const struct http_header *headers; /* copied */
    size_t header_count;
    struct bytes body; /* copied; with stream_body, the first piece */
    /* More pieces follow through http1_client_send. The body is chunked unless body_size is given. */
    bool stream_body;
    int64_t body_size;   /* with stream_body: total size, or -1 if unknown */
    int64_t deadline;    /* in clock_monotonic() time; 0 or INT64_MAX: none */
    size_t gather_limit; /* maximum size of the buffered response body; the rest is dropped */
    const struct http1_client_handler *handler; /* borrowed */
    void *context;
};

struct http1_client_request *http1_client_request(struct http1_client *client,
                                                  const struct http1_client_options *options)
    __attribute__((returns_nonnull));
void *http1_client_request_context(const struct http1_client_request *request);
/* The response's status; 0 before it arrives. */
int http1_client_request_status(const struct http1_client_request *request);
/* The connection on which the response arrives. Call it in on_response or on_done, where it may be
 * closed already, or NULL. */
struct transport *http1_client_transport(const struct http1_client_request *request);
/* The dates of the certificates that the server has shown (net/transport.h), even if it has then refused us. Call it
 * in on_response or on_done. */
struct validity http1_client_certificate_validity(const struct http1_client_request *request);
/* The buffered response body; borrowed, available in on_done. */
struct bytes http1_client_request_body(const struct http1_client_request *request);
/* Sends a piece of a streamed body and takes over its reference. Returns the number of unsent bytes. */
size_t http1_client_send(struct http1_client_request *request, struct blob *piece);
void http1_client_send_end(struct http1_client_request *request);
/* Calls on_done with ERROR_CANCELED before returning. Closes the connection if any part of the request was
 * sent. */
void http1_client_cancel(struct http1_client_request *request);

#endif
