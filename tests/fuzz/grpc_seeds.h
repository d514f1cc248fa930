/* grpc_seeds: messages for the seeds of the targets on both sides of gRPC. */
#ifndef TESTS_FUZZ_GRPC_SEEDS_H
#define TESTS_FUZZ_GRPC_SEEDS_H

#include "base/buf.h"
#include "grpc/grpc_frame.h"

/* Appends a message of `size` zeros, with its prefix. */
static inline void seed_message(struct buf *out, size_t size, bool is_packed)
{
    struct buf zeros = {0}, packed = {0};
    for (size_t i = 0; i < size; i++) buf_append_byte(&zeros, 0);
    const struct grpc_part content = grpc_part_of_bytes(buf_bytes(&zeros));
    if (is_packed) grpc_gzip_compress(&content, 1, &packed);
    const struct bytes message = buf_bytes(is_packed ? &packed : &zeros);
    uint8_t prefix[GRPC_PREFIX_SIZE];
    grpc_frame_prefix(prefix, message.size, is_packed);
    buf_append(out, prefix, sizeof(prefix));
    buf_append_bytes(out, message);
    buf_deinit(&zeros);
    buf_deinit(&packed);
}

#endif
