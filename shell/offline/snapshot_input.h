/* snapshot_input: opens the snapshot that a command names: a file or a pipe ("-" is standard input), plain or gzipped.
 *
 * Directories, tar and zip files and other compressions are refused, with a command that would work.
 */
#ifndef SHELL_OFFLINE_SNAPSHOT_INPUT_H
#define SHELL_OFFLINE_SNAPSHOT_INPUT_H

#include "shell/base/shell.h"

struct snapshot_input {
    struct shell *shell;
    const char *name; /* for messages */
    /* The path of the uncompressed snapshot. For a pipe or a gzipped file, it is NULL until
     * snapshot_input_spool. */
    const char *path;
    int descriptor, spool; /* private */
};

/* A file that cannot be opened is no error here; reading `path` reports it. Call snapshot_input_close after an error,
 * too. */
struct error *snapshot_input_open(struct snapshot_input *input, struct shell *shell, const char *word)
    __attribute__((warn_unused_result));
/* Writes the uncompressed snapshot to a new file, without syncing. Call it at most once, and only while
 * `path` is NULL. */
struct error *snapshot_input_unpack(struct snapshot_input *input, const char *to)
    __attribute__((warn_unused_result));
/* Copies the snapshot to a new database, as snapshot_file_copy does. Call it at most once. */
struct error *snapshot_input_to_database(struct snapshot_input *input, const char *to, bool skip_digest)
    __attribute__((warn_unused_result));
/* Makes sure that `path` is set, if necessary with a file in $TMPDIR that lasts until the input is closed. */
struct error *snapshot_input_spool(struct snapshot_input *input) __attribute__((warn_unused_result));
void snapshot_input_close(struct snapshot_input *input);

#endif
