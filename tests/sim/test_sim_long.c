/* Long work on the applied state: raft goes on, leases do not end because of it, and a thread that raft needs
 * never does it. */
#include "api/message.h"
#include "node/node_internal.h"
#include "story.h"
#include "tests/unit/expect.h"

enum { MEMBERS = 3, TTL = 3, SNAPSHOT_NEVER = 1 << 30, KEEP_ALL = 1 << 20 };

#define LONG (5 * SECOND) /* longer than an election timeout and TTL, but shorter than a request may take */

static int begin(void **state)
{
    *state = story_new(1, MEMBERS, SNAPSHOT_NEVER, KEEP_ALL);
    return 0;
}

static int end(void **state)
{
    story_free(*state);
    return 0;
}

static struct sim_member *member_at(struct story *story, size_t member)
{
    return sim_cluster_member(story->cluster, member);
}

static struct raft_status raft_of(struct story *story, size_t member)
{
    return raft_status(node_raft(story_node(story, member)));
}

static bool is_busy(struct story *story, void *member)
{
    return sim_member_is_busy(member_at(story, *(size_t *)member));
}

/* Returns when the member has begun to apply a put that takes this long there. */
static void keep_busy(struct story *story, size_t member, size_t through, int64_t time)
{
    static Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = message_binary(BYTES_LITERAL("long"));
    sim_member_prolong_next(member_at(story, member), time);
    story_submit_aside(story, through, NODE_PUT, &put.base);
    story_until(story, is_busy, &member);
}

static int64_t grant(struct story *story, size_t leader)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = TTL;
    const Etcdserverpb__LeaseGrantResponse *response =
        story_ask(story, leader, NODE_LEASE_GRANT, &request.base);
    assert_non_null(response);
    return response->id;
}

static const Etcdserverpb__LeaseKeepAliveResponse *renew(struct story *story, size_t member, int64_t lease)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    return story_ask(story, member, NODE_LEASE_KEEP_ALIVE, &request.base);
}

static void a_busy_leader_leads_on_and_commits(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story), follower = (leader + 1) % MEMBERS;
    uint64_t term = raft_of(story, leader).hard_state.term;
    keep_busy(story, leader, leader, LONG);
    story_run(story, LONG / 2);
    story_put(story, follower, "meanwhile", "v", 0);
    assert_string_equal(story_get(story, follower, "meanwhile", false), "v");
    assert_true(is_busy(story, &leader));
    assert_string_equal(story_get(story, leader, "meanwhile", false), "v");
    story_run(story, LONG);
    assert_int_equal(story_leader(story), leader);
    assert_int_equal(raft_of(story, leader).hard_state.term, term);
}

static void a_busy_follower_votes_and_appends(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS, other = (leader + 2) % MEMBERS;
    keep_busy(story, busy, leader, 4 * LONG);
    story_run(story, SECOND);
    sim_cluster_crash(story->cluster, leader, FS_SIM_LOSE_ALL);
    story_run(story, LONG);
    story_put(story, other, "meanwhile", "v", 0);
    assert_true(is_busy(story, &busy));
    story_wait_equal(story, busy, other);
    assert_string_equal(story_get(story, busy, "meanwhile", true), "v");
}

static void a_renewal_that_waits_for_the_leader_is_in_time(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story);
    int64_t renewed = grant(story, leader);
    grant(story, leader);
    keep_busy(story, leader, leader, LONG);
    assert_int_equal(renew(story, leader, renewed)->ttl, TTL);
    for (int i = 0; i < 10; i++) {
        story_run(story, SECOND);
        assert_int_equal(renew(story, leader, renewed)->ttl, TTL);
    }
    assert_int_equal(story_status(story, leader).leases, 1);
}

