#include "server/conditions/client_links.h"

#include "api/message.h"
#include "base/duration.h"

#include <math.h>
#include <stdio.h>

#define DECAY_TIME (20.0 * SECOND)

enum {
    ROUND_TRIP_SLOW_US = 250000, /* high enough that delayed ACKs alone cannot reach it */
    CLIENT_GONE_MS = 2000,       /* ignore the losses of a client that is silent for this long */
    STUCK_TIMEOUTS = 3,
    STUCK_SILENCE_MAX_MS = 300000,
    /* A sample with more packets than this is ignored: in a bulk transfer, some loss is normal congestion
     * control. */
    BULK_PACKETS = 1000,
};

static struct client_link decayed(struct client_link link, int64_t now)
{
    double decay = exp((double)(link.at - now) / DECAY_TIME);
    link.packets *= decay;
    link.lost *= decay;
    link.slow *= decay;
    link.at = now;
    return link;
}

static double trouble_of(const struct client_link *link, int64_t now)
{
    const struct client_link current = decayed(*link, now);
    return current.lost + current.slow;
}

/* Returns the host's row. A missing row is added only if `has_trouble`; otherwise the result is NULL. */
static struct client_link *row_of(struct client_links *links, struct bytes host, bool has_trouble,
                                  int64_t now)
{
    struct client_link *const end = links->rows + CLIENT_LINKS_MAX, *best = links->rows;
    for (struct client_link *row = links->rows; row < end; row++)
        if (bytes_equal(host, bytes_from_string(row->host))) return row;
    if (!has_trouble) return NULL;

    for (struct client_link *row = links->rows; row < end; row++)
        if (trouble_of(row, now) < trouble_of(best, now)) best = row;
    *best = (struct client_link){.at = now};
    snprintf(best->host, sizeof(best->host), "%.*s", (int)host.size, (const char *)host.data);
    return best;
}

static void note_stuck(struct client_link *row, bool is_heard, int64_t now)
{
    row->stuck_at = now;
    if (is_heard) row->heard_at = now;
}

/* A retransmission that the client reports as a duplicate is not counted as a loss: the acknowledgement was only
 * late. */
void client_links_add(struct client_links *links, struct bytes host, const struct tcp_counters *before,
                      const struct tcp_counters *after, int64_t now)
{
    double packets = (double)(after->packets - before->packets) + (after->received - before->received);
    double lost = (double)(after->packets_lost - before->packets_lost) -
                  (after->duplicates - before->duplicates) + (after->received_early - before->received_early);

    if (after->timeouts >= STUCK_TIMEOUTS && after->silence_ms < STUCK_SILENCE_MAX_MS)
        note_stuck(row_of(links, host, true, now), before->timeouts > 0 && after->arrived != before->arrived,
                   now);
    if (after->silence_ms >= CLIENT_GONE_MS || packets > BULK_PACKETS) return;

    bool is_slow = after->round_trip_us > ROUND_TRIP_SLOW_US;
    struct client_link *row = row_of(links, host, lost > 0 || is_slow, now);
    if (row == NULL) return;

    *row = decayed(*row, now);
    row->packets += packets;
    row->lost = fmax(0, row->lost + lost);
    if (is_slow) {
        row->slow += packets;
        row->round_trip_us = after->round_trip_us;
    }

    if (lost <= 0 && !is_slow) return;
    if (row->troubled_at == 0 || (double)(now - row->troubled_at) > DECAY_TIME) row->troubled_since = now;
    row->troubled_at = now;
}

void client_links_report(const struct client_links *links, int64_t now, Cetcdpb__Report *report,
                         struct arena *arena)
{
    report->client_links = arena_alloc(arena, CLIENT_LINKS_MAX * sizeof(Cetcdpb__ClientLink *));
    for (size_t i = 0; i < CLIENT_LINKS_MAX; i++) {
        const struct client_link row = decayed(links->rows[i], now);
        bool is_stuck = row.stuck_at != 0 && now - row.stuck_at < 3 * SECOND;
        bool has_lasted = row.troubled_at - row.troubled_since > CLIENT_GONE_MS * MILLISECOND &&
                          now - row.troubled_at < MINUTE;
        if (!is_stuck && !has_lasted) continue;

        Cetcdpb__ClientLink *entry =
            (Cetcdpb__ClientLink *)message_new(&cetcdpb__client_link__descriptor, arena);
        entry->host = arena_printf(arena, "%s", row.host);
        entry->packets = (uint32_t)llround(row.packets);
        entry->packets_lost = (uint32_t)llround(row.lost);
        entry->packets_slow = (uint32_t)llround(row.slow);
        entry->round_trip_us = row.round_trip_us;
        entry->age = has_lasted ? (uint32_t)((now - row.troubled_at) / MILLISECOND) : UINT32_MAX;
        entry->is_stuck = is_stuck;
        entry->is_heard = is_stuck && row.heard_at != 0 && now - row.heard_at < MINUTE;
        report->client_links[report->n_client_links++] = entry;
    }
}
