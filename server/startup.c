#include "server/startup.h"

#include "api/release.h"
#include "backend/backend.h"
#include "base/arena_text.h"
#include "base/optional_call.h"
#include "base/permission.h"
#include "cluster/cluster.h"
#include "cluster/url.h"
#include "fs/fs.h"
#include "member/datadir.h"
#include "server/log/logging.h"
#include "server/process/allocator.h"
#include "wal/wal.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

struct error *startup_open_log(const struct options *options, const struct logger **logger)
{
    struct logging_options log = {
        .outputs = options->log_outputs,
        .format = strcmp(options->logger, "capnslog") == 0      ? LOGGING_CAPNSLOG
                  : strcmp(options->log_format, "console") == 0 ? LOGGING_CONSOLE
                                                                : LOGGING_JSON,
        .rotation = options->enable_log_rotation ? options->log_rotation_config_json : NULL,
    };
    if (!logging_parse_level(options->log_level, &log.level))
        return error_new(ERROR_INVALID, "unrecognized level: \"%s\"", options->log_level);
    return logging_open(&log, logger);
}

struct error *startup_inspect_data_dir(const char *path, const struct logger *logger, bool *has_member)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;
    bool is_unfinished = false;
    *has_member = false;
    if (directory == NULL && errno != ENOENT)
        return permission_explain(error_system(errno, "failed to list data directory %s", path), path,
                                  PERMISSION_READ);
    while (directory != NULL && (entry = readdir(directory)) != NULL) {
        if (strcmp(entry->d_name, "member") == 0)
            *has_member = true;
        else if (strcmp(entry->d_name, DATADIR_UNFINISHED) == 0)
            is_unfinished = true;
        else if (entry->d_name[0] != '.' &&
                 !bytes_starts_with(bytes_from_string(entry->d_name), BYTES_LITERAL(DATADIR_SET_ASIDE)))
            log_warn(logger, "found invalid file under data directory", LOG_STRING("filename", entry->d_name),
                     LOG_STRING("data-dir", path));
    }
    if (directory != NULL) closedir(directory);
    if (is_unfinished)
        return error_new(ERROR_INVALID,
                         "`etcdutl restore` has not finished replacing the files in %s: run it again", path);
    log_info(logger, *has_member ? "server has already been initialized" : "Initialize and start etcd server",
             LOG_STRING("data-dir", path), LOG_STRING("dir-type", *has_member ? "member" : "empty"));
    return NULL;
}

/* A limit counts address space, not pages in use. So under a limit only the database is locked, as by etcd. */
void startup_lock_memory(const struct options *options, const struct logger *logger)
{
    struct rlimit limit;
    if (!options->memory_mlock) return;
    fs_real_lock_maps();
    if (getrlimit(RLIMIT_MEMLOCK, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY) return;

    if (OPTIONAL_CALL(OPTIONAL_MLOCKALL, mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT)) == 0)
        allocator_memory_is_locked();
    else
        log_warn(logger, "--memory-mlock locks only the database, because the system refuses mlockall",
                 LOG_STRING("error", strerror(errno)));
}

struct error *startup_check_locked_memory(void)
{
    int failure = fs_real_take_lock_failure();
    if (failure == 0) return NULL;
    return error_system(failure, "--memory-mlock: the system refuses to lock memory (`ulimit -l` must be "
                                 "more than the size of the database)");
}

struct error *startup_defragment(const struct options *options, struct backend *backend,
                                 const struct logger *logger)
{
    uint64_t threshold = options->bootstrap_defrag_threshold_megabytes << 20;
    uint64_t size = backend_size(backend), in_use = backend_size_in_use(backend);
    bool is_fatal = false;
    if (threshold == 0 || backend_damage(backend) != NULL) return NULL;
    if (size - in_use < threshold) {
        log_info(logger, "Skipping defragmentation", LOG_UINT("current-db-size-bytes", size),
                 LOG_SIZE("current-db-size", size), LOG_UINT("current-db-size-in-use-bytes", in_use),
                 LOG_SIZE("current-db-size-in-use", in_use),
                 LOG_UINT("bootstrap-defrag-threshold-bytes", threshold),
                 LOG_SIZE("bootstrap-defrag-threshold", threshold));
        return NULL;
    }
    struct error *error = backend_defragment(backend, &is_fatal);
    if (error_is(error, ERROR_NO_SPACE) && !is_fatal) {
        log_warn(logger, "starting without defragmentation", LOG_STRING("error", error->text));
        error_free(error);
        return NULL;
    }
    if (error == NULL) error = backend_refresh(backend);
    return error == NULL ? NULL : error_wrap(error, "defragmentation at startup");
}

