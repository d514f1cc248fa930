/* cost: what a request costs. Private to src/node. */
#ifndef NODE_COST_H
#define NODE_COST_H

#include "node/node_internal.h"

enum { NODE_COST_MAX = 1000 * 1000 * 1000 };

struct node_demand node_demand_of(const struct node *node, const struct node_request *request);
/* Its work in units of mvcc_row_work. */
uint64_t node_demand_rows(struct node_demand demand);
/* The same for a request whose demand is set, without the work of logging it. */
uint64_t node_rows_of(const struct node_request *request);
/* The same for the compares of a transaction, which are not done in slices. */
uint64_t node_compare_rows(const struct node *node, const Etcdserverpb__TxnRequest *txn);
/* The bytes that a write will return, and its whole cost. */
uint64_t node_expected_answer(const struct node *node, struct node_demand demand);
uint32_t node_write_cost(const struct node *node, struct node_demand demand);
/* For each request that was applied. */
void node_measure_entry(struct node *node, const struct node_application *application);

#endif
