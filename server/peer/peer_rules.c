/* Sends the operator's rules (server/rules/rules.h) to the members that have said that they take them, once a second
 * and when a link comes up. Each message has all rules, so a lost one does not matter.
 *
 * Changes from a member that does not check them are first put to consent_to_news (rules/consent.h). */
#include "server/peer/peer_internal.h"

#include "api/message.h"
#include "base/container.h"
#include "rules/registers.h"
#include "server/conditions/conditions.h"
#include "server/rules/auth_query.h"
#include "server/rules/rules.h"

#define TELL_TIMEOUT (3 * SECOND)
/* Longer than a member can take to send a change over a link that works again. */
#define IN_STEP_AFTER (TELL_TIMEOUT + 2 * SECOND)
#define WATCH_GAP_MAX (2 * SECOND)
/* Time for the same change to arrive from a member that checks, or from etcdctl. */
#define OVERRULE_AFTER (3 * SECOND)

enum { TAKEN = 204 };

/* ---- members that do not check ---- */

static bool is_connected(const struct peer *peer)
{
    return peer->rules.are_taken && peer->readers[PEER_STREAM_MESSAGE].attached;
}

/* Notes since when a member has been connected, well and with authentication, as far as this one was watching. */
static void watch_step(struct peer *peer, struct arena *arena)
{
    int64_t now = clock_monotonic();
    const Cetcdpb__Report *report =
        is_connected(peer) && !peer->rules.are_checked ? conditions_heard(peer->id, arena) : NULL;
    if (report == NULL || !report->has_authentication || conditions_heard_of_trouble(peer->id))
        peer->rules.in_step_since = 0;
    else if (peer->rules.in_step_since == 0 || now - peer->rules.in_step_at > WATCH_GAP_MAX)
        peer->rules.in_step_since = now;
    peer->rules.in_step_at = now;
}

static bool is_in_step(const struct peer *peer, int64_t now)
{
    if (peer->rules.in_step_since == 0 || now - peer->rules.in_step_at > WATCH_GAP_MAX) return false;
    return now - peer->rules.in_step_since >= IN_STEP_AFTER;
}

static void count_voters(const struct peers *peers, const struct peer *sender, struct consent_news *news)
{
    for (size_t i = 0; i < cluster_member_count(peers->cluster); i++) {
        const struct cluster_member *member = cluster_member_at(peers->cluster, i);
        const struct peer *peer = peers_find(peers, member->id);
        if (member->is_learner) continue;
        news->voters++;
        if (member->id == peers->config.member_id)
            news->checking_voters++;
        else if (peer == NULL || !is_connected(peer))
            continue;
        else if (peer == sender || !peer->rules.are_checked)
            news->unchecked_voters++;
        else
            news->checking_voters++;
    }
}

static enum consent_verdict judge(const struct peers *peers, struct peer *sender,
                                  const struct auth_query *query)
{
    int64_t now = clock_monotonic();
    struct consent_news news = {.is_current = query->is_current && peers->cluster != NULL,
                                .has_authentication = query->state.is_enabled,
                                .is_sender_in_step = is_in_step(sender, now)};
    if (news.is_current) count_voters(peers, sender, &news);
    enum consent_verdict verdict = consent_to_news(news);

    /* Time alone must not make the same changes acceptable. */
    if (verdict != CONSENT_TAKE) sender->rules.in_step_since = 0;
    if (verdict != CONSENT_OVERRULE) {
        sender->rules.contested_since = 0;
        return verdict;
    }

    if (sender->rules.contested_since == 0) sender->rules.contested_since = now;
    if (now - sender->rules.contested_since < OVERRULE_AFTER) return CONSENT_WAIT;
    sender->rules.contested_since = 0;
    log_warn(peers->logger, "undid changes of rules or settings that an earlier release has accepted",
             LOG_STRING("remote-peer-id", sender->id_text),
             LOG_STRING("reason", "its users and roles may have been out of date"));
    return CONSENT_OVERRULE;
}

/* ---- sending ---- */

static void on_told(struct http1_client_request *request, const struct error *error)
{
    struct peer *peer = http1_client_request_context(request);
    peer->rules.has_failed = error != NULL;
    if (error == NULL && http1_client_request_status(request) == TAKEN)
        rules_were_taken(peer->peers->config.rules);
}

