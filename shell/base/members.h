/* members: finds members by name, so that nobody needs to know their ids. */
#ifndef SHELL_BASE_MEMBERS_H
#define SHELL_BASE_MEMBERS_H

#include "shell/base/shell.h"

/* With --by-name, one-shot commands accept names. Otherwise they accept only ids, like etcdctl. */
#define MEMBERS_BY_NAME_FLAG                                                                                 \
    {                                                                                                        \
        "by-name", 0, FLAG_BOOL, "false", "identify the member by name instead of id", NULL                  \
    }

/* Reads the member list linearizably from `endpoint` (NULL: any), into the shell's arena. */
struct client_error *members_call(struct shell *shell, const char *endpoint,
                                  const Etcdserverpb__MemberListResponse **list)
    __attribute__((warn_unused_result));
/* Connects and reads the member list into the shell's arena. Returns NULL after printing an error. */
const Etcdserverpb__MemberListResponse *members_read(struct shell *shell, const struct invocation *line,
                                                     int *status);

/* Returns the member with this id, or NULL. `list` may be NULL. */
const Etcdserverpb__Member *members_with_id(const Etcdserverpb__MemberListResponse *list, uint64_t id);

/* Whether the first word of the command may be a name: with --by-name, and always in the interactive shell
 * and in files of commands. */
bool members_may_be_named(const struct shell *shell, const struct invocation *line);
/* Finds the id of the member named `word`. If no member has that name, `word` is parsed as an id, unless
 * --by-name was given. Returns SHELL_OK, or an exit code after printing the error. */
int members_find(struct shell *shell, const struct invocation *line, const char *word, uint64_t *id)
    __attribute__((warn_unused_result));

#endif
