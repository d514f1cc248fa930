/* etcdserverpb.Auth.
 *
 * Most methods are ordinary requests to the node. Three need much CPU time for password hashing and use
 * helper threads:
 *
 *     UserAdd, UserChangePassword   password ─▶ helper: hash ─▶ node, with the hash instead of the password
 *     Authenticate   node: the user's hash ─▶ helper: compare ─▶ node: a login ─┬─▶ reply
 *                      ▲                                             │          └─▶ helper: sign ─▶ reply
 *                      └──── users or roles changed in between ──────┘
 *
 * The password does not leave this member, and its memory is erased.
 *
 * Names and passwords are any bytes, so they are read from the encoded request and not from C strings.
 */
#include "base/duration.h"
#include "base/log_code.h"
#include "server/services/service.h"

#include "api/canonical.h"
#include "api/message.h"
#include "base/container.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "base/wire.h"
#include "net/connection_slots.h"
#include "password/password.h"
#include "server/engine/helper_pool.h"
#include "server/engine/rpc.h"
#include "server/login/identity.h"
#include "server/login/token_provider.h"

#include <assert.h>
#include <openssl/crypto.h>

#include "raft_internal.pb-c.h"
#include "rpc.pb-c.h"

enum { REQUEST_NAME_TAG = 1, REQUEST_PASSWORD_TAG = 2, RESPONSE_TOKEN_TAG = 2 };

/* The state of a UserAdd, UserChangePassword or Authenticate call. It is allocated in the call's arena. */
struct auth_call {
    struct service_context *service;
    struct grpc_call *call; /* owns a reference until `end` */
    struct rpc rpc;
    bool asking; /* the node is processing `rpc` */
    struct helper_job job;
    struct bytes name;
    struct bytes password; /* erased at the end */
    struct buf hash;       /* the new hash, or the one to compare with */
    bool is_good;          /* the helper thread's hashing, comparison or signing has succeeded */
    bool is_decoy;         /* the user does not exist; the time of the response must not reveal that */
    uint64_t revision;     /* revision of users and roles when the hash was read */
    struct blob *response;
    struct buf token; /* the signed token */
    union {           /* the request, without name and password */
        Etcdserverpb__AuthenticateRequest *login;
        Etcdserverpb__AuthUserAddRequest *user_add;
        Etcdserverpb__AuthUserChangePasswordRequest *change;
    };
    Etcdserverpb__InternalAuthenticateRequest confirmed;
    /* The continuation after each step. */
    void (*answered)(struct auth_call *auth);
    void (*run)(struct auth_call *auth); /* on a helper thread */
    void (*helped)(struct auth_call *auth);
};

static void wipe(struct bytes secret)
{
    if (secret.size > 0) OPENSSL_cleanse((void *)(uintptr_t)secret.data, secret.size);
}

/* Moves name and password out of a decoded request. `message` is its encoding, in the call's arena. */
static struct auth_call *begin(struct grpc_call *call, struct bytes message, char **name, char **password)
{
    struct auth_call *auth = arena_zalloc(grpc_call_arena(call), sizeof(*auth));
    auth->service = grpc_call_server_context(call);
    auth->call = grpc_call_ref(call);
    auth->name = canonical_field(message, REQUEST_NAME_TAG);
    auth->password = canonical_field(message, REQUEST_PASSWORD_TAG);
    wipe(bytes_from_string(*password));
    *name = *password = (char *)(uintptr_t)protobuf_c_empty_string;
    grpc_call_set_context(call, auth);
    return auth;
}

struct bytes service_auth_request(const struct grpc_call *call)
{
    const struct auth_call *auth = grpc_call_context(call);
    return auth == NULL ? BYTES_EMPTY : auth->rpc.request.raw;
}

/* Frees everything. No step may be in progress. */
static void end(struct auth_call *auth)
{
    wipe(auth->password);
    wipe(buf_bytes(&auth->hash));
    buf_deinit(&auth->hash);
    buf_deinit(&auth->token);
    blob_unref(auth->response);
    grpc_call_unref(auth->call);
}

static void refuse(struct auth_call *auth, enum api_error error)
{
    service_refuse(auth->call, error);
    end(auth);
}

static void refuse_with_answer(struct auth_call *auth)
{
    const struct node_request *request = &auth->rpc.request;
    service_fail(auth->call, request);
    end(auth);
}

