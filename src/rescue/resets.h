/* resets: the offline resets of root's password, which no log has. Whoever rebuilds the database repeats them.
 *
 * member/password-resets has a line for each: the former hash, a space, and the new one. Hashes are salted, so a
 * database that still has the former one has seen neither the reset nor a later change. etcd ignores the file.
 */
#ifndef RESCUE_RESETS_H
#define RESCUE_RESETS_H

#include "backend/backend.h"
#include "fs/fs.h"

/* Records the reset durably, and then puts it into the active batch. `folder` is the member's. */
struct error *resets_add(struct fs *fs, const char *folder, struct backend *backend, struct bytes hash)
    __attribute__((warn_unused_result));
/* For the database at `path`, which is not open. */
struct error *resets_repeat(struct fs *fs, const char *folder, const char *path, uint64_t map_size)
    __attribute__((warn_unused_result));

#endif
