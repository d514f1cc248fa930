/* Members that cannot work for a while.
 *
 * A leader that was paused (SIGSTOP, a suspended machine, a long page fault) does not know that the others
 * have elected a new one. When it resumes, it must not answer requests from its old state. A leader whose
 * disk hangs knows it, and hands over. */
#include "api/message.h"
#include "story.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SNAPSHOT_NEVER = 1 << 30, KEEP_ALL = 1 << 20 };

/* What the paused leader finds when it resumes. */
struct awakening {
    bool clock_stops;      /* its clock stood still, so it does not notice the pause */
    bool nobody_called_it; /* no message of the new leader is waiting for it */
};

static const struct awakening awakenings[] = {{false, false}, {false, true}, {true, false}, {true, true}};

enum { AWAKENINGS = sizeof(awakenings) / sizeof(awakenings[0]) };

struct sleep {
    struct story *story;
    size_t sleeper, successor;
};

static struct sleep stay_awake(uint64_t seed)
{
    struct sleep sleep = {.story = story_new(seed, 3, SNAPSHOT_NEVER, KEEP_ALL)};
    sleep.sleeper = story_leader(sleep.story);
    story_put(sleep.story, sleep.sleeper, "key", "old", 0);
    return sleep;
}

/* Pauses the leader until the others have elected a new one. */
static void fall_asleep(struct sleep *asleep, const struct awakening *awakening)
{
    sim_cluster_pause(asleep->story->cluster, asleep->sleeper, awakening->clock_stops);
    if (awakening->nobody_called_it) story_isolate(asleep->story, asleep->sleeper, true);
    story_run(asleep->story, 5 * SECOND);
    asleep->successor = story_leader(asleep->story);
    assert_int_not_equal(asleep->successor, asleep->sleeper);
}

/* Resumes the member with a request that arrived during the pause and is the first thing it sees. */
static const void *wake_with(struct sleep *sleep, enum node_operation operation,
                             const ProtobufCMessage *message)
{
    story_submit(sleep->story, sleep->sleeper, operation, message);
    story_isolate(sleep->story, sleep->sleeper, false);
    sim_cluster_resume(sleep->story->cluster, sleep->sleeper);
    return story_answer(sleep->story);
}

static void a_resumed_leader_returns_no_stale_value(void **state)
{
    (void)state;
    for (size_t i = 0; i < AWAKENINGS; i++) {
        struct sleep sleep = stay_awake(i + 1);
        fall_asleep(&sleep, &awakenings[i]);
        Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
        range.key = message_binary(BYTES_LITERAL("key"));
        story_put(sleep.story, sleep.successor, "key", "new", 0);
        const Etcdserverpb__RangeResponse *response = wake_with(&sleep, NODE_RANGE, &range.base);
        if (response != NULL) {
            assert_int_equal(response->n_kvs, 1);
            assert_true(bytes_equal(message_bytes(response->kvs[0]->value), BYTES_LITERAL("new")));
        }
        assert_string_equal(story_get(sleep.story, sleep.sleeper, "key", false), "new");
        story_free(sleep.story);
    }
}

static void its_read_only_transactions_return_no_stale_value(void **state)
{
    (void)state;
    for (size_t i = 0; i < AWAKENINGS; i++) {
        struct sleep sleep = stay_awake(10 + i);
        fall_asleep(&sleep, &awakenings[i]);
        Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
        Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
        compare.key = message_binary(BYTES_LITERAL("key"));
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
        compare.value = message_binary(BYTES_LITERAL("old"));
        txn.compare = compares;
        txn.n_compare = 1;
        story_put(sleep.story, sleep.successor, "key", "new", 0);
        const Etcdserverpb__TxnResponse *response = wake_with(&sleep, NODE_TXN, &txn.base);
        if (response != NULL) assert_false(response->succeeded);
        story_free(sleep.story);
    }
}

/* The client would rely on the renewal. */
static void it_renews_no_revoked_lease(void **state)
{
    (void)state;
    for (size_t i = 0; i < AWAKENINGS; i++) {
        struct sleep sleep = stay_awake(20 + i);
        Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
        Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
        Etcdserverpb__LeaseKeepAliveRequest renew = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
        grant.ttl = 1000;
        const Etcdserverpb__LeaseGrantResponse *granted =
            story_ask(sleep.story, sleep.sleeper, NODE_LEASE_GRANT, &grant.base);
        assert_non_null(granted);
        revoke.id = renew.id = granted->id;
        assert_non_null(story_ask(sleep.story, sleep.sleeper, NODE_LEASE_KEEP_ALIVE, &renew.base));
        fall_asleep(&sleep, &awakenings[i]);
        assert_non_null(story_ask(sleep.story, sleep.successor, NODE_LEASE_REVOKE, &revoke.base));
        const Etcdserverpb__LeaseKeepAliveResponse *response =
            wake_with(&sleep, NODE_LEASE_KEEP_ALIVE, &renew.base);
        if (response != NULL) assert_int_equal(response->ttl, 0);
        story_free(sleep.story);
    }
}

