/* etcdserverpb.Watch. A session connects a gRPC stream on an I/O loop with a watch stream in the node.
 *
 *     client ─▶ call ─▶ session ─▶ node:  decoded requests, as tasks
 *     client ◀─ call ◀─ session ◀─ node:  watch messages through the session's mailbox, one wake-up per batch
 *
 * The node counts the bytes that it has passed on and pauses a stream when its window is full. The session
 * reports sent bytes to reopen the window. It delays these reports while the call has much unsent data, so a
 * client that does not read pauses only its own stream.
 *
 * While a report is outstanding, the node merges the revisions of busy watchers (watch/watch.h). Go clients accept
 * megabytes before they have decoded them, so flow control does not show that they are behind. The session therefore
 * also delays its report while writes outrun many of its watchers, by at most REPORT_DELAY.
 *
 * Events that are read from the store, for watchers that are behind, are paid from the client's allowance and wait
 * for it (server/rules/rate_limit.h). New events cost nothing.
 *
 * Many messages at once are spread over several turns of the loop, in both directions (message_budget.h).
 *
 * While a rule throttles a client's watches, its next requests wait, but not the events of its other watchers.
 *
 * While the member's disk hangs, a stream is refused at its first watch, if its client would open it at another member.
 * A stream that has watches stays, unless its client has said that it has other endpoints.
 *
 * A session outlives its call. It is freed once the node has closed the stream and no more messages can
 * arrive.
 */
#include "server/services/service.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "server/login/identity.h"
#include "server/rules/rate_limit.h"
#include "server/services/message_budget.h"
#include "server/services/turn_away.h"

#include <assert.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

enum {
    REQUEST_BYTES = 16,        /* the size of a short request, for estimating how many requests wait */
    REQUEST_ARENA_BYTES = 448, /* enough for a request's task and its decoded form */
    FEW_PARTS = 8,
    EVENTS_PER_MESSAGE = 16, /* every this many events count as one more message in the message budget */
};

#define DELAY_PER_MERGED_RESPONSE                                                                            \
    MILLISECOND /* how much each merged response delays the report of sent bytes */
#define REPORT_DELAY (20 * MILLISECOND)

struct sent {
    size_t bytes;
    int64_t events;
    int64_t merged; /* responses that span several revisions and had further responses queued behind them */
};

struct session {
    struct engine *engine;
    struct loop *loop;
    struct grpc_call *call;         /* loop thread; NULL once the call has ended */
    struct sent unreported;         /* loop thread; what was sent, but not yet reported to the node */
    bool reporting;                 /* loop thread; a report is on its way */
    struct sent report;             /* the contents of the report that is on its way */
    int64_t reported_at;            /* loop thread; when the last report left */
    struct loop_timer report_timer; /* loop thread; fires when a delayed report is due */
    int64_t full_since;   /* loop thread; when the connection's send buffer became full; 0: it is not full */
    uint64_t full_events; /* number of events in the response that filled the send buffer */

    struct watch_stream *stream; /* node thread */
    struct accounting_stream account;
    int64_t pending;           /* node thread; events that were passed on, but not reported as sent */
    metric_gauge *all_pending; /* the sum of `pending` over all sessions */
    struct mailbox messages;   /* struct watch_message, from the node to the loop */
    struct mail *taken, **end; /* loop thread; messages from the mailbox that were not sent yet */
    /* loop thread; waits for a turn to send `taken`, or to receive more requests */
    struct message_budget_waiter waiter;
    bool is_paused;    /* loop thread; receiving requests is paused */
    size_t reserved;   /* loop thread; requests that are already counted in the message budget */
    uint64_t requests; /* loop thread; number of requests received so far */
    struct loop_timer
        pace; /* loop thread; armed while requests are paused because a rule throttles the stream's watches */

    struct rate_limit rate_limit;
    struct loop_timer delay; /* loop thread; armed while the first message of `taken` waits for a throttle */

    /* loop thread; armed if the client has other endpoints, to look whether it should go there */
    struct loop_timer hang_check;

