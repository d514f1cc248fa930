/* borrow: decodes the most frequent requests, without copying their keys and values.
 *
 * protobuf-c copies every bytes field. For a put or a transaction, that is nearly the whole request. This decoder
 * builds the same structs, but their bytes fields point into the input. It is small because it reads only checked,
 * canonical input (canonical.h), and only the field types of these requests. Use it through message.h.
 */
#ifndef API_BORROW_H
#define API_BORROW_H

#include "base/arena.h"

#include <protobuf-c/protobuf-c.h>

bool borrow_can_decode(const ProtobufCMessageDescriptor *descriptor);
/* Decodes a canonically encoded request. The result is allocated in `arena` and points into `canonical`,
 * which must stay valid. */
ProtobufCMessage *borrow_decode(const ProtobufCMessageDescriptor *descriptor, struct bytes canonical,
                                struct arena *arena) __attribute__((returns_nonnull));

#endif
