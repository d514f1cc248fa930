/* Members that were away until the log no longer had what they missed: they catch up by snapshot, and their
 * clients notice nothing but a delay. */
#include "api/message.h"
#include "base/memory.h"
#include "story.h"
#include "tests/unit/expect.h"
#include "wal/snap.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    MANY = 300, /* entries; more than the log keeps */
    SNAPSHOT_NEVER = 1 << 30,
    /* Image: create, write, sync, rename, sync the folder. The .snap file: create, write, sync, sync the
     * folder. Log: write the record, sync, write the commit index, sync. Then rename the image to its final
     * name and sync the folder. */
    ITS_OPERATIONS = 15,
};

/* Three members, one of which was cut off during many writes. */
struct absence {
    struct story *story;
    size_t leader, away;
    /* The intercepted database on its way to that member, if any. */
    struct raft_message message;
    struct blob *image;
};

static struct absence begin_absence(uint64_t seed)
{
    struct absence absence = {.story = story_new(seed, 3, SNAPSHOT_NEVER, 1)};
    absence.leader = story_leader(absence.story);
    absence.away = (absence.leader + 1) % 3;
    return absence;
}

static void go_away(struct absence *absence)
{
    story_isolate(absence->story, absence->away, true);
}

static void write_much(struct absence *absence)
{
    absence->leader = story_leader(absence->story);
    story_fill(absence->story, absence->leader, 0, MANY);
}

static struct sim_member *member_away(const struct absence *absence)
{
    return sim_cluster_member(absence->story->cluster, absence->away);
}

static uint64_t installs(const struct absence *absence)
{
    return sim_member_installs(member_away(absence));
}

static void wait_equal(const struct absence *absence)
{
    story_wait_equal(absence->story, absence->leader, absence->away);
}

static void come_back(struct absence *absence)
{
    uint64_t before = installs(absence);
    story_isolate(absence->story, absence->away, false);
    absence->leader = story_leader(absence->story);
    wait_equal(absence);
    assert_true(installs(absence) > before);
}

static void add_administrator(const struct absence *absence, const char *name, const char *hash)
{
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    add.name = grant.user = (char *)(uintptr_t)name;
    add.hashedpassword = (char *)(uintptr_t)hash;
    grant.role = (char *)(uintptr_t) "root";
    assert_non_null(story_ask(absence->story, absence->leader, NODE_USER_ADD, &add.base));
    assert_non_null(story_ask(absence->story, absence->leader, NODE_USER_GRANT_ROLE, &grant.base));
}

static void delete_user(const struct absence *absence, const char *name)
{
    Etcdserverpb__AuthUserDeleteRequest request = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    request.name = (char *)(uintptr_t)name;
    assert_non_null(story_ask(absence->story, absence->leader, NODE_USER_DELETE, &request.base));
}

static void watches_of_users_who_were_deleted_meanwhile_end(void **state)
{
    enum { DELETED, REPLACED, ROOT, USERS };
    static const char *const names[USERS] = {"deleted", "replaced", "root"};
    static struct story_watch watches[USERS];
    const Etcdserverpb__AuthEnableRequest enable = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    struct absence absence = begin_absence(1);
    struct story *story = absence.story;
    (void)state;
    for (size_t i = 0; i < USERS; i++) add_administrator(&absence, names[i], "b25l");
    assert_non_null(story_ask(story, absence.leader, NODE_AUTH_ENABLE, &enable.base));
    wait_equal(&absence);
    for (size_t i = 0; i < USERS; i++) {
        story->identity =
            (struct node_identity){.kind = NODE_IDENTITY_CERTIFICATE, .text = bytes_from_string(names[i])};
        story_watch(story, &watches[i], absence.away, 0);
    }

    go_away(&absence);
    delete_user(&absence, names[DELETED]);
    delete_user(&absence, names[REPLACED]);
    add_administrator(&absence, names[REPLACED], "dHdv");
    write_much(&absence);
    come_back(&absence);
    story_run(story, SECOND);
    for (size_t i = 0; i < USERS; i++) {
        assert_int_equal(watches[i].is_aborted, i != ROOT);
        assert_int_equal(watches[i].count, i == ROOT ? MANY : 0);
    }
    story_free(story);
}

/* Reconnects the member and intercepts the database that is sent to it. */
static void catch_image(struct absence *absence)
{
    story_isolate(absence->story, absence->away, false);
    story_catch_image(absence->story, absence->away, &absence->message, &absence->image);
}

static struct absence begin_with_image(uint64_t seed)
{
    struct absence absence = begin_absence(seed);
    go_away(&absence);
    write_much(&absence);
    catch_image(&absence);
    return absence;
}

