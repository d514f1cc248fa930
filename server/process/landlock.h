/* landlock: limits which files the process may read and write, with Landlock. Create a rule set, add paths, try
 * it, then enforce it. No file may be executed. All folders may be listed, and files that are already open stay
 * usable.
 *
 * A rule applies to an inode and everything below it, not to a name; file_broker.h handles paths whose inodes
 * change. On file systems without stable inodes, such as 9p and FUSE, a rule covers the whole mount.
 *
 * Adding a rule never fails: a path that cannot be allowed could not be opened anyway. */
#ifndef SERVER_PROCESS_LANDLOCK_H
#define SERVER_PROCESS_LANDLOCK_H

#include "base/error.h"

struct landlock;

/* Creates an empty rule set. Fails without Landlock, and on Linux 5.13 to 5.18, where Landlock forbids moving files
 * between folders. */
struct error *landlock_new(struct landlock **rules) __attribute__((warn_unused_result));
void landlock_free(struct landlock *rules);

/* Allows reading a file or a whole folder. Does nothing if the path does not exist. */
void landlock_allow_read(struct landlock *rules, const char *path);
/* Allows reading the folder that holds the file, after following symbolic links. */
void landlock_allow_read_linked(struct landlock *rules, const char *path);
/* Allows reading a file, such as a certificate, that may later be replaced along with its parent folders. The
 * rule covers the file's whole top-level folder, such as /opt. */
void landlock_allow_read_renewed(struct landlock *rules, const char *path);

/* Allows writing in a folder, or in its nearest existing ancestor if it does not exist. */
void landlock_allow_write(struct landlock *rules, const char *folder);
/* Allows writing to the targets of the symbolic links in this folder. */
void landlock_allow_write_linked(struct landlock *rules, const char *folder);
/* Allows removing this folder. As a side effect, any empty folder below its parent may be removed too. */
void landlock_allow_rmdir(struct landlock *rules, const char *path);

/* The folders that may be written, separated by commas. */
const char *landlock_writable(struct landlock *rules);
/* Adds a folder in which landlock_try creates and removes a file. */
void landlock_expect_writing(struct landlock *rules, const char *folder);
/* Tests the rules on a temporary thread, which reads the allowed files and writes in the folders given to
 * landlock_expect_writing. Fails if the rules deny an access that works without them. */
struct error *landlock_try(struct landlock *rules) __attribute__((warn_unused_result));
/* Applies the rules irreversibly to the calling thread, and to the threads and processes that it starts
 * later. */
struct error *landlock_enforce(struct landlock *rules) __attribute__((warn_unused_result));

#endif
