#include "tui/data/deleted_keys.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/container.h"
#include "tools/triage/units.h"
#include "tui/data/filter.h"

#include <stdlib.h>

/* The first scan covers DEPTH_FIRST revisions, and each further one DEPTH_GROWTH times as many. */
enum { DEPTH_FIRST = 1000, DEPTH_GROWTH = 16 };

/* A scan has one feed for each range of the prefix that the user may read. */
struct range_feed {
    struct feed feed;
    struct deleted_scan *scan;
    struct range_feed *next;
};

struct deleted_scan {
    struct arena *arena;
    struct range_feed *parts;
    uint64_t access_generation;
    int64_t from, depth, compacted;
    /* Normally NULL. After the list overflows, the scan is repeated and stores only the keys that pass this filter. */
    struct filter *filter;
    uint64_t filter_number;

    struct deleted_key *oldest; /* hash table of the keys, linked from the oldest deletion on */
    size_t bytes;
    bool has_dropped;
    /* the scan has lost events to a compaction, so keys that it lists as deleted may have been created
     * again */
    bool has_hole;
};

/* ---- One scan ---- */

static struct bytes name_of(const struct deleted_key *key)
{
    return bytes_of(key->name, key->size);
}

static void forget(struct deleted_scan *scan, struct deleted_key *key)
{
    HASH_DEL(scan->oldest, key);
    scan->bytes -= key->size;
    free(key);
}

static void on_event(struct feed *feed, struct position at, const Mvccpb__Event *event, int64_t wall)
{
    struct deleted_scan *scan = CONTAINER(feed, struct range_feed, feed)->scan;
    struct bytes name = message_bytes(event->kv->key);
    struct deleted_key *key;
    (void)wall;
    if (name.size == 0) return;
    HASH_FIND(hh, scan->oldest, name.data, name.size, key);
    if (key != NULL) forget(scan, key);
    if (event->type != MVCCPB__EVENT__EVENT_TYPE__DELETE || !filter_passes(scan->filter, name)) return;

    while (scan->oldest != NULL &&
           (HASH_COUNT(scan->oldest) == DELETED_KEYS_MAX || scan->bytes > DELETED_KEYS_BYTES_MAX)) {
        forget(scan, scan->oldest);
        scan->has_dropped = true;
    }

    key = mem_zalloc(1, sizeof(*key) + name.size);
    key->revision = at.revision;
    key->had_lease = event->prev_kv != NULL && event->prev_kv->lease != 0;
    key->size = name.size;
    bytes_copy(key->name, name);
    HASH_ADD_KEYPTR(hh, scan->oldest, key->name, key->size, key);
    scan->bytes += key->size;
}

static void on_gap(struct feed *feed, struct position from)
{
    struct deleted_scan *scan = CONTAINER(feed, struct range_feed, feed)->scan;
    scan->has_hole |= position_is_before((struct position){scan->from, 0}, from);
    scan->compacted = feed->compacted;
}

static struct deleted_scan *scan_new(struct deleted_keys *keys, int64_t revision, int64_t depth, bool filters)
{
    static const struct feed_reader reader = {.on_event = on_event, .on_gap = on_gap};
    struct deleted_scan *scan = mem_zalloc(1, sizeof(*scan));
    scan->arena = arena_new();
    scan->access_generation = keys->access->generation;
    scan->depth = depth;
    /* If the scan would cover a quarter of the history or more, read all of it at once. */
    scan->from = revision > 4 * depth ? revision - depth : 1;
    scan->filter = filters ? filter_new(buf_string(&keys->filter_text)) : NULL;
    scan->filter_number = keys->filter_number;

    struct bytes end = key_prefix_end(buf_bytes(&keys->prefix), scan->arena);
    struct access_range range;
    for (bool has = access_first_readable(keys->access, buf_bytes(&keys->prefix), end, &range); has;
         has = access_next_readable(keys->access, end, &range)) {
        struct range_feed *part = arena_alloc(scan->arena, sizeof(*part));
        *part = (struct range_feed){.feed = {.key = arena_copy(scan->arena, range.key),
                                             .range_end = arena_copy(scan->arena, range.end),
                                             .reader = &reader,
                                             .source = keys->source},
                                    .scan = scan,
                                    .next = scan->parts};
        scan->parts = part;
        watch_feed_start(&part->feed, (struct position){scan->from, 0});
    }
    return scan;
}

static void scan_end(struct deleted_scan **place)
{
    struct deleted_scan *scan = *place;
    if (scan == NULL) return;
    for (struct range_feed *part = scan->parts; part != NULL; part = part->next) watch_feed_stop(&part->feed);
    struct deleted_key *key, *next;
    HASH_ITER (hh, scan->oldest, key, next) forget(scan, key);
    filter_free(scan->filter);
    arena_free(scan->arena);
    free(scan);
    *place = NULL;
}