static void absence_deinit(struct absence *absence)
{
    raft_message_deinit(&absence->message);
    blob_unref(absence->image);
    story_free(absence->story);
}

static void end(struct absence *absence)
{
    assert_int_equal(story_hash(absence->story, absence->away), story_hash(absence->story, absence->leader));
    absence_deinit(absence);
}

/* ---- the state ---- */

static void a_returning_member_has_the_clusters_state(void **state)
{
    (void)state;
    struct absence absence = begin_absence(1);
    story_put(absence.story, absence.leader, "before", "1", 0);
    go_away(&absence);
    write_much(&absence);
    come_back(&absence);
    assert_string_equal(story_get(absence.story, absence.away, "before", true), "1");
    assert_non_null(story_get(absence.story, absence.away, "k00299", true));
    /* It takes part in the cluster as before. */
    story_put(absence.story, absence.away, "after", "2", 0);
    assert_string_equal(story_get(absence.story, absence.away, "after", false), "2");
    end(&absence);
}

static void move_leader(struct absence *absence)
{
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    move.targetid = sim_member_id(member_away(absence));
    assert_non_null(story_ask(absence->story, absence->leader, NODE_MOVE_LEADER, &move.base));
    assert_int_equal(story_leader(absence->story), absence->away);
}

/* Far fewer entries than lie between two regular compactions of the log in memory. */
static void every_snapshot_cuts_the_log_in_memory(void **state)
{
    (void)state;
    struct absence absence = {.story = story_new(1, 3, 10, 10)};
    absence.leader = story_leader(absence.story);
    absence.away = (absence.leader + 1) % 3;
    go_away(&absence);
    story_fill(absence.story, absence.leader, 0, 30);
    story_run(absence.story, SECOND);
    come_back(&absence);
    end(&absence);
}

static void it_can_lead_afterwards(void **state)
{
    (void)state;
    struct absence absence = begin_absence(2);
    go_away(&absence);
    write_much(&absence);
    come_back(&absence);
    move_leader(&absence);
    story_fill(absence.story, absence.away, MANY, 10);
    wait_equal(&absence);
    end(&absence);
}

static void it_restarts_from_the_received_snapshot(void **state)
{
    (void)state;
    struct absence absence = begin_absence(3);
    go_away(&absence);
    write_much(&absence);
    come_back(&absence);
    sim_cluster_crash(absence.story->cluster, absence.away, FS_SIM_LOSE_ALL);
    story_start(absence.story, absence.away);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), 1);
    end(&absence);
}

/* ---- watches ---- */

static bool has_all(struct story *story, void *context)
{
    const struct story_watch *watch = context;
    return watch->count > 0 &&
           watch->revisions[watch->count - 1] == story_status(story, watch->member).revision;
}

/* The watcher must get every revision from `from` on, once each and in order. */
static void must_be_every_revision(struct story *story, struct story_watch *watch, int64_t from)
{
    story_until(story, has_all, watch);
    for (size_t i = 0; i < watch->count; i++) assert_int_equal(watch->revisions[i], from + (int64_t)i);
}

static void watchers_miss_no_event_and_get_none_twice(void **state)
{
    (void)state;
    struct absence absence = begin_absence(4);
    struct story_watch now = {0}, old = {0}, future = {0};
    story_fill(absence.story, absence.leader, 0, 20);
    wait_equal(&absence);
    int64_t revision = story_status(absence.story, absence.away).revision;
    story_watch(absence.story, &old, absence.away, 2);
    story_watch(absence.story, &now, absence.away, 0);
    story_watch(absence.story, &future, absence.away, revision + MANY + 50);
    go_away(&absence);
    write_much(&absence);
    come_back(&absence);
    story_fill(absence.story, absence.leader, 0, 100);
    wait_equal(&absence);
    must_be_every_revision(absence.story, &old, 2);
    must_be_every_revision(absence.story, &now, revision + 1);
    must_be_every_revision(absence.story, &future, revision + MANY + 50);
    end(&absence);
}

static bool is_canceled(struct story *story, void *context)
{
    (void)story;
    return ((const struct story_watch *)context)->compacted != 0;
}

static void watchers_below_the_compaction_are_canceled(void **state)
{
    (void)state;
    struct absence absence = begin_absence(5);
    struct story_watch behind = {0}, future = {0};
    int64_t revision = story_put(absence.story, absence.leader, "a", "b", 0);
    wait_equal(&absence);
    story_watch(absence.story, &behind, absence.away, 0);
    story_watch(absence.story, &future, absence.away, revision + MANY);
    go_away(&absence);
    write_much(&absence);
    story_compact(absence.story, absence.leader, revision + 200);
    come_back(&absence);
    story_until(absence.story, is_canceled, &behind);
    assert_int_equal(behind.compacted, revision + 200);
    assert_int_equal(behind.count, 0);
    must_be_every_revision(absence.story, &future, revision + MANY);
    end(&absence);
}

