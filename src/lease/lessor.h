/* lessor: the cluster's leases and the keys attached to them.
 *
 * Which leases exist, their TTLs and their keys are replicated state. Applied entries (grant, revoke,
 * checkpoint, put, delete) change it in the same way on all members. Only one member, the primary, knows when
 * a lease expires: the leader, after it was promoted. On all other members, leases never expire. An expired
 * lease is not removed at once: the primary proposes to revoke it.
 *
 *     grant ──▶ lease ◀── attach / detach (by puts and deletes)
 *                 │  primary: expires_at, in a heap
 *                 ├── lessor_expired ──▶ the node proposes LeaseRevoke; repeated after `retry` until applied
 *                 └── lessor_revoke_begin, delete its keys in one transaction, lessor_revoke_end
 *
 * The rows are in the bucket `lease`: BE64 id → leasepb.Lease. TTLs are in seconds, times (`now`) in
 * nanoseconds of a monotonic clock. Only the node's thread may use a lessor. Errors for clients are enum
 * api_error. A `struct error *` means that the backend failed or contains damaged rows.
 */
#ifndef LEASE_LESSOR_H
#define LEASE_LESSOR_H

#include "api/errors.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/log.h"
#include "mvcc/store.h"

struct backend;
struct lessor;

enum {
    LESSOR_EXPIRED_MAX = 500,     /* returned by one call of lessor_expired, at most */
    LESSOR_CHECKPOINTS_MAX = 1000 /* in one LeaseCheckpoint request, at most */
};

#define LESSOR_TTL_MAX INT64_C(9000000000) /* seconds */

struct lessor_options {
    int64_t min_ttl; /* seconds; minimum for the TTL of a lease (see lessor_min_ttl) */
    int64_t retry;   /* nanoseconds until an expired lease is reported again; 0: 7 s */
    /* Nanoseconds; 0: no checkpoints, which is etcd's default. Its interval is 5 minutes if they are
     * enabled. */
    int64_t checkpoint_interval;
    const struct logger *logger; /* NULL: no logging */
};

/* The shortest TTL, in seconds, that survives an election: 3/2 of the election timeout, rounded up. */
int64_t lessor_min_ttl(unsigned election_ticks, int64_t tick);
/* Appends the value of a lease's row in the backend. The row's key is the id, in eight bytes, big-endian. */
void lessor_encode_row(struct buf *value, int64_t id, int64_t ttl, int64_t remaining_ttl);

/* Loads the leases from the backend, which must outlive the lessor. The lessor is not primary at first. Keys
 * are added through lessor_attach while the store is opened. */
struct error *lessor_open(struct backend *backend, const struct lessor_options *options,
                          struct lessor **lessor) __attribute__((warn_unused_result));
/* Accepts NULL. */
void lessor_close(struct lessor *lessor);

/* ---- applied entries ---- */

/* Applies a LeaseGrant. Returns API_ERROR_LEASE_NOT_FOUND for id 0, _LEASE_TTL_TOO_LARGE or _LEASE_EXIST.
 * *granted receives the actual TTL; `granted` may be NULL. */
enum api_error lessor_grant(struct lessor *lessor, int64_t id, int64_t ttl, int64_t now, int64_t *granted);

/* Copies of keys, sorted bytewise. Valid until lessor_keys_deinit. */
struct lessor_keys {
    struct bytes *items;
    size_t count;
    struct buf memory;
};
void lessor_keys_deinit(struct lessor_keys *keys);

/* The first half of a LeaseRevoke. Returns API_ERROR_LEASE_NOT_FOUND, or the keys to delete. Delete them in
 * this order and in a single transaction of the store (kv_revoke), which also detaches them. */
enum api_error lessor_revoke_begin(struct lessor *lessor, int64_t id, struct lessor_keys *keys);
/* The second half: removes the lease and its row. Answer waiting renewals of the lease with "not found". */
void lessor_revoke_end(struct lessor *lessor, int64_t id);

/* Applies one item of a LeaseCheckpoint: `remaining` seconds are left; 0 removes the checkpoint. Unknown ids
 * are ignored. `persist` also stores it in the row (cluster version 3.6 or later). */
void lessor_checkpoint(struct lessor *lessor, int64_t id, int64_t remaining, bool persist, int64_t now);

/* The store uses these functions (mvcc_options.leases). */
bool lessor_exists(const struct lessor *lessor, int64_t id);
/* Attaches `key` to this lease and to no other. If the lease does not exist, logs a warning and
 * returns false. */
