/* The client: its connections, its login, and the two simple kinds of operations, unary calls and server
 * streams. */
#include "client/internal.h"

#include "api/message.h"
#include "base/container.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "client/route.h"
#include "rpc.pb-c.h"

#include <assert.h>

enum {
    DEFAULT_MAX_SEND_BYTES = 2 * 1024 * 1024,
    DEFAULT_MAX_RECEIVE_BYTES = INT32_MAX,
};
static const int64_t default_dial_timeout = 2 * SECOND;
static const int64_t default_keep_alive_time = 2 * SECOND;
static const int64_t default_keep_alive_timeout = 6 * SECOND;
static const int64_t keep_alive_time_minimum = 10 * SECOND;

int64_t client_now(void)
{
    return clock_monotonic();
}

int64_t client_deadline_after(int64_t timeout)
{
    int64_t now = client_now();
    if (timeout <= 0) return now;
    return timeout > INT64_MAX - now ? INT64_MAX : now + timeout;
}

/* ---- connections ---- */

static void on_state(void *context, enum grpc_channel_state state, const struct error *error)
{
    struct connection *connection = (struct connection *)context;
    struct client *client = connection->client;
    if (client->closing) return;
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE && error != NULL) {
        log_info(client->logger, "connection failed", LOG_STRING("endpoint", connection->endpoint.text),
                 LOG_STRING("error", error->text));
        error_free(connection->failure);
        connection->failure = error_new(error->kind, "%s", error->text);
        if (connection->balanced) client->failed = connection;
        operation_fail_fast(connection);
    }
    if (state == GRPC_CHANNEL_IDLE && (!connection->retired || !TAILQ_EMPTY(&connection->waiting)))
        grpc_channel_connect(connection->channel); /* stay connected */
    if (state != GRPC_CHANNEL_READY) return;
    error_free(connection->failure);
    connection->failure = NULL;
    operation_wake(&connection->waiting);
    if (connection->balanced) operation_wake(&client->waiting);
}

static struct error *admit(void *context, int socket)
{
    const struct connection *connection = context;
    return connection->is_named ? NULL : peer_users_admit(&connection->client->recipients, socket);
}

static struct connection *connection_new(struct client *client, const struct endpoint *endpoint,
                                         bool balanced)
{
    struct connection *connection = (struct connection *)mem_zalloc(1, sizeof(*connection));
    connection->client = client;
    connection->endpoint = *endpoint;
    connection->balanced = balanced;
    TAILQ_INIT(&connection->waiting);
    struct grpc_channel_config config = client->channel_config;
    config.address = config.dial != NULL ? endpoint_file(endpoint->text) : endpoint->address;
    config.server_name = client->server_name != NULL ? client->server_name : endpoint->server_name;
    config.seed = rng_next(&client->rng);
    config.context = connection;
    struct tunnel_proxy proxy = route_proxy(client, endpoint);
    config.proxy = &proxy;
    connection->channel = grpc_channel_new(client->loop, &config);
    tunnel_proxy_deinit(&proxy);
    grpc_channel_connect(connection->channel);
    return connection;
}

static void connection_free(struct connection *connection)
{
    assert(TAILQ_EMPTY(&connection->waiting));
    grpc_channel_free(connection->channel);
    endpoint_deinit(&connection->endpoint);
    error_free(connection->failure);
    free(connection);
}

