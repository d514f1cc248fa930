/* Leases when the leader changes: no lease expires too early, and with checkpoints the leases do not get
 * their full TTL again and again. */
#include "api/message.h"
#include "story.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TTL = 100, SNAPSHOT_NEVER = 1 << 30, KEEP_ALL = 1 << 20 };

static struct story *new_story(uint64_t seed, int64_t checkpoint_interval)
{
    return story_of(&(const struct sim_cluster_options){
        .seed = seed,
        .members = 3,
        .snapshot_count = SNAPSHOT_NEVER,
        .catch_up_entries = KEEP_ALL,
        .lease_checkpoint_interval = checkpoint_interval,
    });
}

static int64_t grant(struct story *story)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = TTL;
    const Etcdserverpb__LeaseGrantResponse *response =
        story_ask(story, story_leader(story), NODE_LEASE_GRANT, &request.base);
    assert_non_null(response);
    return response->id;
}

static int64_t seconds_left(struct story *story, int64_t lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = lease;
    const Etcdserverpb__LeaseTimeToLiveResponse *response =
        story_ask(story, story_leader(story), NODE_LEASE_TIME_TO_LIVE, &request.base);
    assert_non_null(response);
    return response->ttl;
}

static void renew(struct story *story, int64_t lease)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    const Etcdserverpb__LeaseKeepAliveResponse *response =
        story_ask(story, story_leader(story), NODE_LEASE_KEEP_ALIVE, &request.base);
    assert_non_null(response);
    assert_int_equal(response->ttl, TTL);
}

static void change_leader(struct story *story)
{
    size_t former = story_leader(story);
    sim_cluster_crash(story->cluster, former, FS_SIM_LOSE_ALL);
    assert_int_not_equal(story_leader(story), former);
    story_start(story, former);
    story_leader(story);
}

static void without_checkpoints_a_new_leader_gives_the_full_ttl(void **state)
{
    (void)state;
    struct story *story = new_story(1, 0);
    int64_t lease = grant(story);
    story_run(story, 60 * SECOND);
    assert_in_range(seconds_left(story, lease), TTL - 62, TTL - 58);
    change_leader(story);
    assert_in_range(seconds_left(story, lease), TTL - 5, TTL + 2);
    story_free(story);
}

static void a_new_leader_continues_from_the_checkpoint(void **state)
{
    (void)state;
    struct story *story = new_story(2, 10 * SECOND);
    int64_t lease = grant(story);
    story_run(story, 65 * SECOND);
    change_leader(story);
    assert_in_range(seconds_left(story, lease), 35, 42);
    story_free(story);
}

static void a_checkpoint_survives_a_restart_of_all(void **state)
{
    (void)state;
    struct story *story = new_story(3, 10 * SECOND);
    /* Rows only have the field from cluster version 3.6 on, so wait for the version. */
    story_run(story, 10 * SECOND);
    int64_t lease = grant(story);
    story_run(story, 65 * SECOND);
    for (size_t i = 0; i < 3; i++) sim_cluster_crash(story->cluster, i, FS_SIM_LOSE_ALL);
    for (size_t i = 0; i < 3; i++) story_start(story, i);
    assert_in_range(seconds_left(story, lease), 35, 42);
    story_free(story);
}

/* A client whose renewal succeeded relies on the full TTL. */
static void a_renewal_cancels_an_earlier_checkpoint(void **state)
{
    (void)state;
    struct story *story = new_story(4, 10 * SECOND);
    int64_t lease = grant(story);
    story_run(story, 65 * SECOND);
    renew(story, lease);
    change_leader(story);
    assert_in_range(seconds_left(story, lease), TTL - 12, TTL + 2);
    story_free(story);
}

static bool is_gone(struct story *story, void *context)
{
    (void)context;
    return story_status(story, story_leader(story)).leases == 0;
}

static void a_lease_expires_in_time_however_often_leaders_change(void **state)
{
    (void)state;
    struct story *story = new_story(5, 5 * SECOND);
    int64_t begun = sim_cluster_now(story->cluster);
    grant(story);
    while (sim_cluster_now(story->cluster) < begun + 90 * SECOND) {
        story_run(story, 20 * SECOND);
        change_leader(story);
    }
    assert_int_equal(story_status(story, story_leader(story)).leases, 1);
    story_until(story, is_gone, NULL);
    /* Each change of the leader may cost the time since the last checkpoint and an election timeout. */
    assert_true(sim_cluster_now(story->cluster) < begun + (TTL + 5 * 10) * SECOND);
    story_free(story);
}

