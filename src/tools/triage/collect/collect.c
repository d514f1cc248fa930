#include "tools/triage/collect/collect_internal.h"

#include "api/message.h"
#include "base/container.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/flag.h"
#include "base/list.h"
#include "client/endpoint.h"
#include "client/route.h"
#include "http/http1.h"
#include "net/early_probe.h"
#include "tls/tls.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/collect/handshake.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

enum { METRICS_PAGE_MAX = 32 * 1024 * 1024 };

#define DEFAULT_CALL_TIMEOUT (COLLECT_TIMEOUT_SECONDS * SECOND)
/* stalls of this program that add up to less are not reported to the user */
#define OWN_DELAY_REPORT_MIN (2 * SECOND)
#define ADVERTISED_PERIOD    (10 * SECOND)
/* Hashing reads the whole key space, so it is rare and skipped for large databases. */
#define HASH_PERIOD    (60 * SECOND)
#define HASH_BYTES_MAX (64 * 1024 * 1024)
/* The usage query sums up the space used under each prefix. It scans every version of every key, so it runs
 * only once per USAGE_PERIOD. A one-shot diagnosis (model.is_glance) waits USAGE_GLANCE_TIMEOUT for the answer. */
#define USAGE_PERIOD         (60 * SECOND)
#define USAGE_GLANCE_TIMEOUT (10 * SECOND)
#define TRAFFIC_PERIOD       (15 * SECOND)
#define TRAFFIC_BYTES_MAX    (16 * 1024 * 1024)
/* The longest that a round waits for the statuses and test reads before it requests the metrics. The metrics
 * come last because producing and parsing them takes time, which must not inflate the round trips of those
 * requests. */
#define METRICS_DELAY_MAX (50 * MILLISECOND)
/* How often the connection for metrics is reopened, to see what a new client would find. An open connection
 * would hide a changed certificate, or a firewall that blocks only new connections. */
#define RECONNECT_PERIOD (10 * SECOND)
/* The longest that test reads wait for the permission query, which tells them a key that they may read. */
#define ACCESS_QUERY_WAIT_MAX (500 * MILLISECOND)

/* One request in flight. */
struct question {
    struct collector *collector;
    enum answer_kind kind;
    uint64_t serial; /* serial of the member asked; 0: any member */
    int64_t started;
    struct delay delay;          /* how long this program itself has stalled since `started` */
    int64_t revision;            /* ANSWER_HASH: the revision hashed */
    struct client_call *call;    /* NULL for ANSWER_METRICS */
    struct handshake *handshake; /* only for the certificates */
    struct buf cancel_reason;    /* ANSWER_STATUS: why we canceled it; empty: we did not */
    /* the classification of cancel_reason, or of the error that led to a TLS probe */
    enum model_trouble trouble;
    bool was_plain;  /* ANSWER_METRICS: the request that failed before the TLS probe was sent without TLS */
    bool is_waiting; /* ANSWER_METRICS: the member answered that it is not serving yet (net/early_probe.h) */
    bool is_keyless; /* ANSWER_READ: the test read fetches the member list instead of a key */
    bool is_over;    /* the request has ended */
    /* ANSWER_METRICS: certificate dates and clock offset as metrics lines; during a TLS probe, the first
     * error */
    struct buf connection;
    LIST_ENTRY(question) all;
};

/* The HTTP connection to one member. */
struct scraper {
    uint64_t serial;
    char *endpoint;
    struct http1_client *http;
    bool is_plain;
    /* TLS probe of the same port: uses TLS if `http` does not, and vice versa; NULL until needed */
    struct http1_client *probe;
    int64_t connect_timeout;
    int64_t begun; /* monotonic time at which this scraper was created */
    int64_t asked; /* monotonic; when the metrics were last requested */
    LIST_ENTRY(scraper) all;
};

/* ---- Timeouts, and this program's own stalls ---- */

/* Returns the timeout that the user gave with this flag, capped at an hour, or 0 if none was given. The value
 * is also compared with the default, because in an interactive session a flag given at startup is not marked
 * as changed. */
static int64_t given_timeout(const struct flag_set *flags, const char *name)
{
    const struct flag_value *value = flag_find(flags, name);
    struct buf text = {0};
    flag_value_text(&text, value);
    bool is_given = value->changed || strcmp(buf_string(&text), value->flag->initial) != 0;
    buf_deinit(&text);
    return is_given ? MAX(0, MIN(flag_int(flags, name), HOUR)) : 0;
}

struct model_intent collect_intent(const struct flag_set *flags)
{
    return (struct model_intent){flag_string(flags, "far-members"), flag_string(flags, "standby-members"),
                                 given_timeout(flags, "dial-timeout"),
                                 given_timeout(flags, "command-timeout")};
}

enum model_login collect_login(const struct client_options *options)
{
    struct endpoint first;
    if (!string_is_set(options->user) && !string_is_set(options->token)) return MODEL_LOGIN_NONE;
    if (options->endpoint_count == 0 || !endpoint_parse(options->endpoints[0], &first))
        return MODEL_LOGIN_OPEN;

    bool verifies = client_wants_tls(options, &first) && !options->tls.insecure_skip_verify;
    endpoint_deinit(&first);
    return verifies ? MODEL_LOGIN_VERIFIED : MODEL_LOGIN_OPEN;
}

/* The call timeout is longer than the dial timeout, so that "cannot connect" and "connected, but no answer"
 * can be told apart. */
int64_t collect_call_timeout(const struct model_intent *intent)
{
    int64_t timeout = intent->command_timeout > 0 ? intent->command_timeout : DEFAULT_CALL_TIMEOUT;
    return intent->dial_timeout > 0 ? MAX(timeout, intent->dial_timeout + DEFAULT_CALL_TIMEOUT / 4) : timeout;
}

int64_t collect_dial_timeout(const struct model_intent *intent)
{
    return intent->dial_timeout > 0 ? intent->dial_timeout : collect_call_timeout(intent) * 3 / 4;
}

static int64_t connect_timeout(const struct collector *collector)
{
    return collect_dial_timeout(&collector->model->intent) +
           (own_stalls_allowance(&collector->delays) + collector->model->detour) * 3 / 4;
}

