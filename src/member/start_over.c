#include "member/start_over.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/error_combine.h"
#include "base/log_code.h"
#include "base/wire.h"
#include "fs/content.h"
#include "fs/files.h"
#include "member/first_log.h"
#include "member/marker_files.h"
#include "raft/codec.h"
#include "wal/names.h"
#include "wal/snap.h"
#include "wal/wal_salvage.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

enum { SMALL_FILE_BYTES = 1 << 20 }; /* bytes */

/* The data directory, and what is known about its member. */
struct site {
    const struct member_options *options;
    struct fs *fs;
    struct arena *arena;
    struct member member; /* holds the paths and ids, but is never opened */
    char *database;       /* the database's path, with links resolved */
    const char *decision_path, *kept_data, *kept_log;
    struct fs_file **locks;
    size_t lock_count;
    struct cluster *cluster;
    uint64_t cluster_index; /* `cluster` was read from a database or snapshot at this index */
};

static void site_init(struct site *site, const struct member_options *options)
{
    *site = (struct site){.options = options, .fs = options->fs, .arena = arena_new()};
    struct datadir *directory = &site->member.directory;
    datadir_init(directory, options->data_directory, options->wal_directory);
    site->member.wal_options = (struct wal_options){.fs = site->fs,
                                                    .logger = &log_discard,
                                                    .segment_size = options->wal_segment_size,
                                                    .no_direct_io = true};
    site->database = fs_follow_links(site->fs, directory->database);
    site->decision_path = arena_printf(site->arena, "%s/starting-over", directory->member);
    site->kept_data = arena_printf(site->arena, "%s.abandoned", site->database);
    site->kept_log = arena_printf(site->arena, "%s/abandoned.tmp", directory->wal);
}

static void site_deinit(struct site *site)
{
    for (size_t i = 0; i < site->lock_count; i++) error_free(fs_file_close(site->locks[i]));
    cluster_free(site->cluster);
    datadir_deinit(&site->member.directory);
    free(site->database);
    arena_free(site->arena);
}

static struct error *lock(struct site *site, const char *path, enum fs_lock kind)
{
    struct fs_file *file = NULL;
    struct error *error = fs_open(site->fs, path, FS_WRITE, &file);
    if (error != NULL) return error_ignore(ERROR_NOT_FOUND, error);
    ARRAY_ADD_IN(site->arena, site->locks, site->lock_count, file);
    return fs_file_lock(file, kind);
}

static struct error *lock_data(struct site *site)
{
    struct fs_listing log;
    TRY(lock(site, site->database, FS_LOCK_EXCLUSIVE));
    TRY(fs_list_in(site->fs, site->member.directory.wal, site->arena, &log));
    for (size_t i = 0; i < log.count; i++)
        if (string_ends_with(log.names[i], ".wal")) TRY(lock(site, log.paths[i], FS_LOCK_SEGMENT));
    return NULL;
}

static struct error *sync_parent_folder(const struct site *site, const char *path)
{
    char *folder = fs_parent(path);
    struct error *error = fs_sync_directory(site->fs, folder);
    free(folder);
    return error;
}

/* Returns the temporary name that the file or folder `path` has until it is complete. */
static const char *temporary_path_of(const struct site *site, const char *path)
{
    return arena_printf(site->arena, "%s.tmp", path);
}

static struct error *rename_into_place(const struct site *site, const char *path)
{
    TRY(fs_rename(site->fs, temporary_path_of(site, path), path));
    return sync_parent_folder(site, path);
}

/* ---- replacing the files; each step can be repeated ---- */

