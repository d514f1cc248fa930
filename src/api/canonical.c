#include "api/canonical.h"

#include <assert.h>
#include <inttypes.h>

enum { START_GROUP = 3, END_GROUP = 4 }; /* wire types of protobuf 2 */

/* ---- reading ---- */

struct input {
    struct bytes rest;
    const uint8_t *start; /* the first byte of the message */
    bool is_noncanonical;
};

static struct input input_of(struct bytes message)
{
    return (struct input){.rest = message, .start = message.data};
}

static struct error *truncated(void)
{
    return error_new(ERROR_INVALID, "unexpected EOF");
}

static void advance(struct input *input, size_t size)
{
    input->rest = bytes_skip(input->rest, size);
}

static struct error *read_long_varint(struct input *input, uint64_t *value)
{
    *value = 0;
    for (size_t i = 0; i < WIRE_VARINT_MAX; i++) {
        if (i == input->rest.size) return truncated();
        uint8_t byte = input->rest.data[i];
        *value |= (uint64_t)(byte & 0x7f) << (7 * i);
        if (byte >= 0x80) continue;
        if (byte == 0 || (i + 1 == WIRE_VARINT_MAX && byte > 1)) input->is_noncanonical = true;
        advance(input, i + 1);
        return NULL;
    }
    return error_new(ERROR_INVALID, "proto: integer overflow");
}

static inline struct error *read_varint(struct input *input, uint64_t *value)
{
    if (input->rest.size == 0 || input->rest.data[0] >= 0x80) return read_long_varint(input, value);
    *value = input->rest.data[0];
    advance(input, 1);
    return NULL;
}

static inline struct error *read_tag(struct input *input, struct wire_field *field, uint64_t *tag)
{
    TRY(read_varint(input, tag));
    *field = (struct wire_field){.number = (uint32_t)(*tag >> 3), .type = (enum wire_type)(*tag & 7)};
    if (*tag > UINT32_MAX) input->is_noncanonical = true;
    return NULL;
}

/* Reads the value of any field but a group. */
static inline struct error *read_value(struct input *input, struct wire_field *field)
{
    uint64_t size = field->type == WIRE_FIXED64 ? sizeof(uint64_t) : sizeof(uint32_t);
    if (field->type == WIRE_VARINT) return read_varint(input, &field->value);
    if (field->type == WIRE_LENGTH)
        TRY(read_varint(input, &size));
    else if (field->type != WIRE_FIXED64 && field->type != WIRE_FIXED32)
        return error_new(ERROR_INVALID, "proto: illegal wireType %u", (unsigned)field->type);
    if (size > input->rest.size)
        return size > (uint64_t)(INT64_MAX - (input->rest.data - input->start))
                   ? error_new(ERROR_INVALID, "proto: negative length found during unmarshaling")
                   : truncated();
    field->bytes = bytes_of(input->rest.data, size);
    advance(input, size);
    return NULL;
}

/* Reads the value of any field. Like etcd, this does not look at the field numbers in a group. */
static struct error *read_value_or_group(struct input *input, struct wire_field *field)
{
    if ((unsigned)field->type != START_GROUP) return read_value(input, field);
    for (size_t open = 1; open > 0;) {
        struct wire_field inner;
        uint64_t tag;
        TRY(read_tag(input, &inner, &tag));
        if ((unsigned)inner.type == START_GROUP)
            open++;
        else if ((unsigned)inner.type == END_GROUP)
            open--;
        else
            TRY(read_value(input, &inner));
    }
    return NULL;
}

/* Reads the next number of a packed field that ends at `end`. Like etcd, it lets the last number extend past
 * `end`. */
static struct error *read_packed(struct input *input, const uint8_t *end, uint64_t *value)
{
    TRY(read_varint(input, value));
    if (input->rest.data > end) input->is_noncanonical = true;
    return NULL;
}

/* Rewinds the input to the start of the value that has just been read, to parse its content. Returns the
 * value's end. */
static const uint8_t *rewind_to_value(struct input *input, const struct wire_field *field)
{
    const uint8_t *end = input->rest.data;
    input->rest = bytes_of(field->bytes.data, field->bytes.size + input->rest.size);
    return end;
}

