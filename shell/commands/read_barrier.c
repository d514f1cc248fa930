#include "shell/commands/read_barrier.h"

#include "api/message.h"
#include "base/duration.h"
#include "shell/commands/load.h"

/* A learner refuses linearizable calls, but makes such a read itself for its health page. Alarms do not matter here. */
#define LINEARIZABLE_HEALTH "/health?serializable=false&exclude=NOSPACE&exclude=CORRUPT"

static struct client_error *read_key(struct shell *shell, const char *endpoint, int64_t *revision)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response;
    request.key = message_binary(BYTES_LITERAL("\0"));
    request.count_only = true;
    struct client_error *error =
        shell_call(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, endpoint, &response);
    if (error == NULL && response->header != NULL) *revision = response->header->revision;
    return error;
}

/* Traffic rules do not apply to this read. It is not the first choice, because etcd 3.4 and proxies answer it from what
 * they know. */
static struct client_error *read_members(struct shell *shell, const char *endpoint)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *response;
    request.linearizable = true;
    return shell_call(shell, CLIENT_MEMBER_LIST, &request.base, SHELL_BOUNDED, endpoint, &response);
}

static struct error *ask_learner(struct shell *shell, const char *endpoint)
{
    struct client_options options = shell->options;
    struct buf page = {0};
    if (endpoint != NULL) options.endpoints = &endpoint;
    struct error *error = load_read_page(&options, LINEARIZABLE_HEALTH, shell->command_timeout, &page);
    buf_deinit(&page);
    if (error == NULL) return NULL;
    error->kind = ERROR_UNAVAILABLE;
    return error_wrap(error, "the learner's /health");
}

/* A cluster's only voter has acknowledged all writes itself, so it needs nobody to confirm them. */
static bool is_only_voter(struct shell *shell, const char *endpoint)
{
    const struct client_call_options options = {.deadline = client_deadline_after(SECOND),
                                                .endpoint = endpoint};
    const Etcdserverpb__MemberListResponse *list;
    client_error_free(
        blocking_call(shell->client, CLIENT_MEMBER_LIST, EMPTY_REQUEST, &options, shell->arena, &list));
    if (list == NULL || list->header == NULL) return false;

    for (size_t i = 0; i < list->n_members; i++)
        if (!list->members[i]->islearner && list->members[i]->id != list->header->member_id) return false;
    return list->n_members > 0;
}

struct error *read_barrier_wait(struct shell *shell, const char *endpoint, int64_t *revision)
{
    *revision = 0;
    struct client_error *error = read_key(shell, endpoint, revision);
    if (client_error_is(error, API_ERROR_NOT_SUPPORTED_FOR_LEARNER)) {
        client_error_free(error);
        return ask_learner(shell, endpoint);
    }
    if (error != NULL && (api_error_is_of_rule(error->known) || error->known == API_ERROR_RATE_LIMITED)) {
        client_error_free(error);
        error = read_members(shell, endpoint);
    }

    if (error == NULL) return NULL;
    if (client_error_is_refusal(error) || shell->interrupted) return client_error_convert(error, ERROR_OTHER);
    if (!is_only_voter(shell, endpoint)) return client_error_convert(error, ERROR_UNAVAILABLE);
    client_error_free(error);
    return NULL;
}
