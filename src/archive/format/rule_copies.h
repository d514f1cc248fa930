/* rule_copies: the copies of the members' files of traffic rules and overrides in a series (series.h).
 *
 * A copy never changes, because a file is shipped only once: new content gets a new name. Their order does not matter,
 * since they can be merged (rules/registers.h). This module does not look into them. */
#ifndef ARCHIVE_FORMAT_RULE_COPIES_H
#define ARCHIVE_FORMAT_RULE_COPIES_H

#include "fs/files.h"

/* Durably adds a copy to the folder of a series, and removes this member's earlier ones. */
struct error *rule_copies_add(struct fs *fs, const char *series, uint64_t member, struct bytes content)
    __attribute__((warn_unused_result));
/* Lists the copies of all members. The listing is empty if the folder cannot be read. */
struct fs_listing rule_copies_list(struct fs *fs, const char *series, struct arena *arena);

#endif
