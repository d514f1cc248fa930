/* endpoints: the members that the endpoint commands and defrag contact one after the other. */
#ifndef SHELL_BASE_ENDPOINTS_H
#define SHELL_BASE_ENDPOINTS_H

#include "shell/base/shell.h"

struct endpoint_list {
    const char *const *items;
    size_t count;
    const uint64_t *member_ids; /* of the members that advertise them; NULL: they were typed */
};

/* Returns the endpoints as typed or, with --cluster, all client URLs of the member list, which opens the
 * client. SHELL_OK, or an exit code after the error was printed. The memory is in the shell's arena. */
int endpoints_read(struct shell *shell, const struct invocation *line, struct endpoint_list *list)
    __attribute__((warn_unused_result));

#endif
