#include "member/backup.h"

#include "backend/backend.h"
#include "base/error_combine.h"
#include "base/iso_time.h"
#include "base/memory.h"
#include "bolt/bolt.h"
#include "fs/space.h"
#include "member/datadir.h"
#include "mvcc/revision.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIME_FORMAT "etcd-%Y%m%dT%H%M%SZ.db"
#define PART        ".part"
#define HEIR        ".heir"

enum { NAMES_TRIED = 60, HEIR_SIZE_MAX = 32, SECONDS_PER_DAY = 24 * 60 * 60 };

/* ---- names ---- */

/* Parses the time in a backup's file name; 0: not such a name. `rest` receives the text after the name. */
static int64_t time_of(const char *name, const char **rest)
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
    int64_t seconds = time_of(name, &rest);
    return seconds > 0 && *rest == '\0' ? seconds : 0;
}

static bool is_backup(const char *name)
{
    return backup_time(name) > 0;
}

static bool is_part(const char *name)
{
    const char *rest = NULL;
    return time_of(name, &rest) > 0 && strcmp(rest, PART) == 0;
}

/* ---- origins ---- */

static struct error *open_bucket(const struct bolt_tx *tx, enum backend_bucket name,
                                 struct bolt_bucket *bucket)
{
    bool found;
    TRY(bolt_bucket(tx, bytes_from_string(backend_bucket_name(name)), bucket, &found));
    return found ? NULL : error_new(ERROR_CORRUPT, "the bucket %s is missing", backend_bucket_name(name));
}

static struct error *read_members(const struct bolt_tx *tx, enum backend_bucket name, struct buf *members)
{
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    TRY(open_bucket(tx, name, &bucket));
    bolt_cursor_init(&cursor, &bucket);
    TRY(bolt_cursor_first(&cursor));
    while (cursor.valid) {
        buf_printf(members, "\n%.*s\n", (int)cursor.key.size, (const char *)cursor.key.data);
        TRY(bolt_cursor_next(&cursor));
    }
    return NULL;
}

/* Reads the database's revision: that of the last row, or the compacted revision if it is higher. */
static struct error *read_revision(const struct bolt_tx *tx, int64_t *revision)
{
    struct mvcc_revision last = {0}, compacted = {0};
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    struct bytes value;
    bool found;
    TRY(open_bucket(tx, BUCKET_KEY, &bucket));
    bolt_cursor_init(&cursor, &bucket);
    TRY(bolt_cursor_last(&cursor));
    if (cursor.valid) mvcc_row_key_parse(cursor.key, &last, NULL);
    TRY(open_bucket(tx, BUCKET_META, &bucket));
    TRY(bolt_get(&bucket, MVCC_META_SCHEDULED, &value, &found));
    if (found) mvcc_row_key_parse(value, &compacted, NULL);
    *revision = last.main > compacted.main ? last.main : compacted.main;
    return NULL;
}

struct error *backup_origin_read(const struct bolt_tx *tx, struct backup_origin *origin)
{
    *origin = (struct backup_origin){0};
    TRY(read_members(tx, BUCKET_MEMBERS, &origin->members));
    TRY(read_members(tx, BUCKET_MEMBERS_REMOVED, &origin->members));
    const struct backend_reader reader = {.tx = (struct bolt_tx *)(uintptr_t)tx};
    TRY(backend_reader_index(&reader, &origin->index));
    return read_revision(tx, &origin->revision);
}

void backup_origin_deinit(struct backup_origin *origin)
{
    buf_deinit(&origin->members);
}

