/* Notices another cluster that claims this member. There are two kinds:
 *
 *     a rival    is a listed member with this cluster's ID, but another founding (node/founding.h). One side was
 *                bootstrapped or restored without the other. No request or stream passes between them.
 *     a caller   has another cluster ID, and keeps asking for one of its members at this address.
 *
 * Most of them are the other side's mistake, and must not stop this member. But it is *contested*, and turns its clients
 * away, if its own cluster is likely to be the mistake:
 *
 * - It began empty, and the rival is a voter that has never been part of it. So the rival has the data from before.
 * - It may have been meant to join a cluster (peers_config.may_be_stray), is alone, and was called soon after its start.
 *
 * Nothing is recorded. The state ends when the other side falls silent, so the operator decides by stopping one side.
 */
#include "server/peer/peer_internal.h"

#include "base/text.h"
#include "server/conditions/conditions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* A member that is refused tries again within PEER_RETRY_LONGEST. */
#define SILENT_AFTER (3 * PEER_RETRY_LONGEST)
#define LOG_INTERVAL (30 * SECOND)

static uint64_t own_founding(const struct peers *peers)
{
    if (peers->engine == NULL) return NODE_FOUNDING_UNTOLD;
    return (uint64_t)metric_gauge_read(&engine_node_metrics(peers->engine)->founding);
}

/* ---- the header ---- */

const char *peer_founding_text(const struct peer *peer)
{
    char *text = peer->peers->rivals.founding_text;
    snprintf(text, PEER_ID_SIZE, "%" PRIx64,
             peer->is_remote ? NODE_FOUNDING_UNTOLD : own_founding(peer->peers));
    return text;
}

uint64_t peer_founding_in(const struct http_header *headers, size_t count)
{
    struct bytes text;
    uint64_t founding;
    bool is_told =
        http_find_header(headers, count, PEER_FOUNDING_HEADER, &text) && text_parse_hex(text, &founding);
    return is_told ? founding : NODE_FOUNDING_UNTOLD;
}

uint64_t peer_founding_of_request(const struct http_exchange *exchange)
{
    struct bytes text;
    uint64_t founding;
    bool is_told =
        http_request_header(exchange, PEER_FOUNDING_HEADER, &text) && text_parse_hex(text, &founding);
    return is_told ? founding : NODE_FOUNDING_UNTOLD;
}

/* A remote is left to the node, which fences a member that has bootstrapped alone (node/fence.c). */
bool peer_is_rival(const struct peer *peer, uint64_t founding)
{
    uint64_t own = own_founding(peer->peers);
    return founding != own && !peer->is_remote && node_founding_is_known(founding) &&
           node_founding_is_known(own);
}

/* ---- judging ---- */

static bool is_recent(int64_t time)
{
    return time != 0 && clock_monotonic() - time < SILENT_AFTER;
}

static bool began_empty_without(const struct peer *peer)
{
    const struct peers *peers = peer->peers;
    const struct cluster_member *member =
        peers->cluster == NULL ? NULL : cluster_member(peers->cluster, peer->id);
    if (member == NULL || member->is_learner || cluster_member_is_published(member)) return false;
    return peers->config.origin == 1;
}

/* Prefers one that contests this member. NULL: there is none. */
static const struct peer *find_rival(const struct peers *peers)
{
    const struct peer *peer, *found = NULL;
    LIST_FOREACH (peer, &peers->list, link)
        if (is_recent(peer->rival_at) && (found == NULL || began_empty_without(peer))) found = peer;
    return found;
}

static bool is_stray(const struct peers *peers)
{
    if (!is_recent(peers->rivals.called_at) || peers->cluster == NULL) return false;
    bool is_listed = cluster_member(peers->cluster, peers->config.member_id) != NULL;
    return is_listed && cluster_member_count(peers->cluster) == 1 &&
           cluster_removed_count(peers->cluster) == 0;
}

/* ---- reporting ---- */

