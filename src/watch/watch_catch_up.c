/* Feeds unsynced watchers from the store's rows; one scan serves many watchers. A slice takes watchers from
 * the head of the queue, scans from the lowest revision that they need, and stops between two revisions when
 * its budget of rows is used up. Watchers that still need more go to the end of the queue.
 *
 * A revision is sent whole, but its pages need not fit in the page cache together. If one of them is missing, the
 * revision is *held*: its rows and previous values are copied as the fetches bring them, and a slice reads the copy. */
#include "base/arena.h"
#include "base/array.h"
#include "base/memory.h"
#include "watch/watch_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* The previous values that one dry run asks for: enough to keep a disk busy, and few enough for a small cache. */
enum { MISSES_MAX = 32 };
enum { HELD_FIRST_BYTES = 256 }; /* few, because each of many watchers may hold another revision */

struct held_row {
    struct mvcc_row row;
    struct bytes previous; /* empty: there is none, or it was not read yet */
};

struct held_revision {
    int64_t main;
    size_t holders;
    struct arena *arena;
    size_t bytes;
    struct held_row *rows;
    size_t count, capacity;
    bool has_all_rows;
    UT_hash_handle hh; /* hub->held */
};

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
    struct bytes held_previous; /* of the row that is fed next */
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
        } else if (watcher->held == NULL && watch_stream_is_full(watcher->stream)) {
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
                                        .key_value = row->key_value,
                                        .held_previous = slice->held_previous};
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

static struct error *feed_plan(struct slice *slice, const struct watch_plan *plan)
{
    if (plan->held == NULL)
        return mvcc_scan(slice->hub->store, (struct mvcc_revision){plan->from, 0}, plan->to, feed_row, slice);

    for (size_t i = 0; i < plan->held->count; i++) {
        slice->held_previous = plan->held->rows[i].previous;
        if (!feed_row(slice, &plan->held->rows[i].row)) break;
    }
    return NULL;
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
    plan->held = NULL;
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
    struct error *error = feed_plan(&slice, plan);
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
        if (watcher->held != NULL && watcher->held->main < watcher->min_revision)
            watcher_release_revision(watcher);
    }
    return error;
}

/* ---- held revisions ---- */

static struct held_revision *find_held(struct watch_hub *hub, int64_t main)
{
    struct held_revision *held;
    HASH_FIND(hh, hub->held, &main, sizeof(main), held);
    return held;
}

/* Holds the next revision that the watcher needs. */
static void hold_revision(struct watcher *watcher)
{
    struct watch_hub *hub = watcher->stream->hub;
    if (watcher->held != NULL) return;

    struct held_revision *held = find_held(hub, watcher->min_revision);
    if (held == NULL) {
        held = mem_zalloc(1, sizeof(*held));
        held->main = watcher->min_revision;
        held->arena = arena_new_sized(HELD_FIRST_BYTES);
        HASH_ADD(hh, hub->held, main, sizeof(held->main), held);
    }
    held->holders++;
    watcher->held = held;
    watcher->held_rows_ready = 0;
}

void watcher_release_revision(struct watcher *watcher)
{
    struct watch_hub *hub = watcher->stream->hub;
    struct held_revision *held = watcher->held;
    watcher->held = NULL;
    if (held == NULL || --held->holders > 0) return;

    bool was_full = hub->held_bytes >= hub->options.memory_bytes;
    hub->held_bytes -= held->bytes;
    HASH_DEL(hub->held, held);
    arena_free(held->arena);
    free(held->rows);
    free(held);
    if (was_full) watch_hub_fetched(hub, &hub->held);
}

/* Once the held revisions fill the hub's memory, only the oldest one grows. */
static bool may_grow(const struct watch_hub *hub, const struct held_revision *held)
{
    return hub->held_bytes < hub->options.memory_bytes || held == hub->held;
}

static struct bytes hold_bytes(struct held_revision *held, struct bytes bytes)
{
    held->bytes += bytes.size;
    return arena_copy(held->arena, bytes);
}

static bool hold_row(void *context, const struct mvcc_row *row)
{
    struct held_revision *held = context;
    const struct mvcc_row copy = {row->revision, row->deleted, hold_bytes(held, row->key),
                                  hold_bytes(held, row->key_value)};
    ARRAY_RESERVE(held->rows, held->capacity, held->count + 1);
    held->rows[held->count++] = (struct held_row){.row = copy};
    held->bytes += sizeof(struct held_row);
    return true;
}

