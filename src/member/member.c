#include "member/member.h"

#include "api/message.h"
#include "base/error_combine.h"
#include "member/first_log.h"
#include "member/force.h"
#include "member/marker_files.h"
#include "member/membership.h"
#include "member/preload.h"
#include "member/start_over.h"
#include "raft/memory_storage.h"
#include "wal/snap.h"

#include <assert.h>
#include <stdlib.h>

#include "etcdserver.pb-c.h"

#define FIND_THE_LOG "check --wal-dir, and if the log's volume is not mounted, mount it"
/* What --initial-advertise-peer-urls is if nobody has set it. */
#define DEFAULT_PEER_URL "http://localhost:2380"

/* Creates the database and its folders if they are missing. Begins to read the keys, unless `preload` is
 * NULL. It must then be ended after an error, too. */
static struct error *open_backend(const struct member_options *options, struct member *member,
                                  struct preload *preload)
{
    struct backend_options backend = {
        .verify_later = preload != NULL,
        .no_sync = options->no_sync,
        .logger = options->logger,
        .now = options->now,
        .now_context = options->now_context,
    };
    /* Reserve enough address space for a file that reaches its quota. */
    if (options->quota_bytes > UINT64_C(2) << 30) backend.initial_map_size = options->quota_bytes / 10 * 11;
    TRY(datadir_create(&member->directory, options->fs, options->logger));
    const char *path = member->directory.database;
    struct error *error = options->database_damage != NULL
                              ? backend_open_placeholder(options->fs, path, &backend, &member->backend)
                              : backend_open(options->fs, path, &backend, &member->backend);
    if (error == NULL && preload != NULL) error = preload_begin(preload, member->backend);
    if (error_is(error, ERROR_CORRUPT)) return error_wrap(error, "the database cannot be used");
    if (error != NULL) return error;
    log_info(options->logger, "opened backend db", LOG_STRING("path", member->directory.database));
    member->recovery.backend = member->backend;
    return NULL;
}

/* An empty file counts as none: opening it would create a database. */
static struct error *find_database(struct fs *fs, const char *path, bool *exists)
{
    struct fs_file *file = NULL;
    uint64_t size = 0;
    TRY(fs_exists(fs, path, exists));
    if (!*exists) return NULL;
    TRY(fs_open(fs, path, FS_READ, &file));
    struct error *error = fs_file_size(file, &size);
    error_free(fs_file_close(file));
    *exists = size > 0;
    return error;
}

static struct error *explain_no_database(struct fs *fs, const char *path)
{
    bool exists = false;
    TRY(fs_exists(fs, path, &exists));
    if (exists)
        return error_new(
            ERROR_NOT_FOUND,
            "database file (%s) of the backend is empty: if copying it was interrupted, copy it again", path);
    char *target = fs_follow_links(fs, path);
    struct error *error =
        strcmp(target, path) == 0
            ? error_new(ERROR_NOT_FOUND,
                        "database file (%s) of the backend is missing: if it was moved, put it back", path)
            : error_new(ERROR_NOT_FOUND,
                        "database file (%s) of the backend is a link to %s, which is missing: if its volume "
                        "is not mounted, mount it",
                        path, target);
    free(target);
    return error;
}

/* A link leads nowhere, and not because a repair was interrupted after it had set the file aside. */
static bool lacks_volume(struct fs *fs, const char *path)
{
    char *target = fs_follow_links(fs, path), *kept = mem_printf("%s" BACKEND_DAMAGED_SUFFIX, target);
    bool is_link = strcmp(target, path) != 0, has_target = false, has_kept = false;
    error_free(error_first(fs_exists(fs, target, &has_target), fs_exists(fs, kept, &has_kept)));
    free(kept);
    free(target);
    return is_link && !has_target && !has_kept;
}

/* The index of the last entry whose effects the database contains. */
static uint64_t applied_index(const struct member *member)
{
    return backend_consistent_index(member->backend);
}

/* ---- first start ---- */

/* Writes the first log. Its entries add the members of `first`. When joining a running cluster, `first` is
 * empty and the leader fills the log. */
static struct error *write_first_log(const struct cluster *first, struct member *member)
{
    struct raft_entries entries = {0};
    struct buf metadata = {0};
    bool must_sync = false;
    member_first_entries(first, &entries);
    member_encode_metadata(&metadata, member->id, member->cluster_id);
    struct raft_hard_state state = {.term = entries.count > 0, .commit = entries.count};
    struct error *error =
        wal_begin(&member->wal_options, member->directory.wal, buf_bytes(&metadata), &member->wal);
    if (error == NULL) error = wal_save(member->wal, &state, entries.items, entries.count, &must_sync);
    if (error == NULL) error = wal_publish(member->wal);
    if (error == NULL) {
        raft_memory_storage_set_hard_state(member->recovery.log, state);
        raft_memory_storage_append(member->recovery.log, entries.items, entries.count);
    }
    raft_entries_deinit(&entries);
    buf_deinit(&metadata);
    return error;
}

