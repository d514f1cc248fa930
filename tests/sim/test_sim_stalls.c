/* What the clients of a member get while its disk is slow or hangs (src/node/stall.c). */
#include "api/message.h"
#include "node/page_fetch.h"
#include "story.h"
#include "tests/unit/expect.h"

enum { MEMBERS = 3, ALL = (1 << MEMBERS) - 1, VALUE_SIZE = 32 << 10 };
enum { MEMORY = 7 << 20 }; /* for uncommitted writes; enough that some count as small */

#define HANG (40 * SECOND) /* of a database */

enum fault {
    HUNG_LOG,
    HUNG_DATABASE, /* with enough memory for all that is written meanwhile */
    HUNG_DATABASE_WITHOUT_MEMORY,
    FAULTS
};

struct trial {
    enum fault fault;
    unsigned victims;   /* a bit for each member */
    bool has_clients;   /* the first victim has. Otherwise the writes go to the next member */
    bool is_impatient;  /* they give up before the request timeout */
    bool loses_another; /* the member before the first victim is down */
    bool heals;
    uint64_t memory; /* for HUNG_DATABASE_WITHOUT_MEMORY; 0: enough for a few values */
};

static bool serves(struct story *story, size_t member)
{
    return fitness_allows(node_fitness(story_node(story, member)), MAY_SERVE);
}

static struct story *begin(uint64_t seed, struct trial trial)
{
    static struct node_limits limits;
    limits = node_limits_default();
    if (trial.fault == HUNG_DATABASE_WITHOUT_MEMORY)
        limits.backend_memory_bytes = trial.memory != 0 ? trial.memory : 8 * VALUE_SIZE;
    struct story *story = story_of(&(const struct sim_cluster_options){
        .seed = seed, .members = MEMBERS, .shortcuts = true, .repairs = trial.heals, .limits = &limits});
    story->identity.origin.client = 1; /* so that its writes need admission */
    story_put(story, 0, "old", "value", 0);
    story_run(story, 3 * SECOND);
    for (size_t i = 0; i < MEMBERS; i++) {
        struct sim_member *member = sim_cluster_member(story->cluster, i);
        if ((trial.victims >> i & 1) == 0) continue;
        if (trial.fault == HUNG_LOG)
            sim_member_set_write_time(member, 24 * HOUR);
        else
            sim_member_stall_database(member, sim_cluster_clock(story->cluster, i) + HANG);
    }
    return story;
}

/* Returns the error of a write whose client gives up after this time. */
static enum api_error write_once(struct story *story, size_t member, const char *key, int64_t patience)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    static const uint8_t value[VALUE_SIZE];
    put.value = message_binary(bytes_of(value, sizeof(value)));
    put.key = message_binary(bytes_from_string(key));
    story_submit(story, member, NODE_PUT, &put.base);
    for (int64_t waited = 0; !story->answered && waited < patience; waited += SECOND / 10)
        story_run(story, SECOND / 10);
    if (!story->answered) sim_member_cancel(sim_cluster_member(story->cluster, member), &story->request);
    story_answer(story);
    return story->request.error;
}

static void write_with_patience(struct story *story, size_t member, int64_t patience)
{
    int64_t end = sim_cluster_now(story->cluster) + 16 * SECOND;
    while (sim_cluster_now(story->cluster) < end) {
        write_once(story, member, "key", patience);
        story_run(story, SECOND / 4);
    }
}

static void write_for_a_while(struct story *story, size_t member)
{
    write_with_patience(story, member, MINUTE);
}

/* Nobody waits in vain, nothing that was turned away takes effect, and what needs no disk is still answered. */
static void check_hung_member(struct story *story, size_t victim, size_t sound)
{
    assert_int_equal(write_once(story, victim, "turned away", SECOND / 2), API_ERROR_UNFIT);
    assert_string_equal(story_get(story, victim, "old", true), "value");
    assert_int_not_equal(story_status(story, sound).leader,
                         sim_member_id(sim_cluster_member(story->cluster, victim)));
    assert_null(story_get(story, sound, "turned away", false));
}

