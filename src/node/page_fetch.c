/* Handles reads of pages that are not in the page cache. If the node waited for the disk, all requests and
 * heartbeats would wait with it. So it sets the read aside and lets the caller fetch the pages:
 *
 *     a miss ─▶ reads_missed ─▶ reads_fetching, node_ready.fetch ─▶ node_fetched ─▶ jobs or reads_local
 *
 * Log entries cannot be set aside, because they are applied in order. They read rows only to compare them, to keep a
 * part of them, or to return them as previous values. The node also waits for the disk in the compares of read-only
 * transactions, and for the previous values of watchers that catch up.
 */
#include "node/page_fetch.h"

#include "node/jobs.h"
#include "node/stall.h"

#include <assert.h>

/* Which pages are in the page cache, and who waits for the others. */
struct node_cache {
    struct bolt_residency residency;
    int64_t residency_until;
    struct node_fetch fetch; /* the fetch in progress; count 0: none */
    struct node_scan_wait {
        struct bolt_extent missed; /* count 0: the scan does not wait */
        bool is_fetching;
    } scans[NODE_SCANS];
};

void node_cache_init(struct node *node)
{
    node->cache = arena_zalloc(node->parts, sizeof(*node->cache));
}

static void expire_residency(struct node *node)
{
    if (node->now < node->cache->residency_until) return;
    node->cache->residency_until = node->now + node->config.limits.residency_time;
    bolt_residency_expire(&node->cache->residency);
}

void node_cached_begin(struct node *node)
{
    expire_residency(node);
    backend_set_residency(node->backend, &node->cache->residency);
}

struct error *node_cached_end(struct node *node, struct error *error, struct bolt_extent *missed)
{
    backend_set_residency(node->backend, NULL);
    struct bolt_extents *extents = &node->cache->residency.missed;
    bool would_block = error_is(error, ERROR_WOULD_BLOCK);
    *missed = would_block ? extents->items[0] : (struct bolt_extent){0};
    extents->count = 0;
    if (!would_block) return error;
    error_free(error);
    metric_add(&node->metrics.cache_misses, 1);
    return NULL;
}

bool node_waits_for_fetch(struct node *node, struct node_request *request)
{
    if (request->node.missed.count == 0) return false;
    node_wait_for(node, request, WAIT_PAGES);
    node_queue_put(&node->queues[QUEUE_READS_MISSED], request);
    return true;
}

bool node_scan_waits(const struct node *node, enum node_scan scan)
{
    return node->cache->scans[scan].missed.count > 0;
}

struct node_fetch *node_next_fetch(struct node *node)
{
    struct node_fetch *fetch = &node->cache->fetch;
    struct node_request *request;
    if (fetch->count > 0 || node->stopped) return NULL;

    for (enum node_scan i = 0; i < NODE_SCANS; i++) {
        node->cache->scans[i].is_fetching = node_scan_waits(node, i);
        if (node->cache->scans[i].is_fetching) fetch->extents[fetch->count++] = node->cache->scans[i].missed;
    }
    while (fetch->count < NODE_FETCH_MAX &&
           (request = TAILQ_FIRST(&node->queues[QUEUE_READS_MISSED])) != NULL) {
        fetch->extents[fetch->count++] = request->node.missed;
        node_queue_remove(request);
        node_queue_put(&node->queues[QUEUE_READS_FETCHING], request);
    }
    return fetch->count > 0 ? fetch : NULL;
}

void node_fetched(struct node *node)
{
    struct node_request *request;
    assert(node->cache->fetch.count > 0);
    expire_residency(node);
    for (size_t i = 0; i < node->cache->fetch.count; i++)
        bolt_residency_add(&node->cache->residency, node->cache->fetch.extents[i]);
    node->cache->fetch.count = 0;
    node_stall_fetched(node);

    for (enum node_scan i = 0; i < NODE_SCANS; i++)
        if (node->cache->scans[i].is_fetching) node->cache->scans[i] = (struct node_scan_wait){0};
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_READS_FETCHING])) != NULL) {
        node_queue_remove(request);
        node_wait_for(node, request, WAIT_PROCESSOR);
        if (request->node.job != NULL)
            node_job_resume(node, request);
        else
            node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
    }
}

struct bolt_extent *node_scan_missed(struct node *node, enum node_scan scan)
{
    return &node->cache->scans[scan].missed;
}

void node_forget_residency(struct node *node)
{
    bolt_residency_clear(&node->cache->residency);
}

bool node_is_fetching(const struct node *node)
{
    return node->cache->fetch.count > 0;
}
