#include "shell/offline/restore_site.h"

#include "archive/format/rows.h"
#include "base/arena_text.h"
#include "base/cstring.h"
#include "fs/files.h"
#include "shell/offline/etcdutl.h"
#include "tools/host/installer.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define SCRATCH "restore.tmp"
#define ASIDE   DATADIR_SET_ASIDE

#define TEXT(...) arena_printf(site->arena, __VA_ARGS__)

static bool exists(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0;
}

static bool is_same_folder(const char *one, const char *other)
{
    struct stat first, second;
    return strcmp(one, other) == 0 || (stat(one, &first) == 0 && stat(other, &second) == 0 &&
                                       first.st_dev == second.st_dev && first.st_ino == second.st_ino);
}

static const char *parent_of(const struct restore_site *site, const char *path)
{
    char *parent = fs_parent(path);
    const char *copy = TEXT("%s", parent);
    free(parent);
    return copy;
}

/* ---- the member's settings ---- */

/* Ranks how likely `member` is the one to restore; 0: the options exclude it. A package that is merely installed ranks
 * lowest. Next comes a configuration file without data, which may be only part of a unit's settings. */
static int rank_of(const struct restore_site *site, const struct host_member *member)
{
    const char *data = member->settings[HOST_DATA_DIR];
    if (member->is_untrusted) return 0;
    if (site->data[0] != '\0') return is_same_folder(site->data, data) ? 1 : 0;
    if (site->name[0] != '\0' && strcmp(site->name, member->settings[HOST_NAME]) != 0) return 0;
    if (member->pid != 0 || member->is_pod || exists(TEXT("%s/member", data))) return 3;
    if (member->settings[HOST_ADVERTISE_PEER_URLS][0] == '\0') return 1;
    return member->unit[0] != '\0' ? 3 : 2;
}

static struct error *choose_member(const struct restore_site *site, const struct host *host,
                                   const struct host_member **chosen)
{
    const char *candidates = "";
    int best = 0;
    for (const struct host_member *member = host->members; member < host->members + host->count; member++) {
        int rank = rank_of(site, member);
        if (rank == 0 || rank < best) continue;
        *chosen = rank > best || site->data[0] != '\0' ? member : NULL;
        candidates = TEXT("%s\n  --name %s --data-dir %s  (%s)", rank > best ? "" : candidates,
                          arena_shell_word(site->arena, member->settings[HOST_NAME]),
                          arena_shell_word(site->arena, member->settings[HOST_DATA_DIR]), member->origin);
        best = rank;
    }
    if (best > 0 && *chosen == NULL)
        return error_new(ERROR_INVALID, "this host has several members; choose one:%s", candidates);
    return NULL;
}

static struct error *look_up_user(struct restore_site *site, const char *user)
{
    char *end;
    unsigned long number = strtoul(user, &end, 10);
    const struct passwd *entry = *end == '\0' ? getpwuid((uid_t)number) : getpwnam(user);
    if (entry == NULL && *end != '\0')
        return error_new(
            ERROR_NOT_FOUND,
            "%s runs the member as the user %s, who does not exist: create that user, or create %s with "
            "the right owner",
            site->origin, user, site->data);
    site->owner = entry != NULL ? entry->pw_uid : (uid_t)number;
    site->group = entry != NULL ? entry->pw_gid : (gid_t)number;
    return NULL;
}

/* Finds the user who runs the member: the owner of its files, or else the configured user. Files owned by
 * root prove nothing, since root owns any new volume. */
static struct error *find_owner(struct restore_site *site, const char *configured_user)
{
    struct stat status;
    const char *const paths[] = {TEXT("%s/member", site->data), site->data};
    for (size_t i = 0; i < 2; i++) {
        if (stat(paths[i], &status) != 0 || status.st_uid == 0) continue;
        site->owner = status.st_uid;
        site->group = status.st_gid;
        return NULL;
    }
    return configured_user[0] == '\0' ? NULL : look_up_user(site, configured_user);
}

