/* locks: who holds the locks of a cluster, and how many wait for them.
 *
 * The Lock service and the mutex of etcd's client libraries share a recipe: each contender creates the key
 * NAME/LEASE, without a value and attached to that lease, and the oldest key holds the lock. So the keys show
 * the whole queue, on every member. Elections are ignored, because their candidates wait by design; their
 * keys differ in having values.
 *
 * Times are nanoseconds of a monotonic clock. Only the node's thread may use this module. */
#ifndef ACCOUNTING_LOCKS_H
#define ACCOUNTING_LOCKS_H

#include "accounting/caller.h"
#include "base/list.h"

enum {
    LOCKS_KEYS_MAX = 100000, /* lock keys beyond this number are not tracked */
    LOCKS_KEY_SIZE_MAX = 512,
    LOCKS_LISTED = 16,
};

/* Zero-initialised means empty. */
struct locks {
    struct lock *locks;
    struct lock_key *keys;
    LIST_HEAD(, lock) contended;
    size_t own_waiters; /* waiters that are clients of this member */
};

/* Forgets all locks and frees their memory. */
void locks_clear(struct locks *locks);
/* Whether the key has the form NAME/LEASE for this lease. */
bool locks_key_matches_lease(struct bytes key, int64_t lease);
/* Puts a newly created lock key at the end of its lock's queue. `caller` is NULL if the key came through another
 * member; otherwise a reference is taken. */
void locks_add(struct locks *locks, struct bytes key, int64_t lease, struct caller *caller, int64_t now);
/* Removes a deleted key from its lock's queue. Keys that belong to no lock are ignored. */
void locks_remove(struct locks *locks, struct bytes key, int64_t now);
/* Fills in response->locks. */
void locks_list(const struct locks *locks, int64_t now, struct arena *arena,
                Cetcdpb__ClientListResponse *response);

#endif
