/* client_links: the hosts of clients to which the network is lossy or slow, by the kernel's counters. A member
 * answers such clients quickly, and a tool on another host has another way, so nothing else shows that they suffer.
 * A plain table without a lock. */
#ifndef SERVER_CONDITIONS_CLIENT_LINKS_H
#define SERVER_CONDITIONS_CLIENT_LINKS_H

#include "base/arena.h"
#include "server/conditions/tcp_counters.h"

#include "conditions.pb-c.h"

enum { CLIENT_LINKS_MAX = 8 }; /* a new one replaces the one with the least trouble */

/* All zeros is an empty one. */
struct client_links {
    struct client_link {
        char host[64];
        double packets, lost, slow; /* they fade; as of `at` */
        uint32_t round_trip_us;
        int64_t at, troubled_since, troubled_at;
        int64_t stuck_at,
            heard_at; /* when a connection last got no acknowledgements; and yet other packets */
    } rows[CLIENT_LINKS_MAX];
};

/* Counts what has happened on one connection between two readings. */
void client_links_add(struct client_links *links, struct bytes host, const struct tcp_counters *before,
                      const struct tcp_counters *after, int64_t now);
void client_links_report(const struct client_links *links, int64_t now, Cetcdpb__Report *report,
                         struct arena *arena);

#endif