static struct error *fill_from_member(struct restore_site *site, const struct host *host,
                                      const struct host_member *member)
{
    if (member->denied[0] != '\0')
        return error_new(ERROR_INVALID, "%s cannot be read: run this as root", member->denied);
    if (member->config_error[0] != '\0')
        return error_new(ERROR_INVALID, "%s: correct that first", member->config_error);

    site->origin = TEXT("%s", member->origin);
    if (site->name[0] == '\0') site->name = TEXT("%s", member->settings[HOST_NAME]);
    if (site->data[0] == '\0') site->data = TEXT("%s", member->settings[HOST_DATA_DIR]);
    if (site->wal[0] == '\0') site->wal = TEXT("%s", member->settings[HOST_WAL_DIR]);
    site->backups = TEXT("%s", member->settings[HOST_BACKUP_DIR]);
    site->peer_urls = TEXT("%s", member->settings[HOST_ADVERTISE_PEER_URLS]);
    site->initial_cluster = TEXT("%s", member->settings[HOST_INITIAL_CLUSTER]);
    site->is_running = member->pid != 0;
    site->stop = installer_step(host, member, INSTALLER_STOP, site->arena);
    site->start = installer_step(host, member, INSTALLER_START, site->arena);
    site->distribution_restore = installer_step(host, member, INSTALLER_RESTORE, site->arena);

    if (strchr("tT1", member->settings[HOST_FORCE_NEW_CLUSTER][0]) != NULL)
        return error_new(
            ERROR_INVALID,
            "%s starts the member with --force-new-cluster, so it would leave the restored cluster: "
            "remove that option first",
            site->origin);
    return NULL;
}

/* ---- the member's files ---- */

/* Reads a data directory's position and its record of the last restore. Ignores errors, since damage is the
 * usual reason for a restore. */
static struct changes_position read_position(const char *data, struct restore_marker *past)
{
    struct member member = {.wal_options.fs = fs_real()};
    struct changes_mark mark = {0};
    int64_t origin = 0;
    datadir_init(&member.directory, data, NULL);
    error_free(rows_read_file_mark(fs_real(), member.directory.database, &mark));
    error_free(marker_read_origin(&member, &origin));
    *past = marker_read_restore(&member);
    if (past->revision > origin) origin = past->revision;
    datadir_deinit(&member.directory);
    return origin > mark.position.revision ? (struct changes_position){origin, UINT64_MAX} : mark.position;
}

/* Whether a running member has locked the database. This also detects a process that is not visible from
 * here, as in another container. */
static bool is_locked(const char *database)
{
    struct fs_file *file;
    if (!call_succeeds(fs_open(fs_real(), database, FS_READ, &file))) return false;
    bool is_held = !fs_file_try_lock(file, FS_LOCK_SHARED);
    error_free(fs_file_close(file));
    return is_held;
}

static void read_files(struct restore_site *site)
{
    if (is_locked(TEXT("%s/member/snap/db", site->data)))
        return; /* a database that is being written cannot be read */
    error_free(restore_members_read(TEXT("%s/member/snap/db", site->data), site->arena, &site->members));
    const struct changes_position position = read_position(site->data, &site->past);
    site->revision = site->current = position.revision;
    site->is_unused = position.index > 0 && position.index == site->members.count;

    struct fs_listing files;
    error_free(fs_list_in(fs_real(), site->data, site->arena, &files));
    for (size_t i = 0; i < files.count; i++) {
        if (!string_starts_with(files.names[i], ASIDE)) continue;
        int64_t revision = read_position(files.paths[i], &(struct restore_marker){0}).revision;
        if (revision > site->revision) site->revision = revision;
    }
}

static struct error *find_in_host(struct restore_site *site, const struct host *host)
{
    const struct host_member *member = NULL;
    TRY(choose_member(site, host, &member));
    if (member != NULL) TRY(fill_from_member(site, host, member));
    if (site->data[0] == '\0' && host->denied != NULL)
        return error_new(ERROR_NOT_FOUND,
                         "%s cannot be read: run this as root, or give --name and --data-dir", host->denied);
    if (site->data[0] == '\0')
        return error_new(
            ERROR_NOT_FOUND,
            "no unit, manifest or configuration on this host names the data directory of %s: give --name "
            "and --data-dir",
            site->name[0] != '\0' ? site->name : "a member");

    if (member == NULL && site->wal[0] == '\0' && exists(TEXT("%s/member/snap/db", site->data)) &&
        !exists(TEXT("%s/member/wal", site->data)))
        return error_new(
            ERROR_INVALID,
            "%s has no log: give the member's --wal-dir. If it has no such option, give --wal-dir %s",
            site->data, arena_shell_word(site->arena, TEXT("%s/member/wal", site->data)));

    if (is_same_folder(site->wal, TEXT("%s/member/wal", site->data))) site->wal = "";
    read_files(site);
    return find_owner(site, member != NULL ? member->run_as : "");
}

