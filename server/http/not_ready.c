#include "server/http/not_ready.h"

#include "api/message.h"
#include "net/early_probe.h"
#include "server/conditions/conditions.h"
#include "server/engine/rpc.h"

/* A request to the node for the member list, allocated in the exchange's arena. */
struct inquiry {
    struct rpc rpc;
    Etcdserverpb__MemberListRequest list;
};

static void respond(struct http_exchange *exchange, const Cetcdpb__Waiting *waiting)
{
    struct buf packed = {0};
    message_pack(&packed, &waiting->base);
    http_respond(exchange, 503, EARLY_TYPE, buf_bytes(&packed));
    buf_deinit(&packed);
}

static void respond_with_reports(struct http_exchange *exchange, const struct node_request *listed)
{
    struct arena *arena = http_exchange_arena(exchange);
    Cetcdpb__Waiting waiting = CETCDPB__WAITING__INIT;
    if (rpc_code(listed) == GRPC_OK)
        waiting.list = (Etcdserverpb__MemberListResponse *)message_unpack(
            &etcdserverpb__member_list_response__descriptor, blob_bytes(listed->response), arena, NULL);
    if (waiting.list != NULL) {
        waiting.report = conditions_report(arena);
        waiting.others = arena_alloc(arena, (waiting.list->n_members + 1) * sizeof(Cetcdpb__Report *));
        for (size_t i = 0; i < waiting.list->n_members; i++) {
            waiting.others[waiting.n_others] = conditions_peer_report(waiting.list->members[i]->id, arena);
            waiting.n_others += waiting.others[waiting.n_others] != NULL;
        }
    }

    /* Send an empty answer if another member has authentication enabled: this member may not have applied
     * that change yet. An unfit member may have lost that setting, so a fit one must vouch for it. */
    const struct http_endpoints *endpoints = http_request(exchange)->context;
    bool is_known = fitness_allows(engine_fitness(endpoints->engine), MAY_APPLY), is_enabled = false;
    for (size_t i = 0; i < waiting.n_others; i++) {
        is_known = is_known || waiting.others[i]->fitness == CETCDPB__REPORT__FITNESS__FIT;
        is_enabled = is_enabled || waiting.others[i]->has_authentication;
    }
    if (is_enabled || !is_known) cetcdpb__waiting__init(&waiting);
    respond(exchange, &waiting);
}

static void on_listed(struct rpc *rpc)
{
    struct http_exchange *exchange = rpc->context;
    if (http_exchange_is_live(exchange)) respond_with_reports(exchange, &rpc->request);
    blob_unref(rpc->request.response);
    http_exchange_unref(exchange);
}

/* Requests the member list as an anonymous client, so the node's permission check decides what may be revealed. */
static void serve_waiting(struct http_exchange *exchange)
{
    const struct http_endpoints *endpoints = http_request(exchange)->context;
    struct bytes accepted = BYTES_EMPTY;
    if (!http_request_header(exchange, "accept", &accepted) ||
        bytes_find(accepted, bytes_from_string(EARLY_TYPE)) == NULL) {
        http_error(exchange, 503, "the member waits for a quorum");
        return;
    }

    struct inquiry *inquiry = arena_zalloc(http_exchange_arena(exchange), sizeof(*inquiry));
    etcdserverpb__member_list_request__init(&inquiry->list);
    inquiry->rpc.request.operation = NODE_MEMBER_LIST;
    inquiry->rpc.request.message = &inquiry->list;
    inquiry->rpc.loop = http_exchange_loop(exchange);
    inquiry->rpc.done = on_listed;
    inquiry->rpc.context = http_exchange_ref(exchange);
    rpc_start(&inquiry->rpc, endpoints->engine);
}

void not_ready_router(struct http_router *router, struct http_endpoints *endpoints)
{
    static const struct http_handler handler = {.on_end = serve_waiting};
    *router =
        (struct http_router){.fallback = &handler, .context = endpoints, .before = http_endpoints_admit};
}
