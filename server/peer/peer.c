#include "server/peer/peer_internal.h"

#include "base/container.h"
#include "base/log_code.h"
#include "cluster/url.h"
#include "net/proxy_environment.h"
#include "server/conditions/conditions.h"
#include "server/engine/rpc.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { BATCH_SHARES_MAX = 16 };

/* Received messages from one or more members, on their way to the node. */
struct peer_batch {
    struct engine_task task;
    struct peers *peers;
    struct raft_messages messages;
    struct peer_share {
        uint64_t id;
        size_t count;
        bool needs_view;        /* set by the node thread */
    } shares[BATCH_SHARES_MAX]; /* number of messages from each member */
    size_t share_count;
    size_t bytes;
    struct loop_task counted; /* subtracts them again after the node has processed them */
};

/* Other information about one member for the node. */
struct peer_report {
    struct engine_task task;
    uint64_t id;
    enum {
        REPORT_UNREACHABLE,
        REPORT_GONE,
        REPORT_SNAPSHOT_SENT,
        REPORT_SNAPSHOT_FAILED,
        REPORT_VERSION,
        REPORT_GREETING,
        REPORT_NEW_STREAM,
        REPORT_ACTIVE,
        REPORT_CONTEST
    } kind;
    int64_t since, election_timeout;
    uint64_t founding;
    bool takes_reports, has_overrides, is_contested;
    char version[PEER_VERSION_SIZE];
    struct version version_limit;
};

/* A changed cluster, sent by the node thread. */
struct membership {
    struct mail mail;
    struct cluster *cluster;
};

/* ---- queues ---- */

void peer_queue_put(struct peer_queue *queue, struct mail *mail)
{
    mail->next = NULL;
    if (queue->oldest == NULL) queue->end = &queue->oldest;
    *queue->end = mail;
    queue->end = &mail->next;
    queue->count++;
}

struct node_peer_message *peer_queue_take(struct peer_queue *queue)
{
    struct mail *mail = queue->oldest;
    if (mail == NULL) return NULL;
    queue->oldest = mail->next;
    queue->count--;
    return CONTAINER(mail, struct node_peer_message, mail);
}

void peer_message_free(struct node_peer_message *message)
{
    raft_message_deinit(&message->message);
    free(message);
}

void peer_queue_drop(struct peer_queue *queue)
{
    struct node_peer_message *message;
    while ((message = peer_queue_take(queue)) != NULL) peer_message_free(message);
}

/* ---- messages to the node ---- */

static void count_back(struct loop *loop, struct loop_task *task)
{
    struct peer_batch *batch = CONTAINER(task, struct peer_batch, counted);
    (void)loop;
    for (size_t i = 0; i < batch->share_count; i++) {
        struct peer *peer = peers_find(batch->peers, batch->shares[i].id);
        if (peer == NULL) continue;
        if (batch->shares[i].needs_view) peer_view_ask(peer);
        peer->receiving -=
            batch->shares[i].count < peer->receiving ? batch->shares[i].count : peer->receiving;
    }
    batch->peers->receiving_bytes -= batch->bytes;
    free(batch);
}

static void step_batch(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct peer_batch *batch = CONTAINER(task, struct peer_batch, task);
    (void)engine;
    /* Raft has logged why it refused a message. The sender could do nothing about it, so it is not told. */
    for (size_t i = 0; i < batch->messages.count; i++)
        error_free(node_message(node, &batch->messages.items[i]));
    raft_messages_deinit(&batch->messages);
    for (size_t i = 0; i < batch->share_count; i++)
        batch->shares[i].needs_view = node_needs_peer_view(node, batch->shares[i].id);
    batch->counted.run = count_back;
    loop_post(batch->peers->config.loop, &batch->counted);
}

static void post_batch(struct peers *peers, void (*post)(struct engine *engine, struct engine_task *task))
{
    struct peer_batch *batch = peers->batch;
    if (batch == NULL) return;
    peers->batch = NULL;
    post(peers->engine, &batch->task);
}