static struct error *check_advertised(const struct member_options *options,
                                      const struct cluster_initial *initial)
{
    const struct member_bootstrap *bootstrap = options->bootstrap;
    struct cluster_urls advertised = {0};
    bool same = false;
    struct error *error = cluster_urls_parse(options->initial_advertise_peer_urls, &advertised);
    if (error == NULL && bootstrap != NULL &&
        cluster_initial_needs_resolving(initial, options->name, &advertised))
        same = bootstrap->same_urls(bootstrap->context,
                                    &cluster_initial_find(initial, options->name)->peer_urls, &advertised);
    if (error == NULL) error = cluster_initial_check(initial, options->name, &advertised, same, NULL);
    cluster_urls_deinit(&advertised);
    return error;
}

/* Reads and checks what a first start needs, and asks nobody. Adds the members of a new cluster to `first`. */
static struct error *read_initial(const struct member_options *options, struct member *member,
                                  struct cluster_initial *initial, struct cluster *first)
{
    TRY(datadir_check_not_restoring(&member->directory, options->fs));
    struct error *error = cluster_initial_parse(options->initial_cluster, initial);
    if (error != NULL) return error_wrap(error, "error setting up initial cluster");
    if (!options->initial_cluster_exists) {
        TRY(check_advertised(options, initial));
        return cluster_bootstrap(first, initial, options->initial_cluster_token, options->sha1,
                                 &member->cluster_id);
    }

    return cluster_initial_check(initial, options->name, NULL, false, NULL);
}

struct error *member_check_new(const struct member_options *options)
{
    struct member member = {0};
    struct cluster_initial initial = {0};
    struct cluster *first = cluster_new(&(const struct cluster_options){.logger = options->logger});
    datadir_init(&member.directory, options->data_directory, options->wal_directory);
    struct error *error = read_initial(options, &member, &initial, first);
    if (error == NULL && options->initial_cluster_exists && initial.count == 1)
        error =
            error_new(ERROR_INVALID,
                      "--initial-cluster lists no cluster to join; `etcdctl member grow` prints its value");
    datadir_deinit(&member.directory);
    cluster_free(first);
    cluster_initial_deinit(&initial);
    return error;
}

static struct error *found_cluster(const struct member_options *options, struct member *member,
                                   const struct cluster_initial *initial)
{
    const struct member_bootstrap *bootstrap = options->bootstrap;
    const struct cluster_initial_member *self = cluster_initial_find(initial, options->name);
    member->id = cluster_member_id(options->sha1, &self->peer_urls, options->initial_cluster_token);
    if (bootstrap == NULL) return NULL;
    return bootstrap->check_new(bootstrap->context, initial, options->name, member->id);
}

static struct error *join_cluster(const struct member_options *options, struct member *member,
                                  const struct cluster_initial *initial, bool *has_started)
{
    const struct member_bootstrap *bootstrap = options->bootstrap;
    struct member_running running = {0};
    struct error *error = bootstrap->find_running(bootstrap->context, initial, options->name, &running);
    member->cluster_id = running.cluster_id;
    member->id = running.ids[cluster_initial_find(initial, options->name) - initial->items];
    member->recovery.origin = running.origin;
    *has_started = running.has_started;
    return error;
}

/* Refuses a new log next to an old database, whose index would hide the new entries. */
static struct error *check_is_fresh(const struct member *member)
{
    uint64_t index = backend_consistent_index(member->backend);
    if (index == 0) return NULL;
    return error_new(
        ERROR_CORRUPT,
        "the database in %s holds entries up to index %llu, but there is no log in %s: " FIND_THE_LOG,
        member->directory.snap, (unsigned long long)index, member->directory.wal);
}

/* The others know it as started. If only its log is missing, a volume may not be mounted, and it may come back. */
static struct error *refuse_emptied(const struct member_options *options, struct member *member,
                                    struct error *reason)
{
    struct error *error = open_backend(options, member, NULL);
    if (error == NULL) error = check_is_fresh(member);
    error = error == NULL ? marker_fence(member, reason->text) : error_wrap(error, "%s", reason->text);
    error_free(reason);
    return error;
}

