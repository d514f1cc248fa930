#include "member/backup.h"

#include "backend/backend.h"
#include "base/cstring.h"
#include "base/error_combine.h"
#include "base/iso_time.h"
#include "base/memory.h"
#include "base/text.h"
#include "bolt/bolt.h"
#include "fs/space.h"
#include "member/buckets.h"
#include "member/datadir.h"
#include "mvcc/revision.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIME_FORMAT "etcd-%Y%m%dT%H%M%SZ.db"
#define PART        ".part"
#define HEIR        ".heir"

enum { NAME_ATTEMPTS_MAX = 60, HEIR_SIZE_MAX = 32, SECONDS_PER_DAY = 24 * 60 * 60 };

/* ---- names ---- */

/* Parses the time in a backup's file name; 0: not such a name. `rest` receives the text after the name. */
static int64_t parse_name_time(const char *name, const char **rest)
{
    struct tm parts = {0};
    char again[BACKUP_NAME_SIZE];
    const char *end = strptime(name, TIME_FORMAT, &parts);
    if (end == NULL || end - name != BACKUP_NAME_SIZE - 1) return 0;
    strftime(again, sizeof(again), TIME_FORMAT, &parts);
    if (memcmp(name, again, BACKUP_NAME_SIZE - 1) != 0) return 0;
    *rest = end;
    return timegm(&parts);
}

int64_t backup_time(const char *name)
{
    const char *rest = NULL;
    int64_t seconds = parse_name_time(name, &rest);
    return seconds > 0 && *rest == '\0' ? seconds : 0;
}

static bool is_backup(const char *name)
{
    return backup_time(name) > 0;
}

struct error *backup_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct fs_listing *backups)
{
    size_t count = 0;
    TRY(fs_list_in(fs, directory, arena, backups));
    for (size_t i = 0; i < backups->count; i++) {
        if (!is_backup(backups->names[i])) continue;
        backups->names[count] = backups->names[i];
        backups->paths[count++] = backups->paths[i];
    }
    backups->count = count;
    return NULL;
}

static bool is_part(const char *name)
{
    const char *rest = NULL;
    return parse_name_time(name, &rest) > 0 && strcmp(rest, PART) == 0;
}

/* ---- origins ---- */

static void add_member(void *members, struct bytes id, struct bytes value)
{
    (void)value;
    buf_printf(members, "\n%.*s\n", (int)id.size, (const char *)id.data);
}

/* Reads the database's revision: that of the last row, or the compacted revision if it is higher. */
static struct error *read_revision(const struct backend_reader *reader, int64_t *revision)
{
    struct mvcc_revision last = {0}, compacted = {0};
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    struct bytes value;
    bool found;
    TRY(buckets_open(reader, BUCKET_KEY, &bucket));
    bolt_cursor_init(&cursor, &bucket);
    TRY(bolt_cursor_last(&cursor));
    if (cursor.valid) mvcc_row_key_parse(cursor.key, &last, NULL);
    TRY(buckets_open(reader, BUCKET_META, &bucket));
    TRY(bolt_get(&bucket, MVCC_META_SCHEDULED, &value, &found));
    if (found) mvcc_row_key_parse(value, &compacted, NULL);
    *revision = last.main > compacted.main ? last.main : compacted.main;
    return NULL;
}

struct error *backup_origin_read(const struct backend_reader *reader, struct backup_origin *origin)
{
    *origin = (struct backup_origin){0};
    TRY(buckets_visit(reader, BUCKET_MEMBERS, add_member, &origin->members));
    TRY(buckets_visit(reader, BUCKET_MEMBERS_REMOVED, add_member, &origin->members));
    TRY(backend_reader_index(reader, &origin->index));
    return read_revision(reader, &origin->revision);
}

void backup_origin_deinit(struct backup_origin *origin)
{
    buf_deinit(&origin->members);
}

/* Reads the members, revision and index of a backup. This touches only a few pages. */
static struct error *read_origin(const struct backend_reader *reader, void *origin)
{
    return backup_origin_read(reader, origin);
}

static bool have_common_member(const struct buf *one, const struct buf *other)
{
    for (size_t at = 0; at < one->size && other->size > 0;) {
        const uint8_t *id = one->data + at, *end = memchr(id + 1, '\n', one->size - at - 1);
        if (end == NULL) break;
        size_t size = (size_t)(end - id) + 1;
        if (bytes_find(buf_bytes(other), bytes_of(id, size)) != NULL) return true;
        at += size;
    }
    return false;
}

