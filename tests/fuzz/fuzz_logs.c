/* Arbitrary bytes as a log or an archive of logs. No text of a line is missing or has a zero, and each line is counted. */
#include "tools/logs/log_files.h"

#include "tests/fuzz/fuzz.h"

#include <sys/mman.h>
#include <unistd.h>

/* The corpus has the archives. */
static const char *const seeds[] = {
    "2026-01-02T03:04:05.6Z stderr P {\"level\":\"warn\",\"ts\":1.767323045e+09,\n2026-01-02T03:04:05.6Z "
    "stderr F \"msg\":\"\\ud83d\\udc22\",\"took\":[1]}\n",
    "{\"log\":\"2026-01-02 03:04:05.600000 C | x: "
    "a\\n\",\"time\":\"2026-01-02T03:04:05+01:00\",\"k\":{\"pod\":\"p\"}}\n",
    "> Jan  2 03:04:05 h k0s[1]: time=\"2026-01-02 03:04:05\" level=info msg=\"{\\\"msg\\\":\\\"c\\\"}\" "
    "component=etcd\r\n",
    "[pod/a/b] 2026-01-02T03:04:05.6+0100\t\033[1minfo\ta/b.go:1\tc\t{\"took\": \"e\nf\"}\npanic: "
    "x\n\t/a.go:1 +0x1\n",
    "a.log:12:raft2020/01/02 03:04:05 INFO: a\nm1 | W0102 03:04:05.678901 1 a.go:3] b\n10.0.0.1: WARN[0012] "
    "c\n",
    "__CURSOR=s\n__REALTIME_TIMESTAMP=1767323045000000\nMESSAGE=a\nPRIORITY=3\n\nFri 2026-01-02 03:04:05 CET "
    "[s=1]\n MESSAGE=b\n",
    "[Fri Jan  2 03:04:05 2026] a\n[ 1.000000] b\n1月 02 03:04:05 h systemd[1]: c\netcd-a etcd WARNING: "
    "2020/01/02 03:04:05 d\n",
    "```\n{\n \"msg\": \"a\"\n}\n1,\"{\"\"level\"\":\"\"warn\"\",\"\"msg\"\":\"\"a\"\"}\"\n{“msg”:“a>\n",
};

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_string(out, seeds[number]);
    return true;
}

static void on_line(void *context, const struct log_line *line)
{
    struct buf value = {0};
    size_t size = strlen(log_line_field(line, "took", &value));
    FUZZ_CHECK(size == value.size && bytes_find_byte(line->fields, 0) == NULL);
    FUZZ_CHECK(line->message != NULL && line->origin != NULL && line->program != NULL);
    FUZZ_CHECK(line->wall >= 0 && line->number > 0 && line->level <= LOG_FATAL);
    buf_deinit(&value);
    ++*(uint64_t *)context;
}

static void on_end(void *context, const struct log_summary *summary)
{
    uint64_t *lines = context;
    FUZZ_CHECK(summary->lines == *lines && summary->unknown <= *lines);
    *lines = 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[32];
    int file = memfd_create("log", 0);
    FUZZ_CHECK(file >= 0 && (size == 0 || write(file, data, size) == (ssize_t)size));
    snprintf(path, sizeof(path), "/proc/self/fd/%d", file);

    uint64_t lines = 0;
    fuzz_must(
        log_files_read((const char *[]){path}, 1, &(struct log_sink){&lines, on_line, .on_end = on_end}));
    FUZZ_CHECK(lines == 0);
    close(file);
    return 0;
}
