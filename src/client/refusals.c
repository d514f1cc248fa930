/* Caches the permission errors of calls that a tool makes by itself (client_call_options.is_automatic), so that polling
 * does not repeat a denied call. */
#include "client/internal.h"

#include "base/array.h"
#include "base/memory.h"

#include <stdlib.h>

enum { REFUSALS_MAX = 4096 }; /* beyond this, the oldest refusal is forgotten */

struct refusal {
    const struct api_method *method;
    char *endpoint;           /* "": the call was for any member */
    bool is_request_specific; /* only this request is refused, and not the whole method */
    struct buf request;
    struct client_error *error;
    TAILQ_ENTRY(refusal) all;
};

/* Whether the permission depends on what is asked for. The other methods that tools call need the role root. */
static bool depends_on_request(const struct api_method *method)
{
    static const enum client_rpc methods[] = {CLIENT_RANGE,
                                              CLIENT_TXN,
                                              CLIENT_USAGE,
                                              CLIENT_ALARM,
                                              CLIENT_USER_GET,
                                              CLIENT_ROLE_GET,
                                              CLIENT_LEASE_TIME_TO_LIVE};
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++)
        if (method == client_method(methods[i])) return true;
    return false;
}

static const char *endpoint_of(const struct operation *operation)
{
    return operation->pinned == NULL ? "" : operation->pinned->endpoint.text;
}

const struct client_error *refusals_find(const struct operation *operation)
{
    const struct refusal *refusal;
    if (!operation->is_automatic) return NULL;
    TAILQ_FOREACH (refusal, &operation->client->refusals, all)
        if (refusal->method == operation->method && strcmp(refusal->endpoint, endpoint_of(operation)) == 0 &&
            (!refusal->is_request_specific ||
             bytes_equal(buf_bytes(&refusal->request), buf_bytes(&operation->request))))
            return refusal->error;
    return NULL;
}

static void forget(struct client *client, struct refusal *refusal)
{
    TAILQ_REMOVE(&client->refusals, refusal, all);
    client->refusal_count--;
    free(refusal->endpoint);
    buf_deinit(&refusal->request);
    client_error_free(refusal->error);
    free(refusal);
}

static void forget_login_refusals(struct client *client)
{
    for (struct refusal *refusal = TAILQ_FIRST(&client->refusals), *next; refusal != NULL; refusal = next) {
        next = TAILQ_NEXT(refusal, all);
        if (client_error_is_of_login(refusal->error)) forget(client, refusal);
    }
}

void refusals_note(const struct operation *operation, const struct client_error *error)
{
    struct client *client = operation->client;
    if (error == NULL && !operation->is_automatic) forget_login_refusals(client);
    if (!operation->is_automatic || operation->method->kind != GRPC_UNARY ||
        !client_error_is_refusal(error) || client_error_wants_login(client, error))
        return;
    if (client->refusal_count == REFUSALS_MAX) forget(client, TAILQ_FIRST(&client->refusals));

    struct refusal *refusal = mem_zalloc(1, sizeof(*refusal));
    refusal->method = operation->method;
    refusal->endpoint = mem_strdup(endpoint_of(operation));
    refusal->is_request_specific = !client_error_is_of_login(error) && depends_on_request(operation->method);
    buf_append_bytes(&refusal->request, buf_bytes(&operation->request));
    refusal->error = client_error_copy(error);
    TAILQ_INSERT_TAIL(&client->refusals, refusal, all);
    client->refusal_count++;
}

void client_forget_refusals(struct client *client)
{
    while (client->refusal_count > 0) forget(client, TAILQ_FIRST(&client->refusals));
    client_error_free(client->login_refusal);
    client->login_refusal = NULL;
}
