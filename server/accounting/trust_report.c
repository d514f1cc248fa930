#include "server/accounting/trust_report.h"

#include "api/message.h"
#include "base/array.h"
#include "server/accounting/accounting_internal.h"
#include "server/accounting/connections.h"

enum { CLIENTS_MAX = 20 }; /* that are named for each CA */

void trust_report_init(struct accounting *accounting, const struct tls *client, const struct tls *peer,
                       const struct tls *dial)
{
    accounting->trust = (struct trust_report){.tls = {client, peer, dial}};
}

void trust_report_refresh(struct accounting *accounting)
{
    for (size_t use = 0; use < TRUST_USES; use++) {
        const struct trust trust = trust_of(accounting->trust.tls[use]);
        pthread_mutex_lock(&accounting->users);
        accounting->trust.trust[use] = trust;
        pthread_mutex_unlock(&accounting->users);
    }
}

static Cetcdpb__Authority *find(const Cetcdpb__Trust *side, uint64_t id)
{
    for (size_t i = 0; i < side->n_authorities; i++)
        if (side->authorities[i]->id == id) return side->authorities[i];
    return NULL;
}

static void add_certificate(Cetcdpb__Trust *side, const struct trust *trust, struct arena *arena)
{
    if (trust->count == 0) return;
    if (side->n_signers == 0 || trust->expiry < side->expiry) side->expiry = trust->expiry;
    if (side->n_signers == 0 || side->signers[0] != trust->signer)
        ARRAY_ADD_IN(arena, side->signers, side->n_signers, trust->signer);
}

static Cetcdpb__Trust *side_of(const struct trust *trust, struct arena *arena)
{
    Cetcdpb__Trust *side = (void *)message_new(&cetcdpb__trust__descriptor, arena);
    side->has_too_many = trust->has_too_many;
    add_certificate(side, trust, arena);
    for (size_t i = 0; i < trust->count; i++) {
        const struct trust_authority *from = &trust->authorities[i];
        if (from->root != from->id || find(side, from->id) != NULL) continue;
        Cetcdpb__Authority *authority = (void *)message_new(&cetcdpb__authority__descriptor, arena);
        authority->id = from->id;
        authority->name = caller_printable(bytes_from_string(from->name), arena);
        authority->since = from->since;
        ARRAY_ADD_IN(arena, side->authorities, side->n_authorities, authority);
    }
    return side;
}

struct census {
    Cetcdpb__Trust *side;
    const struct trust *trust;
    struct arena *arena;
};

static bool count_client(void *context, const struct connection *connection, const struct caller *caller)
{
    const struct census *census = context;
    if (connection->signer == 0) return true;

    Cetcdpb__Authority *authority = NULL;
    for (size_t i = 0; i < census->trust->count; i++)
        if (census->trust->authorities[i].id == connection->signer)
            authority = find(census->side, census->trust->authorities[i].root);
    if (authority == NULL) authority = census->side->dropped;
    if (authority->connections++ < CLIENTS_MAX)
        ARRAY_ADD_IN(census->arena, authority->clients, authority->n_clients,
                     caller_to_message(caller, census->arena));
    return true;
}

void trust_report_write(struct accounting *accounting, struct arena *arena,
                        Cetcdpb__ClientListResponse *response)
{
    pthread_mutex_lock(&accounting->users);
    const struct trust_report report = accounting->trust;
    pthread_mutex_unlock(&accounting->users);

    response->peer_trust = side_of(&report.trust[TRUST_OF_PEERS], arena);
    if (response->peer_trust->n_authorities > 0)
        add_certificate(response->peer_trust, &report.trust[TRUST_OF_DIALING], arena);

    struct census census = {.trust = &report.trust[TRUST_OF_CLIENTS], .arena = arena};
    census.side = response->client_trust = side_of(census.trust, arena);
    census.side->dropped = (void *)message_new(&cetcdpb__authority__descriptor, arena);
    if (census.trust->count > 0) connections_review(accounting, count_client, &census);
}
