/* version_gate: keeps entries out of the log that a member could not apply. Private to src/node.
 *
 * An etcd that meets an entry of a later release panics, again at every start, or applies it differently from
 * the others. So each kind of entry names the first release that applies it as we do (entries.def), and
 * three rules follow from that:
 *
 *     choose   Where a request has a form that older releases read, or needs no entry at all, its proposer
 *              goes by node_oldest_reader.
 *     refuse   Every proposal passes node_gate_admits, our own and those that other members forward.
 *     cover    An entry that all members apply, but an etcd of the cluster's version would not, is covered by
 *              a snapshot and sent to nobody (versions.c).
 *
 * The gate goes by the releases that the members report. The cluster version only stands in for a member that
 * has reported none, because it is unknown in a new cluster and out of date on a member that is behind.
 *
 * These functions only read the node, so the stand-in thread (stand_in.c) may call them.
 */
#ifndef NODE_VERSION_GATE_H
#define NODE_VERSION_GATE_H

#include "api/version.h"
#include "auth/store.h"
#include "raft/raft.h"

struct node;
struct node_request;

/* node_first_release returns the first etcd release that applies `message` as we do. `field` is the message's field
 * number in InternalRaftRequest. Returns zero if all releases do, and NODE_NO_RELEASE if none does. */
#define NODE_NO_RELEASE version_of(UINT32_MAX, 0)
struct version node_first_release(uint32_t field, struct bytes message);

/* The oldest release that a member runs, or may run if it has reported none. */
struct version node_oldest_member(const struct node *node);
/* The oldest release that may read the log: node_oldest_member, or an etcd of the cluster's version, which may
 * replace a member at any time. */
struct version node_oldest_reader(const struct node *node);
/* Whether etcd 3.4 may have to read the log. */
bool node_logs_for_3_4(const struct node *node);
/* Whether to log attributes and versions as requests of the v2 API. etcd 3.4 knows no other form, and etcd 3.7
 * has dropped this one. */
bool node_logs_v2_requests(const struct node *node);

/* Whether every member can apply this entry. A refusal is logged. */
bool node_gate_admits(const struct node *node, struct bytes entry);
/* Whether every member can apply the entries of a forwarded proposal. Other messages always pass. */
bool node_gate_admits_message(const struct node *node, const struct raft_message *message);
/* Whether all members would agree on accepting or refusing one more learner. */
bool node_gate_admits_learner(const struct node *node);

/* Whether all members would sort the role's permissions alike after this grant, going by the role as this
 * member has it now. A refusal is logged. The stand-in thread must not call this. */
bool node_gate_admits_grant(const struct node *node, const struct node_request *request);

#endif
