/* How long requests take between distant members and across the death of a leader, on simulated time. */
#include "api/message.h"
#include "story.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ROUND_TRIP (20 * MILLISECOND)
#define SYNC       (4 * MILLISECOND) /* the most that a write of the log takes */

enum { NEVER = 1 << 30 };

static bool loses_entries;
static uint64_t starved; /* a bit for each member that receives no entries */
static size_t arrived[RAFT_MESSAGE_TYPES];
static uint64_t got_announcement; /* a bit for each member */

static bool intercept(void *context, size_t member, const struct raft_message *message)
{
    (void)context;
    arrived[message->type]++;
    if (message->type == RAFT_HEARTBEAT && message->index != 0) got_announcement |= UINT64_C(1) << member;
    return (loses_entries || (starved >> member & 1) != 0) && message->type == RAFT_APP;
}

struct distant {
    struct story *story;
    size_t leader, follower, third;
};

static struct distant distant_mixed(uint64_t seed, size_t members, uint64_t plain_one_in)
{
    const struct sim_cluster_options options = {.seed = seed,
                                                .members = members,
                                                .snapshot_count = NEVER,
                                                .write_time = MILLISECOND,
                                                .shortcuts = true,
                                                .plain_one_in = plain_one_in,
                                                .intercept = intercept};
    struct distant distant = {.story = story_of(&options)};
    struct sim_network *network = sim_cluster_network(distant.story->cluster);
    for (size_t from = 0; from < members; from++)
        for (size_t to = 0; to < members; to++)
            if (from != to) *sim_network_link(network, from, to) = (struct sim_link){.delay = ROUND_TRIP / 2};
    distant.leader = story_leader(distant.story);
    distant.follower = (distant.leader + 1) % members;
    distant.third = (distant.leader + 2) % members;
    story_put(distant.story, distant.follower, "key", "old", 0);
    story_run(distant.story, SECOND);
    return distant;
}

static struct distant distant_new(uint64_t seed, size_t members)
{
    return distant_mixed(seed, members, 0);
}

static int64_t now(const struct distant *distant)
{
    return sim_cluster_now(distant->story->cluster);
}

static uint64_t id_of(const struct distant *distant, size_t member)
{
    return sim_member_id(sim_cluster_member(distant->story->cluster, member));
}

static void tell_gone(const struct distant *distant, size_t member, uint64_t gone)
{
    node_peer_gone(story_node(distant->story, member), gone);
    sim_member_wake(sim_cluster_member(distant->story->cluster, member));
}

static int64_t time_of_get(const struct distant *distant, size_t member)
{
    int64_t began = now(distant);
    assert_non_null(story_get(distant->story, member, "key", false));
    return now(distant) - began;
}

static int64_t time_of_put(const struct distant *distant, size_t member)
{
    int64_t began = now(distant);
    story_put(distant->story, member, "key", "new", 0);
    return now(distant) - began;
}

static Etcdserverpb__RangeRequest get_request(void)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(BYTES_LITERAL("key"));
    return range;
}

static Etcdserverpb__PutRequest put_request(void)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = message_binary(BYTES_LITERAL("key"));
    return put;
}

static void a_follower_of_three_needs_one_round_trip_and_one_of_five_two(void **state)
{
    (void)state;
    for (int64_t trips = 1; trips <= 2; trips++) {
        struct distant distant = distant_new(1, trips == 1 ? 3 : 5);
        assert_int_equal(time_of_get(&distant, distant.follower), trips * ROUND_TRIP);
        assert_in_range(time_of_put(&distant, distant.follower), trips * ROUND_TRIP,
                        trips * ROUND_TRIP + SYNC);
        story_free(distant.story);
    }
}

static void a_read_does_not_wait_for_the_round_before_it(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    const Etcdserverpb__RangeRequest range = get_request();
    time_of_get(&distant, distant.leader); /* shows the distance */
    for (int i = 0; i < 10; i++) {
        story_submit_aside(distant.story, distant.leader, NODE_RANGE, &range.base);
        story_run(distant.story, MILLISECOND / 2);
    }
    assert_in_range(time_of_get(&distant, distant.leader), ROUND_TRIP, ROUND_TRIP * 11 / 10);
    story_free(distant.story);
}