/* It missed nothing: the events it waits for are still to come. */
static void a_watcher_created_during_the_install_gets_all_later_events(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(6);
    struct story_watch watch = {0};
    struct sim_member *away = member_away(&absence);
    sim_member_set_write_time(away, 50 * MILLISECOND);
    must(sim_member_receive(away, &absence.message, absence.image));
    story_run(absence.story, 20 * MILLISECOND);
    assert_int_equal(installs(&absence), 0);
    story_watch(absence.story, &watch, absence.away, 0);
    assert_true(watch.created_at < MANY);
    wait_equal(&absence);
    must_be_every_revision(absence.story, &watch, watch.created_at + 1);
    end(&absence);
}

/* ---- leases ---- */

static int64_t grant(struct story *story, size_t member, int64_t ttl)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl;
    const Etcdserverpb__LeaseGrantResponse *response =
        story_ask(story, member, NODE_LEASE_GRANT, &request.base);
    assert_non_null(response);
    return response->id;
}

static bool is_known(struct story *story, size_t member, int64_t lease)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    const Etcdserverpb__LeaseLeasesResponse *response =
        story_ask(story, member, NODE_LEASE_LEASES, &request.base);
    assert_non_null(response);
    for (size_t i = 0; i < response->n_leases; i++)
        if (response->leases[i]->id == lease) return true;
    return false;
}

static bool is_gone(struct story *story, void *context)
{
    const struct absence *absence = context;
    return story_status(story, absence->away).leases == 0;
}

static void leases_match_the_clusters(void **state)
{
    (void)state;
    struct absence absence = begin_absence(7);
    struct story *story = absence.story;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    int64_t revoked = grant(story, absence.leader, 1000);
    story_put(story, absence.leader, "revoked", "1", revoked);
    wait_equal(&absence);
    go_away(&absence);
    absence.leader = story_leader(story);
    int64_t made = grant(story, absence.leader, 20);
    story_put(story, absence.leader, "kept", "1", made);
    revoke.id = revoked;
    assert_non_null(story_ask(story, absence.leader, NODE_LEASE_REVOKE, &revoke.base));
    write_much(&absence);
    come_back(&absence);
    assert_false(is_known(story, absence.away, revoked));
    assert_null(story_get(story, absence.away, "revoked", true));
    assert_true(is_known(story, absence.away, made));
    /* As the leader it lets the lease expire and deletes the key. */
    move_leader(&absence);
    assert_non_null(story_get(story, absence.away, "kept", false));
    story_until(story, is_gone, &absence);
    assert_null(story_get(story, absence.away, "kept", false));
    wait_equal(&absence);
    end(&absence);
}

/* ---- reads ---- */

/* A range that is read in slices, and has begun when a snapshot replaces the state. */
static void a_long_read_starts_over(void **state)
{
    (void)state;
    enum { KEYS = 2500 };
    struct story *story = story_new(8, 3, SNAPSHOT_NEVER, 1);
    struct absence absence = {.story = story, .leader = story_leader(story)};
    absence.away = (absence.leader + 1) % 3;
    story_fill(story, absence.leader, 0, KEYS);
    wait_equal(&absence);
    go_away(&absence);
    absence.leader = story_leader(story);
    story_fill(story, absence.leader, KEYS, MANY);
    catch_image(&absence);
    struct sim_member *away = member_away(&absence);
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(BYTES_LITERAL("k"));
    range.range_end = message_binary(BYTES_LITERAL("l"));
    range.serializable = true;
    story_submit(story, absence.away, NODE_RANGE, &range.base);
    must(sim_member_run(away, sim_member_now(away)));
    assert_false(story->answered);
    must(sim_member_receive(away, &absence.message, absence.image));
    const Etcdserverpb__RangeResponse *response = story_answer(story);
    assert_non_null(response);
    assert_int_equal(installs(&absence), 1);
    assert_int_equal(response->n_kvs, KEYS + MANY);
    assert_int_equal(response->header->revision, story_status(story, absence.leader).revision);
    wait_equal(&absence);
    end(&absence);
}

/* Reads would show a state older than the one the member has acknowledged to raft. */
static void reads_wait_for_the_install(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(9);
    struct sim_member *away = member_away(&absence);
    sim_member_set_write_time(away, 100 * MILLISECOND);
    must(sim_member_receive(away, &absence.message, absence.image));
    story_run(absence.story, 10 * MILLISECOND);
    assert_int_equal(installs(&absence), 0);
    assert_non_null(story_get(absence.story, absence.away, "k00299", true));
    assert_int_equal(installs(&absence), 1);
    wait_equal(&absence);
    end(&absence);
}

