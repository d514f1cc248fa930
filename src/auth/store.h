/* store: users, roles and permissions.
 *
 * All of this is replicated state. Applied entries change it in the same way on all members, and every member
 * uses it to check the permissions of each entry that it applies. The rows have etcd's format:
 *
 *     auth       authEnabled → one byte 1 or 0; authRevision → BE64
 *     authUsers  name → authpb.User { 1 name, 2 bcrypt hash, 3 roles (sorted), 4 options { 1 no_password } }
 *     authRoles  name → authpb.Role { 1 name, 2 { 1 type, 2 key, 3 range_end } (sorted by key) }
 *
 * The revision starts at 1 and increases with every change of a user or a role, and when authentication is
 * disabled. A request for keys carries the revision at which its user was identified. If that is older than
 * the current one, the user's permissions may have changed, and the answer is API_ERROR_AUTH_OLD_REVISION. As
 * in etcd, this does not apply to administrators.
 *
 * Users with the role `root` are administrators and may do everything. The role need not have a row.
 *
 * Errors for clients are enum api_error. A `struct error *` means that the backend failed or contains damaged
 * rows. Names are byte strings, because etcd accepts names that contain zero bytes. Only the node's thread
 * may use a store.
 */
#ifndef AUTH_STORE_H
#define AUTH_STORE_H

#include "api/errors.h"
#include "auth/ranges.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/log.h"

struct backend;
struct auth_store;

/* The user of a request. Zero-initialised means nobody. */
struct auth_identity {
    struct bytes user;
    uint64_t revision; /* the store's revision when the user was identified; 0: nobody */
};

/* Loads everything from the backend, which must outlive the store. If the backend has no revision yet, it is
 * set to 1. `logger` is borrowed. */
struct error *auth_store_open(struct backend *backend, const struct logger *logger, struct auth_store **store)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void auth_store_close(struct auth_store *store);

bool auth_is_enabled(const struct auth_store *store);
uint64_t auth_revision(const struct auth_store *store);
/* Of whether authentication is enabled, and of all users, roles and permissions (base/digest.h). Passwords are left
 * out: etcd 3.4 salts them on each member, and root's can be reset on one. */
uint64_t auth_digest(const struct auth_store *store);

/* ---- permissions ---- */

enum auth_access { AUTH_READ, AUTH_WRITE };

/* Checks access to all keys of a range. Returns API_OK while authentication is disabled; otherwise API_OK,
 * USER_EMPTY (no user), AUTH_OLD_REVISION or PERMISSION_DENIED. */
enum api_error auth_check_keys(struct auth_store *store, const struct auth_identity *identity,
                               enum auth_access access, struct bytes key, struct bytes range_end);
/* Requires an administrator. Returns USER_EMPTY, USER_NOT_FOUND or PERMISSION_DENIED. */
enum api_error auth_check_admin(const struct auth_store *store, const struct auth_identity *identity);
/* Requires any user. Returns USER_EMPTY. */
enum api_error auth_check_user(const struct auth_store *store, const struct auth_identity *identity);

/* ---- reading ---- */

struct auth_user {
    struct bytes name;
    struct bytes password; /* bcrypt hash as text; empty: cannot log in with a password */
    struct bytes *roles;   /* names of the roles, sorted */
    size_t role_count;
    bool has_options; /* the row has this field; older releases did not write it */
    bool no_password;

    /* Private to the store. */
    uint64_t digest, roles_digest;
    uint64_t changed_at;          /* by the store's count of changes */
    uint64_t ranges_at;           /* when `ranges` was last known to be right; 0: not computed yet */
    struct auth_ranges ranges[2]; /* indexed by enum auth_access */
};

/* The numbers of authpb.Permission.Type. */
enum auth_permission_type { AUTH_PERMISSION_READ, AUTH_PERMISSION_WRITE, AUTH_PERMISSION_READWRITE };

struct auth_permission {
    uint64_t type; /* enum auth_permission_type; other values permit nothing */
    struct bytes key, range_end;
    size_t row_offset; /* private to the store: where it begins in its role's row */
};