/* The leader dies at each millisecond of the request's way. */
static void a_write_outlives_its_leader_and_takes_effect_once(void **state)
{
    (void)state;
    for (int64_t after = 0; after < 2 * ROUND_TRIP; after += MILLISECOND) {
        struct distant distant = distant_new((uint64_t)after, after % (2 * MILLISECOND) == 0 ? 3 : 5);
        const Etcdserverpb__PutRequest put = put_request();
        int64_t began = now(&distant), revision = story_status(distant.story, distant.follower).revision;
        story_submit(distant.story, distant.follower, NODE_PUT, &put.base);
        story_run(distant.story, after);
        sim_cluster_kill(distant.story->cluster, distant.leader);
        sim_network_lose(sim_cluster_network(distant.story->cluster), distant.leader);
        assert_non_null(story_answer(distant.story));
        assert_in_range(now(&distant) - began, ROUND_TRIP, 300 * MILLISECOND);
        story_run(distant.story, 10 * SECOND);
        assert_int_equal(story_status(distant.story, distant.third).revision, revision + 1);
        story_free(distant.story);
    }
}

/* A leader without shortcuts passes it on to its successor, so the follower must not repeat it. */
static void a_write_that_reaches_a_former_leader_takes_effect_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct distant distant = distant_mixed(seed, 3, 2);
        struct story *story = distant.story;
        struct sim_link *link =
            sim_network_link(sim_cluster_network(story->cluster), distant.follower, distant.leader);
        const Etcdserverpb__PutRequest put = put_request();
        int64_t revision = story_status(story, distant.follower).revision;
        link->delay = 500 * MILLISECOND;
        story_submit(story, distant.follower, NODE_PUT, &put.base);
        story_run(story, MILLISECOND);
        link->delay = ROUND_TRIP / 2;
        assert_int_equal(node_hand_over(story_node(story, distant.leader)), NODE_HANDING_OVER);
        assert_non_null(story_answer(story));
        story_run(story, 10 * SECOND);
        assert_int_equal(story_status(story, distant.third).revision, revision + 1);
        story_free(story);
    }
}

static void tell_connection(const struct distant *distant, size_t other, int64_t since)
{
    node_peer_active(story_node(distant->story, distant->leader), id_of(distant, other), since);
    sim_member_wake(sim_cluster_member(distant->story->cluster, distant->leader));
}

static void reconnect_follower(const struct distant *distant)
{
    tell_connection(distant, distant->follower, 0);
    tell_connection(distant, distant->follower, now(distant));
}

static void assert_one_write_since(const struct distant *distant, int64_t revision)
{
    story_run(distant->story, 3 * SECOND);
    assert_int_equal(story_status(distant->story, distant->third).revision, revision + 1);
}

static void a_write_outlives_its_connection(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    const Etcdserverpb__PutRequest put = put_request();
    for (int i = 0; i < 3; i++) {
        int64_t began = now(&distant), revision = story_status(story, distant.follower).revision;
        story_submit(story, distant.follower, NODE_PUT, &put.base);
        story_run(story, ROUND_TRIP / 4);
        sim_network_lose(sim_cluster_network(story->cluster), distant.follower);
        reconnect_follower(&distant);
        assert_non_null(story_answer(story));
        assert_in_range(now(&distant) - began, ROUND_TRIP, 200 * MILLISECOND);
        assert_one_write_since(&distant, revision);
    }
    story_free(story);
}

/* It reaches the leader before the new epoch, when the follower cannot see it in the log yet, or after it. */
static void a_write_that_an_old_connection_still_delivers_takes_effect_once(void **state)
{
    (void)state;
    for (int64_t delay = ROUND_TRIP / 2; delay < 300 * MILLISECOND; delay += ROUND_TRIP) {
        struct distant distant = distant_new(1, 3);
        struct story *story = distant.story;
        struct sim_link *link =
            sim_network_link(sim_cluster_network(story->cluster), distant.follower, distant.leader);
        const Etcdserverpb__PutRequest put = put_request();
        int64_t revision = story_status(story, distant.follower).revision;
        link->delay = delay;
        loses_entries = true;
        story_submit(story, distant.follower, NODE_PUT, &put.base);
        story_run(story, ROUND_TRIP);
        link->delay = ROUND_TRIP / 2;
        reconnect_follower(&distant);
        story_run(story, 400 * MILLISECOND);
        loses_entries = false;
        assert_non_null(story_answer(story));
        assert_one_write_since(&distant, revision);
        story_free(story);
    }
}