/* A read or a write passes the node of a member twice. Waking its thread each time would cost more than the
 * work. */
static void hand_in(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    post_batch(CONTAINER(deferred, struct peers, hand_in), engine_post_and_run);
}

/* Returns NULL if the batch already holds messages from too many members. */
static struct peer_share *share_of(struct peer_batch *batch, uint64_t id)
{
    for (size_t i = 0; i < batch->share_count; i++)
        if (batch->shares[i].id == id) return &batch->shares[i];
    if (batch->share_count == BATCH_SHARES_MAX) return NULL;
    batch->shares[batch->share_count] = (struct peer_share){.id = id};
    return &batch->shares[batch->share_count++];
}

static struct peer_share *share_in_batch(struct peers *peers, uint64_t id)
{
    struct peer_share *share = peers->batch == NULL ? NULL : share_of(peers->batch, id);
    if (share != NULL) return share;
    post_batch(peers, engine_post);
    peers->batch = mem_zalloc(1, sizeof(*peers->batch));
    peers->batch->peers = peers;
    peers->batch->task = (struct engine_task){.run = step_batch, .stand_in = engine_task_stands_in};
    return share_of(peers->batch, id);
}

bool peers_member_is_healing(const struct peers *peers)
{
    return peers->engine != NULL && !fitness_allows(engine_fitness(peers->engine), MAY_VOTE);
}

bool peers_must_stay_silent(const struct peers *peers)
{
    return peers_member_is_healing(peers) &&
           (peers->reached_at == 0 || loop_now(peers->config.loop) - peers->reached_at > PEER_REACHED_WITHIN);
}

void peer_receive(struct peer *peer, struct raft_message *message)
{
    struct peers *peers = peer->peers;
    if (peers_must_stay_silent(peers)) return;
    uint64_t size = raft_entries_payload_size(message->entries.items, message->entries.count);
    if (peer->receiving >= PEER_RECEIVE_MAX || peers->receiving_bytes + size > PEER_RECEIVE_BYTES_MAX) {
        metric_add(&peer->metrics->received_failures, 1);
        log_warn(peers->logger, "dropped Raft message since receiving buffer is full (overloaded network)",
                 LOG_HEX("local-member-id", peers->config.member_id), LOG_HEX("from", peer->id));
        return;
    }
    peer->link_state.heard_at = loop_now(peers->config.loop);
    share_in_batch(peers, peer->id)->count++;
    raft_messages_append(&peers->batch->messages, raft_message_take(message));
    peer->receiving++;
    peers->batch->bytes += size;
    peers->receiving_bytes += size;
    loop_defer(peers->config.loop, &peers->hand_in);
}

static void run_report(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct peer_report *report = CONTAINER(task, struct peer_report, task);
    (void)engine;
    switch (report->kind) {
    case REPORT_UNREACHABLE:
        node_peer_unreachable(node, report->id);
        break;
    case REPORT_GONE:
        node_peer_gone(node, report->id);
        break;
    case REPORT_SNAPSHOT_SENT:
    case REPORT_SNAPSHOT_FAILED:
        node_snapshot_reported(node, report->id, report->kind == REPORT_SNAPSHOT_SENT);
        break;
    case REPORT_VERSION:
        node_peer_version(node, report->id, report->version[0] == '\0' ? NULL : report->version);
        node_peer_version_limit(node, report->id, report->version_limit);
        break;
    case REPORT_GREETING:
        node_peer_election_timeout(node, report->id, report->election_timeout);
        node_peer_takes_reports(node, report->id, report->takes_reports);
        node_peer_has_overrides(node, report->id, report->has_overrides);
        node_peer_founding(node, report->id, report->founding);
        break;
    case REPORT_CONTEST:
        node_set_contested(node, report->is_contested);
        break;
    case REPORT_NEW_STREAM:
        node_peer_reconnected(node, report->id);
        break;
    case REPORT_ACTIVE:
        node_peer_active(node, report->id, report->since);
        break;
    }
    free(report);
}

