/* A file that is reported as written is whole, and one that is not leaves the earlier one alone. */
#include "base/buf.h"
#include "base/rng.h"
#include "fs/fs.h"
#include "fs/output_file.h"
#include "tests/unit/expect.h"

#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static int enter_folder(void **state)
{
    char name[] = "replacement-XXXXXX";
    *state = mkdtemp(name) == NULL ? NULL : realpath(name, NULL);
    return *state == NULL ? -1 : chdir(*state);
}

static int leave_folder(void **state)
{
    int result = chdir("..");
    must(fs_remove_tree(fs_real(), *state));
    free(*state);
    return result;
}

static void must_hold(const char *path, const char *text)
{
    struct buf content = {0};
    must(fs_read_file(fs_real(), path, FS_PORTION, &content));
    assert_string_equal(buf_string(&content), text);
    buf_deinit(&content);
}

static size_t count_files(void)
{
    char **names;
    size_t count;
    must(fs_list(fs_real(), ".", &names, &count));
    fs_names_free(names, count);
    return count;
}

static void must_be(struct error *error, enum error_kind kind)
{
    assert_true(error_is(error, kind));
    error_free(error);
}

static void two_writers_of_one_name_do_not_mix(void **state)
{
    (void)state;
    struct output_file slow;
    must(output_file_open(&slow, "file", 0));
    must(output_file_put(&slow, BYTES_LITERAL("slow ")));
    must(output_file_write("file", 0, BYTES_LITERAL("quick and long")));
    must(output_file_put(&slow, BYTES_LITERAL("one")));
    must_hold("file", "quick and long");
    must(output_file_close(&slow, NULL));
    must_hold("file", "slow one");
    assert_int_equal(count_files(), 1);
}

static void leftovers_are_removed_and_nothing_else(void **state)
{
    (void)state;
    const char *names[] = {"file.part", "file.tmp-0123abcd.part", "file.20260102.part", "file2.part"};
    for (size_t i = 0; i < 4; i++) must(output_file_write(names[i], 0, BYTES_EMPTY));
    must(output_file_write("file", 0, BYTES_EMPTY));
    for (size_t i = 0; i < 4; i++) assert_int_equal(access(names[i], F_OK), i < 2 ? -1 : 0);
}

static void a_write_that_fails_keeps_the_earlier_file(void **state)
{
    (void)state;
    struct rlimit before;
    must(output_file_write("file", 0, BYTES_LITERAL("old")));
    getrlimit(RLIMIT_FSIZE, &before);
    (void)signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &(const struct rlimit){4, before.rlim_max});
    struct error *error = output_file_write("file", 0, BYTES_LITERAL("too long"));
    setrlimit(RLIMIT_FSIZE, &before);
    assert_non_null(error);
    error_free(error);
    must_hold("file", "old");
    assert_int_equal(count_files(), 1);
}

static void links_are_followed_or_replaced(void **state)
{
    (void)state;
    struct stat status;
    assert_int_equal(symlink("file", "link"), 0);
    must(output_file_write("link", 0, BYTES_LITERAL("first")));
    assert_int_equal(chmod("file", 0640), 0);
    must(output_file_write("link", OUTPUT_FILE_PRIVATE, BYTES_LITERAL("second")));
    must(output_file_write("link", OUTPUT_FILE_OF_NAME, BYTES_LITERAL("third")));
    must_hold("file", "second");
    must_hold("link", "third");
    assert_int_equal(stat("file", &status), 0);
    assert_int_equal(status.st_mode & ACCESSPERMS, 0640);
}

static mode_t mode_of(const char *path)
{
    struct stat status;
    assert_int_equal(stat(path, &status), 0);
    return status.st_mode & ACCESSPERMS;
}

static void a_file_that_was_open_to_all_becomes_private(void **state)
{
    (void)state;
    FILE *stream = NULL;
    must(output_file_write("file", 0, BYTES_LITERAL("first")));
    assert_int_equal(chmod("file", 0644), 0);
    must(output_file_write("file", OUTPUT_FILE_PUBLIC, BYTES_LITERAL("no data")));
    assert_int_equal(mode_of("file"), 0644);
    must(output_file_write("file", OUTPUT_FILE_PRIVATE, BYTES_LITERAL("data")));
    assert_int_equal(mode_of("file"), 0600);

    assert_int_equal(chmod("file", 0666), 0);
    must(output_file_open_growing("file", true, &stream));
    assert_int_equal(mode_of("file"), 0600);
    must(output_file_sync_and_close(stream, "file"));
}

static void a_first_file_replaces_none(void **state)
{
    (void)state;
    struct output_file late;
    must(output_file_open(&late, "file", OUTPUT_FILE_FIRST));
    must(output_file_write("file", OUTPUT_FILE_FIRST, BYTES_LITERAL("early")));
    must_be(output_file_close(&late, NULL), ERROR_EXISTS);
    must_be(output_file_write("file", OUTPUT_FILE_FIRST, BYTES_EMPTY), ERROR_EXISTS);
    must_hold("file", "early");
}

static void a_pipe_is_written_directly(void **state)
{
    (void)state;
    char received[8] = "";
    assert_int_equal(mkfifo("pipe", 0600), 0);
    FILE *reader = fopen("pipe", "r+e");
    assert_non_null(reader);
    must(output_file_write("pipe", OUTPUT_FILE_OF_NAME, BYTES_LITERAL("text\n")));
    assert_non_null(fgets(received, sizeof(received), reader));
    assert_string_equal(received, "text\n");
    assert_int_equal(fclose(reader), 0);
}

