/* restore_members: determines the members of a restored cluster.
 *
 * A list of members is a string in the format of --initial-cluster. Members are compared by their peer URLs,
 * because their ids change with a restore, and the database of etcd 3.5 may lack their names. Returned
 * strings are allocated in the arena. */
#ifndef SHELL_OFFLINE_RESTORE_MEMBERS_H
#define SHELL_OFFLINE_RESTORE_MEMBERS_H

#include "base/arena.h"
#include "cluster/cluster.h"

/* The members in a database. */
struct stored_members {
    const char *all;
    /* Like `all`, without learners and members that never started. etcd 3.5's database may wrongly show a
     * voter as either. */
    const char *voters;
    const uint64_t *ids;
    const char *const *names; /* one for each id */
    size_t count;
};

/* Reads the members of a database file. After an error, the lists are "". */
struct error *restore_members_read(const char *database, struct arena *arena, struct stored_members *members)
    __attribute__((warn_unused_result));

#define RESTORE_MEMBERS_FOREIGN                                                                              \
    "the backup is of another cluster than this host's data: no member has the same id"

/* Checks that it is unambiguous which members to restore. `former` is the list in this host's data directory
 * and `configured` its --initial-cluster; either may be "". If they conflict with the backup, the error
 * offers the lists to choose from. */
struct error *restore_members_check(const struct stored_members *backup, const char *former,
                                    const char *configured, bool is_foreign)
    __attribute__((warn_unused_result));

/* Finds a member by its peer URLs, or failing that by name. If both are "", returns the only member, or the
 * only one with an address on this host. Returns NULL if none matches. */
const struct cluster_initial_member *restore_members_find(const struct cluster_initial *members,
                                                          const char *name, const char *peer_urls);
/* Whether the member has one of these comma-separated URLs. */
bool restore_member_is_at(const struct cluster_initial_member *member, const char *peer_urls);

/* A line such as "m2 still answers at https://10.0.0.2:2380" for each member whose peer port accepts a connection.
 * Takes up to a second for each address. */
const char *restore_members_probe(const char *list, struct arena *arena);

#endif
