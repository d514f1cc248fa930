#include "server/confinement.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/path_call.h"
#include "fs/fs.h"
#include "member/datadir.h"
#include "net/address.h"
#include "server/process/file_broker.h"
#include "server/process/landlock.h"
#include "server/process/syscall_filter.h"
#include "server/server_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CREATED_FOLDERS_MAX = 16 };

/* ---- recording and logging what the sandbox blocks ---- */

/* A system call and a path that the sandbox has blocked, kept in shared memory until the control loop logs
 * them. They are detected where logging is unsafe: in signal handlers, in forked processes and under the
 * log's lock. */
static struct refusals {
    _Atomic(const char *) call;
    enum { PATH_FREE, PATH_BEING_WRITTEN, PATH_WAITING } _Atomic state;
    bool is_write;
    char path[PATH_MAX];
} * refusals;

static void note_blocked_syscall(const char *name)
{
    atomic_store(&refusals->call, name);
}

/* Whether the file's permissions allow the access, which means that Landlock denied it. access() ignores Landlock. */
static bool is_permitted(const char *path, bool is_write)
{
    if (access(path, is_write ? W_OK : R_OK) == 0) return true;
    if (errno != ENOENT || !is_write) return false;
    char *folder = fs_parent(path);
    bool is_open = access(folder, W_OK | X_OK) == 0;
    free(folder);
    return is_open;
}

static void note_blocked_path(const char *path, bool is_write)
{
    __typeof__(atomic_load(&refusals->state)) expected = PATH_FREE;
    if (!is_permitted(path, is_write) ||
        !atomic_compare_exchange_strong(&refusals->state, &expected, PATH_BEING_WRITTEN))
        return;
    snprintf(refusals->path, sizeof(refusals->path), "%s", path);
    refusals->is_write = is_write;
    atomic_store(&refusals->state, PATH_WAITING);
}

/* The member's data directory. Its files are always opened directly, even if the broker covers a folder above them. */
static struct datadir own_data;

static bool is_within(const char *path, const char *folder)
{
    size_t size = strlen(folder);
    return strncmp(path, folder, size) == 0 && (path[size] == '/' || path[size] == 0);
}

/* Performs a file operation through the broker process if that covers the path, and otherwise directly.
 * Trying the direct call first would cause a kernel audit record for each access that Landlock denies. */
static int route_call(const struct path_call *call)
{
    int result;
    bool is_data = is_within(call->path, own_data.member) || is_within(call->path, own_data.wal);
    if (!is_data && file_broker_covers(call) && file_broker_ask(call, &result)) return result;

    result = path_call_make(call);
    if (result >= 0 || errno != EACCES) return result;
    note_blocked_path(call->path, call->operation != PATH_OPEN || (call->flags & O_ACCMODE) != O_RDONLY);
    errno = EACCES;
    return -1;
}

static bool may_log_again(int64_t *told)
{
    if (*told != 0 && clock_monotonic() - *told < MINUTE) return false;
    *told = clock_monotonic();
    return true;
}

void confinement_log_refusals(const struct logger *logger)
{
    static int64_t call_told, path_told;
    if (refusals == NULL) return;

    const char *call = atomic_exchange(&refusals->call, NULL);
    if (call != NULL && may_log_again(&call_told))
        log_error(logger,
                  "the sandbox (--confine) blocked a system call that this server never makes; unless a "
                  "preloaded library needs it, suspect an attack",
                  LOG_STRING("system-call", call), LOG_STRING("to-turn-off", "--confine=false"));

    if (atomic_load(&refusals->state) != PATH_WAITING) return;
    if (may_log_again(&path_told))
        log_error(logger,
                  "the sandbox (--confine) blocked access to a file, because its path has pointed somewhere "
                  "else since startup or etcd-files and its spare were both killed; restart the member",
                  LOG_STRING("path", refusals->path),
                  LOG_STRING("access", refusals->is_write ? "write" : "read"),
                  LOG_STRING("to-turn-off", "--confine=false"));
    atomic_store(&refusals->state, PATH_FREE);
}

/* ---- read access ---- */

/* Allows reading the folder of a loaded library. Name resolution loads modules from beside the C library, and a
 * preloaded library may have files of its own. */
static int allow_library_folder(struct dl_phdr_info *library, size_t size, void *rules)
{
    (void)size;
    if (strchr(library->dlpi_name, '/') == NULL) return 0;
    char *folder = fs_parent(library->dlpi_name);
    landlock_allow_read(rules, folder);
    free(folder);
    return 0;
}