struct error *restore_site_find(struct restore_site *site, const char *name, const char *data,
                                const char *wal, struct arena *arena)
{
    *site = (struct restore_site){
        .arena = arena,
        .origin = "",
        .name = name,
        .data = data,
        .wal = wal,
        .backups = "",
        .peer_urls = "",
        .initial_cluster = "",
        .stop = "",
        .start = "",
        .distribution_restore = "",
        .members = {.all = "", .voters = ""},
        .scratch = "",
        .new_data = "",
        .new_wal = "",
        .aside = "",
        .lock = -1,
    };

    struct host host;
    host_init(&host, getenv(HOST_ROOT_VARIABLE));
    host_scan(&host);
    host_add_stopped(&host);
    struct error *error = find_in_host(site, &host);
    host_deinit(&host);
    return error;
}

/* ---- which cluster the files belong to ---- */

static bool has_id(const struct restore_marker *list, uint64_t id)
{
    for (size_t i = 0; i < list->replaced_count; i++)
        if (list->replaced[i] == id) return true;
    return false;
}

static void add_ids(struct restore_marker *list, const uint64_t *ids, size_t count)
{
    for (size_t i = 0; i < count && list->replaced_count < MARKER_REPLACED_MAX; i++)
        if (!has_id(list, ids[i])) list->replaced[list->replaced_count++] = ids[i];
}

/* Adds the ids of this host's cluster, and then those of the members that it has replaced. */
static void add_own_ids(const struct restore_site *site, struct restore_marker *list)
{
    add_ids(list, site->members.ids, site->members.count);
    add_ids(list, site->past.replaced, site->past.replaced_count);
}

bool restore_site_is_foreign(const struct restore_site *site, const struct stored_members *backup)
{
    struct restore_marker own = {0};
    add_own_ids(site, &own);
    for (size_t i = 0; i < backup->count; i++)
        if (has_id(&own, backup->ids[i])) return false;
    return site->members.count > 0 && backup->count > 0;
}

/* ---- replacing the files ---- */

const char *restore_site_last_files(const struct restore_site *site)
{
    const char *last = site->data;
    if (last[0] == '\0' || exists(TEXT("%s/member", site->data)) ||
        !exists(TEXT("%s/" DATADIR_UNFINISHED, site->data)))
        return last;

    struct fs_listing files;
    error_free(fs_list_in(fs_real(), site->data, site->arena, &files));
    for (size_t i = 0; i < files.count; i++)
        if (string_starts_with(files.names[i], ASIDE) && strverscmp(files.paths[i], last) > 0)
            last = files.paths[i];
    return last;
}

struct error *restore_site_check_stopped(const struct restore_site *site)
{
    if (!site->is_running && !is_locked(TEXT("%s/member/snap/db", site->data))) return NULL;
    return error_new(ERROR_UNAVAILABLE,
                     "a member still runs on %s. Stop all members, and wait until they have ended%s%s",
                     site->data, site->stop[0] != '\0' ? ":\n  " : "", site->stop);
}

/* Sets *created to the outermost folder that did not exist, or NULL. */
static struct error *make_folder(const struct restore_site *site, const char *folder, const char **created)
{
    for (const char *path = folder; access(path, F_OK) != 0 && errno == ENOENT && !exists(path);
         path = parent_of(site, path))
        *created = path;
    return datadir_make_folder(fs_real(), folder);
}

/* Creates an empty scratch folder. An interrupted restore may have left an old one. */
static struct error *make_scratch(const char *folder)
{
    if (exists(folder)) TRY(fs_remove_tree(fs_real(), folder));
    return fs_make_directory(fs_real(), folder);
}

