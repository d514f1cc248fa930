/* contest: the common part of the Lock and Election services. They run the recipes of etcd's client library
 * inside the server, on behalf of a client's call.
 *
 * To get a lock or become leader, a client creates a key "NAME/LEASE", attached to its lease (in
 * hexadecimal), and waits until there is no older key under "NAME/". All requests are local calls with the
 * metadata of the client's call. They therefore have the client's permissions, and waiting costs no more than
 * a watch.
 *
 * A contest belongs to one client call and has at most one local call at a time, a unary one or a watch. If
 * that fails, the client's call ends with code Unknown and the same text, as in etcd. Only Observe ends
 * without an error. Loop thread only.
 *
 * A client that repeats its call with the same lease, here or at another member, takes over the existing key. So
 * the deletion of a waiter's key must not arrive late: it could give the lock to a second client.
 */
#ifndef SERVER_SERVICES_CONTEST_H
#define SERVER_SERVICES_CONTEST_H

#include "api/errors.h"
#include "base/list.h"
#include "grpc/grpc_server.h"

#include <stdatomic.h>

#include "rpc.pb-c.h"

struct contest;

/* Handles the response of a local call, which is borrowed. */
typedef void contest_next(struct contest *contest, const void *response);

struct contest {
    struct grpc_call *call;  /* the client's call; NULL once it has ended */
    struct arena *arena;     /* the call's arena */
    struct bytes prefix;     /* "NAME/" */
    struct bytes prefix_end; /* end of the range of all keys under the prefix */
    struct bytes key;        /* "NAME/LEASE" */
    struct bytes value;      /* for elections */
    struct bytes client_key; /* the key that a current leader names in its request */
    int64_t lease;
    int64_t revision;                    /* create revision of the key */
    Etcdserverpb__ResponseHeader header; /* for the response */
    bool fails_silently;                 /* end the call with OK after a failure */
    contest_next *won;
    /* Optional. Called if the client has disconnected (`gone`), or if waiting failed, before the error is
     * reported. */
    void (*lost)(struct contest *contest, bool gone);

    /* Private to contest.c. */
    struct grpc_call *inner;
    const ProtobufCMessageDescriptor *response;
    contest_next *next, *begun;
    struct buf answer;
    bool is_watch;
    LIST_ENTRY(contest) of_loop;
};

/* Creates the contest of a call for a name and a lease. contest_on_close frees it. */
struct contest *contest_new(struct grpc_call *call, struct bytes name, int64_t lease)
    __attribute__((returns_nonnull));
/* Callbacks for methods that use a contest. */
void contest_on_writable(struct grpc_call *call);
void contest_on_cancel(struct grpc_call *call);
void contest_on_close(struct grpc_call *call);

/* Grants a lease of 60 s if the contest has none (0), sets the key, and continues with `next`, whose response
 * is NULL. */
void contest_begin(struct contest *contest, contest_next *next);

/* Make a local call to the etcdserverpb.KV method of the same name. */
void contest_range(struct contest *contest, const Etcdserverpb__RangeRequest *request, contest_next *next);
void contest_txn(struct contest *contest, const Etcdserverpb__TxnRequest *request, contest_next *next);
void contest_delete(struct contest *contest, struct bytes key, contest_next *next);
/* Passes every response of the watch to `next` until contest_stop. Failures are handled here. */
void contest_watch(struct contest *contest, struct bytes key, struct bytes range_end, int64_t revision,
                   contest_next *next);
/* Cancels the current local call. */
void contest_stop(struct contest *contest);

/* Waits until no key under the prefix is older than the contest's key. Then reads that key, which may have gone
 * in the meantime, and passes the RangeResponse to `won`. */
void contest_wait(struct contest *contest);

/* Deletes the key if it is still the one that the contest created. */
void contest_delete_own(struct contest *contest, contest_next *next);
/* The same, without waiting for the response: cleans up after a client that has disconnected. Without a leader that
 * may take long, so then the key is spared if it has become the oldest. */
void contest_delete_behind(struct contest *contest);
/* For a member that stops: the contests that wait on this loop, now or later, delete their keys and only then
 * tell their clients. */
void contests_leave(struct loop *loop);

/* End the client's call. */
void contest_fail(struct contest *contest, struct bytes text);
void contest_fail_with(struct contest *contest, enum api_error error);
void contest_reply(struct contest *contest, const ProtobufCMessage *response);
/* Sends a message of a stream. Pauses the watch while the client does not read. */
void contest_send(struct contest *contest, const ProtobufCMessage *response);

/* ---- parts of requests ---- */

/* Requests the oldest key under the prefix. */
void contest_oldest(struct contest *contest, Etcdserverpb__RangeRequest *request);

/* Appends "NAME/LEASE"; public for tests. */
void contest_append_key(struct buf *out, struct bytes name, int64_t lease);

#endif
