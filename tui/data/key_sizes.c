#include "tui/data/key_sizes.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "client/usage_pages.h"

#include <stdlib.h>

#define READING_PER_REFRESH (250 * MILLISECOND)

static void end_request(struct key_sizes *sizes, const char *failure)
{
    usage_pages_free(sizes->pages);
    sizes->pages = NULL;
    sizes->is_wanted = false;
    sizes->id = sizes->keys_read = sizes->keys_in_all = 0;
    free(sizes->failure);
    sizes->failure = failure != NULL ? mem_strdup(failure) : NULL;
}

void key_sizes_deinit(struct key_sizes *sizes)
{
    end_request(sizes, NULL);
    arena_free(sizes->arena);
    access_deinit(&sizes->access);
    buf_deinit(&sizes->prefix);
}

/* ---- Requests ---- */

void key_sizes_want(struct key_sizes *sizes, struct bytes prefix, bool may_read_pages, int64_t now)
{
    enum access_share share = access_to_prefix(&sizes->access, prefix);
    if (share == ACCESS_TO_NONE || ((sizes->is_upstream || share == ACCESS_TO_SOME) && !may_read_pages))
        return;

    if (!sizes->is_wanted || !bytes_equal(prefix, buf_bytes(&sizes->prefix))) {
        end_request(sizes, NULL);
        buf_clear(&sizes->prefix);
        buf_append_bytes(&sizes->prefix, prefix);
        cetcdpb__usage_request__init(&sizes->request);
        sizes->request.prefix = message_binary(buf_bytes(&sizes->prefix));
        sizes->request.directories = sizes->request.keys = USAGE_ROWS_MAX;
        sizes->request.serializable = true;
        sizes->is_wanted = true;
        sizes->may_read_pages = false;
        sizes->began = sizes->now = sizes->refreshed = now;
        if (share == ACCESS_TO_SOME) sizes->pages = usage_pages_new(&sizes->request, &sizes->access);
    }
    sizes->may_read_pages |= may_read_pages;
}

void key_sizes_tick(struct key_sizes *sizes, const struct access *access, int64_t now)
{
    bool was_limited = sizes->access.is_limited;
    if (access_update(&sizes->access, access) && (was_limited || access->is_limited)) {
        end_request(sizes, NULL);
        sizes->count = 0;
    }
    sizes->now = sizes->refreshed = now;
}

bool key_sizes_next(struct key_sizes *sizes, struct key_request *request)
{
    if (!sizes->is_wanted || sizes->id != 0) return false;
    if (sizes->pages != NULL && sizes->now - sizes->refreshed > READING_PER_REFRESH) return false;
    sizes->id = ++sizes->next_id;
    *request = (struct key_request){.id = sizes->id, .kind = KEY_REQUEST_CALL};
    request->method = sizes->pages != NULL ? API_METHOD_RANGE : API_METHOD_USAGE;
    request->message = sizes->pages != NULL ? &usage_pages_next(sizes->pages)->base : &sizes->request.base;
    return true;
}

/* ---- Results ---- */

/* Sorts rows by path. A directory comes before a key with the same name. */
static int compare_paths(const void *a, const void *b)
{
    const struct size_row *first = a, *second = b;
    int order = bytes_compare(first->path, second->path);
    return order != 0 ? order : (int)second->is_directory - (int)first->is_directory;
}

static void add_row(struct key_sizes *sizes, const Cetcdpb__Usage *usage, bool is_directory)
{
    struct buf path = {0};
    buf_append_bytes(&path, buf_bytes(&sizes->prefix));
    if (sizes->count > 0) buf_append_bytes(&path, message_bytes(usage->path));
    sizes->rows[sizes->count++] =
        (struct size_row){arena_copy(sizes->arena, buf_bytes(&path)), is_directory, usage_of(usage)};
    buf_deinit(&path);
}

