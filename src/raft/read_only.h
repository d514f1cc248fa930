/* read_only: linearizable reads that wait until their leader is confirmed (Raft dissertation, 6.4).
 *
 * Requests are queued together with the commit index at their arrival. Each request has a position, counted
 * since the leader's election. Heartbeats carry the position of the last request, and members echo it. When a
 * quorum has echoed a position, this leader was still the leader when the requests up to that position
 * arrived, so they can be answered. Positions never repeat, unlike the contexts chosen by applications, so a
 * late echo cannot confirm a later request.
 */
#ifndef RAFT_READ_ONLY_H
#define RAFT_READ_ONLY_H

#include "raft/raft.h"

enum { RAFT_PENDING_READS_MAX = 65536 };

struct raft_read_request {
    uint64_t from;               /* the member that asked */
    uint64_t index;              /* commit index when the request arrived */
    struct raft_entries entries; /* a single entry; its data is the request's context */
};

struct raft_read_only {
    struct raft_read_request *items; /* ring buffer, oldest first */
    size_t start;
    size_t count;
    size_t capacity;
    uint64_t confirmed; /* all requests up to this position are answered */
};

void raft_read_only_deinit(struct raft_read_only *reads);
void raft_read_only_reset(struct raft_read_only *reads);
/* Queues a request and returns its position, or 0 if the queue is full. Clients repeat
 * requests that get no answer. */
uint64_t raft_read_only_add(struct raft_read_only *reads, uint64_t index, const struct raft_message *request);
/* The position of the last request. */
static inline uint64_t raft_read_only_last_position(const struct raft_read_only *reads)
{
    return reads->confirmed + reads->count;
}
/* The index of the oldest request; 0: there is none. */
static inline uint64_t raft_read_only_first_index(const struct raft_read_only *reads)
{
    return reads->count == 0 ? 0 : reads->items[reads->start].index;
}
/* The context for heartbeats: the position of the last request, or NULL if none is waiting. The
 * caller owns the reference. */
struct blob *raft_read_only_heartbeat_context(const struct raft_read_only *reads);
/* Removes the oldest request if its position is not above `position`. The caller owns request->entries. */
bool raft_read_only_pop(struct raft_read_only *reads, uint64_t position, struct raft_read_request *request);

#endif
