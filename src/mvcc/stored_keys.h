/* stored_keys: the keys in a backend's rows, as an index and a list of those that have a lease.
 *
 * Reading them is the long part of opening a store. It needs neither a store nor leases, so a member can do
 * it on another thread while it starts (member/preload.h).
 */
#ifndef MVCC_STORED_KEYS_H
#define MVCC_STORED_KEYS_H

#include "base/error.h"

struct backend;
struct mvcc_stored_keys;

/* Scans the bucket `key` once, and changes nothing in the backend. Returns ERROR_CORRUPT if rows are
 * invalid. */
struct error *mvcc_stored_keys_read(struct backend *backend, struct mvcc_stored_keys **keys)
    __attribute__((warn_unused_result));
/* Frees the keys. Accepts NULL. */
void mvcc_stored_keys_free(struct mvcc_stored_keys *keys);

#endif
