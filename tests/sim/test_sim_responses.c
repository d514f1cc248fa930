/* Responses that cannot be delivered, on a member whose limit is that of a hundred keys. */
#include "api/message.h"
#include "node/node_internal.h"
#include "sim/sim_member.h"
#include "tests/unit/expect.h"
#include "tests/unit/txn_fixture.h"

#include <stdio.h>
#include <stdlib.h>

enum { VALUE_SIZE = 1000, LIMIT = 100 * VALUE_SIZE };

#define KEYS     .key = B("key"), .range_end = B("kez")
#define OF(kind) .base = PROTOBUF_C_MESSAGE_INIT(&etcdserverpb__##kind##__descriptor)
#define OP_RANGE(...)                                                                                        \
    OP(RANGE, OF(request_op), .request_range = &(Etcdserverpb__RangeRequest){OF(range_request), __VA_ARGS__})
#define OP_MARK                                                                                              \
    OP(PUT, OF(request_op), .request_put = &(Etcdserverpb__PutRequest){OF(put_request), .key = B("mark")})
#define DELETION(...)  (&(Etcdserverpb__DeleteRangeRequest){OF(delete_range_request), __VA_ARGS__})
#define OP_DELETE(...) OP(DELETE_RANGE, OF(request_op), .request_delete_range = DELETION(__VA_ARGS__))
#define DOING(...)     TXN(OF(txn_request), THEN(__VA_ARGS__))

struct world {
    struct fs_sim *disk;
    struct sim_member *member;
    int64_t now;
};

struct call {
    struct node_request request;
    struct buf raw;
    bool is_answered;
    size_t response_size;
};

static void on_reply(void *context, struct node_request *request)
{
    struct call *call = (struct call *)request;
    (void)context;
    call->is_answered = true;
    call->response_size = node_response_size(request);
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
    buf_deinit(&call->raw);
}

static void submit(struct world *world, struct call *call, enum node_operation operation, const void *message)
{
    *call = (struct call){0};
    message_pack(&call->raw, message);
    call->request = (struct node_request){.operation = operation,
                                          .message = message,
                                          .raw = buf_bytes(&call->raw),
                                          .identity.origin.client = 1};
    sim_member_submit(world->member, &call->request);
}

static void await(struct world *world, const struct call *call)
{
    while (!call->is_answered) {
        int64_t next = sim_member_next(world->member);
        if (next > world->now) world->now = next;
        must(sim_member_run(world->member, world->now));
    }
}

static void ask(struct world *world, struct call *call, enum node_operation operation, const void *message)
{
    submit(world, call, operation, message);
    await(world, call);
}

static Etcdserverpb__PutRequest put_of(const char *key, size_t size)
{
    static const char value[2 * LIMIT];
    return (Etcdserverpb__PutRequest){OF(put_request), .key = message_binary(bytes_from_string(key)),
                                      .value = message_binary(bytes_of(value, size))};
}

static void put_keys(struct world *world, unsigned count)
{
    struct call call;
    char key[16];
    for (unsigned i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "key%05u", i);
        const Etcdserverpb__PutRequest put = put_of(key, VALUE_SIZE);
        ask(world, &call, NODE_PUT, &put);
    }
}

