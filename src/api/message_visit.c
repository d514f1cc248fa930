#include "api/message_visit.h"

#include <stdbool.h>

void message_visit(ProtobufCMessage *message, message_visit_fn *visit, void *context)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;
    visit(context, message);
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
        char *at = (char *)message + field->offset, *quantifier = (char *)message + field->quantifier_offset;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            ProtobufCMessage **items = *(ProtobufCMessage ***)(void *)at;
            for (size_t k = 0; k < *(size_t *)(void *)quantifier; k++)
                message_visit(items[k], visit, context);
            continue;
        }
        bool is_other =
            (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && *(uint32_t *)(void *)quantifier != field->id;
        ProtobufCMessage *inner = is_other ? NULL : *(ProtobufCMessage **)(void *)at;
        if (inner != NULL) message_visit(inner, visit, context);
    }
}
