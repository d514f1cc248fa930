/* Checks whether the leader's process is still alive after its streams have broken. At the peer port, a dead leader
 * looks like a restarting proxy: new connections are rejected. But a live process still accepts connections at its
 * client port.
 *
 * Only an accepted connection counts as a sign of life. A timeout does not, because a firewall may hide that port.
 * An exiting process may accept one last connection, so the check keeps the connection open and reconnects if it
 * closes. It stops reconnecting once two connections in a row have closed immediately. */
#include "server/peer/peer_internal.h"

#include "cluster/url.h"

#include <stdlib.h>

static void dial(struct peer *peer);

static void declare_dead(struct peer *peer)
{
    peer->liveness.state = PEER_LIVENESS_DEAD;
    peer_streams_report_if_dead(peer);
}

static void on_read(void *context, struct bytes bytes)
{
    (void)context, (void)bytes;
}

static void on_close(void *context, const struct error *error)
{
    struct peer *peer = context;
    (void)error;
    if (peer == NULL) return;
    peer->liveness.transport = NULL;
    bool was_brief = clock_monotonic() - peer->liveness.opened_at < PEER_RETRY;
    if (was_brief && peer->liveness.last_was_brief) return;
    peer->liveness.last_was_brief = was_brief;
    dial(peer);
}

static const struct transport_handler handler = {.on_read = on_read, .on_close = on_close};

static void on_dialed(void *context, struct transport *transport, struct error *error)
{
    struct peer *peer = context;
    peer->liveness.dialing = NULL;
    if (error != NULL) {
        error_free(error);
        declare_dead(peer);
        return;
    }
    peer->liveness.transport = transport;
    peer->liveness.opened_at = clock_monotonic();
    transport_set_handler(transport, &handler, peer);
    transport_start(transport);
}

static void dial(struct peer *peer)
{
    int64_t timeout = PEER_RETRY + 2 * peer->prober.smoothed;
    peer->liveness.dialing =
        transport_connect(peer->peers->config.loop, peer->liveness.address, timeout, on_dialed, peer);
}

static bool is_shared_url(const struct cluster *cluster, uint64_t id, const char *url)
{
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_member *other = cluster_member_at(cluster, i);
        if (other->id != id && cluster_urls_contain(&other->client_urls, url)) return true;
    }
    return false;
}

/* Returns a client address that only this member advertises, or NULL. A shared one, such as localhost or a load
 * balancer, says nothing about one member. */
static char *own_address(const struct cluster *cluster, uint64_t id)
{
    const struct cluster_member *member = cluster == NULL ? NULL : cluster_member(cluster, id);
    for (size_t i = 0; member != NULL && i < member->client_urls.count; i++) {
        const char *url = member->client_urls.items[i];
        struct cluster_url parts;
        if (!call_succeeds(cluster_url_parse(bytes_from_string(url), &parts))) continue;
        if (!cluster_url_is_socket(&parts) && !is_shared_url(cluster, id, url))
            return cluster_url_address(&parts);
    }
    return NULL;
}

void peer_liveness_check(struct peer *peer)
{
    const struct peers *peers = peer->peers;
    bool leads = (uint64_t)metric_gauge_read(&engine_node_metrics(peers->engine)->leader) == peer->id;
    if (peer->liveness.state != PEER_LIVENESS_UNKNOWN || !leads) return;
    peer->liveness.state = PEER_LIVENESS_POSSIBLE;
    peer->liveness.address = own_address(peers->cluster, peer->id);
    if (peer->liveness.address != NULL)
        dial(peer);
    else
        declare_dead(peer);
}

void peer_liveness_stop(struct peer *peer)
{
    struct peer_liveness *liveness = &peer->liveness;
    if (liveness->dialing != NULL) transport_connect_cancel(liveness->dialing);
    if (liveness->transport != NULL) {
        transport_set_handler(liveness->transport, &handler, NULL);
        transport_close(liveness->transport, NULL);
    }
    free(liveness->address);
    *liveness = (struct peer_liveness){0};
}
