#include "client/access_query.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/text.h"
#include "client/auth_status.h"
#include "client/internal.h"

#include <jansson.h>
#include <semaphore.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

/* The RoleGet call for one of the user's roles. All these calls are sent at once, and may be answered in any
 * order. */
struct role_call {
    struct query *query;
    const char *name;
    const Etcdserverpb__AuthRoleGetResponse *response; /* NULL: the role does not exist */
};

struct query {
    struct operation watch;
    struct client *client;
    struct client_call_options options;
    char *endpoint, *user;
    struct access learnt;
    struct role_call *roles; /* in the arena of `learnt` */
    size_t role_count, roles_awaited;
    bool has_failed_role;
    bool needs_writes;
    access_query_fn *done;
    void *context;
};

/* ---- Who the user is ---- */

/* Returns the user name in a JWT (HEADER.CLAIMS.SIGNATURE); NULL for any other token. */
static char *user_of_token(const char *token)
{
    const char *first = strchr(token, '.'), *last = strrchr(token, '.');
    struct buf text = {0};
    char *user = NULL;
    if (first != last && text_parse_base64(bytes_of(first + 1, (size_t)(last - first - 1)), &text)) {
        json_t *claims = json_loads(buf_string(&text), 0, NULL);
        const char *name = json_string_value(json_object_get(claims, "username"));
        if (name != NULL) user = mem_strdup(name);
        json_decref(claims);
    }
    buf_deinit(&text);
    return user;
}

/* Returns the client's user name as a new string, or NULL. As at the server, a token overrides the
 * certificate. */
static char *user_of(const struct client *client)
{
    if (client->may_log_in) return mem_strdup(client->user);
    if (client->token != NULL) return user_of_token(client->token);
    return client->channel_config.security != NULL ? tls_own_common_name(client->tls) : NULL;
}

/* ---- The callbacks of a query, in reverse order of their calls ---- */

static void finish(struct query *query)
{
    query->done(query->context, &query->learnt);
    access_deinit(&query->learnt);
    free(query->endpoint);
    free(query->user);
    free(query);
}

static void finish_as(struct query *query, enum access_kind kind)
{
    access_reset(&query->learnt, kind, query->user);
    if (query->learnt.is_limited) access_limit_writes(&query->learnt);
    finish(query);
}

static enum access_kind access_kind_for_error(const struct client_error *error)
{
    if (client_error_is(error, API_ERROR_USER_EMPTY)) return ACCESS_NO_LOGIN;
    if (client_error_is(error, API_ERROR_USER_NOT_FOUND))
        return ACCESS_BY_ROLES; /* the certificate names no existing user */
    return client_error_is_of_login(error) ? ACCESS_LOGIN_REFUSED : ACCESS_UNDETERMINED;
}

static void add_role_grants(struct query *query)
{
    struct access *learnt = &query->learnt;
    for (const struct role_call *role = query->roles; role < query->roles + query->role_count; role++)
        if (role->response != NULL)
            grants_add_role(&learnt->grants, role->name, role->response->perm, role->response->n_perm,
                            learnt->arena);

    for (size_t i = 0; i < learnt->grants.count; i++) {
        const struct grant *grant = &learnt->grants.items[i];
        if ((grant->rights & GRANT_READ) != 0) access_allow(learnt, grant->key, grant->end);
        if ((grant->rights & GRANT_WRITE) != 0) access_allow(learnt->writes, grant->key, grant->end);
    }

    if (access_covers(learnt, KEY_OPEN_END, KEY_OPEN_END)) {
        learnt->kind = ACCESS_ALL;
        learnt->is_limited = false;
        learnt->range_count = 0;
    }
    finish(query);
}

static void on_role(void *context, struct client_reply *reply)
{
    struct role_call *role = context;
    struct query *query = role->query;
    if (reply->response != NULL)
        role->response = (const void *)message_copy(reply->response, query->learnt.arena);
    else if (!client_error_is(reply->error, API_ERROR_ROLE_NOT_FOUND))
        query->has_failed_role = true;
    if (--query->roles_awaited > 0) return;

    if (query->has_failed_role)
        finish_as(query, ACCESS_UNDETERMINED);
    else
        add_role_grants(query);
}

static void on_user(void *context, struct client_reply *reply)
{
    struct query *query = context;
    const Etcdserverpb__AuthUserGetResponse *user = (const void *)reply->response;
    enum access_kind kind = user == NULL ? access_kind_for_error(reply->error) : ACCESS_BY_ROLES;
    for (size_t i = 0; user != NULL && i < user->n_roles; i++)
        if (strcmp(user->roles[i], GRANTS_ROOT) == 0) kind = ACCESS_ALL;
    /* If authentication is off, all keys are readable: etcd 3.4 refused the watch only because of a stale
     * token. */
    if (user != NULL && query->client->auth_disabled) kind = ACCESS_ALL;
    if (user == NULL || user->n_roles == 0 || kind == ACCESS_ALL) {
        finish_as(query, kind);
        return;
    }

    access_reset(&query->learnt, ACCESS_BY_ROLES, query->user);
    access_limit_writes(&query->learnt);
    query->role_count = query->roles_awaited = user->n_roles;
    query->roles = arena_zalloc(query->learnt.arena, user->n_roles * sizeof(*query->roles));
    for (size_t i = 0; i < user->n_roles; i++) {
        Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
        request.role = user->roles[i];
        query->roles[i] =
            (struct role_call){query, .name = arena_strdup(query->learnt.arena, user->roles[i])};
        client_call(query->client, CLIENT_ROLE_GET, &request.base, &query->options, on_role,
                    &query->roles[i]);
    }
}

