#include "client/auth_status.h"

#include "base/memory.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

struct query {
    struct client *client;
    int64_t deadline;
    client_reply_fn *done;
    void *context;
};

static void finish(void *context, struct client_reply *reply)
{
    struct query *query = context;
    query->done(query->context, reply);
    free(query);
}

/* Sends the next request to the member that sent `reply`, because what the reply showed may not hold for
 * other members. */
static void ask_same_member(struct query *query, const struct client_reply *reply, enum client_rpc rpc,
                            const ProtobufCMessage *request, client_reply_fn *next)
{
    const struct client_call_options options = {.deadline = query->deadline,
                                                .endpoint = reply->endpoint,
                                                .is_automatic = true};
    client_call(query->client, rpc, request, &options, next, query);
}

static void ask_auth_status(struct query *query, const struct client_reply *reply)
{
    const Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    ask_same_member(query, reply, CLIENT_AUTH_STATUS, &request.base, finish);
}

static void on_validated(void *context, struct client_reply *reply)
{
    const struct client_error *error = reply->error;
    if (error == NULL || client_error_is(error, API_ERROR_DOWNGRADE_IN_PROCESS)) {
        ask_auth_status(context, reply);
    } else if (error->code == GRPC_UNIMPLEMENTED ||
               client_error_is(error, API_ERROR_INVALID_DOWNGRADE_TARGET_VERSION)) {
        struct client_error *too_old =
            client_error_new(GRPC_UNIMPLEMENTED, BYTES_LITERAL("a cluster at version 3.4 cannot be asked"));
        finish(context, &(struct client_reply){.error = too_old});
        client_error_free(too_old);
    } else {
        finish(context, reply);
    }
}

static void on_status(void *context, struct client_reply *reply)
{
    const Etcdserverpb__StatusResponse *status = (const void *)reply->response;
    if (status == NULL) {
        finish(context, reply);
    } else if (status->storageversion[0] != '\0') {
        ask_auth_status(context, reply);
    } else {
        char below_3_5[] = "3.4";
        Etcdserverpb__DowngradeRequest request = ETCDSERVERPB__DOWNGRADE_REQUEST__INIT;
        request.action = ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE;
        request.version = below_3_5;
        ask_same_member(context, reply, CLIENT_DOWNGRADE, &request.base, on_validated);
    }
}

void auth_status_ask(struct client *client, int64_t deadline, client_reply_fn *done, void *context)
{
    const Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct query *query = mem_alloc(sizeof(*query));
    *query = (struct query){client, deadline, done, context};
    client_call(client, CLIENT_STATUS, &request.base,
                &(struct client_call_options){.deadline = deadline, .is_automatic = true}, on_status, query);
}
