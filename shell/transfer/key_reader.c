#include "shell/transfer/key_reader.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/list.h"
#include "client/key_pager.h"
#include "shell/base/text_file.h"

#include "rpc.pb-c.h"

#include <stdlib.h>

/* A cache entry for the granted TTL of a lease. */
struct lease_ttl {
    int64_t lease, ttl;
    UT_hash_handle hh;
};

struct key_reader {
    struct key_reader_origin origin;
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

uint64_t key_reader_count(const struct key_reader *reader)
{
    return reader->count;
}

int64_t key_reader_revision(const struct key_reader *reader)
{
    return reader->pager.request.revision;
}

/* ---- From a cluster ---- */

enum { LIMIT_FIRST = 256, LIMIT_MAX = 16384 };

static struct error *fetch_page(struct key_reader *reader)
{
    Etcdserverpb__RangeRequest *request = &reader->pager.request;
    int64_t asked = request->limit;
    arena_reset(reader->page_arena);
    Etcdserverpb__RangeResponse *page = NULL;
    TRY(bulk_error(bulk_range(reader->origin.bulk, request, reader->page_arena, &page)));
    /* If bulk_range had to shrink the page, keep that size as the cap. Otherwise raise the cap slowly. */
    reader->limit_max =
        request->limit < asked ? request->limit : reader->limit_max + reader->limit_max / 8 + 1;
    if (reader->limit_max > LIMIT_MAX) reader->limit_max = LIMIT_MAX;

    if (reader->page == NULL) reader->count = (uint64_t)page->count;
    reader->page = page;
    reader->at = 0;
    key_pager_advance(&reader->pager, page);
    key_pager_fit_limit(&reader->pager, page, reader->limit_max);
    return NULL;
}

struct error *keys_granted_ttl(struct bulk_client bulk, int64_t lease, int64_t *ttl)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
    struct arena *arena = arena_new();
    request.id = lease;
    struct client_error *error = bulk_call(bulk, CLIENT_LEASE_TIME_TO_LIVE, &request.base, arena, &response);
    *ttl = error == NULL && response->ttl >= 0 ? response->grantedttl : 0;
    arena_free(arena);
    return bulk_error(error);
}

static struct error *find_ttl(struct key_reader *reader, int64_t lease, int64_t *ttl)
{
    struct lease_ttl *known;
    HASH_FIND(hh, reader->leases, &lease, sizeof(lease), known);
    if (known == NULL) {
        known = arena_zalloc(reader->arena, sizeof(*known));
        known->lease = lease;
        TRY(keys_granted_ttl(reader->origin.bulk, lease, &known->ttl));
        HASH_ADD(hh, reader->leases, lease, sizeof(known->lease), known);
    }
    *ttl = known->ttl;
    return NULL;
}

static struct error *next_of_cluster(struct key_reader *reader, struct record *record)
{
    while (reader->page == NULL || (reader->at == reader->page->n_kvs && reader->pager.has_more))
        TRY(fetch_page(reader));
    if (reader->at == reader->page->n_kvs) return NULL;
    const Mvccpb__KeyValue *kv = reader->page->kvs[reader->at++];
    *record = record_of(kv);
    return kv->lease != 0 && reader->origin.leases ? find_ttl(reader, kv->lease, &record->ttl) : NULL;
}

/* ---- From a file ---- */

static struct error *read_export(struct key_reader *reader)
{
    if (reader->origin.revision != 0)
        return error_new(ERROR_INVALID, "%s is not a snapshot, so no revision can be selected",
                         reader->origin.file);
    struct record_file file;
    TRY(record_file_read(reader->origin.file, reader->origin.encoding, reader->arena, &file));
    if (file.incomplete_reason != NULL && !reader->origin.accepts_incomplete)
        return error_new(ERROR_INVALID, "%s: %s. --force compares it as it is",
                         text_file_name(reader->origin.file), file.incomplete_reason);
    for (size_t i = 0; i < file.records.count; i++)
        if (bytes_starts_with(file.records.items[i].key, reader->origin.prefix))
            records_add(&reader->records, reader->arena, &file.records.items[i]);
    reader->count = reader->records.count;
    return NULL;
}

/* ---- Opening and reading either source ---- */

