/* comparison: checks whether this member's data equal those of the other members. Private to src/node. */
#ifndef NODE_COMPARISON_H
#define NODE_COMPARISON_H

#include "node/node_internal.h"

enum { NODE_DIGESTS = 11, NODE_EVIDENCE_SIZE = 128 };

/* The digest of a member's data after the entry at `index`; 0: none. */
struct node_digest {
    uint64_t index, value;
};

void node_recover_marks(struct node *node, const struct node_recovery *recovery);
void node_set_mark(struct node *node, enum node_mark mark, bool is_set);
/* Records the digest of this member's data. Call it after each applied entry. */
void node_record_digest(struct node *node);
/* Returns the NODE_DIGESTS digests that this member reports to its peers. */
const struct node_digest *node_digests(const struct node *node);
/* Whether other members have confirmed this member's data, so that they count toward a majority in
 * comparisons. */
bool node_has_agreed(const struct node *node);
/* Schedules a comparison. Call it when a peer's report has arrived. */
void node_compare_soon(struct node *node);
/* Returns FITNESS_DATA_SOUND, FITNESS_DATA_DISPUTED, or FITNESS_DATA_DIVERGED with its evidence. */
enum fitness_state node_compare(struct node *node, char evidence[NODE_EVIDENCE_SIZE]);
/* Call these around each installation of a database, whatever its reason. If the old data are known to differ
 * from another member's, the old file is kept, because it may be right, and watchers must list their keys
 * again, because what they saw may be wrong. */
void node_comparison_before_install(struct node *node);
void node_comparison_after_install(struct node *node);

#endif
