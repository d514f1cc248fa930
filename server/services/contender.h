/* contender: the common part of the Lock and Election services. They run the recipes of etcd's client library
 * inside the server, on behalf of a client's call.
 *
 * To get a lock or become leader, a client creates a key "NAME/LEASE", attached to its lease (in
 * hexadecimal), and waits until there is no older key under "NAME/". All requests are local calls with the
 * metadata of the client's call. They therefore have the client's permissions, and waiting costs no more than
 * a watch.
 *
 * A contender is the state of one client call. It has at most one local call at a time, a unary one or a watch. If
 * that fails, the client's call ends with code Unknown and the same text, as in etcd. Only Observe ends
 * without an error. If the user may no longer watch, the call ends with Unavailable. Loop thread only.
 *
 * A client that repeats its call with the same lease, here or at another member, takes over the existing key. So
 * the deletion of a waiter's key must not arrive late: it could give the lock to a second client.
 */
#ifndef SERVER_SERVICES_CONTENDER_H
#define SERVER_SERVICES_CONTENDER_H

#include "api/errors.h"
#include "base/list.h"
#include "grpc/grpc_server.h"

#include <stdatomic.h>

#include "rpc.pb-c.h"

struct contender;

/* Handles the response of a local call, which is borrowed. */
typedef void contender_next(struct contender *contender, const void *response);

struct contender {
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
    contender_next *won;
    /* Optional. Called if the client has disconnected (`gone`), or if waiting failed, before the error is
     * reported. */
    void (*lost)(struct contender *contender, bool gone);

    /* Private to contender.c. */
    struct grpc_call *inner;
    const ProtobufCMessageDescriptor *response;
    contender_next *next, *begun;
    struct buf answer;
    bool is_watch;
    LIST_ENTRY(contender) of_loop;
};

/* Creates the contender of a call for a name and a lease. contender_on_close frees it. */
struct contender *contender_new(struct grpc_call *call, struct bytes name, int64_t lease)
    __attribute__((returns_nonnull));
/* Callbacks for methods that use a contender. */
void contender_on_writable(struct grpc_call *call);
void contender_on_cancel(struct grpc_call *call);
void contender_on_close(struct grpc_call *call);

/* Grants a lease of 60 s if the contender has none (0), sets the key, and continues with `next`, whose response
 * is NULL. */
void contender_begin(struct contender *contender, contender_next *next);

/* Make a local call to the etcdserverpb.KV method of the same name. */
void contender_range(struct contender *contender, const Etcdserverpb__RangeRequest *request,
                     contender_next *next);
void contender_txn(struct contender *contender, const Etcdserverpb__TxnRequest *request,
                   contender_next *next);
void contender_delete(struct contender *contender, struct bytes key, contender_next *next);
/* Passes every response of the watch to `next` until contender_stop. Failures are handled here. */
void contender_watch(struct contender *contender, struct bytes key, struct bytes range_end, int64_t revision,
                     contender_next *next);
/* Cancels the current local call. */
void contender_stop(struct contender *contender);

/* Waits until no key under the prefix is older than the contender's key. Then reads that key, which may have gone
 * in the meantime, and passes the RangeResponse to `won`. */
void contender_wait(struct contender *contender);

/* Deletes the key if it is still the one that the contender created. */
void contender_delete_own(struct contender *contender, contender_next *next);
/* Like contender_delete_own, but does not wait for the response. Use it to clean up after a client that has
 * disconnected. Without a leader the deletion may arrive late, so it then spares the key if that has become
 * the oldest, that is, the holder. */
void contender_delete_in_background(struct contender *contender);
/* Call it when the member stops. The contenders that wait on this loop, now or later, delete their keys and
 * only then tell their clients. */
void contenders_leave(struct loop *loop);

/* These three end the client's call, with an error or with a response. */
void contender_fail(struct contender *contender, struct bytes text);
void contender_fail_with(struct contender *contender, enum api_error error);
void contender_reply(struct contender *contender, const ProtobufCMessage *response);
/* Sends a message of a stream. Pauses the watch while the client does not read. */
void contender_send(struct contender *contender, const ProtobufCMessage *response);

/* ---- parts of requests ---- */

/* Requests the oldest key under the prefix. */
void contender_request_oldest(struct contender *contender, Etcdserverpb__RangeRequest *request);

/* Appends "NAME/LEASE"; public for tests. */
void contender_append_key(struct buf *out, struct bytes name, int64_t lease);

#endif
