/* named_point: restore points that the operator has named with `etcdutl snapshot keep`, such as "before-upgrade".
 *
 *     DIR/kept/NAME-REVISION-TIME.db
 *
 * Each is a complete snapshot file. So it needs no change files, retention never removes it, and any etcd can restore it.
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

/* Lists the named points, in `arena`. A missing folder "kept" is no error. */
struct error *named_point_list(struct fs *fs, const char *directory, struct arena *arena,
                               struct named_point **all, size_t *count) __attribute__((warn_unused_result));
/* Returns ERROR_INVALID for a malformed name, and ERROR_EXISTS for one that is taken. */
struct error *named_point_check_name(struct fs *fs, const char *directory, const char *name)
    __attribute__((warn_unused_result));
/* Saves the file `database` as the named point that `point` describes, and sets point->path. */
struct error *named_point_add(struct fs *fs, const char *directory, const char *database, struct arena *arena,
                              struct named_point *point) __attribute__((warn_unused_result));

#endif
