/* secret: the one rule by which passwords and similar secrets are kept out of logs, reports and histories.
 * Kubernetes Secrets in stored values are handled by tools/value/value.h.
 *
 * A secret is the login in a URL, what follows the colon in --user or -u, and the value of a flag, variable
 * or field whose name suggests one: the name contains "passw" or "passphrase", or a word such as PASS, PW,
 * SECRET, TOKEN or CREDENTIALS, or is a variable that ends in _KEY. Names of files, and etcd's own options
 * that only sound secret, are excepted. A secret is replaced by "***".
 *
 * *Foreign* text is what another program or host has written. Mask it where it enters the process, before it
 * is truncated. */
#ifndef BASE_SECRET_H
#define BASE_SECRET_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

#define SECRET_MASK "***"

/* Appends free text or JSON with its secrets masked. An unquoted value extends to the next quote or the end of the
 * line. */
void secret_mask_text(struct buf *out, struct bytes text);
bool secret_is_in(struct bytes text);
/* Masks one argument, environment entry or value. `before` is the flag or name that precedes it, or "". Returns a
 * string in the arena. Of a ship or fetch command, only the program is left: any argument may be a secret. */
const char *secret_mask_word(struct arena *arena, const char *before, const char *word);

/* Overwrites the secrets in the arguments of main with asterisks, because every user can read those in the process list.
 * Returns an unchanged copy, which lasts until the process ends. Call it once, first in main. */
char **secret_hide_arguments(int count, char **arguments) __attribute__((warn_unused_result));

/* Remembers the secrets in the environment and in these arguments, which end with NULL. Call it while no other thread
 * masks foreign text. */
void secret_remember(char *const *words);
/* Returns foreign text without its secrets, in the arena. This also masks "name: value", and the remembered secrets
 * wherever they stand. */
char *secret_mask_foreign(struct arena *arena, const char *text);
/* Applies secret_mask_foreign to the text of an error, and returns the error. Accepts NULL. */
struct error *secret_mask_error(struct error *error);

#endif