int64_t collector_deadline(const struct collector *collector)
{
    return clock_monotonic() + collect_call_timeout(&collector->model->intent) +
           own_stalls_allowance(&collector->delays) + collector->model->detour;
}

int64_t collector_clock(struct collector *collector)
{
    struct model *model = collector->model;
    struct question *question;
    int64_t now = clock_monotonic(),
            lost = own_stalls_sample(&collector->delays, now, own_stalls_read_queued());
    LIST_FOREACH (question, &collector->questions, all) own_stalls_add(&question->delay, lost);

    int64_t recent = own_stalls_recent(&collector->delays).sum;
    model->own_delay = recent >= OWN_DELAY_REPORT_MIN ? recent : 0;
    model->slack = MAX(0, collect_call_timeout(&model->intent) - DEFAULT_CALL_TIMEOUT) + model->detour +
                   MAX(recent, own_stalls_allowance(&collector->delays));

    if (!collector->closed) loop_timer_set(collector->loop, &collector->delay_timer, now + DELAY_TICK);
    return now - collector->delays.total;
}

void collector_excuse(struct collector *collector, int64_t waited)
{
    struct question *question;
    int64_t excused = own_stalls_exclude(&collector->delays, waited, own_stalls_read_queued());
    LIST_FOREACH (question, &collector->questions, all) own_stalls_add(&question->delay, excused);
    collector_clock(collector);
}

/* Samples this program's own stalls. Stops the timer while no request is open, so that an idle dashboard does
 * not keep waking up. */
static void on_delay_timer(struct loop *loop, struct loop_timer *timer)
{
    struct collector *collector = CONTAINER(timer, struct collector, delay_timer);
    collector_clock(collector);
    if (collector->model->is_glance || collector_is_busy(collector)) return;

    loop_timer_clear(loop, timer);
    collector->delays.sampled = 0;
}

/* Whether the failure is a timeout that this program's own stalls may have caused. */
static bool is_own_timeout(struct collector *collector, const struct question *question,
                           struct model_failure failure)
{
    collector_clock(collector);
    bool is_timeout = failure.trouble == MODEL_HANGS || failure.trouble == MODEL_UNREACHABLE ||
                      failure.trouble == MODEL_LOGIN_SLOW;
    int64_t took = clock_monotonic() - question->started,
            granted = collect_dial_timeout(&collector->model->intent);
    return is_timeout && question->cancel_reason.size == 0 && !question->is_waiting &&
           (took >= granted || failure.trouble != MODEL_UNREACHABLE) &&
           own_stalls_explains_timeout(question->delay, took, granted);
}

/* ---- Tracking the requests in flight ---- */

static struct question *question_new(struct collector *collector, enum answer_kind kind, uint64_t serial)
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

static void question_free(struct question *question)
{
    struct collector *collector = question->collector;
    bool was_awaited = is_awaited(question) && collector->handler.on_round != NULL;
    LIST_REMOVE(question, all);
    buf_deinit(&question->cancel_reason);
    buf_deinit(&question->connection);
    free(question);
    if (was_awaited && !collector_is_busy(collector) && !collector->closed)
        collector->handler.on_round(collector->handler.context);
}

/* Returns the open request of this kind to this member, or NULL. There is never more than one. */
static struct question *find_question(const struct collector *collector, enum answer_kind kind,
                                      uint64_t serial)
{
    struct question *question;
    LIST_FOREACH (question, &collector->questions, all)
        if (question->kind == kind && question->serial == serial) return question;
    return NULL;
}

static void on_metrics_timer(struct loop *loop, struct loop_timer *timer);

static void on_probe_timer(struct loop *loop, struct loop_timer *timer);

static bool waits_for_status(const struct collector *collector)
{
    const struct question *question;
    LIST_FOREACH (question, &collector->questions, all)
        if ((question->kind == ANSWER_STATUS || question->kind == ANSWER_READ) && !question->is_over)
            return true;
    return false;
}

struct collector *collector_new(struct loop *loop, struct client *client, struct model *model,
                                const struct collect_handler *handler)
{
    struct collector *collector = mem_zalloc(1, sizeof(*collector));
    *collector = (struct collector){.loop = loop,
                                    .client = client,
                                    .model = model,
                                    .handler = *handler,
                                    .metrics_timer.run = on_metrics_timer,
                                    .probe_timer.run = on_probe_timer,
                                    .delay_timer.run = on_delay_timer};
    LIST_INIT(&collector->questions);
    LIST_INIT(&collector->scrapers);

    return collector;
}

static void scraper_free(struct scraper *scraper)
{
    LIST_REMOVE(scraper, all);
    http1_client_free(scraper->http);
    http1_client_free(scraper->probe);
    free(scraper->endpoint);
    free(scraper);
}

void collector_close(struct collector *collector)
{
    collector->closed = true;
    loop_timer_clear(collector->loop, &collector->delay_timer);
    loop_timer_clear(collector->loop, &collector->metrics_timer);
    loop_timer_clear(collector->loop, &collector->learning.patience);
    loop_timer_clear(collector->loop, &collector->probe_timer);

    for (struct question *question = LIST_FIRST(&collector->questions), *next; question != NULL;
         question = next) {
        next = LIST_NEXT(question, all);
        if (question->handshake == NULL) continue;
        handshake_cancel(question->handshake);
        question_free(question);
    }
    while (!LIST_EMPTY(&collector->scrapers)) scraper_free(LIST_FIRST(&collector->scrapers));
}

void collector_free(struct collector *collector)
{
    if (collector == NULL) return;
    assert(collector->closed && LIST_EMPTY(&collector->questions));
    tls_free(collector->probe_tls);
    tls_free(collector->trusting_tls);
    free(collector);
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

/* ---- Handling answers ---- */

static void ask_member(struct collector *collector, const struct model_member *member);
static void ask_details(struct collector *collector, const struct model_member *member);
static void ask_rules(struct collector *collector, const struct model_member *member);
static void ask_cluster(struct collector *collector);
static void ask_all_metrics(struct collector *collector);

/* Asks the members that the member list has just added. */
static void ask_new_members(struct collector *collector)
{
    struct model *model = collector->model;
    EACH_ROW (member, model)
        if (!member->status.asked) ask_member(collector, member);
}

static void deliver(struct collector *collector, const struct question *question, struct answer answer)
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
        ask_new_members(collector);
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
    deliver(collector, question, (struct answer){.message = response});
}