/* Moves the segments or snapshots in a folder. Snapshots are copied if the database is on another volume. */
static struct error *move_numbered_files(const struct site *site, const char *from, const char *to)
{
    struct fs_listing files;
    TRY(datadir_make_folder(site->fs, to));
    TRY(fs_list_in(site->fs, from, site->arena, &files));
    for (size_t i = 0; i < files.count; i++) {
        if (!names_parse_hex(files.names[i], &(uint64_t){0})) continue;
        const char *moved = arena_printf(site->arena, "%s/%s", to, files.names[i]);
        struct error *error = fs_rename(site->fs, files.paths[i], moved);
        if (error != NULL && error->system != EXDEV) return error;
        if (call_succeeds(error)) continue;

        struct buf content = {0};
        error_free(
            /* Ignore read errors, because this may be the damaged file. */
            fs_read_file(site->fs, files.paths[i], SMALL_FILE_BYTES, &content));
        TRY(fs_write_file(site->fs, moved, FS_CREATE, arena_take_bytes(site->arena, &content)));
        TRY(sync_parent_folder(site, moved));
        TRY(fs_remove(site->fs, files.paths[i]));
    }
    TRY(fs_settle_directory(site->fs, to));
    return fs_sync_directory(site->fs, from);
}

static struct error *replace_log(const struct site *site, struct bytes metadata)
{
    const char *folder = site->member.directory.wal;
    bool is_kept = false, is_made = false;
    TRY(fs_exists(site->fs, site->kept_log, &is_kept));
    if (!is_kept) {
        TRY(move_numbered_files(site, folder, temporary_path_of(site, site->kept_log)));
        TRY(rename_into_place(site, site->kept_log));
    }

    struct wal *wal = NULL;
    TRY(wal_exists(site->fs, folder, &is_made));
    if (is_made) return fs_sync_directory(site->fs, folder);
    TRY(wal_create(&site->member.wal_options, folder, metadata, &wal));
    return wal_close(wal);
}

static struct error *replace_database(const struct site *site)
{
    bool is_kept = false, is_made = false;
    TRY(fs_exists(site->fs, site->kept_data, &is_kept));
    if (!is_kept) {
        const char *snap = arena_printf(site->arena, "%s/snap", temporary_path_of(site, site->kept_data));
        const char *moved = arena_printf(site->arena, "%s/db", snap);
        TRY(move_numbered_files(site, site->member.directory.snap, snap));
        TRY(error_ignore(ERROR_NOT_FOUND, fs_rename(site->fs, site->database, moved)));
        TRY(sync_parent_folder(site, moved));
        TRY(rename_into_place(site, site->kept_data));
    }

    const struct backend_options options = {.initial_map_size = SMALL_FILE_BYTES, .logger = &log_discard};
    struct backend *backend = NULL;
    TRY(fs_exists(site->fs, site->database, &is_made));
    if (is_made) return sync_parent_folder(site, site->database);
    TRY(fs_remove_tree(site->fs, temporary_path_of(site, site->database)));
    TRY(backend_open(site->fs, temporary_path_of(site, site->database), &options, &backend));
    TRY(backend_close(backend));
    return rename_into_place(site, site->database);
}

/* Replaces the log and the database, as member/starting-over demands. The new log is created before the old
 * database is moved away, so the directory never looks like that of a new member. */
static struct error *carry_out(struct site *site)
{
    struct buf content = {0};
    struct error *error = fs_read_file(site->fs, site->decision_path, SMALL_FILE_BYTES, &content);
    struct bytes metadata = arena_take_bytes(site->arena, &content);
    if (error != NULL) return error;

    assert(site->member.backend == NULL && site->member.wal == NULL);
    /* Lock member/starting-over too, because the other locked files are replaced along the way. */
    TRY(lock(site, site->decision_path, FS_LOCK_EXCLUSIVE));
    TRY(lock_data(site));
    TRY(sync_parent_folder(site, site->decision_path));
    TRY(replace_log(site, metadata));
    TRY(replace_database(site));
    TRY(marker_set(&site->member, NODE_MARK_DIVERGED, false));
    TRY(marker_set(&site->member, NODE_MARK_AGREED, false));
    TRY(fs_remove(site->fs, site->decision_path));
    return sync_parent_folder(site, site->decision_path);
}

