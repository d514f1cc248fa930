/* Streams between members. A message from A to B travels in the response body of a GET that B has sent to A.
 * So each member opens two streams to every other member for reading, and writes to the streams that others
 * open.
 *
 * While a member seems to be down, only the stream of messages tries to reach it, and the stream of appends waits for the
 * result. Nobody tries to reach a member that has been removed. */
#include "server/peer/peer_internal.h"

#include "base/container.h"
#include "base/log_code.h"
#include "base/text.h"
#include "server/rules/rules.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PIECE_SIZE = 64 * 1024 };

static const char *const stream_names[PEER_STREAMS] = {
    [PEER_STREAM_MESSAGE] = "stream Message",
    [PEER_STREAM_APPEND] = "stream MsgApp v2",
};
static const char *const stream_paths[PEER_STREAMS] = {
    [PEER_STREAM_MESSAGE] = "/raft/stream/message/",
    [PEER_STREAM_APPEND] = "/raft/stream/msgapp/",
};

/* A member that rejects connections may still run, and only its port or a proxy in front of it has failed. Then the
 * streams that it has opened stay, and its messages come in POSTs. If those pass a proxy too, its client port still answers. */
void peer_streams_report_if_dead(struct peer *peer)
{
    if (!peer->rejects || peer->liveness.state != PEER_LIVENESS_DEAD) return;
    /* Only these two are busy enough to notice at once that they are broken. */
    if (peer->readers[PEER_STREAM_MESSAGE].attached || peer->writers[PEER_STREAM_MESSAGE].exchange != NULL)
        return;
    peer->rejects = false;
    peer_report_gone(peer);
}

/* ---- writers ---- */

static void writer_detach(struct peer_writer *writer)
{
    struct http_exchange *exchange = writer->exchange;
    writer->exchange = NULL;
    peer_queue_drop(&writer->queue);
    peer_codec_deinit(&writer->codec);
    http_exchange_set_context(exchange, NULL);
    http_exchange_unref(exchange);
}

void peer_writer_attach(struct peer_writer *writer, struct http_exchange *exchange)
{
    struct peer *peer = writer->peer;
    struct peers *peers = peer->peers;
    if (writer->exchange != NULL) {
        http_end(writer->exchange);
        writer_detach(writer);
        log_warn(peers->logger, "closed TCP streaming connection with remote peer",
                 LOG_STRING("stream-writer-type", stream_names[writer->stream]),
                 LOG_STRING("remote-peer-id", peer->id_text));
    }
    writer->exchange = http_exchange_ref(exchange);
    writer->founding = peer_founding_of_request(exchange);
    http_exchange_set_context(exchange, writer);
    peer_trust_note_stream(peer, PEER_AS_CLIENT, http_exchange_transport(exchange));
    peer_codec_init(&writer->codec, writer->stream, peers->config.member_id, peer->id);
    http_add_header(exchange, PEER_RENEWALS_HEADER, "1");
    http_add_header(exchange, PEER_REPORTS_HEADER, "1");
    http_add_header(exchange, PEER_RULES_HEADER,
                    peers->config.rules != NULL && rules_were_ever_set(peers->config.rules) ? "1" : "0");
    char timeout[PEER_ID_SIZE];
    snprintf(timeout, sizeof(timeout), "%" PRIx64, (uint64_t)(peers->config.election_timeout / MILLISECOND));
    http_add_header(exchange, PEER_ELECTION_HEADER, timeout);
    http_begin(exchange, 200, NULL);
    peer_became_active(peer, stream_names[writer->stream]);
    peer_streams_retry_now(peer);
    peer_prober_probe_now(peer);
    peer->link_state.sockets[writer->stream] = (struct peer_socket){.answered_at = clock_monotonic()};
    peer_conditions_measure_soon(peers);
    log_info(peers->logger, "established TCP streaming connection with remote peer",
             LOG_STRING("stream-writer-type", stream_names[writer->stream]),
             LOG_STRING("local-member-id", peers->member_id_text),
             LOG_STRING("remote-peer-id", peer->id_text));
}

