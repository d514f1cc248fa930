#include "server/proxy/read_cache.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/list.h"
#include "base/wire.h"

#include "api/message_visit.h"
#include "v3election.pb-c.h"
#include "v3lock.pb-c.h"

struct entry {
    UT_hash_handle by_request;
    TAILQ_ENTRY(entry) used;  /* most recently used first */
    LIST_ENTRY(entry) latest; /* entries for revision 0, which a write can change */
    struct buf request;       /* the encoded request with `serializable` set */
    struct buf key, range_end;
    int64_t revision; /* the requested revision; 0: the latest */
    int64_t expires_at;
    struct blob *response;
};

struct read_cache {
    struct entry *by_request;
    TAILQ_HEAD(entry_list, entry) used;
    LIST_HEAD(, entry) latest;
    size_t count, bytes;
    int64_t written;   /* the revision of the last answered write */
    int64_t compacted; /* the highest revision in a compaction through this proxy */
    struct read_cache_metrics metrics;
};

struct read_cache *read_cache_new(void)
{
    struct read_cache *cache = mem_zalloc(1, sizeof(*cache));
    TAILQ_INIT(&cache->used);
    LIST_INIT(&cache->latest);
    return cache;
}

static size_t size_of(const struct entry *entry)
{
    return entry->request.capacity + entry->key.capacity + entry->range_end.capacity + entry->response->size;
}

static void drop(struct read_cache *cache, struct entry *entry)
{
    HASH_DELETE(by_request, cache->by_request, entry);
    TAILQ_REMOVE(&cache->used, entry, used);
    if (entry->revision == 0) LIST_REMOVE(entry, latest);
    cache->count--;
    cache->bytes -= size_of(entry);
    metric_set(&cache->metrics.entries, (int64_t)cache->count);
    blob_unref(entry->response);
    buf_deinit(&entry->request);
    buf_deinit(&entry->key);
    buf_deinit(&entry->range_end);
    free(entry);
}

void read_cache_clear(struct read_cache *cache)
{
    while (!TAILQ_EMPTY(&cache->used)) drop(cache, TAILQ_FIRST(&cache->used));
}

void read_cache_free(struct read_cache *cache)
{
    read_cache_clear(cache);
    free(cache);
}

struct read_cache_metrics *read_cache_metrics(struct read_cache *cache)
{
    return &cache->metrics;
}

/* ---- reads ---- */

/* Returns the cache key of a read, which is the same for its serializable and linearizable forms. */
static struct buf name_of(const Etcdserverpb__RangeRequest *request)
{
    struct buf name = {0};
    Etcdserverpb__RangeRequest copy = *request;
    copy.serializable = 1;
    message_pack(&name, &copy.base);
    return name;
}

static struct entry *find(struct read_cache *cache, const struct buf *name)
{
    struct entry *entry;
    HASH_FIND(by_request, cache->by_request, name->data, name->size, entry);
    return entry;
}

struct blob *read_cache_find(struct read_cache *cache, const Etcdserverpb__RangeRequest *request, int64_t now,
                             bool *compacted)
{
    struct buf name = name_of(request);
    struct entry *entry = find(cache, &name);
    buf_deinit(&name);
    if (entry != NULL && now >= entry->expires_at) {
        drop(cache, entry);
        entry = NULL;
    }
    *compacted = request->revision > 0 && request->revision < cache->compacted;
    metric_add(entry != NULL || *compacted ? &cache->metrics.hits : &cache->metrics.misses, 1);
    if (entry == NULL || *compacted) return NULL;
    TAILQ_REMOVE(&cache->used, entry, used);
    TAILQ_INSERT_HEAD(&cache->used, entry, used);
    return blob_ref(entry->response);
}

int64_t read_cache_revision(struct bytes response)
{
    struct wire_reader outer = wire_reader_of(response);
    struct wire_field field;
    while (wire_next(&outer, &field)) {
        if (field.number != 1 || field.type != WIRE_LENGTH) continue;
        struct wire_reader header = wire_reader_of(field.bytes);
        while (wire_next(&header, &field))
            if (field.number == 3 && field.type == WIRE_VARINT) return (int64_t)field.value;
        break;
    }
    return 0;
}

void read_cache_keep(struct read_cache *cache, const Etcdserverpb__RangeRequest *request,
                     struct bytes response, int64_t now)
{
    if (response.size > READ_CACHE_RESPONSE_MAX || read_cache_revision(response) < cache->written) return;
    if (request->revision > 0 && request->revision < cache->compacted) return;

    struct buf name = name_of(request);
    struct entry *entry = find(cache, &name);
    if (entry != NULL) drop(cache, entry);

