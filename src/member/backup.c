#include "member/backup.h"

#include "base/buf.h"
#include "base/memory.h"
#include "bolt/bolt.h"
#include "member/datadir.h"
#include "member/snapshot_file.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIME_FORMAT "etcd-%Y%m%dT%H%M%SZ.db"
#define PART        ".part"
#define DIGEST      ".sha256"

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

static bool is_backup(const char *name)
{
    const char *rest = NULL;
    return time_of(name, &rest) > 0 && *rest == '\0';
}

static bool is_part(const char *name)
{
    const char *rest = NULL;
    return time_of(name, &rest) > 0 && strcmp(rest, PART) == 0;
}

/* ---- old backups ---- */

static void remove_file(const struct backup_place *place, const char *name, const char *suffix)
{
    char *path = mem_printf("%s/%s%s", place->directory, name, suffix);
    struct fs_file *file;
    struct error *unwritable = fs_open(place->fs, path, FS_WRITE, &file);
    struct error *error =
        unwritable == NULL ? fs_remove_large(place->fs, path, file) : fs_remove(place->fs, path);
    error_free(unwritable);
    if (error != NULL && !error_is(error, ERROR_NOT_FOUND))
        log_warn(place->logger, "failed to remove an old backup", LOG_STRING("path", path),
                 LOG_STRING("error", error->text));
    error_free(error);
    free(path);
}

static bool list_files(const struct backup_place *place, char ***names, size_t *count)
{
    struct error *error = fs_list(place->fs, place->directory, names, count);
    if (error == NULL) return true;
    log_warn(place->logger, "failed to look for old backups", LOG_STRING("error", error->text));
    error_free(error);
    return false;
}

static void remove_parts(const struct backup_place *place)
{
    char **names;
    size_t count;
    if (!list_files(place, &names, &count)) return;
    for (size_t i = 0; i < count; i++)
        if (is_part(names[i])) remove_file(place, names[i], "");
    fs_names_free(names, count);
}

/* Backups with a later time than `newest` are neither counted nor removed: one of the two clocks was wrong,
 * and it is unknown which. The digest goes last, because it does less harm without its backup than the other
 * way round. */
static void remove_old(const struct backup_place *place, const char *newest)
{
    char **names;
    size_t count, backups = 0;
    if (place->keep == 0 || !list_files(place, &names, &count)) return;
    for (size_t i = 0; i < count; i++) backups += is_backup(names[i]) && strcmp(names[i], newest) <= 0;
    for (size_t i = 0; backups > place->keep; i++) {
        if (!is_backup(names[i])) continue;
        backups--;
        remove_file(place, names[i], "");
        remove_file(place, names[i], DIGEST);
    }
    fs_names_free(names, count);
}

/* ---- new backups ---- */

static struct error *write_digest(const struct backup_place *place, const char *name,
                                  const uint8_t digest[SNAPSHOT_DIGEST_SIZE])
{
    struct buf line = {0};
    struct fs_file *file;
    char *path = mem_printf("%s/%s" DIGEST, place->directory, name);
    for (size_t i = 0; i < SNAPSHOT_DIGEST_SIZE; i++) buf_printf(&line, "%02x", digest[i]);
    buf_printf(&line, "  %s\n", name);
    struct error *error = fs_open(place->fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file);
    if (error == NULL) {
        error = fs_file_pwrite(file, line.data, line.size, 0);
        if (error == NULL) error = fs_file_sync(file);
        struct error *second = fs_file_close(file);
        if (error == NULL)
            error = second;
        else
            error_free(second);
    }
    buf_deinit(&line);
    free(path);
    return error;
}

/* A backup must not keep the place of the database in the page cache. */
static struct error *evict(struct fs *fs, const char *path)
{
    struct fs_file *file;
    TRY(fs_open(fs, path, FS_READ, &file));
    fs_file_advise(file, 0, INT64_MAX, FS_DONT_NEED);
    return fs_file_close(file);
}

static struct error *make(const struct backup_place *place, const struct bolt_tx *tx, const char *name,
                          bool (*goes_on)(void *context), void *context)
{
    uint8_t digest[SNAPSHOT_DIGEST_SIZE];
    char *path = mem_printf("%s/%s", place->directory, name), *part = mem_printf("%s" PART, path);
    struct error *error = snapshot_file_save(place->fs, part, tx, goes_on, context, digest);
    if (error == NULL) error = snapshot_file_verify(place->fs, part, false);
    if (error == NULL) error = evict(place->fs, part);
    if (error == NULL && !goes_on(context)) error = error_new(ERROR_CANCELED, "canceled");
    if (error == NULL) error = write_digest(place, name, digest);
    if (error == NULL) error = fs_rename(place->fs, part, path);
    if (error == NULL) error = fs_sync_directory(place->fs, place->directory);
    if (error != NULL) error_free(fs_remove(place->fs, part));
    free(path);
    free(part);
    return error;
}

struct error *backup_make(const struct backup_place *place, const struct bolt_tx *tx, int64_t now,
                          bool (*goes_on)(void *context), void *context, struct backup_made *made)
{
    struct tm parts;
    time_t seconds = (time_t)now;
    gmtime_r(&seconds, &parts);
    strftime(made->name, sizeof(made->name), TIME_FORMAT, &parts);
    remove_parts(place); /* the new backup may need their space */
    struct error *error = make(place, tx, made->name, goes_on, context);
    if (error != NULL) return error_wrap(error, "backup %s/%s", place->directory, made->name);
    made->at = now;
    made->size = bolt_size(tx) + SNAPSHOT_DIGEST_SIZE;
    remove_old(place, made->name);
    return NULL;
}

struct error *backup_look(const struct backup_place *place, int64_t *newest)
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
    for (size_t i = 0; i < count; i++)
        if (is_backup(names[i])) *newest = time_of(names[i], &rest);
    fs_names_free(names, count);
    return NULL;
}
