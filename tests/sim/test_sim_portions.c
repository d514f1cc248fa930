/* Small requests do not wait for large ones: the node works in portions, and answers between them. The tests
 * count the work of single runs, so they do not depend on the speed of the machine. */
#include "api/message.h"
#include "node/node_internal.h"
#include "sim/sim_member.h"
#include "tests/unit/expect.h"

#include <stdio.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

enum {
    KEYS = 3000,
    VALUE_SIZE = 1000,
    LARGE_SIZE = 300000,
    PORTION_MAX = 400, /* rows and kilobytes that a run may read for one range */
    FREED_MAX = 4,     /* pieces of a cancelled response that a run may free */
};

struct world {
    struct fs_sim *disk;
    struct sim_member *member;
    int64_t now;
};

struct call {
    struct node_request request;
    struct buf raw;
    bool answered;
};

static void on_reply(void *context, struct node_request *request)
{
    struct call *call = (struct call *)request;
    (void)context;
    assert_true(request->error == API_OK || request->error == API_ERROR_CANCELED);
    call->answered = true;
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
}

static void run_once(struct world *world)
{
    int64_t next = sim_member_next(world->member);
    if (next > world->now) world->now = next;
    must(sim_member_run(world->member, world->now));
}

static void submit(struct world *world, struct call *call, enum node_operation operation,
                   const ProtobufCMessage *message)
{
    *call = (struct call){.raw = call->raw};
    buf_clear(&call->raw);
    message_pack(&call->raw, message);
    call->request =
        (struct node_request){.operation = operation, .message = message, .raw = buf_bytes(&call->raw)};
    sim_member_submit(world->member, &call->request);
}

static void put_keys(struct world *world, unsigned count, size_t size)
{
    static char value[LARGE_SIZE];
    char key[16];
    struct call call = {0};
    memset(value, 'v', sizeof(value));
    for (unsigned i = 0; i < count; i++) {
        Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
        snprintf(key, sizeof(key), "key%05u", i);
        put.key = message_binary(bytes_from_string(key));
        put.value = message_binary(bytes_of(value, size));
        submit(world, &call, NODE_PUT, &put.base);
        while (!call.answered) run_once(world);
    }
    buf_deinit(&call.raw);
}

static int begin(void **state)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    const struct sim_member_options options = {
        .seed = 1,
        .name = "m",
        .initial_cluster = "m=http://127.0.0.1:2380",
        .peer_urls = "http://127.0.0.1:2380",
        .logger = &log_discard,
        .on_reply = on_reply,
    };
    world->now = 1000000;
    world->disk = fs_sim_new(&(const struct fs_sim_options){.seed = 1, .file_size = UINT64_C(1) << 34});
    world->member = sim_member_new(&options, world->disk);
    must(sim_member_start(world->member, world->now));
    put_keys(world, KEYS, VALUE_SIZE);
    *state = world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    must(sim_member_stop(world->member, world->now));
    sim_member_free(world->member);
    fs_sim_free(world->disk);
    free(world);
    return 0;
}

static Etcdserverpb__RangeRequest all_keys(void)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(BYTES_LITERAL("key"));
    range.range_end = message_binary(BYTES_LITERAL("kez"));
    return range;
}

static void a_large_range_is_read_in_small_portions(void **state)
{
    struct world *world = *state;
    struct call large = {0};
    const Etcdserverpb__RangeRequest range = all_keys();
    submit(world, &large, NODE_RANGE, &range.base);
    while (!large.answered) {
        uint64_t before = large.request.read_work;
        run_once(world);
        assert_in_range(large.request.read_work - before, 0, PORTION_MAX);
    }
    assert_int_equal(large.request.response_count, KEYS);
    buf_deinit(&large.raw);
}