/* ---- steps ---- */

static bool succeeded(const struct auth_call *auth)
{
    return auth->rpc.request.error == API_OK && auth->rpc.request.error_text == NULL;
}

static void on_answer(struct rpc *rpc)
{
    struct auth_call *auth = CONTAINER(rpc, struct auth_call, rpc);
    auth->asking = false;
    auth->answered(auth);
}

/* Submits a request with the user's name to the node and continues with `answered`. */
static void ask(struct auth_call *auth, enum node_operation operation, const ProtobufCMessage *message,
                void (*answered)(struct auth_call *auth))
{
    struct arena *arena = grpc_call_arena(auth->call);
    struct buf raw = {0};
    wire_bytes_field_nonempty(&raw, REQUEST_NAME_TAG, auth->name);
    message_pack(&raw, message);
    auth->rpc = (struct rpc){.loop = grpc_call_loop(auth->call), .done = on_answer};
    auth->rpc.request.operation = operation;
    auth->rpc.request.message = message;
    auth->rpc.request.raw = arena_copy(arena, buf_bytes(&raw));
    service_identify(auth->call, arena, &auth->rpc.request.identity);
    buf_deinit(&raw);
    auth->answered = answered;
    auth->asking = true;
    rpc_start(&auth->rpc, auth->service->engine);
}

static void run_job(struct helper_job *job)
{
    struct auth_call *auth = CONTAINER(job, struct auth_call, job);
    auth->run(auth);
}

static void on_job_done(struct helper_job *job)
{
    struct auth_call *auth = CONTAINER(job, struct auth_call, job);
    if (!grpc_call_is_live(auth->call))
        end(auth);
    else if (job->is_dropped)
        refuse(auth, API_ERROR_TOO_MANY_REQUESTS);
    else
        auth->helped(auth);
}

/* Runs `run` on a helper thread and continues with `helped`. Jobs are queued fairly: first by host, then by
 * program, then by the user name that they ask for, and then by connection. Whether that user exists makes no
 * difference. */
static void run_on_helper(struct auth_call *auth, void (*run)(struct auth_call *auth),
                          void (*helped)(struct auth_call *auth))
{
    if (!grpc_call_is_live(auth->call)) {
        end(auth);
        return;
    }

    const struct transport *transport = grpc_call_transport(auth->call);
    const uint64_t *path = connection_slot_path(transport);
    auth->run = run;
    auth->helped = helped;
    auth->job = (struct helper_job){
        .run = run_job,
        .done = on_job_done,
        .loop = grpc_call_loop(auth->call),
        .source = {path[SLOT_HOST], path[SLOT_PROGRAM], crc32c(0, auth->name.data, auth->name.size),
                   (uintptr_t)transport},
    };
    helper_pool_run(auth->service->helpers, &auth->job);
}

static void on_cancel(struct grpc_call *call)
{
    struct auth_call *auth = grpc_call_context(call);
    if (auth == NULL) return;
    helper_pool_cancel(auth->service->helpers, &auth->job);
    if (auth->asking && !auth->rpc.delivered) rpc_cancel(&auth->rpc);
}

static void reply(struct auth_call *auth)
{
    if (!succeeded(auth)) {
        refuse_with_answer(auth);
        return;
    }
    grpc_call_reply(auth->call, auth->rpc.request.response);
    end(auth);
}

/* ---- UserAdd, UserChangePassword ---- */

static void hash_password(struct auth_call *auth)
{
    auth->is_good = password_hash(auth->password, auth->service->bcrypt_cost, &auth->hash);
}

/* Puts the password's hash into the request. */
static bool put_hash_in_request(struct auth_call *auth, char **hashed)
{
    struct buf text = {0};
    if (!auth->is_good) {
        grpc_call_fail(auth->call, GRPC_UNKNOWN, "%s",
                       auth->password.size > PASSWORD_SIZE_MAX ? PASSWORD_TOO_LONG : PASSWORD_HAS_ZERO);
        end(auth);
        return false;
    }
    text_base64(&text, buf_bytes(&auth->hash));
    *hashed = arena_take_text(grpc_call_arena(auth->call), &text);
    return true;
}

static void user_add_hashed(struct auth_call *auth)
{
    Etcdserverpb__AuthUserAddRequest *request = auth->user_add;
    if (put_hash_in_request(auth, &request->hashedpassword)) ask(auth, NODE_USER_ADD, &request->base, reply);
}