struct error *start_over_resume(const struct member_options *options)
{
    struct site site;
    bool is_decided = false;
    site_init(&site, options);
    error_free(
        fs_exists(site.fs, site.decision_path, &is_decided)); /* member_open explains an unreadable folder */
    struct error *error = is_decided ? carry_out(&site) : NULL;
    site_deinit(&site);
    return error == NULL ? NULL : error_wrap(error, "set the damaged data aside");
}

/* ---- finding the member and its peers; any file may be unreadable ---- */

static void read_database(struct site *site)
{
    const struct backend_options options = {.initial_map_size = SMALL_FILE_BYTES,
                                            .read_only = true,
                                            .logger = &log_discard};
    struct backend *backend = NULL;
    if (!call_succeeds(backend_open(site->fs, site->database, &options, &backend))) return;
    if (call_succeeds(cluster_load(site->cluster, backend)))
        site->cluster_index = backend_consistent_index(backend);
    error_free(backend_close(backend));
}

static void read_snapshot(struct site *site)
{
    const struct snap_options options = {.fs = site->fs, .logger = &log_discard};
    struct raft_snapshot snapshot = {0};
    bool found = false;
    error_free(snap_load_newest(&options, site->member.directory.snap, NULL, &snapshot, &found));
    if (found) error_free(cluster_snapshot_read(site->cluster, &snapshot, &found));
    if (found) site->cluster_index = snapshot.index;
    raft_snapshot_deinit(&snapshot);
}

static void read_record(void *context, const struct wal_salvaged *record)
{
    struct site *site = context;
    /* Accept the first ids found even if their record is unchecked, because the peers will verify them. */
    bool has_first_ids = record->type == WAL_METADATA && site->member.id == 0;
    if (!record->is_checked && !has_first_ids) return;

    struct wire_reader reader = wire_reader_of(record->data);
    for (struct wire_field field; record->type == WAL_METADATA && wire_next(&reader, &field);) {
        if (field.number == 1) site->member.id = field.value;
        if (field.number == 2) site->member.cluster_id = field.value;
    }
    if (record->entry_type != RAFT_ENTRY_CONF_CHANGE || record->index <= site->cluster_index) return;

    struct raft_conf_change encoded = {0};
    struct cluster_change change = {0};
    if (call_succeeds(raft_decode_conf_change(&encoded, record->data)) &&
        call_succeeds(cluster_change_parse(&encoded, &change)) &&
        cluster_check_change(site->cluster, &change) == API_OK)
        cluster_apply_change(site->cluster, NULL, &change);
    cluster_change_deinit(&change);
}

static void skip_fault(void *context, uint64_t offset)
{
    (void)context;
    (void)offset;
}

static void read_log(struct site *site)
{
    struct fs_listing log;
    error_free(fs_list_in(site->fs, site->member.directory.wal, site->arena, &log));
    for (size_t i = 0; i < log.count; i++) {
        struct fs_content content;
        if (!string_ends_with(log.names[i], ".wal")) continue;
        if (!call_succeeds(fs_content_open(site->fs, log.paths[i], false, &content))) continue;
        (void)wal_salvage(content.bytes, &(const struct wal_salvage_visitor){read_record, skip_fault, site});
        fs_content_close(&content);
    }
}

static void add_urls(struct cluster_urls *urls, const struct cluster_urls *more)
{
    for (size_t i = 0; i < more->count; i++) cluster_urls_append(urls, bytes_from_string(more->items[i]));
}

/* Collects the peer URLs of the other members. If the log has lost this member's id, also finds that id by
 * the member's own peer URLs. */
