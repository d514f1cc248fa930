/* Feeds unsynced watchers from the store's rows; one scan serves many watchers. A slice takes watchers from
 * the head of the queue, scans from the lowest revision that they need, and stops between two revisions when
 * its budget of rows is used up. Watchers that still need more go to the end of the queue. */
#include "base/memory.h"
#include "watch/watch_internal.h"

#include <assert.h>
#include <stdlib.h>

struct slice {
    struct watch_hub *hub;
    size_t max_rows;
    size_t rows;
    int64_t scanned_to;     /* last revision visited */
    bool stopped;           /* the scan ended before it reached the newest row */
    size_t receptive_count; /* number of watchers that can still take events */
    struct watcher_list watchers;
    struct watcher_list batches;
    struct watch_event event;
    struct error *error;
};

/* Chooses the watchers of a slice from the head of the queue, and returns the revision at which the scan
 * starts, or 0. Watchers that need no scan change their state at once. The first watcher that needs a scan
 * determines the start. Watchers that need a revision within reach of this scan join it; the rest stay in the
 * queue. */
static int64_t choose_watchers(struct slice *slice)
{
    struct watch_hub *hub = slice->hub;
    int64_t from = 0, reach = (int64_t)slice->max_rows;
    struct watcher *watcher = TAILQ_FIRST(&hub->unsynced), *next;
    for (size_t looked_at = 0; watcher != NULL && looked_at < WATCH_CATCH_UP_WATCHERS;
         watcher = next, looked_at++) {
        int64_t compacted =
            watcher_is_spared(watcher) ? watch_oldest_revision(hub) : mvcc_compact_revision(hub->store);
        next = TAILQ_NEXT(watcher, queue_link);
        if (watcher->min_revision < compacted) {
            watcher_compacted(watcher);
        } else if (watcher->min_revision > hub->revision) {
            watcher_set_state(watcher, WATCHER_SYNCED);
        } else if (watch_stream_is_full(watcher->stream)) {
            watcher_set_state(watcher, WATCHER_BLOCKED);
        } else if (from == 0 || (watcher->min_revision >= from && watcher->min_revision - from <= reach)) {
            if (from == 0) from = watcher->min_revision;
            watcher_set_state(watcher, WATCHER_CATCHING);
            TAILQ_INSERT_TAIL(&slice->watchers, watcher, queue_link);
            slice->receptive_count++;
        }
    }
    return from;
}

static void feed_group(void *context, struct watch_group *group)
{
    struct slice *slice = context;
    struct watcher *watcher;
    TAILQ_FOREACH (watcher, &group->catching, group_link) {
        if (watcher->left_out != 0 || slice->event.revision < watcher->min_revision) continue;
        enum watch_added added = WATCH_FILTERED;
        slice->error = watch_batch_add(watcher, &slice->event, &slice->batches, &added);
        if (slice->error != NULL) return;
        if (watcher->left_out != 0) slice->receptive_count--;
    }
}

static bool feed_row(void *context, const struct mvcc_row *row)
{
    struct slice *slice = context;
    bool next_revision = row->revision.main != slice->scanned_to;
    if (next_revision && (slice->rows >= slice->max_rows || slice->receptive_count == 0)) {
        slice->stopped = true;
        return false;
    }
    slice->rows += mvcc_row_work(row);
    slice->scanned_to = row->revision.main;

    /* A stored tombstone contains only the key, but its event also needs the revision. */
    uint8_t *tombstone = NULL;
    struct mvcc_key_value key_value = {.key = row->key, .modified = row->revision.main};
    slice->event = (struct watch_event){.revision = row->revision.main,
                                        .deleted = row->deleted,
                                        .key = row->key,
                                        .key_value = row->key_value};
    if (row->deleted) {
        tombstone = mem_alloc(mvcc_key_value_size(&key_value));
        uint8_t *end = mvcc_key_value_put(tombstone, &key_value);
        slice->event.key_value = bytes_of(tombstone, (size_t)(end - tombstone));
    } else if (mvcc_key_value_parse(row->key_value, &key_value)) {
        slice->event.is_new = key_value.created == row->revision.main;
    }
    watch_index_match(&slice->hub->index, row->key, feed_group, slice);
    watch_event_deinit(&slice->event);
    free(tombstone);
    return slice->error == NULL;
}