static void writer_lost(struct peer_writer *writer, const char *why)
{
    struct peer *peer = writer->peer;
    writer_detach(writer);
    metric_add(&peer->metrics->sent_failures, 1);
    if (writer->stream == PEER_STREAM_MESSAGE)
        snprintf(peer->link_state.send_error, sizeof(peer->link_state.send_error), "%s", why);
    peer_conditions_measure_soon(peer->peers);
    log_warn(peer->peers->logger, "lost TCP streaming connection with remote peer",
             LOG_STRING("stream-writer-type", stream_names[writer->stream]),
             LOG_STRING("local-member-id", peer->peers->member_id_text),
             LOG_STRING("remote-peer-id", peer->id_text), LOG_STRING("error", why), LOG_CODE(STREAM_LOST));
    peer_became_inactive(peer, why);
    peer_report_unreachable(peer);
    peer_streams_report_if_dead(peer);
}

void peer_writer_closed(struct http_exchange *exchange)
{
    struct peer_writer *writer = http_exchange_context(exchange);
    if (writer == NULL) return; /* replaced by a newer stream, or never attached */
    assert(writer->exchange == exchange);
    writer_lost(writer, "the connection was closed by the other member");
}

void peer_writer_writable(struct http_exchange *exchange)
{
    struct peer_writer *writer = http_exchange_context(exchange);
    if (writer != NULL) peer_writer_pump(writer);
}

static void send_scratch(struct peer_writer *writer)
{
    struct buf *scratch = &writer->peer->peers->scratch;
    metric_add(&writer->peer->metrics->sent_bytes, scratch->size);
    http_send(writer->exchange, buf_bytes(scratch));
    buf_clear(scratch);
}

void peer_writer_pump(struct peer_writer *writer)
{
    struct buf *scratch = &writer->peer->peers->scratch;
    buf_clear(scratch);
    while (writer->exchange != NULL && http_pending(writer->exchange) < HTTP_SEND_HIGH) {
        struct node_peer_message *message = peer_queue_take(&writer->queue);
        if (message == NULL) break;
        peer_codec_encode(&writer->codec, scratch, &message->message);
        peer_message_free(message);
        if (scratch->size >= PIECE_SIZE) send_scratch(writer);
    }
    if (writer->exchange != NULL && scratch->size > 0) send_scratch(writer);
}

bool peer_writer_put(struct peer_writer *writer, struct node_peer_message *message)
{
    struct peer *peer = writer->peer;
    if (writer->exchange == NULL || peer_is_rival(writer->peer, writer->founding)) return false;
    if (writer->queue.count >= PEER_WRITER_QUEUE_MAX) {
        metric_add(&peer->metrics->sent_failures, 1);
        log_warn(peer->peers->logger,
                 "dropped internal Raft message since sending buffer is full (overloaded network)",
                 LOG_STRING("remote-peer-id", peer->id_text),
                 LOG_STRING("remote-peer-name", stream_names[writer->stream]), LOG_CODE(DROPS));
        peer_message_free(message);
        peer_report_unreachable(peer);
    } else {
        peer_queue_put(&writer->queue, &message->mail);
    }
    return true;
}

static void writer_tick(struct peer_writer *writer, int64_t now)
{
    if (writer->exchange == NULL) return;
    struct transport *transport = http_exchange_transport(writer->exchange);
    bool is_rival = peer_is_rival(writer->peer, writer->founding);
    if (is_rival || transport_stalled_for(transport, now) > writer->peer->peers->config.write_timeout) {
        http_abort(writer->exchange);
        writer_lost(writer,
                    is_rival ? PEER_RIVAL_ERROR : "the other member is not reading from the connection");
        return;
    }
    struct buf *scratch = &writer->peer->peers->scratch;
    buf_clear(scratch);
    /* If output is stuck, no keepalive is needed, and waiting messages go first. */
    if (http_pending(writer->exchange) < HTTP_SEND_HIGH) {
        peer_codec_encode_alive(&writer->codec, scratch);
        send_scratch(writer);
    }
}

/* ---- readers ---- */

static void dial(struct peer_reader *reader);

