/* Reads that bypass the page cache, and maps of files that cannot be read. */
#include "fs/fs.h"
#include "server/fatal_signals.h"
#include "tests/unit/expect.h"
#include "tests/unit/scratch_folder.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>

enum { SIZE = 1 << 17 };

static void a_read_from_the_device_is_short_at_the_end(void **state)
{
    (void)state;
    static _Alignas(FS_BLOCK) uint8_t data[2 * FS_BLOCK];
    struct fs_file *file = NULL;
    size_t got = 0;
    scratch_run("yes | head -c 5000 >file");
    must(fs_open(fs_real(), "file", FS_READ, &file));
    fs_file_bypass_cache(file);
    bool is_direct = fs_file_is_direct(file);
    must(fs_file_pread(file, data, sizeof(data), FS_BLOCK, &got));
    assert_int_equal(got, 5000 - FS_BLOCK);
    assert_int_equal(data[0], 'y');
    assert_int_equal(fs_file_is_direct(file), is_direct);

    /* An odd offset is refused as a block is by a file system with larger ones. */
    must(fs_file_pread(file, data, FS_BLOCK, 1, &got));
    assert_int_equal(data[0], '\n');
    must(fs_file_close(file));
}

/* Returns the status of a process that reads a map beyond the end of its file. */
static int read_truncated(bool is_ours)
{
    struct fs_file *file = NULL;
    const uint8_t *map = NULL;
    int status = 0;
    scratch_run("echo y >file");
    if (fork() != 0) return wait(&status) > 0 ? status : -1;

    setrlimit(RLIMIT_CORE, &(const struct rlimit){0});
    (void)signal(SIGBUS, SIG_DFL);
    fatal_signals_zero_unreadable_pages();
    must(fs_open(fs_real(), "file", FS_READ, &file));
    must(fs_file_map(file, SIZE, &map));
    if (!is_ours) {
        fs_file_unmap(file, map, SIZE);
        map = mmap((void *)(uintptr_t)map, SIZE, PROT_READ, MAP_SHARED, open("file", O_RDONLY), 0);
    }
    _exit(map[SIZE - 1] == 0 && map[0] == 'y' ? 0 : 1);
}

static void only_bad_pages_of_our_maps_read_as_zeros(void **state)
{
    (void)state;
    assert_int_equal(read_truncated(true), 0);
    assert_int_equal(WTERMSIG(read_truncated(false)), SIGBUS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_SCRATCH_FOLDER(a_read_from_the_device_is_short_at_the_end),
        IN_SCRATCH_FOLDER(only_bad_pages_of_our_maps_read_as_zeros),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