static struct error *start_new(const struct member_options *options, struct member *member)
{
    struct cluster_initial initial = {0};
    bool has_started = false;
    struct cluster *first = cluster_new(&(const struct cluster_options){.logger = options->logger});
    struct error *error = read_initial(options, member, &initial, first);
    if (error == NULL)
        error = options->initial_cluster_exists ? join_cluster(options, member, &initial, &has_started)
                                                : found_cluster(options, member, &initial);
    if (error_is(error, ERROR_FENCED)) error = refuse_emptied(options, member, error);
    if (error == NULL) error = open_backend(options, member, NULL);
    if (error == NULL) error = check_is_fresh(member);
    if (error == NULL && has_started) error = marker_raise_fence(member);
    if (error == NULL) error = marker_load_fence(member, 0);
    if (error == NULL && options->initial_cluster_exists) error = marker_save_origin(member);
    if (error == NULL) error = write_first_log(first, member);
    if (error == NULL)
        log_info(options->logger, "starting local member", LOG_HEX("local-member-id", member->id),
                 LOG_HEX("cluster-id", member->cluster_id));
    cluster_free(first);
    cluster_initial_deinit(&initial);
    member->is_new = true;
    return error;
}

/* ---- restart ---- */

static struct error *take_metadata(struct member *member, struct bytes bytes)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    Etcdserverpb__Metadata *metadata =
        (void *)message_unpack(&etcdserverpb__metadata__descriptor, bytes, arena, &error);
    if (metadata != NULL) {
        member->id = metadata->nodeid;
        member->cluster_id = metadata->clusterid;
    } else {
        error = error_wrap(error, "the log's metadata");
    }
    arena_free(arena);
    return error;
}

/* Whether the log has all entries from the snapshot up to `index`. */
static bool log_leads_to(const struct member *member, const struct raft_snapshot *snapshot, uint64_t index)
{
    struct wal_content log = {.thinning = {.up_to = UINT64_MAX, .is_needed = cluster_replays_entry}};
    error_free(wal_read(&member->wal_options, member->directory.wal, snapshot->index, snapshot->term, &log));
    bool leads = snapshot->index + log.entries.count >= index;
    wal_content_deinit(&log);
    return leads;
}

/* etcd 3.7 reads no .snap files, and starts from the log's record of the last snapshot. An older file is still
 * preferred if the log continues from it, because it has the members (membership.h). */
static void fall_back_on_record(const struct member *member, const struct wal_snapshot *record,
                                struct raft_snapshot *snapshot)
{
    if (record->index <= snapshot->index || !record->has_conf_state) return;
    if (log_leads_to(member, snapshot, record->index)) return;

    raft_snapshot_deinit(snapshot);
    *snapshot = (struct raft_snapshot){.index = record->index, .term = record->term};
    raft_conf_state_copy(&snapshot->conf_state, &record->conf_state);
}

/* Loads the newest snapshot that the log mentions from index `since` on. */
static struct error *find_snapshot(const struct member *member, const struct snap_options *snap,
                                   uint64_t since, struct raft_snapshot *snapshot, bool *found)
{
    struct wal_snapshots valid = {0};
    TRY(wal_valid_snapshots(&member->wal_options, member->directory.wal, since, &valid));
    struct error *error = snap_load_newest(snap, member->directory.snap, &valid, snapshot, found);
    if (error == NULL && valid.count > 0 && (*found || since == 0))
        fall_back_on_record(member, &valid.items[valid.count - 1], snapshot);
    *found = snapshot->index > 0;
    wal_snapshots_deinit(&valid);
    return error;
}

/* The newest file is nearly always valid, so at first only the last segments of the log are read. */
struct error *member_find_snapshot(const struct member *member, struct raft_snapshot *snapshot, bool *found)
{
    struct snap_options snap = {.fs = member->wal_options.fs, .logger = member->wal_options.logger};
    uint64_t newest = 0;
    TRY(snap_newest_index(&snap, member->directory.snap, &newest));
    TRY(find_snapshot(member, &snap, newest, snapshot, found));
    return !*found && newest > 0 ? find_snapshot(member, &snap, 0, snapshot, found) : NULL;
}

static struct error *load_snapshot(const struct member_options *options, struct member *member,
                                   struct raft_snapshot *snapshot)
{
    bool found = false;
    struct error *error = member_find_snapshot(member, snapshot, &found);
    if (error == NULL && found) {
        log_info(options->logger, "recovered v2 store from snapshot",
                 LOG_UINT("snapshot-index", snapshot->index));
        enum raft_result result = raft_memory_storage_apply_snapshot(member->recovery.log, snapshot);
        if (result != RAFT_OK)
            error = error_new(ERROR_CORRUPT, "snapshot at index %llu: %s",
                              (unsigned long long)snapshot->index, raft_result_text(result));
    }
    member->recovery.snapshot_index = snapshot->index;
    return error;
}