static struct peer_report *report_new(uint64_t id, int kind)
{
    struct peer_report *report = mem_zalloc(1, sizeof(*report));
    report->task.run = run_report;
    report->id = id;
    report->kind = kind;
    return report;
}

void peer_report_unreachable(struct peer *peer)
{
    int64_t now = loop_now(peer->peers->config.loop);
    if (now - peer->reported_at < PEER_REPORT_INTERVAL || peer->peers->closed) return;
    peer->reported_at = now;
    engine_post(peer->peers->engine, &report_new(peer->id, REPORT_UNREACHABLE)->task);
}

void peer_report_gone(struct peer *peer)
{
    if (peer->peers->closed) return;
    post_batch(peer->peers, engine_post);
    engine_post(peer->peers->engine, &report_new(peer->id, REPORT_GONE)->task);
}

void peer_report_greeting(struct peer *peer, int64_t election_timeout, bool takes_reports, bool has_overrides,
                          uint64_t founding)
{
    if (peer->peers->closed) return;
    struct peer_report *report = report_new(peer->id, REPORT_GREETING);
    report->election_timeout = election_timeout;
    report->takes_reports = takes_reports;
    report->has_overrides = has_overrides;
    report->founding = founding;
    engine_post(peer->peers->engine, &report->task);
}

void peers_report_contest(struct peers *peers, bool is_contested)
{
    struct peer_report *report = report_new(RAFT_NONE, REPORT_CONTEST);
    report->is_contested = is_contested;
    engine_post(peers->engine, &report->task);
}

void peer_report_new_stream(struct peer *peer)
{
    if (peer->peers->closed) return;
    engine_post(peer->peers->engine, &report_new(peer->id, REPORT_NEW_STREAM)->task);
}

void peers_report_snapshot(struct peers *peers, uint64_t id, bool success)
{
    if (peers->closed) return;
    engine_post(peers->engine,
                &report_new(id, success ? REPORT_SNAPSHOT_SENT : REPORT_SNAPSHOT_FAILED)->task);
}

void peer_report_version(struct peer *peer, const char *version)
{
    if (peer->peers->closed) return;
    struct peer_report *report = report_new(peer->id, REPORT_VERSION);
    if (version != NULL) snprintf(report->version, sizeof(report->version), "%s", version);
    report->version_limit = peer->prober.version_limit;
    engine_post(peer->peers->engine, &report->task);
}

/* ---- one member ---- */

static void report_active(const struct peer *peer)
{
    if (peer->peers->closed) return;
    struct peer_report *report = report_new(peer->id, REPORT_ACTIVE);
    report->since = peer->active_since;
    engine_post(peer->peers->engine, &report->task);
}

bool peer_was_removed(const struct peer *peer)
{
    return loop_timer_is_set(&peer->leaving);
}

void peer_became_active(struct peer *peer, const char *why)
{
    if (peer->active_since != 0) return;
    peer->active_since = loop_now(peer->peers->config.loop);
    metric_set(&peer->metrics->active, 1);
    report_active(peer);
    peer_streams_resume(peer);
    peer_prober_probe_now(peer);
    log_info(peer->peers->logger, "peer became active", LOG_STRING("peer-id", peer->id_text),
             LOG_STRING("reason", why), LOG_CODE(PEER_UP));
}

void peer_became_inactive(struct peer *peer, const char *why)
{
    if (peer->active_since == 0) return;
    int64_t active_for = loop_now(peer->peers->config.loop) - peer->active_since;
    peer->active_since = 0;
    metric_set(&peer->metrics->active, 0);
    metric_add(&peer->metrics->disconnects, 1);
    report_active(peer);
    peer_prober_forget(peer);
    log_warn(peer->peers->logger, "peer became inactive (message send to peer failed)",
             LOG_STRING("peer-id", peer->id_text), LOG_DURATION("active-for", active_for),
             LOG_STRING("error", why), LOG_CODE(PEER_DOWN));
}

