#include "api/message.h"

#include "api/borrow.h"
#include "api/canonical.h"

#include <assert.h>

/* Limits for messages that servers wrote. A member cannot go on without an entry that it cannot decode, and
 * etcd lets transactions nest as deep as --max-txn-ops, each with two messages. */
static const struct canonical_limits server_limits = {.depth = 2 * 1024 + 2, .fields = UINT64_MAX};

struct error *message_check(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes)
{
    struct canonical_verdict verdict;
    return canonical_check(descriptor, bytes, &server_limits, &verdict);
}

/* ---- Memory ---- */

static void *allocate(void *arena, size_t size)
{
    return arena_alloc((struct arena *)arena, size);
}

/* Individual allocations are never freed. */
static void release(void *arena, void *memory)
{
    (void)arena;
    (void)memory;
}

/* A protobuf-c allocator that uses an arena. */
static ProtobufCAllocator allocator_of(struct arena *arena)
{
    return (ProtobufCAllocator){.alloc = allocate, .free = release, .allocator_data = arena};
}

/* ---- Decoding and encoding ---- */

static struct bytes rewrite(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes,
                            const char *zero, struct arena *arena)
{
    struct buf out = {0};
    canonical_write(&out, descriptor, bytes, zero);
    return arena_take_bytes(arena, &out);
}

static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes *bytes,
                                struct arena *arena, const struct canonical_limits *limits,
                                const struct message_lender *lender, struct error **error)
{
    struct canonical_verdict verdict;
    struct error *failure = canonical_check(descriptor, *bytes, limits, &verdict);
    ProtobufCMessage *message = NULL;
    if (failure == NULL) {
        static const uint8_t nothing[1];
        ProtobufCAllocator allocator = allocator_of(arena);
        if (verdict.is_noncanonical)
            *bytes = rewrite(descriptor, *bytes, NULL, arena);
        else if (lender != NULL && lender->keep != NULL)
            *bytes = lender->keep(lender->context, *bytes);
        struct bytes safe = verdict.has_zero_byte ? rewrite(descriptor, *bytes, MESSAGE_ZERO, arena) : *bytes;
        message = lender != NULL && borrow_can_decode(descriptor)
                      ? borrow_decode(descriptor, safe, arena)
                      : protobuf_c_message_unpack(descriptor, &allocator, safe.size,
                                                  safe.size > 0 ? safe.data : nothing);
        /* The check accepts a proto2 message without a required field. */
        if (message == NULL)
            failure = error_new(ERROR_INVALID, "proto: %s: cannot parse invalid wire-format data",
                                descriptor->short_name);
    }
    if (error != NULL)
        *error = failure;
    else
        error_free(failure);
    return message;
}

ProtobufCMessage *message_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes,
                                 struct arena *arena, struct error **error)
{
    return unpack(descriptor, &bytes, arena, &server_limits, NULL, error);
}

ProtobufCMessage *message_borrow(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes,
                                 struct arena *arena, struct error **error)
{
    return unpack(descriptor, &bytes, arena, &server_limits, &(const struct message_lender){0}, error);
}

static struct canonical_limits request_limits(const ProtobufCMessageDescriptor *descriptor)
{
    return (struct canonical_limits){
        .depth = MESSAGE_DEPTH_MAX,
        .fields = MESSAGE_REQUEST_FIELDS_MAX,
        .refuses_zero_bytes = strncmp(descriptor->short_name, "Auth", strlen("Auth")) != 0,
    };
}

ProtobufCMessage *message_unpack_request(const ProtobufCMessageDescriptor *descriptor, struct bytes *bytes,
                                         struct arena *arena, struct error **error)
{
    const struct canonical_limits limits = request_limits(descriptor);
    return unpack(descriptor, bytes, arena, &limits, NULL, error);
}

ProtobufCMessage *message_borrow_request(const ProtobufCMessageDescriptor *descriptor, struct bytes *bytes,
                                         struct message_lender lender, struct arena *arena,
                                         struct error **error)
{
    const struct canonical_limits limits = request_limits(descriptor);
    return unpack(descriptor, bytes, arena, &limits, &lender, error);
}

void message_pack(struct buf *out, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *at = buf_reserve(out, size);
    size_t written = protobuf_c_message_pack(message, at);
    assert(written == size);
    out->size += written;
}

struct blob *message_blob(const ProtobufCMessage *message)
{
    struct blob *blob = blob_new(protobuf_c_message_get_packed_size(message));
    protobuf_c_message_pack(message, blob->data);
    return blob;
}

ProtobufCMessage *message_new(const ProtobufCMessageDescriptor *descriptor, struct arena *arena)
{
    ProtobufCMessage *message = (ProtobufCMessage *)arena_alloc(arena, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

ProtobufCMessage *message_copy(const ProtobufCMessage *message, struct arena *arena)
{
    struct buf packed = {0};
    message_pack(&packed, message);
    ProtobufCAllocator allocator = allocator_of(arena);
    static const uint8_t nothing[1];
    ProtobufCMessage *copy = protobuf_c_message_unpack(message->descriptor, &allocator, packed.size,
                                                       packed.size > 0 ? packed.data : nothing);
    assert(copy != NULL);
    buf_deinit(&packed);
    return copy;
}

size_t message_element_size(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_BOOL:
        return sizeof(protobuf_c_boolean);
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
    case PROTOBUF_C_TYPE_ENUM:
        break;
    }
    return sizeof(uint32_t);
}
