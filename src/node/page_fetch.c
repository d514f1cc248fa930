/* Handles pages that are not in the page cache. If the node waited for the disk, all requests and heartbeats would
 * wait with it. So it sets the work aside and lets the caller fetch the pages:
 *
 *     a miss ─▶ pages_fetching, node_ready.fetches ─▶ node_fetched ─▶ the work is tried again
 *        └─▶ pages_missed, while all fetches are in use ─┘
 *
 * A read can stop at any row. An entry and a slice of watchers cannot, so they get a dry run first (prefetch.c).
 *
 * Several fetches run at a time, so that a slow fetch holds up only the work that needs its pages. Each enum node_scan
 * has a fetch of its own. Requests share the remaining fetches, and get one each as long as there are enough.
 */
#include "node/page_fetch.h"

#include "base/array.h"
#include "base/container.h"
#include "node/jobs.h"
#include "node/queuing.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* Indexes of the fetch slots: first those that requests share, then FULL_SCAN_FETCH, then one for each enum
 * node_scan. */
enum {
    SHARED_FETCHES = NODE_FETCHES - NODE_SCANS - 1,
    /* shared by all requests that scan the whole database, such as hashes */
    FULL_SCAN_FETCH = SHARED_FETCHES,
    FIRST_SCAN_FETCH,
};

enum {
    REQUESTS_PER_FETCH = 32, /* how many requests that found no idle fetch are combined into the next one */
    SCAN_PAGES_AHEAD = 32,
    BORROWED_KEPT = 8 << 20, /* bytes from earlier fetches that a full scan may not have reached yet */
};

#define COLD_TIME_PER_MISS SECOND
#define COLD_TIME_MAX      MINUTE
#define READING_TIME       SECOND

struct slot {
    struct node_fetch fetch; /* belongs to the node's caller while the fetch runs */
    bool is_running;
    bool is_for_watchers;
    uint64_t first_block, extent_count; /* identify the extents that the fetch began with */
    uint64_t ticks;                     /* ticks since the fetch began or ended */
    uint64_t awaited_ticks;             /* ticks since a client began to wait for the fetch; 0: none has */
    uint64_t progress;                  /* fetch.pages.progress at the last tick */
};

/* Which pages are in the page cache, and which work waits for missing pages. */
struct node_cache {
    struct bolt_residency residency;
    int64_t residency_since;
    int64_t evicting_until;     /* COLD_TIME_MAX after any miss, because a fetch may evict other pages */
    int64_t cold_until;         /* see node_cache_is_cold */
    int64_t clients_read_until; /* see node_clients_read_disk */
    uint64_t unforeseen_pages;
    uint64_t last_scan_bytes; /* how much FULL_SCAN_FETCH has brought the last time */
    uint64_t idle_ticks;      /* see node_fetch_times.idle */
    struct slot slots[NODE_FETCHES];
    struct node_miss scans[NODE_SCANS];
    struct node_outbox begun;
};

void node_cache_init(struct node *node)
{
    node->cache = arena_zalloc(node->parts, sizeof(*node->cache));
    for (size_t i = 0; i < NODE_FETCHES; i++) node->cache->slots[i].fetch.number = i;
    node->cache->slots[FULL_SCAN_FETCH].fetch.pages.is_passing = true;
}

void node_cache_deinit(struct node *node)
{
    bolt_residency_clear(&node->cache->residency);
    for (size_t i = 0; i < NODE_FETCHES; i++) {
        free(node->cache->slots[i].fetch.pages.extents.items);
        free(node->cache->slots[i].fetch.pages.borrowed.items);
    }
}

/* ---- choosing a fetch ---- */

/* A fetch for full scans first gives back what earlier ones have borrowed, and meanwhile the node must not
 * touch those pages. The pages of the last fetch stay, because they may be for another scan, which has not had
 * its turn yet. */
static void plan_give_back(struct node_cache *cache, struct backend_fetch *pages)
{
    pages->kept = pages->extents.count > 0 ? BORROWED_KEPT + cache->last_scan_bytes : 0;
    bolt_residency_expect_give_back(&cache->residency, &pages->borrowed, pages->kept);
}

static void end_give_back(struct node_cache *cache, const struct backend_fetch *pages)
{
    bolt_residency_end_give_back(&cache->residency);
    cache->last_scan_bytes = bolt_extents_bytes(&pages->extents);
}