struct connection *client_connection_to(struct client *client, const char *text, struct client_error **error)
{
    struct endpoint endpoint;
    if (!endpoint_parse(text, &endpoint)) {
        *error = client_error_new(GRPC_UNAVAILABLE, BYTES_LITERAL("etcdclient: no available endpoints"));
        return NULL;
    }
    struct connection *found = NULL;
    for (size_t i = 0; i < client->connection_count && found == NULL; i++)
        if (strcmp(client->connections[i]->endpoint.text, endpoint.text) == 0) found = client->connections[i];
    size_t others = 0;
    struct connection *other;
    LIST_FOREACH (other, &client->others, pinned) {
        others++;
        if (found == NULL && strcmp(other->endpoint.text, endpoint.text) == 0) found = other;
    }
    if (found == NULL && client->channel_config.dial != NULL) {
        *error = client_error_new(GRPC_FAILED_PRECONDITION,
                                  BYTES_LITERAL("members are not contacted while reading stored data"));
        endpoint_deinit(&endpoint);
        return NULL;
    }
    if (found == NULL && others < CLIENT_ENDPOINTS_MAX) {
        found = connection_new(client, &endpoint, false); /* takes over the endpoint's strings */
        LIST_INSERT_HEAD(&client->others, found, pinned);
        return found;
    }
    endpoint_deinit(&endpoint);
    /* That to a former endpoint does not stay connected by itself. */
    if (found != NULL && grpc_channel_state(found->channel) == GRPC_CHANNEL_IDLE)
        grpc_channel_connect(found->channel);
    if (found == NULL)
        *error =
            client_error_new(GRPC_RESOURCE_EXHAUSTED, BYTES_LITERAL("too many endpoints for one client"));
    return found;
}

/* ---- the client ---- */

static bool has_tls_files(const struct client_tls_options *tls)
{
    return string_is_set(tls->certificate_file) || string_is_set(tls->key_file) ||
           string_is_set(tls->ca_file);
}

/* As in etcd's client, the scheme of the first endpoint decides for all of them. */
bool client_wants_tls(const struct client_options *options, const struct endpoint *first)
{
    const struct client_tls_options *tls = &options->tls;
    if (first->tls != ENDPOINT_TLS_IF_CONFIGURED) return first->tls == ENDPOINT_TLS_ALWAYS;
    return tls->enabled || tls->insecure_skip_verify || has_tls_files(tls);
}

struct error *client_tls_new(const struct client_tls_options *options, const struct logger *logger,
                             struct tls **tls)
{
    const struct tls_config config = {
        .role = TLS_CLIENT,
        .certificate_file = options->certificate_file,
        .key_file = options->key_file,
        .forbid_common_name = options->forbid_common_name,
        .authorities_file = options->ca_file,
        .skip_verify = options->insecure_skip_verify,
        .alpn = options->is_early ? TLS_ALPN_EARLY_H2 : TLS_ALPN_H2,
        .logger = logger,
    };
    return tls_new(&config, tls);
}

static int64_t or_default(int64_t value, int64_t otherwise)
{
    return value == 0 ? otherwise : value;
}

static char *copy_of(const char *string)
{
    return string_is_set(string) ? mem_strdup(string) : NULL;
}

static void set_options(struct client *client, const struct client_options *options)
{
    client->logger = options->logger == NULL ? &log_discard : options->logger;
    rng_init(&client->rng, options->seed == 0 ? (uint64_t)clock_monotonic() : options->seed);
    client->token = copy_of(options->token);
    client->may_log_in =
        client->token == NULL && string_is_set(options->user) && string_is_set(options->password);
    client->user = copy_of(options->user);
    client->password = copy_of(options->password);
    client->server_name = copy_of(options->tls.server_name);
    client->is_found_here = options->is_found_here;
    client->dial_timeout = or_default(options->dial_timeout, default_dial_timeout);
    client->max_send_bytes = options->max_send_bytes == 0 ? DEFAULT_MAX_SEND_BYTES : options->max_send_bytes;
    client->max_receive_bytes =
        options->max_receive_bytes == 0 ? DEFAULT_MAX_RECEIVE_BYTES : options->max_receive_bytes;
    int64_t keep_alive = or_default(options->keep_alive_time, default_keep_alive_time);
    if (keep_alive > 0 && keep_alive < keep_alive_time_minimum) keep_alive = keep_alive_time_minimum;
    bool reads_file = options->endpoint_count == 1 && endpoint_file(options->endpoints[0]) != NULL;
    client->channel_config = (struct grpc_channel_config){
        .keepalive_time = keep_alive < 0 ? 0 : keep_alive,
        .stream_window = options->stream_window,
        .keepalive_without_calls = options->keep_alive_when_idle,
        .keepalive_timeout = or_default(options->keep_alive_timeout, default_keep_alive_timeout),
        .logger = client->logger,
        .is_early = options->tls.is_early,
        .user_agent = options->user_agent,
        .on_state = on_state,
        .admit = admit,
        .dial = reads_file ? options->dial_file : NULL,
        .authority = reads_file ? "localhost" : NULL,
    };
}

