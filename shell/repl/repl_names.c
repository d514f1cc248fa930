/* Reads the names that exist in the cluster, for Tab and for ls. */
#include "shell/repl/repl_internal.h"

#include "api/message.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/duration.h"
#include "client/access_query.h"
#include "shell/base/grant_text.h"
#include "shell/base/lease_offers.h"
#include "shell/base/members.h"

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

/* Makes a call for Tab. Returns the response, or NULL after noting the failure. */
static const void *ask(struct repl *repl, struct completions *completions, enum client_rpc rpc,
                       const ProtobufCMessage *request)
{
    const ProtobufCMessage *response = NULL;
    note_failure(completions, repl_call(repl, rpc, request, REPL_TAB_TIMEOUT, completions->arena, &response));
    return response;
}

static void add_members(struct repl *repl, struct completions *completions, enum word_kind kind)
{
    const Etcdserverpb__MemberListResponse *response =
        ask(repl, completions, CLIENT_MEMBER_LIST, EMPTY_REQUEST);
    for (size_t i = 0; response != NULL && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i], *named;
        if (kind == (member->islearner ? WORD_VOTER : WORD_LEARNER)) continue;
        if (members_match(response, member->name, false, &named) == 1) {
            completions_add_string(completions, member->name);
            continue;
        }

        /* The member has not started yet, or shares its name. */
        const char *id = arena_printf(completions->arena, "%llx", (unsigned long long)member->id);
        struct completion_extras *extras = completions_add(completions, bytes_from_string(id));
        if (extras != NULL && member->n_peerurls > 0) extras->note = member->peerurls[0];
    }
    if (response != NULL && kind == WORD_LEARNER && completions->count == 0)
        completions->gap = "no such learner";
}

/* ---- leases ---- */

struct client_error *repl_read_for_tab(struct repl *repl, const struct shell_read *read, int64_t deadline,
                                       struct arena *arena, const ProtobufCMessage **response)
{
    if (read->method == API_METHOD_LEASE_TIME_TO_LIVE && client_now() > deadline) return NULL;
    return repl_call(repl, (enum client_rpc)read->method, &read->message, REPL_TAB_TIMEOUT, arena, response);
}

static void add_leases(struct repl *repl, struct completions *completions)
{
    struct lease_offers offers = {.found = completions};
    int64_t deadline = client_now() + REPL_TAB_TIMEOUT;
    for (struct shell_read read; lease_offers_next_read(&offers, repl_access(repl), &read);) {
        const ProtobufCMessage *response = NULL;
        note_failure(completions, repl_read_for_tab(repl, &read, deadline, completions->arena, &response));
        lease_offers_add(&offers, response);
    }
}

/* ---- users, roles and permissions ---- */

static void add_users(struct repl *repl, struct completions *completions)
{
    const Etcdserverpb__AuthUserListResponse *response =
        ask(repl, completions, CLIENT_USER_LIST, EMPTY_REQUEST);
    for (size_t i = 0; response != NULL && i < response->n_users; i++)
        completions_add_string(completions, response->users[i]);
}

static void add_roles(struct repl *repl, struct completions *completions)
{
    const Etcdserverpb__AuthRoleListResponse *response =
        ask(repl, completions, CLIENT_ROLE_LIST, EMPTY_REQUEST);
    for (size_t i = 0; response != NULL && i < response->n_roles; i++)
        completions_add_string(completions, response->roles[i]);
}

static void add_held_roles(struct repl *repl, struct completions *completions, struct bytes user)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = arena_string(completions->arena, user);
    const Etcdserverpb__AuthUserGetResponse *response =
        ask(repl, completions, CLIENT_USER_GET, &request.base);
    for (size_t i = 0; response != NULL && i < response->n_roles; i++)
        completions_add_string(completions, response->roles[i]);
    if (response != NULL && response->n_roles == 0) completions->gap = "the user has no roles";
}

/* Offers what the line still lacks to name this permission, unless the line names another one. */
static void add_grant(struct completions *completions, const struct next_word *next,
                      const struct grant *grant)
{
    struct arena *arena = completions->arena;
    const struct grant_words words = grant_text_words(grant);
    bool has_flag = flag_bool(next->given, "prefix") || flag_bool(next->given, "from-key");
    if (has_flag && (words.flag == NULL || !flag_bool(next->given, words.flag))) return;
    const char *flag = words.flag != NULL && !has_flag ? arena_printf(arena, "--%s", words.flag) : NULL;

    if (next->operands.count > 1) {
        struct bytes rest = flag != NULL ? bytes_from_string(flag) : words.end;
        if (bytes_equal(next->operands.items[1], words.key) && rest.size > 0)
            completions_add(completions, rest);
        return;
    }

    struct completion_extras *extras = completions_add(completions, words.key);
    if (extras == NULL) return;
    struct buf before = {0}, after = {0};
    bool resembles_flag =
        bytes_starts_with(words.key, BYTES_LITERAL("-")) || bytes_starts_with(words.end, BYTES_LITERAL("-"));
    if (flag != NULL) buf_printf(resembles_flag ? &before : &after, resembles_flag ? "%s " : " %s", flag);
    if (resembles_flag) buf_append_string(&before, "-- ");
    if (words.end.size > 0) {
        buf_append_byte(&after, ' ');
        line_quote_word(&after, words.end, 0);
    }
    *extras = (struct completion_extras){arena_take_text(arena, &before), arena_take_text(arena, &after),
                                         grant_rights_name(grant->rights)};
}

static void add_grants(struct repl *repl, struct completions *completions, const struct next_word *next)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = arena_string(completions->arena, next->operands.items[0]);
    const Etcdserverpb__AuthRoleGetResponse *role = ask(repl, completions, CLIENT_ROLE_GET, &request.base);
    if (role == NULL) return;

    struct grants grants = {0};
    /* What root may do is built in, and cannot be revoked. */
    if (strcmp(request.role, GRANTS_ROOT) != 0)
        grants_add_role(&grants, request.role, role->perm, role->n_perm, completions->arena);
    for (size_t i = 0; i < grants.count; i++) add_grant(completions, next, &grants.items[i]);
    if (grants.count == 0) completions->gap = "the role has no permission to revoke";
}

void repl_add_names(struct repl *repl, struct completions *completions, const struct next_word *next)
{
    static const char *const permissions[] = {"read", "write", "readwrite"};
    enum word_kind kind = next->kind, wider = completions_wider_kind(kind);
    /* Refresh the user's permissions: if they have changed, a list that was refused is requested again. */
    if (kind == WORD_LEASE || kind == WORD_USER || wider == WORD_ROLE || kind == WORD_GRANT)
        (void)repl_access(repl);

    completions_narrow_keys(completions, next);
    if (kind == WORD_KEY) add_keys(repl, completions);
    if (wider == WORD_MEMBER) add_members(repl, completions, kind);
    if (kind == WORD_LEASE) add_leases(repl, completions);
    if (kind == WORD_USER) add_users(repl, completions);
    if (kind == WORD_ROLE) add_roles(repl, completions);
    if (kind == WORD_HELD_ROLE) add_held_roles(repl, completions, next->operands.items[0]);
    if (kind == WORD_GRANT) add_grants(repl, completions, next);
    for (size_t i = 0; kind == WORD_PERMISSION && i < ARRAY_COUNT(permissions); i++)
        completions_add_string(completions, permissions[i]);
}
