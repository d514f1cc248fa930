/* etcdutl_archive: the parts of `snapshot restore` and `snapshot verify` that handle a continuous backup
 * archive, and the commands for its named restore points. */
#ifndef SHELL_OFFLINE_ETCDUTL_ARCHIVE_H
#define SHELL_OFFLINE_ETCDUTL_ARCHIVE_H

#include "archive/restore/restore.h"
#include "member/restore.h"
#include "shell/offline/stored_input.h"

#define ETCDUTL_ARCHIVE_FLAG                                                                                 \
    {                                                                                                        \
        "from", 0, FLAG_STRINGS, "",                                                                         \
            "Use the archive in this --backup-dir, or in several, instead of a file", NULL                   \
    }

#define ETCDUTL_POINT_FLAG                                                                                   \
    {                                                                                                        \
        "point", 0, FLAG_STRING, "", "A restore point in the archive, as printed by a restore, or its name", \
            NULL                                                                                             \
    }

/* A restore skips at least this many revisions, because clients may have seen revisions that are in no file. */
#define ETCDUTL_REVISION_STEP INT64_C(1000000000)

extern const struct command etcdutl_snapshot_keep, etcdutl_snapshot_release;

/* Chooses the revision at which a restored cluster continues, if `seen` is the highest that is known to have existed.
 * It is rounded, so that hosts usually agree on it even if their files end at different revisions. */
struct error *etcdutl_revision_above(int64_t seen, int64_t *revision) __attribute__((warn_unused_result));

/* Returns the directories given with --from, and as arguments from `first_word` on. */
struct archive_place etcdutl_source_directories(struct shell *shell, const struct invocation *line,
                                                size_t first_word);
/* Opens the files or directories given with --from and as arguments. `wal` is a separate WAL directory, or
 * "". Returns SHELL_OK, or the exit code after printing the error. */
int etcdutl_open(struct stored_input *input, const struct invocation *line, const char *wal);
/* Reads --at, --rev and --point into *target. Refuses them if `opened` (may be NULL) is not a backup archive.
 * Returns SHELL_OK, or the exit code after printing the error. */
int etcdutl_read_target(struct shell *shell, const struct invocation *line, const struct opened *opened,
                        struct archive_target *target);
/* Restores the input's state at `target` into a durable database file at `path`, and shows the progress. */
struct error *etcdutl_make_database(const struct stored_input *input, const struct invocation *line,
                                    struct archive_target target, const char *path,
                                    struct archive_restored *restored) __attribute__((warn_unused_result));

/* Opens the source that the command line names, enters it in `options`, and restores a data directory from
 * it. Prints the result or error, and returns the exit code. */
int etcdutl_restore_input(struct stored_input *input, const struct invocation *line,
                          struct restore_options *options);

/* Verifies an archive. Prints the result or error, and returns the exit code. */
int etcdutl_verify_archive(struct shell *shell, const struct invocation *line,
                           const struct archive_place *place);

#endif
