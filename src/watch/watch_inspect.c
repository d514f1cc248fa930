#include "watch/watch_inspect.h"

#include "api/keys.h"
#include "watch/watch_internal.h"

static uint64_t revisions_behind(const struct watcher *watcher)
{
    int64_t behind = watcher->stream->hub->revision + 1 - watcher->min_revision;
    return watcher->state == WATCHER_SYNCED || behind < 0 ? 0 : (uint64_t)behind;
}

struct watch_backlog watch_stream_backlog(const struct watch_stream *stream)
{
    const struct watcher *first = TAILQ_FIRST(&stream->blocked);
    struct watch_backlog backlog = {.watchers = HASH_COUNT(stream->watchers), .bytes = stream->unsent_bytes};
    if (first == NULL) return backlog;
    backlog.slow_watchers = backlog.watchers - stream->synced_count;
    backlog.revisions = revisions_behind(first);
    return backlog;
}

void watch_stream_visit(const struct watch_stream *stream,
                        bool (*visit)(void *context, const struct watch_watcher *watcher), void *context)
{
    for (const struct watcher *watcher = stream->watchers; watcher != NULL; watcher = watcher->hh.next) {
        const struct watch_group *group = watcher->group;
        if (group == NULL) continue;
        struct watch_watcher shown = {.key = group->span.from, .behind = revisions_behind(watcher)};
        if (!group->single) shown.range_end = group->span.open ? KEY_OPEN_END : group->span.to;
        if (!visit(context, &shown)) return;
    }
}
