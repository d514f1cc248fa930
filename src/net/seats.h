/* seats: shares the descriptors of a process among the connections that its listeners accept.
 *
 * Each connection has a seat, and a new one always gets one. If all are taken, another connection gives way: of the host
 * with the most connections, and there of the program with the most, the oldest that has not been used lately.
 *
 * Programs are told apart by how a connection begins: it is silent, or has sent a greeting of some size, or has made its
 * first request with some user agent. That is a guess which a client can influence, so it decides only among the
 * connections of one host, and grants no rights.
 *
 * The listeners that share the seats must run on one loop. Functions that take a transport run on its loop, and accept
 * one without a seat.
 */
#ifndef NET_SEATS_H
#define NET_SEATS_H

#include "net/transport.h"

#include <sys/socket.h>

struct seats;
struct seat;

enum {
    SEATS_FOR_PEERS = 32, /* beyond the limit; further connections of peers compete with those of clients */
    SEATS_SPARE_DESCRIPTORS = 24, /* if the process has fewer left, all seats count as taken */
};

/* `descriptors` is the limit of the process. SIZE_MAX: no limit. These four may be called on any thread. */
struct seats *seats_new(size_t limit, size_t descriptors)
    __attribute__((returns_nonnull, warn_unused_result));
struct seats *seats_ref(struct seats *seats);
void seats_unref(struct seats *seats);
/* How many connections count against the limit. */
size_t seats_taken(struct seats *seats);

/* ---- for listeners ---- */

struct seat_request {
    int descriptor;
    struct sockaddr_storage address; /* of the other side */
    bool is_peer;
    struct loop *loop; /* that will serve the connection */
};

/* Sets *evicted to the seat that gives way, or to NULL. Pass the result to seat_occupy, and the evicted one to
 * seat_vacate, each on its seat_loop. */
struct seat *seats_take(struct seats *seats, const struct seat_request *request, struct seat **evicted);
struct loop *seat_loop(const struct seat *seat);
/* The seat is given back when the transport is freed. */
void seat_occupy(struct seat *seat, struct transport *transport);
/* Closes the connection. */
void seat_vacate(struct seat *seat);
/* The transport of the socket, below TLS; NULL if it has been freed. */
struct transport *seat_transport(const struct seat *seat);

/* ---- for protocols ---- */

/* Who has opened a connection, as a path for shares.h and fair_queue.h. All zero if it has no seat. */
enum { SEAT_HOST, SEAT_PROGRAM, SEAT_PATH_DEPTH };
const uint64_t *seat_path(const struct transport *transport);

void seat_note_greeting(struct transport *transport, size_t size);
/* Call it for each request. `target` is its path or method. */
void seat_note_request(struct transport *transport, struct bytes agent, struct bytes target);
/* How many seats the connection's host has. */
size_t seat_host_count(const struct transport *transport);

#endif
