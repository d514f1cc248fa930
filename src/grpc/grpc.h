/* grpc: what client and server share: metadata, message parts and small text formats. Status codes are in
 * base/grpc_code.h.
 *
 * Protocol: "gRPC over HTTP2" (PROTOCOL-HTTP2.md of the gRPC project).
 */
#ifndef GRPC_GRPC_H
#define GRPC_GRPC_H

#include "base/arena.h"
#include "base/blob.h"
#include "base/buf.h"
#include "base/grpc_code.h"

/* Keys are lower case. For keys that end in "-bin", `value` holds the decoded bytes on both sides. */
struct grpc_metadata {
    struct bytes key;
    struct bytes value;
};

/* One part of an outgoing message. If there is a blob, `bytes` lies in it, and the call takes over one
 * reference. Otherwise the bytes must stay valid until the call is over, such as static text or memory in the
 * call's arena. */
struct grpc_part {
    struct bytes bytes;
    struct blob *blob;
};

/* Makes a part of the whole blob and hands over the caller's reference. */
static inline struct grpc_part grpc_part_of_blob(struct blob *blob)
{
    return (struct grpc_part){.bytes = blob_bytes(blob), .blob = blob};
}

static inline struct grpc_part grpc_part_of_bytes(struct bytes bytes)
{
    return (struct grpc_part){.bytes = bytes};
}

static inline void grpc_parts_unref(const struct grpc_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++) blob_unref(parts[i].blob);
}

enum {
    GRPC_PREFIX_SIZE = 5, /* compressed flag, then the length as 32 bits in big-endian order */
    GRPC_DEFAULT_RECEIVE_LIMIT = 4194304, /* maximum bytes of one message */
};
#define GRPC_DEFAULT_SEND_LIMIT ((size_t)2147483647)

/* Encodes grpc-message: '%' and every byte outside ' '..'~' become %XX. */
void grpc_percent_encode(struct buf *out, struct bytes text);
/* Leaves malformed escapes as they are. */
void grpc_percent_decode(struct buf *out, struct bytes text);

/* Parses grpc-timeout: 1 to 8 digits and one of the units H M S m u n. On failure `reason` receives grpc-go's
 * text. */
bool grpc_timeout_parse(struct bytes text, int64_t *nanoseconds, struct buf *reason);
/* `out` needs at least 16 bytes. Returns the length. */
size_t grpc_timeout_format(char *out, int64_t nanoseconds);

#endif
