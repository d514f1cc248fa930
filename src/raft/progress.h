/* progress: what a leader knows about one member's log, and whether it may send to that member.
 *
 * PROBE      It is unknown where the logs match. One RAFT_APP is sent at a time.
 * REPLICATE  Entries are streamed: `next` runs ahead of `match` as far as the inflights window allows.
 * SNAPSHOT   The entries that the member needs are compacted. Nothing is sent until it has the snapshot.
 *
 * Always match < next.
 */
#ifndef RAFT_PROGRESS_H
#define RAFT_PROGRESS_H

#include "raft/inflights.h"
#include "raft/raft.h"

struct raft_progress {
    uint64_t id;
    uint64_t match;       /* matchIndex of the Raft paper, figure 2 */
    uint64_t next;        /* nextIndex */
    uint64_t sent_commit; /* highest commit index sent to the member */
    enum raft_progress_state state;
    uint64_t pending_snapshot; /* SNAPSHOT only: index of the snapshot being sent */
    bool recent_active;        /* the member was heard from since the last quorum check */
    bool app_flow_paused;      /* PROBE: a RAFT_APP is unanswered; REPLICATE: the window is full */
    bool probed_in_tick;       /* PROBE: a heartbeat response has caused a RAFT_APP since the last tick */
    bool is_learner;
    bool takes_shortcuts;    /* it has sent a bound message in this term and connection (shortcuts.c) */
    uint64_t announced;      /* the highest index that was announced to it (shortcuts.c) */
    uint64_t read_position;  /* highest position of a read that it has confirmed */
    struct raft_epoch epoch; /* of its bound proposals (shortcuts.c) */
    uint32_t epoch_pause;    /* ticks until another one may begin */
    bool has_reconnected;    /* since the epoch began */
    uint64_t match_at_beat;  /* `match` when the previous heartbeat was due (shortcuts.c) */
    uint8_t beats_to_spare;  /* heartbeats that appends may still replace */
    struct raft_inflights inflights;
};

void raft_progress_deinit(struct raft_progress *progress);
/* Returns to PROBE. Keeps only the id, the learner flag and the limits. */
void raft_progress_reset(struct raft_progress *progress, uint64_t match, uint64_t next);
void raft_progress_become_probe(struct raft_progress *progress);
void raft_progress_become_replicate(struct raft_progress *progress);
void raft_progress_become_snapshot(struct raft_progress *progress, uint64_t index);
bool raft_progress_is_paused(const struct raft_progress *progress);
/* Records that a RAFT_APP with `count` entries and `bytes` of payload was sent. */
void raft_progress_sent_entries(struct raft_progress *progress, size_t count, uint64_t bytes);
static inline void raft_progress_sent_commit(struct raft_progress *progress, uint64_t commit)
{
    progress->sent_commit = commit;
}
/* Whether sending this commit index would tell the member anything new. */
bool raft_progress_can_bump_commit(const struct raft_progress *progress, uint64_t commit);
/* Handles an acknowledgement up to `index`. Returns false if it brings nothing new. */
bool raft_progress_maybe_update(struct raft_progress *progress, uint64_t index);
/* Handles a rejection of index `rejected`; `hint` is the index to continue from.
 * Returns false if it is stale. */
bool raft_progress_maybe_decrease(struct raft_progress *progress, uint64_t rejected, uint64_t hint);
struct raft_progress_status raft_progress_status_of(const struct raft_progress *progress);

#endif
