/* Forwards requests that only the leader can answer. Only the leader knows when a lease expires and whether a
 * learner has caught up. If a client asks another member, that member sends a POST to the leader. If the
 * leader changes in the meantime, the request returns to our node, which may be the new leader or know it.
 *
 *     peer_forward ─▶ waiting ─▶ in a POST ─┬─▶ finished, or
 *                                           └─▶ pausing ─▶ back to our node
 *
 * A connection carries one POST at a time, and etcd takes one request in each. A leader that has said so
 * takes all waiting renewals in one (peer_renewals.c). */
#include "server/peer/peer_internal.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/wire.h"
#include "mvcc/kv.h"
#include "server/engine/rpc.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

#define TRY_AGAIN_AFTER   (50 * MILLISECOND)
#define TRY_AGAIN_LONGEST (200 * MILLISECOND)

enum { ANSWER_MAX = INT32_MAX }; /* the largest response, as in gRPC: a lease may have very many keys */

/* Describes how one kind of request is forwarded to the leader. */
struct kind {
    enum node_operation operation;
    const char *target; /* path of the POST */
    const char *content_type;
    void (*write)(const struct node_request *request, struct buf *target, struct buf *body);
    /* Converts a successful answer and appends it to the response, after the header. Returns false if it is
     * malformed. */
    bool (*convert_response)(struct bytes body, struct buf *response);
    /* Handles any other status. May append a response, or return a final error. API_OK without a response
     * means: try again. */
    enum api_error (*refused)(const struct node_request *request, int status, struct bytes body,
                              struct buf *response);
    bool has_revision; /* the response's header contains the revision */
    bool passes_token; /* the leader checks the user's permissions */
};

struct forward {
    struct peers *peers;
    struct rpc *rpc;
    const struct kind *kind;
    /* its current queue: forwards_waiting, forwards_pausing, or that of its POST */
    struct forward_queue *queue;
    TAILQ_ENTRY(forward) link;
    struct forward_post *post; /* the POST that carries the request; NULL: none */
    size_t position;           /* the request's index in a POST of several renewals */
    struct loop_timer retry;
    /* The revision for the response's header. It is read before the leader is asked, because a renewed lease
     * may be gone at a later revision. */
    int64_t revision;
};

struct forward_post {
    struct peer *leader;
    struct http1_client **client; /* one of the leader's forward_clients */
    size_t url;                   /* index of the leader's URL that was current when the POST was sent */
    struct http1_client_request *request;
    struct forward_queue forwards; /* the requests in this POST that have not been canceled */
    size_t renewals; /* number of renewals sent to PEER_RENEWALS_PATH; 0: an etcd-style POST of one request */
};

/* ---- leases ---- */

bool peer_forward_unwrap(struct bytes message, struct bytes *inner)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    bool found = false;
    while (wire_next(&reader, &field)) {
        if (field.number != 1 || field.type != WIRE_LENGTH) continue;
        *inner = field.bytes;
        found = true;
    }
    return found && !reader.failed;
}

static void write_renewal(const struct node_request *request, struct buf *target, struct buf *body)
{
    (void)target;
    message_pack(body, request->message);
}

static void write_time_to_live(const struct node_request *request, struct buf *target, struct buf *body)
{
    struct buf inner = {0};
    (void)target;
    message_pack(&inner, request->message);
    wire_bytes_field(body, 1, buf_bytes(&inner));
    buf_deinit(&inner);
}

/* Copies the fields of the leader's response except its header. Returns false if it is malformed. */
static bool copy_fields(const ProtobufCMessageDescriptor *descriptor, struct bytes message, struct buf *out)
{
    struct error *error = message_check(descriptor, message);
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    bool valid = call_succeeds(error);
    while (valid && wire_next(&reader, &field)) {
        if (field.type == WIRE_VARINT)
            wire_uint_field(out, field.number, field.value);
        else if (field.type == WIRE_LENGTH && field.number != 1)
            wire_bytes_field(out, field.number, field.bytes);
    }
    return valid && !reader.failed;
}