static void handle_failure(struct collector *collector, const struct question *question,
                           struct model_failure failure)
{
    if (!is_own_timeout(collector, question, failure))
        deliver(collector, question, (struct answer){.failure = failure});
}

static bool keeps_losing_tokens(const struct collector *collector)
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
    if (!keeps_losing_tokens(collector) || (!is_new && !collector->model->key_read.good)) return;
    collector->access_asked = 0;
    handle_failure(collector, &(struct question){.kind = ANSWER_ACCESS, .started = clock_monotonic()},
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

static void on_reply(void *context, struct client_reply *reply)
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
        handle_failure(collector, question, failure);
    }
    notice_refused_tokens(collector);
    collector_learn_access(collector);
    question->is_over = true;
    /* look up again: the answer may have removed the row */
    member = model_member_by_serial(collector->model, question->serial);
    if (kind == ANSWER_STATUS && was_silent && member != NULL) ask_details(collector, member);
    if (kind == ANSWER_CLIENTS && member != NULL) ask_rules(collector, member);
    bool is_timed = kind == ANSWER_STATUS || kind == ANSWER_READ;
    if (is_timed && !waits_for_status(collector)) ask_all_metrics(collector);
    /* Asks about the cluster once all endpoints have said who they are or have failed. */
    if (kind == ANSWER_STATUS && collector->model->member_list.answered == 0) ask_cluster(collector);
    question_free(question);
}

/* ---- Sending the requests of a round ---- */

/* Sends a question, unless the same one is still open; then it returns NULL. */
static struct question *ask(struct collector *collector, enum answer_kind kind, uint64_t serial,
                            const char *endpoint, enum client_rpc method, const ProtobufCMessage *request)
{
    if (find_question(collector, kind, serial) != NULL) return NULL;
    struct client_call_options options = {.endpoint = endpoint,
                                          .is_automatic = true,
                                          .is_probe = kind == ANSWER_READ || kind == ANSWER_ENTRY,
                                          .deadline = collector_deadline(collector)};
    if (kind == ANSWER_USAGE)
        options.deadline = client_now() + (collector->model->is_glance ? USAGE_GLANCE_TIMEOUT : USAGE_PERIOD);

    struct question *question = question_new(collector, kind, serial);
    question->is_keyless = kind == ANSWER_READ && method == CLIENT_MEMBER_LIST;
    question->call = client_call(collector->client, method, request, &options, on_reply, question);
    return question;
}

static const Etcdserverpb__StatusRequest status_request = ETCDSERVERPB__STATUS_REQUEST__INIT;
static const Etcdserverpb__MemberListRequest list_request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;

/* Sends a test read: a linearizable read that takes the same path as any client's read, but returns no data.
 * Skips learners, which refuse such reads. */
static void ask_read(struct collector *collector, const struct model_member *member)
{
    const struct access *access = &collector->model->access;
    if (!model_member_is_ours(collector->model, member) || member->is_learner ||
        collector->learning.hold != NULL)
        return;

    if (access->is_limited ? access->range_count > 0 : !collector->health_is_refused) {
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        request.key = message_binary(access->is_limited ? access->ranges[0].key : BYTES_LITERAL("health"));
        request.count_only = true;
        ask(collector, ANSWER_READ, member->serial, member->endpoint, CLIENT_RANGE, &request.base);
    } else if (!string_starts_with(member->version, "3.4.")) {
        /* The user may read no key, so read the member list linearizably instead, which works since etcd
         * 3.5. */
        Etcdserverpb__MemberListRequest request = list_request;
        request.linearizable = true;
        ask(collector, ANSWER_READ, member->serial, member->endpoint, CLIENT_MEMBER_LIST, &request.base);
    }
}

/* Requests the member's report, and the reports that it has received from members that do not answer us. */
static void ask_conditions(struct collector *collector, const struct model_member *member)
{
    const struct model *model = collector->model;
    uint64_t others[MODEL_MEMBERS_MAX];
    Cetcdpb__ConditionsRequest request = CETCDPB__CONDITIONS_REQUEST__INIT;
    request.others = others;
    EACH_ROW (other, model)
        if (other->listed && !(other->status.good && other->conditions.good))
            others[request.n_others++] = other->id;
    ask(collector, ANSWER_CONDITIONS, member->serial, member->endpoint, CLIENT_CONDITIONS, &request.base);
}

/* Requests the member's traffic rules, but only if the request for its clients has succeeded. Both need the
 * same role, so this avoids a second refusal. */
static void ask_rules(struct collector *collector, const struct model_member *member)
{
    if (!member->clients.good) return;
    Cetcdpb__RuleListRequest request = CETCDPB__RULE_LIST_REQUEST__INIT;
    ask(collector, ANSWER_RULES, member->serial, member->endpoint, CLIENT_RULE_LIST, &request.base);
}

static void ask_details(struct collector *collector, const struct model_member *member)
{
    ask_read(collector, member);
    if (!model_member_is_ours(collector->model, member) || model_member_is_original(member)) return;

    ask_conditions(collector, member);
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    request.limit =
        collector->model->is_glance || member->experience.is_bad ? CLIENTS_ASKED_IN_TROUBLE : CLIENTS_ASKED;
    ask(collector, ANSWER_CLIENTS, member->serial, member->endpoint, CLIENT_CLIENT_LIST, &request.base);
}

static void on_login(void *context, struct client_reply *reply)
{
    struct collector *collector = context;
    collector->is_logging_in = false;
    collector->login_was_slow = reply->error != NULL && failure_of_call(reply->error) == MODEL_HANGS;
}

/* Starts an explicit login, only to find out whether slow calls are waiting for the login. The calls do not
 * need it, because they log in by themselves. */
static void watch_login(struct collector *collector)
{
    if (collector->is_logging_in) return;
    collector->is_logging_in = true;
    collector->login_begun = clock_monotonic();
    client_login(collector->client, on_login, collector);
}

