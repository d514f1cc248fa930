/* prefetch: gets the pages that a write will read into the page cache, before it is applied. Private to src/node. */
#ifndef NODE_PREFETCH_H
#define NODE_PREFETCH_H

#include "node/node_internal.h"

/* For a client's write whose demand is known, before it is proposed. Returns true if it now waits for pages. */
bool node_write_waits_for_pages(struct node *node, struct node_request *request);

/* Whether an entry of this kind may read rows. */
bool node_entry_reads_rows(uint32_t field);

enum node_entry_pages {
    NODE_PAGES_CACHED,
    NODE_PAGES_LATER,    /* the entry must not be applied in this run, nor while NODE_SCAN_ENTRY waits */
    NODE_PAGES_TOO_MANY, /* the page cache cannot hold them; applying it will wait for the disk */
};
/* For the next entry to apply, if it may read rows and is not refused. */
enum node_entry_pages node_prefetch_entry(struct node *node, const struct node_application *application);

/* For each run: begins to fetch for the entries that are being saved, or wait for their turn to be applied. */
void node_prefetch_ahead(struct node *node);

#endif
