/* password_resets: records offline resets of root's password. The log does not have them, so a rescue must repeat them.
 *
 * The file member/password-resets has a line for each: the former hash, a space, and the new one. Hashes are salted, so a
 * database that still has the former hash has seen neither the reset nor a later change. etcd ignores the file.
 */
#ifndef RESCUE_PASSWORD_RESETS_H
#define RESCUE_PASSWORD_RESETS_H

#include "backend/backend.h"
#include "fs/fs.h"

/* Records the reset durably in the member's folder `folder`, and then puts the new hash into the backend's
 * active batch. */
struct error *password_resets_add(struct fs *fs, const char *folder, struct backend *backend,
                                  struct bytes hash) __attribute__((warn_unused_result));
/* Applies the recorded resets to the database at `path`, which must not be open. */
struct error *password_resets_repeat(struct fs *fs, const char *folder, const char *path, uint64_t map_size)
    __attribute__((warn_unused_result));

#endif