/* The member as its database lists it, and as its flags describe it. */
struct standing {
    struct cluster *cluster;
    struct cluster_urls advertised;
    const struct cluster_member *own; /* NULL: it is not listed */
    bool is_at_its_address;
    bool has_chosen_address; /* the flag is not the default */
};

/* Call standing_deinit after an error, too. */
static struct error *standing_init(struct standing *standing, const struct member_options *options,
                                   const struct member *member)
{
    *standing = (struct standing){.cluster = cluster_new(&(const struct cluster_options){.logger = NULL})};
    TRY(cluster_load(standing->cluster, member->backend));
    TRY(cluster_urls_parse(options->initial_advertise_peer_urls, &standing->advertised));
    standing->own = cluster_member(standing->cluster, member->id);
    standing->is_at_its_address =
        standing->own != NULL && cluster_urls_equal(&standing->own->peer_urls, &standing->advertised);
    standing->has_chosen_address = strcmp(options->initial_advertise_peer_urls, DEFAULT_PEER_URL) != 0;
    return NULL;
}

static void standing_deinit(struct standing *standing)
{
    cluster_urls_deinit(&standing->advertised);
    cluster_free(standing->cluster);
}

/* A copy that is forced at another address is a clone, which the others never meet. */
static struct error *check_may_force(const struct member_options *options, const struct member *member,
                                     const struct standing *standing)
{
    const struct member_bootstrap *bootstrap = options->bootstrap;
    if (bootstrap == NULL || bootstrap->check_force == NULL) return NULL;
    if (cluster_is_removed(standing->cluster, member->id))
        return error_new(ERROR_INVALID,
                         "--force-new-cluster: this member was removed, and its id can never be used again. "
                         "`etcdutl rescue %s --output NEW` makes a new cluster from its data",
                         member->directory.root);
    if (!standing->is_at_its_address) return NULL;
    return bootstrap->check_force(bootstrap->context, standing->cluster, member->cluster_id, member->id);
}

/* The next member that is added would look for this one at the listed address. */
static void warn_of_address(const struct member_options *options, const struct standing *standing)
{
    struct buf listed = {0};
    cluster_urls_join(&listed, &standing->own->peer_urls);
    log_warn(options->logger,
             "the cluster lists this member at other peer URLs than it advertises; if it has moved, run "
             "`etcdctl member update`",
             LOG_STRING("listed-peer-urls", buf_string(&listed)),
             LOG_STRING("advertised-peer-urls", options->initial_advertise_peer_urls));
    buf_deinit(&listed);
}

/* Makes this member the only one (--force-new-cluster). member_begin saves the entries that do it. */
static struct error *force_alone(const struct member_options *options, struct member *member,
                                 const struct raft_snapshot *snapshot, struct wal_content *content)
{
    struct standing standing;
    uint64_t first = 0;
    struct error *error = standing_init(&standing, options, member);
    if (error == NULL) error = check_may_force(options, member, &standing);
    if (error == NULL)
        error =
            member_force_alone(member->id, applied_index(member), snapshot, content, &first, options->logger);
    if (error == NULL && !standing.is_at_its_address && standing.has_chosen_address)
        member_force_address(member->id, &standing.advertised, content);
    else if (error == NULL && !standing.is_at_its_address && standing.own != NULL)
        warn_of_address(options, &standing);
    standing_deinit(&standing);
    if (error != NULL) return error;
    member->unsaved.hard_state = content->hard_state;
    for (size_t i = 0; i < content->entries.count; i++) {
        struct raft_entry entry = content->entries.items[i];
        if (entry.index < first) continue;
        entry.data = blob_ref(entry.data);
        raft_entries_append_owned(&member->unsaved.entries, entry);
    }
    log_info(options->logger, "forcing restart member", LOG_HEX("cluster-id", member->cluster_id),
             LOG_HEX("local-member-id", member->id), LOG_UINT("commit-index", content->hard_state.commit));
    return NULL;
}

static struct error *find_force_spent(const struct member *member, const struct raft_snapshot *snapshot,
                                      const struct wal_content *content, bool *is_spent)
{
    struct member_census census;
    TRY(marker_exists(member, MARKER_FORCED, is_spent));
    if (!*is_spent) return NULL;

    TRY(member_take_census(member->id, snapshot, content, &census));
    *is_spent = !census.is_in_majority;
    return NULL;
}