/* Reads the members, revision and index of a backup. This touches only a few pages. */
static struct error *origin_of_file(const struct backup_place *place, const char *name,
                                    struct backup_origin *origin)
{
    const struct bolt_options options = {.read_only = true};
    char *path = mem_printf("%s/%s", place->directory, name);
    struct bolt *bolt = NULL;
    struct bolt_tx *tx = NULL;
    *origin = (struct backup_origin){0};
    struct error *error = bolt_open(place->fs, path, &options, &bolt);
    if (error == NULL) error = bolt_begin_read(bolt, &tx);
    if (error == NULL) error = backup_origin_read(tx, origin);
    bolt_end_read(tx);
    error_free(bolt_close(bolt));
    free(path);
    return error;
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

bool backup_has_member(struct fs *fs, const char *path, uint64_t id)
{
    char *directory = fs_parent(path);
    struct backup_origin origin;
    struct buf member = {0};
    error_free(origin_of_file(&(const struct backup_place){fs, .directory = directory},
                              strrchr(path, '/') + 1, &origin));
    buf_printf(&member, "\n%llx\n", (unsigned long long)id);
    bool has_it = have_common_member(&member, &origin.members);
    buf_deinit(&member);
    backup_origin_deinit(&origin);
    free(directory);
    return has_it;
}

/* Adds the member in the backup's .heir file to its members, so that the restored cluster treats it as its own. */
static void add_heir(const struct backup_place *place, const char *name, struct backup_origin *origin)
{
    char *path = mem_printf("%s/%s" HEIR, place->directory, name);
    struct buf heir = {0};
    error_free(fs_read_file(place->fs, path, HEIR_SIZE_MAX, &heir));
    if (heir.size > 0) buf_printf(&origin->members, "\n%llx\n", strtoull(buf_string(&heir), NULL, 16));
    buf_deinit(&heir);
    free(path);
}

/* Writes the backup's .heir file. If that fails, the backup merely never expires. */
static void write_heir(const struct backup_place *place, const char *name, uint64_t heir)
{
    char *path = mem_printf("%s/%s" HEIR, place->directory, name),
         *text = mem_printf("%llx\n", (unsigned long long)heir);
    struct fs_file *file;
    error_free(fs_open(place->fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file));
    if (file != NULL) {
        error_free(fs_file_pwrite(file, text, strlen(text), 0));
        error_free(fs_file_close(file));
    }
    free(text);
    free(path);
}

void backup_hand_over(struct fs *fs, const char *directory, uint64_t member, uint64_t heir)
{
    const struct backup_place place = {fs, .directory = directory};
    struct buf id = {0};
    char **names;
    size_t count;
    buf_printf(&id, "\n%llx\n", (unsigned long long)member);

    error_free(fs_list(fs, directory, &names, &count));
    for (size_t i = 0; i < count; i++) {
        struct backup_origin origin;
        if (!is_backup(names[i])) continue;
        error_free(origin_of_file(&place, names[i], &origin));
        add_heir(&place, names[i], &origin);
        if (have_common_member(&id, &origin.members)) write_heir(&place, names[i], heir);
        backup_origin_deinit(&origin);
    }

    fs_names_free(names, count);
    buf_deinit(&id);
}

/* Whether a restore lies between two backups. Within one log each revision takes an entry, but a restore resets the
 * index. */
static bool is_former(const struct backup_origin *older, const struct backup_origin *newer)
{
    int64_t first = older->revision > 1 ? older->revision : 1;
    return older->index > newer->index || newer->revision - first > (int64_t)(newer->index - older->index);
}

enum worth {
    WORTHLESS,     /* no database, or that of a member which had not joined its cluster yet */
    SUPERSEDED,    /* an earlier state of the same cluster */
    IRREPLACEABLE, /* anything else, also a file that cannot be read at present */
};

static enum worth worth_beside(const struct backup_place *place, const char *name,
                               const struct backup_origin *newer)
{
    if (backup_time(name) <= place->former_until) return IRREPLACEABLE;

    struct backup_origin origin;
    struct error *error = origin_of_file(place, name, &origin);
    if (error == NULL && !have_common_member(&origin.members, &newer->members))
        add_heir(place, name, &origin);
    enum worth worth = IRREPLACEABLE;
    if (error_is(error, ERROR_CORRUPT) || (error == NULL && origin.members.size == 0 && origin.revision == 0))
        worth = WORTHLESS;
    else if (error == NULL && origin.revision <= newer->revision &&
             !(place->spares_former_history && is_former(&origin, newer)) &&
             have_common_member(&origin.members, &newer->members))
        worth = SUPERSEDED;
    error_free(error);
    backup_origin_deinit(&origin);
    return worth;
}

/* ---- old backups ---- */

/* One call of backup_make. */
struct making {
    const struct backup_place *place;
    const struct snapshot_source *source;
    struct backup_made *made;
    char *path, *part;
    struct fs_file *file; /* `part`, locked; NULL after an error */
};

static bool goes_on(const struct making *making)
{
    return making->source == NULL || making->source->goes_on(making->source->context);
}

/* Records the first failure to remove an old file. It does not make the backup fail. */
static void note_cleanup_error(const struct making *making, struct error *error)
{
    if (making->made->cleanup_error == NULL && !error_is(error, ERROR_NOT_FOUND))
        making->made->cleanup_error = error;
    else
        error_free(error);
}

/* Locks the file, and returns false if another process holds it. Returns true on a file system without
 * locks. */
static bool lock(struct fs_file *file, enum fs_lock kind)
{
    struct error *error = fs_file_lock(file, kind);
    bool is_used = error_is(error, ERROR_LOCKED);
    error_free(error);
    return !is_used;
}

static void remove_file(const struct making *making, const char *name, const char *suffix)
{
    struct fs *fs = making->place->fs;
    char *path = mem_printf("%s/%s%s", making->place->directory, name, suffix);
    struct fs_file *file;
    error_free(fs_open(fs, path, FS_WRITE, &file));
    if (file == NULL)
        note_cleanup_error(making, fs_remove(fs, path));
    else if (is_part(name) && !lock(file, FS_LOCK_EXCLUSIVE))
        error_free(fs_file_close(file));
    else
        note_cleanup_error(making, fs_remove_large(fs, path, file));
    free(path);
}

static void remove_parts(const struct making *making)
{
    char **names;
    size_t count;
    note_cleanup_error(making, fs_list(making->place->fs, making->place->directory, &names, &count));
    for (size_t i = 0; i < count; i++)
        if (is_part(names[i]) && goes_on(making)) remove_file(making, names[i], "");
    fs_names_free(names, count);
}

/* Counts the days or the weeks that have a backup, from the newest backwards. */
struct rotation {
    uint64_t wanted, count;
    int64_t period;
    bool has_gap;
};

/* Whether a backup is the one to keep for its day or week. Backups newer than a gap may be dated by a wrong clock, so the
 * count restarts at the first gap. */
static bool takes_place(struct rotation *rotation, int64_t period)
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
    bool is_daily = takes_place(days, day), is_weekly = takes_place(weeks, (day + 3) / 7);
    return is_daily || is_weekly;
}

