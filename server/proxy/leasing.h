/* leasing: linearizable reads without a member, for --experimental-leasing-prefix.
 *
 * Proxies with the same prefix divide the keys among them. The owner of a key answers reads of it from its
 * memory, and nobody else may write to the key before the owner has given it back. The protocol is that of
 * etcd's client/v3/leasing, so etcd's proxies can stand beside this one. It consists of keys at the members:
 *
 *     PREFIX + KEY, with a lease of its owner     KEY is owned; the create revision identifies this tenure
 *     the same, with the value "REVOKE"           somebody waits for the owner to delete it
 *
 *     read       A client's first read of KEY goes to a member. Meanwhile the proxy tries to acquire KEY: one
 *                transaction reads KEY and creates PREFIX + KEY, if that does not exist and KEY has no lease.
 *                Later reads are answered here (ownership.h).
 *     write      guarded_write.c puts every write into a transaction that fails when another proxy owns one of
 *                its keys. It then writes "REVOKE", and tries again once the owner has deleted PREFIX + KEY.
 *     revoke     One watch on the prefix tells the proxy that one of its keys is to be given back. It stops answering
 *                reads of KEY at once, and then deletes PREFIX + KEY.
 *
 * Why no read is stale: while PREFIX + KEY exists, only its owner writes to KEY, and it exists until the
 * owner deletes it or the lease ends. The lease ends no earlier than its TTL after the proxy has *sent* the
 * last successful renewal. The proxy stops answering after two thirds of this time, by a clock that also runs
 * while the machine sleeps. A write without an answer may take effect at any time, so its keys are given
 * back: the write cannot succeed in a later tenure.
 *
 * Writes that reach the members in another way are not noticed: those of other clients, of the Lock and
 * Election services, and the deletion of keys with their lease. Keys with a lease are therefore never owned.
 *
 * With authentication a member decides what each user may read. All tenures end with the first call that has
 * a token, or when a member refuses to answer the proxy itself, which asks with each renewal. Calls with a
 * token acquire no keys. For their writes, users need permission to read and write PREFIX + KEY, too.
 *
 * A key PREFIX + KEY without a lease has no owner. It stands in the way of writes, which delete it.
 *
 * Unlike etcd's proxy this one does not delay the first read until the key is acquired, makes no write to the
 * log for each read of a key that another proxy owns, limits its memory, and ends its lease when it is
 * stopped. It leaves transactions that only read to the members.
 */
#ifndef SERVER_PROXY_LEASING_H
#define SERVER_PROXY_LEASING_H

#include "base/list.h"
#include "client/client.h"
#include "net/loop.h"
#include "server/proxy/ownership.h"

#include "rpc.pb-c.h"

struct leasing;
struct proxy;

/* Starts leasing. `prefix` is borrowed; like all keys of clients, it is relative to --namespace. */
struct leasing *leasing_new(struct proxy *proxy, struct bytes prefix)
    __attribute__((returns_nonnull, warn_unused_result));
struct ownership *leasing_ownership(struct leasing *leasing);

/* Returns the answer to a read of an owned key, whose reference the caller owns; NULL: a member has to
 * answer. */
struct blob *leasing_find(struct leasing *leasing, const Etcdserverpb__RangeRequest *request);
/* Releases all keys that this proxy owns. */
void leasing_end_all(struct leasing *leasing);

/* ---- for guarded_write.c ---- */

struct bytes leasing_prefix(const struct leasing *leasing);
/* Whether a client's range includes keys under the leasing prefix. */
bool leasing_overlaps(const struct leasing *leasing, struct bytes from, struct bytes range_end);
/* Sends a transaction, adding --namespace to its keys. */
struct client_call *leasing_txn(struct leasing *leasing, const Etcdserverpb__TxnRequest *txn,
                                const struct client_call_options *options, client_reply_fn *done,
                                void *context);
/* Returns the response to leasing_txn with --namespace removed from its keys, or NULL after an error. */
Etcdserverpb__TxnResponse *leasing_response(struct leasing *leasing, const struct client_reply *reply);

/* Releases the key if this proxy acquired it before `revision`. */
void leasing_release(struct leasing *leasing, struct bytes key, int64_t revision);
/* Gives keys back until the table (ownership.h) is within its limits. */
void leasing_release_surplus(struct leasing *leasing);
/* `row` is PREFIX + KEY and names the owner of KEY. Calls leasing_release if that is this proxy, and
 * otherwise asks the owner to give the key back. */
void leasing_revoke(struct leasing *leasing, const Mvccpb__KeyValue *row, int64_t revision,
                    const struct client_call_options *options);

/* A write that waits for keys in a range to be given back. */
struct leasing_waiter {
    struct bytes from, range_end; /* the range, without the leasing prefix */
    size_t missing;               /* keys that have not been given back */
    struct loop_timer timer;      /* fires when `missing` reaches 0, or at the deadline */
    LIST_ENTRY(leasing_waiter) all;
};
void leasing_wait(struct leasing *leasing, struct leasing_waiter *waiter, int64_t until);
void leasing_cancel_wait(struct leasing *leasing, struct leasing_waiter *waiter);

#endif
