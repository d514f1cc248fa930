#include "client/times.h"

#include "api/time_message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/number.h"
#include "net/loop.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "rpc.pb-c.h"

/* The timeouts for asking further members, which may be down. They are shorter once there is an answer to confirm. */
#define OTHER_MEMBER_TIMEOUT (2 * SECOND)
#define CONFIRM_TIMEOUT      SECOND
/* The pause before a recorder that has not yet reached a time is asked again. */
#define CATCH_UP_PAUSE (250 * MILLISECOND)

/* ---- asking the members of one cluster ---- */

struct times_inquiry times_inquiry_start(struct moment moment, int64_t now, int64_t timeout)
{
    struct times_inquiry inquiry = {.timeout = timeout, .request = CETCDPB__REVISION_TIMES_REQUEST__INIT};
    if (moment.is_relative)
        inquiry.request.ago = now - moment.time;
    else
        inquiry.request.time = moment.time;
    return inquiry;
}

void times_inquiry_deinit(struct times_inquiry *inquiry)
{
    for (size_t i = 0; i < inquiry->endpoint_count; i++) free(inquiry->endpoints[i]);
    free(inquiry->endpoints);
    client_error_free(inquiry->failure);
    *inquiry = (struct times_inquiry){0};
}

void times_inquiry_add_endpoint(struct times_inquiry *inquiry, const char *endpoint)
{
    for (size_t i = 0; i < inquiry->endpoint_count; i++)
        if (strcmp(inquiry->endpoints[i], endpoint) == 0) return;
    ARRAY_ADD(inquiry->endpoints, inquiry->endpoint_count, mem_strdup(endpoint));
}

/* Whether the client reads files instead of a cluster. The members listed in those files are then not asked,
 * because they are not the source that the user named. */
static bool has_file_source(const struct times_inquiry *inquiry)
{
    return inquiry->endpoint_count > 0 &&
           bytes_starts_with(bytes_from_string(inquiry->endpoints[0]), BYTES_LITERAL(ENDPOINT_FILE));
}

static bool needs_member_list(const struct times_inquiry *inquiry)
{
    return inquiry->stage == TIMES_ASKS_ENDPOINTS && inquiry->asked == inquiry->endpoint_count;
}

bool times_inquiry_next(struct times_inquiry *inquiry, struct times_call *call)
{
    *call = (struct times_call){CLIENT_REVISION_TIMES, &inquiry->request.base,
                                .options.deadline = client_deadline_after(inquiry->timeout)};
    if (inquiry->stage == TIMES_HAS_ENDED) return false;
    if (inquiry->stage == TIMES_ASKS_ANY) return true;

    int64_t timeout = inquiry->answer.doubt == TIME_EXACT ? CONFIRM_TIMEOUT : OTHER_MEMBER_TIMEOUT;
    call->options.deadline = client_deadline_after(min_int64(inquiry->timeout, timeout));
    if (needs_member_list(inquiry)) {
        static const Etcdserverpb__MemberListRequest list = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
        call->rpc = CLIENT_MEMBER_LIST;
        call->request = &list.base;
        return true;
    }

    if (inquiry->asked == inquiry->endpoint_count) return false;
    call->options.endpoint = inquiry->endpoints[inquiry->asked];
    call->options.fails_fast = true;
    return true;
}

static void add_members(struct times_inquiry *inquiry, const Etcdserverpb__MemberListResponse *list)
{
    inquiry->stage = TIMES_ASKS_MEMBERS;
    for (size_t i = 0; list != NULL && list->n_members > 1 && i < list->n_members; i++)
        if (list->members[i]->n_clienturls > 0)
            times_inquiry_add_endpoint(inquiry, list->members[i]->clienturls[0]);
}

static bool has_imprecise_period(const struct time_period *periods, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (periods[i].latest != 0 && time_period_moment(periods[i]) == 0) return true;
    return false;
}

