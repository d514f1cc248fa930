/* stall: whether a disk holds up this member's clients, and what they are told then. Private to src/node.
 *
 * How long a sync takes does not matter by itself, because the database is written in the background. What counts is how
 * long calls make no progress while a disk has unfinished work, or that calls for keys time out while a disk is slow:
 *
 *     sound ── three election timeouts ─▶ stalled ── the request timeout, and another member serves ─▶ hung
 *
 * A hung member keeps its clients, since many have no other endpoint. It answers what it can, and turns away the calls
 * that would only time out. Those calls have had no effect, so a client may repeat them anywhere.
 *
 * Calls also time out on a disk that is only slow. But a restart would not help then, and watchers get their events in
 * the end. So /livez fails, and watches are sent away, only if the disk is frozen: some work has not got a single page
 * or sync further for as long as it takes to count as hung. A run that has computed for minutes counts as frozen, too.
 * Until then, a member whose run computes is only stalled.
 */
#ifndef NODE_STALL_H
#define NODE_STALL_H

#include "node/node_internal.h"

/* For each tick of raft, in node_tick and in the stand-in. */
void node_stall_tick(struct node *node);
void node_stall_stand_in_tick(struct node *node);
/* Each long run is timed by itself, because the calls that wait are served between two runs. If the stand-in has had
 * a tick, the disks are judged now: while long runs follow each other, the node may get no tick of its own. */
void node_stall_end_long_run(struct node *node);
/* Whether other members must not count on this member, as a leader or for their clients. That holds as soon
 * as its log writes hang, even before it counts as stalled: while the logs of a majority hang, nothing is
 * committed, so no member is seen to wait for an entry. */
bool node_is_held_up(const struct node *node);
/* Whether the current database commit takes so long that large writes are held back for it, or would be once
 * enough writes have come. */
bool node_holds_writes_back(const struct node *node);
/* Whether another leader could be elected, for which a majority must sync their votes, and could do more than
 * this member. Otherwise this member should stay the leader, because it still confirms reads and renews
 * leases. */
bool node_can_be_succeeded(struct node *node);

/* ---- observing the outcome of calls ---- */

/* Notes whether a request has timed out while a disk is slow. Call it just before the request is answered. */
void node_stall_answered(struct node *node, const struct node_request *request);

/* ---- turning calls away, with API_ERROR_UNFIT ---- */

/* For each run: answers the waiting calls that would only time out. */
void node_stall_turn_away(struct node *node);
/* Whether a write would not be applied here in time, and must not be proposed. */
bool node_stall_blocks_writes(const struct node *node);
/* For the stand-in thread: whether the node's current run hangs, so that all calls must be turned away. */
bool node_stall_blocks_node(const struct node *node);

#endif
