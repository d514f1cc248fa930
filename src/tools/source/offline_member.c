#include "tools/source/offline_member.h"

#include "api/message.h"
#include "backend/backend.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "member/datadir.h"
#include "member/membership.h"
#include "member/offline.h"
#include "member/preload.h"
#include "member/snapshot_file.h"
#include "raft/memory_storage.h"
#include "wal/snap.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "etcdserver.pb-c.h"

enum { UNKNOWN_MEMBER = 1, SECTOR = 512, READ_SLICE = 20000 };

/* The files of a snapshot or data directory, and what was read from them. */
struct data_files {
    struct datadir directory; /* all NULL for a snapshot file */
    char *database;
    struct raft_snapshot snapshot;
    struct wal_options log_options;
    struct wal_content log;
    uint64_t member_id, cluster_id;
};

/* ---- the files ---- */

/* Finds the data directory that `path` belongs to. The path may also name the database, member/snap/db. */
static void find_directory(const char *path, struct datadir *directory)
{
    char real[PATH_MAX];
    struct stat status;
    if (realpath(path, real) == NULL) return;
    if (string_ends_with(real, "/snap/db")) *strrchr(real, '/') = 0;
    if (datadir_find(directory, fs_real(), real, NULL) && lstat(directory->database, &status) != 0)
        datadir_deinit(directory);
}

bool offline_member_is_directory(const char *path)
{
    struct datadir directory = {0};
    find_directory(path, &directory);
    bool is_one = directory.root != NULL;
    datadir_deinit(&directory);
    return is_one;
}

static bool is_gzipped(const char *path)
{
    FILE *file = fopen(path, "re");
    bool has_magic = file != NULL && getc(file) == 0x1f && getc(file) == 0x8b;
    if (file != NULL) fclose(file);
    return has_magic;
}

static struct error *find_files(const char *path, struct data_files *found)
{
    struct stat status;
    if (stat(path, &status) != 0 || access(path, R_OK) != 0) return error_system(errno, "open %s", path);

    find_directory(path, &found->directory);
    if (found->directory.root == NULL && S_ISDIR(status.st_mode))
        return error_new(ERROR_NOT_FOUND,
                         "%s is a directory, but not a data directory or an archive: it has neither "
                         "member/snap/db nor backups",
                         path);
    if (found->directory.root == NULL && !S_ISREG(status.st_mode))
        return error_new(ERROR_INVALID, "%s is not a regular file: save the snapshot to one first", path);
    if (found->directory.root == NULL && is_gzipped(path))
        return error_new(ERROR_INVALID,
                         "%s is compressed with gzip: decompress it first, for example with `gunzip -k`",
                         path);

    found->database = mem_strdup(found->directory.root != NULL ? found->directory.database : path);
    return NULL;
}

static struct error *check_digest(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0 || status.st_size % SECTOR != SNAPSHOT_DIGEST_SIZE) return NULL;
    return snapshot_file_verify(fs_real(), path, false);
}

static struct error *open_database(const char *path, struct backend **backend)
{
    const struct backend_options options = {.read_only = true, .logger = &log_discard};
    struct error *error = backend_open(fs_real(), path, &options, backend);
    if (!error_is(error, ERROR_LOCKED)) return error;
    error_free(error);
    return error_new(ERROR_LOCKED, "%s is in use by a running member: ask that member, with --endpoints",
                     path);
}

/* ---- the log ---- */

static struct error *read_ids(struct data_files *found)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    const Etcdserverpb__Metadata *metadata =
        (const void *)message_unpack(&etcdserverpb__metadata__descriptor, buf_bytes(&found->log.metadata),
                                     arena, &error);
    if (metadata != NULL) {
        found->member_id = metadata->nodeid;
        found->cluster_id = metadata->clusterid;
    }
    arena_free(arena);
    return error;
}

static struct error *read_log(struct data_files *found, uint64_t applied)
{
    const struct wal_options *options = &found->log_options;
    const struct snap_options snap = {.fs = options->fs, .logger = options->logger};
    struct wal_snapshots valid = {0};
    bool exists = false;
    TRY(wal_exists(options->fs, found->directory.wal, &exists));
    if (!exists) return error_new(ERROR_NOT_FOUND, "%s has no segments", found->directory.wal);

