/* start_command: the command lines of `etcd gateway` and `etcd grpc-proxy`, which both have one command,
 * `start`, with flags. */
#ifndef BASE_START_COMMAND_H
#define BASE_START_COMMAND_H

#include "base/error.h"
#include "base/flag.h"

struct start_command {
    const char *name;         /* the subcommand, such as "grpc-proxy" */
    const char *title;        /* its name in sentences, such as "grpc proxy" */
    const struct flag *flags; /* the flags of `start` */
    /* Runs the command. The flags are in `memory`. Returns only if the start fails. */
    struct error *(*run)(struct arena *memory, const struct flag_set *flags);
};

/* Parses `arguments`, the words after the subcommand's name, and runs `start`. Prints the help or an error if
 * there is nothing to run. Returns the exit status. */
int start_command_run(const struct start_command *command, int count, char **arguments);

#endif