static void dial_later(struct peer_reader *reader)
{
    struct loop *loop = reader->peer->peers->config.loop;
    loop_timer_set(loop, &reader->retry,
                   clock_monotonic() + backoff_next(&reader->backoff, &reader->peer->peers->rng));
}

static void on_retry(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    dial(CONTAINER(timer, struct peer_reader, retry));
}

/* Closes the connection for a reason of our own; on_done follows. */
static void reader_cut(struct peer_reader *reader, const char *why)
{
    free(reader->why);
    reader->why = mem_strdup(why);
    http1_client_cancel(reader->request);
}

static void reader_attached(struct peer_reader *reader)
{
    struct peer *peer = reader->peer;
    reader->attached = true;
    peer->rejects = false;
    peer_liveness_stop(peer);
    if (reader->stream == PEER_STREAM_MESSAGE)
        peer->link_state.dial_error[0] = peer->link_state.move_error[0] = 0;
    peer->link_state.heard_at = reader->heard_at;
    peer_conditions_measure_soon(peer->peers);
    reader->attached_at = reader->heard_at;
    backoff_reset(&reader->backoff);
    peer_codec_init(&reader->codec, reader->stream, peer->id, peer->peers->config.member_id);
    peer_became_active(peer, stream_names[reader->stream]);
    if (reader->stream == PEER_STREAM_MESSAGE) peer_report_new_stream(peer);
    log_info(peer->peers->logger, "established TCP streaming connection with remote peer",
             LOG_STRING("stream-reader-type", stream_names[reader->stream]),
             LOG_STRING("local-member-id", peer->peers->member_id_text),
             LOG_STRING("remote-peer-id", peer->id_text));
}

/* 0: the member does not tell. */
static int64_t election_timeout_in(const struct http_header *headers, size_t count)
{
    struct bytes text;
    uint64_t milliseconds = 0;
    bool is_told =
        http_find_header(headers, count, PEER_ELECTION_HEADER, &text) && text_parse_hex(text, &milliseconds);
    return is_told && milliseconds <= UINT32_MAX ? (int64_t)milliseconds * MILLISECOND : 0;
}

static void on_response(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count)
{
    struct peer_reader *reader = http1_client_request_context(request);
    struct peer *peer = reader->peer;
    struct bytes cluster = BYTES_EMPTY, rules = BYTES_EMPTY, unused;
    reader->heard_at = loop_now(peer->peers->config.loop);
    bool foreign = http_find_header(headers, count, "x-etcd-cluster-id", &cluster) &&
                   !bytes_equal(cluster, bytes_from_string(peer->peers->cluster_id_text));
    reader->founding = peer_founding_in(headers, count);
    if (!foreign && peer_is_rival(peer, reader->founding)) {
        free(reader->why);
        reader->why = mem_strdup(PEER_RIVAL_ERROR);
        peer_rivals_hear_rival(peer);
        return;
    }
    if (status == 200 && !foreign) {
        peer->accepts_batched_renewals = http_find_header(headers, count, PEER_RENEWALS_HEADER, &unused);
        peer->rules.are_supported = http_find_header(headers, count, PEER_RULES_HEADER, &rules);
        peer_trust_note_stream(peer, PEER_AS_SERVER, http1_client_transport(request));
        reader_attached(reader);
        peer_report_greeting(peer, election_timeout_in(headers, count),
                             http_find_header(headers, count, PEER_REPORTS_HEADER, &unused),
                             bytes_equal(rules, BYTES_LITERAL("1")), reader->founding);
        return;
    }
    char why[80];
    snprintf(why, sizeof(why), foreign ? "cluster ID mismatch" : "answered with status %d", status);
    free(reader->why);
    reader->why = mem_strdup(why);
    if (status == 410) peer_check_for_removal(peer, status, headers, count);
}

static void on_message(void *context, struct raft_message *message)
{
    struct peer *peer = context;
    if (message->from == peer->id && message->to == peer->peers->config.member_id) {
        peer_receive(peer, message);
        return;
    }
    log_warn(peer->peers->logger, "ignored a message with an unexpected sender or receiver",
             LOG_STRING("remote-peer-id", peer->id_text), LOG_HEX("from", message->from),
             LOG_HEX("to", message->to));
}

