/* output_file: writes an output file atomically and durably.
 *
 * The content goes to PATH.tmp-XXXXXXXX.part, which is synced and renamed; then the folder is synced. Until
 * then, an earlier file stays as it is. Each writer has a temporary file of its own, so several may write one
 * name, and the last to finish wins. A writer locks its temporary file, and removes those that killed writers
 * have left.
 *
 * Devices, pipes and names of open files such as /dev/stdout are written directly. A file or link that
 * another user has planted at the path (destination.h) is neither followed nor written to, and its owner and
 * permissions are not inherited: it is replaced, or the writing fails. */
#ifndef FS_OUTPUT_FILE_H
#define FS_OUTPUT_FILE_H

#include "base/bytes.h"
#include "base/error.h"
#include "fs/destination.h"

#include <stdio.h>

/* By default, as with fopen, a symbolic link is followed, and an existing file must be writable and keeps its owner.
 * The file is private (base/private_mode.h), because nearly all that the tools write may hold a cluster's data. */
enum output_file_flags {
    OUTPUT_FILE_PRIVATE = 0,      /* the default, spelled out by callers that rely on it */
    OUTPUT_FILE_PUBLIC = 1 << 0,  /* follow the umask or keep the mode; only for files without cluster data */
    OUTPUT_FILE_OF_NAME = 1 << 1, /* like rename: replace a link itself, and inherit no permissions */
    OUTPUT_FILE_FIRST = 1 << 2,   /* fail with ERROR_EXISTS if the name exists at opening or closing */
};

struct output_file {
    FILE *stream; /* the caller may write to it or to its descriptor; the stream's errors show at the end */
    struct destination destination;
    char *part;     /* the temporary file's path; NULL if the destination is written directly */
    bool is_output; /* the destination is standard output, so print nothing else there */
    /* These are private. */
    unsigned flags;
    uint64_t unsynced;
};

/* After an error, there is nothing to close. */
struct error *output_file_open(struct output_file *file, const char *path, unsigned flags)
    __attribute__((warn_unused_result));
/* Appends to the file. A large file is synced in portions and dropped from the page cache, as with struct
 * fs_output. */
struct error *output_file_put(struct output_file *file, struct bytes data)
    __attribute__((warn_unused_result));
/* Closes the file. `error` is the result of writing: if it is NULL, the new file replaces the old one.
 * Otherwise the old file stays, and `error` is returned. */
struct error *output_file_close(struct output_file *file, struct error *error)
    __attribute__((warn_unused_result));
/* Opens, writes and closes a file in one call. */
struct error *output_file_write(const char *path, unsigned flags, struct bytes content)
    __attribute__((warn_unused_result));
/* Creates the missing folders of a path, accessible only to their owner. Errors are ignored: writing the file
 * will fail instead. */
void output_file_make_folders(const char *path);

/* Makes a file private that the caller has opened at `path`. If the path stands for a file that was already open, like
 * /dev/stderr, the mode is left to whoever opened it. */
void output_file_restrict(const char *path, int descriptor);

/* Opens a file that grows under its final name, such as a recording. The file is private. */
struct error *output_file_open_growing(const char *path, bool appends, FILE **stream)
    __attribute__((warn_unused_result));
/* Makes the content and the name of a growing file durable. Fails if any write has failed. Pipes and devices are only
 * flushed. `path` is NULL for a stream that was opened elsewhere. */
struct error *output_file_sync(FILE *stream, const char *path) __attribute__((warn_unused_result));
/* Calls output_file_sync, and closes the stream. */
struct error *output_file_sync_and_close(FILE *stream, const char *path) __attribute__((warn_unused_result));

#endif
