/* Shuts down a member without failing a request. It transfers the leadership, sends its clients away, and finishes what
 * it has accepted. Only then does it leave its peers, commit the last writes and close everything. */
#include "base/duration.h"
#include "base/error_combine.h"
#include "server/file_watch.h"
#include "server/http/gateway_websocket.h"
#include "server/scrubber.h"
#include "server/server_internal.h"

#include "base/container.h"
#include "server/rules/rules.h"
#include "server/sampler.h"
#include "server/services/contender.h"
#include "server/startup.h"

#include <stdlib.h>

#define DRAIN_TIME (500 * MILLISECOND)

static void part_closed(void *context)
{
    struct server *server = context;
    atomic_fetch_sub(&server->still_closing, 1);
}

static void close_io(struct loop *loop, struct loop_task *task)
{
    struct io *io = CONTAINER(task, struct io, close);
    loop_timer_clear(loop, &io->withdrawal.grace);
    for (size_t i = 0; i < TRAFFIC_KINDS; i++)
        for (size_t j = 0; j < PROTECTIONS; j++) port_close(&io->ports[i][j]);
    accounting_close_loop(io->server->accounting, loop);
    gateway_websockets_close(&io->endpoints);
    grpc_server_close(io->grpc, DRAIN_TIME, part_closed, io->server);
    http1_server_close(io->http, SERVER_ANSWER_TIME, part_closed, io->server);
    contenders_leave(loop);
}

static void close_peers(struct loop *loop, struct loop_task *task)
{
    struct peer_io *io = CONTAINER(task, struct peer_io, close);
    (void)loop;
    struct server *server = CONTAINER(io, struct server, peer);
    corruption_monitor_close(io->corruption);
    auto_maintenance_close(io->maintenance, part_closed, server);
    peers_close(io->peers);
    for (size_t i = 0; i < PROTECTIONS; i++) port_close(&io->ports[i]);
    http1_server_close(io->http, DRAIN_TIME, part_closed, server);
}

static void close_listeners(struct server *server, bool of_peers)
{
    for (size_t i = 0; i < server->bound_count; i++)
        if ((server->bound[i].traffic == TRAFFIC_PEER) == of_peers) listener_close(server->bound[i].listener);
    loop_run_once(server->control, 0);
}

static void post_to_io(struct server *server, void (*run)(struct loop *loop, struct loop_task *task))
{
    for (size_t i = 0; i < server->io_count; i++) {
        server->io[i].close.run = run;
        loop_post(server->io[i].loop, &server->io[i].close);
    }
}

static void await_downloads(struct loop *loop, struct loop_task *task)
{
    struct io *io = CONTAINER(task, struct io, close);
    (void)loop;
    grpc_server_await_downloads(io->grpc, part_closed, io->server);
}

static void serve_until_downloads_end(struct server *server)
{
    atomic_store(&server->still_closing, (int)server->io_count);
    post_to_io(server, await_downloads);
    while (atomic_load(&server->still_closing) > 0) loop_run_once(server->control, MILLISECOND);
}

static void drain_clients(struct server *server)
{
    close_listeners(server, false);
    atomic_store(&server->still_closing, (int)server->io_count * 2);
    post_to_io(server, close_io);
    backend_stop_defragmenting(server->member.backend);

    /* A call that waits for a peer may end only when the peers are closed. */
    int64_t limit = clock_monotonic() + SERVER_ANSWER_TIME;
    while (atomic_load(&server->still_closing) > 0 && server->dismissed_at == 0 && clock_monotonic() < limit)
        loop_run_once(server->control, MILLISECOND);
}

static void give_up_requests(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)engine;
    (void)task;
    node_stop(node);
}

/* The others may still need a removed member to learn of the removal. It gets no more entries from them, so its
 * requests would wait in vain. */
static void finish_removal(struct server *server)
{
    while (clock_monotonic() < server->dismissed_at) loop_run_once(server->control, 5 * MILLISECOND);
    server->give_up.run = give_up_requests;
    engine_post(server->engine, &server->give_up);
}

static void leave_peers(struct server *server)
{
    ports_log(server, TRAFFIC_PEER, "stopping serving peer traffic");
    close_listeners(server, true);
    atomic_fetch_add(&server->still_closing, 2);
    server->peer.close.run = close_peers;
    loop_post(server->peer.loop, &server->peer.close);
    while (atomic_load(&server->still_closing) > 0 || atomic_load(&server->services.defragments) > 0)
        loop_run_once(server->control, 5 * MILLISECOND);
}

static void free_io(struct server *server)
{
    thread_pool_stop(server->pool);
    for (size_t i = 0; i < server->io_count; i++) {
        struct io *io = &server->io[i];
        loop_run_once(io->loop, 0); /* run the last posted tasks */
        grpc_server_free(io->grpc);
        http1_server_free(io->http);
        loop_free(io->loop);
    }
    thread_pool_free(server->pool);
    gateway_limit_free(server->gateway_limit);
}

/* Must run before the I/O loops end, because the last replies of the node pass through this loop to them. */
static void halt_peers(struct server *server)
{
    struct peer_io *io = &server->peer;
    loop_leave_pool(io->loop);
    do loop_run_once(io->loop, peers_are_busy(io->peers) ? 10 * MILLISECOND : 0);
    while (peers_are_busy(io->peers));
}

