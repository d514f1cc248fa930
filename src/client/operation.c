/* One RPC with all its attempts.
 *
 *            +------------------- invalid token: log in again ---------------------+
 *            v                                                                     |
 *   start -> LOGIN -- token --> WAIT -- connected --> ACTIVE -- failed --> PAUSE --+--> retry or end
 *
 * An attempt is retried if the server has certainly not started to process it, if the token was refused
 * (after a new login), or if a learner or an unfit member refused it (on another endpoint). Methods with
 * API_REPEAT_ANY_TIME are also retried after Unavailable. The pauses are those of etcd's client: none until a majority
 * of the endpoints has been tried, then 25 ms +- 10 %.
 */
#include "client/internal.h"

#include "api/message.h"
#include "api/release.h"
#include "base/container.h"
#include "base/memory.h"
#include "base/text.h"

#include <assert.h>

enum {
    LOGINS_MAX = 3, /* for one operation */
    RETRY_PAUSE_NANOSECONDS = 25000000,
    /* A server may report the expired deadline slightly before our own timer fires. */
    DEADLINE_SLACK_NANOSECONDS = 100000000,
};

static void begin_attempt(struct operation *operation);
static void end_later(struct operation *operation, struct client_error *error);

/* ---- waiting ---- */

static void enqueue(struct operation *operation, struct operation_list *queue, enum operation_state state)
{
    assert(operation->queue == NULL);
    operation->state = state;
    operation->queue = queue;
    TAILQ_INSERT_TAIL(queue, operation, waiting);
}

static void dequeue(struct operation *operation)
{
    if (operation->queue == NULL) return;
    TAILQ_REMOVE(operation->queue, operation, waiting);
    operation->queue = NULL;
}

/* Removes the operation from all lists and timers. No more callbacks run. */
static void detach(struct operation *operation)
{
    struct client *client = operation->client;
    dequeue(operation);
    loop_timer_clear(client->loop, &operation->deadline_timer);
    loop_timer_clear(client->loop, &operation->retry_timer);
    LIST_REMOVE(operation, all);
    buf_deinit(&operation->request);
    free(operation->token);
    operation->token = NULL;
    client_error_free(operation->failure);
    operation->failure = NULL;
    if (operation->call != NULL) {
        struct grpc_client_call *call = operation->call;
        operation->call = NULL; /* so that on_close ignores the call */
        grpc_client_call_cancel(call);
    }
}

/* ---- deadlines ---- */

/* Removes the prefixes of the gRPC layers, which leaves "dial tcp 127.0.0.1:1: connect: connection
 * refused". */
static struct client_error *unreachable(const struct connection *connection)
{
    static const char *const prefixes[] = {"connection error: desc = ", "transport: ",
                                           "Error while dialing: "};
    struct buf reason = {0}, text = {0};
    const char *rest = connection->failure->text;
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        size_t size = strlen(prefixes[i]);
        if (strncmp(rest, prefixes[i], size) == 0) rest += size;
        if (*rest == '"' && text_go_unquote(bytes_from_string(rest), &reason) > 0) rest = buf_string(&reason);
    }
    if (strncmp(rest, "dial ", 5) != 0) buf_printf(&text, "%s: ", connection->endpoint.text);
    buf_append_string(&text, rest);
    struct client_error *error = client_error_unreachable(connection->failure->kind, buf_string(&text));
    buf_deinit(&reason);
    buf_deinit(&text);
    return error;
}

/* etcd's client logs the same text, and scripts search it for "connection refused". */
static void warn_of_failure(const struct operation *operation, const struct connection *connection)
{
    char *target = mem_printf("etcd-endpoints:///%s", connection->endpoint.text);
    char *error = mem_printf("rpc error: code = DeadlineExceeded desc = latest balancer error: %s",
                             connection->failure->text);
    log_warn(operation->client->logger,
             operation->method->kind == GRPC_UNARY ? "retrying of unary invoker failed"
                                                   : "streamer failed to create ClientStream",
             LOG_STRING("target", target), LOG_STRING("method", operation->method->path),
             LOG_UINT("attempt", operation->attempts), LOG_STRING("error", error));
    free(target);
    free(error);
}

/* Returns the error for an operation whose deadline has passed. */
static struct client_error *too_late(const struct operation *operation)
{
    const struct connection *connection =
        operation->pinned != NULL ? operation->pinned : operation->client->failed;
    bool is_sent = operation->state == OPERATION_ACTIVE;
    if (is_sent || connection == NULL || connection->failure == NULL) return client_error_deadline();
    warn_of_failure(operation, connection);
    return unreachable(connection);
}

static void finish(struct operation *operation, struct client_error *error)
{
    detach(operation);
    operation->handler->on_end(operation, error);
}