static void a_connection_that_keeps_breaking_does_not_keep_writes_out(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    const Etcdserverpb__PutRequest put = put_request();
    int64_t revision = story_status(story, distant.follower).revision;
    sim_network_link(sim_cluster_network(story->cluster), distant.follower, distant.leader)->delay =
        200 * MILLISECOND;
    story_submit(story, distant.follower, NODE_PUT, &put.base);
    for (int i = 0; i < 50; i++) {
        reconnect_follower(&distant);
        story_run(story, ROUND_TRIP);
    }
    assert_true(story->answered);
    assert_one_write_since(&distant, revision);
    story_free(story);
}

static void hand_over_to_the_paused_third(const struct distant *distant)
{
    tell_connection(distant, distant->third, 1);
    tell_connection(distant, distant->follower, now(distant));
    sim_cluster_pause(distant->story->cluster, distant->third, true);
    assert_int_equal(node_hand_over(story_node(distant->story, distant->leader)), NODE_HANDING_OVER);
}

static void a_write_at_a_follower_outlives_a_transfer_that_fails(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    int64_t revision = story_status(distant.story, distant.follower).revision;
    hand_over_to_the_paused_third(&distant);
    assert_in_range(time_of_put(&distant, distant.follower), SECOND / 2, SECOND + 3 * ROUND_TRIP);
    story_run(distant.story, 10 * SECOND);
    assert_int_equal(story_status(distant.story, distant.follower).revision, revision + 1);
    story_free(distant.story);
}

static void a_leader_hands_over_to_another_when_its_choice_has_gone(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    hand_over_to_the_paused_third(&distant);
    tell_connection(&distant, distant.third, 0);
    story_run(distant.story, 4 * ROUND_TRIP);
    assert_int_equal(story_status(distant.story, distant.leader).leader, id_of(&distant, distant.follower));
    story_free(distant.story);
}

/* Raft forgets at each quorum check who has answered, and the next answers take a round trip. */
static void a_leader_can_hand_over_at_any_moment(void **state)
{
    (void)state;
    for (int64_t wait = 0; wait <= SECOND; wait += ROUND_TRIP / 2) {
        struct distant distant = distant_new(1, 3);
        story_run(distant.story, wait);
        assert_int_equal(node_hand_over(story_node(distant.story, distant.leader)), NODE_HANDING_OVER);
        story_free(distant.story);
    }
}

static void an_ordered_transfer_fails_as_soon_as_its_target_has_gone(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    move.targetid = id_of(&distant, distant.third);
    sim_cluster_pause(story->cluster, distant.third, true);
    story_submit(story, distant.leader, NODE_MOVE_LEADER, &move.base);
    story_run(story, MILLISECOND);
    tell_connection(&distant, distant.third, 0);
    story_run(story, MILLISECOND);
    assert_true(story->answered);
    assert_null(story_answer(story));
    assert_in_range(time_of_put(&distant, distant.follower), ROUND_TRIP, ROUND_TRIP + SYNC);
    assert_int_equal(story_status(story, distant.follower).leader, id_of(&distant, distant.leader));
    story_free(story);
}

static void a_read_is_asked_again_of_the_new_leader(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    const Etcdserverpb__RangeRequest range = get_request();
    int64_t began = now(&distant);
    story_submit(distant.story, distant.follower, NODE_RANGE, &range.base);
    story_run(distant.story, MILLISECOND);
    sim_cluster_kill(distant.story->cluster, distant.leader);
    assert_non_null(story_answer(distant.story));
    assert_in_range(now(&distant) - began, ROUND_TRIP, 300 * MILLISECOND);
    story_free(distant.story);
}

static void a_read_does_not_wait_for_announced_entries_that_were_lost(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    const Etcdserverpb__PutRequest put = put_request();
    const Etcdserverpb__RangeRequest range = get_request();
    loses_entries = true;
    for (int i = 0; i < 5; i++) {
        story_submit(story, distant.follower, NODE_PUT, &put.base);
        story_run(story, ROUND_TRIP);
        sim_member_cancel(sim_cluster_member(story->cluster, distant.follower), &story->request);
        assert_null(story_answer(story));
    }
    story_submit(story, distant.follower, NODE_RANGE, &range.base);
    story_run(story, 2 * ROUND_TRIP);
    assert_false(story->answered);
    sim_cluster_kill(story->cluster, distant.leader);
    sim_network_lose(sim_cluster_network(story->cluster), distant.leader);
    loses_entries = false;
    assert_non_null(story_answer(story));
    story_free(story);
}

