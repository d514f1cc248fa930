/* lost_files: what a member does while its files are deleted, moved or replaced. Private to src/node.
 *
 * Writes to the open files still succeed, but no restart would find them. The process may hold the last copy of the data,
 * so it goes on, and keeps out of its log only the entries that change something. Reads and logins thus work, and a
 * snapshot can be saved.
 *
 *     at once           it proposes no change, and drops those that others forward. A leader hands over
 *     after a moment    it stores no change from the leader, so it counts toward no majority for one
 *
 * The moment is for a cluster whose members have all lost their files. The changes that were under way are committed
 * then, and do not block the logins behind them. Once a member has refused a change, it is left behind, and sends its
 * clients away.
 */
#ifndef NODE_LOST_FILES_H
#define NODE_LOST_FILES_H

#include "node/node_internal.h"

/* Whether a request with this field of InternalRaftRequest must not be proposed. */
bool node_lost_files_refuse(const struct node *node, uint32_t field);
/* The same for an encoded entry. */
bool node_lost_files_refuse_entry(const struct node *node, struct bytes entry);
/* Whether to drop a peer's message. The stand-in thread may call it. */
bool node_lost_files_refuse_message(struct node *node, const struct raft_message *message);
/* Whether the cluster goes on without this member, so that its reads and watches would wait in vain. */
bool node_is_left_behind(const struct node *node);

#endif
