/* write_keys: the keys and leases that a write may change or look at. If those of two writes do not overlap,
 * their order affects nothing but their revisions. Private to src/node. */
#ifndef NODE_WRITE_KEYS_H
#define NODE_WRITE_KEYS_H

#include "lease/lessor.h"
#include "node/node.h"

struct write_keys {
    struct write_range {
        struct bytes key, range_end; /* as in api/keys.h */
        int64_t lease;               /* that a put attaches the key to; 0: none */
    } * ranges;
    size_t count, capacity;
    int64_t lease;        /* that the write grants or revokes; 0: none */
    struct arena *copies; /* of the keys that are not in the write's own message; may be NULL */
};

/* Whether the request is a write to keys or leases. */
bool write_keys_are_known(const struct node_request *request);
/* Includes the compares and both branches of a transaction. Borrows from the request's message. */
struct write_keys write_keys_of(const struct node_request *request);
void write_keys_deinit(struct write_keys *keys);

/* Adds the keys that are attached to keys->lease. */
void write_keys_add_attached(struct write_keys *keys, const struct lessor *lessor);
/* Adds the keys that another request may attach to keys->lease. */
void write_keys_add_attaching(struct write_keys *keys, const struct node_request *other);

void write_keys_sort(struct write_keys *keys);
/* Whether they have a key in common, or one grants or revokes a lease that the other names. Both must be sorted. */
bool write_keys_overlap(const struct write_keys *one, const struct write_keys *other);

#endif