/* Opens a connection to every valid endpoint. */
static void connect_all(struct client *client, const struct client_options *options)
{
    client->connections =
        (struct connection **)mem_zalloc(options->endpoint_count, sizeof(*client->connections));
    for (size_t i = 0; i < options->endpoint_count; i++) {
        struct endpoint endpoint;
        if (!endpoint_parse(options->endpoints[i], &endpoint)) continue;
        struct connection *connection = connection_new(client, &endpoint, true);
        client->connections[client->connection_count++] = connection;
        for (size_t k = 0; k < options->named_count; k++)
            connection->is_named |= strcmp(options->named[k], options->endpoints[i]) == 0;
    }
}

/* Validates the options before anything is allocated. */
static struct error *check_options(const struct client_options *options, bool *secure, bool *any_secure)
{
    struct endpoint endpoint;
    size_t count = 0;
    *secure = *any_secure = false;
    for (size_t i = 0; i < options->endpoint_count; i++) {
        if (!endpoint_parse(options->endpoints[i], &endpoint)) continue;
        if (count++ == 0) *secure = client_wants_tls(options, &endpoint);
        *any_secure = *any_secure || endpoint.tls == ENDPOINT_TLS_ALWAYS;
        endpoint_deinit(&endpoint);
    }
    if (count == 0) return error_new(ERROR_INVALID, "etcdclient: no available endpoints");
    if (options->endpoint_count > CLIENT_ENDPOINTS_MAX)
        return error_new(ERROR_LIMIT, "more than %d endpoints", (int)CLIENT_ENDPOINTS_MAX);
    return route_check(options);
}

/* Reads the files even if no endpoint uses TLS, because an unusable file is an error in any case. */
static struct error *set_tls(struct client *client, const struct client_options *options, bool secure,
                             bool any_secure)
{
    if (!secure && !any_secure && !has_tls_files(&options->tls)) return NULL;
    TRY(client_tls_new(&options->tls, client->logger, &client->tls));
    if (secure) client->channel_config.security = tls_security(client->tls);
    return NULL;
}

static void release(struct client *client)
{
    client_forget_refusals(client);
    access_deinit(&client->access);
    tls_free(client->tls);
    free(client->connections);
    free(client->user);
    free(client->password);
    free(client->token);
    free(client->server_name);
    free(client);
}

struct error *client_new(struct loop *loop, const struct client_options *options, struct client **result)
{
    bool secure, any_secure;
    TRY(check_options(options, &secure, &any_secure));
    struct client *client = (struct client *)mem_zalloc(1, sizeof(*client));
    client->loop = loop;
    LIST_INIT(&client->others);
    LIST_INIT(&client->operations);
    LIST_INIT(&client->watches);
    LIST_INIT(&client->login_requests);
    TAILQ_INIT(&client->login_waiting);
    TAILQ_INIT(&client->waiting);
    TAILQ_INIT(&client->refusals);
    set_options(client, options);
    struct error *error = set_tls(client, options, secure, any_secure);
    if (error != NULL) {
        release(client);
        return error;
    }
    if (!secure || options->tls.insecure_skip_verify || options->is_authority_found)
        client->recipients = options->recipients;
    connect_all(client, options);
    *result = client;
    return NULL;
}

const struct transport_security *client_http1_security(const struct client *client, enum endpoint_tls wanted)
{
    bool secure = wanted == ENDPOINT_TLS_ALWAYS ||
                  (wanted == ENDPOINT_TLS_IF_CONFIGURED && client->channel_config.security != NULL);
    return secure && client->tls != NULL ? tls_http1_security(client->tls) : NULL;
}

size_t client_endpoint_count(const struct client *client)
{
    return client->connection_count;
}

const char *client_endpoint(const struct client *client, size_t index)
{
    assert(index < client->connection_count);
    return client->connections[index]->endpoint.text;
}

/* ---- changing the endpoints ---- */

