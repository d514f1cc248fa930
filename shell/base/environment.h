/* environment: sets flags from the ETCDCTL_ environment variables. */
#ifndef SHELL_BASE_ENVIRONMENT_H
#define SHELL_BASE_ENVIRONMENT_H

#include "base/flag.h"

enum { ENVIRONMENT_VARIABLES_MAX = 4096 };

/* Only `snapshot save` reads it. It is set for whole playbooks, so no other command warns of it. */
#define ALLOW_STALE_VARIABLE "ETCDCTL_ALLOW_STALE"

struct environment_report {
    /* a variable whose flag was given as well, which is an error; NULL: there is none */
    const char *conflict;
    const char **unrecognized; /* complete "NAME=value" items with our prefix that match no flag */
    size_t unrecognized_count;
};

/* Returns "ETCDCTL_COMMAND_TIMEOUT" for "command-timeout". */
const char *environment_name(const struct flag *flag, struct arena *arena);
/* Sets each inherited flag that is not on the command line from its variable, if the variable is set, not
 * empty and valid. `known` (NULL terminated, may be NULL) lists further valid variables. */
void environment_apply(struct flag_set *flags, char **environment, const char *const *known,
                       struct environment_report *report);
/* The value of a variable, or NULL. */
const char *environment_get(char **environment, const char *name);

#endif
