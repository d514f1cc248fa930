/* Sends the same GET request to all other members at once. For each member it tries one URL after the other
 * until one responds. A member counts as silent if none does, or if it leaves the cluster in the meantime.
 * Removed members and remotes (peers that are not in the member list) are not asked. */
#include "server/peer/peer_internal.h"

#include <stdlib.h>

enum { ANSWER_MAX = 4096 };

struct round_question {
    struct peer_round *round;
    uint64_t member_id;
    struct http1_client *client;
    size_t url;
};

struct peer_round {
    struct peers *peers;
    LIST_ENTRY(peer_round) link;
    const struct peer_round_kind *kind;
    void *context;
    struct buf body; /* request body */
    int64_t deadline;
    size_t waiting; /* pending questions, plus one while the round is being started */
    size_t count;
    struct round_question questions[CLUSTER_MEMBERS_MAX];
};

static void ask(struct round_question *question);

static void finish_one(struct peer_round *round)
{
    if (--round->waiting > 0) return;
    LIST_REMOVE(round, link);
    for (size_t i = 0; i < round->count; i++) http1_client_free(round->questions[i].client);
    round->kind->done(round->context);
    buf_deinit(&round->body);
    free(round);
}

static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct round_question *question = http1_client_request_context(request);
    struct peer_round *round = question->round;
    if (error == NULL &&
        round->kind->handle_answer(round->context, question->member_id, http1_client_request_status(request),
                                   http1_client_request_body(request))) {
        finish_one(round);
    } else {
        question->url++;
        ask(question);
    }
}

static const struct http1_client_handler handler = {.on_done = on_done};

static void send_question(struct round_question *question, struct peer *peer)
{
    struct http_header headers[PEER_HEADERS_MAX + 1];
    size_t count = peer_headers(peer, headers);
    headers[count++] = (struct http_header){.name = BYTES_LITERAL("Content-Type"),
                                            .value = BYTES_LITERAL("application/json")};
    struct http1_client_options options = {
        .method = "GET",
        .target = question->round->kind->target,
        .headers = headers,
        .header_count = count,
        .body = buf_bytes(&question->round->body),
        .deadline = question->round->deadline,
        .gather_limit = ANSWER_MAX,
        .handler = &handler,
        .context = question,
    };
    http1_client_request(question->client, &options);
}

static void ask(struct round_question *question)
{
    struct peer_round *round = question->round;
    struct peers *peers = round->peers;
    struct peer *peer = peers->closed ? NULL : peers_find(peers, question->member_id);
    bool is_late = clock_monotonic() >= round->deadline;
    http1_client_free(question->client);
    question->client = NULL;
    while (!is_late && peer != NULL && question->url < peer->urls.count && question->client == NULL) {
        question->client = peer_client(peer, question->url);
        if (question->client == NULL) question->url++;
    }

    if (question->client != NULL) {
        send_question(question, peer);
    } else {
        round->kind->handle_answer(round->context, question->member_id, 0, BYTES_EMPTY);
        finish_one(round);
    }
}

void peer_round_begin(struct peers *peers, const struct peer_round_kind *kind, struct bytes body,
                      int64_t deadline, void *context)
{
    struct peer_round *round = mem_zalloc(1, sizeof(*round));
    struct peer *peer;
    round->peers = peers;
    round->kind = kind;
    round->context = context;
    round->deadline = deadline;
    buf_append(&round->body, body.data, body.size);

    LIST_FOREACH (peer, &peers->list, link)
        if (peers->cluster != NULL && cluster_member(peers->cluster, peer->id) != NULL)
            round->questions[round->count++] = (struct round_question){.round = round, .member_id = peer->id};
    LIST_INSERT_HEAD(&peers->rounds, round, link);

    round->waiting = round->count + 1;
    for (size_t i = 0; i < round->count; i++) ask(&round->questions[i]);
    finish_one(round);
}

static void end_round(struct peer_round *round)
{
    round->waiting++; /* keep the round alive until its last question has ended */
    for (size_t i = 0; i < round->count; i++) {
        struct http1_client *client = round->questions[i].client;
        round->questions[i].client = NULL;
        http1_client_free(client);
    }
    finish_one(round);
}

void peer_rounds_close(struct peers *peers)
{
    while (!LIST_EMPTY(&peers->rounds)) end_round(LIST_FIRST(&peers->rounds));
}
