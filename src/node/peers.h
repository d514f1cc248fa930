/* peers: what is known about the other members' connections and releases, and the fast election after a
 * leader's process has exited. Private to src/node. */
#ifndef NODE_PEERS_H
#define NODE_PEERS_H

#include "node/gossip.h"

/* Room for all members, and for as many peers again that are not known as members yet. */
enum { NODE_PEERS_MAX = 2 * CLUSTER_MEMBERS_MAX };

/* What is known about another member's process. */
struct node_peer {
    uint64_t id;
    struct version version;      /* the peer's release; zero: unknown */
    struct version last_version; /* the last value of `version` that was not zero */
    /* the highest cluster version that it would set as leader; zero: it reports none */
    struct version version_limit;
    int64_t active_since; /* time since which a connection is up; 0: none */
    /* the peer has said, since it connected, that it has no quota override to pass on */
    bool has_no_overrides;
    bool is_lost;             /* there was a connection, and now there is none */
    int64_t heartbeat_at;     /* when the last heartbeat was sent to the peer */
    int64_t election_timeout; /* the timeout that the peer has reported; 0: unknown */
    /* until then the peer counts as active, even if a quorum check has cleared raft's recent_active */
    int64_t counts_until;
    uint64_t founding; /* as the peer has told when it connected */
    enum { NODE_REPORTS_UNKNOWN, NODE_REPORTS_TAKEN, NODE_REPORTS_NOT_TAKEN } reports;
    struct node_report report; /* the peer's latest report */
    int64_t reported_at;       /* when `report` arrived; 0: never */
    /* how the peer's data compare with this member's */
    enum { NODE_DATA_UNKNOWN, NODE_DATA_EQUAL, NODE_DATA_DIFFERENT } data;
};

/* Campaigns if the leader has gone and it is this member's turn. */
void node_campaign_when_due(struct node *node);
/* Notes which peers raft counts as active. Call this before raft's tick, because a quorum check in that tick
 * clears raft's flags. */
void node_remember_active_peers(struct node *node);
/* NULL: nothing was reported about this id. */
struct node_peer *node_find_peer(struct node *node, uint64_t id);
/* NULL: there is no room. */
struct node_peer *node_find_or_add_peer(struct node *node, uint64_t id);
/* How long a connection to this member has been up, in nanoseconds; -1: there is none. `context` is the
 * node. */
int64_t node_connected_for(void *context, uint64_t id);
int64_t node_campaign_wake_at(const struct node *node);
bool node_expects_leader(const struct node *node);

#endif
