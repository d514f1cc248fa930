/* connection_slots: shares the descriptors of a process among the connections that its listeners accept.
 *
 * Each connection has a slot, and a new connection always gets one. If all slots are in use, another
 * connection is evicted: take the host with the most connections, on that host the program with the most, and
 * of that program's connections the oldest that has not been used lately.
 *
 * Programs are told apart by how a connection begins: it is silent, or has sent a greeting of some size, or
 * has made its first request with some user agent. That is a guess which a client can influence, so it
 * decides only among the connections of one host, and grants no rights.
 *
 * The listeners that share the slots must run on one loop. Functions that take a transport run on its loop,
 * and accept a transport without a slot. */
#ifndef NET_CONNECTION_SLOTS_H
#define NET_CONNECTION_SLOTS_H

#include "net/transport.h"

#include <sys/socket.h>

struct connection_slots;
struct connection_slot;

enum {
    /* slots for peers on top of the limit; further connections of peers compete with those of clients */
    SLOTS_FOR_PEERS = 32,
    /* if the process has fewer free descriptors than this, all slots count as used */
    SLOTS_SPARE_DESCRIPTORS = 24,
};

/* `limit` is the number of slots, and `descriptors` the process's limit on open files; SIZE_MAX: no limit.
 * This function and the next three may be called on any thread. */
struct connection_slots *connection_slots_new(size_t limit, size_t descriptors)
    __attribute__((returns_nonnull, warn_unused_result));
struct connection_slots *connection_slots_ref(struct connection_slots *slots);
void connection_slots_unref(struct connection_slots *slots);
/* How many connections count against the limit. */
size_t connection_slots_used(struct connection_slots *slots);

/* ---- for listeners ---- */

struct connection_slot_request {
    int descriptor;
    struct sockaddr_storage address; /* the remote address */
    bool is_peer;
    struct loop *loop; /* the loop that will serve the connection */
};

/* Returns a slot for a new connection, and sets *evicted to the slot that must make room, or to NULL. Pass
 * the new slot to connection_slot_attach, and the evicted one to connection_slot_evict, each on its
 * connection_slot_loop. */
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

/* Identifies who has opened a connection: its host, then its program. shares.h and fair_queue.h group
 * connections by this path. All zero if the connection has no slot. */
enum { SLOT_HOST, SLOT_PROGRAM, SLOT_PATH_DEPTH };
const uint64_t *connection_slot_path(const struct transport *transport);

void connection_slot_note_greeting(struct transport *transport, size_t size);
/* Call it for each request. `target` is its path or method. */
void connection_slot_note_request(struct transport *transport, struct bytes agent, struct bytes target);
/* How many slots the connection's host has. */
size_t connection_slot_host_count(const struct transport *transport);

#endif