/* Returns the endpoint to ask about the whole cluster: preferably a voter of this cluster that knows a
 * leader, or else any of its members that answers. NULL if none answers. */
static const char *cluster_endpoint(const struct model *model)
{
    const struct model_member *best = NULL;
    if (model_waits_for_endpoints(model)) return NULL;
    EACH_ROW (member, model) {
        if (!model_member_is_ours(model, member)) continue;
        if (best == NULL || best->is_learner ||
            (best->leader == 0 && member->leader != 0 && !member->is_learner))
            best = member;
    }
    return best == NULL ? NULL : best->endpoint;
}

/* Returns whether the period is over, and if so starts the next one. */
static bool is_due(int64_t *asked, int64_t period)
{
    int64_t now = clock_monotonic();
    if (*asked != 0 && now - *asked < period) return false;
    *asked = now;
    return true;
}

static void ask_lists(struct collector *collector, const char *endpoint)
{
    ask(collector, ANSWER_MEMBERS, 0, endpoint, CLIENT_MEMBER_LIST, &list_request.base);
    if (find_question(collector, ANSWER_LEASES, 0) != NULL ||
        !is_due(&collector->leases_asked, collector->model->lease_list.period))
        return;
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    ask(collector, ANSWER_LEASES, 0, endpoint, CLIENT_LEASE_LEASES, &request.base);
}

/* Tests our login with a serializable read of one key, which is cheap. The status does not show a missing
 * login, because releases before 3.6 return it without one. */
static void ask_access(struct collector *collector, const char *endpoint)
{
    const struct model_fetch *access = &collector->model->key_read;
    bool has_failed = !access->good && access->trouble != MODEL_LOGIN && access->trouble != MODEL_FORBIDDEN;
    if (find_question(collector, ANSWER_ACCESS, 0) != NULL || collector->learning.is_running ||
        keeps_losing_tokens(collector) ||
        !(is_due(&collector->access_asked, ACCESS_PERIOD) || (has_failed && access->failures == 1)))
        return;

    /* If the known permissions make a refusal certain, record the refusal without sending the request. */
    enum access_kind kind = collector->model->access.kind;
    if (kind == ACCESS_BY_ROLES || kind == ACCESS_NO_LOGIN) {
        const struct model_failure forbidden = {MODEL_FORBIDDEN, api_error_text(API_ERROR_PERMISSION_DENIED)},
                                   no_login = {MODEL_LOGIN, api_error_text(API_ERROR_USER_EMPTY)};
        handle_failure(collector, &(struct question){.kind = ANSWER_ACCESS, .started = clock_monotonic()},
                       kind == ACCESS_NO_LOGIN ? no_login : forbidden);
        return;
    }

    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(BYTES_LITERAL("\0"));
    request.serializable = request.keys_only = true;
    ask(collector, ANSWER_ACCESS, 0, endpoint, CLIENT_RANGE, &request.base);
}

/* Checks where the extra endpoints (model_alias) lead: each new one at once, and all of them if `is_time` is
 * set. */
static void ask_aliases(struct collector *collector, bool is_time)
{
    const struct model *model = collector->model;
    EACH_OF (alias, model->aliases, model->alias_count) {
        if (alias->is_checked && !is_time) continue;
        ask(collector, ANSWER_ALIAS, alias->serial, alias->endpoint, CLIENT_MEMBER_LIST, &list_request.base);
    }
}

/* Where the user's endpoint differs from the URL that the member advertises, checks that the advertised URL
 * leads to the same member. Skips Unix sockets, whose paths depend on the working directory and the
 * container. */
static void ask_advertised(struct collector *collector)
{
    struct model *model = collector->model;
    if (model->member_list.answered == 0) return;
    bool is_time = is_due(&collector->advertised_asked, ADVERTISED_PERIOD);
    ask_aliases(collector, is_time);
    EACH_ROW (member, model) {
        if (!((is_time && model_member_is_ours(model, member)) || model_member_may_have_moved(member)) ||
            member->client_url[0] == 0 || strncasecmp(member->client_url, "unix", 4) == 0 ||
            model_same_endpoint(member->endpoint, member->client_url))
            continue;
        ask(collector, ANSWER_ADVERTISED, member->serial, member->client_url, CLIENT_STATUS,
            &status_request.base);
    }
}

/* The newest revision that all members have; 0 if a member is missing or too large to hash. */
static int64_t common_revision(const struct model *model)
{
    int64_t least = 0;
    EACH_ROW (member, model) {
        if (!member->listed) continue;
        if (!model_member_is_ours(model, member) || member->db_in_use > HASH_BYTES_MAX) return 0;
        if (least == 0 || member->revision < least) least = member->revision;
    }
    return least;
}

static void ask_hashes(struct collector *collector)
{
    struct model *model = collector->model;
    int64_t revision = common_revision(model);
    size_t hashed = 0, listed = 0;
    EACH_ROW (member, model) {
        listed += member->listed;
        hashed += member->listed && member->hash.revision > 0;
    }
    /* A member that is new or has come back is compared sooner. */
    int64_t period = hashed > 0 && hashed < listed ? HASH_PERIOD / 4 : HASH_PERIOD;
    if (revision == 0 || model->access.is_limited || model->member_count < 2 ||
        !is_due(&collector->hash_asked, period))
        return;
    EACH_ROW (member, model) {
        if (!member->listed) continue;
        Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
        request.revision = revision;
        struct question *question =
            ask(collector, ANSWER_HASH, member->serial, member->endpoint, CLIENT_HASH_KV, &request.base);
        if (question != NULL) question->revision = revision;
    }
}

/* Asks one member what fills the database. Prefers a cetcd member, which knows exactly, to an original etcd,
 * which must be sampled. Among equals, prefers a follower to the leader. */