/* Sets has_expired[i] for the backups that `newest` makes unnecessary. Those with a later time are neither counted nor
 * removed: one of the two clocks was wrong, and it is unknown which. An unusable file expires like a backup, but does not
 * count as one to keep. */
static void find_expired(const struct making *making, const char *newest, char *const *names, size_t count,
                         bool *has_expired)
{
    const struct backup_place *place = making->place;
    struct backup_origin origin = {0};
    struct rotation days = {.wanted = place->daily}, weeks = {.wanted = place->weekly};
    size_t good = 1, all = 1;
    struct error *error = place->keep == 0 ? NULL : origin_of_file(place, newest, &origin);
    is_in_rotation(&days, &weeks, newest);
    for (size_t i = count; place->keep != 0 && error == NULL && i-- > 0 && goes_on(making);) {
        if (!is_backup(names[i]) || strcmp(names[i], newest) >= 0) continue;
        enum worth worth = worth_beside(place, names[i], &origin);
        if (worth == IRREPLACEABLE) continue;
        all++;
        good += worth == SUPERSEDED;
        has_expired[i] = worth == SUPERSEDED ? !is_in_rotation(&days, &weeks, names[i]) && good > place->keep
                                             : all > place->keep;
    }
    note_cleanup_error(making, error);
    backup_origin_deinit(&origin);
}