    struct engine_task open, delivered, close;
    struct loop_task wake, reported, closed;
};

struct request_task {
    struct engine_task task;
    struct session *session;
    struct arena *arena; /* owns the task, the decoded request and the identity's strings */
    struct node_identity identity;
    const void *request;
};

/* ---- node thread ---- */

static int64_t events_in(const struct watch_message *message)
{
    return message->kind == WATCH_EVENTS ? (int64_t)message->part_count : 0;
}

/* Adds to the counts of unsent events. Only the node's thread writes the gauge, so a plain store replaces an
 * atomic addition for each message. */
static void add_pending(struct session *session, int64_t events)
{
    session->pending += events;
    metric_set(session->all_pending, metric_gauge_read(session->all_pending) + events);
}

static void open_stream(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct session *session = CONTAINER(task, struct session, open);
    (void)engine;
    session->stream = node_watch_open(node, session);
    session->account.watches = session->stream;
    session->all_pending = &node_metrics(node)->pending_events;
    session->rate_limit.watches = session->stream;
}

static void run_request(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct request_task *request = CONTAINER(task, struct request_task, task);
    (void)engine;
    node_watch_request(node, request->session->stream, &request->identity, request->request);
    arena_free(request->arena);
}

static void report_delivered(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct session *session = CONTAINER(task, struct session, delivered);
    (void)engine;
    node_watch_delivered(node, session->stream, session->report.bytes);
    add_pending(session, -session->report.events);
    loop_post(session->loop, &session->reported);
}

static void close_stream(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct session *session = CONTAINER(task, struct session, close);
    (void)engine;
    accounting_stream_close(&session->account);
    node_watch_close(node, session->stream);
    add_pending(session, -session->pending);
    loop_post(session->loop, &session->closed);
}

void service_watch_on_message(void *context, struct watch_message *message)
{
    struct session *session = message->owner;
    (void)context;
    add_pending(session, events_in(message));
    accounting_stream_sent(&session->account, message);
    if (mailbox_put(&session->messages, &message->mail)) loop_post(session->loop, &session->wake);
}

/* ---- loop thread ---- */

/* Returns when to report the sent bytes to the node. Nothing waits for the report of a few events, so that
 * report is delayed, to save runs of the node. Many bytes are reported at once, before the window is full. */
static int64_t report_time(const struct session *session)
{
    int64_t latest = session->reported_at + REPORT_DELAY;
    if (session->unreported.events < WATCH_BACKLOG / 4 && session->unreported.bytes < GRPC_SEND_LOW)
        return latest;
    if (session->unreported.bytes >= GRPC_SEND_HIGH) return 0;
    int64_t paced = session->reported_at + session->unreported.merged * DELAY_PER_MERGED_RESPONSE;
    return paced < latest ? paced : latest;
}

static void report_when_sent(struct session *session)
{
    if (session->unreported.bytes == 0 || session->reporting || session->call == NULL) return;
    if (grpc_call_pending(session->call) >= GRPC_SEND_HIGH) return; /* on_writable will call this again */
    if (report_time(session) > loop_now(session->loop)) {
        loop_timer_set(session->loop, &session->report_timer, report_time(session));
        return;
    }
    loop_timer_clear(session->loop, &session->report_timer);
    session->reported_at = loop_now(session->loop);
    session->report = session->unreported;
    session->unreported = (struct sent){0};
    session->reporting = true;
    engine_post_from(session->engine, session->loop, &session->delivered);
}

static void on_report_time(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    report_when_sent(CONTAINER(timer, struct session, report_timer));
}

static void reported(struct loop *loop, struct loop_task *task)
{
    struct session *session = CONTAINER(task, struct session, reported);
    (void)loop;
    session->reporting = false;
    report_when_sent(session);
}

void service_watch_metrics_init(struct service_watch_metrics *metrics)
{
    const struct metric_histogram buckets = METRIC_HISTOGRAM(MILLISECOND, 14);
    metrics->answers = metrics->progress = metrics->events = metrics->per_event = buckets;
}