static bool lists_member(const struct backup_origin *origin, uint64_t id)
{
    char line[32];
    snprintf(line, sizeof(line), "\n%llx\n", (unsigned long long)id);
    return bytes_contains(buf_bytes(&origin->members), line);
}

bool backup_has_member(struct fs *fs, const char *path, uint64_t id)
{
    struct backup_origin origin = {0};
    error_free(buckets_read_file(fs, path, read_origin, &origin));
    bool is_listed = lists_member(&origin, id);
    backup_origin_deinit(&origin);
    return is_listed;
}

bool backup_shares_member(struct fs *fs, const char *path, const char *other_path)
{
    struct backup_origin one = {0}, other = {0};
    error_free(buckets_read_file(fs, path, read_origin, &one));
    error_free(buckets_read_file(fs, other_path, read_origin, &other));
    bool shares = have_common_member(&one.members, &other.members);
    backup_origin_deinit(&one);
    backup_origin_deinit(&other);
    return shares;
}

/* Adds the member in the backup's .heir file to its members, so that the restored cluster treats it as its own. */
static void add_heir(struct fs *fs, const char *backup, struct backup_origin *origin)
{
    char *path = mem_printf("%s" HEIR, backup);
    struct buf heir = {0};
    error_free(fs_read_file(fs, path, HEIR_SIZE_MAX, &heir));
    if (heir.size > 0) buf_printf(&origin->members, "\n%llx\n", strtoull(buf_string(&heir), NULL, 16));
    buf_deinit(&heir);
    free(path);
}

/* Writes the backup's .heir file. If that fails, the backup merely never expires. */
static void write_heir(struct fs *fs, const char *backup, uint64_t heir)
{
    char *path = mem_printf("%s" HEIR, backup), *text = mem_printf("%llx\n", (unsigned long long)heir);
    struct fs_file *file;
    error_free(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file));
    if (file != NULL) {
        error_free(fs_file_pwrite(file, text, strlen(text), 0));
        error_free(fs_file_close(file));
    }
    free(text);
    free(path);
}

void backup_hand_over(struct fs *fs, const char *directory, uint64_t member, uint64_t heir)
{
    struct arena *arena = arena_new();
    struct fs_listing backups;
    error_free(backup_list(fs, directory, arena, &backups));

    for (size_t i = 0; i < backups.count; i++) {
        struct backup_origin origin = {0};
        error_free(buckets_read_file(fs, backups.paths[i], read_origin, &origin));
        add_heir(fs, backups.paths[i], &origin);
        if (lists_member(&origin, member)) write_heir(fs, backups.paths[i], heir);
        backup_origin_deinit(&origin);
    }
    arena_free(arena);
}

/* Whether the cluster was restored between two backups. Within one raft log, each revision takes at least one
 * entry, so the index grows at least as fast as the revision. A restore resets the index, which breaks that
 * rule. */
static bool is_before_restore(const struct backup_origin *older, const struct backup_origin *newer)
{
    int64_t first = older->revision > 1 ? older->revision : 1;
    return older->index > newer->index || newer->revision - first > (int64_t)(newer->index - older->index);
}

enum worth {
    WORTHLESS,     /* not a valid database, or the database of a member that had not joined its cluster yet */
    SUPERSEDED,    /* an earlier state of the same cluster */
    IRREPLACEABLE, /* anything else, also a file that cannot be read at present */
};

static enum worth worth_compared_to(const struct backup_place *place, const char *path,
                                    const struct backup_origin *newer)
{
    if (backup_time(path_base_name(path)) <= place->former_until) return IRREPLACEABLE;

    struct backup_origin origin = {0};
    struct error *error = buckets_read_file(place->fs, path, read_origin, &origin);
    if (error == NULL && !have_common_member(&origin.members, &newer->members))
        add_heir(place->fs, path, &origin);
    enum worth worth = IRREPLACEABLE;
    if (error_is(error, ERROR_CORRUPT) || (error == NULL && origin.members.size == 0 && origin.revision == 0))
        worth = WORTHLESS;
    else if (error == NULL && origin.revision <= newer->revision &&
             !(place->spares_former_history && is_before_restore(&origin, newer)) &&
             have_common_member(&origin.members, &newer->members))
        worth = SUPERSEDED;
    error_free(error);
    backup_origin_deinit(&origin);
    return worth;
}

