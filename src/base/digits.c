#include "base/digits.h"

void digits_int(struct buf *out, int64_t value)
{
    if (value < 0) buf_append_byte(out, '-');
    digits_uint(out, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

void digits_uint(struct buf *out, uint64_t value)
{
    enum { DIGITS_MAX = 20, DECIMAL = 10 };
    uint8_t digits[DIGITS_MAX];
    size_t first = DIGITS_MAX;
    do {
        digits[--first] = (uint8_t)('0' + value % DECIMAL);
        value /= DECIMAL;
    } while (value != 0);
    buf_append(out, digits + first, DIGITS_MAX - first);
}

void digits_hex_escapes(struct buf *out, struct bytes bytes)
{
    enum { ESCAPE_SIZE = 4 };
    static const uint8_t hex[] = "0123456789abcdef";
    uint8_t *end = buf_reserve(out, bytes.size * ESCAPE_SIZE);
    for (size_t i = 0; i < bytes.size; i++) {
        const uint8_t escape[ESCAPE_SIZE] = {'\\', 'x', hex[bytes.data[i] >> 4], hex[bytes.data[i] & 15]};
        memcpy(end + i * ESCAPE_SIZE, escape, ESCAPE_SIZE);
    }
    out->size += bytes.size * ESCAPE_SIZE;
}