/* The response leaves at the end of the run, so the run must not read another portion. */
static void a_get_is_answered_before_the_next_portion(void **state)
{
    struct world *world = *state;
    struct call large = {0}, small = {0};
    const Etcdserverpb__RangeRequest range = all_keys();
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    get.key = message_binary(BYTES_LITERAL("key00007"));
    submit(world, &large, NODE_RANGE, &range.base);
    unsigned gets = 0;
    run_once(world); /* reads the first portion, and leaves the next one to the second run */
    for (run_once(world); !large.answered; run_once(world)) {
        uint64_t before = large.request.read_work;
        submit(world, &small, NODE_RANGE, &get.base);
        run_once(world);
        assert_true(small.answered);
        assert_int_equal(large.request.read_work, before);
        gets++;
    }
    assert_true(gets > KEYS / PORTION_MAX);
    buf_deinit(&large.raw);
    buf_deinit(&small.raw);
}

/* To free megabytes takes milliseconds. */
static void a_canceled_range_is_freed_in_small_portions(void **state)
{
    struct world *world = *state;
    struct node *node = sim_member_node(world->member);
    struct call large = {0};
    const Etcdserverpb__RangeRequest range = all_keys();
    submit(world, &large, NODE_RANGE, &range.base);
    while (large.request.read_work < KEYS) run_once(world);
    node_cancel(node, &large.request);
    sim_member_wake(world->member);
    assert_true(node->unwanted.count > FREED_MAX);
    while (node->unwanted.count > 0) {
        size_t before = node->unwanted.count;
        run_once(world);
        assert_in_range(before - node->unwanted.count, 1, FREED_MAX);
    }
    assert_true(large.answered);
    buf_deinit(&large.raw);
}

/* Compacts everything. Returns the largest number of rows that one run has removed. */
static uint64_t largest_removal(struct world *world)
{
    uint64_t most = 0;
    struct call call = {0};
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    const struct mvcc_store *store = sim_member_node(world->member)->store;
    compaction.revision = mvcc_revision(store);
    compaction.physical = true;
    submit(world, &call, NODE_COMPACT, &compaction.base);
    while (!call.answered) {
        uint64_t before = mvcc_compacted_rows(store);
        run_once(world);
        if (mvcc_compacted_rows(store) - before > most) most = mvcc_compacted_rows(store) - before;
    }
    buf_deinit(&call.raw);
    return most;
}

static void a_compaction_removes_small_portions(void **state)
{
    struct world *world = *state;
    put_keys(world, KEYS, VALUE_SIZE);
    assert_in_range(largest_removal(world), 1, PORTION_MAX);
    for (int i = 0; i < 20; i++) put_keys(world, 1, LARGE_SIZE);
    assert_in_range(largest_removal(world), 1, 4);
}

/* Each commit takes longer than the pause between two portions, so something is always left to commit. */
static void a_stop_does_not_wait_for_a_compaction(void **state)
{
    struct world *world = *state;
    struct call call = {0};
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    put_keys(world, KEYS, VALUE_SIZE);
    struct node *node = sim_member_node(world->member);
    uint64_t before = mvcc_compacted_rows(node->store);
    node->config.limits.compaction_rows = 1;
    node->config.limits.compaction_pause = MILLISECOND;
    sim_member_set_write_time(world->member, 20 * MILLISECOND);
    compaction.revision = mvcc_revision(node->store);
    submit(world, &call, NODE_COMPACT, &compaction.base);
    while (!call.answered) run_once(world);
    sim_member_begin_stop(world->member);
    while (!sim_member_is_settled(world->member)) run_once(world);
    assert_in_range(mvcc_compacted_rows(node->store) - before, 0, 10);
    buf_deinit(&call.raw);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_range_is_read_in_small_portions),
        cmocka_unit_test(a_get_is_answered_before_the_next_portion),
        cmocka_unit_test(a_canceled_range_is_freed_in_small_portions),
        cmocka_unit_test(a_compaction_removes_small_portions),
        cmocka_unit_test(a_stop_does_not_wait_for_a_compaction),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