/* Its write must not vanish after an acknowledgement, nor happen twice. */
static void its_writes_are_applied_everywhere_or_nowhere(void **state)
{
    (void)state;
    for (size_t i = 0; i < AWAKENINGS; i++) {
        struct sleep sleep = stay_awake(30 + i);
        fall_asleep(&sleep, &awakenings[i]);
        Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
        put.key = message_binary(BYTES_LITERAL("key"));
        put.value = message_binary(BYTES_LITERAL("of the sleeper"));
        int64_t before = story_put(sleep.story, sleep.successor, "key", "new", 0);
        const Etcdserverpb__PutResponse *response = wake_with(&sleep, NODE_PUT, &put.base);
        if (response != NULL) assert_int_equal(response->header->revision, before + 1);
        bool written = response != NULL;
        story_leader(sleep.story);
        story_wait_equal(sleep.story, sleep.sleeper, sleep.successor);
        const char *value = story_get(sleep.story, sleep.successor, "key", false);
        if (written) assert_string_equal(value, "of the sleeper");
        assert_int_equal(story_hash(sleep.story, sleep.sleeper), story_hash(sleep.story, sleep.successor));
        story_free(sleep.story);
    }
}

static void a_leader_whose_disk_hangs_hands_over(void **state)
{
    (void)state;
    struct story *story = story_new(30, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t hung = story_leader(story), other = (hung + 1) % 3;
    sim_member_set_write_time(sim_cluster_member(story->cluster, hung), 20 * SECOND);
    story_put(story, other, "key", "one", 0);
    assert_int_equal(story_leader(story), hung);
    story_run(story, 5 * SECOND);
    assert_int_not_equal(story_leader(story), hung);
    story_put(story, other, "key", "two", 0);
    sim_member_set_write_time(sim_cluster_member(story->cluster, hung), SECOND / 1000);
    story_wait_equal(story, hung, other);
    assert_string_equal(story_get(story, hung, "key", true), "two");
    story_free(story);
}

/* Other clients write and read at the member for a second, without waiting for answers. */
static void keep_busy(struct story *story, size_t member)
{
    static Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    static Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    put.key = range.key = message_binary(BYTES_LITERAL("busy"));
    for (int i = 0; i < 50; i++) {
        story_submit_aside(story, member, NODE_PUT, &put.base);
        story_submit_aside(story, member, NODE_RANGE, &range.base);
        story_run(story, 20 * MILLISECOND);
    }
}

static void a_busy_leader_with_a_slow_disk_renews_leases(void **state)
{
    (void)state;
    struct story *story = story_new(31, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t slow = story_leader(story);
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseKeepAliveRequest renewal = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    grant.id = renewal.id = 7;
    grant.ttl = 3;
    assert_non_null(story_ask(story, slow, NODE_LEASE_GRANT, &grant.base));
    story_put(story, slow, "key", "leased", grant.id);
    sim_member_set_write_time(sim_cluster_member(story->cluster, slow), 150 * MILLISECOND);
    for (int64_t second = 0; second < 2 * grant.ttl; second++) {
        story_submit(story, slow, NODE_LEASE_KEEP_ALIVE, &renewal.base);
        keep_busy(story, slow);
        assert_true(story->answered);
        assert_non_null(story_answer(story));
    }
    story_run(story, SECOND);
    assert_non_null(story_get(story, slow, "key", false));
    story_free(story);
}

/* Each read has sent it a heartbeat, and it answers all of them at once. */
static void a_resumed_follower_is_not_sent_its_backlog_for_each_heartbeat(void **state)
{
    enum { BACKLOG = 100, READS = 200 };
    (void)state;
    struct story *story = story_new(32, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t behind = story_leader(story);
    story_isolate(story, behind, true);
    story_run(story, 5 * SECOND);
    size_t leader = story_leader(story);
    story_fill(story, leader, 0, BACKLOG);
    sim_cluster_pause(story->cluster, behind, false);
    story_isolate(story, behind, false);
    for (int i = 0; i < READS; i++) assert_non_null(story_get(story, leader, "k00000", false));
    story->entries_sent = 0;
    sim_cluster_resume(story->cluster, behind);
    story_wait_equal(story, behind, leader);
    assert_in_range(story->entries_sent, BACKLOG, 3 * BACKLOG);
    story_free(story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_resumed_leader_returns_no_stale_value),
        cmocka_unit_test(its_read_only_transactions_return_no_stale_value),
        cmocka_unit_test(it_renews_no_revoked_lease),
        cmocka_unit_test(its_writes_are_applied_everywhere_or_nowhere),
        cmocka_unit_test(a_leader_whose_disk_hangs_hands_over),
        cmocka_unit_test(a_busy_leader_with_a_slow_disk_renews_leases),
        cmocka_unit_test(a_resumed_follower_is_not_sent_its_backlog_for_each_heartbeat),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