    entry = mem_zalloc(1, sizeof(*entry));
    entry->request = name;
    entry->revision = request->revision > 0 ? request->revision : 0;
    entry->expires_at = now + READ_CACHE_LIFETIME;
    entry->response = blob_from(response);
    buf_append_bytes(&entry->key, message_bytes(request->key));
    buf_append_bytes(&entry->range_end, message_bytes(request->range_end));

    HASH_ADD_KEYPTR(by_request, cache->by_request, entry->request.data, entry->request.size, entry);
    TAILQ_INSERT_HEAD(&cache->used, entry, used);
    if (entry->revision == 0) LIST_INSERT_HEAD(&cache->latest, entry, latest);
    cache->bytes += size_of(entry);
    cache->count++;

    while (cache->count > READ_CACHE_ENTRIES_MAX || cache->bytes > READ_CACHE_BYTES_MAX)
        drop(cache, TAILQ_LAST(&cache->used, entry_list));
    metric_set(&cache->metrics.entries, (int64_t)cache->count);
}

/* ---- writes ---- */

/* Whether the range from `from` to `range_end` overlaps the range of the entry. */
static bool overlaps_entry(const struct entry *entry, struct bytes from, struct bytes range_end)
{
    struct bytes key = buf_bytes(&entry->key), end = buf_bytes(&entry->range_end);
    return key_in_range(key, from, range_end) || key_in_range(from, key, end);
}

static void drop_range(struct read_cache *cache, ProtobufCBinaryData from, ProtobufCBinaryData range_end)
{
    struct entry *entry, *next;
    for (entry = LIST_FIRST(&cache->latest); entry != NULL; entry = next) {
        next = LIST_NEXT(entry, latest);
        if (overlaps_entry(entry, message_bytes(from), message_bytes(range_end))) drop(cache, entry);
    }
}

/* Drops the cached reads of a lock or an election. Its keys begin with "NAME/", so the range ends at "NAME0":
 * '0' follows '/' in ASCII. */
static void drop_lock_keys(struct read_cache *cache, ProtobufCBinaryData name)
{
    struct buf end = {0};
    buf_append_bytes(&end, message_bytes(name));
    buf_append_byte(&end, '0');
    drop_range(cache, name, message_binary(buf_bytes(&end)));
    buf_deinit(&end);
}

/* Drops the entries that a request, or a message nested in one, may change. */
static void drop_changed(void *cache, ProtobufCMessage *request)
{
    const void *message = request;
    if (request->descriptor == &etcdserverpb__put_request__descriptor) {
        const Etcdserverpb__PutRequest *put = message;
        drop_range(cache, put->key, message_binary(BYTES_EMPTY));
    } else if (request->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        const Etcdserverpb__DeleteRangeRequest *deletion = message;
        drop_range(cache, deletion->key, deletion->range_end);
    } else if (request->descriptor == &etcdserverpb__lease_revoke_request__descriptor) {
        /* Invalidate all keys, because only the members know which keys the lease has. */
        drop_range(cache, message_binary(BYTES_EMPTY), message_binary(KEY_OPEN_END));
    } else if (request->descriptor == &v3lockpb__lock_request__descriptor) {
        drop_lock_keys(cache, ((const V3lockpb__LockRequest *)message)->name);
    } else if (request->descriptor == &v3lockpb__unlock_request__descriptor) {
        drop_range(cache, ((const V3lockpb__UnlockRequest *)message)->key, message_binary(BYTES_EMPTY));
    } else if (request->descriptor == &v3electionpb__campaign_request__descriptor) {
        drop_lock_keys(cache, ((const V3electionpb__CampaignRequest *)message)->name);
    } else if (request->descriptor == &v3electionpb__leader_key__descriptor) { /* in Proclaim and Resign */
        drop_range(cache, ((const V3electionpb__LeaderKey *)message)->key, message_binary(BYTES_EMPTY));
    }
}

void read_cache_on_write(struct read_cache *cache, const ProtobufCMessage *request)
{
    message_visit((ProtobufCMessage *)(uintptr_t)request, drop_changed, cache);
}

void read_cache_on_written(struct read_cache *cache, struct bytes response)
{
    int64_t revision = read_cache_revision(response);
    if (revision > cache->written) cache->written = revision;
}

void read_cache_on_compacted(struct read_cache *cache, int64_t revision)
{
    struct entry *entry, *next;
    if (revision <= cache->compacted) return;
    cache->compacted = revision;
    for (entry = TAILQ_FIRST(&cache->used); entry != NULL; entry = next) {
        next = TAILQ_NEXT(entry, used);
        if (entry->revision > 0 && entry->revision < revision) drop(cache, entry);
    }
}
