/* When a slow or hung disk makes a member withdraw, and when it does not (src/node/stall.c). */
#include "api/message.h"
#include "story.h"
#include "tests/unit/expect.h"

enum { MEMBERS = 3, ALL = (1 << MEMBERS) - 1, VALUE_SIZE = 16 << 10 };

enum fault { HUNG_LOG, HUNG_DATABASE, HUNG_DATABASE_WITHOUT_MEMORY, FAULTS };

struct trial {
    enum fault fault;
    unsigned victims; /* a bit for each member */
    bool has_clients, heals;
};

static bool serves(struct story *story, size_t member)
{
    return fitness_allows(node_fitness(story_node(story, member)), MAY_SERVE);
}

static struct story *begin(uint64_t seed, struct trial trial)
{
    static struct node_limits limits;
    limits = node_limits_default();
    if (trial.fault == HUNG_DATABASE_WITHOUT_MEMORY) limits.backend_memory_bytes = 2 * VALUE_SIZE;
    struct story *story = story_of(&(const struct sim_cluster_options){
        .seed = seed, .members = MEMBERS, .shortcuts = true, .repairs = trial.heals, .limits = &limits});
    story_run(story, 3 * SECOND);
    for (size_t i = 0; i < MEMBERS; i++) {
        struct sim_member *member = sim_cluster_member(story->cluster, i);
        if ((trial.victims >> i & 1) == 0) continue;
        if (trial.fault == HUNG_LOG)
            sim_member_set_write_time(member, 24 * HOUR);
        else
            sim_member_stall_database(member, sim_cluster_clock(story->cluster, i) + MINUTE);
    }
    return story;
}

static void write_for_a_while(struct story *story, size_t member)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    static const uint8_t value[VALUE_SIZE];
    put.value = message_binary(bytes_of(value, sizeof(value)));
    put.key = message_binary(BYTES_LITERAL("key"));
    for (int64_t end = sim_cluster_now(story->cluster) + 12 * SECOND;
         sim_cluster_now(story->cluster) < end;) {
        story_ask(story, member, NODE_PUT, &put.base);
        story_run(story, SECOND / 4);
    }
}

static void run(uint64_t seed, struct trial trial)
{
    struct story *story = begin(seed, trial);
    size_t victim = (size_t)__builtin_ctz(trial.victims);
    write_for_a_while(story, trial.has_clients ? victim : (victim + 1) % MEMBERS);

    bool stalls_alone = trial.victims == 1U << victim && trial.fault != HUNG_DATABASE && trial.heals;
    for (size_t i = 0; i < MEMBERS; i++)
        if (serves(story, i) == (i == victim && stalls_alone && trial.has_clients))
            fail_msg("m%zu is wrong: fault %d, victims %u, clients %d", i, trial.fault, trial.victims,
                     trial.has_clients);
    if (stalls_alone)
        assert_int_not_equal(story_status(story, (victim + 1) % MEMBERS).leader,
                             sim_member_id(sim_cluster_member(story->cluster, victim)));

    if (trial.fault != HUNG_LOG) {
        story_run(story, MINUTE);
        assert_true(serves(story, victim));
    }
    story_free(story);
}

static void a_member_withdraws_only_if_its_clients_wait_and_a_majority_serves(void **state)
{
    (void)state;
    for (enum fault fault = 0; fault < FAULTS; fault++)
        for (unsigned victims = 1; victims <= ALL; victims++) {
            run(fault + 1, (struct trial){fault, victims, .has_clients = true, .heals = true});
            run(fault + 1, (struct trial){fault, victims, .heals = true});
            run(fault + 1, (struct trial){fault, victims, .has_clients = true});
        }
}

static void a_stalled_leader_stays_if_no_other_could_be_elected(void **state)
{
    (void)state;
    for (size_t hung = 1; hung < MEMBERS; hung++) {
        struct story *story = begin(hung, (struct trial){.heals = true});
        size_t leader = story_leader(story), follower = (leader + 1) % MEMBERS;
        sim_member_set_write_time(sim_cluster_member(story->cluster, leader), 24 * HOUR);
        story_put(story, follower, "committed", "without the leader's disk", 0);
        for (size_t i = 1; i <= hung; i++)
            sim_member_set_write_time(sim_cluster_member(story->cluster, (leader + i) % MEMBERS), 24 * HOUR);
        write_for_a_while(story, follower);
        assert_non_null(story_get(story, follower, "committed", false));
        story_free(story);
    }
}

/* The hung followers still answer heartbeats, so there is no election that would extend the lease. */
static void renewals_that_time_out_keep_the_lease(void **state)
{
    (void)state;
    struct story *story = begin(1, (struct trial){.heals = true});
    size_t leader = story_leader(story);
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseKeepAliveRequest renewal = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    grant.id = renewal.id = 7;
    grant.ttl = 20;
    assert_non_null(story_ask(story, leader, NODE_LEASE_GRANT, &grant.base));

    for (size_t i = 1; i < MEMBERS; i++)
        sim_member_set_write_time(sim_cluster_member(story->cluster, (leader + i) % MEMBERS), 24 * HOUR);
    write_for_a_while(story, (leader + 1) % MEMBERS);
    for (int i = 0; i < 6; i++) {
        assert_null(story_ask(story, leader, NODE_LEASE_KEEP_ALIVE, &renewal.base));
        story_run(story, SECOND);
    }
    const struct node_metrics *metrics = node_metrics(story_node(story, leader));
    assert_int_equal(metrics->leases_expired, 0);

    story_run(story, (grant.ttl + 1) * SECOND);
    assert_int_equal(metrics->leases_expired, 1);
    story_free(story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_withdraws_only_if_its_clients_wait_and_a_majority_serves),
        cmocka_unit_test(a_stalled_leader_stays_if_no_other_could_be_elected),
        cmocka_unit_test(renewals_that_time_out_keep_the_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
