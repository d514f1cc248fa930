/* private_mode: the permissions of files that hold a cluster's data.
 *
 * New files get mode 0600, and new folders 0700. One that already exists may be open to all users, usually because of
 * a umask. It is then restricted to its owner. If it is open only to a group, that is taken as the operator's choice.
 *
 * Failures are ignored: the file may belong to another user, or its file system may have no modes. */
#ifndef BASE_PRIVATE_MODE_H
#define BASE_PRIVATE_MODE_H

#include <sys/stat.h>

/* Returns the permissions that a file with this mode should have. */
mode_t private_mode_of(mode_t mode);
/* Restricts an open file or folder. Devices, pipes and sockets stay as they are. */
void private_mode_restrict(int descriptor);
/* The same by path. A link at the end of the path is not followed. */
void private_mode_restrict_path(const char *path);
/* The same for the entries of a folder whose names match a pattern of fnmatch(3). */
void private_mode_restrict_in(const char *folder, const char *pattern);

#endif
