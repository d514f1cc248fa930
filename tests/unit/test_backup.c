/* Which backups stay in a directory, and when none is made. */
#include "backend/backend.h"
#include "member/backup.h"
#include "mvcc/revision.h"
#include "tests/bolt/support.h"

#define DIRECTORY "/backups"

enum { DAY = 86400, FILE_SIZE = 16 << 20 };

/* A database of a cluster, which is backed up on a day in January 1970. */
struct past {
    int day;
    const char *member, *removed; /* NULL: none */
    int64_t revision, compacted;  /* 0: none */
};

/* Directories of backups are often shares of SMB. */
static int set_up(void **state)
{
    *state = fs_sim_new(
        &(const struct fs_sim_options){.seed = 1, .file_size = FILE_SIZE, .locks_block_reads = true});
    must(fs_make_directory(fs_sim_fs(*state), DIRECTORY));
    return 0;
}

static int tear_down(void **state)
{
    fs_sim_free(*state);
    return 0;
}

static struct backend *open_database(struct fs *fs, const struct past *past)
{
    const struct backend_options options = {.initial_map_size = FILE_SIZE, .logger = &log_discard};
    struct mvcc_row_key last = mvcc_row_key_of((struct mvcc_revision){past->revision, 0}, false);
    struct mvcc_row_key compacted = mvcc_row_key_of((struct mvcc_revision){past->compacted, 0}, false);
    struct backend *backend;
    must(backend_open(fs, "/db", &options, &backend));
    if (past->member != NULL)
        backend_put(backend, BUCKET_MEMBERS, bytes_from_string(past->member), BYTES_EMPTY);
    if (past->removed != NULL)
        backend_put(backend, BUCKET_MEMBERS_REMOVED, bytes_from_string(past->removed), BYTES_EMPTY);
    if (past->revision != 0) backend_put(backend, BUCKET_KEY, mvcc_row_key_bytes(&last), BYTES_EMPTY);
    if (past->compacted != 0)
        backend_put(backend, BUCKET_META, MVCC_META_SCHEDULED, mvcc_row_key_bytes(&compacted));
    must(backend_commit_active(backend));
    return backend;
}

static struct error *read_image(void *tx, uint64_t offset, void *data, size_t size)
{
    size_t read;
    return bolt_image_read(tx, offset, data, size, &read);
}

static bool goes_on(void *context)
{
    (void)context;
    return true;
}

static struct error *try_backup(const struct backup_place *place, struct past past, struct backup_made *made)
{
    struct backend *backend = open_database(place->fs, &past);
    struct backend_reader reader;
    must(backend_read_begin(backend, &reader));
    const struct snapshot_source source = {bolt_size(reader.tx), read_image, goes_on, reader.tx};
    struct error *error = backup_make(place, &source, (int64_t)(past.day - 1) * DAY, made);
    must(made->cleanup_error);
    backend_read_end(&reader);
    must(backend_close(backend));
    must(fs_remove(place->fs, "/db"));
    return error;
}

static struct backup_made back_up(struct fs_sim *disk, uint64_t keep, struct past past)
{
    const struct backup_place place = {.fs = fs_sim_fs(disk), .directory = DIRECTORY, .keep = keep};
    struct backup_made made;
    must(try_backup(&place, past, &made));
    return made;
}

/* The days of the backups, such as "02 03 ". */
static void must_keep(struct fs_sim *disk, const char *days)
{
    struct buf found = {0};
    char **names;
    size_t count;
    must(fs_list(fs_sim_fs(disk), DIRECTORY, &names, &count));
    for (size_t i = 0; i < count; i++)
        if (strlen(names[i]) == BACKUP_NAME_SIZE - 1)
            buf_printf(&found, "%.2s ", names[i] + strlen("etcd-197001"));
    assert_string_equal(buf_string(&found), days);
    fs_names_free(names, count);
    buf_deinit(&found);
}

static struct fs_file *create(struct fs_sim *disk, const char *path)
{
    struct fs_file *file;
    must(fs_open(fs_sim_fs(disk), path, FS_WRITE | FS_CREATE, &file));
    return file;
}

static void a_series_outlives_members_and_compactions(void **state)
{
    back_up(*state, 2, (struct past){2, "a1", NULL, 10, 0});
    back_up(*state, 2, (struct past){3, "b2", "a1", 20, 0});
    back_up(*state, 2, (struct past){4, "b2", "a1", 5, 30});
    must_keep(*state, "03 04 ");
}

static void clusters_share_a_directory(void **state)
{
    back_up(*state, 1, (struct past){2, "a1", NULL, 10, 0});
    back_up(*state, 1, (struct past){3, "a12", NULL, 500, 0});
    back_up(*state, 1, (struct past){4, "a12", NULL, 600, 0});
    must_keep(*state, "02 04 ");
    assert_int_equal(back_up(*state, 1, (struct past){4, "a1", NULL, 11, 0}).at, 3 * DAY + 1);
    must_keep(*state, "04 04 ");
}

static void backups_that_were_handed_over_expire_with_those_of_their_heir(void **state)
{
    back_up(*state, 2, (struct past){2, "a1", NULL, 10, 0});
    back_up(*state, 2, (struct past){3, "f6", NULL, 10, 0});
    backup_hand_over(fs_sim_fs(*state), DIRECTORY, 0xa1, 0xb2);
    back_up(*state, 2, (struct past){4, "b2", NULL, 20, 0});
    must_keep(*state, "02 03 04 ");

    backup_hand_over(fs_sim_fs(*state), DIRECTORY, 0xb2, 0xc3);
    back_up(*state, 2, (struct past){5, "c3", NULL, 30, 0});
    must_keep(*state, "03 04 05 ");
}