static void user_add_message(struct grpc_call *call, struct bytes message)
{
    Etcdserverpb__AuthUserAddRequest *request =
        service_decode_canonical(call, &etcdserverpb__auth_user_add_request__descriptor, &message);
    if (request == NULL) return;
    struct auth_call *auth = begin(call, message, &request->name, &request->password);
    auth->user_add = request;
    if (request->options != NULL && request->options->no_password)
        ask(auth, NODE_USER_ADD, &request->base, reply);
    else
        run_on_helper(auth, hash_password, user_add_hashed);
}

static void password_hashed(struct auth_call *auth)
{
    Etcdserverpb__AuthUserChangePasswordRequest *request = auth->change;
    if (put_hash_in_request(auth, &request->hashedpassword))
        ask(auth, NODE_USER_CHANGE_PASSWORD, &request->base, reply);
}

static void change_password_message(struct grpc_call *call, struct bytes message)
{
    Etcdserverpb__AuthUserChangePasswordRequest *request =
        service_decode_canonical(call, &etcdserverpb__auth_user_change_password_request__descriptor,
                                 &message);
    if (request == NULL) return;
    struct auth_call *auth = begin(call, message, &request->name, &request->password);
    auth->change = request;
    if (auth->password.size == 0)
        ask(auth, NODE_USER_CHANGE_PASSWORD, &request->base, reply); /* disables the password */
    else
        run_on_helper(auth, hash_password, password_hashed);
}

/* ---- Authenticate ---- */

static void look_up(struct auth_call *auth);

static void reply_with_token(struct auth_call *auth)
{
    struct buf response = {0};
    if (!auth->is_good) {
        grpc_call_fail(auth->call, GRPC_UNKNOWN, "%s",
                       text_is_utf8(auth->name) ? JWT_VERIFY_ONLY : JWT_NAME_IS_NO_TEXT);
        end(auth);
        return;
    }
    buf_append_bytes(&response, blob_bytes(auth->response));
    wire_bytes_field(&response, RESPONSE_TOKEN_TAG, buf_bytes(&auth->token));
    grpc_call_reply(auth->call, blob_from(buf_bytes(&response)));
    buf_deinit(&response);
    end(auth);
}

static void sign_token(struct auth_call *auth)
{
    const struct jwt_claims claims = {.user = auth->name, .revision = auth->revision};
    auth->is_good = jwt_sign(auth->service->tokens->jwt, &claims, clock_wall() / SECOND, &auth->token);
}

/* The login has been applied. If users or roles have changed since the password was read, it may no longer be
 * valid, so start over. */
static void logged_in(struct auth_call *auth)
{
    const struct token_provider *tokens = auth->service->tokens;
    if (!succeeded(auth)) {
        refuse_with_answer(auth);
        return;
    }
    auth->response = auth->rpc.request.response;
    if (auth->revision != auth->rpc.request.auth_revision) {
        log_info(auth->service->logger, "revision when password checked became stale; retrying");
        blob_unref(auth->response);
        auth->response = NULL;
        look_up(auth);
    } else if (tokens->kind == TOKEN_SIMPLE) {
        grpc_call_reply(auth->call, blob_ref(auth->response));
        end(auth);
    } else {
        run_on_helper(auth, sign_token, reply_with_token);
    }
}

/* When its token expires, the Go client logs in once for each call in flight. One successful comparison serves all
 * those logins. They keep their places in the queue, so that guessing a password gets no faster. */
static void share_match(struct helper_job *source, struct helper_job *waiting)
{
    const struct auth_call *matched = CONTAINER(source, struct auth_call, job);
    struct auth_call *other = CONTAINER(waiting, struct auth_call, job);
    if (bytes_equal(buf_bytes(&other->hash), buf_bytes(&matched->hash)) &&
        other->password.size == matched->password.size &&
        CRYPTO_memcmp(other->password.data, matched->password.data, matched->password.size) == 0)
        other->is_good = true;
}

static void compare_password(struct auth_call *auth)
{
    if (auth->is_good) return; /* set by share_match */
    if (auth->is_decoy) password_waste_time(auth->service->bcrypt_cost);
    auth->is_good = !auth->is_decoy && password_matches(auth->password, buf_bytes(&auth->hash));
    if (auth->is_good) helper_pool_share(auth->service->helpers, &auth->job, share_match);
}

