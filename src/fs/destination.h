/* destination: resolves the path of an output file, safe from symlink attacks by other users.
 *
 * In a shared folder such as /tmp, anybody can put a file, a pipe, a link or a folder where the operator is
 * going to write. An entry is "planted" if it belongs neither to root, nor to the operator, nor to the shared
 * folder's owner, and so is whatever such other users own within a planted folder. No planted link is
 * followed, at any step of the path. Each name is opened relative to its parent's descriptor, so swapping a
 * folder after its check has no effect. */
#ifndef FS_DESTINATION_H
#define FS_DESTINATION_H

#include "base/error.h"

#include <sys/stat.h>

enum occupant { OCCUPANT_NONE, OCCUPANT_TRUSTED, OCCUPANT_PLANTED };

struct destination {
    int folder;       /* a descriptor of the parent folder, for openat */
    const char *name; /* the file's name in that folder */
    char *path;       /* the whole path, for messages */
    enum occupant occupant;
    struct stat status; /* describes the existing entry, without following a link */
    bool is_descriptor; /* the path stands for a file that is already open, like /dev/stdout */
};

/* Resolves a path. With `follows`, a trusted link at its end is followed too. After an error, there is nothing to
 * deinit. */
struct error *destination_find(struct destination *destination, const char *path, bool follows)
    __attribute__((warn_unused_result));
void destination_deinit(struct destination *destination);

#endif
