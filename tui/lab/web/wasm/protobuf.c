/* Implements the functions of protobuf-c that src/api/message.c calls, because Debian has no WebAssembly
 * build of that library. They support only the field types that proto/ uses, and decode only input that
 * api/canonical.h has checked. */
#include "api/message.h"
#include "base/wire.h"

#include <assert.h>

const char protobuf_c_empty_string[] = "";

static void *at_offset(const ProtobufCMessage *message, size_t offset)
{
    return (char *)message + offset;
}

static bool is_oneof(const ProtobufCFieldDescriptor *field)
{
    return (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

static bool is_pointer(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_MESSAGE;
}

static bool is_number(const ProtobufCFieldDescriptor *field)
{
    return !is_pointer(field) && field->type != PROTOBUF_C_TYPE_BYTES;
}

void protobuf_c_message_init(const ProtobufCMessageDescriptor *descriptor, void *message)
{
    descriptor->message_init(message);
}

const ProtobufCEnumValue *protobuf_c_enum_descriptor_get_value(const ProtobufCEnumDescriptor *descriptor,
                                                               int value)
{
    for (size_t i = 0; i < descriptor->n_values; i++)
        if (descriptor->values[i].value == value) return &descriptor->values[i];
    return NULL;
}

/* ---- encoding ---- */

static uint64_t number_at(const ProtobufCFieldDescriptor *field, const void *value)
{
    if (field->type == PROTOBUF_C_TYPE_INT64 || field->type == PROTOBUF_C_TYPE_UINT64)
        return *(const uint64_t *)value;
    if (field->type == PROTOBUF_C_TYPE_UINT32) return *(const uint32_t *)value;
    if (field->type == PROTOBUF_C_TYPE_BOOL) return *(const protobuf_c_boolean *)value != 0;
    assert(field->type == PROTOBUF_C_TYPE_ENUM || field->type == PROTOBUF_C_TYPE_INT32);
    return (uint64_t)(int64_t) * (const int32_t *)value;
}

static size_t count_values(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const void *value = at_offset(message, field->offset),
               *quantifier = at_offset(message, field->quantifier_offset);
    if (field->label == PROTOBUF_C_LABEL_REPEATED) return *(const size_t *)quantifier;
    if (is_oneof(field) && *(const uint32_t *)quantifier != field->id) return 0;
    if (is_pointer(field)) {
        const char *pointer = *(const char *const *)value;
        if (pointer == NULL || pointer == field->default_value) return 0;
        return field->type == PROTOBUF_C_TYPE_MESSAGE || field->label != PROTOBUF_C_LABEL_NONE ||
               is_oneof(field) || *pointer != 0;
    }
    if (is_oneof(field)) return 1;
    if (field->label == PROTOBUF_C_LABEL_OPTIONAL) return *(const protobuf_c_boolean *)quantifier != 0;
    return is_number(field) ? number_at(field, value) != 0 : ((const ProtobufCBinaryData *)value)->len > 0;
}

static void encode(const ProtobufCMessage *message, struct buf *out)
{
    for (size_t i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const char *value = at_offset(message, field->offset);
        size_t count = count_values(message, field);
        bool is_packed = count > 0 && (field->flags & PROTOBUF_C_FIELD_FLAG_PACKED) != 0;
        size_t packed = is_packed ? wire_message_begin(out, field->id) : 0;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) value = *(const char *const *)value;
        for (; count > 0; count--, value += message_element_size(field->type)) {
            if (is_packed) {
                wire_varint(out, number_at(field, value));
            } else if (is_number(field)) {
                wire_uint_field(out, field->id, number_at(field, value));
            } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
                wire_bytes_field(out, field->id, message_bytes(*(const ProtobufCBinaryData *)value));
            } else if (field->type == PROTOBUF_C_TYPE_STRING) {
                wire_bytes_field(out, field->id, bytes_from_string(*(const char *const *)value));
            } else {
                size_t mark = wire_message_begin(out, field->id);
                encode(*(const ProtobufCMessage *const *)value, out);
                wire_message_end(out, mark);
            }
        }
        if (is_packed) wire_message_end(out, packed);
    }
}

/* If `to` is NULL, this only returns the size. */
size_t protobuf_c_message_pack(const ProtobufCMessage *message, uint8_t *to)
{
    struct buf out = {0};
    encode(message, &out);
    size_t size = out.size;
    if (to != NULL && size > 0) memcpy(to, out.data, size);
    buf_deinit(&out);
    return size;
}

size_t protobuf_c_message_get_packed_size(const ProtobufCMessage *message)
{
    return protobuf_c_message_pack(message, NULL);
}

/* ---- decoding, into an arena ---- */

static void *copy(ProtobufCAllocator *allocator, const void *data, size_t size, size_t room)
{
    char *memory = memset(allocator->alloc(allocator->allocator_data, room), 0, room);
    return size == 0 ? memory : memcpy(memory, data, size);
}

/* Marks the field as present, and returns the place for its next value. Arrays double when they are full. */
static void *add_value(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                       ProtobufCAllocator *allocator)
{
    void *value = at_offset(message, field->offset),
         *quantifier = at_offset(message, field->quantifier_offset);
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        size_t count = (*(size_t *)quantifier)++, size = message_element_size(field->type);
        char **array = value;
        if ((count & (count - 1)) == 0)
            *array = copy(allocator, *array, count * size, (count == 0 ? 1 : 2 * count) * size);
        return *array + count * size;
    }
    if (field->quantifier_offset != 0) *(uint32_t *)quantifier = is_oneof(field) ? field->id : 1;
    return value;
}

static void store(void *value, const ProtobufCFieldDescriptor *field, const struct wire_field *read,
                  ProtobufCAllocator *allocator)
{
    struct bytes bytes = read->bytes;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        *(void **)value = protobuf_c_message_unpack(field->descriptor, allocator, bytes.size, bytes.data);
    else if (field->type == PROTOBUF_C_TYPE_STRING)
        *(void **)value = copy(allocator, bytes.data, bytes.size, bytes.size + 1);
    else if (field->type == PROTOBUF_C_TYPE_BYTES)
        *(ProtobufCBinaryData *)value =
            (ProtobufCBinaryData){bytes.size, copy(allocator, bytes.data, bytes.size, bytes.size + 1)};
    else if (message_element_size(field->type) == sizeof(uint64_t))
        *(uint64_t *)value = read->value;
    else
        *(uint32_t *)value = field->type == PROTOBUF_C_TYPE_BOOL ? read->value != 0 : (uint32_t)read->value;
}

ProtobufCMessage *protobuf_c_message_unpack(const ProtobufCMessageDescriptor *descriptor,
                                            ProtobufCAllocator *allocator, size_t size, const uint8_t *data)
{
    ProtobufCMessage *message = copy(allocator, NULL, 0, descriptor->sizeof_message);
    struct wire_reader reader = wire_reader_of(bytes_of(data, size));
    struct wire_field read;
    protobuf_c_message_init(descriptor, message);
    while (wire_next(&reader, &read))
        for (size_t i = 0; i < descriptor->n_fields; i++) {
            const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
            if (field->id != read.number) continue;
            if (!is_number(field) || read.type != WIRE_LENGTH) {
                store(add_value(message, field, allocator), field, &read, allocator);
                continue;
            }
            for (struct wire_reader packed = wire_reader_of(read.bytes);
                 wire_next_varint(&packed, &read.value);)
                store(add_value(message, field, allocator), field, &read, allocator);
        }
    return reader.failed ? NULL : message;
}
