#include "api/borrow.h"

#include "api/message.h"
#include "base/wire.h"

#include <assert.h>

#include "rpc.pb-c.h"

bool borrow_can_decode(const ProtobufCMessageDescriptor *descriptor)
{
    return descriptor == &etcdserverpb__put_request__descriptor ||
           descriptor == &etcdserverpb__range_request__descriptor ||
           descriptor == &etcdserverpb__txn_request__descriptor;
}

/* Returns the place for the next element of a repeated message field. The canonical encoding keeps the elements
 * together, so the first one finds their number by looking ahead. */
static void *next_element(void ***elements, size_t *count, uint32_t number, struct wire_reader ahead,
                          struct arena *arena)
{
    if (*count == 0) {
        size_t total = 1;
        for (struct wire_field field; wire_next(&ahead, &field) && field.number == number;) total++;
        *elements = arena_alloc(arena, total * sizeof(void *));
    }
    return &(*elements)[(*count)++];
}

static void store(void *place, const ProtobufCFieldDescriptor *known, const struct wire_field *field,
                  struct arena *arena)
{
    switch (known->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        *(ProtobufCMessage **)place = borrow_decode(known->descriptor, field->bytes, arena);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)place = message_binary(field->bytes);
        break;
    case PROTOBUF_C_TYPE_INT64:
        *(int64_t *)place = (int64_t)field->value;
        break;
    default:
        assert(known->type == PROTOBUF_C_TYPE_BOOL || known->type == PROTOBUF_C_TYPE_ENUM);
        *(int *)place = (int)field->value;
    }
}

ProtobufCMessage *borrow_decode(const ProtobufCMessageDescriptor *descriptor, struct bytes canonical,
                                struct arena *arena)
{
    ProtobufCMessage *message = arena_alloc(arena, descriptor->sizeof_message);
    descriptor->message_init(message);

    const ProtobufCFieldDescriptor *known = descriptor->fields;
    struct wire_reader reader = wire_reader_of(canonical);
    for (struct wire_field field; wire_next(&reader, &field);) {
        /* the descriptor's fields and the encoded ones are both sorted by number */
        while (known->id != field.number) {
            known++;
            assert(known < descriptor->fields + descriptor->n_fields);
        }

        void *place = (char *)message + known->offset,
             *quantifier = (char *)message + known->quantifier_offset;
        if (known->label == PROTOBUF_C_LABEL_REPEATED) {
            assert(known->type == PROTOBUF_C_TYPE_MESSAGE);
            place = next_element(place, quantifier, field.number, reader, arena);
        }
        if ((known->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) *(uint32_t *)quantifier = field.number;
        store(place, known, &field, arena);
    }

    assert(!reader.failed);
    return message;
}
