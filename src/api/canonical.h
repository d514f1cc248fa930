/* canonical: reads protobuf as etcd's Go code does, and gives each message a single encoding.
 *
 * Protobuf has many encodings for one message, and decoders disagree about the odd ones. To etcd they mean:
 *
 *     a field sent twice          the last value; for a message, all values merged
 *     a oneof sent twice          the last member, never merged
 *     a varint                    its low 64 bits, in up to ten bytes; for an enum, a 32-bit field and a
 *                                 field number, the low 32 bits; for a bool, whether it is not zero
 *     repeated numbers            packed and single ones, in the order of their arrival
 *     an unknown field or group   nothing
 *     a wrong wire type           an error
 *
 * The canonical encoding is the one that etcd writes, and about which all decoders agree: fields in the order
 * of their numbers, each once, the shortest varints, and no default values. It has no unknown fields either,
 * because a newer member might know them. Nearly all clients send it.
 *
 * Strings are any bytes, as in etcd. Fields of a fixed size may only be unknown ones: etcd's messages have
 * none. Thread-safe.
 */
#ifndef API_CANONICAL_H
#define API_CANONICAL_H

#include "base/error.h"
#include "base/wire.h"

#include <protobuf-c/protobuf-c.h>

struct canonical_limits {
    unsigned depth;          /* how deeply messages may be nested */
    uint64_t fields;         /* the most fields, counting nested messages */
    bool refuses_zero_bytes; /* a zero byte in a string is an error */
};

struct canonical_verdict {
    bool is_noncanonical; /* the encoding is not the canonical one */
    bool has_zero_byte;   /* some string contains a zero byte */
};

/* Checks a message in one pass, without allocating. Errors have etcd's texts, such as "proto: wrong wireType
 * = 0 for field Key". They are ERROR_INVALID, or ERROR_LIMIT for the depth and the number of fields. */
struct error *canonical_check(const ProtobufCMessageDescriptor *descriptor, struct bytes message,
                              const struct canonical_limits *limits, struct canonical_verdict *verdict)
    __attribute__((warn_unused_result));

/* Appends the canonical encoding of a message that has passed the check. Each zero byte in a string is
 * written as `zero`, unless that is NULL. */
void canonical_write(struct buf *out, const ProtobufCMessageDescriptor *descriptor, struct bytes message,
                     const char *zero);

/* Like wire_next, but accepts every encoding that etcd accepts, and skips groups. Use it for log entries and
 * database rows, where etcd stores a client's unknown fields unchanged. */
bool canonical_next(struct wire_reader *reader, struct wire_field *field);
/* The last value of a length-delimited field; empty if there is none. It points into `message`. */
struct bytes canonical_field(struct bytes message, uint32_t number);

#endif