static bool convert_renewal(struct bytes body, struct buf *response)
{
    return copy_fields(&etcdserverpb__lease_keep_alive_response__descriptor, body, response);
}

static bool convert_time_to_live(struct bytes body, struct buf *response)
{
    struct bytes inner;
    return peer_forward_unwrap(body, &inner) &&
           copy_fields(&etcdserverpb__lease_time_to_live_response__descriptor, inner, response);
}

/* Status 404 means that the lease does not exist. A keep-alive reports this with TTL 0, which is omitted from
 * the message, and a time-to-live query with TTL -1. */
static enum api_error renewal_refused(const struct node_request *request, int status, struct bytes body,
                                      struct buf *response)
{
    const Etcdserverpb__LeaseKeepAliveRequest *asked = request->message;
    (void)body;
    if (status == 404) wire_uint_field(response, 2, (uint64_t)asked->id);
    return API_OK;
}

static enum api_error time_to_live_refused(const struct node_request *request, int status, struct bytes body,
                                           struct buf *response)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *asked = request->message;
    (void)body;
    if (status != 404) return API_OK;
    wire_uint_field_nonzero(response, 2, (uint64_t)asked->id);
    wire_uint_field(response, 3, UINT64_MAX);
    return API_OK;
}

/* ---- learners ---- */

static void write_promotion(const struct node_request *request, struct buf *target, struct buf *body)
{
    const Etcdserverpb__MemberPromoteRequest *asked = request->message;
    (void)body;
    buf_printf(target, "%" PRIu64, asked->id);
}

static bool convert_members(struct bytes body, struct buf *response)
{
    struct cluster_member *members = NULL;
    size_t count = 0;
    bool valid = call_succeeds(cluster_members_parse(body, &members, &count));
    for (size_t i = 0; i < count; i++) {
        cluster_member_encode(response, 2, &members[i]);
        cluster_member_deinit(&members[i]);
    }
    free(members);
    return valid;
}

static enum api_error promotion_refused(const struct node_request *request, int status, struct bytes body,
                                        struct buf *response)
{
    (void)request;
    (void)response;
    if (status == 404) return API_ERROR_MEMBER_NOT_FOUND;
    if (status != 412) return API_OK;
    return bytes_starts_with(body, BYTES_LITERAL("etcdserver: ")) ? API_ERROR_LEARNER_NOT_READY
                                                                  : API_ERROR_MEMBER_NOT_LEARNER;
}

static const struct kind kinds[] = {
    {NODE_LEASE_KEEP_ALIVE, "/leases", "application/protobuf", write_renewal, convert_renewal,
     renewal_refused, true, false},
    {NODE_LEASE_TIME_TO_LIVE, "/leases/internal", "application/protobuf", write_time_to_live,
     convert_time_to_live, time_to_live_refused, true, false},
    {NODE_MEMBER_PROMOTE, PEER_PROMOTE_PATH, NULL, write_promotion, convert_members, promotion_refused, false,
     true},
};

static const struct kind *find_kind(enum node_operation operation)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
        if (kinds[i].operation == operation) return &kinds[i];
    assert(false); /* the node forwards no other operations */
    return NULL;
}

/* ---- results ---- */

static void move_to(struct forward *forward, struct forward_queue *queue)
{
    if (forward->queue != NULL) TAILQ_REMOVE(forward->queue, forward, link);
    if (queue != NULL) TAILQ_INSERT_TAIL(queue, forward, link);
    forward->queue = queue;
    forward->post = NULL;
}

static void forward_free(struct forward *forward)
{
    loop_timer_clear(forward->peers->config.loop, &forward->retry);
    move_to(forward, NULL);
    forward->rpc->forward = NULL;
    free(forward);
}

/* Whether permissions have changed since the user asked for the keys of a lease. */
static bool has_stale_permissions(const struct forward *forward)
{
    const struct node_request *request = &forward->rpc->request;
    struct node_metrics *metrics = engine_node_metrics(forward->peers->engine);
    return request->operation == NODE_LEASE_TIME_TO_LIVE &&
           ((const Etcdserverpb__LeaseTimeToLiveRequest *)request->message)->keys &&
           metric_gauge_read(&metrics->auth_enabled) != 0 &&
           (uint64_t)metric_gauge_read(&metrics->auth_revision) != request->auth_revision;
}