bool peers_lack_member(const struct peers *peers, uint64_t id)
{
    return peers->cluster != NULL && cluster_member(peers->cluster, peers->config.member_id) != NULL &&
           cluster_member(peers->cluster, id) == NULL;
}

void peer_url_failed(struct peer *peer, size_t url)
{
    if (peer->url == url && peer->urls.count > 0) peer->url = (peer->url + 1) % peer->urls.count;
}

struct http1_client *peer_client_for(struct loop *loop, const char *url,
                                     const struct transport_security *security, int64_t connect_timeout)
{
    struct cluster_url parts;
    struct error *error = cluster_url_parse(bytes_from_string(url), &parts);
    if (error != NULL) {
        error_free(error);
        return NULL;
    }
    bool is_secure = bytes_equal(parts.scheme, BYTES_LITERAL("https")) ||
                     bytes_equal(parts.scheme, BYTES_LITERAL("unixs"));
    if (is_secure && security == NULL) return NULL;
    char *address = cluster_url_address(&parts);
    /* The certificate behind unixs://HOST:PORT is that of HOST. */
    bool names_host = cluster_url_is_socket(&parts) && parts.port.size > 0;
    char *server_name = names_host ? mem_printf("%.*s", (int)parts.host.size, parts.host.data) : NULL;
    struct tunnel_proxy proxy = proxy_for(address, is_secure);
    struct http1_client_config config = {
        .address = address,
        .server_name = server_name,
        .proxy = &proxy,
        .proxy_security = security,
        .security = is_secure ? security : NULL,
        .connect_timeout = connect_timeout,
    };
    bool is_reachable = proxy.kind != TUNNEL_HTTPS || security != NULL;
    struct http1_client *client = is_reachable ? http1_client_new(loop, &config) : NULL;
    tunnel_proxy_deinit(&proxy);
    free(server_name);
    free(address);
    return client;
}

struct http1_client *peer_client(struct peer *peer, size_t url)
{
    const struct peers_config *config = &peer->peers->config;
    if (peer->urls.count == 0) return NULL;
    struct http1_client *client = peer_client_for(config->loop, peer->urls.items[url % peer->urls.count],
                                                  config->security, config->dial_timeout);
    if (client != NULL && config->local_address != NULL)
        http1_client_connect_from(client, config->local_address);
    return client;
}

size_t peer_headers(const struct peer *peer, struct http_header headers[PEER_HEADERS_MAX])
{
    const struct peers *peers = peer->peers;
    const struct {
        const char *name, *value;
    } rows[] = {
        {"X-Server-From", peers->member_id_text},
        {"X-Server-Version", peers->config.version},
        {"X-Min-Cluster-Version", "3.0.0"},
        {"X-Etcd-Cluster-Id", peers->cluster_id_text},
        {"X-PeerURLs", peers->own_urls_text},
        {PEER_FOUNDING_HEADER, peer_founding_text(peer)},
        {"X-Raft-To", peer->id_text},
    };
    size_t count = sizeof(rows) / sizeof(rows[0]);
    assert(count <= PEER_HEADERS_MAX);
    for (size_t i = 0; i < count; i++)
        headers[i] = (struct http_header){.name = bytes_from_string(rows[i].name),
                                          .value = bytes_from_string(rows[i].value)};
    return count;
}

void peer_check_for_removal(struct peer *peer, int status, const struct http_header *headers, size_t count)
{
    struct peers *peers = peer->peers;
    struct bytes cluster;
    /* A proxy that refuses the request has the same statuses. Only a member adds the cluster's id. */
    bool is_from_member = http_find_header(headers, count, "x-etcd-cluster-id", &cluster) &&
                          bytes_equal(cluster, bytes_from_string(peers->cluster_id_text));
    bool says_removed = status == 403 || status == 410;
    if (!is_from_member || !says_removed) return;

    if (peers->told_removed || peers->closed) return;
    peers->told_removed = true;
    log_error(peers->logger, "the member has been permanently removed from the cluster",
              LOG_HEX("local-member-id", peers->config.member_id), LOG_HEX("told-by", peer->id),
              LOG_STRING("hint", "if nobody removed it, that member was started with --force-new-cluster: "
                                 "keep this data directory, which may have newer writes"),
              LOG_CODE(REMOVED));
    peers->config.on_removed(peers->config.context);
}