static void observe_events(const struct session *session, int64_t began, uint64_t events)
{
    const struct service_context *context = grpc_call_server_context(session->call);
    uint64_t took = (uint64_t)(clock_monotonic() - began);
    metric_observe(&context->watches->events, took);
    metric_observe(&context->watches->per_event, took / events);
}

static void observe(struct session *session, enum watch_message_kind kind, int64_t began, uint64_t events)
{
    if (session->call == NULL) return; /* the message ended the call */
    const struct service_context *context = grpc_call_server_context(session->call);
    if (kind != WATCH_EVENTS) {
        metric_observe(kind == WATCH_ANSWER ? &context->watches->answers : &context->watches->progress,
                       (uint64_t)(clock_monotonic() - began));
    } else if (grpc_call_pending(session->call) < GRPC_SEND_HIGH) {
        observe_events(session, began, events);
    } else if (session->full_since == 0) {
        session->full_since = began;
        session->full_events = events;
    }
}

/* Sends a response as one blob. For small events, copying them behind the head costs less than passing each
 * on separately. */
static void send_joined(struct grpc_call *call, const struct watch_message *message)
{
    struct blob *whole = blob_new(message->size);
    uint8_t *at = mempcpy(whole->data, message->head, message->head_size);
    for (size_t i = 0; i < message->part_count; i++)
        at = mempcpy(at, message->parts[i]->data, message->parts[i]->size);
    grpc_call_send_blob(call, whole);
}

static void send_shared(struct grpc_call *call, struct watch_message *message)
{
    struct grpc_part few[FEW_PARTS];
    struct grpc_part *parts =
        message->part_count < FEW_PARTS ? few : mem_alloc((message->part_count + 1) * sizeof(*parts));
    struct blob *head = blob_from(bytes_of(message->head, message->head_size));
    parts[0] = grpc_part_of_blob(head);
    for (size_t i = 0; i < message->part_count; i++) {
        parts[i + 1] = grpc_part_of_blob(message->parts[i]);
        message->parts[i] = NULL; /* the reference has moved to the part */
    }
    grpc_call_send(call, parts, message->part_count + 1);
    if (parts != few) free(parts);
}

static void send_message(struct session *session, struct watch_message *message)
{
    int64_t began = clock_monotonic();
    session->unreported.merged += message->is_merged && session->taken != NULL;
    if (message->size <= WATCH_SMALL_EVENT * message->part_count && message->size < GRPC_SEND_HIGH)
        send_joined(session->call, message);
    else
        send_shared(session->call, message);
    if (message->part_count >= EVENTS_PER_MESSAGE)
        message_budget_add(session->loop, message->part_count / EVENTS_PER_MESSAGE);
    session->unreported.bytes += message->size;
    session->unreported.events += events_in(message);
    observe(session, message->kind, began, message->part_count);
}

static void send_first(struct session *session)
{
    struct watch_message *message = CONTAINER(session->taken, struct watch_message, mail);
    session->taken = session->taken->next;
    if (session->call != NULL && message->overflow) /* clients resume their watches only after this code */
        grpc_call_fail(session->call, GRPC_UNAVAILABLE,
                       "watch stream: too many requests with unread responses");
    else if (session->call != NULL && message->is_revoked)
        grpc_call_fail(session->call, GRPC_UNAVAILABLE,
                       "watch stream: its user is unknown or has lost a permission; log in and watch again");
    else if (session->call != NULL && message->is_aborted)
        service_refuse(session->call, API_ERROR_UNFIT);
    else if (session->call != NULL)
        send_message(session, message);
    watch_message_free(message);
}

/* Charges the first queued message to the client's allowance, if its events were read from the store. Returns
 * false if the message has to wait. Messages of a closed stream are charged too. */
