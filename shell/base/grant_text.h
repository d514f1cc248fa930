/* grant_text: formats a permission (client/grants.h) as a description, or as the command that grants or
 * revokes it. */
#ifndef SHELL_BASE_GRANT_TEXT_H
#define SHELL_BASE_GRANT_TEXT_H

#include "client/grants.h"

/* Names the keys of a range: `"k"`, `prefix "/app/"`, `"a" up to "c"`, `from "a"` or `all keys`. */
const char *grant_text_keys(struct bytes key, struct bytes end, struct arena *arena);
/* Reads the keys that a user asks about or grants: one key or, if the text ends in / or *, a prefix. The text may be
 * quoted, as for value_parse_line. */
void grant_text_read_keys(const char *text, struct bytes *key, struct bytes *end, struct arena *arena);
/* How the commands of `role` take the keys of a permission. */
struct grant_words {
    struct bytes key;
    struct bytes end; /* empty if it is not typed */
    const char *flag; /* "prefix", "from-key" or NULL */
};
struct grant_words grant_text_words(const struct grant *grant);
/* Returns the `role grant-permission` command that adds `grant`, quoted for the interactive shell. */
const char *grant_text_granting(const struct grant *grant, struct arena *arena);
/* Returns the `role revoke-permission` command that removes `grant`. */
const char *grant_text_revoking(const struct grant *grant, struct arena *arena);
/* If the word is read, write or readwrite, returns why `role revoke-permission` takes no such word; else NULL. */
const char *grant_text_needless_rights(struct bytes word, struct arena *arena);
/* Returns the `role add` command for this name. */
const char *grant_text_adding_role(struct bytes role, struct arena *arena);
/* Returns the commands that give `user` the permission that grants_check found `missing`. If the user has no
 * role, the commands create one with the user's name. */
const char *grant_text_remedy(const char *user, struct grant missing, struct arena *arena);

#endif
