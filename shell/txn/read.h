/* read: a request with which the transaction editor looks at the cluster. The frontend sends it. */
#ifndef SHELL_TXN_READ_H
#define SHELL_TXN_READ_H

#include "api/method.h"

#include "rpc.pb-c.h"

struct txn_read {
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
