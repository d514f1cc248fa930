/* gossip: what members tell each other about their fitness. Private to src/node. */
#ifndef NODE_GOSSIP_H
#define NODE_GOSSIP_H

#include "node/comparison.h"

struct node_peer;

enum { NODE_HURRY_ELECTIONS = 2 }; /* election timeouts for which node_hurry_reports lasts */

struct node_report {
    enum node_fitness fitness; /* NODE_HUNG also if node_is_held_up */
    bool cannot_donate;
    bool holds_writes_back;            /* see node_holds_writes_back */
    bool wants_database, has_database; /* for its repair: from the leader; received, and not yet installed */
    bool wants_answer;
    bool has_agreed; /* see node_has_agreed */
    uint64_t index;  /* of the last entry in its data */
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
/* This member's report if it is at most so many election timeouts old; otherwise NULL. */
const struct node_report *node_fresh_report(struct node *node, uint64_t id, int64_t elections);
bool node_peer_is_unfit(struct node *node, uint64_t id);
/* Whether this is another voter, and could serve this member's clients. */
bool node_peer_serves(struct node *node, const struct node_peer *peer);
size_t node_serving_peers(struct node *node);
bool node_majority_serves(struct node *node);
/* Whether a voter is connected that has reported nothing wrong with its data, nor that they end before `index`. */
bool node_has_donor(const struct node *node, uint64_t index);

#endif
