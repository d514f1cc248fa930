#include "base/digits.h"

#include <assert.h>

void digits_int(struct buf *out, int64_t value)
{
    if (value < 0) buf_append_byte(out, '-');
    digits_uint(out, value < 0 ? 0 - (uint64_t)value : (uint64_t)value);
}

void digits_uint(struct buf *out, uint64_t value)
{
    digits_fixed(out, value, 0);
}

void digits_fixed(struct buf *out, uint64_t value, unsigned places)
{
    enum { DIGITS_MAX = 20, DECIMAL = 10 };
    assert(places <= DIGITS_MAX);
    uint8_t text[sizeof("0.") + DIGITS_MAX];
    size_t first = sizeof(text);
    for (unsigned written = 0; value > 0 || written <= places; written++, value /= DECIMAL) {
        if (places > 0 && written == places) text[--first] = '.';
        text[--first] = (uint8_t)('0' + value % DECIMAL);
    }
    buf_append(out, text + first, sizeof(text) - first);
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