static struct error *hold_more_rows(struct watch_hub *hub, struct held_revision *held)
{
    if (held->has_all_rows) return NULL;
    int64_t next = held->count == 0 ? 0 : held->rows[held->count - 1].row.revision.sub + 1;
    TRY(mvcc_scan(hub->store, (struct mvcc_revision){held->main, next}, held->main, hold_row, held));
    held->has_all_rows = true;
    return NULL;
}

/* ---- rows that are not in the page cache ---- */

struct dry_run {
    struct watch_hub *hub;
    size_t rows, max_rows;
    int64_t scanned_to;
    int64_t missed; /* the first revision that needs an uncached page; 0: none */
    size_t misses;  /* of previous values */

    struct held_revision *held; /* whose previous values are copied; NULL: the dry run only looks */
    size_t held_row;            /* the position of `row` in it */

    const struct mvcc_row *row;
    enum { PREVIOUS_UNKNOWN, PREVIOUS_CACHED, PREVIOUS_UNCACHED } previous; /* of that row */
};

static bool wants_previous(const struct watcher *watcher, const struct mvcc_row *row)
{
    return watcher->prev_kv && row->revision.main >= watcher->min_revision &&
           !watcher_filters_out(watcher, row->deleted);
}

/* If the revision is held, this also copies the value. */
static bool is_previous_uncached(const struct dry_run *dry_run)
{
    struct watch_hub *hub = dry_run->hub;
    const struct mvcc_row *row = dry_run->row;
    struct held_row *held_row = dry_run->held == NULL ? NULL : &dry_run->held->rows[dry_run->held_row];
    if (held_row != NULL && held_row->previous.size > 0) return false;

    int64_t before = row->revision.main - 1;
    struct mvcc_entry entry;
    if (before < watch_oldest_revision(hub) || !mvcc_find(hub->store, row->key, before, &entry)) return false;
    if (held_row == NULL) return !mvcc_want(hub->store, &entry);

    struct bytes previous;
    struct error *error = mvcc_read(hub->store, &entry, &previous);
    bool is_uncached = error_is(error, ERROR_WOULD_BLOCK);
    if (error == NULL) held_row->previous = hold_bytes(dry_run->held, previous);
    error_free(error); /* the slice will run into any other error again */
    return is_uncached;
}

static void dry_run_group(void *context, struct watch_group *group)
{
    struct dry_run *dry_run = context;
    struct watcher *watcher;
    if (group->prev_kv_count == 0) return;

    TAILQ_FOREACH (watcher, &group->catching, group_link) {
        if (!wants_previous(watcher, dry_run->row)) continue;
        if (dry_run->previous == PREVIOUS_UNKNOWN)
            dry_run->previous = is_previous_uncached(dry_run) ? PREVIOUS_UNCACHED : PREVIOUS_CACHED;
        if (dry_run->previous == PREVIOUS_CACHED) return;
        if (dry_run->held != NULL && !watcher->lacks_page) watcher->held_rows_ready = dry_run->held_row;
        watcher->lacks_page = true;
    }
}

static void dry_run_previous(struct dry_run *dry_run, const struct mvcc_row *row)
{
    struct watch_hub *hub = dry_run->hub;
    dry_run->row = row;
    dry_run->previous = PREVIOUS_UNKNOWN;
    if (hub->prev_kv_count > 0) watch_index_match(&hub->index, row->key, dry_run_group, dry_run);
    if (dry_run->previous != PREVIOUS_UNCACHED) return;

    if (dry_run->missed == 0) dry_run->missed = row->revision.main;
    dry_run->misses++;
}

/* Checks that the previous value which feed_row would read for this row is cached. Unless it has missed one,
 * it never stops earlier than feed_row would. */
