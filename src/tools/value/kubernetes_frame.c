/* Reads the frame in which an API server stores an object with --storage-compression-config, since Kubernetes 1.38:
 *
 *     "\0k8s"  algorithm (1 byte)  CRC-32C of all other bytes (4 bytes, little-endian)  body
 *
 * With algorithm 0, the body is the object. With algorithm 1, it is the object's size as a varint, and then the object
 * in raw DEFLATE. Encryption, if any, is applied to the whole frame. */
#include "tools/value/kubernetes.h"

#include "base/crc32c.h"
#include "base/wire.h"
#include "tools/value/value.h"

#include <endian.h>

#define ZLIB_CONST
#include <zlib.h>

enum { ALGORITHM_OFFSET = 4, CHECKSUM_OFFSET = 5, BODY_OFFSET = 9 };
enum { ALGORITHM_STORED, ALGORITHM_DEFLATE };

static bool has_right_checksum(struct bytes frame)
{
    uint32_t stored;
    memcpy(&stored, frame.data + CHECKSUM_OFFSET, sizeof(stored));
    uint32_t of_head = crc32c(0, frame.data, CHECKSUM_OFFSET);
    return le32toh(stored) == crc32c(of_head, frame.data + BODY_OFFSET, frame.size - BODY_OFFSET);
}

/* Returns false unless the stream has exactly the declared size, and ends with the body. */
static bool inflate_body(struct bytes body, struct buf *plain)
{
    struct wire_reader reader = wire_reader_of(body);
    uint64_t size = 0;
    if (!wire_next_varint(&reader, &size) || size == 0 || size > VALUE_UNPACKED_MAX) return false;

    z_stream stream = {.next_in = reader.rest.data,
                       .avail_in = (uInt)reader.rest.size,
                       .next_out = buf_reserve(plain, size),
                       .avail_out = (uInt)size};
    int status = inflateInit2(&stream, -MAX_WBITS);
    if (status == Z_OK) status = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    plain->size += size - stream.avail_out;
    return status == Z_STREAM_END && stream.avail_in == 0 && stream.avail_out == 0;
}

const char *kubernetes_unframe(struct bytes frame, struct buf *plain)
{
    if (frame.size < BODY_OFFSET) return "a damaged Kubernetes object: its compression frame is truncated";
    uint8_t algorithm = frame.data[ALGORITHM_OFFSET];
    struct bytes body = bytes_skip(frame, BODY_OFFSET);
    bool is_read = algorithm == ALGORITHM_DEFLATE ? inflate_body(body, plain) : algorithm == ALGORITHM_STORED;
    if (algorithm != ALGORITHM_DEFLATE) buf_append_bytes(plain, body);

    if (!has_right_checksum(frame)) return "a damaged Kubernetes object: its checksum is wrong";
    if (algorithm > ALGORITHM_DEFLATE)
        return "a Kubernetes object that is compressed with an unknown algorithm";
    return is_read ? NULL : "a damaged Kubernetes object: it cannot be decompressed";
}
