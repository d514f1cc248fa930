/* ship_command: a small process that runs the operator's command for one file of a directory at a time.
 *
 * A confined server cannot start programs, so this process is forked beforehand. It holds none of its parent's files,
 * runs nothing but the one command, and accepts only names of regular files below the one directory. It ends with
 * its parent.
 *
 * No shell is involved. The command is split into words once, at spaces outside '...' and "...". For each file,
 *
 *     {path} or %p   its absolute path      {name} or %f   its name below the directory      {dir} or %d   the directory
 *
 * are filled in. %% is %, and ${name} is left for a shell. Without a placeholder, the path is added as the last word.
 */
#ifndef ARCHIVE_SHIP_SHIP_COMMAND_H
#define ARCHIVE_SHIP_SHIP_COMMAND_H

#include "base/arena.h"
#include "base/error.h"

#include <stdint.h>

struct ship_command;

/* Forks. Returns ERROR_INVALID for a malformed command. A run that takes longer than `timeout` nanoseconds is
 * killed with its process group. */
struct error *ship_command_start(const char *text, const char *directory, int64_t timeout,
                                 struct ship_command **command) __attribute__((warn_unused_result));
/* Runs the command for one file and waits. If it fails, the error contains the end of its output, with secrets
 * masked. Only one thread may call this at a time. */
struct error *ship_command_run(struct ship_command *command, const char *name)
    __attribute__((warn_unused_result));
/* Returns a static warning if the command has arguments but no placeholder, otherwise NULL. */
const char *ship_command_warning(const struct ship_command *command);
/* Returns a checksum of the command's text, which is never 0. */
uint32_t ship_command_checksum(const struct ship_command *command);
/* Kills a run that is under way, and makes all later ones fail. Any thread. */
void ship_command_stop(struct ship_command *command);
/* Accepts NULL. */
void ship_command_free(struct ship_command *command);

/* Splits a command that operates on a whole directory into arguments for execvp. Returns the same errors as
 * ship_command_start. */
struct error *ship_command_words(const char *text, const char *directory, struct arena *arena, char ***words)
    __attribute__((warn_unused_result));

#endif