    TRY(wal_valid_snapshots(options, found->directory.wal, 0, &valid));
    struct error *error = snap_load_newest(&snap, found->directory.snap, &valid, &found->snapshot, &exists);
    wal_snapshots_deinit(&valid);
    if (error != NULL) return error;

    found->log.thinning =
        (struct wal_thinning){.up_to = applied, .bytes = 1, .is_needed = cluster_replays_entry};
    TRY(wal_read(options, found->directory.wal, found->snapshot.index, found->snapshot.term, &found->log));
    if (found->snapshot.index + found->log.entries.count < applied)
        return error_new(ERROR_CORRUPT, "it ends before the database");
    return read_ids(found);
}

/* Reads the log of a data directory. An unreadable log is only a warning, because the database alone is still a
 * consistent earlier state. */
static struct error *open_directory(struct data_files *found, struct offline_member *stored)
{
    stored->member_folder = mem_strdup(found->directory.member);
    struct error *error = read_log(found, backend_consistent_index(stored->backend));
    if (error != NULL) {
        buf_printf(
            &stored->warning,
            "the log cannot be read (%s), so the last changes may be missing; `etcdutl doctor` shows details",
            error->text);
        error_free(error);
        wal_content_deinit(&found->log);
        return NULL;
    }

    if (backend_consistent_index(stored->backend) >= found->snapshot.index) return NULL;

    /* Switch to the database that came with the newest snapshot. The member stopped between receiving and
     * installing it. */
    struct backend *received = NULL;
    free(found->database);
    found->database = snap_database_path(found->directory.snap, found->snapshot.index);
    TRY(open_database(found->database, &received));
    error_free(backend_close(stored->backend));
    stored->backend = received;
    return NULL;
}

static bool is_only_voter(struct backend *backend, uint64_t id)
{
    struct cluster *cluster = cluster_new(&(const struct cluster_options){.logger = &log_discard});
    struct raft_conf_state state = {0};
    error_free(cluster_load(cluster, backend)); /* node_new will report the same error */
    cluster_conf_state(cluster, &state);
    bool is_only = state.voters.count == 1 && state.voters.items[0] == id;
    raft_conf_state_deinit(&state);
    cluster_free(cluster);
    return is_only;
}

/* Returns the last index that is known to be committed. The stored commit index lags, but if the member is the only
 * voter, all its entries up to the next membership change are committed. */
static uint64_t committed_index(const struct data_files *found, struct backend *backend)
{
    uint64_t applied = backend_consistent_index(backend), committed = found->log.hard_state.commit;
    const struct raft_entries *entries = &found->log.entries;
    uint64_t last = found->snapshot.index + entries->count;
    if (committed < applied) committed = applied;
    if (committed > last) return last;
    if (!is_only_voter(backend, found->member_id)) return committed;

    for (size_t i = 0; i < entries->count; i++) {
        const struct raft_entry *entry = &entries->items[i];
        if (entry->index <= applied) continue;
        if (entry->type != RAFT_ENTRY_NORMAL) break;
        if (entry->index > committed) committed = entry->index;
    }
    return committed;
}

static void mention_uncommitted(const struct data_files *found, uint64_t committed, struct buf *warning)
{
    uint64_t left_out = found->snapshot.index + found->log.entries.count - committed;
    if (left_out == 0) return;
    buf_printf(warning,
               "%" PRIu64
               " %s at the end of the log %s left out: only other members can tell whether %s committed",
               left_out, left_out == 1 ? "entry" : "entries", left_out == 1 ? "is" : "are",
               left_out == 1 ? "it was" : "they were");
}

/* Builds an in-memory log of the committed entries that the database has not applied yet. */
static struct raft_memory_storage *log_after_database(const struct data_files *found,
                                                      struct offline_member *stored)
{
    struct raft_memory_storage *log = mem_alloc(sizeof(*log));
    uint64_t applied = backend_consistent_index(stored->backend), committed = applied;
    raft_memory_storage_init(log);
    log->compacted_index = applied;
    log->compacted_term = backend_consistent_term(stored->backend);

