#include "server/proxy/keyspace.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/message_visit.h"

#include "rpc.pb-c.h"
#include "usage.pb-c.h"
#include "v3election.pb-c.h"
#include "v3lock.pb-c.h"

#include <stddef.h>

/* A message field that holds a key, and the field for the end of the range if the message has one. */
struct key_field {
    const ProtobufCMessageDescriptor *message;
    size_t key;
    size_t range_end;    /* 0: none; a range_end is never at offset 0 */
    bool empty_is_first; /* an empty key stands for the smallest key */
    bool is_name;        /* the field is a prefix or names a lock or an election, so it may be empty */
};

#define SINGLE(name, type, key_)                                                                             \
    {                                                                                                        \
        .message = &name##__descriptor, .key = offsetof(type, key_)                                          \
    }
#define NAME(name_, type)                                                                                    \
    {                                                                                                        \
        .message = &name_##__descriptor, .key = offsetof(type, name), .is_name = true                        \
    }
#define RANGE(name, type, ...)                                                                               \
    {                                                                                                        \
        .message = &name##__descriptor, .key = offsetof(type, key), .range_end = offsetof(type, range_end),  \
        __VA_ARGS__                                                                                          \
    }

static const struct key_field requests[] = {
    RANGE(etcdserverpb__range_request, Etcdserverpb__RangeRequest),
    RANGE(etcdserverpb__delete_range_request, Etcdserverpb__DeleteRangeRequest),
    RANGE(etcdserverpb__compare, Etcdserverpb__Compare),
    RANGE(etcdserverpb__watch_create_request, Etcdserverpb__WatchCreateRequest, .empty_is_first = true),
    SINGLE(etcdserverpb__put_request, Etcdserverpb__PutRequest, key),
    NAME(v3lockpb__lock_request, V3lockpb__LockRequest),
    SINGLE(v3lockpb__unlock_request, V3lockpb__UnlockRequest, key),
    NAME(v3electionpb__campaign_request, V3electionpb__CampaignRequest),
    NAME(v3electionpb__leader_request, V3electionpb__LeaderRequest),
    NAME(v3electionpb__leader_key, V3electionpb__LeaderKey),
    SINGLE(v3electionpb__leader_key, V3electionpb__LeaderKey, key),
    {&cetcdpb__usage_request__descriptor, offsetof(Cetcdpb__UsageRequest, prefix), .is_name = true},
};

static const struct key_field responses[] = {
    SINGLE(mvccpb__key_value, Mvccpb__KeyValue, key),
    SINGLE(v3lockpb__lock_response, V3lockpb__LockResponse, key),
    NAME(v3electionpb__leader_key, V3electionpb__LeaderKey),
    SINGLE(v3electionpb__leader_key, V3electionpb__LeaderKey, key),
};

static ProtobufCBinaryData *binary_at(ProtobufCMessage *message, size_t offset)
{
    return (ProtobufCBinaryData *)(void *)((char *)message + offset);
}

/* ---- requests ---- */

struct prefixing {
    struct bytes prefix;
    struct arena *arena;
};

struct bytes keyspace_key(struct bytes prefix, struct bytes key, struct arena *arena)
{
    uint8_t *data = arena_alloc(arena, prefix.size + key.size);
    bytes_copy(data, prefix);
    bytes_copy(data + prefix.size, key);
    return bytes_of(data, prefix.size + key.size);
}

struct bytes keyspace_range_end(struct bytes prefix, struct bytes range_end, struct arena *arena)
{
    if (range_end.size == 0) return range_end;
    return key_is_open_end(range_end) ? key_prefix_end(prefix, arena)
                                      : keyspace_key(prefix, range_end, arena);
}

static void add_prefix_to_field(const struct prefixing *prefixing, const struct key_field *field,
                                ProtobufCMessage *message)
{
    ProtobufCBinaryData *key = binary_at(message, field->key);
    if (key->len == 0 && field->empty_is_first) *key = message_binary(KEY_OPEN_END);
    if (key->len == 0 && !field->is_name) return;
    *key = message_binary(keyspace_key(prefixing->prefix, message_bytes(*key), prefixing->arena));
    if (field->range_end == 0) return;
    ProtobufCBinaryData *end = binary_at(message, field->range_end);
    *end = message_binary(keyspace_range_end(prefixing->prefix, message_bytes(*end), prefixing->arena));
}

static void add_prefix(void *context, ProtobufCMessage *message)
{
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++)
        if (requests[i].message == message->descriptor) add_prefix_to_field(context, &requests[i], message);
}

void keyspace_add_prefix(struct bytes prefix, ProtobufCMessage *request, struct arena *arena)
{
    struct prefixing prefixing = {prefix, arena};
    if (prefix.size > 0) message_visit(request, add_prefix, &prefixing);
}

/* ---- responses ---- */

static bool strip(struct bytes prefix, ProtobufCBinaryData *key)
{
    if (key->len < prefix.size || memcmp(key->data, prefix.data, prefix.size) != 0) return false;
    *key = (ProtobufCBinaryData){.len = key->len - prefix.size, .data = key->data + prefix.size};
    return true;
}

static void remove_prefix(void *context, ProtobufCMessage *message)
{
    const struct bytes *prefix = context;
    for (size_t i = 0; i < sizeof(responses) / sizeof(responses[0]); i++)
        if (responses[i].message == message->descriptor)
            (void)strip(*prefix, binary_at(message, responses[i].key));
    if (message->descriptor != &etcdserverpb__lease_time_to_live_response__descriptor) return;
    Etcdserverpb__LeaseTimeToLiveResponse *lease = (Etcdserverpb__LeaseTimeToLiveResponse *)message;
    size_t kept = 0;
    for (size_t i = 0; i < lease->n_keys; i++)
        if (strip(*prefix, &lease->keys[i])) lease->keys[kept++] = lease->keys[i];
    lease->n_keys = kept;
}

void keyspace_remove_prefix(struct bytes prefix, ProtobufCMessage *response)
{
    if (prefix.size > 0) message_visit(response, remove_prefix, &prefix);
}
