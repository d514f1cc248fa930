#include "shell/transfer/keys.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/list.h"

#include "rpc.pb-c.h"

#include <stdlib.h>

/* The granted time of each lease, requested once. */
struct lease_time {
    int64_t lease, ttl;
    UT_hash_handle hh;
};

struct keys {
    struct keys_origin origin;
    int64_t revision;
    uint64_t count;

    /* For a cluster: read page by page. */
    struct arena *page_arena;
    const Etcdserverpb__RangeResponse *page;
    size_t at;
    int64_t limit; /* for the next page */
    struct buf from;
    bool more;
    struct lease_time *leases;

    /* For a file: all records, sorted. */
    struct arena *file_arena;
    struct record *records;
    size_t record_count;
};

uint64_t keys_count(const struct keys *keys)
{
    return keys->count;
}

int64_t keys_revision(const struct keys *keys)
{
    return keys->revision;
}

static struct error *as_error(struct client_error *failure)
{
    struct buf text = {0};
    client_error_format(&text, failure);
    struct error *error = error_new(ERROR_OTHER, "%s", buf_string(&text));
    buf_deinit(&text);
    client_error_free(failure);
    return error;
}

/* ---- From a cluster ---- */

enum { PAGE_BYTES = 4 * 1024 * 1024, LIMIT_FIRST = 256, LIMIT_MAX = 16384 };

/* Adapts the limit so that a page has about PAGE_BYTES, whatever the size of the values. */
static int64_t next_limit(const Etcdserverpb__RangeResponse *page, int64_t limit)
{
    size_t bytes = 1;
    for (size_t i = 0; i < page->n_kvs; i++) bytes += page->kvs[i]->key.len + page->kvs[i]->value.len + 64;
    int64_t fitting = (int64_t)((uint64_t)PAGE_BYTES * page->n_kvs / bytes);
    if (fitting > 4 * limit) fitting = 4 * limit;
    return fitting < 1 ? 1 : fitting > LIMIT_MAX ? LIMIT_MAX : fitting;
}

static struct client_error *call(const struct keys *keys, enum client_rpc rpc,
                                 const ProtobufCMessage *request, struct arena *arena, void *response)
{
    const struct client_call_options options = {.deadline = client_deadline_after(keys->origin.timeout)};
    return blocking_call_into(keys->origin.client, rpc, request, &options, arena, response);
}

static struct error *fetch_page(struct keys *keys)
{
    struct bytes prefix = keys->origin.prefix;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    arena_reset(keys->page_arena);
    request.key = message_binary(keys->from.size > 0 ? buf_bytes(&keys->from) : KEY_OPEN_END);
    request.range_end = message_binary(key_prefix_end(prefix, keys->page_arena));
    request.limit = keys->limit;
    request.revision = keys->revision;
    Etcdserverpb__RangeResponse *page = NULL;
    struct client_error *error = call(keys, CLIENT_RANGE, &request.base, keys->page_arena, &page);
    if (error != NULL) return as_error(error);
    /* All further pages are read at the revision of the first one. */
    if (keys->revision == 0 && page->header != NULL) keys->revision = page->header->revision;
    if (keys->page == NULL) keys->count = (uint64_t)page->count;
    keys->page = page;
    keys->at = 0;
    keys->more = page->more && page->n_kvs > 0;
    if (!keys->more) return NULL;
    keys->limit = next_limit(page, keys->limit);
    buf_clear(&keys->from);
    buf_append_bytes(&keys->from, message_bytes(page->kvs[page->n_kvs - 1]->key));
    buf_append_byte(&keys->from, 0);
    return NULL;
}

static struct error *find_time(struct keys *keys, int64_t lease, int64_t *ttl)
{
    struct lease_time *known;
    HASH_FIND(hh, keys->leases, &lease, sizeof(lease), known);
    if (known == NULL) {
        Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
        Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
        struct arena *arena = arena_new();
        request.id = lease;
        struct client_error *error = call(keys, CLIENT_LEASE_TIME_TO_LIVE, &request.base, arena, &response);
        known = mem_zalloc(1, sizeof(*known));
        known->lease = lease;
        /* The lease may have ended since the revision that is being read. */
        if (error == NULL && response->ttl > 0) known->ttl = response->grantedttl;
        arena_free(arena);
        HASH_ADD(hh, keys->leases, lease, sizeof(known->lease), known);
        if (error != NULL) return as_error(error);
    }
    *ttl = known->ttl;
    return NULL;
}

