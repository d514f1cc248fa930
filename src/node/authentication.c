/* The effects of entries for users, roles and logins, and the one call that needs no entry.
 *
 * Messages are read field by field, and names are byte strings. etcd accepts names that contain zero bytes,
 * and every member must apply an entry that another member has applied.
 *
 * Entries are canonical, apart from the unknown fields that etcd keeps. But earlier releases of this server
 * logged a client's bytes as they came. Such an entry must keep the meaning with which it was answered, and
 * with which the members that still run that release apply it: the last value of a field counts, a permission
 * is not merged, and its type has 64 bits.
 */
#include "node/node_internal.h"

#include "api/canonical.h"
#include "auth/permission_order.h"
#include "base/text.h"
#include "base/wire.h"
#include "node/authorize.h"
#include "node/persist.h"
#include "node/versions.h"

enum {
    FIELDS = 5, /* field numbers 1 to 4; all fields of these messages are length-delimited */
    NAME = 1,
    ROLE_OF_USER = 2,
    USER_PASSWORD = 2,
    USER_OPTIONS = 3,
    OPTIONS_NO_PASSWORD = 1,
    USER_ADD_HASHED = 4,
    CHANGE_HASHED = 3,
    AUTHENTICATE_TOKEN = 3,
    GRANTED_PERMISSION = 2,
    REVOKED_KEY = 2,
    REVOKED_END = 3,
    PERMISSION_TYPE = 1,
    PERMISSION_KEY = 2,
    PERMISSION_END = 3,
    RESPONSE_LIST = 2, /* token, roles, users or permissions */
    STATUS_ENABLED = 2,
    STATUS_REVISION = 3,
    SALT_SIZE = 16,
    PLACEHOLDER_SIZE = 40, /* the start of a bcrypt hash in base64, to the end of its salt */
};

/* data == NULL: the field is absent */
struct fields {
    struct bytes at[FIELDS];
};

static bool read_fields(struct bytes message, struct fields *fields)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    *fields = (struct fields){0};
    while (canonical_next(&reader, &field))
        if (field.number < FIELDS && field.type == WIRE_LENGTH) fields->at[field.number] = field.bytes;
    return !reader.failed;
}

static uint64_t read_number(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    uint64_t value = 0;
    while (canonical_next(&reader, &field))
        if (field.number == number && field.type == WIRE_VARINT) value = field.value;
    return value;
}

static struct error *read_entry(const struct node_application *application, struct fields *fields)
{
    if (read_fields(application->view.message, fields)) return NULL;
    return error_new(ERROR_CORRUPT, "entry %llu is malformed", (unsigned long long)application->entry->index);
}

/* The response is only a header if there is nothing else to report. */
static void respond(struct node *node, const struct node_application *application)
{
    if (application->status == API_OK && application->response != NULL) node_begin_response(node);
}

/* Like respond, for a change that may take a right away. */
static void enforce_and_respond(struct node *node, const struct node_application *application)
{
    if (application->status == API_OK) node_recheck_watches(node, NULL);
    respond(node, application);
}

/* ---- what older releases apply differently ---- */

/* etcd 3.4 ignores the hash and reads only a plain password, which we never log. So it must not apply these entries
 * (version_gate.h). It still may, if it takes over the directory of a member that crashed before committing one. An
 * entry without a password would then let the user in with an empty one, so the field gets a placeholder that no
 * client can guess. Later releases ignore it. */
static struct bytes placeholder_of(struct bytes hash)
{
    return hash.size < PLACEHOLDER_SIZE ? BYTES_EMPTY : bytes_of(hash.data, PLACEHOLDER_SIZE);
}

bool node_sets_password_for_3_4(const struct node *node, const struct node_request *request)
{
    bool sets_password =
        request->operation == NODE_USER_ADD || request->operation == NODE_USER_CHANGE_PASSWORD;
    return sets_password && node_logs_for_3_4(node);
}

void node_answer_passwords(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_PASSWORDS])) != NULL &&
           node_is_settled(node, request)) {
        node_queue_remove(request);
        node_begin_response(node);
        node_reply(node, request, API_OK);
    }
}

struct bytes node_password_placeholder(struct node *node, const struct node_request *request)
{
    uint32_t hash_field = request->operation == NODE_USER_ADD ? USER_ADD_HASHED : CHANGE_HASHED;
    buf_clear(&node->scratch);
    wire_bytes_field_nonempty(&node->scratch, USER_PASSWORD,
                              placeholder_of(canonical_field(request->raw, hash_field)));
    return buf_bytes(&node->scratch);
}