static bool dry_run_row(void *context, const struct mvcc_row *row)
{
    struct dry_run *dry_run = context;
    bool next_revision = row->revision.main != dry_run->scanned_to;
    if (next_revision && dry_run->rows >= dry_run->max_rows) return false;
    dry_run->rows += mvcc_row_work(row);
    dry_run->scanned_to = row->revision.main;

    dry_run_previous(dry_run, row);
    return dry_run->misses < MISSES_MAX;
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

/* Copies the previous values that the plan's watchers want, as far as they are cached. Returns whether that is all. */
static bool hold_more_previous(struct watch_hub *hub, struct held_revision *held)
{
    const struct watch_plan *plan = &hub->next_slice;
    struct dry_run dry_run = {.hub = hub, .held = held, .held_row = held->count};
    struct watcher *watcher;
    TAILQ_FOREACH (watcher, &plan->watchers, queue_link)
        if (watcher->held == held) dry_run.held_row = MIN(dry_run.held_row, watcher->held_rows_ready);

    for (; dry_run.held_row < held->count && dry_run.misses < MISSES_MAX; dry_run.held_row++)
        dry_run_previous(&dry_run, &held->rows[dry_run.held_row].row);

    TAILQ_FOREACH (watcher, &plan->watchers, queue_link)
        if (watcher->held == held && !watcher->lacks_page)
            watcher->held_rows_ready = MAX(watcher->held_rows_ready, dry_run.held_row);
    return dry_run.misses == 0;
}

/* Copies what is cached of the plan's first revision, and sets the watchers' lacks_page. Returns whether the slice
 * can be fed. */
static bool hold_more(struct watch_hub *hub, struct held_revision *held)
{
    struct watch_plan *plan = &hub->next_slice;
    size_t bytes_before = held->bytes;
    struct error *error = hold_more_rows(hub, held);
    bool lacks_rows = error_is(error, ERROR_WOULD_BLOCK);
    bool is_complete = error == NULL && hold_more_previous(hub, held);
    bool has_failed =
        error != NULL && !lacks_rows; /* the slice then scans the store, and reports the error */
    error_free(error);
    hub->held_bytes += held->bytes - bytes_before;

    struct watcher *watcher;
    TAILQ_FOREACH (watcher, &plan->watchers, queue_link) {
        if (watcher->held != held) continue;
        if (lacks_rows) watcher->lacks_page = true;
        if (held->bytes > bytes_before) watcher->fetches = 0;
    }
    if (is_complete) plan->held = held;
    return is_complete || has_failed;
}

/* Gives up the plan. The watchers that lack a page await the fetch that watch_hub_await names. */
static void set_aside_for_pages(struct watch_plan *plan)
{
    struct watcher *watcher;
    while ((watcher = TAILQ_FIRST(&plan->watchers)) != NULL) {
        TAILQ_REMOVE(&plan->watchers, watcher, queue_link);
        if (watcher->lacks_page && watcher->min_revision == plan->from) hold_revision(watcher);
        watcher_set_state(watcher, watcher->lacks_page ? WATCHER_FETCHING : WATCHER_QUEUED);
        watcher->lacks_page = false;
    }
    plan->from = 0;
}

/* Gives up the plan. The watchers that lack a page of its first revision wait until another revision is released. */
static void set_aside_for_memory(struct watch_hub *hub)
{
    struct watch_plan *plan = &hub->next_slice;
    struct watcher *watcher;
    while ((watcher = TAILQ_FIRST(&plan->watchers)) != NULL) {
        bool waits = watcher->lacks_page && watcher->min_revision == plan->from;
        TAILQ_REMOVE(&plan->watchers, watcher, queue_link);
        watcher_set_state(watcher, waits ? WATCHER_FETCHING : WATCHER_QUEUED);
        watcher->fetch = &hub->held;
        watcher->lacks_page = false;
    }
    plan->from = 0;
}

enum watch_dry_run watch_hub_dry_run(struct watch_hub *hub, size_t max_rows, unsigned fetches_max)
{
    struct watch_plan *plan = &hub->next_slice;
    plan_slice(hub, max_rows);
    if (plan->from == 0) return WATCH_NO_SLICE;

    struct held_revision *held = find_held(hub, plan->from);
    struct watcher *watcher;
    if (held != NULL && may_grow(hub, held)) {
        plan->to = plan->from;
        TAILQ_FOREACH (watcher, &plan->watchers, queue_link)
            if (watcher->min_revision == plan->from) hold_revision(watcher);
        if (hold_more(hub, held)) return WATCH_SLICE_CACHED;
    } else {
        plan->to = last_cached_revision(hub, max_rows);
        if (plan->to >= plan->from) return WATCH_SLICE_CACHED;
    }

    if (held != NULL && !may_grow(hub, held)) {
        set_aside_for_memory(hub);
        return WATCH_NO_SLICE;
    }

    watcher = TAILQ_FIRST(&plan->watchers);
    if (fetches_max > 0 && watcher->lacks_page && watcher->fetches++ >= fetches_max) {
        plan->to = plan->from;
        return WATCH_SLICE_UNCACHED;
    }
    set_aside_for_pages(plan);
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
