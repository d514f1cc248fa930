/* wire: encodes and decodes the protobuf wire format by hand.
 *
 * Most messages are encoded and decoded by protobuf-c. This module is for encoded bytes that are inserted
 * into a larger message without decoding them, such as a stored KeyValue in a RangeResponse or a client's
 * PutRequest in an InternalRaftRequest, and for the small, frequent messages of the log (Entry, HardState).
 * The format is described in protobuf's encoding guide.
 *
 * Readers never read past their input. They set `failed` if it is malformed.
 */
#ifndef BASE_WIRE_H
#define BASE_WIRE_H

#include "base/buf.h"

enum wire_type {
    WIRE_VARINT = 0,
    WIRE_FIXED64 = 1,
    WIRE_LENGTH = 2, /* length-delimited: bytes, strings, messages and packed arrays */
    WIRE_FIXED32 = 5,
};

enum { WIRE_VARINT_MAX = 10 };

static inline size_t wire_varint_size(uint64_t value)
{
    return value == 0 ? 1 : (size_t)(64 - __builtin_clzll(value) + 6) / 7;
}

/* Writes to `at`, which must have room for WIRE_VARINT_MAX bytes, and returns the end. */
static inline uint8_t *wire_varint_put(uint8_t *at, uint64_t value)
{
    while (value >= 0x80) {
        *at++ = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    *at++ = (uint8_t)value;
    return at;
}

void wire_varint(struct buf *out, uint64_t value);
static inline void wire_tag(struct buf *out, uint32_t field, enum wire_type type)
{
    wire_varint(out, (uint64_t)field << 3 | (uint64_t)type);
}
/* Appends the beginning of a length-delimited field, whose `size` bytes must follow. */
static inline void wire_length_prefix(struct buf *out, uint32_t field, size_t size)
{
    uint8_t *at = wire_varint_put(buf_reserve(out, 2 * WIRE_VARINT_MAX), (uint64_t)field << 3 | WIRE_LENGTH);
    out->size = (size_t)(wire_varint_put(at, size) - out->data);
}
/* Appends a varint field. Proto3 omits zeros; use the _nonzero form for that. Negative int64 values are
 * encoded as 64-bit two's complement. */
void wire_uint_field(struct buf *out, uint32_t field, uint64_t value);
static inline void wire_uint_field_nonzero(struct buf *out, uint32_t field, uint64_t value)
{
    if (value != 0) wire_uint_field(out, field, value);
}
void wire_bytes_field(struct buf *out, uint32_t field, struct bytes value);
static inline void wire_bytes_field_nonempty(struct buf *out, uint32_t field, struct bytes value)
{
    if (value.size > 0) wire_bytes_field(out, field, value);
}
/* The number of bytes that wire_bytes_field and wire_uint_field write. */
static inline size_t wire_bytes_field_size(uint32_t field, size_t size)
{
    return wire_varint_size((uint64_t)field << 3) + wire_varint_size(size) + size;
}
static inline size_t wire_uint_field_size(uint32_t field, uint64_t value)
{
    return wire_varint_size((uint64_t)field << 3) + wire_varint_size(value);
}
/* Appends a length-delimited field. Write its content between the two calls, and pass the result of begin to
 * end, which sets the length. */
size_t wire_message_begin(struct buf *out, uint32_t field);
void wire_message_end(struct buf *out, size_t mark);

struct wire_reader {
    struct bytes rest;
    bool failed;
};

struct wire_field {
    uint32_t number;
    enum wire_type type;
    uint64_t value;     /* WIRE_VARINT, WIRE_FIXED64 and WIRE_FIXED32 */
    struct bytes bytes; /* WIRE_LENGTH; points into the input */
};

static inline struct wire_reader wire_reader_of(struct bytes input)
{
    return (struct wire_reader){.rest = input};
}
/* Reads the next field. Returns false at the end and if the input is malformed; then reader->failed is
 * set. */
static inline bool wire_next(struct wire_reader *reader, struct wire_field *field);
/* Reads a varint without a tag, as in packed arrays. Returns false like wire_next. */
static inline bool wire_next_varint(struct wire_reader *reader, uint64_t *value);

/* ---- Private. The reading is inline, so that a parser's loop keeps the reader and the field in registers. ---- */

static inline bool wire_next_long_varint(struct wire_reader *reader, uint64_t *value)
{
    uint64_t result = 0;
    for (size_t i = 0; i < reader->rest.size && i < WIRE_VARINT_MAX; i++) {
        uint8_t byte = reader->rest.data[i];
        if (i == 9 && byte > 1) break; /* does not fit in 64 bits */
        result |= (uint64_t)(byte & 0x7f) << (7 * i);
        if (byte < 0x80) {
            reader->rest = bytes_of(reader->rest.data + i + 1, reader->rest.size - i - 1);
            *value = result;
            return true;
        }
    }
    reader->failed = reader->failed || reader->rest.size > 0;
    return false;
}

/* Most varints have a single byte. */
static inline bool wire_next_varint(struct wire_reader *reader, uint64_t *value)
{
    if (reader->rest.size == 0 || reader->rest.data[0] >= 0x80) return wire_next_long_varint(reader, value);
    *value = reader->rest.data[0];
    reader->rest = bytes_of(reader->rest.data + 1, reader->rest.size - 1);
    return true;
}

static inline bool wire_next_bytes(struct wire_reader *reader, size_t size, struct bytes *taken)
{
    if (size > reader->rest.size) {
        reader->failed = true;
        return false;
    }
    *taken = bytes_of(reader->rest.data, size);
    reader->rest = bytes_of(reader->rest.data + size, reader->rest.size - size);
    return true;
}

static inline uint64_t wire_little_endian(struct bytes bytes)
{
    uint64_t value = 0;
    for (size_t i = bytes.size; i > 0; i--) value = value << 8 | bytes.data[i - 1];
    return value;
}

static inline bool wire_next(struct wire_reader *reader, struct wire_field *field)
{
    uint64_t tag, length;
    if (reader->failed || reader->rest.size == 0 || !wire_next_varint(reader, &tag)) return false;
    *field = (struct wire_field){.number = (uint32_t)(tag >> 3), .type = (enum wire_type)(tag & 7)};
    bool ok = tag >> 3 != 0 && tag >> 3 < (1u << 29);
    if (ok) {
        switch (field->type) {
        case WIRE_VARINT:
            ok = wire_next_varint(reader, &field->value);
            break;
        case WIRE_LENGTH:
            ok = wire_next_varint(reader, &length) && wire_next_bytes(reader, length, &field->bytes);
            break;
        case WIRE_FIXED64:
        case WIRE_FIXED32:
            ok = wire_next_bytes(reader, field->type == WIRE_FIXED64 ? 8 : 4, &field->bytes);
            field->value = ok ? wire_little_endian(field->bytes) : 0;
            break;
        default:
            ok = false; /* groups are not used in these protocols */
        }
    }
    if (!ok) reader->failed = true;
    return ok;
}

#endif
