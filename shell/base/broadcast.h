/* broadcast: sends one request to every member, for data that each member keeps locally, such as its clients.
 *
 * The first round goes to the configured endpoints in parallel, because advertised addresses may be unreachable from
 * here. The second goes to the members that have not answered. The request must be read-only: an advertised address
 * may belong to another cluster, whose response is dropped. No leader is needed. */
#ifndef SHELL_BASE_BROADCAST_H
#define SHELL_BASE_BROADCAST_H

#include "client/blocking.h"

#include "rpc.pb-c.h"

struct broadcast_options {
    enum client_rpc rpc; /* a method whose response begins with a header */
    const ProtobufCMessage *request;
    int64_t timeout;                 /* the time limit for each of the two rounds */
    bool only_given;                 /* skip the second round */
    bool continues_if_unimplemented; /* make the second round even if the endpoints lack the method */
};

struct broadcast_failure {
    const char *endpoint, *text;
    enum grpc_code code;
};

struct broadcast {
    struct blocking_client *client;
    struct arena *arena; /* holds the responses and failures */
    size_t count;        /* the number of distinct members that answered */
    void **responses;
    const char **endpoints;
    size_t failure_count;
    struct broadcast_failure *failures;
    const Etcdserverpb__MemberListResponse *members; /* the cluster's member list; NULL: unknown */
};

/* Blocks until both rounds end. The result has at least one response or failure. */
struct broadcast broadcast_call(struct blocking_client *client, const struct broadcast_options *options,
                                struct arena *arena);
/* Returns the text to show for a failure of a method that needs the root role. `too_old` is the text for a
 * member that lacks the method. */
const char *broadcast_explain(const struct broadcast_failure *failure, const char *too_old);
/* The member's name, or else its id. */
const char *broadcast_member_name(const struct broadcast *broadcast, uint64_t id, struct arena *arena);

#endif
