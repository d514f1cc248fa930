#include "tools/triage/collect/collect_internal.h"

#include "base/container.h"
#include "base/cstring.h"
#include "client/endpoint.h"
#include "tls/tls.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"

#include <assert.h>
#include <stdlib.h>

/* The longest that a round waits for the statuses and test reads before it requests the metrics. The metrics
 * come last because producing and parsing them takes time, which must not inflate the round trips of those
 * requests. */
#define METRICS_DELAY_MAX (50 * MILLISECOND)
/* The longest that test reads wait for the permission query, which tells them a key that they may read. */
#define ACCESS_QUERY_WAIT_MAX (500 * MILLISECOND)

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

struct collector *collector_new(struct loop *loop, struct client *client, struct model *model,
                                const struct collect_handler *handler)
{
    struct collector *collector = mem_zalloc(1, sizeof(*collector));
    *collector = (struct collector){.loop = loop,
                                    .client = client,
                                    .model = model,
                                    .handler = *handler,
                                    .metrics_timer.run = collector_on_metrics_timer,
                                    .probe_timer.run = collector_on_probe_timer,
                                    .delay_timer.run = collector_on_delay_timer};
    LIST_INIT(&collector->questions);
    LIST_INIT(&collector->scrapers);

    return collector;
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
        if (question->http != NULL) question_free(question);
    }
    collector_close_scrapers(collector);
}

void collector_free(struct collector *collector)
{
    if (collector == NULL) return;
    assert(collector->closed && LIST_EMPTY(&collector->questions));
    tls_free(collector->probe_tls);
    tls_free(collector->trusting_tls);
    free(collector);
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

void collector_release_reads(struct collector *collector)
{
    struct question *hold = collector->learning.hold;
    if (hold == NULL) return;
    collector->learning.hold = NULL;
    loop_timer_clear(collector->loop, &collector->learning.patience);

    hold->is_over = true;
    if (!collector->closed) {
        collector_read(collector);
        collector_ask_cluster(collector);
        if (!collector_waits_for_status(collector)) collector_ask_all_metrics(collector);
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

/* Until a member list is known, adds the peers that the local survey has found to the client's endpoints. The
 * client logs in only at its own endpoints, and the given ones may be down. */
static void log_in_at_peers(struct collector *collector)
{
    const struct model *model = collector->model;
    const char *endpoints[MODEL_MEMBERS_MAX];
    if (model->host == NULL || model->host->endpoint_count == 0 || model->member_list.answered != 0) return;

    size_t count = 0;
    EACH_ROW (member, model) endpoints[count++] = member->endpoint;
    client_set_endpoints(collector->client, endpoints, count);
}

/* Cancels an overdue status request if the other members report their links to this member as cut. Timeouts
 * longer than usual are meant for slow members, and are not worth spending on an unreachable one. */
static void cancel_status_if_cut_off(struct collector *collector, const struct model_member *member)
{
    const struct model *model = collector->model;
    const struct question *status = question_find(collector, ANSWER_STATUS, member->serial);
    if (status == NULL || clock_monotonic() - status->started - status->delay.sum <= 2 * DEFAULT_CALL_TIMEOUT)
        return;

    bool is_lost = false;
    EACH_ROW (other, model) {
        enum link_state state = link_of(model, other, member).state;
        if (link_carries(state)) return;
        is_lost |= state == LINK_CUT;
    }
    if (is_lost)
        collector_cancel_status(collector, member->serial,
                                (struct model_failure){MODEL_HANGS, "no answer in time"});
}

void collector_round(struct collector *collector)
{
    struct model *model = collector->model;
    collector->round_begun = clock_monotonic();
    loop_timer_set(collector->loop, &collector->metrics_timer, collector->round_begun + METRICS_DELAY_MAX);
    collector->rounds_refused <<= 1;
    collector_drop_scrapers(collector);
    EACH_ROW (member, model) cancel_status_if_cut_off(collector, member);
    collector_finish_traffic(collector);
    log_in_at_peers(collector);
    client_connect_now(collector->client);
    collector_learn_access(collector);
    watch_login(collector);
    EACH_ROW (member, model) collector_ask_member(collector, member);
    collector_ask_cluster(collector);
    collector_ask_advertised(collector);
    collector_ask_hashes(collector);
    collector_ask_usage(collector);
}

void collector_read(struct collector *collector)
{
    EACH_ROW (member, collector->model) {
        collector_ask_read(collector, member);
        collector_redirect_metrics(collector, member);
    }
}
