/* read_cache: responses of earlier reads, which answer serializable reads, as in etcd's proxy.
 *
 * An entry is removed when this proxy forwards a write to its range, or as the least recently used one when
 * the cache is full. The cache does not notice what reaches the members in another way, such as a write or
 * the enabling of authentication, so an entry answers only for READ_CACHE_LIFETIME. Linearizable reads always
 * go to a member; their responses are cached for serializable reads.
 *
 * A response can be older than a write that was answered before it arrived. Responses with a lower revision
 * than the last write are therefore not cached.
 */
#ifndef SERVER_PROXY_READ_CACHE_H
#define SERVER_PROXY_READ_CACHE_H

#include "base/blob.h"
#include "base/duration.h"
#include "base/metrics.h"

#include "rpc.pb-c.h"

#define READ_CACHE_LIFETIME SECOND

enum {
    READ_CACHE_ENTRIES_MAX = 2048,
    READ_CACHE_BYTES_MAX = 64 * 1024 * 1024, /* total size of all cached requests and responses */
    READ_CACHE_RESPONSE_MAX = 1024 * 1024,   /* larger responses are not cached */
};

struct read_cache;

struct read_cache_metrics {
    metric_counter hits, misses;
    metric_gauge entries;
};

struct read_cache *read_cache_new(void) __attribute__((returns_nonnull, warn_unused_result));
void read_cache_free(struct read_cache *cache);
struct read_cache_metrics *read_cache_metrics(struct read_cache *cache);

/* Returns the cached response to a serializable read, whose reference the caller owns, or NULL. *compacted is
 * set when the requested revision was compacted through this proxy. */
struct blob *read_cache_find(struct read_cache *cache, const Etcdserverpb__RangeRequest *request, int64_t now,
                             bool *compacted);
/* Caches a member's response, also one to a linearizable read. */
void read_cache_keep(struct read_cache *cache, const Etcdserverpb__RangeRequest *request,
                     struct bytes response, int64_t now);

/* Returns the revision in the header of an encoded response, 0 without a header. */
int64_t read_cache_revision(struct bytes response);

/* Removes the entries that a request of the KV, Lock or Election service, or a LeaseRevokeRequest, may
 * change. Call it when the request arrives, and again when it has been answered. */
void read_cache_on_write(struct read_cache *cache, const ProtobufCMessage *request);
/* Records the revision in the response to a write, so that responses from before that write are not cached. */
void read_cache_on_written(struct read_cache *cache, struct bytes response);
/* Drops the entries for revisions below this one, which a member has compacted. */
void read_cache_on_compacted(struct read_cache *cache, int64_t revision);
void read_cache_clear(struct read_cache *cache);

#endif
