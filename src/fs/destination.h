/* destination: where a path leads that an operator wants to write to.
 *
 * In a shared folder such as /tmp, anybody can put a file, a pipe, a link or a folder where the operator is going to write.
 * What belongs neither to root, nor to the operator, nor to the shared folder's owner is "planted", and so is what such
 * users own within a planted folder. No planted link is followed, at any step of the path. Each step is taken from the
 * open folder before it, so nothing can be exchanged behind it.
 */
#ifndef FS_DESTINATION_H
#define FS_DESTINATION_H

#include "base/error.h"

#include <sys/stat.h>

enum occupant { OCCUPANT_NONE, OCCUPANT_TRUSTED, OCCUPANT_PLANTED };

struct destination {
    int folder;       /* for openat and its like */
    const char *name; /* in that folder */
    char *path;       /* of the same place, for messages */
    enum occupant occupant;
    struct stat status; /* of the occupant itself */
    bool is_descriptor; /* like /dev/stdout, it stands for a file that is already open */
};

/* `follows` says whether to go on if the last name is a trusted link. After an error, there is nothing to deinit. */
struct error *destination_find(struct destination *destination, const char *path, bool follows)
    __attribute__((warn_unused_result));
void destination_deinit(struct destination *destination);

#endif