static void ask_usage(struct collector *collector)
{
    enum { DIRECTORIES = 1000 };
    const struct model *model = collector->model;
    const struct model_member *asked = NULL;
    int best = 0;
    EACH_ROW (member, model) {
        int rank = 1 + (member->id != model->leader) + 2 * !model_member_is_original(member);
        if (!member->is_up || member->is_learner || !model_member_is_ours(model, member) || rank <= best)
            continue;
        asked = member;
        best = rank;
    }
    if (asked == NULL || !model->wants_usage || model->access.is_limited ||
        !is_due(&collector->usage_asked, USAGE_PERIOD))
        return;

    if (model_member_is_original(asked)) {
        collector_sample(collector, asked, on_reply, question_new(collector, ANSWER_USAGE, asked->serial));
        return;
    }
    Cetcdpb__UsageRequest request = CETCDPB__USAGE_REQUEST__INIT;
    request.directories = DIRECTORIES;
    request.keys = 1;
    request.serializable = true;
    ask(collector, ANSWER_USAGE, asked->serial, asked->endpoint, CLIENT_USAGE, &request.base);
}

/* ---- Probing for the vital signs (probes.h) ---- */

static void on_handshake(void *context, struct validity shown, const char *why)
{
    struct question *question = context;
    Cetcdpb__Validity validity = CETCDPB__VALIDITY__INIT;
    validity.begins = shown.begins;
    validity.ends = shown.ends;
    if (why == NULL)
        deliver(question->collector, question, (struct answer){.message = &validity.base});
    else
        deliver(question->collector, question, (struct answer){.failure = {MODEL_OTHER_TROUBLE, why}});
    question_free(question);
}

/* Returns TLS settings that accept any certificate and offer none; NULL if OpenSSL cannot make them. */
static const struct transport_security *trusting_security(struct collector *collector)
{
    const struct tls_config trusting = {.role = TLS_CLIENT, .skip_verify = true};
    if (collector->trusting_tls == NULL) error_free(tls_new(&trusting, &collector->trusting_tls));
    return collector->trusting_tls != NULL ? tls_http1_security(collector->trusting_tls) : NULL;
}

/* Shakes hands with a client port as the user's client does. A peer port gets none of the user's credentials. */
static void ask_certificate(struct collector *collector, const struct model_member *member,
                            enum probe_port port)
{
    bool is_peer = port == PROBE_PEER_PORT;
    enum answer_kind kind = is_peer ? ANSWER_PEER_CERTIFICATE : ANSWER_CLIENT_CERTIFICATE;
    struct endpoint endpoint;
    if (find_question(collector, kind, member->serial) != NULL ||
        !endpoint_parse(is_peer ? member->peer_url : member->endpoint, &endpoint))
        return;

    struct question *question = question_new(collector, kind, member->serial);
    const struct handshake_options options = {.address = endpoint.address,
                                              .security = is_peer ? trusting_security(collector)
                                                                  : client_http1_security(collector->client,
                                                                                          endpoint.tls),
                                              .server_name =
                                                  is_peer ? HANDSHAKE_SERVER_NAME : endpoint.server_name,
                                              .timeout = connect_timeout(collector),
                                              .done = on_handshake,
                                              .context = question};
    if (options.security != NULL)
        question->handshake = handshake_start(collector->loop, &options);
    else
        on_handshake(question, (struct validity){0}, is_peer ? "TLS cannot be set up" : NULL);
    endpoint_deinit(&endpoint);
}

static void send_probes(struct collector *collector)
{
    const struct model *model = collector->model;
    int64_t now = clock_monotonic(), next = INT64_MAX;
    EACH_ROW (member, model) {
        for (enum probe_port port = 0; port < PROBE_PORTS; port++)
            if (probes_want_handshake(model, member, port, now)) ask_certificate(collector, member, port);
        if (!probes_want_entry(model, member, now)) continue;

        int64_t due = probes_pause_end(&member->probes);
        if (due > now)
            next = MIN(next, due);
        else
            ask(collector, ANSWER_ENTRY, member->serial, member->endpoint, CLIENT_ALARM, &probes_entry.base);
    }
    if (next != INT64_MAX) loop_timer_set(collector->loop, &collector->probe_timer, next);
}

static void on_probe_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    send_probes(CONTAINER(timer, struct collector, probe_timer));
}

/* ---- Sampling the written keys with a brief watch ---- */

static void on_write_event(void *context, struct client_event *event)
{
    struct collector *collector = context;
    const Etcdserverpb__WatchResponse *response = (const void *)event->response;
    if (event->kind == CLIENT_EVENT_END) {
        collector->watch = NULL;
        for (size_t i = 0; !collector->closed && i < collector->model->member_count; i++)
            collector->model->members[i]->own.is_watching = false;
        return;
    }
    struct model_own *own = collector->closed ? NULL : model_own_at(collector->model, response->header);
    if (own != NULL) {
        own->is_watching = true;
        own->events += response->n_events;
    }
    if (collector->traffic.begun == 0) return; /* this sample has already been passed to the model */
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (kv != NULL) traffic_add(&collector->traffic, message_bytes(kv->key), kv->value.len);
    }
    if (collector->traffic.bytes > TRAFFIC_BYTES_MAX) collector->traffic.ended = clock_monotonic();
    if (collector->traffic.ended != 0) client_watch_cancel(collector->watch);
}

/* Ends the sampling of writes that the previous round began, if any, and passes its result to the model. */
static void finish_traffic(struct collector *collector)
{
    struct traffic *traffic = &collector->traffic;
    if (traffic->begun == 0) return;
    if (traffic->ended == 0) {
        traffic->ended = clock_monotonic();
        if (collector->watch != NULL) client_watch_cancel(collector->watch);
    }
    collector->model->traffic = *traffic;
    traffic->begun = 0;
}

/* Starts a brief watch on all keys, to sample the writes. Does nothing while some endpoints belong to another
 * cluster, because the client may pick any endpoint for a watch. */
static void start_traffic_watch(struct collector *collector)
{
    const struct model *model = collector->model;
    EACH_ROW (member, model)
        if (member->status.good && !model_member_is_ours(model, member)) return;
    bool is_due = model->traffic.ended == 0 || clock_monotonic() - model->traffic.ended >= TRAFFIC_PERIOD;
    if (collector->watch != NULL || !is_due || model->access.kind != ACCESS_ALL) return;
    if (collector->looked_at != 0 && collector->looked_at == model->revision) return;
    collector->looked_at = model->revision;
    const struct client_watch_options options = {.key = BYTES_LITERAL("\0"),
                                                 .range_end = BYTES_LITERAL("\0")};
    collector->traffic = (struct traffic){.begun = clock_monotonic()};
    collector->watch = client_watch_start(collector->client, &options, on_write_event, collector);
}