/* Removes the backup before its digest file. A stray digest does less harm than a backup without one. */
static void remove_backup(const struct making *making, const char *name)
{
    remove_file(making, name, "");
    remove_file(making, name, BACKUP_DIGEST);
    remove_file(making, name, HEIR);
}

void backup_remove(struct fs *fs, const char *directory, const char *name)
{
    const struct backup_place place = {fs, .directory = directory};
    struct backup_made made = {0};
    remove_backup(&(const struct making){.place = &place, .made = &made}, name);
    error_free(made.cleanup_error);
}

static void remove_old(const struct making *making)
{
    const struct backup_place *place = making->place;
    char **names;
    size_t count;
    note_cleanup_error(making, fs_list(place->fs, place->directory, &names, &count));
    bool *has_expired = mem_zalloc(count + 1, sizeof(bool));
    find_expired(making, making->made->name, names, count, has_expired);
    for (size_t i = count; i-- > 0 && goes_on(making);) {
        char *path = mem_printf("%s/%s", place->directory, names[i]);
        if (has_expired[i] && (place->stays == NULL || !place->stays(place, path)))
            remove_backup(making, names[i]);
        free(path);
    }
    free(has_expired);
    fs_names_free(names, count);
}

size_t backup_remove_staying(const struct backup_place *place, uint64_t bytes)
{
    struct backup_made made = {0};
    const struct making making = {.place = place, .made = &made};
    char **names;
    size_t count, removed = 0;
    error_free(fs_list(place->fs, place->directory, &names, &count));
    bool *has_expired = mem_zalloc(count + 1, sizeof(bool));
    size_t newest = count;
    while (newest > 0 && !is_backup(names[newest - 1])) newest--;
    if (newest > 0) find_expired(&making, names[newest - 1], names, count, has_expired);
    for (size_t i = 0; i < count; i++) {
        if (!has_expired[i]) continue;
        struct error *lack = space_require(place->fs, place->directory, bytes, 0);
        if (lack != NULL) remove_backup(&making, names[i]);
        removed += lack != NULL;
        error_free(lack);
    }
    free(has_expired);
    error_free(made.cleanup_error);
    fs_names_free(names, count);
    return removed;
}

uint64_t backup_unfinished_bytes(struct fs *fs, const char *directory)
{
    char **names;
    size_t count;
    uint64_t sum = 0;
    error_free(fs_list(fs, directory, &names, &count));
    for (size_t i = 0; i < count; i++) {
        struct fs_file *file = NULL;
        uint64_t size = 0;
        char *path = mem_printf("%s/%s", directory, names[i]);
        if (is_part(names[i])) error_free(fs_open(fs, path, FS_READ, &file));
        free(path);
        if (file == NULL) continue;
        error_free(fs_file_size(file, &size));
        error_free(fs_file_close(file));
        sum += size;
    }
    fs_names_free(names, count);
    return sum;
}

/* ---- new backups ---- */

static struct error *write_digest(const struct backup_place *place, const char *name,
                                  const uint8_t digest[SNAPSHOT_DIGEST_SIZE])
{
    struct buf line = {0};
    struct fs_file *file;
    char *path = mem_printf("%s/%s" BACKUP_DIGEST, place->directory, name);
    for (size_t i = 0; i < SNAPSHOT_DIGEST_SIZE; i++) buf_printf(&line, "%02x", digest[i]);
    buf_printf(&line, "  %s\n", name);
    struct error *error = fs_open(place->fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file);
    if (error == NULL) {
        error = fs_file_pwrite(file, line.data, line.size, 0);
        if (error == NULL) error = fs_file_sync(file);
        error = error_first(error, fs_file_close(file));
    }
    buf_deinit(&line);
    free(path);
    return error;
}

