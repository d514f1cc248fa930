/* message_visit: walks a decoded protobuf message and all messages nested in it, using their descriptors. */
#ifndef API_MESSAGE_VISIT_H
#define API_MESSAGE_VISIT_H

#include <protobuf-c/protobuf-c.h>

typedef void message_visit_fn(void *context, ProtobufCMessage *message);

/* Calls `visit` for the message, and then for each nested one. `visit` may change them. */
void message_visit(ProtobufCMessage *message, message_visit_fn *visit, void *context);

#endif
