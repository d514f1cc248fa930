/* Measures the network links to the other members, and exchanges reports of problems
 * (server/conditions/conditions.h) once a second with those that run cetcd. So a diagnosis can get the last report
 * of a member that it cannot reach. */
#include "server/peer/peer_internal.h"

#include "api/message.h"
#include "base/container.h"
#include "base/log_code.h"
#include "base/secret.h"
#include "net/proxy_environment.h"
#include "server/conditions/conditions.h"
#include "server/conditions/tcp_counters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define INTERVAL SECOND
/* How long to wait after a link has changed before measuring it, so that all its streams open or close
 * first. */
#define CHANGE_DELAY         (20 * MILLISECOND)
#define REPORT_TIMEOUT       (3 * SECOND)
#define FINAL_REPORT_TIMEOUT (300 * MILLISECOND)
#define OUTAGE_SILENCE       (4 * SECOND)         /* a link that is silent for this long counts as cut */
#define DECAY_TIME           (10.0 * SECOND)      /* time constant with which packet counts decay */
#define HANDSHAKE_PAUSE      (1500 * MILLISECOND) /* the least time between two tests of a link */
#define HANDSHAKE_TIMEOUT    (5 * SECOND)

/* ---- testing a link with a new connection ---- */

static void on_handshake_done(struct http1_client_request *request, const struct error *error)
{
    struct peer *peer = http1_client_request_context(request);
    struct peer_handshake *handshake = &peer->link_state.handshake;
    if (handshake->client == NULL) return; /* canceled by close_handshake */
    /* The peer shows its certificate even if it then refuses ours. */
    peer_trust_note_test(peer, PEER_AS_SERVER, http1_client_transport(request));
    handshake->tested_at = handshake->begun;
    snprintf(handshake->error, sizeof(handshake->error), "%s", error != NULL ? error->text : "");
    if (error == NULL && http1_client_request_status(request) != 200)
        snprintf(handshake->error, sizeof(handshake->error),
                 "that is no peer port: it answered with status %d", http1_client_request_status(request));
    peer_conditions_measure_soon(peer->peers);
}

static void close_handshake(struct peer_handshake *handshake)
{
    struct http1_client *client = handshake->client;
    handshake->client = NULL;
    http1_client_free(client);
}

/* Tests the link to the peer with a new connection, if a test is wanted. As after a restart, the name is
 * looked up again, and both sides use their current TLS files. The test sends a request, because in TLS 1.3 a
 * client learns only from the response that its certificate was refused. */
static void test_link(struct peer *peer, bool is_requested, int64_t now)
{
    static const struct http1_client_handler handler = {.on_done = on_handshake_done};
    struct peer_handshake *handshake = &peer->link_state.handshake;
    if (handshake->client != NULL && !http1_client_is_idle(handshake->client)) return;
    close_handshake(handshake);

    bool wants_test_back =
        peer->accepts_batched_renewals && peer_trust_needs_removed_ca(peer, PEER_AS_CLIENT);
    bool is_wanted = is_requested || handshake->is_owed || wants_test_back ||
                     peer_trust_needs_removed_ca(peer, PEER_AS_SERVER);
    if (!is_wanted || !peer->readers[PEER_STREAM_MESSAGE].attached ||
        now - handshake->begun < HANDSHAKE_PAUSE)
        return;

    const struct http_header headers[] = {{.name = BYTES_LITERAL(PEER_TEST_HEADER),
                                           .value = bytes_from_string(peer->peers->member_id_text)},
                                          {.name = BYTES_LITERAL(PEER_TEST_BACK_HEADER),
                                           .value = BYTES_LITERAL("1")}};
    size_t header_count = wants_test_back ? 2 : 1;
    handshake->is_owed = false;
    handshake->begun = now;
    handshake->client = peer_client(peer, peer->url);
    const struct http1_client_options request = {.method = "GET",
                                                 .target = "/raft/probing",
                                                 .headers = headers,
                                                 .header_count =
                                                     peer->accepts_batched_renewals ? header_count : 0,
                                                 .deadline = now + HANDSHAKE_TIMEOUT,
                                                 .handler = &handler,
                                                 .context = peer};
    if (handshake->client != NULL) http1_client_request(handshake->client, &request);
}

/* Adds to `entry` the age and result of the newest connection to the peer, which is either the last test or
 * the message stream. */
static void report_handshake(struct peer *peer, int64_t now, Cetcdpb__Link *entry)
{
    struct peer_handshake *handshake = &peer->link_state.handshake;
    const struct peer_reader *stream = &peer->readers[PEER_STREAM_MESSAGE];
    if (!stream->attached) return;
    bool is_tested = handshake->tested_at > stream->attached_at;
    entry->handshake_age =
        conditions_milliseconds(now + MILLISECOND - (is_tested ? handshake->tested_at : stream->attached_at));
    if (is_tested) entry->handshake_error = handshake->error;
}

