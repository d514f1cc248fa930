#include "client/times.h"

#include "base/duration.h"
#include "base/moment.h"
#include "base/number.h"
#include "net/loop.h"

#include <inttypes.h>

#include "rpc.pb-c.h"

/* The timeout for asking further members. It is short because they are only a fallback, and may be down. */
#define OTHER_TIMEOUT (2 * SECOND)
/* How far a time may be ahead of a member's clock before it is rejected as in the future. */
#define CLOCK_TOLERANCE (2 * SECOND)

struct inquiry {
    struct blocking_client *client;
    int64_t timeout;
    struct arena *arena;
    Cetcdpb__RevisionTimesRequest request;
    const Cetcdpb__RevisionTimesResponse *best; /* NULL: nobody has answered */
};

static bool is_certain(const Cetcdpb__RevisionTimesResponse *response)
{
    const Cetcdpb__Period *doubt = response == NULL ? NULL : response->doubt;
    return response != NULL && response->revision > 0 &&
           (doubt == NULL || moment_is_precise(doubt->earliest, doubt->latest, response->now));
}

static struct client_error *ask(struct inquiry *inquiry, const char *endpoint, int64_t timeout)
{
    const struct client_call_options options = {client_deadline_after(timeout), .endpoint = endpoint};
    const Cetcdpb__RevisionTimesResponse *response, *best = inquiry->best;
    struct client_error *error = blocking_call(inquiry->client, CLIENT_REVISION_TIMES, &inquiry->request.base,
                                               &options, inquiry->arena, &response);
    if (error != NULL) return error;
    if (inquiry->request.time == 0) inquiry->request.time = response->now - inquiry->request.ago;
    if (best == NULL || is_certain(response) || response->revision > best->revision) inquiry->best = response;
    return NULL;
}

static void ask_other(struct inquiry *inquiry, const char *endpoint)
{
    if (is_certain(inquiry->best)) return;
    client_error_free(ask(inquiry, endpoint, min_int64(inquiry->timeout, OTHER_TIMEOUT)));
}

static void ask_others(struct inquiry *inquiry)
{
    const Etcdserverpb__MemberListResponse *list = NULL;
    size_t endpoints = blocking_endpoint_count(inquiry->client);
    for (size_t i = 0; i < endpoints && endpoints > 1; i++)
        ask_other(inquiry, blocking_endpoint(inquiry->client, i));
    if (is_certain(inquiry->best)) return;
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

static struct error *explain_doubt(const Cetcdpb__RevisionTimesResponse *best, int64_t time)
{
    const Cetcdpb__Period *doubt = best->doubt;
    if (doubt == NULL)
        return error_new(ERROR_NOT_FOUND, "the revision at %s is not known: give a revision instead",
                         moment_text(time).text);
    if (best->revision == 0)
        return error_new(ERROR_NOT_FOUND,
                         "the revision at %s is not known: the members have kept times since %s",
                         moment_text(time).text,
                         moment_text(doubt->latest + MILLISECOND).text); /* rounded up */
    if (best->revision_after_doubt == 0)
        return error_new(ERROR_NOT_FOUND,
                         "the revision at %s is not known: no member that answers has had a leader since %s, "
                         "when the revision was %" PRId64 "; give a revision instead",
                         moment_text(time).text, moment_text(doubt->earliest).text, best->revision);
    return error_new(
        ERROR_NOT_FOUND,
        "the revision at %s is not known: no member that answers was following the cluster then. It "
        "was %" PRId64 " at %s and %" PRId64 " at %s; give a revision instead",
        moment_text(time).text, best->revision, moment_text(doubt->earliest).text, best->revision_after_doubt,
        moment_text(doubt->latest).text);
}

static struct error *inquire(struct inquiry *inquiry, int64_t *revision)
{
    struct client_error *failure = ask(inquiry, NULL, inquiry->timeout);
    if (failure == NULL ? !is_certain(inquiry->best) : failure->code == GRPC_UNIMPLEMENTED)
        ask_others(inquiry);
    const Cetcdpb__RevisionTimesResponse *best = inquiry->best;
    struct error *error = best == NULL && failure != NULL ? explain_failure(failure) : NULL;
    client_error_free(failure);
    if (best == NULL) return error;
    if (inquiry->request.time > best->now + CLOCK_TOLERANCE)
        return error_new(ERROR_INVALID, "%s is in the future: the member's clock shows %s",
                         moment_text(inquiry->request.time).text, moment_text(best->now).text);
    *revision = best->revision;
    return is_certain(best) ? NULL : explain_doubt(best, inquiry->request.time);
}

struct error *times_revision_at(struct blocking_client *client, const char *text, int64_t timeout,
                                int64_t *revision)
{
    struct moment moment;
    int64_t now = clock_wall();
    TRY(moment_parse(text, now, &moment));
    struct inquiry inquiry = {client, timeout, arena_new(), CETCDPB__REVISION_TIMES_REQUEST__INIT, NULL};
    if (moment.is_relative)
        inquiry.request.ago = now - moment.time;
    else
        inquiry.request.time = moment.time;
    struct error *error = inquire(&inquiry, revision);
    arena_free(inquiry.arena);
    return error;
}

int64_t times_revision_in_response(const Cetcdpb__RevisionTimesResponse *response)
{
    return is_certain(response) ? response->revision : 0;
}

int64_t times_in_response(const Cetcdpb__RevisionTimesResponse *response, size_t index)
{
    const Cetcdpb__Period *period =
        response != NULL && index < response->n_times ? response->times[index] : NULL;
    return period != NULL && moment_is_precise(period->earliest, period->latest, response->now)
               ? period->latest
               : 0;
}

void times_of_revisions(struct blocking_client *client, const int64_t *revisions, size_t count,
                        int64_t timeout, int64_t *times)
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
        for (size_t i = 0; i < request.n_revisions; i++) times[done++] = times_in_response(response, i);
    }
    arena_free(arena);
}