/* ---- old backups ---- */

/* The state of one call of backup_make. */
struct backup_job {
    const struct backup_place *place;
    const struct snapshot_source *source;
    struct backup_made *made;
    struct arena *arena;
    const char *path, *part;
    struct fs_file *file; /* the locked file at `part`; NULL after an error */
};

static bool goes_on(const struct backup_job *backup_job)
{
    return backup_job->source == NULL || backup_job->source->goes_on(backup_job->source->context);
}

/* Records the first failure to remove an old file. It does not make the backup fail. */
static void note_cleanup_error(const struct backup_job *backup_job, struct error *error)
{
    if (backup_job->made->cleanup_error == NULL && !error_is(error, ERROR_NOT_FOUND))
        backup_job->made->cleanup_error = error;
    else
        error_free(error);
}

static void remove_file(const struct backup_job *backup_job, const char *stem, const char *suffix)
{
    struct fs *fs = backup_job->place->fs;
    char *path = mem_printf("%s%s", stem, suffix);
    struct fs_file *file;
    error_free(fs_open(fs, path, FS_WRITE, &file));
    if (file == NULL)
        note_cleanup_error(backup_job, fs_remove(fs, path));
    else if (is_part(path_base_name(path)) && !fs_file_try_lock(file, FS_LOCK_EXCLUSIVE))
        error_free(fs_file_close(file));
    else
        note_cleanup_error(backup_job, fs_remove_large(fs, path, file));
    free(path);
}

static void remove_parts(const struct backup_job *backup_job)
{
    struct fs_listing files;
    note_cleanup_error(backup_job, fs_list_in(backup_job->place->fs, backup_job->place->directory,
                                              backup_job->arena, &files));
    for (size_t i = 0; i < files.count; i++)
        if (is_part(files.names[i]) && goes_on(backup_job)) remove_file(backup_job, files.paths[i], "");
}

/* State for keeping daily or weekly backups: counts the days or weeks that have a backup, from the newest
 * backwards. */
struct rotation {
    uint64_t wanted, count;
    int64_t period;
    bool has_gap;
};

/* Whether to keep a backup as the last one of its day or week. Call it from the newest backup backwards.
 * Backups newer than a gap in the days or weeks may be dated by a wrong clock, so the count restarts at the
 * first gap. */
static bool is_kept_for_period(struct rotation *rotation, int64_t period)
{
    if (rotation->count > 0 && period == rotation->period) return false;
    if (rotation->count > 0 && rotation->count <= rotation->wanted && period < rotation->period - 1 &&
        !rotation->has_gap) {
        rotation->has_gap = true;
        rotation->count = 0;
    }
    rotation->period = period;
    return rotation->count++ < rotation->wanted;
}

/* Whether to keep the backup as a daily or weekly one. The + 3 makes weeks begin on Monday: 1970 began on a
 * Thursday. */
static bool is_in_rotation(struct rotation *days, struct rotation *weeks, const char *name)
{
    int64_t day = backup_time(name) / SECONDS_PER_DAY;
    bool is_daily = is_kept_for_period(days, day), is_weekly = is_kept_for_period(weeks, (day + 3) / 7);
    return is_daily || is_weekly;
}

/* Returns a flag for each file: whether the backup at the path `newest` makes it unnecessary. Backups with a later
 * time are neither counted nor removed: one of the two clocks was wrong, and it is unknown which. An unusable file
 * expires like a backup, but does not count as one to keep. */
static const bool *find_expired(const struct backup_job *backup_job, const char *newest,
                                const struct fs_listing *files)
{
    bool *has_expired = arena_zalloc(backup_job->arena, files->count + 1);
    const struct backup_place *place = backup_job->place;
    struct backup_origin origin = {0};
    struct rotation days = {.wanted = place->daily}, weeks = {.wanted = place->weekly};
    size_t good = 1, all = 1;
    struct error *error =
        place->keep == 0 ? NULL : buckets_read_file(place->fs, newest, read_origin, &origin);
    is_in_rotation(&days, &weeks, path_base_name(newest));

    for (size_t i = files->count; place->keep != 0 && error == NULL && i-- > 0 && goes_on(backup_job);) {
        if (!is_backup(files->names[i]) || strcmp(files->paths[i], newest) >= 0) continue;
        enum worth worth = worth_compared_to(place, files->paths[i], &origin);
        if (worth == IRREPLACEABLE) continue;
        all++;
        good += worth == SUPERSEDED;
        has_expired[i] = worth == SUPERSEDED
                             ? !is_in_rotation(&days, &weeks, files->names[i]) && good > place->keep
                             : all > place->keep;
    }
    note_cleanup_error(backup_job, error);
    backup_origin_deinit(&origin);
    return has_expired;
}

