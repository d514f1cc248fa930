/* page_fetch: lets work wait for pages from the disk, while the node goes on. Private to src/node. */
#ifndef NODE_PAGE_FETCH_H
#define NODE_PAGE_FETCH_H

#include "node/node_internal.h"

/* The node's own work that reads rows, as opposed to clients' requests. */
enum node_scan {
    NODE_SCAN_COMPACTION,
    NODE_SCAN_WATCHERS,
    NODE_SCAN_ENTRY,   /* the dry run of the next entry to apply */
    NODE_SCAN_BACKLOG, /* the dry runs of the committed entries that wait behind that entry */
    NODE_SCANS
};

/* Work that needs all its pages at once gets at most this many fetches. If the page cache still cannot hold
 * the pages, the node's own thread waits for the disk after all. */
enum { NODE_FETCHES_IN_A_ROW = 32 };

void node_cache_deinit(struct node *node);

/* ---- reading without waiting for the disk ---- */

/* Between these two calls, reads of the backend fail instead of waiting for the disk. Pass their result to
 * node_cached_end as `error`. If a read has missed a page, node_cached_end sets *missed and returns NULL;
 * otherwise missed->extent.count becomes 0. If `missed` is NULL, nobody waits for the pages, and they are
 * fetched only if there is room for another fetch. */
void node_cached_begin(struct node *node);
struct error *node_cached_end(struct node *node, struct error *error, struct node_miss *missed)
    __attribute__((warn_unused_result));
/* Replaces node_cached_begin for work that reads row after row, so that a miss fetches the next pages too. */
void node_cached_scan_begin(struct node *node);
/* Replaces node_cached_end after a dry run, which goes on after a miss. Returns whether it has missed anything. */
bool node_dry_run_end(struct node *node, struct node_miss *missed);
/* Replaces node_dry_run_end after watch_hub_dry_run, and lets the watchers go on when their pages are there. */
void node_watchers_dry_run_end(struct node *node);
/* Between these two calls, reads of the backend wait for the disk. For work that cannot be undone and tried
 * again. `had_dry_run` means that a dry run has just found all of the work's pages in the cache. */
void node_waiting_begin(struct node *node);
void node_waiting_end(struct node *node, bool had_dry_run);
/* For a part of such work that can do without a row: between these two calls, reads fail instead of waiting, and
 * nothing is fetched for them. */
void node_waiting_pause(struct node *node);
void node_waiting_resume(struct node *node);
/* Whether the next write is likely to miss the page cache. Each miss makes the cache count as cold for one more
 * second, up to a minute ahead. Compactions and scans of the whole database do not count, because they read old pages. */
bool node_cache_is_cold(const struct node *node);
/* Whether a client has had to wait for a page in the last second. */
bool node_clients_read_disk(const struct node *node);
void node_forget_residency(struct node *node);

/* ---- waiting for missed pages ---- */

/* If the request has missed a page, this lets it wait and returns true. Afterwards its job continues, or it is
 * served or admitted again. */
bool node_waits_for_fetch(struct node *node, struct node_request *request);
/* Frees the request's list of missed pages. Those that are not being read yet will not be fetched. */
void node_forget_misses(struct node_request *request);
/* Returns the scan's record of missed pages, to pass to node_cached_end. */
struct node_miss *node_scan_missed(struct node *node, enum node_scan scan);
bool node_scan_waits(const struct node *node, enum node_scan scan);

/* ---- handing out and timing fetches ---- */

/* Removes and returns the fetches that the node's caller must start; for node_ready.fetches. */
struct mail *node_take_fetches(struct node *node);

/* The longest current waits for fetches, in ticks; 0: there is no such fetch. */
struct node_fetch_times {
    uint64_t longest; /* how long the oldest running fetch has taken so far */
    uint64_t awaited; /* the longest time that a client has been waiting for a fetch that gets no block */
    uint64_t idle;    /* how long fetches have been running without any of them getting a block */
};
/* Advances the fetches' timers, and returns the longest waits. Call it for each tick of raft. */
struct node_fetch_times node_time_fetches(struct node *node);

#endif
