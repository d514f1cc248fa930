#include "client/usage_pages.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/memory.h"
#include "client/key_pager.h"

#include <stdlib.h>

/* Keys per page. The first page is small, because the size of the values is still unknown. Later pages grow
 * if the values are small, because an original etcd counts all remaining keys for every page. */
enum { LIMIT_FIRST = 16, LIMIT_UNFENCED = 64, LIMIT_MAX = 16384 };

struct size {
    struct bytes key;
    size_t value;
};

/* The state of paging through the keys at one revision: the current one, or `since`. */
struct side {
    struct key_pager pager;
    struct access_range part; /* the readable range that is being paged through */
    struct arena *arena;      /* holds the current page */
    struct size *sizes;
    size_t count, at;
    bool is_fenced;         /* the request ends at a fence (fence_next_page), before the end of `part` */
    int64_t limit_at_fence; /* if the request begins at a fence, the page limit used before that; else 0 */
};

struct usage_pages {
    struct usage_tally *tally;
    struct arena *arena;
    struct access access;
    struct bytes end;
    struct side now, before, *asked;
    uint64_t done, total;
};

static struct side side_at(const struct usage_pages *pages, int64_t revision, struct bytes prefix)
{
    struct side side = {.arena = arena_new()};
    bool is_readable = access_first_readable(&pages->access, prefix, pages->end, &side.part);
    side.pager = key_pager_start(side.part.key, side.part.end, revision, LIMIT_FIRST);
    side.pager.has_more = is_readable;
    return side;
}

struct usage_pages *usage_pages_new(const Cetcdpb__UsageRequest *request, const struct access *access)
{
    struct usage_pages *pages = mem_alloc(sizeof(*pages));
    *pages = (struct usage_pages){.tally = usage_tally_new(request), .arena = arena_new()};
    struct bytes prefix = arena_copy(pages->arena, message_bytes(request->prefix));
    access_update(&pages->access, access);
    pages->end = key_prefix_end(prefix, pages->arena);

    pages->now = side_at(pages, request->revision, prefix);
    pages->before = side_at(pages, request->since, prefix);
    pages->before.pager.has_more &= request->since != 0;
    pages->now.pager.request.serializable = pages->before.pager.request.serializable = request->serializable;
    return pages;
}

void usage_pages_free(struct usage_pages *pages)
{
    if (pages == NULL) return;
    usage_tally_free(pages->tally);
    key_pager_deinit(&pages->now.pager);
    key_pager_deinit(&pages->before.pager);
    arena_free(pages->now.arena);
    arena_free(pages->before.arena);
    access_deinit(&pages->access);
    arena_free(pages->arena);
    free(pages);
}

static bool needs_page(const struct side *side)
{
    return side->at == side->count && side->pager.has_more;
}

const Etcdserverpb__RangeRequest *usage_pages_next(struct usage_pages *pages)
{
    pages->asked = needs_page(&pages->now) ? &pages->now : needs_page(&pages->before) ? &pages->before : NULL;
    return pages->asked == NULL ? NULL : &pages->asked->pager.request;
}

static size_t shared_size(struct bytes a, struct bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) size++;
    return size;
}

/* Ends a request with a high limit at a "fence": the end of the prefix that the last key shares with
 * `earlier`. Small values under one prefix say nothing about the next prefix, where so many keys could take
 * gigabytes. */
static void fence_next_page(struct side *side, struct bytes earlier)
{
    const struct bytes last = side->sizes[side->count - 1].key;
    const struct bytes fence = key_prefix_end(bytes_of(last.data, shared_size(earlier, last)), side->arena);
    side->is_fenced = side->pager.request.limit > LIMIT_UNFENCED && key_in_range(fence, last, side->part.end);
    side->pager.request.range_end = message_binary(side->is_fenced ? fence : side->part.end);
}

/* Prepares the request that follows `page`, whose last accepted key is in `accepted`.
 *
 * After a fence (fence_next_page), the pages start small again. But if only the prefix's last byte has
 * changed, as in a series of numbers, the fence was too close, and the former limit is used again. */
