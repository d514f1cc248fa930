/* named_point: named points, such as "before-upgrade".
 *
 *     DIR/kept/NAME-REVISION-TIME.db
 *
 * Each is a snapshot file of its own. So it holds back no changes, no retention touches it, and any etcd can restore it.
 */
#ifndef ARCHIVE_FORMAT_NAMED_POINT_H
#define ARCHIVE_FORMAT_NAMED_POINT_H

#include "base/arena.h"
#include "fs/fs.h"

#define NAMED_POINT_FOLDER "kept"

struct named_point {
    const char *name, *path;
    int64_t revision, time;
};

/* Results lie in `arena`. A directory without the folder has none. */
struct error *named_point_list(struct fs *fs, const char *directory, struct arena *arena,
                               struct named_point **all, size_t *count) __attribute__((warn_unused_result));
/* ERROR_INVALID, or ERROR_EXISTS if it is taken. */
struct error *named_point_check_name(struct fs *fs, const char *directory, const char *name)
    __attribute__((warn_unused_result));
/* Copies the database, and sets point->path. */
struct error *named_point_add(struct fs *fs, const char *directory, const char *database, struct arena *arena,
                              struct named_point *point) __attribute__((warn_unused_result));

#endif
