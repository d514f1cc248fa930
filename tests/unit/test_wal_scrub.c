/* The scrub of a log that is in use, and its renewal. An argument names a folder on another file system to try. */
#include "fs/files.h"
#include "tests/unit/wal_fixture.h"
#include "wal/snap.h"
#include "wal/wal_files.h"
#include "wal/wal_scrub.h"

#include <errno.h>
#include <pthread.h>

enum { SEGMENT = 1 << 14, SNAPSHOT = 5, ENTRIES = 40 };

static const char *real_folder = "/tmp";

struct log {
    struct fs_sim *sim;
    struct wal_options options;
    struct snap_options snap;
    const char *wal_folder, *snap_folder;
    struct wal *wal;
    struct wal_scrub *scrub;
    uint64_t last; /* the last index that was synced */
    atomic_bool is_done;
};

static struct error *append(struct log *log)
{
    uint8_t data[1000];
    memset(data, (int)log->last | 1, sizeof(data));
    struct raft_entry entry = entry_of(1, log->last + 1, bytes_of(data, sizeof(data)));
    struct error *error = wal_save(log->wal, &(struct raft_hard_state){.term = 1, .commit = entry.index},
                                   &entry, 1, &(bool){false});
    blob_unref(entry.data);
    if (error == NULL) error = wal_sync(log->wal);
    log->last += error == NULL;
    return error;
}

static struct error *save_snapshot(struct log *log)
{
    const struct raft_snapshot snapshot = {.index = log->last, .term = 1};
    TRY(snap_save(&log->snap, log->snap_folder, &snapshot));
    TRY(wal_save_snapshot(log->wal, log->last, 1, &snapshot.conf_state));
    TRY(wal_sync(log->wal));
    return wal_release(log->wal, log->last);
}

static void create(struct log *log)
{
    log->snap = (struct snap_options){.fs = log->options.fs, .logger = &log_discard};
    must(wal_create(&log->options, log->wal_folder, BYTES_LITERAL("metadata"), &log->wal));
    log->scrub = wal_scrub_new(log->wal, log->snap_folder);
}

static void close_log(struct log *log)
{
    error_free(wal_close(log->wal));
    wal_scrub_free(log->scrub);
}

/* Reads all segments first, as etcd does. */
static void reopen(struct log *log)
{
    struct wal_snapshots valid = {0};
    struct wal_content content = {0};
    must(wal_valid_snapshots(&log->options, directory, 0, &valid));
    uint64_t index = valid.items[valid.count - 1].index;
    must(wal_recover(&log->options, directory, index, 1, &log->wal, &content));
    assert_true(index + content.entries.count >= log->last);
    log->scrub = wal_scrub_new(log->wal, log->snap_folder);
    wal_content_deinit(&content);
    wal_snapshots_deinit(&valid);
}

static struct error *pass(struct log *log)
{
    for (struct wal_scrub_progress progress = {0}; !progress.ends_pass;)
        TRY(wal_scrub_step(log->scrub, FS_BLOCK, &progress));
    return NULL;
}

/* Makes three segments, and returns the path of one; number 3 is the .snap file. */
static char *fill(struct log *log, uint64_t seed, size_t number)
{
    *log = (struct log){.sim = new_disk(seed), .wal_folder = directory, .snap_folder = "/data/member"};
    log->options = options_of(log->sim, SEGMENT);
    create(log);
    while (log->last < ENTRIES) {
        must(append(log));
        if (log->last == SNAPSHOT) must(save_snapshot(log));
        if (log->last != ENTRIES / 2) continue;
        close_log(log);
        reopen(log);
    }
    must(pass(log));

    struct wal_segments segments = {0};
    must(wal_segments_list(log->options.fs, &log_discard, directory, &segments));
    assert_int_equal(segments.count, 3);
    char *path =
        number < 3 ? mem_strdup(segments.items[number].path) : snap_path(log->snap_folder, 1, SNAPSHOT);
    wal_segments_deinit(&segments);
    return path;
}

static struct error *renew(struct log *log)
{
    while (log->last < wal_scrub_renewal_index(log->scrub)) TRY(append(log));
    return save_snapshot(log);
}

enum damage { FLIPPED_TYPE, ZEROED_START, ZEROED_END, TRUNCATED, MISDIRECTED, MISSING, UNREADABLE, DAMAGES };

static void do_damage(struct log *log, const char *path, uint64_t end, enum damage damage)
{
    uint8_t sector[512] = {0};
    size_t size = end < sizeof(sector) ? end / 2 : sizeof(sector);
    struct fs_file *file = NULL;
    must(fs_open(log->options.fs, path, FS_WRITE, &file));
    if (damage == FLIPPED_TYPE) assert_true(fs_sim_flip_bit(log->sim, path, 9, 0));
    if (damage == ZEROED_START) must(fs_file_pwrite(file, sector, size, 0));
    if (damage == MISDIRECTED) must(fs_file_pread(file, sector, size, 0, &size));
    if (damage == ZEROED_END || damage == MISDIRECTED) must(fs_file_pwrite(file, sector, size, end - size));
    if (damage == TRUNCATED) must(fs_file_truncate(file, end - 8));
    if (damage == MISSING) must(fs_remove(log->options.fs, path));
    if (damage == UNREADABLE)
        fs_sim_add_fault(log->sim,
                         &(struct fs_sim_fault){.operations = FS_SIM_READ, .pattern = path, .system = EIO});
    must(fs_file_close(file));
}

