/* replacement: how the programs write a file for their user, so that it is whole and durable when they say so.
 *
 * The content goes to PATH.tmp-XXXXXXXX.part, which is synced and renamed; then the folder is synced. Until
 * then, an earlier file stays as it is. Each writer has a temporary file of its own, so several may write one
 * name, and the last one to end wins. A writer locks its file, and removes those that killed ones have left.
 *
 * Devices, pipes and names of open files such as /dev/stdout are written directly. What another user has planted
 * (destination.h) is neither followed nor written to, and passes nothing on: it is replaced, or the writing fails.
 */
#ifndef FS_REPLACEMENT_H
#define FS_REPLACEMENT_H

#include "base/bytes.h"
#include "base/error.h"
#include "fs/destination.h"

#include <stdio.h>

/* Without flags, it works like fopen: a symbolic link is followed, and the earlier file must be writable and passes on
 * its permissions. But a first one is for its owner alone, because nearly all that the tools write may hold data. */
enum replacement_flags {
    REPLACEMENT_PRIVATE = 0, /* for a caller that depends on it */
    REPLACEMENT_PUBLIC =
        1 << 0, /* a first file gets the permissions of the umask; for what holds nothing of a cluster */
    REPLACEMENT_OF_NAME = 1 << 1, /* like rename: a link is itself replaced, and nothing is passed on */
    REPLACEMENT_FIRST = 1 << 2,   /* ERROR_EXISTS if anything has the name, at the beginning or at the end */
};

struct replacement {
    FILE *stream; /* the caller may write to it or to its descriptor; the stream's errors show at the end */
    struct destination destination;
    char *part;     /* NULL: the path is written directly */
    bool is_output; /* it is the standard output of this process, which must get nothing else */
    /* These are private. */
    unsigned flags;
    uint64_t unsynced;
};

/* After an error, there is nothing to close. */
struct error *replacement_open(struct replacement *file, const char *path, unsigned flags)
    __attribute__((warn_unused_result));
/* Appends to the file. A long one is synced in portions and leaves the page cache, like a struct fs_output. */
struct error *replacement_put(struct replacement *file, struct bytes data)
    __attribute__((warn_unused_result));
/* Takes the result of writing. If that is an error, the earlier file stays and the error is returned. */
struct error *replacement_close(struct replacement *file, struct error *error)
    __attribute__((warn_unused_result));
/* All three at once. */
struct error *replacement_write(const char *path, unsigned flags, struct bytes content)
    __attribute__((warn_unused_result));
/* Creates the missing folders of a path, for their owner alone. A failure shows when the file is written. */
void replacement_make_folders(const char *path);

/* Opens a file that grows under its final name, such as a recording. A first one is for its owner alone. */
struct error *replacement_open_growing(const char *path, bool appends, FILE **stream)
    __attribute__((warn_unused_result));
/* For such a file: makes all that was written to the stream
 * durable, and the name. Fails if any write has failed. Pipes and devices are only flushed. `path` is NULL for
 * a stream that somebody else has opened. */
struct error *replacement_sync(FILE *stream, const char *path) __attribute__((warn_unused_result));
/* The same, and closes the stream. */
struct error *replacement_sync_and_close(FILE *stream, const char *path) __attribute__((warn_unused_result));

#endif
