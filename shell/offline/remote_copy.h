/* remote_copy: fetches the copy of a --backup-dir that was shipped off the host, for `snapshot verify --fetch-command`. */
#ifndef SHELL_OFFLINE_REMOTE_COPY_H
#define SHELL_OFFLINE_REMOTE_COPY_H

#include "archive/restore/restore.h"
#include "shell/base/shell.h"

/* Verifies and test-restores the directories of `copy`, and returns the exit code. */
typedef int remote_copy_check(struct shell *shell, const struct invocation *line,
                              const struct archive_place *copy);

/* Fetches the copy into a temporary folder, checks that it has every file shipped from `originals`, and calls `check`.
 * Records the result in each original, if there are any (archive/ship/ship_queue.h). Returns the exit code. */
int remote_copy_verify(struct shell *shell, const struct invocation *line,
                       const struct archive_place *originals, remote_copy_check *check);
/* Prints, for each shipped directory, whether its remote copy has passed a test. */
void remote_copy_print_status(struct shell *shell, const struct archive_place *originals);

#endif
