/* A discovery service that is an etcd cluster with the v3 API (--discovery-endpoints). */
#include "server/peer/discovery_service.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/container.h"
#include "client/blocking.h"

#include <inttypes.h>

#include "rpc.pb-c.h"

#define REGISTRY "/_etcd/registry/"

enum { ENDPOINTS_MAX = 256 };

struct service_v3 {
    struct discovery_service service;
    struct blocking_client *client;
    int64_t request_timeout;
    struct bytes size_key;
    struct bytes members, members_end; /* the range of the members' keys */
    int64_t revision;                  /* the service's revision when the members were last read */
};

static struct service_v3 *v3_of(struct discovery_service *service)
{
    return CONTAINER(service, struct service_v3, service);
}

/* Converts a client error into a temporary discovery error, and frees it. NULL gives NULL. */
static struct error *failure_of(const char *what, struct client_error *error)
{
    if (error == NULL) return NULL;
    return error_wrap(client_error_convert(error, ERROR_UNAVAILABLE), "discovery: %s", what);
}

static struct client_error *range(struct service_v3 *v3, struct bytes key, struct bytes end,
                                  struct arena *memory, Etcdserverpb__RangeResponse **response)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct client_call_options options = {.deadline = client_deadline_after(v3->request_timeout)};
    request.key = message_binary(key);
    request.range_end = message_binary(end);
    return blocking_call(v3->client, CLIENT_RANGE, &request.base, &options, memory, response);
}

static struct error *read_size(struct discovery_service *service, struct arena *memory, const char **size)
{
    struct service_v3 *v3 = v3_of(service);
    Etcdserverpb__RangeResponse *response = NULL;
    TRY(failure_of("reading the size", range(v3, v3->size_key, BYTES_EMPTY, memory, &response)));
    *size = response->n_kvs == 0 ? NULL : arena_string(memory, message_bytes(response->kvs[0]->value));
    return NULL;
}

static struct error *read_members(struct discovery_service *service, struct arena *memory,
                                  struct discovery_registry *registry)
{
    struct service_v3 *v3 = v3_of(service);
    Etcdserverpb__RangeResponse *response = NULL;
    TRY(failure_of("reading the members", range(v3, v3->members, v3->members_end, memory, &response)));
    v3->revision = response->header == NULL ? 0 : response->header->revision;
    for (size_t i = 0; i < response->n_kvs; i++) {
        const Mvccpb__KeyValue *row = response->kvs[i];
        TRY(discovery_registry_add(registry, memory, message_bytes(row->key), message_bytes(row->value),
                                   row->create_revision));
    }
    return NULL;
}

static struct error *enroll(struct discovery_service *service, const char *urls)
{
    struct service_v3 *v3 = v3_of(service);
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct client_call_options options = {.deadline = client_deadline_after(v3->request_timeout)};
    Etcdserverpb__PutResponse *response = NULL;
    struct arena *memory = arena_new();
    request.key = message_binary(bytes_from_string(service->own_key));
    request.value = message_binary(bytes_from_string(urls));
    struct client_error *error =
        blocking_call(v3->client, CLIENT_PUT, &request.base, &options, memory, &response);
    arena_free(memory);
    return failure_of("registering this member", error);
}

static void wait_for_change(struct discovery_service *service)
{
    struct service_v3 *v3 = v3_of(service);
    struct client_watch_options watch = {.key = v3->members,
                                         .range_end = v3->members_end,
                                         .start_revision = v3->revision + 1};
    struct blocking_inbox *inbox = blocking_inbox_new(v3->client);
    struct blocking_source *source = blocking_watch(inbox, &watch, NULL);
    (void)source; /* freed with the inbox */
    for (bool is_over = false; !is_over;) {
        struct blocking_event event;
        if (blocking_next(inbox, 0, &event) != BLOCKING_EVENT) continue;
        is_over = event.kind == CLIENT_EVENT_END ||
                  ((const Etcdserverpb__WatchResponse *)event.response)->n_events > 0;
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
}

static void close_service(struct discovery_service *service)
{
    blocking_free(v3_of(service)->client);
}

static struct error *connect_client(struct service_v3 *v3, const struct options *options,
                                    const struct logger *logger, struct arena *memory)
{
    const char *endpoints[ENDPOINTS_MAX];
    size_t count = 0;
    char *rest = arena_strdup(memory, options->discovery_endpoints);
    for (char *one; count < ENDPOINTS_MAX && (one = strsep(&rest, ",")) != NULL;)
        if (*one != '\0') endpoints[count++] = one;

    bool has_user = *options->discovery_user != '\0';
    struct client_options client = {
        .endpoints = endpoints,
        .endpoint_count = count,
        .user = has_user ? options->discovery_user : NULL,
        .password = has_user ? options->discovery_password : NULL,
        .dial_timeout = options->discovery_dial_timeout,
        .keep_alive_time = options->discovery_keepalive_time,
        .keep_alive_timeout = options->discovery_keepalive_timeout,
        .logger = logger,
    };
    /* As in etcd, --discovery-insecure-transport, which is the default, applies to endpoints without a
     * scheme. */
    client.tls = (struct client_tls_options){
        .enabled = !options->discovery_insecure_transport,
        .insecure_skip_verify = options->discovery_insecure_skip_tls_verify,
        .certificate_file = *options->discovery_cert != '\0' ? options->discovery_cert : NULL,
        .key_file = *options->discovery_key != '\0' ? options->discovery_key : NULL,
        .ca_file = *options->discovery_cacert != '\0' ? options->discovery_cacert : NULL,
    };

    struct client_error *login = NULL;
    struct error *error = blocking_new(&client, &v3->client, &login);
    return error != NULL ? error_wrap(error, "discovery") : failure_of("logging in", login);
}

struct error *discovery_v3_open(const struct options *options, uint64_t id, const struct logger *logger,
                                struct arena *memory, struct discovery_service **service)
{
    struct service_v3 *v3 = arena_alloc(memory, sizeof(*v3));
    const char *members = arena_printf(memory, REGISTRY "%s/members/", options->discovery_token);
    *v3 = (struct service_v3){
        .service = {.own_key = arena_printf(memory, "%s%" PRIx64, members, id),
                    .read_size = read_size,
                    .read_members = read_members,
                    .enroll = enroll,
                    .wait = wait_for_change,
                    .close = close_service},
        .request_timeout = options->discovery_request_timeout,
        .size_key =
            bytes_from_string(arena_printf(memory, REGISTRY "%s/_config/size", options->discovery_token)),
        .members = bytes_from_string(members),
        .members_end = key_prefix_end(bytes_from_string(members), memory),
    };

    *service = &v3->service;
    struct error *error = connect_client(v3, options, logger, memory);
    if (error != NULL) close_service(*service);
    return error;
}