static void free_peers(struct server *server)
{
    struct peer_io *io = &server->peer;
    corruption_monitor_free(io->corruption);
    auto_maintenance_free(io->maintenance);
    peers_free(io->peers);
    http1_server_free(io->http);
    loop_free(io->loop);
    cluster_urls_deinit(&io->urls);
}

static void close_control(struct server *server)
{
    loop_timer_clear(server->control, &server->early);
    for (size_t i = 0; i < 2; i++) uv_close((uv_handle_t *)&server->signals[i], NULL);
    loop_free(server->control);
}

struct hand_over {
    struct engine_task task;
    enum node_hand_over result;
    atomic_bool done;
};

static void begin_hand_over(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct hand_over *hand_over = CONTAINER(task, struct hand_over, task);
    (void)engine;
    hand_over->result = node_hand_over(node);
    atomic_store(&hand_over->done, true);
}

/* The node gives up when the last member that could take over has gone, as when all are stopped together. */
static void check_hand_over(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct hand_over *hand_over = CONTAINER(task, struct hand_over, task);
    struct raft_status status = raft_status(node_raft(node));
    (void)engine;
    if (status.soft_state.role == RAFT_LEADER && status.lead_transferee == RAFT_NONE)
        hand_over->result = NODE_HAND_OVER_NOBODY;
    atomic_store(&hand_over->done, true);
}

static void run_on_node(struct server *server, struct hand_over *hand_over)
{
    atomic_store(&hand_over->done, false);
    engine_post(server->engine, &hand_over->task);
    while (!atomic_load(&hand_over->done)) loop_run_once(server->control, MILLISECOND);
}

/* A leader transfers its leadership, so that the others need not wait for an election timeout. It keeps
 * serving in the meantime. */
static void hand_over_leadership(struct server *server)
{
    static const char *const outcomes[] = {
        [NODE_HANDING_OVER] = "leadership transfer finished",
        [NODE_HAND_OVER_NOT_LEADER] = "skipped leadership transfer; local server is not leader",
        [NODE_HAND_OVER_ALONE] = "skipped leadership transfer for single voting member cluster",
        [NODE_HAND_OVER_NOBODY] = "skipped leadership transfer; no other member can be reached",
    };
    struct hand_over hand_over = {.task.run = begin_hand_over};
    int64_t begun = clock_monotonic();
    int64_t limit = begun + (int64_t)server->options->election_timeout * MILLISECOND;
    struct node_metrics *metrics = engine_node_metrics(server->engine);
    run_on_node(server, &hand_over);
    bool is_tried = hand_over.result == NODE_HANDING_OVER;
    hand_over.task.run = check_hand_over;
    while (hand_over.result == NODE_HANDING_OVER && metric_gauge_read(&metrics->is_leader) != 0 &&
           clock_monotonic() < limit) {
        loop_run_once(server->control, 5 * MILLISECOND);
        run_on_node(server, &hand_over);
    }
    bool has_failed = is_tried && metric_gauge_read(&metrics->is_leader) != 0;
    LOG_AT(server->logger, has_failed ? LOG_WARN : LOG_INFO,
           has_failed ? "leadership transfer failed" : outcomes[hand_over.result],
           LOG_HEX("local-member-id", server->member.id),
           LOG_HEX("current-leader-member-id", metric_gauge_read(&metrics->leader)),
           LOG_DURATION("took", clock_monotonic() - begun));
}

struct error *server_stop(struct server *server)
{
    startup_log_end(server->options, server->logger, "closing etcd server");
    metric_gauge *is_leader = &engine_node_metrics(server->engine)->is_leader;
    hand_over_leadership(server);
    bool has_followed = metric_gauge_read(is_leader) == 0;
    compactor_stop(server->compactor);
    self_monitor_announce_stop(
        server); /* first, since calls that wait for a hanging disk hold up the drain */
    if (server->dismissed_at == 0) serve_until_downloads_end(server);
    drain_clients(server);
    /* A leader that stops at the same time may have chosen this member. */
    if (has_followed && metric_gauge_read(is_leader) != 0) hand_over_leadership(server);
    if (server->dismissed_at != 0) finish_removal(server);
    leave_peers(server);
    sampler_stop(server->sampler);
    file_watch_stop(server->file_watch);
    scrubber_stop(server->scrubber);
    housekeeping_stop(server);
    rules_stop(server->metrics.rules);
    revision_clock_stop(server->clock);
    struct error *error = engine_stop(server->engine);
    self_monitor_stop(server);
    halt_peers(server);
    engine_leave_loop(server->engine);
    loop_run_once(server->control, 0); /* run the last callback of the compactor */
    compactor_free(server->compactor);
    free_io(server);
    archiver_free(server->archiver);
    revision_clock_free(server->clock);
    accounting_free(server->accounting);
    audit_close(server->metrics.audit);
    tracer_free(server->tracer);
    helper_pool_free(server->helpers);
    token_provider_deinit(&server->tokens);
    call_observer_free(server->observer);
    free_peers(server);
    for (size_t i = 0; i < server->bound_count; i++) free(server->bound[i].address);
    close_control(server);
    connection_slots_unref(server->connection_slots);
    rules_free(server->metrics.rules);
    engine_free(server->engine);
    sampler_free(server->sampler);
    struct error *second = member_close(&server->member);
    error = error_first(error, second);
    startup_log_end(server->options, server->logger, "closed etcd server");
    return error;
}