/* Closes the unused connections to former endpoints. */
static void free_retired(struct client *client)
{
    struct connection *connection, *next;
    for (connection = LIST_FIRST(&client->others); connection != NULL; connection = next) {
        next = LIST_NEXT(connection, pinned);
        if (!connection->retired || !TAILQ_EMPTY(&connection->waiting) ||
            grpc_channel_calls(connection->channel) > 0)
            continue;
        struct operation *operation;
        LIST_FOREACH (operation, &client->operations, all) {
            if (operation->used == connection) operation->used = NULL;
            if (operation->pinned == connection) break;
        }
        if (operation != NULL) continue; /* pinned to it, between two attempts */
        if (client->failed == connection) client->failed = NULL;
        LIST_REMOVE(connection, pinned);
        connection_free(connection);
    }
}

/* Takes the connection to the endpoint out of the client's; NULL: there is none. */
static struct connection *take_connection(struct client *client, const char *text)
{
    for (size_t i = 0; i < client->connection_count; i++) {
        struct connection *connection = client->connections[i];
        if (connection == NULL || strcmp(connection->endpoint.text, text) != 0) continue;
        client->connections[i] = NULL;
        return connection;
    }
    return NULL;
}

void client_set_endpoints(struct client *client, const char *const *endpoints, size_t count)
{
    if (client->channel_config.dial != NULL) return;
    if (count > CLIENT_ENDPOINTS_MAX) count = CLIENT_ENDPOINTS_MAX;
    struct connection **connections = (struct connection **)mem_zalloc(count + 1, sizeof(*connections));
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        struct endpoint endpoint;
        if (!endpoint_parse(endpoints[i], &endpoint)) continue;
        struct connection *connection = take_connection(client, endpoint.text);
        if (connection != NULL)
            endpoint_deinit(&endpoint);
        else
            connection = connection_new(client, &endpoint, true);
        connections[used++] = connection;
    }
    if (used == 0) {
        free(connections);
        return;
    }
    for (size_t i = 0; i < client->connection_count; i++) {
        struct connection *gone = client->connections[i];
        if (gone == NULL) continue;
        gone->balanced = false;
        gone->retired = true;
        LIST_INSERT_HEAD(&client->others, gone, pinned);
    }
    free(client->connections);
    client->connections = connections;
    client->connection_count = used;
    client->next = 0;
    free_retired(client);
}

static void connect_now(struct connection *connection)
{
    if (grpc_channel_state(connection->channel) == GRPC_CHANNEL_TRANSIENT_FAILURE)
        grpc_channel_connect(connection->channel);
}

void client_connect_now(struct client *client)
{
    for (size_t i = 0; i < client->connection_count; i++) connect_now(client->connections[i]);
    struct connection *connection;
    LIST_FOREACH (connection, &client->others, pinned) connect_now(connection);
}

/* ---- unary calls ---- */

struct client_call {
    struct operation operation; /* must be first, because the handler casts */
    client_reply_fn *done;
    void *context;
    ProtobufCMessage *response;
    struct arena *arena;
    int64_t lease; /* for client_keep_alive_once */
};

static void call_on_message(struct operation *operation, ProtobufCMessage *message, struct arena *arena)
{
    struct client_call *call = (struct client_call *)operation;
    arena_free(call->arena);
    call->arena = arena;
    call->response = message;
}

static void call_on_end(struct operation *operation, struct client_error *error)
{
    struct client_call *call = (struct client_call *)operation;
    struct client_reply reply = {
        .response = error == NULL ? call->response : NULL,
        .error = error,
        .endpoint = operation->used == NULL ? NULL : operation->used->endpoint.text,
        .arena = call->arena,
    };
    assert(error != NULL || reply.response != NULL);
    call->done(call->context, &reply);
    arena_free(reply.arena);
    client_error_free(error);
    free(call);
}

static const struct operation_handler call_handler = {.on_message = call_on_message, .on_end = call_on_end};

struct client_call *client_call(struct client *client, enum client_rpc rpc, const ProtobufCMessage *request,
                                const struct client_call_options *options, client_reply_fn *done,
                                void *context)
{
    assert(client_method(rpc)->kind == GRPC_UNARY);
    struct client_call *call = (struct client_call *)mem_zalloc(1, sizeof(*call));
    call->done = done;
    call->context = context;
    operation_start(&call->operation, client, &call_handler, rpc, request, options);
    return call;
}

