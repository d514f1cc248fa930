#include "shell/transfer/metrics_port.h"

#include "base/container.h"
#include "base/memory.h"
#include "http/http1.h"
#include "net/listener.h"

#include <stdlib.h>

enum { CONNECTIONS_MAX = 16 };

struct metrics_port {
    void (*write)(void *context, struct metrics_writer *writer);
    void *context;
    struct loop *loop;
    struct listener *listener;
    struct http1_server *server;
    struct http_router router;
    struct loop_task opening, closing;
};

static void respond(struct http_exchange *exchange)
{
    const struct metrics_port *port = http_request(exchange)->context;
    struct metrics_writer *writer = mem_zalloc(1, sizeof(*writer));
    struct buf text = {0};
    port->write(port->context, writer);
    metrics_finish(writer, &text);
    http_respond(exchange, 200, "text/plain; version=0.0.4; charset=utf-8", buf_bytes(&text));
    buf_deinit(&text);
    free(writer);
}

static const struct http_handler handler = {.on_end = respond};
static const struct http_route route = {.path = "/metrics", .handler = &handler};

static void serve(void *context, size_t index, struct transport *transport)
{
    struct metrics_port *port = context;
    (void)index;
    http1_server_accept(port->server, transport, BYTES_EMPTY, &port->router);
}

static void begin_serving(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    listener_start(CONTAINER(task, struct metrics_port, opening)->listener);
}

static void stop(void *loop)
{
    loop_stop(loop);
}

static void begin_closing(struct loop *loop, struct loop_task *task)
{
    struct metrics_port *port = CONTAINER(task, struct metrics_port, closing);
    listener_close(port->listener);
    http1_server_close(port->server, 0, stop, loop);
}

static void destroy(struct metrics_port *port)
{
    http1_server_free(port->server);
    loop_free(port->loop);
    free(port);
}

struct error *metrics_port_open(const char *address,
                                void (*write)(void *context, struct metrics_writer *writer), void *context,
                                struct metrics_port **out)
{
    struct metrics_port *port = mem_zalloc(1, sizeof(*port));
    port->write = write;
    port->context = context;
    port->loop = loop_new();
    port->server = http1_server_new(port->loop, &(const struct http1_server_config){0});
    port->router = (struct http_router){&route, 1, .context = port};
    port->opening.run = begin_serving;
    port->closing.run = begin_closing;
    const struct listener_config config = {address,         &port->loop,        1,
                                           CONNECTIONS_MAX, .on_accept = serve, .context = port};
    struct error *error = listener_new(port->loop, &config, &port->listener);
    if (error == NULL) error = loop_start(port->loop, "metrics");
    if (error != NULL) {
        if (port->listener != NULL) listener_close(port->listener);
        destroy(port);
        return error;
    }
    loop_post(port->loop, &port->opening);
    *out = port;
    return NULL;
}

void metrics_port_close(struct metrics_port *port)
{
    if (port == NULL) return;
    loop_post(port->loop, &port->closing);
    loop_join(port->loop);
    destroy(port);
}
