#include "api/usage.h"

#include "api/message.h"
#include "base/heap.h"
#include "base/memory.h"

#include <stdlib.h>
#include <sys/param.h>

/* ---- sums ---- */

struct usage usage_of(const Cetcdpb__Usage *message)
{
    if (message == NULL) return (struct usage){0};
    return (struct usage){message->keys,    message->bytes,         message->value_bytes,
                          message->history, message->history_bytes, message->bytes_before};
}

void usage_add(struct usage *sum, const struct usage *part)
{
    sum->keys += part->keys;
    sum->bytes += part->bytes;
    sum->value_bytes += part->value_bytes;
    sum->history += part->history;
    sum->history_bytes += part->history_bytes;
    sum->bytes_before += part->bytes_before;
}

void usage_subtract(struct usage *sum, const struct usage *part)
{
    usage_add(sum, &(struct usage){-part->keys, -part->bytes, -part->value_bytes, -part->history,
                                   -part->history_bytes, -part->bytes_before});
}

static Cetcdpb__Usage *message_of(struct bytes path, const struct usage *usage, struct arena *arena)
{
    Cetcdpb__Usage *message = (Cetcdpb__Usage *)message_new(&cetcdpb__usage__descriptor, arena);
    message->path = message_binary(arena_copy(arena, path));
    message->keys = usage->keys;
    message->bytes = usage->bytes;
    message->value_bytes = usage->value_bytes;
    message->history = usage->history;
    message->history_bytes = usage->history_bytes;
    message->bytes_before = usage->bytes_before;
    return message;
}

/* ---- keeping the N largest rows ---- */

struct row {
    struct heap_node node; /* must be first: nodes are cast to rows */
    struct usage usage;
    size_t path_size;
    uint8_t path[];
};

struct largest {
    struct heap rows;
    size_t limit;
    bool prefers_later; /* on a tie, a new row replaces an old one */
};

static struct row *take_smallest(struct largest *largest)
{
    struct heap_node *node = heap_first(&largest->rows);
    if (node != NULL) heap_remove(&largest->rows, node);
    return (struct row *)node;
}

static void keep_if_among_largest(struct largest *largest, struct bytes path, const struct usage *usage)
{
    int64_t size = (int64_t)usage_size(usage);
    bool is_full = largest->rows.count == largest->limit;
    if (is_full && (largest->limit == 0 || size + largest->prefers_later <= heap_first(&largest->rows)->key))
        return;
    if (is_full) free(take_smallest(largest));
    if (path.size > USAGE_PATH_MAX) path.size = USAGE_PATH_MAX;
    struct row *row = mem_alloc(sizeof(*row) + path.size);
    *row = (struct row){.usage = *usage, .path_size = path.size};
    bytes_copy(row->path, path);
    heap_put(&largest->rows, &row->node, size);
}

/* Empties the heap into an array of messages, the largest first. */
static Cetcdpb__Usage **take_all(struct largest *largest, struct arena *arena, size_t *count)
{
    *count = largest->rows.count;
    Cetcdpb__Usage **messages = arena_alloc(arena, *count * sizeof(Cetcdpb__Usage *));
    for (size_t i = *count; i-- > 0;) {
        struct row *row = take_smallest(largest);
        messages[i] = message_of(bytes_of(row->path, row->path_size), &row->usage, arena);
        free(row);
    }
    return messages;
}

static void largest_deinit(struct largest *largest)
{
    while (largest->rows.count > 0) free(take_smallest(largest));
    heap_deinit(&largest->rows);
}

/* ---- the tally ---- */

struct usage_tally {
    size_t prefix_size, depth_max;
    uint8_t separator;
    bool own_keys;
    struct largest directories, keys;
    /* The stack of directories that contain the last key. The first is the request's prefix. */
    struct {
        size_t path_size;
        struct usage usage;
    } open[USAGE_DEPTH_MAX + 1];
    size_t depth;
    uint8_t path[USAGE_PATH_MAX]; /* the path of the innermost open directory */
};

struct usage_tally *usage_tally_new(const Cetcdpb__UsageRequest *request)
{
    struct usage_tally *tally = mem_zalloc(1, sizeof(*tally));
    tally->prefix_size = request->prefix.len;
    tally->depth_max = request->depth == 0 ? USAGE_DEPTH_MAX : MIN(request->depth, USAGE_DEPTH_MAX);
    tally->separator = request->separator == 0 ? '/' : (uint8_t)request->separator;
    tally->own_keys = request->own_keys;
    tally->directories.limit = MIN(request->directories, USAGE_ROWS_MAX);
    /* A directory is completed after its subdirectories, and must win a tie against them. */
    tally->directories.prefers_later = true;
    tally->keys.limit = MIN(request->keys, USAGE_ROWS_MAX);
    return tally;
}