/* ---- one attempt ---- */

static struct operation *operation_of(const struct grpc_client_call *call)
{
    struct operation *operation = (struct operation *)grpc_client_call_context(call);
    return operation->call == call ? operation : NULL;
}

static void on_message(struct grpc_client_call *call, struct bytes bytes)
{
    struct operation *operation = operation_of(call);
    if (operation == NULL) return;
    if (operation->handler->on_bytes != NULL) {
        operation->got_message = true;
        operation->handler->on_bytes(operation, bytes);
        return;
    }
    struct arena *arena = arena_new();
    struct error *reason = NULL;
    ProtobufCMessage *message = message_unpack(operation->method->response, bytes, arena, &reason);
    if (message == NULL) {
        arena_free(arena);
        struct buf text = {0};
        buf_printf(&text, "grpc: failed to unmarshal the received message: %s", reason->text);
        struct client_error *error = client_error_new(GRPC_INTERNAL, buf_bytes(&text));
        buf_deinit(&text);
        error_free(reason);
        finish(operation, error);
        return;
    }
    operation->got_message = true;
    operation->handler->on_message(operation, message, arena);
}

static bool deadline_is_near(const struct operation *operation)
{
    return operation->deadline != 0 && client_now() >= operation->deadline - DEADLINE_SLACK_NANOSECONDS;
}

static int64_t retry_pause(struct operation *operation)
{
    struct client *client = operation->client;
    size_t quorum = client->connection_count / 2 + 1;
    if (operation->attempts % quorum != 0) return 0;
    int64_t jitter = RETRY_PAUSE_NANOSECONDS / 10;
    return RETRY_PAUSE_NANOSECONDS - jitter + (int64_t)rng_below(&client->rng, (uint64_t)(2 * jitter + 1));
}

static void retry_after(struct operation *operation, int64_t pause)
{
    operation->state = OPERATION_PAUSE;
    loop_timer_set(operation->client->loop, &operation->retry_timer, client_now() + pause);
}

static bool has_other_endpoints(const struct operation *operation)
{
    return operation->pinned == NULL && operation->client->connection_count > 1;
}

static bool may_repeat(const struct operation *operation, const struct client_error *error, bool unprocessed)
{
    if (operation->got_message || operation->attempts >= CLIENT_ATTEMPTS_MAX) return false;
    if (unprocessed) return true;
    /* Users or roles changed while the call was on its way. Clients identified by a certificate can retry
     * without a new login. */
    bool has_token = operation->token != NULL || operation->client->token != NULL;
    if (error->known == API_ERROR_AUTH_OLD_REVISION && !has_token) return true;
    if (error->known == API_ERROR_NOT_SUPPORTED_FOR_LEARNER || error->known == API_ERROR_UNFIT)
        return has_other_endpoints(operation);
    if (operation->is_probe && error->known == API_OK) return false;
    return operation->repeat == API_REPEAT_ANY_TIME && error->code == GRPC_UNAVAILABLE;
}

uint64_t client_tokens_refused(const struct client *client)
{
    return client->tokens_refused;
}

/* Decides what to do after a failed attempt. Takes over the error. */
static void after_failure(struct operation *operation, struct client_error *error, bool unprocessed)
{
    struct client *client = operation->client;
    if (error->code == GRPC_DEADLINE_EXCEEDED && deadline_is_near(operation)) {
        client_error_free(error);
        finish(operation, client_error_deadline());
        return;
    }
    bool wants_login = !operation->got_message && !operation->without_token && operation->token == NULL &&
                       operation->logins < LOGINS_MAX && client_error_wants_login(client, error);
    if (wants_login) {
        operation->logins++;
        client->tokens_refused += error->known == API_ERROR_INVALID_AUTH_TOKEN;
        if (operation->token_generation == client->token_generation) client_forget_token(client);
    }
    if (wants_login || may_repeat(operation, error, unprocessed)) {
        log_debug(client->logger, "retrying after a failed attempt",
                  LOG_STRING("method", operation->method->path), LOG_UINT("attempt", operation->attempts),
                  LOG_STRING("error", error->message));
        client_error_free(error);
        retry_after(operation, wants_login ? 0 : retry_pause(operation));
        return;
    }
    refusals_note(operation, error);
    finish(operation, error);
}

static void on_close(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    struct operation *operation = operation_of(call);
    if (operation == NULL) return;
    operation->call = NULL;
    if (status->code == GRPC_OK) {
        refusals_note(operation, NULL);
        finish(operation, NULL);
    } else {
        after_failure(operation, client_error_new(status->code, status->text), status->unprocessed);
    }
}

static const struct grpc_client_handler call_handler = {.on_message = on_message, .on_close = on_close};

