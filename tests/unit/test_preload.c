/* The restart of a member whose database is so large that another thread reads its keys. */
#include "base/buf.h"
#include "base/memory.h"
#include "base/wire.h"
#include "bolt/bolt.h"
#include "fs/fs_sim.h"
#include "member/member.h"
#include "mvcc/revision.h"
#include "mvcc/store.h"
#include "tests/unit/backend_fixture.h"
#include "wal/snap.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = BOLT_THREAD_PAGES, VALUE_SIZE = 4000, LEASE = 7, RECEIVED_INDEX = 50 };

static const char *const database = "/data/member/snap/db";

static void digest(struct bytes data, uint8_t sum[20])
{
    memset(sum, (int)data.size, 20);
}

static struct error *open_member(struct fs_sim *disk, struct member *member)
{
    const struct member_options options = {
        .name = "m1",
        .data_directory = "/data",
        .wal_directory = "",
        .initial_cluster = "m1=http://127.0.0.1:2380",
        .initial_cluster_token = "",
        .initial_advertise_peer_urls = "http://127.0.0.1:2380",
        .fs = fs_sim_fs(disk),
        .logger = &log_discard,
        .sha1 = digest,
        .wal_segment_size = 1 << 16,
    };
    return member_open(&options, member);
}

/* The keys are numbered, and every hundredth has a lease. */
static void put_keys(struct backend *backend, unsigned count)
{
    static const uint8_t value[VALUE_SIZE] = "a value";
    struct buf encoded = {0};
    for (unsigned i = 0; i < count; i++) {
        uint8_t row[17] = {[8] = '_'};
        char key[16];
        be64_put(row, i + 2);
        snprintf(key, sizeof(key), "key%u", i);
        encoded.size = 0;
        wire_bytes_field(&encoded, 1, bytes_from_string(key));
        wire_bytes_field(&encoded, 5, bytes_of(value, sizeof(value)));
        if (i % 100 == 0) wire_uint_field(&encoded, 6, LEASE);
        backend_put(backend, BUCKET_KEY, bytes_of(row, sizeof(row)), buf_bytes(&encoded));
    }
    buf_deinit(&encoded);
    commit(backend);
}

static struct fs_sim *start_large_member(struct member *member)
{
    struct fs_sim *disk =
        fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = small_map.initial_map_size});
    must(open_member(disk, member));
    put_keys(member->backend, KEYS);
    return disk;
}

static void count_attached(void *context, int64_t lease, struct bytes key)
{
    assert_int_equal(lease, LEASE);
    assert_int_equal(key.data[key.size - 1], '0');
    ++*(unsigned *)context;
}

static void expect_keys(const struct member *member, unsigned count)
{
    unsigned attached = 0;
    const struct mvcc_options options = {.leases = {.context = &attached, .attach = count_attached},
                                         .keys = member->recovery.keys};
    struct mvcc_store *store;
    struct mvcc_entry entry;
    must(mvcc_open(member->backend, &options, &store));
    assert_int_equal(mvcc_revision(store), count + 1);
    assert_int_equal(attached, (count + 99) / 100);
    for (unsigned i = 0; i <= count; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key%u", i);
        assert_int_equal(mvcc_find(store, bytes_from_string(key), count + 1, &entry), i < count);
    }
    mvcc_close(store);
}

/* ---- */

static void the_keys_are_ready_when_the_member_is_open(void **state)
{
    (void)state;
    struct member member;
    struct fs_sim *disk = start_large_member(&member);
    must(member_close(&member));
    must(open_member(disk, &member));
    assert_non_null(member.recovery.keys);
    expect_keys(&member, KEYS);
    assert_true(backend_size_in_use(member.backend) <
                backend_size(member.backend)); /* the free pages are known */
    must(member_close(&member));
    fs_sim_free(disk);
}

static void keys_that_can_be_read_do_not_excuse_a_wrong_checksum(void **state)
{
    (void)state;
    struct member member;
    struct fs_file *file;
    struct bolt *bolt;
    struct bolt_tx *tx;
    const uint8_t flipped = 1;
    struct fs_sim *disk = start_large_member(&member);
    /* The middle of a page that a value fills. */
    uint64_t offset = (uint64_t)KEYS / 2 * 4096 + 2048;
    must(member_close(&member));
    must(fs_open(fs_sim_fs(disk), database, FS_WRITE, &file));
    must(fs_file_pwrite(file, &flipped, 1, offset));
    must(fs_file_close(file));
    must_fail(open_member(disk, &member), ERROR_CORRUPT, "the checksum of its rows is wrong");
    /* Nor can a caller write who has forgotten to verify it. */
    must(bolt_open(fs_sim_fs(disk), database, &(const struct bolt_options){.verify_later = true}, &bolt));
    must_fail(bolt_begin_write(bolt, &tx), ERROR_CORRUPT, "the checksum of its rows is wrong");
    must(bolt_close(bolt));
    fs_sim_free(disk);
}

/* Leaves the files of a member that has stopped before it installed a received database. */
static void receive_database(struct member *member, unsigned keys)
{
    const struct snap_options snap = {.fs = member->wal_options.fs, .logger = &log_discard};
    const struct raft_hard_state committed = {.term = 2, .commit = RECEIVED_INDEX};
    const struct raft_snapshot snapshot = {.index = RECEIVED_INDEX, .term = 2};
    char *path = snap_database_path(member->directory.snap, RECEIVED_INDEX);
    struct backend *received;
    bool must_sync;
    must(backend_open(snap.fs, path, &small_map, &received));
    backend_set_consistent(received, RECEIVED_INDEX, 2);
    put_keys(received, keys);
    must(backend_close(received));
    must(snap_save(&snap, member->directory.snap, &snapshot));
    must(wal_save_snapshot(member->wal, RECEIVED_INDEX, 2, &snapshot.conf_state));
    must(wal_save(member->wal, &committed, NULL, 0, &must_sync));
    free(path);
}

static void the_keys_of_a_replaced_database_are_dropped(void **state)
{
    (void)state;
    struct member member;
    struct fs_sim *disk = start_large_member(&member);
    receive_database(&member, 3);
    must(member_close(&member));
    must(open_member(disk, &member));
    expect_keys(&member, 3);
    must(member_close(&member));
    fs_sim_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_keys_are_ready_when_the_member_is_open),
        cmocka_unit_test(keys_that_can_be_read_do_not_excuse_a_wrong_checksum),
        cmocka_unit_test(the_keys_of_a_replaced_database_are_dropped),
    };
    return cmocka_run_group_tests_name("preload", tests, NULL, NULL);
}
