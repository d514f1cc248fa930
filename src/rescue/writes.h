/* writes: decodes log entries into the puts, deletions and lease changes that they request. Private to src/rescue.
 *
 * Whether an entry took effect shows only when it is applied to the right database. Where that is lost, the requests
 * still tell which keys are concerned, and which entry may have made a row.
 */
#ifndef RESCUE_WRITES_H
#define RESCUE_WRITES_H

#include "rescue/salvaged_log.h"

enum write_kind { WRITE_PUT, WRITE_DELETE, WRITE_GRANT, WRITE_REVOKE };
/* When a write takes effect. WRITE_UNLIKELY: it is in a transaction's failure branch, its guard seems out of date, or its
 * lease was revoked. WRITE_IN_PART: it is a put that keeps the value or the lease. */
enum write_condition { WRITE_ALWAYS, WRITE_ON_SUCCESS, WRITE_UNLIKELY, WRITE_IN_PART };

struct write {
    uint64_t index;
    enum write_kind kind;
    enum write_condition condition;
    struct bytes key;
    struct bytes value;     /* only for a put */
    struct bytes range_end; /* only for a deletion */
    int64_t lease;
    /* If not 0, the write is in a transaction whose only condition is that guard_key has this mod
     * revision. */
    int64_t guard;
    struct bytes guard_key;
};

/* The indexes of the first and the last entry that put a given value under a given key. */
struct write_span {
    uint64_t first, last;
};

struct writes {
    struct write *items; /* in the order of the log */
    size_t count;
    /* These are private. */
    struct writes_put *puts;
    struct writes_key *keys;
    struct writes_lease *leases;
    int64_t revision; /* a lower bound of the cluster's revision */
    struct arena *arena;
};

/* `origin` is the revision with which the cluster began; 0: unknown. */
void writes_init(struct writes *writes, const struct salvaged_entries *entries, int64_t origin);
/* Accepts a zeroed struct. */
void writes_deinit(struct writes *writes);
/* Finds the entries that put this value under this key. Both indexes are 0 if there is none. */
struct write_span writes_find_put(const struct writes *writes, struct bytes key, struct bytes value);
/* The last entry that revokes the lease; 0 if there is none, or if it is granted again later. */
uint64_t writes_find_revocation(const struct writes *writes, int64_t lease);

#endif