void client_call_cancel(struct client_call *call)
{
    operation_cancel(&call->operation);
}

/* ---- server streams ---- */

struct client_stream {
    struct operation operation; /* must be first, because the handler casts */
    client_event_fn *handler;
    void *context;
};

static void stream_on_message(struct operation *operation, ProtobufCMessage *message, struct arena *arena)
{
    struct client_stream *stream = (struct client_stream *)operation;
    struct client_event event = {.kind = CLIENT_EVENT_MESSAGE, .response = message, .arena = arena};
    stream->handler(stream->context, &event);
    arena_free(event.arena);
}

static void stream_on_end(struct operation *operation, struct client_error *error)
{
    struct client_stream *stream = (struct client_stream *)operation;
    struct client_event event = {.kind = CLIENT_EVENT_END, .error = error};
    stream->handler(stream->context, &event);
    client_error_free(error);
    free(stream);
}

static const struct operation_handler stream_handler = {.on_message = stream_on_message,
                                                        .on_end = stream_on_end};

struct client_stream *client_stream_start(struct client *client, enum client_rpc rpc,
                                          const ProtobufCMessage *request,
                                          const struct client_call_options *options, client_event_fn *handler,
                                          void *context)
{
    assert(client_method(rpc)->kind == GRPC_SERVER_STREAM);
    struct client_stream *stream = (struct client_stream *)mem_zalloc(1, sizeof(*stream));
    stream->handler = handler;
    stream->context = context;
    operation_start(&stream->operation, client, &stream_handler, rpc, request, options);
    return stream;
}

void client_stream_pause(struct client_stream *stream)
{
    operation_pause(&stream->operation);
}

void client_stream_resume(struct client_stream *stream)
{
    operation_resume(&stream->operation);
}

void client_stream_cancel(struct client_stream *stream)
{
    operation_cancel(&stream->operation);
}

/* ---- login ---- */

struct login_request {
    struct client *client;
    LIST_ENTRY(login_request) all;
    struct loop_timer timer; /* fires at once if no login is needed */
    client_reply_fn *done;
    void *context;
};

static void login_request_end(struct login_request *request, const struct client_error *error)
{
    loop_timer_clear(request->client->loop, &request->timer);
    LIST_REMOVE(request, all);
    struct client_reply reply = {.error = error};
    request->done(request->context, &reply);
    free(request);
}

static void login_requests_end(struct client *client, const struct client_error *error)
{
    while (!LIST_EMPTY(&client->login_requests))
        login_request_end(LIST_FIRST(&client->login_requests), error);
}

/* Prefers the endpoint that issued the token. Other members may not know the token yet; they would refuse a
 * write and force another, equally slow login. */
static void prefer_connection(struct client *client, const struct connection *connection)
{
    for (size_t i = 0; i < client->connection_count; i++)
        if (client->connections[i] == connection) client->next = i;
}

static void on_login(void *context, struct client_reply *reply)
{
    struct client *client = (struct client *)context;
    if (reply->error == NULL) prefer_connection(client, client->login->operation.used);
    client->login = NULL;
    const struct client_error *error = reply->error;
    client_error_free(client->login_refusal);
    client->login_refusal = client_error_is_refusal(error) ? client_error_copy(error) : NULL;
    if (error == NULL) {
        const Etcdserverpb__AuthenticateResponse *response =
            (const Etcdserverpb__AuthenticateResponse *)reply->response;
        free(client->token);
        client->token = mem_strdup(response->token);
        client->token_generation++;
    } else if (client_error_is(error, API_ERROR_AUTH_NOT_ENABLED)) {
        client->auth_disabled = true; /* continue without a token until a server asks for one */
        error = NULL;
    }
    if (client->closing) return; /* client_free ends the remaining operations */
    /* Only the first login is limited to the dial timeout. Later, each operation has its own deadline, or none. */
    if (error == NULL || (error->code == GRPC_DEADLINE_EXCEEDED && client->token_generation > 0))
        operation_wake(&client->login_waiting);
    else
        operation_fail_all(&client->login_waiting, error);
    login_requests_end(client, error);
}