static void finish_watcher(struct slice *slice, struct watcher *watcher)
{
    struct watch_hub *hub = slice->hub;
    bool has_more = watcher->left_out != 0;
    int64_t next = has_more ? watcher->left_out : slice->scanned_to + 1;
    if (next > watcher->min_revision) watcher->min_revision = next;
    watcher->left_out = 0;
    if (watcher->batch != NULL) watcher->batch->is_history = true;
    watch_batch_send(watcher, watcher->min_revision - 1);
    if (watcher->min_revision > hub->revision)
        watcher_set_state(watcher, WATCHER_SYNCED);
    else if (watch_stream_is_full(watcher->stream))
        watcher_set_state(watcher, WATCHER_BLOCKED);
    else
        watcher_set_state(watcher, WATCHER_QUEUED);
    if (watcher_is_spared(watcher)) watcher_spare(watcher);
}

static void plan_slice(struct watch_hub *hub, size_t max_rows)
{
    assert(max_rows > 0 && max_rows < INT64_MAX);
    struct watch_plan *plan = &hub->next_slice;
    struct slice slice = {.hub = hub, .max_rows = max_rows};
    TAILQ_INIT(&slice.watchers);
    plan->from = choose_watchers(&slice);
    plan->to = hub->revision;
    plan->count = slice.receptive_count;
    TAILQ_CONCAT(&plan->watchers, &slice.watchers, queue_link);
}

struct error *watch_catch_up(struct watch_hub *hub, size_t max_rows)
{
    struct watch_plan *plan = &hub->next_slice;
    if (plan->from == 0) plan_slice(hub, max_rows);
    if (plan->from == 0) return NULL;

    struct slice slice = {.hub = hub,
                          .max_rows = max_rows,
                          .scanned_to = plan->from - 1,
                          .receptive_count = plan->count};
    TAILQ_INIT(&slice.batches);
    struct error *error =
        mvcc_scan(hub->store, (struct mvcc_revision){plan->from, 0}, plan->to, feed_row, &slice);
    plan->from = 0;
    if (slice.error != NULL) {
        assert(error == NULL);
        error = slice.error;
    }
    if (error == NULL && !slice.stopped) slice.scanned_to = plan->to;

    struct watcher *watcher;
    while ((watcher = TAILQ_FIRST(&plan->watchers)) != NULL) {
        TAILQ_REMOVE(&plan->watchers, watcher, queue_link);
        watcher->fetches = 0;
        watcher->lacks_page = false;
        finish_watcher(&slice, watcher);
    }
    return error;
}

/* ---- rows that are not in the page cache ---- */

struct dry_run {
    struct watch_hub *hub;
    size_t rows, max_rows;
    int64_t scanned_to;
    int64_t missed; /* the first revision that needs an uncached page; 0: none */

    const struct mvcc_row *row;
    enum { PREVIOUS_UNKNOWN, PREVIOUS_CACHED, PREVIOUS_UNCACHED } previous; /* of that row */
};

static bool wants_previous(const struct watcher *watcher, const struct mvcc_row *row)
{
    return watcher->prev_kv && row->revision.main >= watcher->min_revision &&
           !watcher_filters_out(watcher, row->deleted);
}

static bool is_previous_uncached(struct watch_hub *hub, const struct mvcc_row *row)
{
    int64_t before = row->revision.main - 1;
    struct mvcc_entry entry;
    if (before < watch_oldest_revision(hub) || !mvcc_find(hub->store, row->key, before, &entry)) return false;
    return !mvcc_want(hub->store, &entry);
}

static void dry_run_group(void *context, struct watch_group *group)
{
    struct dry_run *dry_run = context;
    struct watcher *watcher;
    if (group->prev_kv_count == 0) return;

    TAILQ_FOREACH (watcher, &group->catching, group_link) {
        if (!wants_previous(watcher, dry_run->row)) continue;
        if (dry_run->previous == PREVIOUS_UNKNOWN)
            dry_run->previous =
                is_previous_uncached(dry_run->hub, dry_run->row) ? PREVIOUS_UNCACHED : PREVIOUS_CACHED;
        if (dry_run->previous == PREVIOUS_CACHED) return;
        watcher->lacks_page = true;
    }
}

