/* lock_table: the queues of locks and elections, as their keys tell them on any etcd.
 *
 * Each contender creates the key NAME/LEASE, with the id of its lease in hexadecimal or decimal, and attaches it to
 * that lease. The oldest key under NAME/ holds the lock, and the others wait in the order of their creation. The keys of
 * an election have values.
 *
 * A view names the locks that it wants, again after each refresh. The table reads them in turn, LOCK_READS_MAX in each
 * refresh. It does no I/O (key_request.h). A zero-initialised table is empty. */
#ifndef TUI_DATA_LOCK_TABLE_H
#define TUI_DATA_LOCK_TABLE_H

#include "base/arena.h"
#include "tui/data/key_request.h"

enum {
    LOCKS_MAX = 500,
    LOCK_QUEUE_MAX = 1000,
    LOCK_READS_MAX = 50,
};

struct lock_key {
    struct bytes key;
    int64_t lease; /* 0: the key has no lease. It is then no contender, but still blocks the later keys */
    int64_t created, modified;
};

struct lock_queue {
    struct bytes name; /* without the final slash */
    struct completeness state;
    struct lock_key *keys; /* the oldest first; none unless `state` is complete */
    size_t count;
    bool has_value; /* `value` is that of the first key */
    struct buf value;
    enum { LOCK_KIND_UNKNOWN, LOCK_KIND_LOCK, LOCK_KIND_ELECTION } kind; /* outlasts a change of the holder */

    /* Private. */
    uint64_t serial, read_in; /* `read_in` numbers the refresh in which the queue was last requested */
    bool is_wanted, is_asked, needs_value;
    struct arena *arena;
    uint8_t name_bytes[];
};

struct lock_table {
    struct lock_queue *locks[LOCKS_MAX]; /* sorted by name; valid until lock_table_refresh */
    size_t count;
    bool is_full; /* a wanted lock was left out, because the table had LOCKS_MAX */

    /* Private. */
    uint64_t serials, refreshes;
    size_t reads;
    struct buf key, range_end; /* of the last request */
};

void lock_table_deinit(struct lock_table *table);
/* If the key has the form NAME/LEASE for this lease, sets *name and returns true. */
bool lock_name_of(struct bytes key, int64_t lease, struct bytes *name);
/* Returns the lock with this name, or NULL if it is not in the table. */
struct lock_queue *lock_table_find(const struct lock_table *table, struct bytes name);
void lock_table_want(struct lock_table *table, struct bytes name);
/* Call this at each refresh. Forgets the locks that were not wanted since the last one. */
void lock_table_refresh(struct lock_table *table);
/* The requests are of the kinds LIST and VALUE, and their ids are never 0. */
bool lock_table_next(struct lock_table *table, struct key_request *request);
void lock_table_answer(struct lock_table *table, const struct key_answer *answer);

static inline bool lock_is_election(const struct lock_queue *lock)
{
    return lock->kind == LOCK_KIND_ELECTION;
}

#endif