/* ---- the log ---- */

static uint64_t first_index(struct absence *absence)
{
    return raft_status(node_raft(story_node(absence->story, absence->leader))).first_index;
}

/* Otherwise a member that has just installed a snapshot would need another one. */
static void the_log_is_kept_while_a_snapshot_is_being_sent(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(10);
    uint64_t first = first_index(&absence);
    story_fill(absence.story, absence.leader, 0, MANY);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), 1);
    story_fill(absence.story, absence.leader, 0, MANY);
    assert_int_equal(first_index(&absence), first);
    story_run(absence.story, 31 * SECOND);
    story_fill(absence.story, absence.leader, 0, MANY);
    assert_true(first_index(&absence) > first + MANY);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), 1);
    end(&absence);
}

static bool was_refused(struct story *story, void *context)
{
    (void)context;
    return story->refused > 0;
}

static void a_broken_transfer_is_retried(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(11);
    go_away(&absence);
    story_until(absence.story, was_refused, NULL);
    come_back(&absence);
    end(&absence);
}

static void the_receiver_may_be_removed_during_the_transfer(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(12);
    struct story *story = absence.story;
    Etcdserverpb__MemberRemoveRequest remove = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    remove.id = sim_member_id(member_away(&absence));
    assert_non_null(story_ask(story, absence.leader, NODE_MEMBER_REMOVE, &remove.base));
    story_run(story, 10 * SECOND);
    story_fill(story, absence.leader, 0, 10);
    absence_deinit(&absence);
}

/* ---- members ---- */

/* Adds a member and starts it. The log no longer has the first entries, so the member starts from a
 * snapshot. */
static size_t join(struct absence *absence, bool as_learner)
{
    struct story *story = absence->story;
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    char *url = (char *)(uintptr_t)sim_cluster_url(story->cluster, sim_cluster_members(story->cluster));
    add.peerurls = &url;
    add.n_peerurls = 1;
    add.islearner = as_learner;
    const Etcdserverpb__MemberAddResponse *response =
        story_ask(story, absence->leader, NODE_MEMBER_ADD, &add.base);
    assert_non_null(response);
    uint64_t id = response->member->id;
    absence->away = sim_cluster_add(story->cluster);
    story_start(story, absence->away);
    assert_true(sim_member_id(member_away(absence)) == id);
    wait_equal(absence);
    assert_int_equal(installs(absence), 1);
    story_run(absence->story, 31 * SECOND); /* until the leader no longer keeps the log for it */
    return absence->away;
}

/* Also compares removed members, which only the v2 snapshot lists. */
static void must_know_the_same_members(struct absence *absence)
{
    struct buf own = {0}, leaders = {0};
    cluster_v2_snapshot_write(&own, node_cluster(story_node(absence->story, absence->away)));
    cluster_v2_snapshot_write(&leaders, node_cluster(story_node(absence->story, absence->leader)));
    assert_string_equal(buf_string(&own), buf_string(&leaders));
    buf_deinit(&own);
    buf_deinit(&leaders);
}

static bool is_published(struct story *story, void *context)
{
    const struct absence *absence = context;
    const struct cluster *cluster = node_cluster(story_node(story, absence->leader));
    const struct cluster_member *member = cluster_member(cluster, sim_member_id(member_away(absence)));
    return member != NULL && member->name[0] != '\0';
}

static void a_member_that_joins_gets_its_first_state_by_snapshot(void **state)
{
    (void)state;
    struct absence absence = begin_absence(17);
    write_much(&absence);
    assert_int_equal(join(&absence, false), 3);
    must_know_the_same_members(&absence);
    story_until(absence.story, is_published, &absence);
    wait_equal(&absence);
    must_know_the_same_members(&absence);
    assert_non_null(story_get(absence.story, absence.away, "k00299", true));
    /* With one of the four members down, its vote is needed for a quorum. */
    sim_cluster_kill(absence.story->cluster, (absence.leader + 1) % 3);
    story_put(absence.story, absence.leader, "with", "three", 0);
    wait_equal(&absence);
    end(&absence);
}

/* The only member adds a second one and loses power. Its backend has the new member, but the commit index
 * on its disk is older. It now needs the second member to commit anything, and the second one needs a
 * snapshot first. */
static void a_member_added_just_before_a_power_cut_can_join(void **state)
{
    (void)state;
    struct absence absence = {.story = story_new(22, 1, 50, 1)};
    struct story *story = absence.story;
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    char *url = (char *)(uintptr_t)sim_cluster_url(story->cluster, 1);
    add.peerurls = &url;
    add.n_peerurls = 1;
    write_much(&absence);
    assert_non_null(story_ask(story, 0, NODE_MEMBER_ADD, &add.base));
    story_run(story, SECOND); /* until the backend has committed */
    sim_cluster_crash(story->cluster, 0, FS_SIM_LOSE_ALL);
    story_start(story, 0);
    absence.away = sim_cluster_add(story->cluster);
    story_start(story, absence.away);
    absence.leader = story_leader(story);
    assert_int_equal(absence.leader, 0);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), 1);
    end(&absence);
}