    if (found->log.entries.count > 0) {
        committed = committed_index(found, stored->backend);
        mention_uncommitted(found, committed, &stored->warning);
        raft_memory_storage_append(log, found->log.entries.items + (applied - found->snapshot.index),
                                   committed - applied);
    }
    raft_memory_storage_set_hard_state(log,
                                       (struct raft_hard_state){.term = raft_memory_storage_last_term(log),
                                                                .commit = committed});
    return log;
}

/* ---- the node ---- */

static struct node_config offline_config(const struct data_files *found)
{
    struct node_config config = member_offline_config();
    config.is_offline = true;
    config.member_id = found->member_id != 0 ? found->member_id : UNKNOWN_MEMBER;
    config.cluster_id = found->cluster_id;
    config.limits.quota_bytes = 0;
    config.limits.max_txn_operations = UINT32_MAX;
    config.limits.backend_memory_bytes = UINT64_MAX;
    config.limits.range_slice = READ_SLICE;
    return config;
}

static struct error *correct_members(const struct data_files *found, struct backend *backend)
{
    const struct membership_sources sources = {
        .snapshot = &found->snapshot,
        .entries = &found->log.entries,
        .wal = &found->log_options,
        .wal_directory = found->directory.wal,
        .logger = &log_discard,
    };
    if (found->member_id == 0) return NULL;
    TRY(membership_check_pair(backend, found->member_id, &sources));
    return membership_correct(backend, &sources);
}

static struct error *start_node(const struct data_files *found, struct offline_member *stored)
{
    struct preload preload = {0};
    preload_begin(&preload, stored->backend);
    struct error *error = check_digest(found->database);
    if (error == NULL) error = backend_verify(stored->backend);
    struct node_recovery recovery = {.backend = stored->backend, .keys = preload_end(&preload)};
    if (error == NULL) error = correct_members(found, stored->backend);
    if (error != NULL) {
        mvcc_stored_keys_free(recovery.keys);
        return error;
    }

    const struct node_config config = offline_config(found);
    recovery.log = log_after_database(found, stored);
    TRY(node_new(&config, &recovery, 1, 0, &stored->node));
    for (struct node_ready ready = {.more = true}; ready.more;) TRY(offline_member_run(stored, &ready));
    return NULL;
}

static struct error *open_found(const char *path, struct data_files *found, struct offline_member *stored)
{
    TRY(find_files(path, found));
    TRY(open_database(found->database, &stored->backend));
    if (found->directory.root != NULL) TRY(open_directory(found, stored));
    return start_node(found, stored);
}

struct error *offline_member_open(const char *path, struct offline_member *stored)
{
    struct data_files found = {.log_options = {.fs = fs_real(), .logger = &log_discard}};
    *stored = (struct offline_member){0};
    struct error *error = open_found(path, &found, stored);
    if (error_is(error, ERROR_CORRUPT)) {
        struct error *fault = error;
        error =
            error_new(ERROR_CORRUPT, "%s cannot be read: %s. `etcdutl doctor` shows what can be recovered",
                      path, fault->text);
        error_free(fault);
    }
    if (error != NULL) offline_member_close(stored);

    datadir_deinit(&found.directory);
    free(found.database);
    raft_snapshot_deinit(&found.snapshot);
    wal_content_deinit(&found.log);
    return error;
}

struct error *offline_member_run(struct offline_member *stored, struct node_ready *ready)
{
    TRY(node_run(stored->node));
    node_collect(stored->node, ready);
    if (ready->fetch == NULL) return NULL;
    TRY(backend_fetch(stored->backend, ready->fetch->extents, ready->fetch->count));
    node_fetched(stored->node);
    ready->more = true;
    return NULL;
}

void offline_member_close(struct offline_member *stored)
{
    if (stored->node != NULL) node_free(stored->node);
    if (stored->backend != NULL) error_free(backend_close(stored->backend));
    free(stored->member_folder);
    buf_deinit(&stored->warning);
    *stored = (struct offline_member){0};
}
