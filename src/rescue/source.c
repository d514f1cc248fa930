#include "rescue/source.h"

#include "archive/restore/inventory.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/duration.h"
#include "fs/files.h"
#include "member/marker_files.h"
#include "member/member.h"
#include "member/membership.h"
#include "wal/snap.h"

#include <inttypes.h>
#include <stdlib.h>

/* In a folder of backups, files are read from the newest on, until this many are intact. */
enum { BACKUPS_WANTED = 2 };

struct examination {
    struct rescue_source *source;
    struct fs *fs;
    const struct rescue_backups *backups;
    struct member member;    /* not opened: only the directory, ids and file system are set */
    uint64_t received_index; /* the index of an intact database from the leader; 0: none */
    struct error *mismatch;  /* database and log do not belong together, so nothing may be built from both */
};

static const char *keep_text(struct rescue_source *source, struct error *error)
{
    const char *text = error == NULL ? NULL : arena_strdup(source->arena, error->text);
    error_free(error);
    return text;
}

static bool exists(struct fs *fs, const char *path)
{
    bool found = false;
    error_free(fs_exists(fs, path, &found));
    return found;
}

/* ---- databases ---- */

static struct error *read_file(struct examination *examination, const char *path, struct state_file **file)
{
    struct rescue_source *source = examination->source;
    *file = arena_alloc(source->arena, sizeof(**file));
    TRY(state_file_read(examination->fs, path, source->arena, *file));
    ARRAY_ADD_IN(source->arena, source->files.items, source->files.count, *file);
    return NULL;
}

static void add_file_part(struct rescue_source *source, enum rescue_part_kind kind,
                          const struct state_file *file)
{
    struct rescue_part part = {.kind = kind,
                               .condition = file->fault == NULL ? RESCUE_INTACT : RESCUE_DAMAGED,
                               .path = file->path,
                               .detail = file->fault != NULL ? file->fault : file->remark};
    if (part.detail == NULL && file->states[0].proof == STATE_UNCHECKED)
        part.detail = "etcd keeps no checksum of its rows, so only their structure was checked";
    for (size_t i = 0; i < file->state_count && (i == 0 || file->fault != NULL); i++) {
        if (file->states[i].index < part.index) continue;
        part.index = file->states[i].index;
        part.revision = file->states[i].revision;
    }
    ARRAY_ADD_IN(source->arena, source->parts.items, source->parts.count, part);
}

static struct error *read_snapshot(struct examination *examination, const char *path,
                                   struct state_file **file)
{
    TRY(read_file(examination, path, file));
    add_file_part(examination->source, RESCUE_SNAPSHOT, *file);
    return NULL;
}

static struct error *read_restored(struct examination *examination, const struct archive_restored *restored,
                                   struct rescue_part *part)
{
    struct state_file *file;
    TRY(read_file(examination, examination->backups->scratch, &file));
    file->path = file->states[0].path = part->path;
    file->states[0].is_current = false;
    /* The archive's checksums have verified the state. */
    if (file->fault == NULL) file->states[0].proof = STATE_PROVEN;
    part->index = file->states[0].index = restored->index;
    file->states[0].term = 0;
    file->states[0].is_unplaced = restored->index == 0;
    part->revision = restored->revision;
    /* Only other series count as rivals here; full backups are compared later, as separate files. */
    for (size_t i = 0; i < restored->rivals.count; i++)
        examination->source->has_rivals |= restored->rivals.points[i].series != 0;
    if (restored->notes.count > 0)
        part->detail =
            arena_join(examination->source->arena, restored->notes.texts, restored->notes.count, "; ");
    part->condition =
        archive_find_note(&restored->notes, ARCHIVE_DOUBT_DAMAGE) != NULL ? RESCUE_DAMAGED : RESCUE_INTACT;
    return NULL;
}

/* Restores the last state of the folder's archive, and sets *time to that state's time. */
static struct error *read_archive(struct examination *examination, int64_t *time)
{
    struct rescue_source *source = examination->source;
    const struct archive_place *place = &examination->backups->place;
    const struct archive_restore restore = {.place = {place->fs, place->directories, .count = place->count},
                                            .target = {.stops_at_damage = true, .leaves_out_backups = true},
                                            .output = examination->backups->scratch};
    struct rescue_part part = {.kind = RESCUE_ARCHIVE, .condition = RESCUE_DAMAGED, .path = source->path};
    struct archive_restored restored;