static const void *promote(struct absence *absence)
{
    Etcdserverpb__MemberPromoteRequest promote = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    promote.id = sim_member_id(member_away(absence));
    return story_ask(absence->story, absence->leader, NODE_MEMBER_PROMOTE, &promote.base);
}

static void a_learner_is_promoted_once_it_has_its_snapshot(void **state)
{
    (void)state;
    struct absence absence = begin_absence(18);
    write_much(&absence);
    join(&absence, true);
    assert_true(story_status(absence.story, absence.away).is_learner);
    /* The learner is away once more: the snapshot also has to tell it that it is a learner. */
    go_away(&absence);
    write_much(&absence);
    assert_null(promote(&absence));
    assert_int_equal(absence.story->request.error, API_ERROR_LEARNER_NOT_READY);
    come_back(&absence);
    assert_true(story_status(absence.story, absence.away).is_learner);
    assert_non_null(promote(&absence));
    wait_equal(&absence);
    assert_false(story_status(absence.story, absence.away).is_learner);
    must_know_the_same_members(&absence);
    move_leader(&absence);
    story_put(absence.story, absence.away, "led by", "it", 0);
    wait_equal(&absence);
    end(&absence);
}

/* The learner was promoted while it was away. If the old entries were applied over the snapshot, it would be
 * a learner again. */
static void a_learner_promoted_while_it_was_away_is_a_voter(void **state)
{
    (void)state;
    struct absence absence = begin_absence(19);
    write_much(&absence);
    join(&absence, true);
    go_away(&absence);
    assert_non_null(promote(&absence));
    write_much(&absence);
    come_back(&absence);
    assert_false(story_status(absence.story, absence.away).is_learner);
    must_know_the_same_members(&absence);
    move_leader(&absence);
    end(&absence);
}

static void it_learns_which_members_were_removed(void **state)
{
    (void)state;
    struct absence absence = begin_absence(20);
    Etcdserverpb__MemberRemoveRequest remove = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    write_much(&absence);
    size_t joined = join(&absence, false);
    absence.away = (absence.leader + 1) % 3;
    wait_equal(&absence);
    go_away(&absence);
    absence.leader = story_leader(absence.story);
    if (absence.leader == joined) absence.leader = (absence.away + 1) % 3;
    remove.id = sim_member_id(sim_cluster_member(absence.story->cluster, joined));
    assert_non_null(story_ask(absence.story, absence.leader, NODE_MEMBER_REMOVE, &remove.base));
    write_much(&absence);
    come_back(&absence);
    assert_false(sim_cluster_is_up(absence.story->cluster, joined));
    must_know_the_same_members(&absence);
    assert_true(cluster_is_removed(node_cluster(story_node(absence.story, absence.away)), remove.id));
    end(&absence);
}

/* ---- alarms ---- */

static void alarms_match_the_clusters(void **state)
{
    (void)state;
    struct absence absence = begin_absence(21);
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    go_away(&absence);
    write_much(&absence);
    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    alarm.memberid = 1;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    assert_non_null(story_ask(absence.story, absence.leader, NODE_ALARM, &alarm.base));
    story_run(absence.story, SECOND);
    assert_false(story_status(absence.story, absence.away).alarm_nospace);
    come_back(&absence);
    assert_true(story_status(absence.story, absence.away).alarm_nospace);
    end(&absence);
}

/* ---- two snapshots ---- */

/* The second snapshot arrives while the first is being installed, and old files are purged in between. */
static void a_second_snapshot_waits_for_the_first(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(13);
    struct story *story = absence.story;
    struct raft_message second;
    struct blob *second_image;
    go_away(&absence);
    story_until(story, was_refused, NULL);
    absence.leader = story_leader(story);
    story_fill(story, absence.leader, 0, MANY);
    story_isolate(story, absence.away, false);
    story_catch_image(story, absence.away, &second, &second_image);
    assert_true(second.snapshot->index > absence.message.snapshot->index);
    struct sim_member *away = member_away(&absence);
    sim_member_set_write_time(away, 20 * MILLISECOND);
    must(sim_member_receive(away, &absence.message, absence.image));
    story_run(story, 60 * MILLISECOND);
    must(sim_member_receive(away, &second, second_image));
    assert_int_equal(installs(&absence), 0);
    for (unsigned i = 0; i < 30; i++) {
        must(sim_member_purge(away));
        story_run(story, 20 * MILLISECOND);
    }
    wait_equal(&absence);
    assert_int_equal(installs(&absence), 2);
    raft_message_deinit(&second);
    blob_unref(second_image);
    end(&absence);
}

