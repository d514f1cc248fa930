/* endpoints: the members that the endpoint commands and defrag contact one after the other. */
#ifndef SHELL_BASE_ENDPOINTS_H
#define SHELL_BASE_ENDPOINTS_H

#include "shell/base/shell.h"

struct endpoint_list {
    const char *const *items;
    size_t count;
    const uint64_t *member_ids; /* for each endpoint, the member that advertises it; NULL without --cluster */
};

/* Lists the endpoints as typed or, with --cluster, connects and lists the client URLs of all members. The
 * list is in the shell's arena. Returns SHELL_OK, or an exit code after printing the error. */
int endpoints_read(struct shell *shell, const struct invocation *line, struct endpoint_list *list)
    __attribute__((warn_unused_result));

#endif
