/* cost: what a request costs. Private to src/node. */
#ifndef NODE_COST_H
#define NODE_COST_H

#include "node/node_internal.h"

enum { NODE_COST_MAX = 1000 * 1000 * 1000 };

struct node_demand node_demand_of(const struct node *node, const struct node_request *request);
/* Converts a request's estimated work to rows, the unit of mvcc_row_work. */
uint64_t node_demand_rows(struct node_demand demand);
/* The work in rows of a request whose node.demand is set, without the work of writing it to the log. */
uint64_t node_rows_of(const struct node_request *request);
/* The work in rows of a transaction's compares, which are not done in slices. */
uint64_t node_compare_rows(const struct node *node, const Etcdserverpb__TxnRequest *txn);
/* Estimate the size of a write's response in bytes, and the write's whole cost, including its events and
 * response. */
uint64_t node_expected_answer(const struct node *node, struct node_demand demand);
uint32_t node_write_cost(const struct node *node, struct node_demand demand);
/* Remembers the number of events and the response size of an applied request, to estimate later writes of its
 * kind. */
void node_measure_entry(struct node *node, const struct node_application *application);

#endif
