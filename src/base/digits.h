/* digits: appends numbers as text. For long outputs, where printf would take most of the time. */
#ifndef BASE_DIGITS_H
#define BASE_DIGITS_H

#include "base/buf.h"

/* In decimal. */
void digits_int(struct buf *out, int64_t value);
void digits_uint(struct buf *out, uint64_t value);
/* Like digits_uint, with a point before the last `places` digits: 5 with 2 places is "0.05". At most 20 places. */
void digits_fixed(struct buf *out, uint64_t value, unsigned places);
/* Appends each byte as \xNN, in lower case. */
void digits_hex_escapes(struct buf *out, struct bytes bytes);

#endif