static struct error *decide_on_force(const struct member_options *options, struct member *member,
                                     const struct raft_snapshot *snapshot, const struct wal_content *content)
{
    bool is_spent = false;
    if (!options->force_new_cluster) return NULL;
    TRY(find_force_spent(member, snapshot, content, &is_spent));
    member->is_forced = !is_spent;
    if (!is_spent) return NULL;

    char *advice = mem_printf("take the flag out of this member's settings. If the quorum is lost for good, "
                              "stop this member, delete %s/" MARKER_FORCED ", and start it with the flag",
                              member->directory.member);
    log_warn(options->logger,
             "ignoring --force-new-cluster, because it was left in place and the cluster has grown since",
             LOG_STRING("advice", advice));
    free(advice);
    return NULL;
}

bool member_would_ignore_force(struct fs *fs, const char *data_directory, const char *wal_directory)
{
    struct member member = {.wal_options = {.fs = fs, .logger = &log_discard}};
    struct raft_snapshot snapshot = {0};
    struct wal_content log = {.thinning = {.up_to = UINT64_MAX, .is_needed = cluster_replays_entry}};
    bool found = false, is_spent = false;
    datadir_init(&member.directory, data_directory, wal_directory);

    struct error *error = member_find_snapshot(&member, &snapshot, &found);
    if (error == NULL)
        error = wal_read(&member.wal_options, member.directory.wal, snapshot.index, snapshot.term, &log);
    if (error == NULL) error = take_metadata(&member, buf_bytes(&log.metadata));
    if (error == NULL) error = find_force_spent(&member, &snapshot, &log, &is_spent);

    wal_content_deinit(&log);
    raft_snapshot_deinit(&snapshot);
    datadir_deinit(&member.directory);
    return call_succeeds(error) && is_spent;
}

/* Whether a restore has listed this member at the address that it uses if none is given. */
static bool has_default_address(const struct member *member, const struct raft_snapshot *snapshot)
{
    struct cluster *cluster = cluster_new(&(const struct cluster_options){.logger = NULL});
    bool is_loaded = snapshot->index > 0 && call_succeeds(cluster_load(cluster, member->backend));
    const struct cluster_member *own = is_loaded ? cluster_member(cluster, member->id) : NULL;
    bool is_default =
        own != NULL && own->peer_urls.count == 1 && strcmp(own->peer_urls.items[0], DEFAULT_PEER_URL) == 0;
    cluster_free(cluster);
    return is_default;
}

/* Goes by the files that any restore leaves, also etcd's. A directory that has served without the marker
 * is left in peace, since its operator may have been relying on it for long. */
static struct error *find_unnamed(struct member *member, const struct raft_snapshot *snapshot,
                                  const struct wal_content *content, bool has_served)
{
    struct member_census census;
    TRY(marker_exists(member, MARKER_UNNAMED, &member->is_unnamed));
    if (!has_served) member->is_unnamed = has_default_address(member, snapshot);
    if (!member->is_unnamed) return NULL;

    TRY(member_take_census(member->id, snapshot, content, &census));
    member->is_unnamed = !census.has_others && !member->is_forced;
    return NULL;
}

/* Entries are durable before they are applied or count as committed, so no torn write can take them away. */
static struct error *check_log_is_whole(const struct member *member, const struct raft_snapshot *snapshot,
                                        const struct wal_content *content)
{
    uint64_t last = snapshot->index + content->entries.count, applied = applied_index(member);
    if (applied > last)
        return error_new(ERROR_CORRUPT,
                         "the log in %s ends at index %llu, but the backend holds entries up to index %llu: "
                         "more was lost than a torn write, or this is an old copy of the log, so nothing was "
                         "repaired; " FIND_THE_LOG,
                         member->directory.wal, (unsigned long long)last, (unsigned long long)applied);
    if (content->hard_state.commit <= last) return NULL;
    return error_new(
        ERROR_CORRUPT,
        "the log in %s is committed up to index %llu but ends at %llu: entries, or the snapshot that "
        "replaces them, were lost",
        member->directory.wal, (unsigned long long)content->hard_state.commit, (unsigned long long)last);
}

/* The snapshot is newer than the backend. So it was received from another member, and this member stopped
 * before the received database replaced the old one. */
