/* content: loads a whole file from a disk that may have unreadable blocks.
 *
 * Touching a mapped block that the disk cannot read would end the process. So the file is read once. If that
 * works it is mapped; otherwise it is copied into memory, with zeros for the blocks that cannot be read.
 */
#ifndef FS_CONTENT_H
#define FS_CONTENT_H

#include "fs/fs.h"

/* A file's content in memory. Zero-initialised means empty. */
struct fs_content {
    struct bytes bytes;
    uint64_t unreadable;  /* the number of bytes that were replaced by zeros */
    struct fs_file *file; /* private */
};

/* Loads the file. With `lock`, holds a shared lock until the content is closed, or returns ERROR_LOCKED.
 * After an error the content is empty. */
struct error *fs_content_open(struct fs *fs, const char *path, bool lock, struct fs_content *content)
    __attribute__((warn_unused_result));
void fs_content_close(struct fs_content *content);

#endif
