#include "tui/data/latest_changes.h"

#include "base/container.h"

#include <sys/param.h>

static void stop(struct latest_changes *changes)
{
    while (changes->feed_count > 0) watch_feed_stop(&changes->feeds[--changes->feed_count].feed);
}

static void suspend(struct latest_changes *changes)
{
    stop(changes);
    changes->is_busy = true;
}

static void on_event(struct feed *feed, struct position at, const Mvccpb__Event *event, int64_t wall)
{
    struct latest_changes *changes = CONTAINER(feed, struct latest_feed, feed)->owner;
    struct latest_change *items = changes->items, *last = &items[LATEST_CHANGES_KEPT - 1];
    size_t place = 0;
    (void)wall;
    while (place < changes->count && items[place].revision > at.revision) place++;
    if (place < LATEST_CHANGES_KEPT) {
        buf_deinit(&last->key);
        memmove(items + place + 1, items + place, (LATEST_CHANGES_KEPT - 1 - place) * sizeof(*items));
        items[place] = (struct latest_change){at.revision, .is_deletion = event->type ==
                                                                          MVCCPB__EVENT__EVENT_TYPE__DELETE};
        buf_append(&items[place].key, event->kv->key.data, event->kv->key.len);
        changes->count += changes->count < LATEST_CHANGES_KEPT;
    }

    watch_budget_charge(&changes->budget, event);
    if (watch_budget_is_spent(&changes->budget)) suspend(changes);
}

static void start(struct latest_changes *changes, const struct model *model, const struct feed_source *source)
{
    static const struct feed_reader reader = {.on_event = on_event};
    const struct bytes all = BYTES_LITERAL("\0");
    int64_t first = watch_budget_start(&changes->budget, model, changes->is_busy);
    if (changes->generation != model->access.generation || changes->is_busy) changes->count = 0;
    if (changes->count > 0) first = MAX(first, changes->items[0].revision + 1);
    arena_free(changes->arena);
    changes->arena = arena_new();
    changes->generation = model->access.generation;
    changes->is_busy = false;

    struct access_range range;
    for (bool has_more = access_first_readable(&model->access, all, all, &range);
         has_more && changes->feed_count < WATCH_BUDGET_RANGES;
         has_more = access_next_readable(&model->access, all, &range)) {
        struct latest_feed *one = &changes->feeds[changes->feed_count++];
        *one = (struct latest_feed){{arena_copy(changes->arena, range.key),
                                     arena_copy(changes->arena, range.end), &reader, source,
                                     .omits_previous = true},
                                    changes};
        watch_feed_start(&one->feed, (struct position){first, 0});
    }
}

void latest_changes_tick(struct latest_changes *changes, const struct model *model,
                         const struct feed_source *source)
{
    watch_budget_tick(&changes->budget, model);
    if (watch_budget_is_spent(&changes->budget)) suspend(changes);
    if (changes->feeds[0].feed.state == FEED_REWOUND)
        changes->generation--; /* force a restart, as if the permissions had changed */
    if (source == NULL || changes->generation != model->access.generation) stop(changes);
    if (source != NULL && changes->feed_count == 0 && changes->budget.knows_rate && model->access.is_known &&
        !watch_budget_is_spent(&changes->budget))
        start(changes, model, source);
}

const char *latest_changes_problem(const struct latest_changes *changes, const struct model *model)
{
    if (access_needs_login(&model->access)) return "this needs a login";
    if (model->access.is_limited && model->access.range_count == 0) return "you may read no keys";
    for (size_t i = 0; i < changes->feed_count; i++) {
        const struct feed *feed = &changes->feeds[i].feed;
        if (watch_feed_has_failed(feed)) return feed->why;
        if (feed->state == FEED_OPENING || feed->state == FEED_BROKEN) return "connecting";
    }
    if (changes->feed_count == 0) return "connecting";
    if (model->access.range_count > changes->feed_count) return "of some of the keys that you may read";
    return model->access.is_limited ? "of the keys that you may read" : NULL;
}

void latest_changes_deinit(struct latest_changes *changes)
{
    stop(changes);
    for (size_t i = 0; i < LATEST_CHANGES_KEPT; i++) buf_deinit(&changes->items[i].key);
    arena_free(changes->arena);
}
