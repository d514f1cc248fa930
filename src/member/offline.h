/* offline: the settings of a node that works on stored data without a cluster. */
#ifndef MEMBER_OFFLINE_H
#define MEMBER_OFFLINE_H

#include "node/node.h"

/* Accepts the entries of every cluster. A caller that applies changes of passwords adds hash_password. */
struct node_config member_offline_config(void);

#endif
