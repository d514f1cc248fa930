/* file_broker: a helper process outside the sandbox, etcd-files, that opens, renames and removes files for the
 * member under a few path prefixes. Requests and open files pass over a unix socket.
 *
 * Landlock's rules apply to inodes, but volumes for backups and logs may be mounted or replaced while the member
 * runs. The broker checks names instead, so it follows such changes, and the member needs no rights to the folders
 * above. The member cannot create symbolic links there, so it cannot redirect a name.
 *
 * The broker uses a thread for each request, so a hung volume delays no other. It exits with the member. */
#ifndef SERVER_PROCESS_FILE_BROKER_H
#define SERVER_PROCESS_FILE_BROKER_H

#include "base/error.h"
#include "base/path_call.h"

#include <stdbool.h>

/* Allows access to the paths that start with `prefix`, and the creation of their parent folders. A prefix
 * that ends in '/' names a folder. Returns the prefix as an absolute path. */
const char *file_broker_allow(const char *prefix);
/* Forks the broker, unless no path is allowed. Call it after file_broker_allow, and before starting any thread. */
struct error *file_broker_start(void) __attribute__((warn_unused_result));
/* Whether the broker allows the paths of this operation. Only compares strings, and does no I/O. Any
 * thread. */
bool file_broker_covers(const struct path_call *call);
/* Asks the broker to perform the file operation, and sets *result and errno. Returns false if the path is not
 * allowed, or if the broker and its standby process (base/child.h) were both killed. Any thread. */
bool file_broker_ask(const struct path_call *call, int *result);

#endif
