#include "shell/base/long_call.h"

/* Whether the user has set --command-timeout. A value given at the start of an interactive session is not
 * marked as changed on later lines, so also compare it with the default. */
static bool has_given_timeout(const struct shell *shell, const struct invocation *line)
{
    return flag_changed(&line->flags, "command-timeout") || shell->command_timeout != 5 * SECOND;
}

int64_t long_call_limit(const struct shell *shell, const struct invocation *line)
{
    return has_given_timeout(shell, line) ? shell->command_timeout : LONG_CALL_LIMIT;
}

struct client_error *long_call(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                               const ProtobufCMessage *request, const char *endpoint, void *response)
{
    if (has_given_timeout(shell, line))
        return shell_call(shell, rpc, request, SHELL_BOUNDED, endpoint, response);

    /* Check that the member is alive by asking for the member list, which needs neither a quorum nor the
     * database. Even an error from the server shows that it is alive. */
    const struct client_call_options options = {.endpoint = endpoint,
                                                .deadline = client_deadline_after(shell->command_timeout)};
    struct client_error *error =
        blocking_call(shell->client, CLIENT_MEMBER_LIST, EMPTY_REQUEST, &options, shell->arena, NULL);
    if (error != NULL && error->local) return error;
    client_error_free(error);

    int64_t usual = shell->command_timeout;
    shell->command_timeout = LONG_CALL_LIMIT;
    error = shell_call(shell, rpc, request, SHELL_BOUNDED, endpoint, response);
    shell->command_timeout = usual;
    return error;
}
