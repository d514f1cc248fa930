/* A polite client beside a rude one. The tests count how many rude requests are answered before the polite one, so
 * they do not depend on the speed of the machine. */
#include "api/message.h"
#include "api/txn.h"
#include "node/node_internal.h"
#include "sim/sim_cluster.h"
#include "tests/unit/expect.h"

#include <stdlib.h>

enum { MEMBERS = 3, KEYS = 2000, FLOOD = 400, CALLS_MAX = 2 * KEYS, RUDE = 1, POLITE = 2, CONNECTIONS = 11 };

struct call {
    struct node_request request;
    size_t rank; /* 1 for the first that was answered; 0: not yet */
};

struct world {
    struct sim_cluster *cluster;
    struct node_limits limits;
    struct arena *arena;
    struct budget budget;
    struct budget_account connections[POLITE + 1][CONNECTIONS];
    bool keeps_responses;
    struct call calls[CALLS_MAX];
    size_t asked, answered, failed;
};

static void on_reply(void *context, size_t member, struct node_request *request)
{
    struct world *world = context;
    (void)member;
    ((struct call *)request)->rank = ++world->answered;
    world->failed += request->error != API_OK || request->error_text != NULL;
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
    if (!world->keeps_responses) budget_set(&request->memory, 0);
}

static struct node_request request_of(struct world *world, enum node_operation operation,
                                      const ProtobufCMessage *message)
{
    struct buf raw = {0};
    message_pack(&raw, message);
    return (struct node_request){.operation = operation,
                                 .message = message_copy(message, world->arena),
                                 .raw = arena_take_bytes(world->arena, &raw)};
}

static struct call *ask(struct world *world, size_t member, uint32_t client, size_t connection,
                        struct node_request request)
{
    struct budget_account *account = &world->connections[client][connection];
    assert_true(world->asked < CALLS_MAX);
    struct call *call = &world->calls[world->asked++];
    request.identity.origin =
        (struct node_origin){.connection = account, .client = client, .responses = account};
    *call = (struct call){.request = request};
    sim_cluster_submit(world->cluster, member, &call->request);
    return call;
}

static void run_for(struct world *world, int64_t time)
{
    for (int64_t until = sim_cluster_now(world->cluster) + time; sim_cluster_step(world->cluster, until);)
        continue;
}

/* Returns how long it has taken. */
static int64_t await(struct world *world, const size_t *number, size_t least)
{
    int64_t began = sim_cluster_now(world->cluster);
    while (*number < least) assert_true(sim_cluster_step(world->cluster, began + 5 * MINUTE));
    return sim_cluster_now(world->cluster) - began;
}

static int64_t finish(struct world *world, size_t failures)
{
    int64_t took = await(world, &world->answered, world->asked);
    assert_int_equal(world->failed, failures);
    world->asked = world->answered = world->failed = 0;
    return took;
}

/* ---- requests ---- */

static struct node_request put(struct world *world, const char *key, size_t size)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = message_binary(bytes_from_string(key));
    put.value = message_binary(bytes_of(arena_zalloc(world->arena, size), size));
    return request_of(world, NODE_PUT, &put.base);
}

static struct node_request get(struct world *world, const char *key, const char *end)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(bytes_from_string(key));
    range.range_end = message_binary(bytes_from_string(end));
    return request_of(world, NODE_RANGE, &range.base);
}

enum load { SMALL_PUTS, LARGE_PUTS, LISTS, LOCKS, COMPARES, READ_ONLY_COMPARES, WRITES_THAT_LIST, LOADS };

static struct node_request rude_request(struct world *world, enum load load)
{
    if (load == SMALL_PUTS || load == LARGE_PUTS)
        return put(world, "/rude/key", load == SMALL_PUTS ? 1 : 20000);
    if (load == LISTS) return get(world, "/data/", "/data0");

    const ProtobufCBinaryData end = message_binary(BYTES_LITERAL("/data0"));
    struct txn_builder txn = txn_builder_in(world->arena);
    if (load != READ_ONLY_COMPARES) txn_put(&txn, TXN_THEN, BYTES_LITERAL("/rude/key"), BYTES_EMPTY, 0);
    if (load == COMPARES || load == READ_ONLY_COMPARES) {
        txn_if_created_before(&txn, BYTES_LITERAL("/data/"), INT64_MAX)->range_end = end;
    } else {
        Etcdserverpb__RangeRequest *range = txn_get(&txn, TXN_THEN, BYTES_LITERAL("/data/"));
        range->range_end = end;
        range->limit = load == LOCKS;
        range->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    }
    return request_of(world, NODE_TXN, &txn.request.base);
}