struct auth_role {
    struct bytes name;
    struct auth_permission *permissions; /* sorted by key */
    size_t permission_count;

    /* Private to the store. They are kept up to date, so that a change need not go through all permissions. */
    struct buf row;
    uint64_t digest, permissions_digest;
    uint64_t changed_at; /* by the store's count of changes */
};

/* These return NULL if there is none. The result is borrowed until the next change. */
const struct auth_user *auth_find_user(const struct auth_store *store, struct bytes name);
const struct auth_role *auth_find_role(const struct auth_store *store, struct bytes name);
bool auth_user_has_role(const struct auth_user *user, struct bytes role);
/* Sorted by name. */
size_t auth_user_count(const struct auth_store *store);
const struct auth_user *auth_user_at(const struct auth_store *store, size_t position);
size_t auth_role_count(const struct auth_store *store);
const struct auth_role *auth_role_at(const struct auth_store *store, size_t position);

/* ---- applied entries (change.c) ---- */

/* Names and keys are borrowed for the call, and must not point into the store. */

/* Returns ROOT_USER_NOT_EXIST, or ROOT_ROLE_NOT_EXIST if the user root does not have the role root. Does
 * nothing if authentication is already enabled. */
enum api_error auth_enable(struct auth_store *store);
void auth_disable(struct auth_store *store);

struct auth_new_user {
    struct bytes name;
    struct bytes password; /* the hash; ignored if no_password is set */
    bool no_password;
};
/* Returns USER_EMPTY, REQUEST_TOO_LARGE or USER_ALREADY_EXIST. */
enum api_error auth_user_add(struct auth_store *store, const struct auth_new_user *user);
/* Returns INVALID_AUTH_MANAGEMENT (for root, while authentication is enabled) or USER_NOT_FOUND. */
enum api_error auth_user_delete(struct auth_store *store, struct bytes name);
/* Returns USER_NOT_FOUND. Does not give a password to a user without one. */
enum api_error auth_user_change_password(struct auth_store *store, struct bytes name, struct bytes password);
/* Returns USER_NOT_FOUND or ROLE_NOT_FOUND; the role root need not exist. Does nothing if the user already
 * has the role. */
enum api_error auth_user_grant_role(struct auth_store *store, struct bytes name, struct bytes role);
/* Returns INVALID_AUTH_MANAGEMENT (for role root of user root, while authentication is enabled),
 * USER_NOT_FOUND or ROLE_NOT_GRANTED. */
enum api_error auth_user_revoke_role(struct auth_store *store, struct bytes name, struct bytes role);

/* Returns ROLE_EMPTY, REQUEST_TOO_LARGE or ROLE_ALREADY_EXIST. */
enum api_error auth_role_add(struct auth_store *store, struct bytes name);
/* Returns INVALID_AUTH_MANAGEMENT (for root, while authentication is enabled) or ROLE_NOT_FOUND. Also removes
 * the role from its users. */
enum api_error auth_role_delete(struct auth_store *store, struct bytes name);
/* Whether a permission can be granted for this key and end. */
bool auth_is_range(struct bytes key, struct bytes range_end);
/* How permissions on the same key are ordered (permission_order.h). */
enum auth_order {
    AUTH_ORDER_ETCD,
    AUTH_ORDER_STABLE, /* as they were granted; cetcd up to 0.6.0 knows only this */
};
/* The permission that a grant would replace, or NULL: the first one on its key, if that has the same end. */
const struct auth_permission *auth_replaced_permission(const struct auth_role *role,
                                                       const struct auth_permission *granted);
/* Returns INVALID_AUTH_MANAGEMENT (for an empty range) or ROLE_NOT_FOUND. */
enum api_error auth_role_grant_permission(struct auth_store *store, struct bytes name,
                                          const struct auth_permission *permission, enum auth_order order);
/* Returns ROLE_NOT_FOUND, or PERMISSION_NOT_GRANTED if no permission has exactly this key and end. */
enum api_error auth_role_revoke_permission(struct auth_store *store, struct bytes name, struct bytes key,
                                           struct bytes range_end);

#endif