static void allow_system_files(struct landlock *rules)
{
    /* Allow all of /etc: its files get replaced, and a rule for a single file would not cover the
     * replacement. */
    static const char *const fixed[] = {"/etc",
                                        "/usr",
                                        "/lib",
                                        "/lib64",
                                        "/nix/store",
                                        "/gnu/store",
                                        "/proc",
                                        "/proc/self/exe",
                                        "/sys",
                                        "/dev/null",
                                        "/dev/random",
                                        "/dev/urandom",
                                        "/run/systemd",
                                        "/run/NetworkManager",
                                        "/run/resolvconf",
                                        "/var/lib/sss/mc",
                                        "/var/lib/ca-certificates",
                                        "/var/lib/libvirt/dnsmasq"};
    static const char *const linked[] = {"/etc/resolv.conf",   "/etc/hosts",
                                         "/etc/nsswitch.conf", "/etc/localtime",
                                         "/etc/ssl/cert.pem",  "/etc/ssl/certs/ca-certificates.crt"};
    static const char *const variables[] = {"SSL_CERT_FILE",
                                            "SSL_CERT_DIR",
                                            "OPENSSL_CONF",
                                            "OPENSSL_MODULES",
                                            "TZ",
                                            "TZDIR",
                                            "HOSTALIASES",
                                            "LD_LIBRARY_PATH",
                                            "OTEL_EXPORTER_OTLP_CERTIFICATE",
                                            "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE",
                                            "OTEL_EXPORTER_OTLP_CLIENT_KEY",
                                            "OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE",
                                            "OTEL_EXPORTER_OTLP_TRACES_CLIENT_CERTIFICATE",
                                            "OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY"};

    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++) landlock_allow_read(rules, fixed[i]);
    for (size_t i = 0; i < ARRAY_COUNT(linked); i++) landlock_allow_read_linked(rules, linked[i]);
    for (size_t i = 0; i < ARRAY_COUNT(variables); i++) {
        const char *value = getenv(variables[i]);
        char *list = mem_strdup(value == NULL ? "" : value), *rest = list;
        for (const char *path; (path = strsep(&rest, ":")) != NULL;) {
            landlock_allow_read(rules, path);
            struct stat status;
            if (stat(path, &status) == 0 && !S_ISDIR(status.st_mode))
                landlock_allow_read_renewed(rules, path);
        }
        free(list);
    }
    dl_iterate_phdr(allow_library_folder, rules);
}

static void allow_certificate_files(struct landlock *rules, const struct options *options)
{
    const struct options_tls *const sides[] = {&options->client_tls, &options->peer_tls};
    const char *const discovery[] = {options->discovery_cert, options->discovery_key,
                                     options->discovery_cacert};
    for (size_t i = 0; i < ARRAY_COUNT(sides); i++) {
        const char *const files[] = {sides[i]->cert_file,        sides[i]->key_file,
                                     sides[i]->client_cert_file, sides[i]->client_key_file,
                                     sides[i]->trusted_ca_file,  sides[i]->crl_file};
        for (size_t k = 0; k < ARRAY_COUNT(files); k++) landlock_allow_read_renewed(rules, files[k]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(discovery); i++) landlock_allow_read_renewed(rules, discovery[i]);
}

/* ---- write access ---- */

/* The folders that make_folder has created, outermost first. */
static struct {
    char *paths[CREATED_FOLDERS_MAX];
    size_t count;
} created_folders;

/* Creates a folder, because Landlock can allow only what exists. A failure is reported later, when the data are
 * opened. */
static void make_folder(struct landlock *rules, const char *folder)
{
    size_t first = created_folders.count;
    for (size_t end = 1, size = strlen(folder); end <= size && created_folders.count < CREATED_FOLDERS_MAX;
         end++) {
        if (end < size && folder[end] != '/') continue;
        char *path = mem_printf("%.*s", (int)end, folder);
        if (access(path, F_OK) != 0)
            created_folders.paths[created_folders.count++] = path;
        else
            free(path);
    }
    error_free(datadir_make_folder(fs_real(), folder));
    if (created_folders.count > first) landlock_allow_rmdir(rules, created_folders.paths[first]);
}

void confinement_undo_folders(void)
{
    while (created_folders.count > 0) {
        (void)rmdir(created_folders.paths[--created_folders.count]);
        free(created_folders.paths[created_folders.count]);
    }
}

static void allow_data_directories(struct landlock *rules, const struct server *server)
{
    datadir_init(&own_data, server->options->data_dir, server->options->wal_dir);
    make_folder(rules, own_data.root);
    landlock_allow_write(rules, own_data.root);
    if (server->options->wal_dir[0] != 0) {
        char *leftover = mem_printf("%s.tmp", own_data.wal), *parent = fs_parent(own_data.wal);
        if (!server->was_initialized) make_folder(rules, own_data.wal);
        landlock_allow_write(rules, own_data.wal);
        if (access(leftover, F_OK) == 0) landlock_allow_write(rules, parent);
        free(parent);
        free(leftover);
    }

    const char *const folders[] = {own_data.root, own_data.member, own_data.snap, own_data.wal};
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++) {
        landlock_allow_write_linked(rules, folders[i]);
        landlock_expect_writing(rules, folders[i]);
    }
}