/* Removes the backup before its digest file. A stray digest does less harm than a backup without one. */
static void remove_backup(const struct backup_job *backup_job, const char *path)
{
    remove_file(backup_job, path, "");
    remove_file(backup_job, path, BACKUP_DIGEST);
    remove_file(backup_job, path, HEIR);
}

void backup_remove(struct fs *fs, const char *path)
{
    const struct backup_place place = {.fs = fs};
    struct backup_made made = {0};
    remove_backup(&(const struct backup_job){.place = &place, .made = &made}, path);
    error_free(made.cleanup_error);
}

static void remove_old(const struct backup_job *backup_job)
{
    const struct backup_place *place = backup_job->place;
    struct fs_listing files;
    note_cleanup_error(backup_job, fs_list_in(place->fs, place->directory, backup_job->arena, &files));

    const bool *has_expired = find_expired(backup_job, backup_job->path, &files);
    for (size_t i = files.count; i-- > 0 && goes_on(backup_job);)
        if (has_expired[i] && (place->stays == NULL || !place->stays(place, files.paths[i])))
            remove_backup(backup_job, files.paths[i]);
}

size_t backup_remove_staying(const struct backup_place *place, uint64_t bytes)
{
    struct backup_made made = {0};
    const struct backup_job backup_job = {.place = place, .made = &made, .arena = arena_new()};
    struct fs_listing backups;
    error_free(backup_list(place->fs, place->directory, backup_job.arena, &backups));

    size_t count = backups.count, removed = 0;
    const bool *has_expired =
        count == 0 ? NULL : find_expired(&backup_job, backups.paths[count - 1], &backups);
    for (size_t i = 0; i < count; i++) {
        if (!has_expired[i] || call_succeeds(space_require(place->fs, place->directory, bytes, 0))) continue;
        remove_backup(&backup_job, backups.paths[i]);
        removed++;
    }

    error_free(made.cleanup_error);
    arena_free(backup_job.arena);
    return removed;
}

uint64_t backup_unfinished_bytes(struct fs *fs, const char *directory)
{
    struct arena *arena = arena_new();
    struct fs_listing files;
    uint64_t sum = 0;
    error_free(fs_list_in(fs, directory, arena, &files));
    for (size_t i = 0; i < files.count; i++)
        if (is_part(files.names[i])) sum += fs_size_or_zero(fs, files.paths[i]);
    arena_free(arena);
    return sum;
}

/* ---- new backups ---- */

static struct error *write_digest(const struct backup_job *backup_job,
                                  const uint8_t digest[SNAPSHOT_DIGEST_SIZE])
{
    struct buf hex = {0};
    text_hex(&hex, bytes_of(digest, SNAPSHOT_DIGEST_SIZE));
    const char *line = arena_printf(backup_job->arena, "%s  %s\n", arena_take_text(backup_job->arena, &hex),
                                    backup_job->made->name);
    const char *path = arena_printf(backup_job->arena, "%s" BACKUP_DIGEST, backup_job->path);

    struct fs_file *file;
    TRY(fs_open(backup_job->place->fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file));
    struct error *error = fs_file_pwrite(file, line, strlen(line), 0);
    if (error == NULL) error = fs_file_sync(file);
    return error_first(error, fs_file_close(file));
}

/* Creates and locks the .part file of a backup named after `seconds`. Returns ERROR_EXISTS if a finished or
 * unfinished backup has that name. */