/* Asks one member for the cluster-wide data: the member list, the leases, our access and the written keys. */
static void ask_cluster(struct collector *collector)
{
    const char *endpoint = cluster_endpoint(collector->model);
    if (endpoint == NULL) return;
    ask_lists(collector, endpoint);
    ask_access(collector, endpoint);
    start_traffic_watch(collector);
}

void collector_ask_lists(struct collector *collector)
{
    const char *endpoint = cluster_endpoint(collector->model);
    collector->leases_asked = 0;
    collector->learning.is_urgent = true;
    collector_learn_access(collector);
    if (endpoint != NULL) ask_lists(collector, endpoint);
}

/* ---- Postponing test reads until the permissions are known ---- */

void collector_release_reads(struct collector *collector)
{
    struct question *hold = collector->learning.hold;
    if (hold == NULL) return;
    collector->learning.hold = NULL;
    loop_timer_clear(collector->loop, &collector->learning.patience);

    hold->is_over = true;
    if (!collector->closed) {
        collector_read(collector);
        ask_cluster(collector);
        if (!waits_for_status(collector)) ask_all_metrics(collector);
    }
    question_free(hold);
}

static void on_access_query_slow(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    collector_release_reads(CONTAINER(timer, struct collector, learning.patience));
}

void collector_hold_reads(struct collector *collector)
{
    collector->learning.hold = question_new(collector, ANSWER_READ, 0);
    collector->learning.patience.run = on_access_query_slow;
    loop_timer_set(collector->loop, &collector->learning.patience, clock_monotonic() + ACCESS_QUERY_WAIT_MAX);
}

/* ---- Scraping metrics over HTTP ---- */

/* Cancels the member's open status request, and makes it fail with `failure`. Used when the failure is
 * already known, since the request would otherwise wait for its deadline and then give a less precise
 * error. */
static void cancel_status(struct collector *collector, uint64_t serial, struct model_failure failure)
{
    struct question *question = find_question(collector, ANSWER_STATUS, serial);
    if (question == NULL || question->cancel_reason.size > 0) return;
    buf_append_string(&question->cancel_reason, failure.why);
    question->trouble = failure.trouble;
    client_call_cancel(question->call);
}

static void fail_metrics(struct collector *collector, const struct question *question,
                         struct model_failure failure)
{
    if (is_own_timeout(collector, question, failure)) return;

    handle_failure(collector, question, failure);
    /* Fail the status request with the same connection error, which gRPC would report only as a timeout. */
    const struct model_member *member = model_member_by_serial(collector->model, question->serial);
    if (failure_is_of_connection(failure.trouble) && member != NULL && member->metrics_endpoint[0] == 0)
        cancel_status(collector, question->serial, failure);
}

static struct scraper *find_scraper(const struct collector *collector, uint64_t serial)
{
    struct scraper *scraper;
    LIST_FOREACH (scraper, &collector->scrapers, all)
        if (scraper->serial == serial) break;
    return scraper;
}

static void on_probe_done(struct http1_client_request *request, const struct error *error)
{
    struct question *question = http1_client_request_context(request);
    struct model_failure failure = {question->trouble, buf_string(&question->connection)};
    if (!question->was_plain) {
        if (error == NULL && http1_client_request_status(request) == 200)
            failure = (struct model_failure){MODEL_TLS, WORDS_LACKS_TLS};
    } else if (error == NULL || strstr(error->text, "protocol version") != NULL) {
        failure = (struct model_failure){MODEL_TLS, WORDS_WANTS_TLS};
    } else if (strstr(error->text, "remote error: tls") != NULL) {
        failure = (struct model_failure){MODEL_TLS, WORDS_WANTS_CERTIFICATE};
    }
    if (!question->collector->closed) fail_metrics(question->collector, question, failure);
    question_free(question);
}

/* After a failed metrics request, probes whether only one side uses TLS, which also makes a port hang up. The
 * probe uses TLS if the request did not, and vice versa; it sends no certificate and verifies none. Returns
 * false, without probing, if a probe would tell no more than `error` does. */
static bool probe_tls(struct collector *collector, struct question *question, const struct error *error)
{
    static const struct http1_client_handler handler = {.on_done = on_probe_done};
    struct scraper *scraper = find_scraper(collector, question->serial);
    const struct model_member *member = model_member_by_serial(collector->model, question->serial);
    struct endpoint endpoint;
    bool has_hung_up = error->kind != ERROR_REFUSED && error->kind != ERROR_TIMEOUT &&
                       error->kind != ERROR_CANCELED && strstr(error->text, "dial ") == NULL;
    if (!has_hung_up || member == NULL || member->status.good || scraper == NULL) return false;
    if (!scraper->is_plain && failure_is_of_connection(failure_of_kind(error->kind))) return false;
    /* Probe with TLS 1.2. TLS 1.3 rejects a missing certificate only after the handshake, and that alert is
     * often lost. */
    const struct tls_config trusting = {.role = TLS_CLIENT, .skip_verify = true, .maximum = TLS_VERSION_1_2};
    if (collector->probe_tls == NULL) error_free(tls_new(&trusting, &collector->probe_tls));
    if (collector->probe_tls == NULL || !endpoint_parse(scraper->endpoint, &endpoint)) return false;
    const struct http1_client_config config = {.address = endpoint.address,
                                               .security = scraper->is_plain
                                                               ? tls_http1_security(collector->probe_tls)
                                                               : NULL,
                                               .connect_timeout = connect_timeout(collector)};
    if (scraper->probe == NULL) scraper->probe = http1_client_new(collector->loop, &config);
    endpoint_deinit(&endpoint);
    question->was_plain = scraper->is_plain;
    question->trouble = failure_of_kind(error->kind);
    buf_clear(&question->connection);
    buf_append_string(&question->connection, error->text);
    http1_client_request(scraper->probe,
                         &(struct http1_client_options){.method = "GET",
                                                        .target = "/version",
                                                        .deadline =
                                                            clock_monotonic() + connect_timeout(collector),
                                                        .gather_limit = METRICS_PAGE_MAX,
                                                        .handler = &handler,
                                                        .context = question});
    return true;
}