    struct error *error = archive_restore(&restore, source->arena, &restored);
    if (error != NULL && error->system != 0)
        return error_wrap(error,
                          "the archive in %s cannot be replayed (TMPDIR sets the directory used for this)",
                          source->path);

    part.detail = keep_text(source, error);
    error = part.detail == NULL ? read_restored(examination, &restored, &part) : NULL;
    error_free(fs_remove_tree(examination->fs, examination->backups->scratch));
    ARRAY_ADD_IN(source->arena, source->parts.items, source->parts.count, part);
    *time = restored.time;
    return error;
}

/* Reads loose snapshots, which no member has filed in its archive: those with the highest revisions, and all
 * damaged ones, whose revisions are unknown. */
static struct error *read_loose(struct examination *examination, const struct inventory *inventory)
{
    struct rescue_source *source = examination->source;
    struct archive_restored newest;
    error_free(archive_locate(&examination->backups->place, (struct archive_target){.stops_at_damage = true},
                              source->arena, &newest));
    source->skipped_snapshot_warning = archive_find_note(&newest.notes, ARCHIVE_DOUBT_PASSED_OVER);

    for (size_t i = 0, intact = 0; i < inventory->loose_count; i++) {
        const struct archive_loose *loose = &inventory->loose[i].found;
        bool is_wanted = intact < BACKUPS_WANTED || loose->path == newest.base ||
                         inventory->loose[i].file.position.revision == 0;
        struct state_file *file;
        if (loose->member != NULL) {
            archive_describe_passed_over(&source->passed, loose->member,
                                         "it is a data directory; name it to have it read");
        } else if (loose->problem != NULL || !is_wanted) {
            archive_describe_passed_over(&source->passed, loose->path,
                                         loose->problem != NULL
                                             ? loose->problem
                                             : "two snapshots with higher revisions are intact");
            if (source->skipped_snapshot_warning == NULL) source->skipped_snapshot_warning = loose->problem;
        } else {
            TRY(read_snapshot(examination, loose->path, &file));
            intact += file->fault == NULL;
        }
    }
    return NULL;
}

/* Reads the archive and the newest backups. Of the archive's last state and the newest backup, the later one
 * comes first in source->files. */
static struct error *read_backups(struct examination *examination)
{
    struct rescue_source *source = examination->source;
    int64_t archived = 0;
    struct inventory inventory;
    TRY(inventory_read(&examination->backups->place, source->arena, &inventory));
    if (inventory.count > 0) TRY(read_archive(examination, &archived));

    for (size_t i = inventory.backup_count, intact = 0; i > 0 && intact < BACKUPS_WANTED; i--) {
        struct state_file *file;
        TRY(read_snapshot(examination, inventory.backups[i - 1].path, &file));
        intact += file->fault == NULL;
        if (archived == 0 || source->files.count != 2 || inventory.backups[i - 1].time <= archived) continue;
        source->files.items[1] = source->files.items[0];
        source->files.items[0] = file;
    }
    return inventory.loose_count > 0 ? read_loose(examination, &inventory) : NULL;
}

static struct error *read_database(struct examination *examination)
{
    struct rescue_source *source = examination->source;
    const char *path = arena_strdup(source->arena, examination->member.directory.database);
    struct state_file *file;
    if (exists(examination->fs, path)) {
        TRY(read_file(examination, path, &file));
        add_file_part(source, RESCUE_DATABASE, file);
        source->database = file;
        return NULL;
    }
    struct rescue_part part = {.kind = RESCUE_DATABASE, .condition = RESCUE_MISSING, .path = path};
    char *target = fs_follow_links(examination->fs, path);
    source->lacks_volume = strcmp(target, path) != 0;
    if (source->lacks_volume)
        part.detail = arena_printf(source->arena,
                                   "it is a link to %s: if that volume is not mounted, mount it", target);
    free(target);
    ARRAY_ADD_IN(source->arena, source->parts.items, source->parts.count, part);
    /* Look for the set-aside database: a repair may have been interrupted between its two renames. */
    path = arena_printf(source->arena, "%s" BACKEND_DAMAGED_SUFFIX, path);
    return exists(examination->fs, path) ? read_file(examination, path, &file) : NULL;
}

/* ---- the folder "snap" ---- */

/* Adds a .snap file to the source's parts, and returns whether it is intact. Files older than the newest
 * intact one do not matter. */
