/* Handles pages that are not in the page cache. If the node waited for the disk, all requests and heartbeats would
 * wait with it. So it sets the work aside and lets the caller fetch the pages:
 *
 *     a miss ─▶ pages_missed ─▶ pages_fetching, node_ready.fetches ─▶ node_fetched ─▶ the work is tried again
 *                    ▲                                                     │
 *                    └────────────── the request lacks more ───────────────┘
 *
 * A read can stop at any row. An entry and a slice of watchers cannot, so they get a dry run first (prefetch.c).
 *
 * Several fetches run at a time, so that a slow fetch holds up only the work that needs its pages. Each enum node_scan
 * has a fetch of its own. Requests share the remaining fetches, and take turns.
 *
 * A read that the disk has been given can be neither overtaken nor withdrawn. So a request that lacks many pages keeps
 * the list, and each turn gives the disk only a few of them. A small request then finds an idle fetch and a short queue
 * at the disk, and a request that ends leaves at most one turn behind.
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
    READ_BLOCKS = 32,                     /* a longer extent counts as several reads */
    SMALL_READS = 2,                      /* a request is large if it lacks more at once, */
    SMALL_WORK = 16,                      /* or if it has read more keys already */
    LARGE_TURNS = SHARED_FETCHES / 2 + 1, /* at a time; the other fetches are kept for small requests */
    /* How many reads those turns share; each gets at least one. From 12 reads under way on, FUSE drops read-ahead, and
     * page faults then read the same blocks in pieces. */
    LARGE_READS = 8,
    COMBINED_READS = 32, /* small requests share the last idle fetch, up to this many reads */
    SCAN_PAGES_AHEAD = 32,
    BORROWED_KEPT = 8 << 20, /* bytes from earlier fetches that a full scan may not have reached yet */
};

#define COLD_TIME_PER_MISS SECOND
#define COLD_TIME_MAX      MINUTE
#define READING_TIME       SECOND

struct slot {
    struct node_fetch fetch; /* the node's caller has it while it runs, and may lengthen its extents */
    bool is_running;
    bool is_for_watchers;
    uint64_t large_reads;   /* how many reads it makes for a large request */
    uint64_t ticks;         /* ticks since the fetch began or ended */
    uint64_t awaited_ticks; /* ticks since a client began to wait for the fetch; 0: none has */
    uint64_t progress;      /* fetch.pages.progress at the last tick */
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
    if (slot->fetch.pages.is_passing) plan_give_back(node->cache, &slot->fetch.pages);
    *slot = (struct slot){.fetch = slot->fetch, .is_running = true};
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

static const struct bolt_extent *extent_at(const struct slot *slot, uint64_t block)
{
    const struct bolt_extents *extents = &slot->fetch.pages.extents;
    for (size_t i = 0; i < extents->count; i++)
        if (extents->items[i].first == block) return &extents->items[i];
    return NULL;
}

/* Returns the running shared fetch with the fewest extents that has one at `block`, or NULL. */
static struct slot *slot_reading(struct node_cache *cache, uint64_t block)
{
    struct slot *best = NULL;
    for (struct slot *slot = cache->slots; slot < cache->slots + SHARED_FETCHES; slot++) {
        if (!slot->is_running || extent_at(slot, block) == NULL) continue;
        if (best == NULL || slot->fetch.pages.extents.count < best->fetch.pages.extents.count) best = slot;
    }
    return best;
}

/* Returns the fetch for the pages that were just missed. NULL: a request must wait for its turn, and other work goes
 * without. */
static struct slot *choose_slot(struct node_cache *cache, const struct node_miss *missed)
{
    for (enum node_scan i = 0; i < NODE_SCANS; i++)
        if (missed == &cache->scans[i]) return &cache->slots[FIRST_SCAN_FETCH + i];
    if (missed != NULL) return missed->is_passing ? &cache->slots[FULL_SCAN_FETCH] : NULL;