/* Checks that the previous value which feed_row would read for this row is cached. Never stops earlier than
 * feed_row would. */
static bool dry_run_row(void *context, const struct mvcc_row *row)
{
    struct dry_run *dry_run = context;
    struct watch_hub *hub = dry_run->hub;
    bool next_revision = row->revision.main != dry_run->scanned_to;
    if (next_revision && dry_run->rows >= dry_run->max_rows) return false;
    dry_run->rows += mvcc_row_work(row);
    dry_run->scanned_to = row->revision.main;

    dry_run->row = row;
    dry_run->previous = PREVIOUS_UNKNOWN;
    if (hub->prev_kv_count > 0) watch_index_match(&hub->index, row->key, dry_run_group, dry_run);
    if (dry_run->previous == PREVIOUS_UNCACHED && dry_run->missed == 0) dry_run->missed = row->revision.main;
    return true;
}

/* Returns the last revision of the plan that can be fed from the page cache, and sets the watchers' lacks_page. */
static int64_t last_cached_revision(struct watch_hub *hub, size_t max_rows)
{
    const struct watch_plan *plan = &hub->next_slice;
    struct dry_run dry_run = {.hub = hub, .max_rows = max_rows, .scanned_to = plan->from};
    struct error *error =
        mvcc_scan(hub->store, (struct mvcc_revision){plan->from, 0}, plan->to, dry_run_row, &dry_run);
    if (error_is(error, ERROR_WOULD_BLOCK) && dry_run.missed == 0) {
        struct watcher *watcher;
        dry_run.missed = dry_run.scanned_to;
        TAILQ_FOREACH (watcher, &plan->watchers, queue_link) watcher->lacks_page = true;
    }
    error_free(error); /* ignored here: the real scan will run into any other error again */
    return dry_run.missed == 0 ? plan->to : dry_run.missed - 1;
}

enum watch_dry_run watch_hub_dry_run(struct watch_hub *hub, size_t max_rows, unsigned fetches_max)
{
    struct watch_plan *plan = &hub->next_slice;
    plan_slice(hub, max_rows);
    if (plan->from == 0) return WATCH_NO_SLICE;
    plan->to = last_cached_revision(hub, max_rows);
    if (plan->to >= plan->from) return WATCH_SLICE_CACHED;

    struct watcher *watcher = TAILQ_FIRST(&plan->watchers);
    if (fetches_max > 0 && watcher->lacks_page && watcher->fetches++ >= fetches_max) {
        plan->to = plan->from;
        return WATCH_SLICE_UNCACHED;
    }

    for (plan->from = 0; (watcher = TAILQ_FIRST(&plan->watchers)) != NULL;) {
        TAILQ_REMOVE(&plan->watchers, watcher, queue_link);
        watcher_set_state(watcher, watcher->lacks_page ? WATCHER_FETCHING : WATCHER_QUEUED);
        watcher->lacks_page = false;
    }
    return WATCH_NO_SLICE;
}

void watch_hub_await(struct watch_hub *hub, const void *fetch)
{
    assert(fetch != NULL);
    struct watcher *watcher = TAILQ_LAST(&hub->fetching, watcher_list);
    for (; watcher != NULL && watcher->fetch == NULL; watcher = TAILQ_PREV(watcher, watcher_list, queue_link))
        watcher->fetch = fetch;
}

void watch_hub_fetched(struct watch_hub *hub, const void *fetch)
{
    struct watcher *next;
    for (struct watcher *watcher = TAILQ_FIRST(&hub->fetching); watcher != NULL; watcher = next) {
        next = TAILQ_NEXT(watcher, queue_link);
        if (fetch == NULL || watcher->fetch == fetch) watcher_set_state(watcher, WATCHER_QUEUED);
    }
}

void watch_hub_abort_fetching(struct watch_hub *hub)
{
    struct watcher *watcher;
    TAILQ_FOREACH (watcher, &hub->fetching, queue_link) watch_stream_abort(watcher->stream);
}
