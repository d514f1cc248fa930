#include "shell/base/members.h"

#include "api/response.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/id.h"
#include "client/endpoint.h"
#include "shell/base/advice.h"

#include <inttypes.h>
#include <strings.h>

#define PROBE_TIMEOUT (2 * SECOND)

/* A hexadecimal word longer than this counts as a member id, without reading the member list. Up to this
 * length it may also be a member's name: Docker's host names have 12 hexadecimal digits. */
enum { HEX_NAME_MAX = 12 };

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

size_t members_match(const Etcdserverpb__MemberListResponse *list, const char *word, bool may_be_id,
                     const Etcdserverpb__Member **found)
{
    uint64_t id;
    *found = may_be_id && id_parse_member(word, &id, NULL) ? members_with_id(list, id) : NULL;
    if (*found != NULL) return 1;

    size_t count = 0;
    for (size_t i = 0; i < list->n_members && word[0] != 0; i++) {
        if (strcmp(list->members[i]->name, word) != 0 && !members_has_url(list->members[i], word)) continue;
        *found = list->members[i];
        count++;
    }
    return count;
}

const char *members_title(struct shell *shell, const Etcdserverpb__Member *member)
{
    if (member->name[0] != 0) return arena_shell_word(shell->arena, member->name);
    return arena_printf(shell->arena, "%" PRIx64, member->id);
}

const char *members_titles(struct shell *shell, const Etcdserverpb__MemberListResponse *list)
{
    struct buf titles = {0};
    for (size_t i = 0; i < list->n_members; i++)
        buf_printf(&titles, "%s%s", i > 0 ? ", " : "", members_title(shell, list->members[i]));
    return arena_take_text(shell->arena, &titles);
}

const char *members_peer_urls(struct shell *shell, const Etcdserverpb__Member *member)
{
    return arena_join(shell->arena, (const char *const *)member->peerurls, member->n_peerurls, ",");
}

bool members_has_url(const Etcdserverpb__Member *member, const char *peer_url)
{
    for (size_t i = 0; i < member->n_peerurls; i++)
        if (strcasecmp(member->peerurls[i], peer_url) == 0) return true;
    return false;
}

const char *members_endpoint(struct shell *shell, const Etcdserverpb__Member *member)
{
    struct blocking_client *client = shell->client;
    for (size_t i = 0; i < member->n_clienturls + blocking_endpoint_count(client); i++) {
        const char *endpoint = i < member->n_clienturls ? member->clienturls[i]
                                                        : blocking_endpoint(client, i - member->n_clienturls);
        const Etcdserverpb__StatusResponse *status =
            blocking_status(client, endpoint, PROBE_TIMEOUT, shell->arena);
        if (status != NULL && status->leader != 0 && response_header(&status->base)->member_id == member->id)
            return endpoint;
    }
    return NULL;
}

const Etcdserverpb__MemberListResponse *members_try_list(struct shell *shell, const char *endpoint)
{
    const Etcdserverpb__MemberListResponse *list;
    struct client_error *error =
        shell_call(shell, CLIENT_MEMBER_LIST, EMPTY_REQUEST, SHELL_BOUNDED, endpoint, &list);
    if (error == NULL) return list;
    client_error_free(error);
    return NULL;
}

const Etcdserverpb__MemberListResponse *members_for_names(struct shell *shell)
{
    bool is_read_by_user = shell->streams.manner == SHELL_INTERACTIVE && shell->style.on_terminal;
    return is_read_by_user ? members_try_list(shell, NULL) : NULL;
}

uint64_t members_leader_id(struct shell *shell, const char *endpoint)
{
    const Etcdserverpb__StatusResponse *status =
        blocking_status(shell->client, endpoint, PROBE_TIMEOUT, shell->arena);
    return status != NULL ? status->leader : 0;
}

const char *members_leader_endpoint(struct shell *shell, const char *endpoint)
{
    uint64_t id = members_leader_id(shell, endpoint);
    const Etcdserverpb__Member *leader =
        id == 0 ? NULL : members_with_id(members_try_list(shell, endpoint), id);
    const char *found = leader == NULL ? NULL : members_endpoint(shell, leader);
    return found != NULL ? found : endpoint;
}

bool members_use_etcd_errors(const struct shell *shell, const struct invocation *line)
{
    return shell->streams.manner == SHELL_ONE_SHOT && !flag_bool(&line->flags, "by-name");
}

/* A member gets its name when it first starts. */
static void hint_if_unstarted(struct shell *shell, const Etcdserverpb__Member *member)
{
    bool is_read_by_user = shell->streams.manner != SHELL_ONE_SHOT || shell->streams.progress.write != NULL;
    if (member == NULL || member->name[0] != 0 || !is_read_by_user) return;
    shell_hint(shell, arena_printf(shell->arena,
                                   "the %s %" PRIx64 " (%s) has not started, so it has no name or data yet",
                                   member->islearner ? "learner" : "member", member->id,
                                   members_peer_urls(shell, member)));
}