/* Creates the .part file for this time. Returns ERROR_EXISTS if another backup has or will have its name. */
static struct error *take_name(struct making *making, time_t seconds)
{
    struct fs *fs = making->place->fs;
    bool exists = false;
    snprintf(making->made->name, sizeof(making->made->name), "etcd-%.16s.db",
             iso_time_of_seconds(seconds, 0, ISO_BASIC).text);
    free(making->path);
    free(making->part);
    making->path = mem_printf("%s/%s", making->place->directory, making->made->name);
    making->part = mem_printf("%s" PART, making->path);
    TRY(fs_open(fs, making->part, FS_WRITE | FS_CREATE | FS_EXCLUSIVE, &making->file));
    bool is_ours = lock(making->file, FS_LOCK_EXCLUSIVE);
    struct error *error = fs_exists(fs, making->path, &exists);
    if (error == NULL && is_ours && !exists) return NULL;
    if (is_ours) error_free(fs_remove(fs, making->part));
    error_free(fs_file_close(making->file));
    making->file = NULL;
    return error != NULL ? error : error_new(ERROR_EXISTS, "%s exists", making->path);
}

/* Reopens the file with a shared lock. On SMB, the exclusive lock would block the verification. */
static struct error *reopen_for_reading(struct making *making)
{
    struct fs_file *written = making->file;
    making->file = NULL;
    TRY(fs_file_close(written));
    TRY(fs_open(making->place->fs, making->part, FS_READ, &making->file));
    if (lock(making->file, FS_LOCK_SHARED)) return NULL;
    return error_new(ERROR_LOCKED, "another process is removing %s", making->part);
}

static struct error *fill_and_rename(struct making *making)
{
    struct fs *fs = making->place->fs;
    uint8_t digest[SNAPSHOT_DIGEST_SIZE];
    TRY(snapshot_file_save(making->file, making->source, digest));
    TRY(reopen_for_reading(making));
    if (goes_on(making)) TRY(snapshot_file_verify(fs, making->part, false));
    /* The backup must not push the database out of the page cache. */
    fs_file_advise(making->file, 0, INT64_MAX, FS_DONT_NEED);
    if (!goes_on(making)) return error_new(ERROR_CANCELED, "it was canceled");
    TRY(write_digest(making->place, making->made->name, digest));
    return fs_rename(fs, making->part, making->path);
}

static struct error *make(struct making *making, int64_t now)
{
    const struct backup_place *place = making->place;
    remove_parts(making); /* the new backup may need their space */
    TRY(space_require(place->fs, place->directory, making->made->size, place->reserve));
    int64_t at = now;
    struct error *error = take_name(making, (time_t)at);
    while (error_is(error, ERROR_EXISTS) && ++at < now + NAMES_TRIED) {
        error_free(error);
        error = take_name(making, (time_t)at);
    }
    if (error != NULL) return error;
    error = fill_and_rename(making);
    if (error != NULL) error_free(fs_remove(place->fs, making->part));
    if (making->file != NULL) error_free(fs_file_close(making->file));
    if (error != NULL) return error;
    TRY(fs_sync_directory(place->fs, place->directory));
    making->made->at = at;
    return NULL;
}

struct error *backup_make(const struct backup_place *place, const struct snapshot_source *source, int64_t now,
                          struct backup_made *made)
{
    struct making making = {.place = place, .source = source, .made = made};
    *made = (struct backup_made){.size = source->size + SNAPSHOT_DIGEST_SIZE};
    struct error *error = make(&making, now);
    if (error == NULL) remove_old(&making);
    free(making.path);
    free(making.part);
    return error == NULL ? NULL : error_wrap(error, "backup in %s", place->directory);
}

struct error *backup_look(const struct backup_place *place, const struct backup_origin *origin,
                          int64_t *newest)
{
    char **names;
    size_t count;
    bool exists;
    const char *rest;
    *newest = 0;
    TRY(fs_exists(place->fs, place->directory, &exists));
    /* A process that was killed may have left a name that is not durable yet. */
    TRY(exists ? fs_sync_directory(place->fs, place->directory)
               : datadir_make_folder(place->fs, place->directory));
    TRY(fs_list(place->fs, place->directory, &names, &count));
    for (size_t i = count; i-- > 0 && *newest == 0;)
        if (is_backup(names[i]) && worth_beside(place, names[i], origin) == SUPERSEDED)
            *newest = time_of(names[i], &rest);
    fs_names_free(names, count);
    return NULL;
}