static void finish(struct forward *forward, enum api_error error, struct blob *response)
{
    struct rpc *rpc = forward->rpc;
    if (error == API_OK && has_stale_permissions(forward)) {
        blob_unref(response);
        response = NULL;
        error = API_ERROR_AUTH_OLD_REVISION;
    }
    forward_free(forward);
    rpc->request.error = error;
    rpc->request.response = response;
    rpc_returned(rpc);
}

static void on_retry(struct loop *loop, struct loop_timer *timer)
{
    struct forward *forward = CONTAINER(timer, struct forward, retry);
    struct rpc *rpc = forward->rpc;
    (void)loop;
    forward_free(forward);
    rpc_try_again(rpc);
}

/* Schedules a retry. The pause grows with the time already spent on the request. */
static void try_again_later(struct forward *forward, int64_t now)
{
    int64_t tried_for = now - forward->rpc->forwarded_at;
    struct backoff backoff = {.first = tried_for > TRY_AGAIN_AFTER ? tried_for : TRY_AGAIN_AFTER};
    if (backoff.first > TRY_AGAIN_LONGEST) backoff.first = TRY_AGAIN_LONGEST;
    move_to(forward, &forward->peers->forwards_pausing);
    loop_timer_set(forward->peers->config.loop, &forward->retry,
                   now + backoff_next(&backoff, &forward->peers->rng));
}

static int64_t deadline_of(const struct forward *forward)
{
    return forward->rpc->forwarded_at + forward->peers->config.request_timeout;
}

static void retry_or_fail(struct forward *forward)
{
    struct peers *peers = forward->peers;
    int64_t now = clock_monotonic();
    if (peers->closed)
        finish(forward, API_ERROR_STOPPED, NULL);
    else if (now >= deadline_of(forward))
        finish(forward, forward->rpc->request.leader == RAFT_NONE ? API_ERROR_NO_LEADER : API_ERROR_TIMEOUT,
               NULL);
    else
        try_again_later(forward, now);
}

/* ---- the leader's answers ---- */

/* Writes the header of the client's response, which names this member and not the leader. */
static void write_header(const struct forward *forward, struct buf *out)
{
    const struct peers *peers = forward->peers;
    struct node_metrics *metrics = engine_node_metrics(peers->engine);
    struct kv_header header = {
        .cluster_id = peers->config.cluster_id,
        .member_id = peers->config.member_id,
        .raft_term = (uint64_t)metric_gauge_read(&metrics->applied_term),
    };
    kv_header_write(out, &header, forward->kind->has_revision ? forward->revision : 0);
}

/* Completes or retries the request according to the leader's response. Status 0 means that there was no
 * response. */
static void handle_answer(struct forward *forward, int status, struct bytes body)
{
    struct buf response = {0};
    enum api_error refusal = API_OK;
    bool answered = false;
    write_header(forward, &response);
    size_t header_size = response.size;
    if (status == 200) {
        answered = forward->kind->convert_response(body, &response);
    } else if (status != 0) {
        refusal = forward->kind->refused(&forward->rpc->request, status, body, &response);
        answered = response.size > header_size;
    }
    if (answered)
        finish(forward, API_OK, blob_from(buf_bytes(&response)));
    else if (refusal != API_OK)
        finish(forward, refusal, NULL);
    else
        retry_or_fail(forward);
    buf_deinit(&response);
}

