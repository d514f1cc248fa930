/* Small requests do not wait for large ones: the node works in slices, and answers between them. The tests
 * count the work of single runs, so they do not depend on the speed of the machine. */
#include "api/message.h"
#include "base/crc32c.h"
#include "node/page_fetch.h"
#include "node/snapshot.h"
#include "sim/sim_member.h"
#include "tests/unit/expect.h"

#include <stdio.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

enum {
    KEYS = 3000,
    VALUE_SIZE = 1000,
    LARGE_SIZE = 300000,
    SLICE_MAX = 400, /* rows and kilobytes that a run may read for one range */
    FREED_MAX = 4,   /* pieces of a cancelled response that a run may free */
};

struct world {
    struct fs_sim *disk;
    struct sim_member *member;
    int64_t now;
};

struct call {
    struct node_request request;
    struct buf raw;
    bool answered, runs_copies;
    uint32_t checksum; /* of the response */
};

static void on_reply(void *context, struct node_request *request)
{
    struct call *call = (struct call *)request;
    (void)context;
    assert_true(request->error == API_OK || request->error == API_ERROR_CANCELED);
    call->answered = true;
    if (request->copies != NULL) return; /* the test runs them, and calls this again */
    if (request->response != NULL)
        call->checksum = crc32c(0, request->response->data, request->response->size);
    for (size_t i = 0; i < request->response_rest.count; i++) {
        const struct blob *piece = request->response_rest.items[i];
        call->checksum = crc32c(call->checksum, piece->data, piece->size);
    }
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
    *call = (struct call){.raw = call->raw, .runs_copies = call->runs_copies};
    buf_clear(&call->raw);
    message_pack(&call->raw, message);
    call->request =
        (struct node_request){.operation = operation, .message = message, .raw = buf_bytes(&call->raw)};
    call->request.runs_copies = call->runs_copies;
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
    struct node_limits limits = node_limits_default();
    limits.residency_time = SECOND; /* the simulated cache does not keep what was fetched */
    const struct sim_member_options options = {
        .limits = &limits,
        .seed = 1,
        .name = "m",
        .initial_cluster = "m=http://127.0.0.1:2380",
        .peer_urls = "http://127.0.0.1:2380",
        .logger = &log_discard,
        .fetch_time = 20 * MILLISECOND,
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

static void a_large_range_is_read_in_small_slices(void **state)
{
    struct world *world = *state;
    struct call large = {0};
    const Etcdserverpb__RangeRequest range = all_keys();
    submit(world, &large, NODE_RANGE, &range.base);
    while (!large.answered) {
        uint64_t before = large.request.read_work;
        run_once(world);
        assert_in_range(large.request.read_work - before, 0, SLICE_MAX);
    }
    assert_int_equal(large.request.response_count, KEYS);
    buf_deinit(&large.raw);
}

/* The response leaves at the end of the run, so the run must not read another slice. */
static void a_get_is_answered_before_the_next_slice(void **state)
{
    struct world *world = *state;
    struct call large = {0}, small = {0};
    const Etcdserverpb__RangeRequest range = all_keys();
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    get.key = message_binary(BYTES_LITERAL("key00007"));
    submit(world, &large, NODE_RANGE, &range.base);
    unsigned gets = 0;
    run_once(world); /* reads the first slice, and leaves the next one to the second run */
    for (run_once(world); !large.answered; run_once(world)) {
        uint64_t before = large.request.read_work;
        submit(world, &small, NODE_RANGE, &get.base);
        run_once(world);
        assert_true(small.answered);
        assert_int_equal(large.request.read_work, before);
        gets++;
    }
    assert_true(gets > KEYS / SLICE_MAX);
    buf_deinit(&large.raw);
    buf_deinit(&small.raw);
}

/* To free megabytes takes milliseconds. */
static void a_canceled_range_is_freed_in_small_slices(void **state)
{
    struct world *world = *state;
    struct node *node = sim_member_node(world->member);
    struct call large = {0};
    const Etcdserverpb__RangeRequest range = all_keys();
    submit(world, &large, NODE_RANGE, &range.base);
    while (large.request.read_work < KEYS) run_once(world);
    node_cancel(node, &large.request);
    sim_member_wake(world->member);
    assert_true(node->garbage.count > FREED_MAX);
    while (node->garbage.count > 0) {
        size_t before = node->garbage.count;
        run_once(world);
        assert_in_range(before - node->garbage.count, 1, FREED_MAX);
    }
    assert_true(large.answered);
    buf_deinit(&large.raw);
}

/* Returns the number of runs. */
static unsigned complete(struct world *world, struct call *call)
{
    unsigned runs = 0;
    for (; !call->answered; runs++) run_once(world);
    buf_deinit(&call->raw);
    return runs;
}

static uint32_t response_to(struct world *world, enum node_operation operation,
                            const ProtobufCMessage *message)
{
    struct call call = {0};
    submit(world, &call, operation, message);
    complete(world, &call);
    return call.checksum;
}

static void a_hash_is_read_in_small_slices(void **state)
{
    struct call call = {0};
    const Etcdserverpb__HashRequest hash = ETCDSERVERPB__HASH_REQUEST__INIT;
    response_to(*state, NODE_HASH, &hash.base); /* waits for the last commit */
    submit(*state, &call, NODE_HASH, &hash.base);
    assert_true(complete(*state, &call) > KEYS / SLICE_MAX);
}

/* From now on the disk has no page cached, and the node remembers no earlier fetch. */
static void evict_pages(struct world *world)
{
    const Etcdserverpb__HashRequest hash = ETCDSERVERPB__HASH_REQUEST__INIT;
    response_to(world, NODE_HASH, &hash.base); /* afterwards all rows are in the file */
    fs_sim_evict(world->disk, 1);
    node_forget_residency(sim_member_node(world->member));
}

static int keep_pages(void **state)
{
    const struct world *world = *state;
    fs_sim_evict(world->disk, 0);
    return 0;
}

static uint64_t misses(struct world *world)
{
    return metric_read(&sim_member_node(world->member)->metrics.cache_misses);
}

/* The second range begins after its keys were overwritten and compacted. */
static void a_transaction_is_read_in_small_slices_at_one_revision(void **state)
{
    struct world *world = *state;
    struct node *node = sim_member_node(world->member);
    Etcdserverpb__RangeRequest range = all_keys();
    Etcdserverpb__RequestOp read = ETCDSERVERPB__REQUEST_OP__INIT, *reads[] = {&read, &read};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    read.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &range;
    txn.success = reads;
    txn.n_success = 2;
    struct kv_header header = node_kv_header(node);
    struct buf at_once = {0};
    enum api_error status;
    must(kv_txn(&node->kv, &txn, &header, &at_once, &status));

    struct call call = {0};
    submit(world, &call, NODE_TXN, &txn.base);
    assert_true(complete(world, &call) > 2 * KEYS / SLICE_MAX);
    assert_int_equal(call.checksum, crc32c(0, at_once.data, at_once.size));

    evict_pages(world);
    submit(world, &call, NODE_TXN, &txn.base);
    run_once(world);
    put_keys(world, 5, VALUE_SIZE + 1);
    compaction.revision = mvcc_revision(node->store);
    response_to(world, NODE_COMPACT, &compaction.base);
    assert_true(call.request.read_work < KEYS);
    complete(world, &call);
    assert_int_equal(call.checksum, crc32c(0, at_once.data, at_once.size));
    buf_deinit(&at_once);
    fs_sim_evict(world->disk, 0);
    while (mvcc_compact_pending(node->store)) run_once(world);
}

static void expect_same_without_cache(struct world *world, enum node_operation operation,
                                      const ProtobufCMessage *message)
{
    fs_sim_evict(world->disk, 0);
    uint32_t expected = response_to(world, operation, message);
    evict_pages(world);
    uint64_t before = misses(world);
    assert_int_equal(response_to(world, operation, message), expected);
    assert_true(misses(world) > before);
}

static void reads_continue_after_a_fetch(void **state)
{
    struct world *world = *state;
    const Etcdserverpb__HashRequest hash = ETCDSERVERPB__HASH_REQUEST__INIT;
    const Etcdserverpb__HashKVRequest hash_kv = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    Etcdserverpb__RangeRequest range = all_keys();
    put_keys(world, 2, LARGE_SIZE);
    expect_same_without_cache(world, NODE_HASH, &hash.base);
    expect_same_without_cache(world, NODE_HASH_KV, &hash_kv.base);
    expect_same_without_cache(world, NODE_RANGE, &range.base);
    range.revision =
        mvcc_revision(sim_member_node(world->member)->store) - 1; /* keys are counted one by one */
    range.limit = KEYS / 2;
    expect_same_without_cache(world, NODE_RANGE, &range.base);
    range.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    expect_same_without_cache(world, NODE_RANGE, &range.base);
    range.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    expect_same_without_cache(world, NODE_RANGE, &range.base);
    range.key = message_binary(BYTES_LITERAL("key00000"));
    range.range_end.len = 0;
    expect_same_without_cache(world, NODE_RANGE, &range.base);
}

static void more_reads_than_one_fetch_holds_can_wait_and_be_canceled(void **state)
{
    enum { CALLS = 3 * NODE_FETCHES };
    struct world *world = *state;
    static struct call calls[CALLS];
    Etcdserverpb__RangeRequest range = all_keys();
    range.limit = 1;
    uint32_t expected = response_to(world, NODE_RANGE, &range.base);
    evict_pages(world);
    for (size_t i = 0; i < CALLS; i++) submit(world, &calls[i], NODE_RANGE, &range.base);
    run_once(world);
    assert_true(sim_member_next(world->member) > world->now); /* the node sleeps meanwhile */
    for (size_t i = 0; i < CALLS; i += 2) node_cancel(sim_member_node(world->member), &calls[i].request);
    for (size_t i = 0; i < CALLS; i++) {
        complete(world, &calls[i]);
        assert_int_equal(calls[i].checksum, i % 2 == 0 ? 0 : expected);
    }
}

static void a_transaction_counts_keys_without_visiting_them(void **state)
{
    struct world *world = *state;
    struct node *node = sim_member_node(world->member);
    Etcdserverpb__RangeRequest range = all_keys();
    Etcdserverpb__RequestOp read = ETCDSERVERPB__REQUEST_OP__INIT, *reads[] = {&read};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    range.limit = 1;
    range.keys_only = true;
    read.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &range;
    txn.success = reads;
    txn.n_success = 1;
    struct kv_txn_job *job;
    enum api_error status;
    bool done = false;
    must(kv_txn_begin(&node->kv, &txn, &(const struct kv_header){0}, &job, &status));
    put_keys(world, 1, VALUE_SIZE);
    must(kv_txn_step(job, SLICE_MAX, &done));
    assert_int_equal(kv_txn_finish(job, &node->garbage), 1);
    assert_true(done);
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

static void a_compaction_removes_small_slices(void **state)
{
    struct world *world = *state;
    put_keys(world, KEYS, VALUE_SIZE);
    assert_in_range(largest_removal(world), 1, SLICE_MAX);
    put_keys(world, 1, LARGE_SIZE);
    assert_int_equal(largest_removal(world), 1); /* the key's small value */
    for (int i = 0; i < 20; i++) put_keys(world, 1, LARGE_SIZE);
    assert_in_range(largest_removal(world), 1, 4);
}

static bool count_row(void *context, const struct mvcc_row *row)
{
    (void)row;
    ++*(size_t *)context;
    return true;
}

static void a_compaction_continues_after_a_fetch(void **state)
{
    struct world *world = *state;
    struct mvcc_store *store = sim_member_node(world->member)->store;
    size_t rows = 0;
    put_keys(world, KEYS, VALUE_SIZE);
    evict_pages(world);
    uint64_t before = misses(world);
    assert_in_range(largest_removal(world), 1, SLICE_MAX);
    assert_true(misses(world) > before);
    must(mvcc_scan(store, (struct mvcc_revision){0, 0}, mvcc_revision(store), count_row, &rows));
    assert_int_equal(rows, KEYS);
}

/* Each commit takes longer than the pause between two slices, so something is always left to commit. */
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

struct snapshot_files {
    struct node *node;
    unsigned created, in_log_writes;
};

static bool count_snapshot_file(void *context, enum fs_sim_operation operation, const char *path)
{
    struct snapshot_files *files = context;
    if (operation != FS_SIM_CREATE || strstr(path, ".snap") == NULL) return true;
    files->created++;
    files->in_log_writes += node_snapshot_file(files->node) == NULL;
    return true;
}

/* Every put behind a log write would wait for the two syncs of the file. */
static void the_log_does_not_wait_for_the_file_of_a_snapshot(void **state)
{
    struct world *world = *state;
    struct node *node = sim_member_node(world->member);
    struct snapshot_files files = {.node = node};
    uint64_t usual = node->config.snapshot_count, applied = node->applied;
    fs_sim_set_hook(world->disk, count_snapshot_file, &files);
    node->config.snapshot_count = applied - node->snapshot_index + 50;
    put_keys(world, 100, VALUE_SIZE);
    node->config.snapshot_count = usual;
    fs_sim_set_hook(world->disk, NULL, NULL);
    assert_int_equal(files.created, 1);
    assert_int_equal(files.in_log_writes, 0);
    assert_true(node->snapshot_index > applied + 50);
}

static void rows_that_are_copied_later_outlast_their_compaction(void **state)
{
    struct world *world = *state;
    const Etcdserverpb__RangeRequest range = all_keys();
    struct node *node = sim_member_node(world->member);
    struct kv_header header = node_kv_header(node);
    struct buf at_once = {0};
    enum api_error status;
    put_keys(world, 20, VALUE_SIZE); /* some rows are still in a batch */
    must(kv_range(&node->kv, &range, &header, &at_once, NULL, &status));

    struct call call = {.runs_copies = true};
    submit(world, &call, NODE_RANGE, &range.base);
    complete(world, &call);
    assert_non_null(call.request.copies);
    for (int round = 0; round < 2; round++) {
        put_keys(world, KEYS, VALUE_SIZE);
        largest_removal(world);
    }

    assert_null(backend_copies_run(&call.request.copies));
    on_reply(NULL, &call.request);
    assert_int_equal(call.checksum, crc32c(0, at_once.data, at_once.size));
    assert_int_equal(backend_open_read_transactions(node->backend), 1);
    buf_deinit(&at_once);
}

static void a_leader_keeps_little_of_a_log_that_all_members_have(void **state)
{
    struct world *world = *state;
    const struct node *node = sim_member_node(world->member);
    put_keys(world, 40, LARGE_SIZE);
    assert_true(node->log->payload < 2 * node->config.limits.replicated_log_bytes);
    put_keys(world, 40, VALUE_SIZE);
    largest_removal(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_that_are_copied_later_outlast_their_compaction),
        cmocka_unit_test(a_leader_keeps_little_of_a_log_that_all_members_have),
        cmocka_unit_test(a_large_range_is_read_in_small_slices),
        cmocka_unit_test(a_get_is_answered_before_the_next_slice),
        cmocka_unit_test(a_canceled_range_is_freed_in_small_slices),
        cmocka_unit_test(a_hash_is_read_in_small_slices),
        cmocka_unit_test_teardown(a_transaction_is_read_in_small_slices_at_one_revision, keep_pages),
        cmocka_unit_test_teardown(reads_continue_after_a_fetch, keep_pages),
        cmocka_unit_test_teardown(more_reads_than_one_fetch_holds_can_wait_and_be_canceled, keep_pages),
        cmocka_unit_test(a_transaction_counts_keys_without_visiting_them),
        cmocka_unit_test_teardown(a_compaction_continues_after_a_fetch, keep_pages),
        cmocka_unit_test(the_log_does_not_wait_for_the_file_of_a_snapshot),
        cmocka_unit_test(a_compaction_removes_small_slices),
        cmocka_unit_test(a_stop_does_not_wait_for_a_compaction),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