static bool charge_first_message(struct session *session)
{
    const struct watch_message *message = CONTAINER(session->taken, struct watch_message, mail);
    if (!message->is_history) return true;
    bool may_wait = session->call != NULL && session->rate_limit.is_refusable;
    int64_t delay = rate_limit_charge(&session->rate_limit, message->size,
                                      may_wait ? CHARGE_UNLESS_IN_DEBT : CHARGE_ALWAYS);
    if (delay > 0) loop_timer_set(session->loop, &session->delay, clock_monotonic() + delay);
    return delay == 0;
}

/* Applies a throttle's delay on creating watchers, normally by pausing the stream's requests. Returns false
 * if the first queued message has to wait instead. That happens to the answer to a stream's only request,
 * because a client may open a new stream for each watch. */
static bool throttle_first_message(struct session *session)
{
    const struct watch_message *message = CONTAINER(session->taken, struct watch_message, mail);
    if (session->call == NULL || message->kind != WATCH_ANSWER) return true;
    int64_t delay = rate_limit_take_watch_wait(&session->rate_limit);
    if (delay <= 0) return true;

    if (session->requests == 1) {
        loop_timer_set(session->loop, &session->delay, clock_monotonic() + delay);
        return false;
    }
    session->is_paused = true;
    grpc_call_pause(session->call);
    int64_t until = clock_monotonic() + delay;
    if (!loop_timer_is_set(&session->pace) || session->pace.at < until)
        loop_timer_set(session->loop, &session->pace, until);
    return true;
}

static void send_messages(struct session *session)
{
    while (session->taken != NULL && !loop_timer_is_set(&session->delay)) {
        if (!message_budget_spend(session->loop)) {
            message_budget_wait(session->loop, &session->waiter);
            break;
        }
        if (throttle_first_message(session) && charge_first_message(session)) send_first(session);
    }
    report_when_sent(session);
}

static void on_delay_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    send_messages(CONTAINER(timer, struct session, delay));
}

/* Moves the mailbox's messages to `taken`, and sends them. Only the `wake` task may empty the mailbox,
 * because the next message then posts that task again. */
static void take_messages(struct loop *loop, struct loop_task *task)
{
    struct session *session = CONTAINER(task, struct session, wake);
    (void)loop;
    if (session->taken == NULL) session->end = &session->taken;
    *session->end = mailbox_take(&session->messages);
    while (*session->end != NULL) session->end = &(*session->end)->next;
    if (!session->waiter.waits) send_messages(session);
}

static void on_budget_turn(struct message_budget_waiter *waiter)
{
    struct session *session = CONTAINER(waiter, struct session, waiter);
    send_messages(session);
    if (session->call == NULL || !session->is_paused || loop_timer_is_set(&session->pace)) return;
    session->is_paused = false;
    session->reserved = message_budget_reserve(session->loop, grpc_call_held(session->call) / REQUEST_BYTES);
    grpc_call_resume(session->call);
}

static void on_pace_over(struct loop *loop, struct loop_timer *timer)
{
    message_budget_wait(loop, &CONTAINER(timer, struct session, pace)->waiter);
}

static void closed(struct loop *loop, struct loop_task *task)
{
    struct session *session = CONTAINER(task, struct session, closed);
    take_messages(loop, &session->wake);
    message_budget_cancel(&session->waiter);
    loop_timer_clear(loop, &session->delay);
    loop_timer_clear(loop, &session->pace);
    loop_timer_clear(loop, &session->report_timer);
    while (session->taken != NULL && charge_first_message(session)) send_first(session);
    accounting_stream_deinit(&session->account);
    free(session);
}

static bool watches_hang(const struct session *session)
{
    return metric_gauge_read(&engine_node_metrics(session->engine)->watches_hang) != 0;
}

/* Only our own client says so, and with it the proxy. */
static bool has_other_endpoints(const struct grpc_call *call)
{
    struct bytes value;
    return !grpc_call_is_for_another(call) && grpc_call_metadata(call, "has-other-endpoints", &value);
}

