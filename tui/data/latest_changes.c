#include "tui/data/latest_changes.h"

#include "base/container.h"

#include <sys/param.h>

static void stop(struct latest_changes *changes)
{
    while (changes->feed_count > 0) watch_feed_stop(&changes->feeds[--changes->feed_count].feed);
}

static void on_event(struct feed *feed, struct position at, const Mvccpb__Event *event, int64_t wall)
{
    struct latest_feed *one = CONTAINER(feed, struct latest_feed, feed);
    struct latest_changes *changes = one->owner;
    struct latest_change *items = changes->items, *last = &items[LATEST_CHANGES_KEPT - 1];
    size_t place = 0;
    (void)wall;
    watch_sampler_count(&one->sampler, event);
    while (place < changes->count && items[place].revision > at.revision) place++;
    if (place < LATEST_CHANGES_KEPT) {
        buf_deinit(&last->key);
        memmove(items + place + 1, items + place, (LATEST_CHANGES_KEPT - 1 - place) * sizeof(*items));
        items[place] = (struct latest_change){at.revision, .is_deletion = event->type ==
                                                                          MVCCPB__EVENT__EVENT_TYPE__DELETE};
        buf_append(&items[place].key, event->kv->key.data, event->kv->key.len);
        changes->count += changes->count < LATEST_CHANGES_KEPT;
    }
}

static void on_progress(struct feed *feed)
{
    watch_sampler_progress(&CONTAINER(feed, struct latest_feed, feed)->sampler);
}

static void start(struct latest_changes *changes, const struct model *model, const struct feed_source *source)
{
    static const struct feed_reader reader = {.on_event = on_event, .on_progress = on_progress};
    const struct bytes all = BYTES_LITERAL("\0");
    if (changes->generation != model->access.generation) changes->count = 0;
    struct position end = {changes->count > 0 ? changes->items[0].revision + 1 : 0, 0};
    arena_free(changes->arena);
    changes->arena = arena_new();
    changes->generation = model->access.generation;

    struct access_range range;
    for (bool has_more = access_first_readable(&model->access, all, all, &range);
         has_more && changes->feed_count < WATCH_BUDGET_RANGES;
         has_more = access_next_readable(&model->access, all, &range)) {
        struct latest_feed *one = &changes->feeds[changes->feed_count++];
        one->feed = (struct feed){.key = arena_copy(changes->arena, range.key),
                                  .range_end = arena_copy(changes->arena, range.end),
                                  .reader = &reader,
                                  .source = source};
        one->owner = changes;
        one->sampler =
            (struct watch_sampler){&one->feed, &changes->budget, .wants_only_newest = true, .end = end};
    }
}

void latest_changes_tick(struct latest_changes *changes, const struct model *model,
                         const struct feed_source *source)
{
    watch_budget_tick(&changes->budget, model);
    if (changes->feeds[0].feed.state == FEED_REWOUND)
        changes->generation--; /* force a restart, as if the permissions had changed */
    if (source == NULL || changes->generation != model->access.generation) stop(changes);
    /* Changes that went by unseen would leave old ones to pass for the latest. */
    if (source == NULL && model->revision > changes->items[0].revision) changes->count = 0;
    if (source != NULL && changes->feed_count == 0 && changes->budget.knows_rate && model->access.is_known)
        start(changes, model, source);
    for (size_t i = 0; i < changes->feed_count; i++) watch_sampler_pace(&changes->feeds[i].sampler, true);
}

const char *latest_changes_problem(const struct latest_changes *changes, const struct model *model)
{
    if (access_needs_login(&model->access)) return "this needs a login";
    if (model->access.is_limited && model->access.range_count == 0) return "you may read no keys";
    for (size_t i = 0; i < changes->feed_count; i++) {
        const struct feed *feed = &changes->feeds[i].feed;
        if (watch_feed_has_failed(feed)) return feed->why;
        bool is_opening = feed->state == FEED_OPENING && !changes->feeds[i].sampler.shows_part;
        if (is_opening || feed->state == FEED_BROKEN) return "connecting";
    }
    if (changes->feed_count == 0) return "connecting";
    if (model->access.range_count > changes->feed_count) return "of some of the keys that you may read";
    return model->access.is_limited ? "of the keys that you may read" : NULL;
}

void latest_changes_write_share(const struct latest_changes *changes, struct buf *out)
{
    double taken = 0, rate = 0;
    bool shows_part = false;
    for (size_t i = 0; i < changes->feed_count; i++) {
        const struct watch_sampler *sampler = &changes->feeds[i].sampler;
        taken += sampler->taken;
        rate += sampler->rate;
        shows_part |= sampler->shows_part;
    }
    if (shows_part) watch_sampler_write_share(taken, rate, out);
}

size_t latest_changes_watchers(const struct latest_changes *changes)
{
    size_t count = 0;
    for (size_t i = 0; i < changes->feed_count; i++) count += !changes->feeds[i].sampler.shows_part;
    return count;
}

void latest_changes_deinit(struct latest_changes *changes)
{
    stop(changes);
    for (size_t i = 0; i < LATEST_CHANGES_KEPT; i++) buf_deinit(&changes->items[i].key);
    arena_free(changes->arena);
}
