#include "shell/base/members.h"

#include "base/text.h"

struct client_error *members_call(struct shell *shell, const char *endpoint,
                                  const Etcdserverpb__MemberListResponse **list)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    return shell_call(shell, CLIENT_MEMBER_LIST, &request.base, SHELL_BOUNDED, endpoint, list);
}

const Etcdserverpb__MemberListResponse *members_read(struct shell *shell, const struct invocation *line,
                                                     int *status)
{
    *status = shell_open(shell, line);
    if (*status != SHELL_OK) return NULL;
    const Etcdserverpb__MemberListResponse *list;
    struct client_error *error = members_call(shell, NULL, &list);
    if (error != NULL) *status = shell_fail_call(shell, SHELL_FAILED, error);
    return error != NULL ? NULL : list;
}

const Etcdserverpb__Member *members_with_id(const Etcdserverpb__MemberListResponse *list, uint64_t id)
{
    for (size_t i = 0; list != NULL && i < list->n_members; i++)
        if (list->members[i]->id == id) return list->members[i];
    return NULL;
}

bool members_may_be_named(const struct shell *shell, const struct invocation *line)
{
    return shell->streams.manner != SHELL_ONE_SHOT || flag_bool(&line->flags, "by-name");
}

static int refuse(struct shell *shell, const Etcdserverpb__MemberListResponse *members, const char *word)
{
    struct buf names = {0};
    for (size_t i = 0; i < members->n_members; i++) {
        const Etcdserverpb__Member *member = members->members[i];
        buf_printf(&names, "%s%s", i > 0 ? ", " : "", member->name[0] != 0 ? member->name : "(not started)");
    }
    int status = shell_fail(shell, SHELL_BAD_ARGUMENTS, "there is no member %s; the members are %s", word,
                            buf_string(&names));
    buf_deinit(&names);
    return status;
}

int members_find(struct shell *shell, const struct invocation *line, const char *word, uint64_t *id)
{
    int status;
    const Etcdserverpb__MemberListResponse *members = members_read(shell, line, &status);
    if (members == NULL) return status;
    size_t matches = 0;
    for (size_t i = 0; i < members->n_members; i++) {
        if (strcmp(members->members[i]->name, word) != 0 || word[0] == 0) continue;
        *id = members->members[i]->id;
        matches++;
    }
    if (matches == 1) return SHELL_OK;
    if (matches > 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%zu members are named %s: use the id", matches, word);
    bool is_id = !flag_bool(&line->flags, "by-name") && text_parse_uint64(word, 16, id, NULL);
    return is_id ? SHELL_OK : refuse(shell, members, word);
}
