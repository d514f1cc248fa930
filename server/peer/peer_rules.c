/* Sends the traffic rules (server/rules/rules.h) to the members that have announced support for them, once a
 * second and when a link comes up. Each message has all rules, so a lost one does not matter. */
#include "server/peer/peer_internal.h"

#include "api/message.h"
#include "rules/registers.h"
#include "server/rules/rules.h"

#define SEND_TIMEOUT (3 * SECOND)

/* ---- sending ---- */

static void on_rules_sent(struct http1_client_request *request, const struct error *error)
{
    struct peer *peer = http1_client_request_context(request);
    peer->rules.has_failed = error != NULL;
}

static void send_rules(struct peer *peer, struct bytes news)
{
    static const struct http1_client_handler handler = {.on_done = on_rules_sent};
    if (peer->rules.client != NULL && !http1_client_is_idle(peer->rules.client)) return;
    /* reconnect: the peer may be at another of its URLs by now */
    if (peer->rules.has_failed) peer_rules_stop(peer);
    if (peer->rules.client == NULL) peer->rules.client = peer_client(peer, peer->url);
    if (peer->rules.client == NULL) return;
    http1_client_request(peer->rules.client,
                         &(const struct http1_client_options){.method = "POST",
                                                              .target = PEER_RULES_PATH,
                                                              .body = news,
                                                              .deadline = clock_monotonic() + SEND_TIMEOUT,
                                                              .handler = &handler,
                                                              .context = peer});
}

void peer_rules_send(struct peers *peers, struct arena *arena)
{
    Cetcdpb__RuleNews news = CETCDPB__RULE_NEWS__INIT;
    struct buf encoded = {0};
    struct peer *peer;
    if (peers->config.rules == NULL || !rules_were_ever_set(peers->config.rules)) return;

    rules_write_update(peers->config.rules, &news, arena);
    news.member_id = peers->config.member_id;
    news.origin = peers->config.origin;
    message_pack(&encoded, &news.base);
    LIST_FOREACH (peer, &peers->list, link)
        if (peer->rules.are_supported && peer->readers[PEER_STREAM_MESSAGE].attached)
            send_rules(peer, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

void peer_rules_stop(struct peer *peer)
{
    http1_client_free(peer->rules.client);
    peer->rules.client = NULL;
    peer->rules.has_failed = false;
}

/* ---- receiving ---- */

/* Whether the rule update comes from a member of this cluster. Ids are not enough: a restored cluster may
 * have the ids of the old one, but has another origin (founding revision). */
static bool is_from_member(const struct peers *peers, const Cetcdpb__RuleNews *news)
{
    bool are_origins_known = news->origin != 0 && peers->config.origin != 0;
    if (are_origins_known && news->origin != peers->config.origin) return false;
    return peers_find(peers, news->member_id) != NULL;
}

static void serve_news(struct http_exchange *exchange)
{
    const struct peers *peers = http_request(exchange)->context;
    const Cetcdpb__RuleNews *news =
        (void *)message_unpack(&cetcdpb__rule_news__descriptor, http_body(exchange),
                               http_exchange_arena(exchange), NULL);
    if (news == NULL || !http_method_is(exchange, "POST"))
        http_error(exchange, 400, "error unmarshalling request");
    else if (peers->config.rules == NULL || !is_from_member(peers, news))
        http_error(exchange, 404, "error sender not found");
    else if (!call_succeeds(rules_merge_update(peers->config.rules, news)))
        http_error(exchange, 412, "the rules are malformed, too many, or of another cluster");
    else
        http_respond(exchange, 204, NULL, BYTES_EMPTY);
}

const struct http_handler peer_rules_handler = {.on_end = serve_news, .body_limit = REGISTERS_BYTES_MAX};