static void check_for_hang_later(struct session *session)
{
    const struct service_context *context = grpc_call_server_context(session->call);
    loop_timer_set(session->loop, &session->hang_check, clock_monotonic() + context->election_timeout);
}

static void on_hang_check(struct loop *loop, struct loop_timer *timer)
{
    struct session *session = CONTAINER(timer, struct session, hang_check);
    (void)loop;
    if (watches_hang(session))
        turn_away(session->call);
    else
        check_for_hang_later(session);
}

/* Whether a request for a new watch should end the stream. A client that may have no other endpoint keeps a stream that
 * has watches, because resuming them is not free: Go's client may get an event from before a watch began. */
static bool refuses_new_watch(const struct session *session)
{
    if (!watches_hang(session)) return false;
    if (has_other_endpoints(session->call)) return true;
    return session->requests == 0 && turn_away_watch_may_move(session->call);
}

static void on_open(struct grpc_call *call)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct session *session = mem_zalloc(1, sizeof(*session));
    session->engine = context->engine;
    session->loop = grpc_call_loop(call);
    session->call = call;
    mailbox_init(&session->messages);
    session->open.run = open_stream;
    session->delivered.run = report_delivered;
    session->close.run = close_stream;
    session->wake.run = take_messages;
    session->waiter.run = on_budget_turn;
    session->reported.run = reported;
    session->closed.run = closed;
    session->delay.run = on_delay_over;
    session->pace.run = on_pace_over;
    session->report_timer.run = on_report_time;
    session->hang_check.run = on_hang_check;
    if (has_other_endpoints(call)) check_for_hang_later(session);
    accounting_stream_init(&session->account, context->accounting, call);
    rate_limit_open_stream(&session->rate_limit, context->rules, call);
    grpc_call_set_context(call, session);
    engine_post_from(session->engine, session->loop, &session->open);
}

static void count_request(struct session *session)
{
    session->requests++;
    if (session->reserved > 0) session->reserved--;
    if (session->reserved > 0 || message_budget_spend(session->loop)) return;
    session->is_paused = true;
    grpc_call_pause(session->call);
    message_budget_wait(session->loop, &session->waiter);
}

static void on_message(struct grpc_call *call, struct bytes message)
{
    struct session *session = grpc_call_context(call);
    struct arena *arena = arena_new_sized(REQUEST_ARENA_BYTES);
    struct bytes copy = arena_copy(arena, message);
    const Etcdserverpb__WatchRequest *decoded =
        service_decode_into(call, arena, &etcdserverpb__watch_request__descriptor, copy);
    if (decoded == NULL) {
        arena_free(arena);
        return;
    }
    bool creates = decoded->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    if (creates && refuses_new_watch(session)) {
        arena_free(arena);
        turn_away(call);
        return;
    }

    struct request_task *request = arena_zalloc(arena, sizeof(*request));
    request->task.run = run_request;
    request->session = session;
    request->arena = arena;
    request->request = decoded;
    service_identify(call, arena, &request->identity);
    request->identity.origin.ticket = &session->rate_limit;
    request->identity.origin.stream = &session->account;
    engine_post_from(session->engine, session->loop, &request->task);
    count_request(session);
}

static void on_writable(struct grpc_call *call)
{
    struct session *session = grpc_call_context(call);
    if (session->full_since != 0) observe_events(session, session->full_since, session->full_events);
    session->full_since = 0;
    report_when_sent(session);
}

/* A half-close does not end a watch: events continue until the client resets the stream. */
static void on_close(struct grpc_call *call)
{
    struct session *session = grpc_call_context(call);
    session->call = NULL;
    loop_timer_clear(session->loop, &session->hang_check);
    rate_limit_close_stream(&session->rate_limit);
    engine_post_from(session->engine, session->loop, &session->close);
}

const struct service_method service_watch_methods[] = {
    {
        .id = API_METHOD_WATCH,
        .callbacks =
            {.on_open = on_open, .on_message = on_message, .on_writable = on_writable, .on_close = on_close},
    },
    {0},
};