static bool read_snap_file(struct examination *examination, const char *path, uint64_t index)
{
    struct raft_snapshot snapshot = {0};
    struct buf content = {0};
    struct error *error = fs_read_file(examination->fs, path, SNAP_FILE_MAX, &content);
    if (error == NULL) error = snap_decode(&snapshot, buf_bytes(&content));
    const struct rescue_part part = {.kind = RESCUE_SNAP_FILE,
                                     .condition = error == NULL ? RESCUE_INTACT : RESCUE_DAMAGED,
                                     .path = path,
                                     .detail = keep_text(examination->source, error),
                                     .index = index};
    ARRAY_ADD_IN(examination->source->arena, examination->source->parts.items,
                 examination->source->parts.count, part);
    raft_snapshot_deinit(&snapshot);
    buf_deinit(&content);
    return part.condition == RESCUE_INTACT;
}

static struct error *read_snap_folder(struct examination *examination)
{
    struct rescue_source *source = examination->source;
    bool has_intact = false;
    struct fs_listing files;
    TRY(fs_list_in(examination->fs, examination->member.directory.snap, source->arena, &files));

    for (size_t i = files.count; i > 0; i--) {
        const char *path = files.paths[i - 1];
        struct state_file *file;
        uint64_t term, index;
        if (snap_parse_database_name(files.names[i - 1], &index)) {
            TRY(read_snapshot(examination, path, &file));
            if (file->fault == NULL && examination->received_index == 0) examination->received_index = index;
        } else if (snap_parse_name(files.names[i - 1], &term, &index)) {
            if (index > source->snap_index) source->snap_index = index;
            if (term == CLUSTER_FIRST_TERM) salvaged_note_restore(&source->log.entries, index);
            has_intact = has_intact || read_snap_file(examination, path, index);
        }
    }
    return NULL;
}

/* ---- finding the cluster's members ---- */

static void record_voters(struct rescue_source *source, const struct cluster *cluster)
{
    source->voter_ids = arena_alloc(source->arena, (cluster_member_count(cluster) + 1) * sizeof(uint64_t));
    for (size_t i = 0; i < cluster_member_count(cluster); i++)
        if (!cluster_member_at(cluster, i)->is_learner)
            source->voter_ids[source->voters++] = cluster_member_at(cluster, i)->id;
}

static void record_members(struct rescue_source *source, const struct cluster *cluster)
{
    const struct cluster_member *own = cluster_member(cluster, source->log.member_id);
    struct buf urls = {0};
    if (source->log.member_id == 0 && cluster_member_count(cluster) == 1) own = cluster_member_at(cluster, 0);
    for (size_t i = 0; i < cluster_removed_count(cluster); i++)
        ARRAY_ADD_IN(source->arena, source->removed.items, source->removed.count,
                     cluster_removed_at(cluster, i));
    if (source->voters == 0) record_voters(source, cluster);
    if (own == NULL || source->peer_urls != NULL) return;
    cluster_urls_join(&urls, &own->peer_urls);
    source->peer_urls = arena_take_text(source->arena, &urls);
    if (own->name[0] != 0) source->name = arena_strdup(source->arena, own->name);
}

/* Takes the members from the snapshot and the log, which are more reliable than etcd 3.5's database
 * (member/membership.h). */
static void find_members_in_log(struct rescue_source *source, const struct raft_snapshot *snapshot)
{
    const struct cluster_options options = {.max_learners = CLUSTER_MEMBERS_MAX};
    const struct salvaged_entries *entries = &source->log.entries;
    struct cluster *cluster = cluster_new(&options), *rows = cluster_new(&options);
    struct cluster_replay replay = {.cluster = cluster, .rows = rows, .logger = &log_discard};
    bool found = false;
    struct error *error = cluster_snapshot_read(cluster, snapshot, &found);
    for (size_t at = salvaged_position(entries, snapshot->index + 1); error == NULL && at < entries->count;
         at++) {
        struct raft_entry entry = salvaged_raft_entry(&entries->items[at]);
        error = cluster_replay_entry(&replay, &entry);
        blob_unref(entry.data);
    }
    bool is_whole = salvaged_reach(entries, snapshot->index) >= salvaged_last_index(entries);
    if (error == NULL && found && source->log.has_segments) record_members(source, cluster);
    if (!is_whole) source->voters = 0; /* lost entries may have changed the voters */
    error_free(error);
    cluster_free(cluster);
    cluster_free(rows);
}

