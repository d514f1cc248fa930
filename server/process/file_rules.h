/* file_rules: limits which files the process may read and write, with Landlock. Create a rule set, add paths, try
 * it, then enforce it. No file may be executed. All folders may be listed, and files that are already open stay
 * usable.
 *
 * A rule applies to an inode and everything below it, not to a name; file_broker.h handles paths whose inodes
 * change. On file systems without stable inodes, such as 9p and FUSE, a rule covers the whole mount.
 *
 * Adding a rule never fails: a path that cannot be allowed could not be opened anyway. */
#ifndef SERVER_PROCESS_FILE_RULES_H
#define SERVER_PROCESS_FILE_RULES_H

#include "base/error.h"

struct file_rules;

/* Creates an empty rule set. Fails without Landlock, and on Linux 5.13 to 5.18, where Landlock forbids moving files
 * between folders. */
struct error *file_rules_new(struct file_rules **rules) __attribute__((warn_unused_result));
void file_rules_free(struct file_rules *rules);

/* Allows reading a file or a whole folder. Does nothing if the path does not exist. */
void file_rules_read(struct file_rules *rules, const char *path);
/* Allows reading the folder that holds the file, after following symbolic links. */
void file_rules_read_linked(struct file_rules *rules, const char *path);
/* Allows reading a file, such as a certificate, that may later be replaced along with its parent folders. The
 * rule covers the file's whole top-level folder, such as /opt. */
void file_rules_read_renewed(struct file_rules *rules, const char *path);

/* Allows writing in a folder, or in its nearest existing ancestor if it does not exist. */
void file_rules_write(struct file_rules *rules, const char *folder);
/* Allows writing to the targets of the symbolic links in this folder. */
void file_rules_write_linked(struct file_rules *rules, const char *folder);
/* Allows removing this folder. As a side effect, any empty folder below its parent may be removed too. */
void file_rules_remove_folder(struct file_rules *rules, const char *path);

/* The folders that may be written, separated by commas. */
const char *file_rules_writable(struct file_rules *rules);
/* Adds a folder in which file_rules_try creates and removes a file. */
void file_rules_expect_writing(struct file_rules *rules, const char *folder);
/* Tests the rules on a temporary thread, which reads the allowed files and writes in the folders given to
 * file_rules_expect_writing. Fails if the rules deny an access that works without them. */
struct error *file_rules_try(struct file_rules *rules) __attribute__((warn_unused_result));
/* Applies the rules irreversibly to the calling thread, and to the threads and processes that it starts
 * later. */
struct error *file_rules_enforce(struct file_rules *rules) __attribute__((warn_unused_result));

#endif
