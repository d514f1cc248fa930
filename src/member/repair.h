/* repair: the file operations with which a member replaces a damaged database by a copy from its cluster. The
 * server and the simulator share them; node/repair.c decides what to do. A damaged log is handled elsewhere:
 * by wal/wal_scrub.h while the member runs, and by start_over.h at its start. */
#ifndef MEMBER_REPAIR_H
#define MEMBER_REPAIR_H

#include "member/member.h"

/* Whether a start may have failed with this error because of damaged or missing files. */
bool member_is_damage(const struct error *error);

/* Opens the member and creates its node: member_open, node_new, and whatever belongs between them. */
typedef struct error *member_load(void *context, const struct member_options *options);
/* Call it after `load` has failed for `member`; takes ownership of that `error`. If the database is to blame,
 * loads the member again with a placeholder database: the member then starts unfit, and asks the leader for a
 * database. After an error the member is closed, and member->fault is set. */
struct error *member_load_damaged(const struct member_options *options, struct member *member,
                                  struct error *error, member_load *load, void *context)
    __attribute__((warn_unused_result));

/* The first step of node_ready.install; pass *keys to node_state_open. It is NULL after an error. A
 * received database that turns out to be damaged is removed. */
struct error *member_install(const struct member *member, uint64_t index, struct mvcc_stored_keys **keys)
    __attribute__((warn_unused_result));

/* A database that is being built from the leader's entries. Initialize it with zeros. One thread at a time. */
struct member_rebuild {
    struct backend *backend;
    struct node *node;
};
/* Carries out node_ready.rebuild for a node with this configuration. */
struct error *member_rebuild(struct member_rebuild *rebuild, const struct member *member,
                             const struct node_config *config, const struct node_rebuild *part)
    __attribute__((warn_unused_result));
/* Closes and removes an unfinished database. */
void member_rebuild_abandon(struct member_rebuild *rebuild, const struct member *member);

#endif
