/* lease_keys: the keys of one lease, in bytewise order. Private to src/lease.
 *
 * They form a treap: a search tree in which no key has a higher hash than its parent. So its expected depth
 * is logarithmic, in whatever order the keys come. A tree is a pointer to its root; NULL is the empty one.
 */
#ifndef LEASE_LEASE_KEYS_H
#define LEASE_LEASE_KEYS_H

#include "base/bytes.h"
#include "base/list.h"

struct lease;

struct lease_key {
    struct lease *lease;
    struct lease_key *before, *after; /* subtrees */
    UT_hash_handle hh;                /* in the lessor's table of all keys */
    size_t size;
    uint8_t bytes[];
};

static inline struct bytes lease_key_bytes(const struct lease_key *key)
{
    return bytes_of(key->bytes, key->size);
}

/* Inserts a key that is not in the tree yet. Add the key to the lessor's table first, which computes its hash. */
void lease_keys_insert(struct lease_key **tree, struct lease_key *key);
/* Removes a key that is in the tree, without freeing it. */
void lease_keys_remove(struct lease_key **tree, struct lease_key *key);
/* The first key >= `from`, or > `from` if `after` is set; NULL: there is none. */
const struct lease_key *lease_keys_seek(const struct lease_key *tree, struct bytes from, bool after);

#endif