/* Fails a metrics request whose HTTP status is not 200. Go's HTTP server answers plain HTTP on a TLS port
 * with status 400, and only the body shows that the port needs TLS. */
static void fail_on_http_status(struct collector *collector, const struct question *question, int status,
                                struct bytes body)
{
    char why[64];
    snprintf(why, sizeof(why), WORDS_HTTP_STATUS " %d", status);
    if (status == 400 && bytes_contains(body, "HTTPS"))
        fail_metrics(collector, question, (struct model_failure){MODEL_TLS, WORDS_WANTS_TLS});
    else
        fail_metrics(collector, question, (struct model_failure){MODEL_OTHER_TROUBLE, why});
}

/* Handles a member's answer that it is still waiting for a quorum. Also fails the member's status request at
 * once, since that would only run into its deadline. */
static void handle_waiting(struct collector *collector, const struct question *question, struct bytes body)
{
    const struct model_failure failure = {MODEL_HANGS, WORDS_WAITS};
    struct arena *arena = arena_new();
    const Cetcdpb__Waiting *waiting =
        (const void *)message_unpack(&cetcdpb__waiting__descriptor, body, arena, NULL);
    struct question told = {.kind = ANSWER_STATUS, .serial = question->serial, .started = question->started};
    if (waiting != NULL && (waiting->report == NULL || !waiting->report->is_serving)) {
        handle_failure(collector, question, failure);
        handle_failure(collector, &told, failure);
        told.kind = ANSWER_WAITING;
        deliver(collector, &told, (struct answer){.message = &waiting->base});
        cancel_status(collector, question->serial, failure);
    }
    arena_free(arena);
}

static void on_metrics_done(struct http1_client_request *request, const struct error *error)
{
    struct question *question = http1_client_request_context(request);
    struct collector *collector = question->collector;
    int status = http1_client_request_status(request);
    if (!collector->closed && error != NULL) {
        if (probe_tls(collector, question, error)) return;
        fail_metrics(collector, question, (struct model_failure){failure_of_kind(error->kind), error->text});
    } else if (!collector->closed && question->is_waiting) {
        handle_waiting(collector, question, http1_client_request_body(request));
    } else if (!collector->closed && status != 200) {
        fail_on_http_status(collector, question, status, http1_client_request_body(request));
    } else if (!collector->closed) {
        struct buf page = {0};
        buf_append_bytes(&page, http1_client_request_body(request));
        buf_append_bytes(&page, buf_bytes(&question->connection));
        deliver(collector, question, (struct answer){.page = buf_bytes(&page)});
        buf_deinit(&page);
        collector_learn_access(collector);
    }
    question_free(question);
}

/* Adds the certificate's end and the clock's offset to the page, as metrics lines. The Date header is
 * truncated to whole seconds, so half a second is added on average. */
static void on_metrics_response(struct http1_client_request *request, int status,
                                const struct http_header *headers, size_t count)
{
    (void)status;
    struct question *question = http1_client_request_context(request);
    double half_way = ((double)clock_monotonic() - (double)question->started) / 2e9;
    double here = (double)clock_wall() / 1e9 - half_way;
    const struct validity validity = http1_client_certificate_validity(request);
    if (validity.ends != 0)
        buf_printf(&question->connection,
                   "\n" SCRAPE_CERTIFICATE_BEGINS " %lld\n" SCRAPE_CERTIFICATE_ENDS " %lld\n",
                   (long long)validity.begins, (long long)validity.ends);
    for (size_t i = 0; i < count; i++) {
        char text[64] = "";
        struct tm time = {.tm_year = 0};
        struct bytes value = headers[i].value;
        question->is_waiting |= bytes_equal(value, BYTES_LITERAL(EARLY_TYPE));
        if (!bytes_equal(headers[i].name, BYTES_LITERAL("date")) || value.size >= sizeof(text)) continue;
        bytes_copy(text, value);
        /* Compute no clock offset from a slow answer: it is unclear when the member read its clock. */
        if (half_way > 1 || strptime(text, "%a, %d %b %Y %H:%M:%S", &time) == NULL) continue;
        buf_printf(&question->connection, "\n" SCRAPE_CLOCK_AHEAD " %.1f\n",
                   (double)timegm(&time) + 0.5 - here);
    }
}

static const char *metrics_endpoint(const struct model_member *member)
{
    return member->metrics_endpoint[0] != 0 ? member->metrics_endpoint : member->endpoint;
}

static struct scraper *scraper_of(struct collector *collector, const struct model_member *member,
                                  const struct endpoint *endpoint)
{
    struct scraper *scraper = find_scraper(collector, member->serial);
    if (scraper != NULL && strcmp(scraper->endpoint, metrics_endpoint(member)) == 0) return scraper;
    if (scraper != NULL) scraper_free(scraper);

    struct tunnel_proxy proxy = route_proxy(collector->client, endpoint);
    struct http1_client_config config = {.address = endpoint->address,
                                         .proxy = &proxy,
                                         .security = client_http1_security(collector->client, endpoint->tls),
                                         .server_name = endpoint->server_name,
                                         .connect_timeout = connect_timeout(collector)};
    scraper = mem_zalloc(1, sizeof(*scraper));
    *scraper = (struct scraper){.serial = member->serial,
                                .endpoint = mem_strdup(metrics_endpoint(member)),
                                .http = http1_client_new(collector->loop, &config),
                                .is_plain = config.security == NULL,
                                .connect_timeout = config.connect_timeout,
                                .begun = clock_monotonic()};
    tunnel_proxy_deinit(&proxy);
    LIST_INSERT_HEAD(&collector->scrapers, scraper, all);
    return scraper;
}

