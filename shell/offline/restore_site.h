/* restore_site: the member of this host that a restore replaces: its settings, its files, how it stops and starts.
 *
 * A data directory is often a mount point, so everything happens inside it. The member's files are not touched until the
 * new ones are complete, and are never deleted:
 *
 *     DATA/restore.tmp/                  the new files, while they are made
 *     DATA/member/                       the member's files: first the old ones, then the new ones
 *     DATA/restore-unfinished/           while the two change places. It keeps the member from starting
 *     DATA/before-restore-N/member/      the old ones afterwards. That is a data directory, which all tools read
 *
 * A separate --wal-dir gets folders with the same names.
 */
#ifndef SHELL_OFFLINE_RESTORE_SITE_H
#define SHELL_OFFLINE_RESTORE_SITE_H

#include "member/marker_files.h"
#include "shell/offline/restore_members.h"

#include <sys/types.h>

/* All texts are in the arena. None is NULL; "" means none or unknown. */
struct restore_site {
    struct arena *arena;
    const char *origin; /* the unit, manifest or file with the member's settings */
    const char *name, *data, *wal, *backups;
    const char *peer_urls, *initial_cluster;
    const char *stop, *start; /* the shell commands that stop and start the member */
    const char
        *distribution_restore; /* the distribution's own restore command, if it has one (INSTALLER_RESTORE) */
    bool is_running;
    uid_t owner;
    gid_t group;

    /* Read from the member's files, including those that an earlier restore has set aside. */
    struct stored_members members;
    struct restore_marker past; /* the record of the restore that created the current files */
    int64_t revision; /* the highest revision in the current and the set-aside files; 0 if unreadable */
    int64_t current;  /* the revision of the files in use */
    bool is_unused;   /* the member has not run since it was restored */

    /* Set by restore_site_prepare and restore_site_install. */
    const char *scratch;            /* a folder for the caller, on the volume of the data */
    const char *new_data, *new_wal; /* where the caller makes the new member */
    const char *aside;              /* where the old files are; "": there were none */
    const char *created[2];         /* private: the outermost folders created for `data` and `wal` */
    int lock;                       /* private: the descriptor that locks `data` */
};

/* Finds this host's member, without changing anything. `name`, `data` and `wal` are the command's options, or "". They
 * select a member and override its settings. After an error, the site is valid, but may have no directory. */
struct error *restore_site_find(struct restore_site *site, const char *name, const char *data,
                                const char *wal, struct arena *arena) __attribute__((warn_unused_result));

/* Whether this host's files are known to belong neither to the backup's cluster nor to a cluster that
 * replaced it. */
bool restore_site_is_foreign(const struct restore_site *site, const struct stored_members *backup);

/* Returns the data directory with the member's last files. That is `data`, unless a restore was interrupted just after
 * it had set them aside. */
const char *restore_site_last_files(const struct restore_site *site);

/* Fails if the member is running. The error includes the command that stops it. */
struct error *restore_site_check_stopped(const struct restore_site *site) __attribute__((warn_unused_result));
/* Creates the folders for the new files, and locks the data directory against other restores. */
struct error *restore_site_prepare(struct restore_site *site) __attribute__((warn_unused_result));
/* Sets the old files aside, and durably moves the new ones into their place, owned by the member's user.
 * Writes a marker (member/marker_files.h) with the `revision` at which the cluster continues, and the ids of
 * the members that it replaces: those of the backup and of the old files. */
struct error *restore_site_install(struct restore_site *site, int64_t revision,
                                   const struct stored_members *backup) __attribute__((warn_unused_result));
/* Removes the temporary and unused folders that restore_site_prepare has created. Call it after an error,
 * too. */
void restore_site_clean(struct restore_site *site);

#endif