static void flood(struct world *world, size_t member, enum load load, size_t count)
{
    const struct node_request request = rude_request(world, load);
    for (size_t i = 0; i < count; i++) ask(world, member, RUDE, i % (CONNECTIONS - 1), request);
}

/* ---- the cluster ---- */

static struct node *node_at(struct world *world, size_t member)
{
    return sim_member_node(sim_cluster_member(world->cluster, member));
}

static size_t leader_of(struct world *world)
{
    return sim_cluster_find(world->cluster, node_at(world, 0)->soft.lead);
}

static void set_links(struct world *world, struct sim_link link)
{
    for (size_t from = 0; from < MEMBERS; from++)
        for (size_t to = 0; to < MEMBERS; to++)
            if (from != to) *sim_network_link(sim_cluster_network(world->cluster), from, to) = link;
}

static int begin_with(void **state, struct admission_limits admission)
{
    struct world *world = *state = mem_zalloc(1, sizeof(*world));
    world->arena = arena_new();
    world->budget.limit = 2 << 20;
    for (size_t client = 0; client <= POLITE; client++)
        for (size_t i = 0; i < CONNECTIONS; i++)
            budget_open(&world->connections[client][i], &world->budget, client);
    world->limits = node_limits_default();
    world->limits.admission = admission;
    world->cluster = sim_cluster_new(&(const struct sim_cluster_options){.seed = 1,
                                                                         .members = MEMBERS,
                                                                         .link.delay = MICROSECOND,
                                                                         .write_time = MICROSECOND,
                                                                         .limits = &world->limits,
                                                                         .shortcuts = true,
                                                                         .logger = &log_discard,
                                                                         .on_reply = on_reply,
                                                                         .context = world});
    for (size_t i = 0; i < MEMBERS; i++) must(sim_cluster_start(world->cluster, i));
    run_for(world, 10 * SECOND);
    for (unsigned i = 0; i < KEYS; i++)
        ask(world, 0, 0, 0, put(world, arena_printf(world->arena, "/data/%u", i), 50));
    finish(world, 0);
    run_for(world, SECOND);
    return 0;
}

/* Applying takes no simulated time, so only the limit in flight makes a queue. It holds eight small puts. */
static int begin(void **state)
{
    return begin_with(state,
                      (struct admission_limits){.backlog = 80 * MICROSECOND, .in_flight = 80 * MICROSECOND});
}

static int begin_with_defaults(void **state)
{
    return begin_with(state, node_limits_default().admission);
}

static int end(void **state)
{
    struct world *world = *state;
    sim_cluster_free(world->cluster);
    assert_true(world->answered == world->asked && budget_held(&world->budget) == 0);
    arena_free(world->arena);
    free(world);
    return 0;
}

/* ---- tests ---- */

static void a_polite_request_passes_any_flood(void **state)
{
    static const struct {
        size_t member;
        uint32_t client;
        size_t connection;
    } polite[] = {{0, POLITE, 0}, {1, POLITE, 0}, {2, POLITE, 0}, {0, RUDE, CONNECTIONS - 1}, {0, RUDE, 0}};
    struct world *world = *state;
    for (enum load load = 0; load < LOADS; load++) {
        /* Reading takes no simulated time, so only reads of the same round can come between. */
        bool only_reads = load == LISTS || load == READ_ONLY_COMPARES;
        flood(world, 0, load, FLOOD);
        await(world, &world->answered, !only_reads);
        size_t before = world->answered;
        for (size_t i = 0; i < sizeof(polite) / sizeof(polite[0]); i++) {
            if (only_reads && polite[i].member != 0) continue;
            if (!only_reads)
                ask(world, polite[i].member, polite[i].client, polite[i].connection,
                    put(world, "/polite/key", 1));
            ask(world, polite[i].member, polite[i].client, polite[i].connection,
                get(world, "/polite/key", ""));
        }
        size_t asked = world->asked;
        finish(world, 0);
        assert_true(before < FLOOD / 5);
        for (size_t i = FLOOD; i < asked; i++)
            if (world->calls[i].rank > FLOOD / 5)
                fail_msg("load %d: request %zu came at %zu", load, i - FLOOD, world->calls[i].rank);
    }
}

