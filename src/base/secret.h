/* secret: the one rule by which passwords and their like are kept out of logs, reports and histories. Kubernetes' Secrets
 * in values are the business of tools/value/value.h.
 *
 * A secret is the login in a URL, what follows the colon in --user or -u, and the value of a flag, variable or field whose
 * name says so: it has "passw" or "passphrase" in it, or a word such as PASS, PW, SECRET, TOKEN or CREDENTIALS, or is a
 * variable that ends in _KEY. Names of files, and etcd's own options that only sound so, are excepted. It becomes "***". */
#ifndef BASE_SECRET_H
#define BASE_SECRET_H

#include "base/arena.h"
#include "base/buf.h"

#define SECRET_MASK "***"

/* Appends free text or JSON with its secrets masked. An unquoted value extends to the next quote or the end of the
 * line. */
void secret_mask_text(struct buf *out, struct bytes text);
bool secret_is_in(struct bytes text);
/* Masks one argument, environment entry or value. `before` is the flag or name that precedes it, or "". Returns a
 * string in the arena. */
const char *secret_mask_word(struct arena *arena, const char *before, const char *word);

#endif
