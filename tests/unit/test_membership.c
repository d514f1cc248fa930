/* Restoring the membership from the .snap file and the log, when etcd 3.5 has left stale rows in
 * the database. */
#include "member/membership.h"

#include "api/message.h"
#include "backend/backend.h"
#include "base/wire.h"
#include "fs/fs_sim.h"
#include "member/force.h"
#include "raft/codec.h"
#include "tests/unit/cluster_fixture.h"
#include "wal/wal.h"

#include <stdlib.h>

#include "membership.pb-c.h"

enum { INDEX = 100 };

struct scene {
    struct fs_sim *disk;
    struct backend *backend;
    struct raft_snapshot snapshot;
    struct raft_entries entries;
    struct membership_sources sources;
};

/* The rows contain member 1, a voter, and member 2, a learner that has not started yet. */
static struct scene *begin(void)
{
    struct scene *scene = mem_zalloc(1, sizeof(*scene));
    struct cluster *rows = new_cluster();
    scene->disk = fs_sim_new(&(const struct fs_sim_options){.seed = 1, .file_size = 64 << 20});
    const struct backend_options options = {.initial_map_size = 1 << 24};
    must(backend_open(fs_sim_fs(scene->disk), "/db", &options, &scene->backend));
    assert_int_equal(do_change(rows, scene->backend, CLUSTER_ADD, 1, "http://a:1"), API_OK);
    assert_int_equal(do_change(rows, scene->backend, CLUSTER_ADD_LEARNER, 2, "http://b:1"), API_OK);
    backend_set_consistent(scene->backend, INDEX, 2);
    must(backend_commit_active(scene->backend));
    cluster_free(rows);
    scene->sources = (struct membership_sources){.snapshot = &scene->snapshot,
                                                 .entries = &scene->entries,
                                                 .logger = &log_discard};
    return scene;
}

static void end(struct scene *scene)
{
    must(backend_close(scene->backend));
    raft_snapshot_deinit(&scene->snapshot);
    raft_entries_deinit(&scene->entries);
    fs_sim_free(scene->disk);
    free(scene);
}

static void add_entry(struct scene *scene, enum raft_entry_type type, struct bytes data)
{
    struct raft_entry entry = {.type = type,
                               .term = 1,
                               .index = scene->entries.count + 1,
                               .data = blob_from(data)};
    raft_entries_append_owned(&scene->entries, entry);
}

static void log_this_change(struct scene *scene, struct cluster_change change)
{
    struct raft_conf_change conf_change;
    struct buf context = {0}, data = {0};
    cluster_change_write(&change, &context, &conf_change);
    raft_encode_conf_change(&data, &conf_change);
    add_entry(scene, RAFT_ENTRY_CONF_CHANGE, buf_bytes(&data));
    buf_deinit(&context);
    buf_deinit(&data);
    cluster_change_deinit(&change);
}

static void log_change(struct scene *scene, enum cluster_change_kind kind, uint64_t id, const char *urls)
{
    log_this_change(scene, change_of(kind, id, urls));
}

static void log_v2(struct scene *scene, const char *method, const char *path, const char *value)
{
    struct buf data = {0};
    wire_uint_field(&data, 1, 7);
    wire_bytes_field(&data, 2, bytes_from_string(method));
    wire_bytes_field(&data, 3, bytes_from_string(path));
    wire_bytes_field(&data, 4, bytes_from_string(value));
    add_entry(scene, RAFT_ENTRY_NORMAL, buf_bytes(&data));
    buf_deinit(&data);
}

static void log_attributes(struct scene *scene, uint64_t id, const char *name)
{
    Membershippb__ClusterMemberAttrSetRequest request = MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Membershippb__Attributes attributes = MEMBERSHIPPB__ATTRIBUTES__INIT;
    struct buf message = {0}, data = {0};
    attributes.name = (char *)(uintptr_t)name;
    request.member_id = id;
    request.member_attributes = &attributes;
    message_pack(&message, &request.base);
    wire_bytes_field(&data, 1301, buf_bytes(&message));
    add_entry(scene, RAFT_ENTRY_NORMAL, buf_bytes(&data));
    buf_deinit(&message);
    buf_deinit(&data);
}