static void find_members_in_rows(struct rescue_source *source, const struct state *state)
{
    const struct state_rows *rows = &state->buckets[BUCKET_MEMBERS];
    struct cluster *cluster =
        cluster_new(&(const struct cluster_options){.max_learners = CLUSTER_MEMBERS_MAX});
    for (size_t i = 0; i < rows->count; i++) {
        struct cluster_change change = {0};
        struct error *error = cluster_member_parse(state_row_value(&rows->items[i]), &change.member);
        change.kind = change.member.is_learner ? CLUSTER_ADD_LEARNER : CLUSTER_ADD;
        if (error == NULL && cluster_check_change(cluster, &change) == API_OK)
            cluster_apply_change(cluster, NULL, &change);
        error_free(error);
        cluster_change_deinit(&change);
    }
    record_members(source, cluster);
    cluster_free(cluster);
}

/* ---- would a member start? ---- */

static uint64_t database_index(const struct rescue_source *source)
{
    const struct state_file *database = source->database;
    return database == NULL || database->state_count == 0 ? 0 : database->states[0].index;
}

static struct error *check_pair(const struct examination *examination, const struct membership_sources *log)
{
    const struct state_file *database = examination->source->database;
    const struct backend_options options = {.read_only = true, .verify_later = true};
    struct backend *backend;
    if (database == NULL || database->fault != NULL) return NULL;
    /* If the database cannot be opened, its rows can still be rescued. */
    if (!call_succeeds(backend_open(examination->fs, database->path, &options, &backend))) return NULL;
    return state_close_backend(backend,
                               membership_check_pair(backend, examination->source->log.member_id, log));
}

/* Returns the origin revision for membership_check_pair. etcd records none, but a log without a restore
 * starts at revision 1. For a database of only a few rows it returns 0 (unknown), and the replay treats any
 * differences as damage. */
static int64_t origin_for_pair(const struct rescue_source *source)
{
    enum { FEW_ROWS = 4 };
    if (source->origin != 0 || source->log.entries.restored_index != 0 || source->database == NULL)
        return source->origin;
    return source->database->states[0].buckets[BUCKET_KEY].count > FEW_ROWS;
}

/* Reads the log as a member does. */
static struct error *check_log(struct examination *examination, struct raft_snapshot *snapshot)
{
    const struct member *member = &examination->member;
    struct rescue_source *source = examination->source;
    struct wal_content content = {.thinning = {.up_to = UINT64_MAX,
                                               .bytes = node_limits_default().log_memory_bytes,
                                               .is_needed = cluster_replays_entry}};
    bool found = false;
    if (!source->log.has_segments) return error_new(ERROR_NOT_FOUND, "there is no log");
    TRY(member_find_snapshot(member, snapshot, &found));
    TRY(wal_read(&member->wal_options, member->directory.wal, snapshot->index, snapshot->term, &content));

    uint64_t last = snapshot->index + content.entries.count, commit = source->log.entries.commit;
    const struct membership_sources log = {.snapshot = snapshot,
                                           .entries = &content.entries,
                                           .wal = &member->wal_options,
                                           .wal_directory = member->directory.wal,
                                           .origin = origin_for_pair(source),
                                           .compares_rows = content.thinned == 0};
    source->has_v2_keys = keep_text(source, membership_check_v2_keys(&log, commit, false)) != NULL;
    examination->mismatch = check_pair(examination, &log);
    wal_content_deinit(&content);
    if (last < database_index(source))
        return error_new(ERROR_CORRUPT, "it ends at entry %" PRIu64 ", but the database has entry %" PRIu64,
                         last, database_index(source));
    if (last < commit)
        return error_new(ERROR_CORRUPT,
                         "a member would read it only up to entry %" PRIu64 ", but %" PRIu64 " are committed",
                         last, commit);
    return NULL;
}

static bool is_database_usable(const struct examination *examination, const struct raft_snapshot *snapshot)
{
    const struct rescue_source *source = examination->source;
    if (source->database == NULL || source->database->fault != NULL) return false;
    return database_index(source) >= snapshot->index || examination->received_index == snapshot->index;
}

/* Whether a member would start on the database although it is damaged. Without a checksum, a member notices
 * only damage that makes rows unreadable. */