struct error *restore_site_prepare(struct restore_site *site)
{
    TRY(make_folder(site, site->data, &site->created[0]));
    site->lock = open(site->data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (site->lock < 0) return error_system(errno, "open %s", site->data);
    if (flock(site->lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return error_new(ERROR_UNAVAILABLE, "another restore is working on %s", site->data);

    site->scratch = TEXT("%s/" SCRATCH, site->data);
    site->new_data = TEXT("%s/data", site->scratch);
    TRY(make_scratch(site->scratch));
    if (site->wal[0] == '\0') return NULL;

    TRY(make_folder(site, site->wal, &site->created[1]));
    site->new_wal = TEXT("%s/" SCRATCH "/wal", site->wal);
    return make_scratch(parent_of(site, site->new_wal));
}

/* Makes the member's user the owner of `folder`, of the parents created for it, and of everything in `new_files`. */
static struct error *chown_to_member_user(const struct restore_site *site, const char *folder,
                                          const char *created, const char *new_files)
{
    if (geteuid() != 0 || site->owner == 0) return NULL;
    for (const char *path = folder;; path = parent_of(site, path)) {
        struct stat status;
        if (stat(path, &status) == 0 && status.st_uid == 0 &&
            fchownat(AT_FDCWD, path, site->owner, site->group, 0) != 0)
            return error_system(errno, "give %s to user %u", path, site->owner);
        if (created == NULL || strcmp(path, created) == 0) break;
    }
    if (fchownat(AT_FDCWD, new_files, site->owner, site->group, AT_SYMLINK_NOFOLLOW) != 0)
        return error_system(errno, "give %s to user %u", new_files, site->owner);
    return etcdutl_chown_like(new_files, new_files);
}

/* Durably moves the files that match `pattern`. Creates the folder `to` only if there is something to
 * move. */
static struct error *move_files(const struct restore_site *site, const char *pattern, const char *from,
                                const char *to)
{
    struct fs_listing files;
    TRY(fs_list_in(fs_real(), from, site->arena, &files));
    for (size_t i = 0; i < files.count; i++) {
        if (fnmatch(pattern, files.names[i], 0) != 0) continue;
        TRY(datadir_make_folder(fs_real(), to));
        TRY(fs_rename(fs_real(), files.paths[i], TEXT("%s/%s", to, files.names[i])));
    }

    if (exists(to)) TRY(fs_sync_directory(fs_real(), to));
    return fs_sync_directory(fs_real(), from);
}

static struct error *write_restore_marker(const struct restore_site *site, int64_t revision,
                                          const struct stored_members *backup)
{
    struct restore_marker restore = {.revision = revision};
    add_ids(&restore, backup->ids, backup->count);
    /* List this host's former members as replaced only if the backup is of the same cluster. Otherwise,
     * restoring a foreign backup by mistake would let the backups of this host's cluster expire. */
    if (!restore_site_is_foreign(site, backup)) add_own_ids(site, &restore);

    struct member member = {.wal_options.fs = fs_real()};
    datadir_init(&member.directory, site->new_data, NULL);
    struct error *error = marker_save_restore(&member, &restore);
    datadir_deinit(&member.directory);
    return error;
}

struct error *restore_site_install(struct restore_site *site, int64_t revision,
                                   const struct stored_members *backup)
{
    bool has_wal = site->wal[0] != '\0';
    unsigned number = 1;
    while (exists(TEXT("%s/" ASIDE "%u", site->data, number)) ||
           (has_wal && exists(TEXT("%s/" ASIDE "%u", site->wal, number))))
        number++;
    const char *aside = TEXT("%s/" ASIDE "%u", site->data, number);

    TRY(write_restore_marker(site, revision, backup));
    TRY(chown_to_member_user(site, site->data, site->created[0], site->new_data));
    if (has_wal) TRY(chown_to_member_user(site, site->wal, site->created[1], site->new_wal));
    /* check again: a supervisor may have restarted the member meanwhile */
    TRY(restore_site_check_stopped(site));

    const char *unfinished = TEXT("%s/" DATADIR_UNFINISHED, site->data);
    TRY(datadir_make_folder(fs_real(), unfinished));
    TRY(move_files(site, "member", site->data, aside));
    if (exists(aside)) site->aside = aside;
    if (has_wal) TRY(move_files(site, "*.wal", site->wal, TEXT("%s/" ASIDE "%u", site->wal, number)));
    if (has_wal) TRY(move_files(site, "*.wal", site->new_wal, site->wal));
    TRY(move_files(site, "member", site->new_data, site->data));
    TRY(fs_remove_tree(fs_real(), unfinished));
    return fs_sync_directory(fs_real(), site->data);
}

void restore_site_clean(struct restore_site *site)
{
    if (site->new_wal[0] != '\0') error_free(fs_remove_tree(fs_real(), parent_of(site, site->new_wal)));
    if (site->scratch[0] != '\0') error_free(fs_remove_tree(fs_real(), site->scratch));

    /* Remove the folders that were created if they are still empty, as after a refused restore. */
    const char *const folders[] = {site->data, site->wal};
    for (size_t i = 2; i-- > 0;)
        for (const char *path = folders[i]; site->created[i] != NULL; path = parent_of(site, path))
            if ((rmdir(path) != 0 && errno != ENOENT) || strcmp(path, site->created[i]) == 0) break;
    if (site->lock >= 0) close(site->lock);
}