/* Clients take a negative TTL for a lease that is gone. */
static void an_overdue_lease_that_can_be_renewed_has_no_negative_ttl(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story);
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = grant(story, leader);
    keep_busy(story, leader, leader, LONG);
    const Etcdserverpb__LeaseTimeToLiveResponse *response =
        story_ask(story, leader, NODE_LEASE_TIME_TO_LIVE, &request.base);
    assert_int_equal(response->ttl, 0);
    assert_int_equal(renew(story, leader, request.id)->ttl, TTL);
}

static void leases_end_although_one_long_run_follows_the_other(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story);
    grant(story, leader);
    for (int i = 0; i < TTL + 5; i++) {
        keep_busy(story, leader, leader, SECOND);
        story_run(story, SECOND);
    }
    assert_int_equal(story_status(story, leader).leases, 0);
    story_run(story, SECOND);
}

static void a_busy_follower_refers_renewals_to_the_leader(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS;
    int64_t lease = grant(story, leader);
    story_wait_equal(story, leader, busy);
    keep_busy(story, busy, leader, LONG);
    assert_null(renew(story, busy, lease));
    assert_true(story->request.for_leader && is_busy(story, &busy));
    assert_int_equal(story->request.leader, raft_of(story, leader).id);
    story_run(story, LONG);
}

static void enable_authentication(struct story *story, size_t leader)
{
    static char root[] = "root";
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest role = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Etcdserverpb__AuthEnableRequest enable = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    options.no_password = true;
    add.options = &options;
    add.name = role.user = role.role = root;
    assert_non_null(story_ask(story, leader, NODE_USER_ADD, &add.base));
    assert_non_null(story_ask(story, leader, NODE_USER_GRANT_ROLE, &role.base));
    assert_non_null(story_ask(story, leader, NODE_AUTH_ENABLE, &enable.base));
}

/* The leader renews whatever a member forwards. */
static void a_busy_follower_refers_no_renewal_that_it_cannot_check(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    put.key = message_binary(BYTES_LITERAL("denied"));
    request.id = grant(story, leader);
    enable_authentication(story, leader);
    story_wait_equal(story, leader, busy);
    sim_member_prolong_next(member_at(story, busy), SECOND);
    assert_null(story_ask(story, leader, NODE_PUT, &put.base));
    story_until(story, is_busy, &busy);
    story_submit(story, busy, NODE_LEASE_KEEP_ALIVE, &request.base);
    const struct bytes token = BYTES_LITERAL("unknown.1");
    story->request.identity =
        (struct node_identity){.kind = NODE_IDENTITY_TOKEN, .text = token, .token = token};
    assert_null(story_answer(story));
    assert_int_equal(story->request.error, API_ERROR_INVALID_AUTH_TOKEN);
}

/* Otherwise it would go on voting during the work, or be killed before it has raised its fence. */
static void a_busy_follower_raises_its_fence_at_once(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS;
    keep_busy(story, busy, leader, LONG);
    struct raft_status status = raft_of(story, busy);
    sim_member_message(member_at(story, busy), &(const struct raft_message){.type = RAFT_HEARTBEAT,
                                                                            .from = status.soft_state.lead,
                                                                            .to = status.id,
                                                                            .term = status.hard_state.term,
                                                                            .commit = status.last_index + 1});
    story_run(story, SECOND / 10);
    assert_true(is_busy(story, &busy));
    sim_cluster_crash(story->cluster, busy, FS_SIM_LOSE_ALL);
    must(sim_cluster_start(story->cluster, busy));
    assert_true(node_is_rejoining(story_node(story, busy)));
}

/* Lets the long run go on, while its thread uses this much processor time in each second. Returns whether /livez fails. */
static bool needs_restart_after(struct story *story, size_t busy, int seconds, int64_t per_second,
                                int64_t *used)
{
    for (int i = 0; i < seconds; i++) {
        *used += per_second;
        node_stand_in_observe_run(story_node(story, busy), *used);
        story_run(story, SECOND);
    }
    assert_true(is_busy(story, &busy));
    return metric_gauge_read(&node_metrics(story_node(story, busy))->needs_restart) != 0;
}