static void on_body(struct http1_client_request *request, struct bytes piece)
{
    struct peer_reader *reader = http1_client_request_context(request);
    struct peer *peer = reader->peer;
    reader->heard_at = loop_now(peer->peers->config.loop);
    if (!reader->attached) return; /* the text of an error response */
    /* This member may have learned its own founding since the stream was opened. */
    if (peer_is_rival(peer, reader->founding)) {
        reader_cut(reader, PEER_RIVAL_ERROR);
        return;
    }
    peer->link_state.heard_at = reader->heard_at;
    /* The failure of an older connection may have been noticed after these two were opened. */
    if (peer->writers[reader->stream].exchange != NULL)
        peer_became_active(peer, stream_names[reader->stream]);
    metric_add(&peer->metrics->received_bytes, piece.size);
    struct error *error = peer_codec_decode(&reader->codec, piece, on_message, peer);
    if (error == NULL) return;
    metric_add(&peer->metrics->received_failures, 1);
    reader_cut(reader, error->text);
    error_free(error);
}

static void note_dial_error(struct peer *peer, const char *why)
{
    struct peer_link *link = &peer->link_state;
    if (link->dial_error[0] == 0) peer_conditions_measure_soon(peer->peers);
    snprintf(link->dial_error, sizeof(link->dial_error), "%s", why);
}

/* Nothing listens, or a relay has closed the connection for that reason. Silence, or a failing proxy, says
 * nothing about the process. */
static bool is_rejection(const struct error *error)
{
    if (error == NULL) return false;
    return error->kind != ERROR_TIMEOUT && error->kind != ERROR_UNREACHABLE && error->kind != ERROR_PROXY;
}

static bool is_flapping(const struct peer_reader *reader)
{
    return loop_now(reader->peer->peers->config.loop) - reader->attached_at < PEER_RETRY;
}

/* A broken stream is opened again at once. If that is rejected, the member's process may have ended. */
static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct peer_reader *reader = http1_client_request_context(request);
    struct peer *peer = reader->peer;
    reader->request = NULL;
    if (peer->closing) return;
    const char *why = reader->why != NULL ? reader->why : error != NULL ? error->text : "EOF";
    if (reader->attached)
        log_warn(peer->peers->logger, "lost TCP streaming connection with remote peer",
                 LOG_STRING("stream-reader-type", stream_names[reader->stream]),
                 LOG_STRING("remote-peer-id", peer->id_text), LOG_STRING("error", why),
                 LOG_CODE(STREAM_LOST));
    /* The other member ends a stream normally when it is replaced by a newer one. */
    bool orderly = reader->is_replaced || (reader->attached && error == NULL);
    if (reader->stream == PEER_STREAM_MESSAGE && !reader->is_replaced) note_dial_error(peer, why);
    if (!orderly) peer_became_inactive(peer, why);
    if (!orderly) peer_url_failed(peer, reader->url);
    if (reader->attached) peer_codec_deinit(&reader->codec);
    bool has_broken = !orderly && reader->why == NULL, is_lost = has_broken && reader->attached;
    if (has_broken && reader->was_attached && !is_lost && is_rejection(error)) peer->rejects = true;
    reader->was_attached = reader->attached;
    reader->attached = reader->is_replaced = false;
    /* A removed member is not dialed again, so the end of its stream has to count as a rejection. */
    if (is_lost && peer_was_removed(peer)) peer->rejects = true;
    if (is_lost) peer_liveness_check(peer);
    peer_streams_report_if_dead(peer);
    free(reader->why);
    reader->why = NULL;
    http1_client_free(reader->client);
    reader->client = NULL;
    if (is_lost && !is_flapping(reader))
        dial(reader);
    else
        dial_later(reader);
}

static const struct http1_client_handler reader_handler = {
    .on_response = on_response,
    .on_body = on_body,
    .on_done = on_done,
};