static int begin(void **state)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    struct node_limits limits = node_limits_default();
    limits.max_response_bytes = LIMIT;
    limits.range_slice = 10;
    const struct sim_member_options options = {
        .limits = &limits,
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
    put_keys(world, 60);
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

static void assert_refused(struct world *world, enum node_operation operation, const void *message,
                           enum api_error expected)
{
    const struct node *node = sim_member_node(world->member);
    uint64_t applied = node->applied;
    struct call call;
    ask(world, &call, operation, message);
    assert_int_equal(call.request.error, expected);
    assert_false(call.request.was_proposed);
    assert_int_equal(node->applied, applied);
}

static void assert_delivered(struct world *world, enum node_operation operation, const void *message)
{
    struct call call;
    ask(world, &call, operation, message);
    assert_int_equal(call.request.error, API_OK);
    assert_in_range(call.response_size, LIMIT / 2, LIMIT);
}

static void a_write_is_refused_before_it_is_proposed(void **state)
{
    const enum api_error refusal = API_ERROR_WRITE_ANSWER_TOO_LARGE;
    assert_refused(*state, NODE_TXN, DOING(OP_MARK, OP_RANGE(KEYS), OP_RANGE(KEYS)), refusal);
    assert_refused(*state, NODE_TXN, DOING(OP_RANGE(KEYS), OP_DELETE(KEYS, .prev_kv = true)), refusal);
    put_keys(*state, 120);
    assert_refused(*state, NODE_DELETE_RANGE, DELETION(KEYS, .prev_kv = true), refusal);
}

static void a_read_is_refused_only_if_it_is_too_large(void **state)
{
    assert_refused(*state, NODE_TXN, DOING(OP_RANGE(KEYS), OP_RANGE(KEYS)), API_ERROR_RANGE_TOO_LARGE);
    assert_delivered(*state, NODE_TXN, DOING(OP_RANGE(KEYS), OP_RANGE(KEYS, .limit = 30)));
    assert_delivered(*state, NODE_RANGE, OP_RANGE(KEYS)->request_range);
    put_keys(*state, 120);
    assert_refused(*state, NODE_RANGE, OP_RANGE(KEYS)->request_range, API_ERROR_RANGE_TOO_LARGE);
}

static void keys_that_a_write_has_deleted_count_only_once(void **state)
{
    assert_delivered(*state, NODE_TXN,
                     DOING(OP_DELETE(KEYS, .prev_kv = true), OP_DELETE(KEYS, .prev_kv = true),
                           OP_RANGE(KEYS)));
}

static void a_write_whose_response_has_grown_is_applied_without_it(void **state)
{
    struct world *world = *state;
    const struct node *node = sim_member_node(world->member);
    const Etcdserverpb__PutRequest growth = put_of("key", 2 * LIMIT);
    struct call put, txn;
    struct mvcc_entry mark;
    const Etcdserverpb__TxnRequest *request = DOING(OP_RANGE(KEYS), OP_MARK);
    submit(world, &put, NODE_PUT, &growth);
    submit(world, &txn, NODE_TXN, request);
    await(world, &txn);

    assert_non_null(strstr(txn.request.error_text, "the write was applied"));
    assert_true(mvcc_find(node->store, BYTES_LITERAL("mark"), INT64_MAX, &mark));
    assert_in_range(node->scratch.capacity, 0, LIMIT);
}

/* The deletion must not overtake the transaction that waits to be measured, and so make it fit. */
static void a_write_keeps_its_turn_while_it_is_measured(void **state)
{
    struct call txn, deletion;
    const Etcdserverpb__TxnRequest *first = DOING(OP_RANGE(KEYS), OP_DELETE(KEYS, .prev_kv = true));
    const Etcdserverpb__DeleteRangeRequest *second = DELETION(KEYS);
    submit(*state, &txn, NODE_TXN, first);
    submit(*state, &deletion, NODE_DELETE_RANGE, second);
    assert_false(deletion.request.was_proposed);
    await(*state, &deletion);
    assert_int_equal(txn.request.error, API_ERROR_WRITE_ANSWER_TOO_LARGE);
    assert_int_equal(deletion.request.error, API_OK);
}

enum { SEARCHES = 125 };

/* Fills in SEARCHES operations that each visit all keys, and return little. */
static void add_searches(Etcdserverpb__RequestOp **operations)
{
    static Etcdserverpb__RangeRequest range;
    static Etcdserverpb__RequestOp search;
    range = *OP_RANGE(KEYS, .limit = 1, .keys_only = true)->request_range;
    range.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    range.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    search = *OP(RANGE, OF(request_op), .request_range = &range);
    for (size_t i = 0; i < SEARCHES; i++) operations[i] = &search;
}

/* Both wait in the same flow of the fair queue, and only then does the first one turn out to need a measure. */
static void a_queued_write_keeps_its_turn_while_it_is_measured(void **state)
{
    enum { FLOOD = 2000 };
    static struct call flood[FLOOD], first, second;
    Etcdserverpb__RequestOp *operations[SEARCHES + 1] = {[SEARCHES] = OP_MARK};
    add_searches(operations);
    const Etcdserverpb__TxnRequest *small = DOING(OP_RANGE(KEYS, .limit = 1), OP_MARK);
    const Etcdserverpb__TxnRequest *large =
        TXN(OF(txn_request), .success = operations, .n_success = SEARCHES + 1);

    for (size_t i = 0; i < FLOOD; i++) submit(*state, &flood[i], NODE_TXN, small);
    assert_false(flood[FLOOD - 1].request.was_proposed);
    submit(*state, &first, NODE_TXN, large);
    submit(*state, &second, NODE_TXN, small);
    await(*state, &second);
    await(*state, &first);
    assert_in_range(first.request.node.id, 1, second.request.node.id);
}

static void a_write_that_sorts_many_keys_is_measured_to_its_end(void **state)
{
    Etcdserverpb__RequestOp *operations[SEARCHES + 2] = {[SEARCHES] = OP_RANGE(KEYS), OP_MARK};
    add_searches(operations);
    put_keys(*state, 300);
    assert_refused(*state, NODE_TXN, TXN(OF(txn_request), .success = operations, .n_success = SEARCHES + 2),
                   API_ERROR_WRITE_ANSWER_TOO_LARGE);
}

int main(void)
{
#define TEST(test) cmocka_unit_test_setup_teardown(test, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(a_write_is_refused_before_it_is_proposed),
        TEST(a_write_keeps_its_turn_while_it_is_measured),
        TEST(a_queued_write_keeps_its_turn_while_it_is_measured),
        TEST(a_write_that_sorts_many_keys_is_measured_to_its_end),
        TEST(a_read_is_refused_only_if_it_is_too_large),
        TEST(keys_that_a_write_has_deleted_count_only_once),
        TEST(a_write_whose_response_has_grown_is_applied_without_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