static struct error *next_of_cluster(struct keys *keys, struct record *record)
{
    while (keys->page == NULL || (keys->at == keys->page->n_kvs && keys->more)) TRY(fetch_page(keys));
    if (keys->at == keys->page->n_kvs) return NULL;
    const Mvccpb__KeyValue *kv = keys->page->kvs[keys->at++];
    *record = (struct record){
        .key = message_bytes(kv->key),
        .value = message_bytes(kv->value),
        .lease = kv->lease,
        .version = kv->version,
        .create_revision = kv->create_revision,
        .mod_revision = kv->mod_revision,
    };
    if (record->key.data == NULL) record->key = BYTES_LITERAL("");
    return kv->lease != 0 && keys->origin.leases ? find_time(keys, kv->lease, &record->ttl) : NULL;
}

/* ---- From a file ---- */

static void add_record(struct keys *keys, const struct record *record)
{
    if ((keys->record_count & (keys->record_count - 1)) == 0)
        keys->records = mem_realloc(keys->records, (keys->record_count * 2 + 1) * sizeof(*keys->records));
    keys->records[keys->record_count++] = *record;
}

/* Sorts by key, and for equal keys by mod_revision, which is their order in the file. */
static int by_key(const void *a, const void *b)
{
    const struct record *left = a, *right = b;
    int order = bytes_compare(left->key, right->key);
    return order != 0
               ? order
               : (left->mod_revision > right->mod_revision) - (left->mod_revision < right->mod_revision);
}

static void keep_last_of_each(struct keys *keys)
{
    if (keys->record_count > 0) qsort(keys->records, keys->record_count, sizeof(*keys->records), by_key);
    size_t kept = 0;
    for (size_t i = 0; i < keys->record_count; i++) {
        bool last =
            i + 1 == keys->record_count || !bytes_equal(keys->records[i].key, keys->records[i + 1].key);
        if (last) keys->records[kept++] = keys->records[i];
    }
    keys->record_count = kept;
    keys->count = kept;
}

static struct error *read_export(struct keys *keys)
{
    if (keys->origin.revision != 0)
        return error_new(ERROR_INVALID, "%s is not a snapshot, so no revision can be chosen in it",
                         keys->origin.file);
    struct record_reader *reader;
    TRY(record_reader_new(keys->origin.file, &reader));
    struct error *error = NULL;
    for (bool any = true; any && error == NULL;) {
        struct record record;
        error = record_read(reader, keys->file_arena, &record, &any);
        /* If a key appears twice, the later line counts, as it would in an import. */
        record.mod_revision = (int64_t)keys->record_count;
        if (any && error == NULL && bytes_starts_with(record.key, keys->origin.prefix))
            add_record(keys, &record);
    }
    record_reader_free(reader);
    if (error == NULL) keep_last_of_each(keys);
    return error;
}

/* ---- Either ---- */

struct error *keys_open(const struct keys_origin *origin, struct keys **result)
{
    struct keys *keys = mem_zalloc(1, sizeof(*keys));
    keys->origin = *origin;
    keys->revision = origin->revision;
    keys->limit = LIMIT_FIRST;
    keys->page_arena = arena_new();
    keys->file_arena = arena_new();
    buf_append_bytes(&keys->from, origin->prefix);
    struct error *error = NULL;
    if (origin->file != NULL) error = read_export(keys);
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
    struct lease_time *lease, *next;
    HASH_ITER (hh, keys->leases, lease, next) {
        HASH_DEL(keys->leases, lease);
        free(lease);
    }
    free(keys->records);
    buf_deinit(&keys->from);
    arena_free(keys->page_arena);
    arena_free(keys->file_arena);
    free(keys);
}

struct error *keys_next(struct keys *keys, struct record *record)
{
    *record = (struct record){.lease = 0};
    if (keys->origin.file == NULL) return next_of_cluster(keys, record);
    if (keys->at < keys->record_count) *record = keys->records[keys->at++];
    return NULL;
}