/* Completes or retries one renewal, using its TTL in the leader's response to a batch of renewals. */
static void handle_batched_renewal(struct forward *forward, int status, struct bytes body)
{
    const Etcdserverpb__LeaseKeepAliveRequest *asked = forward->rpc->request.message;
    int64_t ttl = PEER_RENEW_AGAIN;
    if (status == 200 && body.size == forward->post->renewals * sizeof(ttl))
        ttl = (int64_t)be64_get(body.data + forward->position * sizeof(ttl));
    if (ttl < 0) {
        retry_or_fail(forward);
        return;
    }
    struct buf response = {0};
    write_header(forward, &response);
    wire_uint_field_nonzero(&response, 2, (uint64_t)asked->id);
    wire_uint_field_nonzero(&response, 3, (uint64_t)ttl);
    finish(forward, API_OK, blob_from(buf_bytes(&response)));
    buf_deinit(&response);
}

static void close_client(struct http1_client **slot)
{
    struct http1_client *client = *slot;
    *slot = NULL;
    http1_client_free(client);
}

static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct forward_post *post = http1_client_request_context(request);
    struct peers *peers = post->leader->peers;
    int status = error == NULL ? http1_client_request_status(request) : 0;
    struct forward *forward, *next;
    if (error != NULL && !error_is(error, ERROR_CANCELED)) peer_url_failed(post->leader, post->url);
    /* Close the failed connection, so that the next one uses the leader's current URL. */
    if (error != NULL && !TAILQ_EMPTY(&post->forwards)) close_client(post->client);
    for (forward = TAILQ_FIRST(&post->forwards); forward != NULL; forward = next) {
        next = TAILQ_NEXT(forward, link);
        (post->renewals > 0 ? handle_batched_renewal : handle_answer)(forward, status,
                                                                      http1_client_request_body(request));
    }
    free(post);
    if (!peers->closed && !TAILQ_EMPTY(&peers->forwards_waiting)) peers_wake(peers);
}

static const struct http1_client_handler forward_handler = {.on_done = on_done};

/* ---- sending requests ---- */

/* Returns the slot in peer->forward_clients of a connection that is idle or not open yet, or NULL if all are
 * busy. */
static struct http1_client **choose_client(struct peer *peer)
{
    struct http1_client **unused = NULL;
    for (size_t i = 0; i < PEER_FORWARD_CLIENTS; i++) {
        struct http1_client **client = &peer->forward_clients[i];
        if (*client != NULL && http1_client_is_idle(*client)) return client;
        if (*client == NULL && unused == NULL) unused = client;
    }
    return unused;
}

static void add_to_post(struct forward *forward, struct forward_post *post)
{
    move_to(forward, &post->forwards);
    forward->post = post;
}

/* Moves the renewals at the front of the queue into the POST. */
static void write_renewals(struct forward_post *post, struct buf *body)
{
    struct forward_queue *waiting = &post->leader->peers->forwards_waiting;
    struct forward *forward;
    while ((forward = TAILQ_FIRST(waiting)) != NULL && post->renewals < PEER_RENEWALS_MAX &&
           forward->kind->operation == NODE_LEASE_KEEP_ALIVE &&
           forward->rpc->request.leader == post->leader->id) {
        const Etcdserverpb__LeaseKeepAliveRequest *asked = forward->rpc->request.message;
        uint8_t id[sizeof(asked->id)];
        be64_put(id, (uint64_t)asked->id);
        buf_append(body, id, sizeof(id));
        add_to_post(forward, post);
        forward->position = post->renewals++;
    }
}

/* Sends the first waiting request to the leader. If it is a renewal and the leader accepts batches, the
 * renewals right behind it go in the same POST. */
