/* page_fetch: reads that wait for pages from the disk, while the node goes on. Private to src/node. */
#ifndef NODE_PAGE_FETCH_H
#define NODE_PAGE_FETCH_H

#include "node/node_internal.h"

/* Work of the node itself that reads many rows. */
enum node_scan { NODE_SCAN_COMPACTION, NODE_SCAN_WATCHERS, NODE_SCANS };

/* Between these two calls, reads of the backend fail instead of waiting for the disk. node_cached_end takes
 * their result. If it is that failure, it sets *missed and returns NULL; otherwise missed->count becomes 0. */
void node_cached_begin(struct node *node);
struct error *node_cached_end(struct node *node, struct error *error, struct bolt_extent *missed)
    __attribute__((warn_unused_result));
/* If the request has missed a page, this lets it wait and returns true. Afterwards its job continues, or it is
 * served again. */
bool node_waits_for_fetch(struct node *node, struct node_request *request);
bool node_scan_waits(const struct node *node, enum node_scan scan);
/* Returns NULL if there is nothing to fetch, or the previous fetch is not done. */
struct node_fetch *node_next_fetch(struct node *node);
/* For node_cached_end. */
struct bolt_extent *node_scan_missed(struct node *node, enum node_scan scan);
void node_forget_residency(struct node *node);
bool node_is_fetching(const struct node *node);

#endif
