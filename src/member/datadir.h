/* datadir: the layout of a data directory, which is that of etcd.
 *
 *     ROOT/                          mode 0700, like all folders here
 *       member/
 *         origin, fenced, restored   ours alone (marker_files.h)
 *         wal/    (or --wal-dir)     segments (wal.h)
 *         wal.tmp/                   a log that is being created; removed at start
 *         snap/   db                 the backend
 *                 *.snap, *.snap.db  snapshots (snap.h)
 *                 tmp*               an image that is being received; removed at start
 *                 db.tmp*            output of a defragmentation; removed at start
 */
#ifndef MEMBER_DATADIR_H
#define MEMBER_DATADIR_H

#include "base/error.h"
#include "base/log.h"
#include "fs/fs.h"

/* Names, or prefixes of names, that `etcdutl restore` creates in the data directory's root
 * (shell/offline/restore_site.h). */
#define DATADIR_SET_ASIDE  "before-restore-"
#define DATADIR_UNFINISHED "restore-unfinished"

struct datadir {
    char *root;
    char *member;
    char *wal;
    char *snap;
    char *database;
};

/* `wal` is another folder for the log (--wal-dir); NULL or "": the default. */
void datadir_init(struct datadir *datadir, const char *root, const char *wal);
/* For tools that read: finds the layout from `path`, which may be a data directory, its folder "member" (also
 * if renamed), or the "snap" or "wal" folder in that. Returns false, and leaves *datadir alone, if `path` is
 * none of these. A renamed "member" folder also serves as the root. */
bool datadir_find(struct datadir *datadir, struct fs *fs, const char *path, const char *wal);
void datadir_deinit(struct datadir *datadir);

/* Creates missing folders durably, except that of the log, which wal_create creates. Also makes names durable
 * that a killed process may have left unsynced, checks that each folder is writable by creating a file
 * ".touch", and logs a warning if a folder does not have mode 0700. */
struct error *datadir_create(const struct datadir *datadir, struct fs *fs, const struct logger *logger)
    __attribute__((warn_unused_result));
/* Creates a folder and its missing parents so that they survive a power failure. */
struct error *datadir_make_folder(struct fs *fs, const char *directory) __attribute__((warn_unused_result));
/* Removes what a crash has left: received images, output of a defragmentation, an unfinished log. None of it
 * may be in use. */
struct error *datadir_remove_leftovers(const struct datadir *datadir, struct fs *fs,
                                       const struct logger *logger) __attribute__((warn_unused_result));
/* Creates or removes the empty file member/restoring, which exists while a restore builds the database. Such
 * a directory has no log yet, and the file keeps a member from mistaking it for a new one. */
struct error *datadir_mark_restoring(const struct datadir *datadir, struct fs *fs, bool is_restoring)
    __attribute__((warn_unused_result));
/* Call it for a directory without a log. Returns ERROR_INVALID, with advice, if member/restoring exists. */
struct error *datadir_check_not_restoring(const struct datadir *datadir, struct fs *fs)
    __attribute__((warn_unused_result));
/* Sets *empty if the folder does not exist or is empty. Ignores the entries that a new volume already has:
 * "lost+found", and the ".snapshot" of a file server. */
struct error *datadir_is_empty(struct fs *fs, const char *directory, bool *empty)
    __attribute__((warn_unused_result));

#endif
