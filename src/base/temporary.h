/* temporary: chooses the folder for temporary files, even on hosts without a writable /tmp. */
#ifndef BASE_TEMPORARY_H
#define BASE_TEMPORARY_H

#include "base/arena.h"
#include "base/error.h"

/* Returns $TMPDIR if it is set. Otherwise returns the first writable folder of /tmp, /var/tmp,
 * $XDG_RUNTIME_DIR, /dev/shm and $HOME. */
const char *temporary_folder(void) __attribute__((returns_nonnull));
/* Makes a private folder inside temporary_folder(), which the caller removes. After an error, *folder is
 * NULL. */
struct error *temporary_make_scratch(struct arena *arena, const char **folder)
    __attribute__((warn_unused_result));
/* Adds the advice to set TMPDIR if the error is ERROR_NO_SPACE from work in a temporary folder. The error may
 * be NULL. */
struct error *temporary_explain(struct error *error) __attribute__((warn_unused_result));

#endif
