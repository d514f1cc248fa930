/* long_call: a call whose duration grows with the database, such as Defragment or HashKV.
 *
 * The default of --command-timeout is too short for these, and the member goes on working after the call has timed
 * out. So the default only limits the wait for a first answer. A timeout that the user has given limits the call. */
#ifndef SHELL_BASE_LONG_CALL_H
#define SHELL_BASE_LONG_CALL_H

#include "base/duration.h"
#include "shell/base/shell.h"

/* The timeout of a long call without --command-timeout. Only a member that hangs should reach it. */
#define LONG_CALL_LIMIT (15 * MINUTE)

/* The timeout that the user has given, or else LONG_CALL_LIMIT. */
int64_t long_call_limit(const struct shell *shell, const struct invocation *line);
/* Like shell_call, but unless the user has given a timeout, first checks that the member answers within the
 * default timeout, and then allows the call LONG_CALL_LIMIT. */
struct client_error *long_call(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                               const ProtobufCMessage *request, const char *endpoint, void *response)
    __attribute__((warn_unused_result));

#endif
