#include "shell/base/survey.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/thread.h"
#include "client/messages.h"
#include "shell/base/members.h"

#include <inttypes.h>
#include <pthread.h>

struct call {
    struct blocking_client *client;
    enum client_rpc rpc;
    const ProtobufCMessage *request;
    struct client_call_options options;
    struct arena *arena;
    ProtobufCMessage *response;
    struct client_error *error;
    pthread_t thread;
    bool has_thread;
};

static void *make_call(void *context)
{
    struct call *call = context;
    call->error =
        blocking_call(call->client, call->rpc, call->request, &call->options, call->arena, &call->response);
    return NULL;
}

static void make_calls(struct survey *survey, struct call *calls, size_t count, int64_t timeout)
{
    for (size_t i = 0; i < count; i++) {
        calls[i].client = survey->client;
        calls[i].options.deadline = client_deadline_after(timeout);
        calls[i].arena = arena_new();
        calls[i].has_thread = thread_start(&calls[i].thread, "survey", make_call, &calls[i]) == 0;
        if (!calls[i].has_thread) make_call(&calls[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (calls[i].has_thread) pthread_join(calls[i].thread, NULL);
        arena_adopt(survey->arena, calls[i].arena);
    }
}

static bool has_answered(const struct survey *survey, uint64_t member)
{
    for (size_t i = 0; i < survey->count; i++)
        if (response_header(survey->responses[i])->member_id == member) return true;
    return false;
}

static bool has_failed(const struct survey *survey, const char *endpoint)
{
    for (size_t i = 0; i < survey->failure_count; i++)
        if (strcmp(url_without_scheme(survey->failures[i].endpoint), url_without_scheme(endpoint)) == 0)
            return true;
    return false;
}

/* Records a call's response or failure. `member` is the id that must have answered, or 0 for any. */
static void take_result(struct survey *survey, const struct call *call, uint64_t member)
{
    struct survey_failure failure = {.endpoint = call->options.endpoint, .code = GRPC_UNAVAILABLE};
    if (call->error != NULL) {
        failure.code = call->error->code;
        failure.text = client_error_take_text(call->error, survey->arena);
        ARRAY_ADD_IN(survey->arena, survey->failures, survey->failure_count, failure);
        return;
    }

    const Etcdserverpb__ResponseHeader *header = response_header(call->response);
    if (member != 0 && (header->member_id != member ||
                        header->cluster_id != response_header(&survey->members->base)->cluster_id)) {
        failure.text =
            arena_printf(survey->arena, "%s advertises this address, but another member answers there",
                         survey_member_name(survey, member, survey->arena));
        ARRAY_ADD_IN(survey->arena, survey->failures, survey->failure_count, failure);
    } else if (!has_answered(survey, header->member_id)) {
        size_t count = survey->count;
        ARRAY_ADD_IN(survey->arena, survey->responses, count, call->response);
        ARRAY_ADD_IN(survey->arena, survey->endpoints, survey->count, call->options.endpoint);
    }
}

static struct call call_of(const struct survey_question *question, const char *endpoint)
{
    return (struct call){.rpc = question->rpc, .request = question->request, .options.endpoint = endpoint};
}

static void ask_given(const struct survey_question *question, struct survey *survey)
{
    size_t count = blocking_endpoint_count(survey->client);
    struct call *calls = arena_alloc(survey->arena, (count + 1) * sizeof(*calls));
    for (size_t i = 0; i < count; i++) calls[i] = call_of(question, blocking_endpoint(survey->client, i));
    calls[count] = (struct call){.rpc = CLIENT_MEMBER_LIST, .request = EMPTY_REQUEST};
    make_calls(survey, calls, count + 1, question->timeout);
    for (size_t i = 0; i < count; i++) take_result(survey, &calls[i], 0);
    if (calls[count].error == NULL) {
        survey->members = (const void *)calls[count].response;
    } else if (survey->failure_count > 0 || question->only_given) {
        client_error_free(calls[count].error);
    } else {
        calls[count].options.endpoint = "the other members";
        take_result(survey, &calls[count], 0);
    }
}

static void ask_others(const struct survey_question *question, struct survey *survey)
{
    struct call *calls = arena_alloc(survey->arena, survey->members->n_members * sizeof(*calls));
    uint64_t *ids = arena_alloc(survey->arena, survey->members->n_members * sizeof(*ids));
    size_t count = 0;
    for (size_t i = 0; i < survey->members->n_members; i++) {
        const Etcdserverpb__Member *member = survey->members->members[i];
        if (member->n_clienturls == 0 || has_answered(survey, member->id) ||
            has_failed(survey, member->clienturls[0]))
            continue;
        ids[count] = member->id;
        calls[count++] = call_of(question, member->clienturls[0]);
    }
    make_calls(survey, calls, count, question->timeout);
    for (size_t i = 0; i < count; i++) take_result(survey, &calls[i], ids[i]);
}

struct survey survey_members(struct blocking_client *client, const struct survey_question *question,
                             struct arena *arena)
{
    struct survey survey = {.client = client, .arena = arena};
    ask_given(question, &survey);
    enum grpc_code code = survey.count == 0 ? survey.failures[0].code : GRPC_OK;
    bool is_futile =
        code == GRPC_PERMISSION_DENIED || (code == GRPC_UNIMPLEMENTED && !question->asks_past_unimplemented);
    if (survey.members != NULL && !question->only_given && !is_futile) ask_others(question, &survey);
    return survey;
}

const char *survey_member_name(const struct survey *survey, uint64_t id, struct arena *arena)
{
    const Etcdserverpb__Member *member = members_with_id(survey->members, id);
    return member != NULL && member->name[0] != 0 ? member->name : arena_printf(arena, "%" PRIx64, id);
}