static struct version release_for_hash(struct bytes message, uint32_t hash_field)
{
    struct fields fields;
    if (!read_fields(message, &fields) || fields.at[USER_PASSWORD].data == NULL) return version_of(3, 5);
    struct bytes placeholder = placeholder_of(fields.at[hash_field]);
    bool is_placeholder = placeholder.size > 0 && bytes_equal(fields.at[USER_PASSWORD], placeholder);
    return is_placeholder ? version_of(3, 5) : version_of(0, 0);
}

struct version node_release_for_password(struct bytes message)
{
    return release_for_hash(message, CHANGE_HASHED);
}

struct version node_release_for_user_add(struct bytes message)
{
    bool has_hash = canonical_field(message, USER_ADD_HASHED).size > 0;
    return has_hash ? release_for_hash(message, USER_ADD_HASHED) : version_of(0, 0);
}

/* We refuse a permission that is missing or has an empty range. etcd 3.4 panics at the first, and etcd up to
 * 3.5.7 grants the second. */
struct version node_release_for_permission(struct bytes message)
{
    struct bytes permission = canonical_field(message, GRANTED_PERMISSION);
    if (auth_is_range(canonical_field(permission, PERMISSION_KEY),
                      canonical_field(permission, PERMISSION_END)))
        return version_of(0, 0);
    return (struct version){.major = 3, .minor = 5, .patch = 8};
}

/* ---- enabling and disabling ---- */

struct error *node_apply_auth_enable(struct node *node, struct node_application *application)
{
    application->status = auth_enable(node->auth);
    enforce_and_respond(node, application);
    return NULL;
}

struct error *node_apply_auth_disable(struct node *node, struct node_application *application)
{
    auth_disable(node->auth);
    auth_tokens_forget_all(node->tokens);
    respond(node, application);
    return NULL;
}

/* From etcd 3.7 on, anyone may ask. The entry changes nothing, so members need not agree on that. */
struct error *node_apply_auth_status(struct node *node, struct node_application *application)
{
    if (!node_is_release(node, version_of(3, 7)))
        application->status = auth_check_admin(node->auth, &application->view.identity);
    respond(node, application);
    if (application->status != API_OK || application->response == NULL) return NULL;
    wire_uint_field_nonzero(application->response, STATUS_ENABLED, auth_is_enabled(node->auth));
    wire_uint_field_nonzero(application->response, STATUS_REVISION, auth_revision(node->auth));
    return NULL;
}

/* ---- logins ---- */

/* Checks whether a login may go on to the password. */
static enum api_error check_login(const struct node *node, struct bytes name, const struct auth_user **user)
{
    if (!auth_is_enabled(node->auth)) return API_ERROR_AUTH_NOT_ENABLED;
    *user = auth_find_user(node->auth, name);
    if (*user == NULL) return API_ERROR_AUTH_FAILED;
    return (*user)->no_password ? API_ERROR_NO_PASSWORD_USER : API_OK;
}

void node_serve_password(struct node *node, struct node_request *request)
{
    const struct auth_user *user = NULL;
    enum api_error error = check_login(node, canonical_field(request->raw, NAME), &user);
    buf_clear(&node->scratch);
    if (error == API_OK) buf_append_bytes(&node->scratch, user->password);
    node_reply(node, request, error);
}

/* `response` may be NULL. */
static void assign_token(struct node *node, const struct fields *login, uint64_t index, struct buf *response)
{
    struct buf token = {0};
    buf_append_bytes(&token, login->at[AUTHENTICATE_TOKEN]);
    buf_printf(&token, ".%llu", (unsigned long long)index);
    auth_tokens_assign(node->tokens, buf_bytes(&token), login->at[NAME], node->now);
    if (response != NULL) wire_bytes_field(response, RESPONSE_LIST, buf_bytes(&token));
    buf_deinit(&token);
}

/* The token must be the same on every member, so it contains the index of the previous entry. etcd 3.4 takes
 * that of the login itself. Beside such a member both forms are valid, and clients get the one that it knows. */
static void assign_tokens(struct node *node, const struct node_application *application,
                          const struct fields *login)
{
    uint64_t index = application->entry->index;
    bool has_3_4 = version_compare_minor(node_oldest_member(node), version_of(3, 5)) < 0;
    assign_token(node, login, index - 1, has_3_4 ? NULL : application->response);
    if (node_logs_for_3_4(node)) assign_token(node, login, index, has_3_4 ? application->response : NULL);
}

