/* connection_slots: shares the descriptors of a process among the connections that its listeners accept.
 *
 * Each connection has a slot, and a new one always gets one. If all are in use, another connection is evicted: of the
 * host with the most connections, and there of the program with the most, the oldest that has not been used lately.
 *
 * Programs are told apart by how a connection begins: it is silent, or has sent a greeting of some size, or has made
 * its first request with some user agent. That is a guess which a client can influence, so it decides only among the
 * connections of one host, and grants no rights.
 *
 * The listeners that share the slots must run on one loop. Functions that take a transport run on its loop, and accept
 * one without a slot.
 */
#ifndef NET_CONNECTION_SLOTS_H
#define NET_CONNECTION_SLOTS_H

#include "net/transport.h"

#include <sys/socket.h>

struct connection_slots;
struct connection_slot;

enum {
    SLOTS_FOR_PEERS = 32, /* beyond the limit; further connections of peers compete with those of clients */
    SLOTS_SPARE_DESCRIPTORS = 24, /* if the process has fewer left, all slots count as used */
};

/* `descriptors` is the limit of the process. SIZE_MAX: no limit. These four may be called on any thread. */
struct connection_slots *connection_slots_new(size_t limit, size_t descriptors)
    __attribute__((returns_nonnull, warn_unused_result));
struct connection_slots *connection_slots_ref(struct connection_slots *slots);
void connection_slots_unref(struct connection_slots *slots);
/* How many connections count against the limit. */
size_t connection_slots_used(struct connection_slots *slots);

/* ---- for listeners ---- */

struct connection_slot_request {
    int descriptor;
    struct sockaddr_storage address; /* of the other side */
    bool is_peer;
    struct loop *loop; /* that will serve the connection */
};

/* Sets *evicted to the slot that must go, or to NULL. Pass the result to connection_slot_attach, and the evicted one to
 * connection_slot_evict, each on its connection_slot_loop. */
struct connection_slot *connection_slots_acquire(struct connection_slots *slots,
                                                 const struct connection_slot_request *request,
                                                 struct connection_slot **evicted);
struct loop *connection_slot_loop(const struct connection_slot *slot);
/* The slot is given back when the transport is freed. */
void connection_slot_attach(struct connection_slot *slot, struct transport *transport);
/* Closes the connection. */
void connection_slot_evict(struct connection_slot *slot);
/* The transport of the socket, below TLS; NULL if it has been freed. */
struct transport *connection_slot_transport(const struct connection_slot *slot);

/* ---- for protocols ---- */

/* Who has opened a connection, as a path for shares.h and fair_queue.h. All zero if it has no slot. */
enum { SLOT_HOST, SLOT_PROGRAM, SLOT_PATH_DEPTH };
const uint64_t *connection_slot_path(const struct transport *transport);

void connection_slot_note_greeting(struct transport *transport, size_t size);
/* Call it for each request. `target` is its path or method. */
void connection_slot_note_request(struct transport *transport, struct bytes agent, struct bytes target);
/* How many slots the connection's host has. */
size_t connection_slot_host_count(const struct transport *transport);

#endif
