/* permission: explains why the system has refused a file, and how to change that.
 *
 *     open /data/.touch: Permission denied; this process runs as user 65532, but /data is owned by user 0 (root) with
 *     mode 0755: run "chown -R 65532:65532 /data" as root, or run this process as that owner
 */
#ifndef BASE_PERMISSION_H
#define BASE_PERMISSION_H

#include "base/error.h"

enum permission_need {
    PERMISSION_READ,
    PERMISSION_WRITE,  /* to change the file, or to create it */
    PERMISSION_RENAME, /* to add or remove the file's name, which needs rights on its folder */
};

/* Registers a folder that only this program uses, such as the data directory. A recursive chown or chmod is advised
 * only for such folders. The path must stay valid, and "" is ignored. Call it at most four times, before other threads
 * run. */
void permission_add_own_folder(const char *folder);

/* Returns `error`. If its errno is EACCES, EPERM or EROFS, the explanation is appended to its text. Any thread. */
struct error *permission_explain(struct error *error, const char *path, enum permission_need need)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
