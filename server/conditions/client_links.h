/* client_links: a small table of the client hosts that have a lossy or slow network path to this member, judged by
 * the kernel's TCP counters. Nothing else shows this problem: the member answers quickly, and a diagnosis from
 * another host takes another path. Not thread-safe. */
#ifndef SERVER_CONDITIONS_CLIENT_LINKS_H
#define SERVER_CONDITIONS_CLIENT_LINKS_H

#include "base/arena.h"
#include "server/conditions/tcp_counters.h"

#include "conditions.pb-c.h"

/* if the table is full, a new host replaces the one with the fewest lost and slow packets */
enum { CLIENT_LINKS_MAX = 8 };

/* All zeros is an empty table. */
struct client_links {
    struct client_link {
        char host[64];
        double packets, lost, slow; /* packet counts that decay exponentially; as of `at` */
        uint32_t round_trip_us;
        int64_t at;
        /* the first and the latest lossy or slow sample of the current spell of trouble */
        int64_t troubled_since, troubled_at;
        int64_t stuck_at; /* when our packets last went unacknowledged */
        int64_t heard_at; /* when the client's packets last arrived while ours were stuck */
    } rows[CLIENT_LINKS_MAX];
};

/* Adds to the host's row the difference between two readings of one connection's TCP counters. */
void client_links_add(struct client_links *links, struct bytes host, const struct tcp_counters *before,
                      const struct tcp_counters *after, int64_t now);
void client_links_report(const struct client_links *links, int64_t now, Cetcdpb__Report *report,
                         struct arena *arena);

#endif
