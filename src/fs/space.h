/* space: checks the free space before a large file is written. A write that filled the disk and only then
 * failed would stop every member that has its log or its database on that disk. */
#ifndef FS_SPACE_H
#define FS_SPACE_H

#include "fs/fs.h"

/* Returns ERROR_NO_SPACE unless the disk of `directory` has room for `size` bytes and `reserve` more. Succeeds if the
 * free space cannot be determined. */
struct error *space_require(struct fs *fs, const char *directory, uint64_t size, uint64_t reserve)
    __attribute__((warn_unused_result));

#endif
