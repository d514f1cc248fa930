#include "api/json.h"
#include "api/json_internal.h"
#include "api/message.h"
#include "base/array.h"
#include "base/digits.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/wire.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

static const struct {
    const char *message;
    const char *oneof;
} oneofs[] = {
    {"etcdserverpb.RequestOp", "request"},
    {"etcdserverpb.ResponseOp", "response"},
    {"etcdserverpb.Compare", "target_union"},
    {"etcdserverpb.WatchRequest", "request_union"},
};

const char *json_oneof_name(const ProtobufCMessageDescriptor *descriptor)
{
    const char *name = NULL;
    for (size_t i = 0; i < sizeof(oneofs) / sizeof(oneofs[0]); i++)
        if (strcmp(oneofs[i].message, descriptor->name) == 0) name = oneofs[i].oneof;
    assert(name != NULL);
    return name;
}

/* In Go's generated structs, the field of a oneof has its own name: target_union becomes TargetUnion. */
static void write_go_oneof_name(struct buf *out, const ProtobufCMessageDescriptor *descriptor)
{
    bool raise = true;
    for (const char *c = json_oneof_name(descriptor); *c != 0; c++) {
        if (*c != '_') buf_append_byte(out, (uint8_t)(raise ? *c - 'a' + 'A' : *c));
        raise = *c == '_';
    }
}

/* The address of a member of a message, from its offset. */
static const void *member_of(const ProtobufCMessage *message, unsigned offset)
{
    return (const uint8_t *)message + offset;
}

/* Copies a value, because arrays of repeated fields need not be typed. */
#define LOAD(type, at)                                                                                       \
    ({                                                                                                       \
        type loaded_;                                                                                        \
        memcpy(&loaded_, (at), sizeof(loaded_));                                                             \
        loaded_;                                                                                             \
    })

static bool is_zero(ProtobufCType type, const void *at)
{
    switch (type) {
    case PROTOBUF_C_TYPE_STRING: {
        const char *string = LOAD(const char *, at);
        return string == NULL || string[0] == 0;
    }
    case PROTOBUF_C_TYPE_BYTES:
        return LOAD(ProtobufCBinaryData, at).len == 0;
    case PROTOBUF_C_TYPE_MESSAGE:
        return LOAD(const void *, at) == NULL;
    default: {
        uint64_t zero = 0;
        return memcmp(at, &zero, message_element_size(type)) == 0;
    }
    }
}

static void write_integer(struct buf *out, int64_t value, enum json_dialect dialect)
{
    if (dialect == JSON_GATEWAY) buf_append_byte(out, '"');
    digits_int(out, value);
    if (dialect == JSON_GATEWAY) buf_append_byte(out, '"');
}

static void write_unsigned(struct buf *out, uint64_t value, enum json_dialect dialect)
{
    if (dialect == JSON_GATEWAY) buf_append_byte(out, '"');
    digits_uint(out, value);
    if (dialect == JSON_GATEWAY) buf_append_byte(out, '"');
}

static void write_enum(struct buf *out, const ProtobufCEnumDescriptor *descriptor, int value,
                       enum json_dialect dialect)
{
    const ProtobufCEnumValue *named =
        dialect == JSON_GATEWAY ? protobuf_c_enum_descriptor_get_value(descriptor, value) : NULL;
    if (named != NULL)
        buf_printf(out, "\"%s\"", named->name);
    else
        buf_printf(out, "%d", value);
}

static void write_bytes(struct buf *out, struct bytes bytes, enum json_dialect dialect)
{
    if (dialect == JSON_READABLE && text_is_utf8(bytes))
        json_add_text(out, NULL, bytes);
    else
        json_add_base64(out, NULL, bytes);
}

static void write_string(struct buf *out, const char *string, enum json_dialect dialect)
{
    struct buf text = {0};
    for (const char *zero; (zero = strstr(string, MESSAGE_ZERO)) != NULL;
         string = zero + strlen(MESSAGE_ZERO)) {
        buf_append(&text, string, (size_t)(zero - string));
        buf_append_byte(&text, 0);
    }
    buf_append_string(&text, string);
    text_json_quote(out, buf_bytes(&text), dialect == JSON_GO);
    buf_deinit(&text);
}