static void merge_times(struct times_inquiry *inquiry, const Cetcdpb__RevisionTimesResponse *response)
{
    /* Ignore an answer from another cluster. From this host, the address that a member advertises may lead to
     * one. */
    uint64_t cluster = response->header != NULL ? response->header->cluster_id : 0;
    if (inquiry->now != 0 && cluster != inquiry->cluster) return;
    inquiry->cluster = cluster;
    inquiry->now = max_int64(inquiry->now, response->now);

    size_t count = inquiry->request.n_revisions;
    for (size_t i = 0; i < count; i++)
        inquiry->periods[i] = time_period_join(inquiry->periods[i], time_message_period(response, i));
    if (count > 0 && !has_imprecise_period(inquiry->periods, count)) inquiry->stage = TIMES_HAS_ENDED;

    inquiry->request.time = time_message_requested_time(&inquiry->request, response->now);
    inquiry->answer = time_answer_join(inquiry->answer, time_message_answer(response, inquiry->request.time));
}

void times_inquiry_handle_response(struct times_inquiry *inquiry, const ProtobufCMessage *response,
                                   const struct client_error *error)
{
    if (needs_member_list(inquiry)) {
        add_members(inquiry, (const void *)response);
        return;
    }

    if (inquiry->stage == TIMES_ASKS_ANY) {
        /* Go on if the member lacks the method: it is an original etcd, but other members may be able to
         * answer. */
        bool goes_on = error == NULL || error->code == GRPC_UNIMPLEMENTED;
        inquiry->stage = goes_on && !has_file_source(inquiry) ? TIMES_ASKS_ENDPOINTS : TIMES_HAS_ENDED;
        inquiry->failure = error != NULL ? client_error_copy(error) : NULL;
        inquiry->asked = inquiry->endpoint_count == 1; /* the only endpoint has just been asked */
    } else {
        inquiry->asked++;
    }
    if (response != NULL) merge_times(inquiry, (const void *)response);
}

/* ---- for callers that wait ---- */

static struct error *explain_failure(const struct client_error *failure)
{
    if (failure->code == GRPC_UNIMPLEMENTED)
        return error_new(ERROR_NOT_FOUND,
                         "this etcd does not know the times of its revisions: give a revision instead");
    if (failure->code == GRPC_FAILED_PRECONDITION) return error_new(ERROR_NOT_FOUND, "%s", failure->message);
    if (failure->code == GRPC_INVALID_ARGUMENT) return error_new(ERROR_INVALID, "%s", failure->message);
    return client_error_convert(client_error_copy(failure), ERROR_UNAVAILABLE);
}

static void inquire(struct blocking_client *client, struct times_inquiry *inquiry)
{
    struct arena *arena = arena_new();
    for (size_t i = 0; i < blocking_endpoint_count(client); i++)
        times_inquiry_add_endpoint(inquiry, blocking_endpoint(client, i));
    for (struct times_call call; times_inquiry_next(inquiry, &call); arena_reset(arena)) {
        const ProtobufCMessage *response;
        struct client_error *error =
            blocking_call(client, call.rpc, call.request, &call.options, arena, &response);
        times_inquiry_handle_response(inquiry, response, error);
        client_error_free(error);
    }
    arena_free(arena);
}

/* Whether the time is about now, and a recorder that seems to be running has not reached it yet. */
static bool may_catch_up(const struct times_inquiry *inquiry)
{
    const struct time_answer *answer = &inquiry->answer;
    int64_t lag_max = TIME_READING_GAP_MAX + (has_file_source(inquiry) ? 0 : TIME_REST_MAX);
    bool seems_running = inquiry->now - answer->lower.time <= lag_max;
    return answer->doubt == TIME_AFTER_END && seems_running && answer->time <= inquiry->now + TIME_TOLERANCE;
}