static struct completeness scan_completeness(const struct deleted_scan *scan)
{
    struct completeness all = completeness_complete();
    for (const struct range_feed *part = scan->parts; part != NULL; part = part->next)
        all = completeness_worse(all, watch_feed_completeness(&part->feed));
    return all;
}

/* ---- The series of scans ---- */

void deleted_keys_open(struct deleted_keys *keys, struct bytes prefix, const struct feed_source *source,
                       const struct access *access)
{
    struct buf copy = {0};
    buf_append_bytes(&copy, prefix);
    deleted_keys_close(keys);
    *keys = (struct deleted_keys){.prefix = copy, .source = source, .access = access, .filter_number = 1};
}

void deleted_keys_close(struct deleted_keys *keys)
{
    scan_end(&keys->shown);
    scan_end(&keys->running);
    buf_deinit(&keys->prefix);
    buf_deinit(&keys->filter_text);
    free(keys->rows);
    *keys = (struct deleted_keys){.rows = NULL};
}

static bool is_invalid(const struct deleted_keys *keys, const struct deleted_scan *scan)
{
    return scan != NULL && (scan->has_hole || scan->access_generation != keys->access->generation);
}

static bool has_other_filter(const struct deleted_keys *keys, const struct deleted_scan *scan)
{
    return scan != NULL && scan->filter != NULL && scan->filter_number != keys->filter_number;
}

static void advance(struct deleted_keys *keys, bool has_filter, int64_t revision)
{
    if (is_invalid(keys, keys->shown)) scan_end(&keys->shown);
    if (is_invalid(keys, keys->running) || has_other_filter(keys, keys->running)) scan_end(&keys->running);
    if (keys->running != NULL) {
        for (const struct range_feed *part = keys->running->parts; part != NULL; part = part->next)
            if (part->feed.state != FEED_LIVE && part->feed.state != FEED_UNCONFIRMED) return;
        scan_end(&keys->shown);
        keys->shown = keys->running;
        keys->running = NULL;
    }

    const struct deleted_scan *shown = keys->shown;
    if (shown == NULL)
        keys->running = scan_new(keys, revision, DEPTH_FIRST, false);
    else if (has_other_filter(keys, shown) || (shown->has_dropped && shown->filter == NULL && has_filter))
        keys->running = scan_new(keys, revision, shown->depth, true);
    else if (!shown->has_dropped && shown->from > 1 && shown->compacted == 0)
        keys->running = scan_new(keys, revision, shown->depth * DEPTH_GROWTH, shown->filter != NULL);
}

static int newest_first(const void *left, const void *right)
{
    const struct deleted_key *a = *(const struct deleted_key *const *)left;
    const struct deleted_key *b = *(const struct deleted_key *const *)right;
    if (a->revision != b->revision) return a->revision > b->revision ? -1 : 1;
    return bytes_compare(name_of(a), name_of(b));
}

void deleted_keys_update(struct deleted_keys *keys, const char *filter, int64_t revision)
{
    if (keys->source == NULL || !keys->access->is_known) return;
    if (strcmp(buf_string(&keys->filter_text), filter) != 0) keys->filter_number++;
    buf_clear(&keys->filter_text);
    buf_append_string(&keys->filter_text, filter);
    struct filter *matcher = filter_new(filter);
    advance(keys, matcher != NULL, revision);
    keys->has_overflowed |= keys->shown != NULL && keys->shown->has_dropped;

    struct deleted_key *oldest = keys->shown != NULL ? keys->shown->oldest : NULL;
    keys->rows = mem_realloc(keys->rows, (HASH_COUNT(oldest) + 1) * sizeof(*keys->rows));
    keys->count = 0;
    for (struct deleted_key *key = oldest; key != NULL; key = key->hh.next) {
        if (key->filter_number != keys->filter_number) key->passes = filter_passes(matcher, name_of(key));
        key->filter_number = keys->filter_number;
        if (key->passes) keys->rows[keys->count++] = key;
    }
    qsort(keys->rows, keys->count, sizeof(*keys->rows), newest_first);
    filter_free(matcher);
}

struct completeness deleted_keys_completeness(const struct deleted_keys *keys)
{
    const struct deleted_scan *scan = keys->running != NULL ? keys->running : keys->shown;
    if (scan == NULL) return completeness_reading(0, "revisions");

    struct completeness own = completeness_complete(), feeds = scan_completeness(scan);
    if (scan == keys->running && feeds.state != COMPLETENESS_STALE)
        own = completeness_reading(feeds.fraction, "revisions from %s on",
                                   units_grouped(scan->compacted > 0 ? scan->compacted : scan->from).text);
    else if (scan->has_dropped)
        own = completeness_stopped("/ searches all of them", "there are more than fit into the list");
    return completeness_worse(completeness_worse(own, feeds),
                              completeness_of_prefix(keys->access, buf_bytes(&keys->prefix)));
}

int64_t deleted_keys_compacted(const struct deleted_keys *keys)
{
    return keys->shown != NULL ? keys->shown->compacted : 0;
}