void members_hint_unstarted(struct shell *shell, uint64_t id)
{
    hint_if_unstarted(shell, members_with_id(members_try_list(shell, NULL), id));
}

static bool is_endpoint_of(const Etcdserverpb__Member *member, const char *text)
{
    struct endpoint typed, advertised;
    if (!endpoint_parse(text, &typed)) return false;
    bool is_same = false;
    for (size_t i = 0; i < member->n_clienturls && !is_same; i++) {
        if (!endpoint_parse(member->clienturls[i], &advertised)) continue;
        is_same = strcasecmp(typed.address, advertised.address) == 0;
        endpoint_deinit(&advertised);
    }
    endpoint_deinit(&typed);
    return is_same;
}

const Etcdserverpb__Member *members_at(const Etcdserverpb__MemberListResponse *list, const char *endpoint)
{
    for (size_t i = 0; list != NULL && i < list->n_members; i++)
        if (is_endpoint_of(list->members[i], endpoint)) return list->members[i];
    return NULL;
}

/* Returns the endpoint by which the session knows the member, or NULL. */
static const char *session_endpoint_of(struct shell *shell, const Etcdserverpb__Member *member)
{
    for (size_t i = 0; i < blocking_endpoint_count(shell->session); i++)
        if (is_endpoint_of(member, blocking_endpoint(shell->session, i)))
            return blocking_endpoint(shell->session, i);
    return NULL;
}

void members_note_removed(struct shell *shell, const Etcdserverpb__MemberListResponse *before, uint64_t id)
{
    const Etcdserverpb__Member *removed = members_with_id(before, id);
    bool is_dashboard = shell->streams.ask != NULL; /* it chooses its endpoints itself */
    if (removed == NULL || shell->session == NULL || is_dashboard) return;
    if (session_endpoint_of(shell, removed) == NULL) return;

    struct buf list = {0};
    for (size_t i = 0; i < before->n_members; i++) {
        const Etcdserverpb__Member *member = before->members[i];
        if (member == removed || member->islearner || member->n_clienturls == 0) continue;
        const char *known = session_endpoint_of(shell, member);
        buf_printf(&list, "%s%s", list.size > 0 ? "," : "", known != NULL ? known : member->clienturls[0]);
    }
    shell_note(shell, "this shell still uses the endpoint of %s; to drop it: \\endpoints %s",
               members_title(shell, removed),
               arena_shell_word(shell->arena, arena_take_text(shell->arena, &list)));
}

/* Returns the only member whose name or id the word resembles, or NULL. */
static const Etcdserverpb__Member *near_member(struct shell *shell,
                                               const Etcdserverpb__MemberListResponse *list, const char *word)
{
    const Etcdserverpb__Member *near = NULL;
    struct bytes typed = bytes_from_string(word);
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        const char *id = arena_printf(shell->arena, "%" PRIx64, member->id);
        if (!advice_is_near(member->name, typed) && !advice_is_near(id, typed)) continue;
        if (near != NULL) return NULL;
        near = member;
    }
    return near;
}

int members_find(struct shell *shell, const struct invocation *line, const char *before, const char *after,
                 uint64_t *id)
{
    struct buf reason = {0};
    const char *word = word_string(&line->words, 0);
    bool follows_etcd = members_use_etcd_errors(shell, line);
    bool is_id = !flag_bool(&line->flags, "by-name") && id_parse_member(word, id, &reason);
    const char *why_no_id = arena_take_text(shell->arena, &reason);
    if (is_id && follows_etcd && strlen(word) > HEX_NAME_MAX) return SHELL_OK;

    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    const Etcdserverpb__MemberListResponse *members =
        is_id && follows_etcd ? members_try_list(shell, NULL) : members_read(shell, line, &status);
    if (members == NULL) return status;

    const Etcdserverpb__Member *member;
    size_t matches = members_match(members, word, is_id && follows_etcd, &member);
    if (member != NULL) *id = member->id;
    if (matches > 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%zu members are named %s: use the id", matches, word);
    bool is_known = matches == 1 || (is_id && members_with_id(members, *id) != NULL);
    const Etcdserverpb__Member *near = !is_known && !follows_etcd ? near_member(shell, members, word) : NULL;
    bool suggests = near != NULL && (!is_id || shell->streams.manner == SHELL_INTERACTIVE);
    if (!suggests && (matches == 1 || is_id)) return SHELL_OK;

    if (suggests) {
        shell_fail(shell, SHELL_BAD_ARGUMENTS, "there is no member %s; did you mean %s (%" PRIx64 ")?", word,
                   members_title(shell, near), near->id);
    } else if (!follows_etcd) {
        shell_fail(shell, SHELL_BAD_ARGUMENTS, "there is no member %s; the members are %s", word,
                   members_titles(shell, members));
    } else {
        shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s%s%s", before, why_no_id, after);
        shell_hint(shell, "no member has that name either; `etcdctl member list` shows them");
    }
    for (size_t i = 0; i < members->n_members; i++) hint_if_unstarted(shell, members->members[i]);
    return SHELL_BAD_ARGUMENTS;
}