bool collector_get(struct collector *collector, const struct model_member *member, const char *target,
                   const struct http1_client_handler *handler, void *context)
{
    struct endpoint endpoint;
    if (!endpoint_parse(metrics_endpoint(member), &endpoint)) return false;
    const struct http_header accept = {BYTES_LITERAL("Accept"),
                                       BYTES_LITERAL("text/plain, */*, " EARLY_TYPE)};
    struct http1_client_options options = {.method = "GET",
                                           .target = target,
                                           .headers = &accept,
                                           .header_count = 1,
                                           .deadline = collector_deadline(collector),
                                           .gather_limit = METRICS_PAGE_MAX,
                                           .handler = handler,
                                           .context = context};
    http1_client_request(scraper_of(collector, member, &endpoint)->http, &options);
    endpoint_deinit(&endpoint);
    return true;
}

static void ask_metrics(struct collector *collector, const struct model_member *member)
{
    static const struct http1_client_handler handler = {.on_response = on_metrics_response,
                                                        .on_done = on_metrics_done};
    if (find_question(collector, ANSWER_METRICS, member->serial) != NULL) return;
    struct question *question = question_new(collector, ANSWER_METRICS, member->serial);
    if (collector_get(collector, member, "/metrics", &handler, question))
        find_scraper(collector, member->serial)->asked = clock_monotonic();
    else
        question_free(question);
}

/* Requests the metrics of those members whose metrics were not requested in this round. */
static void ask_all_metrics(struct collector *collector)
{
    const struct model *model = collector->model;
    EACH_ROW (member, model) {
        const struct scraper *scraper = find_scraper(collector, member->serial);
        if (member->is_foreign || member->endpoint[0] == 0) continue;
        if (scraper == NULL || scraper->asked < collector->round_begun) ask_metrics(collector, member);
    }
}

static void on_metrics_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    ask_all_metrics(CONTAINER(timer, struct collector, metrics_timer));
}

/* Whether the scraper's connection seems to lead to another member, as can happen behind a load balancer. The
 * model ignores the metrics that come from there. */
static bool leads_to_other_member(const struct model_member *member, const struct scraper *scraper)
{
    return member->is_up && member->metrics.failures == 0 && member->metrics.answered < scraper->begun;
}

static bool should_reconnect(const struct collector *collector, const struct scraper *scraper)
{
    const struct model_member *member = model_member_by_serial(collector->model, scraper->serial);
    bool wants_samples =
        member->late_pages != 0 ||
        (collector->model->is_glance &&
         (model_same_endpoint(member->endpoint, member->client_url) || member->advertised.failures > 0));
    bool has_short_timeout =
        !member->metrics.good && scraper->connect_timeout < connect_timeout(collector) * 7 / 8;
    return (leads_to_other_member(member, scraper) || has_short_timeout || wants_samples ||
            clock_monotonic() - scraper->begun >= RECONNECT_PERIOD) &&
           find_question(collector, ANSWER_METRICS, scraper->serial) == NULL;
}

/* Closes the metrics connections to members that have left the model, and those that are due to be
 * reopened. */
static void drop_scrapers(struct collector *collector)
{
    struct scraper *scraper = LIST_FIRST(&collector->scrapers);
    while (scraper != NULL) {
        struct scraper *next = LIST_NEXT(scraper, all);
        if (model_member_by_serial(collector->model, scraper->serial) == NULL ||
            should_reconnect(collector, scraper))
            scraper_free(scraper);
        scraper = next;
    }
}

static void ask_member(struct collector *collector, const struct model_member *member)
{
    if (member->endpoint[0] == 0) return;
    ask(collector, ANSWER_STATUS, member->serial, member->endpoint, CLIENT_STATUS, &status_request.base);
    ask_details(collector, member);
    /* If the member did not answer last time, request its metrics at once: that request shows the reason
     * sooner than the status does. */
    if (!member->is_foreign && !member->status.good) ask_metrics(collector, member);
}

/* Until a member list is known, adds the peers that the local survey has found to the client's endpoints. The
 * client logs in only at its own endpoints, and the given ones may be down. */
static void log_in_at_peers(struct collector *collector)
{
    const struct model *model = collector->model;
    const char *endpoints[MODEL_MEMBERS_MAX];
    if (model->host == NULL || model->host->endpoint_count == 0 || model->member_list.answered != 0) return;

    for (size_t i = 0; i < model->member_count; i++) endpoints[i] = model->members[i]->endpoint;
    client_set_endpoints(collector->client, endpoints, model->member_count);
}

/* Cancels an overdue status request if the other members report their links to this member as cut. Timeouts
 * longer than usual are meant for slow members, and are not worth spending on an unreachable one. */
static void cancel_status_if_cut_off(struct collector *collector, const struct model_member *member)
{
    const struct model *model = collector->model;
    const struct question *status = find_question(collector, ANSWER_STATUS, member->serial);
    if (status == NULL || clock_monotonic() - status->started - status->delay.sum <= 2 * DEFAULT_CALL_TIMEOUT)
        return;

    bool is_lost = false;
    EACH_ROW (other, model) {
        enum link_state state = link_of(model, other, member).state;
        if (link_carries(state)) return;
        is_lost |= state == LINK_CUT;
    }
    if (is_lost)
        cancel_status(collector, member->serial, (struct model_failure){MODEL_HANGS, "no answer in time"});
}

void collector_round(struct collector *collector)
{
    struct model *model = collector->model;
    collector->round_begun = clock_monotonic();
    loop_timer_set(collector->loop, &collector->metrics_timer, collector->round_begun + METRICS_DELAY_MAX);
    collector->rounds_refused <<= 1;
    drop_scrapers(collector);
    EACH_ROW (member, model) cancel_status_if_cut_off(collector, member);
    finish_traffic(collector);
    log_in_at_peers(collector);
    client_connect_now(collector->client);
    collector_learn_access(collector);
    watch_login(collector);
    EACH_ROW (member, model) ask_member(collector, member);
    ask_cluster(collector);
    ask_advertised(collector);
    ask_hashes(collector);
    ask_usage(collector);
}

void collector_read(struct collector *collector)
{
    EACH_ROW (member, collector->model) {
        struct scraper *scraper = find_scraper(collector, member->serial);
        ask_read(collector, member);
        if (scraper == NULL || member->has_metrics || !leads_to_other_member(member, scraper) ||
            !should_reconnect(collector, scraper))
            continue;
        scraper_free(scraper);
        ask_metrics(collector, member);
    }
}
