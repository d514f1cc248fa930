/* file_rules: limits which files the process may read and write, with Landlock. No file may be executed. Folders may be
 * listed everywhere, and files that are open stay usable.
 *
 * A rule holds for an inode and all below it, not for a name. But operators replace files, swap links, and mount or
 * recreate folders under a member that runs. So the functions for such places allow the folder above them.
 *
 * None of them fails: what cannot be allowed cannot be opened either. */
#ifndef SERVER_PROCESS_FILE_RULES_H
#define SERVER_PROCESS_FILE_RULES_H

#include "base/error.h"

struct file_rules;

/* Fails if the kernel has no Landlock, or that of Linux 5.13 to 5.18, which forbids moving a file to another folder. */
struct error *file_rules_new(struct file_rules **rules) __attribute__((warn_unused_result));
void file_rules_free(struct file_rules *rules);

/* A file or a whole folder that stays where it is. Nothing is allowed if it does not exist. */
void file_rules_read(struct file_rules *rules, const char *path);
/* A file that may be replaced: its folder, the one above, and the same for each link on the way to it. */
void file_rules_read_renewed(struct file_rules *rules, const char *path);

/* A folder that stays where it is. If it does not exist, the nearest one above it that does. */
void file_rules_write(struct file_rules *rules, const char *folder);
/* The places to which the symbolic links in this folder lead. */
void file_rules_write_linked(struct file_rules *rules, const char *folder);
/* A log's file: its folder, and the one above, unless that is the root or the folder is one such as /var/log. */
void file_rules_write_log(struct file_rules *rules, const char *path);
/* A folder that may be mounted later, and whose file system may hang: the one above it, even the root. If the way there
 * takes more than some seconds, everything is allowed. */
void file_rules_write_volume(struct file_rules *rules, const char *folder);
/* Only to remove it, and others of its kind in and below the folder above it. A folder must be empty for that. */
void file_rules_remove(struct file_rules *rules, const char *path);
void file_rules_remove_folder(struct file_rules *rules, const char *path);

/* The folders that may be written, separated by commas. */
const char *file_rules_writable(struct file_rules *rules);
/* For this thread and all that it starts later, for ever. */
struct error *file_rules_enforce(struct file_rules *rules) __attribute__((warn_unused_result));

#endif