/* Marks the slot as running, and queues its fetch for the node's caller. The extents must be set. */
static void start_fetch(struct node *node, struct slot *slot)
{
    const struct bolt_extents *extents = &slot->fetch.pages.extents;
    if (slot->fetch.pages.is_passing) plan_give_back(node->cache, &slot->fetch.pages);
    *slot = (struct slot){.fetch = slot->fetch,
                          .is_running = true,
                          .first_block = extents->count > 0 ? extents->items[0].first : 0,
                          .extent_count = extents->count};
    slot->fetch.pages.progress = 0;
    node_outbox_put(&node->cache->begun, &slot->fetch.mail);
}

/* Returns an idle shared slot, or NULL unless more than `spared` of them are idle. Prefers low numbers, so
 * that a caller with one thread per slot needs few threads. */
static struct slot *idle_slot(struct node_cache *cache, size_t spared)
{
    struct slot *first = NULL;
    size_t count = 0;
    for (struct slot *slot = cache->slots; slot < cache->slots + SHARED_FETCHES; slot++)
        if (!slot->is_running && count++ == 0) first = slot;
    return count > spared ? first : NULL;
}

/* Returns a running fetch for the same pages that were just missed, or NULL. Many requests that need the same
 * slow page must not use up all fetches. */
static struct slot *slot_with_same_pages(struct node_cache *cache)
{
    const struct bolt_extents *missed = &cache->residency.missed;
    for (struct slot *slot = cache->slots; slot < cache->slots + SHARED_FETCHES; slot++)
        if (slot->is_running && slot->first_block == missed->items[0].first &&
            slot->extent_count == missed->count)
            return slot;
    return NULL;
}

static struct slot *choose_slot(struct node_cache *cache, const struct node_miss *missed)
{
    for (enum node_scan i = 0; i < NODE_SCANS; i++)
        if (missed == &cache->scans[i]) return &cache->slots[FIRST_SCAN_FETCH + i];
    if (missed != NULL && missed->is_passing) return &cache->slots[FULL_SCAN_FETCH];

    struct slot *slot = slot_with_same_pages(cache);
    return slot != NULL ? slot : idle_slot(cache, missed == NULL ? SHARED_FETCHES / 2 : 0);
}

/* Records when a page was last missed, and for what kind of work. */
static void record_miss(struct node *node, const struct node_miss *missed)
{
    struct node_cache *cache = node->cache;
    bool is_awaited = missed != NULL;
    bool is_maintenance = is_awaited && (missed->is_passing || missed == &cache->scans[NODE_SCAN_COMPACTION]);
    cache->evicting_until = node->now + COLD_TIME_MAX;
    if (is_maintenance) return;

    cache->cold_until =
        MIN(MAX(cache->cold_until, node->now) + COLD_TIME_PER_MISS, node->now + COLD_TIME_MAX);
    if (is_awaited) cache->clients_read_until = node->now + READING_TIME;
}

/* Starts a fetch for the pages that were just missed, and notes it in *missed. If the chosen fetch is running
 * already, it may bring other pages; the work then misses again, and gets the next fetch. Returns the chosen
 * slot, or NULL if there is none. */
static struct slot *fetch_misses(struct node *node, struct node_miss *missed)
{
    struct bolt_extents *extents = &node->cache->residency.missed;
    struct slot *slot = choose_slot(node->cache, missed);
    record_miss(node, missed);
    if (missed != NULL) {
        missed->extent = extents->items[0];
        missed->fetch = slot == NULL ? NULL : &slot->fetch;
        metric_add(&node->metrics.cache_misses, 1);
    }
    if (slot == NULL || slot->is_running) return slot;

    free(slot->fetch.pages.extents.items);
    slot->fetch.pages.extents = *extents;
    *extents = (struct bolt_extents){0};
    start_fetch(node, slot);
    return slot;
}

/* ---- reading without waiting for the disk ---- */

void node_forget_residency(struct node *node)
{
    node->cache->residency_since = node->now;
    bolt_residency_expire(&node->cache->residency);
}

/* Forgets which pages are cached, once that knowledge is too old. The kernel may evict a page at any time,
 * and a read that relies on an old answer then waits for the disk. So answers are kept only long enough that
 * asking the kernel takes about a hundredth of the node's time. Once pages are being missed, others are being
 * evicted for them, and fresh answers are worth a fifth of its time. */
static void expire_residency(struct node *node)
{
    enum { WARM_QUESTIONS = 2, COLD_QUESTIONS = 40, PERIODS_MAX = 1000 };
    uint64_t per_period = node->now < node->cache->evicting_until ? COLD_QUESTIONS : WARM_QUESTIONS;
    int64_t periods = (int64_t)MIN(1 + node->cache->residency.questions / per_period, PERIODS_MAX);
    if (node->now - node->cache->residency_since >= periods * node->config.limits.residency_time)
        node_forget_residency(node);
}

