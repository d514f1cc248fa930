/* path_call: wrappers for open, mkdir, rename, unlink and rmdir, which a sandboxed process may be refused.
 *
 * A program can install a router that passes such calls to a helper process. Results and errno are those of the system
 * calls. */
#ifndef BASE_PATH_CALL_H
#define BASE_PATH_CALL_H

#include <sys/types.h>

struct path_call {
    enum path_operation { PATH_OPEN, PATH_MKDIR, PATH_RENAME, PATH_UNLINK, PATH_RMDIR } operation;
    const char *path, *to; /* `to` is the new name for PATH_RENAME, otherwise "" */
    int flags;
    mode_t mode;
};

/* Installs the router. Call this before other threads run. The router may be called on any thread, even under
 * the logger's lock. */
void path_call_set_router(int (*router)(const struct path_call *call));
/* Makes the system call directly, bypassing the router. */
int path_call_make(const struct path_call *call);
/* A router for dry runs: it fails where the real call would, but changes nothing. It remembers the paths that
 * earlier calls would have created, comparing them as strings. Opening a file for writing opens /dev/null.
 * Not thread-safe. */
int path_call_dry_run(const struct path_call *call);

int path_open(const char *path, int flags, mode_t mode);
int path_mkdir(const char *path, mode_t mode);
int path_rename(const char *from, const char *to);
int path_unlink(const char *path);
int path_rmdir(const char *path);

#endif
