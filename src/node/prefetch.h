/* prefetch: gets the pages that a write will read into the page cache, before it is applied. Private to src/node. */
#ifndef NODE_PREFETCH_H
#define NODE_PREFETCH_H

#include "node/node_internal.h"

/* Makes a dry run of a client's write before it is proposed; its node.demand must be set. Returns true if the
 * write now waits for pages. */
bool node_write_waits_for_pages(struct node *node, struct node_request *request);

/* Whether an entry of this kind may read rows. */
bool node_entry_reads_rows(uint32_t field);

enum node_entry_pages {
    NODE_PAGES_CACHED,
    NODE_PAGES_LATER,    /* the entry must not be applied in this run, nor while NODE_SCAN_ENTRY waits */
    NODE_PAGES_TOO_MANY, /* the page cache cannot hold them; applying it will wait for the disk */
};
/* Makes a dry run of the next entry to apply, and starts a fetch for the pages that it misses. Call it only
 * if the entry may read rows and is not refused. */
enum node_entry_pages node_prefetch_entry(struct node *node, const struct node_application *application);

/* Starts fetching pages for the entries that are being saved to the log or wait to be applied. Call it in
 * each run of the node. */
void node_prefetch_ahead(struct node *node);

#endif
