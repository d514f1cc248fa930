/* A loop with thousands of messages or new connections handles them in many short turns, and serves other
 * requests in between. */
#include "base/container.h"
#include "base/memory.h"
#include "expect.h"
#include "net/address.h"
#include "net/listener.h"
#include "server/services/message_budget.h"

#include <stdlib.h>
#include <unistd.h>

enum { STREAMS = 100, MESSAGES = 50 };

struct world {
    struct loop *loop;
    struct stream {
        struct world *world;
        struct message_budget_waiter waiter;
        size_t left;
    } streams[STREAMS];
    size_t handled;
    struct loop_task request;
    size_t requests;
};

static void go_on(struct message_budget_waiter *waiter)
{
    struct stream *stream = CONTAINER(waiter, struct stream, waiter);
    struct world *world = stream->world;
    while (stream->left > 0) {
        if (!message_budget_spend(world->loop)) {
            message_budget_wait(world->loop, waiter);
            return;
        }
        stream->left--;
        world->handled++;
    }
}

static void serve_request(struct loop *loop, struct loop_task *task)
{
    struct world *world = CONTAINER(task, struct world, request);
    (void)loop;
    world->requests++;
}

static struct world *world_new(void)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    world->loop = loop_new();
    world->request.run = serve_request;
    for (size_t i = 0; i < STREAMS; i++)
        world->streams[i] = (struct stream){.world = world, .waiter = {.run = go_on}, .left = MESSAGES};
    return world;
}

static void world_free(struct world *world)
{
    loop_free(world->loop);
    free(world);
}

static void other_requests_are_served_between_the_turns(void **state)
{
    struct world *world = world_new();
    (void)state;
    for (size_t i = 0; i < STREAMS; i++) go_on(&world->streams[i].waiter);
    assert_int_equal(world->handled, MESSAGE_BUDGET);
    while (world->handled < STREAMS * MESSAGES) {
        size_t before = world->handled, requests = world->requests;
        loop_post(world->loop, &world->request);
        while (world->requests == requests) loop_run_once(world->loop, -1);
        assert_in_range(world->handled - before, 0, 2 * MESSAGE_BUDGET);
    }
    assert_true(world->requests >= STREAMS * MESSAGES / MESSAGE_BUDGET / 2);
    world_free(world);
}

static void reserve(struct message_budget_waiter *waiter)
{
    struct world *world = CONTAINER(waiter, struct stream, waiter)->world;
    world->handled += message_budget_reserve(world->loop, MESSAGES);
    world->requests++;
}

static void few_streams_are_resumed_in_a_turn(void **state)
{
    struct world *world = world_new();
    (void)state;
    for (size_t i = 0; i < STREAMS; i++) {
        world->streams[i].waiter.run = reserve;
        message_budget_wait(world->loop, &world->streams[i].waiter);
    }
    while (world->requests < STREAMS) {
        world->handled = 0;
        loop_run_once(world->loop, 0);
        assert_in_range(world->handled, 1, MESSAGE_BUDGET);
    }
    world_free(world);
}

static void on_connection(void *context, size_t index, struct transport *transport)
{
    (void)index;
    ((struct world *)context)->handled++;
    transport_close(transport, NULL);
}

static void few_connections_are_accepted_in_a_turn(void **state)
{
    struct world *world = world_new();
    const struct listener_config config = {.address = "127.0.0.1:0",
                                           .loops = &world->loop,
                                           .loop_count = 1,
                                           .on_accept = on_connection,
                                           .context = world};
    struct listener *listener = NULL;
    struct sockaddr_storage address;
    socklen_t size;
    (void)state;
    assert_null(listener_new(world->loop, &config, &listener));
    assert_true(address_numeric("127.0.0.1", strchr(listener_address(listener), ':') + 1, &address, &size));
    for (size_t i = 0; i < STREAMS; i++) {
        int client = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(client, (struct sockaddr *)&address, size), 0);
        close(client);
    }
    listener_start(listener);
    while (world->handled < STREAMS) {
        size_t before = world->handled;
        loop_run_once(world->loop, -1);
        assert_in_range(world->handled - before, 0, STREAMS / 5);
    }
    listener_close(listener);
    loop_run_once(world->loop, 0);
    world_free(world);
}

static void a_canceled_waiter_does_not_run(void **state)
{
    struct world *world = world_new();
    (void)state;
    message_budget_wait(world->loop, &world->streams[0].waiter);
    message_budget_wait(world->loop, &world->streams[0].waiter);
    message_budget_wait(world->loop, &world->streams[1].waiter);
    message_budget_cancel(&world->streams[0].waiter);
    message_budget_cancel(&world->streams[0].waiter);
    while (world->streams[1].left > 0) loop_run_once(world->loop, -1);
    assert_int_equal(world->streams[0].left, MESSAGES);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_requests_are_served_between_the_turns),
        cmocka_unit_test(few_streams_are_resumed_in_a_turn),
        cmocka_unit_test(few_connections_are_accepted_in_a_turn),
        cmocka_unit_test(a_canceled_waiter_does_not_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
