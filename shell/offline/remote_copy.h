/* remote_copy: fetches the copy of a --backup-dir that was shipped off the host, for `snapshot verify --fetch-command`. */
#ifndef SHELL_OFFLINE_REMOTE_COPY_H
#define SHELL_OFFLINE_REMOTE_COPY_H

#include "archive/restore/restore.h"
#include "shell/base/shell.h"

/* Verifies and test-restores the directories of `copy`, and returns the exit code. */
typedef int remote_copy_check(struct shell *shell, const struct invocation *line,
                              const struct archive_place *copy);

/* Fetches into a temporary folder, requires what `originals` have shipped, and calls `check`. The result is noted in
 * the originals (archive/ship/shipping.h), of which there may be none. Returns the exit code. */
int remote_copy_verify(struct shell *shell, const struct invocation *line,
                       const struct archive_place *originals, remote_copy_check *check);
/* Says of each directory that is shipped whether its copy has passed a test. */
void remote_copy_tell(struct shell *shell, const struct archive_place *originals);

#endif