static void report_rival(const struct logger *logger, const struct peer *rival)
{
    char *error =
        mem_printf(began_empty_without(rival)
                       ? "this cluster began empty while member %s was away with the earlier data, so it "
                         "serves no clients "
                         "while that member runs"
                       : "member %s has data from another bootstrap or restore, so the two ignore each other",
                   rival->id_text);
    log_error(
        logger, "another cluster claims this member: the cluster was founded twice, with different data",
        LOG_STRING("remote-peer-id", rival->id_text), LOG_STRING("error", error),
        LOG_STRING("advice",
                   "either side may have the only copy of its writes, so delete nothing; `etcdctl export "
                   "--from DIR` prints the keys of a stopped member. Stop all members of the side that you "
                   "give up. If their volumes were only not mounted, mount them and start the members. "
                   "Otherwise move their data directories aside, and start them with "
                   "--initial-cluster-state=existing and all members in --initial-cluster"));
    free(error);
}

static void report_caller(const struct logger *logger, const struct peers *peers)
{
    char *error = mem_printf("the member at %s keeps calling this address, so this member serves no clients",
                             peers->rivals.caller);
    log_error(
        logger, "another cluster claims this member, which has founded its own instead of joining",
        LOG_STRING("error", error),
        LOG_STRING("advice",
                   "stop it, move its data directory aside, and start it with "
                   "--initial-cluster-state=existing and the --initial-cluster that `etcdctl member add` has "
                   "printed. To run it alone, remove it from the other cluster, or name only this member in "
                   "--initial-cluster"));
    free(error);
}

static void report(struct peers *peers, const struct peer *rival, bool has_caller)
{
    struct peer_rivals *rivals = &peers->rivals;
    if (rival == NULL && !has_caller) {
        if (rivals->log_at != 0) log_info(peers->logger, "no other cluster claims this member any more");
        rivals->log_at = 0;
        return;
    }

    bool is_due = clock_monotonic() >= rivals->log_at;
    if (is_due) rivals->log_at = clock_monotonic() + LOG_INTERVAL;
    const struct logger *logger = is_due ? peers->logger : &conditions_unlogged;
    if (rival != NULL)
        report_rival(logger, rival);
    else
        report_caller(logger, peers);
}

void peer_rivals_review(struct peers *peers)
{
    struct peer_rivals *rivals = &peers->rivals;
    const struct peer *rival = find_rival(peers);
    bool has_caller = is_stray(peers);
    bool is_contested = has_caller || (rival != NULL && began_empty_without(rival));
    if (peers->closed) return;

    bool was_contested = atomic_exchange(&rivals->is_contested, is_contested);
    if (is_contested != was_contested) peers_report_contest(peers, is_contested);
    report(peers, rival, has_caller);

    uint64_t founding = own_founding(peers);
    bool has_changed = is_contested != was_contested || founding != rivals->founding;
    rivals->founding = founding;
    if (has_changed && peers->config.on_standing != NULL) peers->config.on_standing(peers->config.context);
}

bool peers_are_contested(const struct peers *peers)
{
    return atomic_load(&peers->rivals.is_contested);
}

/* ---- hearing ---- */

void peer_rivals_hear_rival(struct peer *peer)
{
    bool is_news = !is_recent(peer->rival_at);
    peer->rival_at = clock_monotonic();
    if (is_news) peer_rivals_review(peer->peers);
}

/* Between two series of calls the member has served. If it has stored keys by then, clients depend on it. */
static bool heeds_new_calls(const struct peers *peers)
{
    const struct peer_rivals *rivals = &peers->rivals;
    if (rivals->called_at == 0) return clock_monotonic() - rivals->started_at < PEER_REACHED_WITHIN;
    return metric_gauge_read(&engine_node_metrics(peers->engine)->revision) <= 1;
}

void peer_rivals_hear_caller(struct peers *peers, const struct http_exchange *exchange)
{
    struct peer_rivals *rivals = &peers->rivals;
    struct bytes urls;
    if (!peers->config.may_be_stray || !http_request_header(exchange, "x-peerurls", &urls)) return;

    bool is_news = !is_recent(rivals->called_at);
    if (is_news && !heeds_new_calls(peers)) return;

    rivals->called_at = clock_monotonic();
    if (!is_news) return;
    snprintf(rivals->caller, sizeof(rivals->caller), "%.*s", (int)urls.size, (const char *)urls.data);
    peer_rivals_review(peers);
}
