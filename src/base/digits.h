/* digits: appends numbers as text. For long outputs, where printf would take most of the time. */
#ifndef BASE_DIGITS_H
#define BASE_DIGITS_H

#include "base/buf.h"

/* In decimal. */
void digits_int(struct buf *out, int64_t value);
void digits_uint(struct buf *out, uint64_t value);
/* Appends each byte as \xNN, in lower case. */
void digits_hex_escapes(struct buf *out, struct bytes bytes);

#endif
