/* shipping: which finished files of a directory (series.h) have left the host, and which is next.
 *
 * For each file that the operator's command has taken, there is an empty one in DIR/.shipped. Without that folder,
 * everything is shipped again. Members that share the directory take turns.
 */
#ifndef ARCHIVE_SHIPPING_H
#define ARCHIVE_SHIPPING_H

#include "fs/fs.h"

/* `path` begins with `directory`. */
bool shipping_is_done(struct fs *fs, const char *directory, const char *path);

struct shipping_round {
    struct fs *fs;
    const char *directory;
    /* Gets the name below the directory, and the number of files that wait, this one included. */
    struct error *(*ship)(void *context, const char *name, size_t waiting);
    void *context;
};

/* Ships what waits: each series in the order of its log, bases first, and then full backups and named points. Stops
 * at the first error, so that what has arrived has no holes. A file that is not whole is left out, and is an
 * error at the end. Does nothing while another process is at it. */
struct error *shipping_run(const struct shipping_round *round) __attribute__((warn_unused_result));

#endif
