/* Members that have lost a part of their logs, several at once (src/node/rejoin.c). mistakes.h does that to one member
 * among all other faults.
 *
 *     test_sim_healing [FIRST COUNT]     the seeds of the generator
 */
#include "api/message.h"
#include "node/node_internal.h"
#include "story.h"
#include "tests/unit/expect.h"

#include <stdio.h>
#include <stdlib.h>

enum { NEVER = 1 << 30, FAULTS = 12 };

static uint64_t first_seed = 1, seed_count = 40, failing_seed;

static struct sim_member *member_at(struct story *story, size_t member)
{
    return sim_cluster_member(story->cluster, member);
}

static struct story *begin(uint64_t seed, size_t members, uint64_t snapshot_count)
{
    return story_of(&(const struct sim_cluster_options){.seed = seed,
                                                        .members = members,
                                                        .snapshot_count = snapshot_count,
                                                        .catch_up_entries = snapshot_count,
                                                        .shortcuts = true,
                                                        .plain_one_in = 3,
                                                        .imitates_etcd = true});
}

static struct fs_sim *copy_disk(struct story *story, size_t member)
{
    struct fs_sim *copy = fs_sim_clone(sim_member_disk(member_at(story, member)));
    fs_sim_crash(copy, FS_SIM_LOSE_ALL);
    return copy;
}

/* Takes over the disk. */
static void roll_back(struct story *story, size_t member, struct fs_sim *disk)
{
    sim_cluster_crash(story->cluster, member, FS_SIM_LOSE_ALL);
    sim_network_disconnect(sim_cluster_network(story->cluster), member);
    fs_sim_free(sim_member_set_disk(member_at(story, member), disk));
    must(sim_cluster_start(story->cluster, member));
}

static bool has_raised_fence(struct story *story, void *member)
{
    return node_is_rejoining(story_node(story, *(size_t *)member)) &&
           !node_is(story_node(story, *(size_t *)member), FITNESS_LOG_FENCING);
}

static bool all_are_sound(struct story *story, void *context)
{
    (void)context;
    for (size_t i = 0; i < sim_cluster_members(story->cluster); i++)
        if (!sim_cluster_is_up(story->cluster, i) || node_is_rejoining(story_node(story, i))) return false;
    return true;
}

static bool anybody_leads(struct story *story)
{
    for (size_t i = 0; i < sim_cluster_members(story->cluster); i++)
        if (sim_cluster_is_up(story->cluster, i) &&
            raft_status(node_raft(story_node(story, i))).soft_state.role == RAFT_LEADER)
            return true;
    return false;
}

static void fill_all(struct story *story, size_t leader, unsigned from, unsigned count)
{
    story_fill(story, leader, from, count);
    story_run(story, SECOND / 2);
}

static void all_have(struct story *story, int64_t revision)
{
    story_until(story, all_are_sound, NULL);
    size_t leader = story_leader(story);
    story_put(story, leader, "after", "healing", 0);
    for (size_t i = 0; i < sim_cluster_members(story->cluster); i++) {
        story_wait_equal(story, leader, i);
        assert_int_equal(story_status(story, i).revision, revision + 1);
        assert_int_equal(story_hash(story, i), story_hash(story, leader));
    }
}

/* ---- the generator ---- */

static void disturb(struct story *story, struct rng *rng)
{
    size_t members = sim_cluster_members(story->cluster);
    size_t one = (size_t)rng_below(rng, members), other = (size_t)rng_below(rng, members);
    if (rng_chance(rng, 1, 2) && one != other)
        sim_network_cut(sim_cluster_network(story->cluster), one, other, rng_chance(rng, 2, 3));
    else if (sim_cluster_is_up(story->cluster, one))
        sim_cluster_crash(story->cluster, one, FS_SIM_RANDOM);
    else
        must(sim_cluster_start(story->cluster, one));
    story_run(story, (int64_t)rng_below(rng, (uint64_t)(4 * SECOND) >> rng_below(rng, 8)));
}