static bool next(struct input *input, struct wire_field *field)
{
    uint64_t tag;
    struct error *error = read_tag(input, field, &tag);
    if (error == NULL) error = read_value_or_group(input, field);
    bool is_good = error == NULL && (int32_t)field->number > 0;
    error_free(error);
    return is_good;
}

bool canonical_next(struct wire_reader *reader, struct wire_field *field)
{
    if (reader->failed || reader->rest.size == 0) return false;
    struct input input = input_of(reader->rest);
    reader->failed = !next(&input, field);
    reader->rest = input.rest;
    return !reader->failed;
}

struct bytes canonical_field(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    struct bytes value = BYTES_EMPTY;
    while (canonical_next(&reader, &field))
        if (field.number == number && field.type == WIRE_LENGTH) value = field.bytes;
    return value;
}

/* ---- looking up fields and their properties in a descriptor ---- */

/* Finds a field by number, or returns NULL. The search starts at *hint, the last match, because fields
 * usually arrive in order. */
static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *descriptor,
                                                  uint32_t number, unsigned *hint)
{
    unsigned count = descriptor->n_fields;
    for (unsigned i = 0; i < count; i++) {
        unsigned at = *hint + i < count ? *hint + i : *hint + i - count;
        if (descriptor->fields[at].id == number) {
            *hint = at;
            return &descriptor->fields[at];
        }
    }
    return NULL;
}

static bool is_number(const ProtobufCFieldDescriptor *known)
{
    return known->type != PROTOBUF_C_TYPE_STRING && known->type != PROTOBUF_C_TYPE_BYTES &&
           known->type != PROTOBUF_C_TYPE_MESSAGE;
}

static bool is_repeated(const ProtobufCFieldDescriptor *known)
{
    return known->label == PROTOBUF_C_LABEL_REPEATED;
}

static bool is_packed(const ProtobufCFieldDescriptor *known)
{
    return (known->flags & PROTOBUF_C_FIELD_FLAG_PACKED) != 0;
}