static void a_run_needs_a_restart_if_it_sleeps_or_computes_without_end(void **state)
{
    (void)state;
    struct story *story =
        story_of(&(const struct sim_cluster_options){.seed = 1, .members = MEMBERS, .repairs = true});
    story_run(story, 10 * SECOND);
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS;
    int64_t used = 1000 * SECOND;
    keep_busy(story, busy, leader, 1000 * SECOND);
    story_put(story, leader, "meanwhile", "v", 0);
    assert_false(needs_restart_after(story, busy, 320, MILLISECOND, &used)); /* a slow disk */
    assert_true(needs_restart_after(story, busy, 10, 0, &used));
    assert_false(needs_restart_after(story, busy, 290, SECOND, &used));
    assert_true(needs_restart_after(story, busy, 20, SECOND, &used));
    story_free(story);
}

static void a_member_that_computes_is_not_hung_until_it_sleeps(void **state)
{
    (void)state;
    struct story *story =
        story_of(&(const struct sim_cluster_options){.seed = 1, .members = MEMBERS, .repairs = true});
    story_run(story, 10 * SECOND);
    size_t busy = story_leader(story), other = (busy + 1) % MEMBERS;
    int64_t used = SECOND;
    keep_busy(story, busy, busy, 100 * SECOND);
    story_put(story, other, "meanwhile", "v", 0);
    assert_false(needs_restart_after(story, busy, 20, SECOND / 2, &used));
    assert_true(node_is(story_node(story, busy), FITNESS_DISK_STALLED));
    assert_int_not_equal(raft_of(story, other).soft_state.lead, raft_of(story, busy).id);

    needs_restart_after(story, busy, 10, 0, &used);
    assert_true(node_is(story_node(story, busy), FITNESS_DISK_HUNG));
    story_free(story);
}

/* Renewals are forwarded to the leader that the metrics name. */
static void a_busy_follower_shows_a_new_leader(void **state)
{
    struct story *story = *state;
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS, other = (leader + 2) % MEMBERS;
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    move.targetid = raft_of(story, other).id;
    keep_busy(story, busy, leader, LONG);
    assert_non_null(story_ask(story, leader, NODE_MOVE_LEADER, &move.base));
    story_run(story, SECOND);
    assert_true(is_busy(story, &busy));
    assert_int_equal(metric_gauge_read(&node_metrics(story_node(story, busy))->leader), move.targetid);
}

static bool serves(struct story *story, size_t member)
{
    return fitness_allows(node_fitness(story_node(story, member)), MAY_SERVE);
}

static void run_to(struct story *story, int64_t time)
{
    story_run(story, time - sim_cluster_now(story->cluster));
}

/* Returns the error of a read that the member gets shortly before the end of the second of two long runs. */
static enum api_error read_in_second_run(struct story *story, size_t busy, int64_t first, int64_t second)
{
    const int64_t moment = SECOND / 8;
    size_t other = (busy + 1) % MEMBERS;
    keep_busy(story, busy, other, first);
    int64_t second_begins = sim_cluster_now(story->cluster) + first;
    sim_member_prolong_next(member_at(story, busy), second);
    story_put(story, other, "second", "v", 0);

    run_to(story, second_begins + moment);
    assert_true(serves(story, busy));
    story_put(story, other, "the others", "go on", 0);
    run_to(story, second_begins + second - moment);
    assert_true(is_busy(story, &busy));

    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    get.key = message_binary(BYTES_LITERAL("second"));
    story_ask(story, busy, NODE_RANGE, &get.base);
    return story->request.error;
}

