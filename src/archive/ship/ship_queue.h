/* ship_queue: tracks which finished files of a backup directory have been copied off the host, and picks the next ones.
 *
 * Each shipped file has an empty marker in DIR/.shipped. If that folder is removed, everything is shipped again. Members
 * that share the directory take turns.
 *
 * A successful command proves nothing about the remote copy, so two more files there record whether it was tested:
 *
 *     .trial      "1 SECONDS": when a restore from the copy last passed; "1 -1": the last one failed
 *     .command    "1 CHECKSUM" of the command that ships. Another command needs another trial
 */
#ifndef ARCHIVE_SHIP_SHIP_QUEUE_H
#define ARCHIVE_SHIP_SHIP_QUEUE_H

#include "archive/format/folder_watch.h"
#include "base/arena.h"

#define SHIPPING_FOLDER ".shipped"

/* Whether the file has been shipped. `path` must begin with `directory`. */
bool ship_queue_is_shipped(struct fs *fs, const char *directory, const char *path);

struct shipping_round {
    struct fs *fs;
    const char *directory;
    /* Ships one file. `name` is relative to the directory. `waiting` counts the pending files, including this
     * one. */
    struct error *(*ship)(void *context, const char *name, size_t waiting);
    void *context;
    struct folder_watch *watch; /* lets a round skip unchanged folders; may be NULL */
    int64_t clock;              /* the monotonic time, for `watch` */
};

/* Ships the pending files: each series in log order, bases first, then full backups and named points. Stops
 * at the first failure, so that the remote copy has no gaps. Skips an incomplete or damaged file, and returns
 * an error for it at the end. Does nothing while another process ships the directory. */
struct error *ship_queue_run(const struct shipping_round *round) __attribute__((warn_unused_result));

/* Lists the files that are marked as shipped, relative to `directory`. ERROR_NOT_FOUND: the directory is not
 * being shipped. */
struct error *ship_queue_list_shipped(struct fs *fs, const char *directory, struct arena *arena,
                                      const char ***names, size_t *count) __attribute__((warn_unused_result));

/* ---- trial restores of the remote copy ---- */

/* The result of a trial restore is one of these constants, or else the time at which it passed, in seconds
 * since 1970. */
enum { SHIPPING_UNTRIED = 0, SHIPPING_TRIAL_FAILED = -1 };

int64_t ship_queue_read_trial(struct fs *fs, const char *directory);
struct error *ship_queue_write_trial(struct fs *fs, const char *directory, int64_t result)
    __attribute__((warn_unused_result));
bool ship_queue_knows_command(struct fs *fs, const char *directory);
/* Records the ship command's checksum. If the command has changed, resets the trial result to
 * SHIPPING_UNTRIED. */
struct error *ship_queue_use_command(struct fs *fs, const char *directory, uint32_t checksum)
    __attribute__((warn_unused_result));

#endif
