/* image: looks at a database that came from elsewhere, before this member uses it. */
#ifndef MEMBER_IMAGE_H
#define MEMBER_IMAGE_H

#include "base/log.h"
#include "fs/fs.h"
#include "raft/raft.h"

/* Checks whether the file at `path` can become the database at the snapshot's index (backend_check_image) and
 * contains everything that is needed (membership_check_v2_keys). Then it corrects the members in it according
 * to the snapshot (membership.h). The file is not synced afterwards. This takes long. */
struct error *member_check_image(struct fs *fs, const char *path, const struct raft_snapshot *snapshot,
                                 bool pass_over_v2_keys, const struct logger *logger)
    __attribute__((warn_unused_result));

struct backend;
/* The revision of the last committed row, without a scan; 1 if there is none. */
struct error *member_newest_revision(struct backend *backend, int64_t *newest)
    __attribute__((warn_unused_result));

#endif
