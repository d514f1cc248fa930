#include "client/times.h"

#include "api/time_message.h"
#include "base/duration.h"
#include "base/moment.h"
#include "base/number.h"
#include "net/loop.h"

#include "rpc.pb-c.h"

/* The timeout for asking further members. It is short because they are only a fallback, and may be down. */
#define OTHER_TIMEOUT (2 * SECOND)

struct inquiry {
    struct blocking_client *client;
    int64_t timeout;
    struct arena *arena;
    Cetcdpb__RevisionTimesRequest request;
    int64_t now; /* the latest clock of those who have answered; 0: nobody has */
    struct time_answer answer;
};

static struct client_error *ask(struct inquiry *inquiry, const char *endpoint, int64_t timeout)
{
    const struct client_call_options options = {client_deadline_after(timeout), .endpoint = endpoint};
    const Cetcdpb__RevisionTimesResponse *response;
    struct client_error *error = blocking_call(inquiry->client, CLIENT_REVISION_TIMES, &inquiry->request.base,
                                               &options, inquiry->arena, &response);
    if (error != NULL) return error;
    inquiry->request.time = time_message_wanted(&inquiry->request, response->now);
    inquiry->now = max_int64(inquiry->now, response->now);
    inquiry->answer = time_answer_join(inquiry->answer, time_message_answer(response, inquiry->request.time));
    return NULL;
}

static void ask_other(struct inquiry *inquiry, const char *endpoint)
{
    if (inquiry->answer.doubt == TIME_EXACT) return;
    client_error_free(ask(inquiry, endpoint, min_int64(inquiry->timeout, OTHER_TIMEOUT)));
}

static void ask_others(struct inquiry *inquiry)
{
    const Etcdserverpb__MemberListResponse *list = NULL;
    size_t endpoints = blocking_endpoint_count(inquiry->client);
    for (size_t i = 0; i < endpoints && endpoints > 1; i++)
        ask_other(inquiry, blocking_endpoint(inquiry->client, i));
    if (inquiry->answer.doubt == TIME_EXACT) return;
    const struct client_call_options options = {.deadline = client_deadline_after(inquiry->timeout)};
    client_error_free(
        blocking_call(inquiry->client, CLIENT_MEMBER_LIST, EMPTY_REQUEST, &options, inquiry->arena, &list));
    for (size_t i = 0; list != NULL && list->n_members > 1 && i < list->n_members; i++)
        if (list->members[i]->n_clienturls > 0) ask_other(inquiry, list->members[i]->clienturls[0]);
}

static struct error *explain_failure(const struct client_error *failure)
{
    if (failure->code == GRPC_UNIMPLEMENTED)
        return error_new(ERROR_NOT_FOUND,
                         "this etcd does not know the times of its revisions: give a revision instead");
    if (failure->code == GRPC_FAILED_PRECONDITION) return error_new(ERROR_NOT_FOUND, "%s", failure->message);
    if (failure->code == GRPC_INVALID_ARGUMENT) return error_new(ERROR_INVALID, "%s", failure->message);
    return client_error_convert(client_error_copy(failure), ERROR_UNAVAILABLE);
}

static struct error *inquire(struct inquiry *inquiry)
{
    struct client_error *failure = ask(inquiry, NULL, inquiry->timeout);
    if (failure == NULL ? inquiry->answer.doubt != TIME_EXACT : failure->code == GRPC_UNIMPLEMENTED)
        ask_others(inquiry);
    struct error *error = inquiry->now == 0 && failure != NULL ? explain_failure(failure) : NULL;
    client_error_free(failure);
    if (error != NULL) return error;

    const struct time_answer *answer = &inquiry->answer;
    if (answer->doubt == TIME_AFTER_END && !time_answer_is_exact(answer) && answer->time > inquiry->now)
        return error_new(ERROR_INVALID, "%s is in the future: the member's clock shows %s",
                         moment_text(answer->time).text, moment_text(inquiry->now).text);
    if (answer->doubt != 0) return NULL;
    return error_new(ERROR_NOT_FOUND, "the revision at %s is not known: give a revision instead",
                     moment_text(inquiry->request.time).text);
}

struct error *times_resolve(struct blocking_client *client, const char *text, int64_t timeout,
                            struct time_answer *answer)
{
    struct moment moment;
    int64_t now = clock_wall();
    *answer = (struct time_answer){0};
    TRY(moment_parse(text, now, &moment));
    struct inquiry inquiry = {client, timeout, arena_new(), .request = CETCDPB__REVISION_TIMES_REQUEST__INIT};
    if (moment.is_relative)
        inquiry.request.ago = now - moment.time;
    else
        inquiry.request.time = moment.time;
    struct error *error = inquire(&inquiry);
    if (error == NULL) *answer = inquiry.answer;
    arena_free(inquiry.arena);
    return error;
}

void times_of_revisions(struct blocking_client *client, const int64_t *revisions, size_t count,
                        int64_t timeout, struct time_period *periods)
{
    const struct client_call_options options = {.deadline = client_deadline_after(timeout)};
    struct arena *arena = arena_new();
    for (size_t done = 0; done < count; arena_reset(arena)) {
        Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
        const Cetcdpb__RevisionTimesResponse *response;
        request.revisions = (int64_t *)revisions + done;
        request.n_revisions = count - done < TIMES_REVISIONS_MAX ? count - done : TIMES_REVISIONS_MAX;
        client_error_free(
            blocking_call(client, CLIENT_REVISION_TIMES, &request.base, &options, arena, &response));
        for (size_t i = 0; i < request.n_revisions; i++) periods[done++] = time_message_period(response, i);
    }
    arena_free(arena);
}
