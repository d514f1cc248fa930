/* tcp_counters: reads the kernel's statistics of TCP connections. It is a separate file because <linux/tcp.h>
 * conflicts with libuv's headers. */
#ifndef SERVER_CONDITIONS_TCP_COUNTERS_H
#define SERVER_CONDITIONS_TCP_COUNTERS_H

#include <stdbool.h>
#include <stdint.h>

struct tcp_counters {
    uint32_t packets, packets_lost;    /* data packets sent, and retransmitted */
    uint32_t duplicates;               /* retransmissions whose original had arrived */
    uint32_t received, received_early; /* data packets received, and those out of order */
    uint32_t arrived;                  /* all packets received, including duplicates */
    uint32_t timeouts;                 /* consecutive unanswered retransmissions or probes */
    uint32_t silence_ms;               /* time since data or an acknowledgement last arrived */
    uint32_t round_trip_us;            /* the kernel's smoothed estimate */
    bool is_retransmitting;            /* a packet has timed out, and nothing was acknowledged since */
};

/* Reads a connection's counters. Returns false if the descriptor is not a TCP socket. */
bool tcp_counters_read(int socket, struct tcp_counters *counters);
/* Returns how often a listen queue has overflowed in this network namespace, or 0 if the counter cannot be
 * read. */
uint64_t tcp_counters_overflows(void);

#endif
