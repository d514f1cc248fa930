/* Makes an unfit member look dead to its clients, because that is the one failure which every client library and load
 * balancer handles (node_withdraws says when):
 *
 *     the client ports refuse connections, and open ones take no new requests ─▶ a grace period ─▶ those are closed
 *
 * The price is that a client with no other endpoint backs off, and returns late. So a member whose disk hangs does this
 * only with --withdraw-when-hung. It can still forward lease renewals to the leader, so their streams stay open.
 *
 * The ports for peers and metrics stay open, so the operator's tools can learn the reason from the other members.
 */
#include "server/server_internal.h"

#include "base/container.h"
#include "base/duration.h"
#include "server/http/gateway_websocket.h"

/* How long connections stay open if the disk hangs. It is long because the disk may only be frozen for a
 * snapshot, and some clients never resume a watch. */
#define HUNG_GRACE (20 * SECOND)
/* How long connections stay open if the data are damaged: just enough to send the last errors. A large gRPC
 * answer that is on its way may take longer. */
#define DAMAGED_GRACE SECOND

static bool only_hangs(const struct io *io)
{
    return fitness_allows(engine_fitness(io->server->engine), MAY_APPLY);
}

static void close_connections(struct loop *loop, struct loop_timer *timer)
{
    struct io *io = CONTAINER(timer, struct io, withdrawal.grace);
    (void)loop;
    gateway_websockets_close(&io->endpoints);
    grpc_server_cancel_calls(io->grpc, only_hangs(io));
    http1_server_disconnect(io->http);
}

static void update_connections(struct loop *loop, struct loop_task *task)
{
    struct io *io = CONTAINER(task, struct io, withdrawal.task);
    atomic_store(&io->withdrawal.is_posted, false);
    loop_timer_clear(loop, &io->withdrawal.grace);
    if (!atomic_load(&io->server->is_withdrawn)) return;

    for (size_t i = TRAFFIC_GRPC_HTTP; i < TRAFFIC_KINDS; i++)
        for (size_t j = 0; j < PROTECTIONS; j++) port_close(&io->ports[i][j]);
    grpc_server_drain(io->grpc);
    http1_server_drain(io->http);
    int64_t grace = only_hangs(io) ? HUNG_GRACE : DAMAGED_GRACE;
    io->withdrawal.grace.run = close_connections;
    loop_timer_set(loop, &io->withdrawal.grace, clock_monotonic() + grace);
}

static void post(struct loop *loop, struct withdrawal *withdrawal,
                 void (*run)(struct loop *, struct loop_task *))
{
    if (atomic_exchange(&withdrawal->is_posted, true)) return;
    withdrawal->task.run = run;
    loop_post(loop, &withdrawal->task);
}

/* Opens or closes the client listeners, and only then updates the connections, so that a client that is sent
 * away cannot come straight back. */
static void update_listeners(struct loop *loop, struct loop_task *task)
{
    struct server *server = CONTAINER(task, struct server, withdrawal.task);
    (void)loop;
    atomic_store(&server->withdrawal.is_posted, false);
    if (server->is_stopping) return;

    for (struct bound *bound = server->bound; bound < server->bound + server->bound_count; bound++)
        if (bound->traffic >= TRAFFIC_GRPC_HTTP)
            listener_refuse(bound->listener, atomic_load(&server->is_withdrawn));
    for (size_t i = 0; i < server->io_count; i++)
        post(server->io[i].loop, &server->io[i].withdrawal, update_connections);
    self_monitor_measure(server);
}

void withdrawal_set(void *context, bool withdraws)
{
    struct server *server = context;
    atomic_store(&server->is_withdrawn, withdraws);
    post(server->control, &server->withdrawal, update_listeners);
}