/* ---- measuring links ---- */

/* Adds the TCP counters of one stream to the link. They distinguish a bad network from a stuck process, because a
 * host still acknowledges packets for a process that does not run. */
static void read_socket(struct peer_link *link, const struct peer_writer *writer, int64_t now,
                        Cetcdpb__Link *entry)
{
    struct tcp_counters info;
    struct peer_socket *last = &link->sockets[writer->stream];
    int socket = writer->exchange == NULL ? -1 : transport_socket(http_exchange_transport(writer->exchange));
    if (socket < 0 || !tcp_counters_read(socket, &info)) return;
    link->packets += info.packets - last->packets;
    link->packets_lost += info.packets_lost - last->packets_lost;
    last->packets = info.packets;
    last->packets_lost = info.packets_lost;
    if (!info.is_retransmitting) last->answered_at = now;
    uint32_t unanswered = conditions_milliseconds(now - last->answered_at);
    if (unanswered > entry->unacknowledged) entry->unacknowledged = unanswered;
    if (writer->stream == PEER_STREAM_MESSAGE) entry->round_trip_us = info.round_trip_us;
}

/* Returns the address of the proxy through which the peer is reached, or "" if there is none. */
static char *proxy_to(const struct peer *peer, struct arena *arena)
{
    struct cluster_url url;
    const char *text = peer->urls.count == 0 ? "" : peer->urls.items[peer->url % peer->urls.count];
    struct error *error = cluster_url_parse(bytes_from_string(text), &url);
    char *address = error == NULL ? cluster_url_address(&url) : NULL;
    struct tunnel_proxy proxy = {.kind = TUNNEL_NONE};
    if (address != NULL) proxy = proxy_for(address, strncmp(text, "https:", 6) == 0);
    char *entry = arena_printf(arena, "%s", proxy.kind == TUNNEL_NONE ? "" : proxy.address);
    tunnel_proxy_deinit(&proxy);
    error_free(error);
    free(address);
    return entry;
}

static Cetcdpb__Link *measure(struct peer *peer, int64_t now, struct arena *arena)
{
    struct peer_link *link = &peer->link_state;
    Cetcdpb__Link *entry = (Cetcdpb__Link *)message_new(&cetcdpb__link__descriptor, arena);
    if (link->begun == 0) link->begun = link->measured_at = now;
    double decay = DECAY_TIME / (DECAY_TIME + (double)(now - link->measured_at));
    link->packets *= decay;
    link->packets_lost *= decay;
    link->measured_at = now;

    for (size_t i = 0; i < PEER_STREAMS; i++) read_socket(link, &peer->writers[i], now, entry);
    /* Use the lower of two round-trip times, since both overestimate: the kernel's includes delayed ACKs, and
     * a request's includes the peer's processing time. */
    int64_t request = link->round_trip != 0 ? link->round_trip : peer->prober.smoothed;
    if (request != 0 && request / MICROSECOND < entry->round_trip_us)
        entry->round_trip_us = (uint32_t)(request / MICROSECOND);

    entry->peer = peer->id;
    entry->age = conditions_milliseconds(now - link->begun);
    entry->silence =
        conditions_milliseconds(now - (link->heard_at > link->begun ? link->heard_at : link->begun));
    /* Forget the losses during an outage: they say nothing about the link once it is back. */
    if (entry->silence * MILLISECOND >= OUTAGE_SILENCE) link->packets = link->packets_lost = 0;
    entry->packets = (uint32_t)(link->packets + 0.5);
    entry->packets_lost = (uint32_t)(link->packets_lost + 0.5);

    report_handshake(peer, now, entry);
    entry->dial_error = link->dial_error[0] != 0 ? link->dial_error : link->move_error;
    if (entry->dial_error[0] != 0) entry->proxy = proxy_to(peer, arena);
    if (peer->writers[PEER_STREAM_MESSAGE].exchange == NULL)
        entry->send_error =
            arena_printf(arena, "%s", link->send_error[0] ? link->send_error : "it has not connected");
    return entry;
}

/* ---- sending reports ---- */

static void post_report(struct http1_client *client, const char *cluster_id, struct bytes report,
                        int64_t deadline, const struct http1_client_handler *handler, void *context)
{
    const struct http_header header = {.name = BYTES_LITERAL("X-Etcd-Cluster-Id"),
                                       .value = bytes_from_string(cluster_id)};
    http1_client_request(client, &(const struct http1_client_options){.method = "POST",
                                                                      .target = PEER_CONDITIONS_PATH,
                                                                      .headers = &header,
                                                                      .header_count = 1,
                                                                      .body = report,
                                                                      .deadline = deadline,
                                                                      .handler = handler,
                                                                      .context = context});
}