static void each_damage_to_each_file_is_found_and_renewed_away(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4 * DAMAGES; i++) {
        struct log log;
        unsigned number = i % 4;
        char *path = fill(&log, i, number);
        do_damage(&log, path, number == 2 ? wal_offset(log.wal) : fs_size_or_zero(log.options.fs, path),
                  i / 4);
        must_fail(pass(&log), ERROR_CORRUPT, path);
        must(pass(&log));
        must(save_snapshot(&log)); /* too early */
        must(wal_purge(&log.options, directory, 1, &(size_t){0}));
        assert_int_equal(wal_scrub_renewal_index(log.scrub), ENTRIES + 1);

        must(renew(&log));
        assert_int_equal(wal_scrub_renewal_index(log.scrub), 0);
        assert_int_equal(fs_size_or_zero(log.options.fs, "/data/member/wal/" WAL_DAMAGED_SEGMENT) > 0,
                         number < 3 && i / 4 != MISSING);
        must(pass(&log));
        must(pass(&log));
        close_log(&log);
        reopen(&log);
        must(pass(&log));
        close_log(&log);
        fs_sim_free(log.sim);
        free(path);
    }
}

/* The damage goes away again, so that any fault of the log is the renewal's. */
static void the_power_may_fail_at_each_step_of_a_renewal(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 200; seed++) {
        struct log log;
        char *path = fill(&log, seed, 1);
        do_damage(&log, path, SEGMENT, FLIPPED_TYPE);
        must_fail(pass(&log), ERROR_CORRUPT, path);
        do_damage(&log, path, SEGMENT, FLIPPED_TYPE);
        fs_sim_cut_power_after(log.sim, seed / 5);
        assert_true(call_succeeds(renew(&log)) || seed < 150);
        close_log(&log);
        fs_sim_crash(log.sim, FS_SIM_RANDOM);
        reopen(&log);
        must(pass(&log));
        close_log(&log);
        fs_sim_free(log.sim);
        free(path);
    }
}

static void a_lack_of_descriptors_is_no_damage(void **state)
{
    (void)state;
    struct log log;
    free(fill(&log, 1, 0));
    fs_sim_add_fault(
        log.sim, &(struct fs_sim_fault){.operations = FS_SIM_OPEN, .system = EMFILE, .skip = 1, .times = 1});
    must_fail(pass(&log), ERROR_IO, "");
    must(pass(&log));
    assert_int_equal(wal_scrub_renewal_index(log.scrub), 0);
    close_log(&log);
    fs_sim_free(log.sim);
}

static void *keep_scrubbing(void *context)
{
    struct log *log = context;
    while (!log->is_done) TRY(pass(log));
    return NULL;
}

static void writes_cuts_and_purges_on_a_real_disk_raise_no_alarm(void **state)
{
    (void)state;
    for (unsigned mode = 0; mode < 3; mode++) {
        char *root = mem_printf("%s/scrub-XXXXXX", real_folder);
        assert_non_null(mkdtemp(root));
        char *folder = mem_printf("%s/wal", root);
        struct log log = {.wal_folder = folder, .snap_folder = root};
        log.options = (struct wal_options){.fs = fs_real(),
                                           .logger = &log_discard,
                                           .segment_size = SEGMENT,
                                           .no_sync = mode == 1,
                                           .no_direct_io = mode == 2};
        create(&log);

        pthread_t thread;
        void *alarm = NULL;
        assert_int_equal(pthread_create(&thread, NULL, keep_scrubbing, &log), 0);
        while (log.last < 500) {
            must(append(&log));
            if (log.last % 23 != 0) continue;
            must(wal_prepare(log.wal));
            must(save_snapshot(&log));
            must(wal_purge(&log.options, folder, 1, &(size_t){0}));
            must(snap_purge(&log.snap, root, 1, log.last, &(size_t){0}));
        }
        log.is_done = true;
        pthread_join(thread, &alarm);
        must(alarm);
        close_log(&log);
        must(fs_remove_tree(fs_real(), root));
        free(folder);
        free(root);
    }
}

int main(int count, char **words)
{
    if (count > 1) real_folder = words[1];
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_damage_to_each_file_is_found_and_renewed_away),
        cmocka_unit_test(the_power_may_fail_at_each_step_of_a_renewal),
        cmocka_unit_test(a_lack_of_descriptors_is_no_damage),
        cmocka_unit_test(writes_cuts_and_purges_on_a_real_disk_raise_no_alarm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