static void a_read_times_out_at_a_follower_that_does_not_catch_up(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    const Etcdserverpb__RangeRequest range = get_request();
    starved = UINT64_C(1) << distant.follower;
    story_put(story, distant.leader, "key", "new", 0);
    story_submit(story, distant.follower, NODE_RANGE, &range.base);
    story_run(story, 6 * SECOND);
    assert_false(story->answered);
    story_run(story, 2 * SECOND);
    starved = 0;
    assert_true(story->answered);
    assert_null(story_answer(story));
    assert_int_equal(story->request.error, API_ERROR_TIMEOUT);
    time_of_get(&distant, distant.follower);
    story_free(story);
}

static void a_leader_that_one_follower_cannot_reach_keeps_its_place(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    uint64_t term = story_status(story, distant.leader).term;
    sim_network_cut(sim_cluster_network(story->cluster), distant.leader, distant.follower, true);
    tell_gone(&distant, distant.follower, id_of(&distant, distant.leader));
    story_run(story, 5 * SECOND);
    sim_network_heal(sim_cluster_network(story->cluster));
    assert_int_equal(story_leader(story), distant.leader);
    assert_int_equal(story_status(story, distant.follower).term, term);
    story_free(story);
}

/* The one whose turn comes second learns of it earlier, by about the time between their turns. */
static void followers_that_notice_at_different_times_do_not_split_the_vote(void **state)
{
    (void)state;
    for (int64_t skew = 30 * MILLISECOND; skew <= 70 * MILLISECOND; skew += 5 * MILLISECOND) {
        struct distant distant = distant_new(1, 3);
        struct story *story = distant.story;
        uint64_t term = story_status(story, distant.leader).term, gone = id_of(&distant, distant.leader);
        bool is_first = id_of(&distant, distant.follower) < id_of(&distant, distant.third);
        size_t first = is_first ? distant.follower : distant.third;
        size_t second = is_first ? distant.third : distant.follower;
        sim_cluster_pause(story->cluster, distant.leader, true);
        story_run(story, ROUND_TRIP);
        tell_gone(&distant, second, gone);
        story_run(story, skew);
        tell_gone(&distant, first, gone);
        assert_in_range(time_of_put(&distant, second), 0, 300 * MILLISECOND);
        assert_int_equal(story_status(story, second).term, term + 1);
        story_free(story);
    }
}

static void a_change_of_members_that_was_lost_with_its_leader_is_answered(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    struct story *story = distant.story;
    char url[] = "http://new:2380", *urls[] = {url};
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    add.peerurls = urls, add.n_peerurls = 1, add.islearner = true;
    story_run(story, 10 * SECOND); /* until the connections count */
    loses_entries = true;
    story_submit(story, distant.follower, NODE_MEMBER_ADD, &add.base);
    story_run(story, 3 * ROUND_TRIP);
    sim_cluster_kill(story->cluster, distant.leader);
    sim_network_lose(sim_cluster_network(story->cluster), distant.leader);
    loses_entries = false;
    story_run(story, 2 * SECOND);
    assert_true(story->answered);
    assert_int_equal(story->request.error, API_ERROR_TIMEOUT_LEADER_FAIL);
    story_free(story);
}

/* Each follower gets the entry and answers. Then it learns of the commit, unless that was announced to it. */
static void a_write_takes_no_needless_message(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    for (size_t announced = 0; announced <= 1; announced++) {
        memset(arrived, 0, sizeof(arrived));
        int64_t revision =
            story_put(distant.story, announced ? distant.follower : distant.leader, "key", "new", 0);
        story_run(distant.story, ROUND_TRIP + SYNC);
        assert_int_equal(story_status(distant.story, distant.follower).revision, revision);
        assert_int_equal(story_status(distant.story, distant.third).revision, revision);
        assert_int_equal(arrived[RAFT_APP_RESP], 2);
        assert_in_range(arrived[RAFT_APP], 2, 4 - announced);
        story_run(distant.story, SECOND);
    }
    story_free(distant.story);
}

/* It may have come back as an etcd, which would learn of the commit only with the next heartbeat. */
static void nothing_is_announced_to_a_follower_that_has_reconnected(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    reconnect_follower(&distant);
    got_announcement = 0;
    int64_t revision = story_put(distant.story, distant.third, "key", "new", 0);
    story_run(distant.story, ROUND_TRIP + SYNC);
    assert_int_equal(got_announcement, UINT64_C(1) << distant.third);
    assert_int_equal(story_status(distant.story, distant.follower).revision, revision);
    story_free(distant.story);
}

