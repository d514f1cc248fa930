/* Tracks the collector's requests in flight, and turns their replies into answers for the model. */
#include "tools/triage/collect/collect_internal.h"

#include "http/http1.h"
#include "tools/triage/collect/failure.h"

#include <stdlib.h>
#include <sys/param.h>

struct question *question_new(struct collector *collector, enum answer_kind kind, uint64_t serial)
{
    collector_clock(collector); /* sample stalls now, so that earlier ones are not charged to this request */
    struct question *question = mem_zalloc(1, sizeof(*question));
    *question = (struct question){.collector = collector,
                                  .kind = kind,
                                  .serial = serial,
                                  .started = clock_monotonic()};
    LIST_INSERT_HEAD(&collector->questions, question, all);
    return question;
}

/* Whether a round counts as unfinished while this request is open. */
static bool is_awaited(const struct question *question)
{
    bool is_probe = question->kind == ANSWER_ENTRY || question->kind == ANSWER_CLIENT_CERTIFICATE ||
                    question->kind == ANSWER_PEER_CERTIFICATE;
    return !is_probe && (question->kind != ANSWER_USAGE || question->collector->model->is_glance);
}

void question_free(struct question *question)
{
    struct collector *collector = question->collector;
    bool was_awaited = is_awaited(question) && collector->handler.on_round != NULL;
    LIST_REMOVE(question, all);
    http1_client_free(question->http);
    buf_deinit(&question->cancel_reason);
    buf_deinit(&question->connection);
    free(question);
    if (was_awaited && !collector_is_busy(collector) && !collector->closed)
        collector->handler.on_round(collector->handler.context);
}

struct question *question_find(const struct collector *collector, enum answer_kind kind, uint64_t serial)
{
    struct question *question;
    LIST_FOREACH (question, &collector->questions, all)
        if (question->kind == kind && question->serial == serial) return question;
    return NULL;
}

bool collector_waits_for_status(const struct collector *collector)
{
    const struct question *question;
    LIST_FOREACH (question, &collector->questions, all)
        if ((question->kind == ANSWER_STATUS || question->kind == ANSWER_READ) && !question->is_over)
            return true;
    return false;
}

bool collector_is_busy(const struct collector *collector)
{
    const struct question *question;
    LIST_FOREACH (question, &collector->questions, all)
        if (is_awaited(question)) return true;
    return false;
}

bool collector_awaits(const struct collector *collector, int64_t until, bool only_surveys)
{
    const struct question *question;
    LIST_FOREACH (question, &collector->questions, all)
        if (question->started <= until &&
            (!only_surveys || question->kind == ANSWER_USAGE || question->kind == ANSWER_HASH ||
             question->kind == ANSWER_MEMBERS || question->kind == ANSWER_CONDITIONS ||
             question->kind == ANSWER_RULES))
            return true;
    return false;
}

void question_deliver(struct collector *collector, const struct question *question, struct answer answer)
{
    collector_clock(collector);
    answer.kind = question->kind;
    answer.serial = question->serial;
    answer.now = clock_monotonic();
    answer.wall = clock_wall();
    answer.round_trip = answer.now - question->started;
    if (answer.failure.why == NULL)
        answer.round_trip =
            MAX(MIN(answer.round_trip, MILLISECOND / 10), answer.round_trip - question->delay.sum);

    if (collector->handler.on_answer != NULL)
        collector->handler.on_answer(collector->handler.context, &answer);
    answer_apply(&answer, collector->model);
    if ((answer.kind == ANSWER_MEMBERS || answer.kind == ANSWER_WAITING) && answer.failure.why == NULL)
        collector_ask_new_members(collector);
    /* Most answers can make a probe due. The timer lets this request end first. */
    loop_timer_set(collector->loop, &collector->probe_timer, answer.now);
}

static void handle_reply(struct collector *collector, const struct question *question,
                         const ProtobufCMessage *response)
{
    /* Releases before 3.6 do not return the revision they hashed. */
    if (question->kind == ANSWER_HASH)
        ((Etcdserverpb__HashKVResponse *)(uintptr_t)response)->hash_revision = question->revision;
    const Etcdserverpb__RangeResponse no_keys = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    if (question->is_keyless) response = &no_keys.base;
    question_deliver(collector, question, (struct answer){.message = response});
}

void question_fail(struct collector *collector, const struct question *question, struct model_failure failure)
{
    if (!collector_is_own_timeout(collector, question, failure))
        question_deliver(collector, question, (struct answer){.failure = failure});
}

bool collector_keeps_losing_tokens(const struct collector *collector)
{
    return (collector->rounds_refused & 6) == 6 || (collector->rounds_refused & 3) == 3;
}

/* Reports a refused login if members reject our token round after round. Single calls hide this, because the
 * client then logs in again and retries. An occasional rejection is normal, since tokens expire. */
static void notice_refused_tokens(struct collector *collector)
{
    uint64_t count = client_tokens_refused(collector->client);
    bool is_new = count != collector->tokens_refused;
    collector->tokens_refused = count;
    collector->rounds_refused |= is_new;
    if (!collector_keeps_losing_tokens(collector) || (!is_new && !collector->model->key_read.good)) return;
    collector->access_asked = 0;
    question_fail(collector, &(struct question){.kind = ANSWER_ACCESS, .started = clock_monotonic()},
                  (struct model_failure){MODEL_LOGIN_REFUSED,
                                         "etcdserver: invalid auth token, again after each new login"});
}