static void send_on(struct operation *operation, struct connection *connection)
{
    struct client *client = operation->client;
    struct grpc_metadata metadata[4];
    size_t count = 0;
    metadata[count++] = (struct grpc_metadata){BYTES_LITERAL("client-api-version"),
                                               bytes_from_string(release_from_environment()->api_level)};
    if (operation->require_leader)
        metadata[count++] = (struct grpc_metadata){BYTES_LITERAL("hasleader"), BYTES_LITERAL("true")};
    /* A member of ours then ends the stream if its disk hangs, instead of falling silent. */
    if (operation->method == client_method(CLIENT_WATCH) && has_other_endpoints(operation))
        metadata[count++] =
            (struct grpc_metadata){BYTES_LITERAL("has-other-endpoints"), BYTES_LITERAL("true")};
    operation->token_generation = client->token_generation;
    const char *token = operation->token != NULL ? operation->token : client->token;
    if (token != NULL && !operation->without_token)
        metadata[count++] = (struct grpc_metadata){BYTES_LITERAL("token"), bytes_from_string(token)};
    struct grpc_client_call_options options = {
        .path = operation->method->path,
        .handler = &call_handler,
        .context = operation,
        .metadata = metadata,
        .metadata_count = count,
        .deadline = operation->deadline,
        .wait_for_ready = false,
        .unary = operation->method->kind == GRPC_UNARY,
        .receive_limit = client->max_receive_bytes,
        .send_limit = client->max_send_bytes,
    };
    operation->state = OPERATION_ACTIVE;
    operation->used = connection;
    operation->attempts++;
    if (operation->method->kind == GRPC_BIDI) {
        operation->call = grpc_channel_call(connection->channel, &options);
        operation->handler->on_open(operation);
    } else {
        struct grpc_part part = grpc_part_of_bytes(buf_bytes(&operation->request));
        operation->call = grpc_channel_request(connection->channel, &options, &part, 1);
    }
    if (operation->paused && operation->call != NULL) grpc_client_call_pause(operation->call);
}

/* ---- choosing a connection ---- */

static bool is_up(const struct connection *connection)
{
    return grpc_channel_state(connection->channel) == GRPC_CHANNEL_READY;
}

static struct connection *pick(struct client *client)
{
    for (size_t i = 0; i < client->connection_count; i++) {
        struct connection *connection = client->connections[client->next];
        client->next = (client->next + 1) % client->connection_count;
        if (is_up(connection)) return connection;
    }
    return NULL;
}

static void begin_attempt(struct operation *operation)
{
    struct client *client = operation->client;
    bool log_in = client->may_log_in && client->token == NULL && !client->auth_disabled &&
                  !operation->without_token && operation->token == NULL;
    if (log_in && operation->is_automatic && client->login_refusal != NULL) {
        end_later(operation, client_error_copy(client->login_refusal));
        return;
    }
    if (log_in) {
        enqueue(operation, &client->login_waiting, OPERATION_LOGIN);
        if (client->login == NULL) client_login_begin(client);
        return;
    }
    struct connection *connection = operation->pinned;
    if (operation->fails_fast && connection != NULL &&
        grpc_channel_state(connection->channel) == GRPC_CHANNEL_TRANSIENT_FAILURE)
        grpc_channel_connect(connection->channel);
    if (connection == NULL)
        connection = pick(client);
    else if (!is_up(connection))
        connection = NULL;

    /* Without a connection, that is the more useful error. */
    const struct client_error *refusal = connection != NULL ? refusals_find(operation) : NULL;
    if (refusal != NULL)
        end_later(operation, client_error_copy(refusal));
    else if (connection != NULL)
        send_on(operation, connection);
    else
        enqueue(operation, operation->pinned == NULL ? &client->waiting : &operation->pinned->waiting,
                OPERATION_WAIT);
}

void operation_wake(struct operation_list *queue)
{
    /* Process only the operations that are queued now; those that cannot continue join the queue again. */
    struct operation_list batch = TAILQ_HEAD_INITIALIZER(batch);
    TAILQ_CONCAT(&batch, queue, waiting);
    struct operation *operation;
    TAILQ_FOREACH (operation, &batch, waiting) operation->queue = &batch;
    while ((operation = TAILQ_FIRST(&batch)) != NULL) {
        dequeue(operation);
        begin_attempt(operation);
    }
}

void operation_fail_all(struct operation_list *queue, const struct client_error *error)
{
    struct operation_list batch = TAILQ_HEAD_INITIALIZER(batch);
    TAILQ_CONCAT(&batch, queue, waiting);
    struct operation *operation;
    TAILQ_FOREACH (operation, &batch, waiting) operation->queue = &batch;
    while ((operation = TAILQ_FIRST(&batch)) != NULL) finish(operation, client_error_copy(error));
}

