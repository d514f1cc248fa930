/* comparison: whether this member's data equal the others'. Private to src/node. */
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
/* For each applied entry. */
void node_record_digest(struct node *node);
/* The NODE_DIGESTS of this member's report. */
const struct node_digest *node_digests(const struct node *node);
/* Whether this member's data count toward a majority. */
bool node_has_agreed(const struct node *node);
/* A report has arrived. */
void node_compare_soon(struct node *node);
/* Returns FITNESS_DATA_SOUND, FITNESS_DATA_DISPUTED, or FITNESS_DATA_DIVERGED with its evidence. */
enum fitness_state node_compare(struct node *node, char evidence[NODE_EVIDENCE_SIZE]);
/* For each installation of a database, for whatever reason. Data that are known to differ are kept, because they may be
 * right, and their watchers list again, because they may be wrong. */
void node_comparison_before_install(struct node *node);
void node_comparison_after_install(struct node *node);

#endif
