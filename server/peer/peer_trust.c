/* Tells TLS which certificates the other members use, because a CA that was removed from the CA file stays
 * trusted only while they need it (tls/trusted_set.h).
 *
 * This module only observes, and never ends a stream: a working link may be impossible to open again, for
 * example with etcd, which never reloads its CA file. Streams outlast the renewal of a certificate, so they
 * do not show what a peer needs now. While a peer seems to need a removed CA, link tests check that on
 * separate connections. */
#include "server/peer/peer_internal.h"

#include "base/array.h"
#include "base/text.h"

/* after a peer is disconnected for this long, its last certificate no longer keeps a removed CA trusted */
#define ABSENCE_LONGEST (5 * MINUTE)

void peer_trust_note_test(struct peer *peer, enum peer_role role, struct transport *transport)
{
    struct peer_certificates *known = &peer->certificates;
    trust_peer_note(&known->last[role], transport);
    known->is_same_in_both_roles |=
        trust_peer_equal(&known->last[PEER_AS_SERVER], &known->last[PEER_AS_CLIENT]);
}

void peer_trust_note_stream(struct peer *peer, enum peer_role role, struct transport *transport)
{
    struct peer_certificates *known = &peer->certificates;
    if (role == PEER_AS_CLIENT)
        known->is_same_in_both_roles = false; /* the peer may have restarted with other flags */
    known->connected_at = clock_monotonic();
    trust_peer_deinit(&known->last[role]);
    peer_trust_note_test(peer, role, transport);
}

static bool is_role_relevant(const struct peer *peer, enum peer_role role)
{
    return role == PEER_AS_SERVER || !peer->certificates.is_same_in_both_roles;
}

bool peer_trust_needs_removed_ca(const struct peer *peer, enum peer_role role)
{
    const struct tls *tls = peer->peers->config.tls[role];
    return is_role_relevant(peer, role) &&
           trust_reason_for(tls, &peer->certificates.last[role]) != TRUST_IN_FILE;
}

void peer_trust_on_test(struct peers *peers, struct http_exchange *exchange)
{
    struct bytes from, unused;
    uint64_t id;
    if (!http_request_header(exchange, PEER_TEST_HEADER, &from) || !text_parse_hex(from, &id)) return;
    struct peer *peer = peers_find(peers, id);
    if (peer == NULL) return;

    peer_trust_note_test(peer, PEER_AS_CLIENT, http_exchange_transport(exchange));
    peer->link_state.handshake.is_owed |= http_request_header(exchange, PEER_TEST_BACK_HEADER, &unused);
}

struct seen_certificates {
    struct trust_peer *items; /* owned */
    size_t count;
};

static void add_stream(struct seen_certificates *seen_certificates, struct transport *transport)
{
    struct trust_peer stream = {.use = TRUST_ON_STREAM};
    trust_peer_note(&stream, transport);
    if (stream.shown != NULL) ARRAY_ADD(seen_certificates->items, seen_certificates->count, stream);
}

static void add_peer(struct seen_certificates *seen_certificates, struct peer *peer, int64_t now)
{
    bool is_heard = false; /* only readers count, because the kernel of a frozen peer still accepts writes */
    for (size_t i = 0; i < PEER_STREAMS; i++) {
        is_heard |= peer->readers[i].attached;
        if (peer->readers[i].attached)
            add_stream(seen_certificates, http1_client_transport(peer->readers[i].request));
        if (peer->writers[i].exchange != NULL)
            add_stream(seen_certificates, http_exchange_transport(peer->writers[i].exchange));
    }

    struct peer_certificates *known = &peer->certificates;
    enum trust_use use = is_heard ? TRUST_OF_CONNECTED : TRUST_OF_ABSENT;
    if (use == TRUST_OF_CONNECTED) known->connected_at = now;
    if (now - known->connected_at > ABSENCE_LONGEST) peer_trust_forget(peer);
    for (enum peer_role role = 0; role < PEER_ROLES; role++)
        if (is_role_relevant(peer, role) && known->last[role].shown != NULL)
            ARRAY_ADD(seen_certificates->items, seen_certificates->count,
                      trust_peer_copy(&known->last[role], use));
}

void peer_trust_update(struct peers *peers, int64_t now)
{
    struct seen_certificates seen_certificates = {0};
    struct peer *peer;
    LIST_FOREACH (peer, &peers->list, link) add_peer(&seen_certificates, peer, now);
    for (size_t role = 0; role < PEER_ROLES; role++)
        trust_set_peers(peers->config.tls[role], seen_certificates.items, seen_certificates.count);

    for (size_t i = 0; i < seen_certificates.count; i++) trust_peer_deinit(&seen_certificates.items[i]);
    free(seen_certificates.items);
}

void peer_trust_forget(struct peer *peer)
{
    for (size_t role = 0; role < PEER_ROLES; role++) trust_peer_deinit(&peer->certificates.last[role]);
    peer->certificates.is_same_in_both_roles = false;
}