static void write_value(struct buf *out, const ProtobufCFieldDescriptor *field, const void *at,
                        enum json_dialect dialect)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
        buf_printf(out, "%" PRId32, LOAD(int32_t, at));
        break;
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
        buf_printf(out, "%" PRIu32, LOAD(uint32_t, at));
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
        write_integer(out, LOAD(int64_t, at), dialect);
        break;
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        write_unsigned(out, LOAD(uint64_t, at), dialect);
        break;
    case PROTOBUF_C_TYPE_FLOAT:
        buf_printf(out, "%.9g", (double)LOAD(float, at));
        break;
    case PROTOBUF_C_TYPE_DOUBLE:
        buf_printf(out, "%.17g", LOAD(double, at));
        break;
    case PROTOBUF_C_TYPE_BOOL:
        buf_append_string(out, LOAD(protobuf_c_boolean, at) ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_ENUM:
        write_enum(out, (const ProtobufCEnumDescriptor *)field->descriptor, LOAD(int, at), dialect);
        break;
    case PROTOBUF_C_TYPE_STRING: {
        const char *string = LOAD(const char *, at);
        write_string(out, string == NULL ? "" : string, dialect);
        break;
    }
    case PROTOBUF_C_TYPE_BYTES:
        write_bytes(out, message_bytes(LOAD(ProtobufCBinaryData, at)), dialect);
        break;
    case PROTOBUF_C_TYPE_MESSAGE: {
        const ProtobufCMessage *message = LOAD(const ProtobufCMessage *, at);
        assert(message != NULL);
        json_write(out, message, dialect);
        break;
    }
    }
}

static void write_array(struct buf *out, const ProtobufCMessage *message,
                        const ProtobufCFieldDescriptor *field, enum json_dialect dialect)
{
    size_t count = LOAD(size_t, member_of(message, field->quantifier_offset));
    const uint8_t *elements = LOAD(const uint8_t *, member_of(message, field->offset));
    size_t size = message_element_size(field->type);
    buf_append_byte(out, '[');
    for (size_t i = 0; i < count; i++) write_value(json_key(out, NULL), field, elements + i * size, dialect);
    buf_append_byte(out, ']');
}

static bool is_present(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    const void *at = member_of(message, field->offset);
    const void *quantifier = member_of(message, field->quantifier_offset);
    if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        if (LOAD(uint32_t, quantifier) != field->id) return false;
        return field->type != PROTOBUF_C_TYPE_MESSAGE || !is_zero(field->type, at);
    }
    switch (field->label) {
    case PROTOBUF_C_LABEL_REQUIRED:
        return true;
    case PROTOBUF_C_LABEL_REPEATED:
        return LOAD(size_t, quantifier) > 0;
    case PROTOBUF_C_LABEL_OPTIONAL:
        if (field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_MESSAGE)
            return LOAD(const void *, at) != NULL;
        return LOAD(protobuf_c_boolean, quantifier) != 0;
    case PROTOBUF_C_LABEL_NONE:
        break;
    }
    return !is_zero(field->type, at);
}

static void write_member(struct buf *out, const ProtobufCMessage *message,
                         const ProtobufCFieldDescriptor *field, enum json_dialect dialect)
{
    bool renamed = dialect == JSON_READABLE && field->type == PROTOBUF_C_TYPE_BYTES &&
                   field->label != PROTOBUF_C_LABEL_REPEATED &&
                   !text_is_utf8(message_bytes(LOAD(ProtobufCBinaryData, member_of(message, field->offset))));
    buf_append_byte(out, '"');
    buf_append_string(out, field->name);
    buf_append_string(out, renamed ? "_base64\":" : "\":");
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        write_array(out, message, field, dialect);
    else
        write_value(out, field, member_of(message, field->offset), dialect);
}