static void warn_of_login(const struct auth_call *auth, enum api_error error)
{
    log_warn(auth->service->logger, "invalid authentication was requested", LOG_BYTES("user", auth->name),
             LOG_STRING("error", api_error_text(error)), LOG_CODE(REFUSED_CALL));
}

static void password_compared(struct auth_call *auth)
{
    struct buf prefix = {0};
    if (!auth->is_good || auth->service->tokens->kind == TOKEN_NONE) {
        warn_of_login(auth, API_ERROR_AUTH_FAILED);
        refuse(auth, API_ERROR_AUTH_FAILED);
        return;
    }
    if (auth->service->tokens->kind == TOKEN_SIMPLE) password_token_prefix(&prefix);
    etcdserverpb__internal_authenticate_request__init(&auth->confirmed);
    auth->confirmed.simple_token = arena_take_text(grpc_call_arena(auth->call), &prefix);
    ask(auth, NODE_AUTHENTICATE, &auth->confirmed.base, logged_in);
}

static void looked_up(struct auth_call *auth)
{
    const struct node_request *request = &auth->rpc.request;
    auth->is_decoy = request->error == API_ERROR_AUTH_FAILED;
    if (!succeeded(auth) && !auth->is_decoy) {
        if (request->error == API_ERROR_NO_PASSWORD_USER) warn_of_login(auth, request->error);
        refuse_with_answer(auth);
        return;
    }
    buf_clear(&auth->hash);
    buf_append_bytes(&auth->hash, blob_bytes(request->response));
    blob_unref(request->response);
    auth->revision = request->auth_revision;
    auth->is_good = false;
    run_on_helper(auth, compare_password, password_compared);
}

static void look_up(struct auth_call *auth)
{
    ask(auth, NODE_AUTH_PASSWORD, &auth->login->base, looked_up);
}

static void authenticate_message(struct grpc_call *call, struct bytes message)
{
    Etcdserverpb__AuthenticateRequest *request =
        service_decode_canonical(call, &etcdserverpb__authenticate_request__descriptor, &message);
    if (request == NULL) return;
    struct auth_call *auth = begin(call, message, &request->name, &request->password);
    auth->login = request;
    look_up(auth);
}

/* ---- the table ---- */

#define ASKS_HELPER(method, on_message_)                                                                     \
    {                                                                                                        \
        .id = API_METHOD_##method, .callbacks = {.on_message = (on_message_), .on_cancel = on_cancel},       \
    }

const struct service_method service_auth_methods[] = {
    SERVICE_ASKS_NODE(AUTH_ENABLE, NODE_AUTH_ENABLE),
    SERVICE_ASKS_NODE(AUTH_DISABLE, NODE_AUTH_DISABLE),
    SERVICE_ASKS_NODE(AUTH_STATUS, NODE_AUTH_STATUS),
    ASKS_HELPER(AUTHENTICATE, authenticate_message),
    ASKS_HELPER(USER_ADD, user_add_message),
    SERVICE_ASKS_NODE(USER_GET, NODE_USER_GET),
    SERVICE_ASKS_NODE(USER_LIST, NODE_USER_LIST),
    SERVICE_ASKS_NODE(USER_DELETE, NODE_USER_DELETE),
    ASKS_HELPER(USER_CHANGE_PASSWORD, change_password_message),
    SERVICE_ASKS_NODE(USER_GRANT_ROLE, NODE_USER_GRANT_ROLE),
    SERVICE_ASKS_NODE(USER_REVOKE_ROLE, NODE_USER_REVOKE_ROLE),
    SERVICE_ASKS_NODE(ROLE_ADD, NODE_ROLE_ADD),
    SERVICE_ASKS_NODE(ROLE_GET, NODE_ROLE_GET),
    SERVICE_ASKS_NODE(ROLE_LIST, NODE_ROLE_LIST),
    SERVICE_ASKS_NODE(ROLE_DELETE, NODE_ROLE_DELETE),
    SERVICE_ASKS_NODE(ROLE_GRANT_PERMISSION, NODE_ROLE_GRANT_PERMISSION),
    SERVICE_ASKS_NODE(ROLE_REVOKE_PERMISSION, NODE_ROLE_REVOKE_PERMISSION),
    {0},
};
