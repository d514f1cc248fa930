/* Keeps history for the watchers that fell behind because a previous value was not in the page cache. Had they stayed
 * synced, no compaction could have taken an event or a previous value from them.
 *
 * One pin serves them all. It only delays the removal of rows: clients' reads below the compact revision fail at once. */
#include "base/container.h"
#include "watch/watch_internal.h"

#include <assert.h>
#include <sys/param.h>

/* Pins what the watcher that is furthest behind needs. */
static void move_pin(struct watch_hub *hub)
{
    const struct heap_node *furthest = heap_first(&hub->spared);
    int64_t needed = furthest == NULL ? 0 : furthest->key;
    if (needed == hub->pinned) return;

    if (hub->pinned != 0) mvcc_unpin(hub->store, hub->pinned);
    if (needed != 0) mvcc_pin(hub->store, needed);
    hub->pinned = needed;
}

int64_t watch_oldest_revision(const struct watch_hub *hub)
{
    int64_t compacted = mvcc_compact_revision(hub->store);
    return hub->pinned == 0 ? compacted : MIN(hub->pinned, compacted);
}

void watcher_spare(struct watcher *watcher)
{
    struct watch_hub *hub = watcher->stream->hub;
    int64_t needed = watcher->min_revision - 1;
    assert(needed > 0 && needed >= watch_oldest_revision(hub));

    heap_put(&hub->spared, &watcher->spared, needed);
    move_pin(hub);
}

/* It may have fallen behind because its window was full for a moment, and only then have met an uncached page. */
void watcher_spare_if_live(struct watcher *watcher)
{
    bool is_intact = watcher->min_revision > mvcc_compact_revision(watcher->stream->hub->store);
    if (watcher->was_synced && is_intact) watcher_spare(watcher);
}

void watcher_stop_sparing(struct watcher *watcher)
{
    struct watch_hub *hub = watcher->stream->hub;
    if (!watcher_is_spared(watcher)) return;

    heap_remove(&hub->spared, &watcher->spared);
    move_pin(hub);
}

static bool holds_up_compaction(const struct watch_hub *hub)
{
    return hub->pinned != 0 && hub->pinned < mvcc_compact_revision(hub->store);
}

static bool has_stopped_reading(const struct watcher *watcher)
{
    const struct watch_stream *stream = watcher->stream;
    return watcher->state == WATCHER_BLOCKED &&
           stream->hub->now - stream->read_at >= WATCH_SPARED_UNREAD_TIME;
}

void watch_limit_sparing(struct watch_hub *hub)
{
    bool is_overdue = hub->now - hub->unpinned_at >= WATCH_SPARED_TIME;
    while (holds_up_compaction(hub)) {
        struct watcher *furthest = CONTAINER(heap_first(&hub->spared), struct watcher, spared);
        if (!is_overdue && !has_stopped_reading(furthest)) return;
        watcher_stop_sparing(furthest);
    }
    hub->unpinned_at = hub->now;
}