static void renewals_and_health_checks_pass_all_reads(void **state)
{
    struct world *world = *state;
    size_t leader = leader_of(world);
    const Etcdserverpb__LeaseKeepAliveRequest renewal = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    struct node_request health = get(world, "health", "");
    health.internal = true;
    flood(world, leader, READ_ONLY_COMPARES, FLOOD);
    ask(world, leader, RUDE, 0, request_of(world, NODE_LEASE_KEEP_ALIVE, &renewal.base));
    const struct call *last = ask(world, leader, 0, 0, health);
    finish(world, 0);
    assert_true(last[-1].rank < 10 && last->rank < 10);
}

static void giving_up_makes_no_room(void **state)
{
    struct world *world = *state;
    size_t leader = leader_of(world);
    int64_t revision = mvcc_revision(node_at(world, leader)->store);
    set_links(world, (struct sim_link){.delay = 100 * MILLISECOND});
    for (size_t i = 0; i < 50; i++) {
        struct call *call = ask(world, leader, RUDE, 0, rude_request(world, LARGE_PUTS));
        run_for(world, MILLISECOND);
        sim_member_cancel(sim_cluster_member(world->cluster, leader), &call->request);
    }
    run_for(world, SECOND);
    assert_int_equal(mvcc_revision(node_at(world, leader)->store), revision + 1);
}

/* No member has ever seen these links idle. */
static void distance_delays_no_write(void **state)
{
    struct world *world = *state;
    const int64_t round_trips[] = {70 * MILLISECOND, 200 * MILLISECOND, 20 * MILLISECOND};
    for (size_t i = 0; i < sizeof(round_trips) / sizeof(round_trips[0]); i++) {
        set_links(world, (struct sim_link){.delay = round_trips[i] / 2});
        run_for(world, SECOND);
        for (size_t member = 0; member < MEMBERS; member++) {
            flood(world, member, SMALL_PUTS, 1000);
            flood(world, member, LARGE_PUTS, 50);
        }
        assert_in_range(finish(world, 0), round_trips[i], round_trips[i] + 15 * MILLISECOND);
    }
}

static void no_write_is_queued_beyond_the_request_timeout(void **state)
{
    struct world *world = *state;
    int64_t timeout = node_at(world, 0)->request_timeout, revision = mvcc_revision(node_at(world, 0)->store);
    set_links(world, (struct sim_link){.delay = 200 * MILLISECOND});
    flood(world, 0, WRITES_THAT_LIST, 150);
    assert_in_range(await(world, &world->answered, 150), timeout, timeout + SECOND);
    run_for(world, 5 * SECOND);
    finish(world,
           150 - (size_t)(mvcc_revision(node_at(world, 0)->store) - revision)); /* no failed one is applied */

    set_links(world, (struct sim_link){.cut = true});
    flood(world, 0, LARGE_PUTS, FLOOD);
    assert_in_range(finish(world, FLOOD), timeout - SECOND, timeout + SECOND);
    set_links(world, (struct sim_link){.delay = MICROSECOND});
    run_for(world, 5 * SECOND);
    flood(world, 0, LARGE_PUTS, 10);
    finish(world, 0);
}

static void unread_responses_hold_up_only_their_client(void **state)
{
    struct world *world = *state;
    const enum load loads[] = {LISTS, WRITES_THAT_LIST};
    for (size_t i = 0; i < 2; i++) {
        world->keeps_responses = true;
        flood(world, 0, loads[i], 100);
        run_for(world, SECOND);
        assert_in_range(world->answered, 5, 15);
        await(world, &ask(world, 0, POLITE, 0, rude_request(world, loads[i]))->rank, 1);
        await(world, &ask(world, 0, RUDE, 0, get(world, "/data/1", ""))->rank, 1);
        sim_member_cancel(sim_cluster_member(world->cluster, 0), &world->calls[99].request);

        run_for(world, 10 * SECOND); /* longer than the request timeout, which ends only the writes */
        size_t failed = world->failed;
        assert_true(loads[i] == LISTS ? failed == 1 : world->answered == world->asked);
        world->keeps_responses = false;
        for (struct call *call = world->calls; call < world->calls + world->asked; call++)
            if (call->rank != 0) budget_set(&call->request.memory, 0);
        finish(world, failed);
    }
    for (enum load load = 0; load < LOADS; load++) flood(world, 0, load, 100); /* the end must return these */
    await(world, &world->answered, 50);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_polite_request_passes_any_flood),
        TEST(renewals_and_health_checks_pass_all_reads),
        TEST(giving_up_makes_no_room),
        cmocka_unit_test_setup_teardown(distance_delays_no_write, begin_with_defaults, end),
        TEST(no_write_is_queued_beyond_the_request_timeout),
        TEST(unread_responses_hold_up_only_their_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