static void dial(struct peer_reader *reader)
{
    struct peer *peer = reader->peer;
    struct http_header headers[PEER_HEADERS_MAX];
    if (peer_was_removed(peer)) return;

    bool is_down = peer->active_since == 0 && !peer->readers[PEER_STREAM_MESSAGE].attached;
    reader->waits_for_member = is_down && reader->stream == PEER_STREAM_APPEND;
    if (reader->waits_for_member) return;

    if (peers_must_stay_silent(peer->peers)) {
        dial_later(reader);
        return;
    }
    reader->url = peer->url;
    reader->client = peer_client(peer, reader->url);
    if (reader->client == NULL) {
        note_dial_error(peer, "its peer URL cannot be used: https requires the peer TLS flags");
        peer_url_failed(peer, reader->url);
        dial_later(reader);
        return;
    }
    char *target = mem_printf("%s%s", stream_paths[reader->stream], peer->peers->member_id_text);
    struct http1_client_options options = {
        .method = "GET",
        .target = target,
        .headers = headers,
        .header_count = peer_headers(peer, headers),
        .handler = &reader_handler,
        .context = reader,
    };
    reader->heard_at = clock_monotonic();
    reader->request = http1_client_request(reader->client, &options);
    free(target);
}

static void reader_tick(struct peer_reader *reader, int64_t now)
{
    if (reader->request != NULL && now - reader->heard_at > reader->peer->peers->config.read_timeout)
        reader_cut(reader, "nothing was heard for too long");
}

/* ---- readers and writers ---- */

void peer_streams_tick(struct peer *peer, int64_t now)
{
    for (size_t i = 0; i < PEER_STREAMS; i++) {
        writer_tick(&peer->writers[i], now);
        reader_tick(&peer->readers[i], now);
    }
}

void peer_streams_init(struct peer *peer)
{
    for (size_t i = 0; i < PEER_STREAMS; i++) {
        peer->writers[i] = (struct peer_writer){.peer = peer, .stream = (enum peer_stream)i};
        peer->readers[i] = (struct peer_reader){.peer = peer, .stream = (enum peer_stream)i};
        peer->readers[i].retry.run = on_retry;
        peer->readers[i].backoff = (struct backoff){.first = PEER_RETRY, .longest = PEER_RETRY_LONGEST};
    }
}

void peer_streams_resume(struct peer *peer)
{
    struct peer_reader *reader = &peer->readers[PEER_STREAM_APPEND];
    if (reader->waits_for_member) loop_timer_set(peer->peers->config.loop, &reader->retry, clock_monotonic());
}

void peer_streams_retry_now(struct peer *peer)
{
    struct loop *loop = peer->peers->config.loop;
    int64_t now = clock_monotonic();
    peer->posts_after = 0;
    for (size_t i = 0; i < PEER_STREAMS; i++) {
        struct peer_reader *reader = &peer->readers[i];
        if (reader->attached) continue;
        backoff_reset(&reader->backoff);
        if (reader->request != NULL && now - reader->heard_at > PEER_SILENT) {
            reader->is_replaced = true;
            http1_client_cancel(reader->request);
        }
        if (loop_timer_is_set(&reader->retry)) loop_timer_set(loop, &reader->retry, now);
    }
}

void peer_streams_replace_stale(struct peer *peer)
{
    struct peer_reader *reader = &peer->readers[PEER_STREAM_MESSAGE];
    if (!reader->attached || loop_now(peer->peers->config.loop) - reader->heard_at <= PEER_SILENT) return;
    reader->is_replaced = true;
    reader_cut(reader, "the other member no longer writes to it");
}

void peer_streams_start(struct peer *peer)
{
    peer->has_streams = true;
    peer_conditions_measure_soon(peer->peers);
    for (size_t i = 0; i < PEER_STREAMS; i++) dial(&peer->readers[i]);
}

void peer_streams_stop(struct peer *peer)
{
    for (size_t i = 0; i < PEER_STREAMS; i++) {
        struct peer_reader *reader = &peer->readers[i];
        loop_timer_clear(peer->peers->config.loop, &reader->retry);
        http1_client_free(reader->client);
        if (reader->attached) peer_codec_deinit(&reader->codec);
        free(reader->why);
        struct peer_writer *writer = &peer->writers[i];
        if (writer->exchange == NULL) continue;
        http_end(writer->exchange);
        writer_detach(writer);
    }
}
