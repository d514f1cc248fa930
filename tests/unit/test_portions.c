/* A loop whose streams have thousands of messages handles them in many short turns, and serves other requests
 * in between. */
#include "base/container.h"
#include "base/memory.h"
#include "expect.h"
#include "server/services/portions.h"

#include <stdlib.h>

enum { STREAMS = 100, MESSAGES = 50 };

struct world {
    struct loop *loop;
    struct stream {
        struct world *world;
        struct portion portion;
        size_t left;
    } streams[STREAMS];
    size_t handled;
    struct loop_task request;
    size_t requests;
};

static void go_on(struct portion *portion)
{
    struct stream *stream = CONTAINER(portion, struct stream, portion);
    struct world *world = stream->world;
    while (stream->left > 0) {
        if (!portion_count(world->loop)) {
            portion_wait(world->loop, portion);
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
        world->streams[i] = (struct stream){.world = world, .portion = {.run = go_on}, .left = MESSAGES};
    return world;
}

static void world_free(struct world *world)
{
    loop_free(world->loop);
    free(world);
}

static void other_requests_are_served_between_the_portions(void **state)
{
    struct world *world = world_new();
    (void)state;
    for (size_t i = 0; i < STREAMS; i++) go_on(&world->streams[i].portion);
    assert_int_equal(world->handled, PORTION_MESSAGES);
    while (world->handled < STREAMS * MESSAGES) {
        size_t before = world->handled, requests = world->requests;
        loop_post(world->loop, &world->request);
        while (world->requests == requests) loop_run_once(world->loop, -1);
        assert_in_range(world->handled - before, 0, 2 * PORTION_MESSAGES);
    }
    assert_true(world->requests >= STREAMS * MESSAGES / PORTION_MESSAGES / 2);
    world_free(world);
}

static void a_canceled_portion_does_not_run(void **state)
{
    struct world *world = world_new();
    (void)state;
    portion_wait(world->loop, &world->streams[0].portion);
    portion_wait(world->loop, &world->streams[0].portion);
    portion_wait(world->loop, &world->streams[1].portion);
    portion_cancel(&world->streams[0].portion);
    portion_cancel(&world->streams[0].portion);
    while (world->streams[1].left > 0) loop_run_once(world->loop, -1);
    assert_int_equal(world->streams[0].left, MESSAGES);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_requests_are_served_between_the_portions),
        cmocka_unit_test(a_canceled_portion_does_not_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
