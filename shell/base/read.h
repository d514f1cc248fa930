/* read: a request with which completion or the transaction editor looks at the cluster. The frontend sends it. */
#ifndef SHELL_BASE_READ_H
#define SHELL_BASE_READ_H

#include "api/method.h"

#include "rpc.pb-c.h"

struct shell_read {
    enum api_method_id method;
    union {
        /* the common header of the requests below; `method` says which one is set */
        ProtobufCMessage message;
        Etcdserverpb__RangeRequest range;
        Etcdserverpb__LeaseTimeToLiveRequest lease;
        Etcdserverpb__LeaseLeasesRequest leases;
    };
};

#endif