    /* Repeated attempts at one slow page must not use up the fetches. */
    const struct bolt_extents *extents = &cache->residency.missed;
    struct slot *slot = slot_reading(cache, extents->items[0].first);
    bool is_repeated = slot != NULL && slot->fetch.pages.extents.count == extents->count;
    return is_repeated ? slot : idle_slot(cache, SHARED_FETCHES / 2);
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

static void move_extents(struct bolt_extents *to, struct bolt_extents *from)
{
    free(to->items);
    *to = *from;
    *from = (struct bolt_extents){0};
}

/* Starts a fetch for the pages that were just missed, or leaves them to a request's turns, and notes that in *missed.
 * If the chosen fetch is running already, it may bring other pages; the work then misses again, and gets the next
 * fetch. Returns the chosen slot, or NULL if there is none. */
static struct slot *fetch_misses(struct node *node, struct node_miss *missed)
{
    struct bolt_extents *extents = &node->cache->residency.missed;
    struct slot *slot = choose_slot(node->cache, missed);
    record_miss(node, missed);
    if (missed != NULL) {
        missed->extent = extents->items[0];
        missed->fetch = slot == NULL ? NULL : &slot->fetch;
        missed->fetched = 0;
        if (slot == NULL) move_extents(&missed->extents, extents);
        metric_add(&node->metrics.cache_misses, 1);
    }
    if (slot == NULL || slot->is_running) return slot;

    move_extents(&slot->fetch.pages.extents, extents);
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

void node_forget_misses(struct node_request *request)
{
    free(request->node.missed.extents.items);
    request->node.missed.extents = (struct bolt_extents){0};
}

struct node_miss *node_scan_missed(struct node *node, enum node_scan scan)
{
    return &node->cache->scans[scan];
}

bool node_scan_waits(const struct node *node, enum node_scan scan)
{
    return node->cache->scans[scan].extent.count > 0;
}

static void add_to_residency(struct node_cache *cache, const struct bolt_extents *extents)
{
    for (size_t i = 0; i < extents->count; i++) bolt_residency_add(&cache->residency, extents->items[i]);
}

static void resume(struct node *node, struct node_request *request)
{
    add_to_residency(node->cache, &request->node.missed.extents); /* earlier turns may have been forgotten */
    node_forget_misses(request);
    node_wait_for(node, request, WAIT_PROCESSOR);
    request->node.missed.extent.count = 0;
    if (request->node.job != NULL)
        node_job_resume(node, request);
    else if (request->node.is_write)
        node_admit_write(node, request);
    else
        node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
}

/* Steps over the request's next extents that the fetch has brought. Returns whether the request has them all. */
static bool end_turn(struct node_miss *missed, const struct slot *slot)
{
    for (; missed->fetched < missed->extents.count; missed->fetched++) {
        struct bolt_extent *wanted = &missed->extents.items[missed->fetched];
        const struct bolt_extent *brought = extent_at(slot, wanted->first);
        if (brought == NULL) return false;
        *wanted = *brought;
    }
    return true;
}

/* Ends the turns of the requests that wait for the slot's fetch, and empties the slot. Those that have all their pages
 * are resumed only then, because a request that misses again may get the same fetch. */
static void resume_requests(struct node *node, struct slot *slot)
{
    struct node_request_queue due = TAILQ_HEAD_INITIALIZER(due);
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[QUEUE_PAGES_FETCHING]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->node.missed.fetch != &slot->fetch) continue;
        request->node.missed.fetch = NULL;
        node_queue_remove(request);
        node_queue_put(end_turn(&request->node.missed, slot) ? &due : &node->queues[QUEUE_PAGES_MISSED],
                       request);
    }
    slot->fetch.pages.extents.count = 0;
    *slot = (struct slot){.fetch = slot->fetch};

