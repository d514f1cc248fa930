/* Members that start with a data directory written by etcd, which has rows that ours never have, and
 * entries that etcd would apply in another way. */
#include "api/message.h"
#include "base/buf.h"
#include "old_rows.h"
#include "story.h"
#include "tests/unit/expect.h"

enum { SNAPSHOT_NEVER = 1 << 30, SNAPSHOT_OFTEN = 10, KEEP_ALL = 1 << 20 };

static struct fs_sim *disk_of(struct story *story, size_t member)
{
    return sim_member_disk(sim_cluster_member(story->cluster, member));
}

/* ---- etcd 3.4 ---- */

static void forget_index(struct fs_sim *disk)
{
    struct old_rows edit;
    bool found;
    must(old_rows_begin(&edit, disk, BUCKET_META));
    must(bolt_delete(&edit.bucket, BYTES_LITERAL("consistent_index"), &found));
    assert_true(found);
    must(bolt_delete(&edit.bucket, BYTES_LITERAL("term"), &found));
    must(old_rows_end(&edit));
}

/* etcd 3.4 writes the index only together with keys. If it is killed before the first key, the database
 * already has rows of members that the log will add again. */
static void members_may_be_stored_before_an_index(void **state)
{
    (void)state;
    struct story *story = story_new(1, 1, SNAPSHOT_NEVER, KEEP_ALL);
    must(sim_cluster_stop(story->cluster, 0));
    forget_index(disk_of(story, 0));
    story_start(story, 0);
    story_put(story, story_leader(story), "key", "value", 0);
    must(sim_cluster_stop(story->cluster, 0));
    story_start(story, 0);
    assert_string_equal(story_get(story, story_leader(story), "key", false), "value");
    story_free(story);
}

/* ---- etcd 3.5 ---- */

static void write_members(struct story *story, size_t member, struct buf *out)
{
    buf_clear(out);
    cluster_v2_snapshot_write(out, node_cluster(story_node(story, member)));
}

/* Adds a second or third member as a learner and promotes it. */
static void grow(struct story *story)
{
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    Etcdserverpb__MemberPromoteRequest promote = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    size_t leader = story_leader(story), joins = sim_cluster_members(story->cluster);
    char *url = (char *)(uintptr_t)sim_cluster_url(story->cluster, joins);
    add.peerurls = &url;
    add.n_peerurls = 1;
    add.islearner = true;
    assert_non_null(story_ask(story, leader, NODE_MEMBER_ADD, &add.base));
    assert_int_equal(sim_cluster_add(story->cluster), joins);
    story_start(story, joins);
    story_run(story, SECOND);
    story_wait_equal(story, leader, joins);
    promote.id = sim_member_id(sim_cluster_member(story->cluster, joins));
    assert_non_null(story_ask(story, leader, NODE_MEMBER_PROMOTE, &promote.base));
    story_run(story, SECOND);
    story_wait_equal(story, leader, joins);
}

/* Restarts all members several times with the rows that etcd 3.5 leaves. Members must keep their votes and
 * addresses, no write may be acknowledged without a majority, and no acknowledged write may be lost. */
static void take_over_again_and_again(uint64_t seed, uint64_t snapshot_count)
{
    struct story *story = story_new(seed, 1, snapshot_count, KEEP_ALL);
    struct buf before = {0}, after = {0};
    size_t members = 3;
    story_fill(story, 0, 0, 5);
    while (sim_cluster_members(story->cluster) < members) grow(story);
    for (unsigned round = 0; round < 4; round++) {
        story_fill(story, story_leader(story), round * 10, 7);
        for (size_t i = 0; i < members; i++) story_wait_equal(story, i, (i + 1) % members);
        write_members(story, 0, &before);
        /* Restart them one after the other, or all at once. */
        for (size_t i = 0; i < members; i++) {
            must(sim_cluster_stop(story->cluster, i));
            must(old_rows_write(disk_of(story, i)));
            if (round % 2 == 0) story_start(story, i);
        }
        if (round % 2 == 1)
            for (size_t i = 0; i < members; i++) story_start(story, i);
        size_t leader = story_leader(story);
        assert_non_null(story_get(story, leader, "k00000", false));
        for (size_t i = 0; i < members; i++) {
            write_members(story, i, &after);
            assert_string_equal(buf_string(&after), buf_string(&before));
        }
        for (size_t i = 0; i < members; i++)
            if (i != leader) story_isolate(story, i, true);
        Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
        put.key.data = (uint8_t *)(uintptr_t) "alone";
        put.key.len = 5;
        assert_null(story_ask(story, leader, NODE_PUT, &put.base));
        for (size_t i = 0; i < members; i++) story_isolate(story, i, false);
        story_run(story, 5 * SECOND);
    }
    buf_deinit(&before);
    buf_deinit(&after);
    story_free(story);
}

static void votes_and_addresses_come_from_the_log(void **state)
{
    (void)state;
    for (uint64_t seed = 30; seed < 34; seed++) take_over_again_and_again(seed, SNAPSHOT_NEVER);
}

static void votes_and_addresses_come_from_the_snapshot(void **state)
{
    (void)state;
    for (uint64_t seed = 40; seed < 44; seed++) take_over_again_and_again(seed, SNAPSHOT_OFTEN);
}

/* ---- entries that are not canonical ---- */

