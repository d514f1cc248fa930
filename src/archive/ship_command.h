/* ship_command: a small process that runs the operator's command for one file of a directory at a time.
 *
 * A confined server cannot start programs, so this process is forked before. It holds none of its parent's files,
 * runs nothing but the one command, and accepts only names of regular files below the one directory. It ends with
 * its parent.
 *
 * No shell is involved. The command is split into words once, at spaces outside '...' and "...". For each file,
 *
 *     %p   becomes its absolute path      %f   its name below the directory      %d   the directory      %%   %
 *
 * Without any of the first three, the path is added as the last word.
 */
#ifndef ARCHIVE_SHIP_COMMAND_H
#define ARCHIVE_SHIP_COMMAND_H

#include "base/error.h"

#include <stdint.h>

struct ship_command;

/* Forks. Returns ERROR_INVALID for a malformed command. A run that takes longer than `timeout` nanoseconds is
 * killed with its process group. */
struct error *ship_command_start(const char *text, const char *directory, int64_t timeout,
                                 struct ship_command **command) __attribute__((warn_unused_result));
/* Waits for the command. Unless it exits with 0, the error has the end of its output. One thread at a time. */
struct error *ship_command_run(struct ship_command *command, const char *name)
    __attribute__((warn_unused_result));
/* Kills a run that is under way, and makes all later ones fail. Any thread. */
void ship_command_stop(struct ship_command *command);
/* Accepts NULL. */
void ship_command_free(struct ship_command *command);

#endif
