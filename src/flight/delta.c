#include "flight/delta.h"

#include "api/message.h"
#include "base/wire.h"

#include <assert.h>

static bool is_number(const ProtobufCFieldDescriptor *field)
{
    return field->type != PROTOBUF_C_TYPE_STRING && field->type != PROTOBUF_C_TYPE_MESSAGE;
}

static bool is_64_bit(const ProtobufCFieldDescriptor *field)
{
    assert(field->type != PROTOBUF_C_TYPE_BYTES);
    return message_element_size(field->type) == sizeof(uint64_t);
}

/* ---- Encoding. A NULL pointer to a field stands for its default value. ---- */

static uint64_t number_at(const ProtobufCFieldDescriptor *field, const void *place)
{
    if (place == NULL) return 0;
    return is_64_bit(field) ? *(const uint64_t *)place : *(const uint32_t *)place;
}

static const void *pointer_at(const void *place)
{
    return place == NULL ? NULL : *(const void *const *)place;
}

static const void *place_in(const void *base, size_t offset)
{
    return base == NULL ? NULL : (const char *)base + offset;
}

/* Puts the size of what has been appended since `start` in front of it. */
static void prefix_size(struct buf *out, size_t start)
{
    size_t size = out->size - start, room = wire_varint_size(size);
    buf_reserve(out, room);
    memmove(out->data + start + room, out->data + start, size);
    wire_varint_put(out->data + start, size);
    out->size += room;
}

/* If the value has changed, appends `key` and the value's delta, and returns true. */
static bool encode_value(struct buf *out, uint64_t key, const ProtobufCFieldDescriptor *field,
                         const void *before, const void *now)
{
    if (is_number(field)) {
        uint64_t difference = number_at(field, now) - number_at(field, before);
        if (difference == 0) return false;
        wire_varint(out, key);
        wire_varint(out, delta_zigzag(difference));
        return true;
    }

    const void *old = pointer_at(before), *new = pointer_at(now);
    bool is_string = field->type == PROTOBUF_C_TYPE_STRING;
    if (new == NULL || (is_string && strcmp(old == NULL ? "" : old, new) == 0)) return false;

    size_t mark = out->size;
    wire_varint(out, key);
    size_t start = out->size;
    if (is_string)
        buf_append_string(out, new);
    else
        delta_encode(out, old, new);
    if (!is_string && old != NULL && out->size == start) {
        out->size = mark;
        return false;
    }
    prefix_size(out, start);
    return true;
}

static size_t count_in(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    size_t count = message == NULL ? 0 : *(const size_t *)place_in(message, field->quantifier_offset);
    return count < DELTA_ELEMENTS_MAX ? count : DELTA_ELEMENTS_MAX;
}

static void encode_list(struct buf *out, const ProtobufCFieldDescriptor *field,
                        const ProtobufCMessage *before, const ProtobufCMessage *now)
{
    size_t old_count = count_in(before, field), count = count_in(now, field);
    if (old_count + count == 0) return;
    const void *old = pointer_at(place_in(before, field->offset)),
               *new = pointer_at(place_in(now, field->offset));
    size_t size = message_element_size(field->type), mark = out->size, next = 0;

    wire_tag(out, field->id, WIRE_LENGTH);
    size_t start = out->size;
    wire_varint(out, count);
    for (size_t i = 0; i < count; i++)
        if (encode_value(out, i - next, field, place_in(i < old_count ? old : NULL, i * size),
                         place_in(new, i * size)))
            next = i + 1;

    if (next == 0 && count == old_count)
        out->size = mark;
    else
        prefix_size(out, start);
}

