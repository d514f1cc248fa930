/* confinement: sandboxes the server (--confine) before it reads anything from a client, a peer or its data. Landlock
 * limits it to the files that its options name and that system libraries need (process/landlock.h), a helper
 * process opens backups and logs for it (process/file_broker.h), and seccomp keeps it from starting programs
 * (process/syscall_filter.h). doc/SECURITY.md lists the paths.
 *
 * A new file that the server opens by name after its start needs a rule here. */
#ifndef SERVER_CONFINEMENT_H
#define SERVER_CONFINEMENT_H

#include "base/log.h"

struct server;

/* Enters the sandbox. Call it once the ports are bound and the logs are open, but before starting any lasting
 * thread: Landlock applies only to this thread and later ones. Parts that the system lacks are skipped with one
 * warning. */
void confinement_begin(const struct server *server);
/* After a failed start, removes the folders that confinement_begin created, if they are still empty. */
void confinement_undo_folders(void);
/* Logs what the sandbox has blocked since the last call: at most one system call and one path a minute. Call
 * it on the control loop. */
void confinement_log_refusals(const struct logger *logger);

#endif