/* It sleeps through a tick, but must not lose it. */
static void a_follower_counts_the_ticks_of_a_silence_in_time(void **state)
{
    (void)state;
    for (int64_t phase = 0; phase < 100 * MILLISECOND; phase += 10 * MILLISECOND) {
        struct distant distant = distant_new(1, 3);
        story_run(distant.story, phase);
        story_put(distant.story, distant.leader, "key", "new", 0);
        story_run(distant.story, ROUND_TRIP / 2 + MILLISECOND); /* the notice has arrived */
        sim_cluster_pause(distant.story->cluster, distant.leader, false);
        story_run(distant.story, 550 * MILLISECOND);
        assert_in_range(raft_status(node_raft(story_node(distant.story, distant.third))).election_elapsed, 5,
                        6);
        sim_cluster_resume(distant.story->cluster, distant.leader);
        story_free(distant.story);
    }
}

static void appends_replace_most_heartbeats(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    arrived[RAFT_HEARTBEAT] = 0;
    for (int64_t end = now(&distant) + 10 * SECOND; now(&distant) < end;) {
        story_put(distant.story, distant.leader, "key", "new", 0);
        story_run(distant.story, 3 * ROUND_TRIP);
    }
    assert_in_range(arrived[RAFT_HEARTBEAT], 2 * 100 / 5, 2 * 100 / 2);
    assert_int_equal(node_metrics(story_node(distant.story, distant.leader))->heartbeat_send_failures, 0);

    arrived[RAFT_HEARTBEAT] = 0;
    story_run(distant.story, SECOND);
    assert_in_range(arrived[RAFT_HEARTBEAT], 2 * 9, 2 * 10);
    story_free(distant.story);
}

/* The other two members commit the entry while this one is still writing it. */
static void a_commit_index_needs_no_write_of_its_own(void **state)
{
    (void)state;
    struct distant distant = distant_new(1, 3);
    sim_member_set_write_time(sim_cluster_member(distant.story->cluster, distant.third), 20 * ROUND_TRIP);
    int64_t revision = story_put(distant.story, distant.leader, "key", "new", 0);
    story_run(distant.story, ROUND_TRIP);

    struct node_status slow = story_status(distant.story, distant.third);
    assert_int_equal(slow.committed, story_status(distant.story, distant.leader).committed);
    assert_int_equal(slow.log_writes_pending, 1);
    story_run(distant.story, 2 * SECOND);
    assert_int_equal(story_status(distant.story, distant.third).revision, revision);
    story_free(distant.story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_commit_index_needs_no_write_of_its_own),
        cmocka_unit_test(appends_replace_most_heartbeats),
        cmocka_unit_test(a_follower_of_three_needs_one_round_trip_and_one_of_five_two),
        cmocka_unit_test(a_read_does_not_wait_for_the_round_before_it),
        cmocka_unit_test(a_write_outlives_its_leader_and_takes_effect_once),
        cmocka_unit_test(a_write_that_reaches_a_former_leader_takes_effect_once),
        cmocka_unit_test(a_write_outlives_its_connection),
        cmocka_unit_test(a_write_that_an_old_connection_still_delivers_takes_effect_once),
        cmocka_unit_test(a_connection_that_keeps_breaking_does_not_keep_writes_out),
        cmocka_unit_test(a_write_at_a_follower_outlives_a_transfer_that_fails),
        cmocka_unit_test(an_ordered_transfer_fails_as_soon_as_its_target_has_gone),
        cmocka_unit_test(a_leader_hands_over_to_another_when_its_choice_has_gone),
        cmocka_unit_test(a_leader_can_hand_over_at_any_moment),
        cmocka_unit_test(a_read_is_asked_again_of_the_new_leader),
        cmocka_unit_test(a_read_does_not_wait_for_announced_entries_that_were_lost),
        cmocka_unit_test(a_read_times_out_at_a_follower_that_does_not_catch_up),
        cmocka_unit_test(a_leader_that_one_follower_cannot_reach_keeps_its_place),
        cmocka_unit_test(followers_that_notice_at_different_times_do_not_split_the_vote),
        cmocka_unit_test(a_change_of_members_that_was_lost_with_its_leader_is_answered),
        cmocka_unit_test(a_write_takes_no_needless_message),
        cmocka_unit_test(nothing_is_announced_to_a_follower_that_has_reconnected),
        cmocka_unit_test(a_follower_counts_the_ticks_of_a_silence_in_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