static void begin_reading(struct node *node, bool waits, uint32_t pages_ahead)
{
    struct bolt_residency *residency = &node->cache->residency;
    expire_residency(node);
    residency->waits = waits;
    residency->waited = 0;
    residency->pages_ahead = pages_ahead;
    backend_set_residency(node->backend, residency);
}

static bool end_reading(struct node *node, bool has_missed, struct node_miss *missed)
{
    backend_set_residency(node->backend, NULL);
    if (has_missed)
        fetch_misses(node, missed);
    else if (missed != NULL)
        missed->extent.count = 0;
    node->cache->residency.missed.count = 0;
    return has_missed;
}

void node_cached_begin(struct node *node)
{
    begin_reading(node, false, 0);
}

void node_cached_scan_begin(struct node *node)
{
    begin_reading(node, false, SCAN_PAGES_AHEAD);
}

struct error *node_cached_end(struct node *node, struct error *error, struct node_miss *missed)
{
    if (!end_reading(node, error_is(error, ERROR_WOULD_BLOCK), missed)) return error;
    error_free(error);
    return NULL;
}

bool node_dry_run_end(struct node *node, struct node_miss *missed)
{
    return end_reading(node, node->cache->residency.missed.count > 0, missed);
}

/* While the watchers' own fetch runs, other watchers get a shared one if there is room, so that they do not wait for
 * thousands of pages that they do not need. The end of the watchers' own fetch lets all of them try again. */
void node_watchers_dry_run_end(struct node *node)
{
    struct node_cache *cache = node->cache;
    if (cache->residency.missed.count > 0) {
        bool is_fetching = node_scan_waits(node, NODE_SCAN_WATCHERS);
        struct slot *slot = fetch_misses(node, is_fetching ? NULL : &cache->scans[NODE_SCAN_WATCHERS]);
        if (slot == NULL) slot = &cache->slots[FIRST_SCAN_FETCH + NODE_SCAN_WATCHERS];
        slot->is_for_watchers = true;
        watch_hub_await(node->watches, &slot->fetch);
    }
    end_reading(node, false, NULL);
}

void node_waiting_begin(struct node *node)
{
    begin_reading(node, true, 0);
}

void node_waiting_end(struct node *node, bool had_dry_run)
{
    backend_set_residency(node->backend, NULL);
    if (had_dry_run) node->cache->unforeseen_pages += node->cache->residency.waited;
}

void node_waiting_pause(struct node *node)
{
    node->cache->residency.waits = false;
}

void node_waiting_resume(struct node *node)
{
    node->cache->residency.waits = true;
    node->cache->residency.missed.count = 0;
}

uint64_t node_unforeseen_pages(const struct node *node)
{
    return node->cache->unforeseen_pages;
}

bool node_cache_is_cold(const struct node *node)
{
    return node->now < node->cache->cold_until;
}

bool node_clients_read_disk(const struct node *node)
{
    return node->now < node->cache->clients_read_until;
}

/* ---- waiting for missed pages ---- */

bool node_waits_for_fetch(struct node *node, struct node_request *request)
{
    struct node_miss *missed = &request->node.missed;
    if (missed->extent.count == 0) return false;
    missed->fetches++;
    node_wait_for(node, request, WAIT_PAGES);
    node_queue_put(&node->queues[missed->fetch == NULL ? QUEUE_PAGES_MISSED : QUEUE_PAGES_FETCHING], request);
    return true;
}

struct node_miss *node_scan_missed(struct node *node, enum node_scan scan)
{
    return &node->cache->scans[scan];
}

bool node_scan_waits(const struct node *node, enum node_scan scan)
{
    return node->cache->scans[scan].extent.count > 0;
}

static void resume(struct node *node, struct node_request *request)
{
    node_wait_for(node, request, WAIT_PROCESSOR);
    request->node.missed.extent.count = 0;
    if (request->node.job != NULL)
        node_job_resume(node, request);
    else if (request->node.is_write)
        node_admit_write(node, request);
    else
        node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
}

/* Resumes the requests that wait for `fetch`. They are first moved to a local queue, because a request that
 * misses again may get the same fetch. */
static void resume_requests(struct node *node, const struct node_fetch *fetch)
{
    struct node_request_queue due = TAILQ_HEAD_INITIALIZER(due);
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[QUEUE_PAGES_FETCHING]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->node.missed.fetch != fetch) continue;
        node_queue_remove(request);
        node_queue_put(&due, request);
    }
    while ((request = TAILQ_FIRST(&due)) != NULL) {
        node_queue_remove(request);
        resume(node, request);
    }
}

