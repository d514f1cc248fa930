/* transport_memory: a transport whose other end is the caller, for tests and fuzzing. transport_memory_feed()
 * provides the input, and a buffer receives the output.
 */
#ifndef TESTS_UNIT_TRANSPORT_MEMORY_H
#define TESTS_UNIT_TRANSPORT_MEMORY_H

#include "base/buf.h"
#include "net/transport.h"

struct transport *transport_memory_new(struct loop *loop)
    __attribute__((returns_nonnull, warn_unused_result));
/* Delivers bytes as input. The transport must be open and reading. */
void transport_memory_feed(struct transport *transport, struct bytes bytes);
/* Closes the transport as if the peer had closed the connection. */
void transport_memory_end(struct transport *transport);
/* Appends all output to `sink`, which is borrowed. NULL discards the output. */
void transport_memory_sink(struct transport *transport, struct buf *sink);
/* Accepts `capacity` more bytes of output and then blocks, to simulate a slow reader. SIZE_MAX: no limit. */
void transport_memory_limit(struct transport *transport, size_t capacity);

#endif