/* The runs end between two ticks, so that only the stand-in sees any tick. */
static void a_member_is_unfit_only_while_its_current_run_hangs(void **state)
{
    static const int64_t times[] = {SECOND / 2, LONG, 2 * LONG, 4 * LONG};
    enum { TIMES = sizeof(times) / sizeof(*times) };
    const int64_t half_tick = 50 * MILLISECOND;
    (void)state;
    for (size_t first = 0; first < TIMES; first++)
        for (size_t second = 0; second < TIMES; second++)
            for (size_t busy = 0; busy < MEMBERS; busy++) {
                struct story *story = story_of(&(const struct sim_cluster_options){
                    .seed = 1, .members = MEMBERS, .shortcuts = true, .repairs = true});
                story_run(story, 10 * SECOND); /* until the members have agreed on a version */
                assert_int_equal(read_in_second_run(story, busy, times[first] + half_tick, times[second]),
                                 times[second] > LONG ? API_ERROR_UNFIT : API_OK);
                story_run(story, SECOND);
                assert_true(serves(story, busy));
                story_free(story);
            }
}

/* Commits the transaction, and returns whether node_run_briefly applies it. */
static bool is_applied_briefly(struct story *story, const Etcdserverpb__TxnRequest *txn)
{
    size_t leader = story_leader(story), busy = (leader + 1) % MEMBERS;
    struct node *node = story_node(story, busy);
    keep_busy(story, busy, leader, LONG);
    assert_non_null(story_ask(story, leader, NODE_TXN, &txn->base));
    story_run(story, SECOND);
    uint64_t before = story_status(story, busy).applied;
    node_tick(node, sim_member_now(member_at(story, busy)), 0);
    must(node_run_briefly(node));
    bool is_applied = story_status(story, busy).applied > before;
    sim_cluster_kill(story->cluster, busy);
    story_start(story, busy);
    story_wait_equal(story, leader, busy);
    return is_applied;
}

static void a_brief_run_swaps_a_key_but_leaves_ranges(void **state)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp write = ETCDSERVERPB__REQUEST_OP__INIT, read = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *success[] = {&write}, *failure[] = {&read};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT, inner = ETCDSERVERPB__TXN_REQUEST__INIT;
    const ProtobufCBinaryData far = message_binary(BYTES_LITERAL("z"));
    compare.key = put.key = get.key = message_binary(BYTES_LITERAL("k"));
    write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    write.request_put = &put;
    read.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &get;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    txn.compare = compares;
    txn.success = success;
    txn.failure = failure;
    story_run(*state, 10 * SECOND); /* until the members have agreed on a version */
    assert_true(is_applied_briefly(*state, &txn));
    compare.range_end = far;
    assert_false(is_applied_briefly(*state, &txn));
    compare.range_end.len = 0;
    get.range_end = far;
    assert_false(is_applied_briefly(*state, &txn));
    read.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    read.request_txn = &inner;
    assert_false(is_applied_briefly(*state, &txn));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_busy_leader_leads_on_and_commits, begin, end),
        cmocka_unit_test_setup_teardown(a_busy_follower_votes_and_appends, begin, end),
        cmocka_unit_test_setup_teardown(a_renewal_that_waits_for_the_leader_is_in_time, begin, end),
        cmocka_unit_test_setup_teardown(an_overdue_lease_that_can_be_renewed_has_no_negative_ttl, begin, end),
        cmocka_unit_test_setup_teardown(leases_end_although_one_long_run_follows_the_other, begin, end),
        cmocka_unit_test_setup_teardown(a_busy_follower_refers_renewals_to_the_leader, begin, end),
        cmocka_unit_test_setup_teardown(a_busy_follower_refers_no_renewal_that_it_cannot_check, begin, end),
        cmocka_unit_test_setup_teardown(a_busy_follower_raises_its_fence_at_once, begin, end),
        cmocka_unit_test_setup_teardown(a_busy_follower_shows_a_new_leader, begin, end),
        cmocka_unit_test(a_run_needs_a_restart_if_it_sleeps_or_computes_without_end),
        cmocka_unit_test(a_member_that_computes_is_not_hung_until_it_sleeps),
        cmocka_unit_test(a_member_is_unfit_only_while_its_current_run_hangs),
        cmocka_unit_test_setup_teardown(a_brief_run_swaps_a_key_but_leaves_ranges, begin, end),
    };
    return cmocka_run_group_tests_name("long work", tests, NULL, NULL);
}
