/* Definitions shared by store.c and change.c. */
#ifndef AUTH_STORE_INTERNAL_H
#define AUTH_STORE_INTERNAL_H

#include "auth/store.h"
#include "base/buf.h"

#define AUTH_ROOT         BYTES_LITERAL("root")
#define AUTH_KEY_ENABLED  BYTES_LITERAL("authEnabled")
#define AUTH_KEY_REVISION BYTES_LITERAL("authRevision")

/* Field numbers in the rows (authpb). */
enum {
    USER_NAME = 1,
    USER_PASSWORD = 2,
    USER_ROLES = 3,
    USER_OPTIONS = 4,
    OPTIONS_NO_PASSWORD = 1,
    ROLE_NAME = 1,
    ROLE_PERMISSIONS = 2,
    PERMISSION_TYPE = 1,
    PERMISSION_KEY = 2,
    PERMISSION_END = 3,
};

struct auth_store {
    struct backend *backend;
    const struct logger *logger;
    bool is_enabled;
    uint64_t revision;
    uint64_t users_digest, roles_digest;
    uint64_t
        changes; /* of users and roles since the store was opened; the clock of their cached permissions */
    struct auth_user **users; /* sorted by name */
    size_t user_count;
    struct auth_role **roles;
    size_t role_count;
};

/* Allocates a copy. Free it with auth_bytes_free. */
struct bytes auth_bytes_copy(struct bytes bytes);
void auth_bytes_free(struct bytes *bytes);

/* The position of the name, or where it would be inserted. */
size_t auth_user_place(const struct auth_store *store, struct bytes name, bool *found);
size_t auth_role_place(const struct auth_store *store, struct bytes name, bool *found);
/* Inserts a user or role with a copy of this name; everything else is empty. */
struct auth_user *auth_user_insert(struct auth_store *store, size_t place, struct bytes name);
struct auth_role *auth_role_insert(struct auth_store *store, size_t place, struct bytes name);
void auth_user_remove(struct auth_store *store, size_t place);
void auth_role_remove(struct auth_store *store, size_t place);
/* Inserts the name in order. Returns false if it already exists. */
bool auth_user_add_role(struct auth_user *user, struct bytes role);
bool auth_user_drop_role(struct auth_user *user, struct bytes role);
void auth_role_insert_permission(struct auth_role *role, size_t place,
                                 const struct auth_permission *permission);
void auth_role_remove_permission(struct auth_role *role, size_t place);
void auth_user_set_password(struct auth_user *user, struct bytes password);
/* Sorts the permissions of a role as etcd does, after one was appended (permission_order_sort). */
void auth_role_sort_permissions(struct auth_role *role);

/* Call these after a change. They update the digest, and outdate cached permissions. */
void auth_user_changed(struct auth_store *store, struct auth_user *user);
void auth_role_changed(struct auth_store *store, struct auth_role *role);
/* Increases the revision and writes its row. */
void auth_write_revision(struct auth_store *store);

#endif