static bool is_in_oneof(const ProtobufCFieldDescriptor *known)
{
    return (known->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

/* Whether two fields belong to the same oneof. Such fields share the variable that says which one is set. */
static bool share_oneof(const ProtobufCFieldDescriptor *one, const ProtobufCFieldDescriptor *other)
{
    return is_in_oneof(one) && is_in_oneof(other) && one->quantifier_offset == other->quantifier_offset;
}

/* Whether the canonical encoding omits this field when it is zero or empty. */
static bool omits_default(const ProtobufCFieldDescriptor *known)
{
    return known->label == PROTOBUF_C_LABEL_NONE && !is_in_oneof(known) &&
           known->type != PROTOBUF_C_TYPE_MESSAGE;
}

/* Converts a received varint to the canonical value for the field's type. */
static uint64_t narrow_to_field_type(const ProtobufCFieldDescriptor *known, uint64_t value)
{
    if (known->type == PROTOBUF_C_TYPE_INT64 || known->type == PROTOBUF_C_TYPE_UINT64) return value;
    if (known->type == PROTOBUF_C_TYPE_BOOL) return value != 0;
    if (known->type == PROTOBUF_C_TYPE_UINT32) return (uint32_t)value;
    assert(known->type == PROTOBUF_C_TYPE_ENUM || known->type == PROTOBUF_C_TYPE_INT32);
    return (uint64_t)(int64_t)(int32_t)value;
}

/* ---- checking a message ---- */

struct check {
    const struct canonical_limits *limits;
    struct canonical_verdict *verdict;
    uint64_t fields; /* the number of fields read so far */
};

/* Returns etcd's error, which spells the field as in Go: range_end is RangeEnd. */
static struct error *wrong_wire_type(const ProtobufCFieldDescriptor *known, unsigned type)
{
    char name[64];
    size_t size = 0;
    bool raise = true;
    for (const char *at = known->name; *at != 0 && size + 1 < sizeof(name); at++) {
        bool lower = *at >= 'a' && *at <= 'z';
        if (*at != '_' || !(at[1] >= 'a' && at[1] <= 'z'))
            name[size++] = (char)(raise && lower ? *at - 'a' + 'A' : *at);
        raise = *at == '_';
    }
    name[size] = 0;
    return error_new(ERROR_INVALID, "proto: wrong wireType = %u for field %s", type, name);
}

static struct error *check_numbers(struct input *input, const ProtobufCFieldDescriptor *known,
                                   struct wire_field *field)
{
    bool packed = field->type == WIRE_LENGTH && is_repeated(known);
    if (field->type != WIRE_VARINT && !packed) return wrong_wire_type(known, field->type);
    TRY(read_value(input, field));
    if (packed != is_packed(known)) input->is_noncanonical = true;
    if (!packed) {
        if (field->value == 0 ? omits_default(known)
                              : field->value != narrow_to_field_type(known, field->value))
            input->is_noncanonical = true;
        return NULL;
    }
    if (field->bytes.size == 0) input->is_noncanonical = true;
    for (const uint8_t *end = rewind_to_value(input, field); input->rest.data < end;) {
        TRY(read_packed(input, end, &field->value));
        if (field->value != narrow_to_field_type(known, field->value)) input->is_noncanonical = true;
    }
    return NULL;
}

static struct error *check_string(struct check *check, const ProtobufCMessageDescriptor *descriptor,
                                  const ProtobufCFieldDescriptor *known, struct bytes value)
{
    if (bytes_find_byte(value, 0) == NULL) return NULL;
    check->verdict->has_zero_byte = true;
    if (!check->limits->refuses_zero_bytes) return NULL;
    return error_new(ERROR_INVALID, "proto: field %s.%s contains a zero byte", descriptor->name, known->name);
}

static struct error *check_tag(struct check *check, const ProtobufCMessageDescriptor *descriptor,
                               const struct wire_field *field, uint64_t tag)
{
    if (++check->fields > check->limits->fields)
        return error_new(ERROR_LIMIT, "proto: more than %" PRIu64 " fields in one request",
                         check->limits->fields);
    if ((unsigned)field->type == END_GROUP)
        return error_new(ERROR_INVALID, "proto: %s: wiretype end group for non-group",
                         descriptor->short_name);
    if ((int32_t)field->number > 0) return NULL;
    /* etcd prints the whole tag as the wire type. */
    return error_new(ERROR_INVALID, "proto: %s: illegal tag %" PRId32 " (wire type %" PRIu64 ")",
                     descriptor->short_name, (int32_t)field->number, tag);
}

/* Whether two adjacent fields are in canonical order. The fields of a oneof have consecutive numbers, so comparing
 * neighbours finds a oneof that is set twice. */
static bool may_follow(const ProtobufCFieldDescriptor *previous, const ProtobufCFieldDescriptor *known)
{
    if (previous == NULL) return true;
    if (previous == known) return is_repeated(known) && !is_packed(known);
    return previous->id < known->id && !share_oneof(previous, known);
}

/* Checks a message and, recursively, those nested in it. limits->depth bounds the recursion. */
static struct error *check_message(struct check *check, const ProtobufCMessageDescriptor *descriptor,
                                   struct bytes message, unsigned depth)
{
    if (depth > check->limits->depth)
        return error_new(ERROR_LIMIT, "proto: messages nested deeper than %u", check->limits->depth);

    struct input input = input_of(message);
    const ProtobufCFieldDescriptor *previous = NULL;
    unsigned hint = 0;
    while (input.rest.size > 0) {
        struct wire_field field;
        uint64_t tag;
        TRY(read_tag(&input, &field, &tag));
        TRY(check_tag(check, descriptor, &field, tag));
        const ProtobufCFieldDescriptor *known = find_field(descriptor, field.number, &hint);
        if (known == NULL || !may_follow(previous, known)) input.is_noncanonical = true;
        previous = known;
        if (known == NULL) {
            TRY(read_value_or_group(&input, &field));
        } else if (is_number(known)) {
            TRY(check_numbers(&input, known, &field));
        } else {
            if (field.type != WIRE_LENGTH) return wrong_wire_type(known, field.type);
            TRY(read_value(&input, &field));
            if (field.bytes.size == 0 && omits_default(known)) input.is_noncanonical = true;
            if (known->type == PROTOBUF_C_TYPE_STRING)
                TRY(check_string(check, descriptor, known, field.bytes));
            if (known->type == PROTOBUF_C_TYPE_MESSAGE)
                TRY(check_message(check, known->descriptor, field.bytes, depth + 1));
        }
    }

    if (input.is_noncanonical) check->verdict->is_noncanonical = true;
    return NULL;
}

struct error *canonical_check(const ProtobufCMessageDescriptor *descriptor, struct bytes message,
                              const struct canonical_limits *limits, struct canonical_verdict *verdict)
{
    struct check check = {.limits = limits, .verdict = verdict};
    *verdict = (struct canonical_verdict){0};
    return check_message(&check, descriptor, message, 0);
}

/* ---- writing ----
 *
 * A message is read once for each field of its descriptor, of which there are few. The check has limited the
 * depth of the recursion. */

struct output {
    struct buf *out;
    const char *zero;
};

static void write_value(const struct output *output, const ProtobufCFieldDescriptor *known,
                        const struct wire_field *field)
{
    struct buf *out = output->out;
    if (is_number(known)) {
        uint64_t value = narrow_to_field_type(known, field->value);
        if (value != 0 || !omits_default(known)) wire_uint_field(out, known->id, value);
        return;
    }
    if (field->bytes.size == 0 && omits_default(known)) return;

    size_t mark = wire_message_begin(out, known->id);
    if (known->type == PROTOBUF_C_TYPE_MESSAGE) {
        canonical_write(out, known->descriptor, field->bytes, output->zero);
    } else if (known->type == PROTOBUF_C_TYPE_STRING && output->zero != NULL) {
        for (size_t i = 0; i < field->bytes.size; i++) {
            if (field->bytes.data[i] == 0)
                buf_append_string(out, output->zero);
            else
                buf_append_byte(out, field->bytes.data[i]);
        }
    } else {
        buf_append_bytes(out, field->bytes);
    }
    wire_message_end(out, mark);
}

/* Reads the fields of a checked message, and packed numbers as if each were a field of its own. */
struct walk {
    const ProtobufCMessageDescriptor *descriptor;
    struct input input;
    unsigned hint;
    const ProtobufCFieldDescriptor *known; /* the descriptor of `field`; NULL for an unknown field */
    struct wire_field field;
    const uint8_t *packed_end;
};

static bool walk_next(struct walk *walk)
{
    struct input *input = &walk->input;
    while (walk->packed_end == NULL || input->rest.data >= walk->packed_end) {
        if (input->rest.size == 0) return false;
        bool is_good = next(input, &walk->field);
        assert(is_good);
        walk->known = find_field(walk->descriptor, walk->field.number, &walk->hint);
        if (walk->known == NULL || !is_number(walk->known) || walk->field.type != WIRE_LENGTH) return true;
        walk->packed_end = rewind_to_value(input, &walk->field);
    }
    struct error *error = read_packed(input, walk->packed_end, &walk->field.value);
    assert(error == NULL);
    return true;
}

static void write_field(const struct output *output, const ProtobufCMessageDescriptor *descriptor,
                        const ProtobufCFieldDescriptor *known, struct bytes message)
{
    struct walk walk = {.descriptor = descriptor, .input = input_of(message)};
    struct wire_field last = {0};
    /* Collects packed numbers, or the occurrences of a message field. Concatenating messages merges them. */
    struct buf joined = {0};
    bool merges = known->type == PROTOBUF_C_TYPE_MESSAGE && !is_in_oneof(known), is_set = false;

    while (walk_next(&walk)) {
        if (walk.known != known) {
            if (walk.known != NULL && share_oneof(walk.known, known)) is_set = false;
        } else if (is_packed(known)) {
            wire_varint(&joined, narrow_to_field_type(known, walk.field.value));
        } else if (is_repeated(known)) {
            write_value(output, known, &walk.field);
        } else {
            if (merges) buf_append_bytes(&joined, walk.field.bytes);
            last = walk.field;
            is_set = true;
        }
    }

    if (merges) last.bytes = buf_bytes(&joined);
    if (is_packed(known)) wire_bytes_field_nonempty(output->out, known->id, buf_bytes(&joined));
    if (is_set) write_value(output, known, &last);
    buf_deinit(&joined);
}

void canonical_write(struct buf *out, const ProtobufCMessageDescriptor *descriptor, struct bytes message,
                     const char *zero)
{
    const struct output output = {.out = out, .zero = zero};
    for (unsigned i = 0; i < descriptor->n_fields; i++)
        write_field(&output, descriptor, &descriptor->fields[i], message);
}
