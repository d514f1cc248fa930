/* offline: the settings of a node that works on stored data without a cluster. */
#ifndef MEMBER_OFFLINE_H
#define MEMBER_OFFLINE_H

#include "node/node.h"

/* Returns settings under which any cluster's entries can be applied. To apply password changes, also set
 * hash_password. */
struct node_config member_offline_config(void);
/* Like member_offline_config, but copies from `member` the settings that affect how entries are applied. */
struct node_config member_replay_config(const struct node_config *member);

#endif
