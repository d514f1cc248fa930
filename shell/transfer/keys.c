#include "shell/transfer/keys.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/list.h"
#include "client/key_pager.h"
#include "shell/transfer/record_file.h"

#include "rpc.pb-c.h"

#include <stdlib.h>

/* A cache entry for the granted TTL of a lease. */
struct lease_ttl {
    int64_t lease, ttl;
    UT_hash_handle hh;
};

struct keys {
    struct keys_origin origin;
    struct arena *arena;
    uint64_t count;

    /* For a cluster: read page by page. */
    struct arena *page_arena;
    const Etcdserverpb__RangeResponse *page;
    size_t at;
    struct key_pager pager;
    int64_t limit_max; /* keys per page; lowered when the server refuses a page as too large */
    struct lease_ttl *leases;

    /* For a file: all records, sorted. */
    struct records records;
};

uint64_t keys_count(const struct keys *keys)
{
    return keys->count;
}

int64_t keys_revision(const struct keys *keys)
{
    return keys->pager.request.revision;
}

/* ---- From a cluster ---- */

enum { LIMIT_FIRST = 256, LIMIT_MAX = 16384 };

static struct error *fetch_page(struct keys *keys)
{
    Etcdserverpb__RangeRequest *request = &keys->pager.request;
    int64_t asked = request->limit;
    arena_reset(keys->page_arena);
    Etcdserverpb__RangeResponse *page = NULL;
    TRY(paced_error(paced_range(keys->origin.paced, request, keys->page_arena, &page)));
    /* If paced_range had to shrink the page, keep that size as the cap. Otherwise raise the cap slowly. */
    keys->limit_max = request->limit < asked ? request->limit : keys->limit_max + keys->limit_max / 8 + 1;
    if (keys->limit_max > LIMIT_MAX) keys->limit_max = LIMIT_MAX;

    if (keys->page == NULL) keys->count = (uint64_t)page->count;
    keys->page = page;
    keys->at = 0;
    key_pager_advance(&keys->pager, page);
    key_pager_fit_limit(&keys->pager, page, keys->limit_max);
    return NULL;
}

static struct error *find_ttl(struct keys *keys, int64_t lease, int64_t *ttl)
{
    struct lease_ttl *known;
    HASH_FIND(hh, keys->leases, &lease, sizeof(lease), known);
    if (known == NULL) {
        Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
        Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
        struct arena *arena = arena_new();
        request.id = lease;
        struct client_error *error =
            paced_call(keys->origin.paced, CLIENT_LEASE_TIME_TO_LIVE, &request.base, arena, &response);
        known = arena_zalloc(keys->arena, sizeof(*known));
        known->lease = lease;
        /* The lease may have ended since the revision that is being read. */
        if (error == NULL && response->ttl >= 0) known->ttl = response->grantedttl;
        arena_free(arena);
        HASH_ADD(hh, keys->leases, lease, sizeof(known->lease), known);
        if (error != NULL) return paced_error(error);
    }
    *ttl = known->ttl;
    return NULL;
}

static struct error *next_of_cluster(struct keys *keys, struct record *record)
{
    while (keys->page == NULL || (keys->at == keys->page->n_kvs && keys->pager.has_more))
        TRY(fetch_page(keys));
    if (keys->at == keys->page->n_kvs) return NULL;
    const Mvccpb__KeyValue *kv = keys->page->kvs[keys->at++];
    *record = record_of(kv);
    return kv->lease != 0 && keys->origin.leases ? find_ttl(keys, kv->lease, &record->ttl) : NULL;
}

/* ---- From a file ---- */

static struct error *read_export(struct keys *keys)
{
    if (keys->origin.revision != 0)
        return error_new(ERROR_INVALID, "%s is not a snapshot, so no revision can be selected",
                         keys->origin.file);
    struct record_file file;
    TRY(record_file_read(keys->origin.file, RECORD_DETECT, keys->arena, &file));
    for (size_t i = 0; i < file.records.count; i++)
        if (bytes_starts_with(file.records.items[i].key, keys->origin.prefix))
            records_add(&keys->records, keys->arena, &file.records.items[i]);
    keys->count = keys->records.count;
    return NULL;
}

/* ---- Opening and reading either source ---- */

struct error *keys_open(const struct keys_origin *origin, struct keys **result)
{
    struct keys *keys = mem_zalloc(1, sizeof(*keys));
    keys->origin = *origin;
    keys->limit_max = LIMIT_MAX;
    keys->page_arena = arena_new();
    keys->arena = arena_new();
    struct bytes end =
        origin->range_end != NULL ? *origin->range_end : key_prefix_end(origin->prefix, keys->arena);
    keys->pager = key_pager_start(origin->prefix, end, origin->revision, LIMIT_FIRST);

    struct error *error = origin->file != NULL ? read_export(keys) : NULL;
    if (error != NULL) {
        keys_close(keys);
        return error;
    }
    *result = keys;
    return NULL;
}

void keys_close(struct keys *keys)
{
    if (keys == NULL) return;
    HASH_CLEAR(hh, keys->leases);
    key_pager_deinit(&keys->pager);
    arena_free(keys->page_arena);
    arena_free(keys->arena);
    free(keys);
}

struct error *keys_next(struct keys *keys, struct record *record)
{
    *record = (struct record){.lease = 0};
    if (keys->origin.file == NULL) return next_of_cluster(keys, record);
    if (keys->at < keys->records.count) *record = keys->records.items[keys->at++];
    return NULL;
}

struct error *keys_read_range(struct paced paced, struct bytes key, struct bytes range_end, int64_t revision,
                              size_t bytes_max, struct arena *arena, struct records *records)
{
    const struct keys_origin origin = {.prefix = key,
                                       .range_end = &range_end,
                                       .paced = paced,
                                       .revision = revision};
    struct keys *keys = NULL;
    struct record record;
    struct error *error = keys_open(&origin, &keys);
    while (error == NULL && (error = keys_next(keys, &record)) == NULL && record.key.data != NULL) {
        record.key = arena_copy(arena, record.key);
        record.value = arena_copy(arena, record.value);
        records_add(records, arena, &record);
        if (arena_footprint(arena) > bytes_max)
            error = error_new(ERROR_LIMIT, "the keys take too much memory");
    }
    keys_close(keys);
    return error;
}

struct error *keys_of_lease(struct paced paced, int64_t lease, struct arena *arena, struct words *keys,
                            bool *exists)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
    request.id = lease;
    request.keys = keys != NULL;
    TRY(paced_error(paced_call(paced, CLIENT_LEASE_TIME_TO_LIVE, &request.base, arena, &response)));
    for (size_t i = 0; keys != NULL && i < response->n_keys; i++)
        words_add(keys, arena, message_bytes(response->keys[i]));
    if (exists != NULL) *exists = response->ttl >= 0;
    return NULL;
}
