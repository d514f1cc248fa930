/* grant_text: writes a permission (client/grants.h) for people, and as a command. */
#ifndef SHELL_BASE_GRANT_TEXT_H
#define SHELL_BASE_GRANT_TEXT_H

#include "client/grants.h"

/* Names the keys of a range: `"k"`, `prefix "/app/"`, `"a" up to "c"`, `from "a"` or `all keys`. */
const char *grant_text_keys(struct bytes key, struct bytes end, struct arena *arena);
/* Returns the `role grant-permission` for it, in the shell's language. */
const char *grant_text_granting(const struct grant *grant, struct arena *arena);
/* Returns the `role revoke-permission`. */
const char *grant_text_revoking(const struct grant *grant, struct arena *arena);
/* Returns the commands that give a user the missing grant of an answer. A user without a role gets a new one, with
 * the user's name. */
const char *grant_text_remedy(const char *user, struct grant missing, struct arena *arena);

#endif
