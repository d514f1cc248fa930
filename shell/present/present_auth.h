/* present_auth: the output of the auth, user and role commands. */
#ifndef SHELL_PRESENT_PRESENT_AUTH_H
#define SHELL_PRESENT_PRESENT_AUTH_H

#include "shell/present/printer.h"

/* For Etcdserverpb__AuthStatusResponse, without detail. */
extern const struct presentation present_auth_status;

/* The user, role and keys that the command was about, which its response does not contain. */
struct auth_detail {
    const char *user;
    const char *role;
    struct bytes key, range_end; /* for role revoke-permission */
};

/* For responses that consist of a header only. detail: struct auth_detail. */
extern const struct presentation present_user_add, present_user_delete, present_user_passwd,
    present_user_grant_role, present_user_revoke_role, present_role_add, present_role_delete,
    present_role_grant_permission, present_role_revoke_permission;
/* For Etcdserverpb__AuthUserGetResponse, AuthUserListResponse, AuthRoleGetResponse and AuthRoleListResponse.
 * detail: struct auth_detail. */
extern const struct presentation present_user_get, present_user_list, present_role_get, present_role_list;

#endif