static void tell(struct peer *peer, struct bytes news)
{
    static const struct http1_client_handler handler = {.on_done = on_told};
    if (peer->rules.client != NULL && !http1_client_is_idle(peer->rules.client)) return;
    if (peer->rules.has_failed) peer_rules_stop(peer); /* another of its URLs may be in use by now */
    if (peer->rules.client == NULL) peer->rules.client = peer_client(peer, peer->url);
    if (peer->rules.client == NULL) return;
    http1_client_request(peer->rules.client,
                         &(const struct http1_client_options){.method = "POST",
                                                              .target = PEER_RULES_PATH,
                                                              .body = news,
                                                              .deadline = clock_monotonic() + TELL_TIMEOUT,
                                                              .handler = &handler,
                                                              .context = peer});
}

void peer_rules_tell(struct peers *peers, struct arena *arena)
{
    Cetcdpb__RuleNews news = CETCDPB__RULE_NEWS__INIT;
    struct buf encoded = {0};
    struct peer *peer;
    LIST_FOREACH (peer, &peers->list, link) watch_step(peer, arena);
    if (peers->config.rules == NULL || !rules_have_news(peers->config.rules)) return;

    rules_tell(peers->config.rules, &news, arena);
    news.member_id = peers->config.member_id;
    news.origin = peers->config.origin;
    message_pack(&encoded, &news.base);
    LIST_FOREACH (peer, &peers->list, link)
        if (is_connected(peer)) tell(peer, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

void peer_rules_stop(struct peer *peer)
{
    http1_client_free(peer->rules.client);
    peer->rules.client = NULL;
    peer->rules.has_failed = false;
}

/* ---- receiving ---- */

/* A restored cluster may have the ids of the old one, but not its origin. */
static bool is_of_member(const struct peers *peers, const Cetcdpb__RuleNews *news)
{
    bool are_origins_known = news->origin != 0 && peers->config.origin != 0;
    if (are_origins_known && news->origin != peers->config.origin) return false;
    return peers_find(peers, news->member_id) != NULL;
}

static void hear(struct http_exchange *exchange, const Cetcdpb__RuleNews *news, enum consent_verdict verdict)
{
    const struct peers *peers = http_request(exchange)->context;
    if (verdict != CONSENT_WAIT && !call_succeeds(rules_hear(peers->config.rules, news, verdict)))
        http_error(exchange, 412, "the rules are malformed, too many, or of another cluster");
    else if (verdict != CONSENT_TAKE)
        http_error(exchange, 409, "the changes are not known to be permitted");
    else
        http_respond(exchange, TAKEN, NULL, BYTES_EMPTY);
}

/* News that wait for this member's users to be current. In the exchange's arena, with a reference to it. */
struct doubted_news {
    struct auth_query query;
    struct http_exchange *exchange;
    const Cetcdpb__RuleNews *news;
};

static void on_queried(struct auth_query *query)
{
    struct doubted_news *doubted = CONTAINER(query, struct doubted_news, query);
    struct http_exchange *exchange = doubted->exchange;
    if (http_exchange_is_live(exchange)) {
        const struct peers *peers = http_request(exchange)->context;
        struct peer *sender = peers->closed ? NULL : peers_find(peers, doubted->news->member_id);
        hear(exchange, doubted->news, sender == NULL ? CONSENT_WAIT : judge(peers, sender, query));
    }
    http_exchange_unref(exchange);
}

static void consider(struct http_exchange *exchange, const Cetcdpb__RuleNews *news)
{
    const struct peers *peers = http_request(exchange)->context;
    if (!rules_doubt(peers->config.rules, news)) {
        peers_find(peers, news->member_id)->rules.contested_since = 0;
        hear(exchange, news, CONSENT_TAKE);
        return;
    }

    struct doubted_news *doubted = arena_alloc(http_exchange_arena(exchange), sizeof(*doubted));
    *doubted = (struct doubted_news){.exchange = http_exchange_ref(exchange), .news = news};
    if (!peers->closed && peers->engine != NULL && auth_query_is_promising(peers->engine))
        auth_query_start(&doubted->query, peers->engine, http_exchange_loop(exchange), on_queried);
    else
        on_queried(&doubted->query);
}

static void serve_news(struct http_exchange *exchange)
{
    const struct peers *peers = http_request(exchange)->context;
    const Cetcdpb__RuleNews *news =
        (void *)message_unpack(&cetcdpb__rule_news__descriptor, http_body(exchange),
                               http_exchange_arena(exchange), NULL);
    if (news == NULL || !http_method_is(exchange, "POST"))
        http_error(exchange, 400, "error unmarshalling request");
    else if (peers->config.rules == NULL || !is_of_member(peers, news))
        http_error(exchange, 404, "error sender not found");
    else
        consider(exchange, news);
}

const struct http_handler peer_rules_handler = {.on_end = serve_news, .body_limit = REGISTERS_BYTES_MAX};