void delta_encode(struct buf *out, const ProtobufCMessage *before, const ProtobufCMessage *now)
{
    for (unsigned i = 0; i < now->descriptor->n_fields && before != now; i++) {
        const ProtobufCFieldDescriptor *field = &now->descriptor->fields[i];
        const void *old = place_in(before, field->offset), *new = place_in(now, field->offset);
        if (field->label == PROTOBUF_C_LABEL_REPEATED)
            encode_list(out, field, before, now);
        else if (field->type == PROTOBUF_C_TYPE_MESSAGE && pointer_at(new) == NULL && pointer_at(old) != NULL)
            wire_uint_field(out, field->id, 0);
        else
            encode_value(out, field->id << 3 | (is_number(field) ? WIRE_VARINT : WIRE_LENGTH), field, old,
                         new);
    }
}

/* ---- Applying ---- */

static void add_number(const ProtobufCFieldDescriptor *field, void *place, uint64_t coded)
{
    if (is_64_bit(field))
        *(uint64_t *)place += delta_unzigzag(coded);
    else
        *(uint32_t *)place += (uint32_t)delta_unzigzag(coded);
}

static bool apply_bytes(const ProtobufCFieldDescriptor *field, void *place, struct bytes bytes,
                        struct arena *arena)
{
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        *(char **)place = arena_string(arena, bytes);
        return true;
    }

    ProtobufCMessage **message = place;
    if (*message == NULL) *message = message_new(field->descriptor, arena);
    return delta_apply(*message, bytes, arena);
}

/* Sets the length of a repeated field, and returns its array. */
static char *resize_list(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field, size_t count,
                         struct arena *arena)
{
    size_t *old_count = (void *)((char *)message + field->quantifier_offset),
           size = message_element_size(field->type);
    char **elements = (void *)((char *)message + field->offset);
    if (count > *old_count) {
        char *more = arena_zalloc(arena, count * size);
        bytes_copy(more, bytes_of(*elements, *old_count * size));
        for (size_t i = *old_count; i < count && !is_number(field); i++)
            apply_bytes(field, more + i * size, BYTES_EMPTY, arena);
        *elements = more;
    }
    *old_count = count;
    return *elements;
}

static bool apply_list(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field, struct bytes delta,
                       struct arena *arena)
{
    struct wire_reader reader = wire_reader_of(delta);
    uint64_t count, passed, value;
    if (!wire_next_varint(&reader, &count) || count > DELTA_ELEMENTS_MAX) return false;
    /* Reject a count that the delta is too short for; each new message takes at least two bytes. This keeps a
     * short delta from allocating much memory. */
    if (field->type == PROTOBUF_C_TYPE_MESSAGE && count > count_in(message, field) + delta.size / 2)
        return false;
    char *elements = resize_list(message, field, count, arena);

    for (size_t i = 0; reader.rest.size > 0; i++) {
        if (!wire_next_varint(&reader, &passed) || passed >= count - i || !wire_next_varint(&reader, &value))
            return false;
        i += passed;
        void *place = elements + i * message_element_size(field->type);
        if (is_number(field)) {
            add_number(field, place, value);
            continue;
        }
        if (value > reader.rest.size || !apply_bytes(field, place, bytes_of(reader.rest.data, value), arena))
            return false;
        reader.rest = bytes_skip(reader.rest, value);
    }
    return true;
}

static bool apply_field(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                        const struct wire_field *change, struct arena *arena)
{
    void *place = (char *)message + field->offset;
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return change->type == WIRE_LENGTH && apply_list(message, field, change->bytes, arena);
    if (change->type == WIRE_LENGTH)
        return !is_number(field) && apply_bytes(field, place, change->bytes, arena);

    if (is_number(field)) add_number(field, place, change->value);
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) *(ProtobufCMessage **)place = NULL;
    return field->type != PROTOBUF_C_TYPE_STRING;
}

bool delta_apply(ProtobufCMessage *message, struct bytes delta, struct arena *arena)
{
    struct wire_reader reader = wire_reader_of(delta);
    for (struct wire_field change; wire_next(&reader, &change);) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(message->descriptor, change.number);
        if (field != NULL && !apply_field(message, field, &change, arena)) return false;
    }
    return !reader.failed;
}