void client_login_begin(struct client *client)
{
    assert(client->may_log_in && client->login == NULL);
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = client->user;
    request.password = client->password;
    struct client_call_options options = {.deadline = client_deadline_after(client->dial_timeout)};
    client->login = client_call(client, CLIENT_AUTHENTICATE, &request.base, &options, on_login, client);
}

static void on_no_login_needed(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct login_request *request = CONTAINER(timer, struct login_request, timer);
    login_request_end(request, request->client->login_refusal);
}

void client_login(struct client *client, client_reply_fn *done, void *context)
{
    struct login_request *request = (struct login_request *)mem_zalloc(1, sizeof(*request));
    *request = (struct login_request){.client = client,
                                      .timer = {.run = on_no_login_needed},
                                      .done = done,
                                      .context = context};
    LIST_INSERT_HEAD(&client->login_requests, request, all);
    if (!client->may_log_in || client->token != NULL || client->auth_disabled ||
        client->login_refusal != NULL)
        loop_timer_set(client->loop, &request->timer, client_now());
    else if (client->login == NULL)
        client_login_begin(client);
}

void client_forget_token(struct client *client)
{
    if (!client->may_log_in) return;
    free(client->token);
    client->token = NULL;
    client->token_generation++;
    client->auth_disabled = false;
}

bool client_error_wants_login(const struct client *client, const struct client_error *error)
{
    if (!client->may_log_in) return false;
    return error->known == API_ERROR_INVALID_AUTH_TOKEN || error->known == API_ERROR_AUTH_OLD_REVISION ||
           error->known == API_ERROR_USER_EMPTY;
}

/* ---- a single renewal ---- */

static void once_on_open(struct operation *operation)
{
    const struct client_call *call = (const struct client_call *)operation;
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = call->lease;
    operation_send(operation, &request.base);
}

static void once_end(struct client_call *call, struct client_error *error)
{
    operation_abandon(&call->operation);
    call_on_end(&call->operation, error);
}

static void once_on_message(struct operation *operation, ProtobufCMessage *message, struct arena *arena)
{
    struct client_call *call = (struct client_call *)operation;
    call_on_message(operation, message, arena);
    bool alive = ((const Etcdserverpb__LeaseKeepAliveResponse *)message)->ttl > 0;
    const char *text = api_error_text(API_ERROR_LEASE_NOT_FOUND);
    once_end(call, alive ? NULL : client_error_new(GRPC_NOT_FOUND, bytes_from_string(text)));
}

/* The stream ended before a response arrived. */
static void once_on_end(struct operation *operation, struct client_error *error)
{
    call_on_end(operation, error != NULL ? error : client_error_new(GRPC_UNKNOWN, BYTES_LITERAL("EOF")));
}

static const struct operation_handler once_handler = {.on_open = once_on_open,
                                                      .on_message = once_on_message,
                                                      .on_end = once_on_end};

struct client_call *client_keep_alive_once(struct client *client, int64_t lease,
                                           const struct client_call_options *options, client_reply_fn *done,
                                           void *context)
{
    struct client_call *call = (struct client_call *)mem_zalloc(1, sizeof(*call));
    call->done = done;
    call->context = context;
    call->lease = lease;
    operation_start(&call->operation, client, &once_handler, CLIENT_LEASE_KEEP_ALIVE, NULL, options);
    return call;
}

/* ---- the end ---- */

void client_free(struct client *client)
{
    if (client == NULL) return;
    client->closing = true;
    while (!LIST_EMPTY(&client->watches)) client_watch_hub_free(LIST_FIRST(&client->watches));
    keep_alive_hub_free(client->keep_alives);
    struct client_error *canceled = client_error_canceled();
    while (!LIST_EMPTY(&client->operations)) {
        struct operation *operation = LIST_FIRST(&client->operations);
        operation_abandon(operation);
        operation->handler->on_end(operation, client_error_copy(canceled));
    }
    login_requests_end(client, canceled);
    client_error_free(canceled);
    for (size_t i = 0; i < client->connection_count; i++) connection_free(client->connections[i]);
    while (!LIST_EMPTY(&client->others)) {
        struct connection *other = LIST_FIRST(&client->others);
        LIST_REMOVE(other, pinned);
        connection_free(other);
    }
    release(client);
}