static bool file_exists(struct absence *absence, uint64_t index)
{
    bool exists = false;
    char *path = snap_database_path("/member/member/snap", index);
    must(fs_exists(fs_sim_fs(sim_member_disk(member_away(absence))), path, &exists));
    free(path);
    return exists;
}

/* Raft ignores a snapshot that is behind; the next purge removes its file. */
static void a_late_snapshot_is_ignored_and_its_file_removed(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(14);
    come_back(&absence);
    story_fill(absence.story, absence.leader, 0, 5);
    wait_equal(&absence);
    struct sim_member *away = member_away(&absence);
    must(sim_member_receive(away, &absence.message, absence.image));
    assert_true(file_exists(&absence, absence.message.snapshot->index));
    story_run(absence.story, SECOND);
    assert_int_equal(installs(&absence), 1);
    must(sim_member_purge(away));
    assert_false(file_exists(&absence, absence.message.snapshot->index));
    end(&absence);
}

static void a_damaged_image_is_refused(void **state)
{
    (void)state;
    struct absence absence = begin_with_image(15);
    struct sim_member *away = member_away(&absence);
    struct blob *part = blob_from(bytes_of(absence.image->data, absence.image->size - 1));
    struct error *error = sim_member_receive(away, &absence.message, part);
    assert_non_null(error);
    error_free(error);
    assert_false(file_exists(&absence, absence.message.snapshot->index));
    absence.message.snapshot->index++;
    error = sim_member_receive(away, &absence.message, absence.image);
    assert_non_null(error);
    error_free(error);
    blob_unref(part);
    come_back(&absence);
    end(&absence);
}

/* ---- crashes ---- */

struct falling {
    struct absence *absence;
    bool fell;
};

static bool fell_or_caught_up(struct story *story, void *context)
{
    struct falling *falling = context;
    size_t away = falling->absence->away;
    falling->fell = story->fell[away];
    if (falling->fell) return true;
    struct node_status own = story_status(story, away);
    return own.applied == story_status(story, falling->absence->leader).applied &&
           installs(falling->absence) > 0;
}

/* Cuts the power at the n-th disk operation after the database has arrived. Returns whether that was before
 * the member had caught up. */
static bool fall_at(uint64_t operation)
{
    static const enum fs_sim_crash_mode modes[] = {FS_SIM_LOSE_ALL, FS_SIM_RANDOM, FS_SIM_KEEP_ALL};
    struct absence absence = begin_with_image(16);
    struct falling falling = {.absence = &absence};
    struct fs_sim *disk = sim_member_disk(member_away(&absence));
    fs_sim_cut_power_after(disk, operation);
    struct error *error = sim_member_receive(member_away(&absence), &absence.message, absence.image);
    if (error == NULL)
        story_until(absence.story, fell_or_caught_up, &falling);
    else
        falling.fell = true;
    error_free(error);
    sim_cluster_crash(absence.story->cluster, absence.away, modes[operation % 3]);
    story_start(absence.story, absence.away);
    absence.leader = story_leader(absence.story);
    wait_equal(&absence);
    assert_false(file_exists(&absence, absence.message.snapshot->index));
    end(&absence);
    return falling.fell;
}

/* The log entries from before the snapshot cannot replace it. */
static void the_logs_record_replaces_a_damaged_snapshot_file(void **state)
{
    (void)state;
    static const char folder[] = "/member/member/snap";
    struct absence absence = begin_absence(32);
    go_away(&absence);
    write_much(&absence);
    come_back(&absence);
    struct sim_cluster *cluster = absence.story->cluster;
    sim_cluster_crash(cluster, absence.away, FS_SIM_LOSE_ALL);
    struct fs_sim *disk = sim_member_disk(member_away(&absence));
    char **names, *path = NULL;
    size_t count;
    uint64_t term, index;
    must(fs_list(fs_sim_fs(disk), folder, &names, &count));
    for (size_t i = 0; i < count; i++)
        if (snap_parse_name(names[i], &term, &index)) {
            assert_null(path);
            path = mem_printf("%s/%s", folder, names[i]);
        }
    fs_names_free(names, count);
    assert_true(fs_sim_flip_bit(disk, path, 20, 3));
    free(path);
    story_start(absence.story, absence.away);
    wait_equal(&absence);
    end(&absence);
}

static void it_recovers_from_a_power_cut_at_any_point(void **state)
{
    (void)state;
    uint64_t operation = 0;
    while (fall_at(operation)) operation++;
    assert_true(operation >= ITS_OPERATIONS);
}