static void allow_by_name(struct buf *writable, const char *beginning)
{
    buf_printf(writable, ",%s*", file_broker_allow(beginning));
}

/* Lets the broker open a log and its rotated copies, whose names have a time before the extension. Pipes and devices
 * are never reopened, so they need no rule. */
static void allow_log(struct buf *writable, const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode)) return;
    const char *dot = strrchr(path, '.');
    bool has_extension = dot != NULL && dot > path && dot[-1] != '/' && strchr(dot, '/') == NULL;
    char *stem = mem_printf("%.*s", (int)(has_extension ? (size_t)(dot - path) : strlen(path)), path);
    allow_by_name(writable, stem);
    free(stem);
}

static struct error *start_broker(struct buf *writable, const struct server *server)
{
    const struct options *options = server->options;
    char *list = mem_strdup(options->enable_log_rotation ? options->log_outputs : ""), *rest = list;
    for (const char *path; (path = strsep(&rest, ",")) != NULL;) allow_log(writable, path);
    free(list);
    allow_log(writable, options->audit_log_path);

    char *backups = mem_printf("%s/", options->backup_dir);
    if (options->backup_dir[0] != 0) allow_by_name(writable, backups);
    free(backups);

    for (size_t i = 0; i < server->bound_count; i++) {
        const char *socket_file = address_unix_path(server->bound[i].address);
        if (socket_file != NULL) allow_by_name(writable, socket_file);
    }
    return file_broker_start();
}

/* Allows writing to the folder for core dumps, because the kernel writes them with the process's own rights.
 * No rule is needed if core dumps are off, or go to a program or socket. */
static void allow_core_dumps(struct landlock *rules)
{
    char pattern[PATH_MAX] = "core";
    struct rlimit limit;
    if (getrlimit(RLIMIT_CORE, &limit) != 0 || limit.rlim_cur == 0) return;
    FILE *file = fopen("/proc/sys/kernel/core_pattern", "re");
    if (file != NULL) {
        (void)!fgets(pattern, sizeof(pattern), file);
        (void)fclose(file);
    }

    if (pattern[0] == '|' || pattern[0] == '@') return;
    pattern[strcspn(pattern, "%\n")] = 0;
    char *slash = strrchr(pattern, '/');
    if (slash != NULL) slash[1] = 0;
    if (access(slash != NULL ? pattern : ".", W_OK) == 0)
        landlock_allow_write(rules, slash != NULL ? pattern : ".");
}

static void add_rules(struct landlock *rules, const struct server *server)
{
    const struct options *options = server->options;
    allow_system_files(rules);
    allow_certificate_files(rules, options);
    allow_data_directories(rules, server);
    allow_core_dumps(rules);
}

void confinement_begin(const struct server *server)
{
    if (!server->options->confine) return;
    void *shared = mmap(NULL, sizeof(*refusals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    static struct refusals unshared;
    refusals = shared != MAP_FAILED ? shared : &unshared;

    struct landlock *rules = NULL;
    struct error *landlock_error = landlock_new(&rules);
    struct buf writable = {0};
    if (landlock_error == NULL) {
        add_rules(rules, server);
        buf_append_string(&writable, landlock_writable(rules));
        landlock_error = landlock_try(rules);
    }
    if (landlock_error == NULL) landlock_error = start_broker(&writable, server);
    if (landlock_error == NULL) landlock_error = landlock_enforce(rules);
    if (landlock_error == NULL) path_call_set_router(route_call);

    struct error *seccomp_error = syscall_filter_enforce(note_blocked_syscall);
    bool is_whole = landlock_error == NULL && seccomp_error == NULL;
    LOG_AT(server->logger, is_whole ? LOG_INFO : LOG_WARN,
           is_whole ? "confined the process" : "this system does not fully support the sandbox (--confine)",
           LOG_STRING("files", landlock_error == NULL ? "limited" : landlock_error->text),
           LOG_STRING("writable", landlock_error == NULL ? buf_string(&writable) : "/"),
           LOG_STRING("system-calls", seccomp_error == NULL ? "limited" : seccomp_error->text));

    if (rules != NULL) landlock_free(rules);
    buf_deinit(&writable);
    error_free(landlock_error);
    error_free(seccomp_error);
}