/* Such as /proc/1/root/backups, the way from a debugging container to the files of its host. */
static void a_folder_below_proc_is_a_folder(void **state)
{
    (void)state;
    struct output_file file;
    must(output_file_write("/proc/self/cwd/file", OUTPUT_FILE_OF_NAME, BYTES_LITERAL("good")));
    must(output_file_open(&file, "/proc/self/cwd/file", OUTPUT_FILE_OF_NAME));
    must_be(output_file_close(&file, error_new(ERROR_IO, "the download fails")), ERROR_IO);
    must_hold("file", "good");
}

static void an_open_file_is_written_directly(void **state)
{
    (void)state;
    const char *folders[] = {"/dev/fd", "/proc/self/fd"};
    for (size_t i = 0; i < 2; i++) {
        char name[32], received[32] = "";
        FILE *opened = fopen("file", "w+e");
        assert_non_null(opened);
        (void)snprintf(name, sizeof(name), "%s/%d", folders[i], fileno(opened));
        must(output_file_write(name, 0, bytes_from_string(name)));
        assert_non_null(fgets(received, sizeof(received), opened));
        assert_string_equal(received, name);
        assert_int_equal(fclose(opened), 0);
    }
}

enum { STRANGER = 4002, STEPS_MAX = 4 };

/* Makes a path below the shared folder, of folders and links that are root's or a stranger's. Each link leads to a place
 * of root's, and the last one to `victim`. Returns whether the path has a stranger's link where it counts as planted. */
static bool make_path(struct rng *rng, struct buf *path, const char *home)
{
    bool is_shared = true, is_in_planted = false, is_misled = false;
    buf_printf(path, "%s%sshared", rng_chance(rng, 1, 2) ? home : ".", rng_chance(rng, 1, 2) ? "/" : "//./");
    assert_true(mkdir("shared", 0) == 0 && chmod("shared", S_ISVTX | ACCESSPERMS) == 0);
    for (uint64_t left = rng_below(rng, STEPS_MAX) + 1; left-- > 0;) {
        bool is_link = left == 0 || rng_chance(rng, 1, 2), is_theirs = rng_chance(rng, 1, 3);
        char target[2 * PATH_MAX];
        (void)snprintf(target, sizeof(target), left == 0 ? "%s/victim" : "%s/private%d", home, (int)left);
        buf_append_string(path, "/name");
        assert_true(left == 0 || mkdir(is_link ? target : buf_string(path), ACCESSPERMS) == 0);
        assert_true(!is_link || symlink(target, buf_string(path)) == 0);
        assert_true(!is_theirs || lchown(buf_string(path), STRANGER, STRANGER) == 0);
        bool is_planted = is_theirs && (is_shared || is_in_planted);
        is_misled |= is_link && is_planted;
        is_in_planted = !is_link && (is_in_planted || is_planted);
        is_shared = false;
    }
    return is_misled;
}

static struct error *grow(const char *path, bool appends)
{
    FILE *stream;
    TRY(output_file_open_growing(path, appends, &stream));
    assert_true(fputs("new", stream) >= 0);
    return output_file_sync_and_close(stream, path);
}

static void a_path_is_followed_unless_a_link_on_it_is_planted(void **state)
{
    if (geteuid() != 0) {
        print_message("skipped: only root can create the files of other users\n");
        skip();
    }

    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct rng rng;
        struct buf path = {0};
        char home[PATH_MAX];
        rng_init(&rng, seed);
        (void)snprintf(home, sizeof(home), "%s/%d", (const char *)*state, (int)seed);
        assert_true(mkdir(home, ACCESSPERMS) == 0 && chdir(home) == 0);
        must(output_file_write("victim", 0, BYTES_EMPTY));
        bool is_misled = make_path(&rng, &path, home);
        error_free(seed % 3 == 0 ? output_file_write(buf_string(&path), 0, BYTES_LITERAL("new"))
                                 : grow(buf_string(&path), seed % 3 == 1));
        must_hold("victim", is_misled ? "" : "new");
        buf_deinit(&path);
    }
    assert_int_equal(chdir(*state), 0);
}

static void a_folder_that_is_exchanged_meanwhile_misleads_nothing(void **state)
{
    (void)state;
    struct output_file file;
    assert_true(mkdir("folder", ACCESSPERMS) == 0 && mkdir("private", ACCESSPERMS) == 0);
    must(output_file_write("private/file", 0, BYTES_LITERAL("precious")));
    must(output_file_open(&file, "folder/file", 0));
    must(output_file_put(&file, BYTES_LITERAL("new")));
    assert_true(rename("folder", "moved") == 0 && symlink("private", "folder") == 0);
    must(output_file_close(&file, NULL));
    must_hold("moved/file", "new");
    must_hold("private/file", "precious");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, enter_folder, leave_folder)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(two_writers_of_one_name_do_not_mix),
        TEST(leftovers_are_removed_and_nothing_else),
        TEST(a_write_that_fails_keeps_the_earlier_file),
        TEST(links_are_followed_or_replaced),
        TEST(a_file_that_was_open_to_all_becomes_private),
        TEST(a_first_file_replaces_none),
        TEST(a_pipe_is_written_directly),
        TEST(a_folder_below_proc_is_a_folder),
        TEST(an_open_file_is_written_directly),
        TEST(a_path_is_followed_unless_a_link_on_it_is_planted),
        TEST(a_folder_that_is_exchanged_meanwhile_misleads_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