static bool hides_damage(const struct examination *examination)
{
    const struct state_file *database = examination->source->database;
    const struct backend_options options = {.read_only = true};
    const struct node_config config = {.tick = 1, .election_ticks = 1, .logger = &log_discard};
    struct backend *backend;
    struct node_state *state = NULL;
    if (database == NULL || database->fault == NULL || database->states[0].has_checksum ||
        database->content.unreadable > 0)
        return false;
    struct error *error = backend_open(examination->fs, database->path, &options, &backend);
    if (error == NULL) {
        error = node_state_open(&config, backend, NULL, &state);
        node_state_free(state);
        error = state_close_backend(backend, error);
    }
    return call_succeeds(error);
}

static void add_log_part(struct examination *examination)
{
    struct rescue_source *source = examination->source;
    const struct salvaged_log *log = &source->log;
    struct rescue_part part = {
        .kind = RESCUE_LOG,
        .path = arena_strdup(source->arena, examination->member.directory.wal),
        .detail = log->fault != NULL ? log->fault : source->log_refusal,
        .first_index = log->entries.count == 0 ? 0 : log->entries.items[0].index,
        .index = salvaged_last_index(&log->entries),
    };
    part.condition = !log->has_segments    ? RESCUE_MISSING
                     : part.detail != NULL ? RESCUE_DAMAGED
                                           : RESCUE_INTACT;
    if (!log->has_segments) part.detail = "if the member has a --wal-dir, give it here too";
    if (log->fault != NULL && source->log_refusal == NULL)
        part.detail = arena_printf(source->arena, "%s; the member can start without that part", log->fault);
    ARRAY_ADD_IN(source->arena, source->parts.items, source->parts.count, part);
}

static void judge_start(struct examination *examination)
{
    struct rescue_source *source = examination->source;
    struct member *member = &examination->member;
    struct raft_snapshot snapshot = {0};
    bool found = false;
    error_free(marker_read_origin(member, &source->origin));

    source->log_refusal = keep_text(source, check_log(examination, &snapshot));
    source->has_usable_database = is_database_usable(examination, &snapshot);
    source->hides_damage = hides_damage(examination);
    source->has_old_database =
        !source->has_usable_database && source->parts.items[0].condition == RESCUE_INTACT;
    if (source->has_old_database) {
        source->parts.items[0].condition = RESCUE_DAMAGED;
        source->parts.items[0].detail = "it is an old copy: the log has a newer snapshot";
    }

    if (source->log_refusal != NULL) {
        raft_snapshot_deinit(&snapshot);
        snapshot = (struct raft_snapshot){0};
        error_free(
            snap_load_newest(&(const struct snap_options){.fs = examination->fs, .logger = &log_discard},
                             member->directory.snap, NULL, &snapshot, &found));
    }

    member->id = source->log.member_id;
    member->cluster_id = source->log.cluster_id;
    source->fence = keep_text(source, marker_load_fence(member, salvaged_last_term(&source->log.entries)));
    source->must_heal = member->recovery.is_fenced;
    error_free(marker_load_marks(member));
    source->has_diverged = member->recovery.marks[NODE_MARK_DIVERGED];
    find_members_in_log(source, &snapshot);
    raft_snapshot_deinit(&snapshot);
    add_log_part(examination);
}

/* ---- opening ---- */

static struct error *read_directory(struct examination *examination)
{
    struct rescue_source *source = examination->source;
    struct datadir *directory = &examination->member.directory;
    source->is_directory = true;
    examination->member.wal_options = (struct wal_options){.fs = examination->fs, .logger = &log_discard};
    source->root = arena_strdup(source->arena, directory->root);
    source->member_folder = arena_strdup(source->arena, directory->member);
    source->is_renamed =
        strcmp(directory->root, directory->member) == 0 && strcmp(directory->member, ".") != 0;
    TRY(read_database(examination));
    TRY(salvaged_log_read(examination->fs, directory->wal, source->arena, &source->log));
    if (!source->log.has_segments) TRY(datadir_check_not_restoring(directory, examination->fs));
    if (exists(examination->fs, directory->snap)) TRY(read_snap_folder(examination));
    judge_start(examination);
    return examination->mismatch;
}

/* If the source is a file in the folder "snap" or "wal" of a data directory, returns that directory;
 * otherwise NULL. */