struct error *key_reader_open(const struct key_reader_origin *origin, struct key_reader **result)
{
    struct key_reader *reader = mem_zalloc(1, sizeof(*reader));
    reader->origin = *origin;
    reader->limit_max = LIMIT_MAX;
    reader->page_arena = arena_new();
    reader->arena = arena_new();
    struct bytes end =
        origin->range_end != NULL ? *origin->range_end : key_prefix_end(origin->prefix, reader->arena);
    reader->pager = key_pager_start(origin->prefix, end, origin->revision, LIMIT_FIRST);

    struct error *error = origin->file != NULL ? read_export(reader) : NULL;
    if (error != NULL) {
        key_reader_close(reader);
        return error;
    }
    *result = reader;
    return NULL;
}

void key_reader_close(struct key_reader *reader)
{
    if (reader == NULL) return;
    HASH_CLEAR(hh, reader->leases);
    key_pager_deinit(&reader->pager);
    arena_free(reader->page_arena);
    arena_free(reader->arena);
    free(reader);
}

struct error *key_reader_next(struct key_reader *reader, struct record *record)
{
    *record = (struct record){.lease = 0};
    if (reader->origin.file == NULL) return next_of_cluster(reader, record);
    if (reader->at < reader->records.count) *record = reader->records.items[reader->at++];
    return NULL;
}

struct error *keys_read_range(struct bulk_client bulk, struct bytes key, struct bytes range_end,
                              int64_t revision, size_t bytes_max, struct arena *arena,
                              struct records *records)
{
    const struct key_reader_origin origin = {.prefix = key,
                                             .range_end = &range_end,
                                             .bulk = bulk,
                                             .revision = revision};
    struct key_reader *reader = NULL;
    struct record record;
    struct error *error = key_reader_open(&origin, &reader);
    while (error == NULL && (error = key_reader_next(reader, &record)) == NULL && record.key.data != NULL) {
        record.key = arena_copy(arena, record.key);
        record.value = arena_copy(arena, record.value);
        records_add(records, arena, &record);
        if (arena_footprint(arena) > bytes_max)
            error = error_new(ERROR_LIMIT, "the keys take too much memory");
    }
    key_reader_close(reader);
    return error;
}

struct error *keys_of_lease(struct bulk_client bulk, int64_t lease, struct arena *arena, struct words *keys,
                            bool *exists)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
    request.id = lease;
    request.keys = keys != NULL;
    TRY(bulk_error(bulk_call(bulk, CLIENT_LEASE_TIME_TO_LIVE, &request.base, arena, &response)));
    for (size_t i = 0; keys != NULL && i < response->n_keys; i++)
        words_add(keys, arena, message_bytes(response->keys[i]));
    if (exists != NULL) *exists = response->ttl >= 0;
    return NULL;
}

struct error *keys_visit_deletions(struct bulk_client bulk, struct client_watch_options options,
                                   bool (*visit)(void *context, const Mvccpb__Event *deletion), void *context)
{
    options.reports_catch_up = true;
    struct blocking_inbox *inbox = blocking_inbox_new(bulk.client);
    struct client_error *error = NULL;
    int64_t compacted = 0;
    blocking_watch(inbox, &options, NULL);

    for (bool more = true; more;) {
        struct blocking_event event;
        if (blocking_next(inbox, 0, &event) != BLOCKING_EVENT) {
            error = client_error_canceled();
            break;
        }
        const Etcdserverpb__WatchResponse *response = (const Etcdserverpb__WatchResponse *)event.response;
        more = event.kind == CLIENT_EVENT_MESSAGE && (response->n_events > 0 || response->canceled);
        if (more) compacted = response->compact_revision;
        for (size_t i = 0; more && i < response->n_events; i++)
            if (response->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE)
                more = visit(context, response->events[i]);
        error = event.error;
        event.error = NULL;
        blocking_event_deinit(&event);
    }

    blocking_inbox_free(inbox);
    if (compacted <= options.start_revision) return bulk_error(error);
    client_error_free(error);
    options.start_revision = compacted;
    return keys_visit_deletions(bulk, options, visit, context);
}

static bool note_revision(void *deleted, const Mvccpb__Event *deletion)
{
    *(int64_t *)deleted = deletion->kv->mod_revision;
    return true;
}

struct error *keys_last_deletion(struct bulk_client bulk, struct bytes key, struct bytes range_end,
                                 int64_t from, int64_t *deleted)
{
    return keys_visit_deletions(bulk, (struct client_watch_options){key, range_end, .start_revision = from},
                                note_revision, deleted);
}
