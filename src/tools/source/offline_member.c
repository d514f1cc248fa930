#include "tools/source/offline_member.h"

#include "api/message.h"
#include "backend/backend.h"
#include "base/container.h"
#include "base/memory.h"
#include "fs/files.h"
#include "member/member.h"
#include "member/membership.h"
#include "member/offline.h"
#include "member/preload.h"
#include "member/snapshot_file.h"
#include "raft/memory_storage.h"
#include "wal/snap.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "etcdserver.pb-c.h"

enum { UNKNOWN_MEMBER = 1, READ_SLICE = 20000 };

/* The files of a snapshot or data directory, and what was read from them. */
struct data_files {
    const struct opened *opened;
    const char *copy; /* path of a database copy to which the log is applied; NULL applies it in memory */
    struct datadir directory; /* all NULL for a snapshot file */
    char *database;
    struct raft_snapshot snapshot;
    struct wal_options log_options;
    struct wal_content log;
    uint64_t member_id, cluster_id;
};

/* ---- finding and opening the database ---- */

static struct error *find_files(struct data_files *found)
{
    const struct opened *opened = found->opened;
    assert(opened->kind != OPENED_BACKUPS);
    if (opened->kind == OPENED_LOG)
        return error_new(
            ERROR_NOT_FOUND,
            "%s is a log without a database: name the member's data directory, and this as its --wal-dir",
            opened->path);
    bool is_member =
        opened->member != NULL && datadir_find(&found->directory, opened->fs, opened->member, opened->wal);
    found->database =
        mem_strdup(opened->kind == OPENED_MEMBER && is_member ? found->directory.database : opened->path);
    return NULL;
}

static struct error *check_digest(struct fs *fs, const char *path)
{
    return snapshot_file_has_digest(fs_size_or_zero(fs, path)) ? snapshot_file_check_digest(fs, path) : NULL;
}

static struct error *open_database(const struct data_files *found, struct backend **backend)
{
    const struct backend_options options = {.read_only = true, .logger = &log_discard};
    const char *path = found->database;
    struct error *error = backend_open(found->opened->fs, path, &options, backend);
    if (!error_is(error, ERROR_LOCKED)) return error;
    error_free(error);
    return error_new(ERROR_LOCKED, "%s is in use by a running member: ask that member, with --endpoints",
                     path);
}

/* ---- reading the write-ahead log ---- */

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
    const struct member member = {.directory = found->directory, .wal_options = *options};
    bool exists = false;
    TRY(wal_exists(options->fs, found->directory.wal, &exists));
    if (!exists)
        return error_new(ERROR_NOT_FOUND,
                         "%s has no segments; if the member has a --wal-dir, give it here too",
                         found->directory.wal);

    TRY(member_find_snapshot(&member, &found->snapshot, &exists));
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
    if (error_is(error, ERROR_NOT_FOUND) && found->opened->wal[0] != '\0') return error;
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
    TRY(open_database(found, &received));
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

/* ---- starting the offline node ---- */

/* Set when a replayed entry has a clear-text password, as etcd 3.4 writes them. Only a server or a rescue can
 * hash such a password, so it is left out and the user is warned. */
static _Thread_local bool saw_clear_password;

static void note_password(struct bytes password, const uint8_t salt[16], struct buf *hash)
{
    (void)password;
    (void)salt;
    buf_append_string(hash, "*"); /* a placeholder hash that matches no password */
    saw_clear_password = true;
}

static struct node_config offline_config(const struct data_files *found)
{
    struct node_config config = member_offline_config();
    config.is_offline = true;
    if (found->copy != NULL) config.hash_password = note_password;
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
    struct error *error = check_digest(found->opened->fs, found->database);
    if (error == NULL) error = preload_begin(&preload, stored->backend);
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

static struct error *switch_to_copy(const struct data_files *found, struct offline_member *stored)
{
    const struct backend_options options = {.initial_map_size = 1 << 15,
                                            .verify_later = true,
                                            .logger = &log_discard};
    struct backend *copy = NULL;
    TRY(snapshot_file_copy(found->opened->fs, found->database, found->copy, true));
    TRY(backend_open(fs_real(), found->copy, &options, &copy));
    error_free(backend_close(stored->backend));
    stored->backend = copy;
    return NULL;
}

static struct error *open_found(struct data_files *found, struct offline_member *stored)
{
    TRY(find_files(found));
    TRY(open_database(found, &stored->backend));
    if (found->directory.root != NULL) TRY(open_directory(found, stored));
    if (found->copy != NULL) TRY(switch_to_copy(found, stored));
    return start_node(found, stored);
}

static struct error *open_member(const struct opened *opened, const char *copy, struct offline_member *stored)
{
    struct data_files found = {opened, copy, .log_options = {.fs = opened->fs, .logger = &log_discard}};
    *stored = (struct offline_member){0};
    struct error *error = open_found(&found, stored);
    if (error_is(error, ERROR_CORRUPT)) {
        struct error *fault = error;
        error =
            error_new(ERROR_CORRUPT, "%s cannot be read: %s. `etcdutl doctor` shows what can be recovered",
                      opened->path, fault->text);
        error_free(fault);
    }
    if (error != NULL) offline_member_close(stored);

    datadir_deinit(&found.directory);
    free(found.database);
    raft_snapshot_deinit(&found.snapshot);
    wal_content_deinit(&found.log);
    return error;
}

struct error *offline_member_open(const struct opened *opened, struct offline_member *stored)
{
    return open_member(opened, NULL, stored);
}

struct error *offline_member_save(const struct opened *opened, const char *path, struct buf *warning)
{
    struct offline_member stored;
    saw_clear_password = false;
    TRY(open_member(opened, path, &stored));
    struct error *error = backend_commit_active(stored.backend);
    buf_append_bytes(warning, buf_bytes(&stored.warning));
    if (saw_clear_password && warning->size == 0)
        buf_append_string(warning, "a password that is only in the log is left out");
    offline_member_close(&stored);
    return error;
}

struct error *offline_member_run(struct offline_member *stored, struct node_ready *ready)
{
    TRY(node_run(stored->node));
    node_collect(stored->node, ready);
    for (struct mail *mail = ready->fetches, *next; mail != NULL; mail = next) {
        struct node_fetch *fetch = CONTAINER(mail, struct node_fetch, mail);
        next = mail->next;
        TRY(backend_fetch(stored->backend, &fetch->pages));
        node_fetched(stored->node, fetch);
        ready->more = true;
    }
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