/* Has the leader log a request with one more field at its end, whatever its number. */
static const void *ask_with(struct story *story, enum node_operation operation, ProtobufCMessage *message,
                            uint32_t number, ProtobufCWireType type, struct bytes value)
{
    ProtobufCMessageUnknownField field = {number, type, value.size, (uint8_t *)(uintptr_t)value.data};
    message->unknown_fields = &field;
    message->n_unknown_fields = 1;
    const void *response = story_ask(story, story_leader(story), operation, message);
    message->unknown_fields = NULL;
    message->n_unknown_fields = 0;
    return response;
}

/* etcd logs a client's unknown fields, and our earlier releases logged all that a client sent. */
static void odd_entries_keep_the_meaning_with_which_they_were_answered(void **state)
{
    (void)state;
    const ProtobufCWireType length = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, group = (ProtobufCWireType)3;
    const struct bytes rest_of_group = BYTES_LITERAL("\x0a\x01g\x7c");
    struct story *story = story_new(1, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t follower = (story_leader(story) + 1) % 3;
    char name[] = "r";

    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = put.value = message_binary(BYTES_LITERAL("k"));
    assert_non_null(ask_with(story, NODE_PUT, &put.base, 15, group, rest_of_group));
    assert_string_equal(story_get(story, follower, "k", false), "k");

    Etcdserverpb__AuthRoleAddRequest add = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    add.name = name;
    assert_non_null(ask_with(story, NODE_ROLE_ADD, &add.base, 15, group, rest_of_group));

    /* A second permission without a key. It was refused, and a replay must not grant it. */
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    permission.key = put.key;
    Etcdserverpb__AuthRoleGrantPermissionRequest grant =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    grant.name = name;
    grant.perm = &permission;
    assert_null(
        ask_with(story, NODE_ROLE_GRANT_PERMISSION, &grant.base, 2, length, BYTES_LITERAL("\x02\x08\x01")));
    Etcdserverpb__AuthRoleGetRequest get = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    get.role = name;
    const Etcdserverpb__AuthRoleGetResponse *role = story_ask(story, follower, NODE_ROLE_GET, &get.base);
    assert_non_null(role);
    assert_int_equal(role->n_perm, 0);
    story_free(story);
}

/* ---- ranges in a transaction, which etcd drops unless it answers ---- */

static char *text(const char *constant)
{
    return (char *)(uintptr_t)constant;
}

static void act_as(struct story *story, const char *user)
{
    story->identity =
        (struct node_identity){.kind = NODE_IDENTITY_CERTIFICATE, .text = bytes_from_string(user)};
}

/* With a role of the same name. */
static void add_user(struct story *story, size_t member, const char *name)
{
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest user = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthRoleAddRequest role = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    options.no_password = true;
    user.options = &options;
    user.name = role.name = grant.user = grant.role = text(name);
    assert_non_null(story_ask(story, member, NODE_USER_ADD, &user.base));
    assert_non_null(story_ask(story, member, NODE_ROLE_ADD, &role.base));
    assert_non_null(story_ask(story, member, NODE_USER_GRANT_ROLE, &grant.base));
}

static void permit_ann(struct story *story, size_t member, const char *key)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    Etcdserverpb__AuthRoleGrantPermissionRequest grant =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    permission.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    permission.key = message_binary(bytes_from_string(key));
    grant.name = text("ann");
    grant.perm = &permission;
    act_as(story, "root");
    assert_non_null(story_ask(story, member, NODE_ROLE_GRANT_PERMISSION, &grant.base));
    act_as(story, "ann");
}

static enum api_error put_own_and_get_other(struct story *story, size_t member)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp write = ETCDSERVERPB__REQUEST_OP__INIT, read = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *operations[] = {&write, &read};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    put.key = message_binary(BYTES_LITERAL("own"));
    range.key = message_binary(BYTES_LITERAL("other"));
    write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    write.request_put = &put;
    read.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &range;
    txn.success = operations;
    txn.n_success = 2;
    story_ask(story, member, NODE_TXN, &txn.base);
    return story->request.error;
}

/* sim/model.c takes etcd's view of the revisions of such ranges. */
static void a_transaction_without_permission_stays_out_of_the_log(void **state)
{
    (void)state;
    Etcdserverpb__AuthEnableRequest enable = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    struct story *story = story_new(5, 3, SNAPSHOT_NEVER, KEEP_ALL);
    size_t leader = story_leader(story), behind = (leader + 1) % 3;
    add_user(story, leader, "root");
    add_user(story, leader, "ann");
    assert_non_null(story_ask(story, leader, NODE_AUTH_ENABLE, &enable.base));
    permit_ann(story, leader, "own");
    story_run(story, 10 * SECOND);
    uint64_t committed = story_status(story, leader).committed;
    assert_int_equal(put_own_and_get_other(story, leader), API_ERROR_PERMISSION_DENIED);
    assert_int_equal(put_own_and_get_other(story, behind), API_ERROR_PERMISSION_DENIED);
    assert_int_equal(story_status(story, leader).committed, committed);

    sim_member_set_write_time(sim_cluster_member(story->cluster, behind), SECOND / 2);
    permit_ann(story, leader, "other");
    assert_int_equal(story_status(story, behind).applied, committed);
    assert_int_equal(put_own_and_get_other(story, behind), API_OK);
    story_free(story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_may_be_stored_before_an_index),
        cmocka_unit_test(votes_and_addresses_come_from_the_log),
        cmocka_unit_test(votes_and_addresses_come_from_the_snapshot),
        cmocka_unit_test(odd_entries_keep_the_meaning_with_which_they_were_answered),
        cmocka_unit_test(a_transaction_without_permission_stays_out_of_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
