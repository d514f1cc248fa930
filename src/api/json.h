/* json: converts protobuf messages to and from JSON, using their descriptors.
 *
 * There are three dialects:
 *
 *   JSON_GATEWAY   for etcd's HTTP gateway (protobuf's JSON mapping with the names in the .proto files):
 *                  64-bit numbers are strings, enums are names, members of a oneof are normal fields. Input
 *                  may also use lowerCamelCase names.
 *   JSON_GO        what etcdctl -w json prints (Go's encoding/json for the generated structs): 64-bit numbers
 *                  and enums are numbers, and <, > and & are escaped. A oneof is wrapped as in Go:
 *                  {"Response":{"response_put":{...}}}. Output only. Commands whose output differs from the
 *                  message format it themselves.
 *   JSON_READABLE  JSON_GO, but bytes that are valid UTF-8 are text: {"key":"/a"}. Other bytes are in base64
 *                  and have a different name: {"key_base64":"/w=="}. Input has the format of JSON_GATEWAY with the
 *                  same text for bytes.
 *
 * Otherwise bytes are in base64 with padding. Zero fields are omitted, fields are in order of declaration,
 * and there are no blanks.
 *
 * Like etcd's gateway, input is read in two steps: json_scan() checks that it is JSON and finds the end of a
 * value, and json_parse() converts the value to a message. Clients see the errors, so they have the texts of
 * Go's encoding/json and protojson.
 */
#ifndef API_JSON_H
#define API_JSON_H

#include "api/json_scan.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

#include <protobuf-c/protobuf-c.h>

enum json_dialect {
    JSON_GATEWAY,
    JSON_GO,
    JSON_READABLE,
};

/* Appends the message as a JSON object. */
void json_write(struct buf *out, const ProtobufCMessage *message, enum json_dialect dialect);

/* Appends the members of that object without the braces, for printers that add their own members. Returns
 * whether anything was written. */
bool json_write_members(struct buf *out, const ProtobufCMessage *message, enum json_dialect dialect);

/* Converts an encoded message piece by piece, so that neither the decoded message nor its JSON is ever in memory as a
 * whole. The result is that of json_write, if the fields are encoded in the order of their numbers. */
struct json_converter;
/* Copies the next `size` bytes of the encoded message. */
typedef void json_converter_read(void *context, void *to, size_t size);

/* `size` is that of the encoded message. */
struct json_converter *json_converter_new(const ProtobufCMessageDescriptor *descriptor, size_t size,
                                          enum json_dialect dialect, json_converter_read *read, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
void json_converter_free(struct json_converter *converter);
/* Appends JSON until `out` has at least `enough` bytes, or until it is complete, which sets *done. Fails if the message
 * cannot be decoded. */
struct error *json_converter_step(struct json_converter *converter, struct buf *out, size_t enough,
                                  bool *done) __attribute__((warn_unused_result));

/* Parses a JSON object into a message in `arena`; `dialect` is JSON_GATEWAY or JSON_READABLE. *used (may be
 * NULL) is its size; anything after it is ignored, so a stream of objects can be read one by one. Empty or
 * blank input is an empty message. Returns NULL and sets *error (may be NULL) if the input is invalid; the
 * text is what the gateway returns with code InvalidArgument.
 *
 * Numbers may be strings or numbers, even 1e0. Bytes may be standard or URL-safe base64, with or without
 * padding. Enums may be names or numbers. Unknown names, unknown fields and null are ignored. It is an error
 * if a field appears twice, in whichever spelling, or if two members of a oneof are set. As in
 * message_unpack_request, MESSAGE_REQUEST_FIELDS_MAX limits the memory. */
ProtobufCMessage *json_parse(const ProtobufCMessageDescriptor *descriptor, struct bytes text,
                             enum json_dialect dialect, struct arena *arena, size_t *used,
                             struct error **error) __attribute__((warn_unused_result));

#endif