static struct times_inquiry inquire_until_reached(const struct times_source *source, struct moment moment,
                                                  int64_t now)
{
    int64_t deadline = client_deadline_after(TIME_READING_GAP_MAX);
    for (;;) {
        struct times_inquiry inquiry = times_inquiry_start(moment, now, source->timeout);
        inquire(source->client, &inquiry);
        if (!may_catch_up(&inquiry) || client_now() >= deadline) return inquiry;

        moment = (struct moment){.time = inquiry.answer.time};
        times_inquiry_deinit(&inquiry);
        usleep(CATCH_UP_PAUSE / MICROSECOND);
    }
}

/* Joins the answer of one source to *found, or says why it has none. */
static struct error *ask_source(const struct times_source *source, struct moment moment, int64_t now,
                                struct times_found *found)
{
    struct times_inquiry inquiry = inquire_until_reached(source, moment, now);
    struct error *error = NULL;
    if (inquiry.now == 0 && inquiry.failure != NULL)
        error = explain_failure(inquiry.failure);
    else if (inquiry.answer.doubt == 0)
        error = error_new(ERROR_NOT_FOUND, "the revision at %s is not known: give a revision instead",
                          moment_text(inquiry.request.time).text);
    found->answer = time_answer_join(found->answer, inquiry.answer);
    found->now = max_int64(found->now, inquiry.now);
    found->asked++;
    times_inquiry_deinit(&inquiry);
    return error;
}

struct error *times_resolve(const struct times_source *sources, size_t count, const char *text,
                            struct times_found *found)
{
    struct moment moment;
    int64_t now = clock_wall();
    *found = (struct times_found){0};
    TRY(moment_parse(text, now, &moment));
    struct error *error = ask_source(&sources[0], moment, now, found);
    if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;

    while (found->asked < count && !time_answer_is_exact(&found->answer)) {
        /* Ask the next source for the same absolute time, because only answers for one time can be joined. */
        if (found->answer.doubt != 0) moment = (struct moment){.time = found->answer.time};
        error_free(ask_source(&sources[found->asked], moment, now, found));
    }
    if (found->answer.doubt == 0) return error;
    error_free(error);
    return NULL;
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

void times_narrow(struct blocking_client *client, const int64_t *revisions, size_t count, int64_t timeout,
                  struct time_period *periods)
{
    struct times_inquiry inquiry = times_inquiry_start((struct moment){0}, 0, timeout);
    inquiry.request.revisions = (int64_t *)revisions;
    inquiry.request.n_revisions = count < TIMES_REVISIONS_MAX ? count : TIMES_REVISIONS_MAX;
    inquiry.periods = periods;
    if (has_imprecise_period(periods, inquiry.request.n_revisions)) inquire(client, &inquiry);
    times_inquiry_deinit(&inquiry);
}

/* ---- showing when a change was made ---- */

static struct moment_text unambiguous_time_text(int64_t time, int64_t now)
{
    static const int64_t shifts[] = {-HOUR, -HOUR / 2, HOUR / 2, HOUR};
    struct moment_text text = moment_brief(time, now);
    size_t size = strlen(text.text);
    for (size_t i = 0; i < ARRAY_COUNT(shifts); i++) {
        if (strcmp(moment_brief(time + shifts[i], now).text, text.text) != 0) continue;
        const struct moment_text full = moment_text(time);
        snprintf(text.text + size, sizeof(text.text) - size, "%.6s",
                 full.text + strlen("2026-01-02T14:32:05.250"));
    }
    return text;
}

struct moment_text times_period_text(struct time_period made, int64_t now)
{
    struct moment_text text = {""};
    int64_t moment = time_period_moment(made);
    if (moment != 0) return unambiguous_time_text(moment, now);
    if (made.earliest != 0) /* the end is rounded up */
        snprintf(text.text, sizeof(text.text), "%.21s to %.21s", moment_brief(made.earliest, now).text,
                 moment_brief(made.latest + SECOND - 1, now).text);
    return text;
}