void usage_tally_free(struct usage_tally *tally)
{
    if (tally == NULL) return;
    largest_deinit(&tally->directories);
    largest_deinit(&tally->keys);
    free(tally);
}

static struct bytes innermost(const struct usage_tally *tally)
{
    return bytes_of(tally->path, tally->open[tally->depth].path_size);
}

static void close_directory(struct usage_tally *tally)
{
    const struct usage *usage = &tally->open[tally->depth].usage;
    keep_if_among_largest(&tally->directories, innermost(tally), usage);
    usage_add(&tally->open[--tally->depth].usage, usage);
}

/* Pushes the directories of `path` that are not yet on the stack. Names cannot be empty, so a leading
 * separator is part of the name: "/a/b" is in "/a/". */
static void open_directories(struct usage_tally *tally, struct bytes path)
{
    size_t size = MIN(path.size, USAGE_PATH_MAX);
    while (tally->depth < tally->depth_max) {
        size_t start = tally->open[tally->depth].path_size;
        const uint8_t *end =
            size > start + 1 ? memchr(path.data + start + 1, tally->separator, size - start - 1) : NULL;
        if (end == NULL) return;
        size_t path_size = (size_t)(end - path.data) + 1;
        memcpy(tally->path + start, path.data + start, path_size - start);
        tally->open[++tally->depth].path_size = path_size;
        tally->open[tally->depth].usage = (struct usage){0};
    }
}

void usage_tally_add(struct usage_tally *tally, struct bytes key, const struct usage *usage)
{
    struct bytes path = bytes_skip(key, tally->prefix_size);
    while (!bytes_starts_with(path, innermost(tally))) close_directory(tally);
    open_directories(tally, path);
    usage_add(&tally->open[tally->depth].usage, usage);
    if (!tally->own_keys || tally->depth == 0) keep_if_among_largest(&tally->keys, path, usage);
}

static int compare_paths(const void *a, const void *b)
{
    return bytes_compare(message_bytes((*(Cetcdpb__Usage *const *)a)->path),
                         message_bytes((*(Cetcdpb__Usage *const *)b)->path));
}

Cetcdpb__UsageResponse *usage_tally_finish(struct usage_tally *tally, struct arena *arena)
{
    Cetcdpb__UsageResponse *response =
        (Cetcdpb__UsageResponse *)message_new(&cetcdpb__usage_response__descriptor, arena);
    while (tally->depth > 0) close_directory(tally);
    response->total = message_of(BYTES_EMPTY, &tally->open[0].usage, arena);
    response->directories = take_all(&tally->directories, arena, &response->n_directories);
    qsort(response->directories, response->n_directories, sizeof(Cetcdpb__Usage *), compare_paths);
    response->keys = take_all(&tally->keys, arena, &response->n_keys);
    usage_tally_free(tally);
    return response;
}

/* ---- dividing a response into rows that do not overlap ---- */

static int compare_shares(const void *a, const void *b)
{
    const struct usage_share *first = a, *second = b;
    uint64_t first_size = usage_size(&first->usage), second_size = usage_size(&second->usage);
    if (first_size != second_size) return first_size > second_size ? -1 : 1;
    return bytes_compare(first->path, second->path);
}

struct usage_share *usage_shares(const Cetcdpb__UsageResponse *response, uint64_t least, struct arena *arena,
                                 size_t *count)
{
    struct usage_share *shares = arena_alloc(arena, (response->n_directories + 1) * sizeof(*shares));
    size_t *around = arena_alloc(arena, (response->n_directories + 1) * sizeof(*around));
    size_t all = 1, depth = 0;
    shares[0] = (struct usage_share){.usage = usage_of(response->total)};
    around[0] = 0;

    for (size_t i = 0; i < response->n_directories; i++) {
        struct usage_share share = {.path = message_bytes(response->directories[i]->path),
                                    .usage = usage_of(response->directories[i])};
        if (usage_size(&share.usage) < least) continue;
        while (!bytes_starts_with(share.path, shares[around[depth]].path)) depth--;
        usage_subtract(&shares[around[depth]].usage, &share.usage);
        shares[around[depth]].is_rest = true;
        around[++depth] = all;
        shares[all++] = share;
    }

    *count = 0;
    for (size_t i = 0; i < all; i++)
        if (usage_size(&shares[i].usage) + shares[i].usage.bytes_before > 0) shares[(*count)++] = shares[i];
    qsort(shares, *count, sizeof(*shares), compare_shares);
    return shares;
}
