/* tcp_counters: what the kernel knows about TCP connections. Its header for this conflicts with libuv's. */
#ifndef SERVER_CONDITIONS_TCP_COUNTERS_H
#define SERVER_CONDITIONS_TCP_COUNTERS_H

#include <stdbool.h>
#include <stdint.h>

struct tcp_counters {
    uint32_t packets, packets_lost;    /* with data, since it was opened; lost: sent again */
    uint32_t duplicates;               /* of those sent again, that had arrived the first time */
    uint32_t received, received_early; /* with data; early: before one that was sent earlier */
    uint32_t arrived;                  /* all packets, also those that it had already */
    uint32_t timeouts;                 /* in a row, of packets or probes without an answer */
    uint32_t silence_ms;               /* since anything new has arrived */
    uint32_t round_trip_us;            /* smoothed */
    bool is_retransmitting;            /* a packet has timed out, and nothing was acknowledged since */
};

/* Returns false if the descriptor is no TCP socket. */
bool tcp_counters_read(int socket, struct tcp_counters *counters);
/* How often the queue of any listener in this network namespace has been full; 0 also if that cannot be read. */
uint64_t tcp_counters_overflows(void);

#endif
