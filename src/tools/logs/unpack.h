/* unpack: visits the files in a stream, however they are packed: gzip, zstd, xz, bzip2, lz4, tar and zip, also within each
 * other. Formats are known by content. Nothing is written to disk, and only regular files are visited. */
#ifndef TOOLS_LOGS_UNPACK_H
#define TOOLS_LOGS_UNPACK_H

#include "tools/logs/log_input.h"

struct unpack_item {
    const char *name; /* in an archive: the archive's name, the separator, and the path as it is stored */
    int64_t modified; /* nanoseconds since 1970; 0: unknown */
    int nesting;
    bool is_trailer; /* the item is data that follows a compressed stream in the same file */
};

struct unpack_visitor {
    void *context;
    char separator;
    const char *packed_suffix; /* files whose names end like this stay packed; may be NULL */
    /* Receives each unpacked file, and need not read it to the end. Returns a problem to pass to on_problem,
     * or NULL. */
    const char *(*on_file)(void *context, struct unpack_item item, struct log_input *input);
    /* reports an unreadable item; may be NULL */
    void (*on_problem)(void *context, const char *name, const char *problem);
    /* Receives links and devices. `original` is the earlier item that a hard link repeats, or NULL. May be NULL. */
    void (*on_special)(void *context, const char *name, const char *original);
};

void unpack_visit(const struct unpack_visitor *visitor, struct unpack_item item, struct log_input *input);
/* Converts a file's time to nanoseconds; 0 if it is implausible. */
int64_t unpack_time(int64_t seconds);

#endif