struct error *startup_choose_version(const struct options *options, struct backend *backend,
                                     struct version joined, const char **version)
{
    struct version stored;
    TRY(cluster_stored_version(backend, &stored));
    const struct release *release = release_for_setting(options->max_cluster_version);
    if (!release->is_later)
        release = release_for_cluster(version_compare(stored, joined) > 0 ? stored : joined);
    *version = release->version;
    return NULL;
}

bool startup_has_log(const struct options *options)
{
    struct datadir directory;
    bool exists = false;
    datadir_init(&directory, options->data_dir, options->wal_dir);
    error_free(wal_exists(fs_real(), directory.wal, &exists)); /* the start reports it */
    datadir_deinit(&directory);
    return exists;
}

const char *startup_name_failure(const struct error *error, bool is_bootstrapping)
{
    if (error->kind == ERROR_CORRUPT) return "the member's data is damaged or incomplete";
    if (error->kind == ERROR_NO_SPACE) return "the disk is full";
    if (error->system == EADDRINUSE || error->system == EADDRNOTAVAIL) return "cannot listen on an address";
    if (error->system == EACCES || error->system == EPERM || error->system == EROFS)
        return "permission denied";
    if (is_bootstrapping) return "discovery failed";
    return error->kind == ERROR_FENCED ? "the member is fenced" : "the member cannot start";
}

void startup_log_urls(const struct logger *logger, const char *message, const char *key, const char *list)
{
    struct cluster_urls urls = {0};
    struct error *error = cluster_urls_parse(list, &urls);
    if (error == NULL)
        log_info(logger, message, LOG_STRINGS(key, (const char *const *)urls.items, urls.count));
    error_free(error); /* binding reports the error */
    cluster_urls_deinit(&urls);
}

void startup_log_quota(const struct options *options, const struct logger *logger)
{
    uint64_t quota = options_quota(options);
    if (quota == 0)
        log_info(logger, "disabled backend quota", LOG_STRING("quota-name", "v3-applier"),
                 LOG_INT("quota-size-bytes", options->quota_backend_bytes));
    else
        log_info(logger,
                 options->quota_backend_bytes == 0 ? "enabled backend quota with default value"
                                                   : "enabled backend quota",
                 LOG_STRING("quota-name", "v3-applier"), LOG_UINT("quota-size-bytes", quota),
                 LOG_SIZE("quota-size", quota));
}

void startup_log_end(const struct options *options, const struct logger *logger, const char *message)
{
    struct cluster_urls peer = {0}, client = {0};
    error_free(cluster_urls_parse(options->initial_advertise_peer_urls, &peer)); /* validated at startup */
    error_free(cluster_urls_parse(options->advertise_client_urls, &client));
    log_info(logger, message, LOG_STRING("name", options->name), LOG_STRING("data-dir", options->data_dir),
             LOG_STRINGS("advertise-peer-urls", (const char *const *)peer.items, peer.count),
             LOG_STRINGS("advertise-client-urls", (const char *const *)client.items, client.count));
    cluster_urls_deinit(&peer);
    cluster_urls_deinit(&client);
}

const char *startup_name_disk(const struct options *options, struct arena *arena)
{
    struct datadir directory;
    struct stat status;
    char target[PATH_MAX] = "";
    datadir_init(&directory, options->data_dir, options->wal_dir);
    bool is_known = stat(directory.database, &status) == 0 || stat(directory.snap, &status) == 0;
    datadir_deinit(&directory);
    if (!is_known) return NULL;

    const char *number = arena_printf(arena, "%u:%u", major(status.st_dev), minor(status.st_dev));
    if (readlink(arena_printf(arena, "/sys/dev/block/%s", number), target, sizeof(target) - 1) < 0)
        return arena_printf(arena, "device %s", number);
    return arena_printf(arena, "/dev/%s (%s)", basename(target), number);
}