static void must_be_members(struct scene *scene, const char *wanted)
{
    struct cluster *rows = new_cluster();
    struct buf text = {0};
    must(membership_correct(scene->backend, &scene->sources));
    must(cluster_load(rows, scene->backend));
    cluster_members_write(&text, rows);
    assert_string_equal(buf_string(&text), wanted);
    buf_deinit(&text);
    cluster_free(rows);
}

static void found(struct scene *scene)
{
    log_change(scene, CLUSTER_ADD, 1, "http://a:1");
    log_change(scene, CLUSTER_ADD_LEARNER, 2, "http://b:1");
}

#define AS_FOUNDED                                                                                           \
    "[{\"id\":1,\"peerURLs\":[\"http://a:1\"]},{\"id\":2,\"peerURLs\":[\"http://b:1\"],\"isLearner\":true}]"

static void changes_missing_in_the_rows_are_read_from_the_log(void **state)
{
    (void)state;
    struct scene *scene = begin();
    found(scene);
    must_be_members(scene, AS_FOUNDED);
    log_change(scene, CLUSTER_PROMOTE, 2, NULL);
    log_change(scene, CLUSTER_UPDATE, 1, "http://a:9");
    log_v2(scene, "PUT", "/0/members/1/attributes", "{\"name\":\"one\"}");
    log_attributes(scene, 2, "two");
    must_be_members(scene, "[{\"id\":1,\"peerURLs\":[\"http://a:9\"],\"name\":\"one\"},"
                           "{\"id\":2,\"peerURLs\":[\"http://b:1\"],\"name\":\"two\"}]");
    /* A change that was refused when it was logged is refused again. */
    log_change(scene, CLUSTER_ADD, 3, "http://a:9");
    log_change(scene, CLUSTER_REMOVE, 1, NULL);
    must_be_members(scene, "[{\"id\":2,\"peerURLs\":[\"http://b:1\"],\"name\":\"two\"}]");
    end(scene);
}

/* It is not known whether such entries are committed. */
static void entries_after_the_databases_index_are_ignored(void **state)
{
    (void)state;
    struct scene *scene = begin();
    found(scene);
    while (scene->entries.count < INDEX) add_entry(scene, RAFT_ENTRY_NORMAL, BYTES_EMPTY);
    log_change(scene, CLUSTER_PROMOTE, 2, NULL);
    must_be_members(scene, AS_FOUNDED);
    end(scene);
}

/* Member 2 was added with --max-learners=2, when there was another learner. The limit must not be applied
 * again. */
static void the_limit_of_learners_is_not_checked_again(void **state)
{
    (void)state;
    struct scene *scene = begin();
    log_change(scene, CLUSTER_ADD, 1, "http://a:1");
    log_change(scene, CLUSTER_ADD_LEARNER, 3, "http://c:1");
    log_change(scene, CLUSTER_ADD_LEARNER, 2, "http://b:1");
    log_change(scene, CLUSTER_ADD_LEARNER, 4, "http://d:1");
    log_change(scene, CLUSTER_REMOVE, 3, NULL);
    must_be_members(scene, AS_FOUNDED);
    end(scene);
}

/* Another etcd has accepted these addresses, so they must be accepted here. */
static void addresses_are_not_checked_again(void **state)
{
    (void)state;
    struct scene *scene = begin();
    for (uint64_t id = 1; id <= 3; id++) {
        struct cluster_change change = change_of(CLUSTER_ADD, id, NULL);
        char url[] = "somewhere:1";
        url[0] = (char)('a' + id);
        cluster_urls_append(&change.member.peer_urls, bytes_from_string(url));
        log_this_change(scene, change);
    }
    must_be_members(scene,
                    "[{\"id\":1,\"peerURLs\":[\"bomewhere:1\"]},{\"id\":2,\"peerURLs\":[\"comewhere:1\"]}]");
    end(scene);
}