/* Any followers go back to any earlier moment, and the leader shows it to them. Whatever happens then, no write may be
 * lost, although the leader may have the only copy. */
static void roll_back_some(uint64_t seed)
{
    struct rng rng;
    struct fs_sim *copies[SIM_CLUSTER_MEMBERS_MAX] = {0};
    rng_init(&rng, seed);
    size_t members = 2 + (size_t)rng_below(&rng, 4);
    struct story *story = begin(seed, members, rng_chance(&rng, 1, 2) ? NEVER : 10);
    size_t leader = story_leader(story);
    fill_all(story, leader, 0, 1);
    for (size_t i = 0; i < members; i++) {
        if (i == leader || rng_chance(&rng, 1, 3)) continue;
        copies[i] = copy_disk(story, i);
        fill_all(story, leader, 0, 1 + (unsigned)rng_below(&rng, 150));
    }
    int64_t revision = story_status(story, leader).revision;
    for (size_t i = 0; i < members; i++)
        if (copies[i] != NULL) roll_back(story, i, copies[i]);
    for (size_t i = 0; i < members; i++) {
        bool has_healed = story_status(story, i).revision == revision;
        if (copies[i] != NULL && !has_healed) story_until(story, has_raised_fence, &i);
    }
    for (uint64_t faults = rng_below(&rng, FAULTS); faults > 0; faults--) disturb(story, &rng);
    sim_network_heal(sim_cluster_network(story->cluster));
    for (size_t i = 0; i < members; i++)
        if (!sim_cluster_is_up(story->cluster, i)) must(sim_cluster_start(story->cluster, i));
    story_run(story, 5 * SECOND);
    all_have(story, revision);
    story_free(story);
}

static void any_followers_heal_and_no_write_is_lost(void **state)
{
    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + seed_count; seed++) {
        failing_seed = seed;
        roll_back_some(seed);
    }
    failing_seed = 0;
}

/* ---- examples ---- */

static void lose_twenty_writes(struct story *story, size_t leader, size_t follower)
{
    fill_all(story, leader, 0, 1);
    struct fs_sim *copy = copy_disk(story, follower);
    fill_all(story, leader, 1, 20);
    roll_back(story, follower, copy);
}

static void one_follower_heals_without_an_election_timeout(void **state)
{
    (void)state;
    struct story *story = begin(1, 3, NEVER);
    size_t leader = story_leader(story), follower = (leader + 1) % 3;
    lose_twenty_writes(story, leader, follower);
    story_until(story, has_raised_fence, &follower);
    story_run(story, SECOND / 2);
    assert_true(all_are_sound(story, NULL));
    assert_int_equal(story_leader(story), leader);
    all_have(story, 22);
    story_free(story);
}

static bool is_catching_up(struct story *story, void *member)
{
    return node_is(story_node(story, *(size_t *)member), FITNESS_LOG_CATCHING_UP);
}

/* The stand-in lets it catch up and win an election, but only the node lifts the fence. Afterwards the member either
 * ends its long run, or starts again behind its fence. */
