/* unpacked_fs: a view of the host's file system in which chosen files appear unpacked.
 *
 * A compressed file or a pipe reads as its content, and a tar or zip file as a folder:
 * "etcd.tgz/member/snap/db". The code that reads stored data therefore needs no knowledge of packing, and its
 * messages use paths that the user recognizes.
 *
 * The content is kept in nameless temporary files. No path or link in an archive ever reaches the kernel, and
 * nothing stays behind however the process ends. When disk space or descriptors run short, the temporary
 * files are dropped, and unpacked again on demand. Only one thread may use an unpacked_fs at a time. */
#ifndef TOOLS_SOURCE_UNPACKED_FS_H
#define TOOLS_SOURCE_UNPACKED_FS_H

#include "fs/fs.h"

#include <sys/stat.h>

struct unpacked_options {
    const char *near;   /* a path on the volume for the temporary files; it need not exist. NULL: $TMPDIR */
    int standard_input; /* the descriptor that "-" stands for */
    /* Called regularly during unpacking; returns false to cancel. If a pipe delivers no data for a while, one
     * call has the pipe's name in `awaited`, which is otherwise NULL. The callback may be NULL. */
    bool (*goes_on)(void *context, const char *awaited);
    void *context;
};

struct fs *unpacked_fs_new(struct unpacked_options options);
/* Frees the file system, which may be NULL. Files that are open stay usable. */
void unpacked_fs_free(struct fs *fs);

/* Unpacks `path` if it is a packed file or a pipe. If `path` leads into an archive, unpacks that archive.
 * Other paths, even missing ones, are left alone. After an error, none of the content is visible. For empty
 * content, error->system is ENODATA. */
struct error *unpacked_fs_add(struct fs *fs, const char *path) __attribute__((warn_unused_result));
/* Like stat(2). For what was unpacked, only the type, size and time are set. */
int unpacked_fs_stat(struct fs *fs, const char *path, struct stat *status);
/* Gives an unpacked file a name on the host, if that needs no copy. Returns whether it did. */
bool unpacked_fs_link(struct fs *fs, const char *path, const char *to);

#endif