/* ---- a database that is much larger than the log in memory ---- */

static struct absence begin_with_large_database(uint64_t seed, uint64_t catch_up)
{
    static struct node_limits limits;
    limits = node_limits_default();
    limits.log_memory_bytes = 4000;
    limits.log_compact_step = 1;
    struct absence absence = {
        .story = story_of(&(const struct sim_cluster_options){.seed = seed,
                                                              .members = 3,
                                                              .snapshot_count = SNAPSHOT_NEVER,
                                                              .catch_up_entries = catch_up,
                                                              .limits = &limits})};
    for (int i = 0; i < 5; i++) write_much(&absence);
    absence.away = (absence.leader + 1) % 3;
    story_run(absence.story, 60 * SECOND); /* so that no log is kept for an earlier snapshot */
    return absence;
}

static void a_short_absence_needs_no_large_snapshot(void **state)
{
    (void)state;
    struct absence absence = begin_with_large_database(41, 1);
    uint64_t before = installs(&absence);
    go_away(&absence);
    story_fill(absence.story, absence.leader, 0, 10);
    story_isolate(absence.story, absence.away, false);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), before);
    end(&absence);
}

/* It misses more than log_memory_bytes, and less than a sixteenth of the database. */
static void a_larger_database_allows_a_longer_absence(void **state)
{
    (void)state;
    struct absence absence = begin_with_large_database(44, 1);
    for (int i = 0; i < 10; i++) write_much(&absence);
    story_run(absence.story, 60 * SECOND);
    uint64_t before = installs(&absence);
    go_away(&absence);
    story_fill(absence.story, absence.leader, 0, 30);
    story_isolate(absence.story, absence.away, false);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), before);
    end(&absence);
}

static void one_large_snapshot_is_enough_while_clients_write(void **state)
{
    (void)state;
    struct absence absence = begin_with_large_database(42, 1);
    uint64_t before = installs(&absence);
    go_away(&absence);
    write_much(&absence);
    catch_image(&absence);
    uint64_t first = first_index(&absence);
    write_much(&absence);
    assert_int_equal(first_index(&absence), first);
    wait_equal(&absence);
    assert_int_equal(installs(&absence), before + 1);
    end(&absence);
}

static bool was_received(struct story *story, void *context)
{
    return story->received > *(const uint64_t *)context;
}

/* It lacks fewer entries than catch_up_entries, but more bytes than the log usually holds. */
static void the_log_is_kept_for_as_long_as_a_slow_member_gets_on(void **state)
{
    (void)state;
    struct absence absence = begin_with_large_database(43, 5000);
    struct story *story = absence.story;
    uint64_t received = story->received;
    go_away(&absence);
    write_much(&absence);
    story_isolate(story, absence.away, false);
    story_until(story, was_received, &received);
    wait_equal(&absence);
    sim_network_link(sim_cluster_network(story->cluster), absence.away, absence.leader)->delay = 10 * SECOND;
    for (int second = 0; second < 60; second++) {
        story_fill(story, absence.leader, 0, 10);
        story_run(story, SECOND);
    }
    assert_in_range(story_status(story, absence.leader).applied - first_index(&absence), 70, 120);
    end(&absence);
}

/* ---- bounds in bytes ---- */

enum { BOUND = 4000, FITTING = BOUND / 200 /* entries of story_fill */ };

static struct absence begin_with_limits(uint64_t seed, const struct node_limits *limits)
{
    struct absence absence = {
        .story = story_of(&(const struct sim_cluster_options){
            .seed = seed, .members = 3, .snapshot_count = SNAPSHOT_NEVER, .limits = limits})};
    absence.leader = story_leader(absence.story);
    absence.away = (absence.leader + 1) % 3;
    return absence;
}

static uint64_t entries_held(struct absence *absence)
{
    struct raft_status status = raft_status(node_raft(story_node(absence->story, absence->away)));
    return status.last_index + 1 - status.first_index;
}

static uint64_t entries_loaded_by_restart(struct absence *absence)
{
    wait_equal(absence);
    story_run(absence->story, SECOND);
    sim_cluster_crash(absence->story->cluster, absence->away, FS_SIM_LOSE_ALL);
    must(sim_cluster_start(absence->story->cluster, absence->away));
    return entries_held(absence);
}

static void few_large_entries_cause_a_snapshot(void **state)
{
    (void)state;
    struct node_limits limits = node_limits_default();
    limits.snapshot_bytes = BOUND;
    struct absence absence = begin_with_limits(51, &limits);
    write_much(&absence);
    assert_in_range(entries_loaded_by_restart(&absence), 0, FITTING);
    wait_equal(&absence);
    end(&absence);
}

