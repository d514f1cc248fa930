#include "base/wire.h"

#include <assert.h>

void wire_varint(struct buf *out, uint64_t value)
{
    uint8_t *at = buf_reserve(out, WIRE_VARINT_MAX);
    out->size += (size_t)(wire_varint_put(at, value) - at);
}

/* A tag and the varint after it: a value or a length. */
static void append_head(struct buf *out, uint32_t field, enum wire_type type, uint64_t value)
{
    uint8_t *at = buf_reserve(out, (size_t)2 * WIRE_VARINT_MAX);
    out->size += (size_t)(wire_varint_put(wire_varint_put(at, (uint64_t)field << 3 | type), value) - at);
}

void wire_uint_field(struct buf *out, uint32_t field, uint64_t value)
{
    append_head(out, field, WIRE_VARINT, value);
}

void wire_bytes_field(struct buf *out, uint32_t field, struct bytes value)
{
    append_head(out, field, WIRE_LENGTH, value.size);
    buf_append_bytes(out, value);
}

/* Reserves one byte for the length, which usually suffices. wire_message_end moves a longer content. */
size_t wire_message_begin(struct buf *out, uint32_t field)
{
    append_head(out, field, WIRE_LENGTH, 0);
    return out->size;
}

void wire_message_end(struct buf *out, size_t mark)
{
    assert(mark > 0 && mark <= out->size);
    size_t size = out->size - mark;
    size_t extra = wire_varint_size(size) - 1;
    if (extra > 0) {
        buf_reserve(out, extra);
        memmove(out->data + mark + extra, out->data + mark, size);
        out->size += extra;
    }
    wire_varint_put(out->data + mark - 1, size);
}