static struct error *install_received(const struct member_options *options, struct member *member,
                                      const struct raft_snapshot *snapshot)
{
    bool exists = false;
    char *path = snap_database_path(member->directory.snap, snapshot->index);
    struct error *error = fs_exists(options->fs, path, &exists);
    /* The image was checked when it arrived. Check it again, because it replaces the current database. */
    if (error == NULL && exists) error = backend_check_image(options->fs, path, snapshot->index);
    if (error == NULL && exists)
        error = mvcc_stored_keys_install(member->backend, path, snapshot->index, &member->recovery.keys);
    if (error == NULL && !exists)
        error = error_new(ERROR_CORRUPT,
                          "failed to find database snapshot file (snap: snapshot file doesn't exist): the "
                          "backend %s is at index %llu, the snapshot at %llu",
                          member->directory.database,
                          (unsigned long long)backend_consistent_index(member->backend),
                          (unsigned long long)snapshot->index);
    free(path);
    return error;
}

/* A power failure may take the last commit index. Without it, the next start would not accept a snapshot of
 * the applied entries, although the segments before that may be gone by then. */
static void restore_commit(struct member *member, struct raft_hard_state *state)
{
    if (state->term == 0 || state->commit >= applied_index(member)) return;
    state->commit = applied_index(member);
    member->unsaved.hard_state = *state;
}

/* Entries without their data must not reach raft, which might send them to other members. */
static void give_to_raft(struct raft_memory_storage *log, const struct wal_content *content)
{
    raft_memory_storage_set_hard_state(log, content->hard_state);
    raft_memory_storage_append(log, content->entries.items, content->entries.count);
    if (content->thinned == 0) return;
    enum raft_result result = raft_memory_storage_create_snapshot(log, content->thinned, NULL, NULL);
    if (result == RAFT_OK) result = raft_memory_storage_compact(log, content->thinned);
    assert(result == RAFT_OK);
}

/* Brings the database in line with the snapshot and the log. */
static struct error *match_database(const struct member_options *options, struct member *member,
                                    struct preload *preload, struct membership_sources *sources)
{
    const struct raft_snapshot *snapshot = sources->snapshot;
    if (applied_index(member) < snapshot->index) {
        mvcc_stored_keys_free(preload_end(preload)); /* they are from the database that is replaced */
        TRY(install_received(options, member, snapshot));
    } else {
        member->recovery.keys = preload_end(preload);
    }
    TRY(marker_read_origin(member, &sources->origin));
    TRY(membership_check_pair(member->backend, member->id, sources));
    return membership_correct(member->backend, sources);
}

/* The placeholder stands for all committed entries, so that raft has the members that they lead to. */
static struct error *fill_placeholder(const struct member_options *options, struct member *member,
                                      const struct membership_sources *sources, uint64_t committed)
{
    struct standing standing;
    backend_set_consistent(member->backend, committed, 0);
    TRY(membership_correct(member->backend, sources));
    TRY(backend_commit_active(member->backend));
    backend_condemn(member->backend, options->database_damage);

    struct error *error = standing_init(&standing, options, member);
    bool is_voter = standing.own != NULL && !standing.own->is_learner;
    bool is_alone = member->is_forced || (is_voter && cluster_voter_count(standing.cluster) == 1);
    standing_deinit(&standing);
    if (error != NULL || !is_alone) return error;
    member->fault = MEMBER_FAULT_ONLY_DATABASE;
    return error_new(ERROR_CORRUPT, "no other voter has a database");
}

/* A database is replaced only when the log has passed all checks. */
static struct error *load_log(const struct member_options *options, struct member *member,
                              struct preload *preload, const struct raft_snapshot *snapshot,
                              struct wal_content *content)
{
    struct membership_sources sources = {
        .snapshot = snapshot,
        .entries = &content->entries,
        .wal = &member->wal_options,
        .wal_directory = member->directory.wal,
        .logger = options->logger,
    };
    content->thinning = (struct wal_thinning){
        .up_to = applied_index(member),
        .bytes = options->log_bytes != 0 ? options->log_bytes : node_limits_default().log_memory_bytes,
        .is_needed = cluster_replays_entry,
    };
    TRY(wal_open(&member->wal_options, member->directory.wal, snapshot->index, snapshot->term, &member->wal,
                 content));
    TRY(take_metadata(member, buf_bytes(&content->metadata)));
    const struct raft_entries *entries = &content->entries;
    uint64_t last_term = entries->count > 0 ? entries->items[entries->count - 1].term : snapshot->term;
    TRY(decide_on_force(options, member, snapshot, content));
    if (!member->is_forced) TRY(marker_load_fence(member, last_term));
    if (!member->is_forced) TRY(marker_load_marks(member));
    marker_check_agreement(member);
    TRY(check_log_is_whole(member, snapshot, content));
    TRY(membership_check_v2_keys(&sources, content->hard_state.commit, options->pass_over_v2_keys));
    if (options->database_damage != NULL && snapshot->index > 0 && snapshot->data == NULL)
        return error_new(ERROR_CORRUPT, "the database is damaged, and no .snap file in %s has the members",
                         member->directory.snap);
    member->fault = MEMBER_FAULT_DATABASE;
    TRY(options->database_damage != NULL
            ? fill_placeholder(options, member, &sources, content->hard_state.commit)
            : match_database(options, member, preload, &sources));
    restore_commit(member, &content->hard_state);
    if (member->is_forced) TRY(force_alone(options, member, snapshot, content));
    TRY(find_unnamed(member, snapshot, content, last_term > CLUSTER_FIRST_TERM));
    log_info(options->logger, "restarting local member", LOG_HEX("cluster-id", member->cluster_id),
             LOG_HEX("local-member-id", member->id), LOG_UINT("commit-index", content->hard_state.commit));
    give_to_raft(member->recovery.log, content);
    return NULL;
}