static bool leads_now(struct story *story, void *context)
{
    const size_t *member = context;
    return raft_status(node_raft(story_node(story, *member))).soft_state.role == RAFT_LEADER;
}

/* The lease expires while the leadership is being transferred. If the old leader proposed the revocation
 * then, the proposal would wait and reach the new leader, which has given the lease its full TTL again and
 * may have renewed it. */
static void a_leader_that_hands_over_revokes_no_lease(void **state)
{
    (void)state;
    enum { SHORT_TTL = 2 };
    struct story *story = new_story(6, 0);
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    size_t former = story_leader(story), next = (former + 1) % 3;
    request.ttl = SHORT_TTL;
    int64_t granted_at = sim_cluster_now(story->cluster);
    assert_non_null(story_ask(story, former, NODE_LEASE_GRANT, &request.base));
    story_run(story, SECOND);
    /* The next leader lacks an entry, so it cannot take over at once. */
    story_isolate(story, next, true);
    story_put(story, former, "key", "value", 0);
    story_run(story, granted_at + 19 * SECOND / 10 - sim_cluster_now(story->cluster));
    move.targetid = sim_member_id(sim_cluster_member(story->cluster, next));
    story_submit(story, former, NODE_MOVE_LEADER, &move.base);
    story_run(story, granted_at + 26 * SECOND / 10 - sim_cluster_now(story->cluster));
    assert_false(story->answered);
    assert_int_equal(story_status(story, former).leases, 1);
    story_isolate(story, next, false);
    story_until(story, leads_now, &next);
    story_answer(story);
    story_run(story, SECOND);
    assert_int_equal(story_leader(story), next);
    assert_int_equal(story_status(story, next).leases, 1);
    story_until(story, is_gone, NULL); /* after the new leader's full TTL */
    story_free(story);
}

/* Member 0 imitates etcd and leads. The others take shortcuts. */
static struct story *story_under_etcd(uint64_t seed)
{
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    struct story *story = story_of(&(const struct sim_cluster_options){
        .seed = seed, .members = 3, .shortcuts = true, .plain_one_in = 2, .imitates_etcd = true});
    for (size_t i = 0; i < 3; i++) {
        while (sim_member_imitates_etcd(sim_cluster_member(story->cluster, i)) != (i == 0)) {
            sim_cluster_crash(story->cluster, i, FS_SIM_KEEP_ALL);
            story_start(story, i);
        }
    }
    story_run(story, 5 * SECOND);
    move.targetid = sim_member_id(sim_cluster_member(story->cluster, 0));
    assert_non_null(story_ask(story, story_leader(story), NODE_MOVE_LEADER, &move.base));
    return story;
}

static bool renews_at(struct story *story, size_t member, int64_t lease)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    return story_ask(story, member, NODE_LEASE_KEEP_ALIVE, &request.base) != NULL;
}

/* The leader is cut off at any moment, and its followers take it for dead. In every other seed a second client renews
 * the lease once at the successor. */
static void the_renewals_of_a_deposed_etcd_are_honoured(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct story *story = story_under_etcd(seed);
        int64_t lease = grant(story), confirmed_until = 0;
        bool has_second_client = seed % 2 == 0;
        story_run(story, SECOND + (int64_t)seed * SECOND / 20);
        story_isolate(story, 0, true);
        for (size_t i = 1; i < 3; i++)
            node_peer_gone(story_node(story, i), sim_member_id(sim_cluster_member(story->cluster, 0)));
        for (; renews_at(story, 0, lease); story_run(story, 20 * MILLISECOND)) {
            confirmed_until = sim_cluster_now(story->cluster) + TTL * SECOND;
            if (has_second_client)
                has_second_client = !renews_at(story, 1, lease) && !renews_at(story, 2, lease);
        }
        story_run(story, confirmed_until - sim_cluster_now(story->cluster));
        assert_int_equal(story_status(story, 1).leases, 1);
        story_free(story);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_checkpoints_a_new_leader_gives_the_full_ttl),
        cmocka_unit_test(a_new_leader_continues_from_the_checkpoint),
        cmocka_unit_test(a_checkpoint_survives_a_restart_of_all),
        cmocka_unit_test(a_renewal_cancels_an_earlier_checkpoint),
        cmocka_unit_test(a_lease_expires_in_time_however_often_leaders_change),
        cmocka_unit_test(a_leader_that_hands_over_revokes_no_lease),
        cmocka_unit_test(the_renewals_of_a_deposed_etcd_are_honoured),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