/* Writes {"request_put":{...}}, Go's wrapper struct around the member that is set. */
static void write_go_oneof(struct buf *out, const ProtobufCMessage *message,
                           const ProtobufCFieldDescriptor *first, enum json_dialect dialect)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;
    buf_append_byte(out, '"');
    write_go_oneof_name(out, descriptor);
    buf_append_string(out, "\":");
    uint32_t set = LOAD(uint32_t, member_of(message, first->quantifier_offset));
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(descriptor, set);
    if (set == 0 || field == NULL) {
        buf_append_string(out, "null");
        return;
    }
    buf_append_byte(out, '{');
    if (!is_zero(field->type, member_of(message, field->offset))) write_member(out, message, field, dialect);
    buf_append_byte(out, '}');
}

bool json_write_members(struct buf *out, const ProtobufCMessage *message, enum json_dialect dialect)
{
    bool any = false;
    bool oneof_done = false;
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        bool wrap = dialect != JSON_GATEWAY && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
        if (wrap ? oneof_done : !is_present(message, field)) continue;
        if (any) buf_append_byte(out, ',');
        any = true;
        if (wrap)
            write_go_oneof(out, message, field, dialect);
        else
            write_member(out, message, field, dialect);
        oneof_done = oneof_done || wrap;
    }
    return any;
}

/* The recursion is as deep as the message, which the decoder has limited. */
void json_write(struct buf *out, const ProtobufCMessage *message, enum json_dialect dialect)
{
    buf_append_byte(out, '{');
    json_write_members(out, message, dialect);
    buf_append_byte(out, '}');
}

/* ---- converting an encoded message piece by piece ---- */

/* A nested message of up to this size is decoded as a whole. A larger one is entered, and converted field by field. */
enum { DECODED_BYTES_MAX = 16 * 1024 };

/* A message whose JSON object is open. */
struct open_message {
    const ProtobufCMessageDescriptor *descriptor;
    size_t end;                           /* its end in the input */
    const ProtobufCFieldDescriptor *last; /* the last field that was written; NULL: none */
    bool is_wrapped;                      /* it is in Go's wrapper struct of a oneof */
};

struct json_converter {
    enum json_dialect dialect;
    json_converter_read *read;
    void *context;
    size_t position;
    struct open_message *open; /* the outermost first */
    size_t depth, capacity;
    struct buf field; /* the encoding of the current field */
};

static void enter_message(struct json_converter *converter, struct open_message message)
{
    ARRAY_RESERVE(converter->open, converter->capacity, converter->depth + 1);
    converter->open[converter->depth++] = message;
}

struct json_converter *json_converter_new(const ProtobufCMessageDescriptor *descriptor, size_t size,
                                          enum json_dialect dialect, json_converter_read *read, void *context)
{
    struct json_converter *converter = mem_alloc(sizeof(*converter));
    *converter = (struct json_converter){.dialect = dialect, .read = read, .context = context};
    enter_message(converter, (struct open_message){.descriptor = descriptor, .end = size});
    return converter;
}

void json_converter_free(struct json_converter *converter)
{
    buf_deinit(&converter->field);
    free(converter->open);
    free(converter);
}

static struct open_message *innermost(const struct json_converter *converter)
{
    return &converter->open[converter->depth - 1];
}

static bool has_input(const struct json_converter *converter, uint64_t size)
{
    return size <= innermost(converter)->end - converter->position;
}

/* Moves input to converter->field. */
static void take_bytes(struct json_converter *converter, size_t size)
{
    converter->read(converter->context, buf_reserve(&converter->field, size), size);
    converter->field.size += size;
    converter->position += size;
}

static bool take_varint(struct json_converter *converter, uint64_t *value)
{
    *value = 0;
    for (unsigned shift = 0; shift < 64 && has_input(converter, 1); shift += 7) {
        take_bytes(converter, 1);
        uint8_t byte = converter->field.data[converter->field.size - 1];
        *value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) return true;
    }
    return false;
}

/* Takes a field's tag, and the varint after it if there is one. *rest is the number of bytes that follow. */
static bool take_field_start(struct json_converter *converter, uint64_t *tag, uint64_t *rest)
{
    uint64_t value = 0;
    buf_clear(&converter->field);
    if (!take_varint(converter, tag)) return false;
    uint64_t type = *tag & 7;
    if ((type == WIRE_VARINT || type == WIRE_LENGTH) && !take_varint(converter, &value)) return false;

    *rest = 0;
    if (type == WIRE_LENGTH) *rest = value;
    if (type == WIRE_FIXED64) *rest = sizeof(uint64_t);
    if (type == WIRE_FIXED32) *rest = sizeof(uint32_t);
    return has_input(converter, *rest);
}

