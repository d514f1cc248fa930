#include "tui/data/watch_feed.h"

#include "base/memory.h"

#include <stdlib.h>

void watch_feed_start(struct feed *feed, struct position from)
{
    watch_feed_stop(feed);
    feed->state = FEED_OPENING;
    feed->next = from;
    feed->compacted = 0;
    feed->source->start(feed->source->context, feed);
}

void watch_feed_stop(struct feed *feed)
{
    if (feed->watch != NULL) feed->source->stop(feed->source->context, feed);
    free(feed->why);
    feed->watch = feed->why = NULL;
    feed->state = FEED_IDLE;
    feed->stops++;
}

bool watch_feed_has_failed(const struct feed *feed)
{
    return feed->state >= FEED_ENDED;
}

struct completeness watch_feed_completeness(const struct feed *feed)
{
    switch (feed->state) {
    case FEED_LIVE:
        return completeness_complete();
    case FEED_CATCHING_UP:
        return completeness_reading((double)(feed->next.revision - feed->first) /
                                        (double)(feed->present + 1 - feed->first),
                                    "revisions");
    case FEED_UNCONFIRMED:
        return completeness_stopped(NULL,
                                    "the server has not confirmed that this is all; etcd's proxy never does");
    case FEED_REWOUND:
        return completeness_stopped("F5 starts anew", "%s", feed->why);
    case FEED_BROKEN:
        return completeness_stale(NULL, "the watch was cut off, and is being opened again");
    case FEED_ENDED:
        return completeness_stopped(COMPLETENESS_RETRY, "%s", feed->why);
    case FEED_REFUSED:
        return completeness_refused("%s", feed->why);
    default:
        return completeness_reading(0, "revisions");
    }
}

static void advance_past_revision(struct feed *feed, int64_t revision)
{
    if (revision >= feed->next.revision) feed->next = (struct position){revision + 1, 0};
    feed->state = feed->next.revision > feed->present ? FEED_LIVE : FEED_CATCHING_UP;
}

static void handle_event(struct feed *feed, const Mvccpb__Event *event, int64_t wall)
{
    if (event->kv == NULL) return;
    if (event->kv->mod_revision != feed->sent.revision)
        feed->sent = (struct position){event->kv->mod_revision, 0};
    struct position at = feed->sent;
    feed->sent.event++;

    if (position_is_before(at, feed->next)) return;
    feed->next = feed->sent;
    feed->reader->on_event(feed, at, event, wall);
}

void watch_feed_handle_response(struct feed *feed, const Etcdserverpb__WatchResponse *response, int64_t wall)
{
    int64_t revision = response->header == NULL ? 0 : response->header->revision;
    uint64_t stops = feed->stops;
    if (revision > feed->seen) feed->seen = revision;
    for (size_t i = 0; i < response->n_events; i++) {
        handle_event(feed, response->events[i], wall);
        if (feed->stops != stops) return;
    }

    /* Advance the feed's position. If the response has events, use the last event's revision: the header has the
     * store's revision, which the watch may not have reached. */
    if (response->created) {
        feed->present = revision;
        feed->sent = (struct position){0, 0};
        advance_past_revision(feed, feed->next.revision == 0 ? revision : 0);
        feed->first = feed->next.revision;
    } else if (!response->fragment) {
        advance_past_revision(feed, response->n_events > 0 ? feed->sent.revision : revision);
    }
    if (feed->reader->on_progress != NULL) feed->reader->on_progress(feed);
}

void watch_feed_break(struct feed *feed)
{
    if (feed->state != FEED_OPENING) feed->state = FEED_BROKEN;
}

void watch_feed_skip(struct feed *feed, int64_t revision)
{
    struct position from = feed->next;
    feed->state = FEED_OPENING;
    feed->compacted = revision;
    feed->next = (struct position){revision, 0};
    if (feed->reader->on_gap != NULL) feed->reader->on_gap(feed, from);
}

void watch_feed_end(struct feed *feed, enum feed_state state, const char *why)
{
    free(feed->why);
    feed->why = mem_strdup(why);
    feed->state = state;
}
