/* Reads the names that exist in the cluster, for Tab and for ls. */
#include "shell/repl/repl_internal.h"

#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "client/access_query.h"

/* How long Tab completion caches the user's permissions. */
#define ACCESS_AGE_MAX (5 * SECOND)

const struct access *repl_access(struct repl *repl)
{
    /* A one-shot `txn -i` has no session. */
    struct blocking_client *client = repl->shell->client != NULL ? repl->shell->client : repl->shell->session;
    return access_query_wait(client, repl->is_out_of_contact ? INT64_MAX : ACCESS_AGE_MAX);
}

struct client_error *repl_add_keys(struct repl *repl, struct completions *completions, int64_t patience)
{
    const struct access *access = repl_access(repl);
    int64_t deadline = patience != 0 ? client_now() + patience : INT64_MAX;
    struct client_error *error = NULL;
    for (Etcdserverpb__RangeRequest request; completions_want_keys(completions, access, &request);) {
        const Etcdserverpb__RangeResponse *page = NULL;
        error = repl_call(repl, CLIENT_RANGE, &request.base, patience, completions->arena, &page);
        completions_add_page(completions, page);
        if (page != NULL && page->more && completions->count > 0 && client_now() > deadline)
            completions->is_cut = true;
    }
    return error;
}

/* Records why the candidates are incomplete. Frees the error, which may be NULL. */
static void note_failure(struct completions *completions, struct client_error *error)
{
    if (error != NULL)
        completions->gap =
            arena_printf(completions->arena, "%s: %s",
                         client_error_is_refusal(error) ? "refused" : "not read", error->message);
    client_error_free(error);
}

static void add_keys(struct repl *repl, struct completions *completions)
{
    const struct access *access = repl_access(repl);
    if (access_to_prefix(access, completions->typed) != ACCESS_TO_ALL)
        completions->gap = access_text(access, completions->arena);
    note_failure(completions, repl_add_keys(repl, completions, REPL_TAB_TIMEOUT));
}

/* Makes a call whose request has no fields set. Returns the response, or NULL after noting the failure. */
static const void *read_list(struct repl *repl, struct completions *completions, enum client_rpc rpc)
{
    const ProtobufCMessage *response;
    note_failure(completions,
                 repl_call(repl, rpc, EMPTY_REQUEST, REPL_TAB_TIMEOUT, completions->arena, &response));
    return response;
}

static void add_members(struct repl *repl, struct completions *completions)
{
    const Etcdserverpb__MemberListResponse *response = read_list(repl, completions, CLIENT_MEMBER_LIST);
    for (size_t i = 0; response != NULL && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        const char *id = arena_printf(completions->arena, "%llx", (unsigned long long)member->id);
        completions_add_string(completions, member->name[0] != 0 ? member->name : id);
    }
}

static void add_leases(struct repl *repl, struct completions *completions)
{
    const Etcdserverpb__LeaseLeasesResponse *response = read_list(repl, completions, CLIENT_LEASE_LEASES);
    for (size_t i = 0; response != NULL && i < response->n_leases; i++)
        completions_add_string(completions, arena_printf(completions->arena, "%016llx",
                                                         (unsigned long long)response->leases[i]->id));
}

static void add_users(struct repl *repl, struct completions *completions)
{
    const Etcdserverpb__AuthUserListResponse *response = read_list(repl, completions, CLIENT_USER_LIST);
    for (size_t i = 0; response != NULL && i < response->n_users; i++)
        completions_add_string(completions, response->users[i]);
}

static void add_roles(struct repl *repl, struct completions *completions)
{
    const Etcdserverpb__AuthRoleListResponse *response = read_list(repl, completions, CLIENT_ROLE_LIST);
    for (size_t i = 0; response != NULL && i < response->n_roles; i++)
        completions_add_string(completions, response->roles[i]);
}

void repl_add_names(struct repl *repl, struct completions *completions, enum word_kind kind)
{
    static const char *const permissions[] = {"read", "write", "readwrite"};
    /* Refresh the user's permissions: if they have changed, a list that was refused is requested again. */
    if (kind == WORD_LEASE || kind == WORD_USER || kind == WORD_ROLE) (void)repl_access(repl);

    if (kind == WORD_KEY) add_keys(repl, completions);
    if (kind == WORD_MEMBER) add_members(repl, completions);
    if (kind == WORD_LEASE) add_leases(repl, completions);
    if (kind == WORD_USER) add_users(repl, completions);
    if (kind == WORD_ROLE) add_roles(repl, completions);
    for (size_t i = 0; kind == WORD_PERMISSION && i < ARRAY_COUNT(permissions); i++)
        completions_add_string(completions, permissions[i]);
}
