/* response: reads the header of a response of any type. */
#ifndef API_RESPONSE_H
#define API_RESPONSE_H

#include "rpc.pb-c.h"

#include <assert.h>

/* Returns the header, which must be the first field of the response. A missing header reads as zeros. */
static inline const Etcdserverpb__ResponseHeader *response_header(const ProtobufCMessage *response)
{
    static const Etcdserverpb__ResponseHeader none = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    const ProtobufCFieldDescriptor *field = &response->descriptor->fields[0];
    assert(field->descriptor == none.base.descriptor);
    const Etcdserverpb__ResponseHeader *const *header =
        (const void *)((const char *)response + field->offset);
    return *header != NULL ? *header : &none;
}

#endif
