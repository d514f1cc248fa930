/* Folders and archives, as the usual tools make them. */
#include "tools/logs/log_files.h"

#include "tests/unit/scratch_folder.h"

#include <zstd.h>

#define MAKE_LOG "seq -f '{\"level\":\"info\",\"msg\":\"%g\"}' 9000 >log; "

static struct buf told;
static uint64_t last_done, last_total, stop_at;

static void on_line(void *context, const struct log_line *line)
{
    (void)context;
    if (strstr(line->file, "cut") == NULL)
        assert_int_equal(strtoull(line->message, NULL, 10) % 9000, line->number % 9000);
}

static void on_end(void *context, const struct log_summary *summary)
{
    buf_printf(context, "%s %d%s%s\n", summary->file, (int)summary->lines,
               summary->problem != NULL ? " " : "", summary->problem != NULL ? summary->problem : "");
}

static bool claims(void *context, const char *file, struct bytes head)
{
    (void)context;
    (void)file;
    return bytes_starts_with(head, BYTES_LITERAL("mine"));
}

static void on_file(void *context, const char *file, struct bytes content)
{
    buf_printf(context, "%s claimed %zu\n", file, content.size);
}

static bool on_progress(void *context, uint64_t done, uint64_t total)
{
    (void)context;
    last_done = done;
    last_total = total;
    return stop_at == 0 || done < stop_at;
}

static const char *read_path(const char *path)
{
    buf_clear(&told);
    struct error *error = log_files_read(&path, 1,
                                         &(struct log_sink){&told, on_line, on_end, claims, on_file,
                                                            .on_progress = on_progress});
    if (error != NULL) buf_printf(&told, "error: %s", error->text);
    error_free(error);
    stop_at = 0;
    return buf_string(&told);
}

static void assert_tells(const char *path, const char *part)
{
    if (strstr(read_path(path), part) == NULL) fail_msg("%s lacks %s", buf_string(&told), part);
}

static void a_folder_is_read_in_order_and_each_file_once(void **state)
{
    (void)state;
    scratch_run(MAKE_LOG
                "mkdir -p d/m; cp log d/10.gz; gzip <log >d/2.log; ln d/2.log d/m/again; ln -s .. d/m/loop;"
                "ln -s ../.. d/m/out; mkfifo d/pipe; head -c 999999 /bin/sh >d/program;"
                "iconv -t UTF-16 log >d/wide");
    assert_string_equal(read_path("d"),
                        "d/2.log 9000\nd/10.gz 9000\n"
                        "d/m/out 0 it is a link to a folder: name it directly to have it read\n"
                        "d/pipe 0 it is a device, pipe or socket\nd/program 0 it is not text\n"
                        "d/wide 0 it is not UTF-8: save it as UTF-8, or convert it with iconv\n");
    assert_int_equal(last_done, last_total);

    stop_at = 1;
    assert_string_equal(read_path("d"), "d/2.log 9000\nerror: reading was stopped");
}

static void archives_are_read_within_each_other_and_from_pipes(void **state)
{
    (void)state;
    scratch_run(MAKE_LOG
                "d=$(printf 'a%090d/%020dz' 0 0); mkdir -p $d; gzip -c log log >$d/twice; echo mine >facts;"
                "for format in gnu posix ustar; do tar --format=$format -czf $format a0* facts; done;"
                "python3 -m zipfile -c zip log gnu; mkfifo pipe;"
                "python3 -c 'import sys, zipfile\nwith zipfile.ZipFile(sys.stdout.buffer, \"w\", 8) as z: "
                "z.write(\"log\"); z.write(\"facts\")' >pipe &");
    assert_string_equal(read_path("pipe"), "pipe:log 9000\npipe:facts claimed 5\n");
    assert_int_equal(last_total, 0);

    for (const char *const *name = (const char *[]){"gnu", "posix", "ustar", "zip", NULL}; *name != NULL;
         name++) {
        assert_tells(*name, ":a000");
        assert_tells(*name, "0z/twice 18000\n");
        assert_tells(*name, ":facts claimed 5\n");
    }
}

static void zstd_may_have_several_frames(void **state)
{
    (void)state;
    char packed[64];
    FILE *file = fopen("packed", "w");
    fwrite(packed, 1, ZSTD_compress(packed, sizeof(packed), "1\n2", 3, 1), file);
    fwrite(packed, 1, ZSTD_compress(packed, sizeof(packed), "\n3\n", 3, 1), file);
    fclose(file);
    assert_string_equal(read_path("packed"), "packed 3\n");

    scratch_run("head -c -5 packed >cut");
    assert_tells("cut", "cut 2 it is cut off");
}

static void what_cannot_be_read_is_explained(void **state)
{
    (void)state;
    scratch_run(MAKE_LOG "gzip <log | head -c -4 >cut.gz; tar c log | head -c 9999 >cut.tar; xz <log >xz;"
                         "printf LPKSHHRH >journal; echo mine >large; truncate -s 65M large;"
                         "for i in $(seq 9); do gzip log; mv log.gz log; done");
    assert_tells("cut.gz", "9000 it is cut off");
    assert_tells("cut.tar", "the archive is cut off");
    assert_tells("xz", "xz 9000\n");
    assert_tells("journal", "journalctl --file");
    assert_tells("large", "larger than 64 MB");
    assert_tells("log", "more than 8 times");
    assert_tells("missing", "error: cannot read missing");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_SCRATCH_FOLDER(a_folder_is_read_in_order_and_each_file_once),
        IN_SCRATCH_FOLDER(archives_are_read_within_each_other_and_from_pipes),
        IN_SCRATCH_FOLDER(zstd_may_have_several_frames),
        IN_SCRATCH_FOLDER(what_cannot_be_read_is_explained),
    };
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    buf_deinit(&told);
    return failures;
}
