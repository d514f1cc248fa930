/* tar: writes several texts into one file that `tar -xzf` unpacks. */
#ifndef SHELL_BASE_TAR_H
#define SHELL_BASE_TAR_H

#include "base/bytes.h"
#include "base/error.h"

#include <stdint.h>

struct tar;

/* Creates the file, which must not exist. Only its owner can read it. */
struct error *tar_open(const char *path, struct tar **tar) __attribute__((warn_unused_result));
/* Adds a file to the archive, with its control characters escaped (base/escape.h). `name` is a relative
 * path. `modified` is in seconds since 1970. */
void tar_add(struct tar *tar, const char *name, struct bytes text, int64_t modified);
/* Finishes and frees the archive. The file appears under its name only if every write succeeded. */
struct error *tar_close(struct tar *tar) __attribute__((warn_unused_result));

#endif
