/* unpacked_fs: the host's file system, in which chosen files appear unpacked.
 *
 * A compressed file or a pipe reads as its content, and a tar or zip file as a folder: "etcd.tgz/member/snap/db". So the
 * code that reads stored data knows nothing of packing, and its messages have the names that the user knows.
 *
 * The content is kept in temporary files that have no name. No path or link in an archive ever reaches the kernel, and
 * nothing stays behind however the process ends. When these files take more room or descriptors than are left, they are dropped, and
 * unpacked again on demand. One thread at a time may use it.
 */
#ifndef TOOLS_SOURCE_UNPACKED_FS_H
#define TOOLS_SOURCE_UNPACKED_FS_H

#include "fs/fs.h"

#include <sys/stat.h>

struct unpacked_options {
    const char *near;   /* a path on the volume for the temporary files; it need not exist. NULL: $TMPDIR */
    int standard_input; /* the descriptor that "-" stands for */
    /* Returns false to stop. `awaited` is set once if a pipe stays silent, and otherwise NULL. May be NULL. */
    bool (*goes_on)(void *context, const char *awaited);
    void *context;
};

struct fs *unpacked_fs_new(struct unpacked_options options);
/* Accepts NULL. Files that are open stay usable. */
void unpacked_fs_free(struct fs *fs);

/* Unpacks `path` if it is packed or a pipe, or else the archive that it leads into. Other paths, even missing ones, are
 * left alone. After an error, nothing of the content is visible. If there is no content, its `system` is ENODATA. */
struct error *unpacked_fs_add(struct fs *fs, const char *path) __attribute__((warn_unused_result));
/* Like stat(2). For what was unpacked, only the type, size and time are set. */
int unpacked_fs_stat(struct fs *fs, const char *path, struct stat *status);
/* Gives an unpacked file a name on the host, if that needs no copy. Returns whether it did. */
bool unpacked_fs_link(struct fs *fs, const char *path, const char *to);

#endif
