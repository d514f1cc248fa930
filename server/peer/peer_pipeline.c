/* The pipeline sends each message as a POST while the other member has not opened its streams. */
#include "server/peer/peer_internal.h"

#include "raft/codec.h"

#include <stdio.h>
#include <stdlib.h>

static void post_next(struct peer_post *post);

static void post_failed(struct peer_post *post, const char *why)
{
    struct peer *peer = post->peer;
    metric_add(&peer->metrics->sent_failures, 1);
    http1_client_free(post->client);
    post->client = NULL;
    peer_queue_drop(&peer->posts_waiting);
    peer->posts_after = clock_monotonic() + backoff_next(&peer->posts_backoff, &peer->peers->rng);
    peer_url_failed(peer, post->url);
    /* A POST may time out long after the member has come back and opened its streams. */
    if (peer->writers[PEER_STREAM_MESSAGE].exchange == NULL) peer_became_inactive(peer, why);
    peer_report_unreachable(peer);
}

static void on_response(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count)
{
    struct peer_post *post = http1_client_request_context(request);
    if (!post->peer->closing) peer_check_for_removal(post->peer, status, headers, count);
}

static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct peer_post *post = http1_client_request_context(request);
    struct peer *peer = post->peer;
    int status = http1_client_request_status(request);
    char why[64];
    post->request = NULL;
    if (peer->closing) return;
    if (error != NULL) {
        post_failed(post, error->text);
    } else if (status != 204) {
        snprintf(why, sizeof(why), "POST /raft was answered with status %d", status);
        post_failed(post, why);
    } else {
        backoff_reset(&peer->posts_backoff);
        peer_became_active(peer, "pipeline");
    }
    post_next(post);
}

static const struct http1_client_handler post_handler = {.on_response = on_response, .on_done = on_done};

static void post_message(struct peer_post *post, const struct raft_message *message)
{
    struct peer *peer = post->peer;
    struct peers *peers = peer->peers;
    struct http_header headers[PEER_HEADERS_MAX];
    size_t count = peer_headers(peer, headers) - 1; /* omit X-Raft-To, which only streams use */
    headers[count++] = (struct http_header){.name = BYTES_LITERAL("Content-Type"),
                                            .value = BYTES_LITERAL("application/protobuf")};
    buf_clear(&peers->scratch);
    raft_encode_message(&peers->scratch, message);
    struct http1_client_options options = {
        .method = "POST",
        .target = "/raft",
        .headers = headers,
        .header_count = count,
        .body = buf_bytes(&peers->scratch),
        .deadline = clock_monotonic() + peers->config.request_timeout,
        .handler = &post_handler,
        .context = post,
    };
    metric_add(&peer->metrics->sent_bytes, peers->scratch.size);
    post->request = http1_client_request(post->client, &options);
}

static void post_next(struct peer_post *post)
{
    struct peer *peer = post->peer;
    while (post->request == NULL) {
        struct node_peer_message *message = peer_queue_take(&peer->posts_waiting);
        if (message == NULL) return;
        if (post->client == NULL) {
            post->url = peer->url;
            post->client = peer_client(peer, post->url);
        }
        if (post->client == NULL)
            post_failed(post, "the address cannot be used");
        else
            post_message(post, &message->message);
        peer_message_free(message);
    }
}

/* Messages that cannot be sent now are dropped, because raft repeats the important ones. */
void peer_pipeline_put(struct peer *peer, struct node_peer_message *message)
{
    if (peer->posts_waiting.count >= PEER_PIPELINE_QUEUE_MAX || clock_monotonic() < peer->posts_after) {
        metric_add(&peer->metrics->sent_failures, 1);
        peer_message_free(message);
        peer_report_unreachable(peer);
        return;
    }
    peer_queue_put(&peer->posts_waiting, &message->mail);

    /* One connection is enough to find out that a member is still down. */
    size_t posts = peer->active_since == 0 ? 1 : PEER_PIPELINE_POSTS;
    for (size_t i = 0; i < posts; i++) {
        if (peer->posts[i].request != NULL) continue;
        post_next(&peer->posts[i]);
        return;
    }
}

void peer_pipeline_init(struct peer *peer)
{
    for (size_t i = 0; i < PEER_PIPELINE_POSTS; i++) peer->posts[i].peer = peer;
    peer->posts_backoff = (struct backoff){.first = PEER_RETRY / 2, .longest = PEER_RETRY_LONGEST / 2};
}

void peer_pipeline_stop(struct peer *peer)
{
    peer_queue_drop(&peer->posts_waiting);
    for (size_t i = 0; i < PEER_PIPELINE_POSTS; i++) http1_client_free(peer->posts[i].client);
}
