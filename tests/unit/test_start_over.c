/* Starting over on a simulated disk. tests/cluster/test_log_damage.py has real peers. */
#include "base/crc32c.h"
#include "fs/files.h"
#include "member/marker_files.h"
#include "member/start_over.h"
#include "raft/memory_storage.h"
#include "tests/unit/wal_fixture.h"

static void digest(struct bytes data, uint8_t sum[20])
{
    memset(sum, 0, 20);
    be64_put(sum, crc32c(0, data.data, data.size));
}

/* The options that it returns name no peers. */
static struct member_options found_member(struct fs_sim *disk, struct member *member)
{
    struct member_options options = {
        .name = "a",
        .data_directory = "/data",
        .wal_directory = "",
        .initial_cluster = "a=http://a:1,b=http://b:1,c=http://c:1",
        .initial_cluster_token = "",
        .initial_advertise_peer_urls = "http://a:1",
        .fs = fs_sim_fs(disk),
        .logger = &log_discard,
        .sha1 = digest,
        .wal_segment_size = SMALL_SEGMENT,
    };
    must(member_open(&options, member));
    options.initial_cluster = "a=http://a:1";
    return options;
}

static struct fs_sim *large_disk(uint64_t seed)
{
    return fs_sim_new(&(struct fs_sim_options){.seed = seed, .file_size = UINT64_C(16) << 30});
}

static struct error *ask(void *works, const struct cluster_urls *urls, uint64_t id, uint64_t *cluster_id,
                         int64_t *origin)
{
    assert_true(urls->count == 2 && id != 0 && *cluster_id != 0);
    *origin = 7;
    return *(bool *)works ? NULL : error_new(ERROR_UNAVAILABLE, "no quorum");
}

static void it_survives_a_crash_at_each_step(void **state)
{
    (void)state;
    bool is_done = false;
    for (unsigned seed = 0; !is_done; seed++) {
        struct fs_sim *disk = large_disk(seed);
        struct member member;
        struct member_options options = found_member(disk, &member);
        uint64_t id = member.id, cluster_id = member.cluster_id;
        must(member_close(&member));
        assert_true(fs_sim_flip_bit(disk, first_segment, 9, 0));

        fs_sim_cut_power_after(disk, seed / 4);
        is_done = call_succeeds(start_over(&options, ask, &(bool){true}, ""));
        if (seed % 4 == 0)
            fs_sim_kill(disk);
        else
            fs_sim_crash(disk, FS_SIM_RANDOM);
        must(start_over_resume(&options));
        if (call_succeeds(member_open(&options, &member)))
            must(member_close(&member));
        else
            must(start_over(&options, ask, &(bool){true}, ""));

        fs_sim_crash(disk, FS_SIM_LOSE_ALL);
        must(member_open(&options, &member));
        assert_true(member.id == id && member.cluster_id == cluster_id && member.recovery.is_fenced);
        assert_int_equal(member.recovery.origin, 7);
        assert_int_equal(raft_memory_storage_last_term(member.recovery.log), 0);
        struct wal_content old = {0};
        must_fail(wal_read(&member.wal_options, "/data/member/wal/abandoned.tmp", 0, 0, &old), ERROR_CORRUPT,
                  "");
        assert_true(fs_size_or_zero(options.fs, "/data/member/snap/db.abandoned/snap/db") > 0);
        must(member_close(&member));
        fs_sim_free(disk);
    }
}

static void a_refusal_changes_nothing(void **state)
{
    (void)state;
    struct fs_sim *disk = large_disk(1);
    struct member member;
    struct member_options options = found_member(disk, &member);
    error_free(marker_fence(&member, "it has other entries"));
    uint64_t changes = fs_sim_operations(disk);
    must_fail(start_over(&options, ask, &(bool){true}, ""), ERROR_LOCKED, "");
    assert_int_equal(fs_sim_operations(disk), changes);
    must(member_close(&member));

    changes = fs_sim_operations(disk);
    must_fail(start_over(&options, ask, &(bool){false}, ""), ERROR_UNAVAILABLE, "no quorum");
    must_fail(start_over(&options, ask, &(bool){true}, ""), ERROR_FENCED, "it has other entries");
    options.wal_directory = "/elsewhere";
    must_fail(start_over(&options, ask, &(bool){true}, ""), ERROR_INVALID, "may not be mounted");
    assert_int_equal(fs_sim_operations(disk), changes);
    fs_sim_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_survives_a_crash_at_each_step),
        cmocka_unit_test(a_refusal_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
