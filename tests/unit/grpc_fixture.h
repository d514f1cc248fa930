/* grpc_fixture: a gRPC server and a client that talk over loopback, on one event loop. */
#ifndef TESTS_GRPC_FIXTURE_H
#define TESTS_GRPC_FIXTURE_H

#include "grpc/grpc_client.h"
#include "grpc/grpc_server.h"
#include "grpc/port.h"
#include "net/listener.h"
#include "tests/unit/expect.h"

/* What the handlers of service test.T have recorded; reset at each start. */
extern struct service {
    int opened, canceled, closed, half_closed;
    struct grpc_call *held; /* the call of test.T/Hold, with a reference */
    size_t flood_sent, flood_peak;
    size_t slow_received;
} service;

/* The number and size of the messages that test.T/Flood sends. */
enum { FLOOD_MESSAGES = 2000, FLOOD_SIZE = 10000 };
/* Rows of the method table, used by the metrics. */
enum { METHOD_ECHO, METHOD_BIDI, METHOD_FAIL, METHOD_HOLD };

struct fixture {
    struct loop *loop;
    struct grpc_server *server;
    struct http1_server *http;
    struct port port;
    struct listener *listener;
    struct grpc_channel *channel;
    bool server_closed, http_closed;
};

/* What the client received for a call. */
struct result {
    bool done;
    size_t messages, bytes;
    struct buf last;
    enum grpc_code code;
    char text[256];
    bool unprocessed, from_server;
    size_t pause_every; /* pauses after so many messages; 0: never */
    bool paused;
    bool writable;
};

/* Opens another address on the fixture's port. */
struct listener *listen_on(struct fixture *f, const char *address);
/* Starts a server with the methods of test.T on a free port. Creates the loop if there is none. */
void start_server(struct fixture *f, struct grpc_server_config config);
/* Connects to the server, unless the config has another address. */
void start_channel(struct fixture *f, struct grpc_channel_config config);
/* Starts the server and the channel. */
void start(struct fixture *f);
/* Closes everything else after the gRPC server was told to close. */
void finish(struct fixture *f);
void stop(struct fixture *f);
/* Runs the loop until *flag is true, for a few seconds at most. */
void run_until(struct fixture *f, const bool *flag);
/* Time in which the process has no CPU hardly counts, so the loop gets its turns on a busy machine, too. */
void run_for(struct fixture *f, int64_t nanoseconds);
/* A callback that sets the bool which its context points to. */
void set_flag(void *context);
/* Options of a unary call that fills in `result`; free it with release(). */
struct grpc_client_call_options options_for(const char *path, struct result *result);
void request(struct fixture *f, const struct grpc_client_call_options *options, struct bytes message);
/* Makes a unary call and waits for its end. */
void call_unary(struct fixture *f, const char *path, struct bytes message, struct result *result);
void expect(const struct result *result, enum grpc_code code, const char *text);
void release(struct result *result);

#endif