/* ---- handing out and timing fetches ---- */

static void fetch_for_queued_requests(struct node *node, struct slot *slot)
{
    struct bolt_extents *extents = &slot->fetch.pages.extents;
    struct node_request *request;
    while (extents->count < REQUESTS_PER_FETCH &&
           (request = TAILQ_FIRST(&node->queues[QUEUE_PAGES_MISSED])) != NULL) {
        ARRAY_ADD(extents->items, extents->count, request->node.missed.extent);
        request->node.missed.fetch = &slot->fetch;
        node_queue_remove(request);
        node_queue_put(&node->queues[QUEUE_PAGES_FETCHING], request);
    }
    start_fetch(node, slot);
}

struct mail *node_take_fetches(struct node *node)
{
    struct slot *slot;
    while (!TAILQ_EMPTY(&node->queues[QUEUE_PAGES_MISSED]) && (slot = idle_slot(node->cache, 0)) != NULL)
        fetch_for_queued_requests(node, slot);

    /* Drop the fetches if the node has stopped: its caller takes no more work, and no request is left to wait
     * for them. */
    struct mail *fetches = node_outbox_take(&node->cache->begun);
    return node->stopped ? NULL : fetches;
}

/* If the fetch has got a block since the last look, the waits for it begin anew. */
static void note_progress(struct node_cache *cache, struct slot *slot)
{
    uint64_t progress = slot->fetch.pages.progress;
    if (progress == slot->progress) return;
    slot->progress = progress;
    slot->awaited_ticks = MIN(slot->awaited_ticks, 1);
    cache->idle_ticks = 0;
}

void node_fetched(struct node *node, struct node_fetch *fetch)
{
    struct slot *slot = CONTAINER(fetch, struct slot, fetch);
    struct bolt_extents *extents = &fetch->pages.extents;
    assert(slot->is_running);
    note_progress(node->cache, slot);
    if (fetch->pages.is_passing) end_give_back(node->cache, &fetch->pages);
    expire_residency(node);
    if (node->config.is_offline) node_forget_residency(node); /* its clock stands still */
    for (size_t i = 0; i < extents->count; i++)
        bolt_residency_add(&node->cache->residency, extents->items[i]);
    extents->count = 0;
    if (slot->is_for_watchers)
        watch_hub_fetched(node->watches, fetch->number < SHARED_FETCHES ? fetch : NULL);
    *slot = (struct slot){.fetch = *fetch};

    if (fetch->number >= FIRST_SCAN_FETCH)
        node->cache->scans[fetch->number - FIRST_SCAN_FETCH].extent.count = 0;
    resume_requests(node, fetch);
}

/* Starts counting how long clients wait for a running fetch. The count goes on after the client has given up,
 * because the next call would fare no better. */
static void note_client_waiting(struct node_fetch *fetch)
{
    struct slot *slot = CONTAINER(fetch, struct slot, fetch);
    if (slot->is_running && slot->awaited_ticks == 0) slot->awaited_ticks = 1;
}

struct node_fetch_times node_time_fetches(struct node *node)
{
    struct node_cache *cache = node->cache;
    struct node_fetch_times times = {0};
    for (struct slot *slot = cache->slots; slot < cache->slots + NODE_FETCHES; slot++) {
        slot->ticks++;
        slot->awaited_ticks += slot->awaited_ticks > 0;
        if (!slot->is_running) continue;
        note_progress(cache, slot);
        times.longest = MAX(times.longest, slot->ticks);
        times.awaited = MAX(times.awaited, slot->awaited_ticks);
    }
    cache->idle_ticks = times.longest > 0 ? cache->idle_ticks + 1 : 0;
    times.idle = cache->idle_ticks;

    const struct node_request *request;
    TAILQ_FOREACH (request, &node->queues[QUEUE_PAGES_FETCHING], node.link)
        if (!request->internal) note_client_waiting(request->node.missed.fetch);
    note_client_waiting(&cache->slots[FIRST_SCAN_FETCH + NODE_SCAN_WATCHERS].fetch);

    /* If FULL_SCAN_FETCH has been idle for an election timeout, the scans of the whole database have probably
     * ended. Run it without extents, which removes the last pages that they loaded from the page cache. */
    struct slot *passing = &cache->slots[FULL_SCAN_FETCH];
    if (!passing->is_running && passing->fetch.pages.borrowed.count > 0 &&
        passing->ticks >= node->config.election_ticks)
        start_fetch(node, passing);
    return times;
}
