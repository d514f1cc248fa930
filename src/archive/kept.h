/* kept: named points, such as "before-upgrade".
 *
 *     DIR/kept/NAME-REVISION-TIME.db
 *
 * Each is a snapshot file of its own. So it holds back no changes, no retention touches it, and any etcd can restore it.
 */
#ifndef ARCHIVE_KEPT_H
#define ARCHIVE_KEPT_H

#include "base/arena.h"
#include "fs/fs.h"

#define KEPT_FOLDER "kept"

struct kept_point {
    const char *name, *path;
    int64_t revision, time;
};

/* Results lie in `arena`. A directory without the folder has none. */
struct error *kept_list(struct fs *fs, const char *directory, struct arena *arena, struct kept_point **all,
                        size_t *count) __attribute__((warn_unused_result));
/* ERROR_INVALID, or ERROR_EXISTS if it is taken. */
struct error *kept_check_name(struct fs *fs, const char *directory, const char *name)
    __attribute__((warn_unused_result));
/* Copies the database, and sets point->path. */
struct error *kept_add(struct fs *fs, const char *directory, const char *database, struct arena *arena,
                       struct kept_point *point) __attribute__((warn_unused_result));

#endif