static void list_peers(struct site *site, struct cluster_urls *peers)
{
    const struct member_options *options = site->options;
    struct cluster_urls own = {0};
    uint64_t *id = &site->member.id;
    error_free(cluster_urls_parse(options->initial_advertise_peer_urls, &own));
    for (size_t i = 0; i < cluster_member_count(site->cluster); i++) {
        const struct cluster_member *listed = cluster_member_at(site->cluster, i);
        if (*id == 0 && cluster_urls_equal(&listed->peer_urls, &own)) *id = listed->id;
        if (*id != listed->id) add_urls(peers, &listed->peer_urls);
    }
    if (*id == 0) *id = cluster_member_id(options->sha1, &own, options->initial_cluster_token);
    cluster_urls_deinit(&own);

    /* Fall back on --initial-cluster only if no other member, present or removed, is known. After
     * --force-new-cluster, the flags name a cluster that has the same ids, but other data. */
    if (peers->count > 0 || cluster_removed_count(site->cluster) > 0) return;
    struct cluster_initial initial = {0};
    error_free(cluster_initial_parse(options->initial_cluster, &initial));
    for (size_t i = 0; i < initial.count; i++)
        if (strcmp(initial.items[i].name, options->name) != 0) add_urls(peers, &initial.items[i].peer_urls);
    cluster_initial_deinit(&initial);
}

/* ---- deciding whether to start over ---- */

static struct error *check_may_start_over(struct site *site, start_over_ask *ask, void *context)
{
    struct member *member = &site->member;
    bool has_log = false, has_volume = strcmp(site->database, member->directory.database) == 0;
    if (site->options->force_new_cluster) return error_new(ERROR_INVALID, "--force-new-cluster is set");
    TRY(wal_exists(site->fs, member->directory.wal, &has_log));
    if (!has_volume) TRY(fs_exists(site->fs, site->database, &has_volume));
    if (!has_log || !has_volume) return error_new(ERROR_INVALID, "one of its volumes may not be mounted");

    site->cluster = cluster_new(&(const struct cluster_options){.max_learners = CLUSTER_MEMBERS_MAX});
    read_database(site);
    if (site->cluster_index == 0) read_snapshot(site);
    read_log(site);
    TRY(lock_data(site));

    struct cluster_urls peers = {0};
    list_peers(site, &peers);
    struct error *error =
        peers.count == 0 ? error_new(ERROR_INVALID, "it knows of none")
                         : ask(context, &peers, member->id, &member->cluster_id, &member->recovery.origin);
    cluster_urls_deinit(&peers);
    return error != NULL ? error : marker_load_fence(member, UINT64_MAX);
}

static struct error *record_decision(const struct site *site, const char *reason)
{
    log_warn(site->options->logger, "the WAL is damaged; starting over with a copy from the other members",
             LOG_STRING("error", reason), LOG_STRING("kept-data-dir", site->kept_data),
             LOG_STRING("kept-wal-dir", site->kept_log), LOG_CODE(LOG_DAMAGED));
    const char *const former[] = {site->kept_data, site->kept_log};
    for (size_t i = 0; i < ARRAY_COUNT(former); i++) {
        TRY(fs_remove_tree(site->fs, former[i]));
        TRY(sync_parent_folder(site, former[i]));
    }
    TRY(marker_raise_fence(&site->member));
    TRY(marker_save_origin(&site->member));

    struct buf metadata = {0};
    member_encode_metadata(&metadata, site->member.id, site->member.cluster_id);
    TRY(fs_write_file(site->fs, temporary_path_of(site, site->decision_path), FS_CREATE | FS_TRUNCATE,
                      arena_take_bytes(site->arena, &metadata)));
    return rename_into_place(site, site->decision_path);
}

struct error *start_over(const struct member_options *options, start_over_ask *ask, void *context,
                         const char *reason)
{
    struct site site;
    site_init(&site, options);
    /* An earlier decision stands: deciding again would remove the files that it has just set aside. */
    bool is_decided = false;
    struct error *error = fs_exists(site.fs, site.decision_path, &is_decided);
    if (error == NULL && !is_decided) error = check_may_start_over(&site, ask, context);
    if (error == NULL && !is_decided) error = record_decision(&site, reason);
    site_deinit(&site);
    if (error != NULL) return error_wrap(error, "this member cannot get its data from the other members");
    return start_over_resume(options);
}
