/* Reads the names that exist in the cluster, for Tab and for ls. */
#include "shell/repl/repl_internal.h"

struct client_error *repl_add_keys(struct repl *repl, struct completions *completions, int64_t patience)
{
    int64_t deadline = client_now() + patience;
    struct client_error *error = NULL;
    for (Etcdserverpb__RangeRequest request; completions_want_keys(completions, &request);) {
        const Etcdserverpb__RangeResponse *page = NULL;
        error = repl_call(repl, CLIENT_RANGE, &request.base, patience, completions->arena, &page);
        completions_take_keys(completions, page);
        if (!completions->has_all_keys && completions->count > 0 && client_now() > deadline)
            completions->is_cut = true;
    }
    return error;
}

static void add_members(struct repl *repl, struct completions *completions)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    Etcdserverpb__MemberListResponse *response = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_MEMBER_LIST, &request.base, REPL_TAB_PATIENCE, completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        if (member->name[0] != 0)
            completions_add_string(completions, member->name);
        else
            completions_add_string(completions,
                                   arena_printf(completions->arena, "%llx", (unsigned long long)member->id));
    }
    client_error_free(error);
}

static void add_leases(struct repl *repl, struct completions *completions)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *response = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_LEASE_LEASES, &request.base, REPL_TAB_PATIENCE, completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_leases; i++)
        completions_add_string(completions, arena_printf(completions->arena, "%016llx",
                                                         (unsigned long long)response->leases[i]->id));
    client_error_free(error);
}

static void add_users(struct repl *repl, struct completions *completions)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    Etcdserverpb__AuthUserListResponse *response = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_USER_LIST, &request.base, REPL_TAB_PATIENCE, completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_users; i++)
        completions_add_string(completions, response->users[i]);
    client_error_free(error);
}

static void add_roles(struct repl *repl, struct completions *completions)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    Etcdserverpb__AuthRoleListResponse *response = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_ROLE_LIST, &request.base, REPL_TAB_PATIENCE, completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_roles; i++)
        completions_add_string(completions, response->roles[i]);
    client_error_free(error);
}

void repl_add_names(struct repl *repl, struct completions *completions, enum word_kind kind)
{
    static const char *const permissions[] = {"read", "write", "readwrite"};
    if (kind == WORD_KEY) client_error_free(repl_add_keys(repl, completions, REPL_TAB_PATIENCE));
    if (kind == WORD_MEMBER) add_members(repl, completions);
    if (kind == WORD_LEASE) add_leases(repl, completions);
    if (kind == WORD_USER) add_users(repl, completions);
    if (kind == WORD_ROLE) add_roles(repl, completions);
    for (size_t i = 0; kind == WORD_PERMISSION && i < sizeof(permissions) / sizeof(permissions[0]); i++)
        completions_add_string(completions, permissions[i]);
}