static void a_busy_member_may_be_elected_before_it_has_lifted_its_fence(void **state)
{
    unsigned elected[2] = {0};
    Etcdserverpb__RangeRequest list = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp read = ETCDSERVERPB__REQUEST_OP__INIT, *reads[] = {&read};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    (void)state;
    list.key = message_binary(BYTES_LITERAL("k"));
    list.range_end = message_binary(BYTES_LITERAL("l"));
    list.serializable = true;
    read.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &list;
    txn.success = reads;
    txn.n_success = 1;

    for (uint64_t seed = 1; seed <= 40; seed++) {
        bool crashes = seed % 2;
        struct story *story = begin(seed, 3, NEVER);
        size_t leader = story_leader(story), busy = (leader + 1) % 3;
        lose_twenty_writes(story, leader, busy);
        story_until(story, is_catching_up, &busy);
        sim_member_prolong_next(member_at(story, busy), 6 * SECOND);
        story_submit(story, busy, NODE_TXN, &txn.base);
        story_run(story, SECOND);

        sim_cluster_crash(story->cluster, leader, FS_SIM_LOSE_ALL);
        story_run(story, 4 * SECOND);
        const struct node *node = story_node(story, busy);
        elected[crashes] +=
            node_is_rejoining(node) && raft_status(node_raft(node)).soft_state.role == RAFT_LEADER;
        if (crashes) {
            sim_cluster_crash(story->cluster, busy, FS_SIM_RANDOM);
            must(sim_cluster_start(story->cluster, busy));
        }
        story_answer(story);
        story_run(story, 2 * SECOND);
        must(sim_cluster_start(story->cluster, leader));
        story_run(story, 5 * SECOND);
        all_have(story, 22);
        story_free(story);
    }
    assert_true(elected[false] > 0 && elected[true] > 0);
}

/* The former leader cannot know that it was replaced, and must not find a majority in the member that forgot it. */
static void it_waits_for_a_member_that_may_have_newer_writes(void **state)
{
    (void)state;
    struct story *story = begin(2, 3, NEVER);
    size_t former = story_leader(story), forgetful = (former + 1) % 3, third = (former + 2) % 3;
    fill_all(story, former, 0, 1);
    struct fs_sim *copy = copy_disk(story, forgetful);
    fill_all(story, former, 1, 5);
    story_isolate(story, former, true);
    sim_cluster_pause(story->cluster, former, true);
    story_run(story, 5 * SECOND);
    story_fill(story, third, 6, 5);
    sim_cluster_crash(story->cluster, third, FS_SIM_LOSE_ALL);
    roll_back(story, forgetful, copy);
    story_isolate(story, former, false);
    sim_cluster_resume(story->cluster, former);
    story_run(story, 30 * SECOND);
    assert_false(anybody_leads(story));
    must(sim_cluster_start(story->cluster, third));
    all_have(story, 12);
    story_free(story);
}

static bool catches_up(struct story *story, void *member)
{
    return node_is(story_node(story, *(size_t *)member), FITNESS_LOG_CATCHING_UP);
}

static void it_votes_for_no_log_that_lacks_what_it_has_lost(void **state)
{
    (void)state;
    struct story *story = begin(5, 3, NEVER);
    size_t leader = story_leader(story), forgetful = (leader + 1) % 3, stale = (leader + 2) % 3;
    fill_all(story, leader, 0, 1);
    struct fs_sim *copy = copy_disk(story, forgetful);
    sim_network_cut(sim_cluster_network(story->cluster), leader, stale, true);
    fill_all(story, leader, 1, 5);
    roll_back(story, forgetful, copy);
    story_until(story, catches_up, &forgetful);
    sim_cluster_crash(story->cluster, leader, FS_SIM_LOSE_ALL);
    story_run(story, 30 * SECOND);
    assert_false(anybody_leads(story));
    sim_network_heal(sim_cluster_network(story->cluster));
    must(sim_cluster_start(story->cluster, leader));
    all_have(story, 7);
    story_free(story);
}

static void it_asks_again_if_its_floor_has_vanished(void **state)
{
    (void)state;
    struct story *story = begin(4, 2, NEVER);
    size_t leader = story_leader(story), follower = 1 - leader;
    fill_all(story, leader, 0, 1);
    struct fs_sim *oldest = copy_disk(story, follower);
    fill_all(story, leader, 1, 5);
    struct fs_sim *older = copy_disk(story, leader);
    fill_all(story, leader, 6, 5);
    roll_back(story, follower, oldest);
    story_until(story, catches_up, &follower);
    roll_back(story, leader, older);
    all_have(story, 7);
    story_free(story);
}

static bool has_fallen(struct story *story, void *member)
{
    return story->fell[*(size_t *)member];
}