    while ((request = TAILQ_FIRST(&due)) != NULL) {
        node_queue_remove(request);
        resume(node, request);
    }
}

/* ---- taking turns ---- */

static uint64_t reads_of(struct bolt_extent extent)
{
    return howmany(extent.count, READ_BLOCKS);
}

static bool is_large(const struct node_request *request)
{
    const struct node_miss *missed = &request->node.missed;
    uint64_t reads = 0;
    for (size_t i = 0; i < missed->extents.count && reads <= SMALL_READS; i++)
        reads += reads_of(missed->extents.items[i]);
    return reads > SMALL_READS || request->read_work > SMALL_WORK;
}

/* How many reads the next turn of a large request may make; 0: it must wait. */
static uint64_t large_turn_reads(const struct node_cache *cache)
{
    uint64_t turns = 0, reads = 0;
    for (const struct slot *slot = cache->slots; slot < cache->slots + SHARED_FETCHES; slot++) {
        turns += slot->large_reads > 0;
        reads += slot->large_reads;
    }
    return turns < LARGE_TURNS ? MAX(LARGE_READS - MIN(reads, LARGE_READS), 1) : 0;
}

/* Adds the request's next extents to the fetch, until they amount to `wanted_reads`, and returns their reads. It stops
 * before a further extent that is being read already, so that a page that never comes does not catch one fetch after
 * the other. */
static uint64_t add_turn(struct node_cache *cache, struct slot *slot, const struct node_miss *missed,
                         uint64_t wanted_reads)
{
    struct bolt_extents *extents = &slot->fetch.pages.extents;
    uint64_t reads = 0;
    for (size_t i = missed->fetched; i < missed->extents.count && reads < wanted_reads; i++) {
        struct bolt_extent extent = missed->extents.items[i];
        if (reads > 0 && slot_reading(cache, extent.first) != NULL) break;
        ARRAY_ADD(extents->items, extents->count, extent);
        reads += reads_of(extent);
    }
    return reads;
}

/* Returns the fetch that brings the request's next pages, or NULL if it must wait. `idle` is the next idle fetch, which
 * may be left with the extents of small requests, for more to join. */
static struct slot *begin_turn(struct node *node, const struct node_request *request, struct slot *idle)
{
    const struct node_miss *missed = &request->node.missed;
    struct node_cache *cache = node->cache;
    const struct bolt_extents *combined = &idle->fetch.pages.extents;
    bool is_small = !is_large(request);
    uint64_t allowed_reads = is_small ? SMALL_READS : large_turn_reads(cache);
    if (allowed_reads == 0) return NULL;

    /* All who want one page wait for one fetch. It must have no other page, which might never come. If it has, the
     * page gets a second fetch to itself, which the kernel serves by the same read. */
    struct slot *reading = slot_reading(cache, missed->extents.items[missed->fetched].first);
    if (reading != NULL && reading->fetch.pages.extents.count == 1) return reading;

    bool can_combine = is_small && reading == NULL;
    if (combined->count > 0 && !can_combine) return NULL;
    uint64_t reads = add_turn(cache, idle, missed, reading != NULL ? 1 : allowed_reads);

    bool is_last_idle = idle_slot(cache, 1) == NULL;
    if (can_combine && is_last_idle && combined->count < COMBINED_READS) return idle;
    start_fetch(node, idle);
    if (!is_small) idle->large_reads = reads;
    return idle;
}

static void begin_turns(struct node *node)
{
    struct node_request *request = TAILQ_FIRST(&node->queues[QUEUE_PAGES_MISSED]), *next;
    struct slot *idle = NULL;
    for (; request != NULL && (idle = idle_slot(node->cache, 0)) != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        struct slot *slot = begin_turn(node, request, idle);
        if (slot == NULL) continue;
        request->node.missed.fetch = &slot->fetch;
        node_queue_remove(request);
        node_queue_put(&node->queues[QUEUE_PAGES_FETCHING], request);
    }
    if (idle != NULL && !idle->is_running && idle->fetch.pages.extents.count > 0) start_fetch(node, idle);
}

/* ---- handing out and timing fetches ---- */

struct mail *node_take_fetches(struct node *node)
{
    begin_turns(node);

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
    assert(slot->is_running);
    note_progress(node->cache, slot);
    if (fetch->pages.is_passing) end_give_back(node->cache, &fetch->pages);
    expire_residency(node);
    if (node->config.is_offline) node_forget_residency(node); /* its clock stands still */
    add_to_residency(node->cache, &fetch->pages.extents);
    if (slot->is_for_watchers)
        watch_hub_fetched(node->watches, fetch->number < SHARED_FETCHES ? fetch : NULL);

    if (fetch->number >= FIRST_SCAN_FETCH)
        node->cache->scans[fetch->number - FIRST_SCAN_FETCH].extent.count = 0;
    resume_requests(node, slot);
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