/* Such a log is what etcd leaves. The entries that add the members are among those that are not loaded. */
static void a_restart_loads_only_the_end_of_a_long_log(void **state)
{
    (void)state;
    struct node_limits limits = node_limits_default();
    limits.log_memory_bytes = BOUND;
    struct absence absence = begin_with_limits(52, &limits);
    write_much(&absence);
    assert_in_range(entries_loaded_by_restart(&absence), 1, FITTING);
    assert_in_range(entries_loaded_by_restart(&absence), 0, 2); /* it has made a snapshot */
    wait_equal(&absence);
    move_leader(&absence);
    story_put(absence.story, absence.away, "after", "1", 0);
    wait_equal(&absence);
    end(&absence);
}

enum { HELD = 20 };

/* Clients write through another member. Returns the most entries that the slow one has held. */
static uint64_t write_past_slow_member(bool it_leads)
{
    enum { VALUE = 32 << 10, PUTS = 400 };
    static char value[VALUE];
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct node_limits limits = node_limits_default();
    limits.log_backlog_bytes = HELD * VALUE;
    limits.log_memory_bytes = HELD * VALUE;
    limits.backend_memory_bytes = 2 * VALUE; /* applying waits for the commits */
    struct absence absence = begin_with_limits(53, &limits);
    uint64_t most = 0;
    put.key = message_binary(BYTES_LITERAL("key"));
    put.value = message_binary(bytes_of(value, VALUE));
    if (it_leads) move_leader(&absence);
    sim_member_set_write_time(member_away(&absence), 20 * MILLISECOND);
    for (unsigned i = 0; i < PUTS; i++) {
        bool is_done = story_ask(absence.story, absence.leader, NODE_PUT, &put.base) != NULL;
        assert_true(is_done || it_leads); /* a leader that hands over drops proposals */
        if (entries_held(&absence) > most) most = entries_held(&absence);
    }
    wait_equal(&absence);
    end(&absence);
    return most;
}

static void a_member_that_applies_slowly_takes_no_more_than_it_can_hold(void **state)
{
    (void)state;
    assert_in_range(write_past_slow_member(false), 2 * HELD,
                    5 * HELD); /* with those that it is still writing */
    assert_in_range(write_past_slow_member(true), 3 * HELD, 6 * HELD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_returning_member_has_the_clusters_state),
        cmocka_unit_test(every_snapshot_cuts_the_log_in_memory),
        cmocka_unit_test(it_can_lead_afterwards),
        cmocka_unit_test(it_restarts_from_the_received_snapshot),
        cmocka_unit_test(watchers_miss_no_event_and_get_none_twice),
        cmocka_unit_test(watchers_below_the_compaction_are_canceled),
        cmocka_unit_test(a_watcher_created_during_the_install_gets_all_later_events),
        cmocka_unit_test(leases_match_the_clusters),
        cmocka_unit_test(a_long_read_starts_over),
        cmocka_unit_test(reads_wait_for_the_install),
        cmocka_unit_test(the_log_is_kept_while_a_snapshot_is_being_sent),
        cmocka_unit_test(a_broken_transfer_is_retried),
        cmocka_unit_test(the_receiver_may_be_removed_during_the_transfer),
        cmocka_unit_test(a_member_that_joins_gets_its_first_state_by_snapshot),
        cmocka_unit_test(a_member_added_just_before_a_power_cut_can_join),
        cmocka_unit_test(a_learner_is_promoted_once_it_has_its_snapshot),
        cmocka_unit_test(a_learner_promoted_while_it_was_away_is_a_voter),
        cmocka_unit_test(it_learns_which_members_were_removed),
        cmocka_unit_test(alarms_match_the_clusters),
        cmocka_unit_test(watches_of_users_who_were_deleted_meanwhile_end),
        cmocka_unit_test(a_second_snapshot_waits_for_the_first),
        cmocka_unit_test(a_late_snapshot_is_ignored_and_its_file_removed),
        cmocka_unit_test(a_damaged_image_is_refused),
        cmocka_unit_test(the_logs_record_replaces_a_damaged_snapshot_file),
        cmocka_unit_test(it_recovers_from_a_power_cut_at_any_point),
        cmocka_unit_test(few_large_entries_cause_a_snapshot),
        cmocka_unit_test(a_restart_loads_only_the_end_of_a_long_log),
        cmocka_unit_test(a_member_that_applies_slowly_takes_no_more_than_it_can_hold),
        cmocka_unit_test(a_short_absence_needs_no_large_snapshot),
        cmocka_unit_test(a_larger_database_allows_a_longer_absence),
        cmocka_unit_test(one_large_snapshot_is_enough_while_clients_write),
        cmocka_unit_test(the_log_is_kept_for_as_long_as_a_slow_member_gets_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
