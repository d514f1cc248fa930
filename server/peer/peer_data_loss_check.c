/* Asks a peer whether it has seen this member run before, which reveals that this member has lost its data
 * (node/fence.c). The request is GET /members; cetcd adds its origin in a header. A failed request is not retried
 * here, because the node asks again for as long as it holds back that peer's messages.
 *
 * etcd's protocol also works if only one of two members can open connections. So if a peer keeps sending but cannot
 * be reached, its messages are eventually accepted without this check. */
#include "server/peer/peer_internal.h"

#include "base/container.h"
#include "base/log_code.h"
#include "base/text.h"

#include <stdlib.h>

#define GIVE_UP_AFTER (3 * SECOND)

enum { FAILURES_MAX = 3 };

/* A task that carries the peer's answer to the node. */
struct answer {
    struct engine_task task;
    uint64_t id;
    bool is_silent;
    struct node_peer_view view;
};

static void tell_node(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct answer *answer = CONTAINER(task, struct answer, task);
    (void)engine;
    node_learn_peer_view(node, answer->id, answer->is_silent ? NULL : &answer->view);
    free(answer);
}

/* Passes the peer's answer to the node. `view` is NULL if the peer did not answer. */
static void report(const struct peer *peer, const struct node_peer_view *view)
{
    if (peer->peers->closed) return;
    struct answer *answer = mem_alloc(sizeof(*answer));
    *answer = (struct answer){.task = {.run = tell_node, .stand_in = engine_task_stands_in},
                              .id = peer->id,
                              .is_silent = view == NULL};
    if (view != NULL) answer->view = *view;
    engine_post(peer->peers->engine, &answer->task);
}

static void fail(struct peer *peer, const char *why)
{
    struct peer_view_query *query = &peer->view_query;
    int64_t now = clock_monotonic();
    query->url++;
    if (query->failures++ == 0) query->first_failure_at = now;
    bool gives_up = !peer->closing && query->failures >= FAILURES_MAX * peer->urls.count &&
                    now - query->first_failure_at >= GIVE_UP_AFTER;
    if (!peer->closing && (query->failures == 1 || gives_up))
        log_warn(peer->peers->logger,
                 gives_up ? "cannot reach a member that reaches this one; accepting its messages without "
                            "asking whether this member has run before"
                          : "failed to ask a peer whether this member has run before",
                 LOG_HEX("remote-peer-id", peer->id), LOG_STRING("error", why),
                 gives_up ? LOG_CODE(PEER_FAILS) : LOG_CODE(NONE));
    report(peer, gives_up ? &(const struct node_peer_view){.is_unasked = true} : NULL);
}

int64_t peer_view_origin(const struct http_header *headers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t origin = 0;
        if (bytes_equal(headers[i].name, BYTES_LITERAL(PEER_ORIGIN_HEADER)) &&
            text_parse_hex(headers[i].value, &origin) && origin <= INT64_MAX)
            return (int64_t)origin;
    }
    return 0;
}

static void on_response(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count)
{
    struct peer *peer = http1_client_request_context(request);
    (void)status;
    peer->view_query.origin = peer_view_origin(headers, count);
}

static void succeed(struct peer *peer, struct bytes body)
{
    struct node_peer_view view = {.origin = peer->view_query.origin};
    struct cluster_member *members = NULL;
    size_t count = 0;
    error_free(cluster_members_parse(body, &members, &count));
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == peer->peers->config.member_id)
            view.has_started = cluster_member_is_published(&members[i]);
        if (!members[i].is_learner && view.voter_count < CLUSTER_MEMBERS_MAX)
            view.voters[view.voter_count++] = members[i].id;
        /* While this member recovers from lost data (node/rejoin.c), connect to each member that the peer
         * lists. It must reach all voters, and its own log may name none of them. */
        if (peers_member_is_healing(peer->peers))
            peers_add_remote(peer->peers, members[i].id, &members[i].peer_urls);
        cluster_member_deinit(&members[i]);
    }
    free(members);
    peer->view_query.failures = 0;
    report(peer, &view);
}

/* Handles the peer's response. Any status below 500 counts as an answer, because retrying would not help if a
 * proxy blocks this path. */
static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct peer *peer = http1_client_request_context(request);
    if (error != NULL)
        fail(peer, error->text);
    else if (http1_client_request_status(request) >= 500)
        fail(peer, "it returned a server error");
    else
        succeed(peer, http1_client_request_body(request));
    peer_view_stop(peer);
}

void peer_view_ask(struct peer *peer)
{
    static const struct http1_client_handler handler = {.on_response = on_response, .on_done = on_done};
    struct peer_view_query *query = &peer->view_query;
    if (query->client != NULL || peer->closing) return;
    query->origin = 0;
    query->client = peer->urls.count == 0 ? NULL : peer_client(peer, query->url % peer->urls.count);
    if (query->client == NULL) {
        fail(peer, "the address cannot be used");
        return;
    }
    const struct http1_client_options options = {
        .method = "GET",
        .target = "/members",
        .deadline = clock_monotonic() + peer->peers->config.request_timeout,
        .gather_limit = PEER_MEMBERS_BODY_MAX,
        .handler = &handler,
        .context = peer,
    };
    http1_client_request(query->client, &options);
}

void peer_view_stop(struct peer *peer)
{
    struct http1_client *client = peer->view_query.client;
    peer->view_query.client = NULL;
    http1_client_free(client);
}
