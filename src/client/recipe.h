/* recipe: locks and elections based on keys, compatible with etcd's client library and etcdctl.
 *
 * A session is a lease that is kept alive. A lock or candidacy is a key NAME/LEASE that is attached to the
 * session's lease, with the lease ID in lower-case hexadecimal. The owner of the oldest key under NAME/ holds
 * the lock or is the leader. Everybody else watches the next older key until it is deleted.
 *
 * The functions block and use client/blocking.h. A session and its locks belong to one thread. An interrupted
 * wait deletes its key and returns "context canceled". tenure.h tells a holder when it has lost its place.
 */
#ifndef CLIENT_RECIPE_H
#define CLIENT_RECIPE_H

#include "client/blocking.h"

#include "rpc.pb-c.h"

/* ---- sessions ---- */

struct recipe_session;

/* Grants a lease of `ttl` seconds (<= 0: 60) and keeps it alive. As in etcdctl, the lease is not revoked at
 * the end but expires. */
struct client_error *recipe_session_new(struct blocking_client *blocking, int64_t ttl,
                                        struct recipe_session **session) __attribute__((warn_unused_result));
/* Stops renewing the lease. NULL is allowed. */
void recipe_session_free(struct recipe_session *session);

/* ---- locks and candidacies ---- */

struct recipe_hold {
    char *name;              /* without the final "/" */
    struct buf key;          /* NAME/LEASE */
    int64_t revision;        /* the key's create revision */
    int64_t header_revision; /* revision at which we got the lock (etcdctl's ETCD_LOCK_REV) */
    int64_t lease, ttl;      /* of the session; the TTL in seconds, as it was granted */
    bool was_deleted;        /* recipe_unlock has found that the key was already gone */
};

/* A zero-initialized struct is empty and valid. */
void recipe_hold_deinit(struct recipe_hold *hold);

/* Returns once the lock is held. */
struct client_error *recipe_lock(struct recipe_session *session, const char *name, struct recipe_hold *hold)
    __attribute__((warn_unused_result));
/* Deletes the key, even if an interrupt is pending. Waits for at most the TTL. */
struct client_error *recipe_unlock(struct recipe_session *session, struct recipe_hold *hold)
    __attribute__((warn_unused_result));

/* Returns once this candidate is the leader with `value`. */
struct client_error *recipe_campaign(struct recipe_session *session, const char *name, struct bytes value,
                                     struct recipe_hold *hold) __attribute__((warn_unused_result));
/* Publishes a new value as leader. Returns API_ERROR_ELECTION_NOT_LEADER if it is no longer the leader. */
struct client_error *recipe_proclaim(struct recipe_session *session, struct recipe_hold *hold,
                                     struct bytes value) __attribute__((warn_unused_result));
/* Gives up the leadership, even if an interrupt is pending. Waits for at most the TTL. Not being the leader is no
 * error. */
struct client_error *recipe_resign(struct recipe_session *session, struct recipe_hold *hold)
    __attribute__((warn_unused_result));

/* Finds the current leader. The response has one key and lies in `arena`. Returns
 * API_ERROR_ELECTION_NO_LEADER if there is none. */
struct client_error *recipe_leader(struct blocking_client *blocking, const char *name, struct arena *arena,
                                   Etcdserverpb__RangeResponse **response)
    __attribute__((warn_unused_result));

/* Calls `changed` with the current leader and after every change of the leader or its value. `response` has
 * one key. Returns NULL once `changed` returns false, or an error. */
typedef bool recipe_observe_fn(void *context, const Etcdserverpb__RangeResponse *response);
struct client_error *recipe_observe(struct blocking_client *blocking, const char *name,
                                    recipe_observe_fn *changed, void *context)
    __attribute__((warn_unused_result));

#endif