static void on_report_sent(struct http1_client_request *request, const struct error *error)
{
    struct peer_link *link = http1_client_request_context(request);
    link->has_failed = error != NULL;
    link->has_moved &= link->has_failed;
    snprintf(link->move_error, sizeof(link->move_error), "%s", link->has_moved ? error->text : "");
    link->round_trip = error == NULL ? clock_monotonic() - link->report_sent_at : 0;
}

static void send_report(struct peer *peer, struct bytes report, int64_t now)
{
    static const struct http1_client_handler handler = {.on_done = on_report_sent};
    struct peer_link *link = &peer->link_state;
    if (link->client != NULL && !http1_client_is_idle(link->client)) return;
    if (link->has_failed) peer_conditions_stop(peer); /* reconnect: the peer's address may have changed */
    if (link->client == NULL) link->client = peer_client(peer, peer->url);
    if (link->client == NULL) return;
    link->report_sent_at = now;
    post_report(link->client, peer->peers->cluster_id_text, report, now + REPORT_TIMEOUT, &handler, link);
}

static bool accepts_reports(const struct peer *peer)
{
    return peer->accepts_batched_renewals && peer->readers[PEER_STREAM_MESSAGE].attached &&
           peer->urls.count > 0;
}

static void on_due(struct loop *loop, struct loop_timer *timer)
{
    struct peers *peers = CONTAINER(timer, struct peers, conditions);
    Cetcdpb__Link *links[CLUSTER_MEMBERS_MAX];
    struct arena *arena = arena_new();
    struct buf listeners = {0}, report = {0};
    struct peer *peer;
    size_t count = 0;
    int64_t now = clock_monotonic();
    bool wants_handshakes = conditions_take_handshake_request();

    conditions_set_fenced(peers_member_is_healing(peers));
    peer_trust_update(peers, now);
    LIST_FOREACH (peer, &peers->list, link) {
        test_link(peer, wants_handshakes, now);
        if (peer->has_streams && count < CLUSTER_MEMBERS_MAX) links[count++] = measure(peer, now, arena);
        if (accepts_reports(peer))
            buf_printf(&listeners, "%s%s", listeners.size > 0 ? "," : "",
                       peer->urls.items[peer->url % peer->urls.count]);
    }
    conditions_set_links(links, count, buf_string(&listeners));

    if (listeners.size > 0) message_pack(&report, &conditions_report(arena)->base);
    LIST_FOREACH (peer, &peers->list, link)
        if (accepts_reports(peer)) send_report(peer, buf_bytes(&report), now);
    peer_rules_send(peers, arena);

    buf_deinit(&report);
    buf_deinit(&listeners);
    arena_free(arena);
    loop_timer_set(loop, timer, now + INTERVAL);
}

void peer_conditions_measure_soon(struct peers *peers)
{
    int64_t soon = clock_monotonic() + CHANGE_DELAY;
    peers->conditions.run = on_due;
    if (peers->closed || (loop_timer_is_set(&peers->conditions) && peers->conditions.at <= soon)) return;
    loop_timer_set(peers->config.loop, &peers->conditions, soon);
}

void peer_conditions_stop(struct peer *peer)
{
    close_handshake(&peer->link_state.handshake);
    http1_client_free(peer->link_state.client);
    peer->link_state.client = NULL;
    peer->link_state.has_failed = false;
}

static void on_final_report_sent(struct http1_client_request *request, const struct error *error)
{
    (void)error;
    --*(size_t *)http1_client_request_context(request);
}

/* Whether enough file descriptors are free to create a loop. Running out of them may be the error that is being
 * reported. */
static bool has_descriptors(void)
{
    int spare[8];
    size_t count = 0;
    while (count < 8 && (spare[count] = dup(STDERR_FILENO)) >= 0) count++;
    for (size_t i = 0; i < count; i++) close(spare[i]);
    return count == 8;
}

/* Sends the final report on a temporary event loop, because the peer loop may be what has failed. If sending
 * a fatal error times out, the temporary loop is leaked, so that a hanging DNS lookup cannot delay the
 * exit. */