/* Both clusters have the same ids, and the same terms at the same indexes. */
static void the_directory_of_an_earlier_cluster_does_not_heal(void **state)
{
    (void)state;
    for (unsigned earlier_writes = 1; earlier_writes <= 9; earlier_writes += 4) {
        struct story *earlier = begin(6, 3, NEVER), *story = begin(6, 3, NEVER);
        size_t leader = story_leader(story), follower = (leader + 1) % 3;
        /* With the same seed, the entries of their start are alike. The writes must come after these. */
        story_run(earlier, 10 * SECOND);
        story_run(story, 10 * SECOND);
        fill_all(earlier, story_leader(earlier), 100, earlier_writes);
        fill_all(story, leader, 0, 10);
        roll_back(story, follower, copy_disk(earlier, follower));
        story_until(story, has_fallen, &follower);
        story_free(earlier);
        story_free(story);
    }
}

static bool all_have_leader(struct story *story, void *context)
{
    (void)context;
    for (size_t i = 0; i < sim_cluster_members(story->cluster); i++)
        if (story_status(story, i).leader == RAFT_NONE) return false;
    return true;
}

/* Nobody can show the former leader that it has lost entries, and it is a majority with the member that was down. */
static void a_member_with_newer_writes_vetoes_an_election(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct story *story = story_of(&(const struct sim_cluster_options){
            .seed = seed, .members = 3, .write_time = 4 * MILLISECOND, .shortcuts = true});
        size_t leader = story_leader(story), stale = (leader + 1) % 3;
        fill_all(story, leader, 0, 1);
        struct fs_sim *copy = copy_disk(story, leader);
        sim_cluster_crash(story->cluster, stale, FS_SIM_KEEP_ALL);
        fill_all(story, leader, 1, 5);
        roll_back(story, leader, copy);
        must(sim_cluster_start(story->cluster, stale));
        story_until(story, all_have_leader, NULL);
        all_have(story, 7);
        story_free(story);
    }
}

/* A machine that is resumed from a snapshot counts the ids of its writes from the same number again. */
static void a_write_is_not_answered_by_a_forgotten_one_with_its_id(void **state)
{
    (void)state;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = message_binary(BYTES_LITERAL("new"));
    struct story *story = begin(3, 3, NEVER);
    size_t leader = story_leader(story), follower = (leader + 1) % 3;
    fill_all(story, leader, 0, 1);
    struct fs_sim *copy = copy_disk(story, follower);
    uint64_t next_id = story_node(story, follower)->next_id;
    fill_all(story, follower, 1, 20);
    roll_back(story, follower, copy);
    story_node(story, follower)->next_id = next_id;
    story_submit(story, follower, NODE_PUT, &put.base);
    assert_null(story_answer(story));
    assert_non_null(story_ask(story, follower, NODE_PUT, &put.base));
    assert_non_null(story_get(story, leader, "new", false));
    story_free(story);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_follower_heals_without_an_election_timeout),
        cmocka_unit_test(a_busy_member_may_be_elected_before_it_has_lifted_its_fence),
        cmocka_unit_test(it_waits_for_a_member_that_may_have_newer_writes),
        cmocka_unit_test(it_votes_for_no_log_that_lacks_what_it_has_lost),
        cmocka_unit_test(it_asks_again_if_its_floor_has_vanished),
        cmocka_unit_test(the_directory_of_an_earlier_cluster_does_not_heal),
        cmocka_unit_test(a_member_with_newer_writes_vetoes_an_election),
        cmocka_unit_test(a_write_is_not_answered_by_a_forgotten_one_with_its_id),
        cmocka_unit_test(any_followers_heal_and_no_write_is_lost),
    };
    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        seed_count = strtoull(argv[2], NULL, 10);
    }
    int failures = cmocka_run_group_tests_name("healing", tests, NULL, NULL);
    if (failing_seed != 0)
        printf("to run it again: test_sim_healing %llu 1\n", (unsigned long long)failing_seed);
    return failures;
}