static struct peer_metrics *metrics_of(struct peers *peers, uint64_t id)
{
    struct peer_metrics_entry *first = atomic_load(&peers->metrics);
    for (struct peer_metrics_entry *entry = first; entry != NULL; entry = entry->next)
        if (entry->metrics.id == id) return &entry->metrics;
    struct peer_metrics_entry *entry = mem_zalloc(1, sizeof(*entry));
    entry->metrics.id = id;
    /* 0.1 ms to 3.3 s in powers of two, like etcd's buckets */
    entry->metrics.round_trip.first = 100000;
    entry->metrics.round_trip.count = 16;
    for (size_t i = 0; i < 2; i++)
        entry->metrics.snapshots[i].duration = (struct metric_histogram)METRIC_HISTOGRAM(100000000, 10);
    entry->next = first;
    atomic_store(&peers->metrics, entry);
    return &entry->metrics;
}

static struct peer *add_peer(struct peers *peers, uint64_t id, const struct cluster_urls *urls)
{
    struct peer *peer = mem_zalloc(1, sizeof(*peer));
    peer->peers = peers;
    peer->id = id;
    peer->is_remote = true;
    snprintf(peer->id_text, sizeof(peer->id_text), "%" PRIx64, id);
    cluster_urls_copy(&peer->urls, urls);
    peer->metrics = metrics_of(peers, id);
    LIST_INSERT_HEAD(&peers->list, peer, link);
    peer_streams_init(peer);
    peer_pipeline_init(peer);
    peer_prober_init(peer);
    return peer;
}

static void start_peer(struct peer *peer)
{
    peer->is_remote = false;
    metric_set(&peer->metrics->known, 1);
    if (!peer->has_streams) peer_streams_start(peer);
    peer_prober_start(peer);
    log_info(peer->peers->logger, "started remote peer", LOG_STRING("remote-peer-id", peer->id_text),
             LOG_STRINGS("remote-peer-urls", (const char *const *)peer->urls.items, peer->urls.count));
}

static void stop_peer(struct peer *peer)
{
    peer->closing = true;
    loop_timer_clear(peer->peers->config.loop, &peer->leaving);
    peer_streams_stop(peer);
    peer_pipeline_stop(peer);
    peer_prober_stop(peer);
    peer_view_stop(peer);
    peer_liveness_stop(peer);
    peer_conditions_stop(peer);
    peer_trust_forget(peer);
    peer_rules_stop(peer);
    peer_forward_stop(peer);
    peer_sendings_stop(peer);
    metric_set(&peer->metrics->active, 0);
    log_info(peer->peers->logger, "stopped remote peer", LOG_STRING("remote-peer-id", peer->id_text));
    LIST_REMOVE(peer, link);
    cluster_urls_deinit(&peer->urls);
    free(peer);
}

static void on_leaving(struct loop *loop, struct loop_timer *timer)
{
    struct peer *peer = CONTAINER(timer, struct peer, leaving);
    (void)loop;
    peer_report_gone(peer); /* if it still leads, it has failed to hand over */
    stop_peer(peer);
}

static void peer_leaves(struct peer *peer)
{
    if (peer_was_removed(peer)) return;
    metric_set(&peer->metrics->known, 0);
    peer->leaving.run = on_leaving;
    loop_timer_set(peer->peers->config.loop, &peer->leaving, clock_monotonic() + PEER_LEAVING);
}

/* Another member may get the old address, so no client may keep it. Open streams stay: they were accepted by
 * this member. So do the pipeline's clients, which any other member refuses. */