static void run(uint64_t seed, struct trial trial)
{
    struct story *story = begin(seed, trial);
    int64_t hang_ends = sim_cluster_now(story->cluster) + HANG;
    size_t victim = (size_t)__builtin_ctz(trial.victims), lost = (victim + MEMBERS - 1) % MEMBERS;
    unsigned down = trial.loses_another ? 1U << lost : 0, sound = ALL & ~trial.victims & ~down;
    if (trial.loses_another) sim_cluster_kill(story->cluster, lost);
    size_t writer = trial.has_clients || sound == 0 ? victim : (size_t)__builtin_ctz(sound);
    write_with_patience(story, writer, trial.is_impatient ? 2 * SECOND : MINUTE);

    bool cluster_works = sound != 0 && (trial.fault != HUNG_LOG || __builtin_popcount(sound) > MEMBERS / 2);
    bool hangs = trial.heals && trial.fault != HUNG_DATABASE && cluster_works;
    /* A victim without clients still serves while the first one holds the writes back. */
    bool is_certain = sound != 0 || trial.fault != HUNG_DATABASE_WITHOUT_MEMORY;
    if (is_certain && serves(story, victim) == hangs)
        fail_msg("wrong for fault %d, victims %u, down %u, writer %zu, impatient %d", trial.fault,
                 trial.victims, down, writer, trial.is_impatient);
    size_t serving = 0;
    for (size_t i = 0; i < MEMBERS; i++) {
        if (down >> i & 1) continue;
        serving += serves(story, i);
        if (sound >> i & 1) assert_true(serves(story, i));
        if (metric_gauge_read(&node_metrics(story_node(story, i))->needs_restart) != 0)
            assert_int_equal(down, 0);
    }
    assert_true(serving > 0);
    if (hangs) check_hung_member(story, victim, (size_t)__builtin_ctz(sound));

    if (trial.fault != HUNG_LOG) {
        story_run(story, hang_ends + SECOND - sim_cluster_now(story->cluster));
        assert_true(serves(story, victim));
        assert_int_equal(write_once(story, victim, "afterwards", SECOND), API_OK);
    }
    story_free(story);
}