static const char *find_directory_around(const struct examination *examination)
{
    struct rescue_source *source = examination->source;
    struct datadir directory = {0};
    char *folder = fs_parent(source->path);
    bool is_inside = !source->is_directory && datadir_find(&directory, examination->fs, folder, NULL) &&
                     (strcmp(folder, directory.snap) == 0 || strcmp(folder, directory.wal) == 0);
    const char *root = is_inside ? arena_strdup(source->arena, directory.root) : NULL;
    datadir_deinit(&directory);
    free(folder);
    return root;
}

static struct error *read_source(struct examination *examination, const char *wal)
{
    struct rescue_source *source = examination->source;
    struct state_file *file;
    bool found = false;
    if (examination->backups != NULL) return read_backups(examination);
    TRY(fs_exists(examination->fs, source->path, &found));
    if (!found) return error_new(ERROR_NOT_FOUND, "%s does not exist", source->path);
    if (datadir_find(&examination->member.directory, examination->fs, source->path, wal))
        return read_directory(examination);
    if (call_succeeds(fs_list_in(examination->fs, source->path, source->arena, &(struct fs_listing){0})))
        return error_new(ERROR_NOT_FOUND,
                         "%s has no database: name the member's data directory, and a log as its --wal-dir",
                         source->path);
    return read_snapshot(examination, source->path, &file);
}

static bool holds_anything(const struct rescue_source *source)
{
    for (size_t i = 0; i < source->files.count; i++)
        if (source->files.items[i]->state_count > 0 || source->files.items[i]->loose.count > 0) return true;
    return source->is_directory && (source->log.has_segments || source->files.count > 0);
}

struct error *rescue_source_open(struct fs *fs, const char *path, const char *wal_directory,
                                 const struct rescue_backups *backups, struct rescue_source **result)
{
    struct rescue_source *source = mem_zalloc(1, sizeof(*source));
    struct examination examination = {.source = source, .fs = fs, .backups = backups};
    source->arena = arena_new();
    source->path = arena_strdup(source->arena, path);
    struct error *error = read_source(&examination, wal_directory);
    datadir_deinit(&examination.member.directory);

    const char *around = error == NULL ? find_directory_around(&examination) : NULL;
    if (around != NULL && !holds_anything(source))
        error = error_new(ERROR_NOT_FOUND, "%s is only one file of a member: give its data directory, %s",
                          path, around);
    else if (around != NULL && source->parts.count > 0 && source->parts.items[0].detail == NULL)
        source->parts.items[0].detail =
            arena_printf(source->arena,
                         "the member's log may have more: to read that too, give the directory %s", around);
    else if (error == NULL && !holds_anything(source) && source->parts.count > 0 &&
             source->parts.items[0].kind == RESCUE_ARCHIVE)
        error = error_new(ERROR_NOT_FOUND, "the archive in %s cannot be used: %s", path,
                          source->parts.items[0].detail);
    else if (error == NULL && !holds_anything(source))
        error = error_new(ERROR_NOT_FOUND,
                          "%s contains no etcd data: it is not a snapshot, and has no backups and no "
                          "database or log in a \"member\" directory",
                          path);

    for (size_t i = 0; error == NULL && i < source->files.count; i++)
        for (size_t k = 0; k < source->files.items[i]->state_count; k++)
            find_members_in_rows(source, &source->files.items[i]->states[k]);
    if (error == NULL) rescue_source_note_removal(source, source);
    if (error != NULL) rescue_source_free(source);
    *result = error == NULL ? source : NULL;
    return error;
}

void rescue_source_free(struct rescue_source *source)
{
    if (source == NULL) return;
    for (size_t i = 0; i < source->files.count; i++) state_file_deinit(source->files.items[i]);
    salvaged_log_deinit(&source->log);
    buf_deinit(&source->passed);
    arena_free(source->arena);
    free(source);
}

void rescue_source_note_removal(struct rescue_source *source, const struct rescue_source *other)
{
    for (size_t i = 0; i < other->removed.count && other->log.cluster_id == source->log.cluster_id; i++)
        source->is_removed = source->is_removed || other->removed.items[i] == source->log.member_id;
    if (source->is_removed && source->fence == NULL) source->fence = "it was removed from its cluster";
}

bool rescue_source_is_further(const struct rescue_source *a, const struct rescue_source *b)
{
    uint64_t first = salvaged_last_term(&a->log.entries), second = salvaged_last_term(&b->log.entries);
    if (first != second) return first > second;
    return salvaged_last_index(&a->log.entries) > salvaged_last_index(&b->log.entries);
}
