/* peers: the connections to other members, and their releases; a leader that is gone. Private to src/node. */
#ifndef NODE_PEERS_H
#define NODE_PEERS_H

#include "node/gossip.h"

/* Room for all members, and for as many that are not known as members yet. */
enum { NODE_PEERS_MAX = 2 * CLUSTER_MEMBERS_MAX };

/* What is known about another member's process. */
struct node_peer {
    uint64_t id;
    struct version version;       /* zero: unknown */
    struct version last_version;  /* the last one that was known */
    struct version version_limit; /* see node_peer_version_limit; zero: it has none */
    bool sorts_like_etcd;         /* a cetcd that knows AUTH_ORDER_ETCD */
    int64_t active_since;         /* time since which a connection is up; 0: none */
    bool has_no_overrides;        /* it has said so since it connected */
    bool is_lost;                 /* there was a connection, and now there is none */
    int64_t heartbeat_at;         /* when the last heartbeat was sent to it */
    int64_t election_timeout;     /* 0: unknown */
    int64_t counts_until; /* it counts as active, although a quorum check has made raft forget its answers */
    enum { NODE_REPORTS_UNKNOWN, NODE_REPORTS_TAKEN, NODE_REPORTS_NOT_TAKEN } reports;
    struct node_report report;                                             /* its latest */
    int64_t reported_at;                                                   /* 0: never */
    enum { NODE_DATA_UNKNOWN, NODE_DATA_EQUAL, NODE_DATA_DIFFERENT } data; /* compared with this member's */
};

/* Campaigns if the leader has gone and it is this member's turn. */
void node_campaign_when_due(struct node *node);
/* Call this before raft's tick, which may be a quorum check. */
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