static void send_post(struct forward *forward, struct peer *leader, struct http1_client **client)
{
    const struct kind *kind = forward->kind;
    struct buf target = {0}, body = {0};
    struct http_header headers[2];
    size_t header_count = 0;
    struct forward_post *post = mem_zalloc(1, sizeof(*post));
    post->leader = leader;
    post->client = client;
    post->url = leader->url;
    TAILQ_INIT(&post->forwards);
    if (kind->operation == NODE_LEASE_KEEP_ALIVE && leader->accepts_batched_renewals) {
        buf_append_string(&target, PEER_RENEWALS_PATH);
        write_renewals(post, &body);
    } else {
        buf_append_string(&target, kind->target);
        kind->write(&forward->rpc->request, &target, &body);
        add_to_post(forward, post);
    }
    if (kind->content_type != NULL && post->renewals == 0)
        headers[header_count++] = (struct http_header){.name = BYTES_LITERAL("Content-Type"),
                                                       .value = bytes_from_string(kind->content_type)};
    if (kind->passes_token && forward->rpc->request.identity.token.size > 0)
        headers[header_count++] = (struct http_header){.name = BYTES_LITERAL("Authorization"),
                                                       .value = forward->rpc->request.identity.token};
    struct http1_client_options options = {
        .method = "POST",
        .target = buf_string(&target),
        .headers = headers,
        .header_count = header_count,
        .body = buf_bytes(&body),
        .deadline = deadline_of(forward),
        .gather_limit = ANSWER_MAX,
        .handler = &forward_handler,
        .context = post,
    };
    post->request = http1_client_request(*client, &options);
    buf_deinit(&target);
    buf_deinit(&body);
}

/* After a change of leader, takes back the requests that were sent to the former leader, which may hang or be
 * cut off. They must not wait for their deadline, because leases would expire at the new leader in the
 * meantime. */
static void follow_leader(struct peers *peers)
{
    uint64_t leader = (uint64_t)metric_gauge_read(&engine_node_metrics(peers->engine)->leader);
    if (leader == RAFT_NONE || leader == peers->forwards_leader) return;
    struct peer *former = peers_find(peers, peers->forwards_leader);
    peers->forwards_leader = leader;
    if (former != NULL) peer_forward_stop(former);
}

void peer_forward_send(struct peers *peers)
{
    struct forward *forward;
    if (peers->closed) return;
    follow_leader(peers);
    while ((forward = TAILQ_FIRST(&peers->forwards_waiting)) != NULL) {
        struct peer *leader = peers_find(peers, peers->forwards_leader);
        if (leader == NULL || leader->id != forward->rpc->request.leader ||
            clock_monotonic() >= deadline_of(forward)) {
            retry_or_fail(forward);
            continue;
        }
        struct http1_client **client = choose_client(leader);
        if (client == NULL) return;
        if (*client == NULL) *client = peer_client(leader, leader->url);
        if (*client != NULL) {
            send_post(forward, leader, client);
        } else {
            peer_url_failed(leader, leader->url);
            retry_or_fail(forward);
        }
    }
}

void peer_forward(struct peers *peers, struct node_request *request)
{
    struct forward *forward = mem_zalloc(1, sizeof(*forward));
    forward->peers = peers;
    forward->rpc = CONTAINER(request, struct rpc, request);
    forward->rpc->forward = forward;
    forward->kind = find_kind(request->operation);
    forward->retry.run = on_retry;
    forward->revision = metric_gauge_read(&engine_node_metrics(peers->engine)->revision);
    if (forward->rpc->forwarded_at == 0) forward->rpc->forwarded_at = clock_monotonic();
    if (peers->closed)
        finish(forward, API_ERROR_STOPPED, NULL);
    else
        move_to(forward, &peers->forwards_waiting);
}

void peer_forward_recall(struct rpc *rpc)
{
    if (rpc->forward != NULL) {
        struct forward_post *post = rpc->forward->post;
        finish(rpc->forward, API_ERROR_CANCELED, NULL);
        if (post != NULL && TAILQ_EMPTY(&post->forwards)) http1_client_cancel(post->request);
    }
    rpc_recalled(rpc);
}

/* Pending requests fail temporarily and are then sent to the new leader. */
void peer_forward_stop(struct peer *peer)
{
    for (size_t i = 0; i < PEER_FORWARD_CLIENTS; i++) close_client(&peer->forward_clients[i]);
}

static void stop_all(struct forward_queue *queue)
{
    struct forward *forward, *next;
    for (forward = TAILQ_FIRST(queue); forward != NULL; forward = next) {
        next = TAILQ_NEXT(forward, link);
        finish(forward, API_ERROR_STOPPED, NULL);
    }
}

void peer_forward_close(struct peers *peers)
{
    stop_all(&peers->forwards_waiting);
    stop_all(&peers->forwards_pausing);
}
