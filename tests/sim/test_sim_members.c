/* Membership changes get the same answer from every member: also from one that joined later, or is behind. */
#include "node/node_internal.h"
#include "story.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SNAPSHOT_NEVER = 1 << 30, KEEP_ALL = 1 << 20, KEEP_FEW = 5 };

static uint64_t id_of(struct story *story, size_t member)
{
    return sim_member_id(sim_cluster_member(story->cluster, member));
}

/* Tells a member once, as the transport does, that its connection to another one is up or down. */
static void report(struct story *story, size_t member, size_t other, bool is_up)
{
    int64_t since = is_up ? sim_cluster_clock(story->cluster, member) : 0;
    node_peer_active(story_node(story, member), id_of(story, other), since);
}

static enum api_error add(struct story *story, size_t through, size_t place, bool as_learner)
{
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    char *url = (char *)(uintptr_t)sim_cluster_url(story->cluster, place);
    request.peerurls = &url;
    request.n_peerurls = 1;
    request.islearner = as_learner;
    story_ask(story, through, NODE_MEMBER_ADD, &request.base);
    return story->request.error;
}

static uint64_t added_id(const struct story *story)
{
    return ((const Etcdserverpb__MemberAddResponse *)story->response)->member->id;
}

static enum api_error remove_id(struct story *story, size_t through, uint64_t id)
{
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    request.id = id;
    story_ask(story, through, NODE_MEMBER_REMOVE, &request.base);
    return story->request.error;
}

/* The third member is connected to the others before it learns of them, from the log or from a snapshot. */
static struct story *two_and_a_late_one(uint64_t catch_up)
{
    struct story *story = story_new(1, 2, catch_up == KEEP_ALL ? SNAPSHOT_NEVER : 20, catch_up);
    story_fill(story, 0, 0, 100);
    assert_int_equal(add(story, 0, 2, false), API_OK);
    story_start(story, sim_cluster_add(story->cluster));
    assert_int_equal(cluster_member_count(node_cluster(story_node(story, 2))), 0);
    report(story, 2, 0, true);
    report(story, 2, 1, true);
    story_run(story, 10 * SECOND);
    assert_int_equal(story->received > 0, catch_up != KEEP_ALL);
    story_node(story, 2)->config.strict_reconfig_check = true;
    return story;
}

static void a_late_member_knows_who_is_connected(void **state)
{
    static const uint64_t kept[] = {KEEP_ALL, KEEP_FEW};
    (void)state;
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        struct story *story = two_and_a_late_one(kept[i]);
        assert_int_equal(add(story, 2, 3, true), API_OK);
        sim_cluster_kill(story->cluster, 1);
        report(story, 2, 1, false);
        story_run(story, 5 * SECOND);
        assert_int_equal(remove_id(story, 2, id_of(story, 0)), API_ERROR_UNHEALTHY);
        assert_int_equal(remove_id(story, 2, id_of(story, 1)), API_OK);
        story_free(story);
    }
}

/* As a leader, it must tell a member that was restored alone that they began differently. */
static void a_late_member_knows_the_origin(void **state)
{
    (void)state;
    struct story *story = two_and_a_late_one(KEEP_FEW);
    assert_int_equal(sim_member_origin(sim_cluster_member(story->cluster, 2)), 1);
    sim_cluster_kill(story->cluster, 2);
    story_start(story, 2);
    assert_int_equal(sim_member_origin(sim_cluster_member(story->cluster, 2)), 1);
    story_free(story);
}

static void a_member_of_an_earlier_release_finds_the_origin_in_its_log(void **state)
{
    (void)state;
    struct story *story = story_new(1, 1, SNAPSHOT_NEVER, KEEP_ALL);
    struct sim_member *member = sim_cluster_member(story->cluster, 0);
    story_fill(story, 0, 0, 3);
    sim_cluster_kill(story->cluster, 0);
    assert_null(fs_remove(fs_sim_fs(sim_member_disk(member)), "/member/member/origin"));
    story_start(story, 0);
    assert_int_equal(sim_member_origin(member), 1);
    story_free(story);
}

static void a_member_that_is_behind_judges_by_the_present_members(void **state)
{
    (void)state;
    struct story *story = story_new(2, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t leader = story_leader(story), behind = (leader + 1) % 3;
    sim_member_set_write_time(sim_cluster_member(story->cluster, behind), SECOND / 2);
    assert_int_equal(add(story, leader, 3, true), API_OK);
    uint64_t id = added_id(story);
    assert_null(cluster_member(node_cluster(story_node(story, behind)), id));
    assert_int_equal(remove_id(story, behind, id), API_OK);
    story_free(story);
}

static void a_member_is_replaced_within_a_second(void **state)
{
    (void)state;
    struct story *story = story_new(3, 1, SNAPSHOT_NEVER, KEEP_ALL);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(add(story, 0, 1, true), API_OK);
        assert_int_equal(remove_id(story, 0, added_id(story)), API_OK);
    }
    story_free(story);
}

static void a_change_outlasts_the_leader_that_was_asked_first(void **state)
{
    (void)state;
    struct story *story = story_new(4, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t leader = story_leader(story);
    sim_cluster_kill(story->cluster, leader);
    assert_int_equal(remove_id(story, (leader + 1) % 3, id_of(story, leader)), API_OK);
    story_free(story);
}

static bool is_publishing(struct story *story, void *node)
{
    (void)story;
    return ((struct node *)node)->publishing;
}

static void a_lost_publication_is_repeated_soon_despite_a_long_timeout(void **state)
{
    struct story *story = story_new(1, 3, 1000, 1000);
    size_t member = (story_leader(story) + 1) % 3;
    (void)state;
    sim_cluster_kill(story->cluster, member);
    assert_null(sim_cluster_start(story->cluster, member));
    struct node *node = story_node(story, member);
    node->request_timeout = 100 * SECOND;
    story_until(story, is_publishing, node);
    sim_network_lose(sim_cluster_network(story->cluster), member);
    story_run(story, SECOND);
    assert_false(node->published);
    story_run(story, 10 * SECOND);
    assert_true(node->published);
    story_free(story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lost_publication_is_repeated_soon_despite_a_long_timeout),
        cmocka_unit_test(a_late_member_knows_who_is_connected),
        cmocka_unit_test(a_late_member_knows_the_origin),
        cmocka_unit_test(a_member_of_an_earlier_release_finds_the_origin_in_its_log),
        cmocka_unit_test(a_member_that_is_behind_judges_by_the_present_members),
        cmocka_unit_test(a_member_is_replaced_within_a_second),
        cmocka_unit_test(a_change_outlasts_the_leader_that_was_asked_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