void operation_fail_fast(struct connection *connection)
{
    struct operation *operation, *next;
    for (operation = TAILQ_FIRST(&connection->waiting); operation != NULL; operation = next) {
        next = TAILQ_NEXT(operation, waiting);
        if (!operation->fails_fast) continue;
        struct client_error *late = unreachable(connection);
        end_later(operation, client_error_new(GRPC_UNAVAILABLE, bytes_from_string(late->cause)));
        client_error_free(late);
    }
}

/* ---- timers ---- */

static void on_deadline(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct operation *operation = CONTAINER(timer, struct operation, deadline_timer);
    finish(operation, too_late(operation));
}

static void on_retry(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct operation *operation = CONTAINER(timer, struct operation, retry_timer);
    struct client_error *failure = operation->failure;
    operation->failure = NULL;
    if (failure != NULL)
        finish(operation, failure);
    else
        begin_attempt(operation);
}

/* ---- functions for the other files ---- */

/* Ends the operation with `error` in a later turn of the loop. */
static void end_later(struct operation *operation, struct client_error *error)
{
    dequeue(operation);
    if (operation->call != NULL) {
        struct grpc_client_call *call = operation->call;
        operation->call = NULL;
        grpc_client_call_cancel(call);
    }
    client_error_free(operation->failure);
    operation->failure = error;
    retry_after(operation, 0);
}

void operation_start(struct operation *operation, struct client *client,
                     const struct operation_handler *handler, enum client_rpc rpc,
                     const ProtobufCMessage *request, const struct client_call_options *options)
{
    struct buf packed = {0};
    assert((request == NULL) == (client_method(rpc)->kind == GRPC_BIDI));
    if (request != NULL) {
        assert(request->descriptor == client_method(rpc)->request);
        message_pack(&packed, request);
    }
    operation_start_encoded(operation, client, handler, rpc, buf_bytes(&packed), options);
    buf_deinit(&packed);
}

void operation_start_encoded(struct operation *operation, struct client *client,
                             const struct operation_handler *handler, enum client_rpc rpc,
                             struct bytes request, const struct client_call_options *options)
{
    static const struct client_call_options none;
    if (options == NULL) options = &none;
    operation->client = client;
    operation->handler = handler;
    operation->method = client_method(rpc);
    operation->repeat = operation->method->repeat;
    operation->deadline = options->deadline;
    operation->require_leader = options->require_leader;
    operation->is_probe = options->is_probe;
    operation->fails_fast = options->fails_fast;
    operation->is_automatic = options->is_automatic;
    operation->without_token = rpc == CLIENT_AUTHENTICATE;
    operation->deadline_timer.run = on_deadline;
    operation->retry_timer.run = on_retry;
    if (options->token != NULL) operation->token = mem_strdup(options->token);
    buf_append_bytes(&operation->request, request);
    LIST_INSERT_HEAD(&client->operations, operation, all);
    if (operation->deadline != 0)
        loop_timer_set(client->loop, &operation->deadline_timer, operation->deadline);
    if (options->endpoint != NULL) {
        struct client_error *error = NULL;
        operation->pinned = client_connection_to(client, options->endpoint, &error);
        if (operation->pinned == NULL) {
            end_later(operation, error);
            return;
        }
    }
    if (operation->deadline != 0 && operation->deadline <= client_now()) {
        end_later(operation, client_error_deadline());
        return;
    }
    if (handler->defers_open && operation->method->kind == GRPC_BIDI)
        retry_after(operation, 0);
    else
        begin_attempt(operation);
}

void operation_cancel(struct operation *operation)
{
    end_later(operation, client_error_canceled());
}

void operation_abandon(struct operation *operation)
{
    detach(operation);
}

void operation_send(struct operation *operation, const ProtobufCMessage *message)
{
    struct buf packed = {0};
    message_pack(&packed, message);
    operation_send_encoded(operation, buf_bytes(&packed));
    buf_deinit(&packed);
}

void operation_send_encoded(struct operation *operation, struct bytes message)
{
    assert(operation->state == OPERATION_ACTIVE && operation->call != NULL);
    struct grpc_part part = grpc_part_of_bytes(message);
    grpc_client_call_send(operation->call, &part, 1); /* without a blob the bytes are copied */
}

void operation_pause(struct operation *operation)
{
    operation->paused = true;
    if (operation->call != NULL) grpc_client_call_pause(operation->call);
}

void operation_resume(struct operation *operation)
{
    operation->paused = false;
    if (operation->call != NULL) grpc_client_call_resume(operation->call);
}

bool operation_is_open(const struct operation *operation)
{
    return operation->state == OPERATION_ACTIVE && operation->call != NULL;
}