static void ask_for_user(struct query *query)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = query->user;
    client_call(query->client, CLIENT_USER_GET, &request.base, &query->options, on_user, query);
}

/* Asks for the user's roles if authentication is on. Some releases refuse AuthStatus to all but root, which
 * also shows that it is on. etcd 3.4 cannot be asked, but there a successful login shows it. */
static void on_auth_status(void *context, struct client_reply *reply)
{
    const Etcdserverpb__AuthStatusResponse *status = (const void *)reply->response;
    const struct client *client = ((struct query *)context)->client;
    bool has_logged_in = client->may_log_in && client->token != NULL;
    if (status != NULL ? status->enabled
                       : has_logged_in || client_error_is(reply->error, API_ERROR_PERMISSION_DENIED))
        ask_for_user(context);
    else
        finish_as(context, ACCESS_ALL);
}

/* Follows a refused watch with UserGet, whose result decides. The watch's error is not enough: early etcd
 * releases report every refusal as "permission denied". */
static void on_watch_end(struct operation *operation, struct client_error *error)
{
    struct query *query = CONTAINER(operation, struct query, watch);
    if (!client_error_is_refusal(error)) {
        finish_as(query, ACCESS_UNDETERMINED);
    } else if (query->user == NULL) {
        finish_as(query, query->client->token == NULL ? ACCESS_NO_LOGIN : access_kind_for_error(error));
    } else {
        ask_for_user(query);
    }
    client_error_free(error);
}

static void on_watch_message(struct operation *operation, ProtobufCMessage *message, struct arena *arena)
{
    const Etcdserverpb__WatchResponse *response = (const void *)message;
    struct query *query = CONTAINER(operation, struct query, watch);
    operation_abandon(operation);
    if (response->canceled)
        on_watch_end(operation, client_error_from_text(response->cancel_reason));
    else if (query->needs_writes)
        auth_status_ask(query->client, query->options.deadline, on_auth_status, query);
    else
        finish_as(query, ACCESS_ALL);
    arena_free(arena);
}

/* Requests a watch on all keys. The range has an upper bound, because some etcd releases check only the first key of an
 * open range. */
static void on_watch_open(struct operation *operation)
{
    Etcdserverpb__WatchCreateRequest__FilterType no_events[] = {
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT,
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE};
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = message_binary(KEY_OPEN_END);
    create.range_end = message_binary(BYTES_LITERAL("\xff\xff\xff\xff\xff\xff\xff\xff\xff"));
    create.filters = no_events;
    create.n_filters = 2;

    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    operation_send(operation, &request.base);
}

static void start(struct client *client, const char *endpoint, int64_t deadline, bool needs_writes,
                  access_query_fn *done, void *context)
{
    static const struct operation_handler handler = {.on_open = on_watch_open,
                                                     .on_message = on_watch_message,
                                                     .on_end = on_watch_end};
    struct query *query = mem_alloc(sizeof(*query));
    *query = (struct query){.client = client, .user = user_of(client), .done = done, .context = context};
    query->needs_writes = needs_writes;
    if (endpoint != NULL) query->endpoint = mem_strdup(endpoint);
    query->options =
        (struct client_call_options){.deadline = deadline, .endpoint = query->endpoint, .is_automatic = true};
    operation_start(&query->watch, client, &handler, CLIENT_WATCH, NULL, &query->options);
}

void access_query(struct client *client, const char *endpoint, int64_t deadline, access_query_fn *done,
                  void *context)
{
    start(client, endpoint, deadline, false, done, context);
}

void access_query_for_writes(struct client *client, int64_t deadline, access_query_fn *done, void *context)
{
    start(client, NULL, deadline, true, done, context);
}

/* ---- The blocking form ---- */

#define WAIT_MAX (2 * SECOND)

struct waiter {
    struct client *client;
    int64_t age_max;
    bool needs_writes;
    sem_t answered;
};

static void wake_waiter(void *context, const struct access *learnt)
{
    struct waiter *waiter = context;
    struct client *client = waiter->client;
    client->access_time = client_now();
    if (access_update(&client->access, learnt) && !access_needs_login(learnt)) client_forget_refusals(client);
    sem_post(&waiter->answered);
}

static void ask_for_waiter(void *context, struct client *client)
{
    struct waiter *waiter = context;
    char *user = user_of(client);
    waiter->client = client;
    if (user == NULL || (client->access.is_known && client_now() - client->access_time < waiter->age_max))
        sem_post(&waiter->answered);
    else
        start(client, NULL, client_deadline_after(WAIT_MAX), waiter->needs_writes, wake_waiter, waiter);
    free(user);
}

static const struct access *wait_for(struct blocking_client *client, struct waiter waiter)
{
    sem_init(&waiter.answered, 0, 0);
    blocking_run(client, ask_for_waiter, &waiter);
    while (sem_wait(&waiter.answered) != 0) continue; /* interrupted by a signal */
    sem_destroy(&waiter.answered);
    return &waiter.client->access;
}

const struct access *access_query_wait(struct blocking_client *client, int64_t age_max)
{
    return wait_for(client, (struct waiter){.age_max = age_max});
}

const struct access *access_query_wait_for_writes(struct blocking_client *client)
{
    return wait_for(client, (struct waiter){.needs_writes = true});
}