static void close_array(struct buf *out, const struct open_message *message)
{
    if (message->last != NULL && message->last->label == PROTOBUF_C_LABEL_REPEATED) buf_append_byte(out, ']');
}

/* Writes what comes between the previous value and one of `field`, except for the name of a single field. */
static void separate(struct buf *out, struct open_message *message, const ProtobufCFieldDescriptor *field)
{
    bool is_new = field != message->last;
    if (is_new) close_array(out, message);
    if (message->last != NULL) buf_append_byte(out, ',');
    if (is_new && field->label == PROTOBUF_C_LABEL_REPEATED) buf_printf(out, "\"%s\":[", field->name);
    message->last = field;
}

static void enter_field(struct json_converter *converter, struct buf *out,
                        const ProtobufCFieldDescriptor *field, size_t size)
{
    bool is_wrapped = converter->dialect != JSON_GATEWAY && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
    separate(out, innermost(converter), field);
    if (is_wrapped) {
        buf_append_byte(out, '"');
        write_go_oneof_name(out, innermost(converter)->descriptor);
        buf_append_string(out, "\":{");
    }
    if (field->label != PROTOBUF_C_LABEL_REPEATED) buf_printf(out, "\"%s\":", field->name);
    buf_append_byte(out, '{');
    enter_message(converter, (struct open_message){.descriptor = field->descriptor,
                                                   .end = converter->position + size,
                                                   .is_wrapped = is_wrapped});
}

static void leave_message(struct json_converter *converter, struct buf *out)
{
    close_array(out, innermost(converter));
    buf_append_string(out, innermost(converter)->is_wrapped ? "}}" : "}");
    converter->depth--;
}

/* Writes the field of a message that has no other. */
static void write_only_field(struct json_converter *converter, struct buf *out,
                             const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        separate(out, innermost(converter), field);
        write_member(out, message, field, converter->dialect);
        return;
    }
    size_t count = LOAD(size_t, member_of(message, field->quantifier_offset));
    const uint8_t *elements = LOAD(const uint8_t *, member_of(message, field->offset));
    for (size_t i = 0; i < count; i++) {
        separate(out, innermost(converter), field);
        write_value(out, field, elements + i * message_element_size(field->type), converter->dialect);
    }
}

static struct error *convert_field(struct json_converter *converter, struct buf *out, struct arena *arena)
{
    const ProtobufCMessageDescriptor *descriptor = innermost(converter)->descriptor;
    uint64_t tag = 0, rest = 0;
    if (!take_field_start(converter, &tag, &rest))
        return error_new(ERROR_INVALID, "proto: %s: cannot parse invalid wire-format data",
                         descriptor->short_name);

    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(descriptor, (unsigned)(tag >> 3));
    bool is_message = field != NULL && field->type == PROTOBUF_C_TYPE_MESSAGE;
    if (is_message && (rest > DECODED_BYTES_MAX || (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)) {
        enter_field(converter, out, field, (size_t)rest);
        return NULL;
    }

    struct error *error = NULL;
    take_bytes(converter, (size_t)rest);
    const ProtobufCMessage *message = message_unpack(descriptor, buf_bytes(&converter->field), arena, &error);
    if (message != NULL && field != NULL && is_present(message, field))
        write_only_field(converter, out, message, field);
    return error;
}

struct error *json_converter_step(struct json_converter *converter, struct buf *out, size_t enough,
                                  bool *done)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    if (converter->position == 0) buf_append_byte(out, '{');
    do {
        if (has_input(converter, 1))
            error = convert_field(converter, out, arena);
        else
            leave_message(converter, out);
    } while (error == NULL && converter->depth > 0 && out->size < enough);

    arena_free(arena);
    *done = converter->depth == 0;
    return error;
}
