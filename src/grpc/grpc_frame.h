/* grpc_frame: the length-prefixed messages in a gRPC stream, and their compression. Internal to src/grpc.
 *
 *     +------------+----------------------+---------...
 *     | compressed | length, big-endian   | message
 *     | 1 byte     | 4 bytes              | length bytes
 *     +------------+----------------------+---------...
 *
 * DATA frames may split a message anywhere. A message that arrives whole is returned in place, without a
 * copy. A split one is gathered in a buffer that grows with the data received, not with the announced length.
 */
#ifndef GRPC_GRPC_FRAME_H
#define GRPC_GRPC_FRAME_H

#include "base/buf.h"
#include "grpc/grpc.h"

/* Ready when zero-initialized. */
struct grpc_frame_reader {
    uint8_t prefix[GRPC_PREFIX_SIZE];
    uint8_t prefix_size; /* bytes of the prefix received so far */
    struct buf body;     /* the part of a split message received so far */
};

enum grpc_frame_result {
    GRPC_FRAME_MORE,      /* all input was consumed; the message is incomplete */
    GRPC_FRAME_MESSAGE,   /* *message is valid until the next call, and only as long as the input is */
    GRPC_FRAME_TOO_LARGE, /* longer than the limit; the stream cannot be read any further */
};

void grpc_frame_reader_deinit(struct grpc_frame_reader *reader);
/* Drops any partial message and frees a large buffer. */
void grpc_frame_reader_reset(struct grpc_frame_reader *reader);
/* Consumes *input up to the end of one message. */
enum grpc_frame_result grpc_frame_next(struct grpc_frame_reader *reader, struct bytes *input, size_t limit,
                                       struct bytes *message, bool *compressed);
/* The announced length of the message being read; 0 if there is none. */
size_t grpc_frame_length(const struct grpc_frame_reader *reader);
/* Returns true in the middle of a message. */
static inline bool grpc_frame_is_partial(const struct grpc_frame_reader *reader)
{
    return reader->prefix_size > 0;
}

/* Returns the message length that a prefix announces. */
size_t grpc_frame_announced(const uint8_t prefix[GRPC_PREFIX_SIZE]);
void grpc_frame_prefix(uint8_t prefix[GRPC_PREFIX_SIZE], size_t length, bool compressed);

enum grpc_gzip_result { GRPC_GZIP_OK, GRPC_GZIP_TOO_LARGE, GRPC_GZIP_MALFORMED };

/* Appends the decompressed content, at most `limit` bytes. */
enum grpc_gzip_result grpc_gzip_decompress(struct bytes input, size_t limit, struct buf *out);
void grpc_gzip_compress(const struct grpc_part *parts, size_t count, struct buf *out);
/* The same in about a third of the time, with a larger result. */
void grpc_gzip_compress_fast(struct bytes input, struct buf *out);

#endif
