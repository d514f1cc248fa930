/* answer: the result of one request of the collector to a member, as a value. answer_apply puts it into a model; a
 * recording stores it, to apply it to another model later (tui/data/recording.h). */
#ifndef TOOLS_TRIAGE_COLLECT_ANSWER_H
#define TOOLS_TRIAGE_COLLECT_ANSWER_H

#include "tools/triage/collect/model.h"

/* Recordings store these numbers (tui/data/recording.h): add new kinds at the end. */
enum answer_kind {
    ANSWER_STATUS,
    ANSWER_METRICS,
    ANSWER_MEMBERS,
    ANSWER_LEASES,
    ANSWER_ACCESS,     /* RangeResponse: shows whether keys may be read */
    ANSWER_ADVERTISED, /* StatusResponse of whoever answers at the URL that a member advertises */
    ANSWER_HASH,       /* HashKVResponse with hash_revision set */
    ANSWER_READ,       /* RangeResponse of a linearizable read at one member */
    ANSWER_CONDITIONS,
    ANSWER_USAGE, /* UsageResponse for all keys; for an original etcd, an estimate */
    ANSWER_CLIENTS,
    ANSWER_LOCAL, /* evidence from the local host, as text in failure.why */
    /* MemberListResponse from an extra endpoint (model_alias); `serial` identifies that alias */
    ANSWER_ALIAS,
    ANSWER_WAITING, /* Waiting: sent instead of metrics by a member that awaits a quorum */
    ANSWER_RULES,
    ANSWER_ENTRY, /* AlarmResponse to a test entry (probes.h) */
    /* Validity of the certificate that a member's port has shown; empty if the port does not use TLS */
    ANSWER_CLIENT_CERTIFICATE,
    ANSWER_PEER_CERTIFICATE,
    ANSWER_FOREIGN_MEMBERS, /* MemberListResponse from an etcd of another cluster */
    ANSWER_KINDS
};

/* The result of one request. The pointers are valid only during the call that receives the struct. */
struct answer {
    enum answer_kind kind;
    uint64_t serial;                 /* the model's serial of the member asked; 0: any member */
    struct model_failure failure;    /* failure.why is NULL if the request succeeded */
    const ProtobufCMessage *message; /* of the type that answer_descriptor gives; NULL for ANSWER_METRICS */
    struct bytes page;               /* the metrics page; only for ANSWER_METRICS */
    int64_t round_trip;              /* nanoseconds from the request to the answer */
    int64_t now, wall;               /* monotonic and wall time at which the answer arrived */
};

void answer_apply(const struct answer *answer, struct model *model);
/* The type of this kind's message; NULL for ANSWER_METRICS. */
const ProtobufCMessageDescriptor *answer_descriptor(enum answer_kind kind);

#endif