static void update_peer(struct peer *peer, const struct cluster_urls *urls)
{
    if (cluster_urls_equal(&peer->urls, urls)) return;
    peer_conditions_stop(peer);
    peer_rules_stop(peer);
    peer->link_state.has_moved = true;
    cluster_urls_copy(&peer->urls, urls);
    peer->url = 0;
    peer_streams_retry_now(peer);
    peer_prober_moved(peer);
    peer_forward_stop(peer);
    log_info(peer->peers->logger, "updated remote peer", LOG_STRING("remote-peer-id", peer->id_text),
             LOG_STRINGS("updated-remote-peer-urls", (const char *const *)peer->urls.items, peer->urls.count),
             LOG_CODE(PEER_URL));
}

/* ---- all members ---- */

struct peer *peers_find(const struct peers *peers, uint64_t id)
{
    struct peer *peer;
    LIST_FOREACH (peer, &peers->list, link)
        if (peer->id == id) return peer;
    return NULL;
}

/* Tells triage which client URLs stop answering because their members were removed. The log already has a line for each. */
static void report_removals(const struct cluster *before, const struct cluster *after)
{
    for (size_t i = 0; i < cluster_member_count(before); i++) {
        const struct cluster_member *member = cluster_member_at(before, i);
        if (!cluster_is_removed(after, member->id)) continue;
        struct buf urls = {0};
        cluster_urls_join(&urls, &member->client_urls);
        log_warn(&conditions_unlogged, "a member was removed from the cluster",
                 LOG_HEX("remote-peer-id", member->id), LOG_BYTES("address", buf_bytes(&urls)));
        buf_deinit(&urls);
    }
}

static void take_membership(struct peers *peers, struct cluster *cluster)
{
    if (peers->cluster != NULL) report_removals(peers->cluster, cluster);
    cluster_free(peers->cluster);
    peers->cluster = cluster;
    for (struct peer *peer = LIST_FIRST(&peers->list); peer != NULL;) {
        struct peer *next = LIST_NEXT(peer, link);
        bool is_known = cluster_member(cluster, peer->id) != NULL;
        bool is_gone = !peer->is_remote || cluster_is_removed(cluster, peer->id);
        if (!is_known && is_gone) peer_leaves(peer);
        peer = next;
    }
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_member *member = cluster_member_at(cluster, i);
        struct peer *peer = peers_find(peers, member->id);
        if (member->id == peers->config.member_id) continue;
        if (peer == NULL) peer = add_peer(peers, member->id, &member->peer_urls);
        update_peer(peer, &member->peer_urls);
        if (peer->is_remote) start_peer(peer);
    }
    peer_rivals_review(peers);
}

void peers_join(struct peers *peers, uint64_t id, const struct cluster_urls *urls)
{
    peers_add_remote(peers, id, urls);
    struct peer *peer = peers_find(peers, id);
    if (peer != NULL) peer_streams_start(peer);
}

void peers_add_remote(struct peers *peers, uint64_t id, const struct cluster_urls *urls)
{
    size_t remotes = 0;
    struct peer *peer;
    if (id == RAFT_NONE || id == peers->config.member_id || urls->count == 0) return;
    if (peers->cluster != NULL && cluster_is_removed(peers->cluster, id)) return;
    peer = peers_find(peers, id);
    if (peer != NULL) {
        if (!peer->has_streams)
            update_peer(peer, urls); /* it has moved before we learned that it was added */
        return;
    }
    LIST_FOREACH (peer, &peers->list, link) remotes += peer->is_remote;
    if (remotes == PEER_REMOTES_MAX) return;
    peer = add_peer(peers, id, urls);
    log_info(peers->logger, "added remote peer", LOG_STRING("remote-peer-id", peer->id_text),
             LOG_STRINGS("remote-peer-urls", (const char *const *)peer->urls.items, peer->urls.count),
             LOG_CODE(PEER_URL));
}

/* ---- outgoing messages ---- */

