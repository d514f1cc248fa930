#include "shell/base/endpoints.h"

#include "shell/base/members.h"

static int endpoints_of_cluster(struct shell *shell, const struct invocation *line,
                                struct endpoint_list *list)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    const Etcdserverpb__MemberListResponse *members;
    struct client_error *error = members_call(shell, NULL, &members);
    if (error != NULL)
        return shell_fail(shell, SHELL_FAILED, "failed to fetch endpoints from etcd cluster member list: %s",
                          client_error_take_text(error, shell->arena));
    size_t count = 0;
    for (size_t i = 0; i < members->n_members; i++) count += members->members[i]->n_clienturls;
    const char **items = arena_alloc(shell->arena, (count + 1) * sizeof(*items));
    uint64_t *ids = arena_alloc(shell->arena, (count + 1) * sizeof(*ids));
    count = 0;
    for (size_t i = 0; i < members->n_members; i++) {
        for (size_t j = 0; j < members->members[i]->n_clienturls; j++) {
            ids[count] = members->members[i]->id;
            items[count++] = members->members[i]->clienturls[j];
        }
    }
    *list = (struct endpoint_list){items, count, ids};
    return SHELL_OK;
}

int endpoints_read(struct shell *shell, const struct invocation *line, struct endpoint_list *list)
{
    if (flag_bool(&line->flags, "cluster")) return endpoints_of_cluster(shell, line, list);
    int status = shell_prepare(shell, line);
    if (status != SHELL_OK) return status;
    const struct flag_value *typed = flag_find(&line->flags, "endpoints");
    *list = (struct endpoint_list){typed->list, typed->list_size, NULL};
    /* The result of DNS discovery replaces the typed endpoints. */
    if (flag_string(&line->flags, "discovery-srv")[0] != 0)
        *list = (struct endpoint_list){shell->options.endpoints, shell->options.endpoint_count, NULL};
    return SHELL_OK;
}
