/* message_visit: goes through all messages within a decoded one. */
#ifndef API_MESSAGE_VISIT_H
#define API_MESSAGE_VISIT_H

#include <protobuf-c/protobuf-c.h>

typedef void message_visit_fn(void *context, ProtobufCMessage *message);

/* Calls `visit` for the message, and then for those in it. It may change them. */
void message_visit(ProtobufCMessage *message, message_visit_fn *visit, void *context);

#endif