static void plan_next_page(struct usage_pages *pages, struct side *side,
                           const Etcdserverpb__RangeResponse *page,
                           const Etcdserverpb__RangeResponse *accepted)
{
    Etcdserverpb__RangeRequest *request = &side->pager.request;
    const struct bytes start = arena_copy(side->arena, message_bytes(request->key));
    bool was_fenced = side->is_fenced;
    bool continues_series = side->limit_at_fence > 0 && side->count > 0 &&
                            shared_size(start, side->sizes[side->count - 1].key) + 1 >= start.size;
    if (continues_series) request->limit = side->limit_at_fence;
    side->is_fenced = false;
    side->limit_at_fence = 0;

    key_pager_advance(&side->pager, accepted);
    if (side->pager.has_more) {
        key_pager_fit_limit(&side->pager, page, LIMIT_MAX);
        fence_next_page(side, continues_series ? bytes_of(start.data, start.size - 1)
                                               : side->sizes[side->count / 2].key);
        return;
    }

    if (was_fenced) {
        side->limit_at_fence = request->limit;
        key_pager_seek(&side->pager, message_bytes(request->range_end), side->part.end);
    } else if (access_next_readable(&pages->access, pages->end, &side->part)) {
        key_pager_seek(&side->pager, side->part.key, side->part.end);
    }
    request->limit = LIMIT_FIRST;
}

/* Merges the sorted pages of both revisions into the tally, until one of them needs its next page. */
static void merge(struct usage_pages *pages)
{
    while (!needs_page(&pages->now) && !needs_page(&pages->before)) {
        const struct size *now = pages->now.at < pages->now.count ? &pages->now.sizes[pages->now.at] : NULL;
        const struct size *before =
            pages->before.at < pages->before.count ? &pages->before.sizes[pages->before.at] : NULL;
        if (now == NULL && before == NULL) return;
        int order = now == NULL ? 1 : before == NULL ? -1 : bytes_compare(now->key, before->key);
        struct usage usage = {0};
        if (order <= 0)
            usage = (struct usage){.keys = 1, .bytes = now->key.size + now->value, .value_bytes = now->value};
        if (order >= 0) usage.bytes_before = before->key.size + before->value;
        usage_tally_add(pages->tally, order <= 0 ? now->key : before->key, &usage);
        pages->now.at += order <= 0;
        pages->before.at += order >= 0;
    }
}

void usage_pages_add(struct usage_pages *pages, const Etcdserverpb__RangeResponse *page)
{
    struct side *side = pages->asked;
    struct arena *previous = side->arena; /* still holds the request's range_end */
    bool was_fenced = side->is_fenced;
    side->arena = arena_new();
    side->sizes = arena_alloc(side->arena, page->n_kvs * sizeof(*side->sizes));
    side->count = side->at = 0;

    /* Skip keys that are out of range or out of order, which the tally cannot accept. */
    Etcdserverpb__RangeResponse last_accepted = {.header = page->header, .more = page->more};
    for (size_t i = 0; i < page->n_kvs; i++) {
        struct bytes key = message_bytes(page->kvs[i]->key);
        if (!key_in_range(key, message_bytes(side->pager.request.key),
                          message_bytes(side->pager.request.range_end)))
            continue;
        if (side->count > 0 && bytes_compare(key, side->sizes[side->count - 1].key) <= 0) continue;
        side->sizes[side->count++] = (struct size){arena_copy(side->arena, key), page->kvs[i]->value.len};
        last_accepted.kvs = &page->kvs[i];
        last_accepted.n_kvs = 1;
    }

    plan_next_page(pages, side, page, &last_accepted);
    arena_free(previous);

    if (side == &pages->now && !was_fenced) pages->total = pages->done + (uint64_t)page->count;
    if (side == &pages->now) pages->done += side->count;
    merge(pages);
}

void usage_pages_progress(const struct usage_pages *pages, uint64_t *done, uint64_t *total)
{
    *done = pages->done;
    *total = pages->total;
}

Cetcdpb__UsageResponse *usage_pages_finish(struct usage_pages *pages, struct arena *arena)
{
    Cetcdpb__UsageResponse *response = usage_tally_finish(pages->tally, arena);
    response->header =
        (Etcdserverpb__ResponseHeader *)message_new(&etcdserverpb__response_header__descriptor, arena);
    response->header->revision = pages->now.pager.request.revision;
    response->since = pages->before.pager.request.revision;
    pages->tally = NULL;
    usage_pages_free(pages);
    return response;
}
