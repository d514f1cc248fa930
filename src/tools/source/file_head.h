/* file_head: tells what a file is from its first pages. Of a packed file, only those pages are unpacked. */
#ifndef TOOLS_SOURCE_FILE_HEAD_H
#define TOOLS_SOURCE_FILE_HEAD_H

#include "fs/fs.h"

enum file_content {
    FILE_UNKNOWN,  /* the content cannot be determined without unpacking the whole file */
    FILE_DATABASE, /* a database, or a tar or zip file with a database near its start */
    FILE_OTHER,
};

struct file_head {
    enum file_content content;
    bool is_packed;
    int64_t modified; /* nanoseconds since 1970; 0: unknown */
    /* The database's transaction id. It orders the snapshots of one member, but a defragmentation resets it. */
    uint64_t commits;
};

/* Classifies the file at `path`, which must be a regular file on the host. */
struct file_head file_head_read(const char *path);
/* Whether a file that is not packed is a database, perhaps a damaged one. */
bool file_head_is_snapshot(struct fs *fs, const char *path, int64_t size);

#endif