void peers_send_final_report(const char *urls, const struct transport_security *security, uint64_t cluster_id)
{
    static const struct http1_client_handler handler = {.on_done = on_final_report_sent};
    if (*urls == '\0' || !has_descriptors()) return;

    struct http1_client *clients[CLUSTER_MEMBERS_MAX];
    struct loop *loop = loop_new();
    struct arena *arena = arena_new();
    const Cetcdpb__Report *report = conditions_report(arena);
    struct buf packed = {0};
    char cluster[PEER_ID_SIZE], *rest = arena_printf(arena, "%s", urls);
    size_t count = 0, waiting = 0;
    int64_t deadline = clock_monotonic() + FINAL_REPORT_TIMEOUT;
    snprintf(cluster, sizeof(cluster), "%" PRIx64, cluster_id);
    message_pack(&packed, &report->base);

    while (rest != NULL && count < CLUSTER_MEMBERS_MAX) {
        clients[count] = peer_client_for(loop, strsep(&rest, ","), security, FINAL_REPORT_TIMEOUT);
        if (clients[count] == NULL) continue;
        waiting++;
        post_report(clients[count++], cluster, buf_bytes(&packed), deadline, &handler, &waiting);
    }

    while (waiting > 0 && clock_monotonic() < deadline) loop_run_once(loop, 10 * MILLISECOND);
    while (count > 0) http1_client_free(clients[--count]);
    if (report->last_words[0] == 0 || clock_monotonic() < deadline) loop_free(loop);
    buf_deinit(&packed);
    arena_free(arena);
}

/* ---- receiving reports ---- */

/* Returns the id of the member that sent a report, or 0. A report of a fatal error is matched by name, because its
 * sender may not know its id, or may run on another member's data. A member that has never started has no name yet.
 * If there is exactly one such member, it is taken as the sender of a report with no id and no matching name. */
static uint64_t sender_of(const struct peers *peers, const Cetcdpb__Report *report, struct bytes cluster_id)
{
    uint64_t sender = report->member_id;
    if (sender != 0 && !bytes_equal(cluster_id, bytes_from_string(peers->cluster_id_text))) return 0;
    if (report->last_words[0] == 0 || peers->cluster == NULL) return sender;

    size_t unnamed = 0;
    uint64_t added = 0;
    for (size_t i = 0; i < cluster_member_count(peers->cluster); i++) {
        const struct cluster_member *member = cluster_member_at(peers->cluster, i);
        if (!cluster_member_has_started(member)) {
            unnamed++;
            added = member->id;
        } else if (strcmp(member->name, report->name) == 0) {
            sender = member->id;
            if (sender == report->member_id) break;
        }
    }
    return sender == 0 && unnamed == 1 ? added : sender;
}

/* Masks secrets in a peer's report, because this member logs it and passes it on. */
static void mask_secrets(Cetcdpb__Report *report, struct arena *arena)
{
    report->last_words = secret_mask_foreign(arena, report->last_words);
    for (size_t i = 0; i < report->n_conditions; i++)
        report->conditions[i]->detail = secret_mask_foreign(arena, report->conditions[i]->detail);
}

/* Warns once if the sender runs a release before 0.8.0. Those never report their stored index. Later ones report none
 * only while they start or heal. */
static void check_release(struct peer *sender, const Cetcdpb__Report *report)
{
    enum { REPORTS_UNTIL_CERTAIN = 5 };
    bool lacks_index = report->is_serving && !report->is_fenced && report->stored_index == 0;
    sender->reports_without_index = lacks_index ? sender->reports_without_index + 1 : 0;
    if (sender->reports_without_index != REPORTS_UNTIL_CERTAIN) return;
    log_warn(sender->peers->logger, "another member runs a release of cetcd that is too old for this one",
             LOG_STRING("remote-peer-id", sender->id_text),
             LOG_STRING("error", "beside a release before 0.8.0, rules and large roles may come to differ; "
                                 "upgrade that member now"));
}

static void serve_report(struct http_exchange *exchange)
{
    const struct peers *peers = http_request(exchange)->context;
    struct bytes cluster_id = BYTES_EMPTY;
    http_request_header(exchange, "x-etcd-cluster-id", &cluster_id);
    Cetcdpb__Report *report =
        (Cetcdpb__Report *)message_unpack(&cetcdpb__report__descriptor, http_body(exchange),
                                          http_exchange_arena(exchange), NULL);
    if (report != NULL) report->member_id = sender_of(peers, report, cluster_id);

    if (report == NULL || !http_method_is(exchange, "POST")) {
        http_error(exchange, 400, "error unmarshalling request");
    } else if (peers_find(peers, report->member_id) == NULL) {
        http_error(exchange, 404, "error sender not found");
    } else {
        check_release(peers_find(peers, report->member_id), report);
        mask_secrets(report, http_exchange_arena(exchange));
        /* Also log the peer's fatal error. With authentication on and no quorum, nobody can log in to fetch
         * the report. */
        if (report->last_words[0] != 0)
            log_warn(peers->logger, "another member has stopped on an error",
                     LOG_HEX("remote-peer-id", report->member_id),
                     LOG_STRING("error", arena_printf(http_exchange_arena(exchange), "%.64s: %.400s",
                                                      report->name, report->last_words)),
                     LOG_CODE(PEER_ENDED));
        conditions_store_peer_report(report);
        http_respond(exchange, 204, NULL, BYTES_EMPTY);
    }
}

const struct http_handler peer_conditions_handler = {.on_end = serve_report,
                                                     .body_limit = CONDITIONS_REPORT_MAX};
