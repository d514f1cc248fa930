/* replacement: writes a file that takes the place of an earlier one only when it is complete.
 *
 * The content goes to PATH.part, which is synced and renamed. A symbolic link is followed, and the
 * permissions of the earlier file are kept. Devices and pipes are written directly. */
#ifndef SHELL_TRANSFER_REPLACEMENT_H
#define SHELL_TRANSFER_REPLACEMENT_H

#include "base/arena.h"
#include "base/error.h"

struct replacement {
    int descriptor; /* the caller writes to it */
    const char *path;
    const char *part; /* NULL: the path is written directly */
};

/* The path and the arena must stay valid until replacement_close. After an error, there is nothing to
 * close. */
struct error *replacement_open(struct replacement *file, const char *path, struct arena *arena)
    __attribute__((warn_unused_result));
/* Takes the result of writing. If that is an error, the earlier file stays and the error is returned. */
struct error *replacement_close(struct replacement *file, struct error *error)
    __attribute__((warn_unused_result));

#endif
