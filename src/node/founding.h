/* founding: tells apart clusters that have the same ids. Private to src/node.
 *
 * Ids are computed from the flags, so a cluster that is bootstrapped or restored twice has the same ids both times, and
 * its logs even have the same terms and indexes. But the first entry with data is unique: it holds a request id, which
 * is made from the time. Its index and checksum are the cluster's "founding". That entry is committed before any client
 * is served, so all members find the same value, whichever program has proposed it, and nothing is added to the log.
 *
 *     the log still has that entry           the member computes the founding
 *     it has not, and none was saved         NODE_FOUNDING_MISSED, until the member serves; it then takes the leader's
 *     all members have missed it             NODE_FOUNDING_EARLY: the cluster is older than any that knows its founding
 *
 * The result is node_metrics.founding. The caller saves it, and keeps members of different foundings apart.
 */
#ifndef NODE_FOUNDING_H
#define NODE_FOUNDING_H

#include "node/node_internal.h"

/* Call this once raft exists. */
void node_founding_recover(struct node *node, const struct node_recovery *recovery);
/* Call this in each run, before entries are applied. */
void node_find_founding(struct node *node);
/* Whether a client's request must be refused because of node_set_contested. */
bool node_contest_refuses(const struct node *node, const struct node_request *request);

#endif