/* Records one of our own replies, so that it can be left out of the cluster's load, and notes refusals. Test
 * reads are not counted here, because the model counts them itself. */
static void record_own_reply(struct collector *collector, const struct question *question,
                             const struct client_reply *reply)
{
    struct model_member *member = model_member_by_serial(collector->model, question->serial);
    if (question->is_keyless && member != NULL && reply->error == NULL) member->own.keyless_reads++;
    if (question->kind == ANSWER_READ && client_error_is(reply->error, API_ERROR_PERMISSION_DENIED))
        collector->health_is_refused = true;

    if (question->kind == ANSWER_ACCESS)
        collector_note_reply(collector, CLIENT_RANGE, reply);
    else
        collector_note_refusal(collector, reply, question->kind == ANSWER_READ);
}

void question_on_reply(void *context, struct client_reply *reply)
{
    struct question *question = context;
    struct collector *collector = question->collector;
    if (collector->closed) {
        question_free(question);
        return;
    }

    enum answer_kind kind = question->kind;
    const struct model_member *member = model_member_by_serial(collector->model, question->serial);
    bool was_silent = member != NULL && !member->status.good;
    record_own_reply(collector, question, reply);
    if (reply->error == NULL) handle_reply(collector, question, reply->response);
    if (reply->error != NULL) {
        struct model_failure failure = {failure_of_call(reply->error), failure_words(reply->error)};
        /* Believe the metrics request if it finds that the member hangs. A gRPC call that is still waiting
         * for a new connection fails with the previous connection's error, which may be long out of date. */
        if (failure.trouble == MODEL_REFUSED && member != NULL && !member->metrics.good &&
            member->metrics.trouble == MODEL_HANGS)
            failure = (struct model_failure){MODEL_HANGS, "context deadline exceeded"};
        /* Decide whether a slow login caused the timeout. The login's age alone does not show that, since a
         * deadline may expire at the start of a round, just after a new login has begun. */
        int64_t now = clock_monotonic();
        /* too soon for the call's own deadline, so the login's has expired */
        bool is_early = now - question->started < SECOND;
        bool login_lasts = collector->is_logging_in && (now - collector->login_begun > SECOND || is_early);
        if (failure.trouble == MODEL_HANGS && (login_lasts || collector->login_was_slow))
            failure.trouble = MODEL_LOGIN_SLOW;
        /* Treat UNIMPLEMENTED as a refusal, not a fault: a member or proxy may lack these calls. */
        if ((kind == ANSWER_CONDITIONS || kind == ANSWER_ENTRY) && reply->error->code == GRPC_UNIMPLEMENTED)
            failure.trouble = MODEL_FORBIDDEN;
        if (question->cancel_reason.size > 0)
            failure = (struct model_failure){question->trouble, buf_string(&question->cancel_reason)};
        question_fail(collector, question, failure);
    }
    notice_refused_tokens(collector);
    collector_learn_access(collector);
    question->is_over = true;
    /* look up again: the answer may have removed the row */
    member = model_member_by_serial(collector->model, question->serial);
    if (kind == ANSWER_STATUS && was_silent && member != NULL) collector_ask_details(collector, member);
    if (kind == ANSWER_CLIENTS && member != NULL) collector_ask_rules(collector, member);
    bool is_timed = kind == ANSWER_STATUS || kind == ANSWER_READ;
    if (is_timed && !collector_waits_for_status(collector)) collector_ask_all_metrics(collector);
    /* Asks about the cluster once all endpoints have said who they are or have failed. */
    if (kind == ANSWER_STATUS && collector->model->member_list.answered == 0)
        collector_ask_cluster(collector);
    question_free(question);
}

struct question *question_send(struct collector *collector, enum answer_kind kind, uint64_t serial,
                               const char *endpoint, enum client_rpc method, const ProtobufCMessage *request)
{
    if (question_find(collector, kind, serial) != NULL) return NULL;
    struct client_call_options options = {.endpoint = endpoint,
                                          .is_automatic = true,
                                          .is_probe = kind == ANSWER_READ || kind == ANSWER_ENTRY,
                                          .deadline = collector_deadline(collector)};
    if (kind == ANSWER_USAGE)
        options.deadline = client_now() + (collector->model->is_glance ? USAGE_GLANCE_TIMEOUT : USAGE_PERIOD);

    struct question *question = question_new(collector, kind, serial);
    question->is_keyless = kind == ANSWER_READ && method == CLIENT_MEMBER_LIST;
    question->call = client_call(collector->client, method, request, &options, question_on_reply, question);
    return question;
}

void collector_cancel_status(struct collector *collector, uint64_t serial, struct model_failure failure)
{
    struct question *question = question_find(collector, ANSWER_STATUS, serial);
    if (question == NULL || question->cancel_reason.size > 0) return;
    buf_append_string(&question->cancel_reason, failure.why);
    question->trouble = failure.trouble;
    client_call_cancel(question->call);
}
