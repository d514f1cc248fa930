/* nameless: reads a file of the host that has a descriptor but no path. It needs no /proc. */
#ifndef FS_NAMELESS_H
#define FS_NAMELESS_H

#include "fs/fs.h"

/* Opens a duplicate of `descriptor`, so the caller keeps its own. `name` is for messages. The file ignores
 * locks and never bypasses the cache, because all duplicates of the descriptor would share those settings. */
struct error *fs_real_open_nameless(int descriptor, const char *name, struct fs_file **file)
    __attribute__((warn_unused_result));

#endif