static void store_result(struct key_sizes *sizes, const Cetcdpb__UsageResponse *response)
{
    arena_free(sizes->arena);
    sizes->arena = arena_new();
    sizes->rows =
        arena_alloc(sizes->arena, (1 + response->n_directories + response->n_keys) * sizeof(*sizes->rows));
    sizes->count = 0;
    add_row(sizes, response->total, true);
    for (size_t i = 0; i < response->n_directories; i++) add_row(sizes, response->directories[i], true);
    for (size_t i = 0; i < response->n_keys; i++) add_row(sizes, response->keys[i], false);
    qsort(sizes->rows + 1, sizes->count - 1, sizeof(*sizes->rows), compare_paths);
    sizes->revision = response->header != NULL ? response->header->revision : 0;
    sizes->since = response->since;
    sizes->answered = sizes->now;
    sizes->took = sizes->now - sizes->began;
    end_request(sizes, NULL);
}

static void handle_page(struct key_sizes *sizes, const Etcdserverpb__RangeResponse *page)
{
    usage_pages_add(sizes->pages, page);
    usage_pages_progress(sizes->pages, &sizes->keys_read, &sizes->keys_in_all);
    if (usage_pages_next(sizes->pages) != NULL) return;
    struct arena *arena = arena_new();
    const Cetcdpb__UsageResponse *response = usage_pages_finish(sizes->pages, arena);
    sizes->pages = NULL;
    store_result(sizes, response);
    arena_free(arena);
}

void key_sizes_answer(struct key_sizes *sizes, const struct key_answer *answer)
{
    if (answer->id != sizes->id) return;
    sizes->id = 0;
    sizes->now = answer->now;
    sizes->is_refused = answer->is_refused;
    if (sizes->pages == NULL)
        sizes->is_upstream = answer->error != NULL && answer->code == GRPC_UNIMPLEMENTED;
    if (sizes->pages == NULL && sizes->is_upstream && sizes->may_read_pages)
        sizes->pages = usage_pages_new(&sizes->request, &sizes->access);
    else if (sizes->pages == NULL && sizes->is_upstream)
        end_request(sizes, NULL);
    else if (answer->error != NULL)
        end_request(sizes, answer->error);
    else if (sizes->pages != NULL)
        handle_page(sizes, (const Etcdserverpb__RangeResponse *)answer->message);
    else
        store_result(sizes, (const Cetcdpb__UsageResponse *)answer->message);
}

bool key_sizes_cover(const struct key_sizes *sizes, struct bytes prefix)
{
    return sizes->count > 0 && bytes_starts_with(prefix, sizes->rows[0].path);
}

const struct size_row *key_sizes_find(const struct key_sizes *sizes, struct bytes path, bool is_directory)
{
    const struct size_row wanted = {.path = path, .is_directory = is_directory};
    return sizes->count == 0 ? NULL
                             : bsearch(&wanted, sizes->rows, sizes->count, sizeof(wanted), compare_paths);
}

static int compare_sizes(const void *a, const void *b)
{
    const struct size_row *first = *(const struct size_row *const *)a,
                          *second = *(const struct size_row *const *)b;
    uint64_t first_size = usage_size(&first->usage), second_size = usage_size(&second->usage);
    return first_size != second_size ? (first_size > second_size ? -1 : 1) : compare_paths(first, second);
}

const struct size_row **key_sizes_list(const struct key_sizes *sizes, const struct size_row *directory,
                                       enum key_sizes_listing listing, size_t *count, struct usage *rest)
{
    const struct size_row **rows = mem_zalloc(sizes->count, sizeof(const struct size_row *)), *child = NULL;
    *count = 0;
    *rest = directory->usage;
    for (const struct size_row *row = directory + 1;
         row < sizes->rows + sizes->count && bytes_starts_with(row->path, directory->path); row++) {
        bool is_deeper = child != NULL && bytes_starts_with(row->path, child->path);
        if (listing == KEY_SIZES_KEYS ? row->is_directory : is_deeper) continue;
        if (row->is_directory) child = row;
        rows[(*count)++] = row;
        usage_subtract(rest, &row->usage);
    }
    qsort(rows, *count, sizeof(const struct size_row *), compare_sizes);
    return rows;
}
