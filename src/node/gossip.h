/* gossip: what members tell each other about their fitness. Private to src/node. */
#ifndef NODE_GOSSIP_H
#define NODE_GOSSIP_H

#include "node/comparison.h"

struct node_peer;

enum { NODE_HURRY_ELECTIONS = 2 }; /* election timeouts for which node_hurry_reports lasts */

struct node_report {
    enum node_fitness fitness; /* NODE_HUNG also if node_is_held_up */
    bool cannot_donate;
    bool holds_writes_back; /* set from node_holds_writes_back */
    /* the member needs a repair from the leader; it has received, but not installed, a database */
    bool wants_database, has_database;
    bool wants_answer;
    bool has_agreed; /* other members have confirmed its data (node_has_agreed) */
    uint64_t index;  /* the index of the last entry applied to the member's data */
    struct node_digest digests[NODE_DIGESTS];
};

static inline bool node_report_needs_repair(const struct node_report *report)
{
    return report->fitness == NODE_DAMAGED || report->fitness == NODE_DIVERGED;
}

void node_report_encode(const struct node_report *report, struct buf *out);
/* Skips fields that it does not know. */
bool node_report_decode(struct bytes encoded, struct node_report *report);

/* For a while, this member reports at every tick, and asks the others to answer. */
void node_hurry_reports(struct node *node);
void node_report_when_due(struct node *node);
void node_hear_report(struct node *node, const struct raft_message *message);
/* Returns the last report of the peer `id` if it is at most `elections` election timeouts old; otherwise
 * NULL. */
const struct node_report *node_fresh_report(struct node *node, uint64_t id, int64_t elections);
bool node_peer_is_unfit(struct node *node, uint64_t id);
/* Whether `peer` is another voter, and could serve this member's clients. */
bool node_peer_serves(struct node *node, const struct node_peer *peer);
size_t node_serving_peers(struct node *node);
bool node_majority_serves(struct node *node);
/* Whether a connected voter could send its database for a repair: it has reported nothing wrong with its
 * data, and its data are not known to end before `index`. */
bool node_has_donor(const struct node *node, uint64_t index);

#endif