static void send_one(struct peers *peers, struct node_peer_message *message)
{
    struct peer *peer = peers_find(peers, message->message.to);
    if (peer == NULL || peers_must_stay_silent(peers)) { /* the first: it was removed, or is not known yet */
        peer_message_free(message);
        return;
    }
    bool is_append = message->message.type == RAFT_APP;
    if (is_append && peer_writer_put(&peer->writers[PEER_STREAM_APPEND], message)) return;
    if (peer_writer_put(&peer->writers[PEER_STREAM_MESSAGE], message)) return;
    peer_pipeline_put(peer, message);
}

static void on_wake(struct loop *loop, struct loop_task *task)
{
    struct peers *peers = CONTAINER(task, struct peers, wake);
    (void)loop;
    atomic_store(&peers->woken, false); /* reset it first, so that later senders wake the loop again */
    for (struct mail *mail = mailbox_take(&peers->memberships); mail != NULL;) {
        struct membership *membership = CONTAINER(mail, struct membership, mail);
        mail = mail->next;
        if (peers->closed)
            cluster_free(membership->cluster);
        else
            take_membership(peers, membership->cluster);
        free(membership);
    }
    for (struct mail *mail = mailbox_take(&peers->outgoing); mail != NULL;) {
        struct node_peer_message *message = CONTAINER(mail, struct node_peer_message, mail);
        mail = mail->next;
        if (peers->closed)
            peer_message_free(message);
        else
            send_one(peers, message);
    }
    struct mail *recalls =
        mailbox_take(&peers->recalls); /* taken first: their requests are then in `questions` */
    for (struct mail *mail = mailbox_take(&peers->questions); mail != NULL;) {
        struct node_request *request = CONTAINER(mail, struct node_request, mail);
        mail = mail->next;
        if (request->roll_call.state == NODE_ROLL_CALL_WANTED)
            peer_roll_call(peers, request);
        else
            peer_forward(peers, request);
    }
    while (recalls != NULL) {
        struct rpc *rpc = CONTAINER(recalls, struct rpc, recalled);
        recalls = recalls->next;
        peer_forward_recall(rpc);
    }
    peer_forward_send(peers);
    for (struct mail *mail = mailbox_take(&peers->snapshots); mail != NULL;) {
        struct mail *next = mail->next;
        peer_sending_begin(peers, mail);
        mail = next;
    }
    struct peer *peer;
    LIST_FOREACH (peer, &peers->list, link)
        for (size_t i = 0; i < PEER_STREAMS; i++) peer_writer_pump(&peer->writers[i]);
}

/* ---- functions for any thread ---- */

/* Posts one wake-up for all mailboxes, unless one is already pending. */
void peers_wake(struct peers *peers)
{
    if (!atomic_exchange(&peers->woken, true)) loop_post(peers->config.loop, &peers->wake);
}

void peers_send(struct peers *peers, struct mail *messages)
{
    while (messages != NULL) {
        struct mail *next = messages->next;
        mailbox_put(&peers->outgoing, messages);
        messages = next;
    }
    peers_wake(peers);
}

void peers_set_membership(struct peers *peers, const struct cluster *cluster)
{
    struct membership *membership = mem_alloc(sizeof(*membership));
    membership->cluster = cluster_copy(cluster);
    mailbox_put(&peers->memberships, &membership->mail);
    peers_wake(peers);
}

/* The client has disconnected, so the request to the leader is canceled. If the leader has already received
 * it, it learns of this when the connection closes. Node thread. */
static void cancel_forwarded(void *context, struct rpc *rpc)
{
    struct peers *peers = context;
    mailbox_put(&peers->recalls, &rpc->recalled);
    peers_wake(peers);
}

void peers_ask(struct peers *peers, struct node_request *request)
{
    rpc_leaves(CONTAINER(request, struct rpc, request), cancel_forwarded, peers);
    mailbox_put(&peers->questions, &request->mail);
    peers_wake(peers);
}

void peers_visit_metrics(struct peers *peers, void (*visit)(void *context, struct peer_metrics *metrics),
                         void *context)
{
    for (struct peer_metrics_entry *entry = atomic_load(&peers->metrics); entry != NULL; entry = entry->next)
        visit(context, &entry->metrics);
}