static struct error *reserve_name(struct backup_job *backup_job, time_t seconds)
{
    struct fs *fs = backup_job->place->fs;
    bool exists = false;
    snprintf(backup_job->made->name, sizeof(backup_job->made->name), "etcd-%.16s.db",
             iso_time_of_seconds(seconds, 0, ISO_BASIC).text);
    backup_job->path =
        arena_printf(backup_job->arena, "%s/%s", backup_job->place->directory, backup_job->made->name);
    backup_job->part = arena_printf(backup_job->arena, "%s" PART, backup_job->path);
    TRY(fs_open(fs, backup_job->part, FS_WRITE | FS_CREATE | FS_EXCLUSIVE, &backup_job->file));
    bool is_ours = fs_file_try_lock(backup_job->file, FS_LOCK_EXCLUSIVE);
    struct error *error = fs_exists(fs, backup_job->path, &exists);
    if (error == NULL && is_ours && !exists) return NULL;
    if (is_ours) error_free(fs_remove(fs, backup_job->part));
    error_free(fs_file_close(backup_job->file));
    backup_job->file = NULL;
    return error != NULL ? error : error_new(ERROR_EXISTS, "%s exists", backup_job->path);
}

/* Reopens the file with a shared lock. On SMB, the exclusive lock would block the verification. */
static struct error *reopen_for_reading(struct backup_job *backup_job)
{
    struct fs_file *written = backup_job->file;
    backup_job->file = NULL;
    TRY(fs_file_close(written));
    TRY(fs_open(backup_job->place->fs, backup_job->part, FS_READ, &backup_job->file));
    if (fs_file_try_lock(backup_job->file, FS_LOCK_SHARED)) return NULL;
    return error_new(ERROR_LOCKED, "another process is removing %s", backup_job->part);
}

static struct error *fill_and_rename(struct backup_job *backup_job)
{
    struct fs *fs = backup_job->place->fs;
    uint8_t digest[SNAPSHOT_DIGEST_SIZE];
    TRY(snapshot_file_save(backup_job->file, backup_job->source, digest));
    TRY(reopen_for_reading(backup_job));
    if (goes_on(backup_job)) TRY(snapshot_file_verify_uncached(fs, backup_job->part));
    if (!goes_on(backup_job)) return error_new(ERROR_CANCELED, "it was canceled");
    TRY(write_digest(backup_job, digest));
    return fs_rename(fs, backup_job->part, backup_job->path);
}

static struct error *make(struct backup_job *backup_job, int64_t now)
{
    const struct backup_place *place = backup_job->place;
    remove_parts(backup_job); /* the new backup may need their space */
    TRY(space_require(place->fs, place->directory, backup_job->made->size, place->reserve));
    int64_t at = now;
    struct error *error = reserve_name(backup_job, (time_t)at);
    while (error_is(error, ERROR_EXISTS) && ++at < now + NAME_ATTEMPTS_MAX) {
        error_free(error);
        error = reserve_name(backup_job, (time_t)at);
    }
    if (error != NULL) return error;
    error = fill_and_rename(backup_job);
    if (error != NULL) error_free(fs_remove(place->fs, backup_job->part));
    if (backup_job->file != NULL) error_free(fs_file_close(backup_job->file));
    if (error != NULL) return error;
    TRY(fs_sync_directory(place->fs, place->directory));
    backup_job->made->at = at;
    return NULL;
}

struct error *backup_make(const struct backup_place *place, const struct snapshot_source *source, int64_t now,
                          struct backup_made *made)
{
    struct backup_job backup_job = {.place = place, .source = source, .made = made, .arena = arena_new()};
    *made = (struct backup_made){.size = source->size + SNAPSHOT_DIGEST_SIZE};
    struct error *error = make(&backup_job, now);
    if (error == NULL) remove_old(&backup_job);
    arena_free(backup_job.arena);
    return error == NULL ? NULL : error_wrap(error, "backup in %s", place->directory);
}

struct error *backup_find_newest(const struct backup_place *place, const struct backup_origin *origin,
                                 int64_t *newest)
{
    bool exists;
    *newest = 0;
    TRY(fs_exists(place->fs, place->directory, &exists));
    /* A process that was killed may have left a name that is not durable yet. */
    TRY(exists ? fs_sync_directory(place->fs, place->directory)
               : datadir_make_folder(place->fs, place->directory));

    struct arena *arena = arena_new();
    struct fs_listing backups;
    struct error *error = backup_list(place->fs, place->directory, arena, &backups);
    for (size_t i = backups.count; i-- > 0 && *newest == 0;)
        if (worth_compared_to(place, backups.paths[i], origin) == SUPERSEDED)
            *newest = backup_time(backups.names[i]);
    arena_free(arena);
    return error;
}