/* An older snapshot was loaded, or none, and the log does not continue from it. So what is missing is a newer
 * snapshot that was unreadable, now or at an earlier start. Names that file in the error. */
static struct error *blame_broken_snapshot(const struct member_options *options, const struct member *member,
                                           uint64_t index, struct error *error)
{
    struct snap_options snap = {.fs = options->fs, .logger = options->logger};
    char *path = NULL;
    if (!error_is(error, ERROR_CORRUPT) && !error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(snap_find_broken(&snap, member->directory.snap, index, &path));
    if (path == NULL) return error;
    error = error_wrap(error,
                       "the snapshot file %s is damaged, and nothing can replace it: put a good copy in its "
                       "place (with a name that ends in .snap)",
                       path);
    free(path);
    return error;
}

static struct error *load_snapshot_and_log(const struct member_options *options, struct member *member,
                                           struct preload *preload)
{
    struct raft_snapshot snapshot = {0};
    struct wal_content content = {0};
    member->fault = MEMBER_FAULT_LOG;
    struct error *error = load_snapshot(options, member, &snapshot);
    if (error == NULL) error = load_log(options, member, preload, &snapshot, &content);
    if (error != NULL) error = blame_broken_snapshot(options, member, snapshot.index, error);
    wal_content_deinit(&content);
    raft_snapshot_deinit(&snapshot);
    return error;
}

static struct error *restart(const struct member_options *options, struct member *member)
{
    struct preload preload = {0};
    bool has_database = false;
    TRY(find_database(options->fs, member->directory.database, &has_database));
    if (has_database || !lacks_volume(options->fs, member->directory.database))
        member->fault = MEMBER_FAULT_DATABASE;
    /* It is created before the log. An empty one in its place could not show what the log has lost. */
    if (!has_database && options->database_damage == NULL)
        return explain_no_database(options->fs, member->directory.database);
    /* The database's lock protects the whole directory, so do not read anything else before it is held. */
    struct error *error = open_backend(options, member, &preload);
    if (error == NULL) error = load_snapshot_and_log(options, member, &preload);
    mvcc_stored_keys_free(preload_end(&preload)); /* unless they were taken */
    return error;
}

/* ---- opening and closing ---- */

static struct error *release_databases(const struct member *member, uint64_t index)
{
    struct snap_options snap = {.fs = member->wal_options.fs, .logger = member->wal_options.logger};
    return snap_release_databases(&snap, member->directory.snap, index);
}

struct error *member_open(const struct member_options *options, struct member *member)
{
    bool has_log = false;
    *member = (struct member){0};
    TRY(start_over_resume(options));
    member->wal_options = (struct wal_options){
        .fs = options->fs,
        .logger = options->logger,
        .metrics = options->wal_metrics,
        .now = options->now,
        .now_context = options->now_context,
        .segment_size = options->wal_segment_size,
        .no_sync = options->no_sync,
        .no_direct_io = options->wal_no_direct_io,
        .no_zero_fill = options->wal_no_zero_fill,
        .on_purgeable = options->on_purgeable,
        .purge_context = options->purge_context,
        .is_in_place = options->is_in_place,
        .place_context = options->place_context,
    };
    datadir_init(&member->directory, options->data_directory, options->wal_directory);
    member->recovery.log = mem_alloc(sizeof(*member->recovery.log));
    raft_memory_storage_init(member->recovery.log);
    struct error *error = wal_exists(options->fs, member->directory.wal, &has_log);
    if (error == NULL) error = has_log ? restart(options, member) : start_new(options, member);
    if (error == NULL) error = marker_load_origin(member);
    if (error == NULL) error = marker_load_founding(member);
    if (error != NULL) error_free(member_close(member));
    return error;
}

/* Sets damaged .snap files aside. If the member starts from the log's record alone, saves that as a file, which the
 * scrub expects. */
static struct error *settle_snap_files(const struct member *member, const struct snap_options *snap)
{
    struct raft_snapshot snapshot = {0};
    uint64_t index = member->recovery.snapshot_index, newest = 0;
    bool found = false;
    TRY(snap_set_broken_aside(snap, member->directory.snap, index > 0 ? index - 1 : 0));
    TRY(snap_newest_index(snap, member->directory.snap, &newest));
    if (newest >= index) return NULL;

    struct error *error = member_find_snapshot(member, &snapshot, &found);
    if (error == NULL) error = snap_save(snap, member->directory.snap, &snapshot);
    raft_snapshot_deinit(&snapshot);
    return error;
}

/* Leftovers go first, because the disk may be full. The database's lock ensures that nobody uses them. */
struct error *member_begin(struct member *member)
{
    const struct wal_options *options = &member->wal_options;
    const struct snap_options snap = {.fs = options->fs, .logger = options->logger};
    const struct raft_entries *entries = &member->unsaved.entries;
    bool must_sync = false;
    TRY(datadir_remove_leftovers(&member->directory, options->fs, options->logger));
    TRY(wal_resume(member->wal));
    TRY(release_databases(member, UINT64_MAX));
    TRY(settle_snap_files(member, &snap));
    TRY(backend_commit_active(member->backend)); /* the corrected members */
    TRY(wal_save(member->wal, &member->unsaved.hard_state, entries->items, entries->count, &must_sync));
    TRY(wal_sync(member->wal));
    return marker_begin(member);
}

/* Writes only if something changes, because the disk may be full. */
static struct error *update_marker(const struct member *member, const char *name, bool must_exist)
{
    bool exists = false;
    TRY(marker_exists(member, name, &exists));
    return exists == must_exist ? NULL : marker_put(member, name, must_exist);
}

struct error *member_record_start(const struct member *member, bool has_force_flag)
{
    TRY(update_marker(member, MARKER_FORCED, has_force_flag));
    return update_marker(member, MARKER_UNNAMED, member->is_unnamed);
}

bool member_is_in_place(const struct member *member)
{
    return wal_is_in_place(&member->wal_options);
}

struct error *member_require_in_place(const struct member *member)
{
    if (member_is_in_place(member)) return NULL;
    return error_new(ERROR_NOT_FOUND, "%s was removed, moved or replaced", member->directory.member);
}

struct error *member_purge(const struct member *member, uint64_t max_wals, uint64_t max_snapshots,
                           uint64_t saved_snapshot, uint64_t applied)
{
    struct snap_options snap = {.fs = member->wal_options.fs, .logger = member->wal_options.logger};
    size_t removed = 0;
    uint64_t loaded = member->recovery.snapshot_index;
    uint64_t needed = saved_snapshot > loaded ? saved_snapshot : loaded;
    if (!member_is_in_place(member)) return NULL;

    TRY(wal_purge(&member->wal_options, member->directory.wal, max_wals, &removed));
    TRY(snap_purge(&snap, member->directory.snap, max_snapshots, needed, &removed));
    return release_databases(member, applied);
}

uint64_t member_known_committed(const struct member *member)
{
    const struct raft_memory_storage *log = member->recovery.log;
    struct cluster *cluster = cluster_new(&(const struct cluster_options){.logger = NULL});
    struct error *error = cluster_load(cluster, member->backend);
    bool is_alone = error == NULL && cluster_voter_count(cluster) == 1;
    error_free(error);
    cluster_free(cluster);

    uint64_t applied = backend_consistent_index(member->backend);
    uint64_t committed = is_alone ? raft_memory_storage_last_index(log) : log->hard_state.commit;
    return committed > applied ? committed : applied;
}

struct error *member_close(struct member *member)
{
    struct error *error = wal_close(member->wal);
    if (member->backend != NULL) error = error_first(error, backend_close(member->backend));
    if (member->recovery.log != NULL) raft_memory_storage_deinit(member->recovery.log);
    free(member->recovery.log);
    mvcc_stored_keys_free(member->recovery.keys);
    raft_entries_deinit(&member->unsaved.entries);
    datadir_deinit(&member->directory);
    *member = (struct member){.fault = member->fault};
    return error;
}
