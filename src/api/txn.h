/* txn: builds a TxnRequest in an arena, and finds the results of its reads in the response.
 *
 *     struct txn_builder txn = txn_builder_in(arena);
 *     txn_if_created_at(&txn, key, 0);
 *     txn_put(&txn, TXN_THEN, key, value, lease);
 *     txn_get(&txn, TXN_ELSE, key)->keys_only = true;
 *     send(&txn.request);
 *
 * Keys and values are borrowed. A function that returns the part that it has added lets the caller set further fields.
 */
#ifndef API_TXN_H
#define API_TXN_H

#include "base/arena.h"
#include "rpc.pb-c.h"

struct txn_builder {
    struct arena *arena;
    Etcdserverpb__TxnRequest request;
};

enum txn_branch { TXN_THEN, TXN_ELSE };

static inline struct txn_builder txn_builder_in(struct arena *arena)
{
    return (struct txn_builder){arena, ETCDSERVERPB__TXN_REQUEST__INIT};
}

/* Adds the condition that the key has this create revision. A missing key has the create revision 0. */
Etcdserverpb__Compare *txn_if_created_at(struct txn_builder *txn, struct bytes key, int64_t revision);
/* Adds the condition that the key is missing, or was created before this revision. */
Etcdserverpb__Compare *txn_if_created_before(struct txn_builder *txn, struct bytes key, int64_t revision);
/* Adds the condition that the key has this mod revision, which is 0 for a missing key. */
void txn_if_modified_at(struct txn_builder *txn, struct bytes key, int64_t revision);
void txn_if_without_lease(struct txn_builder *txn, struct bytes key);

Etcdserverpb__RangeRequest *txn_get(struct txn_builder *txn, enum txn_branch branch, struct bytes key);
Etcdserverpb__PutRequest *txn_put(struct txn_builder *txn, enum txn_branch branch, struct bytes key,
                                  struct bytes value, int64_t lease);
void txn_delete(struct txn_builder *txn, enum txn_branch branch, struct bytes key);
/* Adds an existing Range, Put, DeleteRange or Txn request, which is borrowed. */
void txn_add(struct txn_builder *txn, enum txn_branch branch, ProtobufCMessage *request);

/* Returns the result of the read at `index`, or an empty result if the response has no read there. */
const Etcdserverpb__RangeResponse *txn_range_at(const Etcdserverpb__TxnResponse *response, size_t index);
/* Returns the first key that the read at `index` has found, or NULL. */
const Mvccpb__KeyValue *txn_first_kv(const Etcdserverpb__TxnResponse *response, size_t index);

#endif
