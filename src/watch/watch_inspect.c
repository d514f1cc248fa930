#include "watch/watch_inspect.h"

#include "watch/watch_internal.h"

static uint64_t revisions_behind(const struct watcher *watcher)
{
    int64_t behind = watcher->stream->hub->revision + 1 - watcher->min_revision;
    return watcher->state == WATCHER_SYNCED || behind < 0 ? 0 : (uint64_t)behind;
}

/* Returns a future revision at which a watcher starts, or 0. Huge revisions are ignored: etcd's gRPC proxy watches
 * from such a revision only to learn when the leader is lost. */
static uint64_t revision_awaited(const struct watch_stream *stream)
{
    enum { WATCHERS_CHECKED_MAX = 64 };
    const int64_t next = stream->hub->revision + 1;
    const struct watcher *watcher = stream->latest_start > next ? stream->watchers : NULL;
    for (size_t i = 0; watcher != NULL && i < WATCHERS_CHECKED_MAX; watcher = watcher->hh.next, i++)
        if (watcher->start > next && watcher->start < INT64_MAX / 2) return (uint64_t)watcher->start;
    return 0;
}

struct watch_backlog watch_stream_backlog(const struct watch_stream *stream)
{
    const struct watcher *first = TAILQ_FIRST(&stream->blocked);
    struct watch_backlog backlog = {.watchers = watch_stream_watchers(stream),
                                    .bytes = stream->unsent_bytes,
                                    .awaited = revision_awaited(stream)};
    if (first == NULL) return backlog;
    backlog.slow_watchers = HASH_COUNT(stream->watchers) - stream->synced_count - stream->compacted_count;
    backlog.revisions = revisions_behind(first);
    return backlog;
}

void watch_stream_visit(const struct watch_stream *stream,
                        bool (*visit)(void *context, const struct watch_watcher *watcher), void *context)
{
    for (const struct watcher *watcher = stream->watchers; watcher != NULL; watcher = watcher->hh.next) {
        const struct watch_group *group = watcher->group;
        if (group == NULL) continue;
        const struct watch_watcher shown = {.key = group->span.from,
                                            .range_end = watch_group_range_end(group),
                                            .behind = revisions_behind(watcher)};
        if (!visit(context, &shown)) return;
    }
}