struct error *node_apply_authenticate(struct node *node, struct node_application *application)
{
    struct fields fields;
    const struct auth_user *user = NULL;
    TRY(read_entry(application, &fields));
    application->status = check_login(node, fields.at[NAME], &user);
    if (application->status == API_ERROR_NO_PASSWORD_USER) application->status = API_ERROR_AUTH_FAILED;
    respond(node, application);
    if (application->status == API_OK && node->config.simple_tokens)
        assign_tokens(node, application, &fields);
    return NULL;
}

/* ---- users ---- */

/* Decodes Go's standard base64 as strictly as Go does, because all members must agree on what is
 * malformed. */
static bool read_base64(struct bytes text, struct buf *out)
{
    struct buf digits = {0};
    bool is_standard = true;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte == '\r' || byte == '\n') continue; /* Go ignores line breaks */
        is_standard = is_standard && byte != '-' && byte != '_';
        buf_append_byte(&digits, byte);
    }
    bool good = is_standard && digits.size % 4 == 0 && text_parse_base64(buf_bytes(&digits), out);
    buf_deinit(&digits);
    return good;
}

/* Appends the user's bcrypt hash. Returns false if it is malformed. */
static bool read_password(struct node *node, const struct node_application *application, struct bytes plain,
                          struct bytes hashed, struct buf *hash)
{
    if (plain.size == 0 || hashed.size > 0) return read_base64(hashed, hash);
    /* A member older than 3.5 logged the plain password. The salt must be the same on every member and in
     * every replay. */
    uint8_t salt[SALT_SIZE];
    struct rng rng;
    if (node->config.hash_password == NULL) return true;
    rng_init(&rng, application->entry->index ^ node->config.cluster_id);
    be64_put(salt, rng_next(&rng));
    be64_put(salt + sizeof(uint64_t), rng_next(&rng));
    node->config.hash_password(plain, salt, hash);
    return true;
}

struct error *node_apply_user_add(struct node *node, struct node_application *application)
{
    struct fields fields;
    struct buf hash = {0};
    TRY(read_entry(application, &fields));
    struct auth_new_user user = {.name = fields.at[NAME]};
    user.no_password = read_number(fields.at[USER_OPTIONS], OPTIONS_NO_PASSWORD) != 0;
    bool may_add = user.name.size > 0 && auth_find_user(node->auth, user.name) == NULL;
    if (may_add && !user.no_password &&
        !read_password(node, application, fields.at[USER_PASSWORD], fields.at[USER_ADD_HASHED], &hash)) {
        application->status = API_ERROR_NO_PASSWORD_USER;
    } else {
        user.password = buf_bytes(&hash);
        application->status = auth_user_add(node->auth, &user);
    }
    buf_deinit(&hash);
    respond(node, application);
    return NULL;
}

struct error *node_apply_user_change_password(struct node *node, struct node_application *application)
{
    struct fields fields;
    struct buf hash = {0};
    TRY(read_entry(application, &fields));
    const struct auth_user *user = auth_find_user(node->auth, fields.at[NAME]);
    if (user != NULL && !user->no_password &&
        !read_password(node, application, fields.at[USER_PASSWORD], fields.at[CHANGE_HASHED], &hash))
        application->status = API_ERROR_NO_PASSWORD_USER;
    else
        application->status = auth_user_change_password(node->auth, fields.at[NAME], buf_bytes(&hash));
    if (application->status == API_OK) auth_tokens_forget_user(node->tokens, fields.at[NAME]);
    buf_deinit(&hash);
    respond(node, application);
    return NULL;
}

struct error *node_apply_user_delete(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    application->status = auth_user_delete(node->auth, fields.at[NAME]);
    if (application->status == API_OK) auth_tokens_forget_user(node->tokens, fields.at[NAME]);
    enforce_and_respond(node, application);
    return NULL;
}

/* Administrators may see every user, others only themselves. */
struct error *node_apply_user_get(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    enum api_error denied = auth_check_admin(node->auth, &application->view.identity);
    const struct auth_user *user = auth_find_user(node->auth, fields.at[NAME]);
    if (denied != API_OK && !bytes_equal(fields.at[NAME], application->view.identity.user))
        application->status = denied;
    else if (user == NULL)
        application->status = API_ERROR_USER_NOT_FOUND;
    respond(node, application);
    for (size_t i = 0; application->status == API_OK && application->response != NULL && i < user->role_count;
         i++)
        wire_bytes_field(application->response, RESPONSE_LIST, user->roles[i]);
    return NULL;
}

struct error *node_apply_user_list(struct node *node, struct node_application *application)
{
    respond(node, application);
    for (size_t i = 0; application->response != NULL && i < auth_user_count(node->auth); i++)
        wire_bytes_field(application->response, RESPONSE_LIST, auth_user_at(node->auth, i)->name);
    return NULL;
}