static void a_member_turns_calls_away_only_if_they_would_time_out_and_another_serves(void **state)
{
    (void)state;
    enum { HAS_CLIENTS = 1, IS_IMPATIENT = 2, LOSES_ANOTHER = 4, HEALS = 8, COMBINATIONS = 16 };
    for (enum fault fault = 0; fault < FAULTS; fault++)
        for (unsigned victims = 1; victims <= ALL; victims++)
            for (unsigned with = 0; with < COMBINATIONS; with++)
                run(1 + fault + with, (struct trial){fault, victims, with & HAS_CLIENTS, with & IS_IMPATIENT,
                                                     with & LOSES_ANOTHER, with & HEALS, 0});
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

static void large_writes_harm_no_other_client_while_all_databases_hang(void **state)
{
    (void)state;
    for (size_t writer = 0; writer < MEMBERS; writer++) {
        struct story *story = begin(1, (struct trial){.fault = HUNG_DATABASE_WITHOUT_MEMORY,
                                                      .victims = ALL,
                                                      .heals = true,
                                                      .memory = MEMORY});
        int64_t hang_ends = sim_cluster_now(story->cluster) + HANG;
        uint64_t term = story_status(story, writer).term;
        size_t failed = 0;
        while (sim_cluster_now(story->cluster) < hang_ends + 2 * SECOND) {
            enum api_error error = write_once(story, writer, "large", MINUTE);
            assert_int_not_equal(error, API_ERROR_UNFIT); /* no other member would take it */
            if (error == API_OK) continue;
            failed++;
            for (size_t i = 0; i < MEMBERS; i++) {
                story_put(story, i, "small", "value", 0);
                assert_string_equal(story_get(story, i, "small", false), "value");
                assert_true(serves(story, i));
            }
        }
        assert_true(failed > 0);
        assert_int_equal(story_status(story, writer).term, term);
        story_free(story);
    }
}

static void a_write_does_not_wait_for_a_commit_that_has_long_been_stuck(void **state)
{
    (void)state;
    struct story *story = begin(1, (struct trial){.fault = HUNG_DATABASE_WITHOUT_MEMORY,
                                                  .victims = 1,
                                                  .heals = true,
                                                  .memory = MEMORY});
    story_put(story, 0, "small", "value", 0);
    story_run(story, 15 * SECOND);
    enum api_error error = API_OK;
    for (size_t i = 0; i < MEMORY / VALUE_SIZE && error == API_OK; i++)
        error = write_once(story, 0, "large", SECOND);
    assert_int_equal(error, API_ERROR_UNFIT);
    story_put(story, 0, "small", "value", 0);
    story_free(story);
}

static void put_aside(struct story *story, size_t member, uint32_t client,
                      const Etcdserverpb__PutRequest *put)
{
    story->aside_origin.client = client;
    story_submit_aside(story, member, NODE_PUT, &put->base);
}

/* Writes at another member keep the database lagging, and small ones keep the queue from running empty. */
static void a_large_write_gets_its_turn_while_the_database_always_lags(void **state)
{
    enum { STEP = 10 * MILLISECOND, COMMIT_STEPS = 30, QUEUED = 200, CLIENTS = 8 };
    static const uint8_t value[VALUE_SIZE];
    (void)state;
    struct node_limits limits = node_limits_default();
    limits.backend_memory_bytes = MEMORY;
    limits.admission = (struct admission_limits){200 * MICROSECOND, 200 * MICROSECOND};
    struct story *story = story_of(&(const struct sim_cluster_options){
        .seed = 1, .members = MEMBERS, .shortcuts = true, .limits = &limits});
    Etcdserverpb__PutRequest small = ETCDSERVERPB__PUT_REQUEST__INIT;
    small.key = message_binary(bytes_from_string("key"));
    Etcdserverpb__PutRequest large = small;
    large.value = message_binary(bytes_of(value, sizeof(value)));
    story->identity.origin.client = 1;

    for (int step = 0; !story->asked || !story->answered; step++) {
        int64_t commit_ends = sim_cluster_clock(story->cluster, 0) + COMMIT_STEPS * STEP;
        sim_member_stall_database(sim_cluster_member(story->cluster, 0), commit_ends);
        for (size_t i = 0; i < 3; i++) put_aside(story, 1, 1, &large);
        for (size_t i = story_status(story, 0).proposals_pending; i < QUEUED; i++)
            put_aside(story, 0, 2 + i % CLIENTS, &small);
        if (step == 4 * COMMIT_STEPS) story_submit(story, 0, NODE_PUT, &large.base);
        story_run(story, STEP);
    }
    assert_non_null(story_answer(story));
    story_run(story, 2 * SECOND);
    story_free(story);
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
    grant.ttl = 30;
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

/* From now on the member's disk returns no page, and its cache has only the branches above the key "old". */
static struct story *begin_with_hung_reads(bool is_leader, size_t *victim)
{
    static char value[VALUE_SIZE];
    struct story *story = begin(1, (struct trial){.heals = true});
    memset(value, 'v', sizeof(value) - 1);
    for (char key[] = "cold0"; key[4] <= '9'; key[4]++) story_put(story, 0, key, value, 0);
    story_run(story, 3 * SECOND);

    *victim = (story_leader(story) + !is_leader) % MEMBERS;
    struct sim_member *member = sim_cluster_member(story->cluster, *victim);
    story_node(story, *victim)->config.limits.residency_time = HOUR;
    node_forget_residency(story_node(story, *victim));
    fs_sim_evict(sim_member_disk(member), 1);
    story_get(story, *victim, "old", true);
    sim_member_stall_database(member, sim_cluster_clock(story->cluster, *victim) + HANG);
    return story;
}

/* A put that needs the present value, at another member. */
static void touch_cold_key(struct story *story, size_t member)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = message_binary(BYTES_LITERAL("cold9"));
    put.ignore_value = true;
    assert_non_null(story_ask(story, member, NODE_PUT, &put.base));
}

static void assert_frozen(struct story *story, size_t member, bool is_frozen)
{
    struct node_metrics *metrics = node_metrics(story_node(story, member));
    assert_int_equal(metric_gauge_read(&metrics->needs_restart), is_frozen);
    assert_int_equal(metric_gauge_read(&metrics->watches_hang), is_frozen);
}

static void a_member_whose_next_entry_waits_for_a_page_gives_up_its_clients(void **state)
{
    (void)state;
    for (int is_leader = 0; is_leader < 2; is_leader++) {
        static struct story_watch watch;
        size_t victim;
        struct story *story = begin_with_hung_reads(is_leader, &victim);
        size_t sound = (victim + 1) % MEMBERS;
        story_watch(story, &watch, victim, 0);

        touch_cold_key(story, sound);
        story_run(story, SECOND);
        assert_string_equal(story_get(story, victim, "old", true), "value");
        assert_false(watch.is_aborted);

        story_run(story, 10 * SECOND);
        check_hung_member(story, victim, sound);
        assert_frozen(story, victim, true);
        assert_true(watch.is_aborted);
        node_watch_close(story_node(story, victim), watch.stream);

        story_run(story, HANG);
        assert_true(serves(story, victim));
        assert_int_equal(story_hash(story, victim), story_hash(story, sound));
        story_free(story);
    }
}

static void a_watcher_whose_page_does_not_come_is_sent_away(void **state)
{
    static struct story_watch behind, synced;
    size_t victim;
    struct story *story = begin_with_hung_reads(false, &victim);
    (void)state;
    story_watch(story, &synced, victim, 0);
    story_watch(story, &behind, victim, 10);
    story_run(story, 10 * SECOND);
    assert_true(behind.is_aborted);

    story_put(story, (victim + 1) % MEMBERS, "new", "value", 0);
    story_run(story, SECOND);
    assert_int_equal(synced.count, 1);
    node_watch_close(story_node(story, victim), behind.stream);
    node_watch_close(story_node(story, victim), synced.stream);
    story_free(story);
}

static void a_slow_disk_sends_calls_on_but_keeps_watches_and_liveness_until_it_stops(void **state)
{
    (void)state;
    for (int is_leader = 0; is_leader < 2; is_leader++) {
        static struct story_watch behind, synced;
        size_t victim;
        struct story *story = begin_with_hung_reads(is_leader, &victim);
        struct sim_member *member = sim_cluster_member(story->cluster, victim);
        size_t sound = (victim + 1) % MEMBERS;
        int64_t until = sim_cluster_clock(story->cluster, victim) + 2 * HANG;
        sim_member_slow_down_database(member, until);
        story_watch(story, &synced, victim, 0);
        story_watch(story, &behind, victim, 10);
        story_run(story, 10 * SECOND);
        assert_true(serves(story, victim));

        touch_cold_key(story, sound);
        story_run(story, 20 * SECOND);
        check_hung_member(story, victim, sound);
        assert_frozen(story, victim, false);
        assert_false(synced.is_aborted || behind.is_aborted);

        sim_member_stall_database(member, until);
        story_run(story, 8 * SECOND);
        assert_frozen(story, victim, true);
        assert_true(synced.is_aborted && behind.is_aborted);
        node_watch_close(story_node(story, victim), behind.stream);
        node_watch_close(story_node(story, victim), synced.stream);
        story_free(story);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_turns_calls_away_only_if_they_would_time_out_and_another_serves),
        cmocka_unit_test(a_stalled_leader_stays_if_no_other_could_be_elected),
        cmocka_unit_test(large_writes_harm_no_other_client_while_all_databases_hang),
        cmocka_unit_test(a_write_does_not_wait_for_a_commit_that_has_long_been_stuck),
        cmocka_unit_test(a_large_write_gets_its_turn_while_the_database_always_lags),
        cmocka_unit_test(renewals_that_time_out_keep_the_lease),
        cmocka_unit_test(a_member_whose_next_entry_waits_for_a_page_gives_up_its_clients),
        cmocka_unit_test(a_watcher_whose_page_does_not_come_is_sent_away),
        cmocka_unit_test(a_slow_disk_sends_calls_on_but_keeps_watches_and_liveness_until_it_stops),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
