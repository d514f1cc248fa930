/* message: converts protobuf messages between bytes and structs.
 *
 * protobuf-c decodes nested messages recursively without a limit: a TxnRequest of 34 kB with nested
 * transactions overflows the stack. It reads some odd encodings differently from etcd. And it stores strings
 * as C strings, so that "root\0x" would become "root". So all external data must be decoded with the
 * functions here. They check the bytes and give protobuf-c only their canonical encoding (canonical.h).
 *
 * Strings need not be UTF-8.
 *
 * Thread-safe, but an arena may be used by only one thread at a time.
 */
#ifndef API_MESSAGE_H
#define API_MESSAGE_H

#include "base/arena.h"
#include "base/blob.h"
#include "base/buf.h"
#include "base/error.h"

#include <protobuf-c/protobuf-c.h>

/* Stands for a zero byte in a decoded string, as in Modified UTF-8. This is for showing the string:
 * message_pack does not turn it back, and what needs the exact bytes reads the encoded message. */
#define MESSAGE_ZERO "\xc0\x80"

/* Maximum depth of nested messages in a client's request. A member of an earlier release stops at an entry
 * that is deeper. etcd's limit of 128 operations restricts transactions similarly. */
enum { MESSAGE_DEPTH_MAX = 100 };

/* Maximum number of fields in a client's request, in all its messages together. Two bytes are enough for a
 * field, and a field can be an empty message that takes over a hundred bytes of memory. So a limit on the
 * request's size is not sufficient. This one keeps the memory below about 30 MB. An operation in a
 * transaction has about five fields. */
enum { MESSAGE_REQUEST_FIELDS_MAX = 1 << 17 };

/* Decodes `bytes` into a message in `arena`; do not free it separately. Returns NULL if the bytes are
 * malformed, and sets *error (may be NULL) to etcd's text, such as "proto: wrong wireType = 0 for field Key".
 * etcd's gRPC servers put "grpc: error unmarshalling request: " in front and send it with code Internal. */
ProtobufCMessage *message_unpack(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes,
                                 struct arena *arena, struct error **error)
    __attribute__((warn_unused_result));
/* The same for requests of untrusted clients, with the limits above. If *bytes is not the canonical encoding,
 * it is replaced by that, in `arena`. Strings with a zero byte are refused, except in requests of the Auth
 * service, whose names and passwords the server reads from *bytes. */
ProtobufCMessage *message_unpack_request(const ProtobufCMessageDescriptor *descriptor, struct bytes *bytes,
                                         struct arena *arena, struct error **error)
    __attribute__((warn_unused_result));
/* Like message_unpack, but the result may point into `bytes`, which must therefore outlive it. This saves a
 * copy of each value. */
ProtobufCMessage *message_borrow(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes,
                                 struct arena *arena, struct error **error)
    __attribute__((warn_unused_result));
/* The owner of short-lived input. `keep` returns the same bytes in memory that lasts; NULL: they last already. */
struct message_lender {
    struct bytes (*keep)(void *context, struct bytes bytes);
    void *context;
};
/* Like message_unpack_request, but the result may point into the new *bytes. The lender is asked to keep the input only
 * if that is valid and canonical. */
ProtobufCMessage *message_borrow_request(const ProtobufCMessageDescriptor *descriptor, struct bytes *bytes,
                                         struct message_lender lender, struct arena *arena,
                                         struct error **error) __attribute__((warn_unused_result));
/* Only makes the check of message_unpack. */
struct error *message_check(const ProtobufCMessageDescriptor *descriptor, struct bytes bytes)
    __attribute__((warn_unused_result));

/* Appends the encoded message. The encoding is the canonical one. */
void message_pack(struct buf *out, const ProtobufCMessage *message);
/* Returns the encoded message as a blob, whose reference the caller owns. */
struct blob *message_blob(const ProtobufCMessage *message)
    __attribute__((returns_nonnull, warn_unused_result));

/* Creates a message in `arena` with all fields at their defaults. */
ProtobufCMessage *message_new(const ProtobufCMessageDescriptor *descriptor, struct arena *arena)
    __attribute__((returns_nonnull));
/* A deep copy in `arena`. */
ProtobufCMessage *message_copy(const ProtobufCMessage *message, struct arena *arena)
    __attribute__((returns_nonnull));

/* The size of a value of this type in a message's struct, and in the array of a repeated field. */
size_t message_element_size(ProtobufCType type);

/* Convert between bytes and protobuf-c's binary data, without copying. */
static inline struct bytes message_bytes(ProtobufCBinaryData data)
{
    return (struct bytes){data.data, data.len};
}
static inline ProtobufCBinaryData message_binary(struct bytes bytes)
{
    return (ProtobufCBinaryData){.len = bytes.size, .data = (uint8_t *)(uintptr_t)bytes.data};
}

#endif