bool lessor_attach(struct lessor *lessor, int64_t id, struct bytes key);
void lessor_detach(struct lessor *lessor, struct bytes key);
/* The three functions above, in the form that the store expects. */
struct mvcc_leases lessor_leases(struct lessor *lessor);

/* ---- the primary ---- */

/* Makes this member the primary, after it has become the leader and has applied the first entry of its term.
 * Every lease gets its remaining TTL (or all of it) from now on, plus `extend` nanoseconds. If many would
 * expire together, their expiry is spread over time. May be called again on a primary. */
void lessor_promote(struct lessor *lessor, int64_t extend, int64_t now);
/* Call this when the member is no longer the leader. Leases stop expiring here. Answer waiting renewals with
 * "not primary". */
void lessor_demote(struct lessor *lessor);
bool lessor_is_primary(const struct lessor *lessor);

/* Returns the expired leases, earliest first, and each at most once per `retry`. Propose a LeaseRevoke for
 * each. Like etcd, call this every 500 ms. */
size_t lessor_expired(struct lessor *lessor, int64_t now, int64_t ids[LESSOR_EXPIRED_MAX]);

struct lessor_checkpoint_item {
    int64_t id;
    int64_t remaining; /* seconds */
};
/* Returns the checkpoints that are due. Propose a LeaseCheckpoint with them. Call again if there are
 * LESSOR_CHECKPOINTS_MAX. */
size_t lessor_checkpoints(struct lessor *lessor, int64_t now,
                          struct lessor_checkpoint_item items[LESSOR_CHECKPOINTS_MAX]);
/* The earliest time at which one of these two functions has something to return; INT64_MAX: never. */
int64_t lessor_wake_at(const struct lessor *lessor);

enum lessor_renewal {
    LESSOR_RENEWED,     /* *ttl is the new TTL */
    LESSOR_NOT_FOUND,   /* answer the client with TTL 0 */
    LESSOR_NOT_PRIMARY, /* ask the leader */
    /* The lease has expired. Wait until it is revoked or this member is demoted, then ask again. */
    LESSOR_EXPIRING,
    LESSOR_CHECKPOINTED, /* propose LeaseCheckpoint {id, 0}; ask again when that is applied */
    LESSOR_RESETTING,    /* that proposal is not applied yet: ask again later */
};
/* Handles a LeaseKeepAlive. Confirm it to the client only if this member is certain to be the leader. It is in time if
 * the lease had not expired when it `arrived`; lessor_expired must not have been called with a later time than that. */
enum lessor_renewal lessor_renew(struct lessor *lessor, int64_t id, int64_t arrived, int64_t now,
                                 int64_t *ttl);

/* ---- reading ---- */

struct lessor_lease {
    int64_t id;
    int64_t ttl;           /* as granted */
    int64_t remaining_ttl; /* from the last checkpoint; 0: none */
    int64_t expires_at;    /* INT64_MAX: never, because this member is not the primary */
    int64_t seconds_left;  /* rounded towards zero, negative if overdue; not valid if it never expires */
    size_t key_count;
    bool is_never_renewed; /* false, too, if another primary may have renewed it */
};
/* Returns false if the lease does not exist. */
bool lessor_look_up(const struct lessor *lessor, int64_t id, int64_t now, struct lessor_lease *lease);
/* Lists the attached keys like lessor_revoke_begin. Returns false if the lease does not exist. */
bool lessor_list_keys(const struct lessor *lessor, int64_t id, struct lessor_keys *keys);
/* Finds the first attached key that is >= `from`. It is borrowed until the next change. Returns false if there
 * is none, or no such lease. */
bool lessor_key_from(const struct lessor *lessor, int64_t id, struct bytes from, struct bytes *key);
/* The lease to which a key is attached; 0: none. */
int64_t lessor_lease_of(const struct lessor *lessor, struct bytes key);
/* Visits all attached keys, in no order. They are borrowed until the next change. */
void lessor_visit_keys(const struct lessor *lessor,
                       void (*visit)(void *context, struct bytes key, int64_t lease), void *context);
/* All ids, sorted by remaining time and then by id. Returns their number. Free *ids. */
size_t lessor_list(const struct lessor *lessor, int64_t **ids);
size_t lessor_count(const struct lessor *lessor);
/* Of the ids and granted TTLs of all leases (base/digest.h). */
uint64_t lessor_digest(const struct lessor *lessor);

#endif
