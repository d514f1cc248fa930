/* stored_keys: the keys in a backend's rows, as an index and a list of those that have a lease.
 *
 * Reading them is the long part of opening a store. It has two steps, and needs neither a store nor leases. So a
 * member can leave the second step to another thread while it starts (member/preload.h).
 */
#ifndef MVCC_STORED_KEYS_H
#define MVCC_STORED_KEYS_H

#include "base/error.h"

#include <stdint.h>

struct backend;
struct mvcc_stored_keys;

/* Collects the rows in one pass over the file, which also verifies it (backend_scan_keys). After an error, *keys is
 * NULL. */
struct error *mvcc_stored_keys_scan(struct backend *backend, struct mvcc_stored_keys **keys)
    __attribute__((warn_unused_result));
/* Calls backend_install, and collects the rows of the new file in the pass that verifies it. */
struct error *mvcc_stored_keys_install(struct backend *backend, const char *path, uint64_t index,
                                       struct mvcc_stored_keys **keys) __attribute__((warn_unused_result));
/* Builds the index unless that is done; mvcc_open calls it too. Does not use the backend. Returns ERROR_CORRUPT if rows
 * are invalid; the keys can then only be freed. */
struct error *mvcc_stored_keys_build(struct mvcc_stored_keys *keys) __attribute__((warn_unused_result));
/* Frees the keys. Accepts NULL. */
void mvcc_stored_keys_free(struct mvcc_stored_keys *keys);

#endif