/* ---- life cycle ---- */

static void on_alive(struct loop *loop, struct loop_timer *timer)
{
    struct peers *peers = CONTAINER(timer, struct peers, alive);
    struct peer *peer;
    int64_t now = clock_monotonic();
    LIST_FOREACH (peer, &peers->list, link) peer_streams_tick(peer, now);
    peer_rivals_review(peers);
    loop_timer_set(loop, timer, now + PEER_ALIVE_INTERVAL);
}

struct peers *peers_new(const struct peers_config *config)
{
    struct peers *peers = mem_zalloc(1, sizeof(*peers));
    struct buf urls = {0};
    peers->config = *config;
    peers->logger = config->logger;
    peers->rivals.started_at = clock_monotonic();
    rng_init(&peers->rng, config->member_id ^ (uint64_t)clock_wall());
    bool valid = version_parse(bytes_from_string(config->version), &peers->version);
    assert(valid); /* otherwise other members might fail to parse it */
    snprintf(peers->cluster_id_text, PEER_ID_SIZE, "%" PRIx64, config->cluster_id);
    snprintf(peers->member_id_text, PEER_ID_SIZE, "%" PRIx64, config->member_id);
    const char *passed_over = proxy_ignored_variable();
    if (passed_over != NULL)
        log_warn(peers->logger,
                 "connecting to members directly: a proxy URL must begin with http://, https:// or socks5://",
                 LOG_STRING("variable", passed_over));
    cluster_urls_join(&urls, config->own_urls);
    peers->own_urls_text = mem_strdup(buf_string(&urls));
    buf_deinit(&urls);
    LIST_INIT(&peers->list);
    mailbox_init(&peers->outgoing);
    mailbox_init(&peers->memberships);
    mailbox_init(&peers->questions);
    mailbox_init(&peers->recalls);
    mailbox_init(&peers->snapshots);
    LIST_INIT(&peers->sendings);
    LIST_INIT(&peers->receivings);
    TAILQ_INIT(&peers->forwards_waiting);
    TAILQ_INIT(&peers->forwards_pausing);
    peers->wake.run = on_wake;
    peers->hand_in.run = hand_in;
    peers->alive.run = on_alive;
    peer_handlers_router(&peers->router, peers);
    loop_timer_set(config->loop, &peers->alive, clock_monotonic() + PEER_ALIVE_INTERVAL);
    return peers;
}

void peers_set_engine(struct peers *peers, struct engine *engine)
{
    peers->engine = engine;
}

const struct http_router *peers_router(const struct peers *peers)
{
    return &peers->router;
}

void peers_close(struct peers *peers)
{
    assert(!peers->closed);
    post_batch(peers, engine_post);
    loop_defer_cancel(peers->config.loop, &peers->hand_in);
    peers->closed = true;
    loop_timer_clear(peers->config.loop, &peers->alive);
    loop_timer_clear(peers->config.loop, &peers->conditions);
    peer_forward_close(peers);
    peer_rounds_close(peers);
    while (!LIST_EMPTY(&peers->list)) stop_peer(LIST_FIRST(&peers->list));
    peer_receivings_stop(peers);
}

bool peers_are_busy(const struct peers *peers)
{
    return peers->helpers > 0;
}

void peers_free(struct peers *peers)
{
    if (peers == NULL) return;
    assert(LIST_EMPTY(&peers->list) && peers->batch == NULL);
    peers->closed = true;
    on_wake(peers->config.loop, &peers->wake);
    peer_receivings_free(peers);
    assert(peers->helpers == 0 && LIST_EMPTY(&peers->sendings));
    for (struct peer_metrics_entry *entry = peers->metrics; entry != NULL;) {
        struct peer_metrics_entry *next = entry->next;
        free(entry);
        entry = next;
    }
    cluster_free(peers->cluster);
    free(peers->own_urls_text);
    buf_deinit(&peers->scratch);
    free(peers);
}