/* etcdctl 3.4 restores the rows of the old cluster's members and none of the new ones. */
static void members_of_a_former_cluster_are_dropped(void **state)
{
    (void)state;
    struct scene *scene = begin();
    log_change(scene, CLUSTER_ADD, 7, "http://new:1");
    must_be_members(scene, "[{\"id\":7,\"peerURLs\":[\"http://new:1\"]}]");
    end(scene);
}

/* ---- snapshots ---- */

static void tell_by_snapshot(struct scene *scene, bool second_votes)
{
    struct cluster *cluster = new_cluster();
    struct buf json = {0};
    do_change(cluster, NULL, CLUSTER_ADD, 1, "http://a:1");
    do_change(cluster, NULL, CLUSTER_ADD_LEARNER, 2, "http://b:1");
    if (second_votes) do_change(cluster, NULL, CLUSTER_PROMOTE, 2, NULL);
    cluster_v2_snapshot_write(&json, cluster);
    scene->snapshot = (struct raft_snapshot){.index = 50, .term = 1, .data = blob_from(buf_bytes(&json))};
    cluster_conf_state(cluster, &scene->snapshot.conf_state);
    buf_deinit(&json);
    cluster_free(cluster);
}

/* "member update" in etcd 3.5 turns a learner into a voter in the v2 store. Raft's configuration is right. */
static void rafts_configuration_decides_who_votes(void **state)
{
    (void)state;
    struct scene *scene = begin();
    tell_by_snapshot(scene, true);
    raft_ids_remove(&scene->snapshot.conf_state.voters, 2);
    raft_ids_insert(&scene->snapshot.conf_state.learners, 2);
    must_be_members(scene, AS_FOUNDED);
    end(scene);
}

/* A server that relied on the rows may have written a snapshot in which a former voter is a learner. */
static void a_vote_lost_in_a_snapshot_is_restored(void **state)
{
    (void)state;
    struct scene *scene = begin();
    struct wal_options options = {.fs = fs_sim_fs(scene->disk), .logger = &log_discard};
    struct raft_hard_state hard_state = {.term = 1, .commit = 50};
    struct raft_conf_state voters = {0};
    struct wal *wal;
    bool must_sync;
    tell_by_snapshot(scene, false);
    found(scene);
    while (scene->entries.count < 50) add_entry(scene, RAFT_ENTRY_NORMAL, BYTES_EMPTY);
    raft_ids_insert(&voters.voters, 1);
    raft_ids_insert(&voters.voters, 2);
    must(wal_create(&options, "/wal", BYTES_LITERAL("m"), &wal));
    must(wal_save(wal, &hard_state, scene->entries.items, scene->entries.count, &must_sync));
    must(wal_save_snapshot(wal, 50, 1, &scene->snapshot.conf_state));
    must(wal_sync(wal));
    raft_entries_truncate(&scene->entries, 0);
    scene->sources.wal = &options;
    scene->sources.wal_directory = "/wal";
    must_be_members(scene, AS_FOUNDED); /* member 2 never had a vote */
    must(wal_save_snapshot(wal, 20, 1, &voters));
    must(wal_close(wal));
    must_be_members(scene,
                    "[{\"id\":1,\"peerURLs\":[\"http://a:1\"]},{\"id\":2,\"peerURLs\":[\"http://b:1\"]}]");
    raft_conf_state_deinit(&voters);
    end(scene);
}

/* ---- keys of the v2 API ---- */

static void load_store(struct scene *scene, const char *children)
{
    struct buf json = {0};
    buf_printf(&json,
               "{\"Root\":{\"Path\":\"/\",\"Children\":{\"0\":{\"Path\":\"/0\",\"Children\":{\"version\":{"
               "\"Value\":\"3.5.0\"}}}%s}}}",
               children);
    raft_snapshot_deinit(&scene->snapshot);
    scene->snapshot = (struct raft_snapshot){.index = 50, .term = 1, .data = blob_from(buf_bytes(&json))};
    buf_deinit(&json);
}

static void must_refuse(struct scene *scene, const char *text)
{
    must_fail(membership_check_v2_keys(&scene->sources, INDEX, false), ERROR_INVALID, text);
    must(membership_check_v2_keys(&scene->sources, INDEX, true));
}

