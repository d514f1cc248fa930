/* restore_auth: compares the access control of a restored state with the present one, which the restore undoes.
 *
 * Users and permissions are part of the data, so they go back in time with it. A restore names those that come back,
 * and turns authentication off only if the operator says so. */
#ifndef SHELL_OFFLINE_RESTORE_AUTH_H
#define SHELL_OFFLINE_RESTORE_AUTH_H

#include "archive/restore/restore.h"
#include "shell/base/shell.h"

#define RESTORE_AUTH_OPTION "allow-auth-off"
#define RESTORE_AUTH_FLAG                                                                                    \
    {                                                                                                        \
        RESTORE_AUTH_OPTION, 0, FLAG_BOOL, "false",                                                          \
            "Restore a state without authentication although it is on now", NULL                             \
    }

/* Where the present state may be found. */
struct restore_present {
    const char *data, *wal;       /* the directories that are replaced; NULL or "": none */
    struct archive_place backups; /* read only if they reach further than `data`; may be zeroed */
};

/* Prints the plan's lines on what `database`, which holds `restored`, changes about access. Fails if it turns
 * authentication off and the command lacks RESTORE_AUTH_FLAG. A present state that cannot be read stops nothing, since
 * damage is the usual reason for a restore. May write a temporary file beside `database`. */
struct error *restore_auth_check(struct shell *shell, const struct invocation *line, const char *database,
                                 const struct archive_restored *restored,
                                 const struct restore_present *present) __attribute__((warn_unused_result));

/* Returns the option as the other members need it, with a leading space, or "" if the command lacks it. */
const char *restore_auth_option(const struct invocation *line);

#endif
