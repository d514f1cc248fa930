/* Tells TLS which certificates the other members use, because a CA that has left the CA file is kept only while they
 * need it (tls/trusted_set.h).
 *
 * Streams outlast the renewal of a certificate, so what they have shown may be out of date. While it holds a CA back,
 * new connections find out: this member tests the link, and then ends the peer's streams so that the peer dials again. */
#include "server/peer/peer_internal.h"

#include "base/array.h"

#define ABSENCE_LONGEST (5 * MINUTE) /* after this, even the peer's last certificate is refused */
#define REDIAL_PAUSE    (15 * SECOND)

void peer_trust_note(struct peer *peer, enum peer_role role, struct transport *transport)
{
    trust_peer_note(&peer->certificates[role].last, transport);
    peer->certificates[role].connected_at = clock_monotonic();
}

static enum trust_reason reason_for(const struct peer *peer, enum peer_role role)
{
    const struct peers_config *config = &peer->peers->config;
    return trust_reason_for(config->tls[role], &peer->certificates[role].last);
}

bool peer_trust_wants_test(const struct peer *peer)
{
    return reason_for(peer, PEER_AS_SERVER) != TRUST_IN_FILE;
}

/* A peer usually renews both of its certificates together. So that the link breaks only once, this waits for that and for
 * the own certificate, and ends both streams. */
static void make_redial(struct peer *peer, int64_t now)
{
    if (peer->writers[PEER_STREAM_MESSAGE].exchange == NULL || now < peer->next_redial_at) return;
    if (reason_for(peer, PEER_AS_CLIENT) != TRUST_FOR_PEER || peer_trust_wants_test(peer)) return;
    peer->next_redial_at = now + REDIAL_PAUSE;
    for (size_t i = 0; i < PEER_STREAMS; i++)
        if (peer->writers[i].exchange != NULL) http_abort(peer->writers[i].exchange);
}

void peer_trust_update(struct peers *peers, int64_t now)
{
    struct trust_peer *known = NULL;
    size_t count = 0;
    struct peer *peer;
    LIST_FOREACH (peer, &peers->list, link) {
        const bool is_connected[PEER_ROLES] = {[PEER_AS_SERVER] = peer->readers[PEER_STREAM_MESSAGE].attached,
                                               [PEER_AS_CLIENT] =
                                                   peer->writers[PEER_STREAM_MESSAGE].exchange != NULL};
        for (size_t role = 0; role < PEER_ROLES; role++) {
            struct peer_certificate *certificate = &peer->certificates[role];
            certificate->last.is_connected = is_connected[role];
            if (is_connected[role]) certificate->connected_at = now;
            if (now - certificate->connected_at > ABSENCE_LONGEST) trust_peer_deinit(&certificate->last);
            if (certificate->last.shown != NULL) ARRAY_ADD(known, count, certificate->last);
        }
    }
    for (size_t role = 0; role < PEER_ROLES; role++) trust_set_peers(peers->config.tls[role], known, count);
    free(known);

    LIST_FOREACH (peer, &peers->list, link) make_redial(peer, now);
}

void peer_trust_forget(struct peer *peer)
{
    for (size_t role = 0; role < PEER_ROLES; role++) trust_peer_deinit(&peer->certificates[role].last);
}