static void a_cluster_that_lost_its_data_keeps_its_backups(void **state)
{
    back_up(*state, 1, (struct past){2, "a1", NULL, 1000, 0});
    back_up(*state, 1, (struct past){3, "a1", NULL, 0, 0});
    back_up(*state, 1, (struct past){4, "a1", NULL, 2, 0});
    must_keep(*state, "02 04 ");
}

static void a_worthless_file_takes_the_place_of_no_backup(void **state)
{
    back_up(*state, 0, (struct past){2, "a1", NULL, 10, 0});
    back_up(*state, 0, (struct past){3, NULL, NULL, 0, 0});
    must(fs_file_close(create(*state, DIRECTORY "/etcd-19700104T000000Z.db")));
    back_up(*state, 2, (struct past){5, "a1", NULL, 11, 0});
    must_keep(*state, "02 04 05 ");
    back_up(*state, 2, (struct past){6, "a1", NULL, 11, 0});
    must_keep(*state, "05 06 ");
}

static void only_own_backups_count_as_the_newest(void **state)
{
    const struct backup_place place = {.fs = fs_sim_fs(*state), .directory = DIRECTORY};
    struct backup_origin origin = {.revision = 10};
    int64_t newest;
    back_up(*state, 0, (struct past){2, "a1", NULL, 10, 0});
    back_up(*state, 0, (struct past){3, "b2", NULL, 10, 0});
    buf_append_string(&origin.members, "\na1\n");
    must(backup_find_newest(&place, &origin, &newest));
    assert_int_equal(newest, DAY);
    backup_origin_deinit(&origin);
}

static void the_file_of_another_writer_stays(void **state)
{
    const char *part = DIRECTORY "/etcd-19700102T000000Z.db.part";
    struct fs_file *file = create(*state, part);
    bool exists;
    must(fs_file_lock(file, FS_LOCK_EXCLUSIVE));
    assert_int_equal(back_up(*state, 1, (struct past){2, "a1", NULL, 10, 0}).at, DAY + 1);
    must(fs_exists(fs_sim_fs(*state), part, &exists));
    assert_true(exists);
    must(fs_file_close(file));
    back_up(*state, 1, (struct past){3, "a1", NULL, 10, 0});
    must(fs_exists(fs_sim_fs(*state), part, &exists));
    assert_false(exists);
}

static void a_backup_leaves_room_for_its_member(void **state)
{
    const struct backup_place place = {fs_sim_fs(*state), DIRECTORY, 1, .reserve = UINT64_C(4) * FILE_SIZE};
    struct backup_made made;
    back_up(*state, 1, (struct past){2, "a1", NULL, 10, 0});
    fs_sim_set_capacity(*state, place.reserve);
    struct error *error = try_backup(&place, (struct past){3, "a1", NULL, 11, 0}, &made);
    assert_true(error_is(error, ERROR_NO_SPACE));
    error_free(error);
    must_keep(*state, "02 ");
}

/* The fifth of January 1970 was a Monday. */
static void the_last_backups_of_days_and_weeks_stay(void **state)
{
    const struct backup_place place = {fs_sim_fs(*state), DIRECTORY, 1, .daily = 3, .weekly = 3};
    struct backup_made made;
    for (int day = 2; day <= 21; day++)
        for (int i = 0; i < 2; i++)
            must(try_backup(&place, (struct past){day, "a1", NULL, 2 * day + i, 0}, &made));
    must_keep(*state, "11 18 19 20 21 ");
}

static void a_backup_with_a_wrong_date_takes_the_place_of_no_day_or_week(void **state)
{
    const struct backup_place place = {fs_sim_fs(*state), DIRECTORY, 1, .daily = 2, .weekly = 2};
    struct backup_made made;
    for (int day = 2; day <= 14; day++)
        must(try_backup(&place, (struct past){day, "a1", NULL, day, 0}, &made));
    must(try_backup(&place, (struct past){30, "a1", NULL, 15, 0}, &made));
    must_keep(*state, "11 13 14 30 ");
}

static void a_restore_with_a_higher_revision_leaves_its_source_for_a_second_try(void **state)
{
    const struct backup_place place = {fs_sim_fs(*state), DIRECTORY, 1, .spares_former_history = true};
    struct backup_made made;
    back_up(*state, 1, (struct past){2, "a1", NULL, 10, 0});
    for (int day = 3; day <= 4; day++)
        must(try_backup(&place, (struct past){day, "a1", NULL, 1000000010, 0}, &made));
    must_keep(*state, "02 04 ");
    back_up(*state, 1, (struct past){5, "a1", NULL, 1000000010, 0});
    must_keep(*state, "05 ");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_series_outlives_members_and_compactions),
        TEST(clusters_share_a_directory),
        TEST(backups_that_were_handed_over_expire_with_those_of_their_heir),
        TEST(a_cluster_that_lost_its_data_keeps_its_backups),
        TEST(a_worthless_file_takes_the_place_of_no_backup),
        TEST(only_own_backups_count_as_the_newest),
        TEST(the_file_of_another_writer_stays),
        TEST(a_backup_leaves_room_for_its_member),
        TEST(the_last_backups_of_days_and_weeks_stay),
        TEST(a_backup_with_a_wrong_date_takes_the_place_of_no_day_or_week),
        TEST(a_restore_with_a_higher_revision_leaves_its_source_for_a_second_try),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
