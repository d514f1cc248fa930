/* Arbitrary bytes as a unit, an environment file, a manifest, a file of settings and a log, all on one host.
 * Whatever is found there, no text is missing, and folding a log loses no line. */
#include "base/cstring.h"
#include "tools/host/host_internal.h"
#include "tools/host/member_log.h"
#include "tools/host/run_end.h"

#include "tests/fuzz/fuzz.h"

#include "fs/output_file.h"

#include <ftw.h>

static const char *const seeds[] = {
    "[Service]\nEnvironment=A=1 \"ETCD_NAME=%H\" 'B=--data-dir /d'\nEnvironmentFile=-/etc/default/%p\n"
    "ExecStart=/usr/bin/etcd $B \\\n  --listen-client-urls=https://[::1]:${A}\nStandardError=append:/l\n",
    "[Service]\nExecStart=/bin/sh -c \"X=$(nproc) exec nice -n 1 etcd --name=\\\"${N:-a}\\\" 2>&1; true\"\n",
    "[Service]\nExecStart=docker run --rm -v /a:/b:ro -e ETCD_NAME=x etcd:v3.5 etcd --cert-file /b/c\n",
    "# a\nexport ETCD_LISTEN_CLIENT_URLS=\"http://0.0.0.0:1,\\\nunix:///s\" # b\r\nETCD_NAME = 'x'\n",
    "metadata: {name: etcd}\nspec:\n  containers:\n  - name: e\n    command: [etcd, '--data-dir=$(D)/x']\n"
    "    env: [{name: D, value: /v}]\n    volumeMounts: [{name: v, mountPath: /v, subPath: s}]\n"
    "  volumes: [{name: v, hostPath: {path: /h/}}]\n",
    "data-dir: /d\nlog-outputs: [stderr, l]\nclient-transport-security: {cert-file: c, auto-tls: y}\n",
    "2026-01-02T03:04:05.6Z stderr P {\"level\":\"warn\",\"ts\":1.5,\n2026-01-02T03:04:05.6Z stderr F "
    "\"msg\":\"a 1\"}\n"
    "{\"log\":\"2026-01-02 03:04:05.6 C | x: a 2\\n\",\"time\":\"2026-01-02T03:04:05+01:00\"}\n"
    "2026-01-02T03:04:05+0100 h k3s[1]: time=\"2026-01-02T03:04:05Z\" level=fatal msg=\"b\"\n"
    "time=\"2026-01-02 03:04:05\" level=info msg=\"{\\\"msg\\\":\\\"c\\\"}\" component=etcd\n"
    "2026-01-02T03:04:05.6+0100\tinfo\ta/b.go:1\tc\t{\"error\": \"e\", \"n\": 18446744073709551615}\npanic: "
    "x\n",
};

static char root[] = "/dev/shm/fuzz-host-XXXXXX";

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_string(out, seeds[number]);
    return true;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

static void remove_root(void)
{
    nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void check_host(struct bytes text)
{
    static const char *const files[] = {"/etc/systemd/system/etcd.service", "/etc/default/etcd",
                                        "/etc/kubernetes/manifests/etcd.yaml", "/etc/etcd/etcd.yml"};
    static bool has_root;
    if (!has_root) FUZZ_CHECK(mkdtemp(root) != NULL && atexit(remove_root) == 0);
    has_root = true;
    struct host host;
    struct arena *arena = arena_new();
    host_init(&host, root);
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        const char *path = host_path(&host, arena, files[i]);
        output_file_make_folders(path);
        fuzz_must(output_file_write(path, 0, text));
    }
    host_scan(&host);
    for (size_t i = 0; i < host.count; i++) {
        const struct host_member *member = &host.members[i];
        const char *data = member->settings[HOST_DATA_DIR];
        FUZZ_CHECK(member->settings[HOST_NAME][0] != 0 && (data[0] == 0 || string_starts_with(data, root)));
        struct host_url url = host_url_parse(arena, member->settings[HOST_LISTEN_URLS]);
        FUZZ_CHECK(strstr(host_url_text(arena, &url), "://") != NULL);
    }
    host_deinit(&host);
    arena_free(arena);
}

static void check_log(struct bytes text)
{
    struct member_log log = {0};
    member_log_parse(&log, text);
    size_t lines = log.count;
    FUZZ_CHECK(lines <= MEMBER_LOG_LINES_MAX);
    size_t run = run_first_line(&log, lines);
    FUZZ_CHECK(run_end_of(&log, run, lines, log.arena).cause != NULL &&
               run_end_before(&log, run, log.arena).sign != SIGN_NONE);
    member_log_fold(&log);
    for (size_t i = 0; i < log.count; i++) {
        FUZZ_CHECK(log.lines[i].message != NULL && log.lines[i].details != NULL &&
                   log.lines[i].count <= lines);
        lines -= log.lines[i].count;
    }
    FUZZ_CHECK(lines == 0);
    member_log_deinit(&log);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_host(bytes_of(data, size));
    check_log(bytes_of(data, size));
    return 0;
}