struct error *node_apply_user_grant_role(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    application->status = auth_user_grant_role(node->auth, fields.at[NAME], fields.at[ROLE_OF_USER]);
    respond(node, application);
    return NULL;
}

struct error *node_apply_user_revoke_role(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    application->status = auth_user_revoke_role(node->auth, fields.at[NAME], fields.at[ROLE_OF_USER]);
    enforce_and_respond(node, application);
    return NULL;
}

/* ---- roles ---- */

struct error *node_apply_role_add(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    application->status = auth_role_add(node->auth, fields.at[NAME]);
    respond(node, application);
    return NULL;
}

struct error *node_apply_role_delete(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    application->status = auth_role_delete(node->auth, fields.at[NAME]);
    enforce_and_respond(node, application);
    return NULL;
}

static void write_permission(struct buf *out, const struct auth_permission *permission)
{
    size_t mark = wire_message_begin(out, RESPONSE_LIST);
    wire_uint_field_nonzero(out, PERMISSION_TYPE, permission->type);
    wire_bytes_field_nonempty(out, PERMISSION_KEY, permission->key);
    wire_bytes_field_nonempty(out, PERMISSION_END, permission->range_end);
    wire_message_end(out, mark);
}

/* The role root has no stored permissions, but permits everything. */
static void write_permissions(struct buf *out, const struct auth_role *role)
{
    const struct auth_permission everything = {.type = AUTH_PERMISSION_READWRITE,
                                               .range_end = BYTES_LITERAL("\0")};
    if (bytes_equal(role->name, BYTES_LITERAL("root"))) {
        write_permission(out, &everything);
        return;
    }
    for (size_t i = 0; i < role->permission_count; i++) write_permission(out, &role->permissions[i]);
}

/* Administrators may see every role, others only their own roles. */
struct error *node_apply_role_get(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    enum api_error denied = auth_check_admin(node->auth, &application->view.identity);
    const struct auth_role *role = auth_find_role(node->auth, fields.at[NAME]);
    const struct auth_user *user = auth_find_user(node->auth, application->view.identity.user);
    if (denied != API_OK && (user == NULL || !auth_user_has_role(user, fields.at[NAME])))
        application->status = denied;
    else if (role == NULL)
        application->status = API_ERROR_ROLE_NOT_FOUND;
    respond(node, application);
    if (application->status == API_OK && application->response != NULL)
        write_permissions(application->response, role);
    return NULL;
}

struct error *node_apply_role_list(struct node *node, struct node_application *application)
{
    respond(node, application);
    for (size_t i = 0; application->response != NULL && i < auth_role_count(node->auth); i++)
        wire_bytes_field(application->response, RESPONSE_LIST, auth_role_at(node->auth, i)->name);
    return NULL;
}

struct error *node_apply_role_grant_permission(struct node *node, struct node_application *application)
{
    struct fields fields, permission;
    TRY(read_entry(application, &fields));
    struct bytes given = fields.at[GRANTED_PERMISSION];
    if (given.data == NULL) {
        application->status = API_ERROR_PERMISSION_NOT_GIVEN;
        return NULL;
    }
    if (!read_fields(given, &permission))
        return error_new(ERROR_CORRUPT, "entry %llu grants a malformed permission",
                         (unsigned long long)application->entry->index);
    const struct auth_permission granted = {
        .type = read_number(given, PERMISSION_TYPE),
        .key = permission.at[PERMISSION_KEY],
        .range_end = permission.at[PERMISSION_END],
    };
    const struct auth_role *role = auth_find_role(node->auth, fields.at[NAME]);
    bool may_be_reordered = role != NULL && auth_is_range(granted.key, granted.range_end) &&
                            !permission_order_is_stable(role->permission_count + 1);
    if (may_be_reordered && permission_order_doubts(role, &granted).stable)
        node_cover_entry(node, application->entry->index);

    enum auth_order order = application->view.is_header_last ? AUTH_ORDER_STABLE : AUTH_ORDER_ETCD;
    bool may_take_right = role != NULL && auth_replaced_permission(role, &granted) != NULL;
    application->status = auth_role_grant_permission(node->auth, fields.at[NAME], &granted, order);
    if (may_take_right)
        enforce_and_respond(node, application);
    else
        respond(node, application);
    return NULL;
}

struct error *node_apply_role_revoke_permission(struct node *node, struct node_application *application)
{
    struct fields fields;
    TRY(read_entry(application, &fields));
    application->status = auth_role_revoke_permission(node->auth, fields.at[NAME], fields.at[REVOKED_KEY],
                                                      fields.at[REVOKED_END]);
    enforce_and_respond(node, application);
    return NULL;
}
