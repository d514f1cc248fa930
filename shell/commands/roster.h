/* roster: reads who holds which role and what the roles allow, and explains a user, role or permission that does not
 * exist. The shell must be open.
 *
 * Each user and each role takes a call through the raft log. So only the first few hundred are read, and only for
 * as long as --command-timeout allows; the others are marked as unknown. */
#ifndef SHELL_COMMANDS_ROSTER_H
#define SHELL_COMMANDS_ROSTER_H

#include "shell/base/shell.h"

/* Prints a table of the users with their roles. */
void roster_show_users(struct shell *shell, const Etcdserverpb__AuthUserListResponse *list);
/* Prints a table of the roles with their permissions and users. This and the next two return a shell status. */
int roster_show_roles(struct shell *shell, const Etcdserverpb__AuthRoleListResponse *list);
/* Prints the rows of that table that cover the key, or some of the prefix (grant_text_read_keys). */
int roster_show_roles_for_key(struct shell *shell, const Etcdserverpb__AuthRoleListResponse *list,
                              struct bytes word);
/* Prints the roles of one user with their permissions. */
int roster_show_held_roles(struct shell *shell, const Etcdserverpb__AuthUserGetResponse *user);
/* Returns "held by ann, bob" or "held by nobody". Returns NULL if that is not known, as for a user who may not list
 * the others. */
const char *roster_holders_text(struct shell *shell, const char *role);

/* Prints the error of a command of `user` or `role`, and frees it. If an argument names a user or a role that does not
 * exist, or that the user does not hold, a hint names a similar one or lists the choices. For a role that is granted or
 * given a permission, another says how to create it. Returns the exit code. */
int roster_fail(struct shell *shell, const struct invocation *line, struct client_error *error);
/* Tells a user, after the role had no permission for exactly the keys that begin at `key`, which one was probably
 * meant. If that is not clear, lists the role's permissions. */
void roster_hint_permission(struct shell *shell, const char *role, struct bytes key);

#endif
