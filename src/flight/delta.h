/* delta: a protobuf message as its difference from an earlier one.
 *
 * A delta is in protobuf's wire format, with the message's own field numbers. It has only the fields that differ:
 *
 *     number     a varint: the difference, in zigzag coding
 *     string     the new one
 *     message    its delta; or a varint, if it is gone
 *     repeated   the new count; then for each element that differs, how many are passed over before it, and its value
 *                as above
 *
 * So a reader skips the fields of later releases. Bytes, floats and oneofs are not supported. */
#ifndef FLIGHT_DELTA_H
#define FLIGHT_DELTA_H

#include "base/arena.h"
#include "base/buf.h"

#include <protobuf-c/protobuf-c.h>

enum { DELTA_ELEMENTS_MAX = 128 }; /* a repeated field is truncated to this many elements */

static inline uint64_t delta_zigzag(uint64_t difference)
{
    return difference << 1 ^ (0 - (difference >> 63));
}

static inline uint64_t delta_unzigzag(uint64_t coded)
{
    return coded >> 1 ^ (0 - (coded & 1));
}

/* Appends the delta from `before` to `now`, which is empty if they are equal. A NULL `before` stands for an
 * empty message. */
void delta_encode(struct buf *out, const ProtobufCMessage *before, const ProtobufCMessage *now);
/* Changes the message in place, with new parts from `arena`. Returns false if the delta is malformed; the message is
 * then still valid. */
bool delta_apply(ProtobufCMessage *message, struct bytes delta, struct arena *arena);

#endif