static void remaining_v2_keys_refuse_the_start(void **state)
{
    (void)state;
    struct scene *scene = begin();
    static const char in_store[] =
        "detected disallowed custom content in v2store for stage --v2-deprecation=write-only";
    load_store(scene,
               ",\"1\":{\"Children\":{\"network\":{\"Children\":{\"config\":{\"Value\":\"10.1.0.0\"}}}}}");
    must_refuse(scene, in_store);
    load_store(scene, ",\"2\":{\"Children\":{\"users\":{\"Children\":{\"root\":{\"Value\":\"{}\"}}}}}");
    must_refuse(scene, in_store);
    /* The v2 store is empty or contains only what etcd writes itself. etcd does not count hidden keys
     * either. */
    load_store(scene, ",\"1\":{\"Children\":{\"_hidden\":{\"Value\":\"1\"}}},\"2\":{\"Children\":{"
                      "\"enabled\":{\"Value\":\"false\"},\"users\":{\"Children\":{}}}}");
    must(membership_check_v2_keys(&scene->sources, INDEX, false));

    log_v2(scene, "PUT", "/0/version", "3.5.0");
    log_v2(scene, "SYNC", "", "");
    log_v2(scene, "QGET", "/1/network", "");
    must(membership_check_v2_keys(&scene->sources, INDEX, false));
    log_v2(scene, "PUT", "/1/network", "10.1.0.0");
    /* it is not known whether the entry is committed */
    must(membership_check_v2_keys(&scene->sources, 3, false));
    must_refuse(scene, "detected disallowed v2 WAL for stage --v2-deprecation=write-only");
    end(scene);
}

/* A follower learns that an entry is committed only after its client has been answered. */
static void a_forced_member_keeps_the_writes_in_its_log_and_is_not_removed_by_it(void **state)
{
    (void)state;
    struct scene *scene = begin();
    struct buf removal = {0};
    uint64_t first = 0;
    raft_ids_append(&scene->snapshot.conf_state.voters, 1);
    raft_ids_append(&scene->snapshot.conf_state.voters, 2);
    raft_encode_conf_change(&removal, &(const struct raft_conf_change){.type = RAFT_CONF_CHANGE_REMOVE_NODE,
                                                                       .node_id = 1});
    add_entry(scene, RAFT_ENTRY_NORMAL, BYTES_LITERAL("committed"));
    add_entry(scene, RAFT_ENTRY_CONF_CHANGE, buf_bytes(&removal));
    add_entry(scene, RAFT_ENTRY_NORMAL, BYTES_LITERAL("acknowledged"));
    struct wal_content content = {.hard_state = {.term = 1, .commit = 1}, .entries = scene->entries};
    must(member_force_alone(1, 0, &scene->snapshot, &content, &first, &log_discard));
    scene->entries = content.entries;
    const struct raft_entry *entries = content.entries.items;
    assert_int_equal(first, 2);
    assert_int_equal(content.entries.count, 4);
    assert_int_equal(content.hard_state.commit, 4);
    assert_true(entries[1].type == RAFT_ENTRY_NORMAL && entries[1].data == NULL);
    assert_true(bytes_equal(blob_bytes(entries[2].data), BYTES_LITERAL("acknowledged")));
    assert_int_equal(entries[3].type, RAFT_ENTRY_CONF_CHANGE);
    buf_deinit(&removal);
    end(scene);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_missing_in_the_rows_are_read_from_the_log),
        cmocka_unit_test(entries_after_the_databases_index_are_ignored),
        cmocka_unit_test(the_limit_of_learners_is_not_checked_again),
        cmocka_unit_test(addresses_are_not_checked_again),
        cmocka_unit_test(members_of_a_former_cluster_are_dropped),
        cmocka_unit_test(rafts_configuration_decides_who_votes),
        cmocka_unit_test(a_vote_lost_in_a_snapshot_is_restored),
        cmocka_unit_test(remaining_v2_keys_refuse_the_start),
        cmocka_unit_test(a_forced_member_keeps_the_writes_in_its_log_and_is_not_removed_by_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
